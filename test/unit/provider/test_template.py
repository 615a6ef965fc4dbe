import json
from decimal import Decimal

import pytest

from homelab_api import names
from homelab_api.quantity import parse_quantity
from homelab_api.v2alpha1 import Group
from homelab_autoscaler.provider.template import gpu_label, missing_capacity_message, template_node
from homelab_autoscaler.slot.remembered_node import RememberedNode


def group(**spec):
    spec.setdefault("nodeReadinessTaints", [])
    return Group.from_json({"metadata": {"name": "lab", "namespace": "pool"}, "spec": spec})


def amounts(resources):
    return {name: value.string for name, value in resources.items()}


def test_resources_come_from_the_group_template():
    node = template_node(
        group(template={"capacity": {"cpu": "8", "memory": "32Gi"}, "allocatable": {"cpu": "7500m", "pods": "50"}}),
        [],
        [],
    )
    assert amounts(node.status.capacity) == {"cpu": "8", "memory": "32Gi", "pods": "50"}
    assert amounts(node.status.allocatable) == {"cpu": "7500m", "memory": "32Gi", "pods": "50"}


def test_minimum_slot_capacity_is_used_without_a_group_template(make_slot):
    slots = [
        make_slot("a", nodeCapacity={"cpu": "8", "memory": "16Gi", "nvidia.com/gpu": "1"}),
        make_slot("b", nodeCapacity={"cpu": "4500m", "memory": "32G"}),
    ]
    node = template_node(group(), slots, [])
    assert amounts(node.status.allocatable) == {"cpu": "4500m", "memory": "16Gi", "pods": "110"}


def test_slots_without_a_capacity_are_ignored(make_slot):
    node = template_node(group(), [make_slot("a"), make_slot("b", nodeCapacity={"cpu": "8", "memory": "16Gi"})], [])
    assert amounts(node.status.allocatable)["cpu"] == "8"


def test_registered_node_is_used_without_any_configured_capacity(env):
    slot = env.slot("a")
    node = env.node("a", capacity={"cpu": "4", "memory": "8Gi"}, allocatable={"cpu": "3900m", "pods": "60"})
    template = template_node(group(), [slot], [node])
    assert amounts(template.status.allocatable) == {"cpu": "3900m", "memory": "8Gi", "pods": "60"}


def test_template_without_any_source_is_valid_with_zero_resources():
    node = template_node(group(), [], [])
    assert amounts(node.status.allocatable) == {"cpu": "0", "memory": "0", "pods": "110"}
    assert node.SerializeToString()


def test_pods_are_always_allocatable(make_slot):
    node = template_node(group(), [make_slot("a", nodeCapacity={"cpu": "4", "memory": "8Gi"})], [])
    assert node.status.allocatable["pods"].string == "110"


def test_template_has_os_architecture_group_and_shared_labels(make_slot):
    slots = [
        make_slot("a", nodeLabels={"disk": "ssd", "rack": "1"}),
        make_slot("b", nodeLabels={"disk": "ssd", "rack": "2"}),
    ]
    node = template_node(group(nodeLabels={"tier": "lab"}), slots, [])
    labels = dict(node.metadata.labels)
    assert labels["kubernetes.io/os"] == "linux"
    assert labels["kubernetes.io/arch"] == "amd64"
    assert labels[names.LABEL_GROUP] == "lab"
    assert labels["tier"] == "lab"
    assert labels["disk"] == "ssd"
    assert "rack" not in labels


def test_group_template_can_override_the_architecture():
    node = template_node(group(template={"labels": {"kubernetes.io/arch": "arm64"}}), [], [])
    assert node.metadata.labels["kubernetes.io/arch"] == "arm64"
    assert node.status.nodeInfo.architecture == "arm64"


def test_architecture_is_taken_from_registered_nodes(env):
    slot = env.slot("a")
    node = env.node("a", labels={"kubernetes.io/arch": "arm64", "kubernetes.io/os": "linux"})
    assert template_node(group(), [slot], [node]).metadata.labels["kubernetes.io/arch"] == "arm64"


def taints_of(node):
    return {(taint.key, taint.value, taint.effect) for taint in node.spec.taints}


def test_template_has_permanent_taints_but_not_transient_ones(make_slot):
    transient = [
        {"key": "node.cilium.io/agent-not-ready", "effect": "NoExecute"},
        {"key": names.TAINT_TO_BE_DELETED, "effect": "NoSchedule"},
        {"key": names.TAINT_DRAINING, "effect": "NoSchedule"},
    ]
    permanent = {"key": "dedicated", "value": "gpu", "effect": "NoSchedule"}
    slot = make_slot("a", nodeTaints=[{"key": "noisy", "effect": "PreferNoSchedule"}])
    tainted_group = group(
        nodeTaints=[permanent, *transient],
        nodeReadinessTaints=[{"key": "node.cilium.io/agent-not-ready", "effect": "NoExecute"}],
    )
    assert taints_of(template_node(tainted_group, [slot], [])) == {
        ("dedicated", "gpu", "NoSchedule"),
        ("noisy", "", "PreferNoSchedule"),
    }


def test_taints_to_remove_match_by_key_and_do_not_override_node_taints(make_slot):
    booting, both = ({"key": key, "effect": "NoSchedule"} for key in ("booting", "both"))
    removed = [booting | {"effect": "NoExecute", "value": "other"}, both]
    slot = remembering(make_slot, "a", {"taints": [booting, both]}, taintsToRemove=removed, nodeTaints=[both])
    node = template_node(group(template={"taints": [booting]}), [slot], [])
    assert taints_of(node) == {("both", "", "NoSchedule")}


def test_template_has_only_the_configured_keys_that_all_slots_agree_on(make_slot):
    agreed = {"site": "home", "kubectl.kubernetes.io/x": ""}
    slots = [
        remembering(make_slot, "a", {}, nodeLabels={"zone": "attic"}, nodeAnnotations=agreed),
        make_slot("b", nodeLabels={"tier": "silver"}, nodeAnnotations=agreed | {"serial": "2"}),
    ]
    labels = {"tier": "gold", "disk": "ssd", "node.kubernetes.io/role": "a"}
    metadata = template_node(group(nodeLabels=labels), slots, []).metadata
    assert {key: value for key, value in metadata.labels.items() if key in {"zone", *labels}} == {"disk": "ssd"}
    assert metadata.annotations == {"site": "home"}


def test_node_capacity_overrides_only_the_listed_resources_of_its_own_node(make_slot):
    reported = {"allocatable": {"cpu": "4", "memory": "8Gi", "pods": "60"}}
    slot = remembering(make_slot, "a", reported, nodeCapacity={"cpu": 16})
    status = template_node(group(), [slot], []).status
    assert amounts(status.allocatable) == amounts(status.capacity) == {"cpu": "16", "memory": "8Gi", "pods": "60"}
    node = template_node(group(), [slot, remembering(make_slot, "b", reported)], [])
    assert node.status.allocatable["cpu"].string == "4"


def test_the_template_is_ready_and_schedulable():
    node = template_node(group(), [], [])
    assert [(c.type, c.status) for c in node.status.conditions] == [("Ready", "True")]
    assert not node.spec.unschedulable


def test_invalid_quantity_is_omitted():
    node = template_node(group(template={"capacity": {"cpu": "16 cores", "memory": "8Gi", "x/y": ""}}), [], [])
    assert amounts(node.status.allocatable) == {"cpu": "0", "memory": "8Gi", "pods": "110"}


@pytest.mark.parametrize(
    ("text", "number"),
    [
        ("16", "16"),
        ("3900m", "3.9"),
        ("64Gi", str(64 * 1024**3)),
        ("1.5Ki", "1536"),
        ("2e3", "2000"),
        ("5E", "5e18"),
        ("1Ei", str(1024**6)),
        ("100k", "100000"),
        ("7n", "7e-9"),
        ("12u", "12e-6"),
        ("+2", "2"),
        (".5", "0.5"),
    ],
)
def test_valid_quantity_is_parsed(text, number):
    assert parse_quantity(text) == Decimal(number)


@pytest.mark.parametrize("text", ["", "16 cores", "Gi", "1.2.3", "4GiB", "1e", "ten"])
def test_invalid_quantity_raises(text):
    with pytest.raises(ValueError, match="is not a quantity"):
        parse_quantity(text)


def remembering(make_slot, name, record, **spec):
    slot = make_slot(name, **spec)
    annotations = {RememberedNode.annotation: json.dumps(record)}
    return slot.model_copy(update={"metadata": slot.metadata.model_copy(update={"annotations": annotations})})


def test_remembered_nodes_supply_what_the_specs_leave_out(make_slot):
    taints = [{"key": "dedicated", "effect": "NoSchedule"}]
    shared = {"cpu": "8", "nvidia.com/gpu": "1", "ephemeral-storage": "1Ti"}
    big = {"architecture": "arm64", "labels": {"gpu": "yes", "rack": "1"}, "allocatable": shared | {"memory": "9Gi"}}
    slots = [
        remembering(make_slot, "a", big | {"taints": taints}),
        remembering(make_slot, "b", {"allocatable": shared | {"memory": "4Gi"}, "labels": {"gpu": "yes"}}),
        make_slot("never-booted"),
    ]
    node = template_node(group(template={"capacity": {"cpu": "6"}}), slots, [])
    assert amounts(node.status.allocatable) == shared | {"cpu": "6", "memory": "4Gi", "pods": "110"}
    assert (node.metadata.labels[names.LABEL_ARCH], node.metadata.labels["gpu"]) == ("arm64", "yes")
    assert "rack" not in node.metadata.labels
    assert [taint.key for taint in node.spec.taints] == ["dedicated"]
    assert missing_capacity_message(group(), slots) is None


def test_gpu_listed_on_slots_gives_a_gpu_label(make_slot):
    slot = remembering(make_slot, "a", {"labels": {"gpu": "yes"}}, nodeCapacity={"nvidia.com/gpu": "1"})
    assert gpu_label([template_node(group(), [slot], [])], ["nvidia.com/gpu"]) == "gpu"
