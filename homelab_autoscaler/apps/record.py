"""Decides whether the apps that follow a machine should run. All functions are pure."""

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.meta import abbreviate, format_duration
from homelab_autoscaler.lifecycle.guards.apps import STOPPING_APPS
from homelab_autoscaler.lifecycle.guards.table import PAUSED, all_blockers
from homelab_autoscaler.lifecycle.rules.activity import MEASURING_TIME
from homelab_autoscaler.lifecycle.rules.silence import overdue_at
from homelab_autoscaler.phase import Operation, next_event
from homelab_autoscaler.slot.annotation_values import MAX_TEXT_LENGTH
from homelab_autoscaler.slot.boot.record import State
from homelab_autoscaler.slot.following_apps import AppStop

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from homelab_autoscaler.lifecycle.guards.base import GuardInput
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.slot.following_apps import FollowingApps

STOP_TIMEOUT: Final = timedelta(minutes=20)
"""For everything between the stop and the shutdown Job. KEDA and an HPA each wait five minutes by default."""


def next_record(record: FollowingApps, inputs: GuardInput) -> FollowingApps:
    """Return the record with a new `stop` and `must_be_stopped`. `inputs` are those of the machine's shutdown."""
    if inputs.snapshot.heartbeat_lost is None or inputs.snapshot.has_unrecorded_boot:
        return record
    record = replace(record, stop=_next_stop(record, inputs))
    return replace(record, must_be_stopped=_must_be_stopped(record, inputs))


def recheck_times(record: FollowingApps, inputs: GuardInput) -> Iterator[datetime]:
    """Yield the times at which `next_record` can change without a watch event."""
    if stop := record.current_stop:
        yield stop.began_at + STOP_TIMEOUT
    if silent_for_too_long := overdue_at(inputs.snapshot, inputs.settings):
        yield silent_for_too_long


def _must_be_stopped(record: FollowingApps, inputs: GuardInput) -> bool:
    snapshot, boot = inputs.snapshot, inputs.snapshot.boot
    if snapshot.is_shedding and not snapshot.freeze:
        return True
    if snapshot.is_running:
        is_going_off = record.current_stop is not None or _may_go_off(snapshot)
        return is_going_off or (record.must_be_stopped and not snapshot.is_usable)
    if record.must_be_stopped or snapshot.freeze:
        return record.must_be_stopped
    silent_for_too_long = overdue_at(snapshot, inputs.settings)
    if silent_for_too_long and boot.state is not State.OFF:  # Apps outlast a reboot.
        return snapshot.now >= silent_for_too_long
    return boot.state is not State.UP


def _may_go_off(snapshot: SlotSnapshot) -> bool:
    """Return whether a power-off command is about to be sent, or may still take effect."""
    is_held = snapshot.freeze is not None and not snapshot.has_begun_shutdown_job
    return snapshot.command.may_take_effect or (snapshot.decision_input().shutdown_in_flight and not is_held)


def _next_stop(record: FollowingApps, inputs: GuardInput) -> AppStop | None:
    snapshot, stop = inputs.snapshot, record.stop
    now = snapshot.now.replace(microsecond=0)
    if stop is not None and stop.boot_id != snapshot.boot.id:
        return None
    if not snapshot.is_running:
        return stop
    if stop is None or stop.cancelled_at:
        return AppStop(now, snapshot.boot.id) if _is_waiting_for_apps(inputs) else stop
    if not _may_go_off(snapshot) and (cause := _why_cancelled(stop, inputs)):
        return replace(stop, cancelled_at=now, cancel_cause=abbreviate(cause, MAX_TEXT_LENGTH))
    return _with_progress(stop, inputs)


def _is_shutdown_due(snapshot: SlotSnapshot) -> bool:
    return next_event(snapshot.decision_input()) is Operation.SHUTDOWN_NODE


def _is_waiting_for_apps(inputs: GuardInput) -> bool:
    """Return whether the apps are the first thing that delays an ordinary power-off. Only brief guards follow."""
    if inputs.snapshot.is_forced_off or not _is_shutdown_due(inputs.snapshot):
        return False
    blocker = next(all_blockers(inputs), None)
    return blocker is not None and blocker.reason == STOPPING_APPS


def _why_cancelled(stop: AppStop, inputs: GuardInput) -> str:
    """Return why the power-off for which the apps were stopped does not follow soon, or ""."""
    snapshot = inputs.snapshot
    if snapshot.freeze:
        return snapshot.freeze.message
    if not _is_shutdown_due(snapshot):
        return "the machine was reclaimed" if snapshot.is_reclaimed else "the machine was requested"
    blockers = list(all_blockers(inputs, lambda guard: not guard.is_internal and guard.ordinary is not PAUSED))
    if lasting := next((entry for entry in blockers if entry.reason != STOPPING_APPS), None):
        return lasting.message
    if abs(snapshot.now - stop.began_at) < STOP_TIMEOUT:
        return ""
    running = inputs.operator.mounts.running_apps(snapshot.slot, uncached=False)
    problem = f"{running[0]} did not stop" if running else "no shutdown Job began"
    return f"{problem} within {format_duration(STOP_TIMEOUT)}"


def _with_progress(stop: AppStop, inputs: GuardInput) -> AppStop:
    snapshot = inputs.snapshot
    now = snapshot.now.replace(microsecond=0)
    if stop.pods_gone_at is None:
        if inputs.operator.mounts.running_apps(snapshot.slot, uncached=False):
            return stop
        return replace(stop, pods_gone_at=now)
    if stop.settled_at:
        return stop
    if snapshot.slot.spec.activity_check is None or snapshot.is_tested_off:  # No load is measured.
        return replace(stop, settled_at=now)
    baseline_at = snapshot.activity.baseline_at
    return replace(stop, settled_at=baseline_at and baseline_at + MEASURING_TIME)
