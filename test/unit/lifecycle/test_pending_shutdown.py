"""The annotation and the finalizer that a slot carries while its machine needs a shutdown."""

import json

import pytest

from homelab_api import names
from homelab_autoscaler.lifecycle import pending_shutdown

PENDING_SHUTDOWN = {"claim": "uid-c", "since": "2026-03-04T09:38:00Z"}


def slot_with(make, record):
    return make.slot(metadata={"annotations": {names.ANNOTATION_POWER_DEBT: json.dumps(record)} if record else {}})


def parse_written(annotations):
    return annotations and json.loads(annotations[names.ANNOTATION_POWER_DEBT])


@pytest.mark.parametrize(
    ("debt", "expected"),
    [
        (PENDING_SHUTDOWN, {**PENDING_SHUTDOWN, "void": True}),
        (None, {}),
        ({**PENDING_SHUTDOWN, "claim": "other"}, {}),
        ({**PENDING_SHUTDOWN, "paidAt": "2026-03-04T09:38:10Z"}, {}),
    ],
)
def test_unused_startup_job_cancels_only_pending_shutdown_of_its_claim(make, debt, expected):
    assert parse_written(pending_shutdown.cancelled_annotation(slot_with(make, debt), "uid-c")) == expected


@pytest.mark.parametrize(
    ("debt", "expected"), [(None, {**PENDING_SHUTDOWN, "since": "2026-03-04T09:38:15Z"}), (PENDING_SHUTDOWN, {})]
)
def test_pending_shutdown_is_written_once_per_claim(make, debt, expected):
    assert parse_written(pending_shutdown.pending_annotation(slot_with(make, debt), "uid-c", make.now)) == expected


def test_successful_shutdown_is_added_to_existing_annotation(make):
    assert parse_written(pending_shutdown.completed_annotation(slot_with(make, PENDING_SHUTDOWN), make.now)) == {
        **PENDING_SHUTDOWN,
        "paidAt": "2026-03-04T09:38:15Z",
    }


@pytest.mark.parametrize(
    ("debt", "created", "settles"), [(PENDING_SHUTDOWN, 0, True), (PENDING_SHUTDOWN, -60, False), (None, 0, False)]
)
def test_only_shutdown_after_startup_clears_pending_shutdown(make, debt, created, settles):
    assert (
        pending_shutdown.is_completed_by(slot_with(make, debt), make.job("shutdown", "Complete", created=created))
        is settles
    )


@pytest.mark.parametrize(("debt", "expected"), [(PENDING_SHUTDOWN, {names.ANNOTATION_POWER_DEBT: None}), (None, {})])
def test_annotation_is_removed_only_if_present(make, debt, expected):
    assert pending_shutdown.removed_annotation(slot_with(make, debt)) == expected


@pytest.mark.parametrize(
    ("metadata", "expected"),
    [
        ({"finalizers": ["other"]}, ["other", names.FINALIZER_SLOT]),
        ({"finalizers": ["other", names.FINALIZER_SLOT]}, None),
        ({"finalizers": ["other"], "deletionTimestamp": "2026-03-04T09:38:00Z"}, None),
    ],
)
def test_finalizer_is_added_once_and_never_to_a_slot_in_deletion(make, metadata, expected):
    slot = make.slot(metadata=metadata)
    assert (pending_shutdown.with_finalizer(slot), pending_shutdown.without_finalizer(slot)) == (expected, ["other"])
