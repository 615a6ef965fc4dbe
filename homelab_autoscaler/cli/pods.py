"""Finds the pod that `pod/NAME` or `pod/NAMESPACE/NAME` refers to. Pods are rarely in the pools' namespace."""

import re
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from homelab_api.core import Pod
from homelab_api.v2alpha1 import Group
from homelab_autoscaler.cli.errors import CommandError, UsageError
from homelab_autoscaler.runtime import ForbiddenError, NotFoundError
from homelab_autoscaler.util.typed_text import fold

if TYPE_CHECKING:
    from homelab_autoscaler.cli.cluster import Cluster

_ALIASES: Final = frozenset({"po", "pod", "pods"})
_REFERENCE: Final = re.compile(r"\w+/(?:(?P<namespace>[a-z0-9][-a-z0-9]*)/)?(?P<name>[a-z0-9][-a-z0-9.]*)")


def is_pod_reference(argument: str) -> bool:
    """Return whether the argument starts with `pod/` or one of kubectl's other names for pods."""
    kind, slash, _ = argument.partition("/")
    return bool(slash) and fold(kind) in _ALIASES


def find_pod(cluster: Cluster, reference: str) -> Pod:
    """Return the pod. Without a namespace in the reference, look where `search_pods` does.

    Raises:
        CommandError: The reference is malformed or ambiguous, or the pod does not exist.
    """
    match = _REFERENCE.fullmatch(fold(reference))
    if match is None:
        raise UsageError(f'"{reference}" is invalid. Use pod/NAME or pod/NAMESPACE/NAME.')
    name = match["name"]
    if namespace := match["namespace"] or cluster.namespace or cluster.context_namespace:
        # This needs no permission to list pods.
        with suppress(NotFoundError, ForbiddenError):
            return cluster.client.get(Pod, name, namespace)
    scope = replace(cluster, namespace=match["namespace"]) if match["namespace"] else _pod_scope(cluster)
    if matches := scope.search(Pod, name):
        return scope.select_one(name, matches)
    error = scope.not_found(
        "pod", name, [pod.name for pod in _pending_pods(scope)] or [pod.name for pod in scope.search(Pod)]
    )
    raise error if scope.namespace else CommandError(f"{error} If you cannot list all pods, use pod/NAMESPACE/NAME.")


def pending_pod_references(cluster: Cluster, incomplete: str) -> list[str]:
    """Return the references to pending pods that continue `incomplete`, for shell completion."""
    kind, *path = incomplete.split("/")
    if path[1:]:
        return [f"{kind}/{pod.namespace}/{pod.name}" for pod in _pending_pods(replace(cluster, namespace=path[0]))]
    return [f"{kind}/{pod.name}" for pod in _pending_pods(_pod_scope(cluster))]


def _pending_pods(scope: Cluster) -> list[Pod]:
    return [pod for pod in scope.search(Pod) if pod.status.phase == "Pending"]


def _pod_scope(cluster: Cluster) -> Cluster:
    """Return where to search for pods. `--namespace` is that of the pods, unless that namespace has pools."""
    with suppress(ForbiddenError):
        if cluster.namespace and cluster.search(Group):
            return replace(cluster, namespace=None)
    return cluster
