"""A ready machine counts as upcoming while it waits for its devices or labels. See docs/design/wake-on-demand.md."""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING, NamedTuple

from homelab_api.meta import format_time
from homelab_autoscaler.demand.pod_fit.devices import needs_other_driver
from homelab_autoscaler.slot.remembered_node import (
    DRIVER,
    FEATURE_WAIT,
    UNSEEN_DRIVER,
    RememberedNode,
    describe_keys,
)

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.v2alpha1 import Node, NodeClaim
    from homelab_autoscaler.demand.cluster import ClusterView
    from homelab_autoscaler.settings import Settings


class FeatureWait(NamedTuple):
    """What a ready machine waits for, as a clause, and the latest end of the wait."""

    message: str
    until: datetime


def find_feature_wait(view: ClusterView, slot: Node, now: datetime) -> FeatureWait | None:
    """Return the machine's wait, or None.

    A feature that was missing in the last boot too, or that the machine never had, may never appear. The machine waits
    for it only while a pending pod needs it.
    """
    record = RememberedNode.read(slot)
    if record is None or record.waiting_since is None or not record.missing:
        return None
    until = record.waiting_since + FEATURE_WAIT
    if not record.waiting_since <= now < until:
        return None
    is_newly_missing = any(record.missing.get(key) == 0 for key in record.features)
    if not is_newly_missing and view.needed_features.isdisjoint(record.missing) and not _is_driver_needed(view, record):
        return None
    keys = [key for key in record.missing if key != UNSEEN_DRIVER]
    missing = describe_keys(keys, len(keys)) or "a DRA driver"
    return FeatureWait(f"node {record.name} is ready, but waits for {missing} until {format_time(until)}", until)


def _is_driver_needed(view: ClusterView, record: RememberedNode) -> bool:
    """Return whether the machine may still get a DRA driver, and a pending pod needs one that is not running there."""
    if not any(key.startswith(DRIVER) for key in record.missing):
        return False
    running = [name for name in record.device_drivers or () if DRIVER + name not in record.missing]
    return any(needs_other_driver(needs, running) for needs in view.pending_needs)


def settled_at(view: ClusterView, claim: NodeClaim, settings: Settings, now: datetime) -> datetime | None:
    """Return when the scheduler has had enough time to use the claim's machine, or None if it is not ready yet."""
    slot = view.slot_of(claim)
    if slot is None or claim.status.ready_at is None:
        return None
    record, wait = RememberedNode.read(slot), find_feature_wait(view, slot, now)
    arrived_at = record.arrived_at if record and record.arrived_at and record.arrived_at <= now else None
    start = max(claim.status.ready_at, arrived_at or claim.status.ready_at)
    return max(start + timedelta(seconds=settings.wake_settle_time), wait.until if wait else start)
