"""The rules about apps that follow a machine."""

import math
from collections import defaultdict
from typing import TYPE_CHECKING, Final

from virtual.combinations.household.apps import Role
from virtual.combinations.household.judges.lost_work import REACTION_SECONDS
from virtual.combinations.household.judges.rules import Rule
from virtual.combinations.household.world import SILENT_SECONDS, Period

if TYPE_CHECKING:
    from virtual.combinations.household.apps import App
    from virtual.combinations.household.demand import Demand
    from virtual.combinations.household.judges.rules import Report

_RESTORE_SECONDS: Final = 120
_POWER_OFF_SECONDS: Final = 1200
"""A power-off that has taken this long is no longer under way."""
_IMPORT_NOTICE_SECONDS: Final = 30
"""An import that begins this shortly before a stop may be newer than the answer of the activity check."""


class AppJudge:
    """Checks that the apps of one machine run while it is on, and that they stop only for a power-off."""

    def __init__(self, demand: Demand, report: Report) -> None:
        self._demand = demand
        self._computer = demand.computer
        self._world = demand.computer.world
        self._report = report
        self._overdue: dict[App, Period] = defaultdict(Period)
        self._without_power_off: dict[App, Period] = defaultdict(Period)
        self._action_at = -math.inf

    def sample(self) -> None:
        computer, now = self._computer, self._world.now
        for app in computer.apps.values():
            is_short = not app.is_deleted and app.replicas < app.wanted_replicas
            is_short &= self._world.is_operator_running
            could_run = self._is_in_service()
            must_run = app.role is Role.ORDINARY or (could_run and self._demand.wanted.is_current)
            self._overdue[app].update(now, is_true=is_short and must_run)
            self._without_power_off[app].update(now, is_true=is_short and could_run)
            problem = f"has {app.name} at {app.replicas} of {app.wanted_replicas} replicas"
            if self._overdue[app].seconds > _RESTORE_SECONDS:
                self._report(Rule.APP_NOT_RESTORED, f"{problem}, two minutes after it should have returned")
            if self._without_power_off[app].seconds > _POWER_OFF_SECONDS:
                self._report(Rule.APP_NOT_RESTORED, f"{problem}, after 20 minutes without a power-off")

    def _is_in_service(self) -> bool:
        """Return whether the machine is ready, and no power-off can take effect."""
        computer, demand = self._computer, self._demand
        if not computer.has_heartbeat or computer.probe_fault or computer.has_power_off:
            return False
        return not demand.may_be_going_off() and not demand.is_on_ups()

    def on_action(self) -> None:
        self._action_at = self._world.now

    def on_stop(self, app: App) -> None:
        """Check that the operator has a reason to scale the app to zero. Call it before `App.scale`."""
        computer, now = self._computer, self._world.now
        if app.role is Role.ORDINARY:
            self._report(Rule.NEEDLESS_STOP, f"had {app.name} stopped, which does not follow it")
        if not self._is_stop_optional():
            return
        if self._demand.wanted.since < now - REACTION_SECONDS:
            self._report(Rule.NEEDLESS_STOP, f"had {app.name} stopped, although it is wanted")
        if app.stopped_at > max(self._action_at, computer.heartbeat.since, now - computer.idle_timeout):
            self._report(Rule.NEEDLESS_STOP, f"had {app.name} stopped twice within its idle timeout")
        is_importing = computer.importer is app and computer.import_began_at < now - _IMPORT_NOTICE_SECONDS
        if is_importing and computer.has_check and not computer.under_test:
            self._report(Rule.INTERRUPTED_IMPORT, f"had {app.name} stopped during an import")

    def _is_stop_optional(self) -> bool:
        """Return whether the machine has been working for a while, and nothing forces it off."""
        computer, now = self._computer, self._world.now
        is_steady = self._world.noticeable_at(computer.heartbeat.since) < now - SILENT_SECONDS
        return is_steady and self._is_in_service() and now >= computer.forced_until

    def on_power_off_command(self) -> None:
        """Check that the apps were stopped first. That also applies in a power cut, which ignores other mounts."""
        computer = self._computer
        if self._action_at > computer.drivers["off"] - REACTION_SECONDS or not computer.has_heartbeat:
            return
        for app in computer.apps.values():
            if app.role is Role.FOLLOWING and app.replicas and not app.is_deleted:
                self._report(Rule.LOST_SHARE, f"got a power-off command before {app.name} was stopped")
