"""Claims that outlive their machines, and machines that outlive their claims.

Reproduces bug reports of other projects. See "Leaked claims and machines" and "Stuck finalizers" in
test/field-reports.md.
"""

import pytest
from virtual.cluster import run_sync

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Call, ClaimCondition, NodeClaim, SlotCondition
from homelab_autoscaler.runtime import MergePatch
from kube_sandbox.apimachinery import resources


@pytest.mark.exhaustive
def test_stuck_claim_deletion_reports_reason_and_backs_off(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.set_power_script("off", "m", image_missing=True)
    cluster.delete_claim(claim)
    cluster.run(2400)
    found = cluster.refetch(claim)
    assert found.deleting
    assert found.committed
    condition = cluster.condition(found, ClaimCondition.NEEDS_HUMAN)
    assert "3 shutdown Jobs" in condition.message
    assert cluster.condition(cluster.slot(), SlotCondition.NEEDS_HUMAN)
    assert cluster.reasons().count("ShutdownJobTimeout") == 3
    created = [write for write in cluster.writes() if write.verb == "create" and "shutdown" in write.name]
    assert len([write for write in created if write.resource.endswith("jobs")]) == 3
    cluster.scripts.scripts.clear()
    cluster.until("a later attempt succeeds", lambda: cluster.phase(claim) == "gone")
    assert cluster.power() == "off"


def test_claim_deleted_before_startup_creates_no_job(cluster):
    cluster.add_machine()
    cluster.run(1)
    cluster.kill_operator()
    claim = cluster.create_claim()
    cluster.delete_claim(claim, "CancelledByDecreaseTargetSize")
    assert cluster.phase(claim) == "gone"
    cluster.start()
    cluster.run(600)
    assert cluster.jobs() == []
    assert cluster.commands() == []


@pytest.mark.slow
def test_claim_can_be_deleted_when_startup_pod_never_ran(cluster):
    cluster.add_machine()
    cluster.set_power_script("on", "m", image_missing=True)
    claim = cluster.create_claim()
    cluster.until("booting", lambda: cluster.phase(claim) == "booting")
    cluster.run(30)
    cluster.delete_claim(claim)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=600)
    assert cluster.commands() == [], "no power command was sent"
    assert all(job.finished for job in cluster.jobs())


@pytest.mark.exhaustive
@pytest.mark.parametrize("stopped", [False, True], ids=["operator running", "operator down"])
def test_claim_fails_one_boot_window_after_its_node_is_deleted(cluster, stopped):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    if stopped:
        cluster.kill_operator()
    cluster.client.delete(CoreNode, "node-m")
    if stopped:
        cluster.run(120)
        cluster.start()
    cluster.run(5)
    assert cluster.condition(cluster.refetch(claim), ClaimCondition.MACHINE_OBSERVED_OFF)
    assert cluster.commands() == ["on"], "no power command within the boot window"
    cluster.run(cluster.settings.boot_budget)
    assert cluster.reason(claim) == "MachineGone"
    assert cluster.target_size() == 0
    cluster.run(600)
    assert not cluster.refetch(claim).committed
    assert cluster.commands() == ["on"], "a machine that does not respond gets no power-off"


@pytest.mark.exhaustive
def test_machine_is_powered_off_when_claim_finalizer_is_removed_manually(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.client.patch(NodeClaim, claim.name, "lab", MergePatch({"metadata": {"finalizers": None}}))
    cluster.delete_claim(claim)
    assert cluster.phase(claim) == "gone"
    cluster.until("off", lambda: cluster.power() == "off", within=600)
    assert cluster.commands() == ["on", "off"]


@pytest.mark.exhaustive
def test_claim_deletion_completes_when_machine_is_off_and_node_is_gone(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.call_in_loop(cluster.simulated_machine("m").cut_power)
    cluster.until("it seems off", lambda: cluster.node().condition("Ready").status == "Unknown")
    cluster.run(60)
    cluster.kill_operator()
    cluster.delete_claim(claim)
    cluster.client.delete(CoreNode, "node-m")
    cluster.start()
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=600)
    assert cluster.power() == "off"


@pytest.mark.exhaustive
def test_claim_is_kept_when_shutdown_script_succeeds_without_effect(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.set_behaviour("m", power_off="lie")
    cluster.delete_claim(claim)
    cluster.run(200)
    found = cluster.refetch(claim)
    assert found.committed
    assert cluster.slot().status.phase == "draining"
    assert found.status.shutdown_attempts == 2, "the first attempt and its two-minute wait have ended"
    cluster.set_behaviour("m", power_off="obey")
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    assert cluster.commands().count("off") == 3


@pytest.mark.slow
def test_abandon_annotation_set_during_downtime_frees_claim_after_restart(cluster):
    cluster.add_machine(boot_seconds=20)
    claim = cluster.claim_and_wait_until_ready(call=Call.MANUAL)
    cluster.set_behaviour("m", power_off="refuse")
    cluster.delete_claim(claim)
    cluster.kill_operator()
    cluster.run(300)
    assert cluster.refetch(claim).deleting
    patch = {"metadata": {"annotations": {names.ANNOTATION_ABANDON: claim.uid}}}
    cluster.client.patch(NodeClaim, claim.name, "lab", MergePatch(patch))
    cluster.start()
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=120)
    last = cluster.slot().status.last_claim
    assert last.reason == "Abandoned"


@pytest.mark.exhaustive
def test_deleting_nodeclaim_crd_powers_off_claimed_machines(cluster):
    cluster.add_machine("a")
    cluster.add_machine("b")
    cluster.claim_and_wait_until_ready("a")
    cluster.claim_and_wait_until_ready("b")
    target = resources.path(resources.CRDS, name="nodeclaims.infra.homecluster.dev")
    run_sync(cluster.plane.server.local().delete(target))
    cluster.until("off", lambda: cluster.power("a") == cluster.power("b") == "off")
    cluster.run(60)
    assert cluster.commands("a") == cluster.commands("b") == ["on", "off"]
