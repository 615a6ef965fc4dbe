"""A tenant's pending pods, with the operator's real role and admission policies."""

import pytest
from virtual.pending_pods import CAPACITY, NEVER_SCHEDULED, create_pending_pod

from homelab_api import names
from homelab_api.core import CoreNode, Pod
from homelab_api.core.apps import Deployment
from homelab_api.core.policy import PodDisruptionBudget
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.runtime import ApiError, ForbiddenError, MergePatch
from homelab_autoscaler.runtime.recorder.model import CoreEvent
from homelab_autoscaler.slot.wake_backoff import WakeBackoff

pytestmark = [pytest.mark.security, pytest.mark.timeout(300)]


@pytest.mark.slow
@pytest.mark.usefixtures("operator")
def test_tenant_wakes_a_machine_once_for_a_pod_that_cannot_use_it(cluster, pool):
    spec = {"wakeOnDemand": {"idleTimeout": "1s"}, "template": {"capacity": CAPACITY}}
    pool.client.create_json(Group, {"metadata": {"name": "waking"}, "spec": spec}, pool.namespace)
    slot = cluster.add_machine(pool, "waking")
    pool.client.patch(Node, slot, pool.namespace, MergePatch({"metadata": {"labels": {names.LABEL_GROUP: "waking"}}}))
    tenant = cluster.tenant("waking-tenant")

    def reasons(name):
        events = cluster.client.list(CoreEvent, tenant.name).items
        return [
            e.reason for e in events if (e.involved_object.name, e.reporting_component) == (name, names.FIELD_MANAGER)
        ]

    create_pending_pod(tenant.client, "huge", tenant.name, cpu="64")
    with pytest.raises(ForbiddenError):
        tenant.client.patch(Pod, "huge", tenant.name, MergePatch({"status": {"conditions": []}}), subresource="status")
    pool.until("the pod has an event", lambda: reasons("huge") == ["NoMachineToWake"])
    assert cluster.commands(slot) == []

    create_pending_pod(tenant.client, "first", tenant.name, affinity=NEVER_SCHEDULED)
    pool.until("the pod backs off", lambda: WakeBackoff.read(pool.slot(slot)).backoffs)
    pool.until("the machine is off", lambda: not any(c.active and c.slot_name == slot for c in pool.claims()))
    create_pending_pod(tenant.client, "second", tenant.name, affinity=NEVER_SCHEDULED)
    pool.until("the next pod is rejected", lambda: reasons("second") == ["NoMachineToWake"])
    assert cluster.commands(slot) == ["on", "off"]
    assert "WakingMachine" in reasons("first")
    forged = {"metadata": {"annotations": {WakeBackoff.annotation: "{}"}}}
    with pytest.raises(ApiError, match="only the operator"):
        pool.client.patch(Node, slot, pool.namespace, MergePatch(forged))
    pool.client.patch(Group, "waking", pool.namespace, MergePatch({"spec": {"wakeOnDemand": None}}))
    for name in ("huge", "first", "second"):  # They would wake the machines of other tests.
        tenant.client.delete(Pod, name, tenant.name)


@pytest.mark.slow
@pytest.mark.usefixtures("operator")
def test_woken_machine_is_released_when_the_tenants_pdb_lets_its_pod_move(cluster, pool):
    spec = {"wakeOnDemand": {"idleTimeout": "1s"}, "template": {"capacity": CAPACITY}}
    pool.client.create_json(Group, {"metadata": {"name": "idle"}, "spec": spec}, pool.namespace)
    slot = cluster.add_machine(pool, "idle", slot={"nodeLabels": {"idle-test": "yes"}})
    pool.client.patch(Node, slot, pool.namespace, MergePatch({"metadata": {"labels": {names.LABEL_GROUP: "idle"}}}))
    tenant = cluster.tenant("idle-tenant")
    cluster.forbid_evictions(tenant)

    def idle_messages():
        conditions = (claim.condition("Idle") for claim in pool.claims() if claim.slot_name == slot)
        return " ".join(condition.message for condition in conditions if condition)

    labels = {"app": "web"}
    pod_spec = {"containers": [{"name": "c", "image": "app"}], "nodeSelector": {"idle-test": "yes"}}
    spec = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod_spec}}
    tenant.client.create_json(Deployment, {"metadata": {"name": "web"}, "spec": spec}, tenant.name)
    pool.until("the PodDisruptionBudget keeps the machine", lambda: 'PodDisruptionBudget "all"' in idle_messages())

    tenant.client.delete(PodDisruptionBudget, "all", tenant.name)
    pool.until("the pod cannot move", lambda: "fits on no other node that stays on" in idle_messages())
    cluster.add_hardware("idle-spare", on=True)
    pool.until(
        "the spare node exists", lambda: "node-idle-spare" in {n.name for n in cluster.client.list(CoreNode).items}
    )
    spare_labels = {"metadata": {"labels": {"idle-test": "yes"}}}
    cluster.client.patch(CoreNode, "node-idle-spare", None, MergePatch(spare_labels))
    pool.until("the machine is off", lambda: not any(c.active and c.slot_name == slot for c in pool.claims()))

    assert cluster.commands(slot) == ["on", "off"]
    assert [pod.spec.node_name for pod in cluster.client.list(Pod, tenant.name).items] == ["node-idle-spare"]
    assert WakeBackoff.read(pool.slot(slot)).moved.owner_uids
    tenant.client.delete(Deployment, "web", tenant.name)
    pool.client.patch(Group, "idle", pool.namespace, MergePatch({"spec": {"wakeOnDemand": None}}))
