"""The CloudProvider gRPC service: converts between protobuf messages and the provider's own types.

A *view* (`GroupView`) is everything that the provider reports about one group. Some protobuf fields exist twice: a
*legacy* field for older Cluster Autoscaler releases, and a current one.
"""

import time
from contextlib import contextmanager
from functools import partial
from typing import TYPE_CHECKING, Final, cast

import grpc
import structlog
from google.protobuf.any_pb2 import Any as AnyMessage

from homelab_api import names
from homelab_api.externalgrpc import externalgrpc_pb2 as pb
from homelab_api.v2alpha1 import Group
from homelab_autoscaler.provider.errors import (
    INSTANCE_KEPT,
    SCALE_DOWN_REJECTED,
    SCALE_UP_REJECTED,
    CallError,
    ErrorCode,
)
from homelab_autoscaler.provider.options import autoscaling_options, has_autoscaling_options
from homelab_autoscaler.provider.pricing import node_price, pod_price
from homelab_autoscaler.provider.scale import to_call_error
from homelab_autoscaler.provider.state.pool import NodeRef
from homelab_autoscaler.provider.template import gpu_label, gpu_resources, gpu_types, template_node
from homelab_autoscaler.runtime.client.discovery import server_version
from homelab_autoscaler.runtime.deadline import time_limit
from homelab_autoscaler.runtime.errors import ApiError
from homelab_autoscaler.runtime.isolation import SkipOnError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from google.protobuf.message import Message

    from homelab_api.externalgrpc import corenode_pb2
    from homelab_autoscaler.provider.metrics import ProviderMetrics
    from homelab_autoscaler.provider.scale import Scaler
    from homelab_autoscaler.provider.state.pool import PoolState
    from homelab_autoscaler.provider.state.view import GroupView, Instance
    from homelab_autoscaler.runtime.client import Client
    from homelab_autoscaler.runtime.clock import Clock
    from homelab_autoscaler.runtime.recorder import EventRecorder

log = structlog.get_logger(__name__)

SERVICE_NAME: Final[str] = pb.DESCRIPTOR.services_by_name["CloudProvider"].full_name
ERROR_CLASS_OTHER: Final = 99
"""Cluster Autoscaler's `OtherErrorClass`, for instance errors other than a lack of capacity."""
MAX_DELETED_NODES: Final = 5000
"""The most nodes that Kubernetes supports in a cluster."""
_DEADLINE_SHARE: Final = 0.8
"""The share of the client's deadline that a scale-up may use. The rest is left for a rollback and the response."""
_SECONDS_PER_HOUR: Final = 3600.0


class CloudProviderService:
    """Implements the RPCs of Cluster Autoscaler's external gRPC cloud provider.

    Reads are answered from the cache and keep working when the API server is unreachable. `Refresh` fails in that case,
    which makes the autoscaler skip its loop safely. The three scaling calls use the API server directly.

    Args:
        client: The API client. Only `Refresh` and, to read the version of Kubernetes, the GPU calls use it.
        state: Answers reads.
        scaler: Performs writes.
        metrics: Records every call.
        recorder: Publishes rejected scaling calls as events on Groups. None disables the events.
        clock: Enforces timeouts.
        call_timeout: Seconds allowed for a call that uses the API server. The autoscaler waits 5 seconds.
        on_refresh: Called on each `Refresh`, with which the autoscaler starts every loop.
    """

    def __init__(
        self,
        client: Client,
        state: PoolState,
        scaler: Scaler,
        metrics: ProviderMetrics,
        recorder: EventRecorder | None,
        *,
        clock: Clock,
        call_timeout: float = 4.0,
        on_refresh: Callable[[], None] = lambda: None,
    ) -> None:
        self._client = client
        self._state = state
        self._scaler = scaler
        self._metrics = metrics
        self._recorder = recorder
        self._clock = clock
        self._call_timeout = call_timeout
        self._on_refresh = on_refresh

    def Refresh(self, _request: pb.RefreshRequest, context: grpc.ServicerContext) -> pb.RefreshResponse:
        """Check that the API server is reachable."""

        def respond() -> pb.RefreshResponse:
            self._on_refresh()
            try:
                with time_limit(self._clock, self._call_timeout):
                    # Only success matters. The selector matches one group at most, so the response stays small.
                    self._client.list(Group, self._state.namespace, field_selector="metadata.name=reachability-check")
            except ApiError as error:
                raise to_call_error("cannot reach the API server", error) from error
            return pb.RefreshResponse()

        return self._handle_call("Refresh", context, respond)

    def NodeGroups(self, _request: pb.NodeGroupsRequest, context: grpc.ServicerContext) -> pb.NodeGroupsResponse:
        """Return all groups with their current size limits."""
        return self._handle_call(
            "NodeGroups",
            context,
            lambda: pb.NodeGroupsResponse(nodeGroups=[_to_group_message(view) for view in self._state.views()]),
        )

    def NodeGroupForNode(
        self, request: pb.NodeGroupForNodeRequest, context: grpc.ServicerContext
    ) -> pb.NodeGroupForNodeResponse:
        """Return the group of a node or instance, or an empty group if the autoscaler must not manage the node."""

        def respond() -> pb.NodeGroupForNodeResponse:
            view = self._state.group_of(_to_node_ref(request.node))
            message = pb.NodeGroup() if view is None else _to_group_message(view)
            return pb.NodeGroupForNodeResponse(nodeGroup=message)

        return self._handle_call("NodeGroupForNode", context, respond)

    def NodeGroupTargetSize(
        self, request: pb.NodeGroupTargetSizeRequest, context: grpc.ServicerContext
    ) -> pb.NodeGroupTargetSizeResponse:
        """Return the number of requested machines."""
        return self._handle_call(
            "NodeGroupTargetSize",
            context,
            lambda: pb.NodeGroupTargetSizeResponse(targetSize=self._state.view(request.id).target),
        )

    def NodeGroupNodes(
        self, request: pb.NodeGroupNodesRequest, context: grpc.ServicerContext
    ) -> pb.NodeGroupNodesResponse:
        """Return the group's instances, including failed boots."""
        return self._handle_call(
            "NodeGroupNodes",
            context,
            lambda: pb.NodeGroupNodesResponse(
                instances=[_to_instance_message(instance) for instance in self._state.view(request.id).instances]
            ),
        )

    def NodeGroupTemplateNodeInfo(
        self, request: pb.NodeGroupTemplateNodeInfoRequest, context: grpc.ServicerContext
    ) -> pb.NodeGroupTemplateNodeInfoResponse:
        """Return the group's template node, in both the legacy and the current field."""

        def respond() -> pb.NodeGroupTemplateNodeInfoResponse:
            node_bytes = _template(self._state.view(request.id)).SerializeToString(deterministic=True)
            return pb.NodeGroupTemplateNodeInfoResponse(nodeInfo=node_bytes, nodeBytes=node_bytes)

        return self._handle_call("NodeGroupTemplateNodeInfo", context, respond)

    def NodeGroupGetOptions(
        self, request: pb.NodeGroupAutoscalingOptionsRequest, context: grpc.ServicerContext
    ) -> pb.NodeGroupAutoscalingOptionsResponse:
        """Return the group's autoscaling options, or UNIMPLEMENTED if it sets none."""

        def respond() -> pb.NodeGroupAutoscalingOptionsResponse:
            group = self._state.group(request.id)
            if not has_autoscaling_options(group.spec):
                raise CallError(ErrorCode.UNIMPLEMENTED, f'group "{request.id}" sets no scaling options')
            defaults = request.defaults if request.HasField("defaults") else None
            return pb.NodeGroupAutoscalingOptionsResponse(
                nodeGroupAutoscalingOptions=autoscaling_options(group, defaults)
            )

        return self._handle_call("NodeGroupGetOptions", context, respond)

    def NodeGroupIncreaseSize(
        self, request: pb.NodeGroupIncreaseSizeRequest, context: grpc.ServicerContext
    ) -> pb.NodeGroupIncreaseSizeResponse:
        """Claim `delta` more machines, either all of them or none."""

        def respond() -> pb.NodeGroupIncreaseSizeResponse:
            # If the client set no deadline, `time_remaining` is a very large number and `_call_timeout` applies.
            timeout = min(self._call_timeout, context.time_remaining() * _DEADLINE_SHARE)
            with self._warn_on_error(request.id, SCALE_UP_REJECTED):
                self._scaler.increase(request.id, request.delta, is_active=context.is_active, timeout=timeout)
            return pb.NodeGroupIncreaseSizeResponse()

        return self._handle_call("NodeGroupIncreaseSize", context, respond)

    def NodeGroupDeleteNodes(
        self, request: pb.NodeGroupDeleteNodesRequest, context: grpc.ServicerContext
    ) -> pb.NodeGroupDeleteNodesResponse:
        """Delete the claims of the given nodes. Publish a warning for each machine that is unexpectedly kept."""

        def respond() -> pb.NodeGroupDeleteNodesResponse:
            if len(request.nodes) > MAX_DELETED_NODES:
                raise CallError(ErrorCode.INVALID_ARGUMENT, f"a call can delete at most {MAX_DELETED_NODES} nodes")
            call_time_limit = time_limit(self._clock, self._call_timeout)
            with self._warn_on_error(request.id, SCALE_DOWN_REJECTED), call_time_limit:
                warn_kept = partial(self.warn, request.id, INSTANCE_KEPT)
                self._scaler.delete(request.id, [_to_node_ref(node) for node in request.nodes], warn=warn_kept)
            return pb.NodeGroupDeleteNodesResponse()

        return self._handle_call("NodeGroupDeleteNodes", context, respond)

    def NodeGroupDecreaseTargetSize(
        self, request: pb.NodeGroupDecreaseTargetSizeRequest, context: grpc.ServicerContext
    ) -> pb.NodeGroupDecreaseTargetSizeResponse:
        """Cancel claims that have no node yet."""

        def respond() -> pb.NodeGroupDecreaseTargetSizeResponse:
            call_time_limit = time_limit(self._clock, self._call_timeout)
            with self._warn_on_error(request.id, SCALE_DOWN_REJECTED), call_time_limit:
                self._scaler.decrease(request.id, request.delta)
            return pb.NodeGroupDecreaseTargetSizeResponse()

        return self._handle_call("NodeGroupDecreaseTargetSize", context, respond)

    def PricingNodePrice(
        self, request: pb.PricingNodePriceRequest, context: grpc.ServicerContext
    ) -> pb.PricingNodePriceResponse:
        """Return the price of a node for the requested period."""

        def respond() -> pb.PricingNodePriceResponse:
            node = request.node
            price = node_price(self._state.views(), node.name, node.labels, _period_in_hours(request))
            return pb.PricingNodePriceResponse(price=price)

        return self._handle_call("PricingNodePrice", context, respond)

    def PricingPodPrice(
        self, request: pb.PricingPodPriceRequest, context: grpc.ServicerContext
    ) -> pb.PricingPodPriceResponse:
        """Return the price of a pod for the requested period."""
        return self._handle_call(
            "PricingPodPrice",
            context,
            lambda: pb.PricingPodPriceResponse(price=pod_price(self._state.views(), _period_in_hours(request))),
        )

    def GPULabel(self, _request: pb.GPULabelRequest, context: grpc.ServicerContext) -> pb.GPULabelResponse:
        """Return the label that identifies GPU nodes in the groups' templates."""
        return self._handle_call(
            "GPULabel", context, lambda: pb.GPULabelResponse(label=gpu_label(*self._templates_and_gpus()))
        )

    def GetAvailableGPUTypes(
        self, _request: pb.GetAvailableGPUTypesRequest, context: grpc.ServicerContext
    ) -> pb.GetAvailableGPUTypesResponse:
        """Return the GPU types as map keys. The values are unused."""

        def respond() -> pb.GetAvailableGPUTypesResponse:
            return pb.GetAvailableGPUTypesResponse(
                gpuTypes={name: AnyMessage() for name in gpu_types(*self._templates_and_gpus())}
            )

        return self._handle_call("GetAvailableGPUTypes", context, respond)

    def Cleanup(self, _request: pb.CleanupRequest, context: grpc.ServicerContext) -> pb.CleanupResponse:
        """Do nothing. The autoscaler calls this whenever it stops, which must not affect any machine."""
        return self._handle_call("Cleanup", context, pb.CleanupResponse)

    def warn(self, group_id: str, reason: str, text: str) -> None:
        """Publish a warning event on the group, if it exists, so that users can see why it does not scale."""
        try:
            group = self._state.group(group_id)
        except CallError:
            return
        if self._recorder is not None:
            self._recorder.event(group, "Warning", reason, text)

    @contextmanager
    def _warn_on_error(self, group_id: str, reason: str) -> Iterator[None]:
        """Publish a `CallError` from the enclosed code as a warning event on the group, and raise it again."""
        try:
            yield
        except CallError as error:
            self.warn(group_id, reason, error.message)
            raise

    def _templates_and_gpus(self) -> tuple[list[corenode_pb2.Node], Sequence[str]]:
        nodes = []
        for view in self._state.views():
            with SkipOnError(view.group, "the GPU types"):
                nodes.append(_template(view))
        try:
            with time_limit(self._clock, self._call_timeout):
                return nodes, gpu_resources(nodes, partial(server_version, self._client, self._clock))
        except ApiError as error:  # The autoscaler asks again after an error, but keeps a response until it restarts.
            raise to_call_error("cannot read the version of Kubernetes", error) from error

    def _handle_call[M: Message](self, method: str, context: grpc.ServicerContext, respond: Callable[[], M]) -> M:
        """Run `respond`, record metrics and convert errors to gRPC status codes."""
        started = time.perf_counter()
        code = "OK"
        try:
            return respond()
        except Exception as error:  # noqa: BLE001 - grpcio would send the exception text to the client
            # Keep no reference to the exception. Its traceback would keep the request in memory.
            code, message = _log_failure(method, error)
        finally:
            self._metrics.observe_call(method, code, time.perf_counter() - started)
        return context.abort(grpc.StatusCode[code], message)


def _log_failure(method: str, error: Exception) -> tuple[str, str]:
    """Log a failed call and return the name of the status code and the message for the client."""
    if isinstance(error, CallError):
        # UNIMPLEMENTED is the normal answer to an optional call that is not configured.
        log_at_level = log.debug if error.code is ErrorCode.UNIMPLEMENTED else log.warning
        log_at_level("call rejected", method=method, code=error.code.name, error=error.message)
        return error.code.name, error.message
    if isinstance(error, ApiError):
        failure = to_call_error(method, error)
        log.warning("call failed", method=method, code=failure.code.name, error=failure.message)
        return failure.code.name, failure.message
    log.error("call failed with an unexpected error", method=method, exc_info=error)
    return ErrorCode.INTERNAL.name, f"{method}: internal error. See the operator's log for details"


def _template(view: GroupView) -> corenode_pb2.Node:
    nodes = [view.objects.nodes.get(slot.spec.kubernetes_node_name) for slot in view.slots]
    return template_node(view.group, view.slots, [node for node in nodes if node is not None])


def _to_group_message(view: GroupView) -> pb.NodeGroup:
    return pb.NodeGroup(id=view.id, minSize=view.min_size, maxSize=view.max_size, debug=view.describe())


def _to_node_ref(node: pb.ExternalGrpcNode) -> NodeRef:
    key = names.ANNOTATION_FAKE_NODE_REASON  # No other annotation is needed, and there can be very many.
    annotations = {key: node.annotations[key]} if key in node.annotations else {}
    # Every Node has some labels, so an empty map means that the client omitted them.
    lacks_slot_label = bool(node.labels) and names.LABEL_NODE not in node.labels
    return NodeRef(node.name, node.providerID, annotations, lacks_slot_label)


def _to_instance_message(instance: Instance) -> pb.Instance:
    status = pb.InstanceStatus(instanceState=cast("pb.InstanceStatus.InstanceState", int(instance.state)))
    if instance.error is not None:
        code, text = instance.error
        status.errorInfo.CopyFrom(
            pb.InstanceErrorInfo(errorCode=code, errorMessage=text, instanceErrorClass=ERROR_CLASS_OTHER)
        )
    return pb.Instance(id=instance.id, status=status)


def _period_in_hours(request: pb.PricingNodePriceRequest | pb.PricingPodPriceRequest) -> float:
    """Return the period of a price request in hours, from the current or the legacy fields.

    Raises:
        CallError: The period is missing or negative.
    """
    start = _timestamp_seconds(request, "startTimestamp", legacy_field="startTime")
    end = _timestamp_seconds(request, "endTimestamp", legacy_field="endTime")
    if end < start:
        raise CallError(ErrorCode.INVALID_ARGUMENT, "the request's end time is before its start time")
    return (end - start) / _SECONDS_PER_HOUR


def _timestamp_seconds(request: Message, field: str, *, legacy_field: str) -> float:
    for name in (field, legacy_field):
        if request.HasField(name):
            timestamp = getattr(request, name)
            return float(timestamp.seconds + timestamp.nanos / 1e9)
    raise CallError(ErrorCode.INVALID_ARGUMENT, f"the request has no {field}")
