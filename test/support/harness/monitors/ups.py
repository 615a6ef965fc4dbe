"""Monitors for power cuts. `NoCommandWithoutReason` checks that no machine is started during one."""

from typing import TYPE_CHECKING

from harness.monitors.base import (
    is_required_off,
    job_slot,
    job_type,
    listed_sources,
    reclaims,
    release_reason,
    requests_machine,
)
from harness.monitors.decisions import UnsuspendMonitor
from harness.monitors.ground_truth import (
    GroundTruthMonitor,
    is_forced_off,
    is_frozen,
    is_on_battery,
    is_shed,
    ups_state,
)
from harness.monitors.user_requests import read_record, sources_of
from harness.record import ObjectChange
from homelab_api import names

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from harness.monitors.base import ReplayState
    from harness.record import RecordEntry
    from homelab_api.meta import JsonObject


class ShedsOnlyWhatItMay(GroundTruthMonitor):
    """The operator sheds a claim only while its pool is shed, and not if the machine is reclaimed or frozen."""

    guarantee = "U1"

    def check(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        if release_reason(entry) != "UpsShed":
            return
        slot = entry.before["spec"]["slotRef"]["name"]
        if not is_shed(slot, state):
            yield f"claim {entry.name} was shed although its pool is not shed"
        elif reclaims(slot, state):
            yield f"claim {entry.name} was shed although its machine is reclaimed"
        elif is_frozen(slot, entry.at, state):
            yield f"claim {entry.name} was shed although its pool is frozen"


class NoClaimOrShutdownBeforeResume(UnsuspendMonitor):
    """The operator creates no claim for a shed pool. Once power is back, only a forced shutdown powers one off."""

    guarantee = "U2"

    def check(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        yield from super().check(entry, state)
        is_new_claim = isinstance(entry, ObjectChange) and entry.kind == "claim" and entry.created
        if is_new_claim and state.author(entry) and is_shed(entry.after["spec"]["slotRef"]["name"], state):
            yield f"claim {entry.name} was created while its pool is shed"

    def check_unsuspend(self, job: JsonObject, at: datetime, state: ReplayState) -> Iterator[str]:
        slot = job_slot(job)
        is_recovering = ups_state(slot, state) == "Recovering" and not is_on_battery(slot, at, state)
        if is_recovering and job_type(job) == names.JOB_TYPE_SHUTDOWN and not is_forced_off(slot, at, state):
            yield f"Job {job['metadata']['name']} was unsuspended although power is back"


class ShedMachinesReturn(GroundTruthMonitor):
    """A machine that was shed gets a claim again that lists its adoption and its users' requests, if those remain.

    `UserRequestsKept` checks that the requests keep their ends.
    """

    guarantee = "U3"

    def __init__(self) -> None:
        super().__init__()
        self._shed: set[str] = set()
        self._adopted: set[str] = set()

    def check(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        if release_reason(entry) == "UpsShed":
            self._shed.add(slot := entry.before["spec"]["slotRef"]["name"])
            if "Adopt" in listed_sources(entry.before):
                self._adopted.add(slot)
        elif isinstance(entry, ObjectChange) and entry.kind == "claim" and entry.after:
            slot = entry.after["spec"]["slotRef"]["name"]
            if requests_machine(entry.after) and self._due(slot, entry.at, state) <= listed_sources(entry.after):
                self._shed.discard(slot)
        elif isinstance(entry, ObjectChange) and entry.kind == "slot":
            is_unclaimed = not state.author(entry) and not read_record(entry.after).adopted
            if is_unclaimed:
                self._adopted.discard(entry.name)
        self._adopted = {slot for slot in self._adopted & self._shed if not self._ends_adoption(slot, entry.at, state)}
        return iter(())

    def _due(self, slot: str, at: datetime, state: ReplayState) -> set[str]:
        """Return the sources that the machine's next claim must list."""
        return sources_of(state.user_requests[slot].waking(at)) | ({"Adopt"} if slot in self._adopted else set())

    def _ends_adoption(self, slot: str, at: datetime, state: ReplayState) -> bool:
        return self._is_overruled(slot, at, state) or self.is_outside_window(slot, at, state)

    def _is_overruled(self, slot: str, at: datetime, state: ReplayState) -> bool:
        return bool(reclaims(slot, state)) or is_required_off(slot, at, state) or self.is_power_off_ordered(slot, state)

    def end(self, state: ReplayState) -> Iterator[str]:
        at = state.history.ended_at
        for slot in sorted(self._shed):
            if (due := self._due(slot, at, state)) and not self._is_overruled(slot, at, state):
                yield f"machine {slot} was shed and got no new claim for {', '.join(sorted(due))}"
