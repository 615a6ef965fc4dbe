"""Explains why a machine is on or off, what happens next, and what the user can do.

The `explain` command and the web UI show the result. `details` adds the internals.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.conditions import sanitize_message
from homelab_api.meta import format_duration
from homelab_api.v2alpha1 import (
    ClaimCondition,
    ClaimPhase,
    DisplayStatus,
    OnDrainTimeout,
    PowerState,
    ReclaimCondition,
    SlotCondition,
    UpsState,
)
from homelab_autoscaler.claim.availability import find_cordon_obstacle
from homelab_autoscaler.claim.ranking import exhaustion_ends_at
from homelab_autoscaler.claim.sources import describe_requester
from homelab_autoscaler.claim.wording import describe_state
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.drain.policy import (
    claim_drain_timeout,
    current_drain_start,
    describe_force_limit,
    effective_drain_spec,
    shed_drain_timeout,
)
from homelab_autoscaler.lifecycle.node.patches import has_grace_cordon
from homelab_autoscaler.lifecycle.power_status import wording
from homelab_autoscaler.lifecycle.rules import activity
from homelab_autoscaler.lifecycle.rules.conditions import unanswered_wake
from homelab_autoscaler.lifecycle.rules.pause import cordon_pause_end, found_machine_running
from homelab_autoscaler.lifecycle.startup.monitor import fails_at
from homelab_autoscaler.lifecycle.status.display_status import display_status
from homelab_autoscaler.phase import is_cordoned_by_talos
from homelab_autoscaler.power.result import FAILED_ANSWERS
from homelab_autoscaler.slot.depends_on import reported_host_problem
from homelab_autoscaler.slot.freeze import FreezeCause
from homelab_autoscaler.slot.power_cut import find_power_cut, why_claim_rejected
from homelab_autoscaler.ups.state import resume_annotation
from homelab_autoscaler.views.explain import standalone
from homelab_autoscaler.views.explain.details import blocking_message, detail_lines
from homelab_autoscaler.views.explain.features import (
    actions_against_use,
    pool_conditions,
    pool_deadlines,
    pool_outlook,
)
from homelab_autoscaler.views.explain.hosts import active_dependents, describe_awaited_hosts
from homelab_autoscaler.views.maintenance import maintenance_report
from homelab_autoscaler.views.models import Action, Deadline, Explanation
from homelab_autoscaler.views.power_off import describe_power_off, power_off_caveat, why_stays_on
from homelab_autoscaler.views.requests import delay_lines, request_reports
from homelab_autoscaler.views.text import CommandBuilder, condition_lines, sentence

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from homelab_api.meta import Condition
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.schedule.slot_schedule import ClosedSchedule
    from homelab_autoscaler.settings import Settings

_NO_HEARTBEAT_STATUSES: Final = frozenset({DisplayStatus.OFF, DisplayStatus.POWERING_OFF, DisplayStatus.UNKNOWN})
_RELEASED_STATUSES: Final = frozenset({DisplayStatus.SCALING_DOWN, DisplayStatus.DRAINING, DisplayStatus.KEPT_ON})
_CONFIG_ERRORS: Final = frozenset({SlotCondition.UNKNOWN_GROUP, SlotCondition.INVALID_SLOT})


def explain_slot(
    snapshot: SlotSnapshot,
    settings: Settings,
    commands: CommandBuilder,
    schedule_text: str = "",
    closed_schedule: ClosedSchedule | None = None,
    *,
    others: Iterable[SlotSnapshot] = (),
) -> Explanation:
    """Explain the state of a slot's machine.

    Args:
        snapshot: The slot and its related objects.
        settings: The operator's settings.
        commands: Builds the suggested commands.
        schedule_text: The state of the slot's schedule, or "" if it has none.
        closed_schedule: Why the schedule overrules requests now, or None.
        others: The other slots of the pool. They are read only if a maintenance wake is due.
    """
    status = _current_status(snapshot, settings)
    chain = [_summary(other, _current_status(other, settings), settings) for other in active_dependents(snapshot)]
    chain += describe_awaited_hosts(snapshot.slot, snapshot.related_slot) if status is DisplayStatus.PENDING else ()
    summary = " ".join([_summary(snapshot, status, settings), *chain])
    maintenance = maintenance_report(snapshot, settings, others)
    next_step = _next_step(snapshot, status, closed_schedule)
    deadlines = [*_deadlines(snapshot, status, settings), *pool_deadlines(snapshot, maintenance)]
    if snapshot.keep_off and snapshot.keep_off.until:
        deadlines.append(Deadline(snapshot.keep_off.until, "The keep-off ends, and requests count again."))
    return Explanation(
        namespace=snapshot.slot.namespace,
        name=snapshot.slot.name,
        status=status,
        summary=summary,
        requests=request_reports(snapshot.slot),
        power_off_delays=delay_lines(snapshot.slot),
        conditions=tuple(line for line in condition_lines(_abnormal_conditions(snapshot)) if line.text not in summary),
        next=" ".join([next_step, *pool_outlook(snapshot, maintenance)]),
        deadlines=tuple(sorted(deadlines, key=lambda deadline: deadline.at)),
        actions=tuple(_actions(snapshot, status, commands, closed_schedule)),
        details=detail_lines(snapshot, settings, schedule_text),
    )


def _current_status(snapshot: SlotSnapshot, settings: Settings) -> DisplayStatus:
    """Compute the display status again, because the reported one is outdated while the operator is not running."""
    reported = snapshot.slot.status.display_status
    computed = display_status(snapshot, snapshot.slot.status.conditions, settings)
    # Only the operator has followed the heartbeat for long enough to tell these statuses apart.
    return reported if reported and {reported, computed} <= _NO_HEARTBEAT_STATUSES else computed


def _summary(snapshot: SlotSnapshot, status: DisplayStatus, settings: Settings) -> str:
    """Return one or two sentences about what the machine is doing, and why."""
    claim, reclaim = snapshot.owning_claim, snapshot.reclaim
    requested = f"{describe_requester(claim)} requested it" if claim else ""
    if claim and claim.status.requests and all(entry.overruled_by for entry in snapshot.slot.status.requests):
        requested = "its claim has not been released yet"  # For example, during a freeze.
    unclaimed = _why_unclaimed(snapshot)
    blocker = sentence(blocking_message(snapshot, settings))
    is_on = snapshot.power is PowerState.ON
    not_ready = sentence((snapshot.unusable_reason or "") if is_on else wording.describe_power(snapshot))
    reclaim_reason = f" ({sanitize_message(reclaim.spec.reason)})" if reclaim and reclaim.spec.reason else ""
    config_errors = (entry.message for entry in snapshot.slot.status.conditions if entry.type in _CONFIG_ERRORS)
    config_error = next(config_errors, snapshot.unsupported_spec or "it does not belong to a pool")
    predicates = {
        DisplayStatus.OFF: f"is off because {unclaimed}.",
        DisplayStatus.PENDING: (
            f"is claimed and was already on. {not_ready or 'The operator is checking that it is ready.'}"
            if is_on or found_machine_running(snapshot)
            else f"is waiting to be powered on because {requested}. {blocker}"
        ),
        DisplayStatus.BOOTING: f"is booting because {requested}. {_describe_boot(snapshot)}",
        DisplayStatus.READY: f"is on and ready because {requested}.",
        DisplayStatus.CORDONED: f"is on because {requested}. Its node is cordoned, so it accepts no new pods.",
        DisplayStatus.NOT_READY: f"is claimed, but is no longer ready. {not_ready}",
        DisplayStatus.SCALING_DOWN: "is being scaled down because Cluster Autoscaler no longer needs its node.",
        DisplayStatus.DRAINING: f"is being drained because {unclaimed}.",
        DisplayStatus.POWERING_OFF: f"is being powered off because {unclaimed}.",
        DisplayStatus.KEPT_ON: f"stays on although {unclaimed}. {blocker}",
        DisplayStatus.RECLAIMED: f"is not available because its owner has reclaimed it{reclaim_reason}.",
        DisplayStatus.UNMANAGED: f"is not managed by the operator. {sentence(config_error)}",
        DisplayStatus.UNKNOWN: f"may be on or off. It does not respond, and no shutdown was confirmed. {blocker}",
    }
    if wait := activity.reported_wait(snapshot.slot):
        predicates[DisplayStatus.READY] = f"stays on although no pod needs it. {sentence(wait.message)}"
    return f"{snapshot.slot.name} {predicates[status]}".strip()


def _why_unclaimed(snapshot: SlotSnapshot) -> str:
    claim = snapshot.owning_claim
    if snapshot.keep_off:
        return f"it is {snapshot.keep_off.describe()}"
    if claim is not None and claim.phase is ClaimPhase.FAILED:
        return f"its claim {describe_state(claim.phase, claim.status.reason)}"
    return "its claim was released" if claim else "it has no claim"


def _describe_boot(snapshot: SlotSnapshot) -> str:
    if snapshot.unfinished_jobs(names.JOB_TYPE_STARTUP):
        return "Its startup Job has not finished yet."
    if not snapshot.is_running and (report := unanswered_wake(snapshot.slot, snapshot.owning_claim)):
        return sentence(report)
    is_missing = snapshot.node_name and snapshot.node is None
    return "Its node has not joined the cluster yet." if is_missing else sentence(snapshot.unusable_reason or "")


def _next_step(snapshot: SlotSnapshot, status: DisplayStatus, closed_schedule: ClosedSchedule | None) -> str:
    """Return what happens if the user does nothing."""
    if snapshot.freeze is not None and snapshot.group is not None:
        return "The machine is not powered on or off until the freeze ends."
    if snapshot.boot.is_owners and status in _RELEASED_STATUSES:
        return "Its owner powered it on, so the operator drains it, reclaims it for its owner and leaves it on."
    if activity.reported_wait(snapshot.slot):
        return "The operator keeps running its activity check, and powers it off when it is idle and not requested."
    if _is_job_stuck(snapshot):
        return "Its power Job cannot start. The Job continues once you fix the cause."
    is_requested = any(not request.overruled_by and request.wakes for request in snapshot.slot.status.requests)
    stays_off, powers_on = _describe_next_start(snapshot, closed_schedule)
    is_recovering = snapshot.power_cut is not None and snapshot.power_cut.state is UpsState.RECOVERING
    outcome = describe_power_off(snapshot.slot, force=snapshot.is_forced_off, by_user=snapshot.keep_off is not None)
    stays_on = f"When no request counts any more, it is {outcome}."
    becomes_ready = (
        f"It becomes Ready as soon as its {'node can accept pods' if snapshot.node_name else 'probes succeed'}."
    )
    is_running = snapshot.power is PowerState.ON or found_machine_running(snapshot)
    return {
        DisplayStatus.OFF: "It is requested, so it gets a new claim." if is_requested else stays_off,
        DisplayStatus.PENDING: becomes_ready if is_running else powers_on,
        DisplayStatus.BOOTING: becomes_ready,
        DisplayStatus.READY: stays_on,
        DisplayStatus.CORDONED: (
            "Its schedule has closed. It is drained when its pods have finished or the grace period ends."
            if has_grace_cordon(snapshot.node)
            else f"{stays_on} The operator does not uncordon the node."
        ),
        DisplayStatus.NOT_READY: "It becomes Ready again if the node recovers. Without a heartbeat, its claim fails.",
        DisplayStatus.SCALING_DOWN: "Cluster Autoscaler drains it and releases its claim. Then it is powered off.",
        DisplayStatus.DRAINING: "The operator powers it off when its pods are gone.",
        DisplayStatus.POWERING_OFF: (
            "The operator powers it on again when the shutdown has ended."
            if is_requested
            else "It becomes Off when the shutdown is confirmed."
        ),
        DisplayStatus.KEPT_ON: (
            "It stays on until the pool resumes, and is then powered off unless it is requested."
            if is_recovering
            else f"Once nothing else keeps it on, it is {outcome}."
        ),
        DisplayStatus.RECLAIMED: "The operator does not power it on or off until it is returned.",
        DisplayStatus.UNMANAGED: "The operator does not power it on or off until you correct the configuration.",
        DisplayStatus.UNKNOWN: "Its power state stays unknown until its node is Ready or a shutdown succeeds.",
        **standalone.next_steps(snapshot),
    }[status]


def _describe_next_start(snapshot: SlotSnapshot, closed_schedule: ClosedSchedule | None) -> tuple[str, str]:
    """Return when a machine that is off is powered on: without a claim, and with one."""
    stays_off = f"It stays off until {'the keep-off ends and ' if snapshot.keep_off else ''}it is requested."
    powers_on = f"The operator powers it on{' when its host is ready' if snapshot.awaited_host else ''}."
    if find_power_cut(snapshot.group):
        stays_off = powers_on = "It stays off until the power cut is over."
    elif cordon := find_cordon_obstacle(snapshot.slot, snapshot.group, snapshot.node):
        stays_off = f"It stays off and is not offered for new claims, because {cordon.message}."
    elif reported_host_problem(snapshot.slot):
        stays_off = "It stays off while its host is unavailable."
    elif closed_schedule is not None:
        stays_off = sentence(closed_schedule.explanation)
    return stays_off, powers_on


def _deadlines(snapshot: SlotSnapshot, status: DisplayStatus, settings: Settings) -> Iterator[Deadline]:
    claim, freeze = snapshot.owning_claim, snapshot.freeze
    if freeze is not None and freeze.until:
        yield Deadline(freeze.until, "The freeze ends.")
    if snapshot.power is PowerState.ON and (pause_end := cordon_pause_end(snapshot)) is not None:
        yield Deadline(pause_end, "If the node is still cordoned, the claim times out and the machine is powered off.")
    # A claim that found its machine running waits for the node without a deadline.
    is_booting = status is DisplayStatus.BOOTING or (
        status is DisplayStatus.PENDING and snapshot.power is PowerState.OFF
    )
    if is_booting and claim is not None and (deadline := fails_at(snapshot, claim, settings)):
        yield Deadline(deadline, "The claim fails if the machine is not ready by then.")
    drain_spec, drain_start = effective_drain_spec(snapshot), current_drain_start(snapshot)
    if status is DisplayStatus.DRAINING and drain_start and not snapshot.boot.is_owners:
        field = "drain.timeout of the pool" if claim_drain_timeout(snapshot) is None else "drainTimeout of the claim"
        if shed_drain_timeout(snapshot) is not None:
            field = "ups.drainTimeout of the pool"
        limit = f"{field}, {format_duration(drain_spec.timeout)}"
        if (until := drain_start + drain_spec.timeout) > snapshot.now:
            forces = drain_spec.on_timeout is OnDrainTimeout.FORCE
            forced = f"is powered off even if pods remain{describe_force_limit(snapshot)}"
            outcome = forced if forces else "stays on while pods remain"
            yield Deadline(until, f"The drain times out, and the machine {outcome} ({limit}).")
    backoff_until = exhaustion_ends_at(snapshot.slot, snapshot.now, settings)
    if backoff_until and (claim is None or claim.phase is not ClaimPhase.READY):
        yield Deadline(backoff_until, "The backoff after its failed boots ends, and it is offered for claims again.")


def _actions(
    snapshot: SlotSnapshot, status: DisplayStatus, commands: CommandBuilder, closed_schedule: ClosedSchedule | None
) -> Iterator[Action]:
    slot, freeze = snapshot.slot, snapshot.freeze
    if freeze is not None and freeze.cause is FreezeCause.FROZEN:
        yield commands.suggest("End the freeze now", "unfreeze", slot.group)
    if snapshot.group is not None and resume_annotation(snapshot.group):
        yield commands.suggest("If mains power is back, end the power cut", "ups", "resume", slot.group)
    yield from _status_actions(snapshot, status, commands)
    if status in {DisplayStatus.RECLAIMED, DisplayStatus.UNMANAGED}:
        return
    yield from _claim_actions(snapshot, status, commands, closed_schedule)
    yield from standalone.actions(snapshot, status, commands)
    yield from actions_against_use(snapshot)
    may_have_guest = snapshot.activity.has_guest or (snapshot.is_host and snapshot.activity.answer in FAILED_ANSWERS)
    if activity.reported_wait(slot) and not may_have_guest:
        # With `suggest`, the web UI would replace this with its release button, which does not force.
        yield Action(
            "Power it off anyway and keep it off, which can lose unsaved work",
            commands.own("unclaim", slot.name, "--force"),
        )
    if snapshot.is_reclaimable:
        yield commands.suggest("Take the machine out of the cluster for its owner", "reclaim", slot.name)


def _claim_actions(
    snapshot: SlotSnapshot, status: DisplayStatus, commands: CommandBuilder, closed_schedule: ClosedSchedule | None
) -> Iterator[Action]:
    slot, stored = snapshot.slot, snapshot.stored_requests
    if snapshot.keep_off:
        yield commands.suggest("End the keep-off", "keep-off", slot.name, "--undo")
    elif closed_schedule is not None and closed_schedule.kill_switch:
        yield Action("To allow claims again, set spec.killSwitch of the ScheduledMachine to false", None)
    elif why_claim_rejected(slot, snapshot.group):
        yield commands.suggest("Show what the pool is waiting for", "ups", "status")
    elif not (stored.on and snapshot.live_claim):
        is_off = status in {DisplayStatus.OFF, DisplayStatus.UNKNOWN}
        yield commands.suggest("Power the machine on" if is_off else "Keep the machine on", "claim", slot.name)
    if stored.is_releasable and not snapshot.keep_off:  # `unclaim` would also end the keep-off.
        yield commands.suggest("Release the machine", "unclaim", slot.name)
    if snapshot.live_claim and not (snapshot.keep_off or why_stays_on(slot)):
        forces = effective_drain_spec(snapshot).on_timeout is OnDrainTimeout.FORCE
        risk = ", which can lose data" if forces else ", which interrupts its pods"
        risk = ", as soon as no pod mounts its share" if slot.spec.probe else risk
        yield commands.suggest(
            f"Overrule its requests and power it off{power_off_caveat(slot)}{risk}", "keep-off", slot.name
        )


def _status_actions(snapshot: SlotSnapshot, status: DisplayStatus, commands: CommandBuilder) -> Iterator[Action]:
    slot, node_name = snapshot.slot, snapshot.node_name
    match status:
        case DisplayStatus.RECLAIMED:
            yield commands.suggest("Return the machine when its owner has finished", "return", slot.name)
        case DisplayStatus.UNMANAGED:
            invalid = snapshot.unreadable_requester or slot
            noun = "slot" if invalid is slot else invalid.resource.kind
            yield Action(f"Correct the {noun}", commands.kubectl_on("edit", invalid))
        case DisplayStatus.CORDONED if not (has_grace_cordon(snapshot.node) or is_cordoned_by_talos(snapshot.node)):
            yield Action("Let the node accept pods again", commands.kubectl("uncordon", node_name))
        case DisplayStatus.NOT_READY | DisplayStatus.PENDING if snapshot.node and snapshot.is_running:
            yield Action("Inspect the node", commands.kubectl("describe", "node", node_name))
        case DisplayStatus.NOT_READY | DisplayStatus.UNKNOWN if slot.spec.power:
            yield commands.suggest("Read the power state from the device", "power", "status", slot.name)
        case DisplayStatus.DRAINING | DisplayStatus.SCALING_DOWN:
            selector = f"--field-selector=spec.nodeName={node_name}"
            yield Action("List the remaining pods", commands.kubectl("get", "pods", "-A", selector))
    for job in snapshot.jobs:
        if not job.finished and _is_job_stuck(snapshot):
            pods = commands.kubectl("describe", "pods", "-l", f"job-name={job.name}", "-n", job.namespace)
            yield Action("Fix what stops the Job, such as a missing Secret or image. For details", pods)
        if job.failed and any(entry.type == SlotCondition.JOB_FAILED for entry in slot.status.conditions):
            logs = commands.kubectl("logs", f"job/{job.name}", "-n", job.namespace)
            yield Action("Read the log of the failed Job", logs)


def _is_job_stuck(snapshot: SlotSnapshot) -> bool:
    return any(entry.reason == events.JOB_CANNOT_START for entry in _abnormal_conditions(snapshot))


def _abnormal_conditions(snapshot: SlotSnapshot) -> list[Condition]:
    """Return the problems and delays. Freezes and deadlines are left out, because other sections cover them."""
    conditions = [
        *SlotCondition.abnormal(snapshot.slot.status.conditions),
        *ClaimCondition.abnormal(snapshot.owning_claim.status.conditions if snapshot.owning_claim else ()),
        *ReclaimCondition.abnormal(snapshot.reclaim.status.conditions if snapshot.reclaim else ()),
    ]
    return [entry for entry in conditions if entry.reason != FreezeCause.FROZEN] + pool_conditions(snapshot.group)
