"""A machine that serves by the clock with a whole manager: threads, an election, true time, embedded or real server."""

from datetime import timedelta

import pytest
from harness.schedule import ALWAYS_CLOSED, LONG_OVERRIDE, ScheduleClient

from homelab_api.v2alpha1 import Call

pytestmark = [pytest.mark.faults, pytest.mark.any_control_plane, pytest.mark.timeout(300), pytest.mark.slow]


def test_a_window_brings_the_machine_and_its_end_sends_it_off(scene):
    scene.manager()
    hours = ScheduleClient(scene.pool)
    hours.define(scene.machine, ALWAYS_CLOSED, gracefulShutdownTimeout="1s")
    scene.pool.until("closed", lambda: hours.phase == "Inactive")
    assert not scene.pool.claims()

    hours.override(hours.until(LONG_OVERRIDE, is_open=True))
    scene.pool.until("serving", lambda: hours.says("MachineReady") == "MachineReady")
    (claim,) = scene.pool.claims()
    assert (claim.spec.call, str(claim.phase)) == (Call.SCHEDULE, "ready")
    assert scene.world.power(scene.machine) == "up"
    assert scene.is_ready()
    assert hours.current.status.node_ref.name == scene.node

    # Said for a moment only: nobody writes when it is over.
    hours.override(hours.until(timedelta(seconds=1), is_open=True))
    scene.pool.until("nobody wants it", lambda: not any(found.wants_machine for found in scene.pool.claims()))
    scene.until_off_and_idle()
    scene.pool.until("told", lambda: hours.phase == "Inactive")
    assert scene.commands == ["on", "off"]
    assert scene.pool.last_claim(scene.machine) == (claim.uid, "ScheduleEnded")
