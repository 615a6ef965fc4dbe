"""The state that the simulated Cluster Autoscaler keeps in memory between iterations. It is lost on restart."""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject
    from homelab_simulation.autoscaler.options import AutoscalerDurations
    from homelab_simulation.autoscaler.provider_client import InstanceInfo


@dataclass(slots=True)
class ScaleUpRequest:
    """A scale-up whose nodes have not all arrived yet.

    Attributes:
        increase: The total number of nodes requested. Creation errors reduce it, but arriving nodes do not.
        last_increase_at: The time of the latest increase. The scale-up times out relative to it.
    """

    increase: int
    last_increase_at: float


@dataclass(slots=True)
class GroupBackoff:
    """A period after a failure during which a group is not scaled up.

    Attributes:
        until: When the backoff ends.
        duration: The length of the backoff, which doubles with each failure.
        failed_at: The time of the latest failure.
        reason: The cause of the latest failure.
    """

    until: float
    duration: float
    failed_at: float
    reason: str


@dataclass(frozen=True, slots=True)
class JournalEntry:
    """An entry in the autoscaler's journal. The real autoscaler would emit an Event or a log line.

    Attributes:
        at: When the entry was added.
        reason: What happened, in the style of an Event reason, for example `ScaledUp`.
        subject: The name of the group, node or pod that the entry is about, if any.
        text: Details, such as an error message.
    """

    at: float
    reason: str
    subject: str
    text: str = ""


@dataclass(slots=True)
class NodeDeletion:
    """A node deletion in progress. The node is tainted, then drained, then deleted through the provider.

    Attributes:
        node: The node's name.
        group: The group's ID.
        tainted_at: When the deletion taint was added.
        evicting_since: When eviction started, or None if it has not started.
    """

    node: str
    group: str
    tainted_at: float
    evicting_since: float | None = None


@dataclass(slots=True)
class AutoscalerState:
    """All state of one autoscaler process. Times are monotonic clock readings.

    Attributes:
        scale_up_requests: Unfinished scale-ups, by group ID.
        backoffs: The latest backoff, by group ID.
        instances: The cached instances, by group ID.
        instances_listed_at: When the cache of all groups' instances was last refreshed.
        unregistered_since: When an instance was first seen without a node, by instance ID.
        mismatch_since: For each group with fewer nodes than its target size, a tuple of the node count minus the
            target size and the time at which that difference was first seen.
        errors_seen: The IDs of the instances whose creation error has been handled.
        templates: Templates made from healthy nodes and the times at which they expire, by group ID.
        unneeded_since: When a node became removable, by node name.
        deletions: Deletions in progress, by node name.
        deleted_at: When the provider accepted a deletion, by node name.
        last_failure_at: When a scale-up or a node deletion last failed. Scale-down pauses for a while after this time,
            and after `last_scale_up_at` and `last_scale_down_at`.
        journal: What the autoscaler has done, oldest entry first.
        old_taints_cleaned: Whether the deletion taints that an earlier process left behind have been removed.
    """

    scale_up_requests: dict[str, ScaleUpRequest] = field(default_factory=dict)
    backoffs: dict[str, GroupBackoff] = field(default_factory=dict)
    instances: dict[str, list[InstanceInfo]] = field(default_factory=dict)
    instances_listed_at: float | None = None
    unregistered_since: dict[str, float] = field(default_factory=dict)
    mismatch_since: dict[str, tuple[int, float]] = field(default_factory=dict)
    errors_seen: set[str] = field(default_factory=set)
    templates: dict[str, tuple[JsonObject, float]] = field(default_factory=dict)
    unneeded_since: dict[str, float] = field(default_factory=dict)
    deletions: dict[str, NodeDeletion] = field(default_factory=dict)
    deleted_at: dict[str, float] = field(default_factory=dict)
    last_scale_up_at: float | None = None
    last_scale_down_at: float | None = None
    last_failure_at: float | None = None
    journal: list[JournalEntry] = field(default_factory=list)
    old_taints_cleaned: bool = False

    def is_backed_off(self, group: str, now: float) -> bool:
        """Return whether the group is in backoff."""
        backoff = self.backoffs.get(group)
        return backoff is not None and now < backoff.until

    def back_off(self, group: str, reason: str, now: float, times: AutoscalerDurations) -> None:
        """Start a backoff for the group. It is twice as long as the previous one, unless that was long ago."""
        previous = self.backoffs.get(group)
        duration = times.initial_backoff
        if previous is not None and now - previous.failed_at < times.backoff_reset:
            duration = min(previous.duration * 2, times.max_backoff)
        self.backoffs[group] = GroupBackoff(now + duration, duration, now, reason)

    def record_scale_up(self, group: str, delta: int, now: float) -> None:
        """Record a scale-up that the provider accepted."""
        existing = self.scale_up_requests.get(group)
        if existing is None:
            self.scale_up_requests[group] = ScaleUpRequest(delta, now)
        else:
            existing.increase += delta
            existing.last_increase_at = now
        self.last_scale_up_at = now
