from datetime import UTC, datetime

import pytest

from homelab_api import names
from homelab_autoscaler.slot.pending_shutdown import (
    PendingShutdown,
    find_orphaned_shutdown,
    needs_shutdown,
    record_for_commit,
)


def test_uncommitted_claim_needs_no_shutdown(make):
    assert not needs_shutdown(make.claim(phase="pending"), [], heartbeat_lost=False)


@pytest.mark.requirement("CLAIM-57")
def test_committed_startup_needs_shutdown_even_if_node_never_registered(make):
    assert needs_shutdown(
        make.claim(phase="booting", committed=True, startedAt=make.at(-30).isoformat()), [], heartbeat_lost=True
    )


def test_successful_shutdown_job_clears_pending_shutdown(make):
    claim = make.claim(phase="failed", reason="DeadlineExceeded", committed=True)
    assert not needs_shutdown(claim, [make.job("shutdown", "Complete")], heartbeat_lost=False)


@pytest.mark.requirement("CLAIM-58")
def test_failed_or_running_shutdown_job_keeps_pending_shutdown(make):
    claim = make.claim(phase="failed", reason="DeadlineExceeded", committed=True)
    jobs = [make.job("shutdown", "Failed"), make.job("shutdown", name="b"), make.job("startup", "Complete")]
    assert needs_shutdown(claim, jobs, heartbeat_lost=False)


@pytest.mark.requirement("CLAIM-58")
def test_shutdown_job_of_other_owner_counts_only_if_created_after_startup(make):
    claim = make.claim(phase="failed", reason="DeadlineExceeded", committed=True, startedAt=make.at(0).isoformat())
    before = make.job("shutdown", "Complete", owner="uid-slot", created=0)
    after = make.job("shutdown", "Complete", owner="uid-slot", created=1)
    earlier = make.job("shutdown", "Complete", owner="uid-slot", created=-1)
    assert needs_shutdown(claim, [earlier, before], heartbeat_lost=False)
    assert not needs_shutdown(claim, [after], heartbeat_lost=False)


@pytest.mark.requirement("CLAIM-59")
def test_ready_claim_needs_no_shutdown_after_heartbeat_stops(make):
    ready = make.claim(phase="ready", committed=True, marked=True)
    assert not needs_shutdown(ready, [], heartbeat_lost=True)
    assert needs_shutdown(ready, [], heartbeat_lost=False)


@pytest.mark.requirement("CLAIM-59")
def test_machine_gone_claim_needs_no_shutdown_without_heartbeat(make):
    gone = make.claim(phase="failed", reason="MachineGone", committed=True)
    assert not needs_shutdown(gone, [], heartbeat_lost=True)
    assert needs_shutdown(gone, [], heartbeat_lost=False)


def test_inherited_pending_shutdown_counts(make):
    assert needs_shutdown(make.claim(phase="pending", inheritedDebt=True), [], heartbeat_lost=False)


def test_completed_claim_with_finalizer_needs_no_shutdown(make):
    assert not needs_shutdown(
        make.claim(phase="completed", reason="NodeDeleted", committed=True), [], heartbeat_lost=True
    )


NINE, TEN = (datetime(2026, 3, 4, hour, tzinfo=UTC) for hour in (9, 10))


def slot_with(make, text):
    return make.slot(metadata={"annotations": {names.ANNOTATION_POWER_DEBT: text}})


@pytest.mark.parametrize(
    ("text", "record", "pending"),
    [
        ("{}", PendingShutdown(), True),
        (
            '{"claim":"c","since":"2026-03-04T09:00:00Z","earlier":true}',
            PendingShutdown("c", NINE, carried_over=True),
            True,
        ),
        ('{"since":"2026-03-04T09:00:00Z","void":true}', PendingShutdown("", NINE, cancelled=True), False),
        ('{"since":"2026-03-04T09:00:00Z","paidAt":"2026-03-04T09:00:00Z"}', PendingShutdown("", NINE, NINE), False),
        ('{"since":"2026-03-04T09:00:00Z","paidAt":"2026-03-04T10:00:00Z"}', PendingShutdown("", NINE, TEN), False),
    ],
)
def test_pending_shutdown_annotation_is_read_and_written_in_a_fixed_format(make, text, record, pending):
    assert PendingShutdown.read(slot_with(make, text)) == record
    assert (record.serialize(), record.is_pending) == (text, pending)


@pytest.mark.parametrize(
    "text",
    [
        "?",
        "[]",
        '{"claim":7,"void":true}',
        '{"paidAt":"2026-03-04T09:00:00Z"}',
        '{"since":"2026-03-04T10:00:00Z","paidAt":"2026-03-04T09:00:00Z"}',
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
