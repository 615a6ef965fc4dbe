"""A schedule window with the full operator in real time, on an embedded or real API server."""

from datetime import timedelta

import pytest
from harness.schedule import ALWAYS_CLOSED, LONG_OVERRIDE, ScheduleClient

from homelab_api.v2alpha1 import Call

pytestmark = [pytest.mark.faults, pytest.mark.any_control_plane, pytest.mark.timeout(300), pytest.mark.slow]


def test_machine_powers_on_when_window_opens_and_off_when_it_closes(machine_harness):
    machine_harness.manager()
    schedule = ScheduleClient(machine_harness.pool)
    schedule.define(machine_harness.machine, ALWAYS_CLOSED, gracefulShutdownTimeout="1s")
    machine_harness.pool.until("closed", lambda: schedule.phase == "Inactive")
    assert not machine_harness.pool.claims()

    schedule.set_override(schedule.override_text(LONG_OVERRIDE, is_open=True))
    machine_harness.pool.until("machine ready", lambda: schedule.condition_reason("MachineReady") == "MachineReady")
    (claim,) = machine_harness.pool.claims()
    assert claim.spec.request.call == Call.SCHEDULE
    assert str(claim.phase) == "ready"
    assert machine_harness.world.power(machine_harness.machine) == "up"
    assert machine_harness.is_ready()
    assert schedule.current.status.node_ref.name == machine_harness.node

    # The override expires after one second. No write marks its end, so the operator needs a timer.
    schedule.set_override(schedule.override_text(timedelta(seconds=1), is_open=True))
    machine_harness.pool.until(
        "no active claim", lambda: not any(found.wants_machine for found in machine_harness.pool.claims())
    )
    machine_harness.until_off_and_idle()
    machine_harness.pool.until("schedule inactive", lambda: schedule.phase == "Inactive")
    assert machine_harness.commands == ["on", "off"]
    assert machine_harness.pool.last_claim(machine_harness.machine) == (claim.uid, "ScheduleEnded")
