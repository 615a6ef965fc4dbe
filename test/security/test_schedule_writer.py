"""A user who can only write ScheduledMachines."""

import pytest
from capi.backend_harness import scheduled_machine_body
from harness.schedule import ALWAYS_CLOSED, ALWAYS_OPEN

from homelab_api import names
from homelab_api.fivespot.v1beta1 import (
    ANNOTATION_RECLAIM_DISABLED,
    ANNOTATION_RECLAIM_DISABLED_FIELD,
    ANNOTATION_RETURN_NOW,
    GROUP,
    ScheduledMachine,
)
from homelab_autoscaler.install.roles import POOLS_NAMESPACE
from homelab_autoscaler.runtime import ForbiddenError, MergePatch

pytestmark = [pytest.mark.security, pytest.mark.timeout(300)]

WRITE = {"apiGroups": [GROUP], "resources": ["scheduledmachines"], "verbs": ["create", "patch", "delete"]}
CREATED_KINDS = {
    "Cluster API Machines": ("cluster.x-k8s.io", "machines"),
    "spec.bootstrapSpec": ("bootstrap.cluster.x-k8s.io", "simulatedbootstraps"),
    "spec.infrastructureSpec": ("infrastructure.cluster.x-k8s.io", "simulatedchassiss"),
}


def create(actor, name, schedule=ALWAYS_CLOSED, annotations=None, **spec):
    metadata = {"name": name, "annotations": annotations}
    body = {"metadata": metadata, "spec": {"slotRef": {"name": name}, "schedule": schedule, **spec}}
    actor.client.create_json(ScheduledMachine, body, POOLS_NAMESPACE)


def change(actor, name, **spec):
    actor.client.patch(ScheduledMachine, name, POOLS_NAMESPACE, MergePatch({"spec": spec}))


@pytest.fixture(scope="module")
def writer(cluster):
    return cluster.actor("schedule-writer", rules=[WRITE])


@pytest.fixture(scope="module")
def admin(cluster):
    return cluster.actor("schedule-admin", "homelab-autoscaler-admin")


@pytest.fixture(scope="module")
def owner(cluster):
    return cluster.actor("schedule-owner", "homelab-autoscaler-owner", rules=[WRITE])


@pytest.mark.usefixtures("webhook_down")
def test_kill_switch_needs_the_force_verb(writer, admin):
    with pytest.raises(ForbiddenError, match=r'spec\.killSwitch.*verb "force"'):
        create(writer, "killed", killSwitch=True)
    create(writer, "killed")
    with pytest.raises(ForbiddenError, match=r"spec\.killSwitch"):
        change(writer, "killed", killSwitch=True)
    change(admin, "killed", killSwitch=True)
    change(writer, "killed", nodeDrainTimeout="1m")
    writer.client.delete(ScheduledMachine, "killed", POOLS_NAMESPACE)


@pytest.mark.usefixtures("webhook_down")
def test_process_patterns_need_the_reclaim_verb(writer, owner, admin):
    denial = r'spec\.killIfCommands.*verb "reclaim"'
    with pytest.raises(ForbiddenError, match=denial):
        create(writer, "watched", killIfCommands=["systemd"])
    create(owner, "watched", killIfCommands=["steam"])
    for patterns in (["systemd"], None):
        with pytest.raises(ForbiddenError, match=denial):
            change(writer, "watched", killIfCommands=patterns)
    change(writer, "watched", nodeDrainTimeout="1m")
    with pytest.raises(ForbiddenError, match=denial):
        writer.client.delete(ScheduledMachine, "watched", POOLS_NAMESPACE)
    with pytest.raises(ForbiddenError, match=denial):
        owners = [{"apiVersion": "v1", "kind": "ConfigMap", "name": "gone", "uid": "gone"}]
        patch = MergePatch({"metadata": {"ownerReferences": owners}})
        writer.client.patch(ScheduledMachine, "watched", POOLS_NAMESPACE, patch)
    change(admin, "watched", killIfCommands=None)
    writer.client.delete(ScheduledMachine, "watched", POOLS_NAMESPACE)


@pytest.mark.usefixtures("webhook_down")
@pytest.mark.parametrize("backend", ["slot", "cluster-api"])
def test_returning_a_machine_through_its_schedule_needs_the_reclaim_verb(cluster, writer, owner, backend):
    name, disabled = f"reclaimed-{backend}", {**ALWAYS_CLOSED, "enabled": False}
    capi_spec = scheduled_machine_body(name, "v1beta2")["spec"]
    spec = {**({"slotRef": {"name": name}} if backend == "slot" else capi_spec), "schedule": disabled, "enabled": False}
    metadata = {"name": name, "annotations": {ANNOTATION_RECLAIM_DISABLED: "request"}}
    cluster.client.create_json(ScheduledMachine, {"metadata": metadata, "spec": spec}, POOLS_NAMESPACE)
    for patch in (
        {"spec": {"schedule": {"enabled": True}}},
        {"spec": {"schedule": {"enabled": None}}},
        {"spec": {"enabled": True}},
        {"spec": {"enabled": None}},
        {"spec": {"killIfCommands": ["systemd"]}},
        {"metadata": {"annotations": {ANNOTATION_RECLAIM_DISABLED_FIELD: "spec.enabled"}}},
        {"metadata": {"annotations": {ANNOTATION_RECLAIM_DISABLED: None}}},
        {"metadata": {"annotations": {ANNOTATION_RETURN_NOW: "true"}}},
    ):
        with pytest.raises(ForbiddenError, match='verb "reclaim"'):
            writer.client.patch(ScheduledMachine, name, POOLS_NAMESPACE, MergePatch(patch))
    alpha = f"/apis/{GROUP}/v1alpha1/namespaces/{POOLS_NAMESPACE}/scheduledmachines/{name}"
    merge = "application/merge-patch+json"
    assert writer.api.request("PATCH", alpha, body={"spec": {"enabled": True}}, content_type=merge).status == 403
    change(owner, name, enabled=True, schedule={"enabled": True})
    change(writer, name, nodeDrainTimeout="1m")
    writer.client.delete(ScheduledMachine, name, POOLS_NAMESPACE)
    with pytest.raises(ForbiddenError, match=ANNOTATION_RECLAIM_DISABLED):
        create(writer, name, annotations=metadata["annotations"])


@pytest.mark.usefixtures("webhook_down")
def test_cluster_api_schedule_needs_permission_to_create_its_objects(cluster, writer):
    def user(name, kinds):
        rules = [{"apiGroups": [group], "resources": [resource], "verbs": ["create"]} for group, resource in kinds]
        return cluster.actor(name, rules=[WRITE, *rules])

    body = scheduled_machine_body("capi", "v1beta2")
    body["metadata"]["namespace"] = POOLS_NAMESPACE
    for subject, missing in CREATED_KINDS.items():
        lacking = user(f"without-{missing[1]}", set(CREATED_KINDS.values()) - {missing})
        with pytest.raises(ForbiddenError, match=f"not allowed to create .*{subject}"):
            lacking.client.create_json(ScheduledMachine, body, POOLS_NAMESPACE)
    author = user("capi-author", CREATED_KINDS.values())
    author.client.create_json(ScheduledMachine, body, POOLS_NAMESPACE)
    with pytest.raises(ForbiddenError, match=r"spec\.infrastructureSpec"):
        change(author, "capi", infrastructureSpec={"kind": "RemoteMachine"})
    for spec in (
        {"bootstrapSpec": {"spec": {"files": [{"contentFrom": {"secret": {"name": "bmc"}}}]}}},
        {"nodeTaints": [{"key": "mine", "effect": "NoExecute"}]},
        {"machineTemplate": {"labels": {"mine": "true"}}},
        {"clusterName": "other"},
        {"version": "v1.20.0"},
        {"infrastructureSpec": {"metadata": {"labels": {"mine": "true"}}}},
    ):
        with pytest.raises(ForbiddenError, match="not allowed to create"):
            change(writer, "capi", **spec)
    change(writer, "capi", schedule={"hoursOfDay": ["9-17"]})
    writer.client.delete(ScheduledMachine, "capi", POOLS_NAMESPACE)


@pytest.mark.slow
@pytest.mark.usefixtures("operator")
def test_writer_schedules_a_machine_but_cannot_end_a_manual_reclaim(cluster, pool, writer):
    owner = cluster.actor("only-owner", "homelab-autoscaler-owner")
    slot = cluster.add_machine(pool, "scheduled")
    create(writer, slot, ALWAYS_OPEN, gracefulShutdownTimeout="0s")
    pool.until("the node is ready", lambda: pool.is_node_ready(f"node-{slot}"))
    assert "reclaimed" in cluster.command(owner, "reclaim", slot, "--yes", "--wait")

    # A new schedule has no record of the reclaim.
    writer.client.delete(ScheduledMachine, slot, POOLS_NAMESPACE)
    pool.until("it is gone", lambda: slot not in {m.name for m in pool.client.list(ScheduledMachine).items})
    create(writer, slot, ALWAYS_OPEN)
    pool.until("it has a phase", lambda: pool.client.get(ScheduledMachine, slot, POOLS_NAMESPACE).status.phase)
    assert names.TAINT_RECLAIMED in {taint.key for taint in pool.node(f"node-{slot}").spec.taints}
    assert not [claim for claim in pool.claims() if claim.slot_name == slot and claim.active]
    assert cluster.commands(slot) == ["on"]
    assert "returned" in cluster.command(owner, "return", slot, "--keep-disabled")
