"""Orphaned cordons, stale locks and drains that never end.

Reproduces bug reports of other projects. See "Locks", "Cordons" and "Blocked drains" in
test/field-reports.md.
"""

from datetime import timedelta

import pytest
from virtual.third_parties import add_foreign_lock

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import SlotCondition
from homelab_autoscaler.runtime import MergePatch
from kube_sandbox.apiserver import Fault


def cordon(cluster):
    cluster.client.patch(CoreNode, "node-m", None, MergePatch({"spec": {"unschedulable": True}}))


def uncordon(cluster):
    cluster.client.patch(CoreNode, "node-m", None, MergePatch({"spec": {"unschedulable": None}}))


def lock_annotations(cluster):
    return {key for key in cluster.slot().metadata.annotations if "lock" in key}


@pytest.mark.exhaustive
@pytest.mark.parametrize("locked_operation", ["scale-up", "scale-down"])
def test_orphaned_lock_is_acquired_only_after_it_expires(cluster, locked_operation):
    cluster.add_machine()
    cluster.run(1)
    add_foreign_lock(cluster, locked_operation, 300)
    claim = cluster.create_claim()
    cluster.run(298)
    assert cluster.commands() == []
    assert cluster.phase(claim) == "pending"
    assert "ScaleUpDeferred" in cluster.reasons()
    cluster.until("on", lambda: cluster.commands() == ["on"], within=5)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    assert lock_annotations(cluster) == set()


@pytest.mark.slow
def test_lock_of_previous_leader_is_acquired_immediately(cluster):
    cluster.add_machine()
    cluster.run(1)
    add_foreign_lock(cluster, "scale-down", 300, "manager-0/0", lease=cluster.operator.leadership.lease_uid)
    cluster.create_claim()
    cluster.run(5)
    assert cluster.commands() == ["on"]


@pytest.mark.exhaustive
def test_aborted_shutdown_uncordons_before_unlocking(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.create_pod("app")
    cluster.create_pdb("app", {"app": "app"})
    cluster.delete_claim(claim)
    cluster.until("drain started", lambda: cluster.node().spec.unschedulable)
    since = cluster.plane.server.store.revision
    next_claim = cluster.create_manual_claim("again")
    cluster.until("uncordoned", lambda: not cluster.node().spec.unschedulable, within=10)
    cluster.until("ready", lambda: cluster.phase(next_claim) == "ready")
    assert cluster.node().spec.taints == []
    assert cluster.commands() == ["on"]
    operator_writes = [
        write for write in cluster.writes(since) if "homelab" in write.user and write.name in {"m", "node-m"}
    ]
    uncordoned = next(index for index, write in enumerate(operator_writes) if write.name == "node-m")
    unlocked = [index for index, write in enumerate(operator_writes) if write.name == "m" and not write.subresource]
    assert uncordoned < unlocked[-1]
    assert lock_annotations(cluster) == set()


@pytest.mark.exhaustive
def test_operator_recognizes_its_own_cordon_after_crash(cluster):
    cluster.apply_group(drain={"onTimeout": "Force"})
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.create_pod("app")
    cluster.create_pdb("app", {"app": "app"})
    cluster.delete_claim(claim)
    cluster.until("drain started", lambda: cluster.node().spec.unschedulable)
    cluster.kill_operator()
    next_claim = cluster.create_manual_claim("again")
    cluster.run(30)
    cluster.start()
    cluster.run(5)
    assert not cluster.node().spec.unschedulable
    cluster.until("ready", lambda: cluster.phase(next_claim) == "ready")
    assert cluster.commands() == ["on"]


@pytest.mark.slow
def test_manual_cordon_during_boot_blocks_readiness_until_removed(cluster):
    cluster.add_machine()
    claim = cluster.create_claim()
    cluster.until("Node registered", lambda: cluster.node() is not None)
    cordon(cluster)
    cluster.run(120)
    assert cluster.phase(claim) == "booting"
    assert cluster.node().spec.unschedulable
    condition = next(entry for entry in cluster.slot().status.conditions if entry.type == SlotCondition.USABLE)
    assert "cordon" in condition.message
    uncordon(cluster)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=60)


@pytest.mark.slow
def test_lasting_manual_cordon_fails_the_boot_and_is_kept(cluster):
    cluster.add_machine()
    cluster.apply_group(nodeObjects="Keep")
    claim = cluster.create_claim()
    cluster.until("Node registered", lambda: cluster.node() is not None)
    cordon(cluster)
    cluster.run(300)
    assert cluster.phase(claim) == "booting", "a cordon pauses the timeouts for 24 hours"
    cluster.restart().clock.now = lambda: cluster.time.now() + timedelta(hours=24)
    cluster.until("failed", lambda: cluster.phase(claim) == "failed", within=300)
    assert "cordon" in cluster.refetch(claim).status.message
    cluster.until("off", lambda: cluster.power() == "off")
    cluster.run(60)
    assert cluster.node().spec.unschedulable
    assert names.ANNOTATION_CORDONED_BY not in cluster.node().metadata.annotations


@pytest.mark.exhaustive
def test_operator_does_not_undo_manual_cordon_or_drain_of_ready_node(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.create_pod("app")
    cordon(cluster)
    pod = next(entry for entry in cluster.pods() if entry.name == "app")
    cluster.client.evict(pod)
    for _ in range(10):
        cluster.operator.resync()
        cluster.run(60)
    assert cluster.node().spec.unschedulable
    assert cluster.phase(claim) == "ready"
    assert cluster.slot().status.phase == "booting"
    assert cluster.commands() == ["on"]
    uncordon(cluster)
    cluster.run(5)
    assert cluster.slot().status.phase == "ready"


@pytest.mark.exhaustive
def test_running_kubelet_without_node_fails_one_boot_and_recovers_after_a_reboot(cluster):
    cluster.add_machine(on=True)
    cluster.until("Node registered", lambda: cluster.node() is not None)
    cluster.kill_operator()
    cluster.client.delete(CoreNode, "node-m")
    cluster.start()
    claim = cluster.create_claim()
    cluster.until("failed", lambda: cluster.phase(claim) == "failed", within=900)
    assert "did not register" in cluster.refetch(claim).status.message
    cluster.run(300)
    assert "off" not in cluster.commands()
    cluster.call_in_loop(cluster.simulated_machine("m").reboot)
    cluster.run_autoscaler(1, 300)
    assert cluster.power() == "up"
    assert [str(entry.phase) for entry in cluster.claims() if entry.active] == ["ready"]


@pytest.mark.exhaustive
def test_pdb_does_not_block_claim_deletion_when_machine_is_dead(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.create_pod("app")
    cluster.create_pdb("app", {"app": "app"})
    cluster.call_in_loop(cluster.simulated_machine("m").cut_power)
    cluster.run(90)
    cluster.delete_claim(claim)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=300)
    assert cluster.power() == "off"


@pytest.mark.exhaustive
def test_pdb_blocks_shutdown_only_until_drain_timeout(cluster):
    cluster.apply_group(drain={"timeout": "1m", "onTimeout": "Force"})
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.create_pod("app")
    cluster.create_pdb("app", {"app": "app"})
    began = cluster.seconds
    cluster.delete_claim(claim)
    cluster.run(20)
    assert cluster.slot().status.phase == "draining"
    blocked = cluster.condition(cluster.slot(), SlotCondition.DRAIN_BLOCKED)
    assert "lab/app" in blocked.message
    assert "PodDisruptionBudget" in blocked.message
    since = cluster.plane.server.store.revision
    cluster.run(20)
    assert not [write for write in cluster.writes(since) if write.subresource == "status" and write.name == "m"]
    cluster.until("the command is sent", lambda: "off" in cluster.commands())
    assert 59 <= cluster.seconds - began <= 80
    assert cluster.reasons().count("DrainForced") == 1
    assert not cluster.condition(cluster.slot(), SlotCondition.DRAIN_BLOCKED)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    assert cluster.commands() == ["on", "off"]


@pytest.mark.exhaustive
def test_api_error_during_drain_does_not_count_as_drained(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.create_pod("app")
    cluster.plane.server.faults.add(Fault(kind="error", verb="list", resource="pods", user="*manager*"))
    cluster.delete_claim(claim)
    cluster.run(600)
    assert cluster.commands() == ["on"]
    assert cluster.phase(claim) == "ready"
    cluster.plane.server.faults.clear()
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    assert cluster.commands() == ["on", "off"]
    assert "DrainForced" not in cluster.reasons()
