"""The controller that ends a power cycle test and restores the machine's previous claim.

The `power test` command tests a running machine by releasing its claim, which powers the machine off. Before that, it
writes the test's end time and the source of that claim to the slot's `power-test` annotation. When the test ends, this
controller creates a new claim with the same source, even if the command was interrupted.

A machine that was off before the test needs no new claim. The claim that the test creates for it expires.

The same annotation creates and ends the claim from `init`. See docs/design/claims.md.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.fivespot.v1beta1 import ANNOTATION_OUTSIDE_WINDOW
from homelab_api.v2alpha1 import Node, Reason
from homelab_autoscaler.claim.create import ClaimRequest, SlotUnavailableError
from homelab_autoscaler.claim.lookup import list_claims_for_slots
from homelab_autoscaler.claim.names import is_next_name_free
from homelab_autoscaler.claim.sources import INIT_REQUESTER, MANUAL, SOURCES, awaits_power_test
from homelab_autoscaler.claim.takeover import Takeover
from homelab_autoscaler.controllers.error_reporter import ErrorReporter
from homelab_autoscaler.lifecycle.shutdown.drain_policy import is_kill_switch_on
from homelab_autoscaler.lifecycle.status.writer import patch_slot_records
from homelab_autoscaler.runtime import ControllerBuilder, Manager, Result, patch_metadata
from homelab_autoscaler.runtime.controller.predicate import objects
from homelab_autoscaler.slot.keep_off import find_keep_off
from homelab_autoscaler.slot.power_test import PowerTest, is_under_test

if TYPE_CHECKING:
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
    from homelab_autoscaler.runtime import Request


class PowerCycleTestReconciler:
    """Reconciles slots that have the `power-test` annotation."""

    def __init__(self, deps: ControllerDependencies) -> None:
        self._deps = deps

    def reconcile(self, request: Request) -> Result:
        """Restore the previous claim when the test is over, then remove the annotation.

        In this order, a crash between the two writes cannot lose the claim. No claim is restored if the annotation is
        invalid, the machine is reclaimed or kept off, its kill switch is on, or the slot is being deleted.
        """
        snapshot = self._deps.snapshots.read(request.namespace, request.name)
        if snapshot is None or not is_under_test(snapshot.slot):
            return Result()
        # The snapshot comes from the cache, so its annotation may be out of date. Read the slot from the API server.
        read_at = self._deps.clock.monotonic()  # Tells `ClaimFactory.create` how old this copy of the slot is.
        slot = self._deps.client.get(Node, request.name, request.namespace)
        test = PowerTest.read(slot)
        may_return = snapshot.is_reclaimed or (find_keep_off(slot, snapshot.now) and snapshot.is_running)
        if test is not None and test.untested and may_return:  # No claim records the wait for the test yet.
            return Result(requeue_after=self._deps.settings.retry_interval)
        if test is not None and not (snapshot.is_reclaimed or slot.deleting or find_keep_off(slot, snapshot.now)):
            if test.is_active(snapshot.now):
                return Result(requeue_after=(test.until - snapshot.now).total_seconds())
            claim = None if is_kill_switch_on(snapshot) else _claim_to_restore(test, snapshot)
            if claim is not None and not self._restore_claim(slot, claim, read_at):
                return Result(requeue_after=self._deps.settings.retry_interval)
        patch_slot_records(self._deps.client, self._deps.recorder, slot, PowerTest.changes(slot, None))
        return Result()

    def _restore_claim(self, slot: Node, request: ClaimRequest, read_at: float) -> bool:
        """Ensure that a claim requests the machine. Return False if that is not possible yet.

        The test's shutdown is taken back if it has sent nothing, and otherwise has to end first. Claims are read
        uncached, because the cache may not show the test's release yet.
        """
        claims = list(list_claims_for_slots(self._deps.client, slot.namespace, {slot.name}))
        active = [claim for claim in claims if claim.active]
        has_passed = request.requested_by != INIT_REQUESTER
        if has_passed and active and all(claim.wants_machine and awaits_power_test(claim) for claim in active):
            request = replace(request, handover_from=active[0].uid)
        elif len(active) == 1 and active[0].deleting and Takeover(slot, claims).allows(MANUAL):
            # The test has released this claim as a user does. That instruction ends with the test.
            patch_metadata(self._deps.client, active[0], {"annotations": {names.ANNOTATION_END_REASON: Reason.EXPIRED}})
            request = replace(request, handover_from=active[0].uid)
        elif active:
            return any(claim.wants_machine for claim in active)
        elif not is_next_name_free(slot, claims):
            return False  # The finished claim still has the name. `create` would block this worker to wait for it.
        try:
            self._deps.claim_factory.create(slot, request, read_at=read_at)
        except SlotUnavailableError:
            return False
        return True


def _claim_to_restore(test: PowerTest, snapshot: SlotSnapshot) -> ClaimRequest | None:
    timeout = snapshot.group.spec.max_node_provision_time if snapshot.group else None
    # The annotation stops `power test` from testing another machine of the pool until this claim is ready.
    annotations = {names.ANNOTATION_RESTORED_AFTER_TEST: "true"}
    if test.untested:
        annotations[ANNOTATION_OUTSIDE_WINDOW] = "true"
        # As a successor, the claim of a running machine does not wait for a shutdown that was never sent.
        return ClaimRequest(MANUAL, timeout, annotations=annotations, requested_by=INIT_REQUESTER, handover_from="")
    source = SOURCES[test.previous_claim_source] if test.previous_claim_source is not None else None
    if source is None or not source.restored_after_power_cycle_test:
        return None
    return ClaimRequest(source, timeout, annotations=annotations)


def setup(manager: Manager, deps: ControllerDependencies) -> None:
    """Register the power cycle test controller."""
    only_slots_under_test = objects(is_under_test)
    (
        ControllerBuilder(manager, "power-test")
        .for_(Node, predicate=only_slots_under_test, namespace=deps.options.namespace)
        .complete(ErrorReporter(deps, PowerCycleTestReconciler(deps)))
    )
