from datetime import timedelta

import pytest

from homelab_api.meta import format_time
from homelab_autoscaler.cli.commands.explain import format_explanation
from homelab_autoscaler.schedule.slot_schedule import ClosedSchedule
from homelab_autoscaler.slot.boot.record import Boot, State
from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress
from homelab_autoscaler.views.explain.slot import explain_slot
from homelab_autoscaler.views.text import CommandBuilder

pytestmark = pytest.mark.usefixtures("berlin_time_zone")


def deadline_lines(snapshot, settings):
    text = format_explanation(explain_slot(snapshot, settings, CommandBuilder()), snapshot.now)
    return [line.strip() for line in text.splitlines() if " CET (" in line]


@pytest.mark.parametrize(
    ("own", "expected"),
    [
        ({}, ["Wed 04 Mar 10:43 CET (in 4m50s): {}drain.timeout of the pool, 5m0s)."]),
        ({"drainTimeout": "2m"}, ["Wed 04 Mar 10:40 CET (in 1m50s): {}drainTimeout of the claim, 2m0s)."]),
        ({"drainTimeout": "0s"}, []),
    ],
)
def test_explain_shows_drain_deadline_and_its_source(make, settings, own, expected):
    claim = make.claim(phase="ready", committed=True, deleting=True, spec=own)
    record = ShutdownProgress().started(make.at(-10), timedelta(hours=1), "j", claim.uid).with_drain(make.at(-10), None)
    boot = Boot(State.UP, since=make.at(-3600))
    slot = make.slot(metadata={"annotations": record.to_annotation() | boot.to_annotation()})
    lines = deadline_lines(make.snapshot(claim, slot=slot, node=make.node()), settings)
    assert lines == [
        line.format("The drain times out, and the machine stays on while pods remain (") for line in expected
    ]


def test_explain_shows_no_drain_deadline_before_drain_starts(make, settings):
    claim = make.claim(phase="ready", committed=True, spec={"drainTimeout": "2m"})
    slot = make.slot(metadata={"annotations": Boot(State.UP, since=make.at(-3600)).to_annotation()})
    assert deadline_lines(make.snapshot(claim, slot=slot, node=make.node()), settings) == []


def test_explain_outside_schedule_window_shows_next_opening_and_override(make, settings):
    def explain(closed_schedule):
        return explain_slot(make.snapshot(), settings, CommandBuilder(), closed_schedule=closed_schedule)

    closed = explain(ClosedSchedule("the window opens 2026-03-05T09:00:00+01:00", None))
    assert closed.next == "The window opens 2026-03-05T09:00:00+01:00."
    assert [action.command for action in closed.actions] == ["homelab-autoscaler on worker-01"]
    (action,) = explain(ClosedSchedule("the kill switch is on", None, kill_switch=True)).actions
    assert "spec.killSwitch" in action.description
    assert action.command is None
    assert [action.command for action in explain(None).actions] == ["homelab-autoscaler on worker-01"]


@pytest.mark.parametrize("tries_left", [0, 1, 2])
def test_explain_shows_cooldown_only_after_last_attempt_failed(make, settings, tries_left):
    last = {"name": "a", "uid": "a", "phase": "failed", "attempt": settings.max_attempts - tries_left}
    slot = make.slot(status={"lastClaim": last | {"lastFailureAt": format_time(make.at(-60))}})
    cooldown = [
        "Wed 04 Mar 11:07 CET (in 29m): The backoff after its failed boots ends, and it can be powered on again."
    ]
    assert deadline_lines(make.snapshot(slot=slot), settings) == ([] if tries_left else cooldown)
