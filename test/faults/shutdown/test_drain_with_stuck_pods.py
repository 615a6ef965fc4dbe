"""Drains with pods that are unmanaged, do not terminate, or cannot be evicted or deleted."""

import pytest
from virtual.queries import is_off_and_idle

from homelab_api.core import Pod
from homelab_api.v2alpha1 import SlotCondition
from homelab_autoscaler.runtime import MergePatch
from kube_sandbox.apiserver import Fault

pytestmark = [pytest.mark.faults, pytest.mark.exhaustive]
MANAGER = "*homelab:manager"


def test_pod_with_stopped_containers_does_not_block_drain(cluster):
    """An unmanaged pod is evicted like any other. A finalizer keeps only the Pod object, not its containers."""
    cluster.apply_group(drain={"timeout": "3m", "onTimeout": "Force"})
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.create_pod("workload")
    pod = cluster.client.list(Pod).items[-1]
    add_finalizer = MergePatch({"metadata": {"finalizers": ["example.org/backup"]}})
    cluster.client.patch(Pod, "workload", pod.namespace, add_finalizer)
    cluster.delete_claim(claim)
    took = cluster.until("off", lambda: cluster.power() == "off")
    assert took <= 60
    assert "DrainForced" not in cluster.reasons("m"), "a drain waits only for containers to stop"
    cluster.until("off and idle", lambda: is_off_and_idle(cluster))
    assert cluster.commands() == ["on", "off"]
    assert cluster.get(Pod, "workload").metadata.finalizers == ["example.org/backup"]


def deny_pod_removal(cluster, code, *, evictions=True, deletions=(), message="app=db is frozen"):
    """Deny the operator all evictions, and the deletion of the pods named in `deletions`."""
    faults = cluster.plane.server.faults
    if evictions:
        faults.add(Fault(kind="error", code=code, subresource="eviction", user=MANAGER, message=message))
    for name in deletions:
        rule = {"verb": "delete", "resource": "/pods", "name": name, "user": MANAGER, "message": message}
        faults.add(Fault(kind="error", code=code, **rule))


@pytest.mark.parametrize("code", [422, 429, 500])
def test_drain_with_denied_evictions_ends_at_timeout_and_names_remaining_pods(cluster, code):
    cluster.apply_group(drain={"timeout": "30s", "onTimeout": "Force"})
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    for name in ("db", "web"):
        cluster.create_pod(name)
    deny_pod_removal(cluster, code, deletions=["db"])
    cluster.delete_claim(claim)
    began = cluster.seconds
    cluster.run(20)
    blocked = cluster.condition(cluster.slot(), SlotCondition.DRAIN_BLOCKED)
    assert "lab/db" in blocked.message
    assert "lab/web" in blocked.message
    assert "tries to delete the remaining pods" in blocked.message, "no deletion has been attempted yet"
    cluster.until("off", lambda: "off" in cluster.commands(), within=60)
    assert cluster.seconds - began <= 40
    (event,) = [entry for entry in cluster.reported if entry.reason == "DrainForced"]
    assert "lab/db: not evicted in time, and its deletion was denied: app=db is frozen" in event.message
    assert "lab/web: not evicted in time" in event.message
    web = next((pod for pod in cluster.pods() if pod.name == "web"), None)
    assert web is None or web.deleting, "the other pod is deleted despite the denial"
    assert not cluster.condition(cluster.slot(), SlotCondition.DRAIN_BLOCKED)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    assert cluster.commands() == ["on", "off"]


def test_one_denied_eviction_does_not_block_other_evictions(cluster):
    cluster.apply_group(drain={"timeout": "3m", "onTimeout": "Force"})
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    for name in ("a", "db", "web"):
        cluster.create_pod(name)
    rule = {"kind": "error", "code": 403, "subresource": "eviction", "user": MANAGER}
    cluster.plane.server.faults.add(Fault(name="db", **rule))
    cluster.delete_claim(claim)
    cluster.run(60)
    assert [pod.name for pod in cluster.pods() if pod.spec.node_name == "node-m"] == ["db"]
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
