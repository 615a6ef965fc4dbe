"""The container runtime interface of the kubelet, and an implementation that only simulates containers."""

import asyncio
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, Protocol

from kube_sandbox.apimachinery import objects

if TYPE_CHECKING:
    from datetime import datetime

    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.clock import SandboxClock

ANNOTATION_PREFIX: Final = "kube-sandbox/"
RUN_SECONDS: Final = f"{ANNOTATION_PREFIX}run-seconds"
"""Pod annotation: seconds until the containers exit. By default Job pods exit soon and other pods never do."""
EXIT_CODE: Final = f"{ANNOTATION_PREFIX}exit-code"
"""Pod annotation: the exit code of containers that exit on their own. The default is 0."""
READY_SECONDS: Final = f"{ANNOTATION_PREFIX}ready-seconds"
"""Pod annotation: seconds until the containers become ready. A negative value means never."""
STOP_SECONDS: Final = f"{ANNOTATION_PREFIX}stop-seconds"
"""Pod annotation: seconds that the containers take to stop. If the grace period ends first, they are killed."""


@dataclass(frozen=True, slots=True)
class ContainerExit:
    """How a container terminated. If a signal killed it, `code` is 128 plus the signal number."""

    code: int
    finished_at: datetime
    reason: str = ""
    message: str = ""


class NotReadyYetError(Exception):
    """The pod cannot start yet and will be retried, for example because a Secret or ConfigMap is missing.

    Attributes:
        event: The `reason` of the Warning Event to record.
        waiting: The value for the containers' `state.waiting.reason`.
    """

    def __init__(self, message: str, *, event: str = "FailedMount", waiting: str = "ContainerCreating") -> None:
        super().__init__(message)
        self.event = event
        self.waiting = waiting


class StartError(Exception):
    """A container cannot be started, for example because its command does not exist.

    Attributes:
        exit_code: The exit code to report. Real runtimes use 127 or 128.
        reason: The value for `state.terminated.reason`.
        message: A human-readable cause.
    """

    def __init__(self, message: str, *, exit_code: int = 128, reason: str = "StartError") -> None:
        super().__init__(message)
        self.exit_code = exit_code
        self.reason = reason
        self.message = message


class RunningContainer(Protocol):
    """A container that has been started."""

    async def wait(self) -> ContainerExit:
        """Wait for the container to exit. This may be called more than once."""
        ...

    async def stop(self, grace: float) -> None:
        """Ask the container to stop, kill it after `grace` seconds, and return once it has exited."""
        ...


class PodRuntime(Protocol):
    """Runs the containers of pods for a kubelet."""

    async def prepare(self, pod: JsonObject) -> None:
        """Set up the pod's volumes.

        Raises:
            NotReadyYetError: Something that the pod needs does not exist yet.
        """
        ...

    async def start(self, pod: JsonObject, container: JsonObject, attempt: int) -> RunningContainer:
        """Start one container. `attempt` is its restart count, which is 0 for the first run.

        Raises:
            StartError: The container cannot be started.
        """
        ...

    def ready_delay(self, pod: JsonObject) -> float | None:
        """Return the seconds until a started container becomes ready, or None for never."""
        ...

    async def forget(self, pod: JsonObject) -> None:
        """Clean up after a deleted pod."""
        ...


class SimulatedRuntime:
    """A runtime that runs no commands. Pod annotations control when containers become ready, exit and stop."""

    def __init__(self, clock: SandboxClock, default_delay: float = 1.0) -> None:
        """Create the runtime.

        Args:
            clock: The sandbox clock.
            default_delay: The seconds that a pod takes to be prepared, to become ready, to stop and, if it belongs to a
                Job, to run. Pod annotations override all but the first.
        """
        self._clock = clock
        self._default_delay = default_delay

    async def prepare(self, pod: JsonObject) -> None:
        """Simulate the time that pulling images and mounting volumes takes."""
        del pod
        await self._clock.sleep(self._default_delay)

    async def start(self, pod: JsonObject, container: JsonObject, attempt: int) -> RunningContainer:
        """Start a simulated container."""
        del container, attempt
        owner = objects.controller_of(pod)
        is_job_pod = owner is not None and owner.get("kind") == "Job"
        return _SimulatedContainer(
            self._clock,
            run_seconds=_float_annotation(pod, RUN_SECONDS, self._default_delay if is_job_pod else None),
            code=int(_float_annotation(pod, EXIT_CODE, 0.0) or 0),
            stop_seconds=_float_annotation(pod, STOP_SECONDS, self._default_delay) or 0.0,
        )

    def ready_delay(self, pod: JsonObject) -> float | None:
        """Return the readiness delay from the pod's annotation, or the default."""
        seconds = _float_annotation(pod, READY_SECONDS, self._default_delay)
        return seconds if seconds is not None and seconds >= 0 else None

    async def forget(self, pod: JsonObject) -> None:
        """Do nothing, because this runtime keeps no state per pod."""


def _float_annotation(pod: JsonObject, annotation: str, default: float | None) -> float | None:
    text = objects.annotations(pod).get(annotation)
    if text is None:
        return default
    try:
        return float(text)
    except ValueError:
        return default


class _SimulatedContainer:
    def __init__(self, clock: SandboxClock, *, run_seconds: float | None, code: int, stop_seconds: float) -> None:
        self._clock = clock
        self._stop_seconds = stop_seconds
        self._exit: asyncio.Future[ContainerExit] = asyncio.get_running_loop().create_future()
        self._timer = (
            asyncio.get_running_loop().create_task(self._exit_after(run_seconds, code))
            if run_seconds is not None
            else None
        )

    async def _exit_after(self, seconds: float, code: int) -> None:
        await self._clock.sleep(seconds)
        self._set_exit(code)

    def _set_exit(self, code: int) -> None:
        if not self._exit.done():
            self._exit.set_result(ContainerExit(code, self._clock.now()))

    async def wait(self) -> ContainerExit:
        return await asyncio.shield(self._exit)

    async def stop(self, grace: float) -> None:
        await self._clock.sleep(min(self._stop_seconds, grace))
        if self._timer is not None:
            self._timer.cancel()
        self._set_exit(0 if self._stop_seconds <= grace else 137)  # 128 + SIGKILL
