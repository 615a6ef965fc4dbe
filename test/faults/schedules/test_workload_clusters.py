"""Cluster API machines that join a workload cluster.

After each test, the harness checks that no node or pod of another cluster was changed, although each has a node with
the machine's name and provider ID.
"""

from dataclasses import replace

import orjson
import pytest
from capi.workload import TOKEN, WorkloadCapiCluster, kubeconfig
from virtual.denials import DenialResponse, RequestDenier, RequestPattern

from homelab_api import names
from homelab_api.core import CoreNode, Pod, Secret
from homelab_api.fivespot.v1beta1 import ANNOTATION_ABANDON, ScheduledMachine
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.actions.errors import ActionError
from homelab_autoscaler.actions.pods import pods_to_delete
from homelab_autoscaler.actions.reclaims import reclaim
from homelab_autoscaler.doctor.pool import check_workload_clusters
from homelab_autoscaler.doctor.state import DoctorTarget, read_doctor_state
from homelab_autoscaler.reclaim.config_map import AGENT_LABELS
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.schedule.backend.capi.objects import SKIP_DRAIN

pytestmark = pytest.mark.faults

TAINT = {"key": "example.com/night", "effect": "PreferNoSchedule"}
CLOSED = {"exceptions": [{"from": "2000-01-01", "to": "2200-01-01"}]}


@pytest.fixture
def world():
    with WorkloadCapiCluster() as cluster:
        cluster.start()
        yield cluster


@pytest.fixture
def running(world):
    """A ready machine that runs the pod `work`."""
    world.start_machine(nodeTaints=[TAINT])
    world.create_pod("work", "web")
    world.run(5)
    return world


def edit(world, **spec):
    world.client.patch(ScheduledMachine, "web", "lab", MergePatch({"spec": spec}))


def reported(world, condition_type="WorkloadClusterReachable"):
    conditions = world.scheduled_machine("web").status.conditions
    return next(((entry.reason, entry.message) for entry in conditions if entry.type == condition_type), ("", ""))


def pods(world):
    return [pod.name for pod in world.node_client.list(Pod, "lab").items if not pod.deleting]


def machine(world):
    return world.raw(world.kinds.machine.group, "machines", "web")


def wait_until_removed(world):
    world.until("the Cluster API objects are gone", lambda: not world.capi_objects(), within=120)


def deny_secrets(world):
    denial = 403, orjson.dumps({"kind": "Status", "reason": "Forbidden", "code": 403})
    world.intercept_requests(lambda _, target: denial if "/secrets/" in target else None)


def disable_workload_clusters(world):
    world.assembly = replace(world.assembly, workload_clusters=False)
    world.restart()


OUTAGES = {
    "refused": ("WorkloadClusterUnreachable", lambda world: world.unreachable.add("https://workload")),
    "revoked": ("WorkloadClusterUnreachable", lambda world: setattr(world, "valid_token", "second")),
    "deleted": ("KubeconfigNotFound", lambda world: world.client.delete(Secret, "home-kubeconfig", "lab")),
    "exec": ("KubeconfigInvalid", lambda world: world.store_kubeconfig(kubeconfig(exec={"command": TOKEN}))),
    "other-key": ("KubeconfigInvalid", lambda world: world.store_kubeconfig(kubeconfig(), key="other")),
    "forbidden": ("KubeconfigForbidden", deny_secrets),
    "disabled": ("WorkloadClustersDisabled", disable_workload_clusters),
}


def end_outage(world):
    world.unreachable.clear()
    world.store_kubeconfig(kubeconfig(token=world.valid_token))
    world.intercept_requests(lambda *_: None)
    if not world.assembly.workload_clusters:
        world.assembly = replace(world.assembly, workload_clusters=True)
        world.restart()


@pytest.mark.slow
def test_machine_version_and_agent_state_come_from_the_workload_cluster(world):
    version = 200, orjson.dumps({"gitVersion": "v1.30.99"})
    world.intercept_requests(lambda _, target: version if target == "/workload/version" else None)
    world.start_machine()
    assert machine(world)["spec"]["version"] == "v1.30.99"
    spec = {"nodeName": "web", "containers": [{"name": "agent", "image": "agent"}]}
    agent = {"metadata": {"name": "agent", "labels": AGENT_LABELS}, "spec": spec}
    world.node_client.create_json(Pod, agent, names.AGENT_NAMESPACE)
    world.until("the agent is ready", lambda: reported(world, "AgentReady")[0] == "WorkloadAgentReady", 70, step=10)


def test_only_the_reclaim_request_of_the_workload_node_is_carried_out(running):
    request = {
        "metadata": {
            "annotations": {names.ANNOTATION_RECLAIM_REQUESTED: "true"},
            "labels": {"node-role.kubernetes.io/control-plane": ""},
        }
    }
    running.client.patch(CoreNode, "web", None, MergePatch(request))
    running.run(5)
    assert pods(running) == ["work"]
    running.request_reclaim()
    running.run(1)
    assert pods(running) == []
    wait_until_removed(running)
    assert not running.scheduled_machine("web").spec.schedule.enabled


@pytest.mark.matrix
@pytest.mark.parametrize("outage", ["refused", "revoked", "deleted", "exec", "forbidden", "disabled"])
def test_machine_stays_until_its_cluster_can_be_used_again(running, outage):
    reason, begin = OUTAGES[outage]
    begin(running)
    edit(running, schedule=CLOSED)
    running.run(150)  # Longer than the drain timeout.
    running.restart()
    running.run(15)
    assert "deletionTimestamp" not in machine(running)["metadata"]
    assert pods(running) == ["work"]
    assert (reported(running)[0], reported(running, "Ready")[0]) == (reason, reason)
    assert [event.type for event in running.reported if event.reason == reason] == ["Warning"]
    (finding,) = check_workload_clusters(read_doctor_state(running.client, running.clock, DoctorTarget(("pools",))))
    assert (finding.status, finding.subject, finding.message.partition(":")[0]) == ("FAIL", "sm/lab/web", reason)
    assert TOKEN not in f"{running.scheduled_machine('web').status} {running.reported}"
    end_outage(running)
    wait_until_removed(running)
    assert pods(running) == []


@pytest.mark.matrix
@pytest.mark.parametrize("outage", ["refused", "deleted", "other-key", "forbidden", "disabled"])
def test_no_machine_is_created_while_the_named_kubeconfig_cannot_be_used(world, outage):
    reason, begin = OUTAGES[outage]
    begin(world)
    world.define(kubeconfigSecretRef={"name": "home-kubeconfig"})
    world.run(20)
    assert (world.capi_objects(), reported(world)[0]) == ([], reason)
    assert ("clusterAPI.workloadClusters.enabled=true" in reported(world)[1]) == (outage == "disabled")
    end_outage(world)
    world.until("the machine is ready", world.is_machine_ready, within=60)


@pytest.mark.exhaustive
def test_kill_switch_removes_the_machine_of_an_unreachable_cluster(running):
    running.unreachable.add("https://workload")
    edit(running, killSwitch=True)
    wait_until_removed(running)


@pytest.mark.slow
def test_abandon_ends_the_deletion_and_keeps_the_machine_of_an_unreachable_cluster(running):
    running.unreachable.add("https://workload")
    running.client.delete(ScheduledMachine, "web", "lab")
    running.run(30)
    scheduled = running.scheduled_machine("web")
    assert f"{ANNOTATION_ABANDON}={scheduled.uid}" in scheduled.status.message
    running.annotate(scheduled, {ANNOTATION_ABANDON: scheduled.uid})
    running.run(15)
    assert (running.scheduled_machine("web"), running.connections, pods(running)) == (None, [], ["work"])
    assert "deletionTimestamp" not in machine(running)["metadata"]


def test_reclaim_that_an_outage_interrupts_cordons_the_remaining_node_afterwards(world):
    world.start_machine(keep_nodes=True)

    def fail_at_first_eject_request(_method, target):
        if target.startswith("/workload") and world.scheduled_machine("web").status.reclaim is not None:
            world.unreachable.add("https://workload")

    world.intercept_requests(fail_at_first_eject_request)
    world.request_reclaim()
    wait_until_removed(world)
    assert not world.web_node.spec.unschedulable
    end_outage(world)
    world.until("the reclaim is complete", lambda: world.scheduled_machine("web").status.phase == "Disabled", within=60)
    assert world.web_node.spec.unschedulable
    assert not world.has_agent_config()


@pytest.mark.parametrize(("outage", "waits"), [("refused", True), ("deleted", False)])
@pytest.mark.matrix
def test_deletion_waits_to_clean_up_a_node_unless_the_secret_is_gone(world, outage, waits):
    world.start_machine(keep_nodes=True, nodeTaints=[TAINT])
    edit(world, schedule=CLOSED)
    wait_until_removed(world)
    OUTAGES[outage][1](world)
    world.client.delete(ScheduledMachine, "web", "lab")
    world.run(15)
    assert (world.scheduled_machine("web") is not None) == waits
    end_outage(world)
    world.run(15)
    assert world.scheduled_machine("web") is None
    assert (world.web_node.spec.unschedulable, world.has_agent_config()) == (not waits, not waits)


@pytest.mark.slow
@pytest.mark.parametrize("change", ["reference", "content"])
@pytest.mark.matrix
def test_node_of_another_cluster_does_not_replace_the_known_node(running, change):
    running.create_pdb("never", {"app": "work"})
    running.store_kubeconfig(kubeconfig("https://other"), "other" if change == "reference" else "home-kubeconfig")
    edit(running, kubeconfigSecretRef={"name": "other"} if change == "reference" else None, schedule=CLOSED)
    running.run(150)
    # Cluster API drains the node instead, and waits for the PodDisruptionBudget.
    assert SKIP_DRAIN not in machine(running)["metadata"]["annotations"]
    assert pods(running) == ["work"]


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    "spec", [{"clusterName": "other"}, {"kubeconfigSecretRef": {"name": "restricted", "key": "config"}}], ids=str
)
def test_running_machine_is_drained_in_its_cluster_after_a_spec_change(running, spec):
    running.store_kubeconfig(kubeconfig("https://other"), "other-kubeconfig")
    running.store_kubeconfig(kubeconfig(), "restricted", "config")
    edit(running, schedule=CLOSED, **spec)
    wait_until_removed(running)
    assert pods(running) == []
    assert len(running.connections) == 1


@pytest.mark.exhaustive
def test_control_plane_node_of_a_workload_cluster_is_protected(running):
    running.patch_node_metadata(labels={"node-role.kubernetes.io/control-plane": ""})
    running.request_reclaim()
    edit(running, schedule=CLOSED)
    running.run(30)
    assert (reported(running, "MachineReady")[0], pods(running)) == ("NodeProtected", ["work"])


@pytest.mark.matrix
@pytest.mark.parametrize("is_reachable", [True, False])
def test_operators_only_node_is_protected_in_a_cluster_that_manages_itself(is_reachable):
    with WorkloadCapiCluster(self_managed=True) as world:
        world.start()
        world.start_machine(kubeconfigSecretRef={"name": "home-kubeconfig"})
        assert world.scheduled_machine("web").status.workload_cluster is None
        assert world.has_agent_config()
        world.client.patch(CoreNode, "host", None, MergePatch({"spec": {"unschedulable": True}}))
        world.assembly = replace(world.assembly, own_node="web")
        world.restart()
        if not is_reachable:
            world.unreachable.add("https://management")
        edit(world, killSwitch=True)
        world.run(30)
        assert "only node that can run the operator" in reported(world, "MachineReady")[1]
        assert "deletionTimestamp" not in machine(world)["metadata"]


@pytest.mark.exhaustive
@pytest.mark.parametrize("outage", ["deleted", "forbidden"])
def test_machine_without_a_readable_secret_is_in_the_management_cluster(outage):
    with WorkloadCapiCluster(self_managed=True) as world:
        world.start()
        OUTAGES[outage][1](world)
        world.start_machine(nodeTaints=[TAINT])
        assert [taint.to_json() for taint in world.web_node.spec.taints] == [TAINT]
        assert (reported(world), world.connections) == (("", ""), [])


@pytest.mark.slow
def test_secret_that_the_operator_may_not_read_is_named_in_the_status_and_by_reclaim(world):
    world.client.delete(CoreNode, "web")
    deny_secrets(world)
    world.define()
    world.run(30)
    assert "enabled=true" not in reported(world, "MachineReady")[1]
    for action in (pods_to_delete, reclaim):
        with pytest.raises(ActionError, match=r'"home-kubeconfig".*secretNames'):
            action(Actor(world.client, world.clock), world.scheduled_machine("web"))


@pytest.mark.exhaustive
def test_failing_node_patch_backs_off_is_reported_and_succeeds_later(running):
    denier = RequestDenier([(RequestPattern("PATCH", "/workload/.*/nodes/web"), DenialResponse(409, "Conflict", "no"))])
    running.intercept_requests(denier.respond)
    edit(running, nodeTaints=[])
    running.run(120)
    denier.hits.clear()
    running.run(120)
    assert 0 < len(denier.hits) <= 20
    assert "RequestDenied" in running.reasons()
    denier.rules.clear()
    running.until("the taint is removed", lambda: not running.web_node.spec.taints, within=120)
