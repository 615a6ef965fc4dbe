"""Pods that a drain cannot see off as it would like. Budgets: test_reported_cordons_and_drains."""

import pytest
from virtual.queries import is_off_and_idle

from homelab_api.core import Pod
from homelab_api.v2alpha1 import SlotCondition
from homelab_autoscaler.runtime import MergePatch
from kube_sandbox.apiserver import Fault

pytestmark = pytest.mark.faults
MANAGER = "*homelab:manager"


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-157", "FAULT-80")
@pytest.mark.parametrize("kind", ["unmanaged", "held by a finalizer"])
def test_a_pod_whose_containers_have_ended_does_not_hold_a_drain_up(cluster, kind):
    """An unmanaged pod is evicted like any other: nobody makes it again. A pod with a foreign finalizer stays as an
    object; its containers end with the machine."""
    cluster.group(drain={"timeout": "3m", "force": True})
    cluster.machine()
    claim = cluster.ready()
    cluster.pod("workload")
    if kind != "unmanaged":
        pod = cluster.client.list(Pod).items[-1]
        held = MergePatch({"metadata": {"finalizers": ["example.org/backup"]}})
        cluster.client.patch(Pod, "workload", pod.namespace, held)
    cluster.delete_claim(claim)
    took = cluster.until("off", lambda: cluster.power() == "off")
    assert took <= 60
    assert "DrainForced" not in cluster.reasons("m"), "its containers have ended, and that is what a drain waits for"
    cluster.until("free", lambda: is_off_and_idle(cluster))
    assert cluster.commands() == ["on", "off"]
    if kind != "unmanaged":
        left = cluster.get(Pod, "workload", "default")
        assert left is None or left.metadata.finalizers == ["example.org/backup"], (
            "a foreign finalizer is not taken off"
        )


def refuse(cluster, code, *, evictions=True, deletions=(), words="app=db is frozen"):
    """A policy: no evictions at all, no deletion of pods with these names."""
    faults = cluster.plane.server.faults
    if evictions:
        faults.add(Fault(kind="error", code=code, subresource="eviction", user=MANAGER, message=words))
    for name in deletions:
        rule = {"verb": "delete", "resource": "/pods", "name": name, "user": MANAGER, "message": words}
        faults.add(Fault(kind="error", code=code, **rule))


@pytest.mark.requirement("FAULT-82", "FIELD-152")
@pytest.mark.parametrize("code", [403, 422, 429, 500])
def test_a_drain_whose_every_step_is_refused_ends_at_its_limit_and_names_what_stays(cluster, code):
    cluster.group(drain={"timeout": "30s", "force": True})
    cluster.machine()
    claim = cluster.ready()
    for name in ("db", "web"):
        cluster.pod(name)
    refuse(cluster, code, deletions=["db"])
    cluster.delete_claim(claim)
    began = cluster.seconds
    cluster.run(20)
    blocked = cluster.condition(cluster.slot(), SlotCondition.DRAIN_BLOCKED)
    assert "lab/db" in blocked.message
    assert "lab/web" in blocked.message
    assert "they are deleted" not in blocked.message, "nobody knows that yet"
    cluster.until("off", lambda: "off" in cluster.commands(), within=60)
    assert cluster.seconds - began <= 40
    (said,) = [entry for entry in cluster.reported if entry.reason == "DrainForced"]
    assert "lab/db: past the drain limit, and its deletion was refused: app=db is frozen" in said.message
    assert "lab/web: past the drain limit" in said.message
    web = next((pod for pod in cluster.pods() if pod.name == "web"), None)
    assert web is None or web.deleting, "one refusal does not end the loop: the other pod is deleted"
    assert not cluster.condition(cluster.slot(), SlotCondition.DRAIN_BLOCKED)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    assert cluster.commands() == ["on", "off"]


def test_a_drain_without_force_goes_on_over_pods_whose_eviction_is_refused(cluster):
    cluster.group(drain={"timeout": "30s", "force": False})
    cluster.machine()
    claim = cluster.ready()
    cluster.pod("db")
    refuse(cluster, 403)
    cluster.delete_claim(claim)
    cluster.run(20)
    assert "app=db is frozen" in cluster.condition(cluster.slot(), SlotCondition.DRAIN_BLOCKED).message
    cluster.until("off", lambda: "off" in cluster.commands(), within=30)
    assert not [write for write in cluster.writes() if write.verb == "delete" and write.name == "db"]
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")


@pytest.mark.slow
@pytest.mark.requirement("SCHEDULE-52", "FIELD-152")
def test_one_refused_eviction_keeps_nobody_else_on_the_node(cluster):
    cluster.group(drain={"timeout": "3m", "force": True})
    cluster.machine()
    claim = cluster.ready()
    for name in ("a", "db", "web"):
        cluster.pod(name)
    rule = {"kind": "error", "code": 403, "subresource": "eviction", "user": MANAGER}
    cluster.plane.server.faults.add(Fault(name="db", **rule))
    cluster.delete_claim(claim)
    cluster.run(60)
    assert [pod.name for pod in cluster.pods() if pod.spec.node_name == "node-m"] == ["db"]
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")


@pytest.mark.slow
def test_a_pod_whose_end_hangs_is_named_and_holds_the_drain_no_longer_than_its_limit(cluster):
    """Its kubelet does not end it: deletion was accepted, and nothing follows."""
    cluster.group(drain={"timeout": "3m", "force": True})
    cluster.machine()
    claim = cluster.ready()
    cluster.pod("stuck")
    held = MergePatch({"metadata": {"finalizers": ["example.org/backup"]}})
    cluster.client.patch(Pod, "stuck", "lab", held)
    cluster.plane.server.faults.add(Fault(kind="error", code=500, resource="/pods", user="system:node:node-m"))
    cluster.delete_claim(claim)
    began = cluster.seconds
    cluster.run(90)
    blocked = cluster.condition(cluster.slot(), SlotCondition.DRAIN_BLOCKED)
    assert "lab/stuck: it should have ended by" in blocked.message
    assert "example.org/backup" in blocked.message
    cluster.until("off", lambda: "off" in cluster.commands(), within=120)
    assert cluster.seconds - began <= 190
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
