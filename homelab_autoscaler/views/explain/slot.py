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
    Reason,
    ReclaimCondition,
    SlotCondition,
    UpsState,
)
from homelab_autoscaler.claim.availability import find_cordon_obstacle
from homelab_autoscaler.claim.ranking import exhaustion_ends_at
from homelab_autoscaler.claim.sources import (
    ADOPTION,
    DEPENDENCY,
    MANUAL,
    ROLLOUT,
    SCHEDULE,
    describe_requester,
    source_of,
)
from homelab_autoscaler.claim.take_back import TakeBack
from homelab_autoscaler.claim.transitions import end_reason
from homelab_autoscaler.claim.wording import describe_state
from homelab_autoscaler.demand.idle import stored_need
from homelab_autoscaler.lifecycle import activity, events
from homelab_autoscaler.lifecycle.node.patches import has_grace_cordon
from homelab_autoscaler.lifecycle.pause import cordon_pause_end, found_machine_running
from homelab_autoscaler.lifecycle.power_status import wording
from homelab_autoscaler.lifecycle.power_status.condition import unanswered_wake
from homelab_autoscaler.lifecycle.shutdown.drain_policy import (
    claim_drain_timeout,
    current_drain_start,
    describe_force_limit,
    effective_drain_spec,
    shed_drain_timeout,
)
from homelab_autoscaler.lifecycle.startup.monitor import fails_at
from homelab_autoscaler.lifecycle.status.display_status import display_status
from homelab_autoscaler.phase import is_cordoned_by_talos
from homelab_autoscaler.schedule.slot_schedule import has_grace_period
from homelab_autoscaler.slot.depends_on import reported_host_problem
from homelab_autoscaler.slot.freeze import FreezeCause
from homelab_autoscaler.slot.power_cut import find_power_cut
from homelab_autoscaler.ups.state import resume_annotation
from homelab_autoscaler.views.explain import standalone
from homelab_autoscaler.views.explain.details import blocking_message, detail_lines
from homelab_autoscaler.views.explain.expiry import describe_expiry
from homelab_autoscaler.views.explain.features import (
    actions_against_use,
    describe_requesters,
    pool_conditions,
    pool_deadlines,
    pool_outlook,
)
from homelab_autoscaler.views.explain.hosts import active_dependents, describe_awaited_hosts
from homelab_autoscaler.views.maintenance import maintenance_report
from homelab_autoscaler.views.models import Action, Deadline, Explanation
from homelab_autoscaler.views.power_off import power_off_caveat, why_stays_on
from homelab_autoscaler.views.text import CommandBuilder, condition_lines, sentence

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from homelab_api.meta import Condition
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
    from homelab_autoscaler.schedule.slot_schedule import ClosedSchedule
    from homelab_autoscaler.settings import Settings

_NO_HEARTBEAT_STATUSES: Final = frozenset({DisplayStatus.OFF, DisplayStatus.POWERING_OFF, DisplayStatus.UNKNOWN})
_RELEASED_STATUSES: Final = frozenset({DisplayStatus.SCALING_DOWN, DisplayStatus.DRAINING, DisplayStatus.KEPT_ON})
_CONFIG_ERRORS: Final = frozenset({SlotCondition.UNKNOWN_GROUP, SlotCondition.INVALID_SLOT})
_RELEASE_CAUSES: Final = {Reason.IDLE: "no pod needed it", Reason.UPS_SHED: "its claim was released in a power cut"}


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
        closed_schedule: Why the schedule forbids a claim now, or None if it allows one.
        others: The other slots of the pool. They are read only if a maintenance wake is due.
    """
    status = _current_status(snapshot, settings)
    chain = [_summary(other, _current_status(other, settings), settings) for other in active_dependents(snapshot)]
    chain += describe_awaited_hosts(snapshot.slot, snapshot.related_slot) if status is DisplayStatus.PENDING else ()
    summary = " ".join([_summary(snapshot, status, settings), *chain])
    maintenance = maintenance_report(snapshot, settings, others)
    next_step = (
        _next_step_for_owner(snapshot, status)
        or _next_step_if_in_use(snapshot)
        or _next_step_if_kept_off(snapshot, status)
        or _next_step(snapshot, status, closed_schedule)
    )
    deadlines = [*_deadlines(snapshot, status, settings), *pool_deadlines(snapshot, maintenance)]
    if snapshot.keep_off and snapshot.keep_off.until:
        deadlines.append(Deadline(snapshot.keep_off.until, "The keep-off ends, and the machine can be claimed again."))
    return Explanation(
        namespace=snapshot.slot.namespace,
        name=snapshot.slot.name,
        status=status,
        summary=summary,
        conditions=tuple(line for line in condition_lines(_abnormal_conditions(snapshot)) if line.text not in summary),
        next=" ".join([next_step, *pool_outlook(snapshot, maintenance, summary)]),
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
    if claim is not None and source_of(claim) is ADOPTION:
        is_restored = names.ANNOTATION_RESTORED_AFTER_TEST in claim.metadata.annotations
        is_off = status is DisplayStatus.BOOTING or snapshot.power is PowerState.OFF
        requested = (
            "it has a claim" if is_off or is_restored else "it was already running when it was added to its pool"
        )
    elif claim is not None and awaits_power_test(claim):
        requested = f"`homelab-autoscaler power test {claim.slot_name} --yes` has not passed yet"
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
    if claim is None:
        return "its claim was released in a power cut" if ShedClaim.read(snapshot.slot) else "it has no claim"
    if claim.wants_machine:
        return "it was released before its new claim was created"
    if claim.phase is ClaimPhase.FAILED:
        return f"its claim {describe_state(claim.phase, claim.status.reason)}"
    return _RELEASE_CAUSES.get(end_reason(claim), "its claim was released")


def _describe_boot(snapshot: SlotSnapshot) -> str:
    if snapshot.unfinished_jobs(names.JOB_TYPE_STARTUP):
        return "Its startup Job has not finished yet."
    if not snapshot.is_running and (report := unanswered_wake(snapshot.slot, snapshot.owning_claim)):
        return sentence(report)
    is_missing = snapshot.node_name and snapshot.node is None
    return "Its node has not joined the cluster yet." if is_missing else sentence(snapshot.unusable_reason or "")


def _next_step_for_owner(snapshot: SlotSnapshot, status: DisplayStatus) -> str:
    """Return what happens instead of a shutdown to a machine that its owner powered on, or ""."""
    if snapshot.freeze is not None or not snapshot.is_recorded_as_owners or status not in _RELEASED_STATUSES:
        return ""
    return "Its owner powered it on, so the operator drains it, reclaims it for its owner and leaves it on."


def _next_step_if_in_use(snapshot: SlotSnapshot) -> str:
    if activity.reported_wait(snapshot.slot) is None:
        return ""
    return "The operator keeps running its activity check, and powers it off when it is idle and no pod needs it."


def _next_step_if_kept_off(snapshot: SlotSnapshot, status: DisplayStatus) -> str:
    """Return what happens to a machine that is kept off, or "" if it is the same as after any release."""
    claim, keep_off = snapshot.owning_claim, snapshot.keep_off
    if keep_off is None or status in {DisplayStatus.RECLAIMED, DisplayStatus.UNMANAGED}:
        return ""
    if claim is not None and claim.wants_machine:
        when = " when the pool is no longer frozen" if snapshot.freeze else ""
        return f"It is {keep_off.describe()}, so the operator releases its claim{when}."
    return "No pod or schedule can power it on until the keep-off ends." if status is DisplayStatus.OFF else ""


def _next_step(snapshot: SlotSnapshot, status: DisplayStatus, closed_schedule: ClosedSchedule | None) -> str:
    """Return what happens if the user does nothing."""
    claim, freeze = snapshot.owning_claim, snapshot.freeze
    if freeze is not None and snapshot.group is not None:
        return "The machine is not powered on or off until the freeze ends."
    if _is_job_stuck(snapshot):
        return "Its power Job cannot start. The Job continues once you fix the cause."
    is_claimed = claim is not None and claim.wants_machine
    if not is_claimed and find_claim_to_renew(snapshot.slot, snapshot.claims):
        return "A user has claimed it, so the operator keeps claiming it until that claim ends or you run `unclaim`."
    stays_off, powers_on = _describe_next_start(snapshot, closed_schedule)
    is_recovering = snapshot.power_cut is not None and snapshot.power_cut.state is UpsState.RECOVERING
    stays_on = _describe_end_of_claim(snapshot)
    becomes_ready = (
        f"It becomes Ready as soon as its {'node can accept pods' if snapshot.node_name else 'probes succeed'}."
    )
    is_running = snapshot.power is PowerState.ON or found_machine_running(snapshot)
    return {
        DisplayStatus.OFF: stays_off,
        DisplayStatus.PENDING: becomes_ready if is_running else powers_on,
        DisplayStatus.BOOTING: becomes_ready,
        DisplayStatus.READY: stays_on,
        DisplayStatus.CORDONED: (
            "Its schedule has closed. It is drained when its pods have finished or the grace period ends."
            if has_grace_cordon(snapshot.node)
            else f"{stays_on} The operator does not uncordon the node."
        ),
        DisplayStatus.NOT_READY: (
            f"It may be rebooting. {stays_on}"
            if claim is not None and cordon_extension_end(claim, snapshot.node, snapshot.now)
            else "It becomes Ready again if the node recovers. Without a heartbeat, its claim fails."
        ),
        DisplayStatus.SCALING_DOWN: "Cluster Autoscaler drains it and releases its claim. Then it is powered off.",
        DisplayStatus.DRAINING: "The operator powers it off when its pods are gone.",
        DisplayStatus.POWERING_OFF: (
            "The operator powers it on again when the shutdown has ended."
            if is_claimed
            else "It becomes Off when the shutdown is confirmed."
        ),
        DisplayStatus.KEPT_ON: (
            "It stays on until the pool resumes, and is then powered off unless it is requested."
            if is_recovering
            else "The operator drains it and powers it off as soon as nothing blocks the shutdown."
        ),
        DisplayStatus.RECLAIMED: "The operator does not power it on or off until it is returned.",
        DisplayStatus.UNMANAGED: "The operator does not power it on or off until you correct the configuration.",
        DisplayStatus.UNKNOWN: "Its power state stays unknown until its node is Ready or a shutdown succeeds.",
        **standalone.next_steps(snapshot, stays_on),
    }[status]


def _describe_next_start(snapshot: SlotSnapshot, closed_schedule: ClosedSchedule | None) -> tuple[str, str]:
    """Return when a machine that is off is powered on: without a claim, and with one."""
    dependent = f"{DEPENDENCY.description}, " if snapshot.dependent_names else ""
    stays_off = f"It stays off until {dependent}{describe_requesters(snapshot.slot, snapshot.group)} claims it."
    stays_off += " If you power it on, it stays on." if find_interrupted_claim(snapshot.slot, snapshot.claims) else ""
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


def _describe_end_of_claim(snapshot: SlotSnapshot) -> str:
    claim = snapshot.owning_claim
    stays_on = "It stays on until its claim is released."
    if claim is not None and source_of(claim) is SCHEDULE:
        afterwards = "" if has_grace_period(snapshot) else ", and then for as long as a pod needs it"
        stays_on = f"It stays on until the window of its schedule closes{afterwards}."
    elif claim is not None and source_of(claim) is DEPENDENCY:
        stays_on = "It stays on until the machines that depend on it are off."
    elif claim is not None and source_of(claim) is ROLLOUT:
        stays_on = "It stays on until the rollout has ended or timed out, and while its node is cordoned."
    elif claim is not None and cordon_extension_end(claim, snapshot.node, snapshot.now):
        stays_on = "It stays on until its claim expires, and the claim is extended while the node is cordoned."
    elif claim is not None and claim.spec.expires_at:
        stays_on = "It stays on until its claim expires."
    elif claim is not None and carries_request(snapshot.slot, claim) and claim.spec.expires_at is None:
        stays_on = "It stays on until its claim is released. If the claim fails, the operator claims it again."
    elif claim is not None and is_released_when_idle(claim, snapshot.group):
        stays_on = "It stays on until no pod has needed it for the pool's idleTimeout."
    elif claim is not None and snapshot.node_name and not source_of(claim).protects_from_scale_down:
        stays_on = "It stays on until Cluster Autoscaler scales it down or you release its claim."
    return stays_on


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
    if claim is not None and (extended_until := cordon_extension_end(claim, snapshot.node, snapshot.now)):
        yield Deadline(extended_until, "The claim expires even if the node is still cordoned.")
    elif claim is not None and claim.wants_machine and claim.spec.expires_at and not snapshot.unsupported_spec:
        yield Deadline(claim.spec.expires_at, describe_expiry(snapshot, claim, claim.spec.expires_at, settings))
    drain_spec, drain_start = effective_drain_spec(snapshot), current_drain_start(snapshot)
    if status is DisplayStatus.DRAINING and drain_start and not snapshot.is_recorded_as_owners:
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
    if activity.reported_wait(slot) and not snapshot.is_host:
        # With `suggest`, the web UI would replace this with its release button, which does not force.
        yield Action("Power it off anyway, which can lose unsaved work", commands.own("unclaim", slot.name, "--force"))
    if snapshot.is_reclaimable:
        yield commands.suggest("Take the machine out of the cluster for its owner", "reclaim", slot.name)


def _claim_actions(
    snapshot: SlotSnapshot, status: DisplayStatus, commands: CommandBuilder, closed_schedule: ClosedSchedule | None
) -> Iterator[Action]:
    slot, claim = snapshot.slot, snapshot.owning_claim
    if snapshot.keep_off:
        yield commands.suggest("Allow claims again", "keep-off", slot.name, "--undo")
    elif claim is not None and claim.wants_machine and why_stays_on(slot):
        yield commands.suggest("Release the claim, which does not power the machine off", "unclaim", slot.name)
    elif claim is not None and claim.wants_machine:
        release = f"Release the claim, which powers off the machine{power_off_caveat(slot)}, unless it is needed"
        yield commands.suggest(release, "unclaim", slot.name)
        if stored_need(claim) or source_of(claim) is SCHEDULE:
            forces = effective_drain_spec(snapshot).on_timeout is OnDrainTimeout.FORCE
            risk = ", which can lose data" if forces else ", which interrupts its pods"
            risk = ", as soon as no pod mounts its share" if slot.spec.probe else risk
            yield commands.suggest(f"Power it off although it is needed{risk}", "keep-off", slot.name)
    elif ShedClaim.read(slot):
        yield commands.suggest("Leave the machine off after the power cut", "unclaim", slot.name)
    elif (cut := find_power_cut(snapshot.group)) and cut.forbids_claims:
        yield commands.suggest("Show what the pool is waiting for", "ups", "status")
    elif find_claim_to_renew(slot, snapshot.claims):
        yield commands.suggest("Try again now", "claim", slot.name, *(["--force"] if closed_schedule else []))
        yield commands.suggest("Stop requesting the machine", "unclaim", slot.name)
    else:
        yield _claim_action(snapshot, status, commands, closed_schedule)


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


def _claim_action(
    snapshot: SlotSnapshot, status: DisplayStatus, commands: CommandBuilder, closed_schedule: ClosedSchedule | None
) -> Action:
    if closed_schedule is not None and closed_schedule.kill_switch:
        return Action("To allow claims again, set spec.killSwitch of the ScheduledMachine to false", None)
    claim = snapshot.owning_claim
    if status in {DisplayStatus.OFF, DisplayStatus.UNKNOWN}:
        description = "Power the machine on"
    elif status is DisplayStatus.KEPT_ON and (claim is None or (snapshot.slot.spec.probe and not claim.active)):
        description = "Keep the machine on"
    elif TakeBack(snapshot.slot, snapshot.claims).allows(MANUAL):
        description = "Cancel the shutdown and keep the machine on"
    else:
        description = "Claim the machine again after it has been powered off"
    if closed_schedule is None:
        return commands.suggest(description, "claim", snapshot.slot.name)
    return commands.suggest(f"{description}, despite its schedule", "claim", snapshot.slot.name, "--force")


def _abnormal_conditions(snapshot: SlotSnapshot) -> list[Condition]:
    """Return the problems and delays. Freezes and deadlines are left out, because other sections cover them."""
    conditions = [
        *SlotCondition.abnormal(snapshot.slot.status.conditions),
        *ClaimCondition.abnormal(snapshot.owning_claim.status.conditions if snapshot.owning_claim else ()),
        *ReclaimCondition.abnormal(snapshot.reclaim.status.conditions if snapshot.reclaim else ()),
    ]
    return [
        entry for entry in conditions if entry.reason != FreezeCause.FROZEN and entry.type != ClaimCondition.NO_DEADLINE
    ] + pool_conditions(snapshot.group)
