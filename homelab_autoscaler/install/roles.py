"""Roles and bindings from the inventory of rights."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_autoscaler.install.autoscaler import AUTOSCALER, AUTOSCALER_RIGHTS, FLAGS_RIGHT
from homelab_autoscaler.install.rights import AGENT_RIGHTS, CLUSTER_API_RIGHTS, PAGE_RIGHTS, RIGHTS, Scope

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.install.rights import Right

_API: Final = "rbac.authorization.k8s.io"
MANAGER: Final = "homelab-autoscaler"
"""The manager's service account, and the beginning of its roles' names."""
POOLS_NAMESPACE: Final = "homelab-pools"
"""The pools' namespace unless another is chosen."""
AGENT: Final = "reclaim-agent"
"""The agent's service account and DaemonSet."""
AGENT_LABELS: Final = {"app.kubernetes.io/name": MANAGER, "app.kubernetes.io/component": AGENT}
"""Of everything that is installed for the agent."""


@dataclass(frozen=True, slots=True)
class Place:
    """Namespaces of an installation.

    Attributes:
        own: of the manager.
        pools: of groups, slots, claims and lifecycle Jobs; None grants their rights in every namespace.
    """

    own: str = names.DEFAULT_NAMESPACE
    pools: str | None = POOLS_NAMESPACE


def rules(rights: Iterable[Right]) -> list[JsonObject]:
    """Rights as a role's rules, in their order; rights with the same verbs and names share a rule."""
    found: dict[tuple[str, tuple[str, ...], tuple[str, ...]], list[str]] = {}
    for right in rights:
        found.setdefault((right.group, right.verbs, right.names), []).append(right.resource)
    return [
        {
            "apiGroups": [group],
            "resources": resources,
            **({"resourceNames": list(only)} if only else {}),
            "verbs": list(verbs),
        }
        for (group, verbs, only), resources in found.items()
    ]


def manager_roles(place: Place) -> list[JsonObject]:
    """Roles and bindings of the cluster, the manager's namespace, the kubelets' leases and events about nodes."""
    return [
        *_granted("manager", _of(Scope.CLUSTER), None, place),
        *_granted("manager", _of(Scope.OWN), place.own, place),
        *_granted("node-leases", _of(Scope.NODE_LEASES), names.NODE_LEASE_NAMESPACE, place),
        *_granted("node-events", _of(Scope.NODE_EVENTS), "default", place),
    ]


def pool_roles(place: Place) -> list[JsonObject]:
    """Role and binding of the pools' namespace; of the cluster if the manager serves every namespace."""
    return _granted("pools", _of(Scope.POOLS), place.pools, place)


def cluster_api_roles(place: Place) -> list[JsonObject]:
    """Role and binding for machines of Cluster API, in every namespace."""
    return _granted("cluster-api", CLUSTER_API_RIGHTS, None, place)


def page_roles(place: Place) -> list[JsonObject]:
    """Roles and bindings for a page that listens beyond loopback."""
    return [
        *_granted("page", _of(Scope.CLUSTER, PAGE_RIGHTS), None, place),
        *_granted("page", _of(Scope.OWN, PAGE_RIGHTS), place.own, place),
    ]


def agent_roles(place: Place) -> list[JsonObject]:
    """Roles and bindings of the agent, and the manager's in the agents' namespace."""
    name, subject = f"{MANAGER}-{AGENT}", _account(AGENT, names.AGENT_NAMESPACE)
    agent = [
        *_bound(name, _of(Scope.CLUSTER, AGENT_RIGHTS), None, subject),
        *_bound(name, _of(Scope.AGENTS, AGENT_RIGHTS), names.AGENT_NAMESPACE, subject),
        # Events about nodes, which have no namespace, lie there.
        *_bound(name, _of(Scope.NODE_EVENTS, AGENT_RIGHTS), "default", subject),
    ]
    for body in agent:
        body["metadata"]["labels"] = dict(AGENT_LABELS)
    return [*agent, *_granted("agents", _of(Scope.AGENTS), names.AGENT_NAMESPACE, place)]


def autoscaler_roles(place: Place) -> list[JsonObject]:
    """Roles and bindings of Cluster Autoscaler, and the manager's to read its flags."""
    subject = _account(AUTOSCALER, place.own)
    return [
        *_bound(AUTOSCALER, _of(Scope.CLUSTER, AUTOSCALER_RIGHTS), None, subject),
        *_bound(AUTOSCALER, _of(Scope.OWN, AUTOSCALER_RIGHTS), place.own, subject),
        *_granted("flags", [FLAGS_RIGHT], place.own, place),
    ]


def _of(scope: Scope, rights: Iterable[Right] = RIGHTS) -> list[Right]:
    return [right for right in rights if right.scope is scope]


def _account(name: str, namespace: str) -> JsonObject:
    return {"kind": "ServiceAccount", "name": name, "namespace": namespace}


def _granted(part: str, rights: Iterable[Right], namespace: str | None, place: Place) -> list[JsonObject]:
    name = MANAGER if part == "manager" else f"{MANAGER}-{part}"
    return _bound(name, rights, namespace, _account(MANAGER, place.own))


def _bound(name: str, rights: Iterable[Right], namespace: str | None, subject: JsonObject) -> list[JsonObject]:
    kind = "ClusterRole" if namespace is None else "Role"
    metadata: JsonObject = {"name": name} if namespace is None else {"name": name, "namespace": namespace}
    metadata["labels"] = {"app.kubernetes.io/name": MANAGER}
    role: JsonObject = {
        "apiVersion": f"{_API}/v1",
        "kind": kind,
        "metadata": metadata,
        "rules": rules(rights),
    }
    binding: JsonObject = {
        "apiVersion": f"{_API}/v1",
        "kind": f"{kind}Binding",
        "metadata": metadata,
        "roleRef": {"apiGroup": _API, "kind": kind, "name": name},
        "subjects": [subject],
    }
    return [role, binding]
