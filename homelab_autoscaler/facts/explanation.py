"""Why a machine is on or off, what happens next, and what a person can do."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.conditions import readable
from homelab_api.meta import format_duration
from homelab_api.v2alpha1 import ClaimCondition, ClaimPhase, Node, NodeReclaim, ReclaimCondition, SlotCondition
from homelab_autoscaler.claim.attempts import exhausted, exhausted_until
from homelab_autoscaler.claim.deadlines import in_boot_window
from homelab_autoscaler.claim.job_identity import job_type
from homelab_autoscaler.controllers import slot_checks
from homelab_autoscaler.facts.report import Line
from homelab_autoscaler.facts.snapshot import only_watched
from homelab_autoscaler.lifecycle import events, words
from homelab_autoscaler.lifecycle.clearing import drain_limit, drain_rules, drain_since
from homelab_autoscaler.lifecycle.lock import read_lock
from homelab_autoscaler.phase import Operation, fires, row

if TYPE_CHECKING:
    from homelab_api.core import Job
    from homelab_api.meta import Condition
    from homelab_autoscaler.lifecycle.scope import SlotScope
    from homelab_autoscaler.schedule.of_slot import Closed
    from homelab_autoscaler.settings import Settings

_EXITS: Final = {
    0: "homelab-autoscaler return {slot}, when the owner is done with the machine",
    1: "homelab-autoscaler claim {slot}",
    2: "homelab-autoscaler claim {slot}, to keep it on",
    3: "homelab-autoscaler unclaim {slot}",
    4: "homelab-autoscaler unclaim {slot}",
    5: "homelab-autoscaler unclaim {slot}: the boot is reversed to its end",
    6: "homelab-autoscaler unclaim {slot}",
    7: "remove what makes the node unusable, or homelab-autoscaler unclaim {slot}",
    8: "look at the machine and its node, or homelab-autoscaler unclaim {slot}",
    9: "nothing: a withdrawn claim is not taken back; claim the slot again once it is off",
    10: "nothing: it ends by itself once the machine is surely off",
    11: "homelab-autoscaler claim {slot}, once it is off",
    12: "homelab-autoscaler claim {slot}",
}
"""What a person can do in each row of the law."""


def explained(scope: SlotScope, settings: Settings, hours: str = "", closed: Closed | None = None) -> list[Line]:
    """The facts, the row, what goes on and what ends it, and what a person can do.

    Args:
        scope: the slot and all that decides about it.
        settings: the manager's numbers.
        hours: what its schedule says; "" without one.
        closed: why the slot may not be claimed now by its schedule; None if it may.
    """
    value = scope.law_input()
    found = row(value)
    operation = fires(value)
    facts = (
        ("slot", f"{scope.slot.name} in pool {scope.slot.group or '(none)'}, node {scope.node_name}"),
        ("held", f"yes: {readable(scope.reclaim.spec.reason) or 'reclaimed'}" if scope.reclaim else "no"),
        ("claim", _claim(scope)),
        *((("frozen", scope.standstill.text),) if scope.standstill else ()),
        *((("hours", hours),) if hours else ()),
        ("power", f"{words.known_of(scope)}: {words.of_scope(scope)}"),
        ("usable", "yes" if scope.unusable is None else f"no: {scope.unusable}"),
        (f"row {found.number}", found.title),
        ("reports", found.report),
        ("runs", found.runs),
        (
            "fires now",
            _fires(scope, operation) if operation else f"nothing{_held_up(scope, found.operation is not None)}",
        ),
        *(("owed", text) for text in _owed(scope)),
        *(("job", f"{job.name} ({job_type(job)}): {job_state(job, scope.slot, scope.reclaim)}") for job in scope.jobs),
        *(("condition", f"{entry.type}: {entry.message or entry.reason}") for entry in _conditions(scope)),
    )
    return [
        *(Line(*fact) for fact in facts),
        *_waits(scope, settings),
        Line("you can", _exit(scope, found.number, closed)),
    ]


def commands(scope: SlotScope, closed: Closed | None) -> tuple[str, ...]:
    """Lines for a shell: those that "you can" names, and what else makes sense now."""
    slot = scope.slot
    named = re.findall(
        r"homelab-autoscaler \w+ [\w.-]+(?: --force)?", _exit(scope, row(scope.law_input()).number, closed)
    )
    verbs = ("explain",) if scope.held or slot.marked or not scope.has_owner else ("reclaim", "explain")
    lines = (*named, *(f"homelab-autoscaler {verb} {slot.name}" for verb in verbs))
    return tuple(f"{line} -n {slot.namespace}" for line in lines)


def _exit(scope: SlotScope, number: int, closed: Closed | None) -> str:
    """What a person can do; a slot that is being deleted takes no new claims."""
    if scope.slot.marked:
        given_up = f'annotate the slot with {names.ANNOTATION_ABANDON}="{scope.slot.uid}"'
        return f"wait: it goes when its machine is off; to let it go with the machine as it is, {given_up}"
    text, claims = _EXITS[number], "homelab-autoscaler claim {slot}"
    if closed is not None and text.startswith(claims):
        force = f"{claims} --force"
        text = "switch the schedule's killSwitch off" if closed.killed else text.replace(claims, force)
    return text.format(slot=scope.slot.name)


def _owed(scope: SlotScope) -> list[str]:
    """What the slot remembers of its machine beside its claims."""
    said = [entry.message for entry in slot_checks.owed(scope)]
    if not said and scope.owed:
        said.append("a shutdown: the machine was committed, and nothing has proven that it went off again")
    return said


def _claim(scope: SlotScope) -> str:
    owner = scope.owner
    if owner is None:
        return "none"
    marked = ", withdrawn" if owner.marked else ""
    reason = f" ({owner.status.reason})" if owner.status.reason else ""
    attempt = f", attempt {owner.status.attempt}" if owner.status.attempt else ""
    return f"{owner.name}: {owner.phase}{reason}{marked}, asked by {owner.spec.call}{attempt}"


def _fires(scope: SlotScope, operation: Operation) -> str:
    if scope.standstill is not None:
        return f"nothing: {operation} waits for the end of the freeze"
    return f"nothing: {operation} would, but its manager only watches" if only_watched(scope.group) else str(operation)


def _held_up(scope: SlotScope, wanted: bool) -> str:  # noqa: FBT001 - one caller, one meaning
    if not wanted:
        return ""
    if scope.extra_claims:
        return ": more than one live claim names the slot; the older ones end first"
    return ": an operation of the slot is not over yet"


def job_state(job: Job, slot: Node, reclaim: NodeReclaim | None) -> str:
    """How far a Job is, in a word or a few."""
    if job.finished:
        return "succeeded" if job.succeeded else "failed"
    said = (*slot.status.conditions, *_not_left(reclaim))
    if any(one.reason == events.JOB_CANNOT_START and job.name in one.message for one in said):
        return "cannot start"
    return "waits for its release" if job.suspended else "runs"


def _conditions(scope: SlotScope) -> list[Condition]:
    entries = [
        *SlotCondition.abnormal(scope.slot.status.conditions),
        *ClaimCondition.abnormal(scope.owner.status.conditions if scope.owner else ()),
    ]
    # A condition that is on both the slot and the claim is shown once.
    once = {(one.type, one.message): one for one in entries}
    return [*once.values(), *_not_left(scope.reclaim)]


def _not_left(reclaim: NodeReclaim | None) -> list[Condition]:
    return ReclaimCondition.abnormal(reclaim.status.conditions if reclaim else ())


def _waits(scope: SlotScope, settings: Settings) -> list[Line]:
    waits = []
    lock = read_lock(scope.slot)
    if lock is not None:
        until = lock.until(scope.now, settings.lock_timeout, settings.lock_hold_limit)
        waits.append(Line("until", f"lock for {lock.described()}", until))
    owner = scope.owner
    if owner is not None and in_boot_window(owner) and owner.spec.deadline_at:
        waits.append(Line("until", "the boot has to be done", owner.spec.deadline_at))
    if owner is not None and owner.wants_machine and owner.spec.expires_at:
        waits.append(Line("until", "its claim ends, and the machine is switched off", owner.spec.expires_at))
    drain = _drain_end(scope)
    if drain:
        waits.append(drain)
    settle = scope.settle_until()
    if settle is not None:
        waits.append(Line("until", "the machine may look on though it was switched off", settle))
    last = scope.slot.status.last_claim
    rested = exhausted_until(last, settings) if exhausted(last, scope.now, settings) else None
    if rested and (owner is None or owner.phase is not ClaimPhase.READY):
        waits.append(Line("until", "not offered, its boots failed too often", rested))
    return waits


def _drain_end(scope: SlotScope) -> Line | None:
    """When a drain that is under way ends whatever is left, and whose limit that is; None without one."""
    rules, since = drain_rules(scope), drain_since(scope)
    if rules is None or since is None or not scope.drain_due or fires(scope.law_input()) is not Operation.SHUTDOWN_NODE:
        return None
    until = since + rules.timeout
    if until <= scope.now:
        return None
    whose = "drain.timeout of the pool" if drain_limit(scope) is None else "drainTimeout of the claim"
    limit = f"{whose}, {format_duration(rules.timeout)}"
    return Line("until", f"the drain ends, whatever is left on the node ({limit})", until)
