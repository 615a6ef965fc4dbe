"""Tests for the list of machines that are, or may be, still powered on."""

import pytest
from harness.builders import job_template

from homelab_api.core import CoreNode, Job
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.cli.output.status_table import powered_on_machines
from homelab_autoscaler.views.snapshot import PoolSnapshot

GROUP = Group.from_json({"metadata": {"name": "rack"}, "spec": {}})
GROUP_KEEPING_NODES = Group.from_json({"metadata": {"name": "rack"}, "spec": {"nodeObjects": "Keep"}})
POWER_UNKNOWN = {"conditions": [{"type": "PowerUnknown", "status": "True"}]}


def slot(name="a", **status):
    pod = {"image": "power"}
    return Node.from_json(
        {
            "metadata": {"name": name, "uid": f"uid-{name}", "labels": {"infra.homecluster.dev/group": "rack"}},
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


def shutdown_job(condition):
    spec = {"template": job_template("shutdown", "a", "uid-c")}
    return Job.from_json(
        {"metadata": {"name": "j"}, "spec": spec, "status": {"conditions": [{"type": condition, "status": "True"}]}}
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


@pytest.mark.parametrize("phase", ["booting", "failed"])
def test_started_machine_may_be_on_until_shutdown_job_completes(phase):
    maybe_on = [("a", "node-a", "maybe")]
    assert listed(slots=[slot()], claims=[claim(phase)]) == maybe_on
    assert listed(slots=[slot()], claims=[claim(phase)], jobs=[shutdown_job("Failed")]) == maybe_on
    assert listed(slots=[slot()], claims=[claim(phase)], jobs=[shutdown_job("Complete")]) == []


def test_machine_with_power_unknown_condition_may_be_on():
    assert listed(slots=[slot(**POWER_UNKNOWN)]) == [("a", "node-a", "maybe")]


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
