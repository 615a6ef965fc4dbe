"""Monitors that check the reason for each power command and each ejection against the ground truth."""

from abc import abstractmethod
from datetime import timedelta
from typing import TYPE_CHECKING, Final, NamedTuple

from harness.monitors.base import (
    DETECTION_TIME,
    REACTION_TIME,
    Monitor,
    annotations,
    comes_up_at,
    has_check,
    has_owner_now,
    is_deleted_by_user,
    is_deleting,
    is_required_off,
    job_slot,
    job_type,
    listed_sources,
    owner_uid,
    phase,
    reclaims,
    unsuspended_job,
)
from harness.monitors.ground_truth import (
    GroundTruthMonitor,
    boot_window,
    dependents_of,
    group_of,
    idle_timeout,
    is_forced_by_user,
    is_forced_off,
    is_frozen,
    is_new_boot_id,
    is_on_battery,
    is_shed,
    is_start_blocked_by_ups,
    node_of,
    node_ready,
)
from harness.monitors.user_requests import read_record, request_ends
from harness.record import ObjectChange, PowerChange, PowerCommand
from homelab_api import names
from homelab_api.meta import parse_duration
from homelab_autoscaler.slot.power_test import PowerTest
from homelab_simulation.machines.machine import MANUAL_SENDER

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from harness.monitors.base import ReplayState
    from harness.record import RecordEntry
    from homelab_api.meta import JsonObject

_REQUEST_KINDS: Final = frozenset({"claim", "schedule", "group", "reclaim"})
_DEFAULT_KEEP_FOR: Final = timedelta(hours=2)


def _powers_off(entry: RecordEntry, state: ReplayState) -> bool:
    """Return whether the entry is a command from a Job that powers off a running machine."""
    is_job_command = isinstance(entry, PowerCommand) and entry.sender != MANUAL_SENDER
    return is_job_command and (entry.command, entry.result) == ("off", "accepted") and state.is_on(entry.machine)


class UnsuspendMonitor(GroundTruthMonitor):
    """Checks the moment at which a Job is unsuspended, which is the last at which the operator can decide.

    The operator checks its reasons after it has created the Job. A Job is exempt if another client changed a request
    after that and just before the unsuspend. On a slot, that is a user who makes or ends a request for the Job's
    machine. A script's renewal changes no request.
    """

    def __init__(self) -> None:
        super().__init__()
        self._changed_at: dict[str, datetime | None] = {}

    @abstractmethod
    def check_unsuspend(self, job: JsonObject, at: datetime, state: ReplayState) -> Iterator[str]:
        """Yield the violations caused by unsuspending a Job."""

    def check(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        if not isinstance(entry, ObjectChange):
            return
        if entry.kind == "job" and entry.created:
            self._changed_at[entry.uid] = None
        elif entry.kind in _REQUEST_KINDS and not state.author(entry):
            self._changed_at = dict.fromkeys(self._changed_at, entry.at)
        elif entry.kind == "slot" and not state.history.single_threaded and _changes_user_request(entry, state):
            uids = {job["metadata"]["uid"] for job in state.all("job") if job_slot(job) == entry.name}
            self._changed_at |= dict.fromkeys(uids & self._changed_at.keys(), entry.at)
        if (job := unsuspended_job(entry)) is not None and state.author(entry):
            changed_at = self._changed_at.pop(entry.uid, None)
            if changed_at is None or entry.at > changed_at + REACTION_TIME:
                yield from self.check_unsuspend(job, entry.at, state)


class NoPowerOffUnderOwner(UnsuspendMonitor):
    """A machine that has an owner and no activity check is shut down only for *off*, a power test or by force."""

    guarantee = "S13"

    def check_unsuspend(self, job: JsonObject, at: datetime, state: ReplayState) -> Iterator[str]:
        slot = job_slot(job)
        if job_type(job) != names.JOB_TYPE_SHUTDOWN or not self.has_owner(slot, state) or has_check(slot, state):
            return
        if not (is_required_off(slot, at, state) or is_forced_off(slot, at, state)):
            yield f"{slot} is shut down although it has an owner and no activity check"


class _Start(NamedTuple):
    """A power-on. `is_outside` means that a person sent it, and that no startup can explain the boot."""

    at: datetime
    is_outside: bool


class KeptOnAfterBoot(UnsuspendMonitor):
    """A person has time to use a node after its boot.

    A node with an activity check gets no shutdown during the idle timeout. A node without an owner that a person boots
    without a claim gets none during `keepFor`. A later *off*, a power test, a forced shutdown, an adoption, a reclaim
    and a user's deletion of its claim end that time.
    """

    guarantee = "S12"

    def __init__(self) -> None:
        super().__init__()
        self._starts: dict[str, _Start] = {}
        self._kept_until: dict[str, datetime | None] = {}

    def check(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        yield from super().check(entry, state)
        if isinstance(entry, PowerCommand) and (entry.command, entry.result) == ("on", "accepted"):
            self._starts[entry.machine] = _Start(entry.at, not _may_be_operators(entry, state))
            self._kept_until[entry.machine] = None
        elif isinstance(entry, PowerChange):
            is_reboot = entry.power == "booting" and self._kept_until.get(entry.machine)
            if is_reboot or entry.power == "off":
                self._kept_until.pop(entry.machine, None)
        elif isinstance(entry, ObjectChange) and entry.kind == "node" and is_new_boot_id(entry):
            for slot, until in self._kept_until.items():
                if until is None and node_of(slot, state) == entry.after:
                    self._kept_until[slot] = entry.at + self._time_after_boot(slot, state)
        self._kept_until = {
            slot: until for slot, until in self._kept_until.items() if not self._has_ended(slot, entry.at, state)
        }

    def _time_after_boot(self, slot: str, state: ReplayState) -> timedelta:
        pool = (group_of(slot, state) or {}).get("spec", {})
        grace = idle_timeout(slot, state) if has_check(slot, state) else timedelta()
        if not self._starts[slot].is_outside or self.has_owner(slot, state) or state.claims(slot):
            return grace
        if keep_for := (pool.get("manualPowerOn") or {}).get("keepFor"):
            return max(grace, parse_duration(keep_for))
        return grace or _DEFAULT_KEEP_FOR

    def _has_ended(self, slot: str, at: datetime, state: ReplayState) -> bool:
        record, start = read_record(state.objects.get(("slot", slot))), self._starts[slot]
        set_at = record.off and record.off.set_at
        is_earlier_off = start.is_outside and set_at and set_at < start.at - REACTION_TIME
        is_off = is_required_off(slot, at, state) and not is_earlier_off
        is_taken_over = record.adopted or record.untested or reclaims(slot, state)
        is_deleted = any(map(is_deleted_by_user, state.claims(slot)))
        is_tested = PowerTest.annotation in annotations(state.objects.get(("slot", slot)))
        calls = {claim["spec"]["request"]["call"] for claim in state.claims(slot) if phase(claim) == "booting"}
        if "Rollout" in calls and not start.is_outside and not self.has_owner(slot, state):
            return True
        return bool(is_off or is_taken_over or is_deleted or is_tested or is_forced_off(slot, at, state))

    def check_unsuspend(self, job: JsonObject, at: datetime, state: ReplayState) -> Iterator[str]:
        del state
        until = self._kept_until.get(job_slot(job))
        if job_type(job) == names.JOB_TYPE_SHUTDOWN and until and at < until - REACTION_TIME:
            yield f"{job_slot(job)} is shut down although its boot keeps it on until {until:%H:%M:%S}"


def _may_be_operators(start: PowerCommand, state: ReplayState) -> bool:
    window = boot_window(start.machine, state)
    startups = (entry for entry in state.commands if (entry.machine, entry.command) == (start.machine, "on"))
    return any(entry.sender != MANUAL_SENDER and start.at < entry.at + window for entry in startups)


class NoShutdownWhileSilent(UnsuspendMonitor):
    """No shutdown Job is unsuspended for a machine that has not responded for 20 seconds.

    `off --force` is exempt. So is a node without an owner or dependents in a power cut or under a kill switch, or if
    it runs, has an activity check and has had no heartbeat for a boot window.
    """

    guarantee = "S20"

    def __init__(self) -> None:
        super().__init__()
        self._down_since: dict[str, datetime] = {}
        self._unknown_since: dict[str, datetime] = {}

    def check(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        yield from super().check(entry, state)
        if isinstance(entry, PowerChange) and entry.power in {"up", "stopping"}:  # The kubelet stops last.
            self._down_since.pop(entry.machine, None)
        elif isinstance(entry, PowerChange):
            self._down_since.setdefault(entry.machine, entry.at)
        elif isinstance(entry, ObjectChange) and entry.kind in {"node", "slot"}:
            slots = (body["metadata"]["name"] for body in state.all("slot"))
            unknown = (slot for slot in slots if node_ready(slot, state) == "Unknown")
            self._unknown_since = {slot: self._unknown_since.get(slot, entry.at) for slot in unknown}

    def check_unsuspend(self, job: JsonObject, at: datetime, state: ReplayState) -> Iterator[str]:
        slot = job_slot(job)
        if job_type(job) != names.JOB_TYPE_SHUTDOWN or is_forced_by_user(slot, at, state):
            return
        if self._is_silent(slot, at, state) and not self._is_exempt(slot, at, state):
            yield f"Job {job['metadata']['name']} was unsuspended although {slot} does not respond"

    def _is_silent(self, slot: str, at: datetime, state: ReplayState) -> bool:
        since = at - DETECTION_TIME
        if state.is_standalone(slot):
            return not any(result.is_up for time, result in state.history.probes.get(slot, ()) if since < time <= at)
        is_down = self._down_since.get(slot, at) < since and not comes_up_at(slot, at, state)
        # The end of a hidden period can be noted a few seconds late.
        is_hidden = state.is_hidden(slot, since, at + REACTION_TIME)
        return is_down or is_hidden or self._unknown_since.get(slot, at) < at - state.history.max_lag - REACTION_TIME

    def _is_exempt(self, slot: str, at: datetime, state: ReplayState) -> bool:
        if state.is_standalone(slot) or has_owner_now(slot, state) or dependents_of(slot, state):
            return False
        # Kubernetes reports a missing heartbeat up to a minute late.
        is_overdue = at >= self._unknown_since.get(slot, at) + boot_window(slot, state) - timedelta(minutes=1)
        may_answer_check = has_check(slot, state) and is_overdue and state.power.get(slot) == "up"
        return may_answer_check or is_forced_off(slot, at, state)


def _changes_user_request(change: ObjectChange, state: ReplayState) -> bool:
    def requests(slot: JsonObject | None) -> tuple[object, ...]:
        record = read_record(slot)
        current = {key for key, end in request_ends(record).items() if end is None or change.at < end}
        test = annotations(slot).get(PowerTest.annotation)
        return current, record.off, record.wake, record.adopted, record.untested, test

    return not state.author(change) and requests(change.before) != requests(change.after)


class NoPowerCycleWhileRequested(UnsuspendMonitor):
    """A machine is not powered off and on again if it was requested the whole time.

    *Off*, the kill switch and a user who deletes the claim each interrupt the request. A failed startup does not.
    """

    guarantee = "S14"

    def __init__(self) -> None:
        super().__init__()
        self._requested_since_shutdown: set[str] = set()
        self._powered_off: set[str] = set()

    def check_unsuspend(self, job: JsonObject, at: datetime, state: ReplayState) -> Iterator[str]:
        del at, state
        if job_type(job) == names.JOB_TYPE_SHUTDOWN:
            self._requested_since_shutdown.add(job_slot(job))
        return iter(())

    def check(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        yield from super().check(entry, state)
        requested = {slot for slot in self._requested_since_shutdown if self.requester(slot, entry.at, state)}
        self._requested_since_shutdown = requested
        self._powered_off &= requested
        if not isinstance(entry, PowerCommand) or entry.machine not in requested:
            return
        if _powers_off(entry, state):
            self._powered_off.add(entry.machine)
        elif entry.command == "on" and entry.sender != MANUAL_SENDER and entry.machine in self._powered_off:
            requested.remove(entry.machine)
            yield f"{entry.machine} was powered off and on again although it was requested the whole time"


class NoCommandWithoutReason(UnsuspendMonitor):
    """No Job is unsuspended after its reason has ended or while its pool is frozen.

    The reason for a startup is an active claim with a request that has not ended and is not overruled. It
    does not apply during a power cut. The reason for a shutdown is that nothing requests the running machine. If the
    reason ends while the Job's pod is still starting, the Job must not send its command.
    """

    guarantee = "S15"

    def __init__(self) -> None:
        super().__init__()
        self._objected_since: dict[str, datetime | None] = {}

    def check_unsuspend(self, job: JsonObject, at: datetime, state: ReplayState) -> Iterator[str]:
        name = job["metadata"]["name"]
        if job_type(job) not in {names.JOB_TYPE_STARTUP, names.JOB_TYPE_SHUTDOWN}:
            return
        self._objected_since[name] = None
        if (
            objection := "its pool is frozen"
            if is_frozen(job_slot(job), at, state)
            else self._objection(job, at, state)
        ):
            yield f"Job {name} was unsuspended although {objection}"

    def check(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        yield from super().check(entry, state)
        for name, since in list(self._objected_since.items()):
            objection = self._objection(state.known_jobs[name], entry.at, state)
            if isinstance(entry, PowerCommand) and entry.sender == name:
                del self._objected_since[name]
                if objection and since is not None and entry.at > since + REACTION_TIME:
                    yield f"Job {name} sent {entry.command} although {objection}"
            else:
                self._objected_since[name] = (since or entry.at) if objection else None

    def _objection(self, job: JsonObject, at: datetime, state: ReplayState) -> str:
        slot = job_slot(job)
        if job_type(job) == names.JOB_TYPE_STARTUP:
            if is_on_battery(slot, at, state) or is_start_blocked_by_ups(slot, state):
                return "its pool has a power cut"
            claim = next((claim for claim in state.claims(slot) if claim["metadata"]["uid"] == owner_uid(job)), None)
            return self.why_claim_ended(claim, at, state) if claim else "its claim is gone"
        requester = self.requester(slot, at, state) if node_ready(slot, state) == "True" else ""
        return requester and f"{requester} requests machine {slot}"


class NoPodPoweredOffUnevicted(Monitor):
    """The operator tries to evict or delete every pod before it powers off a machine whose kubelet is running.

    DaemonSet pods and mirror pods are exempt. So is a pod that arrived just before the command, and the replacement
    of a removed pod that was bound to the cordoned node. Evicting replacements would never end.
    """

    guarantee = "S16"

    def __init__(self) -> None:
        self._bound_at: dict[str, datetime] = {}
        self._pods_by_owner: dict[str, list[JsonObject]] = {}
        self._replacements: set[str] = set()

    def _on_bound(self, entry: ObjectChange, state: ReplayState) -> None:
        pod = entry.after
        self._bound_at[entry.uid] = entry.at
        siblings = self._pods_by_owner.setdefault(owner_uid(pod) or entry.uid, [])
        is_cordoned = state.objects.get(("node", pod["spec"]["nodeName"]), {}).get("spec", {}).get("unschedulable")
        if is_cordoned and any(_removal_was_attempted(other, entry.at, state) for other in siblings):
            self._replacements.add(entry.uid)
        siblings.append(pod)

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        if (
            isinstance(entry, ObjectChange)
            and entry.kind == "pod"
            and (entry.after or {}).get("spec", {}).get("nodeName")
            and entry.uid not in self._bound_at
        ):
            self._on_bound(entry, state)
        if not _powers_off(entry, state) or state.power[entry.machine] != "up":
            return
        if state.is_standalone(entry.machine) or node_ready(entry.machine, state) == "Unknown":
            return
        node = (node_of(entry.machine, state) or {})["metadata"]["name"]
        for pod in state.all("pod"):
            if (
                pod["spec"].get("nodeName") != node
                or not needs_eviction(pod)
                or pod["metadata"]["uid"] in self._replacements
            ):
                continue
            is_new = entry.at < self._bound_at[pod["metadata"]["uid"]] + REACTION_TIME
            if not is_new and not _removal_was_attempted(pod, entry.at, state):
                yield f"{entry.sender} powered {entry.machine} off without evicting pod {pod['metadata']['name']}"


def needs_eviction(pod: JsonObject) -> bool:
    """Return whether a drain has to remove the pod."""
    owner_kinds = {owner.get("kind") for owner in pod["metadata"].get("ownerReferences") or []}
    belongs_to_node = "DaemonSet" in owner_kinds or names.ANNOTATION_MIRROR_POD in annotations(pod)
    return not belongs_to_node and not is_deleting(pod) and phase(pod) not in {"Succeeded", "Failed"}


def _removal_was_attempted(pod: JsonObject, before: datetime, state: ReplayState) -> bool:
    """Return whether the operator sent an eviction or a delete for the pod, even if it was rejected."""
    path = f"/pods/{pod['metadata']['name']}"
    attempts = {f"POST {path}/eviction", f"DELETE {path}"}
    return any(
        f"{write.method} {write.path[write.path.find('/pods/') :].partition('?')[0]}" in attempts
        and b"dryRun" not in write.body
        and (write.at is None or write.at <= before)
        for write in state.history.requests
    )


class NoReclaimWithoutPowerButton(GroundTruthMonitor):
    """The operator reclaims a machine for its owner at most once in each boot, and not after a startup or an adoption.

    A boot that only `wake` requests is the owner's. In a pool that adopts machines, a machine that was never claimed
    or shut down is adopted instead, unless its schedule or a power cut forbids claims.
    """

    guarantee = "R6"

    def __init__(self) -> None:
        super().__init__()
        self._used: set[str] = set()
        self._created_at: dict[str, datetime] = {}
        self._objections: dict[str, tuple[datetime, str]] = {}

    def check(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        if isinstance(entry, PowerCommand):
            if entry.sender != MANUAL_SENDER:
                self._used.add(entry.machine)
        elif isinstance(entry, PowerChange):
            # Of the entries with the same time, power changes come last.
            if entry.machine in self._objections and self._objections[entry.machine][0] < entry.at:
                del self._objections[entry.machine]
        elif entry.kind == "claim" and entry.after:
            self._on_claim_change(entry, state)
        elif entry.kind == "reclaim" and entry.created:
            if entry.after["spec"].get("source") == "PowerButton" and state.author(entry):
                yield from self._check_reclaim(entry.name, entry.at, state)
                self._objections[entry.name] = (entry.at, "it was reclaimed earlier in this boot")
            self._used.add(entry.name)

    def _on_claim_change(self, entry: ObjectChange, state: ReplayState) -> None:
        claim = entry.after
        self._used.add(slot := claim["spec"]["slotRef"]["name"])
        sources = {claim["spec"]["request"]["call"], *listed_sources(claim)}
        created_at = self._created_at.setdefault(entry.uid, entry.at)
        has_booted = (phase(entry.before), phase(claim)) == ("booting", "ready")
        # After a downtime, the operator can see a boot later than any startup explains.
        is_in_window = entry.at <= created_at + boot_window(slot, state)
        if entry.created and "Adopt" in sources:
            self._objections[slot] = (entry.at, "it was adopted")
        elif has_booted and is_in_window and "Wake" not in sources:
            self._objections[slot] = (entry.at, "a claim has started it")

    def _check_reclaim(self, slot: str, at: datetime, state: ReplayState) -> Iterator[str]:
        adopts = (group_of(slot, state) or {}).get("spec", {}).get("adoptRunningMachines", True)
        may_claim = not self.is_outside_window(slot, at, state) and not is_shed(slot, state)
        if slot in self._objections:
            yield f"machine {slot} was reclaimed for its owner although {self._objections[slot][1]}"
        elif adopts and slot not in self._used and may_claim:
            yield f"machine {slot} was reclaimed for its owner instead of being adopted"
