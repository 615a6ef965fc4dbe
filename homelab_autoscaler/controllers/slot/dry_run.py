"""Reports what the operator would do with a machine if it were not in dry-run mode.

A real run often creates or ends a claim first, and then acts on the result. The prediction applies those changes to a
copy of the snapshot. Every decision is made by the function that makes it in a real run. The claim sources are in
`controllers/intents.py`.
"""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, TypeVar

from homelab_api import names
from homelab_api.conditions import new_condition
from homelab_api.meta import KubeObject
from homelab_api.v2alpha1 import ClaimPhase, Reason, SlotCondition
from homelab_autoscaler.claim.transitions import end_reason
from homelab_autoscaler.claim.wording import is_failure
from homelab_autoscaler.controllers.claim.active import attempt_number, ending_intent, find_failure
from homelab_autoscaler.controllers.slot.next_claim import due_request
from homelab_autoscaler.controllers.slot.power_on import with_uncached_evidence
from homelab_autoscaler.controllers.slot.result import StepResult
from homelab_autoscaler.controllers.slot.status import check_config, copy_waits_to_claim, publish_if_changed
from homelab_autoscaler.lifecycle import events, missing_kubelet, power_on
from homelab_autoscaler.lifecycle.guards.base import Alternative, Effect, GuardInput
from homelab_autoscaler.lifecycle.guards.table import all_blockers
from homelab_autoscaler.lifecycle.intent import IntentInput
from homelab_autoscaler.lifecycle.jobs.pods import RunStatus
from homelab_autoscaler.lifecycle.node.memory import restore_patch
from homelab_autoscaler.lifecycle.pause import cordon_pause_end, unusable_node_wait
from homelab_autoscaler.lifecycle.snapshot import job_ended_at
from homelab_autoscaler.lifecycle.snapshot_readers import effective_schedule
from homelab_autoscaler.lifecycle.startup.launch import is_stale_node
from homelab_autoscaler.lifecycle.startup.reuse import find_reusable_startup
from homelab_autoscaler.phase import Operation, RuleName, can_finalize_claim, matching_rule, next_event
from homelab_autoscaler.reclaim.restore import return_annotations
from homelab_autoscaler.schedule.backend.slot import plan_return
from homelab_autoscaler.slot import pending_shutdown
from homelab_autoscaler.slot.freeze import FreezeCause
from homelab_autoscaler.slot.job_identity import is_requested_by

if TYPE_CHECKING:
    from collections.abc import Mapping
    from datetime import datetime

    from homelab_api.core import Job
    from homelab_api.v2alpha1 import NodeClaim
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.intent import Release
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot

T = TypeVar("T", bound=KubeObject)


def report_dry_run(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Report a configuration error or the planned actions, on the slot and on its claim."""
    result = check_config(deps, snapshot)
    if not result.stop:
        result = _report_prediction(deps, snapshot)
    return result | copy_waits_to_claim(deps, snapshot, result)


def _report_prediction(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    assert snapshot.freeze is not None  # A dry run counts as a freeze.
    _, node_kept = deps.node_deleter.retention.assess(snapshot)
    # Predict without the dry run, or its freeze would block every operation.
    prediction = _Prediction(deps, replace(snapshot, dry_run=False), keeps_node=node_kept.status == "True")
    reported = [node_kept]
    if text := prediction.describe():
        message = f"would {text}; {snapshot.freeze.message}"
        reported.append(new_condition(SlotCondition.WAITING, True, FreezeCause.DRY_RUN, message))
        publish_if_changed(deps, snapshot, reported[-1], events.DRY_RUN, "Normal")
    return StepResult(prediction.recheck_at, tuple(reported))


class _Prediction:
    """Follows a real run up to its next power operation, without writing anything.

    Attributes:
        recheck_at: When the passing of time may change the prediction, or None.
    """

    def __init__(self, deps: ControllerDependencies, snapshot: SlotSnapshot, *, keeps_node: bool) -> None:
        self.recheck_at: datetime | None = None
        self._deps = deps
        self._snapshot = snapshot
        self._keeps_node = keeps_node
        self._actions: list[str] = []
        self._delay = ""

    @property
    def _inputs(self) -> IntentInput:
        return IntentInput(self._snapshot, self._deps.settings, self._deps.operator)

    def describe(self) -> str:
        """Return the planned actions as a phrase that follows "would", or "" if there are none."""
        self._record_power_on()
        if restore_patch(self._snapshot):
            self._actions.append(f"restore the labels, taints and annotations of node {self._snapshot.node_name}")
        if self._snapshot.is_reclaimed:
            self._follow_reclaim()
        if not self._snapshot.is_reclaimed:
            for claim in [entry for entry in self._snapshot.claims if entry.active]:
                self._follow_claim(claim)
            self._clean_up_powered_off()
            self._add_due_claim()
            self._follow_operation()
        text = ", then ".join(self._actions)
        return f"{text} (delayed: {self._delay})" if text and self._delay else text

    def _follow_reclaim(self) -> None:
        snapshot, name = self._snapshot, self._snapshot.slot.name
        # `reclaim` is None if the owner's request is on the node and has no NodeReclaim yet.
        if snapshot.reclaim is None or snapshot.needs_ejection(snapshot.reclaim):
            if reason := self._deps.protection.removal_reason(snapshot.node_name, snapshot.node, snapshot.slot):
                self._actions.append(f"remove no pods from the reclaimed machine {name}, because {reason}")
            else:
                self._actions.append(f"remove the pods from machine {name}, which its owner has reclaimed")
            return
        return_at = snapshot.now if snapshot.is_returning else None
        if return_at is None and (schedule := effective_schedule(snapshot.schedules)) is not None:
            is_requested = self._deps.operator.schedules.due_request(snapshot) is not None
            _, return_at = plan_return(schedule, snapshot, window_requests_machine=is_requested)
        if return_at is None or snapshot.now < return_at:
            self._recheck(return_at)
            return
        self._actions.append(f"end the reclaim of machine {name}")
        if (returned_at := snapshot.reclaim.metadata.deletion_timestamp) is not None:
            self._annotate(
                return_annotations(snapshot, returned_at, timedelta(seconds=self._deps.settings.return_grace))
            )
        returned = replace(self._snapshot, reclaim=None)
        has_claim = any(claim.wants_machine for claim in returned.claims)
        if has_claim or self._deps.operator.schedules.due_request(returned) or returned_at is not None:
            self._snapshot = returned

    def _follow_claim(self, claim: NodeClaim) -> None:
        """Fail or release the claim, as the claim controller or a claim source would."""
        deps, snapshot = self._deps, self._snapshot
        if not claim.status.attempt:
            claim = _with_status(claim, attempt=attempt_number(deps.settings, snapshot.slot, claim, snapshot.now))
            self._put(claim)
        if (failure := find_failure(deps, snapshot, claim)) is not None:
            verb = "fail" if is_failure(ClaimPhase.FAILED, failure.reason) else "end"
            self._actions.append(f"{verb} claim {claim.name} ({failure.reason})")
            self._put(_with_status(claim, phase=ClaimPhase.FAILED, reason=failure.reason, finished_at=snapshot.now))
        elif claim.is_starting_up and (job := snapshot.unrecorded_startup_job) is not None:
            self._follow_failed_startup(claim, job)
        elif claim.wants_machine:
            intents = [ending_intent(self._snapshot, claim, deps.settings, deps.operator), *self._inputs.intents()]
            self._recheck(*(intent.recheck_at for intent in intents))
            releases = [intent.release for intent in intents if intent.release]
            if release := min(releases, key=lambda release: bool(release.delay), default=None):
                self._release(claim, release)

    def _follow_failed_startup(self, claim: NodeClaim, job: Job) -> None:
        now = self._snapshot.now
        self._actions.append(f"fail claim {claim.name} (Job {job.name} has failed)")
        failed = _with_status(claim, phase=ClaimPhase.FAILED, reason=Reason.STARTUP_JOB_FAILED, finished_at=now)
        if self._deps.pods.run_status(job, job_ended_at(job) or now, now) is RunStatus.NEVER_RAN:
            failed = _with_metadata(failed, {}, finalizers=[])  # The Job sent nothing, so no shutdown follows.
            self._annotate(pending_shutdown.removed_annotation(self._snapshot.slot))
        self._put(failed)

    def _release(self, claim: NodeClaim, release: Release) -> None:
        snapshot, reason = self._snapshot, release.reason
        self._actions.append(f"release claim {claim.name} ({release.cause})")
        if snapshot.freeze is not None and snapshot.must_postpone_release(claim):
            self._note_delay(snapshot.freeze.message, snapshot.freeze.until)
        self._note_delay(release.delay, None)
        if claim.committed:
            self._put(_with_metadata(claim, {names.ANNOTATION_END_REASON: reason}, deletion_timestamp=snapshot.now))
        else:
            self._put(_with_status(claim, phase=ClaimPhase.COMPLETED, reason=reason, finished_at=snapshot.now))

    def _clean_up_powered_off(self) -> None:
        """Finish the claim of a machine that is confirmed off, and delete its Node."""
        snapshot, claim, node = self._snapshot, self._snapshot.owning_claim, self._snapshot.node
        inputs = snapshot.decision_input()
        if snapshot.unfinished_jobs() or not inputs.off_confirmed:
            return
        if claim is not None and can_finalize_claim(inputs):
            self._actions.append(f"finish claim {claim.name}, whose machine is off")
            finished = (
                _with_status(claim, phase=ClaimPhase.COMPLETED, reason=end_reason(claim)) if claim.active else claim
            )
            self._put(_with_metadata(finished, {}, finalizers=[]))
            self._annotate(pending_shutdown.removed_annotation(snapshot.slot))
        elif matching_rule(inputs).name is not RuleName.UNCLAIMED_OFF:
            return
        if node is not None and not node.deleting and snapshot.shutdown_succeeded_since_boot and not self._keeps_node:
            self._actions.append(f"delete the Node object {node.name}")
            self._snapshot = replace(self._snapshot, node=None)

    def _add_due_claim(self) -> None:
        """Add the claim that the slot controller or a source's own controller would create."""
        deps, snapshot, inputs = self._deps, self._snapshot, self._inputs
        request = due_request(inputs)
        for row in () if any(claim.active for claim in snapshot.claims) else inputs.operator.intent_rows:
            intent = row.decide(inputs)
            self._recheck(intent.recheck_at)
            request = request or (intent.request if row.has_controller else None)
        if request is None:
            return
        claim = deps.claim_factory.build(snapshot.slot, request)
        # The boot throttle orders claims by their creation time, which must be the same in every reconcile.
        created_at = snapshot.slot.metadata.creation_timestamp
        claim = _with_metadata(claim, {}, uid=f"planned-{snapshot.slot.uid}", creation_timestamp=created_at)
        for predecessor in snapshot.claims:
            if predecessor.active:
                self._put(_with_status(predecessor, phase=ClaimPhase.FAILED, reason=Reason.SUPERSEDED))
        self._put(_with_status(claim, attempt=1))
        self._actions.append(f"create claim {claim.name} for {request.source.description}")

    def _follow_operation(self) -> None:
        snapshot, claim, name = self._snapshot, self._snapshot.owning_claim, self._snapshot.slot.name
        requester_uid = (claim or snapshot.slot).uid
        job = next((j for j in snapshot.unfinished_jobs() if j.suspended and is_requested_by(j, requester_uid)), None)
        inputs = snapshot.decision_input(ignore_job_uid=job.uid if job else "")
        rule = matching_rule(inputs)
        if rule.operation is not Operation.START_NODE:
            self._deps.startup_throttle.dequeue(snapshot)
        if rule.operation is Operation.SHUTDOWN_NODE and inputs.shutdown_in_flight:
            self._actions.append(f"wait for the result of the shutdown of machine {name}")
            self._recheck(snapshot.settle_until())
        elif rule.operation is not None:
            if next_event(inputs) is None:
                self._note_delay("an earlier operation has to end first", snapshot.settle_until())
            self._follow_guards(rule.operation, job)
        elif unusable_node_wait(snapshot) or cordon_pause_end(snapshot) is not None:
            self._actions.append(
                f"keep machine {name} on and wait until it can accept pods: {snapshot.unusable_reason}"
            )
        elif claim is not None and rule.name in {RuleName.PENDING_ON, RuleName.BOOTING}:
            self._actions.append(f"check that machine {name} can accept pods for claim {claim.name}")

    def _follow_guards(self, operation: Operation, job: Job | None) -> None:
        """Describe the operation, or what happens instead. A guard that only delays must not hide a later one."""
        deps, snapshot, claim = self._deps, self._snapshot, self._snapshot.owning_claim
        name, claim_uid = snapshot.slot.name, claim.uid if claim else ""
        inputs = GuardInput(operation, snapshot, deps.settings, deps.operator, claim_uid, job)
        for blocked in all_blockers(inputs, assume_due=True):
            self._recheck(blocked.until)
            if blocked.alternative is not None:
                values = {"name": name, "node": snapshot.node_name, "pool": snapshot.slot.group}
                self._actions.append(blocked.alternative.value.format(message=blocked.message, **values))
                if blocked.alternative is Alternative.LEAVE_TO_OWNER and deps.operator.schedules.is_claim_due(
                    snapshot.schedules, snapshot.now
                ):
                    self._note_delay("its schedule requests it, but cannot claim it yet", None)
                return
            is_final = blocked.reason == missing_kubelet.REASON and missing_kubelet.is_overdue(snapshot, deps.settings)
            if is_final or blocked.effect is Effect.CANCEL:
                self._actions.append(f"leave machine {name} unchanged: {blocked.message}")
                return
            self._note_delay(blocked.message, blocked.until)
        if claim is not None and operation is Operation.START_NODE:
            if job is None:
                deps.startup_throttle.enqueue(snapshot)  # The predictions for other slots count this startup.
            if find_reusable_startup(snapshot, deps.settings) is not None:
                self._actions.append(f"continue the boot of machine {name} for claim {claim.name}")
                return
            if (
                job is None
                and snapshot.node is not None
                and is_stale_node(deps.heartbeats, deps.node_deleter, snapshot, snapshot.node)
            ):
                self._actions.append(f"delete the Node object {snapshot.node_name} of an earlier boot")
            self._actions.append(f"power on machine {name} for claim {claim.name}")
            return
        drain = f"drain node {snapshot.node_name} and " if snapshot.needs_drain else ""
        self._actions.append(f"{drain}power off machine {name} because {_shutdown_reason(claim)}")
        if snapshot.node is not None and not self._keeps_node:
            self._actions.append(f"delete the Node object {snapshot.node_name}")

    def _record_power_on(self) -> None:
        deps, snapshot = self._deps, self._snapshot
        record = with_uncached_evidence(deps, snapshot, power_on.current_record(snapshot, deps.settings))
        self._annotate(record.to_annotation())

    def _annotate(self, annotations: Mapping[str, str | None]) -> None:
        self._snapshot = replace(self._snapshot, slot=_with_metadata(self._snapshot.slot, annotations))

    def _put(self, claim: NodeClaim) -> None:
        others = (other for other in self._snapshot.claims if other.uid != claim.uid)
        self._snapshot = replace(self._snapshot, claims=(*others, claim))

    def _note_delay(self, message: str, until: datetime | None) -> None:
        self._delay = self._delay or message
        self._recheck(until)

    def _recheck(self, *times: datetime | None) -> None:
        self.recheck_at = min((at for at in (self.recheck_at, *times) if at and at > self._snapshot.now), default=None)


def _shutdown_reason(claim: NodeClaim | None) -> str:
    if claim is None:
        return "it has no claim"
    return f"claim {claim.name} {'is being deleted' if claim.active else 'has finished'}"


def _with_status(claim: NodeClaim, **fields: object) -> NodeClaim:
    return claim.model_copy(update={"status": claim.status.model_copy(update=fields)})


def _with_metadata(obj: T, annotations: Mapping[str, str | None], **fields: object) -> T:
    merged = {**obj.metadata.annotations, **annotations}
    update = {"annotations": {key: value for key, value in merged.items() if value is not None}, **fields}
    return obj.model_copy(update={"metadata": obj.metadata.model_copy(update=update)})
