"""The CloudProvider service: messages to calls, answers to messages, errors to status codes."""

from __future__ import annotations

import time
from functools import partial
from typing import TYPE_CHECKING, Any, Final, Protocol, TypeVar, cast

import grpc
import structlog
from google.protobuf.any_pb2 import Any as AnyMessage

from homelab_api.externalgrpc import externalgrpc_pb2 as pb
from homelab_api.v2alpha1 import Group
from homelab_autoscaler.provider.events import INSTANCE_KEPT, SCALE_DOWN_REFUSED, SCALE_UP_REFUSED
from homelab_autoscaler.provider.failure import CallError, Cause
from homelab_autoscaler.provider.gpu import gpu_label, gpu_types
from homelab_autoscaler.provider.options import options, overrides
from homelab_autoscaler.provider.pool import NodeRef
from homelab_autoscaler.provider.pricing import node_price, pod_price
from homelab_autoscaler.provider.scale import api_failure
from homelab_autoscaler.provider.template import template_node
from homelab_autoscaler.provider.tls import client_names
from homelab_autoscaler.runtime.deadline import time_limit
from homelab_autoscaler.runtime.errors import ApiError, NotFoundError

if TYPE_CHECKING:
    from collections.abc import Callable, Collection

    from google.protobuf.message import Message

    from homelab_autoscaler.provider.metrics import ProviderMetrics
    from homelab_autoscaler.provider.pool import Pool
    from homelab_autoscaler.provider.scale import Scaler
    from homelab_autoscaler.provider.tls import ConnectionTracker
    from homelab_autoscaler.provider.view import GroupView, Instance
    from homelab_autoscaler.runtime.client import Client
    from homelab_autoscaler.runtime.clock import Clock

M = TypeVar("M", bound="Message")
log = structlog.get_logger(__name__)

SERVICE_NAME: Final[str] = pb.DESCRIPTOR.services_by_name["CloudProvider"].full_name
ERROR_CLASS_OTHER: Final = 99
_SECONDS_PER_HOUR: Final = 3600.0


class Complain(Protocol):
    """Where refusals are told to people: an event on the group."""

    def __call__(self, group: Group, reason: str, text: str) -> None:
        """Publish a warning."""
        ...


class CloudProviderService:
    """All 15 calls.

    Reads are answered from memory. `Refresh` alone fails when the API server cannot be read, since the autoscaler ends
    its loop there and nothing worse happens; the three writing calls read and write, and say what hinders them.

    Args:
        client: for Refresh.
        pool: for reads.
        scaler: for writes.
        metrics: told of every call.
        complain: told of refused increases and deletions.
        clock: for time limits.
        connections: Records the peer of every call.
        allowed: names of clients that may call; empty: any that the authority vouches for.
        answer_within: seconds for a writing call; the autoscaler waits five.
        heard: told when a caller that may call begins a loop.
    """

    def __init__(
        self,
        client: Client,
        pool: Pool,
        scaler: Scaler,
        metrics: ProviderMetrics,
        complain: Complain,
        *,
        clock: Clock,
        connections: ConnectionTracker,
        allowed: Collection[str] = (),
        answer_within: float = 4.0,
        heard: Callable[[], None] = lambda: None,
    ) -> None:
        self._client = client
        self._pool = pool
        self._scaler = scaler
        self._metrics = metrics
        self._complain = complain
        self._clock = clock
        self._connections = connections
        self._allowed = frozenset(allowed)
        self._answer_within = answer_within
        self._heard = heard
        self._templates: dict[str, tuple[GroupView, bytes]] = {}
        self._messages: dict[str, tuple[GroupView, pb.NodeGroup]] = {}

    # --- groups and nodes ---------------------------------------------------------------------------------------

    def Refresh(self, _request: pb.RefreshRequest, context: grpc.ServicerContext) -> pb.RefreshResponse:
        """Check that the API server answers, and settle what time alone changes."""

        def answer() -> pb.RefreshResponse:
            self._heard()
            try:
                with time_limit(self._clock, self._answer_within):
                    index = self._pool.index
                    self._client.list(Group, self._pool.namespace, known=lambda found: index.known(Group, found))
                    self._confirm()
            except ApiError as error:
                raise api_failure("the pool cannot be read", error) from error
            self._pool.refresh()
            self._forget_groups()
            return pb.RefreshResponse()

        return self._respond("Refresh", context, answer)

    def NodeGroups(self, _request: pb.NodeGroupsRequest, context: grpc.ServicerContext) -> pb.NodeGroupsResponse:
        """Every group with its present limits."""
        return self._respond(
            "NodeGroups",
            context,
            lambda: pb.NodeGroupsResponse(nodeGroups=[self._group(v) for v in self._pool.views()]),
        )

    def NodeGroupForNode(
        self, request: pb.NodeGroupForNodeRequest, context: grpc.ServicerContext
    ) -> pb.NodeGroupForNodeResponse:
        """The group of a node or instance; an empty id when it is none of the autoscaler's business."""

        def answer() -> pb.NodeGroupForNodeResponse:
            view = self._pool.group_of(_ref(request.node))
            return pb.NodeGroupForNodeResponse(nodeGroup=self._group(view) if view is not None else pb.NodeGroup())

        return self._respond("NodeGroupForNode", context, answer)

    def NodeGroupTargetSize(
        self, request: pb.NodeGroupTargetSizeRequest, context: grpc.ServicerContext
    ) -> pb.NodeGroupTargetSizeResponse:
        """How many machines are wanted."""
        return self._respond(
            "NodeGroupTargetSize",
            context,
            lambda: pb.NodeGroupTargetSizeResponse(targetSize=self._pool.view(request.id).target),
        )

    def NodeGroupNodes(
        self, request: pb.NodeGroupNodesRequest, context: grpc.ServicerContext
    ) -> pb.NodeGroupNodesResponse:
        """Every machine that counts, and boots that failed."""
        return self._respond(
            "NodeGroupNodes",
            context,
            lambda: pb.NodeGroupNodesResponse(instances=[_instance(i) for i in self._pool.view(request.id).instances]),
        )

    def NodeGroupTemplateNodeInfo(
        self, request: pb.NodeGroupTemplateNodeInfoRequest, context: grpc.ServicerContext
    ) -> pb.NodeGroupTemplateNodeInfoResponse:
        """The node that a machine of the group will be, in the old field and in the new one."""

        def answer() -> pb.NodeGroupTemplateNodeInfoResponse:
            view = self._pool.view(request.id)
            known = self._templates.get(view.id)
            if known is None or known[0] is not view:
                nodes = [self._pool.index.node(slot.spec.kubernetes_node_name) for slot in view.slots]
                node = template_node(view.group, view.slots, [node for node in nodes if node is not None])
                known = (view, node.SerializeToString(deterministic=True))
                self._templates[view.id] = known
            return pb.NodeGroupTemplateNodeInfoResponse(nodeInfo=known[1], nodeBytes=known[1])

        return self._respond("NodeGroupTemplateNodeInfo", context, answer)

    def NodeGroupGetOptions(
        self, request: pb.NodeGroupAutoscalingOptionsRequest, context: grpc.ServicerContext
    ) -> pb.NodeGroupAutoscalingOptionsResponse:
        """The group's options, all of them; unimplemented when it sets none."""

        def answer() -> pb.NodeGroupAutoscalingOptionsResponse:
            group = self._pool.view(request.id).group
            if not overrides(group.spec):
                raise CallError(Cause.UNIMPLEMENTED, f'group "{request.id}" sets no scaling options')
            defaults = request.defaults if request.HasField("defaults") else None
            return pb.NodeGroupAutoscalingOptionsResponse(nodeGroupAutoscalingOptions=options(group, defaults))

        return self._respond("NodeGroupGetOptions", context, answer)

    # --- scaling ------------------------------------------------------------------------------------------------

    def NodeGroupIncreaseSize(
        self, request: pb.NodeGroupIncreaseSizeRequest, context: grpc.ServicerContext
    ) -> pb.NodeGroupIncreaseSizeResponse:
        """Claim that many machines more, or none."""

        def answer() -> pb.NodeGroupIncreaseSizeResponse:
            # Without a deadline, grpcio reports a very large number of seconds.
            within = min(self._answer_within, context.time_remaining() * 0.8)
            with _Complaint(self, request.id, SCALE_UP_REFUSED):
                self._scaler.increase(request.id, request.delta, alive=context.is_active, within=within)
            return pb.NodeGroupIncreaseSizeResponse()

        return self._respond("NodeGroupIncreaseSize", context, answer)

    def NodeGroupDeleteNodes(
        self, request: pb.NodeGroupDeleteNodesRequest, context: grpc.ServicerContext
    ) -> pb.NodeGroupDeleteNodesResponse:
        """Give these machines back."""

        def answer() -> pb.NodeGroupDeleteNodesResponse:
            limit = time_limit(self._clock, self._answer_within)
            with _Complaint(self, request.id, SCALE_DOWN_REFUSED), limit:
                kept = partial(self.tell, request.id, INSTANCE_KEPT)
                self._scaler.delete(request.id, [_ref(node) for node in request.nodes], told=kept)
            return pb.NodeGroupDeleteNodesResponse()

        return self._respond("NodeGroupDeleteNodes", context, answer)

    def NodeGroupDecreaseTargetSize(
        self, request: pb.NodeGroupDecreaseTargetSizeRequest, context: grpc.ServicerContext
    ) -> pb.NodeGroupDecreaseTargetSizeResponse:
        """Withdraw requests that no machine has met."""

        def answer() -> pb.NodeGroupDecreaseTargetSizeResponse:
            limit = time_limit(self._clock, self._answer_within)
            with _Complaint(self, request.id, SCALE_DOWN_REFUSED), limit:
                self._scaler.decrease(request.id, request.delta)
            return pb.NodeGroupDecreaseTargetSizeResponse()

        return self._respond("NodeGroupDecreaseTargetSize", context, answer)

    # --- prices, GPUs, the end ----------------------------------------------------------------------------------

    def PricingNodePrice(
        self, request: pb.PricingNodePriceRequest, context: grpc.ServicerContext
    ) -> pb.PricingNodePriceResponse:
        """What a node costs for a time."""

        def answer() -> pb.PricingNodePriceResponse:
            node = request.node
            price = node_price(self._pool.views(), node.name, dict(node.labels), _hours(request))
            return pb.PricingNodePriceResponse(price=price)

        return self._respond("PricingNodePrice", context, answer)

    def PricingPodPrice(
        self, request: pb.PricingPodPriceRequest, context: grpc.ServicerContext
    ) -> pb.PricingPodPriceResponse:
        """What a pod costs for a time."""
        return self._respond(
            "PricingPodPrice",
            context,
            lambda: pb.PricingPodPriceResponse(price=pod_price(self._pool.views(), _hours(request))),
        )

    def GPULabel(self, _request: pb.GPULabelRequest, context: grpc.ServicerContext) -> pb.GPULabelResponse:
        """The label of nodes with a GPU, from the groups' templates."""
        return self._respond("GPULabel", context, lambda: pb.GPULabelResponse(label=gpu_label(self._groups())))

    def GetAvailableGPUTypes(
        self, _request: pb.GetAvailableGPUTypesRequest, context: grpc.ServicerContext
    ) -> pb.GetAvailableGPUTypesResponse:
        """The kinds of GPU; only the keys mean something."""

        def answer() -> pb.GetAvailableGPUTypesResponse:
            return pb.GetAvailableGPUTypesResponse(gpuTypes={kind: AnyMessage() for kind in gpu_types(self._groups())})

        return self._respond("GetAvailableGPUTypes", context, answer)

    def Cleanup(self, _request: pb.CleanupRequest, context: grpc.ServicerContext) -> pb.CleanupResponse:
        """The autoscaler is stopping, as it often does: no machine is touched."""
        return self._respond("Cleanup", context, pb.CleanupResponse)

    # --- inside -------------------------------------------------------------------------------------------------

    def tell(self, group_id: str, reason: str, text: str) -> None:
        """Publish a warning on the group, so that a person who looks there sees why it does not scale."""
        try:
            group = self._pool.view(group_id).group
        except CallError:
            return
        self._complain(group, reason, text)

    def _group(self, view: GroupView) -> pb.NodeGroup:
        """The message about a group; made once per state of the group, as most calls ask for it."""
        known = self._messages.get(view.id)
        if known is None or known[0] is not view:
            message = pb.NodeGroup(id=view.id, minSize=view.min_size, maxSize=view.max_size, debug=view.describe())
            known = (view, message)
            self._messages[view.id] = known
        return known[1]

    def _forget_groups(self) -> None:
        """Drop the messages about groups that are gone."""
        there = {view.id for view in self._pool.views()}
        for gone in (self._messages.keys() | self._templates.keys()) - there:
            self._messages.pop(gone, None)
            self._templates.pop(gone, None)

    def _groups(self) -> list[Group]:
        return [view.group for view in self._pool.views()]

    def _confirm(self) -> None:
        """Ask about what our calls have shown and no watch yet: it may be gone again, unseen."""
        index = self._pool.index
        index.settle()
        for known in index.unconfirmed():
            try:
                found = self._client.get(type(known), known.name, known.namespace or None)
            except NotFoundError:
                index.remove(known, confirmed=False)
            else:
                if found.uid != known.uid:
                    index.remove(known, confirmed=False)
                index.put(found, confirmed=False)

    def _respond(self, method: str, context: grpc.ServicerContext, answer: Callable[[], M]) -> M:
        """Authorize the client, run `answer`, record metrics and convert errors to gRPC status codes."""
        started = time.perf_counter()
        code = "OK"
        try:
            self._connections.record_call(context.peer())
            self._authorize(method, context)
            return answer()
        except Exception as error:  # noqa: BLE001 - grpcio would send the exception text to the client
            failure = _log_failure(method, error)
            code = failure.cause.name
            context.abort(grpc.StatusCode[code], failure.text)
        finally:
            self._metrics.called(method, code, time.perf_counter() - started)

    def _authorize(self, method: str, context: grpc.ServicerContext) -> None:
        if self._allowed and self._allowed.isdisjoint(client_names(context)):
            log.warning("client not allowed", method=method, peer=context.peer(), allowed=sorted(self._allowed))
            raise CallError(Cause.PERMISSION_DENIED, f"this client's certificate is not for {sorted(self._allowed)}")


def _log_failure(method: str, error: Exception) -> CallError:
    """Log a failed call and return the error to send to the client."""
    if isinstance(error, CallError):
        level = log.debug if error.cause is Cause.UNIMPLEMENTED else log.warning
        level("call rejected", method=method, code=error.cause.name, why=error.text)
        return error
    if isinstance(error, ApiError):
        failure = api_failure(method, error)
        log.warning("call failed", method=method, code=failure.cause.name, why=failure.text)
        return failure
    log.error("call failed by a fault of ours", method=method, exc_info=error)
    return CallError(Cause.INTERNAL, f"{method}: a fault in the provider, see the manager's log")


class _Complaint:
    """Publishes refusals of a call on its group."""

    def __init__(self, service: CloudProviderService, group_id: str, reason: str) -> None:
        self._service = service
        self._group_id = group_id
        self._reason = reason

    def __enter__(self) -> None:
        return None

    def __exit__(self, _kind: object, error: BaseException | None, _trace: object) -> None:
        if isinstance(error, CallError):
            self._service.tell(self._group_id, self._reason, error.text)


def _ref(node: pb.ExternalGrpcNode) -> NodeRef:
    return NodeRef(node.name, node.providerID, dict(node.annotations))


def _instance(instance: Instance) -> pb.Instance:
    status = pb.InstanceStatus(instanceState=cast("pb.InstanceStatus.InstanceState", int(instance.state)))
    if instance.error is not None:
        code, text = instance.error
        status.errorInfo.CopyFrom(
            pb.InstanceErrorInfo(errorCode=code, errorMessage=text, instanceErrorClass=ERROR_CLASS_OTHER)
        )
    return pb.Instance(id=instance.id, status=status)


def _hours(request: pb.PricingNodePriceRequest | pb.PricingPodPriceRequest) -> float:
    """The period of a price request, in the old form of its fields or the new one.

    Raises:
        CallError: it has no period, or one that ends before it begins.
    """
    bounds: list[Any] = []
    for new, old in (("startTimestamp", "startTime"), ("endTimestamp", "endTime")):
        name = new if request.HasField(cast("Any", new)) else old
        if not request.HasField(cast("Any", name)):
            raise CallError(Cause.INVALID_ARGUMENT, f"the request has no {new}")
        bounds.append(getattr(request, name))
    begin, end = (bound.seconds + bound.nanos / 1e9 for bound in bounds)
    if end < begin:
        raise CallError(Cause.INVALID_ARGUMENT, "the request's period ends before it begins")
    return float(end - begin) / _SECONDS_PER_HOUR
