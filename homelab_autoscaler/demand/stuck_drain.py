"""Detects a drain that makes no progress. `is_cancelled_if_stuck` decides whether it is then cancelled.

The released claim's `Idle` condition stores since when the drain has made no progress.
"""

from datetime import timedelta
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api.conditions import find_condition, new_condition
from homelab_api.meta import format_duration
from homelab_api.v2alpha1 import ClaimCondition, SlotCondition
from homelab_autoscaler.demand.usage import is_workload
from homelab_autoscaler.slot.ignored_pods import is_ignored

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.meta import Condition
    from homelab_api.v2alpha1 import Node, NodeClaim
    from homelab_autoscaler.demand.pod_fit.pods import PodSummary
    from homelab_autoscaler.demand.usage import Usage

_DRAIN_STUCK: Final = "DrainStuck"
_TIMEOUT: Final = timedelta(minutes=5)


class StuckDrain(NamedTuple):
    """The pods that cannot be evicted, and since when the other pods have been gone."""

    pods: list[PodSummary]
    since: datetime

    @property
    def give_up_at(self) -> datetime:
        """When the node is uncordoned, and the machine gets a new claim."""
        return self.since + _TIMEOUT

    @property
    def condition(self) -> Condition:
        """The claim's `Idle` condition, without its transition time."""
        message = f"unless pod {self.pods[0].key} leaves within {format_duration(_TIMEOUT)}, the shutdown is cancelled"
        return new_condition(ClaimCondition.IDLE, True, _DRAIN_STUCK, message)


def stuck_since(claim: NodeClaim) -> datetime | None:
    """Return the time that `StuckDrain.condition` has stored on the claim, or None."""
    stored = claim.condition(ClaimCondition.IDLE)
    return stored.last_transition_time if stored is not None and stored.reason == _DRAIN_STUCK else None


def find_stuck_drain(usage: Usage, slot: Node, claim: NodeClaim) -> StuckDrain | None:
    """Return the state of a released claim's drain if it is blocked and no pod is leaving, or else None."""
    blocked, now = find_condition(slot.status.conditions, SlotCondition.DRAIN_BLOCKED), usage.now
    if blocked is None or blocked.status != "True":
        return None
    released_at, group, remaining = claim.metadata.deletion_timestamp or now, usage.view.group_of(slot), []
    for pod in usage.view.pods_on(slot.spec.kubernetes_node_name):
        is_new, grace_ends_at = (pod.state.scheduled_at or now) > released_at, pod.metadata.deletion_timestamp
        if pod.ended or not is_workload(pod) or (is_new and is_ignored(pod, group)):
            continue
        if usage.awaits_replacement(pod) and not is_new:
            return None
        if is_new or grace_ends_at is None:  # To evict the same workload again and again is no progress.
            remaining.append(pod)
        elif now < grace_ends_at:
            return None
    since = min(stuck_since(claim) or now, now).replace(microsecond=0)
    return StuckDrain(sorted(remaining, key=lambda pod: pod.key), since) if remaining else None
