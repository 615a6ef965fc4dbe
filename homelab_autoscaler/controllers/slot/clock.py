"""The step that corrects a slot's stored times after a wrong clock. See docs/design/clocks.md."""

from datetime import timedelta
from typing import TYPE_CHECKING

from homelab_autoscaler.lifecycle.rules import clock_repair
from homelab_autoscaler.lifecycle.status.writer import patch_slot_records
from homelab_autoscaler.lifecycle.step import CONTINUE, StepResult, stop_and_requeue
from homelab_autoscaler.runtime import patch_metadata, steady_for
from homelab_autoscaler.slot.future_times import rewound

if TYPE_CHECKING:
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot


def correct_times(deps: ControllerDependencies, snapshot: SlotSnapshot) -> StepResult:
    """Restart the waits that the clock has skipped. Once the clock is steady, move future events to the present.

    The records are written first, then the claims, then the slot's status. A retry after a crash writes later times,
    so `status.lastClaim` never gets older than a claim that it has summarized.
    """
    slot, steady = snapshot.slot, steady_for(deps.clock)
    if patch_slot_records(deps.client, slot, clock_repair.restarted_waits(snapshot, deps.settings)):
        return stop_and_requeue(deps, snapshot)
    plan = clock_repair.plan_slot_rewind(snapshot)
    annotations = clock_repair.rewound_annotations(snapshot, plan, deps.settings)
    remaining = timedelta(seconds=deps.settings.clock_settle_time) - steady
    if remaining > timedelta():  # The stored times may be right, and the clock behind.
        return StepResult(snapshot.now + remaining) if plan or annotations else CONTINUE
    if annotations:
        slot = patch_metadata(deps.client, slot, {"annotations": annotations})
    if plan:
        for claim in snapshot.claims:
            deps.claim_status.replace_times(claim, rewound(claim.status, plan))
        deps.slot_status.replace_times(slot, rewound(slot.status, plan))
    if plan or annotations:
        return stop_and_requeue(deps, snapshot)
    for job in clock_repair.obsolete_future_jobs(snapshot, steady, deps.settings):
        deps.jobs.delete(job)
    return CONTINUE
