"""A machine that does not respond gets no power-off on a guess. See docs/design/boots.md."""

import pytest
from virtual.cli import run_cli
from virtual.cluster import NAMESPACE
from virtual.drivers import redfish_slot_spec
from virtual.pending_pods import CAPACITY, create_pending_pod
from virtual.people import (
    CHECK,
    OWNER,
    hang,
    log_in,
    notifications,
    press_button,
    reboot,
    set_on,
    shown,
    shut_down,
    wait_for_power,
    wait_for_status,
)
from virtual.queries import job_commands
from virtual.ups import LOW_BATTERY, UPS_SPEC

from homelab_api.core import Pod

pytestmark = [pytest.mark.faults, pytest.mark.slow]

BMC = redfish_slot_spec("m")
BOOT_WINDOW = 730
NO_NETWORK = {"key": "node.cilium.io/agent-not-ready", "effect": "NoSchedule"}


def use_until_it_is_the_only_reason(cluster):
    """Boot the machine, and leave it on only because a person is logged in."""
    set_on(cluster)
    log_in(cluster)
    run_cli(cluster, "off m --for 20s")
    cluster.until("in use", lambda: "in use" in shown(cluster)[1], within=60, step=5)
    cluster.run(30)


@pytest.mark.parametrize("minutes", [20, pytest.param(40, marks=pytest.mark.exhaustive)])
def test_machine_that_is_set_to_on_keeps_its_power_during_a_firmware_update(cluster, minutes):
    cluster.add_machine(slot=BMC, boot_seconds=5)
    set_on(cluster)
    reboot(cluster, minutes * 60)
    cluster.run(120)
    assert (shown(cluster)[0], notifications(cluster)) == ("Starting", [])
    cluster.run(BOOT_WINDOW)
    assert (shown(cluster)[0], notifications(cluster)) == ("Problem", ["PowerUnknown"])
    wait_for_power(cluster, "up", minutes * 60)
    wait_for_status(cluster, "On", 60)
    assert job_commands(cluster).count("off") == 0
    assert notifications(cluster)[-1] == "PowerKnown"


def test_pod_runs_after_a_disk_check_of_40_minutes(cluster):
    cluster.apply_group(wakeOnDemand={"pods": "All"})
    cluster.add_machine(slot={"nodeCapacity": CAPACITY}, boot_seconds=2400)
    create_pending_pod(cluster.client, "app")
    cluster.run(2400)
    cluster.until("it runs", lambda: cluster.get(Pod, "app", NAMESPACE).status.phase == "Running", 120, step=10)
    assert "off" not in job_commands(cluster)


@pytest.mark.exhaustive
def test_startups_during_a_disk_check_do_not_extend_the_next_idle_timeout(cluster):
    cluster.apply_group(wakeOnDemand={"pods": "All", "idleTimeout": "1m"})
    cluster.add_machine(slot=BMC | {"nodeCapacity": CAPACITY}, boot_seconds=2400)
    create_pending_pod(cluster.client, "app")
    for _ in range(6):
        run_cli(cluster, "on m --for 1m")  # This ends the pause after three failed boots.
        cluster.run(400)
    wait_for_status(cluster, "On", 120)
    cluster.client.delete(Pod, "app", NAMESPACE)
    wait_for_power(cluster, "off", 240)


def test_person_who_reboots_just_before_the_end_of_on_has_time_to_log_in(cluster):
    cluster.add_machine(slot=BMC | CHECK, boot_seconds=5)
    run_cli(cluster, "on m --for 10m")
    cluster.run(540)
    reboot(cluster, 120)
    cluster.run(120 + 540)
    assert (cluster.power(), job_commands(cluster)) == ("up", ["on"])
    wait_for_power(cluster, "off", 120)


def test_reboot_that_kubernetes_has_not_noticed_yet_is_not_interrupted(cluster):
    cluster.add_machine(slot=BMC, boot_seconds=5)
    set_on(cluster)
    reboot(cluster, 200)
    cluster.run(16)
    run_cli(cluster, "auto m")
    wait_for_power(cluster, "up", 200)
    assert job_commands(cluster) == ["on"]


def test_node_that_hangs_in_use_is_a_problem_until_force_powers_it_off(cluster):
    cluster.add_machine(slot=BMC | CHECK, boot_seconds=5)
    use_until_it_is_the_only_reason(cluster)
    hang(cluster)
    cluster.run(120)
    assert (shown(cluster)[0], notifications(cluster)) == ("On", [])
    wait_for_status(cluster, "Problem", BOOT_WINDOW)
    assert "off m --force" in shown(cluster)[1]
    assert "m is off" in run_cli(cluster, "off m --force --wait")
    cluster.run(5)
    assert (cluster.power(), job_commands(cluster), shown(cluster)[0]) == ("off", ["on", "off"], "Off")
    assert notifications(cluster) == ["PowerUnknown", "PowerKnown"]


@pytest.mark.parametrize("obstacle", ["freeze", "failing steps"])
def test_force_that_cannot_power_off_a_silent_machine_names_the_power_button(cluster, obstacle):
    cluster.add_machine(boot_seconds=5)
    set_on(cluster)
    hang(cluster)
    cluster.run(70)
    if obstacle == "freeze":
        run_cli(cluster, "freeze pool --for 1h")
    else:
        cluster.set_power_script("off", "m", commands_sent=0, code=1)
    error = run_cli(cluster, "off m --force --wait").partition("Error: ")[2]
    assert "power button" in error
    assert (shown(cluster)[0], job_commands(cluster)) == ("Problem", ["on"])


@pytest.mark.exhaustive
def test_machine_is_off_once_its_power_button_has_followed_a_failed_force(cluster):
    cluster.add_machine(slot=BMC, boot_seconds=5)
    set_on(cluster)
    hang(cluster)
    cluster.set_behaviour("m", power_off="lie")
    cluster.run(70)
    run_cli(cluster, "off m --force")
    cluster.until("failed", lambda: "power button" in shown(cluster)[1], within=400, step=5)
    cluster.call_in_loop(cluster.simulated_machine("m").cut_power)
    run_cli(cluster, "auto m")
    wait_for_status(cluster, "Off", 400)


def test_nas_that_is_shut_down_in_use_is_off_without_an_alarm(cluster):
    cluster.add_standalone_machine(boot_seconds=5)
    use_until_it_is_the_only_reason(cluster)
    shut_down(cluster)
    cluster.run(2 * BOOT_WINDOW)
    assert shown(cluster) == ("Off", "it stopped while it was in use")
    assert (notifications(cluster), job_commands(cluster)) == ([], ["on"])


def test_nas_that_is_rebooted_in_use_causes_no_alarm(cluster):
    cluster.add_standalone_machine(slot=BMC, boot_seconds=5)
    use_until_it_is_the_only_reason(cluster)
    reboot(cluster, 120)
    cluster.run(300)
    statuses = {change.to for change in cluster.slot().status.display_status_history}
    assert (shown(cluster)[0], "Problem" in statuses) == ("On", False)
    assert (notifications(cluster), job_commands(cluster)) == ([], ["on"])


def test_node_whose_kubelet_has_died_is_shut_down_once_its_check_answers(cluster):
    cluster.add_machine(slot=CHECK, boot_seconds=5)
    set_on(cluster)
    cluster.set_behaviour("m", kubelet_hung=True)
    cluster.run(70)
    run_cli(cluster, "auto m")
    cluster.run(BOOT_WINDOW - 60)
    assert job_commands(cluster) == ["on"]
    wait_for_power(cluster, "off", 120)


def test_node_whose_kubelet_dies_after_the_power_button_stays_on_for_keep_for(cluster):
    cluster.apply_group(manualPowerOn={"keepFor": "40m"})
    cluster.add_machine(slot=CHECK, boot_seconds=5)
    cluster.run(90)
    press_button(cluster)
    cluster.run(30)
    cluster.set_behaviour("m", kubelet_hung=True)
    cluster.run(39 * 60)
    assert job_commands(cluster) == []
    wait_for_power(cluster, "off", 600)


@pytest.mark.parametrize("is_repaired", [False, True])
def test_adopted_node_whose_kubelet_dies_stays_on_until_it_is_released(cluster, is_repaired):
    cluster.apply_group(adoptRunningMachines=True)
    cluster.add_machine(slot=CHECK, on=True, boot_seconds=5)
    cluster.run(90)
    cluster.set_behaviour("m", kubelet_hung=True)
    cluster.run(2 * BOOT_WINDOW)
    assert (shown(cluster)[0], job_commands(cluster)) == ("Problem", [])
    if is_repaired:
        cluster.set_behaviour("m", kubelet_hung=False)
        wait_for_status(cluster, "On", 120)
        cluster.run(BOOT_WINDOW)
        assert (cluster.node("m").spec.unschedulable, job_commands(cluster)) == (False, [])
    run_cli(cluster, "auto m")
    wait_for_power(cluster, "off", 600)


def test_node_that_never_becomes_usable_stays_on_while_it_is_requested(cluster):
    cluster.apply_group(startupTaints=[NO_NETWORK])
    cluster.add_machine(boot_seconds=5, startup_taints_clear=None, startup_taints=[NO_NETWORK])
    run_cli(cluster, "on m")
    cluster.run(BOOT_WINDOW)
    assert (shown(cluster)[0], job_commands(cluster)) == ("Problem", ["on"])
    run_cli(cluster, "auto m")
    wait_for_power(cluster, "off", 60)


def test_failed_boot_that_nothing_requests_any_more_is_off(cluster):
    cluster.add_machine(never_boots=True)
    run_cli(cluster, "on m --for 5m")
    cluster.run(BOOT_WINDOW + 30)
    assert (shown(cluster), job_commands(cluster)) == (("Off", "its last boot failed"), ["on"])


@pytest.mark.parametrize(("slot", "commands"), [({}, ["on", "off"]), (OWNER, ["on"])], ids=["plain", "owner"])
def test_power_cut_shuts_down_a_silent_node_unless_it_has_an_owner(cluster, slot, commands):
    cluster.apply_group(ups=UPS_SPEC)
    cluster.add_machine(slot=slot, boot_seconds=5)
    set_on(cluster)
    hang(cluster)
    cluster.run(70)
    cluster.ups.report(LOW_BATTERY)
    cluster.run(60)
    assert job_commands(cluster) == commands


@pytest.mark.parametrize("is_reclaimed", [False, pytest.param(True, marks=pytest.mark.exhaustive)])
def test_host_stays_on_while_the_device_of_a_silent_dependent_reports_it_on(cluster, is_reclaimed):
    cluster.add_standalone_machine("host", boot_seconds=5)
    cluster.add_machine(slot=BMC | {"dependsOn": ["host"]}, boot_seconds=5)
    set_on(cluster)
    if is_reclaimed:
        run_cli(cluster, "reclaim m --yes")
    hang(cluster)
    cluster.run(70)
    run_cli(cluster, "auto m")
    cluster.run(900)
    assert cluster.power("host") == "up"
    cluster.call_in_loop(cluster.simulated_machine("m").cut_power)
    wait_for_power(cluster, "off", 400, "host")


def test_device_that_could_not_be_asked_is_asked_later(cluster):
    cluster.add_machine(slot=BMC, boot_seconds=5)
    set_on(cluster)
    run_cli(cluster, "reclaim m --yes")
    hang(cluster)
    cluster.run(70)
    run_cli(cluster, "return m")
    cluster.run(30)
    assert "its power device reports it on" in shown(cluster)[1]


@pytest.mark.parametrize(("kind", "is_woken"), [("StatefulSet", True), ("ReplicaSet", False)])
def test_evicted_pod_of_a_silent_node_wakes_it_only_if_nothing_replaces_the_pod(cluster, kind, is_woken):
    cluster.apply_group(wakeOnDemand={"pods": "All"})
    cluster.add_machine(slot={"nodeCapacity": CAPACITY}, boot_seconds=5)
    set_on(cluster)
    owner = {"apiVersion": "example.com/v1", "kind": kind, "name": "db", "uid": "u", "controller": True}
    create_pending_pod(cluster.client, "db-0", metadata={"ownerReferences": [owner]}, nodeName="node-m")
    cluster.run(5)
    hang(cluster)
    cluster.run(70)
    run_cli(cluster, "off m")
    cluster.client.delete(Pod, "db-0", "lab")
    cluster.run(BOOT_WINDOW)
    startups = job_commands(cluster).count("on")
    run_cli(cluster, "auto m")
    cluster.run(30)
    assert (job_commands(cluster).count("on") > startups) is is_woken
