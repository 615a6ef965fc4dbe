"""Reports a slot's current intents, its next operation and that operation's guards in dry-run mode.

This module only words the answers of the functions that decide in a real run. It does not simulate their effects.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from homelab_api.conditions import new_condition
from homelab_api.v2alpha1 import SlotCondition
from homelab_autoscaler.controllers.claim.active import ending_intent, find_immediate_failure
from homelab_autoscaler.controllers.slot.next_claim import due_request
from homelab_autoscaler.controllers.slot.power_on import with_uncached_evidence
from homelab_autoscaler.controllers.slot.result import StepResult
from homelab_autoscaler.controllers.slot.status import check_config, copy_waits_to_claim, publish_if_changed
from homelab_autoscaler.lifecycle import events, power_on
from homelab_autoscaler.lifecycle.guards.base import Effect, GuardInput
from homelab_autoscaler.lifecycle.guards.startup import CLAIM_NOT_ADMITTED
from homelab_autoscaler.lifecycle.guards.table import all_blockers
from homelab_autoscaler.lifecycle.intent import IntentInput
from homelab_autoscaler.lifecycle.standalone import why_left_on
from homelab_autoscaler.phase import Operation, matching_rule, next_event
from homelab_autoscaler.slot.freeze import FreezeCause

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot


def report_dry_run(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Report a configuration error or the next actions, on the slot and on its claim."""
    result = check_config(deps, snapshot)
    if not result.stop:
        result = _report_actions(deps, snapshot)
    return result | copy_waits_to_claim(deps, snapshot, result)


def _report_actions(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    assert snapshot.freeze is not None  # A dry run counts as a freeze.
    _, node_kept = deps.node_deleter.retention.assess(snapshot)
    report, conditions = _Report(deps, _as_in_real_run(deps, snapshot)), [node_kept] if snapshot.node_name else []
    if actions := [f"would {action}" for action in report.actions()]:
        message = "; ".join([*actions, snapshot.freeze.message])
        conditions.append(new_condition(SlotCondition.WAITING, True, FreezeCause.DRY_RUN, message))
        publish_if_changed(deps, snapshot, conditions[-1], events.DRY_RUN, "Normal")
    recheck_at = min((at for at in report.recheck_times if at and at > snapshot.now), default=None)
    return StepResult(recheck_at, tuple(conditions))


def _as_in_real_run(deps: ControllerDependencies, snapshot: SlotSnapshot) -> SlotSnapshot:
    """Lift the dry run's freeze, and add who powered the machine on, which a dry run may not store."""
    snapshot, slot = replace(snapshot, dry_run=False), snapshot.slot
    record = with_uncached_evidence(deps, snapshot, power_on.current_record(snapshot, deps.settings))
    metadata = slot.metadata.model_copy(update={"annotations": {**slot.metadata.annotations, **record.to_annotation()}})
    return replace(snapshot, slot=slot.model_copy(update={"metadata": metadata}))


class _Report:
    """Describes the actions that one snapshot calls for.

    Attributes:
        recheck_times: When the passing of time may change the result of `actions`.
    """

    def __init__(self, deps: ControllerDependencies, snapshot: SlotSnapshot) -> None:
        self.recheck_times: list[datetime | None] = [snapshot.settle_until()]
        self._deps, self._snapshot = deps, snapshot
        self._machine = f"machine {snapshot.slot.name}"
        may_power_off = snapshot.may_be_running and not why_left_on(snapshot)
        self._power_off_warning = f" and may then power off {self._machine}" if may_power_off else ""

    def actions(self) -> Iterator[str]:
        """Yield phrases that follow "would"."""
        snapshot, claim = self._snapshot, self._snapshot.owning_claim
        if snapshot.is_reclaimed:
            yield from self._describe_reclaim()
            return
        intents = list(self._describe_intents())
        yield from intents
        if (operation := matching_rule(snapshot.decision_input()).operation) is not None:
            yield self._describe_operation(operation)
        elif claim is not None and claim.is_starting_up and not intents:
            yield f"check that {self._machine} is ready for claim {claim.name}"

    def _describe_reclaim(self) -> Iterator[str]:
        snapshot = self._snapshot
        # `reclaim` is None if the owner's request is on the node and has no NodeReclaim yet.
        if snapshot.reclaim is None or snapshot.needs_ejection(snapshot.reclaim):
            if not snapshot.node_name:
                yield f"leave {self._machine} to its owner"
            elif reason := self._deps.protection.removal_reason(snapshot.node_name, snapshot.node, snapshot.slot):
                yield f"remove no pods from the reclaimed {self._machine}, because {reason}"
            else:
                yield f"remove the pods from {self._machine}, which its owner has reclaimed"
        elif snapshot.is_returning:
            yield f"end the reclaim{self._power_off_warning}"

    def _describe_intents(self) -> Iterator[str]:
        deps, snapshot, claim = self._deps, self._snapshot, self._snapshot.owning_claim
        inputs = IntentInput(snapshot, deps.settings, deps.operator)
        intents, request = list(inputs.intents()), due_request(inputs)
        if claim is not None and claim.wants_machine:
            intents.insert(0, ending_intent(snapshot, claim, deps.settings, deps.operator))
            releases = (intent.release for intent in intents if intent.release)
            warning = "" if request else self._power_off_warning
            if failure := find_immediate_failure(deps, snapshot, claim):
                yield f"end claim {claim.name} ({failure.message}){warning}"
            elif release := min(releases, key=lambda release: bool(release.delay), default=None):
                yield _with_delays(f"release claim {claim.name} ({release.cause}){warning}", release.delay)
        self.recheck_times += (intent.recheck_at for intent in intents)
        if request is not None:
            yield f"claim {self._machine} for {request.source.description}"

    def _describe_operation(self, operation: Operation) -> str:
        """Describe the operation, or what happens instead. A guard that only delays must not hide a later one."""
        deps, snapshot, claim = self._deps, self._snapshot, self._snapshot.owning_claim
        inputs = GuardInput(operation, snapshot, deps.settings, deps.operator, claim.uid if claim else "")
        delays = [] if next_event(snapshot.decision_input()) else ["an earlier operation or claim has not ended"]
        for blocked in all_blockers(inputs, assume_due=True):
            self.recheck_times.append(blocked.until)
            if blocked.alternative is not None:
                values = {"name": snapshot.slot.name, "node": snapshot.node_name, "pool": snapshot.slot.group}
                return _with_delays(blocked.alternative.value.format(message=blocked.message, **values), *delays)
            if blocked.effect is Effect.CANCEL:
                return f"leave {self._machine} unchanged: {blocked.message}"
            if blocked.reason != CLAIM_NOT_ADMITTED:  # A dry run admits no claim.
                delays.append(blocked.message)
        if claim is None:
            cause = "it has no claim"
        elif operation is Operation.START_NODE:
            return _with_delays(f"power on {self._machine} for claim {claim.name}", *delays)
        else:
            cause = f"claim {claim.name} {'is being deleted' if claim.active else 'has finished'}"
        drain = f"drain node {snapshot.node_name} and " if snapshot.needs_drain else ""
        return _with_delays(f"{drain}power off {self._machine} because {cause}", *delays)


def _with_delays(action: str, *delays: str) -> str:
    return f"{action} (delayed: {'; '.join(delays)})" if any(delays) else action
