"""A ready machine counts as upcoming while it waits for its devices or labels. See docs/design/wake-on-demand.md."""

from datetime import timedelta
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api.meta import format_time
from homelab_api.v2alpha1 import ClaimCondition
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
    from homelab_autoscaler.demand.pod_fit.needs import Needs
    from homelab_autoscaler.settings import Settings

_UNKNOWN_DRIVER_WAIT: Final = timedelta(minutes=2)
"""How long pods wait for a DRA driver that the machine is not known to have, before they try the next machine."""


class FeatureWait(NamedTuple):
    """What a ready machine waits for.

    Attributes:
        message: A clause for users.
        until: The latest end of the wait. The machine stays on until then, or a slow driver would never be seen.
        expected_until: Until when pending pods wake no other machine, and the idle timeout does not run.
    """

    message: str
    until: datetime
    expected_until: datetime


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
    driver_needs = _needs_of_missing_drivers(view, record)
    is_expected = (
        is_newly_missing
        or not view.needed_features.isdisjoint(record.missing)
        or any(not needs_other_driver(needs, record.device_drivers or (), record.allocatable) for needs in driver_needs)
    )
    if not is_expected and not driver_needs:
        return None
    keys = [key for key in record.missing if key != UNSEEN_DRIVER]
    missing = describe_keys(keys, len(keys)) or "a DRA driver"
    message = f"node {record.name} is ready, but waits for {missing} until {format_time(until)}"
    return FeatureWait(message, until, until if is_expected else record.waiting_since + _UNKNOWN_DRIVER_WAIT)


def _needs_of_missing_drivers(view: ClusterView, record: RememberedNode) -> list[Needs]:
    """If the machine may still get a DRA driver, return the pending pods' needs that its running ones do not meet."""
    if not any(key.startswith(DRIVER) for key in record.missing):
        return []
    running = [name for name in record.device_drivers or () if DRIVER + name not in record.missing]
    return [needs for needs in view.pending_needs if needs_other_driver(needs, running, record.allocatable)]


def settled_at(view: ClusterView, claim: NodeClaim, settings: Settings, now: datetime) -> datetime | None:
    """Return when the scheduler has had enough time to use the claim's machine, or None if it is not ready yet."""
    slot = view.slot_of(claim)
    if slot is None or claim.status.ready_at is None:
        return None
    record, wait = RememberedNode.read(slot), find_feature_wait(view, slot, now)
    arrived_at = record.arrived_at if record and record.arrived_at and record.arrived_at <= now else None
    observed_off = claim.condition(ClaimCondition.MACHINE_OBSERVED_OFF)  # The machine may have been woken again.
    start = max(
        filter(None, (claim.status.ready_at, arrived_at, observed_off.last_transition_time if observed_off else None))
    )
    return max(start + timedelta(seconds=settings.wake_settle_time), wait.expected_until if wait else start)
