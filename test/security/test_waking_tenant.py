"""A tenant's pending pods, with the operator's real role and admission policies."""

import pytest
from virtual.pending_pods import CAPACITY, NEVER_SCHEDULED, create_pending_pod

from homelab_api import names
from homelab_api.core import Pod
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.demand.backoff import WakeRecord
from homelab_autoscaler.runtime import ApiError, ForbiddenError, MergePatch
from homelab_autoscaler.runtime.recorder.model import CoreEvent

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
    pool.until("the pod backs off", lambda: WakeRecord.read(pool.slot(slot)).backoffs)
    pool.until("the machine is off", lambda: not any(c.active and c.slot_name == slot for c in pool.claims()))
    create_pending_pod(tenant.client, "second", tenant.name, affinity=NEVER_SCHEDULED)
    pool.until("the next pod is rejected", lambda: reasons("second") == ["NoMachineToWake"])
    assert cluster.commands(slot) == ["on", "off"]
    assert "WakingMachine" in reasons("first")
    forged = {"metadata": {"annotations": {names.ANNOTATION_WAKE_BACKOFF: "{}"}}}
    with pytest.raises(ApiError, match="only the operator"):
        pool.client.patch(Node, slot, pool.namespace, MergePatch(forged))
    pool.client.patch(Group, "waking", pool.namespace, MergePatch({"spec": {"wakeOnDemand": None}}))
