"""The allowlist of API writes in dry-run mode, enforced on every request of the operator's client.

A write that is added to the code later is rejected until it is listed here. The list does not allow writing Jobs,
Kubernetes Nodes or Cluster API Machines, or evicting or deleting pods.
"""

from __future__ import annotations

from http import HTTPStatus
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.fivespot.v1alpha1 import ScheduledMachine
from homelab_autoscaler.runtime import ForbiddenError

if TYPE_CHECKING:
    from homelab_autoscaler.runtime.client import RequestInfo

_ALLOWED_GROUPS: Final = frozenset(
    {
        names.GROUP,
        ScheduledMachine.resource.group,
        "coordination.k8s.io",
        "events.k8s.io",
        "authentication.k8s.io",
        "authorization.k8s.io",
        "admissionregistration.k8s.io",
    }
)
"""The operator's own API groups, and those it needs for leader election, events, auth checks and webhook CA bundles."""
_ALLOWED_CORE_WRITES: Final = frozenset(
    {("events", "create"), ("events", "patch"), ("secrets", "create"), ("secrets", "patch")}
)
"""(resource, verb) pairs in the core group, for events and the operator's own certificates."""
_LEADER_LABEL_PATCH: Final = ("pods", "patch", "")
"""(resource, verb, subresource) for labelling the leader's pod, so that the operator's Service routes to it."""


def enforce_dry_run(request: RequestInfo) -> None:
    """Reject a request that could affect a machine.

    Raises:
        ForbiddenError: The request is not on the allowlist. It is not sent.
    """
    resource = request.kind.resource
    if request.is_read or resource.group in _ALLOWED_GROUPS:
        return
    is_core = resource.group == ""
    is_allowed_write = (resource.plural, request.verb) in _ALLOWED_CORE_WRITES
    is_leader_label_patch = (resource.plural, request.verb, request.subresource) == _LEADER_LABEL_PATCH
    if is_core and (is_allowed_write or is_leader_label_patch):
        return
    raise ForbiddenError(
        f"this manager only watches (--observe): {request.verb} of {resource.group_resource} {request.name} was not "
        "sent",
        status=HTTPStatus.FORBIDDEN.value,
    )
