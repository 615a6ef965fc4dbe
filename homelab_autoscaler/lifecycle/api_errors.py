"""Collects the API errors of the running reconcile, including those that it catches. `ErrorReporter` reports them."""

from contextlib import contextmanager
from contextvars import ContextVar
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api.core import ConfigMap, devices
from homelab_autoscaler.runtime import ApiError, ConflictError, ForbiddenError, KindNotServedError
from homelab_autoscaler.runtime.errors import InternalServerError, PatchTestError

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.meta import KubeObject
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.runtime.client import RequestInfo

_TRANSIENT_SECONDS: Final = 30.0


class LastError(NamedTuple):
    """The last API error of a reconcile. The times are monotonic.

    Attributes:
        subject: The object on which to report the error.
        since: When the current series of failed reconciles began.
        at: When this error occurred.
    """

    message: str
    is_denial: bool
    subject: KubeObject | None = None
    since: float = 0.0
    at: float = 0.0

    @property
    def is_lasting(self) -> bool:
        """Whether a quick retry is unlikely to help."""
        return self.is_denial or self.at - self.since >= _TRANSIENT_SECONDS


_errors: ContextVar[list[LastError]] = ContextVar("errors")
"""The errors of the reconcile that is running in this thread."""


@contextmanager
def collect_errors(errors: list[LastError]) -> Iterator[None]:
    """Append the API errors of this thread to `errors`."""
    token = _errors.set(errors)
    try:
        yield
    finally:
        _errors.reset(token)


def observe_response(request: RequestInfo, error: ApiError | None) -> None:
    """Add a failed request to the errors of the running reconcile. Register this with the API client."""
    if error is not None and _is_problem(request, error):
        resource = f"{request.kind.resource.kind}/{request.subresource}".rstrip("/")
        action = f"{request.verb} {resource} {request.name}".rstrip()
        _errors.get([]).append(LastError(f"cannot {action}: {error.message}", error.refused))


def report_on(slot: Node, error: ApiError) -> None:
    """Report an error on this slot, as if the running reconcile had just received it."""
    _errors.get([]).append(LastError(error.message, error.refused, slot))


def _is_problem(request: RequestInfo, error: ApiError) -> bool:
    if request.is_read:
        # The operator works without the DRA API, and AgentNotReady reports a missing reclaim agent.
        is_optional = request.kind.resource.group == devices.GROUP or request.kind is ConfigMap
        return isinstance(error, ForbiddenError | KindNotServedError) and not is_optional
    is_failed_write = error.is_persistent or isinstance(error, ConflictError | PatchTestError | InternalServerError)
    return is_failed_write and not error.dry_run_unsupported
