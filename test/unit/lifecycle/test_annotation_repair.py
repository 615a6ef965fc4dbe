"""Repair of operator-owned slot annotations that are missing or corrupt."""

from datetime import timedelta

import pytest

from homelab_api import names
from homelab_autoscaler.lifecycle.rules.annotation_repair import find_repairs
from homelab_autoscaler.lifecycle.rules.attempts import last_shutdown_sequence
from homelab_autoscaler.lifecycle.status.invalid_annotations import invalid_annotation_condition
from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress

GARBAGE = ["", " ", "nan", "-1", "²", "9" * 5000, "999999999", "1.5", "[]", "null", "a\x1b[31m"]


@pytest.fixture
def make_snapshot(make):
    def snapshot(annotations, *claims, jobs=()):
        return make.snapshot(*claims, slot=make.slot(metadata={"annotations": annotations}), jobs=jobs)

    return snapshot


@pytest.fixture
def make_shutdown_job(make):
    def job(number, created=-60, *, owner="uid-c", end=None):
        return make.job("shutdown", end, name=f"worker-01-shutdown-{number}", owner=owner, created=created)

    return job


@pytest.mark.parametrize("text", [None, *GARBAGE, "2"])
def test_sequence_number_is_raised_to_highest_job_number(make_snapshot, make_shutdown_job, text):
    annotations = {ShutdownProgress.annotation: "{}"}
    if text is not None:
        annotations[names.ANNOTATION_SHUTDOWN_SEQUENCE] = text
    jobs = (make_shutdown_job(3), make_shutdown_job(7, end="Complete"))
    assert last_shutdown_sequence(make_snapshot(annotations, jobs=jobs)) == 7


@pytest.mark.parametrize(
    "annotations",
    [
        {},
        {names.ANNOTATION_SHUTDOWN_SEQUENCE: "7", ShutdownProgress.annotation: "{}"},
        {names.ANNOTATION_SHUTDOWN_SEQUENCE: "12", ShutdownProgress.annotation: "{}"},
        {ShutdownProgress.annotation: ShutdownProgress().serialize()},
        {ShutdownProgress.annotation: "{}"},
    ],
)
def test_valid_annotations_are_not_repaired(make_snapshot, settings, annotations):
    assert find_repairs(make_snapshot(annotations), settings) == {}


@pytest.mark.parametrize(
    "text",
    [
        "",
        "[]",
        "null",
        "{",
        "[" * 100_000,
        '{"attempts":-7}',
        '{"attempts":"many"}',
        '{"attempts":' + "9" * 5000 + "}",
        '{"recentShutdownTimes":[null,7]}',
        '{"recentShutdownTimes":{"a":1}}',
        '{"lastAttemptAt":"soon"}',
        '{"drainStartedAt":"9999-12-31T23:59:59Z"}',
        '{"jobName":7}',
    ],
    ids=lambda text: text[:24],
)
def test_damaged_shutdown_progress_is_not_repaired(make_snapshot, settings, text):
    snapshot = make_snapshot({ShutdownProgress.annotation: text, names.ANNOTATION_SHUTDOWN_SEQUENCE: "3"})
    assert snapshot.has_unreadable_record
    assert find_repairs(snapshot, settings) == {}


def test_removed_shutdown_progress_is_reset_and_running_job_is_still_monitored(
    make_snapshot, make_shutdown_job, settings
):
    job = make_shutdown_job(3, -100, owner="uid-worker-01")
    annotations = {names.ANNOTATION_SHUTDOWN_SEQUENCE: "3"}
    found = find_repairs(make_snapshot(annotations, jobs=[job]), settings)
    assert ShutdownProgress.parse(found[ShutdownProgress.annotation]) == ShutdownProgress()
    assert make_snapshot(annotations | found, jobs=[job]).unrecorded_shutdown_job == job


@pytest.mark.parametrize("text", ["", "tomorrow", "2031-01-01", "9999-12-31T23:59:59Z", "far"])
def test_invalid_return_grace_period_restarts_now(make_snapshot, settings, make, text):
    text = (make.at(0) + timedelta(days=400)).isoformat() if text == "far" else text
    found = find_repairs(make_snapshot({names.ANNOTATION_RETURN_UNTIL: text}), settings)
    assert found[names.ANNOTATION_RETURN_UNTIL].startswith(
        (make.at(0) + timedelta(seconds=600)).strftime("%Y-%m-%dT%H:%M:%S")
    )


@pytest.mark.parametrize("seconds_ahead", [-86400 * 400, -1, 0, 600, 86400])
def test_return_grace_period_ending_within_one_day_is_kept(make_snapshot, settings, make, seconds_ahead):
    text = (make.at(0) + timedelta(seconds=seconds_ahead)).isoformat()
    assert find_repairs(make_snapshot({names.ANNOTATION_RETURN_UNTIL: text}), settings) == {}


@pytest.mark.parametrize(
    ("text", "is_known_uid"), [("yes", False), ("", False), ("uid-worker-01", True), ("uid-c", True)]
)
def test_abandon_annotation_with_unknown_uid_is_reported(make_snapshot, make, text, is_known_uid):
    snapshot = make_snapshot({names.ANNOTATION_ABANDON: text}, make.claim("c"))
    found = invalid_annotation_condition(snapshot)
    assert (found is None) is is_known_uid
    if found is not None:
        assert snapshot.slot.uid in found.message


@pytest.mark.parametrize(("text", "number"), [("99999999", 99_999_999), ("100000000", 0), ("100000001", 0)])
def test_sequence_numbers_end_below_one_hundred_million(make_snapshot, text, number):
    annotations = {ShutdownProgress.annotation: "{}", names.ANNOTATION_SHUTDOWN_SEQUENCE: text}
    assert last_shutdown_sequence(make_snapshot(annotations)) == number


def test_unknown_uid_in_the_abandon_annotation_of_a_claim_is_reported(make_snapshot, make):
    found = invalid_annotation_condition(
        make_snapshot({}, make.claim("c", annotations={names.ANNOTATION_ABANDON: "yes"}))
    )
    assert (found.type, found.status, found.reason) == ("AnnotationUnreadable", "True", "AbandonUidMismatch")
    assert "Set it to uid-c" in found.message
