"""Tests for `manifests pool --from-nodes`, which generates a pool from existing Nodes."""

import pytest

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.install.pool import generate_pool


def node(name, labels=(), provider="", memory="16Gi"):
    return CoreNode.from_json(
        {
            "metadata": {"name": name, "labels": dict(labels)},
            "spec": {"providerID": provider},
            "status": {"allocatable": {"cpu": "8", "memory": memory, "pods": "110"}},
        }
    )


def found(nodes, slots=(), manager_nodes=(), driver="redfish"):
    return generate_pool(nodes, list(slots), frozenset(manager_nodes), "rack", "pool", driver)


def test_each_node_gets_a_slot_and_template_uses_smallest_capacity():
    pool = found([node("w2.lan", memory="900Mi"), node("w1", provider="k3s://w1")])
    group, *slots = pool.objects
    assert group["spec"]["template"]["capacity"] == {"cpu": "8", "memory": "900Mi", "pods": "110"}
    assert group["spec"]["adoptRunningMachines"] is True
    assert [entry["spec"]["kubernetesNodeName"] for entry in slots] == ["w1", "w2.lan"]
    assert {entry["metadata"]["labels"][names.LABEL_GROUP] for entry in slots} == {"rack"}
    assert not pool.skipped
    Group.from_json(group)
    assert Node.from_json(slots[0]).spec.power


def test_long_node_name_is_truncated_for_slot_name():
    (_, slot) = found([node(f"{'n' * 39}-{'m' * 30}.lan")]).objects
    assert slot["metadata"]["name"] == "n" * 39


@pytest.mark.parametrize(
    ("candidate", "reason"),
    [
        (node("cp", {"node-role.kubernetes.io/control-plane": ""}), "control plane"),
        (node("m"), "runs the manager"),
        (node("taken"), "slot pool/mine has it"),
        (node("c", provider="aws:///eu/i-1"), "cloud"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_ineligible_node_is_skipped_with_reason(candidate, reason, make_slot):
    slot = make_slot("mine", kubernetesNodeName="taken")
    pool = found([candidate], [slot], ["m"])
    assert pool.objects == []
    assert reason in pool.skipped[candidate.name]
