"""Runs the steps of a reclaim so that one failing step does not hold up the others. See docs/design/reclaim.md."""

from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING, Final

import structlog

from homelab_autoscaler.runtime import ApiError, ConflictError, NotFoundError, deadline

if TYPE_CHECKING:
    from homelab_autoscaler.runtime import Clock

log = structlog.get_logger(__name__)

_STEP_TIMEOUT: Final = 10.0
"""Seconds for one step. Without this limit, a request that hangs would use up the time of the whole reconcile."""
_STALE_RETRY_DELAY: Final = 0.5
_ERROR_RETRY_DELAY: Final = 5.0
_DENIAL_RETRY_DELAY: Final = 60.0


class Step(StrEnum):
    """A step of a reclaim or a return. Each value completes the sentence "The operator cannot ..."."""

    ADD_FINALIZER = "add the finalizer"
    RECORD = "record the reclaim"
    STOP_JOBS = "stop the power Jobs"
    REMOVE_AGENT = "remove the reclaim agent"
    CORDON = "cordon and taint the node"
    DELETE_PODS = "delete the pods"
    FAIL_CLAIMS = "end the claims"
    DISABLE_SCHEDULE = "disable the schedule"
    CHECK_VOLUMES = "check the volumes"
    CLEAR_REQUEST = "remove the request from the node"
    LEAVE = "remove the machine from the cluster"
    RESTORE = "restore the node"
    UPDATE_STATUS = "update the status"


@dataclass(frozen=True, slots=True)
class _Attempt:
    """Limits the time of a step, and stores its API error in `errors` instead of raising it."""

    step: Step
    errors: dict[Step, ApiError]
    time_limit: deadline.time_limit

    def __enter__(self) -> None:
        self.time_limit.__enter__()

    def __exit__(self, _type: type[BaseException] | None, error: BaseException | None, _traceback: object) -> bool:
        self.time_limit.__exit__()
        if not isinstance(error, ApiError):
            return False
        self.errors[self.step] = error
        if not is_stale_read(error):
            log.warning("a step of the reclaim failed and will be retried", step=self.step.value, error=str(error))
        return True


class StepRunner:
    """Runs the steps of one reconcile and collects their API errors."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._errors: dict[Step, ApiError] = {}

    def attempt(self, step: Step) -> _Attempt:
        """Return a context manager for one step. After an API error, execution continues behind its block."""
        return _Attempt(step, self._errors, deadline.time_limit(self._clock, _STEP_TIMEOUT))

    def failed(self, *steps: Step) -> bool:
        """Return whether one of these steps has failed."""
        return any(step in self._errors for step in steps)

    @property
    def has_transient_error(self) -> bool:
        """Whether a step has failed that will probably succeed on a retry."""
        return not all(error.is_persistent for error in self._errors.values())

    @property
    def retry_after(self) -> float | None:
        """Seconds after which to repeat the steps, or None if all have succeeded."""
        if any(map(is_stale_read, self._errors.values())):
            return _STALE_RETRY_DELAY
        if self.has_transient_error:
            return _ERROR_RETRY_DELAY
        return _DENIAL_RETRY_DELAY if self._errors else None

    def describe_failures(self, *steps: Step) -> str:
        """Describe the failures of these steps, or of all steps. Return "" if there are none.

        The server's message is left out. It can differ on each retry, and each new status triggers another retry.
        """
        return "; ".join(
            f"cannot {step} ({error.reason})"
            for step, error in self._errors.items()
            if (not steps or step in steps) and not is_stale_read(error)
        )


def is_stale_read(error: ApiError) -> bool:
    """Return whether a request failed only because its object has changed or disappeared since it was read."""
    return isinstance(error, ConflictError | NotFoundError)
