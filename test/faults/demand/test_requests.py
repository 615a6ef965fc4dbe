"""A scaler turns requests into pods, and deletes them again at any point of a machine's power cycle."""

import pytest
from virtual.cluster import NAMESPACE
from virtual.drivers import redfish_slot_spec
from virtual.pending_pods import CAPACITY, create_pending_pod

from homelab_api import names
from homelab_api.core import Lease, Pod
from homelab_api.v2alpha1 import Call, Group, Node, Reason
from homelab_autoscaler.demand.cluster import read_cluster_view
from homelab_autoscaler.demand.plan import WakePlanner
from homelab_autoscaler.demand.pod_fit.pods import PodSummary
from homelab_autoscaler.demand.trigger import Trigger
from homelab_autoscaler.power.result import PowerResult
from homelab_autoscaler.runtime import MergePatch
from kube_sandbox.kubelet.runtime import STOP_SECONDS


def add_pool(cluster, *, has_device=False, node_objects="Delete", **behaviour):
    """Add the machines a and b, which are equal."""
    cluster.apply_group(wakeOnDemand={"idleTimeout": "30s"}, nodeObjects=node_objects)
    for name in "ab":
        slot = {"nodeCapacity": CAPACITY} | (redfish_slot_spec(name) if has_device else {})
        cluster.add_machine(name, slot=slot, **{"boot_seconds": 15, **behaviour})
    cluster.run(2)


def pod(cluster, name="p"):
    return cluster.get(Pod, name)


def pod_events(cluster, name="p"):
    return [(e.reason, e.message) for e in cluster.reported if (e.kind, e.name) == (PodSummary.__name__, name)]


def is_deferred(cluster):
    """Return whether the pod's first event reports that it waits for the shutdown of machine a."""
    reason, message = pod_events(cluster)[0]
    return reason == "WakingMachine" and "a is shutting down" in message


def explain(cluster, name="p"):
    planner = WakePlanner(read_cluster_view(cluster.client, NAMESPACE), Trigger(), cluster.settings, cluster.time.now())
    return planner.explain(cluster.get(PodSummary, name)).message


def serve_until_shutdown(cluster):
    """Let machine a serve a pod, and return when it has received its power-off command."""
    create_pending_pod(cluster.client, "first")
    cluster.until("running", lambda: pod(cluster, "first").status.phase == "Running", step=5)
    cluster.client.delete(Pod, "first", NAMESPACE, grace_period=0)
    cluster.until("the power-off", lambda: cluster.commands("a") == ["on", "off"])


def wait_for_shutdown_job(cluster):
    cluster.until("the Job", lambda: all(job.finished for job in cluster.jobs()), step=0.25)


@pytest.mark.slow
def test_pod_waits_for_the_shutdown_and_without_a_device_for_the_heartbeat(cluster):
    add_pool(cluster)
    serve_until_shutdown(cluster)
    create_pending_pod(cluster.client, "p")
    cluster.run(25)
    assert is_deferred(cluster)
    assert [message for _, message in pod_events(cluster)] == [explain(cluster)]
    assert (cluster.commands("a"), cluster.get(Group, "pool").status.wake_on_demand.unserved_pods) == (["on", "off"], 0)
    cluster.until("running", lambda: pod(cluster).status.phase == "Running", within=60, step=5)
    assert (cluster.commands("a"), cluster.commands("b")) == (["on", "off", "on"], [])


@pytest.mark.matrix
@pytest.mark.parametrize(
    ("node_objects", "behaviour"),
    [
        ("Delete", {}),
        pytest.param("Keep", {"announce_shutdown": True}, marks=pytest.mark.slow),
        pytest.param("Keep", {"boot_seconds": 70, "clock_skew": 600}, marks=pytest.mark.slow),
    ],
)
def test_machine_boots_at_once_after_a_confirmed_power_off_and_old_status_does_not_pass_the_gate(
    cluster, node_objects, behaviour
):
    add_pool(cluster, has_device=True, node_objects=node_objects, **behaviour)
    serve_until_shutdown(cluster)
    old_boot = cluster.node("a").status.node_info.boot_id
    create_pending_pod(cluster.client, "p")
    wait_for_shutdown_job(cluster)
    cluster.until("the startup Job", lambda: not all(job.finished for job in cluster.jobs()), within=1.5, step=0.25)
    cluster.run(8)
    cluster.restart()
    cluster.run(1)
    # A kubelet that starts can renew its Lease before it posts its status.
    renewal = MergePatch({"spec": {"renewTime": "2026-03-04T12:00:00.000000Z"}})
    cluster.client.patch(Lease, "node-a", names.NODE_LEASE_NAMESPACE, renewal)
    assert not cluster.node("a").status_unknown
    while (node := cluster.node("a")).status.node_info.boot_id == old_boot:
        phases = [claim.phase for claim in cluster.claims()]
        assert (node.spec.unschedulable, pod(cluster).spec.node_name, phases) == (True, "", ["booting"])
        cluster.run(1)
    cluster.until("ready", lambda: cluster.node("a").condition("Ready").status == "True", step=0.25)
    cluster.until("scheduled", lambda: pod(cluster).spec.node_name, within=1, step=0.25)
    status = cluster.slot("a").status
    assert (cluster.commands("a"), cluster.commands("b"), status.activations_total) == (["on", "off", "on"], [], 2)
    assert {reason for reason, _ in pod_events(cluster)} == {"WakingMachine"}


@pytest.mark.slow
def test_machine_that_resumes_with_its_old_status_passes_the_gate_by_renewing_its_lease(cluster):
    add_pool(cluster, has_device=True, node_objects="Keep", suspends=True, boot_seconds=8)
    cluster.client.patch(Node, "a", NAMESPACE, MergePatch({"spec": {"power": {"sleep": "keepNode"}}}))
    serve_until_shutdown(cluster)
    create_pending_pod(cluster.client, "p")
    cluster.until("scheduled", lambda: pod(cluster).spec.node_name, within=50)
    assert (cluster.simulated_machine("a").power, cluster.commands("a")) == ("up", ["on", "off", "on"])


@pytest.mark.slow
def test_node_is_not_deleted_if_the_wrong_device_confirms_the_power_off(cluster):
    add_pool(cluster, has_device=True)
    cluster.set_power_script("off", "a", commands_sent=0, result=PowerResult(power_state="off"))
    cluster.delete_claim(cluster.claim_and_wait_until_ready("a"), Reason.DELETED_BY_HAND)
    uid = cluster.node("a").uid
    cluster.run(1)
    create_pending_pod(cluster.client, "p")
    cluster.until("scheduled", lambda: pod(cluster).spec.node_name, within=660, step=10)
    cluster.run(660)
    assert cluster.node("a").uid == uid


SSH = {"ssh": {"host": "a", "secretName": "ssh", "hostKey": f"ssh-ed25519 {'A' * 68}"}}
PLUG = {"plug": {"kind": "tasmota", "address": "http://plug", "cutRunning": True}}


@pytest.mark.slow
@pytest.mark.parametrize(("shutdown", "earliest", "latest"), [(SSH, 30, 50), ({"sequence": [SSH, PLUG]}, 9, 13)])
def test_boot_waits_for_the_heartbeat_after_ssh_and_for_ten_seconds_after_a_relay(cluster, shutdown, earliest, latest):
    cluster.apply_group(wakeOnDemand={})
    power = {"startup": PLUG, "shutdown": shutdown}
    slot = {"startupPodSpec": None, "shutdownPodSpec": None, "power": power}
    cluster.add_machine("a", slot=slot, boot_seconds=5, stop_seconds=1)
    cluster.set_power_script("on", "a")
    cluster.set_power_script("off", "a", seconds=3, result=PowerResult(power_state="off"))
    cluster.delete_claim(cluster.claim_and_wait_until_ready("a"), Reason.IDLE)
    cluster.run(2)
    create_pending_pod(cluster.client, "p")
    wait_for_shutdown_job(cluster)
    assert earliest <= cluster.until("the boot", lambda: cluster.commands("a") == ["on", "off", "on"]) <= latest


@pytest.mark.exhaustive
@pytest.mark.parametrize("is_manual", [False, True])
def test_relay_stays_off_for_ten_seconds_if_the_heartbeat_has_already_expired(cluster, is_manual):
    cluster.apply_group(wakeOnDemand={})
    power = {"startup": PLUG, "shutdown": {"sequence": [SSH, PLUG]}}
    cluster.add_machine("a", slot={"startupPodSpec": None, "shutdownPodSpec": None, "power": power}, boot_seconds=5)
    cluster.set_power_script("on", "a")
    cluster.set_power_script("off", "a", seconds=70, result=PowerResult(power_state="off"))
    cluster.delete_claim(cluster.claim_and_wait_until_ready("a"), Reason.DELETED_BY_HAND)
    cluster.run(1)
    wait_for_shutdown_job(cluster)
    cluster.run(3)
    if is_manual:
        cluster.create_claim("a", Call.MANUAL)
    else:
        create_pending_pod(cluster.client, "p")
    cluster.restart()
    assert 6 <= cluster.until("the boot", lambda: cluster.commands("a") == ["on", "off", "on"]) <= 10


@pytest.mark.slow
def test_pod_wakes_another_machine_if_the_shutdown_fails(cluster):
    add_pool(cluster)
    cluster.set_power_script("off", "a", commands_sent=0, code=1, seconds=10)
    cluster.delete_claim(cluster.claim_and_wait_until_ready("a"), Reason.DELETED_BY_HAND)
    cluster.run(1)
    create_pending_pod(cluster.client, "p")
    cluster.until("the other boot", lambda: cluster.commands("b"), within=20, step=5)
    assert is_deferred(cluster)


@pytest.mark.exhaustive
def test_pod_waits_five_minutes_for_a_drain_that_cannot_be_aborted(cluster):
    add_pool(cluster)
    claim = cluster.claim_and_wait_until_ready("a")
    cluster.create_pod("blocker", "node-a")
    cluster.create_pdb("budget", {"app": "blocker"})
    cluster.delete_claim(claim, Reason.DELETED_BY_HAND)
    cluster.run(1)
    create_pending_pod(cluster.client, "p")
    cluster.run(290)
    assert (is_deferred(cluster), cluster.commands("b")) == (True, [])
    cluster.run(20)
    assert cluster.commands("b") == ["on"]


def give_up_during_the_boot(cluster):
    create_pending_pod(cluster.client, "p", nodeSelector={names.LABEL_HOSTNAME: "node-a"})
    cluster.until("the boot", lambda: any(claim.phase == "booting" for claim in cluster.claims()), within=90, step=2)
    cluster.client.delete(Pod, "p", NAMESPACE, grace_period=0)


@pytest.mark.exhaustive
def test_deleted_pods_back_off_after_five_boots_and_the_event_names_the_cooldown(cluster):
    add_pool(cluster)
    for boots in range(1, 6):
        give_up_during_the_boot(cluster)
        cluster.until("off", lambda boots=boots: cluster.commands("a") == ["on", "off"] * boots, step=5)
    create_pending_pod(cluster.client, "next", nodeSelector={names.LABEL_HOSTNAME: "node-a"})
    cluster.run(90)
    ((reason, message),) = pod_events(cluster, "next")
    assert (reason, cluster.commands("a")) == ("NoMachineToWake", ["on", "off"] * 5)
    assert "deleted during the boot" in message
    assert "KEDA cooldownPeriod, Sablier sessionDuration" in message


def replace_pod(cluster, **metadata):
    """Fill a node that is always on, delete its pod with a grace period of 30 s, and create the replacement."""
    add_pool(cluster)
    cluster.add_machine("small", on=True, create_slot=False, group="none", boot_seconds=1)
    cluster.run(6)
    create_pending_pod(cluster.client, "old", cpu="4", metadata={"annotations": {STOP_SECONDS: "25"}, **metadata})
    cluster.until("running", lambda: pod(cluster, "old").status.phase == "Running")
    cluster.client.delete(Pod, "old", NAMESPACE)
    create_pending_pod(cluster.client, "p", cpu="4")
    cluster.run(5)


def test_pod_waits_for_its_terminating_predecessor_across_a_restart(cluster):
    replace_pod(cluster)
    assert "terminating pods" in explain(cluster)
    cluster.restart()
    cluster.run(45)
    assert (pod(cluster).spec.node_name, cluster.claims(), pod_events(cluster)) == ("node-small", [], [])


def test_pod_wakes_a_machine_once_its_predecessor_counts_as_stuck(cluster):
    replace_pod(cluster, finalizers=["example.org/hold"])
    cluster.set_behaviour("small", kubelet_hung=True)
    cluster.run(33)
    assert cluster.claims() == []
    cluster.run(4)
    assert [claim.slot_name for claim in cluster.claims()] == ["a"]
