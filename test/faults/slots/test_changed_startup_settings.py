"""A machine whose startup settings have changed since its power test is not powered off automatically."""

import pytest
from virtual.cli import run_cli
from virtual.cluster import NAMESPACE
from virtual.pending_pods import CAPACITY, create_pending_pod
from virtual.power_cycle import run_power_test
from virtual.queries import job_commands
from virtual.ups import LOW_BATTERY, UPS_SPEC

from homelab_api import names
from homelab_api.core import Pod
from homelab_api.v2alpha1 import Node, NodeClaim, NodeReclaim
from homelab_autoscaler.cli.errors import CommandError
from homelab_autoscaler.doctor.devices import check_power_control
from homelab_autoscaler.doctor.state import DoctorState, DoctorTarget
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.power_test import has_passed_test, passed_test_annotation

pytestmark = pytest.mark.faults

FAST = {"boot_seconds": 3, "stop_seconds": 1}


def add_tested_machine(cluster, *, standalone=False, slot=None):
    add = cluster.add_standalone_machine if standalone else cluster.add_machine
    add(slot=slot or ({} if standalone else {"nodeCapacity": CAPACITY}), **FAST)
    cluster.annotate(cluster.slot(), passed_test_annotation(cluster.slot()))


def change_startup(cluster, image="typo"):
    cluster.client.patch(Node, "m", NAMESPACE, MergePatch({"spec": {"startupPodSpec": {"image": image}}}))


def wait_for_phase(cluster, phase, within=120):
    cluster.until(phase, lambda: cluster.slot().status.phase == phase, within, step=2)


def start_and_change(cluster, **machine):
    add_tested_machine(cluster, **machine)
    run_cli(cluster, "on m")
    wait_for_phase(cluster, "ready")
    change_startup(cluster)
    output = run_cli(cluster, "auto m")
    cluster.run(120)
    assert (cluster.commands(), cluster.slot().status.phase) == (["on"], "ready")
    return output


def test_machine_stays_on_with_the_reason_and_fix_until_a_test_passes(cluster):
    assert "is not powered off: its startup settings have changed" in start_and_change(cluster)
    findings = check_power_control(DoctorState(DoctorTarget((NAMESPACE,)), slots=(cluster.slot(),)))
    for text in (run_cli(cluster, "status -o wide"), run_cli(cluster, "explain m"), str(list(findings))):
        words = " ".join(text.split())
        assert "startup settings have changed" in words
        assert "power test m --yes" in words
    with pytest.raises(CommandError, match="--yes"):
        run_power_test(cluster, confirmed=False)

    run_power_test(cluster)

    wait_for_phase(cluster, "off")
    assert cluster.commands() == ["on", "off", "on", "off"]


@pytest.mark.exhaustive
@pytest.mark.parametrize("standalone", [False, True])
@pytest.mark.parametrize("cause", ["off", "power cut", "kill switch", "deleted claim", "undo", "removed annotation"])
def test_machine_can_still_be_powered_off(cluster, cause, standalone):
    cluster.apply_group(ups=UPS_SPEC)
    start_and_change(cluster, standalone=standalone)
    {
        "off": lambda: run_cli(cluster, "off m"),
        "power cut": lambda: cluster.ups.report(LOW_BATTERY),
        "kill switch": lambda: cluster.apply_schedule(killSwitch=True),
        "deleted claim": lambda: cluster.client.delete(NodeClaim, cluster.slot().status.claim, NAMESPACE),
        "undo": lambda: change_startup(cluster, "power"),
        "removed annotation": lambda: cluster.annotate(cluster.slot(), {names.ANNOTATION_POWER_TEST_PASSED: None}),
    }[cause]()
    waits_for_idle_timeout = standalone and cause in {"undo", "removed annotation"}
    wait_for_phase(cluster, "off", within=600 if waits_for_idle_timeout else 300)
    assert cluster.commands() == ["on", "off"]


@pytest.mark.exhaustive
def test_machine_that_is_off_wakes_for_a_pod_and_then_stays_on(cluster):
    cluster.apply_group(wakeOnDemand={"idleTimeout": "1m"})
    add_tested_machine(cluster)
    change_startup(cluster)
    cluster.run(60)
    assert (cluster.commands(), cluster.slot().status.requests) == ([], [])
    create_pending_pod(cluster.client, "app")
    wait_for_phase(cluster, "ready")
    cluster.client.delete(Pod, "app", NAMESPACE)
    cluster.apply_schedule(schedule={"windows": [{"from": "20:00", "to": "21:00"}]})
    cluster.run(600)
    assert (cluster.commands(), cluster.node().spec.unschedulable) == (["on"], False)


@pytest.mark.exhaustive
def test_change_during_a_drain_takes_the_shutdown_back(cluster):
    add_tested_machine(cluster)
    claim = cluster.claim_and_wait_until_ready()
    cluster.create_pod("app")
    cluster.create_pdb("app", {"app": "app"})
    cluster.delete_claim(claim)
    cluster.until("cordoned", lambda: cluster.node().spec.unschedulable)
    change_startup(cluster)
    wait_for_phase(cluster, "ready")
    assert (cluster.commands(), cluster.node().spec.unschedulable) == (["on"], False)


@pytest.mark.exhaustive
def test_machine_that_stops_responding_gets_no_power_off(cluster):
    start_and_change(cluster)
    cluster.set_behaviour("m", kubelet_hung=True)
    cluster.run(1500)
    assert job_commands(cluster) == ["on"]
    assert not any(claim.holds_machine for claim in cluster.claims())


@pytest.mark.exhaustive
def test_failed_boot_does_not_block_the_slot(cluster):
    add_tested_machine(cluster)
    change_startup(cluster)
    cluster.make_unbootable("m")
    claim = cluster.create_claim()
    cluster.until(
        "finalized", lambda: cluster.phase(claim) == "failed" and not cluster.refetch(claim).committed, step=10
    )
    cluster.press_power_button()  # It hangs, so this powers it off.
    cluster.run(10)
    cluster.make_bootable("m")
    cluster.press_power_button()
    wait_for_phase(cluster, "ready")
    cluster.run(300)
    assert "off" not in job_commands(cluster)


@pytest.mark.exhaustive
def test_machine_is_still_left_to_the_owner_who_powers_it_on(cluster):
    add_tested_machine(cluster, slot={"killIfCommands": ["game"]})
    cluster.claim_and_wait_until_ready()
    run_cli(cluster, "off m")
    wait_for_phase(cluster, "off")
    run_cli(cluster, "auto m")
    change_startup(cluster)
    cluster.run(600)
    cluster.press_power_button()
    cluster.until("reclaimed", lambda: cluster.get(NodeReclaim, "m"), within=120)


@pytest.mark.exhaustive
def test_change_after_the_boot_of_a_test_is_not_tested(cluster):
    add_tested_machine(cluster)
    run_power_test(cluster, lambda: cluster.power() == "up" and change_startup(cluster))
    assert not has_passed_test(cluster.slot())
