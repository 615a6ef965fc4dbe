"""Records in a slot's `status.meters` which power meters have measured its running machine.

The record is written before the Job's result is acted on. After a crash, the operator therefore reads the same Job
again, and no later Job is created from an outdated record. See docs/concepts/removing-power.md.
"""

from typing import TYPE_CHECKING

from homelab_api.v2alpha1.node import MeterRecord
from homelab_autoscaler.lifecycle.jobs.command import meter_ids

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.power.result import PowerResult
    from homelab_autoscaler.runtime import Client


def record_meter_verdict(client: Client, slot: Node, result: PowerResult, ended_at: datetime) -> None:
    """Apply the verdict of a Job that ended at `ended_at`. Applying it again changes nothing.

    Raises:
        ConflictError: The slot changed since it was read.
    """
    record = slot.status.meters or MeterRecord()
    is_after_reset = record.reset_at is None or ended_at > record.reset_at
    if result.meter_unreliable and (record.verified or is_after_reset):
        updated = MeterRecord(verified=[], reset_at=ended_at if is_after_reset else record.reset_at)
    elif result.verified_meters and is_after_reset:
        updated = MeterRecord(verified=sorted(meter_ids(slot) & {*record.verified, *result.verified_meters}))
    else:
        return
    client.patch_status(slot, {"meters": updated.to_json()}, resource_version=slot.metadata.resource_version)
