"""A step of a reclaim or a return that keeps failing does not hold up the other steps."""

from dataclasses import replace

import pytest
from capi.cluster import CapiCluster
from virtual.denials import DENIAL_RESPONSES, RBAC_DENIAL, DenialResponse, RequestDenier, RequestPattern

from homelab_api import names
from homelab_api.core import CoreNode, Pod
from homelab_api.v2alpha1 import Node, NodeReclaim
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.runtime.errors import TransportError

pytestmark = pytest.mark.faults

FAILURES = {
    "forbidden": RBAC_DENIAL,
    "policy": DENIAL_RESPONSES["policy"],
    "server error": DenialResponse(500, "InternalError", "etcd is broken"),
    "throttled": DenialResponse(429, "TooManyRequests", "slow down"),
    "no response": None,
}
NODE_PATCH = RequestPattern("PATCH", "/api/v1/nodes/[^/]+")
SLOT_STEPS = {
    "list pods": (RequestPattern("GET", ".*/pods"), {"left"}),
    "delete pods": (RequestPattern("DELETE", ".*/pods/.+"), set()),
    "list volumes": (RequestPattern("GET", ".*/volumeattachments"), set()),
    "delete ConfigMap": (RequestPattern("DELETE", ".*/configmaps/.+"), set()),
    "patch node": (NODE_PATCH, {"tainted", "cleared"}),
    "fail claim": (RequestPattern("PATCH", ".*/nodeclaims/.+/status"), {"claim ended"}),
    "disable schedule": (RequestPattern("PATCH", ".*/scheduledmachines/[^/]+"), {"disabled", "cleared"}),
    "create NodeReclaim": (RequestPattern("POST", ".*/nodereclaims"), {"cleared", "left"}),
    "add finalizer": (RequestPattern("PATCH", ".*/nodereclaims/m"), {"left"}),  # It also stores the Job's attempts.
    "write status": (RequestPattern("PATCH", ".*/nodereclaims/m/status"), set()),
}
"""The requests of each step, and the results that cannot be reached while they fail."""
CAPI_STEPS = {
    "list pods": (RequestPattern("GET", ".*/pods"), set()),
    "delete ConfigMap": (RequestPattern("DELETE", ".*/configmaps/.+"), set()),
    "patch node": (NODE_PATCH, {"cordoned", "cleared"}),
    "disable schedule": (RequestPattern("PATCH", ".*/scheduledmachines/[^/]+"), {"disabled", "cleared"}),
    "write status": (RequestPattern("PATCH", ".*/scheduledmachines/.+/status"), {"deleted", "cleared"}),
    "read Machine": (RequestPattern("GET", ".*/machines/web"), {"deleted"}),
    "patch Machine": (RequestPattern("PATCH", ".*/machines/web"), set()),
    "delete Machine": (RequestPattern("DELETE", ".*/machines/web"), {"deleted"}),
}


def fail_requests(cluster, pattern, failure="forbidden"):
    """Make matching requests fail until the returned denier's rules are cleared."""
    denier = RequestDenier([(pattern, FAILURES[failure] or RBAC_DENIAL)])

    def respond(method, target):
        response = denier.respond(method, target)
        if response is not None and FAILURES[failure] is None:
            raise TransportError("connection reset")
        return response

    cluster.intercept_requests(respond)
    return denier


def has_taint(node, effect):
    return any((taint.key, taint.effect) == (names.TAINT_RECLAIMED, effect) for taint in node.spec.taints)


def reclaim_conditions(cluster):
    return {entry.type: (entry.status, entry.reason) for entry in cluster.get(NodeReclaim, "m").status.conditions}


def request_reclaim(cluster):
    request = {
        names.ANNOTATION_RECLAIM_REQUESTED: "true",
        names.ANNOTATION_RECLAIM_REQUESTED_AT: "2026-03-04T09:00:00Z",
    }
    cluster.annotate(cluster.node(), request)


@pytest.fixture
def workstation(cluster):
    """A scheduled machine with a pod, an agent and a leave Job."""
    cluster.create_namespace(names.AGENT_NAMESPACE)
    cluster.set_power_script("leave", "m", commands_sent=0)
    leave = {"image": "power", "command": ["leave", "m"]}
    cluster.add_machine(slot={"killIfCommands": ["steam"], "reclaimPodSpec": leave}, boot_seconds=3.0)
    cluster.apply_schedule(schedule={"windows": [{"from": "09:00", "to": "18:00"}]})
    cluster.until("ready", lambda: any(claim.phase == "ready" for claim in cluster.claims()))
    cluster.create_pod("work")
    cluster.run(2)
    return cluster


def missing_slot_results(cluster):
    results = {
        "tainted": has_taint(cluster.node(), "NoExecute"),
        "emptied": cluster.get(Pod, "work") is None,
        "claim ended": not any(claim.active for claim in cluster.claims()),
        "disabled": not cluster.scheduled_machine().spec.schedule.enabled,
        "cleared": names.ANNOTATION_RECLAIM_REQUESTED not in cluster.node().metadata.annotations,
        "left": any(command == "leave" for command, _, _ in cluster.scripts.runs),
    }
    return {name for name, reached in results.items() if not reached}


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("step", "failure"),
    [
        ("list pods", "forbidden"),
        ("delete pods", "policy"),
        ("list volumes", "throttled"),
        ("delete ConfigMap", "server error"),
        ("patch node", "policy"),
        ("fail claim", "throttled"),
        ("disable schedule", "forbidden"),
        ("create NodeReclaim", "forbidden"),
        ("add finalizer", "policy"),
        ("write status", "no response"),
    ],
)
def test_failing_step_blocks_only_its_own_result_and_recovers(workstation, step, failure):
    cluster = workstation
    pattern, blocked = SLOT_STEPS[step]
    denier = fail_requests(cluster, pattern, failure)
    request_reclaim(cluster)
    cluster.run(100)
    assert denier.hits
    assert missing_slot_results(cluster) == blocked
    denier.rules.clear()
    cluster.until("complete", lambda: not missing_slot_results(cluster), within=400, step=5)
    cluster.run(65)
    assert {status for status, _ in reclaim_conditions(cluster).values()} == {"True"}
    assert cluster.commands() == ["on"]


@pytest.mark.parametrize(("step", "condition"), [("list pods", "PodsGone"), ("patch node", "Cordoned")])
@pytest.mark.matrix
def test_failed_step_is_not_reported_as_done(workstation, step, condition):
    fail_requests(workstation, SLOT_STEPS[step][0])
    request_reclaim(workstation)
    workstation.run(10)
    assert not workstation.scheduled_machine().spec.schedule.enabled
    conditions = reclaim_conditions(workstation)
    assert conditions[condition] == conditions["Ready"] == ("False", "StepFailed")


@pytest.mark.slow
def test_leave_job_waits_for_power_job_that_cannot_be_deleted(workstation):
    cluster = workstation
    cluster.set_power_script("off", "m", seconds=60, commands_sent=0)
    modes.set_off(Actor(cluster.client, cluster.clock), cluster.slot(), None)
    cluster.until("the Job runs", lambda: any(command == "off" for command, _, _ in cluster.scripts.runs))
    denier = fail_requests(cluster, RequestPattern("DELETE", ".*/jobs/.+"))
    request_reclaim(cluster)
    cluster.run(20)
    assert missing_slot_results(cluster) == {"left"}
    denier.rules.clear()
    cluster.until("complete", lambda: not missing_slot_results(cluster), within=120)


def missing_capi_results(cluster):
    machine_deletes = [write for write in cluster.writes() if (write.verb, write.resource) == ("delete", "machines")]
    results = {
        "cordoned": has_taint(cluster.web_node, "NoSchedule") or has_taint(cluster.web_node, "NoExecute"),
        "emptied": cluster.get(Pod, "work") is None,
        "disabled": not cluster.scheduled_machine("web").spec.schedule.enabled,
        "deleted": bool(machine_deletes),
        "cleared": names.ANNOTATION_RECLAIM_REQUESTED not in cluster.web_node.metadata.annotations,
    }
    return {name for name, reached in results.items() if not reached}


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.parametrize(
    ("step", "failure"),
    [
        ("list pods", "no response"),
        ("delete ConfigMap", "forbidden"),
        ("patch node", "policy"),
        ("disable schedule", "throttled"),
        ("write status", "forbidden"),
        ("read Machine", "no response"),
        ("patch Machine", "policy"),
        ("delete Machine", "throttled"),
    ],
)
def test_failing_cluster_api_step_blocks_only_its_own_result_and_recovers(step, failure):
    pattern, blocked = CAPI_STEPS[step]
    with CapiCluster() as cluster:
        cluster.start()
        cluster.start_machine(keep_nodes=True)
        cluster.create_pod("work", "web")
        denier = fail_requests(cluster, pattern, failure)
        cluster.request_reclaim()
        cluster.run(60)
        assert denier.hits
        assert missing_capi_results(cluster) == blocked
        denier.rules.clear()
        cluster.until("complete", lambda: cluster.scheduled_machine("web").status.phase == "Disabled", within=400)
        assert not missing_capi_results(cluster)
        assert cluster.capi_objects() == []


@pytest.fixture
def reclaimed(workstation):
    """The workstation after its ejection."""
    request_reclaim(workstation)
    workstation.until("complete", lambda: not missing_slot_results(workstation), within=60)
    return workstation


def force_delete_reclaim(cluster):
    cluster.kill_operator()
    cluster.client.patch(NodeReclaim, "m", "lab", MergePatch({"metadata": {"finalizers": None}}))
    cluster.client.delete(NodeReclaim, "m", "lab")
    cluster.start()


ENDINGS = {
    "return": lambda cluster: cluster.client.delete(NodeReclaim, "m", "lab"),
    "force delete": force_delete_reclaim,
    "slot deletion": lambda cluster: cluster.client.delete(Node, "m", "lab"),
}


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.parametrize(
    ("ending", "failure"), [("return", "server error"), ("force delete", "forbidden"), ("slot deletion", "forbidden")]
)
def test_rejected_removal_of_reclaim_taint_is_retried_with_backoff(reclaimed, ending, failure):
    denier = fail_requests(reclaimed, NODE_PATCH, failure)
    ENDINGS[ending](reclaimed)
    writes_before = len(reclaimed.operator.client.transport.writes)
    reclaimed.run(60)
    assert len(reclaimed.operator.client.transport.writes) - writes_before < 25
    assert "MachineReturned" not in reclaimed.reasons()
    denier.rules.clear()
    reclaimed.until("untainted", lambda: not has_taint(reclaimed.node(), "NoExecute"), within=630, step=5)
    assert reclaimed.commands() == ["on"]


@pytest.mark.matrix
@pytest.mark.parametrize(("ending", "protection"), [("return", "operator"), ("force delete", "control plane")])
def test_node_that_became_protected_is_uncordoned_on_return(reclaimed, ending, protection):
    if protection == "operator":
        reclaimed.assembly = replace(reclaimed.assembly, own_node="node-m")
        reclaimed.restart()
    else:
        labels = {"node-role.kubernetes.io/control-plane": ""}
        reclaimed.client.patch(CoreNode, "node-m", None, MergePatch({"metadata": {"labels": labels}}))
    ENDINGS[ending](reclaimed)
    reclaimed.run(10)
    assert not reclaimed.node().spec.unschedulable
    assert reclaimed.node().spec.taints == []
