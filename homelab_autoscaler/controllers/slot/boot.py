"""The step that stores a machine's boot and its power-off command. See docs/design/boots.md."""

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import PowerState
from homelab_autoscaler.controllers.slot.result import CONTINUE, StepResult, stop_and_requeue
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.observation.boot import Records, current_records
from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.runtime import get_or_none, patch_metadata
from homelab_autoscaler.slot.boot_record import Boot
from homelab_autoscaler.slot.power_off_command import PowerOffCommand

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot


def record_boot(deps: ControllerDependencies, cached: SlotSnapshot) -> StepResult:
    """Store a new boot, and discard a power-off command that can no longer take effect."""
    if cached.group is None or cached.unsupported_spec or cached.namespace_conflict:
        return CONTINUE
    records, recheck_at = _observe(deps, cached, deps.cached.nodes.get(cached.node_name))
    if not records.changes(cached.slot):
        return StepResult(recheck_at)
    # The caches may lack the operator's own startup, or have a Node that is older than the records.
    if (snapshot := deps.uncached_snapshots.read(*cached.key)) is not None:
        records, _ = _observe(deps, snapshot, get_or_none(deps.client, CoreNode, snapshot.node_name, namespace=None))
        _store(deps, snapshot, records)
    return stop_and_requeue(deps, cached)


def _store(deps: ControllerDependencies, snapshot: SlotSnapshot, records: Records) -> None:
    """Write the records, and report each one that a user or a tool had removed."""
    slot, stored = snapshot.slot, snapshot.slot.metadata.annotations
    if changes := records.changes(slot):
        patch_metadata(deps.client, slot, {"annotations": changes})
    was_shut_down = names.ANNOTATION_SHUTDOWN_SEQUENCE in stored
    was_started = was_shut_down or any(claim.status.started_at for claim in snapshot.claims)
    for record, is_expected in ((Boot, was_started), (PowerOffCommand, was_shut_down)):
        if is_expected and record.annotation not in stored:
            fix = f"homelab-autoscaler {'return' if snapshot.has_owner else 'off'} {slot.name}"
            message = (
                f"annotation {record.annotation} was missing, so it was replaced with a safe value. If the "
                f"machine now stays on without need, run `{fix}`"
            )
            deps.recorder.event(slot, "Warning", events.ANNOTATION_UNREADABLE, message)


def _observe(
    deps: ControllerDependencies, snapshot: SlotSnapshot, node: CoreNode | None
) -> tuple[Records, datetime | None]:
    """Return the records to store, and when time alone may change them. `node` has the status that it reports."""
    if not PowerOffCommand.read(snapshot.slot).may_take_effect:
        return snapshot.records, None
    snapshot = replace(snapshot, node=node)
    boot, command = snapshot.records
    if snapshot.power is PowerState.OFF and (node is None or node.status_unknown):
        # A machine that is only disconnected may still be stopping, so the claim must not become ready yet.
        is_awaited = snapshot.live_claim is not None and not snapshot.slot.may_suspend
        return Records(boot, replace(command, is_stopping=command.is_stopping and is_awaited)), None
    outlasted_at = snapshot.take_back.outlasted_at(node, snapshot.now, deps.settings)
    if outlasted_at is not None and snapshot.now >= outlasted_at:
        return Records(boot, PowerOffCommand(error=command.error, failure=command.failure)), None
    # A container restarts with its host's boot ID. By the end of the settle time, any other boot has reported a new ID.
    is_settled = command.at and snapshot.now >= command.at + timedelta(seconds=snapshot.power_off_wait)
    may_keep_boot_id = snapshot.slot.may_suspend or (command.last_heartbeat and is_settled)
    if node is None or not (command.node_before and may_keep_boot_id):
        return snapshot.records, outlasted_at
    # A short absence does not change the Node. Only its Lease shows the return, and Leases are not watched.
    poll_at = snapshot.now + timedelta(seconds=deps.heartbeats.poll_seconds)
    return current_records(snapshot, has_resumed=_has_resumed(deps, snapshot)), poll_at


def _has_resumed(deps: ControllerDependencies, snapshot: SlotSnapshot) -> bool:
    """Return whether the kubelet has renewed its Lease after a confirmed power-off, a confirmed wake or a pause.

    Any other renewal proves nothing. The machine may be slow to shut down, or may have ignored the command.
    """
    if last_heartbeat := snapshot.command.last_heartbeat:
        renewed_at = deps.heartbeats.last_renewal(snapshot.node_name)
        return renewed_at is not None and renewed_at.isoformat() != last_heartbeat
    job_name = snapshot.live_claim.status.job_name if snapshot.live_claim else ""
    results = (deps.pods.driver_exit(job) for job in snapshot.jobs if job.succeeded and job.name == job_name)
    if snapshot.command.is_stopping and any(result and result.reported_power is PowerAction.ON for result in results):
        return True
    # A kubelet that restarts on resume makes its Node Ready after the pause.
    ready_since = None if snapshot.command.is_stopping else snapshot.observation.since
    return deps.heartbeats.renewed_after_pause(snapshot.node_name, ready_since)
