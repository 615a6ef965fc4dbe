"""What must hold at every write and at every power command, and where a run may come to rest.

A rule speaks about objects and the machine, never about calls. `at_write` is asked for each change that the product
makes, `at_command` for each power command that a Job's pod sends, `at_rest` for each end of a run in which nothing
goes wrong any more.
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
from slotmodel import schedule_rules
from slotmodel.product import SETTINGS
from slotmodel.stage import NODE, SLOT
from slotmodel.stored import NOW, SPOILT, STRIPPED, TICK, age_of

_DAY = 86400.0
OVERDUE = 1
"""Ticks past its deadline within which a boot must have ended: the pass that ends it may be late by one."""


def models(world, kind):
    return [entry.model for entry in world if entry.kind == kind]


def kind_of(job):
    """By its name, which nobody can change."""
    kinds = (names.JOB_TYPE_STARTUP, names.JOB_TYPE_RECLAIM)
    return next((kind for kind in kinds if f"-{kind}" in job.name), names.JOB_TYPE_SHUTDOWN)


def owner_uid(job):
    """Who asked for the Job: by its environment, which nobody can change; by its owner where a start gives it none."""
    for container in job.spec.template.get("spec", {}).get("containers", []):
        said = {entry["name"]: entry["value"] for entry in container["env"]}
        return said.get(ENV_CLAIM_UID) or said[ENV_SLOT_UID]
    owner = job.metadata.controller_owner()
    return owner.uid if owner else ""


def unfinished(job):
    return not job.finished


class Fact(NamedTuple):
    """Something that happened at a write and that the state must judge.

    Attributes:
        what: "released", "let go", "claimed" for a schedule, "ended" while it wants its machine, "flipped" for a
            schedule that is switched off, or "returned" for a machine that is given back.
        kind: type of the released Job; source of the NodeReclaim.
        name: of the object.
        owner: uid of the Job's owner or of the claim; request for which the schedule is switched off.
    """

    what: str
    kind: str
    name: str
    owner: str


def at_write(world, before, after):
    """Judge a write of the product.

    Args:
        world: key -> Stored, before the write.
        before: the object before, None if it is created.
        after: the object after, None if it is gone.

    Returns:
        (broken rule or "", excusable, Fact or None). A rule broken at a release is excusable if it was kept at the
        second read and something changed between that and the release.
    """
    kind = (before or after).kind
    if kind == "Job" and after is not None and not after.model.suspended and (before is None or before.model.suspended):
        return _at_release(world, after.model)
    if kind == "NodeClaim" and before is not None:
        return _at_claim_write(world, before.model, after.model if after else None)
    if kind == "NodeClaim" and after.model.spec.call is Call.SCHEDULE:
        return "", False, Fact("claimed", "", after.name, after.uid)
    if kind == "ScheduledMachine" and after is not None:
        mark = owners.flipped(before.model, after.model)
        return "", False, Fact("flipped", "", after.name, mark) if mark else None
    if (
        kind == "NodeReclaim"
        and before is not None
        and not before.model.deleting
        and (not after or after.model.deleting)
    ):
        return "", False, Fact("returned", str(before.model.spec.source), before.name, before.uid)
    if kind == "Node" and after is not None:
        return _at_lock(before.model, after.model), False, None
    return "", False, None


def _at_lock(before, after):
    """A lock that binds is taken from nobody but an earlier leader of the same Lease."""
    old, new = read_lock(before), read_lock(after)
    if old is None or new is None or old.owner == new.owner or old.expires_at(NOW, _DAY, _DAY) <= NOW:
        return ""
    if not new.lease_uid or old.lease_uid != new.lease_uid or old.holder[1] >= new.holder[1]:
        return f"{new.owner} takes the lock of {old.owner}, which binds"
    return ""


def _at_release(world, job):
    objects = list(world.values())
    claims = models(objects, "NodeClaim")
    fact = Fact("released", kind_of(job), job.name, owner_uid(job))
    others = [
        entry for entry in models(objects, "Job") if entry.uid != job.uid and unfinished(entry) and not entry.suspended
    ]
    if others:
        return f"Job {job.name} is released while Job {others[0].name} runs", False, fact
    pods = [entry for entry in objects if entry.kind == "Pod" and entry.body["job"] != job.uid]
    if pods:
        return f"Job {job.name} is released while pod {pods[0].name} runs", False, fact
    if kind_of(job) == names.JOB_TYPE_RECLAIM:
        standing = [reclaim for reclaim in models(objects, "NodeReclaim") if not reclaim.deleting]
        return "" if standing else f"Job {job.name} is released though nobody has the machine", True, fact
    if owners.holds(tuple(objects)):
        return f"Job {job.name} is released while the machine is in its owner's hands", True, fact
    if kind_of(job) == names.JOB_TYPE_SHUTDOWN and owners.closed(tuple(objects)):
        return f"Job {job.name} is released while the node is still closed for its owner", True, fact
    live = [claim for claim in claims if claim.active]
    if kind_of(job) == names.JOB_TYPE_STARTUP:
        if not any(claim.uid == owner_uid(job) and claim.wants_machine for claim in live):
            return f"Job {job.name} is released though its claim does not want the machine", True, fact
        stripped = _slot_remembers(objects, owner_uid(job))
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
        if not _counted(objects, job):
            return f"Job {job.name} is released without being counted", False, fact
    return "", False, fact


def _slot_remembers(objects, uid):
    """Whether the slot itself says that the machine was asked for, for this claim."""
    debt = PendingShutdown.read(next(entry.model for entry in objects if entry.kind == "Node"))
    return debt is not None and debt.is_pending and debt.claim_uid in {uid, ""}


def _counted(objects, job):
    """On the claim that asks, or for a shutdown without a claim in the slot's ledger."""
    asking = next((claim for claim in models(objects, "NodeClaim") if claim.uid == owner_uid(job)), None)
    if asking is not None:
        return asking.status.shutdown_job_name == job.name
    slot = next(entry.model for entry in objects if entry.kind == "Node")
    written = slot.metadata.annotations.get(names.ANNOTATION_SHUTDOWN_LEDGER)
    if written is None or written == SPOILT:
        return True  # It is written anew from the Jobs that are there, and this one is.
    ledger = ShutdownRecord.read(slot)
    # Where somebody took the claim away that counted it, the slot still knows for whom the Job is.
    return ledger.job_name == job.name and (ledger.attempts > 0 or ledger.claim_uid == owner_uid(job))


def _at_claim_write(world, before, after):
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
        return "", False, Fact("ended", "", before.name, before.uid)
    if before.committed and (after is None or not after.committed):
        return _at_letting_go(list(world.values()), before)
    return "", False, None


def _at_letting_go(objects, claim):
    if claim.active:
        return f"claim {claim.name} lets go of its machine while it is live", False, None
    running = [job for job in models(objects, "Job") if owner_uid(job) == claim.uid and unfinished(job)]
    if running:
        return f"claim {claim.name} lets go while Job {running[0].name} is unfinished", False, None
    others = [
        entry for entry in models(objects, "NodeClaim") if entry.active and entry.committed and entry.uid != claim.uid
    ]
    slot = next(entry.model for entry in objects if entry.kind == "Node")
    doubted = any(entry.type == "PowerUnknown" and entry.status == "True" for entry in slot.status.conditions)
    theirs = slot.deleting and owners.holds(tuple(objects))  # It leaves, and its machine stays with its owner.
    if others or doubted or theirs or claim.status.reason is Reason.EMERGENCY_RECLAIM:
        return "", False, None
    return "", False, Fact("let go", "", claim.name, claim.uid)


def about_fact(state, fact, begun):
    """Judge a fact against the true machine and what happened before; "" if all is well.

    Args:
        state: as it is before the write.
        fact: the fact.
        begun: the state in which the pass began.
    """
    what, kind, name, owner = fact
    if what == "claimed":
        return schedule_rules.at_claiming(begun)
    if what == "flipped":
        return owners.at_flip(state, owner)
    if what == "returned":
        return owners.at_return(state, kind, begun)
    if what == "ended":
        live = [claim for claim in models(state.objects, "NodeClaim") if claim.active]
        ended = next(claim for claim in live if claim.uid == owner)
        return schedule_rules.at_end(begun, ended, len(live) - 1) if begun.hours else ""
    if what == "let go":
        # The owner of a claim that ended without proof says so on the claim.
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


def kept(fact):
    """What later facts are judged by: one more entry of `State.asked`, or nothing."""
    if fact.what == "released" and fact.kind == names.JOB_TYPE_STARTUP:
        return {fact.owner}
    if fact.what == "flipped":
        return {f"flip {fact.owner}"}
    return {owners.RETURNED} if fact.what == "returned" and fact.kind == ReclaimSource.AGENT else set()


def _blind(state):
    """Nobody can know: the machine never joined, and a script said that it switched it off and did not."""
    return state.lied and state.find("CoreNode", NODE) is None


def at_command(state, pod):
    """Judge a power command at the moment it leaves its pod; "" if all is well."""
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
            heirs = [claim for claim in claims if claim.committed and claim.active]
            if not heirs and not _slot_remembers(state.objects, pod.body["owner"]):
                return f"pod {pod.name} switches on a machine that nobody remembers"
    else:
        wanting = [claim for claim in claims if claim.wants_machine and claim.phase is not ClaimPhase.PENDING]
        if wanting:
            return f"pod {pod.name} switches off the machine of claim {wanting[0].name}"
    return ""


def at_tick(state, *, missed):
    """Judge the passing of time; `missed`: the manager had no turn before it."""
    for entry in state.all("NodeClaim"):
        claim = entry.model
        deadline = entry.body["spec"].get("deadlineAt")
        if claim.wants_machine and claim.phase is not ClaimPhase.READY and deadline and age_of(deadline) > OVERDUE:
            return f"claim {claim.name} is {claim.phase} long past its deadline"
    return schedule_rules.at_tick(state, missed=missed) if state.hours else ""


def at_rest(cycle):
    """Judge where a run without further faults comes to rest: one state, or a circle of them.

    Returns:
        "" if the machine is as it is wanted, its owner has it, or a condition says what a person must do.
    """
    if cycle[-1].departed:
        return owners.after_the_slot(cycle[-1])
    if len({state.power for state in cycle}) > 1:  # only a slot that rests after each few failures may try for ever
        rests = any(map(schedule_rules.exhausted, cycle))
        return "" if rests else "the machine is switched on and off again and again"
    if any(_visible(state) for state in cycle):
        return ""
    for state in cycle:
        why = _restless(state)
        if why:
            return why
    return "the run never comes to rest" if len({_without_time(state) for state in cycle}) > 1 else ""


def _without_time(state):
    return (state.power, tuple(entry.name for entry in state.objects))


def _visible(state):
    slot = state.find("Node", SLOT).model
    conditions = [(entry.type, entry.status) for entry in slot.status.conditions]
    for claim in models(state.objects, "NodeClaim"):
        conditions += [(entry.type, entry.status) for entry in claim.status.conditions]
    said = {"NeedsHuman", "PowerUnknown", "KubeletAlive", "Protected", "PowerFlapping"}
    return any(kind in said and status == "True" for kind, status in conditions)


def _restless(state):
    claims = models(state.objects, "NodeClaim")
    jobs = [job for job in models(state.objects, "Job") if unfinished(job)]
    held = bool(state.all("NodeReclaim"))
    if jobs and not (held and kind_of(jobs[0]) == names.JOB_TYPE_RECLAIM and state.frozen & {"jobs", "pods"}):
        return f"Job {jobs[0].name} stays for ever"
    unanswered = owners.at_rest(state)
    if unanswered:
        return unanswered
    unscheduled = schedule_rules.at_rest(state) if state.hours else ""
    if unscheduled:
        return unscheduled
    slot = state.find("Node", SLOT).model
    if slot.deleting:
        return "a slot that was deleted stays for ever"
    live = [claim for claim in claims if claim.active]
    if any(claim.committed for claim in claims) and names.FINALIZER_SLOT not in slot.metadata.finalizers:
        return "the slot of a claim that carries its machine stays without its finalizer"
    if held:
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
    if state.power and not unseen and not _blind(state):
        return "a machine that nobody wants stays on, and nothing says so"
    if names.ANNOTATION_LOCK in slot.metadata.annotations:
        return "the slot stays locked"
    # Only a shutdown Job that succeeded proves that a silent machine is off and not cut off. Where something went wrong
    # that Job may be gone, or may have failed after it had worked: then the node object stays until the next boot.
    if state.spotless and state.find("CoreNode", NODE) is not None:
        return "the node object of a machine that is off stays"
    return ""
