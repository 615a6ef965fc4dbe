"""Whether a Node can run the pool's workloads, and the message if it cannot."""

import pytest

from homelab_api import names
from homelab_api.core import CoreNode, Taint
from homelab_api.v2alpha1 import PowerState
from homelab_autoscaler.phase import is_cordoned_by_operator, is_usable, observed_power, unusable_reason

BUILTIN_TAINT = {"key": "node.kubernetes.io/network-unavailable", "effect": "NoSchedule"}
CILIUM = Taint(key="node.cilium.io/agent-not-ready", effect="NoExecute")


def node(ready="True", *, taints=(), cordoned=False, cordoned_by_operator=False, reason="KubeletReady", finalizers=()):
    conditions = [{"type": "MemoryPressure", "status": "False"}]
    if ready is not None:
        conditions.append({"type": "Ready", "status": ready, "reason": reason})
    return CoreNode.from_json(
        {
            "metadata": {
                "name": "n1",
                "annotations": {names.ANNOTATION_CORDONED_BY: "drain"} if cordoned_by_operator else {},
                "finalizers": list(finalizers),
                "deletionTimestamp": "2026-03-04T09:00:00Z" if finalizers else None,
            },
            "spec": {"unschedulable": cordoned, "taints": list(taints)},
            "status": {"conditions": conditions},
        }
    )


@pytest.mark.parametrize(
    ("core_node", "expected"),
    [
        (None, PowerState.OFF),
        (node(None), PowerState.OFF),
        (node("False"), PowerState.OFF),
        (node("Unknown"), PowerState.OFF),
        (node("True"), PowerState.ON),
        (node("True", cordoned=True), PowerState.ON),
    ],
)
def test_machine_is_on_only_if_node_is_ready(core_node, expected):
    assert observed_power(core_node) is expected


def test_ready_node_without_taints_or_cordon_is_usable():
    assert unusable_reason(node(), [CILIUM]) is None
    assert is_usable(node(), [CILIUM])


@pytest.mark.parametrize(
    ("core_node", "message"),
    [
        (None, "not registered"),
        (node(None), "no Ready condition"),
        (node("False", reason="KubeletNotReady"), "Ready is False (KubeletNotReady)"),
        (node("Unknown", reason="NodeStatusUnknown"), "Ready is Unknown (NodeStatusUnknown)"),
        (node(taints=[CILIUM.to_json()]), "node.cilium.io/agent-not-ready:NoExecute"),
        (node(taints=[CILIUM.to_json() | {"value": "true"}]), "node.cilium.io/agent-not-ready:NoExecute"),
        (node(finalizers=["rook.io/disk", "a/b"]), "is being deleted: waiting for finalizers rook.io/disk, a/b"),
        (node("False", finalizers=["a/b"]), "is being deleted"),
        (
            node(cordoned=True, taints=[{"key": "ToBeDeletedByClusterAutoscaler", "effect": "NoSchedule"}]),
            "Cluster Autoscaler",
        ),
        (node(taints=[BUILTIN_TAINT]), "the Kubernetes taint node.kubernetes.io/network-unavailable:NoSchedule"),
        (node(cordoned=True), "cordoned by a user or another controller"),
        (node(cordoned=True, cordoned_by_operator=True), "cordoned by the operator"),
    ],
)
def test_unusable_node_message_gives_cause(core_node, message):
    assert message in unusable_reason(core_node, [CILIUM])
    assert not is_usable(core_node, [CILIUM])


@pytest.mark.parametrize("effect", ["NoSchedule", "NoExecute", "PreferNoSchedule"])
@pytest.mark.parametrize(
    "key",
    [
        "node.kubernetes.io/not-ready",
        "node.kubernetes.io/unreachable",
        "node.kubernetes.io/network-unavailable",
        "node.cloudprovider.kubernetes.io/uninitialized",
    ],
)
@pytest.mark.parametrize("readiness_taints", [[], [CILIUM]])
def test_node_with_builtin_blocking_taint_is_unusable(key, effect, readiness_taints):
    assert f"{key}:{effect}" in unusable_reason(
        node(taints=[{"key": key, "effect": effect, "value": "true"}]), readiness_taints
    )


@pytest.mark.parametrize("taint_name", ["memory-pressure", "disk-pressure", "pid-pressure", "out-of-service"])
def test_pressure_taints_do_not_make_node_unusable(taint_name):
    assert is_usable(node(taints=[{"key": f"node.kubernetes.io/{taint_name}", "effect": "NoSchedule"}]), [CILIUM])


def test_only_readiness_taints_of_pool_count():
    other = {"key": "node.cilium.io/agent-not-ready", "effect": "NoSchedule"}
    assert is_usable(node(taints=[other, {"key": "gpu", "effect": "NoSchedule"}]), [CILIUM])
    assert is_usable(node(taints=[CILIUM.to_json()]), [])


def test_gate_ignores_own_cordon_but_not_foreign_cordon():
    assert unusable_reason(node(cordoned=True, cordoned_by_operator=True), [], ignore_own_cordon=True) is None
    assert "a user or another controller" in unusable_reason(node(cordoned=True), [], ignore_own_cordon=True)
    assert (
        unusable_reason(node("False", cordoned=True, cordoned_by_operator=True), [], ignore_own_cordon=True) is not None
    )


def test_own_cordon_requires_unschedulable_and_annotation():
    assert is_cordoned_by_operator(node(cordoned=True, cordoned_by_operator=True))
    assert not is_cordoned_by_operator(node(cordoned=True))
    assert not is_cordoned_by_operator(node(cordoned_by_operator=True))


@pytest.mark.parametrize(("finalizers", "listed"), [("ab", "a, b"), ("abc", "a, b, c"), ("abcd", "a, b, c and 1 more")])
def test_message_for_a_terminating_node_lists_at_most_three_finalizers(finalizers, listed):
    assert (
        unusable_reason(node(finalizers=finalizers), []) == f"node n1 is being deleted: waiting for finalizers {listed}"
    )
