"""Checks the household's rules for standalone machines and their dependents, with the same inputs as `judge`."""

import math
from typing import TYPE_CHECKING

from kube_sandbox.apimachinery import objects
from virtual.combinations.household.computer import Fault
from virtual.combinations.household.judge import REACTION_SECONDS, Judge

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject
    from virtual.combinations.household.computer import Computer
    from virtual.combinations.household.person import Household


class DependentJudge(Judge):
    """Checks a node that depends on a host."""

    def must_wake(self) -> bool:
        """The host's judge checks that the host comes up first."""
        host = self._computer.host
        return super().must_wake() and host.can_start_guest and not self._household.judges[host.name].is_forbidden()


class StandaloneJudge(Judge):
    """Checks a machine that is not a node."""

    _seen_seconds = 75
    """The probe of a machine that is off runs once a minute."""

    def __init__(self, household: Household, computer: Computer) -> None:
        super().__init__(household, computer)
        self._mounted_since: dict[str, float] = {}
        self._check_blocked_at = -math.inf

    @property
    def accepts_pods(self) -> bool:
        """Pods can use the machine whenever they can reach it."""
        return self._computer.is_reachable

    def sample(self) -> None:
        computer = self._computer
        has_guest = computer.foreign_guest_since is not None and computer.slot["activityCheck"]
        can_answer = computer.slot["activityCheck"] and computer.plugged_in and computer.fault is not Fault.CHECK
        if has_guest or (computer.dependents and not can_answer):
            self._check_blocked_at = self._cluster.seconds
        super().sample()
        self._wanted_since = {name: since for name, since in self._wanted_since.items() if name in self.requests()}
        self._wanted_at_power_off &= self._waking_requests()
        self._mounted_since = {name: self._mounted_since.get(name, self._cluster.seconds) for name in self._mounts()}

    def _may_stay_on(self) -> bool:
        computer = self._computer
        awaits_check = self._cluster.seconds <= self._check_blocked_at + self._cluster.settings.activity_interval
        nodes = (each for each in self._household.machines if each is not computer and not each.reclaimed)
        clients = (each for each in nodes if each.workloads.keys() & computer.workloads.keys())
        is_needed = any(each.machine.is_on for each in (*computer.dependents, *clients))
        return awaits_check or is_needed or super()._may_stay_on()

    def _derived_requests(self) -> set[str]:
        wanted = {name for name, judge in self._dependent_judges().items() if judge.is_wanted()}
        return super()._derived_requests() | wanted

    def must_wake(self) -> bool:
        return super().must_wake() and bool(self._waking_requests())

    def _waking_requests(self) -> set[str]:
        """A dependent does not need its host during the backoff after too many failed boots."""
        dependents, now = self._dependent_judges().items(), self._cluster.seconds
        return self.requests() - {name for name, judge in dependents if judge.boots.is_exhausted(now)}

    def has_reason_to_wake(self) -> bool:
        # A guest that has just lost its host still looks like a running dependent.
        is_needed = any(each.has_reason_to_wake() or each.has_ready_node for each in self._dependent_judges().values())
        return super().has_reason_to_wake() or (is_needed and self._cluster.seconds >= self._computer.kept_off_until)

    def _dependent_judges(self) -> dict[str, Judge]:
        return {each.name: self._household.judges[each.name] for each in self._computer.dependents}

    def check_power_off_command(self) -> None:
        """Check rules 4, 5 and 6."""
        super().check_power_off_command()
        computer, limit = self._computer, self._cluster.seconds - REACTION_SECONDS
        is_ordered = computer.ordered_off or computer.under_test or self._began_before(computer.kept_off_until)
        if not computer.slot["activityCheck"] and not (is_ordered or self._has_power_cut()):
            self._report("rule 4", "got a power-off command although nothing can tell whether it is in use")
        # A machine without dependents waits for a guest only if its check can report that guest.
        has_answer = computer.slot["activityCheck"] and not (computer.check_failed and self._is_forced())
        started = [
            computer.foreign_guest_since if computer.dependents or has_answer else None,
            *(each.appeared_at or 0 for each in computer.guests if each.machine.is_on),
        ]
        # The cluster sees a dependent that is not a guest only while it responds.
        responding_since = min((each.reachable_since for each in self._dependent_judges().values()), default=math.inf)
        has_dependent = responding_since < computer.drivers["off"] - REACTION_SECONDS
        if has_dependent or any(at is not None and at < limit for at in started):
            self._report("rule 5", "got a power-off command while a guest or a dependent was running")
        for name, node in self._mounts().items():
            # A power cut waits only for the nodes that it powers off.
            is_shed = node is not None and not (node.reclaimed or node.untested or node.has_fault)
            is_overridden = self._began_before(computer.forced_until) or (self._has_power_cut() and not is_shed)
            if self._mounted_since.get(name, math.inf) < limit and not is_overridden:
                self._report("rule 6", f"got a power-off command while pod {name} had mounted its share")

    def check_guests_at_stop(self) -> None:
        """Check rule 5 again, because a power-off can take effect minutes after its command."""
        computer = self._computer
        if computer.has_power_off and any(each.machine.is_on and each.appeared_at is None for each in computer.guests):
            self._report("rule 5", "powered off under a guest that a driver had started")

    def _has_reason_to_be_on(self) -> bool:
        computer = self._computer
        has_shutdown = computer.slot["power"].keys() != {"startup"}
        is_left_on = not (has_shutdown and computer.slot["activityCheck"])
        return is_left_on or any(each.machine.is_on for each in computer.dependents) or super()._has_reason_to_be_on()

    def _is_request(self, pod: JsonObject) -> bool:
        """Return whether the pod is on a node that can reach the machine."""
        node = self._node_of(pod)
        return "nodeName" in pod["spec"] and (node is None or node.is_reachable)

    def _mounts(self) -> dict[str, Computer | None]:
        """Return the node of each pod that has mounted the share."""
        pods = (pod for pod in self._pods.values() if any("nfs" in each for each in pod["spec"].get("volumes", ())))
        return {objects.name(pod): self._node_of(pod) for pod in pods if self._is_request(pod) or self._is_running(pod)}

    def _is_running(self, pod: JsonObject) -> bool:
        """Return whether the pod has started on a node that is up, even if the node has lost its network."""
        node = self._node_of(pod)
        return node is not None and node.is_up and pod["status"].get("phase") == "Running"

    def _node_of(self, pod: JsonObject) -> Computer | None:
        """Return the pod's machine, or None if that has no slot."""
        return next(
            (each for each in self._household.machines if f"node-{each.name}" == pod["spec"].get("nodeName")), None
        )

    def _on_pod_change(self, pod: JsonObject, *, is_gone: bool) -> None:
        name = objects.name(pod)
        if is_gone or objects.is_finished_pod(pod):
            self._pods.pop(name, None)
        elif name in self._pods or objects.labels(pod).get("app") in self._computer.workloads:
            self._pods[name] = pod
