"""Reconstructs the timeline of a reclaim from the write log of the sandbox API server.

In a reclaim, the owner of a machine takes it out of the cluster immediately. The reclaim agent on the machine requests
this, and the manager (the operator's process) removes the pods.
"""

from datetime import datetime
from enum import StrEnum
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from collections.abc import Iterable

LoggedWrite = dict[str, Any]
"""An entry of the write log, with these keys:

* `time`, `verb`, `group`, `resource`, `namespace` and `name` describe the request.
* `agent` is the client's HTTP User-Agent up to the first slash. It can be any client, not only the reclaim agent.
* `fields` lists the paths of the changed fields.
* `type` is the resulting watch event. A graceful pod deletion is `MODIFIED` first, and `DELETED` once the pod is gone.
"""
_RECLAIM_AGENT: Final = "homelab-autoscaler-agent"
_MANAGER: Final = "homelab-autoscaler"


class ReclaimStep(StrEnum):
    """The steps of a reclaim, in the order in which they are written."""

    REQUESTED = "asked"
    """The reclaim agent wrote its request to the Node. No power command is sent from here on."""
    RECLAIMED = "held"
    """The NodeReclaim was created."""
    CORDONED = "cordoned"
    """The node was cordoned."""
    PODS_DELETED = "ejected"
    """The deletion of every pod was requested."""
    SCHEDULE_DISABLED = "unscheduled"
    """The machine's ScheduledMachine was disabled, so that it does not bring the machine back into the cluster."""
    PODS_GONE = "clear"
    """All pods are gone."""


def reclaim_step_times(writes: Iterable[LoggedWrite]) -> dict[ReclaimStep, float]:
    """Return the Unix time of each step, in step order. Steps that have not happened are omitted.

    Args:
        writes: The entries of `/sandbox/writes` since just before the reclaim, oldest first.
    """
    all_writes = list(writes)
    times: dict[ReclaimStep, float] = {}
    for write in all_writes:
        step = _step_for_write(write)
        if step is not None:
            times.setdefault(step, _unix_time(write))
    # The manager disables the schedule after it has deleted the last pod. Until then, more deletions may follow.
    if ReclaimStep.SCHEDULE_DISABLED in times:
        times |= _pod_step_times(all_writes)
    return {step: times[step] for step in ReclaimStep if step in times}


def _step_for_write(write: LoggedWrite) -> ReclaimStep | None:
    """Return the step that this single write completes, or None."""
    resource = write["resource"]
    fields = write["fields"]
    by_manager = write["agent"] == _MANAGER
    if resource == "nodes" and write["group"] == "":  # The operator's own API group also has a resource "nodes".
        if write["agent"] == _RECLAIM_AGENT:
            return ReclaimStep.REQUESTED
        # If the Node's spec was empty before, the log lists only "spec".
        if by_manager and ("spec.unschedulable" in fields or "spec" in fields):
            return ReclaimStep.CORDONED
    if resource == "nodereclaims" and write["verb"] == "create":
        return ReclaimStep.RECLAIMED
    if resource == "scheduledmachines" and by_manager and "spec.schedule.enabled" in fields:
        return ReclaimStep.SCHEDULE_DISABLED
    return None


def _pod_step_times(writes: Iterable[LoggedWrite]) -> dict[ReclaimStep, float]:
    """Return when the manager deleted its last pod and, if all of those pods are gone, when the last disappeared."""
    delete_requested_at: dict[str, float] = {}
    gone_at: dict[str, float] = {}
    for write in writes:
        if write["resource"] != "pods" or write["verb"] != "delete":
            continue
        pod = f"{write['namespace']}/{write['name']}"
        if write["agent"] == _MANAGER:
            delete_requested_at.setdefault(pod, _unix_time(write))
        if write["type"] == "DELETED" and pod in delete_requested_at:
            gone_at[pod] = _unix_time(write)
    if not delete_requested_at:
        return {}
    times = {ReclaimStep.PODS_DELETED: max(delete_requested_at.values())}
    if gone_at.keys() == delete_requested_at.keys():
        times[ReclaimStep.PODS_GONE] = max(gone_at.values())
    return times


def _unix_time(write: LoggedWrite) -> float:
    return datetime.fromisoformat(write["time"]).timestamp()
