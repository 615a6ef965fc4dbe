"""Measures each method of the gRPC provider for Cluster Autoscaler, in the operator's process."""

from functools import partial
from typing import TYPE_CHECKING

import grpc
from bench_fleet import timed

from homelab_api import names
from homelab_api.externalgrpc import externalgrpc_pb2 as pb
from interfaces.home import POOL, SCALED_NODE
from interfaces.manager import pid_of, until_settled
from interfaces.measure import check_coverage, request_cost

if TYPE_CHECKING:
    from observed.cluster import ObservedCluster

    from interfaces.measure import Results

_NODE = {"name": SCALED_NODE, "labels": {names.LABEL_GROUP: POOL, names.LABEL_NODE: SCALED_NODE}}
_PERIOD = {"startTimestamp": {"seconds": 0}, "endTimestamp": {"seconds": 3600}}
_READS = {
    "Refresh": pb.RefreshRequest(),
    "NodeGroups": pb.NodeGroupsRequest(),
    "NodeGroupForNode": pb.NodeGroupForNodeRequest(node=_NODE),
    "NodeGroupTargetSize": pb.NodeGroupTargetSizeRequest(id=POOL),
    "NodeGroupNodes": pb.NodeGroupNodesRequest(id=POOL),
    "NodeGroupTemplateNodeInfo": pb.NodeGroupTemplateNodeInfoRequest(id=POOL),
    "NodeGroupGetOptions": pb.NodeGroupAutoscalingOptionsRequest(id=POOL, defaults={}),
    "PricingNodePrice": pb.PricingNodePriceRequest(node=_NODE, **_PERIOD),
    "PricingPodPrice": pb.PricingPodPriceRequest(**_PERIOD),
    "GPULabel": pb.GPULabelRequest(),
    "GetAvailableGPUTypes": pb.GetAvailableGPUTypesRequest(),
    "Cleanup": pb.CleanupRequest(),
}
_WRITES = {
    "NodeGroupIncreaseSize": pb.NodeGroupIncreaseSizeRequest(id=POOL, delta=1),
    "NodeGroupDecreaseTargetSize": pb.NodeGroupDecreaseTargetSizeRequest(id=POOL, delta=-1),
    "NodeGroupDeleteNodes": pb.NodeGroupDeleteNodesRequest(id=POOL, nodes=[_NODE]),
}
"""Each is sent once, because the machine stays busy. The figure includes reconciles that run before the response."""


def check() -> None:
    methods = pb.DESCRIPTOR.services_by_name["CloudProvider"].methods_by_name
    check_coverage("provider methods", methods, [*_READS, *_WRITES])


def measure(cluster: ObservedCluster, results: Results) -> None:
    entries = map(cluster.client_certificate().decode_entry, ("ca.crt", "tls.key", "tls.crt"))
    with grpc.secure_channel(f"127.0.0.1:{cluster.ports['grpc']}", grpc.ssl_channel_credentials(*entries)) as channel:

        def call(method: str, request: object):
            return request_cost(pid_of(cluster), partial(timed, channel, method, request))

        for method, request in _READS.items():
            results.measure(f"provider: {method}", partial(call, method, request), is_busy=True)
        for method, request in _WRITES.items():  # They always run, so that a selection does not change the home.
            until_settled(cluster)
            cost = call(method, request)
            if results.wants(f"provider: {method}"):
                results[f"provider: {method}"] = cost
