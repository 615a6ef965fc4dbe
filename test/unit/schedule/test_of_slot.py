"""Who may have a slot that follows a clock, and what they are told."""

from datetime import UTC, datetime, timedelta

import pytest

from homelab_api.fivespot.v1alpha1 import ScheduledMachine, ScheduledMachineStatus
from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
from homelab_autoscaler.schedule.slot_schedule import SlotSchedules, effective_schedule

TEN = datetime(2026, 3, 4, 10, tzinfo=UTC)
NIGHT = datetime(2026, 3, 4, 23, tzinfo=UTC)
HOURS = {"windows": [{"from": "09:00", "to": "18:00"}]}


def office(schedule=None, name="office", created=TEN, *, marked=False, **spec):
    metadata = {"name": name, "uid": f"uid-{name}", "generation": 1, "creationTimestamp": created}
    if marked:
        metadata["deletionTimestamp"] = TEN
    return ScheduledMachine.model_validate(
        {"metadata": metadata, "spec": {"slotRef": {"name": "m"}, "schedule": {**HOURS, **(schedule or {})}, **spec}}
    )


@pytest.fixture
def hours():
    return SlotSchedules(ScheduleStateCache())


def test_a_slot_without_a_schedule_is_always_to_be_had(hours):
    assert hours.closed_reason([], NIGHT) is None
    assert (hours.describe([], NIGHT), hours.requires_machine([], NIGHT), hours.next_change_at([], NIGHT)) == (
        "",
        False,
        None,
    )


def test_a_slot_is_to_be_had_while_its_window_is_open(hours):
    assert hours.closed_reason([office()], TEN) is None
    closed = hours.closed_reason([office()], NIGHT)
    assert closed.text == 'it is outside the hours of schedule "office": it opens Thu 5 Mar 09:00 UTC'
    assert closed.until == datetime(2026, 3, 5, 9, tzinfo=UTC)
    assert hours.next_change_at([office()], TEN) == TEN.replace(hour=18)


@pytest.mark.parametrize(
    ("changes", "text"),
    [
        ({"killSwitch": True}, 'the kill switch of schedule "office" is on'),
        ({"schedule": {"enabled": False}}, 'schedule "office" is switched off'),
        (
            {"schedule": {"timezone": "Berlin"}},
            'schedule "office" cannot be read: spec.schedule.timezone: "Berlin" is no time zone: write "Europe/Berlin"',
        ),
        (
            {"schedule": {"exceptions": [{"from": "2026-03-04", "reason": "stocktaking"}]}},
            'schedule "office" has a day off (stocktaking): it opens Thu 5 Mar 09:00 UTC',
        ),
        (
            {"schedule": {"exceptions": [{"from": "2026-03-04", "to": "2999-01-01"}]}},
            'schedule "office" has a day off: no window is ahead',
        ),
    ],
)
def test_inside_its_hours_a_closed_slot_says_why(hours, changes, text):
    closed = hours.closed_reason([office(**changes)], TEN)
    assert (closed.text, closed.killed) == (text, "killSwitch" in changes)


def test_an_open_window_wants_the_machine_or_leaves_it_to_others(hours):
    always, on_demand = office(), office(name="other", mode="OnDemand")
    assert hours.describe([always], TEN) == 'schedule "office" wants the machine until Wed 4 Mar 18:00 UTC'
    assert hours.describe([on_demand], TEN) == 'schedule "other" lets others claim it until Wed 4 Mar 18:00 UTC'
    assert [hours.requires_machine([found], TEN) for found in (always, on_demand)] == [True, False]
    assert not hours.requires_machine([always], NIGHT)


def test_of_several_the_oldest_counts_that_stays():
    old, new = office(name="b", created=TEN - timedelta(days=1)), office(name="a")
    gone = office(name="c", created=TEN - timedelta(days=2), marked=True)
    for order in ([old, new, gone], [gone, new, old]):
        assert effective_schedule(order) is old
    assert effective_schedule([gone]) is None
    twins = [office(name="y"), office(name="x")]
    assert effective_schedule(twins).name == "x"


@pytest.mark.parametrize(("skip_seconds", "due"), [(None, True), (-1, True), (0, True), (1, False)])
def test_claim_is_due_in_an_open_window_unless_the_window_is_skipped(hours, skip_seconds, due):
    until = None if skip_seconds is None else TEN + timedelta(seconds=skip_seconds)
    machine = office().model_copy(update={"status": ScheduledMachineStatus(skip_until=until)})
    assert (hours.is_claim_due([machine], TEN), hours.is_claim_due([machine], NIGHT), hours.is_claim_due([], TEN)) == (
        due,
        False,
        False,
    )


def test_disabled_schedule_has_no_next_opening(hours):
    disabled = [office({"enabled": False})]
    assert (hours.closed_reason(disabled, NIGHT).until, hours.next_change_at(disabled, NIGHT)) == (None, None)
    assert hours.describe(disabled, TEN) == 'schedule "office" is switched off'
