"""Why a pod does not run, or failed, in the words of its kubelet or of the scheduler. It decides nothing."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_api.core import Pod
    from homelab_autoscaler.runtime.recorder.model import CoreEvent

ON_ITS_WAY: Final = frozenset({"ContainerCreating", "PodInitializing"})
"""What a container waits for when nothing is wrong."""
_LONGEST: Final = 600


def of_status(pod: Pod) -> str:
    """Reason and message in one line; "" where the status shows nothing wrong."""
    status = pod.status
    if status.reason:
        return _line(status.reason, status.message)
    for entry in (*status.init_container_statuses, *status.container_statuses):
        code, message = entry.terminated or (0, "")
        if code:
            reason = (entry.state["terminated"] or {}).get("reason") or "Error"
            return _line(f"{reason} (exit code {code})", message)
        if entry.waits_for and entry.waits_for not in ON_ITS_WAY:
            return _line(entry.waits_for, str((entry.state["waiting"] or {}).get("message") or ""))
    unplaced = (entry for entry in status.conditions if (entry.type, entry.status) == ("PodScheduled", "False"))
    return next((_line(entry.reason, entry.message) for entry in unplaced), "")


def of_events(said: Iterable[CoreEvent]) -> str:
    """The last warning of a kubelet, or "". A volume or a network that cannot be set up shows in no status."""
    warnings = (event for event in said if event.type == "Warning" and event.reason != "FailedScheduling")
    last = max(warnings, key=lambda event: str(event.last_timestamp or event.event_time or ""), default=None)
    return _line(last.reason, last.message) if last else ""


def _line(reason: str, message: str) -> str:
    text = " ".join((f"{reason}: {message}" if message else reason).split())
    return "".join(c for c in text if c.isprintable())[:_LONGEST]
