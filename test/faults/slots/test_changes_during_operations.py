"""Groups, slots and claims that change while a machine is booting, ready or shutting down.

Runs on virtual time with production timeouts. The validating webhook is not active, so these guarantees hold without
it.
"""

import pytest
from virtual.queries import is_off_and_idle
from virtual.third_parties import add_foreign_lock

from homelab_api import names
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.shutdown_record import ShutdownRecord

pytestmark = pytest.mark.faults


def claim_in_phase(cluster, phase):
    """Create a machine, bring it to the given phase and return its claim."""
    cluster.add_machine(boot_seconds=45, stop_seconds=45)
    claim = cluster.create_claim()
    if phase == "booting":
        cluster.until("booting", lambda: cluster.power() == "booting")
        return claim
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    if phase == "shutting down":
        cluster.delete_claim(claim)
        cluster.until("stopping", lambda: cluster.power() == "stopping")
    return claim


def assert_clean_power_cycle(cluster, claim, phase):
    """Finish the claim's lifecycle and check that the machine was powered on and off once."""
    if phase != "shutting down":
        cluster.until("ready", lambda: cluster.phase(claim) == "ready")
        cluster.delete_claim(claim)
    cluster.until("off and idle", lambda: is_off_and_idle(cluster))
    assert cluster.commands() == ["on", "off"]


@pytest.mark.exhaustive
@pytest.mark.parametrize("phase", ["booting", "shutting down"])
def test_deleted_group_remains_until_its_machines_are_off(cluster, phase):
    claim = claim_in_phase(cluster, phase)
    cluster.client.delete(Group, "pool", "lab")
    cluster.run(120)
    if phase != "shutting down":
        assert cluster.phase(claim) == "ready", "the Group remains while a machine needs it"
        assert not cluster.increase_size()
    assert_clean_power_cycle(cluster, claim, phase)
    cluster.until("the group is gone", lambda: cluster.get(Group, "pool") is None)


@pytest.mark.exhaustive
@pytest.mark.parametrize("phase", ["booting", "shutting down"])
def test_claim_follows_slot_to_another_group(cluster, phase):
    cluster.apply_group("other")
    claim = claim_in_phase(cluster, phase)
    label = {"metadata": {"labels": {names.LABEL_GROUP: "other"}}}
    cluster.client.patch(Node, "m", "lab", MergePatch(label))
    cluster.run(1)
    if phase != "shutting down":
        assert cluster.target_size("pool") == 0
        assert cluster.target_size("other") == 1
    assert_clean_power_cycle(cluster, claim, phase)


@pytest.mark.exhaustive
@pytest.mark.parametrize("phase", ["booting", "shutting down"])
def test_changing_node_name_does_not_leak_machine(cluster, phase):
    """The webhook would reject this change. Without it, the claim keeps its original node name."""
    claim = claim_in_phase(cluster, phase)
    cluster.client.patch(Node, "m", "lab", MergePatch({"spec": {"kubernetesNodeName": "node-renamed"}}))
    assert_clean_power_cycle(cluster, claim, phase)


@pytest.mark.exhaustive
def test_renamed_slot_powers_off_under_old_name_first(cluster):
    """A rename in Git deletes the slot and creates another one for the same node at the same time."""
    claim_in_phase(cluster, "ready")
    cluster.run(1)  # Slots created in the same second are ordered by UID, which is random.
    body = cluster.slot_body("m")
    body["metadata"]["name"] = "renamed"
    cluster.client.delete(Node, "m", "lab")
    cluster.client.create_json(Node, body, "lab")
    cluster.until("the new one waits", lambda: "InvalidSlot" in cluster.reasons("renamed"))
    cluster.until("the old one is gone", lambda: cluster.slot("m") is None)
    assert cluster.power() == "off"
    assert cluster.commands() == ["on", "off"]
    next_claim = cluster.claim_and_wait_until_ready("renamed")
    assert cluster.commands() == ["on", "off", "on"]
    cluster.delete_claim(next_claim)
    cluster.until("off", lambda: cluster.phase(next_claim) == "gone")


def test_deleting_duplicate_slot_keeps_machine_on(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    body = cluster.slot_body("m")
    body["metadata"]["name"] = "twin"
    cluster.client.create_json(Node, body, "lab")
    cluster.until("condition is set", lambda: cluster.condition(cluster.slot("twin"), "InvalidSlot"))
    cluster.client.delete(Node, "twin", "lab")
    cluster.until("it is gone", lambda: cluster.slot("twin") is None, within=60)
    cluster.run(300)
    assert cluster.phase(claim) == "ready"
    assert cluster.commands() == ["on"]


NOT_READY_TAINT = {"key": "node.cilium.io/agent-not-ready", "effect": "NoExecute"}


@pytest.mark.exhaustive
def test_returning_startup_taint_changes_slot_phase_but_not_claim(cluster):
    cluster.add_machine(startup_taints=(NOT_READY_TAINT,), startup_taints_clear=20.0)
    claim = cluster.claim_and_wait_until_ready()
    taints = [taint.to_json() for taint in cluster.node().spec.taints]
    returned = MergePatch({"spec": {"taints": [*taints, NOT_READY_TAINT]}})
    cluster.client.patch(type(cluster.node()), "node-m", None, returned)
    cluster.run(1200)
    assert cluster.phase(claim) == "ready"
    assert cluster.slot().status.phase == "booting"
    assert not cluster.node().spec.unschedulable
    cluster.client.patch(type(cluster.node()), "node-m", None, MergePatch({"spec": {"taints": taints}}))
    cluster.until("usable", lambda: cluster.slot().status.phase == "ready")
    assert cluster.commands() == ["on"]


@pytest.mark.exhaustive
def test_losing_lock_during_boot_causes_no_second_power_on(cluster):
    """Another operator takes the lock during a slow boot, after the power-on was sent."""
    cluster.apply_group(maxNodeProvisionTime="40m")
    cluster.add_machine(boot_seconds=900)
    assert cluster.increase_size()
    (claim,) = cluster.claims()
    cluster.until("booting", lambda: cluster.power() == "booting")
    cluster.run(200)
    add_foreign_lock(cluster, "scale-down", 300, "other-1/9")
    cluster.run(100)
    assert cluster.slot().metadata.annotations[names.ANNOTATION_LOCK_OWNER] == "other-1/9", (
        "the operator must not renew another owner's lock"
    )
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    assert cluster.commands() == ["on"]
    cluster.delete_claim(claim)
    cluster.until("off and idle", lambda: is_off_and_idle(cluster))
    assert cluster.commands() == ["on", "off"]


@pytest.mark.exhaustive
def test_metadata_and_lock_from_newer_version_are_respected(cluster):
    """After a rollback, metadata from the newer version must be kept and must not block the operator."""
    cluster.add_machine()
    cluster.run(1)
    newer = {
        "finalizers": [*cluster.slot().metadata.finalizers, "infra.homecluster.dev/of-a-newer-version"],
        "annotations": {
            "infra.homecluster.dev/of-a-newer-version": '{"v":2}',
            ShutdownRecord.annotation: '{"v":2,"attempts":"many","more":{}}',
            names.ANNOTATION_LOCK: "firmware-update",
            names.ANNOTATION_LOCK_OWNER: "manager-of-a-newer-version/12",
            names.ANNOTATION_LOCK_TIMESTAMP: cluster.clock.now().isoformat(),
            names.ANNOTATION_LOCK_TIMEOUT: "300",
        },
    }
    cluster.client.patch(Node, "m", "lab", MergePatch({"metadata": newer}))
    claim = cluster.create_claim()
    cluster.run(280)
    assert cluster.commands() == []
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    cluster.delete_claim(claim)
    cluster.until("off and idle", lambda: is_off_and_idle(cluster))
    assert cluster.commands() == ["on", "off"]
    kept = cluster.slot().metadata
    assert "infra.homecluster.dev/of-a-newer-version" in kept.finalizers
    assert kept.annotations["infra.homecluster.dev/of-a-newer-version"] == '{"v":2}'
