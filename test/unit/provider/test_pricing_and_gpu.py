from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from homelab_api import names
from homelab_api.externalgrpc import externalgrpc_pb2 as pb
from homelab_api.v2alpha1 import Group
from homelab_autoscaler.provider.errors import CallError, ErrorCode
from homelab_autoscaler.provider.pricing import node_price, pod_price
from homelab_autoscaler.provider.service import CloudProviderService
from homelab_autoscaler.provider.template import gpu_label, gpu_types, template_node

NVIDIA = ["nvidia.com/gpu"]


def price(world, labels, hours=1.0, name="template-node-for-lab-123"):
    return node_price(world.pool.views(), name, labels, hours)


def test_template_has_the_price_of_the_cheapest_free_slot(env):
    env.group()
    cheap = env.slot("cheap", pricing={"hourlyRate": "0.10"})
    env.slot("expensive", pricing={"hourlyRate": "0.40"})
    labels = {names.LABEL_GROUP: "lab"}
    assert price(env, labels, hours=2) == pytest.approx(0.20)
    env.claim(cheap)
    assert price(env, labels) == pytest.approx(0.40)


def test_node_has_the_price_of_its_slot(env):
    env.group()
    env.slot("cheap", pricing={"hourlyRate": "0.10"})
    env.slot("expensive", pricing={"hourlyRate": "0.40"})
    assert price(env, {}, name="expensive") == pytest.approx(0.40)


def test_group_without_pricing_returns_unimplemented(env):
    env.group()
    env.slots(1)
    with pytest.raises(CallError) as caught:
        price(env, {names.LABEL_GROUP: "lab"})
    assert caught.value.code is ErrorCode.UNIMPLEMENTED


def test_price_of_zero_is_valid(env):
    env.group()
    env.slot("sunny", pricing={"hourlyRate": "0"})
    assert price(env, {names.LABEL_GROUP: "lab"}) == 0


def test_node_without_a_group_is_named_in_the_error(env):
    env.group()
    with pytest.raises(CallError) as caught:
        price(env, {}, name="laptop")
    assert caught.value.code is ErrorCode.NOT_FOUND
    assert "laptop" in caught.value.message


def test_pod_price_uses_the_lowest_rate_in_the_pool(env):
    env.group()
    env.slot("a", pricing={"podRate": "0.02"})
    env.slot("b", pricing={"podRate": "0.01"})
    assert pod_price(env.pool.views(), 3.0) == pytest.approx(0.03)


def test_pod_price_without_pricing_returns_unimplemented(env):
    env.group()
    env.slots(1)
    with pytest.raises(CallError) as caught:
        pod_price(env.pool.views(), 1.0)
    assert caught.value.code is ErrorCode.UNIMPLEMENTED


def gpu_group(name, *, gpu=True, labels=None):
    capacity = {"cpu": "8", **({"nvidia.com/gpu": "1"} if gpu else {})}
    template = {"capacity": capacity, "labels": labels or {}}
    return template_node(Group.from_json({"metadata": {"name": name}, "spec": {"template": template}}), [], [])


def test_gpu_label_comes_from_templates_with_a_gpu():
    groups = [
        gpu_group("a", labels={"nvidia.com/gpu.product": "RTX-3090", "nvidia.com/gpu.count": "1", "disk": "ssd"}),
        gpu_group("b", labels={"nvidia.com/gpu.product": "T4", "nvidia.com/gpu.count": "1"}),
        gpu_group("c", gpu=False, labels={"disk": "ssd"}),
    ]
    assert gpu_label(groups, NVIDIA) == "nvidia.com/gpu.product"
    assert gpu_types(groups, NVIDIA) == ["RTX-3090", "T4"]


@pytest.mark.parametrize(
    ("resource", "version", "is_gpu"),
    [
        ("nvidia.com/gpu", "v1.30.3", True),
        ("microsoft.com/directx", "v1.30.3", True),
        ("amd.com/gpu", "v1.33.4+k3s1", False),
        ("amd.com/gpu", "", False),
        ("amd.com/gpu", "v1.35.0+k3s1", True),
        ("gpu.intel.com/xe", "v1.34.3", False),
        ("gpu.intel.com/xe", "v1.36.2", True),
        ("habana.ai/gaudi", "v1.36.2", True),
        ("gpu.intel.com/i915", "v1.36.2", False),
        ("nvidia.com/gpu.shared", "v1.36.2", False),
        ("nvidia.com/mig-1g.5gb", "v1.36.2", False),
    ],
)
def test_gpu_label_is_offered_only_for_resources_that_the_autoscaler_knows(env, resource, version, is_gpu):
    env.group(template={"capacity": {resource: "1"}, "labels": {"gpu": "x"}})
    env.slots(1)
    reply = SimpleNamespace(status=200, body=f'{{"gitVersion": "{version}"}}', close=lambda: None)
    client = SimpleNamespace(transport=SimpleNamespace(request=lambda *_, **__: reply))
    service = CloudProviderService(client, env.pool, env.scaler, Mock(), Mock(), clock=env.clock)
    label = service.GPULabel(pb.GPULabelRequest(), Mock()).label
    types = list(service.GetAvailableGPUTypes(pb.GetAvailableGPUTypesRequest(), Mock()).gpuTypes)
    assert (label, types) == (("gpu", ["x"]) if is_gpu else ("", []))


def test_label_shared_with_an_unknown_kind_of_gpu_is_not_the_gpu_label():
    template = {"capacity": {"gpu.intel.com/i915": "1"}, "labels": {"gpu": "intel"}}
    intel = template_node(Group.from_json({"metadata": {"name": "intel"}, "spec": {"template": template}}), [], [])
    assert gpu_label([gpu_group("a", labels={"gpu": "nvidia"}), intel], NVIDIA) == ""


def test_label_shared_with_non_gpu_groups_is_not_the_gpu_label():
    labels = {"accelerator": "none"}
    groups = [gpu_group("a", labels=labels), gpu_group("c", gpu=False, labels=labels)]
    assert gpu_label(groups, NVIDIA) == ""
    assert gpu_types(groups, NVIDIA) == []


def test_label_on_only_some_gpu_groups_is_not_the_gpu_label():
    assert gpu_label([gpu_group("a", labels={"gpu": "x"}), gpu_group("b")], NVIDIA) == ""


def test_gpu_label_is_empty_when_no_template_has_a_gpu():
    assert gpu_label([gpu_group("a", gpu=False, labels={"gpu": "x"})], NVIDIA) == ""
    assert gpu_label([], NVIDIA) == ""
