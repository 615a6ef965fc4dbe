"""Runs one pod on a node, from binding to deletion."""

import asyncio
import contextlib
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final

import structlog

from kube_sandbox.apimachinery import objects, resources
from kube_sandbox.apimachinery.status import ApiStatusError
from kube_sandbox.client import STRATEGIC_PATCH, ApiClient
from kube_sandbox.kubelet.pod_status import ContainerState, pod_phase, pod_status, will_restart
from kube_sandbox.kubelet.runtime import ContainerExit, NotReadyYetError, PodRuntime, RunningContainer, StartError

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.clock import SandboxClock
    from kube_sandbox.framework.events import EventRecorder
    from kube_sandbox.kubelet.node_agent import KubeletTimings

log = structlog.get_logger(__name__)

_DEADLINE_EXCEEDED_MESSAGE: Final = "Pod was active on the node longer than the specified deadline"
_SHUTDOWN_STATUS: Final = {"reason": "Terminated", "message": "The pod was stopped because the node is shutting down."}
_FORCE_DELETE_GRACE: Final = 2.0
"""Grace period in seconds for the containers of a force-deleted pod, as in the real kubelet."""
_MAX_BACKOFF_FACTOR: Final = 30
"""The longest CrashLoopBackOff delay, as a multiple of the first one."""


@dataclass(frozen=True, slots=True)
class PodWorkerContext:
    """The dependencies that all pod workers of a kubelet share. `address` is reported as the hostIP and podIP."""

    client: ApiClient
    clock: SandboxClock
    runtime: PodRuntime
    timings: KubeletTimings
    events: EventRecorder
    address: str


class PodWorker:
    """Runs a pod's containers and reports the pod's status.

    The kubelet calls `update` when the Pod object changes and `mark_deleted` when it is gone. `run` may be cancelled at
    any time, which simulates a power loss.
    """

    def __init__(self, pod: JsonObject, context: PodWorkerContext) -> None:
        """Create a worker for a pod that is bound to the node."""
        self._pod = pod
        self._context = context
        self._changed = asyncio.Event()  # Set when the Pod object changes or disappears.
        self._object_gone = False  # The API server has removed the Pod. A terminating Pod still exists.
        self._stopping = False  # No container may start or restart any more.
        self._rebooted = False  # A container of this pod ran before the machine rebooted.
        # The `reason` and `message` for the final status, if the pod exceeded its activeDeadlineSeconds.
        self._deadline_failure: JsonObject = {}
        self._shutdown_status: JsonObject = {}  # The same, if the node shuts down.
        self._running_containers: dict[str, RunningContainer] = {}
        spec = objects.spec(pod)
        self._restart_policy = str(spec.get("restartPolicy") or "Always")
        self._init_states = [self._restore_state(container) for container in spec.get("initContainers") or []]
        self._main_states = [self._restore_state(container) for container in spec["containers"]]
        self._status_lock = asyncio.Lock()

    def _restore_state(self, container: JsonObject) -> ContainerState:
        """Return a container's initial state based on the pod's status, and set `_rebooted` if it has run before."""
        reported = next(
            (
                entry
                for field in ("containerStatuses", "initContainerStatuses")
                for entry in objects.status(self._pod).get(field) or []
                if entry.get("name") == container["name"]
            ),
            None,
        )
        state = ContainerState(container["name"], str(container.get("image") or ""))
        if reported is not None and "waiting" not in (reported.get("state") or {"waiting": {}}):
            # The container is reported as running or terminated, but this worker has not started it. It ran under an
            # earlier kubelet, so the machine has rebooted.
            state.restarts = int(reported.get("restartCount") or 0) + 1
            self._rebooted = True
        return state

    @property
    def uid(self) -> str:
        """The pod's UID."""
        return objects.uid(self._pod)

    def update(self, pod: JsonObject) -> None:
        """Give the worker the latest version of the Pod object."""
        self._pod = pod
        self._changed.set()

    def mark_deleted(self) -> None:
        """Record that the Pod object is gone. The worker stops the containers and posts no more status."""
        self._object_gone = True
        self._changed.set()

    def stop_for_shutdown(self) -> None:
        """Stop the containers permanently. The pod succeeds or fails according to their exit codes."""
        self._shutdown_status = _SHUTDOWN_STATUS
        self._changed.set()

    @property
    def _must_stop(self) -> bool:
        return self._object_gone or objects.is_deleting(self._pod) or bool(self._shutdown_status)

    async def run(self) -> None:
        """Run the pod, and return once its object is gone and its files are cleaned up."""
        if not objects.is_finished_pod(self._pod):
            if self._rebooted and self._restart_policy == "Never":
                self._stopping = True  # The reboot killed the containers, and they must not restart.
            else:
                await self._run_containers()
        await self._finish()

    async def _run_containers(self) -> None:
        """Run the containers until they finish, or stop them when the pod is deleted or exceeds its deadline."""
        containers_task = asyncio.ensure_future(self._run_init_and_main())
        termination = asyncio.ensure_future(self._wait_for_termination())
        try:
            await asyncio.wait({containers_task, termination}, return_when=asyncio.FIRST_COMPLETED)
            if termination.done() and not containers_task.done():
                if not self._must_stop:
                    self._deadline_failure = {"reason": "DeadlineExceeded", "message": _DEADLINE_EXCEEDED_MESSAGE}
                await self._stop(containers_task)
            if not containers_task.cancelled():
                containers_task.result()  # Raises the task's exception, if any.
        finally:
            termination.cancel()
            containers_task.cancel()
            await asyncio.gather(termination, containers_task, return_exceptions=True)

    async def _wait_for_termination(self) -> None:
        """Wait until the pod must stop or has exceeded its activeDeadlineSeconds, and keep its readiness current."""
        seconds = objects.spec(self._pod).get("activeDeadlineSeconds")
        deadline = asyncio.ensure_future(self._context.clock.sleep(float(seconds))) if seconds is not None else None
        try:
            while not self._must_stop:
                self._changed.clear()
                # The node lifecycle controller sets only Ready to False, and leaves it to the kubelet to restore it.
                if objects.condition_is(self._pod, "ContainersReady") and not objects.condition_is(self._pod, "Ready"):
                    await self._post_status()
                change = asyncio.ensure_future(self._changed.wait())
                try:
                    await asyncio.wait(
                        {change, deadline} if deadline else {change}, return_when=asyncio.FIRST_COMPLETED
                    )
                finally:
                    change.cancel()
                if deadline is not None and deadline.done():
                    return
        finally:
            if deadline is not None:
                deadline.cancel()

    async def _run_init_and_main(self) -> None:
        if not await self._prepare():
            return
        for container, state in zip(
            objects.spec(self._pod).get("initContainers") or [], self._init_states, strict=True
        ):
            state.waiting = ("PodInitializing", "")
            await self._run_with_restarts(container, state, init=True)
            if state.exit is None or state.exit.code != 0:
                for main in self._main_states:
                    main.waiting = main.waiting or ("PodInitializing", "")
                return
        containers = objects.spec(self._pod)["containers"]
        async with asyncio.TaskGroup() as group:
            for container, state in zip(containers, self._main_states, strict=True):
                group.create_task(self._run_with_restarts(container, state, init=False))

    async def _prepare(self) -> bool:
        """Wait until the pod's volumes and configuration are available. Return False if it is stopped first."""
        await self._post_status()
        while not self._stopping:
            try:
                await self._context.runtime.prepare(self._pod)
            except NotReadyYetError as error:
                await self._report_and_wait(error, *self._main_states)
            else:
                return not self._stopping
        return False

    async def _report_and_wait(self, error: NotReadyYetError, *states: ContainerState) -> None:
        for state in states:
            state.waiting = (error.waiting, str(error))
        await self._post_status()
        await self._context.events.record(self._pod, "Warning", error.event, str(error))
        await self._context.clock.sleep(self._context.timings.prepare_retry)

    async def _run_with_restarts(self, container: JsonObject, state: ContainerState, *, init: bool) -> None:
        # An init container that has succeeded never runs again, even with restartPolicy Always.
        policy = "OnFailure" if init and self._restart_policy == "Always" else self._restart_policy
        exit_count = 0
        while not self._stopping:
            try:
                await self._run_once(container, state, init=init)
            except NotReadyYetError as error:  # A kubelet pulls each image just before it starts the container.
                await self._report_and_wait(error, state)
                continue
            await self._post_status()
            result = state.exit
            if result is None or not self._should_restart(policy, result):
                return
            exit_count += 1
            base = self._context.timings.restart_backoff
            # The first restart is immediate. After that, the delay starts at `base` and doubles.
            backoff = 0.0 if exit_count == 1 else min(base * 2 ** (exit_count - 2), base * _MAX_BACKOFF_FACTOR)
            if backoff:
                state.last_exit, state.exit = result, None
                state.waiting = ("CrashLoopBackOff", f"back-off {backoff:g}s restarting failed container={state.name}")
                await self._post_status()
                await self._context.clock.sleep(backoff)
            state.restarts += 1
            state.last_exit, state.exit, state.waiting = result, None, None

    def _should_restart(self, policy: str, result: ContainerExit) -> bool:
        return not self._stopping and will_restart(policy, result)

    async def _run_once(self, container: JsonObject, state: ContainerState, *, init: bool) -> None:
        clock = self._context.clock
        try:
            run = await self._start(container, state.restarts)
        except StartError as error:
            state.started_at = clock.now()
            state.waiting = None
            state.exit = ContainerExit(error.exit_code, clock.now(), error.reason, error.message)
            await self._context.events.record(self._pod, "Warning", "Failed", f"Error: {error.message}")
            return
        self._running_containers[state.name] = run
        state.waiting, state.exit, state.ready = None, None, False
        state.started_at = clock.now()
        state.container_id = f"sandbox://{self.uid}/{state.name}/{state.restarts}"
        if not init:
            delay = self._context.runtime.ready_delay(self._pod)
            readiness = asyncio.ensure_future(self._become_ready(state, delay))
        else:
            readiness = None
        try:
            await self._post_status()
            state.exit = await run.wait()
        finally:
            if readiness is not None:
                readiness.cancel()
            del self._running_containers[state.name]
        state.ready = False

    async def _start(self, container: JsonObject, restart_count: int) -> RunningContainer:
        """Start a container. If this is cancelled midway, wait for the start and then stop the container."""
        starting = asyncio.ensure_future(self._context.runtime.start(self._pod, container, restart_count))
        try:
            return await asyncio.shield(starting)
        except asyncio.CancelledError:
            with contextlib.suppress(StartError, NotReadyYetError):
                await (await starting).stop(grace=0)
            raise

    async def _become_ready(self, state: ContainerState, delay: float | None) -> None:
        """Report the container as ready after `delay` seconds, or never if `delay` is None."""
        if delay is None:
            return
        if delay > 0:
            await self._context.clock.sleep(delay)
        state.ready = True
        await self._post_status()

    async def _stop(self, containers_task: asyncio.Future[None]) -> None:
        """Stop the containers within the grace period, which a later delete may shorten."""
        self._stopping = True
        while not containers_task.done():
            grace = self._grace_period()
            self._changed.clear()
            runs = list(self._running_containers.values())
            if not runs:
                # No container is running, so cancel any restart backoff or volume setup.
                containers_task.cancel()
                with contextlib.suppress(asyncio.CancelledError):
                    await containers_task
                return
            stops: asyncio.Future[list[None]] = asyncio.gather(*(run.stop(grace) for run in runs))
            try:
                # If the grace period gets shorter, the outer loop stops the containers again with the new value.
                while not stops.done() and self._grace_period() >= grace:
                    await self._wait_for_stop_or_change(stops)
                if stops.done():
                    await asyncio.wait({containers_task})
            finally:
                stops.cancel()
                await asyncio.gather(stops, return_exceptions=True)

    async def _wait_for_stop_or_change(self, stops: asyncio.Future[list[None]]) -> None:
        self._changed.clear()
        change = asyncio.ensure_future(self._changed.wait())
        try:
            waited: set[asyncio.Future[Any]] = {stops, change}
            await asyncio.wait(waited, return_when=asyncio.FIRST_COMPLETED)
        finally:
            change.cancel()

    def _grace_period(self) -> float:
        """Return the current termination grace period in seconds."""
        if self._object_gone:
            return _FORCE_DELETE_GRACE
        seconds = objects.metadata(self._pod).get("deletionGracePeriodSeconds")
        if seconds is None:
            seconds = objects.spec(self._pod).get("terminationGracePeriodSeconds", 30)
        return float(seconds)

    async def _finish(self) -> None:
        """Post the final status, wait for the pod to be deleted, and then remove its object and files."""
        if not self._object_gone and not objects.is_finished_pod(self._pod):
            self._mark_unfinished_as_killed()
            await self._post_status(final=True)
        while not self._object_gone and not objects.is_deleting(self._pod):
            # Keep the logs of a finished pod available until the pod is deleted.
            self._changed.clear()
            await self._changed.wait()
        if not self._object_gone:
            await self._delete_pod_object()
            while not self._object_gone:
                self._changed.clear()
                await self._changed.wait()
        await self._context.runtime.forget(self._pod)

    def _mark_unfinished_as_killed(self) -> None:
        """Report containers that never ran, or whose exit was not observed, as killed."""
        if not self._stopping:
            return
        now = self._context.clock.now()
        for state in self._main_states:
            if state.exit is None:
                reason, text = "ContainerStatusUnknown", "the pod was stopped before this container exited"
                state.exit = ContainerExit(137, now, reason, text)  # 128 + SIGKILL
                state.waiting = None

    async def _post_status(self, *, final: bool = False) -> None:
        """Write the pod's status, unless the pod is gone. Only the `final` write may report Succeeded or Failed."""
        async with self._status_lock:
            if self._object_gone:
                return
            failed_init = any(state.exit is not None and state.exit.code != 0 for state in self._init_states)
            if final and (failed_init or self._deadline_failure):
                phase = "Failed"
            else:
                phase = pod_phase(self._restart_policy, self._main_states, stopping=final or self._stopping)
                if phase in objects.FINISHED_PHASES and not final:
                    # A terminal phase is posted only once, by `_finish`, after all containers have stopped.
                    return
            body = pod_status(
                self._pod,
                self._main_states,
                self._init_states,
                phase=phase,
                address=self._context.address,
                now=self._context.clock.now(),
            )
            if final:
                body |= self._deadline_failure or self._shutdown_status
            # The UID keeps the patch from changing a new pod with the same name.
            patch = {"metadata": {"uid": self.uid}, "status": body}
            path = resources.path(resources.PODS, *objects.key(self._pod), sub="status")
            await self._patch_with_retry(path, patch)

    async def _patch_with_retry(self, path: str, patch: JsonObject) -> None:
        """Send a status patch and retry until the server accepts it or rejects it permanently (404 or 422).

        Only this worker knows how the containers exited, so the update must not be lost.
        """
        backoff = 0.05
        while not self._object_gone:
            try:
                self._update_if_newer(await self._context.client.patch(path, patch, STRATEGIC_PATCH))
            except (ApiStatusError, OSError) as error:
                if isinstance(error, ApiStatusError) and error.code in (404, 422):
                    log.debug("pod status rejected", pod=path, error=str(error))
                    return
                log.info("pod status update failed, retrying", pod=path, error=str(error))
                await self._context.clock.sleep(backoff)
                backoff = min(backoff * 2, 5.0)
            else:
                return

    def _update_if_newer(self, pod: JsonObject) -> None:
        if objects.revision(pod) > objects.revision(self._pod):
            self._pod = pod
            if objects.is_deleting(pod):
                self._changed.set()

    async def _delete_pod_object(self) -> None:
        path = resources.path(resources.PODS, *objects.key(self._pod))
        options = {"gracePeriodSeconds": 0, "preconditions": {"uid": self.uid}}
        backoff = 0.05
        while not self._object_gone:
            try:
                await self._context.client.delete(path, options)
            except (ApiStatusError, OSError) as error:
                if isinstance(error, ApiStatusError) and error.code == 404:
                    return
                await self._context.clock.sleep(backoff)
                backoff = min(backoff * 2, 5.0)
            else:
                return
