"""Checks the household's rules for nodes. See docs/contributing/testing.md.

The inputs are the ground truth, the workloads' pods, and the parts of the Node that the scheduler reads. This module
must not import the operator, or read its claims, slots, Jobs or annotations.
"""

from __future__ import annotations

import math
from collections import Counter
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.meta import parse_duration
from homelab_simulation.machines.spec import Power
from kube_sandbox.apimachinery import objects

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.meta import JsonObject
    from homelab_simulation.machines.machine import Machine
    from kube_sandbox.apiserver.store.objects import Change
    from virtual.combinations.household.computer import Computer
    from virtual.combinations.household.person import Household

TOLERATE_ALL: Final = [{"operator": "Exists"}]
_ACCEPT_SECONDS: Final = 120
_UNPROVEN_SECONDS: Final = 600
"""How long a running machine may still act on a power-off that had no result."""
REACTION_SECONDS: Final = 10
"""A request that arrives less than this before a shutdown Job starts counts as later than its command."""
_UPS_SECONDS: Final = 15
"""Until the operator has read that mains power is back."""
_MAX_EVICTIONS: Final = 4
"""For one workload between two actions. This allows two drains, which each evict a pod and its replacement."""


class Judge:
    """Checks one machine.

    Attributes:
        violations: The first violation of each rule, with its time.
        evictions: The evicted pods of each workload since the person's last action.
    """

    def __init__(self, household: Household, computer: Computer) -> None:
        self.violations: dict[str, tuple[datetime, str]] = {}
        self.evictions: Counter[str] = Counter()
        self._household = household
        self._cluster = household.cluster
        self._computer = computer
        self._node: JsonObject | None = None
        self._pods: dict[str, JsonObject] = {}
        self._reachable_since = self._waiting_since = math.inf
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

    def sample(self) -> None:
        """Check rule 1, and keep track of what wants the machine. Call it every few seconds."""
        computer, now = self._computer, self._cluster.seconds
        self._reachable_since = min(self._reachable_since, now) if computer.is_reachable else math.inf
        if self._is_window_closed():
            computer.claimed_until = 0
        requests = self.requests()
        # A Job still wants the machine while it waits to replace an evicted pod.
        lasting = set() if self.is_forbidden() else requests | (self._wanted_since.keys() & computer.workloads.keys())
        self._wanted_since = {name: self._wanted_since.get(name, now) for name in lasting}
        self._wanted_at_power_off &= lasting
        is_due = requests and computer.is_reachable and not self.is_forbidden() and not self._may_be_powering_off()
        self._waiting_since = min(self._waiting_since, now) if is_due and not self.accepts_pods else math.inf
        if now - self._waiting_since > _ACCEPT_SECONDS:
            self._report("rule 1", f"runs and {min(requests)} wants it, but it has accepted no pods for two minutes")
        if self.accepts_pods:
            self._household.counts["take-backs"] += self._is_draining and bool(requests)
            self._was_in_service, self._is_draining = True, False
        elif not computer.is_reachable or computer.reclaimed or computer.with_owner:
            self._was_in_service = self._is_draining = False
        else:
            self._is_draining = self._was_in_service and bool(self._node and self._node["spec"].get("unschedulable"))

    def on_power_off(self) -> None:
        """Remember what wanted the reachable machine before its shutdown Job started, unless that is a retry."""
        limit = self._computer.drivers["off"] - REACTION_SECONDS
        if max(self._reachable_since, self._unproven_until()) < limit:
            self._wanted_at_power_off = {name for name, since in self._wanted_since.items() if since < limit}

    def check_power_off_command(self) -> None:
        """Check rule 4 when a power-off command arrives, whether or not the machine obeys it."""
        computer, now = self._computer, self._cluster.seconds
        is_in_use = computer.is_up and computer.is_in_use(now, ignore_logins=computer.confirmed_logins)
        was_reported, computer.answered_in_use = computer.answered_in_use, False
        if not computer.slot["activityCheck"] or not is_in_use or now - computer.in_use_since <= REACTION_SECONDS:
            return
        if (self._has_power_cut() or (computer.forced_off and computer.ordered_off)) and not computer.guests:
            self._household.counts["overrides of use"] += 1
        elif computer.plugged_in or was_reported or computer.is_standalone:
            self._report("rule 4", "got a power-off command while it was in use")

    def _has_power_cut(self) -> bool:
        """Return whether the running shutdown Job began in a power cut."""
        computer = self._computer
        return "ups" in computer.pool and computer.drivers["off"] < self._household.mains_since + _UPS_SECONDS

    def check_end(self) -> None:
        """Check rule 3."""
        if not self._computer.machine.is_on:
            return
        if not self.accepts_pods:
            self._report("rule 3", "is on an hour after the last action, but accepts no pods")
        elif not self._has_reason_to_be_on():
            self._report("rule 3", "is on without a reason an hour after the last action")

    def _has_reason_to_be_on(self) -> bool:
        computer = self._computer
        keep_for = parse_duration((computer.pool.get("manualPowerOn") or {}).get("keepFor", "0s")).total_seconds()
        is_kept = computer.appeared_at is not None and self._cluster.seconds < computer.appeared_at + keep_for
        is_adopted = computer.adopted and "wakeOnDemand" not in computer.pool
        return bool(is_kept or is_adopted or computer.untested or self._pods)

    def is_forbidden(self) -> bool:
        """Return whether the person, a reclaim, a closed window or a power cut keeps pods off the machine."""
        computer, now = self._computer, self._cluster.seconds
        is_instructed = computer.ordered_off or computer.under_test or now < computer.kept_off_until
        ups = computer.pool.get("ups")
        has_power_cut = ups and now < self._household.mains_since + parse_duration(ups["resumeAfter"]).total_seconds()
        is_reclaimed = computer.reclaimed or computer.with_owner
        return bool(is_instructed or is_reclaimed or has_power_cut or self._is_window_closed())

    def _is_window_closed(self) -> bool:
        window = self._computer.window
        return window is not None and not window[0] <= self._cluster.seconds < window[1]

    def _may_be_powering_off(self) -> bool:
        computer = self._computer
        return computer.has_power_off or "off" in computer.drivers or self._cluster.seconds < self._unproven_until()

    def _unproven_until(self) -> float:
        at = self._computer.unproven_at
        return 0 if at is None else max(at, self._reachable_since) + _UNPROVEN_SECONDS

    def requests(self) -> set[str]:
        is_claimed = self._cluster.seconds < self._computer.claimed_until
        requests = {"the user"} if is_claimed or self._computer.is_retrying_claim else set()
        if "wakeOnDemand" in self._computer.pool:
            requests |= {objects.labels(pod)["app"] for pod in self._pods.values() if self._is_request(pod)}
        return requests

    def _is_request(self, pod: JsonObject) -> bool:
        return not _ignores_cordon(pod)

    def _on_power_change(self, machine: Machine) -> None:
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
