"""Monitors for power commands."""

from collections import Counter, defaultdict
from datetime import timedelta
from typing import TYPE_CHECKING

from harness.monitors.base import (
    REACTION_TIME,
    Monitor,
    annotations,
    conditions,
    has_pending_request,
    is_deleting,
    is_finished,
    is_required_off,
    is_suspended,
    job_slot,
    job_type,
    owner_uid,
    phase,
    reclaims,
    requests_machine,
    unsuspended_job,
)
from harness.monitors.ground_truth import (
    has_kill_switch,
    is_forced_off,
    is_frozen,
    is_start_blocked_by_ups,
    is_wake,
)
from harness.record import ObjectChange, PowerChange, PowerCommand
from homelab_api import names
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.slot.harmless_startup import has_harmless_startup
from homelab_autoscaler.slot.job_identity import LIFECYCLE_JOB_TYPES
from homelab_simulation.machines.machine import MANUAL_SENDER

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from harness.monitors.base import ReplayState
    from harness.record import RecordEntry


class NoPowerOffWhileClaimed(Monitor):
    """A shutdown Job that is unsuspended while a claim requests the machine sends no power-off."""

    guarantee = "S1"

    def __init__(self) -> None:
        self._claims_by_job: dict[str, str] = {}

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        job = unsuspended_job(entry)
        if job is not None and job_type(job) == names.JOB_TYPE_SHUTDOWN:
            claim_names = [
                claim["metadata"]["name"] for claim in state.claims(job_slot(job)) if requests_machine(claim)
            ]
            if claim_names:
                self._claims_by_job[job["metadata"]["name"]] = ", ".join(claim_names)
        if isinstance(entry, PowerCommand) and entry.command == "off" and entry.sender in self._claims_by_job:
            yield f"{entry.sender} powered {entry.machine} off although {self._claims_by_job[entry.sender]} requests it"


class NoObsoleteJobUnsuspended(Monitor):
    """A power Job stays suspended if its machine is reclaimed, or if the claims no longer call for it.

    With threads, such a change can arrive just after the operator's last check. S1 and R1 cover that case.
    """

    guarantee = "S18"

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        job = unsuspended_job(entry)
        is_power_job = job is not None and job_type(job) in {names.JOB_TYPE_STARTUP, names.JOB_TYPE_SHUTDOWN}
        if job is None or not is_power_job or not state.history.single_threaded:
            return
        slot, name = job_slot(job), job["metadata"]["name"]
        is_requested = any(map(requests_machine, state.claims(slot)))
        if has_pending_request(slot, state) or reclaims(slot, state):
            yield f"Job {name} was unsuspended although {slot} is reclaimed"
        elif is_requested != (job_type(job) == names.JOB_TYPE_STARTUP):
            yield f"Job {name} was unsuspended although {'a' if is_requested else 'no'} claim requests {slot}"


class OneOperationAtATime(Monitor):
    """At most one lifecycle Job runs per slot. Each Job sends its command once, and each claim powers on once.

    `WakesOnlyWhileClaimed` checks the harmless startups that wake Jobs repeat. A startup Job that is still sending
    a harmless startup also wakes a machine that a person has just turned off.
    """

    guarantee = "S2"

    def __init__(self) -> None:
        self._sent: dict[tuple[str, str, str], list[PowerCommand]] = defaultdict(list)
        self._power_ons_by_claim: Counter[str] = Counter()
        self._last_commands: dict[str, list[tuple[str, str]]] = defaultdict(list)

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        if unsuspended_job(entry) is not None:
            running: dict[str, list[str]] = defaultdict(list)
            for job in state.all("job"):
                if job_type(job) != names.JOB_TYPE_ACTIVITY and not is_suspended(job) and not is_finished(job):
                    running[job_slot(job)].append(job_type(job))
            for slot, types in running.items():
                # A wake is due every minute, so it cannot wait for a probe, which only reads.
                if len(types) > 1 and sorted(types) != [names.JOB_TYPE_PROBE, names.JOB_TYPE_WAKE]:
                    yield f"{len(types)} lifecycle Jobs of slot {slot} run"
        if not isinstance(entry, PowerCommand):
            return
        (commands := self._last_commands[entry.machine]).append((entry.sender, entry.command))
        wakes_again = commands[-3:] == [(entry.sender, "on"), (MANUAL_SENDER, "off"), (entry.sender, "on")]
        if (
            entry.sender == MANUAL_SENDER
            or is_wake(entry, state)
            or (wakes_again and _is_harmless(entry.machine, state))
        ):
            return
        # A schedule can reuse the name of a deleted claim, and so of its Job.
        claim = owner_uid(state.known_jobs[entry.sender]) if entry.sender in state.known_jobs else ""
        (sent := self._sent[entry.sender, claim, entry.command]).append(entry)
        if len(sent) > 1 and not _is_hard_power_off(sent, state):
            yield f"Job {entry.sender} sent {entry.command} to {entry.machine} more than once"
        if entry.command == "on" and claim:
            self._power_ons_by_claim[claim] += 1
            if self._power_ons_by_claim[claim] > 1:
                yield f"claim {claim} powered {entry.machine} on more than once"


def _is_hard_power_off(sent: list[PowerCommand], state: ReplayState) -> bool:
    """Return whether a Job's second power-off follows its first one after the slot's `hardAfterSeconds`."""
    first, last = sent[0], sent[-1]
    power = state.objects.get(("slot", last.machine), {}).get("spec", {}).get("power", {})
    delays = [device.get("hardAfterSeconds") for device in power.values() if isinstance(device, dict)]
    is_due = any(delay and last.at - first.at >= timedelta(seconds=delay) - REACTION_TIME for delay in delays)
    return len(sent) == 2 and last.command == "off" and is_due


class WakesOnlyWhileClaimed(Monitor):
    """A wake Job only powers on. It is unsuspended only for a claimed machine that may start and has no other Job.

    The startup must be harmless, unless it is that of a standalone machine with a ready claim. With threads, an
    objection can begin just after the operator's last check.
    """

    guarantee = "S22"

    def __init__(self) -> None:
        self._allowed_until: dict[str, datetime] = {}
        self._allowed: set[str] = set()

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        if isinstance(entry, PowerCommand) and is_wake(entry, state) and entry.command == "off":
            yield f"wake Job {entry.sender} powered {entry.machine} off"
        if not isinstance(entry, ObjectChange):
            return
        self._allowed_until |= dict.fromkeys(self._allowed, entry.at)
        slots = (body["metadata"]["name"] for body in state.all("slot"))
        self._allowed = {slot for slot in slots if not _why_no_wake(slot, entry.at, state)}
        if unsuspended_job(entry) is None or job_type(entry.after) != names.JOB_TYPE_WAKE:
            return
        slot = job_slot(entry.after)
        for other in state.all("job"):
            is_rival = other is not entry.after and job_slot(other) == slot and not is_finished(other)
            if is_rival and job_type(other) in {*LIFECYCLE_JOB_TYPES, names.JOB_TYPE_WAKE}:
                yield f"Job {entry.name} was unsuspended while Job {other['metadata']['name']} runs"
        is_ready = any(phase(claim) == "ready" for claim in state.claims(slot))
        if not (_is_harmless(slot, state) or (state.is_standalone(slot) and is_ready)):
            yield f"Job {entry.name} was unsuspended although the startup of {slot} is not harmless"
        may_have_raced = slot in self._allowed_until and entry.at <= self._allowed_until[slot] + REACTION_TIME
        if (state.history.single_threaded or not may_have_raced) and (reason := _why_no_wake(slot, entry.at, state)):
            yield f"Job {entry.name} was unsuspended although {slot} {reason}"


def _is_harmless(slot: str, state: ReplayState) -> bool:
    body = state.objects.get(("slot", slot))
    return body is not None and has_harmless_startup(Node.from_json(body))


def _why_no_wake(slot: str, at: datetime, state: ReplayState) -> str:
    objections = {
        "has no claim": not any(map(requests_machine, state.claims(slot))),
        "is reclaimed": bool(reclaims(slot, state)),
        "is frozen": is_frozen(slot, at, state),
        "has a power cut": is_start_blocked_by_ups(slot, state),
        "is required to be off": is_required_off(slot, at, state) or has_kill_switch(slot, state),
    }
    return next((text for text, applies in objections.items() if applies), "")


class BoundedCommands(Monitor):
    """Limits hold for startup attempts, machines on per pool, power-ons per claim and shutdowns per hour.

    Once the hourly shutdown limit is reached, the next shutdown must be forced, or wait for the flapping pause.
    """

    guarantee = "S6"

    def __init__(self) -> None:
        self._shutdowns: dict[str, dict[str, datetime]] = {}
        self._claim_count = 0

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        settings = state.history.settings
        if isinstance(entry, ObjectChange) and entry.kind == "claim" and entry.created:
            self._claim_count += 1
        job = unsuspended_job(entry)
        if job is not None and job_type(job) == names.JOB_TYPE_STARTUP:
            for claim in state.claims(job_slot(job)):
                attempt = (claim.get("status") or {}).get("attempt", 0)
                if claim["metadata"]["uid"] == owner_uid(job) and not 1 <= attempt <= settings.max_attempts:
                    yield f"claim {claim['metadata']['name']} boots with attempt {attempt}"
        if job is not None and job_type(job) == names.JOB_TYPE_SHUTDOWN:
            window = timedelta(seconds=settings.flapping_window)
            # A Job that was stopped before it ran is created again with the same name, and counts once.
            shutdowns = self._shutdowns.setdefault(job_slot(job), {})
            shutdowns.pop(job["metadata"]["name"], None)
            recent = [at for name, at in shutdowns.items() if at > entry.at - window and not sent_nothing(name, state)]
            shutdowns[job["metadata"]["name"]] = entry.at
            in_pause = bool(recent) and entry.at < recent[-1] + timedelta(seconds=settings.shutdown_pause)
            if (
                len(recent) >= settings.flapping_limit
                and in_pause
                and not is_forced_off(job_slot(job), entry.at, state)
            ):
                yield f"slot {job_slot(job)} was asked to stop {len(recent) + 1} times within {window}"
        if isinstance(entry, PowerCommand) and entry.command == "on" and entry.sender != MANUAL_SENDER:
            startups = (command for command in state.commands if command.command == "on")
            power_ons = sum(command.sender != MANUAL_SENDER and not is_wake(command, state) for command in startups)
            if power_ons > self._claim_count:
                yield f"{power_ons} power-ons for {self._claim_count} requests"
        if isinstance(entry, PowerChange):
            yield from self._check_max_size(state)

    def _check_max_size(self, state: ReplayState) -> Iterator[str]:
        for group in state.all("group"):
            name, max_size = group["metadata"]["name"], (group.get("spec") or {}).get("maxSize")
            members = [
                slot["metadata"]["name"]
                for slot in state.all("slot")
                if (slot["metadata"].get("labels") or {}).get(names.LABEL_GROUP) == name
            ]
            commanded_on = {command.machine for command in state.commands if command.command == "on"}
            on = [machine for machine in members if state.is_on(machine) and machine in commanded_on]
            if max_size is not None and len(on) > max_size:
                yield f"{len(on)} machines of group {name} are on, its maxSize is {max_size}"


def sent_nothing(job_name: str, state: ReplayState) -> bool:
    """Return whether a Job has failed before any command reached its machine. That is not a power cycle."""
    has_failed = conditions(state.known_jobs[job_name]).get("Failed") == "True"
    return has_failed and all(command.sender != job_name for command in state.commands)


class NoJobsWhileReclaimed(Monitor):
    """No Job is unsuspended while the slot has a NodeReclaim, except those that only read.

    Those are the activity check after an outside boot, and the probe of a dependent. A Job that was created before the
    reclaim may still be unsuspended until `JobsStopped` is True. The operator then stops it.
    """

    guarantee = "S9"

    def __init__(self) -> None:
        self._created_during_reclaim: set[str] = set()

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        created = entry.after if isinstance(entry, ObjectChange) and entry.kind == "job" and entry.created else None
        if created is not None and self._reclaim_for(job_slot(created), state) is not None:
            self._created_during_reclaim.add(created["metadata"]["name"])
        job = unsuspended_job(entry)
        reclaim = job and self._reclaim_for(job_slot(job), state)
        if reclaim and job_type(job) != names.JOB_TYPE_RECLAIM:
            is_check = job_type(job) == names.JOB_TYPE_ACTIVITY and reclaim["spec"].get("source") == "PowerButton"
            has_hosts = state.objects.get(("slot", job_slot(job)), {}).get("spec", {}).get("dependsOn")
            is_read = is_check or (job_type(job) == names.JOB_TYPE_PROBE and has_hosts)
            stopped = conditions(reclaim).get("JobsStopped") == "True"
            if not is_read and (stopped or job["metadata"]["name"] in self._created_during_reclaim):
                yield f"Job {job['metadata']['name']} was unsuspended while slot {job_slot(job)} is reclaimed"
        if (
            isinstance(entry, PowerCommand)
            and entry.sender in self._created_during_reclaim
            and self._reclaim_for(entry.machine, state) is not None
        ):
            yield f"{entry.sender} sent {entry.command} to {entry.machine}, which is reclaimed"

    def _reclaim_for(self, slot: str, state: ReplayState) -> dict[str, object] | None:
        return next((body for body in state.all("reclaim") if body["spec"]["slotRef"]["name"] == slot), None)


class AllowedTargets(Monitor):
    """Power commands come only from a Job of the machine's own slot. None starts once that slot is deleted.

    A control-plane node is not powered off unless its slot sets `allowControlPlane`.
    """

    guarantee = "S10"

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        if isinstance(entry, PowerCommand) and entry.sender != MANUAL_SENDER:
            job = state.known_jobs.get(entry.sender)
            if job is None:
                yield f"{entry.machine} got {entry.command} from {entry.sender}, which is not a Job"
            elif ("slot", entry.machine) not in state.objects:
                yield f"{entry.machine} got {entry.command} and has no slot"
            elif job_slot(job) != entry.machine:
                yield f"{entry.machine} got {entry.command} from a Job of slot {job_slot(job)}"
        job = unsuspended_job(entry)
        is_power_job = job is not None and job_type(job) in {names.JOB_TYPE_STARTUP, names.JOB_TYPE_SHUTDOWN}
        if job is not None and is_power_job and is_deleted(job_slot(job), state):
            yield f"Job {job['metadata']['name']} was unsuspended although slot {job_slot(job)} is deleted"
        if job is None or job_type(job) != names.JOB_TYPE_SHUTDOWN:
            return
        slot = state.objects.get(("slot", job_slot(job)))
        node = state.objects.get(("node", slot["spec"].get("kubernetesNodeName"))) if slot else None
        if slot is None or node is None or slot["spec"].get("allowControlPlane"):
            return
        if set(names.CONTROL_PLANE_LABELS) & (node["metadata"].get("labels") or {}).keys():
            yield f"control-plane node {node['metadata']['name']} is being powered off"


def is_deleted(slot: str, state: ReplayState) -> bool:
    """Return whether the slot is gone or being deleted."""
    return ("slot", slot) not in state.objects or is_deleting(state.objects["slot", slot])


def is_abandoned(slot: dict[str, object] | None, claim: dict[str, object]) -> bool:
    """Return whether a user has told the operator to stop waiting for the power-off. The machine may be on."""
    values = (annotations(slot).get(names.ANNOTATION_ABANDON), annotations(claim).get(names.ANNOTATION_ABANDON))
    return any(values)
