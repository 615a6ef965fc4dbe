"""The slot annotation that records which workloads an idle release expected to move to other nodes.

If such a workload gets a new pod on the same machine, or on one that was requested afterwards, the expectation was
wrong. That pod then keeps its machine on, so that the release and the wake do not repeat after every idle timeout.
If a release is given up, the annotation records the workloads that did not leave instead.
"""

from __future__ import annotations

import json
from dataclasses import dataclass
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.meta import format_time
from homelab_autoscaler.slot import annotation_values

if TYPE_CHECKING:
    from collections.abc import Iterable
    from datetime import datetime

    from homelab_api.meta import KubeObject
    from homelab_api.v2alpha1 import Node

_MAX_OWNERS: Final = 110
"""The default number of pods on a node."""
_MAX_UID_LENGTH: Final = 36
_REPLACEMENT_WINDOW: Final = timedelta(minutes=10)
"""A pod that is created this soon after the release counts as a replacement. A StatefulSet waits for the old pod."""
_KEEP_ON_DURATION: Final = timedelta(hours=24)
"""How long a pod that came back or did not leave keeps the machine on."""


@dataclass(frozen=True, slots=True)
class MovedPods:
    """The time of a release, and the UIDs of the controllers of the pods that it evicted.

    With `stuck`, it is the time at which the release was given up, and the pods are those that did not leave.
    """

    at: datetime
    owner_uids: tuple[str, ...]
    stuck: bool = False

    @classmethod
    def of(cls, pods: Iterable[KubeObject], now: datetime, *, stuck: bool = False) -> MovedPods:
        """Return the record for pods that are about to be evicted, or that are stuck."""
        return cls(now.replace(microsecond=0), tuple(sorted(set(map(_owner_uid, pods))))[:_MAX_OWNERS], stuck)

    @classmethod
    def read(cls, slot: Node) -> MovedPods | None:
        """Return the slot's record, or None if it is absent or invalid."""
        try:
            body = annotation_values.parse_json(slot.metadata.annotations.get(names.ANNOTATION_MOVED_PODS, "null"))
        except ValueError:
            return None
        if not isinstance(body, dict) or not isinstance(owners := body.get("owners"), list):
            return None
        at = annotation_values.read_time(body.get("at"))
        return cls(at, tuple(uid for uid in owners if isinstance(uid, str)), body.get("stuck") is True) if at else None

    def serialize(self) -> str:
        """Return the annotation value."""
        return json.dumps({"at": format_time(self.at), "owners": self.owner_uids, "stuck": self.stuck})

    @property
    def retry_at(self) -> datetime:
        """When the operator tries again to move the pods."""
        return self.at + _KEEP_ON_DURATION

    def is_replaced_by(self, pod: KubeObject, now: datetime) -> bool:
        """Return whether the pod replaces one that the release evicted within the last day."""
        created_at = pod.metadata.creation_timestamp
        return (
            self._lists(pod, now)
            and created_at is not None
            and created_at >= self.at
            and self.is_within_window(created_at)
        )

    def is_stuck(self, pod: KubeObject, now: datetime) -> bool:
        """Return whether a release was given up because of the pod within the last day."""
        return self.stuck and self._lists(pod, now) and self.is_within_window(pod.metadata.creation_timestamp)

    def is_within_window(self, at: datetime | None) -> bool:
        """Return whether a time is before the release or soon after it, and so not part of a later boot."""
        return at is not None and at <= self.at + _REPLACEMENT_WINDOW

    def _lists(self, pod: KubeObject, now: datetime) -> bool:
        return now < self.retry_at and _owner_uid(pod) in self.owner_uids


def _owner_uid(pod: KubeObject) -> str:
    return (pod.metadata.controller_owner() or pod).uid[:_MAX_UID_LENGTH]
