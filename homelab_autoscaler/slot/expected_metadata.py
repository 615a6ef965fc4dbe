"""What to expect of a Node before its machine is on. Cluster Autoscaler's templates and wake on demand share it."""

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.quantity import valid_quantities
from homelab_autoscaler.slot.configured_metadata import configured_metadata
from homelab_autoscaler.slot.remembered_node import RememberedNode

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping, Sequence

    from homelab_api.core import CoreNode, Taint
    from homelab_api.v2alpha1 import Group, Node

DEFAULT_LABELS: Final = {names.LABEL_OS: "linux", names.LABEL_ARCH: "amd64"}
DEFAULT_PODS: Final = "110"
"""The kubelet's default. Without a `pods` resource, no pod fits on a node."""
_UNKNOWN_DISK: Final = {"ephemeral-storage": "1Ei"}
"""Every node has a disk, but users rarely configure its size."""

_TRANSIENT_TAINTS: Final = frozenset(
    {
        names.TAINT_TO_BE_DELETED,
        names.TAINT_DELETION_CANDIDATE,
        names.TAINT_DRAINING,
        names.TAINT_RECLAIMED,
        names.TAINT_RETURNING,
    }
)


def remembered_nodes(slots: Sequence[Node]) -> list[RememberedNode]:
    """Return the records of the slots that have one."""
    return [record for slot in slots if (record := RememberedNode.read(slot))]


def expected_resources(slot: Node, group: Group, reported: Mapping[str, str]) -> dict[str, str]:
    """Return the allocatable resources of a machine. `reported` is what its node has or had, if that is known."""
    template = group.spec.template
    described = _UNKNOWN_DISK | (template.capacity | template.allocatable if template else {})
    return {"pods": DEFAULT_PODS, **(reported or described), **valid_quantities(slot.spec.node_capacity)}


def is_size_known(resources: Collection[str]) -> bool:
    """Return whether these resource names describe a whole machine. If not, a missing resource proves nothing."""
    return "cpu" in resources and "memory" in resources


def lacks_size_for_waking(slot: Node, group: Group | None, node: CoreNode | None) -> bool:
    """Return whether pods cannot wake the machine because it was never seen as this slot, and no spec has its size."""
    if group is None or group.spec.wake_on_demand is None or slot.spec.probe is not None:
        return False
    record = RememberedNode.read(slot)
    reported = (record.allocatable if record else {}) | (node.status.allocatable if node else {})
    return not is_size_known(expected_resources(slot, group, reported))


def permanent_taints(group: Group, slots: Sequence[Node], observed: Sequence[Taint] | None = None) -> list[Taint]:
    """Return the taints that remain on a node after it becomes usable, which pods must tolerate.

    Readiness taints and the temporary taints of drains and reclaims are excluded. So are the keys in `taintsToRemove`,
    unless the operator itself adds the taint. `observed` replaces the taints of the template and the records.
    """
    readiness_taints = {(taint.key, taint.effect) for taint in group.spec.node_readiness_taints}
    ignored_keys = {taint.key for slot in slots for taint in slot.spec.taints_to_remove}
    described = group.spec.template.taints if group.spec.template else []
    applied = [taint for slot in slots for taint in configured_metadata(slot, group).taints]
    remembered = [taint for record in remembered_nodes(slots) for taint in record.taints]
    if observed is not None:
        described, remembered = [], list(observed)
    taints: dict[tuple[str, str], Taint] = {}
    for taint in (*described, *(applied if slots else group.spec.node_taints), *remembered):
        identity = (taint.key, taint.effect)
        is_ignored = taint.key in ignored_keys and taint not in applied
        if identity not in readiness_taints and taint.key not in _TRANSIENT_TAINTS and not is_ignored:
            taints.setdefault(identity, taint)
    return list(taints.values())
