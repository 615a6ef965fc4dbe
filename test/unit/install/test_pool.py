"""The Group and the slots that `init` and `manifests pool` generate from existing Nodes."""

import pytest

from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Group, Node
from homelab_api.v2alpha1.demand import WakeFor
from homelab_autoscaler.install.pool import exclusion_reason, group_manifest, pool_warnings, slot_manifest, slot_name

ARCH = "kubernetes.io/arch"


def node(name, labels=(), provider="", cpu="8", gpus="1", taints=()):
    return CoreNode.from_json(
        {
            "metadata": {"name": name, "labels": dict(labels)},
            "spec": {"providerID": provider, "taints": [{"key": key, "effect": "NoSchedule"} for key in taints]},
            "status": {"allocatable": {"cpu": cpu, "hugepages-1Gi": "0", "nvidia.com/gpu": gpus}},
        }
    )


def test_slot_has_every_resource_that_the_node_offers():
    slot = Node.from_json(slot_manifest(node("w1.lan"), "w1", "rack", "pool", power={}))
    assert (slot.group, slot.spec.kubernetes_node_name) == ("rack", "w1.lan")
    assert slot.spec.node_capacity == {"cpu": "8", "nvidia.com/gpu": "1"}


@pytest.mark.parametrize(("architectures", "labels"), [(["arm64", "arm64"], {ARCH: "arm64"}), (["arm64", "amd64"], {})])
def test_group_adopts_running_machines_and_names_a_shared_architecture(architectures, labels):
    spec = Group.from_json(group_manifest("rack", "pool", [node("w", {ARCH: name}) for name in architectures])).spec
    assert spec.manual_power_on.keep_for.total_seconds() == 7200
    assert spec.adopt_running_machines
    assert (spec.template.labels if spec.template else {}) == labels


def test_group_with_wake_on_demand_is_not_tied_to_an_architecture():
    spec = Group.from_json(group_manifest("rack", "pool", [node("w", {ARCH: "arm64"})], WakeFor.ALL)).spec
    assert (spec.wake_on_demand.pods, spec.template) == (WakeFor.ALL, None)


@pytest.mark.parametrize(
    ("other", "difference"),
    [
        (node("b", {"disk": "ssd"}, cpu="6", taints=["node.kubernetes.io/unschedulable"]), None),
        (node("b", cpu="32"), "cpu"),
        (node("b", {ARCH: "arm64"}), "CPU architecture"),
        (node("b", gpus="0"), "devices"),
        (node("b", taints=["dedicated"]), "taints"),
    ],
)
def test_warning_names_difference_that_matters_to_autoscaler(other, difference):
    warnings = list(pool_warnings([node("a"), other]))
    assert [f"differ in {difference}" in warning for warning in warnings] == ([True] if difference else [])


def test_slot_names_are_short_and_unique():
    first, second = (slot_name(f"{'n' * 45}-{number}.lan", taken=()) for number in (1, 2))
    assert first != second
    assert len(first) == len(second) == 40
    assert slot_name("w1", taken=()) == "w1" != slot_name("w1", taken={"w1"})


@pytest.mark.parametrize(
    ("candidate", "reason"),
    [
        (node("cp", {"node-role.kubernetes.io/control-plane": ""}), "control plane"),
        (node("m"), "runs the operator"),
        (node("c", provider="aws:///eu/i-1"), "cloud"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_node_that_must_stay_on_is_excluded_with_reason(candidate, reason):
    assert reason in exclusion_reason(candidate, operator_nodes={"m"})
    assert not exclusion_reason(node("w1", provider="k3s://w1"), operator_nodes={"m"})
