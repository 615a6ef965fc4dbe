"""Why a pod does not run, or failed, in the words of its kubelet or of the scheduler. It decides nothing."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Sequence

    from homelab_api.core import Pod
    from homelab_autoscaler.runtime.recorder.model import CoreEvent

ON_ITS_WAY: Final = frozenset({"ContainerCreating", "PodInitializing"})
"""What a container waits for when nothing is wrong."""
NOT_FOUND: Final = "ContainerStatusUnknown"
"""The end that a kubelet makes up, with code and message, for a container that is not there when its pod ends."""
_NO_OBSTACLE: Final = frozenset(
    {"FailedScheduling", "DNSConfigForming", "MissingClusterDNS", "FailedToRetrieveImagePullSecret"}
)
"""Warnings in spite of which a pod starts, unless its status says otherwise."""
_LINE_AS_PROGRAM: Final = re.compile(r"""(exec: \\?"|executable file `)[^\s"`\\=]*(?=[\s=]|\\+[nt])""")
_LONGEST: Final = 600


def of_status(pod: Pod) -> str:
    """Reason and message in one line; "" where the status shows nothing wrong."""
    status = pod.status
    if status.reason:
        return _line(status.reason, status.message)
    # Sidecars are among the init containers, and are killed when the others have ended: that is no cause.
    told = (*status.container_statuses, *reversed(status.init_container_statuses))
    for entry in sorted(told, key=lambda entry: entry.end_reason == NOT_FOUND):
        which = f" in container {entry.name}" if len(told) > 1 else ""
        code, message = entry.terminated or (0, "")
        if code:
            return _line(f"{entry.end_reason or 'Error'} (exit code {code}){which}", message)
        if entry.waits_for and entry.waits_for not in ON_ITS_WAY:
            return _line(entry.waits_for + which, str((entry.state["waiting"] or {}).get("message") or ""))
    unplaced = (entry for entry in status.conditions if (entry.type, entry.status) == ("PodScheduled", "False"))
    return next((_line(entry.reason, entry.message) for entry in unplaced), "")


def of_events(said: Sequence[CoreEvent]) -> str:
    """The last warning of a kubelet, or "". A volume or a network that cannot be set up shows in no status."""
    if any(event.reason in {"Pulling", "Pulled"} for event in said):
        return ""  # Volumes and network come before images: what was wrong with them is over.
    warnings = (event for event in said if event.type == "Warning" and event.reason not in _NO_OBSTACLE)
    last = max(warnings, key=lambda event: str(event.last_timestamp or event.event_time or ""), default=None)
    return _line(last.reason, last.message) if last else ""


def without_arguments(message: str) -> str:
    """A runtime's message, cut where it quotes a whole command line: the kubelet has filled Secrets into that."""
    found = _LINE_AS_PROGRAM.search(message)
    if found is None:
        return message
    return f"{message[: found.end()]} … is no program: give each word of `command` an entry of its own"


def _line(reason: str, message: str) -> str:
    text = " ".join((f"{reason}: {without_arguments(message)}" if message else reason).split())
    return "".join(c for c in text if c.isprintable())[:_LONGEST]
