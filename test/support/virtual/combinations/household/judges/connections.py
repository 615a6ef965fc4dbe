"""The rules about a use that does not wake a machine, and about connections that should not have woken it."""

import math
from collections import Counter
from typing import TYPE_CHECKING, Final

from virtual.combinations.household.clients import Kind
from virtual.combinations.household.judges.rules import Rule
from virtual.combinations.household.world import SILENT_SECONDS, Period

if TYPE_CHECKING:
    from virtual.combinations.household.clients import Client
    from virtual.combinations.household.demand import Demand
    from virtual.combinations.household.judges.rules import Report

_WAKE_SECONDS: Final = 120
_MAX_WAKES: Final = 2
"""For one mount or monitor, with no action and no other wake in between. The first may have been a person."""
_QUIET_AFTER_SHUTDOWN: Final = 15
_QUIET_OTHERWISE: Final = 65
"""Until the watcher answers for a machine that is known to be down. Only the person's later attempts can wake it."""


class ConnectionJudge:
    """Checks that each use wakes one machine, and that programs do not keep waking it."""

    def __init__(self, demand: Demand, report: Report) -> None:
        self._demand = demand
        self._computer = demand.computer
        self._world = demand.computer.world
        self._report = report
        self._unhindered = Period()
        self._tried_at = math.inf
        self._wakes: Counter[Client] = Counter()

    def sample(self) -> None:
        computer, now = self._computer, self._world.now
        visit = computer.visit
        self._unhindered.update(now, is_true=bool(visit) and not computer.machine.is_on and not self.obstacle())
        if not self._unhindered.is_current or self._tried_at < computer.changed_at:
            self._tried_at = math.inf
        if visit and visit.client.tried_at >= max(self._unhindered.since, self._watched_since()):
            self._tried_at = min(self._tried_at, visit.client.tried_at)
        if now > self._tried_at + _WAKE_SECONDS:
            self._report(Rule.MISSED_USE, f"has had no power-on for two minutes after {visit.client.label} connected")

    def obstacle(self) -> str:
        """Return why the current visit need not wake the machine, or ""."""
        computer, demand, world = self._computer, self._demand, self._world
        obstacles = {
            "shown as ignored": computer.visit and computer.visit.client.key in computer.display.ignored,
            "overruled": demand.is_forbidden() or demand.is_window_closed(),
            "the operator or the watcher is down": not (world.is_operator_running and world.is_watcher_running),
            "no network": not computer.plugged_in,
            "backoff after a failed boot": demand.may_back_off(),
        }
        return next((name for name, applies in obstacles.items() if applies), "")

    def _watched_since(self) -> float:
        computer, world = self._computer, self._world
        quiet = _QUIET_AFTER_SHUTDOWN if computer.was_shut_down else _QUIET_OTHERWISE
        return max(max(computer.changed_at, world.operator_since) + SILENT_SECONDS, world.watcher_since) + quiet

    def on_action(self) -> None:
        self._wakes.clear()

    def on_startup(self) -> None:
        """Check the client that is shown as the reason."""
        client = self._demand.waking_client()
        if client is None or client.kind in {Kind.PERSON, Kind.TIMER}:
            self._wakes.clear()
        elif client.kind is Kind.STRANGER:
            self._report(Rule.WOKEN_BY_STRANGER, f"was powered on for {client.label}")
        elif client.kind is Kind.APP and not self._demand.may_await_mount():
            self._report(Rule.WOKEN_BY_APP, "was powered on for the mount of an app that follows it")
        else:
            self._wakes[client] += 1
            if self._wakes[client] > _MAX_WAKES:
                self._report(Rule.WOKEN_AGAIN, f"was powered on three times for {client.label}, and not for a use")
