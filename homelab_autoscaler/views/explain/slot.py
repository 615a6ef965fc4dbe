"""Explains why a machine is on or off, what happens next, and what the user can do.

The `explain` command and the web UI show the result. `details` adds the internals.
"""

from typing import TYPE_CHECKING, Final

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
from homelab_autoscaler.claim.ranking import exhaustion_ends_at
from homelab_autoscaler.history.causes import describe_waker
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.drain.policy import (
    claim_drain_timeout,
    current_drain_start,
    describe_force_limit,
    effective_drain_spec,
    shed_drain_timeout,
)
from homelab_autoscaler.lifecycle.node.patches import has_grace_cordon
from homelab_autoscaler.lifecycle.rules import activity
from homelab_autoscaler.lifecycle.rules.pause import cordon_pause_end
from homelab_autoscaler.lifecycle.startup.monitor import fails_at
from homelab_autoscaler.lifecycle.status.display_status import describe_progress
from homelab_autoscaler.phase import has_lasting_cordon
from homelab_autoscaler.power.result import FAILED_ANSWERS
from homelab_autoscaler.slot.depends_on import reported_host_problem
from homelab_autoscaler.slot.expected_metadata import lacks_size_for_waking
from homelab_autoscaler.slot.freeze import FreezeCause
from homelab_autoscaler.slot.power_cut import find_power_cut, why_claim_rejected
from homelab_autoscaler.slot.power_test import needs_retest
from homelab_autoscaler.slot.requests import Mode, current_mode
from homelab_autoscaler.ups.state import resume_annotation
from homelab_autoscaler.views.connections import connection_report, describe_ports
from homelab_autoscaler.views.demand import UNKNOWN_SIZE
from homelab_autoscaler.views.explain.details import detail_lines
from homelab_autoscaler.views.explain.features import (
    actions_against_use,
    pool_conditions,
    pool_deadlines,
    pool_outlook,
)
from homelab_autoscaler.views.explain.hosts import active_dependents, describe_awaited_hosts
from homelab_autoscaler.views.maintenance import maintenance_report
from homelab_autoscaler.views.models import Action, Deadline, Explanation
from homelab_autoscaler.views.outlook import Outlook
from homelab_autoscaler.views.requests import delay_lines, request_reports
from homelab_autoscaler.views.slot_summary import describe_machine
from homelab_autoscaler.views.text import CommandBuilder, condition_lines, sentence
from homelab_autoscaler.views.timetable import timetable_lines

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from homelab_api.meta import Condition
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.schedule.slot_schedule import ClosedSchedule
    from homelab_autoscaler.settings import Settings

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
    slot, reclaim = snapshot.slot, snapshot.reclaim
    status = describe_progress(snapshot, slot.status.conditions, settings).status
    reclaim_reason = f" ({sanitize_message(reclaim.spec.reason)})" if reclaim and reclaim.spec.reason else ""
    chain = [f"{describe_machine(other.slot)}." for other in active_dependents(snapshot)]
    chain += describe_awaited_hosts(slot, snapshot.related_slot) if snapshot.awaited_host else ()
    if snapshot.unsupported_spec and sanitize_message(snapshot.unsupported_spec) not in describe_machine(slot):
        chain.append(sentence(sanitize_message(snapshot.unsupported_spec)))
    if status is DisplayStatus.OFF and lacks_size_for_waking(slot, snapshot.group, snapshot.node):
        chain.append(sentence(f"{UNKNOWN_SIZE} or set spec.nodeCapacity"))
    summary = " ".join([f"{describe_machine(slot)}{reclaim_reason}.", *chain])
    unmentioned = (entry for entry in _abnormal_conditions(snapshot) if entry.message.rstrip(".") not in summary)
    maintenance = maintenance_report(snapshot, settings, others)
    connections, woken_by = connection_report(snapshot, settings), describe_waker(slot)
    next_step = _next_step(
        snapshot, status, closed_schedule, is_watched=bool(connections and not connections.blocked_by)
    )
    deadlines = [*_deadlines(snapshot, status, settings), *pool_deadlines(snapshot, maintenance)]
    if freeze := snapshot.freeze:  # A freeze postpones what would be due before its end.
        deadlines = [entry for entry in deadlines if freeze.until and entry.at >= freeze.until]
    if mode_until := current_mode(slot, snapshot.now)[1]:
        deadlines.append(Deadline(mode_until, "Its mode returns to auto."))
    return Explanation(
        namespace=slot.namespace,
        name=slot.name,
        status=status if snapshot.unsupported_spec else slot.status.display_status,
        summary=summary,
        requests=request_reports(snapshot.slot),
        power_off_delays=delay_lines(snapshot.slot),
        conditions=condition_lines(unmentioned),
        next=" ".join([next_step, *pool_outlook(snapshot, maintenance)]),
        deadlines=tuple(sorted(deadlines, key=lambda deadline: deadline.at)),
        actions=tuple(_actions(snapshot, status, commands, closed_schedule)),
        details=detail_lines(snapshot, settings, schedule_text),
        woken_by=woken_by or None,
        woken_at=snapshot.boot.began_at if woken_by else None,
        wake_on_connection=connections,
        timetable=timetable_lines(snapshot, settings),
    )


def _next_step(
    snapshot: SlotSnapshot, status: DisplayStatus, closed_schedule: ClosedSchedule | None, *, is_watched: bool
) -> str:
    """Return what happens if the user does nothing. `status` is the result of `describe_progress`."""
    if snapshot.is_reclaimed or _is_misconfigured(snapshot):
        end = "it is returned" if snapshot.is_reclaimed else "you correct the configuration"
        return f"The operator does not power it on or off until {end}."
    if snapshot.freeze is not None:
        return "The machine is not powered on or off until the freeze ends."
    if snapshot.boot.is_reclaim_due and snapshot.is_running and not snapshot.live_claim:
        return "Its owner powered it on, so the operator drains it, reclaims it for its owner and leaves it on."
    if activity.reported_wait(snapshot.slot):
        return "The operator keeps running its activity check, and powers it off when it is idle and not requested."
    if _is_job_stuck(snapshot):
        return "Its power Job cannot start. The Job continues once you fix the cause."
    is_requested = any(not request.overruled_by and request.wakes for request in snapshot.slot.status.requests)
    has_probe = snapshot.slot.spec.probe is not None
    return {
        DisplayStatus.OFF: _describe_next_start(
            snapshot, closed_schedule, is_requested=is_requested, is_watched=is_watched
        ),
        DisplayStatus.STARTING: f"It is On as soon as its {'probes succeed' if has_probe else 'node can accept pods'}.",
        DisplayStatus.ON: _describe_next_stop(snapshot),
        DisplayStatus.STOPPING: (
            "The operator powers it on again when the shutdown has ended."
            if is_requested and snapshot.decision_input().shutdown_in_flight
            else f"It is Off when {'' if has_probe else 'its pods are gone and '}its shutdown is confirmed."
        ),
        DisplayStatus.PROBLEM: (
            "The operator waits for it to respond to its probe. A failed probe never causes a power-off."
            if has_probe
            else "The operator waits for its node to be Ready."
            + (" Without a heartbeat, it counts as failed." if snapshot.live_claim else "")
        ),
    }[status]


def _describe_next_start(
    snapshot: SlotSnapshot, closed_schedule: ClosedSchedule | None, *, is_requested: bool, is_watched: bool
) -> str:
    if find_power_cut(snapshot.group):
        return "It stays off until the power cut is over."
    if snapshot.keep_off:
        return "Nothing wakes it while it is set to off."
    if reported_host_problem(snapshot.slot):
        return "It stays off while its host is unavailable."
    if is_requested or snapshot.live_claim:
        forecast = Outlook(snapshot).after_wake()
        start = f"The operator powers it on{' when its host is ready' if snapshot.awaited_host else ''}."
        return sentence(forecast.text, snapshot.slot.name) if forecast.is_blocked else start
    if closed_schedule:
        return sentence(closed_schedule.explanation)
    example = f", for example by {describe_ports(snapshot.slot)}" if is_watched else ""
    return f"It stays off until it is requested{example}."


def _describe_next_stop(snapshot: SlotSnapshot) -> str:
    outlook = Outlook(snapshot)
    if has_grace_cordon(snapshot.node):
        return "Its schedule has closed. It is drained when its pods have finished or the grace period ends."
    if snapshot.live_claim:
        return f"When its last request ends, it is {outlook.describe_later_power_off()}."
    if snapshot.power_cut is not None and snapshot.power_cut.state is UpsState.RECOVERING:
        return "It stays on until the pool resumes, and is then powered off unless it is requested."
    if outlook.find_obstacle():  # The summary has the reason.
        is_final = outlook.find_obstacle(if_set_to_off=True)
        return f"{'The operator does not power' if is_final else 'Only a user or a power cut powers'} it off."
    return f"It is {outlook.describe_later_power_off()}."


def _is_misconfigured(snapshot: SlotSnapshot) -> bool:
    is_reported = any(entry.type in _CONFIG_ERRORS for entry in snapshot.slot.status.conditions)
    return is_reported or snapshot.group is None or bool(snapshot.unsupported_spec)


def _deadlines(snapshot: SlotSnapshot, status: DisplayStatus, settings: Settings) -> Iterator[Deadline]:
    claim, freeze = snapshot.owning_claim, snapshot.freeze
    if freeze is not None and freeze.until:
        yield Deadline(freeze.until, "The freeze ends.")
    if snapshot.power is PowerState.ON and (pause_end := cordon_pause_end(snapshot)) is not None:
        yield Deadline(pause_end, "If the node is still cordoned, the boot times out and the machine is powered off.")
    # A claim that found its machine running waits for the node without a deadline.
    is_booting = status in {DisplayStatus.OFF, DisplayStatus.STARTING} and snapshot.live_claim
    if is_booting and claim is not None and (deadline := fails_at(snapshot, claim, settings)):
        yield Deadline(deadline, "The boot fails if the machine is not ready by then.")
    drain_spec, drain_start = effective_drain_spec(snapshot), current_drain_start(snapshot)
    is_draining = status is DisplayStatus.STOPPING and not snapshot.decision_input().shutdown_in_flight
    if is_draining and drain_start and not snapshot.boot.is_reclaim_due:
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
        yield Deadline(backoff_until, "The backoff after its failed boots ends, and it can be powered on again.")


def _actions(
    snapshot: SlotSnapshot, status: DisplayStatus, commands: CommandBuilder, closed_schedule: ClosedSchedule | None
) -> Iterator[Action]:
    slot, freeze = snapshot.slot, snapshot.freeze
    if freeze is not None and freeze.cause is FreezeCause.FROZEN:
        yield commands.suggest("End the freeze now", "unfreeze", slot.group)
    if snapshot.group is not None and resume_annotation(snapshot.group):
        yield commands.suggest("If mains power is back, end the power cut", "ups", "resume", slot.group)
    yield from _status_actions(snapshot, status, commands)
    yield from _job_actions(snapshot, commands)
    if status is DisplayStatus.RECLAIMED or _is_misconfigured(snapshot):
        return
    yield from _mode_actions(snapshot, commands, closed_schedule)
    yield from actions_against_use(snapshot)
    may_have_guest = snapshot.activity.has_guest or (snapshot.is_host and snapshot.activity.answer in FAILED_ANSWERS)
    if activity.reported_wait(slot) and not may_have_guest:
        # With `suggest`, the web UI would replace this with its control, which does not force.
        yield Action(
            "Power it off anyway, which can lose unsaved work",
            commands.own("off", slot.name, "--force"),
        )
    if snapshot.is_reclaimable:
        yield commands.suggest("Take the machine out of the cluster for its owner", "reclaim", slot.name)


def _mode_actions(
    snapshot: SlotSnapshot, commands: CommandBuilder, closed_schedule: ClosedSchedule | None
) -> Iterator[Action]:
    slot, stored, mode = snapshot.slot, snapshot.stored_requests, current_mode(snapshot.slot, snapshot.now)[0]
    is_up, later = snapshot.live_claim or snapshot.is_running, " after the freeze" if snapshot.freeze else ""
    if closed_schedule is not None and closed_schedule.kill_switch:
        yield Action("To allow a power-on again, set spec.killSwitch of the ScheduledMachine to false", None)
    elif why_claim_rejected(slot, snapshot.group):
        yield commands.suggest("Show what the pool is waiting for", "ups", "status")
    elif not (mode is Mode.ON and snapshot.live_claim):  # Without a claim, `on` also ends the backoff.
        yield commands.suggest(f"{'Keep' if is_up else 'Power'} the machine on{later}", "on", slot.name)
    if needs_retest(slot):
        text = "Test its changed startup settings, while you can reach its power button"
        yield commands.suggest(text, "power", "test", slot.name, "--yes")
    if mode is not Mode.AUTO or stored.adopted or stored.untested:
        sources = "connections, pods" if slot.spec.wake_on_connection else "pods"
        yield commands.suggest(f"Let {sources} and schedules decide", "auto", slot.name)
    if is_up and mode is not Mode.OFF and not Outlook(snapshot).find_obstacle(if_set_to_off=True):
        forces = effective_drain_spec(snapshot).on_timeout is OnDrainTimeout.FORCE
        risk = ", which can lose data" if forces else ", which interrupts its pods"
        risk = ", as soon as no pod mounts its share" if slot.spec.probe else risk
        caveat = " when it is not in use" if slot.spec.activity_check else ""
        caveat = caveat if snapshot.responds else " only if it responds"
        end = () if snapshot.live_claim else ("--for", "10m")  # Without a request, it then stays off anyway.
        yield commands.suggest(f"Power it off{later}{caveat}{risk}", "off", slot.name, *end)


def _status_actions(snapshot: SlotSnapshot, status: DisplayStatus, commands: CommandBuilder) -> Iterator[Action]:
    slot, node, node_name = snapshot.slot, snapshot.node, snapshot.node_name
    if status is DisplayStatus.RECLAIMED:
        yield commands.suggest("Return the machine when its owner has finished", "return", slot.name)
    elif _is_misconfigured(snapshot):
        invalid = snapshot.unreadable_requester or slot
        yield Action("Correct its configuration", commands.kubectl_on("edit", invalid))
    elif status is DisplayStatus.STOPPING and node and not snapshot.decision_input().shutdown_in_flight:
        selector = f"--field-selector=spec.nodeName={node_name}"
        yield Action("List the remaining pods", commands.kubectl("get", "pods", "-A", selector))
    elif status is DisplayStatus.ON and snapshot.live_claim and node and has_lasting_cordon(node):
        yield Action("Let the node accept pods again", commands.kubectl("uncordon", node_name))
    elif node and snapshot.live_claim and snapshot.is_running and not (snapshot.is_usable or node.spec.unschedulable):
        yield Action("Inspect the node", commands.kubectl("describe", "node", node_name))
    elif slot.status.display_status is DisplayStatus.PROBLEM and not snapshot.is_usable:
        if slot.spec.power:
            yield commands.suggest("Read the power state from the device", "power", "status", slot.name)
        if slot.spec.probe:
            yield Action("If the machine works, correct spec.probe", commands.kubectl_on("edit", slot))


def _job_actions(snapshot: SlotSnapshot, commands: CommandBuilder) -> Iterator[Action]:
    slot = snapshot.slot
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
