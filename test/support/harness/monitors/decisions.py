"""Monitors that check the reason for each power command and each ejection against the ground truth."""

from abc import abstractmethod
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from harness.monitors.base import (
    REACTION_TIME,
    Monitor,
    annotations,
    is_deleted_by_user,
    is_deleting,
    is_required_off,
    job_slot,
    job_type,
    owner_uid,
    phase,
    reclaims,
    unsuspended_job,
)
from harness.monitors.ground_truth import (
    GroundTruthMonitor,
    group_of,
    has_kill_switch,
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
from harness.record import ObjectChange, PowerCommand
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


def _powers_off(entry: RecordEntry, state: ReplayState) -> bool:
    """Return whether the entry is a command from a Job that powers off a running machine."""
    is_job_command = isinstance(entry, PowerCommand) and entry.sender != MANUAL_SENDER
    return is_job_command and (entry.command, entry.result) == ("off", "accepted") and state.is_on(entry.machine)


class NoPowerOffUnderOwner(GroundTruthMonitor):
    """A machine that has an owner is powered off only if it has a Node and the operator powered it on.

    Who powered it on does not matter for the kill switch, or if a user deletes the claim or the NodeReclaim.
    """

    guarantee = "S13"

    def check(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        if not _powers_off(entry, state) or not self.has_owner(entry.machine, state):
            return
        facts = self.facts[entry.machine]
        if node_of(entry.machine, state) is None:
            yield f"{entry.sender} powered {entry.machine} off although it has an owner and is not in the cluster"
        elif not (facts.powered_on_by_operator or facts.returned_at or self.is_power_off_ordered(entry.machine, state)):
            yield f"{entry.sender} powered {entry.machine} off although its owner powered it on"
        elif self.runs_reclaimed_boot(entry.machine, state) and not self.is_power_off_ordered(entry.machine, state):
            yield f"{entry.sender} powered {entry.machine} off although its owner had only suspended it"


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


class KeptOnAfterManualBoot(UnsuspendMonitor):
    """A machine that a person boots without a claim gets no shutdown during `manualPowerOn.keepFor`.

    *Off*, a power test, a forced shutdown, an adoption, a reclaim and a user's deletion of its claim end that time.
    """

    guarantee = "S12"

    def __init__(self) -> None:
        super().__init__()
        self._booted_at: dict[str, datetime] = {}
        self._slots_with_manual_start: set[str] = set()

    def check(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        yield from super().check(entry, state)
        if isinstance(entry, PowerCommand) and entry.command == "on":
            self._booted_at.pop(entry.machine, None)
            self._slots_with_manual_start.discard(entry.machine)
            if (entry.sender, entry.result) == (MANUAL_SENDER, "accepted") and not self._may_be_operators(entry, state):
                self._slots_with_manual_start.add(entry.machine)
        elif isinstance(entry, ObjectChange) and entry.kind == "node" and is_new_boot_id(entry):
            for slot in list(self._slots_with_manual_start):
                if node_of(slot, state) == entry.after and self.facts[slot].was_used and not state.claims(slot):
                    self._booted_at[slot] = entry.at
        self._booted_at = {
            slot: at for slot, at in self._booted_at.items() if not _has_keep_for_ended(slot, entry.at, state)
        }

    def _may_be_operators(self, start: PowerCommand, state: ReplayState) -> bool:
        window = timedelta(seconds=state.history.settings.boot_window(None, None))
        startups = (entry for entry in state.commands if (entry.machine, entry.command) == (start.machine, "on"))
        return any(entry.sender != MANUAL_SENDER and start.at < entry.at + window for entry in startups)

    def check_unsuspend(self, job: JsonObject, at: datetime, state: ReplayState) -> Iterator[str]:
        slot = job_slot(job)
        keep_for = ((group_of(slot, state) or {}).get("spec", {}).get("manualPowerOn") or {}).get("keepFor")
        is_early = (
            keep_for
            and slot in self._booted_at
            and at < self._booted_at[slot] + parse_duration(keep_for) - REACTION_TIME
        )
        is_ordinary = job_type(job) == names.JOB_TYPE_SHUTDOWN and not is_forced_off(slot, at, state)
        if is_early and is_ordinary and not self.has_owner(slot, state):
            yield f"{slot} is shut down although a person powered it on less than {keep_for} ago"


def _has_keep_for_ended(slot: str, at: datetime, state: ReplayState) -> bool:
    record = read_record(state.objects.get(("slot", slot)))
    is_taken_over = record.adopted or record.untested or reclaims(slot, state)
    is_deleted = any(map(is_deleted_by_user, state.claims(slot)))
    return bool(is_taken_over or is_deleted or is_required_off(slot, at, state) or has_kill_switch(slot, state))


def _changes_user_request(change: ObjectChange, state: ReplayState) -> bool:
    def requests(slot: JsonObject | None) -> tuple[object, ...]:
        record = read_record(slot)
        current = {key for key, end in request_ends(record).items() if end is None or change.at < end}
        return current, record.off, record.adopted, record.untested, annotations(slot).get(PowerTest.annotation)

    return not state.author(change) and requests(change.before) != requests(change.after)


class NoPowerCycleWhileRequested(UnsuspendMonitor):
    """A machine is not powered off and on again if it was requested the whole time.

    A failed startup, *off*, the kill switch and a user who deletes the claim each interrupt the request.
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
    """The operator reclaims a machine for its owner only if the owner powered it on, or rebooted it while idle.

    In a pool that adopts machines, a machine that was never claimed or shut down is adopted instead, unless its
    schedule or a power cut forbids claims.
    """

    guarantee = "R6"

    def check(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        if not isinstance(entry, ObjectChange) or entry.kind != "reclaim" or not entry.created:
            return
        if (entry.after or {})["spec"].get("source") != "PowerButton" or not state.author(entry):
            return
        facts = self.facts[entry.name]
        adopts = (group_of(entry.name, state) or {}).get("spec", {}).get("adoptRunningMachines", True)
        may_claim = not self.is_outside_window(entry.name, entry.at, state) and not is_shed(entry.name, state)
        if not (facts.button_pressed or facts.rebooted_while_idle or self.runs_reclaimed_boot(entry.name, state)):
            yield f"machine {entry.name} was reclaimed for its owner although a Job powered it on"
        elif adopts and not (facts.was_used or facts.shutdown_sent) and may_claim:
            yield f"machine {entry.name} was reclaimed for its owner instead of being adopted"
