"""Monitors for power cuts. `NoCommandWithoutReason` checks that no machine is started during one."""

from __future__ import annotations

from typing import TYPE_CHECKING

from harness.monitors.base import (
    annotations,
    is_kept_off,
    job_slot,
    job_type,
    parse_timestamp,
    reclaims,
    release_reason,
)
from harness.monitors.decisions import UnsuspendMonitor
from harness.monitors.ground_truth import GroundTruthMonitor, is_frozen, is_on_battery, is_shed, ups_state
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
    """The operator creates no claim for a shed pool. Once power is back, it powers off a machine only for a user."""

    guarantee = "U2"

    def check(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        yield from super().check(entry, state)
        is_new_claim = isinstance(entry, ObjectChange) and entry.kind == "claim" and entry.created
        if is_new_claim and state.author(entry) and is_shed(entry.after["spec"]["slotRef"]["name"], state):
            yield f"claim {entry.name} was created while its pool is shed"

    def check_unsuspend(self, job: JsonObject, at: datetime, state: ReplayState) -> Iterator[str]:
        slot = job_slot(job)
        is_recovering = ups_state(slot, state) == "Recovering" and not is_on_battery(slot, at, state)
        if is_recovering and job_type(job) == names.JOB_TYPE_SHUTDOWN and not self.is_power_off_ordered(slot, state):
            yield f"Job {job['metadata']['name']} was unsuspended although power is back"


class ShedClaimsReturn(GroundTruthMonitor):
    """A manual or adopted claim that was shed is created again, with the same expiry.

    The exceptions are a claim that would have ended in the meantime, and one that a user has discarded or replaced.
    """

    guarantee = "U3"

    def __init__(self) -> None:
        super().__init__()
        self._shed: dict[str, JsonObject] = {}

    def check(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        if release_reason(entry) == "UpsShed" and entry.before["spec"]["request"]["call"] in {"Manual", "Adopt"}:
            self._shed[entry.before["spec"]["slotRef"]["name"]] = entry.before
        elif isinstance(entry, ObjectChange) and entry.kind == "claim" and entry.created:
            shed = self._shed.pop(entry.after["spec"]["slotRef"]["name"], None)
            is_due = shed is not None and not self._would_have_ended(shed, entry.at, state)
            if is_due and state.author(entry) and _request(shed) != _request(entry.after):
                yield f"claim {entry.name} is {_request(entry.after)}, but the shed claim was {_request(shed)}"
        elif _is_discarded_by_user(entry, state):
            self._shed.pop(entry.name, None)
        self._shed = {
            slot: claim for slot, claim in self._shed.items() if not self._would_have_ended(claim, entry.at, state)
        }

    def _would_have_ended(self, claim: JsonObject, at: datetime, state: ReplayState) -> bool:
        slot, expires_at = claim["spec"]["slotRef"]["name"], parse_timestamp(claim["spec"].get("expiresAt"))
        obeys_window = not is_shed(slot, state) and claim["spec"]["request"]["call"] != "Manual"
        return (
            (expires_at is not None and expires_at <= at)
            or (obeys_window and self.is_outside_window(slot, at, state))
            or bool(reclaims(slot, state))
            or is_kept_off(slot, at, state)
            or self.is_power_off_ordered(slot, state)
        )

    def end(self, state: ReplayState) -> Iterator[str]:
        del state
        yield from (f"claim {claim['metadata']['name']} was shed and never restored" for claim in self._shed.values())


def _request(claim: JsonObject) -> str:
    return f"{claim['spec']['request']['call']} until {claim['spec'].get('expiresAt', 'it is released')}"


def _is_discarded_by_user(entry: RecordEntry, state: ReplayState) -> bool:
    if not isinstance(entry, ObjectChange) or entry.kind != "slot" or state.author(entry):
        return False
    return False
