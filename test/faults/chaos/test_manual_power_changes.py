"""Users press power buttons and cordon nodes, and machines keep sending heartbeats after a power-off."""

import pytest
from virtual.queries import is_off_and_idle, job_commands

from homelab_api.core import CoreNode, Lease
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.runtime import MergePatch

pytestmark = [pytest.mark.faults, pytest.mark.exhaustive]


def press_power_button(cluster, machine="m"):
    cluster.call_in_loop(cluster.simulated_machine(machine).press_button)


def test_manual_power_on_while_slot_is_locked_is_adopted_without_command(cluster):
    cluster.add_machine()
    cluster.until("observed", lambda: cluster.slot().status.phase == "off")
    lock = {
        "operation-lock": "scale-up",
        "lock-owner": "somebody/7",
        "lock-timestamp": cluster.clock.now().isoformat(),
        "lock-timeout": "240",
    }
    annotations = {f"homelab-autoscaler.dev/{key}": value for key, value in lock.items()}
    cluster.client.patch(Node, "m", "lab", MergePatch({"metadata": {"annotations": annotations}}))
    claim = cluster.create_claim()
    cluster.run(10)
    press_power_button(cluster)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    assert job_commands(cluster) == []
    assert cluster.reason(claim) == "MachineAdopted"


def test_button_presses_during_startup_job_cause_no_extra_command(cluster):
    cluster.add_machine()
    claim = cluster.create_claim()
    cluster.until("power-on sent", lambda: cluster.commands() == ["on"], step=0.1)
    press_power_button(cluster)
    press_power_button(cluster)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    assert job_commands(cluster) == ["on"]


def test_manual_cordon_of_ready_node_only_changes_slot_status(cluster):
    """The cordon lasts ten minutes, which is longer than the readiness gate timeout."""
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    jobs = [job.uid for job in cluster.jobs()]
    cordon(cluster, unschedulable=True)
    cluster.run(600)
    assert cluster.phase(claim) == "ready"
    assert cluster.slot().status.phase == "booting"
    assert cluster.node().spec.unschedulable
    cordon(cluster, unschedulable=None)
    cluster.until("usable", lambda: cluster.slot().status.phase == "ready")
    assert [job.uid for job in cluster.jobs() if job.uid not in jobs] == []
    assert job_commands(cluster) == ["on"]


def cordon(cluster, *, unschedulable):
    patch = MergePatch({"spec": {"unschedulable": unschedulable}})
    cluster.client.patch(CoreNode, "node-m", None, patch)


def test_newer_slot_with_same_node_name_is_invalid(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.run(2)
    duplicate = cluster.slot_body("twin", kubernetesNodeName="node-m")
    duplicate["spec"]["startupPodSpec"]["command"] = ["on", "m"]
    duplicate["spec"]["shutdownPodSpec"]["command"] = ["off", "m"]
    cluster.client.create_json(Node, duplicate, "lab")
    second = cluster.create_claim("twin")
    cluster.run(5)
    assert cluster.reason(second) == "InvalidSlot"
    cluster.run(1800)
    condition = cluster.condition(cluster.slot("twin"), "InvalidSlot")
    assert condition.reason == "NodeNameTaken"
    assert cluster.phase(claim) == "ready"
    assert job_commands(cluster) == ["on"]


def test_late_heartbeats_after_power_off_do_not_cause_second_shutdown(cluster):
    """Delayed heartbeats can make a node look alive after its machine has powered off."""
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.delete_claim(claim)
    cluster.until("off", lambda: cluster.power() == "off", step=0.2)
    for _ in range(12):
        renew_lease(cluster)
        cluster.run(5)
        assert is_node_ready(cluster)
        assert cluster.phase(claim) == "ready", "the deleted claim remains until the power-off is confirmed"
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    cluster.until("off and idle", lambda: is_off_and_idle(cluster))
    assert job_commands(cluster) == ["on", "off"]


def is_node_ready(cluster):
    return cluster.node().condition("Ready").status == "True"


def renew_lease(cluster):
    """Renew the node's Lease as a kubelet heartbeat does."""
    lease = cluster.get(Lease, "node-m", "kube-node-lease")
    renewed = cluster.clock.now().strftime("%Y-%m-%dT%H:%M:%S.%fZ")
    cluster.client.patch(Lease, lease.name, "kube-node-lease", MergePatch({"spec": {"renewTime": renewed}}))


def test_not_ready_node_that_renews_its_lease_counts_as_on(cluster):
    """A machine that ignores power-off commands keeps its Node and gets a limited number of shutdown attempts."""
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.set_behaviour("m", power_off="lie")
    before = len(job_commands(cluster))
    cluster.call_in_loop(lambda: cluster.simulated_machine("m").kubelet.agent.set_ready(ready=False))
    cluster.until("not ready", lambda: cluster.node() is not None and not is_node_ready(cluster))
    cluster.delete_claim(claim)
    cluster.until("power-off sent", lambda: len(job_commands(cluster)) > before)
    cluster.until("alive", lambda: cluster.condition(cluster.slot(), "Observed").reason == "OnNotReady")
    cluster.run(600)
    assert cluster.node() is not None, "the node of a machine that is on is never deleted"
    assert cluster.phase(claim) == "ready"
    new_commands = job_commands(cluster)[before:]
    assert set(new_commands) == {"off"}
    assert 1 <= len(new_commands) <= cluster.settings.max_attempts + 1
    cluster.set_behaviour("m", power_off="obey")
    cluster.until("off and idle", lambda: is_off_and_idle(cluster, expect_node_deleted=False), within=2 * 3600)
