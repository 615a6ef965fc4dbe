"""A misconfigured pool or slot reports a status condition until the user corrects it."""

import pytest

from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults

STARTING_TAINT = {"key": "example.com/starting", "effect": "NoSchedule"}


def patch_spec(cluster, kind, name, **spec):
    cluster.client.patch(kind, name, "lab", MergePatch({"spec": spec}))
    cluster.run(5)


def test_pool_reports_no_capacity_until_cpu_and_memory_are_set(cluster):
    cluster.apply_group("bare")
    cluster.add_machine(group="bare")
    cluster.run(5)
    condition = cluster.condition(cluster.get(Group, "bare"), "NoCapacity")
    assert (condition.status, condition.reason) == ("True", "CapacityMissing")
    assert "cpu and memory" in condition.message
    patch_spec(cluster, Group, "bare", template={"capacity": {"cpu": "4"}})
    assert "the memory capacity" in cluster.condition(cluster.get(Group, "bare"), "NoCapacity").message
    patch_spec(cluster, Group, "bare", template={"capacity": {"cpu": "4", "memory": "8Gi"}})
    assert cluster.condition(cluster.get(Group, "bare"), "NoCapacity") is None


@pytest.mark.exhaustive
def test_slot_that_adds_readiness_taint_does_not_boot_until_corrected(cluster):
    """The webhook did not catch this. Every boot would fail at the readiness gate with a misleading error."""
    cluster.apply_group("waiting", nodeReadinessTaints=[STARTING_TAINT])
    cluster.add_machine(group="waiting")
    patch_spec(cluster, Node, "m", nodeTaints=[STARTING_TAINT])
    claim = cluster.create_manual_claim("early", group="waiting")
    cluster.run(60)
    condition = cluster.condition(cluster.slot(), "InvalidSlot")
    assert (condition.status, condition.reason) == ("True", "TaintBlocksReadiness")
    assert 'spec.nodeTaints[0]: "example.com/starting:NoSchedule" is also in nodeReadinessTaints' in condition.message
    assert cluster.reason(claim) == "InvalidSlot"
    assert cluster.commands() == []
    assert cluster.jobs() == []
    patch_spec(cluster, Node, "m", nodeTaints=[])
    next_claim = cluster.create_manual_claim("again", group="waiting")
    cluster.until("ready", lambda: cluster.phase(next_claim) == "ready")
    assert cluster.condition(cluster.slot(), "InvalidSlot") is None


def test_slot_reports_unmounted_service_account_token(cluster):
    cluster.add_machine()
    patch_spec(cluster, Node, "m", shutdownPodSpec={"serviceAccount": "power"})
    condition = cluster.condition(cluster.slot(), "TokenNotMounted")
    assert (condition.status, condition.reason) == ("True", "ServiceAccountNotAllowed")
    assert (
        'spec.shutdownPodSpec.serviceAccount: the token of ServiceAccount "power" is not mounted' in condition.message
    )
    patch_spec(cluster, Node, "m", shutdownPodSpec={"serviceAccount": None})
    assert cluster.condition(cluster.slot(), "TokenNotMounted") is None
