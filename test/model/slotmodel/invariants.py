"""Invariants for every write, power command, tick and final state.

Invariants refer to objects and to the real power state, never to API calls. The check functions return a description of
the violation, or "" if there is none. See docs/design/crash-safety.md.
"""

from __future__ import annotations

from typing import NamedTuple

from homelab_api import names
from homelab_api.v2alpha1 import Call, ClaimPhase, Reason, ReclaimCondition, ReclaimSource
from homelab_autoscaler.claim.transitions import LEGAL_TRANSITIONS
from homelab_autoscaler.lifecycle.lock import read_lock
from homelab_autoscaler.lifecycle.shutdown.record import ShutdownRecord
from homelab_autoscaler.slot.job_identity import ENV_CLAIM_UID, ENV_SLOT_UID
from homelab_autoscaler.slot.pending_shutdown import PendingShutdown
from slotmodel import owner as owners
from slotmodel import schedule_invariants
from slotmodel.fake_api import NODE, SLOT
from slotmodel.object_store import CORRUPT, NOW, STRIPPED, TICK, age_of
from slotmodel.system_under_test import SETTINGS

_DAY = 86400.0
OVERDUE = 1
"""Ticks by which a startup may exceed its deadline, because the reconcile that ends it may be late."""


def models(world, kind):
    return [entry.model for entry in world if entry.kind == kind]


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
        what: "released" (Job unsuspended), "let go" (claim finalizer removed), "claimed" (by a schedule), "ended"
            (active claim deleted), "flipped" (schedule disabled) or "returned" (reclaim ended).
        kind: The Job's type or the NodeReclaim's source.
        name: The object's name.
        owner: UID of the claim or the Job's owner, or the request that disabled the schedule.
    """

    what: str
    kind: str
    name: str
    owner: str


def check_write(world, before, after):
    """Check one write by the operator.

    Args:
        world: Objects by key, before the write.
        before: The old object, or None if it is created.
        after: The new object, or None if it is deleted.

    Returns:
        (violation or "", excusable, WriteEvent or None). An excusable violation is tolerated if the state changed
        between the uncached check and unsuspending the Job.
    """
    kind = (before or after).kind
    if kind == "Job" and after is not None and not after.model.suspended and (before is None or before.model.suspended):
        return _check_unsuspend(world, after.model)
    if kind == "NodeClaim" and before is not None:
        return _check_claim_write(world, before.model, after.model if after else None)
    if kind == "NodeClaim" and after.model.spec.call is Call.SCHEDULE:
        return "", False, WriteEvent("claimed", "", after.name, after.uid)
    if kind == "ScheduledMachine" and after is not None:
        mark = owners.disabled_for_request(before.model, after.model)
        return "", False, WriteEvent("flipped", "", after.name, mark) if mark else None
    if (
        kind == "NodeReclaim"
        and before is not None
        and not before.model.deleting
        and (not after or after.model.deleting)
    ):
        return "", False, WriteEvent("returned", str(before.model.spec.source), before.name, before.uid)
    if kind == "Node" and after is not None:
        return _check_lock_takeover(before.model, after.model), False, None
    return "", False, None


def _check_lock_takeover(before, after):
    """Check that an unexpired lock is taken over only from an earlier leader of the same Lease."""
    old, new = read_lock(before), read_lock(after)
    if old is None or new is None or old.owner == new.owner or old.expires_at(NOW, _DAY, _DAY) <= NOW:
        return ""
    if not new.lease_uid or old.lease_uid != new.lease_uid or old.holder[1] >= new.holder[1]:
        return f"{new.owner} takes the lock of {old.owner}, which binds"
    return ""


def _check_unsuspend(world, job):
    objects = list(world.values())
    claims = models(objects, "NodeClaim")
    fact = WriteEvent("released", job_type(job), job.name, owner_uid(job))
    others = [
        entry
        for entry in models(objects, "Job")
        if entry.uid != job.uid and is_unfinished(entry) and not entry.suspended
    ]
    if others:
        return f"Job {job.name} is released while Job {others[0].name} runs", False, fact
    pods = [entry for entry in objects if entry.kind == "Pod" and entry.body["job"] != job.uid]
    if pods:
        return f"Job {job.name} is released while pod {pods[0].name} runs", False, fact
    if job_type(job) == names.JOB_TYPE_RECLAIM:
        standing = [reclaim for reclaim in models(objects, "NodeReclaim") if not reclaim.deleting]
        return "" if standing else f"Job {job.name} is released though nobody has the machine", True, fact
    if owners.is_reclaimed(tuple(objects)):
        return f"Job {job.name} is released while the machine is in its owner's hands", True, fact
    if job_type(job) == names.JOB_TYPE_SHUTDOWN and owners.has_reclaim_taint(tuple(objects)):
        return f"Job {job.name} is released while the node is still closed for its owner", True, fact
    live = [claim for claim in claims if claim.active]
    if job_type(job) == names.JOB_TYPE_STARTUP:
        if not any(claim.uid == owner_uid(job) and claim.wants_machine for claim in live):
            return f"Job {job.name} is released though its claim does not want the machine", True, fact
        stripped = _has_pending_shutdown(objects, owner_uid(job))
        if not any(
            claim.uid == owner_uid(job) and (claim.committed or (stripped and STRIPPED in claim.metadata.annotations))
            for claim in live
        ):
            return f"Job {job.name} is released though its claim does not remember the machine", True, fact
        if len(live) > 1:
            return f"Job {job.name} is released while two claims are live", "heals", fact
    else:
        wanting = next((claim for claim in live if claim.wants_machine), None)
        if wanting is not None:
            return f"Job {job.name} is released while claim {wanting.name} wants the machine", True, fact
        if not _is_attempt_recorded(objects, job):
            return f"Job {job.name} is released without being counted", False, fact
    return "", False, fact


def _has_pending_shutdown(objects, uid):
    """Return whether the slot records a pending shutdown for this claim."""
    pending = PendingShutdown.read(next(entry.model for entry in objects if entry.kind == "Node"))
    return pending is not None and pending.is_pending and pending.claim_uid in {uid, ""}


def _is_attempt_recorded(objects, job):
    """Return whether the shutdown attempt is recorded on its claim or, without one, in the shutdown record."""
    asking = next((claim for claim in models(objects, "NodeClaim") if claim.uid == owner_uid(job)), None)
    if asking is not None:
        return asking.status.shutdown_job_name == job.name
    slot = next(entry.model for entry in objects if entry.kind == "Node")
    written = slot.metadata.annotations.get(names.ANNOTATION_SHUTDOWN_LEDGER)
    if written is None or written == CORRUPT:
        return True  # The record is rebuilt from the existing Jobs, which include this one.
    ledger = ShutdownRecord.read(slot)
    # If the claim that counted the attempt was force-deleted, the record still names it as the requester.
    return ledger.job_name == job.name and (ledger.attempts > 0 or ledger.claim_uid == owner_uid(job))


def _check_claim_write(world, before, after):
    if after is not None and after.status.shutdown_attempts > SETTINGS.max_attempts:
        return f"claim {before.name} counts shutdown {after.status.shutdown_attempts} in a row", False, None
    if after is not None and after.phase is not before.phase:
        legal = LEGAL_TRANSITIONS[before.phase].get(after.phase, frozenset())
        if after.status.reason not in legal:
            return (
                f"claim {before.name} moves from {before.phase} to {after.phase} as {after.status.reason}",
                False,
                None,
            )
    if before.wants_machine and (after is None or after.deleting):
        return "", False, WriteEvent("ended", "", before.name, before.uid)
    if before.committed and (after is None or not after.committed):
        return _check_finalizer_removal(list(world.values()), before)
    return "", False, None


def _check_finalizer_removal(objects, claim):
    if claim.active:
        return f"claim {claim.name} lets go of its machine while it is live", False, None
    running = [job for job in models(objects, "Job") if owner_uid(job) == claim.uid and is_unfinished(job)]
    if running:
        return f"claim {claim.name} lets go while Job {running[0].name} is unfinished", False, None
    others = [
        entry for entry in models(objects, "NodeClaim") if entry.active and entry.committed and entry.uid != claim.uid
    ]
    slot = next(entry.model for entry in objects if entry.kind == "Node")
    doubted = any(entry.type == "PowerUnknown" and entry.status == "True" for entry in slot.status.conditions)
    # The slot is being deleted and the owner keeps the machine.
    kept_by_owner = slot.deleting and owners.is_reclaimed(tuple(objects))
    if others or doubted or kept_by_owner or claim.status.reason is Reason.EMERGENCY_RECLAIM:
        return "", False, None
    return "", False, WriteEvent("let go", "", claim.name, claim.uid)


def check_event(state, fact, begun):
    """Check a write event against the real power state and the history.

    Args:
        state: The state before the write.
        fact: The event to check.
        begun: The state at the start of the reconcile.
    """
    what, kind, name, owner = fact
    if what == "claimed":
        return schedule_invariants.check_claim_created(begun)
    if what == "flipped":
        return owners.check_schedule_disabled(state, owner)
    if what == "returned":
        return owners.check_return(state, kind, begun)
    if what == "ended":
        live = [claim for claim in models(state.objects, "NodeClaim") if claim.active]
        ended = next(claim for claim in live if claim.uid == owner)
        return schedule_invariants.check_claim_ended(begun, ended, len(live) - 1) if begun.hours else ""
    if what == "let go":
        # A claim that ended without proof of power-off has the reason Abandoned.
        claim = state.find("NodeClaim", name)
        unproven = claim is not None and claim.model.status.reason is Reason.ABANDONED
        if state.power and not state.meddled and not unproven and not state.lied:
            return f"claim {name} lets go of a machine that is on"
        return ""
    if kind == names.JOB_TYPE_RECLAIM:
        return ""
    if kind == names.JOB_TYPE_STARTUP:
        if owner in state.asked:
            return f"a second power-on is asked for claim {owner}"
        return ""
    if state.at_work:
        return f"Job {name} is released while the owner works at the machine that they switched on"
    if not state.power and not state.meddled and state.stopped and "nodes" not in state.frozen:
        asker, ago = state.stopped
        if asker == owner and ago < SETTINGS.off_settle / TICK:
            return f"Job {name} is released though one of the same asker has just switched the machine off"
    return ""


def history_entries(fact):
    """Return the entries that this event adds to `State.asked` for later checks."""
    if fact.what == "released" and fact.kind == names.JOB_TYPE_STARTUP:
        return {fact.owner}
    if fact.what == "flipped":
        return {f"flip {fact.owner}"}
    return {owners.RETURNED} if fact.what == "returned" and fact.kind == ReclaimSource.AGENT else set()


def _is_power_unknowable(state):
    """Return whether the power state is unknowable: the machine never joined and a script falsely reported success."""
    return state.lied and state.find("CoreNode", NODE) is None


def check_power_command(state, pod):
    """Check a power command at the moment its pod sends it."""
    kind = pod.body["metadata"]["labels"][names.LABEL_JOB_TYPE]
    claims = models(state.objects, "NodeClaim")
    reclaim = next(iter(models(state.objects, "NodeReclaim")), None)
    stopped = reclaim is not None and any(
        entry.type == ReclaimCondition.JOBS_STOPPED and entry.status == "True" for entry in reclaim.status.conditions
    )
    if stopped:
        return f"pod {pod.name} sends its command after JobsStopped"
    if any(entry.body["metadata"]["uid"] != pod.uid for entry in state.all("Pod")):
        return f"pod {pod.name} sends its command beside another"
    if kind == names.JOB_TYPE_STARTUP:
        if not any(claim.uid == pod.body["owner"] and claim.committed for claim in claims):
            successors = [claim for claim in claims if claim.committed and claim.active]
            if not successors and not _has_pending_shutdown(state.objects, pod.body["owner"]):
                return f"pod {pod.name} switches on a machine that nobody remembers"
    else:
        wanting = [claim for claim in claims if claim.wants_machine and claim.phase is not ClaimPhase.PENDING]
        if wanting:
            return f"pod {pod.name} switches off the machine of claim {wanting[0].name}"
    return ""


def check_tick(state, *, missed):
    """Check deadlines as time advances. `missed` means that the operator did not run before this tick."""
    for entry in state.all("NodeClaim"):
        claim = entry.model
        deadline = entry.body["spec"].get("deadlineAt")
        if claim.wants_machine and claim.phase is not ClaimPhase.READY and deadline and age_of(deadline) > OVERDUE:
            return f"claim {claim.name} is {claim.phase} long past its deadline"
    return schedule_invariants.check_tick(state, missed=missed) if state.hours else ""


def check_final_state(cycle):
    """Check the final state, or cycle of states, of a run without further faults.

    Returns:
        "" if the machine is in the requested state, is reclaimed, or has a condition that asks for user action.
    """
    if cycle[-1].departed:
        return owners.check_slot_deleted(cycle[-1])
    # Endless retries are allowed only with a pause after repeated failures.
    if len({state.power for state in cycle}) > 1:
        rests = any(map(schedule_invariants.is_exhausted, cycle))
        return "" if rests else "the machine is switched on and off again and again"
    if any(_reports_problem(state) for state in cycle):
        return ""
    for state in cycle:
        violation = _check_converged(state)
        if violation:
            return violation
    return "the run never comes to rest" if len({_without_time(state) for state in cycle}) > 1 else ""


def _without_time(state):
    return (state.power, tuple(entry.name for entry in state.objects))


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
    if jobs and not (reclaimed and job_type(jobs[0]) == names.JOB_TYPE_RECLAIM and state.frozen & {"jobs", "pods"}):
        return f"Job {jobs[0].name} stays for ever"
    unanswered = owners.check_final_state(state)
    if unanswered:
        return unanswered
    unscheduled = schedule_invariants.check_final_state(state) if state.hours else ""
    if unscheduled:
        return unscheduled
    slot = state.find("Node", SLOT).model
    if slot.deleting:
        return "a slot that was deleted stays for ever"
    live = [claim for claim in claims if claim.active]
    if any(claim.committed for claim in claims) and names.FINALIZER_SLOT not in slot.metadata.finalizers:
        return "the slot of a claim that carries its machine stays without its finalizer"
    if reclaimed:
        return f"claim {live[0].name} stays live while the machine is in its owner's hands" if live else ""
    if len(live) > 1:
        return "two claims stay live"
    if live:
        claim = live[0]
        if claim.deleting or claim.phase is not ClaimPhase.READY:
            return f"claim {claim.name} stays {'marked' if claim.deleting else claim.phase} for ever"
        if not claim.committed:
            return f"claim {claim.name} stays ready without its finalizer"
        if not state.power and "nodes" not in state.frozen:
            return f"claim {claim.name} stays ready though its machine is off"
        return ""
    if any(claim.committed for claim in claims):
        return "an ended claim never lets go of its machine"
    unseen = "kubelet" in state.frozen and (state.meddled or state.at_work)
    if state.power and not unseen and not _is_power_unknowable(state):
        return "a machine that nobody wants stays on, and nothing says so"
    if names.ANNOTATION_LOCK in slot.metadata.annotations:
        return "the slot stays locked"
    # Only a successful shutdown Job proves that an unreachable machine is off. After a fault that Job may be gone or
    # may have failed after sending its command. The Node then stays until the next boot.
    if state.spotless and state.find("CoreNode", NODE) is not None:
        return "the node object of a machine that is off stays"
    return ""
