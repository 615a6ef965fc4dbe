"""The allowlist of API writes in dry-run mode, enforced on every request of the operator's client.

A dry run writes reports, events, its Lease and the fields that pause timers. It also maintains the certificates and the
leader label without which the operator's own servers cannot be reached. Every other write is rejected.
"""

from __future__ import annotations

from http import HTTPStatus
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.spotschedules import v1alpha1 as spotschedules
from homelab_autoscaler.runtime import ForbiddenError
from homelab_autoscaler.slot.paused_timers import PausedTimers
from homelab_autoscaler.slot.shutdown_record import ShutdownRecord

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_autoscaler.runtime.client import RequestInfo

_ALLOWED_RESOURCES: Final = frozenset(
    {
        "events",
        "leases.coordination.k8s.io",
        "secrets",
        "validatingwebhookconfigurations.admissionregistration.k8s.io",
        "selfsubjectreviews.authentication.k8s.io",
        "tokenreviews.authentication.k8s.io",
        "subjectaccessreviews.authorization.k8s.io",
    }
)
"""The resources that may be created and patched. The reviews are questions to the API server, and store nothing."""
_ALLOWED_FIELDS: Final[dict[str, tuple[tuple[str, ...], ...]]] = {
    f"groups.{names.GROUP}": (("status",),),
    f"nodes.{names.GROUP}": (("status",), ("metadata", "annotations", ShutdownRecord.annotation)),
    f"nodeclaims.{names.GROUP}": (
        ("status", "conditions"),
        ("status", "observedGeneration"),
        ("spec", "deadlineAt"),
        ("metadata", "annotations", PausedTimers.annotation),
    ),
    **{kind.resource.group_resource: (("status",),) for kind in (ScheduledMachine, *spotschedules.KINDS)},
    "pods": (("metadata", "labels", names.LABEL_LEADER),),
}
"""For each other resource, the paths that a merge patch may change."""
_PRECONDITION: Final = ("metadata", "resourceVersion")


def enforce_dry_run(request: RequestInfo, body: object) -> None:
    """Reject a write that is not on the allowlist.

    Raises:
        ForbiddenError: The request is not allowed. It is not sent.
    """
    resource = request.kind.resource.group_resource
    if request.is_read or (resource in _ALLOWED_RESOURCES and request.verb in {"create", "patch"}):
        return
    if request.verb == "patch" and resource in _ALLOWED_FIELDS:
        allowed = (*_ALLOWED_FIELDS[resource], _PRECONDITION)
        if all(any(path[: len(prefix)] == prefix for prefix in allowed) for path in _changed_paths(body)):
            return
    raise ForbiddenError(
        f'the operator is in dry-run mode, so it did not send the request "{request.verb} {resource} {request.name}"',
        status=HTTPStatus.FORBIDDEN.value,
    )


def _changed_paths(patch: object, parent: tuple[str, ...] = ()) -> Iterator[tuple[str, ...]]:
    """Yield the path of each value in a merge patch. Any other kind of patch counts as replacing the whole object."""
    if not isinstance(patch, dict):
        yield parent
        return
    for key, value in patch.items():
        yield from _changed_paths(value, (*parent, key))
