"""Takes over a slot and its claims from homecluster-dev/homelab-autoscaler without a power command.

Nothing else acts on the slot or its claims until the takeover is done. Each reconcile makes the first write that is
still missing, so a crash resumes at the same point. The writes that end the takeover come last. The next step starts
only when the cache shows the result of the previous one. Otherwise, the decision table could see a running machine
without its claim, and power it off.
See docs/design/takeover.md.
"""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.conditions import new_condition
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import ClaimPhase, NodeClaim, PowerState, Reason, SlotCondition
from homelab_autoscaler.claim.deadlines import boot_window
from homelab_autoscaler.claim.transitions import end_reason
from homelab_autoscaler.controllers.slot.power_on import adopt
from homelab_autoscaler.controllers.slot.result import StepResult, stop_and_requeue
from homelab_autoscaler.controllers.slot.status import find_error
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.snapshot import job_ended_at
from homelab_autoscaler.runtime import patch_metadata
from homelab_autoscaler.slot.freeze import FreezeCause
from homelab_autoscaler.slot.job_identity import identify_job, job_type
from homelab_autoscaler.slot.local_storage import LocalStorage, StorageReason
from homelab_autoscaler.slot.takeover import MOVE_HINT, TAKEOVER, is_inherited_claim, is_inherited_slot

if TYPE_CHECKING:
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot

_ERROR_CONDITIONS: Final = (SlotCondition.INVALID_SLOT, SlotCondition.UNKNOWN_GROUP)
_MUST_MOVE: Final = (
    f"it is in the operator's namespace. {MOVE_HINT} Until you have deleted the originals, the operator must manage "
    "only the new namespace (Helm values pools.namespace and allNamespaces.enabled=false)"
)


def take_over(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Make the next write of the takeover, or report why it has to wait.

    Raises:
        ConflictError: An object has changed since it was read.
    """
    slot = snapshot.slot
    # Do not take over an invalid slot. It cannot be shut down, so the operator's finalizers would block its deletion.
    must_move = slot.namespace == deps.options.operator_namespace
    error = None if slot.deleting or must_move else find_error(deps, snapshot)
    reason = _MUST_MOVE if must_move else error.message if error else _describe_wait(deps, snapshot)
    if reason or snapshot.dry_run:
        message = f"the slot is not taken over yet: {reason}" if reason else _describe_dry_run(deps, snapshot)
        waiting = new_condition(SlotCondition.WAITING, True, TAKEOVER if reason else FreezeCause.DRY_RUN, message)
        cleared_conditions = [kind for kind in _ERROR_CONDITIONS if error is None or kind != error.type]
        deps.slot_status.set_conditions(slot, *filter(None, (waiting, error)), drop=cleared_conditions)
        return StepResult(deps.after_retry_interval(snapshot.now))
    _adopt_cordon(deps, snapshot)
    if _mark_storage_unknown(deps, snapshot) or any(_convert_claim(deps, snapshot, claim) for claim in snapshot.claims):
        return stop_and_requeue(deps, snapshot)
    if _is_unclaimed(deps, snapshot) and snapshot.power is PowerState.ON:
        return adopt(deps, snapshot)
    if inherited := next(filter(is_inherited_claim, snapshot.claims), None):
        replace_finalizer(deps, inherited)
    elif is_inherited_slot(slot):
        status = {"observedGeneration": slot.metadata.generation, "conditions": None}
        deps.client.patch_status(slot, status, resource_version=slot.metadata.resource_version)
        message = "the operator took over the slot from homecluster-dev/homelab-autoscaler"
        deps.recorder.event(slot, "Normal", events.TAKEN_OVER, message)
    return stop_and_requeue(deps, snapshot)


def replace_finalizer(deps: ControllerDependencies, claim: NodeClaim) -> None:
    """Remove the previous controller's finalizer. A claim that requests its machine gets the operator's instead."""
    finalizers = [entry for entry in claim.metadata.finalizers if entry != names.FINALIZER_PREVIOUS_CONTROLLER]
    if claim.wants_machine and not claim.committed:
        finalizers.append(names.FINALIZER_MACHINE)
    patch_metadata(deps.client, claim, {"finalizers": finalizers or None})


def _describe_dry_run(deps: ControllerDependencies, snapshot: SlotSnapshot) -> str:
    """Return a message that describes what the takeover would do without the dry run."""
    claim, action = snapshot.owning_claim, ""
    if snapshot.power is PowerState.ON:
        action = f", and adopt the running machine {snapshot.slot.name}" if _is_unclaimed(deps, snapshot) else ""
    elif claim is not None and claim.wants_machine and not _was_started(snapshot, claim):
        action = f", then power on machine {snapshot.slot.name} for the pending claim {claim.name}"
    return f"would take over the slot{action}; the operator is in dry-run mode"


def _describe_wait(deps: ControllerDependencies, snapshot: SlotSnapshot) -> str:
    """Return why the takeover has to wait, or ""."""
    if message := deps.operator.other_controller(snapshot.now):
        return message
    for job in snapshot.unfinished_jobs():
        if (identity := identify_job(job)) is not None and not identity.from_env:
            return f"its Job is still running. If it is stuck, run `kubectl delete job -n {job.namespace} {job.name}`"
    describe = _describe_adoption_wait if snapshot.power is PowerState.ON else _describe_possible_boot
    return describe(deps, snapshot) if _is_unclaimed(deps, snapshot) else ""


def _describe_possible_boot(deps: ControllerDependencies, snapshot: SlotSnapshot) -> str:
    """Return why an unclaimed machine may soon be on and need a claim, or ""."""
    if snapshot.is_kubelet_running:
        return f"the machine is running, but node {snapshot.node_name} is not Ready"
    last_job = max(snapshot.jobs, key=lambda job: job_ended_at(job) or snapshot.now, default=None)
    if last_job is None or job_type(last_job) != names.JOB_TYPE_STARTUP:
        return ""
    until = (job_ended_at(last_job) or snapshot.now) + timedelta(seconds=deps.settings.boot_budget)
    return f"the machine may be booting until {format_time(until)}" if snapshot.now < until else ""


def _describe_adoption_wait(deps: ControllerDependencies, snapshot: SlotSnapshot) -> str:
    """Return why it is too early to claim an unclaimed machine that is on, or ""."""
    slot, settings = snapshot.slot, deps.settings
    if settle_until := snapshot.settle_until():
        return f"the machine may be shutting down until {format_time(settle_until)}"
    if lock_error := deps.locks.conflict(slot):
        return str(lock_error)
    until = (slot.metadata.creation_timestamp or snapshot.now) + timedelta(seconds=settings.never_used_wait)
    if names.ANNOTATION_MIGRATED in slot.metadata.annotations and snapshot.now < until:
        return f"the machine is on, and gets a new claim at {format_time(until)} unless its claim is applied first"
    return ""


def _is_unclaimed(deps: ControllerDependencies, snapshot: SlotSnapshot) -> bool:
    """Return whether the machine has no claim, so that the operator would power it off after the takeover."""
    if snapshot.slot.deleting or snapshot.is_reclaimed or deps.protection_reason(snapshot):
        return False
    return not any(claim.wants_machine or claim.committed for claim in snapshot.claims)


def _convert_claim(deps: ControllerDependencies, snapshot: SlotSnapshot, claim: NodeClaim) -> bool:
    """Make the next write that converts an inherited claim for this operator. Return True if a write was made."""
    writer = deps.claim_status
    if claim.committed or not claim.active:
        return False
    if claim.deleting:
        # The shutdown is not continued. An active claim would keep the machine from getting a new one.
        writer.transition(claim, ClaimPhase.COMPLETED, end_reason(claim), "the takeover cancelled the shutdown")
        return True
    window = boot_window(claim, snapshot.slot, deps.settings)
    deadline = claim.spec.deadline_at
    if claim.is_starting_up and deadline is not None and deadline < snapshot.now + window / 2:
        writer.set_deadline(claim, snapshot.now + window)
        return True
    if not _was_started(snapshot, claim):
        return False
    if claim.phase is ClaimPhase.PENDING:
        if _was_ready(claim):
            writer.transition(claim, ClaimPhase.READY, Reason.MACHINE_ADOPTED)
        else:
            writer.transition(claim, ClaimPhase.BOOTING, Reason.STARTUP_JOB_CREATED)
        return True
    if claim.status.power_requested_at is None:
        writer.record_inherited_startup(claim, snapshot.node_name)
    else:
        replace_finalizer(deps, claim)
    return True


def _was_ready(claim: NodeClaim) -> bool:
    return ClaimPhase.READY in (claim.phase, claim.metadata.annotations.get(names.ANNOTATION_MIGRATED))


def _was_started(snapshot: SlotSnapshot, claim: NodeClaim) -> bool:
    """Return whether the previous controller has run a startup Job for the claim. It may not have recorded the Job."""
    if is_inherited_claim(claim) or claim.phase is not ClaimPhase.PENDING:
        return True
    created = claim.metadata.creation_timestamp or snapshot.now
    startups = (job for job in snapshot.jobs if job_type(job) == names.JOB_TYPE_STARTUP and job.succeeded)
    return any((job.metadata.creation_timestamp or created) >= created for job in startups)


def _mark_storage_unknown(deps: ControllerDependencies, snapshot: SlotSnapshot) -> bool:
    """Record that an out-of-service Node may have local storage, so that it is kept. Return True if a write was made.

    The CSI drivers of a Node are not visible after a shutdown.
    """
    if snapshot.node is None or snapshot.unusable_reason is None or LocalStorage.read(snapshot.slot):
        return False
    detail = "the node may have local storage, and its CSI drivers are unknown until it is in service again"
    annotations = LocalStorage(StorageReason.UNKNOWN, detail).to_annotation()
    patch_metadata(deps.client, snapshot.slot, {"annotations": annotations})
    return True


def _adopt_cordon(deps: ControllerDependencies, snapshot: SlotSnapshot) -> None:
    """Record the cordon of an earlier shutdown as the operator's, so that the readiness gate removes it."""
    node, claim = snapshot.node, snapshot.owning_claim
    if node is None or not node.spec.unschedulable or names.ANNOTATION_CORDONED_BY in node.metadata.annotations:
        return
    if claim is not None and claim.wants_machine and _was_ready(claim):
        return  # The previous controller has uncordoned this node, so the cordon is a user's.
    _, error = deps.node_writer.try_apply(node, {"metadata": {"annotations": {names.ANNOTATION_CORDONED_BY: "drain"}}})
    if error is not None and not error.refused:
        raise error
