"""Tests of the autoscaler's gRPC calls and of how it handles responses and errors."""

import threading

import grpc
import pytest
from memory_store import Fault

from homelab_api.externalgrpc import externalgrpc_pb2 as pb
from homelab_api.v2alpha1 import Group, NodeClaim
from homelab_autoscaler.runtime.errors import TransportError
from homelab_simulation.autoscaler.options import Generation

ALL_CALLS = {
    "Refresh": pb.RefreshRequest(),
    "NodeGroups": pb.NodeGroupsRequest(),
    "NodeGroupForNode": pb.NodeGroupForNodeRequest(node=pb.ExternalGrpcNode(name="x")),
    "NodeGroupTargetSize": pb.NodeGroupTargetSizeRequest(id="lab"),
    "NodeGroupNodes": pb.NodeGroupNodesRequest(id="lab"),
    "NodeGroupTemplateNodeInfo": pb.NodeGroupTemplateNodeInfoRequest(id="lab"),
    "NodeGroupIncreaseSize": pb.NodeGroupIncreaseSizeRequest(id="lab", delta=1),
    "NodeGroupDecreaseTargetSize": pb.NodeGroupDecreaseTargetSizeRequest(id="lab", delta=-1),
    "NodeGroupDeleteNodes": pb.NodeGroupDeleteNodesRequest(id="lab"),
    "GPULabel": pb.GPULabelRequest(),
    "GetAvailableGPUTypes": pb.GetAvailableGPUTypesRequest(),
    "Cleanup": pb.CleanupRequest(),
}


@pytest.mark.exhaustive
@pytest.mark.parametrize("method", sorted(set(ALL_CALLS) - {"Refresh"}))
def test_every_call_works_before_the_first_refresh(env, method):
    env.group(slots=2)
    if method == "NodeGroupDecreaseTargetSize":
        env.cloud.increase("lab", 1)
    getattr(env.cloud._stub, method)(ALL_CALLS[method], timeout=5)


@pytest.mark.parametrize("method", ["PricingNodePrice", "PricingPodPrice", "NodeGroupGetOptions"])
def test_optional_calls_are_unimplemented_unless_configured(env, method):
    env.group(slots=1)
    requests = {
        "PricingNodePrice": pb.PricingNodePriceRequest(
            node=pb.ExternalGrpcNode(name="t", labels={"infra.homecluster.dev/group": "lab"})
        ),
        "PricingPodPrice": pb.PricingPodPriceRequest(),
        "NodeGroupGetOptions": pb.NodeGroupAutoscalingOptionsRequest(id="lab"),
    }
    request = requests[method]
    if method != "NodeGroupGetOptions":
        request.startTimestamp.FromSeconds(0)
        request.endTimestamp.FromSeconds(3600)
    with pytest.raises(grpc.RpcError) as caught:
        getattr(env.cloud._stub, method)(request, timeout=5)
    assert caught.value.code() is grpc.StatusCode.UNIMPLEMENTED


def test_store_error_fails_refresh_and_ends_the_loop(env):
    env.group(slots=1)
    env.pod()
    env.tick()
    env.store.faults.append(Fault(TransportError("refused"), verb="list", kind=Group, times=2))
    calls_before = len(env.calls())
    env.tick(loops=2)
    later = env.calls()[calls_before:]
    assert [call.code for call in later if call.method == "Refresh"] == ["UNAVAILABLE", "UNAVAILABLE"]
    assert not [call for call in later if call.method in {"NodeGroupIncreaseSize", "NodeGroupNodes"}]
    assert all(call.code == "OK" for call in later if call.method == "NodeGroups")
    env.until(env.requested_slots)


def test_unmanaged_node_lookup_succeeds_on_every_loop(env):
    env.group(slots=1)
    env.node("control-plane", provider_id="k3s://control-plane")
    env.tick(loops=3)
    lookups = [call for call in env.calls("NodeGroupForNode") if call.subject == "control-plane"]
    assert len(lookups) > 3
    assert {call.code for call in lookups} == {"OK"}
    assert env.journal("NodeSkipped") == []


def test_cleanup_keeps_machines_on(env):
    env.group(slots=1)
    env.pod()
    env.until(env.running)
    env.cloud.cleanup()
    assert env.requested_slots() == ["lab-0"]


def test_price_expander_picks_cheaper_group(env):
    env.group("dear")
    env.slot("d", "dear", pricing={"hourlyRate": "0.9", "podRate": "0.1"})
    env.group("cheap")
    env.slot("c", "cheap", pricing={"hourlyRate": "0.1", "podRate": "0.1"})
    env.restart_autoscaler(expander="price")
    env.pod()
    env.until(env.requested_slots)
    assert env.requested_slots() == ["c"]


@pytest.mark.parametrize("generation", [Generation.V1_33, Generation.V1_36])
def test_pricing_accepts_both_period_formats(env, generation):
    env.group()
    env.slot("a", pricing={"hourlyRate": "0.5", "podRate": "0.25"})
    env.restart_autoscaler(generation=generation)
    template = env.cloud.template("lab")
    assert env.cloud.node_price(template, 1_700_000_000, 7200) == pytest.approx(1.0)
    assert env.cloud.pod_price(1_700_000_000, 7200) == pytest.approx(0.5)


def test_rejected_increase_backs_off_group_and_reports_cause(env):
    env.group(slots=1, maxSize=1)
    slot = env.slot("lab-1")
    env.pod()
    # A manual claim is created between NodeGroups and IncreaseSize.
    env.store.faults.append(
        Fault(
            verb="list",
            kind=NodeClaim,
            before=lambda: env.store.put(
                NodeClaim.from_json(
                    {
                        "metadata": {"name": "by-hand", "namespace": "pool"},
                        "spec": {"slotRef": {"name": slot.name}, "request": {"call": "Manual", "group": "lab"}},
                    }
                )
            ),
        )
    )
    env.tick()
    (failed,) = env.journal("FailedToScaleUp")
    assert "lab" in failed.text
    assert "maxSize is 1" in failed.text
    assert env.autoscaler.state.is_backed_off("lab", env.clock.monotonic())


def test_timed_out_increase_leaves_no_claim(env):
    env.group(slots=2)
    never = threading.Event()
    env.store.faults.append(Fault(verb="create", kind=NodeClaim, before=lambda: never.wait(0.5)))
    with pytest.raises(grpc.RpcError) as caught:
        env.cloud._stub.NodeGroupIncreaseSize(pb.NodeGroupIncreaseSizeRequest(id="lab", delta=1), timeout=0.2)
    assert caught.value.code() is grpc.StatusCode.DEADLINE_EXCEEDED
    env.cloud.increase("lab", 2)  # This waits for the scaling lock, so the timed-out call has finished.
    assert env.cloud.target_size("lab") == 2
    assert len(env.claims()) == 2
