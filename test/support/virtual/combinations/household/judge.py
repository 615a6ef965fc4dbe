"""Checks the household's rules for nodes. See docs/contributing/testing.md.

The inputs are the ground truth, the workloads' pods, and the parts of the Node that the scheduler reads. This module
must not import the operator, or read its claims, slots, Jobs or annotations.
"""

import math
from collections import Counter
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.meta import parse_duration
from homelab_simulation.machines.spec import Power
from kube_sandbox.apimachinery import objects
from virtual.combinations.household.computer import Fault
from virtual.combinations.household.failed_boots import FailedBoots
from virtual.combinations.household.reboot_loop import RebootLoop

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.meta import JsonObject
    from homelab_simulation.machines.machine import Machine
    from kube_sandbox.apiserver.store.objects import Change
    from virtual.combinations.household.computer import Computer
    from virtual.combinations.household.person import Household

TOLERATE_ALL: Final = [{"operator": "Exists"}]
_ACCEPT_SECONDS: Final = 120
_WAKE_SECONDS: Final = 120
_STALE_REQUEST_SECONDS: Final = 30
"""A startup Job may begin this long after the last request has ended."""
_REBOOT_SECONDS: Final = 780
"""A machine that has been silent for less than this may be rebooting, so a power cut may have interrupted its boot."""
_SCRIPT: Final = "a script"
_UNPROVEN_SECONDS: Final = 600
"""How long a running machine may still act on a power-off that had no result."""
REACTION_SECONDS: Final = 10
"""A request that arrives less than this before a shutdown Job starts counts as later than its command."""
_UPS_SECONDS: Final = 15
"""Until the operator has read that mains power is back."""
_SILENT_SECONDS: Final = 60
"""Until the operator has noticed that a machine does not respond."""
_OWNER_RECLAIM_SECONDS: Final = 420 + _SILENT_SECONDS
"""How long a machine stays reclaimed for its owner after it has gone down."""
_SHED_SECONDS: Final = 300
_IGNORED_SECONDS: Final = 1200
"""No device in the household can stop a machine later than this after its shutdown Job has started."""
_MAX_EVICTIONS: Final = 4
"""For one workload between two actions. This allows two drains, which each evict a pod and its replacement."""


class Judge:
    """Checks one machine.

    Attributes:
        violations: The first violation of each rule, with its time.
        evictions: The evicted pods of each workload since the person's last action.
        reachable_since: Since when the machine has been up and plugged in. Otherwise it is infinite.
        boots: Whether failed boots excuse the operator from waking the machine.
    """

    _seen_seconds = 15
    """Until the operator has noticed that the machine responds."""

    def __init__(self, household: Household, computer: Computer) -> None:
        self.violations: dict[str, tuple[datetime, str]] = {}
        self.evictions: Counter[str] = Counter()
        self.boots = FailedBoots(household.cluster.settings.max_attempts, household.cluster.settings.exhausted_after)
        self._household = household
        self._cluster = household.cluster
        self._computer = computer
        self._node: JsonObject | None = None
        self._pods: dict[str, JsonObject] = {}
        self.reachable_since = self._waiting_since = self._off_since = math.inf
        self._visible_since = self._stalled_since = self._shed_since = math.inf
        self._had_reason_at = self._on_at = self._reachable_at = self._reclaimable_at = -math.inf
        self._loop = RebootLoop()
        self._was_seen_running = False
        self._is_adopted = "wakeOnDemand" not in computer.pool
        self._wanted_since: dict[str, float] = {}
        self._wanted_at_power_off: set[str] = set()
        self._was_in_service = self._is_draining = False
        self._cluster.plane.server.store.listeners.append(self._on_change)
        computer.machine.on_change(self._on_power_change)

    @property
    def accepts_pods(self) -> bool:
        if self._node is None or self._node["spec"].get("unschedulable") or not self._computer.is_reachable:
            return False
        tolerated = {taint["key"] for taint in self._computer.pool.get("nodeTaints", ())}
        taints = self._node["spec"].get("taints") or ()
        return all(taint["effect"] == "PreferNoSchedule" or taint["key"] in tolerated for taint in taints)

    @property
    def has_ready_node(self) -> bool:
        conditions = objects.status(self._node).get("conditions", ()) if self._node else ()
        return any((entry["type"], entry["status"]) == ("Ready", "True") for entry in conditions)

    def sample(self) -> None:
        """Check rules 1, 7, 11, 12 and 14, and keep track of what wants the machine. Call it every few seconds."""
        computer, now = self._computer, self._cluster.seconds
        self.reachable_since = min(self.reachable_since, now) if computer.is_reachable else math.inf
        self._reachable_at = now if computer.is_reachable else self._reachable_at
        self._sample_boot()
        self._sample_owner()
        self._sample_wake()
        self._sample_power_cut()
        requests = self.requests()
        # A Job still wants the machine while it waits to replace an evicted pod.
        lasting = set() if self.is_forbidden() else requests | (self._wanted_since.keys() & computer.workloads.keys())
        self._wanted_since = {name: self._wanted_since.get(name, now) for name in lasting}
        self._wanted_at_power_off &= lasting
        is_waiting = self.is_wanted() and computer.is_reachable and not (self.accepts_pods or computer.has_power_off)
        self._stalled_since = min(self._stalled_since, now) if is_waiting else math.inf
        if now - self._stalled_since > _IGNORED_SECONDS:
            self._report("rule 14", f"has ignored its shutdown, and {min(requests)} has waited for 20 minutes")
        is_due = is_waiting and "off" not in computer.drivers and now >= self._unproven_until()
        self._waiting_since = min(self._waiting_since, now) if is_due else math.inf
        if now - self._waiting_since > _ACCEPT_SECONDS:
            self._report("rule 1", f"runs and {min(requests)} wants it, but it has accepted no pods for two minutes")
        if self.accepts_pods:
            self._household.counts["take-backs"] += self._is_draining and bool(requests)
            self._was_in_service, self._is_draining = True, False
        elif not computer.is_reachable or computer.reclaimed or computer.with_owner:
            self._was_in_service = self._is_draining = False
        else:
            self._is_draining = self._was_in_service and bool(self._node and self._node["spec"].get("unschedulable"))

    def _sample_boot(self) -> None:
        """Keep track of what the operator can know about the current boot."""
        computer, now = self._computer, self._cluster.seconds
        is_visible = computer.is_up and computer.is_visible
        self._visible_since = min(self._visible_since, now) if is_visible else math.inf
        is_seen = now - self._visible_since >= self._seen_seconds
        self._was_seen_running = computer.is_up and (is_seen or self._was_seen_running)
        computer.boot.is_seen |= is_seen
        if computer.boot.is_reboot_under_claim and not computer.boot.is_seen and not self._is_claim_certain():
            computer.begin_boot_without_claim(now)
        is_cycling = computer.has_power_off or not computer.boot.is_seen or not computer.machine.is_on
        if is_cycling and (self.has_reason_to_wake() or self._has_fault()):
            self._loop.on_doubt()

    def _sample_owner(self) -> None:
        computer, now = self._computer, self._cluster.seconds
        if computer.machine.is_on:
            computer.with_owner |= computer.boot.is_owners and not self._is_claim_certain()
        elif now - self._on_at > _OWNER_RECLAIM_SECONDS:
            computer.with_owner = False
        if computer.reclaimed or computer.with_owner or not computer.is_reachable:
            self._reclaimable_at = now
        if self._is_ejecting() and now - self._reclaimable_at > _SILENT_SECONDS:
            self._report("rule 11", "is reclaimed for an owner who did not boot it, or who has returned it")

    def _is_claim_certain(self) -> bool:
        """Return whether the machine is wanted, and nothing can have made its claim fail."""
        return self.is_wanted() and self._computer.is_visible and not self.boots.count

    def is_serving(self) -> bool:
        return self.accepts_pods and self._is_claim_certain()

    def _sample_power_cut(self) -> None:
        """Check rule 12. The time that the machine takes to obey its command does not count."""
        computer, now = self._computer, self._cluster.seconds
        is_due = self._is_shedding() and computer.is_up and not computer.has_power_off and not self._may_stay_on()
        self._shed_since = min(self._shed_since, now) if is_due else math.inf
        if now - self._shed_since > _SHED_SECONDS:
            self._report("rule 12", "has run for five minutes in a power cut, although nothing keeps it on")

    def _may_stay_on(self) -> bool:
        """Return whether a forced shutdown has to wait, or cannot work."""
        computer, now = self._computer, self._cluster.seconds
        is_inhibited = computer.has_power_device and now < computer.inhibited_until
        is_broken = computer.fault not in {None, Fault.CHECK, Fault.LATE} or is_inhibited or computer.is_watched
        is_cut_off = computer.is_virtual and not computer.host.is_reachable
        is_hung = computer.has_power_device and self._was_seen_running and not computer.answered_in_use
        is_reclaimed = computer.reclaimed or computer.with_owner
        return is_reclaimed or is_broken or is_cut_off or not (computer.is_visible or is_hung)

    def _sample_wake(self) -> None:
        computer, now = self._computer, self._cluster.seconds
        is_usable = self.accepts_pods and not computer.probe_fault
        self.boots.sample(now, is_wanted=self.is_wanted(), is_usable=is_usable, is_failing=self._is_boot_failing())
        is_due = not computer.machine.is_on and self.must_wake() and not self._has_fault()
        self._off_since = min(self._off_since, now) if is_due else math.inf
        if now - self._off_since > _WAKE_SECONDS:
            self._report("rule 7", f"has had no power-on for two minutes although {min(self.requests())} wants it")
        if self.has_reason_to_wake():
            self._had_reason_at = now
        self._on_at = now if computer.machine.is_on else self._on_at
        if self._is_on_ups() and (computer.adopted or computer.untested) and now - self._on_at < _REBOOT_SECONDS:
            computer.may_be_restored = True
        # Anything unusual may end an adoption, so rule 9 protects only an undisturbed first boot.
        is_disturbed = self.is_forbidden() or computer.window or computer.probe_fault or not computer.is_reachable
        self._is_adopted &= computer.adopted and not computer.untested and not is_disturbed

    def is_wanted(self) -> bool:
        return bool(self.requests()) and not self.is_forbidden()

    def must_wake(self) -> bool:
        """Return whether rule 7 applies. Every startup that the household's network can deliver is harmless."""
        return self.is_wanted() and not self.boots.is_exhausted(self._cluster.seconds)

    def has_reason_to_wake(self) -> bool:
        """Return whether a power-on is allowed. Unlike `requests`, this includes the cases that are in doubt."""
        computer = self._computer
        has_pods = "wakeOnDemand" in computer.pool and self._pods
        has_request = self.requests() or has_pods or computer.may_be_restored
        return computer.under_test or (bool(has_request) and self._cluster.seconds >= computer.kept_off_until)

    def _has_fault(self) -> bool:
        return any(each.has_fault for each in (self._computer, self._computer.host) if each)

    def _is_boot_failing(self) -> bool:
        """Return whether a fault keeps the machine unusable although it is on and no startup Job is running."""
        return self._has_fault() and self._computer.machine.is_on and "on" not in self._computer.drivers

    def on_startup_end(self, *, has_failed: bool) -> None:
        """Count a failed boot if the startup Job has failed, or if the cluster will not see its effect."""
        if has_failed or not self._computer.plugged_in or self._computer.probe_fault:
            self.boots.add(self._cluster.seconds)

    def check_power_on_command(self, job_started_at: float) -> None:
        """Check rule 8 when a driver powers the machine on."""
        if not self.has_reason_to_wake() and self._had_reason_at < job_started_at - _STALE_REQUEST_SECONDS:
            self._report("rule 8", "was powered on although nothing that wakes a machine wanted it")

    def check_rejection(self) -> None:
        """Check rule 10 when the CLI rejects a claim."""
        if not (self._computer.reclaimed or self._computer.with_owner or self._is_on_ups(margin=_UPS_SECONDS)):
            self._report("rule 10", "could not be claimed, although it is not reclaimed and has mains power")

    def on_power_off(self) -> None:
        """Remember what wanted the reachable machine before its shutdown Job started."""
        self._loop.on_command()
        limit = self._computer.drivers["off"] - REACTION_SECONDS
        if self.reachable_since < limit:
            self._wanted_at_power_off = {name for name, since in self._wanted_since.items() if since < limit}

    def check_power_off_command(self) -> None:
        """Check rules 4, 9 and 13 when a power-off command arrives, whether or not the machine obeys it."""
        computer, now = self._computer, self._cluster.seconds
        self._check_lasting_requests()
        if self._loop.must_pause(now) and not (self._is_forced() or computer.under_test):
            self._report("rule 13", "got a third power-off command although it booted at once after the last two")
        is_in_use = computer.is_up and computer.is_in_use(now, ignore_logins=computer.confirmed_logins)
        was_reported, computer.answered_in_use = computer.answered_in_use, False
        if not computer.slot["activityCheck"] or not is_in_use or now - computer.in_use_since <= REACTION_SECONDS:
            return
        went_silent_in_use = was_reported and self._reachable_at < computer.drivers["off"] - _SILENT_SECONDS
        if self._is_forced() and not went_silent_in_use:
            self._household.counts["overrides of use"] += 1
        elif computer.plugged_in or was_reported or computer.is_standalone:
            self._report("rule 4", "got a power-off command while it was in use")

    def _check_lasting_requests(self) -> None:
        computer, limit = self._computer, self._computer.drivers["off"] - REACTION_SECONDS
        running_since = min((script.running_since for script in computer.scripts), default=math.inf)
        since = max(running_since, self._wanted_since.get(_SCRIPT, math.inf), self.reachable_since)
        # A failed boot allows one power cycle.
        if since < limit and not self.boots.count and not computer.probe_fault:
            self._report("rule 9", "got a power-off command while a script was running")
        elif self._is_adopted and computer.adopted and not self.is_forbidden():
            self._report("rule 9", "got a power-off command although it is adopted")

    def _began_before(self, end: float) -> bool:
        """Return whether the running shutdown Job began before the operator could react to the end of an order."""
        return self._computer.drivers["off"] < end + REACTION_SECONDS

    def _is_forced(self) -> bool:
        """Return whether the running shutdown Job is forced."""
        return self._has_power_cut() or self._began_before(self._computer.forced_until)

    def _has_power_cut(self) -> bool:
        """Return whether the running shutdown Job began in a power cut."""
        computer = self._computer
        return "ups" in computer.pool and computer.drivers["off"] < self._household.mains_since + _UPS_SECONDS

    def check_end(self) -> None:
        """Check rule 3."""
        if not self._computer.machine.is_on or self._loop.may_pause(self._cluster.seconds):
            return
        if not self.accepts_pods:
            self._report("rule 3", "is on an hour after the last action, but accepts no pods")
        elif not self._has_reason_to_be_on():
            self._report("rule 3", "is on without a reason an hour after the last action")

    def _has_reason_to_be_on(self) -> bool:
        computer = self._computer
        is_kept = self._cluster.seconds < computer.kept_until
        is_adopted = computer.adopted and "wakeOnDemand" not in computer.pool
        return bool(is_kept or is_adopted or computer.untested or self._pods)

    def is_forbidden(self) -> bool:
        """Return whether the person, a reclaim, a closed window or a power cut keeps pods off the machine."""
        computer, now = self._computer, self._cluster.seconds
        is_instructed = computer.ordered_off or computer.under_test or now < computer.kept_off_until
        is_reclaimed = computer.reclaimed or computer.with_owner
        is_closed = self._is_window_closed() and not self._user_requests()
        return is_instructed or is_reclaimed or self._is_on_ups() or is_closed

    def _is_on_ups(self, margin: float = 0) -> bool:
        """Return whether the UPS is on battery, or the pool still waits after a power cut."""
        if not (ups := self._computer.pool.get("ups")):
            return False
        resumes_at = self._household.mains_since + parse_duration(ups["resumeAfter"]).total_seconds()
        return self._cluster.seconds < resumes_at + margin

    def _is_shedding(self, margin: float = 0) -> bool:
        if not (ups := self._computer.pool.get("ups")):
            return False
        sheds_at = self._household.battery_since + parse_duration(ups["shedAfter"]).total_seconds()
        return sheds_at + margin <= self._cluster.seconds < self._household.mains_since

    def _is_window_open(self) -> bool:
        window = self._computer.window
        return window is not None and window[0] <= self._cluster.seconds < window[1]

    def _is_window_closed(self) -> bool:
        """Return whether the schedule forbids the machine's use now."""
        return self._computer.mode in {"Always", "OnDemand"} and not self._is_window_open()

    def _unproven_until(self) -> float:
        at = self._computer.unproven_at
        return 0 if at is None else max(at, self.reachable_since) + _UNPROVEN_SECONDS

    def requests(self) -> set[str]:
        """Return the requests that wake the machine, unless `is_forbidden` overrules them."""
        return self._user_requests() | (set() if self._is_window_closed() else self._derived_requests())

    def _user_requests(self) -> set[str]:
        requests = {"the user"} if self._cluster.seconds < self._computer.claimed_until else set()
        return requests | {_SCRIPT} if self._computer.scripts else requests

    def _derived_requests(self) -> set[str]:
        requests = {"its window"} if self._is_window_open() and self._computer.mode != "OnDemand" else set()
        if "wakeOnDemand" in self._computer.pool:
            requests |= {objects.labels(pod)["app"] for pod in self._pods.values() if self._is_request(pod)}
        return requests

    def _is_request(self, pod: JsonObject) -> bool:
        return not _ignores_cordon(pod)

    def _on_power_change(self, machine: Machine) -> None:
        if self._computer.was_shut_down:
            self._loop.on_shutdown(self._cluster.seconds)
        elif machine.power is Power.BOOTING:
            self._loop.on_boot(self._cluster.seconds, by_driver=self._computer.appeared_at is None)
        if machine.power is not Power.UP:
            self._visible_since = math.inf
        if machine.power is Power.BOOTING and self._wanted_at_power_off and self._computer.appeared_at is None:
            self._report("rule 2", f"was power cycled although {min(self._wanted_at_power_off)} wanted it all the time")

    def _on_change(self, change: Change) -> None:
        if change.collection == "/nodes" and change.stored.key.name == f"node-{self._computer.name}":
            self._node = None if change.type == "DELETED" else change.stored.load()
        elif change.collection == "/pods":
            self._on_pod_change(change.stored.load(), is_gone=change.type == "DELETED")

    def _on_pod_change(self, pod: JsonObject, *, is_gone: bool) -> None:
        computer, name, workload = self._computer, objects.name(pod), objects.labels(pod).get("app")
        before = self._pods.pop(name, None)
        if workload not in computer.workloads:
            return
        if is_gone or objects.is_deleting(pod):
            self.evictions[workload] += before is not None and computer.is_reachable and not self._is_ejecting()
            if self.evictions[workload] > _MAX_EVICTIONS:
                self._report("rule 2", f"has a drain that keeps evicting the replacements of {workload}")
        elif objects.status(pod).get("phase") == "Succeeded":
            self._wanted_since.pop(workload, None)
        elif not objects.is_finished_pod(pod):
            self._pods[name] = pod
            is_newly_bound = "nodeName" in pod["spec"] and "nodeName" not in (before or pod)["spec"]
            if is_newly_bound and computer.has_power_off and not _ignores_cordon(pod):
                self._report("rule 0", f"got pod {name} after it had received its power-off")

    def _is_ejecting(self) -> bool:
        """Return whether a reclaim removes the pods. Unlike a drain, it must remove every replacement too."""
        taints = (self._node["spec"].get("taints") if self._node else None) or ()
        return any(taint["key"] == names.TAINT_RECLAIMED for taint in taints)

    def _report(self, rule: str, text: str) -> None:
        self.violations.setdefault(rule, (self._cluster.time.now(), f"{rule}: {self._computer.name} {text}"))


def _ignores_cordon(pod: JsonObject) -> bool:
    return TOLERATE_ALL[0] in pod["spec"].get("tolerations", ())
