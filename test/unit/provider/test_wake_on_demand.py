"""How the provider treats pools with `wakeOnDemand`."""

from unittest.mock import Mock

import pytest

from homelab_api.externalgrpc import externalgrpc_pb2 as pb
from homelab_api.v2alpha1 import Call
from homelab_autoscaler.claim.names import claim_provider_id
from homelab_autoscaler.provider.errors import CallError, ErrorCode
from homelab_autoscaler.provider.service import CloudProviderService
from homelab_autoscaler.provider.state.pool import NodeRef


def error_code(call, *arguments):
    with pytest.raises(CallError) as caught:
        call(*arguments)
    return caught.value.code


def test_pool_is_hidden_while_the_operator_scales_it(env):
    env.group()
    ready, booting, _ = env.slots(3)
    node = NodeRef(ready.name, claim_provider_id(env.claim(ready, phase="ready", node_name=ready.name)))
    env.node(node.name, provider_id=node.provider_id)
    instance = env.fake_node(claim_provider_id(env.claim(booting)))
    assert env.pool.group_of(node).id == env.pool.group_of(instance).id == "lab"

    env.group(wakeOnDemand={"pods": "All"})
    assert (env.pool.views(), env.pool.group_of(node), env.pool.group_of(instance)) == ([], None, None)
    assert error_code(env.pool.view, "lab") is ErrorCode.NOT_FOUND
    assert error_code(env.scaler.increase, "lab", 1) is ErrorCode.NOT_FOUND
    assert error_code(env.scaler.decrease, "lab", -1) is ErrorCode.NOT_FOUND
    assert error_code(env.scaler.delete, "lab", [node, instance]) is ErrorCode.NOT_FOUND
    assert env.requested_slots() == ["lab-0", "lab-1"]

    env.group(wakeOnDemand={"pods": "Pinned"})
    assert [(view.id, view.target) for view in env.pool.views()] == [("lab", 2)]


@pytest.mark.parametrize(("pods", "offered"), [("All", []), ("Pinned", ["t4"])])
def test_gpu_types_include_only_offered_pools(env, pods, offered):
    template = {"capacity": {"nvidia.com/gpu": "1"}, "labels": {"nvidia.com/gpu.product": "t4"}}
    env.group(wakeOnDemand={"pods": pods}, template=template)
    env.slots(1)
    service = CloudProviderService(env.store, env.pool, env.scaler, Mock(), Mock(), clock=env.clock)
    assert list(service.GetAvailableGPUTypes(pb.GetAvailableGPUTypesRequest(), Mock()).gpuTypes) == offered


@pytest.mark.parametrize(("call", "target"), [(Call.WAKE_ON_DEMAND, 1), (Call.MAINTENANCE, 0)])
def test_autoscaler_cannot_cancel_a_boot_that_the_operator_requested(env, call, target):
    env.group(wakeOnDemand={"pods": "Pinned"})
    claim = env.claim(env.slots(2)[0], call=call)
    assert env.target() == len(env.instances()) == target
    assert error_code(env.scaler.decrease, "lab", -1) is ErrorCode.FAILED_PRECONDITION
    assert env.scaler.delete("lab", [env.fake_node(claim_provider_id(claim), "unregistered")]) == []
    assert env.requested_slots() == ["lab-0"]


@pytest.mark.parametrize("call", [Call.WAKE_ON_DEMAND, Call.MAINTENANCE])
def test_deleting_a_node_that_the_operator_woke_is_an_error(env, call):
    env.group(wakeOnDemand={"pods": "Pinned"})
    claim = env.claim(env.slot("nas"), call=call, phase="ready", node_name="nas")
    env.node("nas", provider_id=claim_provider_id(claim))
    node = NodeRef("nas", claim_provider_id(claim))
    assert error_code(env.scaler.delete, "lab", [node]) is ErrorCode.FAILED_PRECONDITION
    assert env.requested_slots() == ["nas"]
