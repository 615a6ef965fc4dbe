"""The autoscaler's gRPC client for the cloud provider, with the real client's timeouts and caches.

A response that would crash the real Cluster Autoscaler raises `CrashError`. See docs/design/provider.md.

The protocol has two sets of fields for templates, durations and timestamps. The "old" fields use Kubernetes types, and
the "new" fields use plain protobuf types. `options.generation`, the simulated release, decides which sets are used.
"""

from dataclasses import dataclass
from datetime import timedelta
from typing import TYPE_CHECKING, Any, Final

import grpc

from homelab_api.externalgrpc import corenode_pb2 as node_pb
from homelab_api.externalgrpc import externalgrpc_pb2 as pb
from homelab_api.externalgrpc import externalgrpc_pb2_grpc as pb_grpc
from kube_sandbox.apimachinery import objects

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from google.protobuf.message import Message

    from homelab_api.meta import JsonObject
    from homelab_simulation.autoscaler.options import AutoscalerOptions

FAKE_NODE_REASON: Final = "k8s.io/cluster-autoscaler/fake-node-reason"
_NANOSECONDS_PER_SECOND: Final = 1e9


class CrashError(Exception):
    """The real Cluster Autoscaler would have crashed at this point."""


class CallError(Exception):
    """A provider call failed.

    Attributes:
        method: The name of the RPC.
        code: The gRPC status code.
        text: The provider's error message.
    """

    def __init__(self, method: str, code: grpc.StatusCode, text: str) -> None:
        super().__init__(f"{method}: {code.name}: {text}")
        self.method = method
        self.code = code
        self.text = text

    @property
    def unimplemented(self) -> bool:
        """Whether the code is UNIMPLEMENTED. The real client checks this only for pricing, templates and options."""
        return self.code is grpc.StatusCode.UNIMPLEMENTED


@dataclass(frozen=True, slots=True)
class NodeGroup:
    """A node group, as returned by NodeGroups or NodeGroupForNode."""

    id: str
    min_size: int
    max_size: int


@dataclass(frozen=True, slots=True)
class InstanceInfo:
    """An instance returned by NodeGroupNodes, as the real client interprets it.

    Attributes:
        id: Must equal a node's `spec.providerID` exactly to match that node.
        deleting: The instance is being deleted and is not expected to register.
        error: The code and message of a creation error. Set only in the creating state.
        running_with_error: The instance is running but reports an error. It counts as neither unregistered nor failed.
    """

    id: str
    deleting: bool = False
    error: tuple[str, str] | None = None
    running_with_error: bool = False

    @property
    def expects_node(self) -> bool:
        """Whether the autoscaler expects a node to register for this instance."""
        return not (self.deleting or self.error or self.running_with_error)


@dataclass(frozen=True, slots=True)
class GroupOptions:
    """The autoscaling options of one group. Times are in seconds.

    Attributes:
        startup_time: How long an unready node still counts as starting. From Cluster Autoscaler 1.35 on, this is 0
            whenever the provider returns options, because the protocol has no field for it.
        zero_or_max: The group scales only as a whole, to zero or to its maximum size.

    The other fields override the matching flags in `AutoscalerOptions` and `AutoscalerDurations`.
    """

    utilization_threshold: float
    gpu_utilization_threshold: float
    unneeded_time: float
    unready_time: float
    provision_time: float
    startup_time: float
    zero_or_max: bool
    ignore_daemon_sets: bool


@dataclass(frozen=True, slots=True)
class CallRecord:
    """A record of one RPC: the method, the group or node that it concerned, and the status code."""

    method: str
    subject: str
    code: str


class ProviderClient:
    """Calls the provider and caches responses as the real client does.

    Args:
        channel: The gRPC channel to the provider.
        options: Provides the simulated release, the call timeout and the default group options.

    Attributes:
        calls: All RPCs so far, oldest first.
    """

    def __init__(self, channel: grpc.Channel, options: AutoscalerOptions) -> None:
        self._stub = pb_grpc.CloudProviderStub(channel)  # type: ignore[no-untyped-call]  # generated
        self._options = options
        self.calls: list[CallRecord] = []
        self._groups: list[NodeGroup] | None = None
        self._group_by_node: dict[str, NodeGroup] = {}
        self._templates: dict[str, JsonObject | None] = {}
        self._gpu_label: str | None = None
        self._gpu_types: list[str] | None = None

    def refresh(self) -> None:
        """Clear the caches and call Refresh. The caches stay empty if the call fails."""
        self._groups = None
        self._group_by_node.clear()
        self._templates.clear()
        self._call("Refresh", pb.RefreshRequest())

    def groups(self) -> list[NodeGroup]:
        """Return the node groups. A successful response is cached until the next refresh."""
        if self._groups is None:
            response = self._call("NodeGroups", pb.NodeGroupsRequest())
            self._groups = [NodeGroup(group.id, group.minSize, group.maxSize) for group in response.nodeGroups]
        return self._groups

    def group_of(self, node: JsonObject) -> NodeGroup | None:
        """Return a node's group, or None. Only a found group is cached, until the next refresh."""
        key = f"{objects.name(node)}/{provider_id(node)}"
        if key not in self._group_by_node:
            request = pb.NodeGroupForNodeRequest(node=_node_message(node))
            group = self._call("NodeGroupForNode", request, objects.name(node)).nodeGroup
            if not group.id:
                return None
            self._group_by_node[key] = NodeGroup(group.id, group.minSize, group.maxSize)
        return self._group_by_node[key]

    def target_size(self, group: str) -> int:
        """Return a group's target size. It is never cached."""
        return int(self._call("NodeGroupTargetSize", pb.NodeGroupTargetSizeRequest(id=group), group).targetSize)

    def instances(self, group: str) -> list[InstanceInfo]:
        """Return a group's instances. This client never caches them."""
        response = self._call("NodeGroupNodes", pb.NodeGroupNodesRequest(id=group), group)
        return [_decode_instance(instance) for instance in response.instances]

    def template(self, group: str) -> JsonObject | None:
        """Return a group's template node as JSON, or None if the provider does not implement templates.

        The result is cached until the next refresh.

        Raises:
            CrashError: The response contains no node.
            CallError: The call failed for any other reason.
        """
        if group in self._templates:
            return self._templates[group]
        try:
            response = self._call("NodeGroupTemplateNodeInfo", pb.NodeGroupTemplateNodeInfoRequest(id=group), group)
        except CallError as error:
            if not error.unimplemented:
                raise
            self._templates[group] = None
            return None
        encoded = response.nodeBytes if self._options.generation.uses_new_fields else response.nodeInfo
        if not encoded:
            raise CrashError(f"group {group}: the template has no node")
        self._templates[group] = decode_template(group, encoded)
        return self._templates[group]

    def group_options(self, group: str) -> GroupOptions:
        """Return a group's options, or the flag defaults if the provider returns none. They are never cached."""
        flags = self._options
        times = flags.times
        defaults = GroupOptions(
            utilization_threshold=flags.utilization_threshold,
            gpu_utilization_threshold=flags.gpu_utilization_threshold,
            unneeded_time=times.scale_down_unneeded_time,
            unready_time=times.scale_down_unready_time,
            provision_time=times.max_node_provision_time,
            startup_time=times.max_node_startup_time,
            zero_or_max=flags.zero_or_max,
            ignore_daemon_sets=flags.ignore_daemon_sets,
        )
        request = pb.NodeGroupAutoscalingOptionsRequest(id=group, defaults=self._encode_options(defaults))
        try:
            response = self._call("NodeGroupGetOptions", request, group)
        except CallError as error:
            if error.unimplemented:
                return defaults
            raise
        if not response.HasField("nodeGroupAutoscalingOptions"):
            return defaults
        return self._decode_options(group, response.nodeGroupAutoscalingOptions)

    def increase(self, group: str, delta: int) -> None:
        """Call NodeGroupIncreaseSize."""
        self._call("NodeGroupIncreaseSize", pb.NodeGroupIncreaseSizeRequest(id=group, delta=delta), group)

    def decrease(self, group: str, delta: int) -> None:
        """Call NodeGroupDecreaseTargetSize. `delta` must be negative."""
        self._call("NodeGroupDecreaseTargetSize", pb.NodeGroupDecreaseTargetSizeRequest(id=group, delta=delta), group)

    def delete(self, group: str, nodes: Sequence[JsonObject]) -> None:
        """Call NodeGroupDeleteNodes."""
        request = pb.NodeGroupDeleteNodesRequest(id=group, nodes=[_node_message(node) for node in nodes])
        self._call("NodeGroupDeleteNodes", request, f"{group}: {','.join(objects.name(node) for node in nodes)}")

    def gpu_label(self) -> str:
        """Return the GPU label, or an empty string on error. A successful response is cached forever."""
        if self._gpu_label is None:
            try:
                self._gpu_label = str(self._call("GPULabel", pb.GPULabelRequest()).label)
            except CallError:
                return ""
        return self._gpu_label

    def gpu_types(self) -> list[str]:
        """Return the GPU types, or an empty list on error. A successful response is cached forever."""
        if self._gpu_types is None:
            try:
                response = self._call("GetAvailableGPUTypes", pb.GetAvailableGPUTypesRequest())
            except CallError:
                return []
            self._gpu_types = sorted(response.gpuTypes)
        return self._gpu_types

    def node_price(self, node: JsonObject, start: float, seconds: float) -> float:
        """Return the price of a node for a period that begins at the Unix time `start`."""
        request = pb.PricingNodePriceRequest(node=_node_message(node))
        self._set_period(request, start, seconds)
        return float(self._call("PricingNodePrice", request, objects.name(node)).price)

    def pod_price(self, start: float, seconds: float) -> float:
        """Return the price of a pod for a period that begins at the Unix time `start`."""
        request = pb.PricingPodPriceRequest()
        self._set_period(request, start, seconds)
        return float(self._call("PricingPodPrice", request).price)

    def cleanup(self) -> None:
        """Call Cleanup, as the autoscaler does on shutdown."""
        self._call("Cleanup", pb.CleanupRequest())

    def _call(self, method: str, request: Message, subject: str = "") -> Any:
        try:
            response = getattr(self._stub, method)(request, timeout=self._options.call_timeout)
        except grpc.RpcError as error:
            code = error.code()
            self.calls.append(CallRecord(method, subject, code.name))
            raise CallError(method, code, error.details() or "") from error
        self.calls.append(CallRecord(method, subject, "OK"))
        return response

    def _encode_options(self, options: GroupOptions) -> pb.NodeGroupAutoscalingOptions:
        message = pb.NodeGroupAutoscalingOptions(
            scaleDownUtilizationThreshold=options.utilization_threshold,
            scaleDownGpuUtilizationThreshold=options.gpu_utilization_threshold,
        )
        durations = (options.unneeded_time, options.unready_time, options.provision_time)
        if self._options.generation.uses_old_fields:
            old_fields = (message.scaleDownUnneededTime, message.scaleDownUnreadyTime, message.MaxNodeProvisionTime)
            for field, seconds in zip(old_fields, durations, strict=True):
                field.duration = int(seconds * _NANOSECONDS_PER_SECOND)
        if self._options.generation.uses_new_fields:
            new_fields = (
                message.scaleDownUnneededDuration,
                message.scaleDownUnreadyDuration,
                message.MaxNodeProvisionDuration,
            )
            for target, seconds in zip(new_fields, durations, strict=True):
                target.FromTimedelta(timedelta(seconds=seconds))
            message.zeroOrMaxNodeScaling = options.zero_or_max
            message.ignoreDaemonSetsUtilization = options.ignore_daemon_sets
        return message

    def _decode_options(self, group: str, message: pb.NodeGroupAutoscalingOptions) -> GroupOptions:
        """Decode the provider's options. A zero is used as it is and does not fall back to the flag default."""
        generation = self._options.generation
        startup = 0.0 if generation.has_startup_time_per_group else self._options.times.max_node_startup_time
        return GroupOptions(
            utilization_threshold=message.scaleDownUtilizationThreshold,
            gpu_utilization_threshold=message.scaleDownGpuUtilizationThreshold,
            unneeded_time=self._read_duration(group, message, "scaleDownUnneededDuration", "scaleDownUnneededTime"),
            unready_time=self._read_duration(group, message, "scaleDownUnreadyDuration", "scaleDownUnreadyTime"),
            provision_time=self._read_duration(group, message, "MaxNodeProvisionDuration", "MaxNodeProvisionTime"),
            startup_time=startup,
            zero_or_max=message.zeroOrMaxNodeScaling,
            ignore_daemon_sets=message.ignoreDaemonSetsUtilization,
        )

    def _read_duration(
        self, group: str, message: pb.NodeGroupAutoscalingOptions, new_field: Any, old_field: Any
    ) -> float:
        """Return a duration in seconds. `new_field` and `old_field` are the names of its two protobuf fields.

        Raises:
            CrashError: No field that the release reads is set, and the release cannot handle that.
        """
        generation = self._options.generation
        if generation.uses_new_fields and message.HasField(new_field):
            return float(getattr(message, new_field).ToTimedelta().total_seconds())
        if generation.uses_old_fields and message.HasField(old_field):
            return float(getattr(message, old_field).duration) / _NANOSECONDS_PER_SECOND
        if generation.crashes_without_durations:
            raise CrashError(f"group {group}: the options do not set {old_field}")
        return 0.0

    def _set_period(
        self, request: pb.PricingNodePriceRequest | pb.PricingPodPriceRequest, start: float, seconds: float
    ) -> None:
        if self._options.generation.uses_old_fields:
            request.startTime.seconds = int(start)
            request.endTime.seconds = int(start + seconds)
        if self._options.generation.uses_new_fields:
            request.startTimestamp.FromSeconds(int(start))
            request.endTimestamp.FromSeconds(int(start + seconds))


def provider_id(node: JsonObject) -> str:
    """Return a node's `spec.providerID`, or an empty string."""
    return str(objects.spec(node).get("providerID") or "")


def fake_node(instance_id: str, reason: str) -> JsonObject:
    """Build the placeholder node that the autoscaler sends to the provider for an instance without a Node.

    `reason` is "unregistered" or "create-error", and is sent as an annotation. An empty reason adds no annotation.
    """
    annotations = {FAKE_NODE_REASON: reason} if reason else {}
    return {"metadata": {"name": instance_id, "annotations": annotations}, "spec": {"providerID": instance_id}}


def decode_template(group: str, encoded: bytes) -> JsonObject:
    """Decode a protobuf template node into JSON.

    Raises:
        CallError: The bytes are not a plain Node message, for example because they start with the `k8s` prefix.
    """
    try:
        node = node_pb.Node.FromString(encoded)
    except Exception as error:
        # The code is OK because the RPC itself succeeded.
        raise CallError(
            "NodeGroupTemplateNodeInfo", grpc.StatusCode.OK, f"cannot decode the template: {error}"
        ) from error
    return {
        "metadata": {"name": f"template-node-for-{group}", "labels": dict(node.metadata.labels)},
        "spec": {
            "unschedulable": node.spec.unschedulable,
            "taints": [{"key": t.key, "value": t.value, "effect": t.effect} for t in node.spec.taints],
        },
        "status": {
            "capacity": _quantities(node.status.capacity.items()),
            "allocatable": _quantities(node.status.allocatable.items()),
            "conditions": [{"type": c.type, "status": c.status} for c in node.status.conditions],
        },
    }


def _quantities(entries: Iterable[tuple[str, node_pb.Quantity]]) -> dict[str, str]:
    return {name: quantity.string for name, quantity in entries}


def _node_message(node: JsonObject) -> pb.ExternalGrpcNode:
    return pb.ExternalGrpcNode(
        providerID=provider_id(node),
        name=objects.name(node),
        labels=objects.labels(node),
        annotations=objects.annotations(node),
    )


def _decode_instance(instance: pb.Instance) -> InstanceInfo:
    status = instance.status
    states = pb.InstanceStatus
    if status.instanceState == states.unspecified:
        return InstanceInfo(instance.id)  # Without a state, any error is ignored.
    code = status.errorInfo.errorCode
    if status.instanceState == states.instanceDeleting:
        return InstanceInfo(instance.id, deleting=True)
    if not code:
        return InstanceInfo(instance.id)
    if status.instanceState == states.instanceCreating:
        return InstanceInfo(instance.id, error=(code, status.errorInfo.errorMessage))
    return InstanceInfo(instance.id, running_with_error=True)
