"""The annotation and the finalizer that a slot carries while its machine needs a shutdown."""

import json

import pytest

from homelab_api import names
from homelab_autoscaler.lifecycle import pending_shutdown

DEBT = {"claim": "uid-c", "since": "2026-03-04T09:38:00Z"}


def slot_with(make, debt):
    return make.slot(metadata={"annotations": {names.ANNOTATION_POWER_DEBT: json.dumps(debt)} if debt else {}})


def written(annotations):
    return annotations and json.loads(annotations[names.ANNOTATION_POWER_DEBT])


@pytest.mark.parametrize(
    ("debt", "expected"),
    [
        (DEBT, {**DEBT, "void": True}),
        (None, {}),
        ({**DEBT, "claim": "other"}, {}),
        ({**DEBT, "paidAt": "2026-03-04T09:38:10Z"}, {}),
    ],
)
def test_startup_job_that_never_ran_cancels_only_the_open_debt_of_its_claim(make, debt, expected):
    assert written(pending_shutdown.cancelled_annotation(slot_with(make, debt), "uid-c")) == expected


@pytest.mark.parametrize(("debt", "expected"), [(None, {**DEBT, "since": "2026-03-04T09:38:15Z"}), (DEBT, {})])
def test_debt_is_written_once_for_a_claim(make, debt, expected):
    assert written(pending_shutdown.pending_annotation(slot_with(make, debt), "uid-c", make.now)) == expected


def test_successful_shutdown_is_added_to_the_existing_debt(make):
    assert written(pending_shutdown.completed_annotation(slot_with(make, DEBT), make.now)) == {
        **DEBT,
        "paidAt": "2026-03-04T09:38:15Z",
    }


@pytest.mark.parametrize(("debt", "created", "settles"), [(DEBT, 0, True), (DEBT, -60, False), (None, 0, False)])
def test_only_a_shutdown_after_the_boot_settles_the_debt(make, debt, created, settles):
    assert (
        pending_shutdown.is_completed_by(slot_with(make, debt), make.job("shutdown", "Complete", created=created))
        is settles
    )


@pytest.mark.parametrize(("debt", "expected"), [(DEBT, {names.ANNOTATION_POWER_DEBT: None}), (None, {})])
def test_debt_annotation_is_removed_only_if_present(make, debt, expected):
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
