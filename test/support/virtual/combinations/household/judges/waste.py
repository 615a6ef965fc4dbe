"""The rules about an idle machine that stays on, or that cycles without end."""

import math
from typing import TYPE_CHECKING, Final

from virtual.combinations.household.judges.rules import Rule
from virtual.combinations.household.world import Period

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_simulation.machines.machine import Machine
    from virtual.combinations.household.demand import Demand
    from virtual.combinations.household.judges.rules import Report

_HOUR: Final = 3600
_UNEXPLAINED_SECONDS: Final = 1200
"""This covers every short wait, such as two activity checks or a drain, and the time to update the status."""
_SHUTDOWN_PAUSE: Final = 1800
_RETURN_GRACE_SECONDS: Final = 600
_APP_STOP_SECONDS: Final = 300
"""For the pods of an app to end, and for the two checks that follow."""
_FLAPPING_LIMIT: Final = 6
_QUICK_RETURN_SECONDS: Final = 1200
"""From a power-off command until the machine is back. This includes a slow shutdown."""
_CYCLE_SECONDS: Final = 2 * _HOUR
_MAX_CYCLES: Final = 4
"""Within `_CYCLE_SECONDS`, without an action. A machine that restarts by itself gets three."""


class WasteJudge:
    """Checks that one machine stays on only for a true reason that the user can see."""

    def __init__(self, demand: Demand, report: Report) -> None:
        self._demand = demand
        self._computer = demand.computer
        self._world = demand.computer.world
        self._report = report
        self._unexplained = Period()
        self._needed = Period()
        self._cycle_times: list[float] = []
        self._quick_returns = 0
        self._returned_at = -math.inf
        self._computer.machine.on_change(self._count_cycle)
        self._truths: dict[str, Callable[[], bool]] = {
            # Requests
            "Manual": self._is_set_to_on,
            "Script": demand.has_user_request,
            "Schedule": demand.is_window_open,
            "WakeOnDemand": self._is_in_idle_timeout,
            "Adopt": self._is_adopted,
            "PowerTest": self._awaits_power_test,
            "ManualPowerOn": self._is_kept_after_boot,
            "Wake": self._is_kept_after_boot,
            "Connection": self._has_just_booted,
            "Dependency": self._has_dependent,
            "Timetable": demand.may_await_task,
            # Delays and conditions
            "JustBooted": self._has_just_booted,
            "ReturnGrace": self._was_just_returned,
            "Reclaimed": self._is_reclaimed,
            "PoweredOnByOwner": self._is_reclaimed,
            "InUse": self._has_guest_or_open_file,
            "ActivityUnknown": self._has_failing_check,
            "LeftOn": self._lacks_check,
            "DependentRunning": self._has_dependent,
            "Mounted": self._has_pods,
            "StoppingApps": self._has_just_stopped_app,
            "AppsRestarted": self._has_just_restored_app,
            "DrainBlocked": self._has_pods,
            "PowerCut": demand.is_on_ups,
            "PowersOnByItself": self._restarts_by_itself,
            "ReturnsAfterShutdown": self._restarts_by_itself,
            "PowerFlapping": self._was_shut_down_often,
            "ShutdownRefused": self._has_failed_shutdown,
            "ShutdownAttemptLimitReached": self._has_failed_shutdown,
            "JobFailed": self._has_failed_shutdown,
            "Stopping": self._has_failed_shutdown,
        }
        """For each cause that the status can show for a long time, whether it is true."""

    def sample(self) -> None:
        computer, now = self._computer, self._world.now
        self._needed.update(now, is_true=bool(computer.requesting_pods) or self._demand.wanted.is_current)
        self._count_quick_return()
        self._unexplained.update(now, is_true=self._is_idle() and not self._is_explained())
        if self._unexplained.seconds > _UNEXPLAINED_SECONDS:
            display = computer.display
            shown = f"{display.status}: {display.text} ({', '.join(sorted(display.causes))})"
            self._report(Rule.NO_TRUE_REASON, f"has been on and idle for 20 minutes, and shows {shown}")

    def on_action(self) -> None:
        self._cycle_times.clear()

    def _count_cycle(self, _: Machine) -> None:
        if not self._computer.was_shut_down:
            return
        now = self._world.now
        self._cycle_times = [*(time for time in self._cycle_times if time > now - _CYCLE_SECONDS), now]
        if len(self._cycle_times) > _MAX_CYCLES:
            self._report(Rule.ENDLESS_CYCLE, "was powered off five times in two hours while the person did nothing")

    def _count_quick_return(self) -> None:
        """Count each time that the machine is back soon after a power-off command, without a driver's power-on."""
        computer = self._computer
        back_at = computer.heartbeat.began_at
        if self._returned_at < computer.power_off_at < back_at < computer.power_off_at + _QUICK_RETURN_SECONDS:
            self._returned_at = back_at
            if computer.power_on_at < computer.power_off_at:
                self._quick_returns += 1

    def _is_idle(self) -> bool:
        computer = self._computer
        if not self._world.is_operator_running or not (computer.is_up or computer.is_hung) or computer.has_power_off:
            return False
        return not computer.is_in_use() and not self._demand.wanted.is_current

    def _is_explained(self) -> bool:
        computer = self._computer
        display = computer.display
        if not computer.has_heartbeat and not (computer.responds_only_to_check and computer.was_noticeably_on):
            # A silent machine gets no power-off. It may be shown as off only if its device cannot tell.
            return display.status != "Off" or not computer.is_reported_on
        return any(self._truths[cause]() for cause in (display.status, *display.causes) if cause in self._truths)

    # Whether a cause is true

    def _appeared_at(self) -> float:
        """Return the latest time at which the operator may have seen a new boot."""
        computer = self._computer
        if computer.has_dead_kubelet:
            return max(computer.heartbeat.last_at, self._world.operator_since)
        return self._world.noticeable_at(computer.heartbeat.began_at)

    def _is_set_to_on(self) -> bool:
        return self._world.now < self._computer.on_until

    def _is_in_idle_timeout(self) -> bool:
        computer = self._computer
        idle_since = max(self._needed.last_at, computer.use.last_at, self._appeared_at())
        return self._world.now <= self._world.noticeable_at(idle_since) + computer.idle_timeout

    def _is_adopted(self) -> bool:
        computer = self._computer
        return computer.adopted and (not computer.wakes_on_demand or self._is_in_idle_timeout())

    def _awaits_power_test(self) -> bool:
        return self._computer.untested or self._computer.under_test

    def _is_kept_after_boot(self) -> bool:
        """Any boot will do, because a wrong decision about who caused it costs only this wait."""
        computer = self._computer
        began_at = max(self._appeared_at(), self._world.noticeable_at(computer.woken_at))
        return self._world.now < began_at + max(computer.keep_for, computer.idle_timeout)

    def _has_just_booted(self) -> bool:
        return self._computer.has_check and self._world.now < self._appeared_at() + self._computer.idle_timeout

    def _was_just_returned(self) -> bool:
        return self._world.now < self._world.noticeable_at(self._computer.returned_at) + _RETURN_GRACE_SECONDS

    def _is_reclaimed(self) -> bool:
        return self._computer.reclaimed or self._demand.may_be_with_owner

    def _has_guest_or_open_file(self) -> bool:
        """Any other use means that the machine is not idle."""
        computer = self._computer
        return computer.has_running_guest or any(app.has_open_file for app in computer.ordinary_apps)

    def _has_failing_check(self) -> bool:
        return self._computer.has_check and not self._computer.is_check_working

    def _lacks_check(self) -> bool:
        computer = self._computer
        if computer.dependents:
            return not computer.has_check
        return computer.waits_for_off and self._world.now >= computer.off_until

    def _has_dependent(self) -> bool:
        return any(each.computer.machine.is_on or each.may_be_wanted() for each in self._demand.dependents)

    def _has_pods(self) -> bool:
        return any(pod.is_bound for pod in self._computer.requesting_pods)

    def _has_just_stopped_app(self) -> bool:
        stopped = (app for app in self._computer.apps.values() if not app.replicas)
        return any(self._world.now < self._world.noticeable_at(app.stopped_at) + _APP_STOP_SECONDS for app in stopped)

    def _has_just_restored_app(self) -> bool:
        """Return whether a power-off was cancelled within the idle timeout, after it had stopped an app."""
        computer = self._computer
        restored = (app for app in computer.apps.values() if app.stopped_at > computer.booted_at)
        return any(self._world.now < app.restored_at + computer.idle_timeout for app in restored)

    def _restarts_by_itself(self) -> bool:
        if self._quick_returns < 2:
            return False
        hours = min(2 ** (self._quick_returns - 2), 24)
        return self._world.now < self._world.noticeable_at(self._returned_at) + hours * _HOUR

    def _was_shut_down_often(self) -> bool:
        since = self._world.now - _HOUR - _SHUTDOWN_PAUSE
        return sum(time > since for time in self._computer.shutdown_times) >= _FLAPPING_LIMIT

    def _has_failed_shutdown(self) -> bool:
        return self._world.now < self._world.noticeable_at(self._computer.shutdown_failed_at) + _SHUTDOWN_PAUSE
