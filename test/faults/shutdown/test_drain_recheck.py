"""The uncached check before a power-off verifies again that the node is drained.

The node can change while the shutdown Job is suspended: a pod arrives, the cordon is removed or the Node object is
replaced. Each change resumes the drain, and the drain timeout still applies.
"""

import pytest
from virtual.queries import is_off_and_idle, job_commands
from virtual.request_hooks import RequestHook, is_job_creation

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Node, SlotCondition
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress
from kube_sandbox.apiserver import Fault

pytestmark = pytest.mark.faults
OPERATOR_USER = "*homelab:manager"


def patch_node(cluster, **body):
    cluster.client.patch(CoreNode, "node-m", None, MergePatch(body))


def uncordon(cluster, *, remove_markers=False):
    annotations = {"metadata": {"annotations": {names.ANNOTATION_CORDONED_BY: None}}} if remove_markers else {}
    taints = {"taints": []} if remove_markers else {}
    patch_node(cluster, spec={"unschedulable": None, **taints}, **annotations)


def block_evictions(cluster):
    """Deny all evictions, as a PodDisruptionBudget that allows no disruption does."""
    cluster.plane.server.faults.add(Fault(kind="too-many-requests", subresource="eviction", user=OPERATOR_USER))


def was_evicted(cluster, name):
    """Return True if the operator evicted or deleted the pod."""
    return any(
        write.resource == "pods"
        and write.name == name
        and "manager" in write.user
        and write.verb in {"create", "delete"}
        for write in cluster.writes()
    )


def start_shutdown(cluster, **group):
    cluster.apply_group(**group)
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.delete_claim(claim)
    return claim


def assert_shutdown_completes(cluster, claim):
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    cluster.until("off and idle", lambda: is_off_and_idle(cluster))
    assert cluster.commands() == ["on", "off"]


@pytest.mark.parametrize(
    ("operator_crashes", "node_state"),
    [(False, "still cordoned"), (False, "uncordoned and untainted"), (True, "uncordoned")],
)
@pytest.mark.matrix
def test_pod_that_arrives_before_unsuspend_is_evicted_before_power_off(cluster, operator_crashes, node_state):
    claim = start_shutdown(cluster)

    def add_late_pod():
        if node_state != "still cordoned":
            uncordon(cluster, remove_markers="untainted" in node_state)
        cluster.create_pod("late")

    hook = RequestHook(
        cluster, is_job_creation, action=None if operator_crashes else add_late_pod, kills_operator=operator_crashes
    )
    cluster.until("the Job is created", lambda: hook.triggered, step=0.1)
    if operator_crashes:
        cluster.kill_operator()
        add_late_pod()
        cluster.run(20)
        cluster.start()
    cluster.until("off", lambda: "off" in cluster.commands())
    assert cluster.refetch(claim).status.shutdown_attempts == 1
    assert was_evicted(cluster, "late")
    assert "late" not in [pod.name for pod in cluster.pods()]
    assert_shutdown_completes(cluster, claim)
    last_claim = cluster.slot().status.last_claim
    assert last_claim is not None
    assert [job.name for job in cluster.jobs() if "shutdown" in job.name] == ["m-shutdown-1"], (
        "resuming the drain must not count as an attempt"
    )
    if not operator_crashes:
        messages = [entry.message for entry in cluster.reported if entry.reason == "ScaleDownDeferred"]
        assert any(("not cordoned" if "untainted" in node_state else "lab/late") in message for message in messages)


def test_unclaimed_machine_is_drained_again_and_counts_one_attempt(cluster):
    cluster.add_machine(on=True)
    hook = RequestHook(cluster, is_job_creation, action=lambda: cluster.create_pod("late"))
    cluster.until("the Job is created", lambda: hook.triggered, step=0.1)
    cluster.until("off", lambda: "off" in cluster.commands())
    assert was_evicted(cluster, "late")
    assert '"attempts":1' in cluster.slot().metadata.annotations[ShutdownProgress.annotation]
    cluster.until("off and idle", lambda: is_off_and_idle(cluster))
    assert cluster.commands() == ["off"]


@pytest.mark.exhaustive
def test_long_drain_of_unclaimed_machine_counts_one_attempt(cluster):
    cluster.apply_group(drain={"timeout": "17m", "onTimeout": "Force"})
    cluster.add_machine(on=True)
    cluster.until("Node registered", lambda: cluster.node() is not None)
    cluster.create_pod("app")
    cluster.create_pdb("app", {"app": "app"})
    cluster.until("off", lambda: "off" in cluster.commands())
    assert [job.name for job in cluster.jobs()] == ["m-shutdown-1"]
    assert "ShutdownAttemptLimitReached" not in cluster.reasons()


@pytest.mark.exhaustive
def test_drain_timeout_that_passed_during_downtime_allows_power_off(cluster):
    claim = start_shutdown(cluster, drain={"timeout": "3m", "onTimeout": "Force"})
    hook = RequestHook(cluster, is_job_creation, kills_operator=True)
    cluster.until("the Job is created", lambda: hook.triggered, step=0.1)
    cluster.kill_operator()
    cluster.create_pod("late")
    block_evictions(cluster)
    cluster.run(400)
    cluster.start()
    cluster.until("off", lambda: "off" in cluster.commands(), within=60)
    assert was_evicted(cluster, "late")
    assert_shutdown_completes(cluster, claim)


@pytest.mark.exhaustive
@pytest.mark.parametrize("cordoned_by", ["a person", "the autoscaler"])
def test_drain_accepts_existing_cordon(cluster, cordoned_by):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.create_pod("app")
    taints = (
        [{"key": names.TAINT_TO_BE_DELETED, "effect": "NoSchedule", "value": "1"}]
        if cordoned_by == "the autoscaler"
        else []
    )
    patch_node(cluster, spec={"unschedulable": True, "taints": taints})
    cluster.delete_claim(claim)
    cluster.until("off", lambda: "off" in cluster.commands(), within=60)
    assert was_evicted(cluster, "app")
    assert_shutdown_completes(cluster, claim)


@pytest.mark.exhaustive
@pytest.mark.parametrize("moment", ["before the drain", "before the unsuspend"])
def test_claim_ends_without_power_off_when_node_object_is_deleted(cluster, moment):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    if moment == "before the drain":
        cluster.kill_operator()
        cluster.client.delete(CoreNode, "node-m")
        cluster.start()
        cluster.delete_claim(claim)
    else:
        cluster.delete_claim(claim)
        RequestHook(cluster, is_job_creation, action=lambda: cluster.client.delete(CoreNode, "node-m"))
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=120)
    cluster.run(120)
    assert cluster.commands() == ["on"]
    assert all(job.finished for job in cluster.jobs())
    assert names.ANNOTATION_LOCK not in cluster.slot().metadata.annotations


@pytest.mark.exhaustive
def test_shutdown_does_not_wait_for_pods_when_kubelet_stops_before_unsuspend(cluster):
    claim = start_shutdown(cluster)
    hook = RequestHook(cluster, is_job_creation, kills_operator=True)
    cluster.until("the Job is created", lambda: hook.triggered, step=0.1)
    cluster.kill_operator()
    cluster.create_pod("late")
    cluster.call_in_loop(cluster.simulated_machine("m").cut_power)
    cluster.run(120)
    cluster.start()
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=300)
    assert cluster.power() == "off"


@pytest.mark.exhaustive
def test_node_replaced_before_unsuspend_is_drained_too(cluster):
    claim = start_shutdown(cluster)

    def replace():
        old = cluster.raw("", "nodes", "node-m", "")
        cluster.client.delete(CoreNode, "node-m")
        metadata = {"name": "node-m", "labels": old["metadata"]["labels"]}
        spec = {"providerID": old["spec"]["providerID"]}
        cluster.client.create_json(CoreNode, {"metadata": metadata, "spec": spec}, None)
        status = MergePatch({"status": old["status"]})
        cluster.client.patch(CoreNode, "node-m", None, status, subresource="status")
        cluster.create_pod("late")

    RequestHook(cluster, is_job_creation, action=replace)
    cluster.until("off", lambda: "off" in cluster.commands(), within=360)
    assert was_evicted(cluster, "late")
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    assert cluster.commands() == ["on", "off"]


@pytest.mark.exhaustive
def test_restored_cordon_suggests_a_claim(cluster):
    cluster.add_machine(boot_seconds=3)
    claim = cluster.claim_and_wait_until_ready()
    cluster.create_pod("app")
    cluster.create_pdb("app", {"app": "app"})
    cluster.delete_claim(claim, "DeletedByHand")
    cluster.run(2)
    uncordon(cluster)
    cluster.run(3)
    (event,) = [entry for entry in cluster.reported if entry.reason == "CordonRestored"]
    assert "homelab-autoscaler on" in event.message


@pytest.mark.exhaustive
def test_repeatedly_removing_drain_markers_does_not_extend_timeout(cluster):
    claim = start_shutdown(cluster, drain={"timeout": "1m", "onTimeout": "Force"})
    cluster.create_pod("app")
    block_evictions(cluster)
    started = cluster.seconds
    while "off" not in cluster.commands():
        assert cluster.seconds - started < 90, cluster.describe()
        uncordon(cluster, remove_markers=True)
        cluster.run(7)
    assert cluster.seconds - started >= 50
    assert_shutdown_completes(cluster, claim)


@pytest.mark.exhaustive
def test_restarts_do_not_extend_drain_timeout_when_cordon_is_denied(cluster):
    fault = Fault(
        kind="error", code=403, verb="patch", resource="/nodes", user=OPERATOR_USER, message="nodes are frozen"
    )
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.apply_group(drain={"timeout": "3m", "onTimeout": "Force"})
    cluster.plane.server.faults.add(fault)
    cluster.delete_claim(claim)
    started = cluster.seconds
    while "off" not in cluster.commands():
        assert cluster.seconds - started < 210, cluster.describe()
        cluster.run(40)
        if "off" not in cluster.commands():
            assert "nodes are frozen" in cluster.condition(cluster.slot(), SlotCondition.DRAIN_BLOCKED).message
        cluster.restart()
    assert cluster.seconds - started >= 170
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    assert cluster.commands() == ["on", "off"]


@pytest.mark.exhaustive
@pytest.mark.parametrize("code", [422, 500])
def test_denied_cordon_is_reported_and_shutdown_proceeds_after_timeout(cluster, code):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.create_pod("app")
    cluster.apply_group(drain={"timeout": "1m", "onTimeout": "Force"})
    cluster.plane.server.faults.add(
        Fault(kind="error", code=code, verb="patch", resource="/nodes", user=OPERATOR_USER, message="nodes are frozen")
    )
    cluster.delete_claim(claim)
    started = cluster.seconds
    cluster.run(2)
    blocked = cluster.condition(cluster.slot(), SlotCondition.DRAIN_BLOCKED)
    assert blocked.reason == "CordonDenied"
    assert "nodes are frozen" in blocked.message
    cluster.run(40)
    assert not was_evicted(cluster, "app"), "a pod evicted from an uncordoned node could return to it"
    cluster.until("off", lambda: "off" in cluster.commands(), within=60)
    assert 50 <= cluster.seconds - started <= 80
    assert was_evicted(cluster, "app")
    (event,) = [entry for entry in cluster.reported if entry.reason == "DrainForced"]
    assert "nodes are frozen" in event.message
    assert "lab/app" in event.message
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    assert cluster.commands() == ["on", "off"]


@pytest.mark.parametrize("operator_crashes", [True, False])
@pytest.mark.matrix
def test_node_that_becomes_protected_before_unsuspend_stays_on(cluster, operator_crashes):
    start_shutdown(cluster)

    def promote():
        patch_node(cluster, metadata={"labels": {"node-role.kubernetes.io/control-plane": ""}})

    hook = RequestHook(
        cluster, is_job_creation, action=None if operator_crashes else promote, kills_operator=operator_crashes
    )
    cluster.until("the Job is created", lambda: hook.triggered, step=0.1)
    if operator_crashes:
        cluster.kill_operator()
        promote()
        cluster.start()
    cluster.run(300)
    assert cluster.commands() == ["on"]
    assert cluster.condition(cluster.slot(), SlotCondition.PROTECTED)
    assert not cluster.node().spec.unschedulable
    cluster.client.patch(Node, "m", "lab", MergePatch({"spec": {"allowControlPlane": True}}))
    cluster.until("off", lambda: "off" in cluster.commands(), within=120)


@pytest.mark.exhaustive
def test_node_missing_from_cache_is_not_powered_off_without_a_drain(cluster):
    cluster.apply_group(drain={"timeout": "90s", "onTimeout": "Force"}, nodeObjects="Delete")
    cluster.add_machine()
    cluster.operator.paused_kinds.add(CoreNode)
    claim = cluster.create_claim()
    cluster.until("Node registered", lambda: cluster.node() is not None)
    cluster.run(10)
    cluster.create_pod("app", labels={"app": "db"})
    cluster.create_pdb("keep", {"app": "db"})
    cluster.delete_claim(claim)
    cluster.run(60)
    assert "off" not in cluster.commands()
    job_writes = [write for write in cluster.writes() if write.resource == "jobs" and "shutdown" in str(write.name)]
    assert job_writes == [], "no Job may be created while the uncached check would reject it"
    cluster.operator.paused_kinds.clear()
    cluster.run(60)
    assert (cluster.node().spec.unschedulable, cluster.commands()) == (True, ["on"])
    cluster.until("drain timed out", lambda: "off" in cluster.commands(), within=400)
    cluster.until("idle", lambda: is_off_and_idle(cluster))
    assert job_commands(cluster) == ["on", "off"]


@pytest.mark.exhaustive
def test_forced_shutdown_drains_a_node_that_is_missing_from_the_cache(cluster):
    cluster.add_machine()
    cluster.operator.paused_kinds.add(CoreNode)
    cluster.create_claim()
    cluster.until("Node registered", lambda: cluster.node() is not None)
    cluster.run(10)
    cluster.create_pod("app")
    modes.set_off(Actor(cluster.client, cluster.clock), cluster.slot(), None, force=True)
    cluster.run(60)
    assert "off" not in cluster.commands() or was_evicted(cluster, "app")
    cluster.operator.paused_kinds.clear()
    cluster.until("off", lambda: "off" in cluster.commands(), within=120)
    assert was_evicted(cluster, "app")
