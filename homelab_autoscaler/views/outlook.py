"""Says what will follow an action, in the same words for the CLI, the web UI and Home Assistant.

It applies the action to a copy of the machine's objects, and evaluates the operator's own guards on that copy. See
docs/design/power-off.md.
"""

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Final, NamedTuple, Self

from homelab_api.fivespot.v1beta1 import Mode as ScheduleMode
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import DisplayStatus
from homelab_autoscaler.claim.ranking import exhaustion_ends_at
from homelab_autoscaler.claim.sources import (
    ADOPTION,
    FROM_USERS,
    MANUAL,
    MANUAL_POWER_ON,
    POWER_TEST,
    SCHEDULE,
    SCRIPT,
    SOURCES,
    WAKE,
)
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.guards.base import OperatorState
from homelab_autoscaler.lifecycle.observation.slot_objects import effective_schedule
from homelab_autoscaler.lifecycle.rules.activity import current_check
from homelab_autoscaler.lifecycle.rules.requests import MachineRequest, RequestInput, find_veto
from homelab_autoscaler.lifecycle.status.display_status import describe_request
from homelab_autoscaler.lifecycle.status.silence import POWER_BUTTON_HINT
from homelab_autoscaler.settings import Settings
from homelab_autoscaler.slot.boot.record import State
from homelab_autoscaler.slot.requests import ENDED_SCRIPTS, Off, On
from homelab_autoscaler.views.blockers import Blocker, shutdown_blockers, startup_blockers
from homelab_autoscaler.views.linked_snapshot import linked_snapshot, read_machine
from homelab_autoscaler.views.operator import OperatorStatus, read_operator_status
from homelab_autoscaler.views.snapshot import is_unreconciled

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

    from homelab_api.v2alpha1 import Node, RequestStatus
    from homelab_autoscaler.claim.sources import Source
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.runtime import Client, Clock
    from homelab_autoscaler.views.machine import MachineObjects

_SETTINGS: Final = Settings.model_construct()
"""Only the length of some waits depends on the operator's own settings."""


class Forecast(NamedTuple):
    """What follows an action.

    Attributes:
        text: Sentences without a final period. They begin with the machine's name, or in lower case.
        is_blocked: The action does not have its usual effect, and the text says why. A short wait does not count.
        removes_pods: The machine's pods are removed, at the latest when a wait or a freeze has ended.
    """

    text: str
    is_blocked: bool = False
    removes_pods: bool = False


@dataclass(frozen=True)
class Outlook:
    """A machine before an action, and whether an operator would act on it."""

    snapshot: SlotSnapshot
    operator: OperatorStatus = OperatorStatus.RUNNING

    @classmethod
    def of(cls, machine: MachineObjects, operator: OperatorStatus) -> Self:
        """Return the outlook for objects that were already read."""
        return cls(linked_snapshot(machine, _SETTINGS), operator)

    @classmethod
    def read(cls, client: Client, clock: Clock, slot: Node) -> Self:
        """Read the outlook. Call this before the action's write, so that a failed read does not hide that write.

        Raises:
            ApiError: A request failed.
        """
        return cls.of(read_machine(client, clock, slot), read_operator_status(client, clock))

    @property
    def why_unattended(self) -> str:
        """Why no operator is known to act on the machine, and the fix, or ""."""
        if self.operator is OperatorStatus.RUNNING and is_unreconciled(self.snapshot.slot):
            return (
                f"nothing happens to {self._name} now, because the operator has not reconciled it. Run "
                "`homelab-autoscaler doctor` to check that the operator watches its namespace"
            )
        return self.operator.obstacle(self._name)

    def after_on(self, until: datetime | None = None) -> Forecast:
        """Return what follows the mode *on*, which ends at `until`."""
        snapshot = self._with_mode(on=On(until))
        forecast, freeze = self._power_on(snapshot, MANUAL), snapshot.freeze
        if until is None or freeze is None or freeze.until is None or self.why_unattended:
            return forecast
        if freeze.until < until:
            return forecast._replace(text=f"{forecast.text}. The freeze counts toward its time on")
        return forecast._replace(text=f"{forecast.text}. Its mode returns to auto before the freeze ends")

    def after_wake(self) -> Forecast:
        """Return what follows `wake` or `run`, which keep the mode."""
        return self._power_on(self.snapshot, WAKE)

    def after_off(self, *, force: bool = False) -> Forecast:
        """Return what follows the mode *off*."""
        now = self.snapshot.now
        return self._power_off(self._with_mode(off=Off(set_at=now, forced_at=now if force else None)))

    def after_auto(self, *, ends_initial_requests: bool = True) -> Forecast:
        """Return what follows the mode *auto*. With the argument, it ends an adoption and the wait for a test."""
        snapshot, record = self._with_mode(), self.snapshot.stored_requests
        # The slot's status may not show the stored requests yet.
        stored = [MachineRequest(SCRIPT, script.by) for key, script in record.scripts.items() if key != ENDED_SCRIPTS]
        stored += [MachineRequest(WAKE, record.wake.by)] if record.wake else []
        if not ends_initial_requests:
            stored += [MachineRequest(ADOPTION, wakes=False)] if record.adopted else []
            stored += [MachineRequest(POWER_TEST, "not run yet", wakes=False)] if record.untested else []
        derived = [
            request
            for request in snapshot.slot.status.requests
            # The status says that *off* overrules all requests.
            if SOURCES.get(request.source) not in {*FROM_USERS, ADOPTION} and (record.off or not request.overruled_by)
        ]
        return self._with_requests(snapshot, [*(request.to_status() for request in stored), *derived])

    def after_window_opens(self) -> Forecast:
        """Return what follows if the window of the machine's schedule opens now."""
        snapshot, schedule = self.snapshot, effective_schedule(self.snapshot.schedules)
        forecast = self._power_on(snapshot, SCHEDULE)
        if forecast.is_blocked or self._is_up:
            return forecast
        if until := exhaustion_ends_at(snapshot.slot, snapshot.now, _SETTINGS):
            problem = f"{self._name} is not powered on before {format_time(until)}, because its last boots have failed"
            return Forecast(f"{problem}. To try now, run `homelab-autoscaler on {self._name}`", is_blocked=True)
        if schedule is not None and schedule.spec.mode is ScheduleMode.ON_DEMAND:
            return Forecast(f"{self._name} stays off until it is requested, because its schedule only allows that")
        return forecast

    def after_window_closes(self) -> Forecast:
        """Return what follows if the window of the machine's schedule closes now."""
        snapshot = self.snapshot
        lasting = {*SOURCES.values()} if snapshot.is_on_demand_outside_windows else {*FROM_USERS, MANUAL_POWER_ON}
        requests = (request for request in snapshot.slot.status.requests if not request.overruled_by)
        return self._with_requests(snapshot, [it for it in requests if SOURCES.get(it.source) in lasting - {SCHEDULE}])

    def after_reclaim(self) -> Forecast:
        """Return what follows a reclaim. A freeze does not delay it."""
        forecast, on = self._eject(), self.snapshot.stored_requests.on
        return forecast._replace(text=f"{forecast.text}. A reclaim also ends its mode on") if on else forecast

    def after_return(self) -> Forecast:
        """Return what follows the end of a reclaim."""
        if problem := self.why_unattended:
            return Forecast(problem, is_blocked=True)
        blockers = startup_blockers(replace(self.snapshot, reclaim=None), _SETTINGS, MANUAL)
        if freeze := next((entry for entry in blockers if entry.is_freeze), None):
            return Forecast(f"{self._name} is no longer reserved for its owner, but {freeze.message}", is_blocked=True)
        return Forecast(f"the operator manages the power of {self._name} again")

    def find_obstacle(self, *, if_set_to_off: bool = False) -> Blocker | None:
        """Return what keeps the machine on after its last request has ended, apart from a freeze, or None."""
        snapshot = self._with_mode(off=Off(set_at=self.snapshot.now)) if if_set_to_off else self.snapshot
        blockers = shutdown_blockers(self.snapshot, snapshot, _SETTINGS)
        return next((entry for entry in blockers if entry.is_obstacle and not entry.is_freeze), None)

    def describe_later_power_off(self) -> str:
        """Return the words after "it is" for the time when its last request ends, such as "drained and powered off"."""
        if obstacle := self.find_obstacle():
            return f"{'drained and ' if obstacle.drains else ''}left on, because {obstacle.message}"
        return _describe_power_off(self.snapshot)

    @property
    def _name(self) -> str:
        return self.snapshot.slot.name

    @property
    def _is_up(self) -> bool:
        return self.snapshot.slot.status.display_status in {DisplayStatus.ON, DisplayStatus.STARTING}

    def _with_mode(self, on: On | None = None, off: Off | None = None) -> SlotSnapshot:
        slot = self.snapshot.slot
        record = replace(self.snapshot.stored_requests, on=on, off=off, paused=False)
        metadata = slot.metadata.model_copy(update={"annotations": slot.metadata.annotations | record.to_annotation()})
        return replace(self.snapshot, slot=slot.model_copy(update={"metadata": metadata}))

    def _eject(self) -> Forecast:
        snapshot, untouched = self.snapshot, "the operator does not power it on or off until it is returned"
        if problem := self.why_unattended:
            return Forecast(problem, is_blocked=True, removes_pods=snapshot.slot.spec.probe is None)
        if snapshot.slot.spec.probe:
            return Forecast(f"{self._name} stays as it is, and {untouched}")
        protection = OperatorState.protection.removal_reason(snapshot.node_name, snapshot.node, snapshot.slot)
        if reason := snapshot.namespace_conflict or protection:
            return Forecast(f"the pods of {self._name} are not deleted, because {reason}", is_blocked=True)
        # Without the node, it is unknown whether this is the kind of protection that also applies to a reclaim.
        protected = [it.message for it in snapshot.slot.status.obstacles if it.reason == events.NODE_PROTECTED]
        if protected and snapshot.node is None:
            return Forecast(f"the pods of {self._name} may stay: {protected[0]}", is_blocked=True, removes_pods=True)
        return Forecast(f"{self._name} leaves the cluster immediately, and {untouched}", removes_pods=True)

    def _with_requests(self, snapshot: SlotSnapshot, requests: Sequence[RequestStatus]) -> Forecast:
        """Return what follows if only these requests remain."""
        if self.why_unattended or not requests:
            return self._without_requests(snapshot)
        text = f"{self._name} is requested by {'; '.join(map(describe_request, requests))}"
        startup = self._power_on(snapshot, SOURCES.get(requests[0].source, MANUAL))
        return Forecast(f"{text}, but {startup.text}", is_blocked=True) if startup.is_blocked else Forecast(text)

    def _without_requests(self, snapshot: SlotSnapshot) -> Forecast:
        forecast = self._power_off(snapshot)
        if forecast.is_blocked or snapshot.keep_off:
            return forecast
        if _is_off(snapshot):
            obstacles = [entry for entry in startup_blockers(snapshot, _SETTINGS, MANUAL) if entry.is_obstacle]
            if obstacles:
                return self._describe_blockers(obstacles, "stays off, even if it is requested")
            return Forecast(f"{self._name} stays off until it is requested")
        is_autoscaled = snapshot.group is not None and snapshot.group.reports_connected_autoscaler
        if is_autoscaled and forecast.removes_pods:
            return forecast._replace(text=f"{forecast.text}. Cluster Autoscaler keeps it on if it runs pods")
        return forecast

    def _power_on(self, snapshot: SlotSnapshot, source: Source) -> Forecast:
        name = self._name
        if problem := self.why_unattended:
            return Forecast(problem, is_blocked=True)
        if snapshot.is_returning:
            snapshot = replace(snapshot, reclaim=None)
        if veto := find_veto(RequestInput(snapshot, _SETTINGS, OperatorState()), source):
            return Forecast(f"{name} is not powered on: {veto.message}", is_blocked=True)
        blockers = startup_blockers(snapshot, _SETTINGS, source)
        if self._is_up and not any(entry.is_obstacle for entry in blockers):
            return Forecast(f"{name} stays on")
        if blockers:
            return self._describe_blockers(blockers, "stays as it is" if self._is_up else "is not powered on")
        is_uncertain = snapshot.slot.status.display_status is DisplayStatus.PROBLEM
        return Forecast(f"{name} will be powered on{', unless it is running' if is_uncertain else ''}")

    def _power_off(self, snapshot: SlotSnapshot) -> Forecast:
        name, has_pods = self._name, snapshot.slot.spec.probe is None and snapshot.is_running
        if problem := self.why_unattended:
            return Forecast(problem, is_blocked=True, removes_pods=has_pods)
        if snapshot.is_reclaimed and not snapshot.is_returning:
            return Forecast(f"{name} is reclaimed, so it stays as it is until it is returned", is_blocked=True)
        is_silent = snapshot.boot.is_silent and not snapshot.is_running  # The record follows a moment after the node.
        if _is_off(snapshot) and not (is_silent and snapshot.is_forced):
            return Forecast(f"{name} stays off")
        if blockers := shutdown_blockers(self.snapshot, replace(snapshot, reclaim=None), _SETTINGS):
            forecast = self._describe_blockers(blockers, "is not powered off")
            is_kept = any(entry.is_obstacle and not (entry.is_freeze or entry.drains) for entry in blockers)
            may_be_hung = is_silent and not (forecast.is_blocked or snapshot.is_forced)
            fix = f". If it is hung, run `homelab-autoscaler off {name} --force`" if may_be_hung else ""
            return forecast._replace(text=forecast.text + fix, removes_pods=has_pods and not is_kept)
        if is_silent:
            return Forecast(f"{name} does not respond, so its shutdown is tried once. {POWER_BUTTON_HINT} afterwards")
        return Forecast(f"{name} will be {_describe_power_off(snapshot)}", removes_pods=has_pods)

    def _describe_blockers(self, blockers: Sequence[Blocker], effect: str) -> Forecast:
        """Name the obstacles, or else the waits. `effect` follows the machine's name."""
        obstacles = [entry for entry in blockers if entry.is_obstacle]
        causes = ". Also, ".join(dict.fromkeys(entry.message for entry in obstacles or blockers))
        if not obstacles:
            return Forecast(f"{self._name} {effect} yet: {causes}")
        if obstacles[0].is_freeze:
            return Forecast(f"nothing happens to {self._name} now: {causes}", is_blocked=True)
        effect = "is drained and left on" if obstacles[0].drains else effect
        return Forecast(f"{self._name} {effect}: {causes}", is_blocked=True)


def _is_off(snapshot: SlotSnapshot) -> bool:
    is_shown_off = snapshot.slot.status.display_status is DisplayStatus.OFF
    return not snapshot.is_running and (is_shown_off or snapshot.boot.state is State.OFF)


def _describe_power_off(snapshot: SlotSnapshot) -> str:
    """Return the words after "it is" for a shutdown that no guard objects to now."""
    is_node, check = snapshot.slot.spec.probe is None, current_check(snapshot)
    if check is not None:
        caveat = " when no guest runs on it" if check.is_forced else " when it is not in use"
    else:
        caveat = "" if is_node or snapshot.is_forced_off else " when no pod mounts its share"
    return f"{'drained and ' if is_node else ''}powered off{caveat}"
