"""Monitors that check the operator's guarantees against the record of a run.

Each monitor sees every recorded entry in order, together with the cluster state at that moment. It never queries the
operator. Violations start with the monitor's ID: S for safety, L for liveness, H for schedules, R for reclaims, U for
the UPS and W for wakes. Every monitor needs a unit test that makes it report a violation. See
docs/design/crash-safety.md.
"""

from typing import TYPE_CHECKING, Final

from harness.monitors.apps import AppsStopFirst
from harness.monitors.base import Monitor, ReplayState, RunHistory, TargetRead
from harness.monitors.claims import (
    CompletedWhenOff,
    DeletionsComplete,
    ReadyOnlyAfterBoot,
    ReadyOrEndedInTime,
    ValidPhaseTransitions,
)
from harness.monitors.decisions import (
    KeptOnAfterBoot,
    NoCommandWithoutReason,
    NoPodPoweredOffUnevicted,
    NoPowerCycleWhileRequested,
    NoPowerOffUnderOwner,
    NoReclaimWithoutPowerButton,
    NoShutdownWhileSilent,
)
from harness.monitors.hosts import HostOutlastsDependents
from harness.monitors.power import (
    AllowedTargets,
    BoundedCommands,
    NoJobsWhileReclaimed,
    NoObsoleteJobUnsuspended,
    NoPowerOffWhileClaimed,
    OneOperationAtATime,
    WakesOnlyWhileClaimed,
)
from harness.monitors.reclaims import (
    NoClaimWhileReclaimed,
    NoPowerCommandAfterReclaimRequest,
    NoPowerOffDuringReturnGrace,
    ReclaimRequestsProcessed,
    ScheduleToggledOncePerRequest,
)
from harness.monitors.requests import ListedRequestsExist, OneClaimAtATime, UserRequestsKept
from harness.monitors.schedules import ClaimKeptDuringWindow, NoClaimLeftBehind, OffOutsideWindow
from harness.monitors.system import BecomesIdle, ConvergesAfterFaults, NoSecretLeaks, TargetSizeMatchesClaims
from harness.monitors.ups import NoClaimOrShutdownBeforeResume, ShedMachinesReturn, ShedsOnlyWhatItMay
from harness.monitors.wakes import IdleReleaseSparesNeededPods, MaintenanceTakesTurns, WakesOnlyForPod
from harness.monitors.writes import ForeignMetadataPreserved, NoStaleLocksOrCordons, WritesHavePreconditions

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from datetime import datetime

MONITORS: Final[tuple[type[Monitor], ...]] = (
    NoPowerOffWhileClaimed,
    NoObsoleteJobUnsuspended,
    OneOperationAtATime,
    CompletedWhenOff,
    WritesHavePreconditions,
    ValidPhaseTransitions,
    BoundedCommands,
    WakesOnlyWhileClaimed,
    UserRequestsKept,
    OneClaimAtATime,
    ListedRequestsExist,
    ForeignMetadataPreserved,
    TargetSizeMatchesClaims,
    NoJobsWhileReclaimed,
    AllowedTargets,
    NoSecretLeaks,
    KeptOnAfterBoot,
    NoPowerOffUnderOwner,
    NoPowerCycleWhileRequested,
    NoCommandWithoutReason,
    NoPodPoweredOffUnevicted,
    NoShutdownWhileSilent,
    HostOutlastsDependents,
    BecomesIdle,
    ReadyOnlyAfterBoot,
    ReadyOrEndedInTime,
    DeletionsComplete,
    NoStaleLocksOrCordons,
    ConvergesAfterFaults,
    OffOutsideWindow,
    NoClaimLeftBehind,
    ClaimKeptDuringWindow,
    NoPowerCommandAfterReclaimRequest,
    NoPowerOffDuringReturnGrace,
    NoClaimWhileReclaimed,
    ScheduleToggledOncePerRequest,
    ReclaimRequestsProcessed,
    NoReclaimWithoutPowerButton,
    ShedsOnlyWhatItMay,
    NoClaimOrShutdownBeforeResume,
    ShedMachinesReturn,
    IdleReleaseSparesNeededPods,
    WakesOnlyForPod,
    MaintenanceTakesTurns,
    AppsStopFirst,
)


def check(history: RunHistory, monitor_types: Sequence[type[Monitor]] = MONITORS) -> list[str]:
    """Replay a run and return one line per violation, prefixed with the ID of the guarantee."""
    return [line for _, line in replay(history, monitor_types)]


def replay(history: RunHistory, monitor_types: Sequence[type[Monitor]]) -> Iterator[tuple[datetime, str]]:
    """Like `check`, but yield each line with the time at which the violation was found."""
    active_monitors = [monitor_type() for monitor_type in monitor_types]
    state = ReplayState(history)
    for entry in history.entries:
        state.apply(entry)
        for monitor in active_monitors:
            yield from ((entry.at, f"{monitor.guarantee}: {line}") for line in monitor.observe(entry, state))
    if history.ended_at is not None:
        for monitor in active_monitors:
            yield from ((history.ended_at, f"{monitor.guarantee}: {line}") for line in monitor.end(state))


__all__ = ["MONITORS", "Monitor", "RunHistory", "TargetRead", "check", "replay"]
