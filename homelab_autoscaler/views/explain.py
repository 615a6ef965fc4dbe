"""Explains why a machine is on or off, what happens next, and what the user can do.

An explanation is a list of lines, each with a title and a text. The `explain` command and the web UI show them. There
is one explanation for slots, and one for Cluster API ("capi") machines, which have no slot.

Some titles differ from the terms in the code: "held" is reclaimed, "hours" is the schedule, "row" is the matching rule,
"reports" is the phase, "runs" is the rule's action, "fires now" is the operation that is due, and "owed" is the pending
shutdown. See docs/design/decision-table.md for the rules.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.conditions import Severity, sanitize_message
from homelab_api.fivespot.v1alpha1 import MachineCondition
from homelab_api.meta import format_duration, format_time
from homelab_api.v2alpha1 import ClaimCondition, ClaimPhase, Node, NodeReclaim, ReclaimCondition, SlotCondition
from homelab_autoscaler.claim.attempts import exhausted_until, is_exhausted
from homelab_autoscaler.controllers.slot import conditions as slot_conditions
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.guard_types import GuardInput, OperatorState
from homelab_autoscaler.lifecycle.guards import first_blocker
from homelab_autoscaler.lifecycle.lock import read_lock
from homelab_autoscaler.lifecycle.power_status import wording
from homelab_autoscaler.lifecycle.shutdown.drain import claim_drain_timeout, current_drain_start, effective_drain_spec
from homelab_autoscaler.phase import Operation, RuleName, matching_rule, next_event
from homelab_autoscaler.reclaim.auto_return import is_capi_reclaimed
from homelab_autoscaler.slot.job_identity import job_type
from homelab_autoscaler.views.models import Line
from homelab_autoscaler.views.snapshot import is_pool_in_dry_run

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.core import Job
    from homelab_api.fivespot.v1alpha1 import ScheduledMachine
    from homelab_api.meta import Condition
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
    from homelab_autoscaler.schedule.slot_schedule import ClosedSchedule
    from homelab_autoscaler.settings import Settings

_USER_ACTIONS: Final = {
    RuleName.RECLAIMED: "homelab-autoscaler return {slot}, when the owner is done with the machine",
    RuleName.UNCLAIMED_OFF: "homelab-autoscaler claim {slot}",
    RuleName.UNCLAIMED_ON: "homelab-autoscaler claim {slot}, to keep it on",
    RuleName.PENDING_OFF: "homelab-autoscaler unclaim {slot}",
    RuleName.PENDING_ON: "homelab-autoscaler unclaim {slot}",
    RuleName.BOOTING: "homelab-autoscaler unclaim {slot}: the boot is reversed to its end",
    RuleName.READY: "homelab-autoscaler unclaim {slot}",
    RuleName.READY_UNUSABLE: "remove what makes the node unusable, or homelab-autoscaler unclaim {slot}",
    RuleName.READY_OFF: "look at the machine and its node, or homelab-autoscaler unclaim {slot}",
    RuleName.RELEASED_ON: "nothing: a withdrawn claim is not taken back; claim the slot again once it is off",
    RuleName.RELEASED_OFF: "nothing: it ends by itself once the machine is surely off",
    RuleName.ENDED_ON: "homelab-autoscaler claim {slot}, once it is off",
    RuleName.ENDED_OFF: "homelab-autoscaler claim {slot}",
}
"""The suggested user action for each rule of the decision table."""

_COMMAND_IN_TEXT: Final = re.compile(r"homelab-autoscaler \w+ [\w.-]+(?: --force)?")
"""Matches `homelab-autoscaler VERB SLOT`, with an optional `--force`, in a suggested action."""
_GUARD_CONDITIONS: Final = (SlotCondition.WAITING, SlotCondition.LOCKED, SlotCondition.PROTECTED)
"""The conditions in which the operator reports a guard that blocks an operation."""


def explain_slot(
    snapshot: SlotSnapshot, settings: Settings, schedule_text: str = "", closed_schedule: ClosedSchedule | None = None
) -> list[Line]:
    """Return the slot's inputs, the matching rule, its operations and deadlines, and a suggested action.

    Args:
        snapshot: The slot and its related objects.
        settings: The operator's settings.
        schedule_text: The state of the slot's schedule, or "" if it has none.
        closed_schedule: Why the schedule forbids a claim now, or None if it allows one.
    """
    inputs = snapshot.decision_input()
    matched_rule = matching_rule(inputs)
    operation = next_event(inputs)
    lines = _input_lines(snapshot, schedule_text)
    lines += [
        Line(f"row {matched_rule.number}", matched_rule.title),
        Line("reports", matched_rule.slot_phase),
        Line("runs", matched_rule.action),
    ]
    if operation:
        lines.append(Line("fires now", _describe_next_operation(snapshot, operation, settings)))
    elif matched_rule.operation is not None:
        lines.append(Line("fires now", f"nothing: {_delay_reason(snapshot)}"))
    else:
        lines.append(Line("fires now", "nothing"))
    lines += [Line("owed", text) for text in _describe_pending_shutdown(snapshot)]
    for job in snapshot.jobs:
        state = job_state(job, snapshot.slot, snapshot.reclaim)
        lines.append(Line("job", f"{job.name} ({job_type(job)}): {state}"))
    for condition in _abnormal_conditions(snapshot):
        detail = condition.message or condition.reason
        lines.append(Line("condition", f"{condition.type}: {detail}"))
    lines += _deadline_lines(snapshot, settings)
    lines.append(Line("you can", _suggested_action(snapshot, matched_rule.name, closed_schedule)))
    return lines


def _input_lines(snapshot: SlotSnapshot, schedule_text: str) -> list[Line]:
    """Return the lines that describe the input of the decision table."""
    reclaimed_text = "no"
    if snapshot.reclaim:
        reclaimed_text = f"yes: {sanitize_message(snapshot.reclaim.spec.reason) or 'reclaimed'}"
    lines = [
        Line("slot", f"{snapshot.slot.name} in pool {snapshot.slot.group or '(none)'}, node {snapshot.node_name}"),
        Line("held", reclaimed_text),
        Line("claim", _describe_claim(snapshot)),
    ]
    if snapshot.freeze:
        lines.append(Line("frozen", snapshot.freeze.message))
    if schedule_text:
        lines.append(Line("hours", schedule_text))
    lines.append(Line("power", f"{wording.power_from_snapshot(snapshot)}: {wording.describe_power(snapshot)}"))
    usable_text = "yes" if snapshot.unusable_reason is None else f"no: {snapshot.unusable_reason}"
    lines.append(Line("usable", usable_text))
    return lines


def suggested_commands(snapshot: SlotSnapshot, closed_schedule: ClosedSchedule | None) -> tuple[str, ...]:
    """Return shell commands for the slot: those in the suggested action, and others that apply now."""
    slot = snapshot.slot
    rule = matching_rule(snapshot.decision_input())
    commands = _COMMAND_IN_TEXT.findall(_suggested_action(snapshot, rule.name, closed_schedule))
    if snapshot.is_reclaimable and not snapshot.is_reclaimed and not slot.deleting:
        commands.append(f"homelab-autoscaler reclaim {slot.name}")
    commands.append(f"homelab-autoscaler explain {slot.name}")
    return tuple(f"{command} -n {slot.namespace}" for command in commands)


def _suggested_action(snapshot: SlotSnapshot, rule_name: RuleName, closed_schedule: ClosedSchedule | None) -> str:
    """Return what the user can do. A slot that is being deleted accepts no new claims."""
    if snapshot.slot.deleting:
        abandon_hint = f'annotate the slot with {names.ANNOTATION_ABANDON}="{snapshot.slot.uid}"'
        return f"wait: it goes when its machine is off; to let it go with the machine as it is, {abandon_hint}"
    text = _USER_ACTIONS[rule_name]
    claim_command = "homelab-autoscaler claim {slot}"
    if closed_schedule is not None and text.startswith(claim_command):
        # The schedule forbids claims now. `--force` overrides a closed window, but not the kill switch.
        forced_text = text.replace(claim_command, f"{claim_command} --force")
        text = "switch the schedule's killSwitch off" if closed_schedule.kill_switch else forced_text
    return text.format(slot=snapshot.slot.name)


def _describe_pending_shutdown(snapshot: SlotSnapshot) -> list[str]:
    """Describe the slot's pending shutdown, if it has one."""
    messages = [entry.message for entry in slot_conditions.pending_shutdown_conditions(snapshot)]
    if not messages and snapshot.has_pending_shutdown:
        messages.append("a shutdown: the machine was committed, and nothing has proven that it went off again")
    return messages


def _describe_claim(snapshot: SlotSnapshot) -> str:
    claim = snapshot.owning_claim
    if claim is None:
        return "none"
    deleting = ", withdrawn" if claim.deleting else ""
    reason = f" ({claim.status.reason})" if claim.status.reason else ""
    attempt = f", attempt {claim.status.attempt}" if claim.status.attempt else ""
    return f"{claim.name}: {claim.phase}{reason}{deleting}, asked by {claim.spec.call}{attempt}"


def _describe_next_operation(snapshot: SlotSnapshot, operation: Operation, settings: Settings) -> str:
    """Return the operation that is due, or the guard that blocks it."""
    if snapshot.freeze is not None:
        return f"nothing: {operation} waits for the end of the freeze"
    if is_pool_in_dry_run(snapshot.group):
        return f"nothing: {operation} would, but its manager only watches"
    claim_uid = snapshot.owning_claim.uid if snapshot.owning_claim else ""
    # This code cannot see the running operator's state, such as the boot throttle. `OperatorState()` supplies defaults
    # with which the guards that need such state never block. So if no guard blocks here, fall back to the blocker that
    # the operator has reported in the slot's conditions.
    blocked = first_blocker(GuardInput(operation, snapshot, settings, OperatorState(), claim_uid))
    reported = (entry.message for entry in snapshot.slot.status.conditions if entry.type in _GUARD_CONDITIONS)
    message = blocked.message if blocked else next(reported, "")
    return f"nothing: {operation} is blocked: {message}" if message else str(operation)


def _delay_reason(snapshot: SlotSnapshot) -> str:
    """Return why the operation of the matching rule is not triggered."""
    if snapshot.extra_claims:
        return "more than one live claim names the slot; the older ones end first"
    return "an operation of the slot is not over yet"


def job_state(job: Job, slot: Node, reclaim: NodeReclaim | None) -> str:
    """Return the state of a Job as a short phrase."""
    if job.finished:
        return "succeeded" if job.succeeded else "failed"
    conditions = (*slot.status.conditions, *_abnormal_reclaim_conditions(reclaim))
    if any(condition.reason == events.JOB_CANNOT_START and job.name in condition.message for condition in conditions):
        return "cannot start"
    return "waits for its release" if job.suspended else "runs"


def _abnormal_conditions(snapshot: SlotSnapshot) -> list[Condition]:
    entries = [
        *SlotCondition.abnormal(snapshot.slot.status.conditions),
        *ClaimCondition.abnormal(snapshot.owning_claim.status.conditions if snapshot.owning_claim else ()),
    ]
    # A condition that is on both the slot and the claim is shown once.
    unique = {(condition.type, condition.message): condition for condition in entries}
    return [*unique.values(), *_abnormal_reclaim_conditions(snapshot.reclaim)]


def _abnormal_reclaim_conditions(reclaim: NodeReclaim | None) -> list[Condition]:
    return ReclaimCondition.abnormal(reclaim.status.conditions if reclaim else ())


def _deadline_lines(snapshot: SlotSnapshot, settings: Settings) -> list[Line]:
    """Return a line for each deadline or timer that affects the slot."""
    lines = []
    lock = read_lock(snapshot.slot)
    if lock is not None:
        until = lock.expires_at(snapshot.now, settings.lock_timeout, settings.lock_hold_limit)
        lines.append(Line("until", f"lock for {lock.describe()}", until))
    claim = snapshot.owning_claim
    if claim is not None and claim.is_starting_up and claim.spec.deadline_at:
        lines.append(Line("until", "the boot has to be done", claim.spec.deadline_at))
    if claim is not None and claim.wants_machine and claim.spec.expires_at:
        lines.append(Line("until", "its claim ends, and the machine is switched off", claim.spec.expires_at))
    drain_line = _drain_deadline_line(snapshot)
    if drain_line:
        lines.append(drain_line)
    settle_until = snapshot.settle_until()
    if settle_until is not None:
        lines.append(Line("until", "the machine may look on though it was switched off", settle_until))
    last_claim = snapshot.slot.status.last_claim
    backoff_until = exhausted_until(last_claim, settings) if is_exhausted(last_claim, snapshot.now, settings) else None
    if backoff_until and (claim is None or claim.phase is not ClaimPhase.READY):
        lines.append(Line("until", "not offered, its boots failed too often", backoff_until))
    return lines


def _drain_deadline_line(snapshot: SlotSnapshot) -> Line | None:
    """Return a line with the deadline of the running drain and the field that sets it, or None."""
    drain_spec = effective_drain_spec(snapshot)
    started_at = current_drain_start(snapshot)
    if drain_spec is None or started_at is None or not snapshot.needs_drain:
        return None
    if next_event(snapshot.decision_input()) is not Operation.SHUTDOWN_NODE:
        return None
    until = started_at + drain_spec.timeout
    if until <= snapshot.now:
        return None
    limit_source = "drain.timeout of the pool" if claim_drain_timeout(snapshot) is None else "drainTimeout of the claim"
    limit = f"{limit_source}, {format_duration(drain_spec.timeout)}"
    return Line("until", f"the drain ends, whatever is left on the node ({limit})", until)


def explain_capi_machine(machine: ScheduledMachine) -> list[Line]:
    """Explain why a Cluster API machine is in or out of the cluster, and what the user can do.

    Only the ScheduledMachine is used, so the user needs no permissions for Cluster API resources.
    """
    return [Line(title, sanitize_message(text)) for title, text in _capi_lines(machine)]


def _capi_lines(machine: ScheduledMachine) -> Iterator[tuple[str, str]]:
    """Yield the title and the text of each line."""
    status = machine.status
    reclaim_status = status.reclaim
    node = f"node {status.node_ref.name}" if status.node_ref else "no node"
    yield "machine", f"{machine.name} of Cluster API, in cluster {machine.spec.cluster_name}, {node}"
    if status.phase is None:
        yield "reports", "nothing: no manager has ever looked at it"
        yield "you can", "see that a manager runs, with the component cluster-api"
        return
    if status.observed_generation != machine.metadata.generation:
        yield "behind", "no manager has looked at it since its spec changed"
    if reclaim_status is not None and is_capi_reclaimed(machine):
        since = (
            f"since {format_time(reclaim_status.handled_at)}" if reclaim_status.handled_at else "it is being cleared"
        )
        reclaimed_text = "by hand" if reclaim_status.by_hand else "yes"
        yield "held", f"{reclaimed_text}, {since}: {reclaim_status.reason}"
    yield "reports", f"{status.phase}: {status.message}"
    for entry in status.conditions:
        if entry.type == MachineCondition.SCHEDULED:
            yield "hours", entry.message
        elif MachineCondition.severity(entry) is not Severity.NORMAL:
            yield "condition", f"{entry.type}: {entry.message or entry.reason}"
    yield "you can", _suggested_capi_action(machine)


def _suggested_capi_action(machine: ScheduledMachine) -> str:
    if machine.deleting:
        return "wait: it goes when its Machine and the parts of that are gone"
    if machine.spec.kill_switch:
        return "set spec.killSwitch to false"
    if is_capi_reclaimed(machine):
        return f"homelab-autoscaler return sm/{machine.name}, when the owner is done with the machine"
    if not machine.spec.schedule.enabled:
        return "set spec.schedule.enabled to true"
    return f"homelab-autoscaler schedule {machine.name}, with --extend or --skip to change its hours for once"
