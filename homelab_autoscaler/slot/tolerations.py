"""Matches tolerations against taints, and recognizes the pods that a drain cannot keep off a node."""

from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api import names
from homelab_api.core import Taint

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from homelab_api.core.pod import PodToleration

CORDON: Final = Taint(key=names.TAINT_UNSCHEDULABLE, effect="NoSchedule")
DRAIN_TAINTS: Final = (Taint(key=names.TAINT_DRAINING, effect="NoSchedule"), CORDON)
"""The taints of a node while the operator drains it."""


class TaintToleration(NamedTuple):
    """A toleration. An empty key or effect matches every key or effect, and the value None matches every value."""

    key: str
    value: str | None = None
    effect: str = ""

    def tolerates(self, taint: Taint) -> bool:
        """Return whether the toleration matches the taint."""
        return (
            self.key in {"", taint.key}
            and self.effect in {"", taint.effect}
            and self.value in {None, taint.value or ""}
        )


def parse_tolerations(entries: Iterable[PodToleration]) -> tuple[TaintToleration, ...]:
    """Return the tolerations of a pod's spec."""
    return tuple(
        TaintToleration(entry.key, entry.value if entry.operator in {"", "Equal"} else None, entry.effect)
        for entry in entries
    )


def describe_drain_toleration(tolerations: Sequence[TaintToleration]) -> str:
    """Return the toleration with which a pod can be scheduled on a node during its drain, or "" if it has none."""
    matches = [next((entry for entry in tolerations if entry.tolerates(taint)), None) for taint in DRAIN_TAINTS]
    if matches[0] is None or not all(matches):
        return ""
    key = matches[0].key
    return f'toleration for the key "{key}"' if key else 'toleration "operator: Exists" without a key'
