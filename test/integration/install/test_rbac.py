"""Runs a manager through all its operations to check that its roles are sufficient and minimal."""

from contextlib import closing
from functools import partial

import pytest
import yaml
from harness.pool import PoolClient
from harness.schedule_provider import PLURAL, REFERENCE, ThirdPartyProvider
from harness.shipped_schedules import PROVIDER, create_provider
from installed.cluster import MANAGER_USER, OPERATOR_NAMESPACE, RESTRICTED_SECURITY_CONTEXT, ROOT, component_objects
from virtual.pending_pods import create_pending_pod

from homelab_api import names
from homelab_api.core import ConfigMap, CoreNode, Job, PersistentVolumeClaim, Pod, Secret, VolumeAttachment
from homelab_api.externalgrpc import externalgrpc_pb2 as pb
from homelab_api.externalgrpc import externalgrpc_pb2_grpc as pb_grpc
from homelab_api.fivespot.v1beta1 import MachinePhase, ScheduledMachine
from homelab_api.spotschedules.v1alpha1 import PrometheusSpotSchedule, TimeBasedSpotSchedule
from homelab_api.v2alpha1 import Group, Node, NodeReclaim, ReclaimPhase
from homelab_autoscaler.claim.names import next_claim_name
from homelab_autoscaler.connections.messages import REPORTS
from homelab_autoscaler.demand.cluster import WORKLOAD_KINDS
from homelab_autoscaler.formats.version import is_current
from homelab_autoscaler.install.permissions import CONNECTION_PERMISSIONS, MANAGER_PERMISSIONS, PermissionScope
from homelab_autoscaler.install.roles import POOLS_NAMESPACE, InstallNamespaces, all_namespaces_roles, pool_roles
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.reclaim.agent_config import config_map_name
from homelab_autoscaler.runtime import MergePatch, NotFoundError, StrategicMergePatch
from homelab_autoscaler.runtime.recorder.model import CoreEvent
from homelab_autoscaler.saved.marker import marker_for
from homelab_autoscaler.slot.freeze import Freeze
from kube_sandbox.apiserver import Fault
from kube_sandbox.net import free_port

pytestmark = pytest.mark.timeout(400)
NAMESPACES = {
    PermissionScope.POOLS: POOLS_NAMESPACE,
    PermissionScope.JOBS: POOLS_NAMESPACE,
    PermissionScope.MANAGER: OPERATOR_NAMESPACE,
    PermissionScope.NODE_LEASES: names.NODE_LEASE_NAMESPACE,
    PermissionScope.NODE_EVENTS: "default",
    PermissionScope.AGENTS: names.AGENT_NAMESPACE,
    PermissionScope.WATCHER: names.WATCHER_NAMESPACE,
}


def is_missing(client, kind, name, namespace=POOLS_NAMESPACE):
    try:
        client.get(kind, name, namespace)
    except NotFoundError:
        return True
    return False


def unused_permissions(decisions, permissions=MANAGER_PERMISSIONS):
    """Return the granted permissions that no request used, as `scope: verb resource name`."""
    found = []
    for permission in permissions:
        for verb in permission.verbs:
            for name in permission.names or ("",):
                used = any(
                    (decision.verb, decision.group) == (verb, permission.group)
                    and permission.resource in ("*", decision.resource)
                    and name in ("", decision.name)
                    and (
                        permission.scope is PermissionScope.CLUSTER
                        or decision.namespace == NAMESPACES[permission.scope]
                    )
                    for decision in decisions
                )
                if not used:
                    found.append(f"{permission.scope}: {verb} {permission.resource} {name}".strip())
    return found


def create_foreign_job(installed, name):
    """Create a suspended, unrelated Job with the name that the manager will use next."""
    container = {"name": "c", "image": "local", "command": ["true"], "securityContext": RESTRICTED_SECURITY_CONTEXT}
    pod = {"restartPolicy": "Never", "tolerations": [{"operator": "Exists"}], "containers": [container]}
    body = {"metadata": {"name": name}, "spec": {"suspend": True, "template": {"spec": pod}}}
    installed.client.create_json(Job, body, POOLS_NAMESPACE)


def run_work(installed, node):
    """Run two pods on the node, one of them protected by a PodDisruptionBudget."""
    for name in ("free", "kept"):
        container = {"name": "c", "image": "local", "command": ["sleep", "600"]}
        body = {
            "metadata": {"name": name, "namespace": "default", "labels": {"work": name}},
            "spec": {"nodeName": node, "terminationGracePeriodSeconds": 1, "containers": [container]},
        }
        installed.client.create_json(Pod, body, "default")
    installed.kubectl("create", "poddisruptionbudget", "kept", "--selector=work=kept", "--min-available=1")
    attach_volume(installed, node)


def attach_volume(installed, node):
    """Keep a volume attached through a mirror pod, which a drain does not evict."""
    volume = {"name": "data", "persistentVolumeClaim": {"claimName": "data"}}
    container = {"name": "c", "image": "local", "command": ["sleep", "600"]}
    body = {
        "metadata": {"name": "static", "namespace": "default", "annotations": {names.ANNOTATION_MIRROR_POD: "here"}},
        "spec": {"nodeName": node, "containers": [container], "volumes": [volume]},
    }
    installed.client.create_json(Pod, body, "default")
    spec = {"attacher": "csi.example", "nodeName": node, "source": {"persistentVolumeName": "pv-data"}}
    installed.client.create_json(VolumeAttachment, {"metadata": {"name": "csi-data"}, "spec": spec}, None)
    bound = {"accessModes": ["ReadWriteOnce"], "volumeName": "pv-data", "resources": {"requests": {"storage": "1Gi"}}}
    body = {"metadata": {"name": "data", "namespace": "default"}, "spec": bound}
    installed.client.create_json(PersistentVolumeClaim, body, "default")


def deny_pod_creation(installed):
    """Deny pod creation after the foreign Job's pod, so the manager investigates why its Job has no pod."""
    pod_creation = {"verb": "create", "resource": "/pods", "subresource": "", "namespace": POOLS_NAMESPACE}
    installed.add_fault(Fault(kind="error", code=403, message="no pods", after=1, **pod_creation))


def exercise_schedule(installed, pool):
    """Create a schedule with a third-party schedule provider, for a slot that does not exist."""
    provider = ThirdPartyProvider(installed.client, POOLS_NAMESPACE)
    provider.install()
    provider.report(active=True)
    # Reject the streaming list, as older servers do, so that `list` is used too.
    installed.add_fault(Fault(kind="error", code=422, verb="watch", resource=PLURAL, count=1))
    spec = {"slotRef": {"name": "nowhere"}, "schedule": REFERENCE}
    installed.client.create_json(ScheduledMachine, {"metadata": {"name": "always"}, "spec": spec}, POOLS_NAMESPACE)

    def phase():
        return installed.client.get(ScheduledMachine, "always", POOLS_NAMESPACE).status.phase

    pool.until("the schedule is followed", lambda: phase() is MachinePhase.PENDING)


def exercise_conversion(installed, pool):
    """Create a slot after its schedule, so that the slot's conversion reads that schedule."""
    spec = {"slotRef": {"name": "later"}, "schedule": {"windows": [{"from": "01:00", "to": "02:00"}]}, "enabled": False}
    installed.client.create_json(ScheduledMachine, {"metadata": {"name": "later"}, "spec": spec}, POOLS_NAMESPACE)
    read = partial(installed.client.get, ScheduledMachine, "later", POOLS_NAMESPACE)
    pool.until("the schedule is seen", lambda: read().status.phase)
    pool.create_slot("later", "node-later")
    pool.until("the slot is converted", lambda: is_current(pool.slot("later")))


def exercise_shipped_schedules(installed, pool):
    """Create a schedule provider of each kind, and wait for its status."""
    query = {"query": "up", "activeWhen": "Above", "threshold": "0"}
    for kind, spec in ((TimeBasedSpotSchedule, {}), (PrometheusSpotSchedule, query)):
        create_provider(installed.client, POOLS_NAMESPACE, kind, **spec)
        pool.until(
            "a status", lambda kind=kind: installed.client.get(kind, PROVIDER, POOLS_NAMESPACE).status.conditions
        )
    (ready,) = installed.client.get(PrometheusSpotSchedule, PROVIDER, POOLS_NAMESPACE).status.conditions
    assert ready.reason == "QueryFailed"  # The server of the flag was queried.


def exercise_saved_freeze(installed, pool):
    """Set, change and remove a freeze, so that its ConfigMap is created, patched and deleted."""
    for value in ("2001-01-01T00:00:00Z", "2002-01-01T00:00:00Z", None):
        patch = MergePatch({"metadata": {"annotations": {Freeze.annotation: value}}})
        group = installed.client.patch(Group, "pool", POOLS_NAMESPACE, patch)
        marker = marker_for(group, group.metadata.annotations)
        pool.until(
            "the freeze is saved",
            lambda marker=marker: (
                installed.client.get(Group, "pool", POOLS_NAMESPACE).metadata.annotations[names.ANNOTATION_SAVED]
                == marker
            ),
        )


def exercise_reclaim(installed, pool, machine, node):
    """Reclaim the machine as the agent would, then return it to the cluster."""

    def set_kill_if_commands(*programs):
        installed.client.patch(Node, machine, POOLS_NAMESPACE, MergePatch({"spec": {"killIfCommands": programs}}))
        pool.until(f"the agent config lists {programs[-1]}", lambda: programs[-1] in agent_config())

    def agent_config():
        try:
            found = installed.client.get(ConfigMap, config_map_name(node), names.AGENT_NAMESPACE)
        except NotFoundError:
            return ""
        return "".join(found.data.values())

    def is_reclaimed():
        try:
            return installed.client.get(NodeReclaim, machine, POOLS_NAMESPACE).status.phase is ReclaimPhase.HELD
        except NotFoundError:
            return False

    set_kill_if_commands("game")
    set_kill_if_commands("game", "editor")
    annotations = {names.ANNOTATION_RECLAIM_REQUESTED: "true", names.ANNOTATION_RECLAIM_REASON: "game"}
    installed.client.patch(CoreNode, node, None, MergePatch({"metadata": {"annotations": annotations}}))
    pool.until("the machine is reclaimed and the agent config is gone", lambda: is_reclaimed() and not agent_config())
    installed.client.delete(NodeReclaim, machine, POOLS_NAMESPACE)
    pool.until("the machine is returned", lambda: is_missing(installed.client, NodeReclaim, machine))


def reclaim_unmanaged_node(installed, pool):
    """Request a reclaim twice on a Node without a slot, which can only be reported through events."""

    def event_count():
        listed = installed.client.list(CoreEvent, "default").items
        return sum(event.count or 0 for event in listed if event.reason == events.RECLAIM_NOT_ENABLED)

    installed.client.create_json(CoreNode, {"metadata": {"name": "stray"}, "spec": {"unschedulable": True}}, None)
    for number in (1, 2):
        annotations = {names.ANNOTATION_RECLAIM_REQUESTED: "true", names.ANNOTATION_RECLAIM_REQUESTED_AT: str(number)}
        installed.client.patch(CoreNode, "stray", None, MergePatch({"metadata": {"annotations": annotations}}))
        pool.until("an event reports the unhandled request", lambda number=number: event_count() == number)
    installed.client.delete(CoreNode, "stray")


def exercise_suspended_condition(installed, pool, node):
    """Set a stale Suspended condition on a running node and wait for the manager to clear it."""
    entry = {"type": "Suspended", "status": "True", "reason": "PoweredOff"}
    patch = StrategicMergePatch({"status": {"conditions": [entry]}})
    installed.client.patch(CoreNode, node, None, patch, subresource="status")
    pool.until("the Suspended condition is cleared", lambda: pool.node(node).condition("Suspended").status == "False")


def exercise_wake_on_demand(installed, pool):
    """Start the workload watches without streaming lists, and let a pod that fits nowhere get its event."""
    for kind in WORKLOAD_KINDS:
        resource = f"{kind.resource.group}/{kind.resource.plural}"
        installed.add_fault(Fault(kind="error", code=422, verb="watch", resource=resource, user=MANAGER_USER, count=1))
    installed.client.patch(Group, "pool", POOLS_NAMESPACE, MergePatch({"spec": {"wakeOnDemand": {}}}))
    create_pending_pod(installed.client, "huge", "default", cpu="64")
    pool.until(
        "the pod's event",
        lambda: any(e.reason == "NoMachineToWake" for e in installed.client.list(CoreEvent, "default").items),
    )


def denial_messages(pool, machine):
    return [entry.message for entry in pool.slot(machine).status.conditions if entry.reason == "JobCannotStart"]


def count_name_taken_events(installed):
    listed = installed.client.list(CoreEvent, POOLS_NAMESPACE).items
    return max((event.count or 0 for event in listed if event.reason == events.JOB_NAME_TAKEN), default=0)


@pytest.mark.slow
def test_manager_needs_exactly_the_permissions_in_its_roles(inspected):
    """No request is denied and no permission is unused, in a scenario that triggers every kind of request."""
    inspected.kubectl("apply", "-k", str(ROOT / "config" / "agent"))
    pool = inspected.pool()
    # The drain start is stored in whole seconds, so leave enough time for one round of evictions.
    pool.create_group(drain={"timeout": "5s", "onTimeout": "Force"})
    machine = inspected.add_machine(pool, announce_shutdown=True, stop_seconds=0.5)
    foreign = f"{next_claim_name(pool.slot(machine))}-startup"
    create_foreign_job(inspected, foreign)
    prometheus_flag = f"--prometheus-server=default=http://127.0.0.1:{free_port()}"
    with inspected.manager(prometheus_flag), inspected.autoscaler() as channel:
        autoscaler = pb_grpc.CloudProviderStub(channel)
        deny_pod_creation(inspected)
        autoscaler.NodeGroupIncreaseSize(pb.NodeGroupIncreaseSizeRequest(delta=1, id="pool"))
        pool.until("the foreign Job is reported a second time", lambda: count_name_taken_events(inspected) > 1)
        inspected.client.patch(Job, foreign, POOLS_NAMESPACE, MergePatch({"spec": {"suspend": False}}))
        pool.until(
            "the slot reports the denied pod", lambda: any("no pods" in text for text in denial_messages(pool, machine))
        )
        inspected.clear_faults()
        exercise_schedule(inspected, pool)
        exercise_shipped_schedules(inspected, pool)
        reclaim_unmanaged_node(inspected, pool)
        pool.until("on", lambda: [claim.phase for claim in pool.claims()] == ["ready"])

        node = pool.node(f"node-{machine}")
        run_work(inspected, node.name)
        grpc_node = pb.ExternalGrpcNode(name=node.name, providerID=node.spec.provider_id)
        autoscaler.NodeGroupDeleteNodes(pb.NodeGroupDeleteNodesRequest(nodes=[grpc_node], id="pool"))
        pool.until("off", lambda: inspected.commands(machine) == ["on", "off"])
        inspected.client.delete(VolumeAttachment, "csi-data")
        pool.until("off, and its node object gone", lambda: pool.node(node.name) is None)
        assert inspected.commands(machine) == ["on", "off"]

        inspected.kubectl(
            "create", "rolebinding", "owner", f"--namespace={POOLS_NAMESPACE}", "--user=owner",
            "--clusterrole=homelab-autoscaler-owner",
        )  # fmt: skip
        autoscaler.NodeGroupIncreaseSize(pb.NodeGroupIncreaseSizeRequest(delta=1, id="pool"))
        pool.until("on again", lambda: [claim.phase for claim in pool.claims() if claim.active] == ["ready"])
        exercise_suspended_condition(inspected, pool, node.name)
        exercise_reclaim(inspected, pool, machine, node.name)
        reclaim = {"metadata": {"name": machine}, "spec": {"slotRef": {"name": machine}, "source": "Manual"}}
        inspected.client_for("owner").create_json(NodeReclaim, reclaim, POOLS_NAMESPACE)
        inspected.client.delete(Node, machine, POOLS_NAMESPACE)
        pool.until("the reclaim ended with its slot", lambda: is_missing(inspected.client, NodeReclaim, machine))
        exercise_wake_on_demand(inspected, pool)
        exercise_saved_freeze(inspected, pool)
        exercise_conversion(inspected, pool)
    # Reject a streaming list, as older servers do. This is the only way to exercise `list` on Nodes.
    inspected.add_fault(Fault(kind="error", code=422, verb="watch", resource="/nodes", user=MANAGER_USER, count=1))
    # With a new CA and a new host name, both certificates are reissued and overwrite the old ones.
    inspected.client.delete(Secret, "homelab-autoscaler-grpc-ca", OPERATOR_NAMESPACE)
    with inspected.manager(f"--webhook-address=localhost:{inspected.webhook_port}"), inspected.autoscaler():
        pass

    assert sorted({str(decision) for decision in inspected.decisions if not decision.allowed}) == []
    assert unused_permissions(inspected.decisions) == []


@pytest.mark.exhaustive
def test_manager_needs_exactly_its_permissions_in_the_namespace_of_the_watcher(inspected):
    inspected.kubectl("apply", "-f", "-", stdin=yaml.safe_dump_all(component_objects("wake-on-connection")))
    # Reject the streaming list, as older servers do, so that `list` is used too.
    inspected.add_fault(Fault(kind="error", code=422, verb="watch", resource="/configmaps", user=MANAGER_USER, count=1))
    pool, reports = inspected.pool(), (ConfigMap, REPORTS, names.WATCHER_NAMESPACE)
    pool.create_group()
    probe = {"tcpSocket": {"host": "127.0.10.1", "port": free_port()}}
    pool.create_slot("nas", None, probe=probe, wakeOnConnection={"ports": [445]})
    with inspected.manager("--wake-on-connection", "--allowed-probe=127.0.10.1"):
        pool.until("the ConfigMap exists", lambda: not is_missing(inspected.client, *reports))

    assert sorted({str(decision) for decision in inspected.decisions if not decision.allowed}) == []
    # The operator removes a stopped watcher's report only after three minutes.
    assert unused_permissions(inspected.decisions, CONNECTION_PERMISSIONS) == [f"watcher: patch configmaps {REPORTS}"]


@pytest.mark.exhaustive
def test_slot_in_an_unprepared_namespace_names_the_fix_and_recovers(inspected):
    inspected.kubectl("create", "namespace", "attic")
    inspected.kubectl("apply", "-f", "-", stdin=yaml.safe_dump_all(all_namespaces_roles(InstallNamespaces())))
    pool = PoolClient(inspected.kubeconfig, "attic", inspected.settings)
    pool.create_group()
    machine = inspected.add_machine(pool)

    def problem():
        conditions = pool.slot(machine).status.conditions
        return next((f"{entry.reason}: {entry.message}" for entry in conditions if entry.type == "InvalidSlot"), "")

    with closing(pool.client), inspected.manager("--namespace=", "--all-namespaces"):
        pool.until("the slot is invalid", problem)
        assert problem().startswith("NamespaceNotPrepared")
        assert "allNamespaces.namespaces" in problem()
        inspected.kubectl("apply", "-f", "-", stdin=yaml.safe_dump_all(pool_roles(InstallNamespaces(pools="attic"))))
        pool.until("the slot is valid", lambda: not problem())
