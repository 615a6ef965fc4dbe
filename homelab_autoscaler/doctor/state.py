"""Reads everything that the checks of the `doctor` command need from the cluster, once.

Optional data that the user has no permission to read is None, and the checks report that they were skipped.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import UTC, datetime
from typing import TYPE_CHECKING, ClassVar, Final, TypeVar

from pydantic import Field

from homelab_api import names
from homelab_api.core import CoreNode, Lease
from homelab_api.core.apps import Deployment
from homelab_api.meta import JsonObject, KubeModel, KubeObject, ResourceInfo
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.install.permissions import LEADER_LEASE
from homelab_autoscaler.runtime import ApiError, ForbiddenError, NotFoundError
from homelab_autoscaler.runtime.certs.serving import ValidatingWebhookConfiguration
from homelab_autoscaler.webhook.handlers import WEBHOOK_CONFIGURATION_NAME

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_autoscaler.runtime import Client, Clock


class CrdVersion(KubeModel):
    """One version of a CRD, with its schema."""

    name: str
    schema_: JsonObject = Field(default_factory=dict, alias="schema")


class CrdSpec(KubeModel):
    """The spec of a CRD, reduced to its versions."""

    versions: list[CrdVersion] = Field(default_factory=list)


class CrdWithSchemas(KubeObject):
    """An apiextensions.k8s.io/v1 CustomResourceDefinition, including its schemas."""

    resource: ClassVar[ResourceInfo] = ResourceInfo(
        "apiextensions.k8s.io", "v1", "CustomResourceDefinition", "customresourcedefinitions", namespaced=False
    )

    spec: CrdSpec = Field(default_factory=CrdSpec)


R = TypeVar("R")

_MIN_TIME: Final = datetime.min.replace(tzinfo=UTC)
_NODE_LEASE_NAMESPACE: Final = "kube-node-lease"


@dataclass(frozen=True, slots=True)
class DoctorTarget:
    """The installation to check.

    Attributes:
        pools_namespace: The pools' namespace.
        own_namespace: The operator's namespace.
        autoscaler: The `(namespace, name)` of Cluster Autoscaler's Deployment, or None to skip its check.
    """

    pools_namespace: str
    own_namespace: str = names.DEFAULT_NAMESPACE
    autoscaler: tuple[str, str] | None = None


@dataclass(frozen=True, slots=True)
class DoctorState:
    """The state of the cluster at about one point in time.

    Attributes:
        at: The API server's time.
        local_clock_skew: Seconds by which this computer's clock is ahead of the API server's.
        crds: The CRDs by name, or None if they may not be read.
        webhook_denial: The API server's error for a test slot that only the webhook rejects. "" if the slot was
            accepted. It can also be an unrelated error, such as a missing permission.
        webhook: The webhook configuration, or None if it is missing or may not be read.
        leader_lease: The leader election Lease, or None if it is missing or may not be read.
        kubelet_leases: The kubelet Leases by node name, or None if they may not be read.
        autoscaler: Cluster Autoscaler's Deployment, or None if it was not named, is missing or may not be read.
        slots_without_probe_result: The names of slots whose power device was probed without a result.
            `read_doctor_state` runs no probes and leaves this empty.
    """

    target: DoctorTarget
    groups: tuple[Group, ...] = ()
    slots: tuple[Node, ...] = ()
    claims: tuple[NodeClaim, ...] = ()
    nodes: tuple[CoreNode, ...] = ()
    at: datetime = _MIN_TIME
    local_clock_skew: float = 0.0
    crds: dict[str, CrdWithSchemas] | None = None
    webhook_denial: str = ""
    webhook: ValidatingWebhookConfiguration | None = None
    leader_lease: Lease | None = None
    kubelet_leases: dict[str, Lease] | None = None
    autoscaler: Deployment | None = None
    slots_without_probe_result: frozenset[str] = frozenset()


def read_doctor_state(client: Client, clock: Clock, target: DoctorTarget) -> DoctorState:
    """Read the state of the cluster.

    Raises:
        ApiError: The API server is unreachable, or denies listing pools, slots, claims or nodes.
    """
    groups = tuple(client.list(Group, target.pools_namespace).items)
    now = clock.now()  # The clock follows the API server's time only after the first response.
    crds = _read_if_permitted(lambda: client.list(CrdWithSchemas).items)
    leases = _read_if_permitted(lambda: client.list(Lease, _NODE_LEASE_NAMESPACE).items)
    return DoctorState(
        target=target,
        groups=groups,
        slots=tuple(client.list(Node, target.pools_namespace).items),
        claims=tuple(client.list(NodeClaim, target.pools_namespace).items),
        nodes=tuple(client.list(CoreNode).items),
        at=now,
        local_clock_skew=(datetime.now(UTC) - now).total_seconds(),
        crds=None if crds is None else {crd.name: crd for crd in crds},
        webhook_denial=_read_webhook_denial(client, target.pools_namespace),
        webhook=_read_if_available(lambda: client.get(ValidatingWebhookConfiguration, WEBHOOK_CONFIGURATION_NAME)),
        leader_lease=_read_if_available(lambda: client.get(Lease, LEADER_LEASE, target.own_namespace)),
        kubelet_leases=None if leases is None else {lease.name: lease for lease in leases},
        autoscaler=_read_autoscaler(client, target),
    )


def _read_autoscaler(client: Client, target: DoctorTarget) -> Deployment | None:
    if target.autoscaler is None:
        return None
    namespace, name = target.autoscaler
    return _read_if_available(lambda: client.get(Deployment, name, namespace))


def _read_if_permitted(read: Callable[[], R]) -> R | None:
    try:
        return read()
    except ForbiddenError:
        return None


def _read_if_available(read: Callable[[], R]) -> R | None:
    try:
        return read()
    except (ForbiddenError, NotFoundError):
        return None


def _read_webhook_denial(client: Client, namespace: str) -> str:
    """Test the webhook with a server-side dry run, and return the error message or "" if the request was accepted.

    The request creates a slot that mounts one of the operator's Secrets. Only the webhook rejects that.
    """
    pod = {"image": "none"}
    secret_volume = {"name": "own", "mountPath": "/own", "secretName": "homelab-autoscaler-webhook"}
    body = {
        "apiVersion": Node.resource.api_version,
        "kind": Node.resource.kind,
        "metadata": {"generateName": "doctor-", "namespace": namespace},
        "spec": {
            "kubernetesNodeName": "doctor.invalid",
            "startupPodSpec": {**pod, "volumes": [secret_volume]},
            "shutdownPodSpec": pod,
        },
    }
    try:
        client.create_json(Node, body, namespace, dry_run=True)
    except ApiError as error:
        return error.message or str(error)
    return ""
