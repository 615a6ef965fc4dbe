"""Manually created claims: missing deadlines, machines that are already on, and missing slots."""

import pytest
from virtual.queries import is_off_and_idle, job_commands
from virtual.third_parties import add_foreign_lock

from homelab_api import names
from homelab_api.v2alpha1 import Node, NodeClaim
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults


def spec_of(cluster, claim):
    return cluster.raw(names.GROUP, "nodeclaims", claim.name)["spec"]


@pytest.mark.exhaustive
def test_manual_claim_gets_no_default_request_time_or_deadline(cluster):
    cluster.add_machine()
    cluster.run(1)
    add_foreign_lock(cluster, "scale-up", 86400)
    claim = cluster.create_manual_claim("mine")
    cluster.run(3600)
    assert not {"requestedAt", "deadlineAt", "maxNodeProvisionTime"} & set(spec_of(cluster, claim))
    assert cluster.phase(claim) == "pending", "a claim without a deadline waits forever"
    assert cluster.refetch(claim).status.attempt == 1


@pytest.mark.exhaustive
@pytest.mark.parametrize("created_last", ["slot", "group", "operator"])
def test_unused_machine_stays_on_one_minute_after_slot_group_and_operator_exist(cluster, created_last):
    cluster.add_machine(
        on=True,
        boot_seconds=10,
        group="late" if created_last == "group" else "pool",
        create_slot=created_last != "slot",
    )
    cluster.until("on", lambda: cluster.node() is not None and cluster.node().condition("Ready").status == "True")
    match created_last:
        case "slot":
            cluster.run(300)
            cluster.client.create_json(Node, cluster.slot_body("m"), "lab")
        case "group":
            cluster.run(300)
            cluster.apply_group("late")
        case "operator":
            cluster.kill_operator()
            cluster.run(300)
            cluster.start()
    cluster.run(58)
    assert not cluster.node().spec.unschedulable
    cluster.run(5)
    assert cluster.node().spec.unschedulable
    cluster.until("off", lambda: is_off_and_idle(cluster))
    assert job_commands(cluster) == ["off"]


def test_claim_for_missing_slot_fails_and_names_slot(cluster):
    claim = cluster.create_manual_claim("lost", "nowhere")
    cluster.run(5)
    current = cluster.refetch(claim)
    assert current.phase == "failed"
    assert current.status.reason == "InvalidSlot"
    assert '"nowhere"' in current.status.message


def test_committed_claim_of_force_deleted_slot_is_deleted_without_a_shutdown(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.kill_operator()
    cluster.client.patch(Node, "m", "lab", MergePatch({"metadata": {"finalizers": None}}))
    cluster.client.delete(Node, "m", "lab")
    # A manually created claim has no owner reference.
    cluster.client.patch(NodeClaim, claim.name, "lab", MergePatch({"metadata": {"ownerReferences": None}}))
    cluster.start()
    cluster.run(30)
    assert (cluster.phase(claim), cluster.commands()) == ("gone", ["on"])


def test_finished_claim_with_foreign_finalizer_is_not_reconciled_repeatedly(cluster):
    claim = cluster.create_manual_claim("lost", "nowhere", ttlSecondsAfterFinished=120)
    keep = MergePatch({"metadata": {"finalizers": ["example.org/keep"]}})
    cluster.client.patch(NodeClaim, "lost", "lab", keep)
    cluster.run(130)
    assert cluster.refetch(claim).deleting
    reconciles = cluster.operator.reconcile_counts["claim"]
    cluster.run(60)
    assert cluster.operator.reconcile_counts["claim"] - reconciles < 5
