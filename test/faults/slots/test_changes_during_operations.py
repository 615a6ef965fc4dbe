"""Groups, slots and claims that change while a machine is booting, ready or shutting down.

Runs on virtual time with production timeouts. The validating webhook is not active, so these guarantees hold without
it.
"""

import pytest
from virtual.queries import is_off_and_idle

from homelab_api import names
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress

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
def test_changing_node_name_does_not_leak_machine(cluster, phase):
    """The webhook would reject this change. Without it, the claim keeps its original node name."""
    claim = claim_in_phase(cluster, phase)
    cluster.client.patch(Node, "m", "lab", MergePatch({"spec": {"kubernetesNodeName": "node-renamed"}}))
    assert_clean_power_cycle(cluster, claim, phase)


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


@pytest.mark.exhaustive
def test_metadata_and_lock_from_newer_version_are_respected(cluster):
    """After a rollback, metadata from the newer version must be kept and must not block the operator."""
    cluster.add_machine()
    cluster.run(1)
    newer = {
        "finalizers": [*cluster.slot().metadata.finalizers, "infra.homecluster.dev/of-a-newer-version"],
        "annotations": {
            "infra.homecluster.dev/of-a-newer-version": '{"v":2}',
            ShutdownProgress.annotation: '{"v":2,"more":{}}',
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
    assert ShutdownProgress.unknown_keys(cluster.slot()) == {("v",): 2, ("more",): {}}
