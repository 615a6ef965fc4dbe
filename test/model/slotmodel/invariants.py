"""Invariants for every write, power command, tick and final state.

Invariants refer to objects and to the real power state, never to API calls. The check functions return a description of
the violation, or "" if there is none. See docs/design/crash-safety.md.
"""

from __future__ import annotations

from enum import Enum, auto
from typing import NamedTuple

from homelab_api import names
from homelab_api.v2alpha1 import Call, ClaimPhase, Reason, ReclaimCondition, ReclaimSource
from homelab_autoscaler.claim.transitions import LEGAL_TRANSITIONS
from homelab_autoscaler.lifecycle.lock import read_lock
from homelab_autoscaler.slot.job_identity import ENV_CLAIM_UID, ENV_SLOT_UID
from homelab_autoscaler.slot.manual_request import ManualRequest
from homelab_autoscaler.slot.pending_shutdown import PendingShutdown
from homelab_autoscaler.slot.shutdown_record import ShutdownRecord
from slotmodel import opt_in, schedule_invariants, schedules
from slotmodel import owner as owners
from slotmodel.fake_api import NODE, SLOT, WORKLOAD
from slotmodel.object_store import CORRUPT, NOW, STRIPPED, TICK, age_of
from slotmodel.objects import is_cordoned_by_user, is_ready
from slotmodel.system_under_test import SETTINGS

_DAY = 86400.0
OVERDUE = 1
"""Ticks by which a startup may exceed its deadline, because the reconcile that ends it may be late."""


def models(objects_by_key, kind):
    return [entry.model for entry in objects_by_key if entry.kind == kind]


def job_type(job):
    """Return the Job's type, derived from its immutable name."""
    kinds = (names.JOB_TYPE_STARTUP, names.JOB_TYPE_RECLAIM)
    return next((kind for kind in kinds if f"-{kind}" in job.name), names.JOB_TYPE_SHUTDOWN)


def owner_uid(job):
    """Return the UID of the claim or slot that requested the Job.

    The immutable environment is used if present. Jobs in initial states have only an owner reference.
    """
    for container in job.spec.template.get("spec", {}).get("containers", []):
        env = {entry["name"]: entry["value"] for entry in container["env"]}
        return env.get(ENV_CLAIM_UID) or env[ENV_SLOT_UID]
    owner = job.metadata.controller_owner()
    return owner.uid if owner else ""


def is_unfinished(job):
    return not job.finished


class WriteEvent(NamedTuple):
    """A write that must also be checked against the full search state.

    Attributes:
        action: "unsuspended" (a Job), "finalizer removed" (from a claim), "claimed" (by the operator), "ended" (an
            active claim was deleted), "evicted" (the pod), "disabled" (a schedule) or "returned" (a reclaim ended).
        kind: The Job's type, or the source of the claim or NodeReclaim.
        name: The object's name.
        owner: UID of the claim or the Job's owner, or the request that disabled the schedule.
    """

    action: str
    kind: str
    name: str
    owner: str


class Tolerance(Enum):
    """Whether a violation is tolerated if the state changed between the uncached check and unsuspending the Job."""

    NEVER = auto()
    IF_JOB_DELETED = auto()
    """The same reconcile must delete the Job again."""
    HARMLESS = auto()
    """The Job may keep running."""


class WriteCheck(NamedTuple):
    """The result of checking one write. `violation` is "" if there is none."""

    violation: str = ""
    tolerance: Tolerance = Tolerance.NEVER
    event: WriteEvent | None = None


def check_write(objects_by_key, before, after):
    """Check one write by the operator and return a `WriteCheck`.

    Args:
        objects_by_key: Objects by key, before the write.
        before: The old object, or None if it is created.
        after: The new object, or None if it is deleted.
    """
    kind = (before or after).kind
    if kind == "Job" and after is not None:
        was_running = before is not None and not before.model.suspended
        if not was_running and not after.model.suspended:
            return _check_unsuspend(objects_by_key, after.model)
    if kind == "NodeClaim" and before is not None:
        return _check_claim_write(objects_by_key, before.model, after.model if after else None)
    if kind == "NodeClaim":
        return WriteCheck(event=WriteEvent("claimed", after.model.spec.request.call, after.name, after.uid))
    if kind == "ScheduledMachine" and after is not None:
        request = owners.disabled_for_request(before.model, after.model)
        if request:
            return WriteCheck(event=WriteEvent("disabled", "", after.name, request))
    if kind == "NodeReclaim" and before is not None:
        is_deleted = after is None or after.model.deleting
        if is_deleted and not before.model.deleting:
            return WriteCheck(event=WriteEvent("returned", str(before.model.spec.source), before.name, before.uid))
    if kind == WORKLOAD:
        return WriteCheck(event=WriteEvent("evicted", "", before.name, before.uid))
    if kind == "Node" and after is not None:
        return WriteCheck(_check_lock_acquisition(before.model, after.model))
    return WriteCheck()


def _check_lock_acquisition(before, after):
    """Check that an unexpired lock is acquired only from an earlier leader of the same Lease."""
    old, new = read_lock(before), read_lock(after)
    if old is None or new is None or old.owner == new.owner or old.expires_at(NOW, _DAY, _DAY) <= NOW:
        return ""
    if not new.lease_uid or old.lease_uid != new.lease_uid or old.holder[1] >= new.holder[1]:
        return f"{new.owner} takes the lock of {old.owner} although it is still valid"
    return ""


def _check_unsuspend(objects_by_key, job):
    problem, tolerance = _find_unsuspend_problem(tuple(objects_by_key.values()), job)
    violation = f"Job {job.name} is unsuspended {problem}" if problem else ""
    return WriteCheck(violation, tolerance, WriteEvent("unsuspended", job_type(job), job.name, owner_uid(job)))


_NO_PROBLEM = ("", Tolerance.NEVER)


def _find_unsuspend_problem(objects, job):
    """Return (why the Job must not be unsuspended, tolerance), or `_NO_PROBLEM`."""
    for other in models(objects, "Job"):
        if other.uid != job.uid and is_unfinished(other) and not other.suspended:
            return f"while Job {other.name} runs", Tolerance.NEVER
    for entry in objects:
        if entry.kind == "Pod" and entry.body["job"] != job.uid:
            return f"while pod {entry.name} runs", Tolerance.NEVER
    if job_type(job) == names.JOB_TYPE_RECLAIM:
        if all(reclaim.deleting for reclaim in models(objects, "NodeReclaim")):
            return "although the machine is not reclaimed", Tolerance.IF_JOB_DELETED
        return _NO_PROBLEM
    if owners.is_reclaimed(objects):
        return "while the machine is reclaimed", Tolerance.IF_JOB_DELETED
    active_claims = [claim for claim in models(objects, "NodeClaim") if claim.active]
    if job_type(job) == names.JOB_TYPE_STARTUP:
        return _find_startup_problem(objects, job, active_claims)
    return _find_shutdown_problem(objects, job, active_claims)


def _find_startup_problem(objects, job, active_claims):
    claim = next((claim for claim in active_claims if claim.uid == owner_uid(job)), None)
    if claim is None or not claim.wants_machine:
        is_handed_over = any(other.wants_machine for other in active_claims)
        return (
            "although its claim does not want the machine",
            Tolerance.HARMLESS if is_handed_over else Tolerance.IF_JOB_DELETED,
        )
    if opt_in.has_power_cut(objects):
        return "during a power cut", Tolerance.IF_JOB_DELETED
    # If a user removed the finalizer, the slot's pending shutdown still records the power-on.
    is_recorded_on_slot = STRIPPED in claim.metadata.annotations and _has_pending_shutdown(objects, claim.uid)
    if not claim.committed and not is_recorded_on_slot:
        return "although its claim has no finalizer", Tolerance.IF_JOB_DELETED
    if len(active_claims) > 1:
        return "while two claims are active", Tolerance.HARMLESS
    return _NO_PROBLEM


def _find_shutdown_problem(objects, job, active_claims):
    if owners.has_reclaim_taint(objects):
        return "while the Node still has the reclaim taint", Tolerance.IF_JOB_DELETED
    for claim in active_claims:
        if claim.wants_machine:
            return f"while claim {claim.name} wants the machine", Tolerance.IF_JOB_DELETED
    if models(objects, WORKLOAD):
        return "while a pod that was not evicted runs on the node", Tolerance.IF_JOB_DELETED
    if opt_in.must_wait_for_resume(objects):
        return "although mains power is back", Tolerance.IF_JOB_DELETED
    if not _is_attempt_recorded(objects, job):
        return "without being counted", Tolerance.NEVER
    return _NO_PROBLEM


def _has_pending_shutdown(objects, uid):
    """Return whether the slot records a pending shutdown for this claim."""
    pending = PendingShutdown.read(next(entry.model for entry in objects if entry.kind == "Node"))
    return pending is not None and pending.is_pending and pending.claim_uid in {uid, ""}


def _is_attempt_recorded(objects, job):
    """Return whether the shutdown attempt is recorded on its claim or, without one, in the shutdown record."""
    requester = next((claim for claim in models(objects, "NodeClaim") if claim.uid == owner_uid(job)), None)
    if requester is not None:
        return requester.status.shutdown_job_name == job.name
    slot = next(entry.model for entry in objects if entry.kind == "Node")
    written = slot.metadata.annotations.get(ShutdownRecord.annotation)
    if written is None or written == CORRUPT:
        return True  # The record is rebuilt from the existing Jobs, which include this one.
    record = ShutdownRecord.read(slot)
    # If the claim that counted the attempt was force-deleted, the record still names it as the requester.
    return record.job_name == job.name and (record.attempts > 0 or record.claim_uid == owner_uid(job))


def _check_claim_write(objects_by_key, before, after):
    if after is not None and after.status.shutdown_attempts > SETTINGS.max_attempts:
        return WriteCheck(f"claim {before.name} counts shutdown {after.status.shutdown_attempts} in a row")
    if after is not None and after.phase is not before.phase:
        legal = LEGAL_TRANSITIONS[before.phase].get(after.phase, frozenset())
        if after.status.reason not in legal:
            return WriteCheck(
                f"claim {before.name} moves from {before.phase} to {after.phase} as {after.status.reason}"
            )
    if before.wants_machine and (after is None or after.deleting):
        return WriteCheck(event=WriteEvent("ended", "", before.name, before.uid))
    if before.committed and (after is None or not after.committed):
        return _check_finalizer_removal(list(objects_by_key.values()), before)
    return WriteCheck()


def _waits_for_node(state, claim):
    """Return whether the claim has sent no power command, and its running machine cannot accept pods."""
    node = state.find("CoreNode", NODE)
    is_unusable = node is not None and (not is_ready(node) or is_cordoned_by_user(node))
    return claim.phase is ClaimPhase.PENDING and (state.power or "nodes" in state.stalled) and is_unusable


def _check_finalizer_removal(objects, claim):
    if claim.active:
        return WriteCheck(f"claim {claim.name} loses its finalizer while it is active")
    running = [job for job in models(objects, "Job") if owner_uid(job) == claim.uid and is_unfinished(job)]
    if running:
        return WriteCheck(f"claim {claim.name} loses its finalizer while Job {running[0].name} is unfinished")
    others = [
        entry
        for entry in models(objects, "NodeClaim")
        if entry.committed and entry.uid != claim.uid and (entry.active or claim.phase is ClaimPhase.COMPLETED)
    ]
    slot = next(entry.model for entry in objects if entry.kind == "Node")
    is_power_unknown = any(entry.type == "PowerUnknown" and entry.status == "True" for entry in slot.status.conditions)
    # The slot is being deleted and the owner keeps the machine.
    kept_by_owner = slot.deleting and owners.is_reclaimed(tuple(objects))
    if others or is_power_unknown or kept_by_owner or claim.status.reason is Reason.EMERGENCY_RECLAIM:
        return WriteCheck()
    return WriteCheck(event=WriteEvent("finalizer removed", "", claim.name, claim.uid))


def check_event(state, event, at_start):
    """Check a write event against the real power state and the history.

    Args:
        state: The state before the write.
        event: The event to check.
        at_start: The state at the start of the reconcile.
    """
    action, kind, name, owner = event
    if action == "claimed":
        violation = opt_in.check_claim_created(at_start, kind)
        return violation or (schedule_invariants.check_claim_created(at_start) if kind is Call.SCHEDULE else "")
    if action == "evicted":
        return _check_eviction(state, at_start)
    if action == "disabled":
        return owners.check_schedule_disabled(state, owner)
    if action == "returned":
        return owners.check_return(state, kind, at_start)
    if action == "ended":
        active_claims = [claim for claim in models(state.objects, "NodeClaim") if claim.active]
        ended = next(claim for claim in active_claims if claim.uid == owner)
        violation = opt_in.check_claim_ended(at_start, ended)
        if violation or not at_start.window or opt_in.is_shed(at_start.objects):
            return violation
        return schedule_invariants.check_claim_ended(at_start, ended, len(active_claims) - 1)
    if action == "finalizer removed":
        # A claim that ended without proof of power-off has the reason Abandoned.
        claim = state.find("NodeClaim", name)
        unproven = claim is not None and claim.model.status.reason is Reason.ABANDONED
        is_on_by_user = state.manually_switched or state.powered_on_by_user
        if state.power and not is_on_by_user and not unproven and not state.false_shutdown:
            return f"claim {name} loses its finalizer and leaves a machine that is on"
        return ""
    if kind == names.JOB_TYPE_RECLAIM:
        return ""
    if kind == names.JOB_TYPE_STARTUP:
        if owner in state.history:
            return f"a second power-on is requested for claim {owner}"
        return ""
    if violation := _check_shutdown_is_wanted(state, at_start, owner):
        return f"Job {name} is unsuspended {violation}"
    power_off = state.recent_power_off
    is_visibly_off = not state.power and not state.manually_switched and "nodes" not in state.stalled
    if power_off is not None and is_visibly_off:
        is_settling = power_off.ticks_ago < SETTINGS.power_off_wait / TICK
        if power_off.requester_uid == owner and is_settling:
            return f"Job {name} is unsuspended although a Job of the same requester has just powered the machine off"
    return ""


def _check_eviction(state, at_start):
    """Check that the operator may evict or delete the pod."""
    if owners.is_reclaimed(state.objects) or opt_in.is_shed(state.objects) or opt_in.is_shed(at_start.objects):
        return ""
    if state.find(WORKLOAD, "app").body["has budget"]:
        return "a pod is deleted although its PodDisruptionBudget forbids that"
    return opt_in.check_eviction(state)


def _check_shutdown_is_wanted(state, at_start, requester_uid):
    """Check that the machine does not have to stay on for its owner, its user or its schedule."""
    if owners.is_in_use(state):
        return "while the owner works at the machine that they powered on"
    claim = next((claim for claim in models(state.objects, "NodeClaim") if claim.uid == requester_uid), None)
    if claim is None:
        return ""
    if claim.phase is ClaimPhase.FAILED:
        return "because a claim failed, although a user powered the machine on" if state.powered_on_by_user else ""
    was_released_by_schedule = claim.metadata.annotations.get(names.ANNOTATION_END_REASON) == Reason.SCHEDULE_ENDED
    is_requested = at_start.window and schedules.should_claim(at_start) and not at_start.window.dismissed
    # After an earlier Job the machine may be on its way down, so it has to be powered off and on again.
    if was_released_by_schedule and is_requested and claim.status.shutdown_attempts <= 1:
        return "although the schedule requests the machine again"
    return ""


def history_entries(event):
    """Return the entries that this event adds to `State.history` for later checks."""
    if event.action == "unsuspended" and event.kind == names.JOB_TYPE_STARTUP:
        return {event.owner}
    if event.action == "disabled":
        return {f"disabled for {event.owner}"}
    return {owners.RETURNED} if event.action == "returned" and event.kind == ReclaimSource.AGENT else set()


def _is_power_unknowable(state):
    """Return whether the power state is unknowable: the machine never joined and a script falsely reported success."""
    return state.false_shutdown and state.find("CoreNode", NODE) is None


def check_power_command(state, pod):
    """Check a power command at the moment its pod sends it."""
    kind = pod.body["metadata"]["labels"][names.LABEL_JOB_TYPE]
    claims = models(state.objects, "NodeClaim")
    reclaim = next(iter(models(state.objects, "NodeReclaim")), None)
    jobs_stopped = reclaim is not None and any(
        entry.type == ReclaimCondition.JOBS_STOPPED and entry.status == "True" for entry in reclaim.status.conditions
    )
    if jobs_stopped:
        return f"pod {pod.name} sends its command after JobsStopped"
    if any(entry.body["metadata"]["uid"] != pod.uid for entry in state.all("Pod")):
        return f"pod {pod.name} sends its command while another pod exists"
    if kind == names.JOB_TYPE_STARTUP:
        if not any(claim.uid == pod.body["owner"] and claim.committed for claim in claims):
            successors = [claim for claim in claims if claim.committed and claim.active]
            if not successors and not _has_pending_shutdown(state.objects, pod.body["owner"]):
                return f"pod {pod.name} powers on a machine without a finalizer or pending shutdown"
    else:
        wanting = [claim for claim in claims if claim.wants_machine and claim.phase is not ClaimPhase.PENDING]
        if wanting:
            return f"pod {pod.name} powers off the machine of claim {wanting[0].name}"
    return ""


def check_tick(state, *, missed):
    """Check deadlines as time advances. `missed` means that the operator did not run before this tick."""
    for entry in state.all("NodeClaim"):
        claim = entry.model
        deadline = entry.body["spec"].get("deadlineAt")
        if claim.wants_machine and claim.phase is not ClaimPhase.READY and deadline and age_of(deadline) > OVERDUE:
            return f"claim {claim.name} is {claim.phase} long past its deadline"
    if not missed and (violation := _check_waiting_jobs(state)):
        return violation
    return schedule_invariants.check_tick(state, missed=missed) if state.window else ""


def _check_waiting_jobs(state):
    """Check that no Job whose reason has ended is still waiting to send its command.

    The operator has had its turn before a tick, so it could have stopped such a Job.
    """
    started = {pod.body["job"] for pod in state.all("Pod") if pod.model.status.phase != "Pending"}
    for job in models(state.objects, "Job"):
        if not job.suspended and is_unfinished(job) and job.uid not in started:
            problem, tolerance = _find_unsuspend_problem(state.objects, job)
            if tolerance is Tolerance.IF_JOB_DELETED:
                return f"Job {job.name} may still send its command {problem}"
    return ""


def check_final_state(cycle):
    """Check the final state, or cycle of states, of a run without further faults.

    Returns:
        "" if the machine is in the requested state, is reclaimed, or has a condition that asks for user action.
    """
    if cycle[-1].slot_deleted:
        return owners.check_slot_deleted(cycle[-1])
    # Endless retries are allowed only with a pause after repeated failures.
    is_renewed = ManualRequest.annotation in cycle[-1].find("Node", SLOT).body["metadata"]["annotations"]
    if is_renewed and any(map(schedule_invariants.is_exhausted, cycle)):
        return ""  # The machine is not powered off between the renewals of a manual request.
    if len({state.power for state in cycle}) > 1:
        is_paused = any(map(schedule_invariants.is_exhausted, cycle))
        return "" if is_paused else "the machine is powered on and off endlessly"
    if any(_reports_problem(state) for state in cycle):
        return ""
    if cycle[-1].stalled and opt_in.is_shed(cycle[-1].objects):
        return ""  # Shedding retries a shutdown without a pause.
    if violation := opt_in.check_final_state(cycle[-1]):
        return violation
    if any(map(waits_for_budget, cycle)):
        return ""
    for state in cycle:
        violation = _check_converged(state)
        if violation:
            return violation
    return "the run never converges" if len({_without_time(state) for state in cycle}) > 1 else ""


def _without_time(state):
    return (state.power, tuple(entry.name for entry in state.objects))


def waits_for_budget(state):
    """Return whether a PodDisruptionBudget keeps the machine on."""
    return state.power and any(pod.body["has budget"] for pod in state.all(WORKLOAD))


def _reports_problem(state):
    slot = state.find("Node", SLOT).model
    conditions = [(entry.type, entry.status) for entry in slot.status.conditions]
    for claim in models(state.objects, "NodeClaim"):
        conditions += [(entry.type, entry.status) for entry in claim.status.conditions]
    problem_types = {"NeedsHuman", "PowerUnknown", "KubeletAlive", "Protected", "PowerFlapping"}
    return any(kind in problem_types and status == "True" for kind, status in conditions)


def _check_converged(state):
    claims = models(state.objects, "NodeClaim")
    jobs = [job for job in models(state.objects, "Job") if is_unfinished(job)]
    reclaimed = bool(state.all("NodeReclaim"))
    if jobs:
        is_stalled_reclaim_job = job_type(jobs[0]) == names.JOB_TYPE_RECLAIM and state.stalled & {"jobs", "pods"}
        if not (reclaimed and is_stalled_reclaim_job):
            return f"Job {jobs[0].name} stays forever"
    if violation := owners.check_final_state(state):
        return violation
    if state.window and (violation := schedule_invariants.check_final_state(state)):
        return violation
    slot = state.find("Node", SLOT).model
    if slot.deleting:
        return "a slot that was deleted stays forever"
    active_claims = [claim for claim in claims if claim.active]
    if any(claim.committed for claim in claims) and names.FINALIZER_SLOT not in slot.metadata.finalizers:
        return "the slot of a committed claim stays without its finalizer"
    if reclaimed:
        return f"claim {active_claims[0].name} stays active while the machine is reclaimed" if active_claims else ""
    if len(active_claims) > 1:
        return "two claims stay active"
    if active_claims:
        claim = active_claims[0]
        if not claim.deleting and _waits_for_node(state, claim):
            if names.ANNOTATION_LOCK in slot.metadata.annotations:
                return f"claim {claim.name} keeps the lock while it waits for the node"
            is_reported = any(entry.type == "Waiting" and entry.status == "True" for entry in claim.status.conditions)
            return "" if is_reported else f"claim {claim.name} waits for the node and does not report it"
        if claim.wants_machine and claim.phase is ClaimPhase.PENDING and opt_in.is_shed(state.objects):
            return ""  # The claim of an owner's machine is not shed. Its deadline is paused until the pool resumes.
        if claim.deleting or claim.phase is not ClaimPhase.READY:
            return f"claim {claim.name} stays {'terminating' if claim.deleting else claim.phase} forever"
        if not claim.committed:
            return f"claim {claim.name} stays ready without its finalizer"
        if not state.power and "nodes" not in state.stalled:
            return f"claim {claim.name} stays ready though its machine is off"
        return ""
    if any(claim.committed for claim in claims):
        return "an ended claim keeps its finalizer"
    is_invisible_to_operator = "kubelet" in state.stalled and (state.manually_switched or state.powered_on_by_user)
    if state.power and not is_invisible_to_operator and not _is_power_unknowable(state):
        return "a machine without a claim stays on, and no condition reports it"
    if names.ANNOTATION_LOCK in slot.metadata.annotations:
        return "the slot stays locked"
    # Only a successful shutdown Job proves that an unreachable machine is off. After a fault that Job may be gone or
    # may have failed after sending its command. The Node then stays until the next boot.
    if state.fault_free and state.find("CoreNode", NODE) is not None:
        return "the node object of a machine that is off stays"
    return ""
