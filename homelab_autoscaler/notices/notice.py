"""Which events are worth a notice, and which notices are the same."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from homelab_api.fivespot.v1alpha1 import MachineReason
from homelab_api.v2alpha1 import GroupCondition
from homelab_autoscaler.claim.alarms import ALARMS
from homelab_autoscaler.claim.whose import slot_of
from homelab_autoscaler.lifecycle.events import CERTIFICATE_EXPIRING, MACHINE_RECLAIMED, POWER_MISMATCH

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

    from homelab_api.meta import KubeObject
    from homelab_autoscaler.runtime.recorder import Observation

_HOUR: Final = 3600.0
OCCASIONS: Final[dict[str, float]] = {
    **dict.fromkeys((*ALARMS, POWER_MISMATCH), 6 * _HOUR),
    GroupCondition.POOL_SUSPECT: _HOUR,
    MACHINE_RECLAIMED: _HOUR / 6,
    CERTIFICATE_EXPIRING: 12 * _HOUR,
}
"""Reason to the seconds for which the same notice is not sent again."""
_NAMED: Final = 10


@dataclass(frozen=True, slots=True)
class Notice:
    """What a person is told. Kind, namespace and name are those of the event's object; None in a summary."""

    at: datetime
    reason: str
    title: str
    message: str
    kind: str | None = None
    namespace: str | None = None
    name: str | None = None
    slot: str | None = None

    @property
    def identity(self) -> str:
        """The same for a slot and its claim, and for all groups that hear of one certificate."""
        return self.message if self.reason == CERTIFICATE_EXPIRING else self.title


def notice_of(obj: KubeObject, seen: Observation) -> Notice | None:
    """None for an event that is no occasion."""
    slot, reason = slot_of(obj), seen.reason
    if reason == MachineReason.RECLAIM_DISABLED_SCHEDULE and slot is None:
        reason = MACHINE_RECLAIMED  # A machine of Cluster API has no slot that would say so.
    if reason not in OCCASIONS:
        return None
    title = f"{reason}: {obj.namespace}/{slot or obj.name}"
    return Notice(seen.at, reason, title, seen.message, obj.resource.kind, obj.namespace, obj.name, slot)


def summary(notices: Sequence[Notice]) -> Notice:
    """One in the place of many: how many of each reason, and the first ten by name."""
    counts = ", ".join(f"{count} {reason}" for reason, count in Counter(n.reason for n in notices).items())
    lines = [notice.title for notice in notices[:_NAMED]]
    if len(notices) > _NAMED:
        lines.append(f"and {len(notices) - _NAMED} more: see `homelab-autoscaler status`")
    return Notice(notices[-1].at, "Summary", f"Summary: {counts}", "\n".join(lines))
