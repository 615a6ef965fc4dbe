"""What is written anew where somebody wrote nonsense into an annotation of ours."""

import json
from datetime import timedelta

import pytest

from homelab_api import names
from homelab_autoscaler.lifecycle.annotation_repair import find_repairs, invalid_abandon_condition, shutdown_sequence
from homelab_autoscaler.lifecycle.shutdown.record import ShutdownRecord

GARBAGE = ["", " ", "nan", "-1", "²", "9" * 5000, "999999999", "1.5", "[]", "null", "a\x1b[31m"]


@pytest.fixture
def scope_with(make):
    def scope(annotations, *claims, jobs=()):
        return make.snapshot(*claims, slot=make.slot(metadata={"annotations": annotations}), jobs=jobs)

    return scope


@pytest.fixture
def shutdown(make):
    def job(number, created=-60, *, owner="uid-c", end=None):
        return make.job("shutdown", end, name=f"worker-01-shutdown-{number}", owner=owner, created=created)

    return job


def values(found):
    return {mend.key: mend.value for mend in found}


@pytest.mark.parametrize("text", [None, *GARBAGE, "2"])
def test_a_sequence_number_is_never_lower_than_what_jobs_tell_of(scope_with, shutdown, settings, text):
    marks = {names.ANNOTATION_SHUTDOWN_LEDGER: "{}"}
    if text is not None:
        marks[names.ANNOTATION_SHUTDOWN_SEQ] = text
    found = find_repairs(scope_with(marks, jobs=(shutdown(3), shutdown(7, end="Complete"))), settings)
    assert values(found) == {names.ANNOTATION_SHUTDOWN_SEQ: "7"}
    assert found[0].message.isprintable()
    assert len(found[0].message) < 300


@pytest.mark.parametrize("text", GARBAGE)
def test_a_sequence_number_that_nothing_tells_of_begins_anew(scope_with, settings, text):
    scope = scope_with({names.ANNOTATION_SHUTDOWN_SEQ: text})
    assert values(find_repairs(scope, settings)) == {names.ANNOTATION_SHUTDOWN_SEQ: "0"}
    assert shutdown_sequence(scope.slot) == 0


def test_names_of_other_jobs_are_no_sequence_numbers(scope_with, make, settings):
    jobs = (make.job("shutdown", name="other-shutdown-9"), make.job("shutdown", name="worker-01-shutdown-x"))
    assert find_repairs(scope_with({}, jobs=jobs), settings) == []


@pytest.mark.parametrize(
    "marks",
    [
        {},
        {names.ANNOTATION_SHUTDOWN_SEQ: "7", names.ANNOTATION_SHUTDOWN_LEDGER: "{}"},
        {names.ANNOTATION_SHUTDOWN_SEQ: "12", names.ANNOTATION_SHUTDOWN_LEDGER: "{}"},
        {names.ANNOTATION_SHUTDOWN_LEDGER: ShutdownRecord().serialize()},
        {names.ANNOTATION_SHUTDOWN_LEDGER: "{}"},
    ],
)
def test_what_we_wrote_is_left_as_it_is(scope_with, settings, marks):
    assert find_repairs(scope_with(marks), settings) == []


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
        '{"releases":[null,7]}',
        '{"releases":{"a":1}}',
        '{"lastAttemptAt":"soon"}',
        '{"drainSince":"9999-12-31T23:59:59Z"}',
        '{"jobName":7}',
    ],
    ids=lambda text: text[:24],
)
def test_a_ledger_that_cannot_be_read_is_written_from_the_jobs_that_are_there(
    scope_with, shutdown, settings, make, text
):
    jobs = (
        shutdown(1, -500, owner="uid-worker-01", end="Failed"),
        shutdown(2, -300, owner="uid-worker-01", end="Failed"),
        shutdown(3, -100, owner="uid-worker-01"),
    )
    marks = {names.ANNOTATION_SHUTDOWN_LEDGER: text, names.ANNOTATION_SHUTDOWN_SEQ: "3"}
    (found,) = find_repairs(scope_with(marks, jobs=jobs), settings)
    ledger = ShutdownRecord.parse(found.value)
    assert len(ledger.start_times) == 3
    assert ledger.job_name == "worker-01-shutdown-3"
    assert ledger.in_progress
    assert found.message.isprintable()


def test_a_ledger_that_is_gone_is_written_anew_where_a_number_or_a_job_says_that_there_was_one(
    scope_with, shutdown, settings
):
    number = {names.ANNOTATION_SHUTDOWN_SEQ: "3"}
    (found,) = find_repairs(scope_with(number, jobs=(shutdown(3, -100, owner="uid-worker-01"),)), settings)
    ledger = ShutdownRecord.parse(found.value)
    assert (ledger.job_name, ledger.counted_job, ledger.in_progress) == ("worker-01-shutdown-3",) * 2 + (True,)
    assert "is missing" in found.message
    found = find_repairs(scope_with({}, jobs=(shutdown(3, -100),)), settings)
    assert values(found)[names.ANNOTATION_SHUTDOWN_SEQ] == "3"
    assert ShutdownRecord.parse(values(found)[names.ANNOTATION_SHUTDOWN_LEDGER]).job_name == "worker-01-shutdown-3"


@pytest.mark.parametrize("jobs", [(), (2,)])
def test_a_machine_gets_time_from_now_when_the_latest_job_is_gone_with_its_ledger(scope_with, shutdown, settings, jobs):
    scope = scope_with({names.ANNOTATION_SHUTDOWN_SEQ: "3"}, jobs=[shutdown(n, -900, end="Failed") for n in jobs])
    (found,) = find_repairs(scope, settings)
    assert ShutdownRecord.parse(found.value).ended_at == scope.now.replace(microsecond=0)


def test_a_job_that_is_over_is_not_opened_again(scope_with, shutdown, settings):
    marks = {names.ANNOTATION_SHUTDOWN_LEDGER: "gone", names.ANNOTATION_SHUTDOWN_SEQ: "3"}
    (found,) = find_repairs(scope_with(marks, jobs=(shutdown(3, -100, end="Complete"),)), settings)
    assert not json.loads(found.value).get("open", False)


@pytest.mark.parametrize("text", ["", "tomorrow", "2031-01-01", "9999-12-31T23:59:59Z", "far"])
def test_a_grace_without_a_readable_end_begins_now(scope_with, settings, make, text):
    text = (make.at(0) + timedelta(days=400)).isoformat() if text == "far" else text
    (found,) = find_repairs(scope_with({names.ANNOTATION_RETURN_UNTIL: text}), settings)
    assert found.value.startswith((make.at(0) + timedelta(seconds=600)).strftime("%Y-%m-%dT%H:%M:%S"))


@pytest.mark.parametrize("ahead", [-86400 * 400, -1, 0, 600, 86400])
def test_a_grace_that_ends_within_a_day_is_as_it_says(scope_with, settings, make, ahead):
    text = (make.at(0) + timedelta(seconds=ahead)).isoformat()
    assert find_repairs(scope_with({names.ANNOTATION_RETURN_UNTIL: text}), settings) == []


@pytest.mark.parametrize(("text", "heard"), [("yes", False), ("", False), ("uid-worker-01", True), ("uid-c", True)])
def test_an_abandon_that_names_nobody_is_told(scope_with, make, text, heard):
    scope = scope_with({names.ANNOTATION_ABANDON: text}, make.claim("c"))
    found = invalid_abandon_condition(scope)
    assert (found is None) is heard
    if found is not None:
        assert scope.slot.uid in found.message


def rebuilt(scope_with, settings, number, *jobs):
    marks = {names.ANNOTATION_SHUTDOWN_SEQ: str(number)}
    found = values(find_repairs(scope_with(marks, jobs=jobs), settings))
    return ShutdownRecord.parse(found[names.ANNOTATION_SHUTDOWN_LEDGER])


def test_rebuilt_ledger_counts_recent_jobs_and_the_attempts_without_a_claim(scope_with, shutdown, settings, make):
    jobs = [
        shutdown(5, 1),
        shutdown(4, 0, end="Failed"),
        shutdown(3, -20, owner="uid-worker-01", end="Failed"),
        shutdown(2, -3600, owner="uid-worker-01", end="Failed"),
        shutdown(1, -3601, owner="uid-worker-01", end="Failed"),
    ]
    assert rebuilt(scope_with, settings, 5, *jobs) == ShutdownRecord(
        start_times=(make.at(-20), make.at(0)),
        attempts=3,
        last_attempt_at=make.at(-20),
        counted_job="worker-01-shutdown-3",
        job_name="worker-01-shutdown-5",
        claim_uid="uid-c",
        in_progress=True,
    )


@pytest.mark.parametrize(
    ("number", "end", "ended"),
    [
        (3, "Complete", -50),
        (3, "Failed", -50),
        (3, None, None),
        (2, "Failed", -50),
        (4, "Complete", 0),
        (4, None, None),
    ],
)
def test_rebuilt_ledger_ends_with_its_last_job_or_now_if_a_later_job_is_gone(
    scope_with, settings, make, number, end, ended
):
    job = make.job("shutdown", end, name="worker-01-shutdown-3", created=-100, ended=-50)
    assert rebuilt(scope_with, settings, number, job).ended_at == (None if ended is None else make.at(ended))


def test_rebuilt_ledger_names_the_newest_job_although_its_name_sorts_first(scope_with, shutdown, settings):
    jobs = shutdown(9, -100, end="Failed"), shutdown(10, -50)
    assert rebuilt(scope_with, settings, 10, *jobs).job_name == "worker-01-shutdown-10"


def test_rebuilt_ledger_of_a_first_shutdown_without_a_job_ends_now(scope_with, settings, make):
    assert rebuilt(scope_with, settings, 1) == ShutdownRecord(ended_at=make.now)


@pytest.mark.parametrize(("text", "number"), [("99999999", 99_999_999), ("100000000", 0), ("100000001", 0)])
def test_sequence_numbers_end_below_one_hundred_million(scope_with, shutdown, settings, text, number):
    marks = {names.ANNOTATION_SHUTDOWN_LEDGER: "{}", names.ANNOTATION_SHUTDOWN_SEQ: text}
    assert shutdown_sequence(scope_with(marks).slot) == number
    found = find_repairs(scope_with(marks, jobs=[shutdown(text)]), settings)
    assert values(found) == ({} if number else {names.ANNOTATION_SHUTDOWN_SEQ: "0"})


@pytest.mark.parametrize(("text", "quoted"), [(None, "is missing:"), ("oops", 'says "oops":')])
def test_repair_message_quotes_the_old_value(scope_with, shutdown, settings, text, quoted):
    marks = dict.fromkeys([names.ANNOTATION_SHUTDOWN_SEQ, names.ANNOTATION_SHUTDOWN_LEDGER], text) if text else {}
    found = find_repairs(scope_with(marks, jobs=[shutdown(1)]), settings)
    assert [quoted in mend.message for mend in found] == [True, True]


def test_unknown_uid_in_the_abandon_annotation_of_a_claim_is_reported(scope_with, make):
    found = invalid_abandon_condition(scope_with({}, make.claim("c", annotations={names.ANNOTATION_ABANDON: "yes"})))
    assert (found.type, found.status, found.reason) == ("AnnotationUnreadable", "True", "AbandonNamesNobody")
    assert "write uid-c" in found.message
