"""The workloads that an idle release expected to move to other nodes. `WakeBackoff` stores them.

If such a workload gets a new pod on the same machine, or on one that was requested afterwards, the expectation was
wrong. That pod then keeps its machine on, so that the release and the wake do not repeat after every idle timeout.
If a release is given up, the workloads that did not leave are stored instead.
"""

from dataclasses import dataclass
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.slot.record import Flag, Text, Time

if TYPE_CHECKING:
    from collections.abc import Iterable
    from datetime import datetime

    from homelab_api.meta import KubeObject

_MAX_OWNERS: Final = 110
"""The default number of pods on a node."""
_MAX_UID_LENGTH: Final = 36
_REPLACEMENT_WINDOW: Final = timedelta(minutes=10)
"""A pod that is created this soon after the release counts as a replacement. A StatefulSet waits for the old pod."""
_KEEP_ON_DURATION: Final = timedelta(hours=24)
"""How long a pod that came back or did not leave keeps the machine on."""


@dataclass(frozen=True)
class MovedPods:
    """The workloads that wake on demand last tried to move off the machine, in order to power it off."""

    recorded_at: Time
    """When the operator released the machine, or gave that up."""
    owner_uids: tuple[Text, ...]
    """The UIDs of the controllers of the pods."""
    stuck: Flag = False
    """The pods did not leave, so the operator gave up."""

    @classmethod
    def of(cls, pods: Iterable[KubeObject], now: datetime, *, stuck: bool = False) -> MovedPods:
        """Return the record for pods that are about to be evicted, or that are stuck."""
        return cls(now.replace(microsecond=0), tuple(sorted(set(map(owner_uid, pods))))[:_MAX_OWNERS], stuck)

    @property
    def retry_at(self) -> datetime:
        """When the operator tries again to move the pods."""
        return self.recorded_at + _KEEP_ON_DURATION

    def is_replaced_by(self, pod: KubeObject, now: datetime) -> bool:
        """Return whether the pod replaces one that the release evicted within the last day."""
        created_at = pod.metadata.creation_timestamp
        return (
            self._lists(pod, now)
            and created_at is not None
            and created_at >= self.recorded_at
            and self.is_within_window(created_at)
        )

    def is_stuck(self, pod: KubeObject, now: datetime) -> bool:
        """Return whether a release was given up because of the pod within the last day."""
        return self.stuck and self._lists(pod, now) and self.is_within_window(pod.metadata.creation_timestamp)

    def is_within_window(self, at: datetime | None) -> bool:
        """Return whether a time is before the release or soon after it, and so not part of a later boot."""
        return at is not None and at <= self.recorded_at + _REPLACEMENT_WINDOW

    def _lists(self, pod: KubeObject, now: datetime) -> bool:
        return now < self.retry_at and owner_uid(pod) in self.owner_uids


def owner_uid(pod: KubeObject) -> str:
    """Return the UID of the pod's controller, or its own if it has none."""
    return (pod.metadata.controller_owner() or pod).uid[:_MAX_UID_LENGTH]
