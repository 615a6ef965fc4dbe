"""Short scenarios in the simulated household, which its judges watch."""

import math
import random
from contextlib import ExitStack
from dataclasses import replace
from datetime import timedelta

import pytest
from virtual.cluster import NAMESPACE
from virtual.combinations.household.apps import App, Role
from virtual.combinations.household.computer import Fault
from virtual.combinations.household.connected import ConnectedHousehold
from virtual.combinations.household.judges.rules import Rule
from virtual.combinations.household.nas import NasHousehold
from virtual.combinations.household.network import Network
from virtual.combinations.household.standalone import StandaloneHousehold as Home
from virtual.combinations.household.tasks import DAY
from virtual.runner import FaultyCluster

from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.runtime import MergePatch

pytestmark = [pytest.mark.faults, pytest.mark.exhaustive]


class UsualChoices(random.Random):
    """Gives each machine an activity check, a UPS and a quick shutdown. A backup node with a BMC depends on the NAS.

    Everything takes the shortest of its possible times, but `on` and `off` have no end.
    """

    def random(self):
        return 0.3

    def choice(self, seq):
        return seq[0]


@pytest.fixture
def create_household(monkeypatch):
    with ExitStack() as stack:

        def create(example, *, has_backup_node=False, household_type=Home):
            if not has_backup_node:
                monkeypatch.setattr(Home, "_add_backup_node", lambda *_: None)
            cluster = stack.enter_context(FaultyCluster(None, 0, armed=False))
            household = household_type(cluster, UsualChoices())
            stack.enter_context(Network(household).installed())
            household.apply_example(example)
            return household

        yield create


def act(household, action, computer, then_wait):
    assert household.act(action, computer), action.__name__
    household.run(then_wait)


def violations(household):
    return {rule: text for judges in household.judges.values() for rule, (_, text) in judges.violations.items()}


def commands(household, computer):
    return household.cluster.commands(computer.name)


POWER_OFF = ((Home.unclaim, 0), (Home.force_unclaim, 180), (Home.undo_keep_off, 0))
"""Leaves the machine off, in the mode auto."""
IGNORED_SHUTDOWN = ((Home.ignore_shutdowns, 0), (Home.unclaim, 180))

# Each scenario has an example, and the actions on that example's last machine, each with the seconds that follow it.
ENDS_IN_SERVICE = {
    "auto during a script": ("backup", (Home.claim, 30), (Home.start_script, 10), (Home.unclaim, 40)),
    "power loss under a pod": ("backup", (Home.deploy, 30), (Home.pull_power_cord, 300)),
    "a pod wakes a PC a minute after its owner shut it down": (
        "gaming-pc",
        *POWER_OFF,
        (Home.deploy, 120),
        (Home.delete_workloads, 30),
        (Home.shut_down, 60),
        (Home.deploy, 300),
    ),
    "power loss during a blocked drain": (
        "ci-runners",
        (Home.deploy_with_pdb, 30),
        (Home.keep_off, 240),
        (Home.pull_power_cord, 120),
        (Home.undo_keep_off, 300),
    ),
    "a pod wakes a node that was suspended during its drain": (
        "ci-runners",
        (Home.deploy_with_pdb, 30),
        (Home.keep_off, 240),
        (Home.suspend, 120),
        (Home.undo_keep_off, 900),
    ),
    "a pod wakes an adopted node that has just lost power": ("ollama", (Home.pull_power_cord, 0), (Home.deploy, 300)),
    "a pod wakes a node that was suspended after an ignored shutdown": (
        "backup",
        *IGNORED_SHUTDOWN,
        (Home.suspend, 300),
        (Home.repair, 0),
        (Home.deploy, 1200),
    ),
    "on after a manual boot has lost power": (
        "backup",
        *POWER_OFF,
        (Home.press_button, 60),
        (Home.pull_power_cord, 5),
        (Home.claim, 300),
    ),
    "on while the Node of a rebooting server is outdated": ("power-cut", (Home.reboot, 5), (Home.claim, 120)),
    "on while a guest's shutdown Job cannot log in": (
        "hypervisor",
        (Home.break_driver, 0),
        (Home.unclaim, 200),
        (Home.claim, 0),
        (Home.repair, 300),
    ),
    "on during a firmware update": ("power-cut", (Home.claim, 30), (Home.update_firmware, 1400)),
    "a pod wakes a node that checks its disks": (
        "hypervisor",
        *POWER_OFF,
        (Home.schedule_disk_check, 0),
        (Home.deploy, 1400),
    ),
    "on while the operator is down": ("nas", *POWER_OFF, (Home.stop_operator_for_a_while, 30), (Home.claim, 300)),
    "wake": ("ollama", *POWER_OFF, (Home.wake, 900)),
    "a power cut ends within the time after a manual boot": (
        "power-cut",
        *POWER_OFF,
        (Home.press_button, 60),
        (Home.cut_power, 20),
        (Home.restore_power, 900),
    ),
}
ENDS_OFF = {
    "a shutdown during the idle timeout": (
        "backup",
        (Home.deploy, 30),
        (Home.delete_workloads, 30),
        (Home.shut_down, 1200),
    ),
    "an idle PC is unplugged for a while": (
        "gaming-pc",
        *POWER_OFF,
        (Home.deploy, 120),
        (Home.delete_workloads, 480),
        (Home.unplug, 900),
        (Home.plug_in, 1200),
    ),
    "a forced shutdown just after a power-on": ("backup", *POWER_OFF, (Home.claim, 30), (Home.force_unclaim, 300)),
    "on ends while the machine boots": ("backup", *POWER_OFF, (Home.claim, 5), (Home.unclaim, 1200)),
    "the person shuts down a PC after wake": ("gaming-pc", *POWER_OFF, (Home.wake, 180), (Home.shut_down, 900)),
    "a power cut during use": ("nas", (Home.log_in, 30), (Home.cut_power, 330)),
    "an idle node answers only its check": (
        "ollama",
        (Home.claim, 60),
        (Home.kill_kubelet, 60),
        (Home.unclaim, 1800),
    ),
}


def play(create_household, example, *steps):
    household = create_household(example)
    computer = household.machines[-1]
    for action, seconds in steps:
        act(household, action, computer, seconds)
    assert not violations(household)
    return computer


@pytest.mark.parametrize("scenario", ENDS_IN_SERVICE)
def test_machine_is_in_service_after(create_household, scenario):
    assert play(create_household, *ENDS_IN_SERVICE[scenario]).accepts_pods


@pytest.mark.parametrize("scenario", ENDS_OFF)
def test_machine_is_off_after(create_household, scenario):
    assert not play(create_household, *ENDS_OFF[scenario]).machine.is_on


@pytest.mark.parametrize("fault", [Home.ignore_shutdowns, Home.lose_shutdown_results])
@pytest.mark.parametrize("example", ["backup", "hypervisor"], ids=["SSH", "Proxmox"])
def test_node_that_ignores_its_shutdown_accepts_a_waiting_pod(create_household, example, fault):
    node = play(create_household, example, (fault, 0), (Home.unclaim, 60), (Home.deploy, 1230))
    assert len(node.shutdown_times) == 1
    assert node.accepts_pods


@pytest.mark.parametrize("example", ["nas", "hypervisor"], ids=["standalone", "node"])
def test_machine_that_boots_after_each_shutdown_gets_at_most_three_in_two_hours(create_household, example):
    computer = play(create_household, example, (Home.toggle_reboots, 0), (Home.unclaim, 2 * 3600))
    assert len(computer.shutdown_times) in {2, 3}


def test_nas_in_use_powers_off_after_its_dependent_in_a_power_cut(create_household):
    household = create_household("nas", has_backup_node=True)
    nas, worker = household.machines
    act(household, Home.deploy, worker, 30)
    act(household, Home.log_in, nas, 30)
    act(household, Home.cut_power, nas, 30 + 300)
    assert not violations(household)
    assert not any(each.machine.is_on for each in household.machines)


def test_nas_stays_on_during_a_firmware_update_of_its_dependent(create_household):
    household = create_household("nas", has_backup_node=True)
    nas, worker = household.machines
    act(household, Home.update_firmware, worker, 0)
    act(household, Home.unclaim, worker, 0)
    act(household, Home.keep_off, nas, 1100)
    assert not violations(household)
    assert nas.is_up


def test_nas_is_woken_once_its_dependent_has_outlasted_a_shutdown_and_takes_a_pod(create_household):
    household = create_household("nas", has_backup_node=True)
    nas, worker = household.machines
    act(household, Home.lose_shutdown_results, worker, 0)
    assert household.act(Home.unclaim, worker)
    assert household.act(Home.unclaim, nas)
    while "off" not in worker.drivers:
        household.run(10)
    act(household, Home.pull_power_cord, nas, 200)
    act(household, Home.deploy, worker, 1200)
    assert not violations(household)
    assert nas.is_up
    assert [pod.is_bound for pod in worker.pods.values()] == [True]


def test_hypervisor_stays_on_in_a_power_cut_under_a_guest_that_has_no_slot(create_household, monkeypatch):
    create_pools = Home._create_pools
    monkeypatch.setattr(Home, "_create_pools", lambda self, bodies: create_pools(self, bodies[:2]))
    assert play(create_household, "hypervisor", (Home.start_foreign_guest, 30), (Home.cut_power, 600)).is_up


def test_guest_that_loses_power_during_its_wake_job_is_started_again(create_household):
    household = create_household("hypervisor")
    _, guest = household.machines
    act(household, Home.claim, guest, 10)
    act(household, Home.pull_power_cord, guest, 0)
    household.cluster.until("the guest is started", lambda: guest.machine.is_on, step=0.5)
    act(household, Home.pull_power_cord, guest, 60)
    assert guest.machine.is_on


def test_judges_see_the_power_off_of_an_operator_that_does_not_ask_the_machine(create_household):
    household = create_household("backup")
    (computer,) = household.machines
    household.cluster.client.patch(Node, computer.name, NAMESPACE, MergePatch({"spec": {"activityCheck": None}}))
    act(household, Home.log_in, computer, 60)
    act(household, Home.keep_off, computer, 60)
    assert violations(household).keys() == {Rule.INTERRUPTED_USE}


def test_judges_see_a_pod_that_is_scheduled_before_a_late_power_off(create_household):
    household = create_household("backup")
    (computer,) = household.machines
    computer.fault = Fault.LATE
    act(household, Home.force_unclaim, computer, 60)
    act(household, Home.stop_operator_for_a_while, computer, 0)
    act(household, Home.deploy, computer, 20)
    assert not violations(household)
    uncordon = MergePatch({"spec": {"unschedulable": None, "taints": None}})
    household.cluster.client.patch(CoreNode, f"node-{computer.name}", None, uncordon)
    household.run(20)
    assert violations(household).keys() == {Rule.DOOMED_POD}


def test_two_slow_monitors_do_not_take_turns_to_wake_the_nas(create_household):
    """Each wake ends the time in which the other monitor's echo could be seen."""
    household = create_household("nas", household_type=ConnectedHousehold)
    (nas,) = household.machines
    nas.planned_uses.clear()
    nas.clients[:] = [client for client in nas.clients if client.every == 300]
    for _ in range(2):
        act(household, ConnectedHousehold.start_mount_or_monitor, nas, 150)
    act(household, Home.unclaim, nas, 5400)
    assert not violations(household)
    assert nas.display.ignored == {client.key for client in nas.clients}


@pytest.fixture
def nas_household(create_household):
    """The NAS is in the mode auto, and its app's unmount hangs until the share responds."""
    household = create_household("nas", household_type=NasHousehold)
    (nas,) = household.machines
    nas.planned_uses.clear()
    household.create_app(nas, App("sonarr", Role.FOLLOWING, unmount_seconds=math.inf), stop_seconds=20)
    household.run(30)
    return household, nas, nas.apps["sonarr"]


def test_import_that_only_the_counters_show_delays_the_stop_of_its_app(nas_household):
    household, nas, app = nas_household
    assert household.import_files(nas, app, 1500)
    act(household, Home.unclaim, nas, 1500)
    assert app.stopped_at == -math.inf
    household.run(1200)
    assert not violations(household)
    assert not nas.machine.is_on


def test_hung_unmount_of_a_following_app_does_not_wake_the_nas(nas_household):
    household, nas, app = nas_household
    act(household, Home.unclaim, nas, 0)
    act(household, Home.pull_power_cord, nas, 2400)
    assert (app.replicas, len(app.unmounting)) == (0, 1)
    assert "on" not in commands(household, nas)
    act(household, Home.press_button, nas, 120)
    assert not violations(household)
    assert (app.replicas, len(app.mounts), app.unmounting) == (1, 1, {})


def test_app_whose_replicas_are_raised_wakes_the_nas_and_keeps_it_on(nas_household):
    household, nas, app = nas_household
    act(household, Home.unclaim, nas, 1200)
    act(household, NasHousehold.raise_replicas, nas, 1800)
    assert (app.role, app.replicas, commands(household, nas)) == (Role.ORDINARY, 2, ["off", "on"])
    act(household, NasHousehold.let_app_follow, nas, 1800)
    assert not violations(household)
    assert not nas.machine.is_on


@pytest.mark.parametrize("action", [Home.unclaim, Home.keep_off])
def test_task_runs_or_is_shown_as_missed(nas_household, action):
    household, nas, _ = nas_household
    first = household.cluster.time.now().replace(second=0, microsecond=0) + timedelta(minutes=45)
    task = household.schedule_task(nas, "backup", first, DAY, has_load=False)
    act(household, action, nas, 3000)
    assert not violations(household)
    assert task.must_wake
    is_missed = action is Home.keep_off
    assert [run.seconds is None for run in task.runs] == [is_missed]
    assert ("backup" in nas.display.missed_tasks) == is_missed


def test_judges_see_an_operator_that_lets_a_following_app_keep_the_nas_on(nas_household):
    household, nas, _ = nas_household
    household.cluster.assembly = replace(household.cluster.assembly, following_apps=False)
    household.cluster.restart()
    act(household, Home.unclaim, nas, 2000)
    assert violations(household).keys() == {Rule.NO_TRUE_REASON}
