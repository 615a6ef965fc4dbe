"""Short scenarios for the household's rules about owners, power cuts and shutdowns that do not work."""

import random
from contextlib import ExitStack

import pytest
from virtual.combinations.household.network import Network
from virtual.combinations.household.standalone import StandaloneHousehold as Home
from virtual.combinations.run import run_household
from virtual.runner import FaultyCluster

pytestmark = [pytest.mark.faults, pytest.mark.exhaustive]


class UsualChoices(random.Random):
    """Gives each machine an activity check, a UPS and a quick shutdown. A backup node depends on the NAS."""

    def random(self):
        return 0.3

    def choice(self, seq):
        return seq[0]


@pytest.fixture
def create_household(monkeypatch):
    with ExitStack() as stack:

        def create(example, *, has_backup_node=False):
            if not has_backup_node:
                monkeypatch.setattr(Home, "_add_backup_node", lambda *_: None)
            cluster = stack.enter_context(FaultyCluster(None, 0, armed=False))
            household = Home(cluster, UsualChoices())
            stack.enter_context(Network(household).installed())
            household.apply_example(example)
            return household

        yield create


def act(household, action, computer, then_wait):
    assert household.act(action, computer)
    household.run(then_wait)


def violations(household):
    return [text for judge in household.judges.values() for _, text in judge.violations.values()]


def commands(household, computer):
    return household.cluster.commands(computer.name)


@pytest.fixture
def idle_gaming_pc(create_household):
    """Return a household whose PC a pod has woken. The pod has just been deleted."""
    household = create_household("gaming-pc")
    (pc,) = household.machines
    act(household, Home.force_unclaim, pc, 120)
    assert not pc.machine.is_on
    act(household, Home.undo_keep_off, pc, 0)
    act(household, Home.deploy, pc, 120)
    act(household, Home.delete_workloads, pc, 30)
    return household


@pytest.mark.parametrize("seconds", [180, 900])
def test_idle_pc_powers_off_after_its_cable_is_plugged_in_again(idle_gaming_pc, seconds):
    household, (pc,) = idle_gaming_pc, idle_gaming_pc.machines
    household.run(450)
    act(household, Home.unplug, pc, seconds)
    act(household, Home.plug_in, pc, 1200)
    assert not violations(household)
    assert not pc.machine.is_on


def test_pod_runs_on_a_pc_that_it_wakes_a_minute_after_the_owners_shutdown(idle_gaming_pc):
    household, (pc,) = idle_gaming_pc, idle_gaming_pc.machines
    act(household, Home.shut_down, pc, 60)
    act(household, Home.deploy, pc, 300)
    assert household.judges[pc.name].accepts_pods
    act(household, Home.delete_workloads, pc, 900)
    assert not violations(household)
    assert not pc.machine.is_on


def test_nas_in_use_powers_off_after_its_dependent_in_a_power_cut(create_household):
    household = create_household("nas", has_backup_node=True)
    nas, worker = household.machines
    act(household, Home.deploy, worker, 30)
    act(household, Home.log_in, nas, 30)
    act(household, Home.cut_power, nas, 30 + 300)
    were_on = [each.name for each in household.machines if each.machine.is_on]
    household.run(600)
    assert not violations(household)
    assert not were_on


def test_hypervisor_stays_on_in_a_power_cut_under_a_guest_that_has_no_slot(create_household, monkeypatch):
    create_pools = Home._create_pools
    monkeypatch.setattr(Home, "_create_pools", lambda self, bodies: create_pools(self, bodies[:2]))
    household = create_household("hypervisor")
    (host,) = household.machines
    act(household, Home.start_foreign_guest, host, 30)
    act(household, Home.cut_power, host, 600)
    assert not violations(household)
    assert host.is_up


@pytest.mark.parametrize("example", ["nas", "hypervisor"], ids=["standalone", "node"])
def test_machine_that_boots_after_each_shutdown_gets_only_two(create_household, example):
    household = create_household(example)
    computer = household.machines[-1]
    act(household, Home.toggle_reboots, computer, 0)
    act(household, Home.unclaim, computer, 2 * 3600)
    assert not violations(household)
    assert commands(household, computer).count("off") == 2


@pytest.mark.parametrize("fault", [Home.ignore_shutdowns, Home.lose_shutdown_results])
@pytest.mark.parametrize("example", ["backup", "hypervisor"], ids=["SSH", "Proxmox"])
def test_node_that_ignores_its_shutdown_accepts_a_waiting_pod(create_household, example, fault):
    household = create_household(example)
    node = household.machines[-1]
    act(household, fault, node, 0)
    act(household, Home.unclaim, node, 60)
    assert commands(household, node) == ["off"]
    act(household, Home.deploy, node, 1230)
    assert not violations(household)
    assert household.judges[node.name].accepts_pods


def test_suspended_node_whose_node_object_was_deleted_gets_a_power_cycle(create_household):
    household = create_household("nas", has_backup_node=True)
    node = household.machines[-1]
    act(household, Home.claim, node, 200)
    act(household, Home.ignore_shutdowns, node, 0)
    act(household, Home.unclaim, node, 60)
    act(household, Home.suspend, node, 300)
    assert household.cluster.node(node.name) is None
    act(household, Home.repair, node, 0)
    act(household, Home.deploy, node, 1200)
    assert household.judges[node.name].accepts_pods


def test_guest_that_loses_power_during_its_wake_job_is_started_again(create_household):
    household = create_household("hypervisor")
    _, guest = household.machines
    act(household, Home.claim, guest, 10)
    act(household, Home.pull_power_cord, guest, 0)
    household.cluster.until("the guest is started", lambda: guest.machine.is_on, step=0.5)
    act(household, Home.pull_power_cord, guest, 60)
    assert guest.machine.is_on


@pytest.mark.parametrize(
    ("example", "seed"),
    [
        pytest.param("gaming-pc", 262, id="a PC that reboots after its owner has returned it"),
        pytest.param("nas", 6025, id="a power cut while a NAS without dependents runs a guest"),
        pytest.param("hypervisor", 6028, id="a power cut while a person is logged in to a host"),
        pytest.param("backup", 418408, id="a forced shutdown just after a wake"),
        pytest.param("ollama", 418429, id="a suspend minutes after an ignored shutdown"),
        pytest.param("backup", 418480, id="a wake ends the time after a manual boot"),
        pytest.param("backup", 418544, id="a startup after a manual boot that has lost power"),
        pytest.param("backup", 418560, id="a boot while the shutdown Job tries to connect"),
        pytest.param("backup", 418624, id="a forced machine that restarts before its Job ends"),
        pytest.param("gaming-pc", 418666, id="an owner's boot before the shutdown Job ends"),
        pytest.param("power-cut", 79447, id="a startup finds the machine on while its Node is outdated"),
        pytest.param("nas", 20020, id="a person suspends a machine that has ignored two shutdowns"),
        pytest.param("hypervisor", 79523, id="a guest is requested while its shutdown Job waits for its host"),
        pytest.param("hypervisor", 79571, id="a person resumes a machine during its startup"),
        pytest.param("hypervisor", 79603, id="a boot after a Job that found the machine off is no restart"),
        pytest.param("ci-runners", 841497, id="a claim ends while its machine boots after a wake"),
        pytest.param("ci-runners", 841505, id="a pod wakes a machine that was suspended during its drain"),
        pytest.param("hypervisor", 841555, id="a host is off during the backoff of its guest"),
        pytest.param("gaming-pc", 841666, id="a resume does not change whose boot it is"),
        pytest.param("power-cut", 841591, id="a power cut after a claim has failed without a heartbeat"),
        pytest.param("power-cut", 841615, id="the time after a manual boot counts again after a power cut"),
        pytest.param("power-cut", 841767, id="a resume after the device has reported a power-off is a new boot"),
        pytest.param("nas", 980548, id="a dependent is requested after it has ignored its shutdown"),
        pytest.param("ollama", 980613, id="a pod wakes an adopted machine whose claim is pending"),
    ],
)
def test_household_with_hard_shutdowns_keeps_every_rule(example, seed):
    result = run_household(seed, [example])
    assert not result.violations, result.timeline
