"""Describes in one line, for users, why a pod failed or does not start."""

import re
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_autoscaler.power.request import CHECK_CONTAINER, CONTAINER
from homelab_autoscaler.power.result import PowerResult

if TYPE_CHECKING:
    from collections.abc import Sequence

    from homelab_api.core import Pod
    from homelab_api.core.pod import ContainerStatus
    from homelab_autoscaler.runtime.recorder.model import CoreEvent

STARTING_REASONS: Final = frozenset({"ContainerCreating", "PodInitializing"})
"""Waiting reasons of a container that is starting normally."""
CONTAINER_STATUS_UNKNOWN: Final = "ContainerStatusUnknown"
"""The termination reason that the kubelet reports, with a made-up exit code, for a container it cannot find."""
_IGNORED_WARNINGS: Final = frozenset(
    {"FailedScheduling", "DNSConfigForming", "MissingClusterDNS", "FailedToRetrieveImagePullSecret"}
)
"""Warning events that do not stop a pod from starting, or whose problem also shows in the pod's status."""
_COMMAND_LINE_AS_EXECUTABLE: Final = re.compile(r"""(exec: \\?"|executable file `)[^\s"`\\=]*(?=[\s=]|\\+[nt])""")
"""Matches the "executable not found" error of runc or crun when a whole command line was given as the executable.

The match ends after the first word. For example, in `exec: "tool -P secret": not found` it is `exec: "tool`.
"""
_MAX_PROBLEM_LENGTH: Final = 600
_MAX_LOG_LENGTH: Final = 500


def problem_from_status(pod: Pod) -> str:
    """Return a one-line description of the problem in the pod's status, or "" if there is none."""
    status = pod.status
    if status.reason:
        return _format_problem(status.reason, status.message)
    # Check init containers last to first. An earlier one may be a sidecar that was only killed when the pod ended.
    statuses = (*status.container_statuses, *reversed(status.init_container_statuses))
    # Containers that the kubelet lost come last, because their exit code is made up.
    for entry in sorted(statuses, key=lambda entry: entry.termination_reason == CONTAINER_STATUS_UNKNOWN):
        location = f" in container {entry.name}" if len(statuses) > 1 else ""
        code, message = describe_exit(pod, entry)
        if code:
            reason = f"{entry.termination_reason or 'Error'} (exit code {code}){location}"
            return _format_problem(reason, _explain_exit(pod, entry, message))
        if entry.waiting_reason and entry.waiting_reason not in STARTING_REASONS:
            waiting = entry.state["waiting"] or {}
            return _format_problem(entry.waiting_reason + location, str(waiting.get("message") or ""))
    unschedulable = (entry for entry in status.conditions if (entry.type, entry.status) == ("PodScheduled", "False"))
    return next((_format_problem(entry.reason, entry.message) for entry in unschedulable), "")


def describe_exit(pod: Pod, container: ContainerStatus) -> tuple[int, str]:
    """Return a container's exit code and its termination message as text for users, or (0, "") until it exits."""
    code, message = container.terminated or (0, "")
    is_driver = container.name == CONTAINER and names.ANNOTATION_POWER_REQUEST in pod.metadata.annotations
    has_result = is_driver or container.name == CHECK_CONTAINER
    return code, PowerResult.parse(message).describe(code) if has_result else message


def _explain_exit(pod: Pod, container: ContainerStatus, message: str) -> str:
    """Return the end of a failed container's log if the kubelet reports it, or else the command that shows the log."""
    if container.termination_reason != "Error":
        return message  # The message comes from the container runtime.
    if len(message) > _MAX_LOG_LENGTH:
        return f"…{message[-_MAX_LOG_LENGTH:]}"  # A script prints its error last.
    owner = pod.metadata.controller_owner()
    specs = (*pod.spec.containers, *pod.spec.init_containers)
    policy = next((spec.termination_message_policy for spec in specs if spec.name == container.name), "")
    if message or policy != "File" or owner is None or owner.kind != "Job":
        return message
    return f"to see its log, run `kubectl logs job/{owner.name} -c {container.name} -n {pod.namespace}`"


def problem_from_events(pod_events: Sequence[CoreEvent]) -> str:
    """Return the last kubelet warning, or "". Volume and network setup errors appear only in events."""
    if any(event.reason in {"Pulling", "Pulled"} for event in pod_events):
        return ""  # Images are pulled after volume and network setup, so earlier warnings are resolved.
    warnings = (event for event in pod_events if event.type == "Warning" and event.reason not in _IGNORED_WARNINGS)
    last = max(warnings, key=lambda event: str(event.last_timestamp or event.event_time or ""), default=None)
    return _format_problem(last.reason, last.message) if last else ""


def redact_command_line(message: str) -> str:
    """Cut a container runtime error after the first word of a command line, whose arguments may contain Secrets."""
    match = _COMMAND_LINE_AS_EXECUTABLE.search(message)
    if match is None:
        return message
    return f"{message[: match.end()]} … is not an executable. Put each argument in its own list item of `command`"


def _format_problem(reason: str, message: str) -> str:
    text = f"{reason}: {redact_command_line(message)}" if message else reason
    one_line = " ".join(text.split())
    return "".join(c for c in one_line if c.isprintable())[:_MAX_PROBLEM_LENGTH]
