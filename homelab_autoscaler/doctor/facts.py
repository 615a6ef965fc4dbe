"""Facts: all that the checks look at, read once. What this user may not read is None, and said so."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Final, TypeVar

from homelab_api import names
from homelab_api.core import CoreNode, Lease
from homelab_api.core.apps import Deployment
from homelab_api.meta import KubeObject
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.doctor.objects import CustomResourceDefinition
from homelab_autoscaler.install.rights import LEASE
from homelab_autoscaler.runtime import ApiError, ForbiddenError, NotFoundError
from homelab_autoscaler.runtime.certs.model import ValidatingWebhookConfiguration
from homelab_autoscaler.webhook.assemble import CONFIGURATION

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_autoscaler.runtime import Client, Clock

T = TypeVar("T", bound=KubeObject)
R = TypeVar("R")

_LONG_AGO: Final = datetime.min.replace(tzinfo=UTC)
_NODE_LEASES: Final = "kube-node-lease"


@dataclass(frozen=True, slots=True)
class Where:
    """Whose things are looked at.

    Attributes:
        pools: the pools' namespace.
        own: the manager's.
        autoscaler: `(namespace, name)` of Cluster Autoscaler's Deployment; None if nobody named it.
    """

    pools: str
    own: str = names.DEFAULT_NAMESPACE
    autoscaler: tuple[str, str] | None = None


@dataclass(frozen=True, slots=True)
class Facts:
    """The cluster at about one moment.

    Attributes:
        at: the API server's time.
        desk_off: seconds by which this computer is ahead of it.
        crds: by name; None where they may not be read.
        refusal: what the API server said to a slot that only admission refuses; "" if it took it.
        webhook: the configuration of admission; None if there is none, or it may not be read.
        leader: the manager's Lease; None if there is none, or it may not be read.
        leases: kubelets' Leases by node; None where they may not be read.
        autoscaler: the Deployment that was named; None if there is none.
        unanswered: slots whose device was to be asked, and of which no answer came.
    """

    where: Where
    groups: tuple[Group, ...] = ()
    slots: tuple[Node, ...] = ()
    claims: tuple[NodeClaim, ...] = ()
    nodes: tuple[CoreNode, ...] = ()
    at: datetime = _LONG_AGO
    desk_off: float = 0.0
    crds: dict[str, CustomResourceDefinition] | None = None
    refusal: str = ""
    webhook: ValidatingWebhookConfiguration | None = None
    leader: Lease | None = None
    leases: dict[str, Lease] | None = None
    autoscaler: Deployment | None = None
    unanswered: frozenset[str] = frozenset()


def gather(client: Client, clock: Clock, where: Where) -> Facts:
    """Read everything.

    Raises:
        ApiError: the server does not answer, or refuses what every check needs: pools, slots, claims, nodes.
    """
    groups = tuple(client.list(Group, where.pools).items)
    now = clock.now()
    crds = _allowed(lambda: client.list(CustomResourceDefinition).items)
    leases = _allowed(lambda: client.list(Lease, _NODE_LEASES).items)
    named = where.autoscaler
    return Facts(
        where=where,
        groups=groups,
        slots=tuple(client.list(Node, where.pools).items),
        claims=tuple(client.list(NodeClaim, where.pools).items),
        nodes=tuple(client.list(CoreNode).items),
        at=now,
        desk_off=(datetime.now(UTC) - now).total_seconds(),
        crds=None if crds is None else {crd.name: crd for crd in crds},
        refusal=_refusal(client, where.pools),
        webhook=_found(lambda: client.get(ValidatingWebhookConfiguration, CONFIGURATION)),
        leader=_found(lambda: client.get(Lease, LEASE, where.own)),
        leases=None if leases is None else {lease.name: lease for lease in leases},
        autoscaler=_found(lambda: client.get(Deployment, named[1], named[0])) if named else None,
    )


def _allowed(read: Callable[[], R]) -> R | None:
    try:
        return read()
    except ForbiddenError:
        return None


def _found(read: Callable[[], R]) -> R | None:
    try:
        return read()
    except (ForbiddenError, NotFoundError):
        return None


def _refusal(client: Client, namespace: str) -> str:
    """What the API server says to a slot that names a Secret of the manager: only admission refuses it."""
    pod = {"image": "none"}
    secret = {"name": "own", "mountPath": "/own", "secretName": "homelab-autoscaler-webhook"}
    body = {
        "apiVersion": Node.resource.api_version,
        "kind": Node.resource.kind,
        "metadata": {"generateName": "doctor-", "namespace": namespace},
        "spec": {
            "kubernetesNodeName": "doctor.invalid",
            "startupPodSpec": {**pod, "volumes": [secret]},
            "shutdownPodSpec": pod,
        },
    }
    try:
        client.create_json(Node, body, namespace, dry_run=True)
    except ApiError as error:
        return error.message or str(error)
    return ""
