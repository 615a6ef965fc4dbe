"""Tests for the list of machines that are, or may be, still powered on."""

import pytest

from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.cli.output.status_table import powered_on_machines
from homelab_autoscaler.slot.boot.record import Boot, DevicePower, State
from homelab_autoscaler.views.snapshot import PoolSnapshot

GROUP = Group.from_json({"metadata": {"name": "rack"}, "spec": {}})
GROUP_KEEPING_NODES = Group.from_json({"metadata": {"name": "rack"}, "spec": {"nodeObjects": "Keep"}})


def slot(name="a", boot=None, **status):
    metadata = {"name": name, "uid": f"uid-{name}", "labels": {"infra.homecluster.dev/group": "rack"}}
    pod = {"image": "power"}
    return Node.from_json(
        {
            "metadata": {**metadata, "annotations": boot.to_annotation() if boot else {}},
            "spec": {"kubernetesNodeName": f"node-{name}", "startupPodSpec": pod, "shutdownPodSpec": pod},
            "status": status,
        }
    )


def node(name="node-a", ready="True", **labels):
    status = {"conditions": [{"type": "Ready", "status": ready, "reason": "NodeStatusUnknown"}]}
    return CoreNode.from_json({"metadata": {"name": name, "labels": labels}, "status": status})


def claim(phase="booting", *, committed=True, **status):
    finalizers = ["infra.homecluster.dev/machine"] if committed else []
    return NodeClaim.from_json(
        {
            "metadata": {"name": "c", "uid": "uid-c", "finalizers": finalizers},
            "spec": {"slotRef": {"name": "a"}, "request": {"call": "Manual", "group": "rack"}},
            "status": {"phase": phase, **status},
        }
    )


def listed(**objects):
    machines = powered_on_machines(
        PoolSnapshot(**{kind: tuple(items) for kind, items in ({"groups": [GROUP]} | objects).items()})
    )
    return [(machine.slot, machine.node, machine.power) for machine in machines]


def test_machine_with_ready_node_is_on_without_a_claim():
    assert listed(slots=[slot()], nodes=[node()]) == [("a", "node-a", "on")]


def test_slot_without_node_is_off():
    assert listed(slots=[slot()]) == []
    assert listed(slots=[slot()], claims=[claim("pending", committed=False)]) == []


@pytest.mark.parametrize("claims", [[claim("booting")], [claim("failed")], []], ids=["booting", "failed", "deleted"])
def test_started_machine_may_be_on_whatever_happens_to_its_claim(claims):
    assert listed(slots=[slot(boot=Boot(State.STARTING))], claims=claims) == [("a", "node-a", "maybe")]
    assert listed(slots=[slot(boot=Boot())], claims=claims) == []


@pytest.mark.parametrize("device", [None, DevicePower.UNKNOWN, DevicePower.ON])
def test_silent_machine_may_be_on_unless_its_device_reports_it_off(device):
    assert listed(slots=[slot(boot=Boot(State.SILENT, device=device))]) == [("a", "node-a", "maybe")]
    assert listed(slots=[slot(boot=Boot(State.OFF, device=DevicePower.OFF))]) == []


def test_machine_whose_activity_check_answers_may_be_on():
    assert listed(slots=[slot(boot=Boot(State.NO_KUBELET))]) == [("a", "node-a", "maybe")]


def test_machine_with_unreachable_node_may_be_on():
    assert listed(slots=[slot()], nodes=[node(ready="Unknown")]) == [("a", "node-a", "maybe")]


def test_pool_that_keeps_nodes_lists_only_machines_lost_unexpectedly():
    gone = slot(lastClaim={"name": "c", "uid": "u", "phase": "failed", "reason": "MachineGone"})
    unreachable = {"groups": [GROUP_KEEPING_NODES], "nodes": [node(ready="Unknown")]}
    assert listed(slots=[slot()], **unreachable) == []
    assert listed(slots=[gone], **unreachable) == [("a", "node-a", "maybe")]


def test_node_name_recorded_in_claim_is_used_after_rename():
    assert listed(slots=[slot()], claims=[claim("ready", nodeName="old")], nodes=[node("old")]) == [("a", "old", "on")]


def test_claim_does_not_affect_slot_of_same_name_in_another_namespace():
    other = slot().to_json()
    other["metadata"]["namespace"] = "office"
    other["spec"]["kubernetesNodeName"] = "desk"
    machines = listed(
        slots=[slot(), Node.from_json(other)], claims=[claim("ready", nodeName="node-a")], nodes=[node(), node("desk")]
    )
    assert machines == [("a", "desk", "on"), ("a", "node-a", "on")]


def test_node_without_slot_is_listed_only_if_it_has_slot_label():
    slot_label = {"infra.homecluster.dev/node": "a"}
    assert listed(nodes=[node(**slot_label), node("other")]) == [("", "node-a", "on")]
    assert listed(nodes=[node(ready="Unknown", **slot_label)]) == [("", "node-a", "maybe")]
