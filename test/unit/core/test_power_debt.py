from datetime import UTC, datetime

import pytest

from homelab_api import names
from homelab_autoscaler.claim.debt import in_debt
from homelab_autoscaler.claim.slot_debt import SlotDebt, committed_for, owed_by_slot


def test_a_claim_that_never_committed_owes_nothing(make):
    assert not in_debt(make.claim(phase="pending"), [], gone_silent=False)


@pytest.mark.requirement("CLAIM-57")
def test_a_committed_boot_owes_a_shutdown_even_if_its_node_was_never_seen(make):
    assert in_debt(
        make.claim(phase="booting", committed=True, startedAt=make.at(-30).isoformat()), [], gone_silent=True
    )


def test_a_succeeded_shutdown_of_the_claim_pays(make):
    claim = make.claim(phase="failed", reason="DeadlineExceeded", committed=True)
    assert not in_debt(claim, [make.job("shutdown", "Complete")], gone_silent=False)


@pytest.mark.requirement("CLAIM-58")
def test_a_failed_or_running_shutdown_does_not_pay(make):
    claim = make.claim(phase="failed", reason="DeadlineExceeded", committed=True)
    jobs = [make.job("shutdown", "Failed"), make.job("shutdown", name="b"), make.job("startup", "Complete")]
    assert in_debt(claim, jobs, gone_silent=False)


@pytest.mark.requirement("CLAIM-58")
def test_somebody_elses_shutdown_pays_only_if_it_began_after_the_commitment(make):
    claim = make.claim(phase="failed", reason="DeadlineExceeded", committed=True, startedAt=make.at(0).isoformat())
    before = make.job("shutdown", "Complete", owner="uid-slot", created=0)
    after = make.job("shutdown", "Complete", owner="uid-slot", created=1)
    earlier = make.job("shutdown", "Complete", owner="uid-slot", created=-1)
    assert in_debt(claim, [earlier, before], gone_silent=False)
    assert not in_debt(claim, [after], gone_silent=False)


@pytest.mark.requirement("CLAIM-59")
def test_a_ready_machine_that_went_silent_by_itself_owes_nothing(make):
    ready = make.claim(phase="ready", committed=True, marked=True)
    assert not in_debt(ready, [], gone_silent=True)
    assert in_debt(ready, [], gone_silent=False)


@pytest.mark.requirement("CLAIM-59")
def test_a_machine_that_was_gone_for_a_boot_window_owes_nothing_if_it_is_silent(make):
    gone = make.claim(phase="failed", reason="MachineGone", committed=True)
    assert not in_debt(gone, [], gone_silent=True)
    assert in_debt(gone, [], gone_silent=False)


def test_an_inherited_debt_is_a_debt(make):
    assert in_debt(make.claim(phase="pending", inheritedDebt=True), [], gone_silent=False)


def test_a_completed_claim_owes_nothing_in_the_moment_before_its_finalizer_goes(make):
    assert not in_debt(make.claim(phase="completed", reason="NodeDeleted", committed=True), [], gone_silent=True)


NINE, TEN = (datetime(2026, 3, 4, hour, tzinfo=UTC) for hour in (9, 10))


def slot_with(make, text):
    return make.slot(metadata={"annotations": {names.ANNOTATION_POWER_DEBT: text}})


@pytest.mark.parametrize(
    ("text", "record", "pending"),
    [
        ("{}", SlotDebt(), True),
        ('{"claim":"c","since":"2026-03-04T09:00:00Z","earlier":true}', SlotDebt("c", NINE, earlier=True), True),
        ('{"since":"2026-03-04T09:00:00Z","void":true}', SlotDebt("", NINE, void=True), False),
        ('{"since":"2026-03-04T09:00:00Z","paidAt":"2026-03-04T09:00:00Z"}', SlotDebt("", NINE, NINE), False),
        ('{"since":"2026-03-04T09:00:00Z","paidAt":"2026-03-04T10:00:00Z"}', SlotDebt("", NINE, TEN), False),
    ],
)
def test_pending_shutdown_annotation_is_read_and_written_in_a_fixed_format(make, text, record, pending):
    assert SlotDebt.read(slot_with(make, text)) == record
    assert (record.text(), record.stands) == (text, pending)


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
    assert owed_by_slot(slot_with(make, text), [], []).claim == ""


def test_shutdown_clears_the_record_but_an_unused_startup_job_keeps_an_earlier_one():
    earlier = SlotDebt("c", NINE, earlier=True)
    assert earlier.paid(TEN) == SlotDebt("c", NINE, void=True).paid(TEN) == SlotDebt("c", NINE, TEN)
    assert SlotDebt("c", TEN).paid(NINE) == SlotDebt("c").paid(NINE) == SlotDebt("c", NINE, NINE)
    assert earlier.voided() == earlier
    assert SlotDebt("c", NINE).voided() == SlotDebt("c", NINE, void=True)


@pytest.mark.parametrize(
    ("stored", "now", "written"),
    [
        (SlotDebt("c", NINE), NINE, None),
        (SlotDebt("c", NINE), TEN, None),
        (SlotDebt("c", TEN), NINE, SlotDebt("c", NINE, earlier=True)),
        (SlotDebt("other", NINE), TEN, SlotDebt("c", TEN, earlier=True)),
        (SlotDebt("c", NINE, NINE), TEN, SlotDebt("c", TEN)),
    ],
)
def test_boot_records_a_pending_shutdown_unless_the_slot_has_one_for_that_claim(make, stored, now, written):
    assert committed_for(slot_with(make, stored.text()), "c", now) == written


def test_slot_requires_a_shutdown_until_its_claim_or_a_later_shutdown_job_covers_it(make):
    record = SlotDebt("uid-c", make.now)
    slot = slot_with(make, record.text())
    jobs = [make.job("shutdown", "Complete", created=at) for at in (-1, 0)]
    jobs += [make.job("shutdown", "Failed", created=1), make.job("startup", "Complete", created=1)]
    assert owed_by_slot(slot, [make.claim("other", committed=True), make.claim("c")], jobs) == record
    assert owed_by_slot(slot, [], [make.job("shutdown", "Complete", created=1)]) is None
    assert owed_by_slot(slot, [make.claim("c", committed=True)], []) is None
    assert owed_by_slot(slot, [make.claim("c", "failed", reason="EmergencyReclaim")], []) is None
