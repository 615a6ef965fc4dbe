"""Situations that a user must be able to predict from docs/concepts/when-is-my-machine-on.md. Each starts at 09:00."""

import contextlib
from datetime import timedelta

import pytest
from virtual.activity import ACTIVITY_CHECK, Counters
from virtual.cli import run_cli
from virtual.pending_pods import CAPACITY, create_pending_pod
from virtual.ups import BATTERY, MAINS, UPS_SPEC

from homelab_api import names
from homelab_api.core import Pod
from homelab_api.v2alpha1 import NodeReclaim
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.actions.errors import ActionError
from homelab_autoscaler.actions.modes import wake_until
from homelab_autoscaler.actions.script_requests import ScriptRequest

pytestmark = [pytest.mark.faults, pytest.mark.exhaustive]


class Home:
    """One machine with an activity check, in a pool with a UPS and default times."""

    def __init__(self, cluster, kind):
        self.cluster, self.user = cluster, Actor(cluster.client, cluster.clock)
        button = {"keepFor": "2h"} if kind == "gpu" else None
        cluster.apply_group(wakeOnDemand={}, ups=UPS_SPEC, manualPowerOn=button)
        if kind == "nas":
            cluster.add_standalone_machine()
            cluster.scripts.counters["m"] = Counters()
        else:
            owner = {"killIfCommands": ["steam"]} if kind == "pc" else {}
            cluster.add_machine(slot={"nodeCapacity": CAPACITY, "activityCheck": ACTIVITY_CHECK, **owner})
        cluster.run(5)

    def at(self, time):
        self.cluster.advance_to(time)
        return self

    def cli(self, command):
        assert "Error" not in run_cli(self.cluster, command)

    def is_on(self):
        return self.cluster.power() != "off"

    def stream(self, minutes):
        self.cluster.scripts.counters["m"].busy_until = self.cluster.seconds + 60 * minutes

    def schedule(self, start, end):
        self.cluster.apply_schedule(schedule={"windows": [{"from": start, "to": end}]})

    def wake_for(self, hours):
        wake_until(self.user, self.cluster.slot(), self.cluster.time.now() + timedelta(hours=hours))

    def start_pod(self):
        create_pending_pod(self.cluster.client, "work")

    def run_script(self, minutes):
        """Renew like `run`, whose command continues when its request is overruled."""
        script = ScriptRequest(self.user, self.cluster.slot())
        script.renew()
        for _ in range(minutes):
            self.cluster.run(60)
            with contextlib.suppress(ActionError):
                script.renew()
            yield


def test_paused_film_does_not_keep_the_nas_on_after_on_has_ended(cluster):
    home = Home(cluster, "nas")
    home.cli("on m --for 30m")
    home.at("09:10").stream(40)
    assert home.at("09:49").is_on()
    assert not home.at("10:05").is_on()


def test_nas_powers_off_after_its_button_and_a_transfer(cluster):
    home = Home(cluster, "nas")
    cluster.press_power_button()
    home.at("09:05").stream(20)
    assert home.at("09:24").is_on()
    assert not home.at("09:40").is_on()


def test_open_window_wakes_the_nas_again_after_a_power_cut(cluster):
    home = Home(cluster, "nas")
    home.schedule("09:01", "11:00")
    home.at("09:10").cluster.ups.report(BATTERY)
    assert not home.at("09:15").is_on()
    home.at("09:30").cluster.ups.report(MAINS)
    assert not home.at("09:34").is_on()
    assert home.at("09:37").is_on()


def test_off_waits_for_the_transfer_of_a_script_but_not_for_the_script(cluster):
    home = Home(cluster, "nas")
    home.stream(40)
    is_on = []
    for minute, _ in enumerate(home.run_script(60), 1):
        if minute == 10:
            home.cli("off m --for 8h")
        is_on.append(home.is_on())
    assert (all(is_on[:40]), any(is_on[55:])) == (True, False)


def test_script_wakes_the_nas_outside_its_schedule(cluster):
    home = Home(cluster, "nas")
    home.schedule("18:00", "23:00")
    assert all(home.is_on() for _ in home.run_script(20))


def test_pod_that_off_has_blocked_wakes_the_machine_when_off_ends(cluster):
    home = Home(cluster, "gpu")
    home.cli("off m --for 30m")
    home.start_pod()
    assert not home.at("09:29").is_on()
    assert home.at("09:35").is_on()


def test_pc_that_steam_has_reclaimed_stays_off_after_its_owner_shuts_it_down(cluster):
    home = Home(cluster, "pc")
    home.start_pod()
    home.at("09:05").cluster.annotate(cluster.node(), {names.ANNOTATION_RECLAIM_REQUESTED: "true"})
    home.at("09:10").cluster.press_power_button()
    create_pending_pod(cluster.client, "build")
    assert not home.at("09:40").is_on()


def test_power_cut_leaves_a_pc_on_that_its_owner_has_started(cluster):
    home = Home(cluster, "pc")
    cluster.press_power_button()
    cluster.scripts.use["m"].login = "alice is logged in"
    home.at("09:10").cluster.ups.report(BATTERY)
    assert home.at("09:30").is_on()


def test_window_borrows_a_pc_from_its_owner_only_after_the_pool_has_resumed(cluster):
    home = Home(cluster, "pc")
    cluster.press_power_button()
    cluster.scripts.use["m"].login = "alice is logged in"
    home.schedule("09:05", "11:00")
    home.at("09:02").cluster.ups.report(BATTERY)
    home.at("09:10").cluster.ups.report(MAINS)
    assert home.at("09:14").cluster.get(NodeReclaim, "m") is not None
    assert home.at("09:17").cluster.get(NodeReclaim, "m") is None
    assert cluster.commands() == ["on"]


def test_wake_for_is_refused_just_after_a_power_cut_and_the_earlier_one_counts_again(cluster):
    home = Home(cluster, "nas")
    home.wake_for(3)
    home.at("09:10").cluster.ups.report(BATTERY)
    home.at("09:20").cluster.ups.report(MAINS)
    with pytest.raises(ActionError, match="recovering from a power cut"):
        home.at("09:22").wake_for(3)
    assert home.at("09:27").is_on()


def test_wake_for_does_not_end_on(cluster):
    home = Home(cluster, "gpu")
    home.cli("on m")
    home.at("09:05").wake_for(0.1)
    assert home.at("09:40").is_on()


@pytest.mark.parametrize(("film_starts", "is_on"), [("09:05", True), ("09:30", False)])
def test_button_during_off_keeps_the_nas_on_only_if_the_film_starts_soon(cluster, film_starts, is_on):
    home = Home(cluster, "nas")
    home.cli("off m")
    home.at("09:01").cluster.press_power_button()
    home.at(film_starts).stream(60)
    assert home.at("10:00").is_on() is is_on


def test_closed_window_evicts_a_pod_and_waits_for_a_terminal(cluster):
    home = Home(cluster, "gpu")
    home.schedule("09:01", "09:10")
    home.start_pod()
    cluster.scripts.use["m"].login = "a terminal is active"
    assert home.at("09:39").is_on()
    assert cluster.get(Pod, "work") is None
    home.at("09:40").cluster.scripts.use["m"].login = ""
    assert not home.at("09:55").is_on()
