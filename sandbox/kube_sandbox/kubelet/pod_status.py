"""Pure functions that compute a pod's status from the states of its containers."""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from kube_sandbox.apimachinery import objects

if TYPE_CHECKING:
    from datetime import datetime

    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.kubelet.runtime import ContainerExit


@dataclass
class ContainerState:
    """The kubelet's view of one container.

    Attributes:
        name: The container's name.
        image: The image from the pod spec.
        waiting: The reason and message while the container is waiting, otherwise None.
        started_at: When the current or latest run started.
        exit: How the container terminated, or None while it is running or waiting.
        last_exit: How the previous run terminated, if the container was restarted.
        ready: Whether the container has become ready.
        restarts: The restart count.
        container_id: The ID of the latest run, or empty if the container has never run.
    """

    name: str
    image: str = ""
    waiting: tuple[str, str] | None = ("ContainerCreating", "")
    started_at: datetime | None = None
    exit: ContainerExit | None = None
    last_exit: ContainerExit | None = None
    ready: bool = False
    restarts: int = 0
    container_id: str = field(default="")

    @property
    def running(self) -> bool:
        """Whether the container is running."""
        return self.waiting is None and self.exit is None

    def to_json(self) -> JsonObject:
        """Return the container's entry for `status.containerStatuses`."""
        body: JsonObject = {
            "name": self.name,
            "image": self.image,
            "imageID": "",
            "ready": self.ready and self.running,
            "started": self.running,
            "restartCount": self.restarts,
            "state": self._state(),
        }
        if self.container_id:
            body["containerID"] = self.container_id
        if self.last_exit is not None:
            body["lastState"] = {"terminated": _terminated(self.last_exit, started_at=None)}
        return body

    def _state(self) -> JsonObject:
        if self.exit is not None:
            if self.started_at is None:  # The pod was stopped before this container started.
                return {
                    "terminated": {**_terminated(self.exit, started_at=None), "startedAt": None, "finishedAt": None}
                }
            return {"terminated": _terminated(self.exit, self.started_at)}
        if self.waiting is not None:
            reason, message = self.waiting
            return {"waiting": {"reason": reason, **({"message": message} if message else {})}}
        assert self.started_at is not None
        return {"running": {"startedAt": objects.format_time(self.started_at)}}


def _terminated(result: ContainerExit, started_at: datetime | None) -> JsonObject:
    body: JsonObject = {
        "exitCode": result.code,
        "reason": result.reason or ("Completed" if result.code == 0 else "Error"),
        "startedAt": objects.format_time(started_at or result.finished_at),
        "finishedAt": objects.format_time(result.finished_at),
    }
    if result.message:
        body["message"] = result.message
    return body


def will_restart(policy: str, result: ContainerExit) -> bool:
    """Return whether the restart policy restarts a container that exited this way."""
    return policy == "Always" or (policy == "OnFailure" and result.code != 0)


def pod_phase(policy: str, states: list[ContainerState], *, stopping: bool) -> str:
    """Return the pod's `status.phase`.

    Args:
        policy: The pod's restartPolicy.
        states: The states of the main containers.
        stopping: True if no container will be restarted, because the pod is being deleted or was stopped.
    """
    exits = [state.exit for state in states if state.exit is not None]
    if len(exits) == len(states) and (stopping or not any(will_restart(policy, result) for result in exits)):
        return "Failed" if any(result.code != 0 for result in exits) else "Succeeded"
    if all(state.waiting is not None and state.restarts == 0 for state in states):
        return "Pending"
    return "Running"


def pod_status(
    pod: JsonObject,
    states: list[ContainerState],
    init_states: list[ContainerState],
    *,
    phase: str,
    address: str,
    now: datetime,
) -> JsonObject:
    """Return the pod status to post.

    Unchanged conditions keep their transition times. The PodScheduled condition is left to the scheduler.

    Args:
        pod: The latest known state of the pod.
        states: The states of the main containers.
        init_states: The states of the init containers.
        phase: The result of `pod_phase`.
        address: Used as both hostIP and podIP.
        now: The current time.
    """
    timestamp = objects.format_time(now)
    initialized = all(state.exit is not None and state.exit.code == 0 for state in init_states)
    ready = phase == "Running" and all(state.ready and state.running for state in states)
    unready = [state.name for state in states if not (state.ready and state.running)]
    not_ready_fields: JsonObject = {}
    if phase in objects.FINISHED_PHASES:
        not_ready_fields = {"reason": "PodCompleted" if phase == "Succeeded" else "PodFailed"}
    elif not ready:
        not_ready_fields = {
            "reason": "ContainersNotReady",
            "message": f"containers with unready status: [{' '.join(unready)}]",
        }
    condition_values: dict[str, tuple[bool, JsonObject]] = {
        "PodReadyToStartContainers": (phase == "Running", {}),
        "Initialized": (initialized, {} if initialized else {"reason": "ContainersNotInitialized"}),
        "ContainersReady": (ready, not_ready_fields),
        "Ready": (ready, not_ready_fields),
    }
    conditions = []
    for condition_type, (value, extra_fields) in condition_values.items():
        status = "True" if value else "False"
        existing = objects.condition(pod, condition_type)
        transition_time = (
            existing.get("lastTransitionTime") if existing is not None and existing.get("status") == status else None
        )
        conditions.append(
            {
                "type": condition_type,
                "status": status,
                "lastTransitionTime": transition_time or timestamp,
                # The status is sent as a patch, in which None removes the previous value.
                "reason": None,
                "message": None,
                **extra_fields,
            }
        )
    body: JsonObject = {
        "phase": phase,
        "conditions": conditions,
        "hostIP": address,
        "hostIPs": [{"ip": address}],
        "podIP": address,
        "podIPs": [{"ip": address}],
        "startTime": objects.status(pod).get("startTime") or timestamp,
        "containerStatuses": [state.to_json() for state in states],
    }
    if init_states:
        body["initContainerStatuses"] = [state.to_json() for state in init_states]
    return body
