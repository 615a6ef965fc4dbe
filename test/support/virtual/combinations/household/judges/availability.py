"""The rules about a wanted machine that is down or takes no pods, and about a power-on that nothing wants."""

from collections import Counter
from typing import TYPE_CHECKING, Final

from virtual.combinations.household.judges.lost_work import REACTION_SECONDS
from virtual.combinations.household.judges.rules import Rule
from virtual.combinations.household.world import Period

if TYPE_CHECKING:
    from virtual.combinations.household.demand import Demand
    from virtual.combinations.household.judges.rules import Report

_WAKE_SECONDS: Final = 120
_ACCEPT_SECONDS: Final = 120
_IGNORED_SECONDS: Final = 1200
"""No device in the household can stop a machine later than this after its shutdown Job has started."""
_STALE_REQUEST_SECONDS: Final = 30
"""A startup Job may begin this long after the last request has ended."""
_MAX_EVICTIONS: Final = 4
"""For one workload between two actions. This allows two drains, which each evict a pod and its replacement."""


class AvailabilityJudge:
    """Checks that one machine works when it is wanted, and is powered on only then."""

    def __init__(self, demand: Demand, report: Report) -> None:
        self._demand = demand
        self._computer = demand.computer
        self._world = demand.computer.world
        self._report = report
        self._down = Period()
        self._closed = Period()
        self._closed_without_cause = Period()
        self._evictions: Counter[str] = Counter()

    def sample(self) -> None:
        self._check_wake()
        self._check_pods()

    def on_action(self) -> None:
        self._evictions.clear()

    def _is_wanted(self) -> bool:
        return self._demand.wanted.is_current and self._world.is_operator_running

    def _check_wake(self) -> None:
        self._down.update(self._world.now, is_true=self._must_wake())
        if self._down.seconds > _WAKE_SECONDS:
            self._report(Rule.NOT_WOKEN, f"has had no power-on for two minutes although {self._requester()} wants it")

    def _must_wake(self) -> bool:
        """Every startup that the household's network can deliver is harmless, so it is repeated."""
        demand = self._demand
        if self._computer.machine.is_on or not self._is_wanted() or demand.has_fault() or demand.may_back_off():
            return False
        if demand.requests() <= {each.computer.name for each in demand.dependents if each.may_not_be_chosen_yet()}:
            return False
        # The host's judge checks that the host comes up first.
        return demand.host is None or (demand.host.computer.can_start_guest and not demand.host.is_forbidden())

    def _check_pods(self) -> None:
        computer, now = self._computer, self._world.now
        could_run_pods = computer.has_heartbeat and not computer.has_power_off
        is_closed = self._is_wanted() and could_run_pods and not computer.accepts_pods
        self._closed.update(now, is_true=is_closed)
        self._closed_without_cause.update(now, is_true=is_closed and not self._demand.may_be_going_off())
        if self._closed_without_cause.seconds > _ACCEPT_SECONDS:
            self._report(Rule.NO_PODS, f"runs and {self._requester()} wants it, but has taken no pods for two minutes")
        if self._closed.seconds > _IGNORED_SECONDS:
            self._report(Rule.NO_PODS, f"has ignored its shutdown, and {self._requester()} has waited for 20 minutes")

    def on_power_off_command(self) -> None:
        demand, computer = self._demand, self._computer
        if not demand.is_wanted() or (demand.may_back_off() and not demand.has_user_request()):
            return
        if max(demand.wanted.since, computer.heartbeat.since) < computer.drivers["off"] - REACTION_SECONDS:
            self._report(Rule.UNWANTED_POWER_OFF, f"got a power-off command although {self._requester()} wants it")

    def on_power_on_command(self, job_began_at: float) -> None:
        demand = self._demand
        if not demand.may_be_wanted() and demand.possibly_wanted.last_at < job_began_at - _STALE_REQUEST_SECONDS:
            self._report(Rule.UNWANTED_POWER_ON, "was powered on although nothing that wakes a machine wanted it")

    def on_refusal(self) -> None:
        """Check that the CLI had a reason to refuse `on`, `run` or `wake`."""
        demand = self._demand
        if self._computer.reclaimed or demand.may_be_with_owner or demand.is_on_ups():
            return
        if self._world.noticeable_at(self._computer.returned_at) + REACTION_SECONDS > self._world.now:
            return
        self._report(Rule.REFUSED_REQUEST, "could not be requested, although it is not reclaimed and has mains power")

    def on_eviction(self, workload: str) -> None:
        """Count a deleted pod. Unlike a drain, a reclaim must remove every replacement too."""
        computer = self._computer
        if not computer.has_heartbeat or computer.reclaimed or self._demand.may_be_with_owner:
            return
        self._evictions[workload] += 1
        if self._evictions[workload] > _MAX_EVICTIONS:
            self._report(Rule.EVICTION_LOOP, f"has a drain that keeps evicting the replacements of {workload}")

    def _requester(self) -> str:
        return min(self._demand.requests())
