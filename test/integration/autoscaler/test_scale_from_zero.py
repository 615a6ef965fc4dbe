"""Tests of how the node template drives scale-up from zero."""

import pytest

from homelab_api import names


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    "selector",
    [
        {"kubernetes.io/os": "linux"},
        {"kubernetes.io/arch": "amd64"},
        {names.LABEL_GROUP: "lab"},
        {"disk": "ssd"},
        {"tier": "gold"},
    ],
)
def test_matching_node_selector_triggers_scale_up(env, every_generation, selector):
    env.restart_autoscaler(generation=every_generation)
    env.group(nodeLabels={"tier": "gold"})
    env.slot("a", nodeLabels={"disk": "ssd"})
    env.pod(nodeSelector=selector)
    env.tick(loops=2)
    assert env.requested_slots() == ["a"]


def test_pod_larger_than_template_triggers_no_scale_up(env):
    env.group(slots=1)
    env.pod("5")
    env.tick(loops=3)
    assert env.requested_slots() == []


def test_permanent_taint_requires_toleration(env):
    taint = {"key": "dedicated", "value": "gpu", "effect": "NoSchedule"}
    env.group(slots=2, nodeTaints=[taint])
    env.pod()
    env.tick(loops=3)
    assert env.requested_slots() == []
    env.pod(tolerations=[{"key": "dedicated", "operator": "Exists"}])
    env.tick(loops=2)
    assert len(env.requested_slots()) == 1


def test_readiness_taints_do_not_block_scale_up(env):
    taint = {"key": "node.cilium.io/agent-not-ready", "effect": "NoExecute"}
    env.group(slots=1, nodeReadinessTaints=[taint], nodeTaints=[taint])
    env.pod()
    env.tick(loops=2)
    assert env.requested_slots() == ["lab-0"]


def test_node_with_startup_taint_counts_as_upcoming(env):
    key = "node.cilium.io/agent-not-ready"
    env.restart_autoscaler(startup_taints=(key,))
    env.group(slots=2)
    env.pod()
    env.until(env.requested_slots)
    (slot,) = env.requested_slots()
    env.never_registers.add(slot)
    env.node(slot, taints=[{"key": key, "effect": "NoExecute"}], labels={names.LABEL_GROUP: "lab"})
    env.tick(loops=5)
    assert env.requested_slots() == [slot]


def test_ready_node_with_not_ready_taint_counts_as_upcoming(env):
    env.group(slots=2)
    env.pod()
    env.until(env.requested_slots)
    (slot,) = env.requested_slots()
    env.never_registers.add(slot)
    env.node(slot, taints=[{"key": "node.kubernetes.io/not-ready", "effect": "NoSchedule"}])
    env.tick(loops=5)
    assert env.requested_slots() == [slot]


@pytest.mark.exhaustive
def test_group_without_capacity_does_not_block_other_groups(env, every_generation):
    env.restart_autoscaler(generation=every_generation)
    env.group("unknown", slots=1, template=None)
    env.group("known", slots=1)
    env.pod()
    env.tick(loops=2)
    assert env.requested_slots() == ["known-0"]
    assert env.journal("TemplateFailed") == []


def test_gpu_pod_scales_up_gpu_group(env):
    labels = {"nvidia.com/gpu.product": "T4"}
    template = {"capacity": {"cpu": "4", "memory": "8Gi", "nvidia.com/gpu": "1"}, "labels": labels}
    env.group("plain", slots=1)
    env.group("gpu", slots=1, template=template)
    assert env.cloud.gpu_label() == "nvidia.com/gpu.product"
    assert env.cloud.gpu_types() == ["T4"]
    containers = [{"resources": {"requests": {"cpu": "1"}, "limits": {"nvidia.com/gpu": "1"}}}]
    env.pod(containers=containers)
    env.tick(loops=2)
    assert env.requested_slots() == ["gpu-0"]
