"""The requests that come from a person: the stored ones, a power test and a manual power-on."""

from dataclasses import replace
from typing import TYPE_CHECKING

from homelab_api.v2alpha1 import ClaimPhase
from homelab_autoscaler.claim.sources import (
    ADOPTION,
    MANUAL,
    MANUAL_POWER_ON,
    POWER_TEST,
    SCRIPT,
    WAKE,
    has_idle_timeout_ended,
)
from homelab_autoscaler.claim.validation import invalid_claim_fields
from homelab_autoscaler.lifecycle.rules.holds import kept_until
from homelab_autoscaler.lifecycle.rules.requests import MachineRequest
from homelab_autoscaler.lifecycle.rules.silence import boot_window
from homelab_autoscaler.slot.power_test import PowerTest, has_passed_test, power_test_advice
from homelab_autoscaler.slot.requests import ENDED_SCRIPTS, On

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.lifecycle.rules.requests import RequestInput
    from homelab_autoscaler.slot.requests import StoredRequests


def stored_requests(inputs: RequestInput) -> Iterator[MachineRequest]:
    """Yield the requests in the slot's record. An invalid claim keeps a running machine on."""
    snapshot, record = inputs.snapshot, updated_record(inputs)
    claim = snapshot.live_claim
    if claim and any(invalid_claim_fields(claim)) and not On(claim.spec.expires_at).is_over(snapshot.now):
        end = f"until its invalid claim {claim.name} is deleted"
        yield MachineRequest(MANUAL, claim.spec.requested_by or "", claim.spec.expires_at, wakes=False, end=end)
    if record.on:
        yield MachineRequest(MANUAL, record.on.by, record.on.until)
    for key, script in record.scripts.items():
        # With the `until` of a running command, each renewal would change the status.
        running, ended = (
            MachineRequest(SCRIPT, script.by, is_polled=True),
            MachineRequest(SCRIPT, "ended", script.until, wakes=False),
        )
        yield ended if key == ENDED_SCRIPTS else running
    if record.wake:
        yield MachineRequest(WAKE, record.wake.by, is_polled=True)
    if record.untested:
        yield MachineRequest(POWER_TEST, "not run yet", wakes=snapshot.boot.was_shed)
    if record.adopted:
        yield MachineRequest(ADOPTION, wakes=snapshot.boot.was_shed)


def updated_record(inputs: RequestInput) -> StoredRequests:
    """Return the record that the slot should have now."""
    snapshot, record, claim = inputs.snapshot, inputs.snapshot.stored_requests, inputs.snapshot.owning_claim
    if snapshot.is_reclaimed and not snapshot.is_returning:
        record = replace(record, on=None, wake=None, adopted=False)
    if record.wake and snapshot.now >= record.wake.at + boot_window(snapshot, inputs.settings):
        record = replace(record, wake=None)
    if record.untested and has_passed_test(snapshot.slot):
        record = replace(record, untested=False, adopted=True)
    if record.adopted and claim and has_idle_timeout_ended(claim):
        record = replace(record, adopted=False)
    if (record.adopted or record.untested) and not snapshot.is_running:
        # Otherwise they would keep the machine on after its next boot, whatever that boot is for.
        if record.off or snapshot.has_kill_switch_on:
            record = replace(record, adopted=False, untested=False)
        elif inputs.operator.schedules.why_closed(snapshot):
            record = replace(record, adopted=False)
    if record.off and record.off.forced_at and not snapshot.is_forced:
        record = replace(record, off=replace(record.off, forced_at=None))
    return record


def power_test_requests(inputs: RequestInput) -> Iterator[MachineRequest]:
    """Request the boot of a power test, and the boot that undoes an interrupted test."""
    snapshot, test = inputs.snapshot, PowerTest.read(inputs.snapshot.slot)
    if test is None or is_test_over(snapshot):
        return
    if not test.is_active(snapshot.now):
        yield MachineRequest(POWER_TEST, "interrupted", end="until the machine is back")
    elif test.boots:
        yield MachineRequest(POWER_TEST, until=test.until)


def retest_requests(inputs: RequestInput) -> Iterator[MachineRequest]:
    """Keep a machine on whose startup settings have changed since its power test."""
    snapshot, claim = inputs.snapshot, inputs.snapshot.live_claim
    if snapshot.awaits_retest and (snapshot.responds or (claim and claim.status.ready_at)):
        end = f"until a test passes again. {power_test_advice(snapshot.slot)}"
        yield MachineRequest(POWER_TEST, "the startup settings have changed", wakes=False, end=end)


def is_test_over(snapshot: SlotSnapshot) -> bool:
    """Return whether the slot's power test has ended, and has no boot left to make."""
    test, claim, last = PowerTest.read(snapshot.slot), snapshot.live_claim, snapshot.slot.status.last_claim
    if test is None or snapshot.is_reclaimed or snapshot.keep_off or snapshot.has_kill_switch_on:
        return True
    if test.is_active(snapshot.now):
        return False
    has_failed = last is not None and last.last_failure_at is not None and last.last_failure_at >= test.until
    return not test.was_running or has_failed or (claim is not None and claim.phase is ClaimPhase.READY)


def manual_power_on_requests(inputs: RequestInput) -> Iterator[MachineRequest]:
    """Keep a machine on for a while after an outside boot or `wake`. It counts whenever the machine responds."""
    snapshot = inputs.snapshot
    is_claimable = snapshot.live_claim or not snapshot.freeze  # A frozen pool keeps it on without changing its Node.
    if snapshot.responds and is_claimable and (until := kept_until(snapshot)):
        yield MachineRequest(MANUAL_POWER_ON, until=until, wakes=False)
