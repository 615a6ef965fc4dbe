"""The rules about work that a power-off destroys."""

import math
from typing import TYPE_CHECKING, Final

from virtual.combinations.household.computer import Fault
from virtual.combinations.household.demand import UPS_SECONDS
from virtual.combinations.household.judges.rules import Rule
from virtual.combinations.household.world import SILENT_SECONDS, Period

if TYPE_CHECKING:
    from homelab_simulation.machines.machine import Machine
    from virtual.combinations.household.computer import Computer, Pod
    from virtual.combinations.household.demand import Demand
    from virtual.combinations.household.judges.rules import Report

REACTION_SECONDS: Final = 10
"""What happens less than this before a shutdown Job or its command counts as later."""
_STOP_NOTICE_SECONDS: Final = 30
"""Until the operator has noticed that a machine has stopped or booted."""
_DEPENDENT_HOLD_SECONDS: Final = 420
"""How long a silent dependent holds its host, unless its device reports it on."""
_SHED_SECONDS: Final = 300
_CHECK_INTERVAL: Final = 300


class LostWorkJudge:
    """Checks that no power-off destroys work on one machine."""

    def __init__(self, demand: Demand, report: Report) -> None:
        self._demand = demand
        self._computer = demand.computer
        self._world = demand.computer.world
        self._report = report
        self._mounted_since: dict[str, float] = {}
        self._may_have_guest = Period()
        self._running_on_battery = Period()
        self._shedding = Period()
        self._computer.machine.on_change(self._check_guests_at_stop)

    def sample(self) -> None:
        computer, now = self._computer, self._world.now
        self._mounted_since = {name: self._mounted_since.get(name, now) for name in self._mounts()}
        has_reported_guest = computer.foreign_guest_since is not None and computer.has_check
        cannot_be_asked = bool(computer.dependents) and not computer.is_check_working
        self._may_have_guest.update(now, is_true=has_reported_guest or cannot_be_asked)
        self._shedding.update(now, is_true=self._demand.is_shedding())
        self._running_on_battery.update(now, is_true=self._must_be_shed())
        if self._running_on_battery.seconds > _SHED_SECONDS:
            self._report(Rule.DRAINED_BATTERY, "has run for five minutes in a power cut, although nothing keeps it on")

    def on_pod_bound(self, name: str, pod: Pod) -> None:
        if self._computer.has_power_off and not pod.ignores_cordon:
            self._report(Rule.DOOMED_POD, f"got pod {name} after it had received its power-off")

    def on_power_off_command(self) -> None:
        self._check_boot()
        self._check_use()
        self._check_script()
        self._check_guests()
        self._check_dependents()
        self._check_mounts()

    # The running shutdown Job

    @property
    def _job_began_at(self) -> float:
        return self._computer.drivers["off"]

    def _is_forced_by_user(self) -> bool:
        return self._job_began_at < self._computer.forced_until + _STOP_NOTICE_SECONDS

    def _is_in_power_cut(self) -> bool:
        if "ups" not in self._computer.pool:
            return False
        return self._job_began_at < self._world.noticeable_at(self._world.mains_since) + UPS_SECONDS

    def _is_forced(self) -> bool:
        return self._is_forced_by_user() or self._is_in_power_cut()

    def _may_destroy_work(self) -> bool:
        """Return whether the shutdown is forced. A power cut spares a silent machine on which a person may work."""
        computer = self._computer
        if self._is_forced_by_user():
            return True
        if not self._is_in_power_cut():
            return False
        if computer.responds_only_to_check:
            return True
        is_silent = computer.heartbeat.last_at < self._job_began_at - SILENT_SECONDS
        is_spared = computer.is_standalone or computer.has_owner or computer.dependents or computer.answered_in_use
        return not (is_silent and is_spared)

    # Rules

    def _check_boot(self) -> None:
        computer = self._computer
        if not computer.is_booting or self._may_destroy_work():
            return
        if computer.changed_at < self._job_began_at - _STOP_NOTICE_SECONDS:
            self._report(Rule.INTERRUPTED_BOOT, "got a power-off command during a boot, an update or a disk check")

    def _check_use(self) -> None:
        computer = self._computer
        is_in_use = computer.is_up and computer.is_in_use(ignore_logins=computer.confirmed_logins)
        if not is_in_use or self._may_destroy_work():
            return
        if computer.has_check:
            is_protected = computer.use.since < self._world.now - REACTION_SECONDS
        else:
            is_protected = computer.waits_for_off and not self._is_ordered()
        if is_protected:
            self._report(Rule.INTERRUPTED_USE, "got a power-off command while it was in use")

    def _is_ordered(self) -> bool:
        """Return whether the person has asked for the shutdown."""
        computer = self._computer
        is_set_to_off = self._job_began_at < computer.off_until + REACTION_SECONDS
        return is_set_to_off or computer.ordered_off or computer.under_test

    def _check_script(self) -> None:
        if self._demand.running_script.since < self._job_began_at - REACTION_SECONDS:
            self._report(Rule.INTERRUPTED_SCRIPT, "got a power-off command while a script was running")

    def _check_guests(self) -> None:
        computer = self._computer
        start_times = [guest.powered_since for guest in computer.guests if guest.machine.is_on]
        # A machine without dependents waits for a guest only if its check can report that guest.
        has_answer = computer.has_check and not (computer.check_failed and self._is_forced())
        if computer.foreign_guest_since is not None and (computer.dependents or has_answer):
            start_times.append(computer.foreign_guest_since)
        if min(start_times, default=math.inf) < self._world.now - REACTION_SECONDS:
            self._report(Rule.LOST_HOST, "got a power-off command while a guest was running")

    def _check_guests_at_stop(self, _: Machine) -> None:
        """A power-off can take effect minutes after its command."""
        computer = self._computer
        if computer.has_power_off and not computer.is_up and any(guest.started_by_driver for guest in computer.guests):
            self._report(Rule.LOST_HOST, "powered off under a guest that a driver had started")

    def _check_dependents(self) -> None:
        for dependent in self._computer.dependents:
            if self._holds_host(dependent):
                self._report(Rule.LOST_HOST, f"got a power-off command while {dependent.name} was on")

    def _holds_host(self, dependent: Computer) -> bool:
        limit = self._job_began_at - REACTION_SECONDS
        if dependent.heartbeat.since < limit:
            return True
        if self._is_forced() or dependent.has_power_off or dependent.powered_since >= limit:
            return False
        is_recent = self._job_began_at < dependent.heartbeat.last_at + _DEPENDENT_HOLD_SECONDS
        return dependent.is_reported_on or (dependent.was_noticeably_on and is_recent and not dependent.is_stopping)

    def _check_mounts(self) -> None:
        if self._is_forced_by_user():
            return
        for name, pod in self._mounts().items():
            # A power cut waits only for the nodes that it powers off.
            is_shed = pod.node is not None and not (pod.node.reclaimed or pod.node.untested or pod.node.has_fault)
            if self._is_in_power_cut() and not is_shed:
                continue
            mounted_since = self._world.noticeable_at(self._mounted_since.get(name, math.inf))
            if mounted_since < self._world.now - REACTION_SECONDS:
                self._report(Rule.LOST_SHARE, f"got a power-off command while pod {name} had mounted its share")

    def _mounts(self) -> dict[str, Pod]:
        """Return the pods that have mounted the machine's share, even if their node has lost its network."""
        if not self._computer.is_standalone:
            return {}
        return {
            name: pod
            for name, pod in self._computer.pods.items()
            if pod.mounts_share and (self._demand.is_needed_by(pod) or (pod.is_running and pod.node and pod.node.is_up))
        }

    def _must_be_shed(self) -> bool:
        """Return whether a forced shutdown is due and would work. The time to obey a command does not count."""
        computer = self._computer
        if not self._demand.is_shedding() or not self._world.is_operator_running:
            return False
        if not computer.has_heartbeat or computer.has_power_off or computer.is_watched:
            return False
        if computer.reclaimed or self._demand.may_be_with_owner:
            return False
        return self._can_shut_down() and not (self._is_needed_by_others() or self._keeps_restarting())

    def _keeps_restarting(self) -> bool:
        """Return whether it has recently booted after two shutdowns in half an hour, the last one in this power cut.

        The time that it may stay on begins at ten minutes, and doubles with each restart.
        """
        computer, now = self._computer, self._world.now
        if len(computer.shutdown_times) < 2:
            return False
        first, last = computer.shutdown_times[-2:]
        is_in_power_cut = now - last <= self._shedding.seconds + REACTION_SECONDS
        is_recent = now - computer.booted_at < max(600, 2 * (last - first))
        return last - first < 1800 and is_in_power_cut and is_recent

    def _can_shut_down(self) -> bool:
        computer = self._computer
        if computer.has_power_device and (not computer.is_device_working or self._world.now < computer.inhibited_until):
            return False
        return computer.fault in {None, Fault.CHECK, Fault.LATE}

    def _is_needed_by_others(self) -> bool:
        computer = self._computer
        if self._world.now <= self._may_have_guest.last_at + _CHECK_INTERVAL:
            return True
        clients = [pod.node for pod in computer.pods.values() if pod.node and pod.node is not computer]
        return any(each.machine.is_on for each in (*computer.dependents, *clients))
