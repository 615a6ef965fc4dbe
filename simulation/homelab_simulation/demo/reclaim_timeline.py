"""Reconstructs the timeline of a reclaim from the API server's write log."""

from __future__ import annotations

from datetime import datetime
from enum import StrEnum
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from collections.abc import Iterable

_AGENT_USER_AGENT: Final = "homelab-autoscaler-agent"
_MANAGER_USER_AGENT: Final = "homelab-autoscaler"


class ReclaimStep(StrEnum):
    """The steps of a reclaim, in the order in which they are written."""

    REQUESTED = "asked"
    """The agent put the request on the Node. No power command is sent from here on."""
    RECLAIMED = "held"
    """The NodeReclaim was created."""
    CORDONED = "cordoned"
    """The node was cordoned."""
    PODS_DELETED = "ejected"
    """The deletion of every pod was requested."""
    SCHEDULE_DISABLED = "unscheduled"
    """The schedule was disabled, so that no window claims the machine again."""
    PODS_GONE = "clear"
    """All pods are gone."""


def reclaim_step_times(writes: Iterable[dict[str, Any]]) -> dict[ReclaimStep, float]:
    """Return the Unix time at which each step was committed. Steps that have not happened are omitted.

    The pod deletions are known to be complete only once the manager has moved on to disabling the schedule.

    Args:
        writes: The entries of `/sandbox/writes` since just before the reclaim, oldest first.
    """
    times: dict[ReclaimStep, float] = {}
    delete_requested_at: dict[str, float] = {}
    removed_at: dict[str, float] = {}
    for write in writes:
        at = datetime.fromisoformat(write["time"]).timestamp()
        if write["resource"] == "pods" and write["verb"] == "delete":
            pod = f"{write['namespace']}/{write['name']}"
            if write["agent"] == _MANAGER_USER_AGENT:
                delete_requested_at.setdefault(pod, at)
            if write["type"] == "DELETED" and pod in delete_requested_at:
                removed_at[pod] = at
        step = _step_for_write(write)
        if step is not None:
            times.setdefault(step, at)
    if delete_requested_at and ReclaimStep.SCHEDULE_DISABLED in times:
        times[ReclaimStep.PODS_DELETED] = max(delete_requested_at.values())
        if delete_requested_at.keys() == removed_at.keys():
            times[ReclaimStep.PODS_GONE] = max(removed_at.values())
    return {step: times[step] for step in ReclaimStep if step in times}


def _step_for_write(write: dict[str, Any]) -> ReclaimStep | None:
    """Return the step that this single write completes, or None."""
    fields = write["fields"]
    match write["group"], write["resource"], write["agent"]:
        case "", "nodes", agent if agent == _AGENT_USER_AGENT:
            return ReclaimStep.REQUESTED
        case "", "nodes", agent if agent == _MANAGER_USER_AGENT and (
            "spec.unschedulable" in fields or "spec" in fields
        ):
            return ReclaimStep.CORDONED
        case _, "nodereclaims", _ if write["verb"] == "create":
            return ReclaimStep.RECLAIMED
        case _, "scheduledmachines", agent if agent == _MANAGER_USER_AGENT and "spec.schedule.enabled" in fields:
            return ReclaimStep.SCHEDULE_DISABLED
    return None
