"""Pauses the timers of a claim, so that the claim does not fail while it cannot make progress.

| Cause | The pause ends |
|---|---|
| A freeze | with the freeze |
| A power cut, unreadable requests or a wait for a host, unless the power-on command was sent | with its cause |
| The machine's minimum off time, unless the power-on command was sent | with that time |
| A user or another controller has cordoned the Ready Node | with the cordon, or after `MAX_CORDON_WAIT` |
| The claim found its machine running, and the Node cannot accept pods | when the Node can accept pods |

The last two causes are *node waits*. A node wait survives a reboot that takes at most one boot window.

The startup deadline continues with the time that it had left. The claim's other timeouts restart. A single write stores
the remaining time on the claim and moves the deadline past the pause, or removes the deadline if the end of the pause
is unknown. A crash or an operator outage therefore loses nothing.

See docs/design/claims.md.
"""

from dataclasses import replace
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.v2alpha1 import ClaimPhase, PowerState
from homelab_autoscaler.claim.deadlines import MAX_CORDON_WAIT, boot_window, is_past_deadline
from homelab_autoscaler.lifecycle.rules.off_time import find_off_time_wait
from homelab_autoscaler.phase import has_foreign_cordon, has_lasting_cordon
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.slot.future_times import is_far_ahead
from homelab_autoscaler.slot.paused_timers import NodeWait, PausedTimers

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import NodeClaim
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings

_MIN_REMAINING: Final = timedelta(minutes=1)
"""The time that a claim has left at least, if the start of the pause is unknown. The operator may have been down."""


def timeout_start(snapshot: SlotSnapshot, since: datetime) -> datetime:
    """Return the effective start of a timeout that began at `since`. It restarts at the end of each pause."""
    now, claim = snapshot.now, snapshot.owning_claim
    if snapshot.freeze is not None or cordon_pause_end(snapshot) is not None:
        return max(since, now)
    # The record of a released claim is no longer updated.
    recorded = PausedTimers.read(claim) if claim is not None and claim.wants_machine else None
    ends = [pause.until or now for pause in (recorded, Freeze.read(snapshot.group)) if pause is not None]
    return max([since, *(min(end, now) for end in ends)])


def found_machine_running(snapshot: SlotSnapshot) -> bool:
    """Return whether the owning claim is pending for a running machine, and has sent no startup.

    Such a claim must not fail, because that would power off a machine that may be running a user's pods. A machine
    counts as running while its kubelet runs, even if the Node is not Ready, and while it reboots during a node wait.
    """
    claim = _starting_claim(snapshot)
    if claim is None or claim.phase is not ClaimPhase.PENDING or claim.status.power_requested_at is not None:
        return False
    return snapshot.is_running or _is_rebooting(snapshot, claim)


def unusable_node_wait(snapshot: SlotSnapshot) -> str | None:
    """Return why a claim that found its machine running has to wait for the Node, or None if it does not."""
    return snapshot.observation.gate_blocker if found_machine_running(snapshot) else None


def cordon_pause_end(snapshot: SlotSnapshot) -> datetime | None:
    """Return when the pause for a foreign cordon ends at the latest, or None if there is no such pause now."""
    claim = _starting_claim(snapshot)
    if claim is None or not snapshot.node_name or found_machine_running(snapshot):
        return None
    if snapshot.node is not None and not has_foreign_cordon(snapshot.node):
        return None
    if snapshot.power is PowerState.OFF and not _is_rebooting(snapshot, claim):
        return None
    wait = _recorded_wait(claim)
    end = min(wait.since if wait else snapshot.now, snapshot.now).replace(microsecond=0) + MAX_CORDON_WAIT
    return end if snapshot.now < end else None


def updated_claim_pause(snapshot: SlotSnapshot, claim: NodeClaim, settings: Settings) -> PausedTimers | None:
    """Return the pause to record on the slot's active claim, or None if the claim needs no update."""
    now, recorded = snapshot.now.replace(microsecond=0), PausedTimers.read(claim)
    window = boot_window(claim, snapshot.slot, settings)
    wait = _current_wait(snapshot, claim, window)
    # The end of each cause that applies now. None is an unknown end.
    ends = [snapshot.freeze.until] if snapshot.freeze is not None else []
    if claim.is_starting_up and claim.status.power_requested_at is None:
        ends += _ends_of_startup_waits(snapshot)
    if wait is not None and found_machine_running(snapshot):
        ends.append(wait.reboot_until)
    elif wait is not None and (cordon_end := cordon_pause_end(snapshot)) is not None:
        ends.append(min(cordon_end, wait.reboot_until or cordon_end))
    # If no cause applies any more, a pause ends now.
    until = None if None in ends else max([now, *filter(None, ends)]).replace(microsecond=0)

    pause: PausedTimers | None = None
    missed_freeze = Freeze.read(snapshot.group)
    if (active := PausedTimers.read_active(claim, now)) is not None:
        pause = replace(active, until=until)
    elif ends:
        pause = _new_pause(claim, began=snapshot.freeze.since if snapshot.freeze else None, until=until, now=now)
    elif missed_freeze is not None and missed_freeze.until is not None and missed_freeze.since is not None:
        # The freeze is over, but the operator may have been down for all of it.
        pause = _new_pause(claim, began=missed_freeze.since, until=missed_freeze.until.replace(microsecond=0), now=now)
    pause = pause or recorded
    if pause is None:
        return None
    # If a running machine does not come back, a whole startup follows. A deadline from a wrong clock says nothing.
    needs_whole_window = (wait is not None and found_machine_running(snapshot)) or _is_from_future(claim, now)
    if needs_whole_window and pause.remaining_startup_time is not None:
        pause = replace(pause, remaining_startup_time=window)
    pause = replace(pause, node_wait=wait)
    return pause if pause != recorded else None


def _ends_of_startup_waits(snapshot: SlotSnapshot) -> list[datetime | None]:
    if snapshot.power_cut or snapshot.awaited_host:
        return [None]
    off_time = find_off_time_wait(snapshot)
    return [off_time.until] if off_time else []


def _new_pause(
    claim: NodeClaim, *, began: datetime | None, until: datetime | None, now: datetime
) -> PausedTimers | None:
    """Return a new pause, or None if the claim's timers would not have run during it. `began` is None if unknown."""
    previous = PausedTimers.read(claim)
    previous_end = previous.until if previous else None
    # The time before the claim's creation and the previous pause must not count.
    created_at = None if _is_from_future(claim, now) else claim.metadata.creation_timestamp
    paused_at = max(filter(None, (began or now, created_at, previous_end)))
    if until is not None and paused_at >= until:
        return None
    deadline = claim.spec.deadline_at if claim.is_starting_up else None
    if deadline is None:
        return PausedTimers(until)
    if began is None:
        return PausedTimers(until, max(deadline - paused_at, _MIN_REMAINING))
    return PausedTimers(until, deadline - paused_at) if paused_at < deadline else None


def _is_from_future(claim: NodeClaim, now: datetime) -> bool:
    return is_far_ahead(claim.metadata.creation_timestamp, now)


def _current_wait(snapshot: SlotSnapshot, claim: NodeClaim, window: timedelta) -> NodeWait | None:
    """Return the node wait to record, or None if there is none. `window` is the claim's boot window."""
    now, recorded = snapshot.now.replace(microsecond=0), _recorded_wait(claim)
    if snapshot.unfinished_jobs(names.JOB_TYPE_SHUTDOWN) or snapshot.settle_until() is not None:
        return None  # The Node is about to go down, and the claim then needs a startup at once.
    if found_machine_running(snapshot):
        is_unusable = snapshot.power is PowerState.ON and bool(unusable_node_wait(snapshot))
        is_waiting = bool(recorded) or is_unusable or _is_rebooting(snapshot, claim) or is_past_deadline(claim, now)
        is_up = snapshot.is_running
    else:
        may_be_cordoned = claim.is_starting_up and (snapshot.node is None or has_foreign_cordon(snapshot.node))
        is_waiting = cordon_pause_end(snapshot) is not None or (recorded is not None and may_be_cordoned)
        is_up = snapshot.power is PowerState.ON
    if not is_waiting:
        return None
    # `min` corrects times that a user or a wrong clock has put too far in the future.
    recorded = recorded or NodeWait(now)
    reboot_until = None if is_up else min(recorded.reboot_until or now + window, now + window).replace(microsecond=0)
    return NodeWait(min(recorded.since, now), reboot_until)


def _recorded_wait(claim: NodeClaim) -> NodeWait | None:
    """Return the recorded node wait, unless it began before the claim's creation or its power-on."""
    recorded = PausedTimers.read(claim)
    wait = recorded.node_wait if recorded else None
    earliest = claim.status.power_requested_at or claim.metadata.creation_timestamp
    return None if wait is None or (earliest is not None and wait.since < earliest) else wait


def _is_rebooting(snapshot: SlotSnapshot, claim: NodeClaim) -> bool:
    """Return whether a Node that is not Ready went down during a node wait, less than one boot window ago."""
    if (wait := _recorded_wait(claim)) is not None:
        return wait.reboot_until is None or snapshot.now < wait.reboot_until
    # The operator may have been down while the Node was cordoned and still Ready.
    ready, started_at = snapshot.node_ready_condition, claim.status.started_at
    if snapshot.node is None or not has_lasting_cordon(snapshot.node) or ready is None or ready.status != "Unknown":
        return False
    return started_at is not None and ready.last_transition_time is not None and ready.last_transition_time > started_at


def _starting_claim(snapshot: SlotSnapshot) -> NodeClaim | None:
    """Return the owning claim if it is pending or booting, unless the Node is not this slot's machine."""
    claim = snapshot.owning_claim
    return claim if claim and claim.is_starting_up and not snapshot.is_foreign_node else None
