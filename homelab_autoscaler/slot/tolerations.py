"""Matches tolerations against taints, and recognizes the pods that a drain cannot keep off a node."""

from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api import names
from homelab_api.core import Taint

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from homelab_api.core import CoreNode
    from homelab_api.core.pod import PodToleration

CORDON: Final = Taint(key=names.TAINT_UNSCHEDULABLE, effect="NoSchedule")
DRAIN_TAINTS: Final = (Taint(key=names.TAINT_DRAINING, effect="NoSchedule"), CORDON)
"""The taints of a node while the operator drains it."""
CONTROL_PLANE_TAINTS: Final = (
    "node-role.kubernetes.io/control-plane",  # kubeadm, Talos, Rancher
    "node-role.kubernetes.io/master",  # OpenShift, and older releases of the others
    "node-role.kubernetes.io/controlplane",  # RKE1
    "node-role.kubernetes.io/controller",  # Typhoon
    "node-role.kubernetes.io/etcd",  # Rancher, also on nodes that run the API server
    "CriticalAddonsOnly",  # k3s and RKE2: https://docs.k3s.io/datastore/ha
)
"""Keys of the taints that Jobs and the Deployments in config/ tolerate, with any value and effect.

A control plane node may be the only node that stays on. Node affinity keeps these pods off the machines of a pool.
"""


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


OWN_TOLERATIONS: Final = tuple(TaintToleration(key) for key in CONTROL_PLANE_TAINTS)
"""The tolerations of Jobs and of the operator, unless a user has changed them."""


def parse_tolerations(entries: Iterable[PodToleration]) -> tuple[TaintToleration, ...]:
    """Return the tolerations of a pod's spec."""
    return tuple(
        TaintToleration(entry.key, entry.value if entry.operator in {"", "Equal"} else None, entry.effect)
        for entry in entries
    )


def accepts_own_pods(node: CoreNode, tolerations: Sequence[TaintToleration] = OWN_TOLERATIONS) -> bool:
    """Return whether the node is outside all pools, and can start the operator or a Job with these tolerations."""
    taints = (taint for taint in node.spec.taints if taint.effect != "PreferNoSchedule")
    return (
        node.is_ready
        and not node.spec.unschedulable
        and node.metadata.labels.keys().isdisjoint(names.POOL_NODE_LABELS)
        and all(any(entry.tolerates(taint) for entry in tolerations) for taint in taints)
    )


def describe_drain_toleration(tolerations: Sequence[TaintToleration]) -> str:
    """Return the toleration with which a pod can be scheduled on a node during its drain, or "" if it has none."""
    matches = [next((entry for entry in tolerations if entry.tolerates(taint)), None) for taint in DRAIN_TAINTS]
    if matches[0] is None or not all(matches):
        return ""
    key = matches[0].key
    return f'toleration for the key "{key}"' if key else 'toleration "operator: Exists" without a key'
