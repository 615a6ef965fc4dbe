"""When a machine still needs a shutdown, and the annotation and finalizer that record this on its slot."""

import json
from datetime import UTC, datetime

import pytest

from homelab_api import names
from homelab_autoscaler.slot.pending_shutdown import (
    PendingShutdown,
    cancelled_annotation,
    completed_annotation,
    find_orphaned_shutdown,
    is_completed_by,
    needs_shutdown,
    pending_annotation,
    record_for_commit,
    removed_annotation,
    with_finalizer,
    without_finalizer,
)


def test_uncommitted_claim_needs_no_shutdown(make):
    assert not needs_shutdown(make.claim(phase="pending"), [], appears_off=False)


def test_committed_startup_needs_shutdown_even_if_node_never_registered(make):
    assert needs_shutdown(
        make.claim(phase="booting", committed=True, startedAt=make.at(-30).isoformat()), [], appears_off=True
    )


def test_successful_shutdown_job_clears_pending_shutdown(make):
    claim = make.claim(phase="failed", reason="DeadlineExceeded", committed=True)
    assert not needs_shutdown(claim, [make.job("shutdown", "Complete")], appears_off=False)


def test_failed_or_running_shutdown_job_keeps_pending_shutdown(make):
    claim = make.claim(phase="failed", reason="DeadlineExceeded", committed=True)
    jobs = [make.job("shutdown", "Failed"), make.job("shutdown", name="b"), make.job("startup", "Complete")]
    assert needs_shutdown(claim, jobs, appears_off=False)


def test_shutdown_job_of_other_owner_counts_only_if_created_after_startup(make):
    """Only a Job created after the startup counts. A Job from the same second does not."""
    claim = make.claim(phase="failed", reason="DeadlineExceeded", committed=True, startedAt=make.at(0).isoformat())
    same_second = make.job("shutdown", "Complete", owner="uid-slot", created=0)
    after = make.job("shutdown", "Complete", owner="uid-slot", created=1)
    earlier = make.job("shutdown", "Complete", owner="uid-slot", created=-1)
    assert needs_shutdown(claim, [earlier, same_second], appears_off=False)
    assert not needs_shutdown(claim, [after], appears_off=False)


def test_ready_claim_needs_no_shutdown_after_heartbeat_stops(make):
    ready = make.claim(phase="ready", committed=True, deleting=True)
    assert not needs_shutdown(ready, [], appears_off=True)
    assert needs_shutdown(ready, [], appears_off=False)


def test_machine_gone_claim_needs_no_shutdown_without_heartbeat(make):
    gone = make.claim(phase="failed", reason="MachineGone", committed=True)
    assert not needs_shutdown(gone, [], appears_off=True)
    assert needs_shutdown(gone, [], appears_off=False)


def test_inherited_pending_shutdown_counts(make):
    assert needs_shutdown(make.claim(phase="pending", inheritedPendingShutdown=True), [], appears_off=False)


def test_inherited_pending_shutdown_ends_when_a_failed_claim_is_finalized(make):
    assert not needs_shutdown(make.claim(phase="failed", inheritedPendingShutdown=True), [], appears_off=False)


def test_completed_claim_with_finalizer_needs_no_shutdown(make):
    assert not needs_shutdown(make.claim(phase="completed", reason="NodeDeleted", committed=True), [], appears_off=True)


NINE, TEN = (datetime(2026, 3, 4, hour, tzinfo=UTC) for hour in (9, 10))


def slot_with(make, text):
    return make.slot(metadata={"annotations": {PendingShutdown.annotation: text}})


@pytest.mark.parametrize(
    ("text", "record", "pending"),
    [
        ("{}", PendingShutdown(), True),
        (
            '{"claimUid":"c","pendingSince":"2026-03-04T09:00:00Z","carriedOver":true}',
            PendingShutdown("c", NINE, carried_over=True),
            True,
        ),
        ('{"pendingSince":"2026-03-04T09:00:00Z","cancelled":true}', PendingShutdown("", NINE, cancelled=True), False),
        (
            '{"pendingSince":"2026-03-04T09:00:00Z","completedAt":"2026-03-04T09:00:00Z"}',
            PendingShutdown("", NINE, NINE),
            False,
        ),
        (
            '{"pendingSince":"2026-03-04T09:00:00Z","completedAt":"2026-03-04T10:00:00Z"}',
            PendingShutdown("", NINE, TEN),
            False,
        ),
    ],
)
def test_pending_shutdown_annotation_is_read_and_written_in_a_fixed_format(make, text, record, pending):
    assert PendingShutdown.read(slot_with(make, text)) == record
    assert json.loads(record.serialize()) == json.loads(text)
    assert record.is_pending == pending


@pytest.mark.parametrize(
    "text",
    [
        "?",
        "[]",
        '{"claimUid":7,"cancelled":true}',
        '{"completedAt":"2026-03-04T09:00:00Z"}',
        '{"pendingSince":"2026-03-04T10:00:00Z","completedAt":"2026-03-04T09:00:00Z"}',
    ],
)
def test_invalid_annotation_counts_as_a_pending_shutdown(make, text):
    assert find_orphaned_shutdown(slot_with(make, text), [], []).claim_uid == ""


def test_shutdown_clears_the_record_but_an_unused_startup_job_keeps_an_earlier_one():
    earlier = PendingShutdown("c", NINE, carried_over=True)
    assert (
        earlier.as_completed(TEN)
        == PendingShutdown("c", NINE, cancelled=True).as_completed(TEN)
        == PendingShutdown("c", NINE, TEN)
    )
    assert (
        PendingShutdown("c", TEN).as_completed(NINE)
        == PendingShutdown("c").as_completed(NINE)
        == PendingShutdown("c", NINE, NINE)
    )
    assert earlier.as_cancelled() == earlier
    assert PendingShutdown("c", NINE).as_cancelled() == PendingShutdown("c", NINE, cancelled=True)


@pytest.mark.parametrize(
    ("stored", "now", "written"),
    [
        (PendingShutdown("c", NINE), NINE, None),
        (PendingShutdown("c", NINE), TEN, None),
        (PendingShutdown("c", TEN), NINE, PendingShutdown("c", NINE, carried_over=True)),
        (PendingShutdown("other", NINE), TEN, PendingShutdown("c", TEN, carried_over=True)),
        (PendingShutdown("c", NINE, NINE), TEN, PendingShutdown("c", TEN)),
    ],
)
def test_boot_records_a_pending_shutdown_unless_the_slot_has_one_for_that_claim(make, stored, now, written):
    assert record_for_commit(slot_with(make, stored.serialize()), "c", now) == written


def test_slot_requires_a_shutdown_until_its_claim_or_a_later_shutdown_job_covers_it(make):
    record = PendingShutdown("uid-c", make.now)
    slot = slot_with(make, record.serialize())
    jobs = [make.job("shutdown", "Complete", created=at) for at in (-1, 0)]
    jobs += [make.job("shutdown", "Failed", created=1), make.job("startup", "Complete", created=1)]
    assert find_orphaned_shutdown(slot, [make.claim("other", committed=True), make.claim("c")], jobs) == record
    assert find_orphaned_shutdown(slot, [], [make.job("shutdown", "Complete", created=1)]) is None
    assert find_orphaned_shutdown(slot, [make.claim("c", committed=True)], []) is None
    assert find_orphaned_shutdown(slot, [make.claim("c", "failed", reason="EmergencyReclaim")], []) is None


PENDING_SHUTDOWN = {"claimUid": "uid-c", "pendingSince": "2026-03-04T09:38:00Z"}


def slot_with_record(make, record):
    return make.slot(metadata={"annotations": {PendingShutdown.annotation: json.dumps(record)} if record else {}})


def parse_written(annotations):
    """Return the record that the annotation changes write, or {} if there are no changes."""
    return annotations and json.loads(annotations[PendingShutdown.annotation])


@pytest.mark.parametrize(
    ("stored", "expected"),
    [
        (PENDING_SHUTDOWN, {**PENDING_SHUTDOWN, "cancelled": True}),
        (None, {}),
        ({**PENDING_SHUTDOWN, "claimUid": "other"}, {}),
        ({**PENDING_SHUTDOWN, "completedAt": "2026-03-04T09:38:10Z"}, {}),
    ],
)
def test_unused_startup_job_cancels_only_pending_shutdown_of_its_claim(make, stored, expected):
    assert parse_written(cancelled_annotation(slot_with_record(make, stored), "uid-c")) == expected


@pytest.mark.parametrize(
    ("stored", "expected"),
    [(None, {**PENDING_SHUTDOWN, "pendingSince": "2026-03-04T09:38:15Z"}), (PENDING_SHUTDOWN, {})],
)
def test_pending_shutdown_is_written_once_per_claim(make, stored, expected):
    assert parse_written(pending_annotation(slot_with_record(make, stored), "uid-c", make.now)) == expected


def test_successful_shutdown_is_added_to_existing_annotation(make):
    assert parse_written(completed_annotation(slot_with_record(make, PENDING_SHUTDOWN), make.now)) == {
        **PENDING_SHUTDOWN,
        "completedAt": "2026-03-04T09:38:15Z",
    }


@pytest.mark.parametrize(
    ("stored", "created", "completes"), [(PENDING_SHUTDOWN, 0, True), (PENDING_SHUTDOWN, -60, False), (None, 0, False)]
)
def test_only_shutdown_after_startup_clears_pending_shutdown(make, stored, created, completes):
    assert (
        is_completed_by(slot_with_record(make, stored), make.job("shutdown", "Complete", created=created)) is completes
    )


@pytest.mark.parametrize(("stored", "expected"), [(PENDING_SHUTDOWN, {PendingShutdown.annotation: None}), (None, {})])
def test_annotation_is_removed_only_if_present(make, stored, expected):
    assert removed_annotation(slot_with_record(make, stored)) == expected


@pytest.mark.parametrize(
    ("metadata", "expected"),
    [
        ({"finalizers": ["other"]}, ["other", names.FINALIZER_SLOT]),
        ({"finalizers": ["other", names.FINALIZER_SLOT]}, None),
    ],
)
def test_finalizer_is_added_once(make, metadata, expected):
    slot = make.slot(metadata=metadata)
    assert with_finalizer(slot) == expected
    assert without_finalizer(slot) == ["other"]
