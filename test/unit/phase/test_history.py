"""The history in a slot's status: recent transitions, boot counts and the current claim."""

from datetime import UTC, datetime, timedelta

import pytest
from hypothesis import given
from hypothesis import strategies as st

from homelab_api.v2alpha1 import ClaimPhase, DisplayStatus, PowerState, SlotPhase, SlotStatus
from homelab_autoscaler.phase import (
    ClaimInput,
    expire_history,
    next_history_expiry,
    record_display_status,
    record_phase,
)
from homelab_autoscaler.settings import Settings

NOON = datetime(2026, 3, 4, 12, 0, tzinfo=UTC)
SETTINGS = Settings()
CLAIM = ClaimInput(ClaimPhase.PENDING, uid="u", name="w1-7f4b9c00")


def patched(status, fields):
    body = status.to_json() | fields
    return SlotStatus.model_validate({key: value for key, value in body.items() if value is not None})


def record_phases(status, *phases, at=NOON, step=1, claim=None):
    for phase in phases:
        status = patched(status, record_phase(status, phase, at, claim, "", SETTINGS))
        at += timedelta(seconds=step)
    return status


def test_phase_change_is_recorded_with_previous_phase():
    status = record_phases(SlotStatus(), SlotPhase.OFF)
    fields = record_phase(status, SlotPhase.PENDING, NOON + timedelta(minutes=1), CLAIM, "StartupJobCreated", SETTINGS)
    assert fields == {
        "claim": "w1-7f4b9c00",
        "phase": "pending",
        "previousPhase": "off",
        "lastTransitionTime": "2026-03-04T12:01:00Z",
        "recentTransitions": [
            {"at": "2026-03-04T12:00:00Z", "to": "off"},
            {
                "at": "2026-03-04T12:01:00Z",
                "from": "off",
                "to": "pending",
                "claim": "w1-7f4b9c00",
                "reason": "StartupJobCreated",
            },
        ],
    }


def test_unchanged_phase_writes_nothing():
    status = record_phases(SlotStatus(), SlotPhase.OFF, SlotPhase.PENDING, claim=CLAIM)
    assert record_phase(status, SlotPhase.PENDING, NOON + timedelta(hours=1), CLAIM, "", SETTINGS) == {}


def test_status_shows_active_claim_and_clears_ended_claim():
    status = record_phases(SlotStatus(), SlotPhase.PENDING, claim=CLAIM)
    other = ClaimInput(ClaimPhase.PENDING, uid="v", name="w1-00000001")
    assert record_phase(status, SlotPhase.PENDING, NOON, other, "", SETTINGS) == {"claim": "w1-00000001"}
    ended = ClaimInput(ClaimPhase.FAILED, uid="u", name=CLAIM.name)
    fields = record_phase(status, SlotPhase.OFF, NOON, ended, "DeadlineExceeded", SETTINGS)
    assert fields["claim"] is None
    assert fields["recentTransitions"][-1]["claim"] == CLAIM.name


@pytest.mark.parametrize(
    ("before", "boots"),
    [
        (SlotPhase.OFF, 1),
        (SlotPhase.PENDING, 1),
        (SlotPhase.READY, 0),
        (SlotPhase.DRAINING, 0),
        (SlotPhase.RECLAIMED, 0),
    ],
)
def test_boot_is_counted_only_from_off_or_pending(before, boots):
    status = record_phases(SlotStatus(), before, SlotPhase.BOOTING)
    assert status.activations_total == boots
    assert status.activations_last24_h == boots
    assert len(status.recent_activations) == boots


def test_boot_is_counted_when_booting_phase_was_skipped():
    assert record_phases(SlotStatus(), SlotPhase.OFF, SlotPhase.READY).activations_total == 1
    assert record_phases(SlotStatus(), SlotPhase.PENDING, SlotPhase.READY).activations_total == 1


def test_first_recorded_phase_is_not_counted_as_boot():
    assert record_phases(SlotStatus(), SlotPhase.BOOTING).activations_total == 0


def test_activation_list_keeps_newest_entries_and_sets_daily_count():
    limits = Settings(max_activations=5)
    status = SlotStatus(phase=SlotPhase.OFF)
    for minute in range(9):
        for phase in (SlotPhase.BOOTING, SlotPhase.OFF):
            status = patched(status, record_phase(status, phase, NOON + timedelta(minutes=minute), None, "", limits))
    assert status.recent_activations == [NOON + timedelta(minutes=minute) for minute in range(4, 9)]
    assert status.activations_last24_h == 5
    assert status.activations_total == 9


@pytest.mark.exhaustive
def test_history_keeps_at_most_512_boots_and_32_transitions():
    boots = [NOON + timedelta(minutes=2 * number) for number in range(530)]
    status = SlotStatus(
        phase=SlotPhase.OFF, recent_activations=boots[:500], activations_last24_h=500, activations_total=500
    )
    for at in boots[500:]:
        status = record_phases(status, SlotPhase.BOOTING, SlotPhase.OFF, at=at)
    assert len(status.recent_transitions) == 32
    assert status.recent_activations == boots[-512:]
    assert status.activations_last24_h == 512
    assert status.activations_total == 530
    day_after = boots[-512] + timedelta(hours=24)
    assert "activationsLast24H" not in expire_history(status, day_after - timedelta(seconds=1), SETTINGS)
    assert expire_history(status, day_after, SETTINGS)["activationsLast24H"] == 511


def test_transitions_keep_write_order_when_clock_steps_back():
    status = record_phases(SlotStatus(), SlotPhase.OFF, at=NOON)
    status = record_phases(status, SlotPhase.PENDING, at=NOON - timedelta(minutes=5))
    assert [entry.to for entry in status.recent_transitions] == [SlotPhase.OFF, SlotPhase.PENDING]


def test_expired_entries_are_dropped_and_total_is_kept():
    status = record_phases(SlotStatus(), SlotPhase.OFF, SlotPhase.BOOTING, SlotPhase.READY)
    day = timedelta(seconds=SETTINGS.history_window)
    assert next_history_expiry(status, SETTINGS) == NOON + day
    assert expire_history(status, NOON + day - timedelta(seconds=1), SETTINGS) == {}
    fields = expire_history(status, NOON + day + timedelta(seconds=1), SETTINGS)
    assert [entry["to"] for entry in fields["recentTransitions"]] == ["ready"]
    assert fields["recentActivations"] == []
    assert fields["activationsLast24H"] == 0
    assert "activationsTotal" not in fields


def test_next_expiry_is_exactly_when_an_entry_expires():
    status = record_phases(SlotStatus(), SlotPhase.OFF, SlotPhase.BOOTING, SlotPhase.READY)
    seen = 0
    while (due := next_history_expiry(status, SETTINGS)) is not None:
        fields = expire_history(status, due, SETTINGS)
        assert fields
        status = patched(status, fields)
        assert expire_history(status, due, SETTINGS) == {}
        seen += 1
    assert seen == 3
    assert not status.recent_transitions


def test_empty_history_has_nothing_to_expire():
    assert next_history_expiry(SlotStatus(), SETTINGS) is None
    assert expire_history(SlotStatus(), NOON, SETTINGS) == {}


steps = st.lists(st.tuples(st.sampled_from(SlotPhase), st.integers(-600, 40_000)), max_size=60)


@pytest.mark.slow
@given(steps)
def test_bounds_and_counts_hold_after_any_series_of_writes(series):
    status, at, boots = SlotStatus(), NOON, 0
    for phase, seconds in series:
        at += timedelta(seconds=seconds)
        came_on_unclaimed = (status.previous_phase, status.phase) == (SlotPhase.OFF, SlotPhase.DRAINING)
        was_off = came_on_unclaimed or status.phase in (SlotPhase.OFF, SlotPhase.PENDING)
        boots += phase in (SlotPhase.BOOTING, SlotPhase.READY) and was_off
        status = patched(status, record_phase(status, phase, at, None, "", SETTINGS))
        assert len(status.recent_transitions) <= 32
        assert len(status.recent_activations) == status.activations_last24_h
        assert status.activations_total == boots
        assert status.phase is phase
        assert all(entry.from_phase is not entry.to for entry in status.recent_transitions)


@pytest.mark.parametrize(("age", "kept"), [(86399, 1), (86400, 0), (86401, 0)])
def test_entries_are_dropped_at_24_hours_by_expiry_and_by_the_next_phase_change(age, kept):
    status, now = record_phases(SlotStatus(phase=SlotPhase.OFF), SlotPhase.BOOTING), NOON + timedelta(seconds=age)
    expired, changed = (
        patched(status, expire_history(status, now, SETTINGS)),
        record_phases(status, SlotPhase.READY, at=now),
    )
    assert [entry.to for entry in expired.recent_transitions] == [SlotPhase.BOOTING] * kept
    assert [entry.to for entry in changed.recent_transitions] == [SlotPhase.BOOTING] * kept + [SlotPhase.READY]
    for found in (expired, changed):
        assert (found.recent_activations, found.activations_last24_h) == ([NOON] * kept, kept)


@pytest.mark.parametrize(
    ("before", "power", "boots"),
    [
        (SlotPhase.RECLAIMED, PowerState.OFF, 1),
        (SlotPhase.RECLAIMED, PowerState.ON, 0),
        (SlotPhase.DRAINING, PowerState.OFF, 0),
    ],
)
def test_reclaimed_machine_counts_a_boot_only_if_it_was_returned_powered_off(before, power, boots):
    assert record_phases(SlotStatus(phase=before, power_state=power), SlotPhase.BOOTING).activations_total == boots


def record_statuses(*changes):
    """Record display statuses, each given as (hours after noon, status)."""
    status = SlotStatus()
    for hours, shown in changes:
        at = NOON + timedelta(hours=hours)
        status = patched(status, record_display_status(status, DisplayStatus(shown), at, SETTINGS))
    return status


def test_display_history_keeps_the_status_at_the_start_of_the_window():
    status = record_statuses((0, "Off"), (1, "Starting"), (2, "On"), (30, "On"), (40, "Problem"))
    assert [change.to for change in status.display_status_history] == ["On", "Problem"]
    assert status.display_status_since == NOON + timedelta(hours=40)
    assert next_history_expiry(status, SETTINGS) is None


def test_display_history_is_limited():
    status = record_statuses(*((step / 100, ("On", "Problem")[step % 2]) for step in range(100)))
    assert len(status.display_status_history) == 64
    assert status.display_status_history[-1].to == "Problem"
