"""A startup does not turn off the outlet of a machine that its user may have suspended.

The plug's requests are replaced. The code that decides when to switch its relay is real.
"""

from functools import partial

import pytest
from virtual.activity import ACTIVITY_CHECK
from virtual.drivers import redfish_slot_spec
from virtual.pending_pods import CAPACITY, create_pending_pod

from homelab_api.core import Job, Pod
from homelab_api.drivers import Plug
from homelab_api.v2alpha1 import Call
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.power import run
from homelab_autoscaler.power.driver import DeviceState, Driver
from homelab_autoscaler.power.meter import PowerDraw

pytestmark = pytest.mark.faults

PLUG = {"plug": {"kind": "tasmota", "address": "http://plug", "idleBelowWatts": 10}}
SLOT = redfish_slot_spec("m") | {"activityCheck": ACTIVITY_CHECK}
SHUTDOWNS = {"leaves outlet on": SLOT["power"], "turns outlet off": {"sequence": [SLOT["power"], PLUG]}}


class Outlet:
    """The outlet of a machine that boots when power returns."""

    def __init__(self, cluster):
        self._cluster = cluster
        self.is_on, self.cuts = False, 0

    @property
    def machine(self):
        return self._cluster.simulated_machine("m")

    def turn_on(self, sender):
        self.is_on = True
        self.machine.command("on", sender)

    def turn_off(self):
        self.is_on, self.cuts = False, self.cuts + 1


class PlugDriver(Driver):
    model = Plug
    outlet = None

    def read(self):
        self.context.clock.wait(0)  # Until its first call, the driver runs at the same time as the event loop.
        return DeviceState.ON if self.outlet.is_on else DeviceState.OFF

    def power_on(self):
        self.context.clock.request("call", partial(self.outlet.turn_on, self.context.job_name))

    def power_off(self):
        self.outlet.turn_off()

    def watts(self):
        return PowerDraw(60 if self.outlet.machine.is_on else 2)


@pytest.fixture(params=SHUTDOWNS)
def outlet(request, cluster, monkeypatch):
    """The outlet of a machine that only a login keeps on."""
    real = run.driver_class
    monkeypatch.setattr(run, "driver_class", lambda name, spec: PlugDriver if name == "plug" else real(name, spec))
    monkeypatch.setattr(PlugDriver, "outlet", Outlet(cluster))
    cluster.scripts.use["m"].login = "alice has a graphical session"
    cluster.apply_group(template={"capacity": CAPACITY}, wakeOnDemand={"idleTimeout": "1m"})
    power = {"startup": PLUG, "shutdown": SHUTDOWNS[request.param]}
    cluster.add_machine(slot=SLOT | {"power": power}, boot_seconds=5, stop_seconds=2)
    cluster.claim_and_wait_until_ready(call=Call.WAKE_ON_DEMAND)
    cluster.run(100)
    return PlugDriver.outlet


def stop_manually(cluster, **behaviour):
    cluster.set_behaviour("m", **behaviour)
    cluster.call_in_loop(lambda: cluster.simulated_machine("m").command("off", "hand"))


def wait_until_scheduled(cluster, within):
    cluster.until("the pod is scheduled", lambda: cluster.get(Pod, "work").spec.node_name, within=within, step=10)


def fail_to_wake(cluster):
    create_pending_pod(cluster.client, "work")
    cluster.until("reported", lambda: cluster.slot().status.display_status == "Problem", within=1500, step=20)
    assert any("turn its outlet off" in claim.status.message for claim in cluster.claims())


@pytest.mark.slow
@pytest.mark.matrix
def test_suspended_machine_keeps_its_power_until_its_button_is_pressed(cluster, outlet):
    stop_manually(cluster, suspends=True)
    cluster.run(200)
    fail_to_wake(cluster)
    cluster.run(900)
    cluster.press_power_button()
    wait_until_scheduled(cluster, within=120)
    assert outlet.cuts == 0


@pytest.mark.exhaustive
def test_machine_that_its_user_shut_down_is_woken_after_the_user_turns_the_outlet_off(cluster, outlet):
    stop_manually(cluster)
    cluster.run(200)
    fail_to_wake(cluster)
    outlet.turn_off()
    wait_until_scheduled(cluster, within=1800)


@pytest.mark.exhaustive
@pytest.mark.parametrize("is_forced", [False, True])
def test_machine_that_the_operator_powered_off_after_use_is_woken(cluster, outlet, is_forced):
    if is_forced:
        modes.set_off(Actor(cluster.client, cluster.clock), cluster.slot(), None, force=True)
    else:
        cluster.scripts.use["m"].login = ""
    cluster.until("off", lambda: cluster.slot().status.display_status == "Off", within=900, step=10)
    modes.set_auto(Actor(cluster.client, cluster.clock), cluster.slot(), end_initial_requests=False)
    create_pending_pod(cluster.client, "work")
    wait_until_scheduled(cluster, within=240)
    assert outlet.cuts == 1


@pytest.mark.exhaustive
def test_machine_is_woken_after_the_result_of_its_forced_shutdown_is_lost(cluster, outlet):
    modes.set_off(Actor(cluster.client, cluster.clock), cluster.slot(), None, force=True)
    cluster.until("off", lambda: cluster.power() == "off", step=0.5)
    cluster.kill_operator()
    for job in cluster.jobs():
        cluster.client.delete(Job, job.name, job.namespace, propagation="Background")
    cluster.run(120)
    cluster.restart()
    modes.set_auto(Actor(cluster.client, cluster.clock), cluster.slot(), end_initial_requests=False)
    create_pending_pod(cluster.client, "work")
    wait_until_scheduled(cluster, within=900)
    assert outlet.cuts == 1
