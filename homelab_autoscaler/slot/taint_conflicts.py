"""Detect pool configurations with taints that conflict with the readiness gate.

A taint conflicts if the operator adds it to a node and the readiness gate waits for its removal. Every startup would
then time out, and the node would appear to be at fault. The CRD rejects conflicts within a Group, and the validating
webhook rejects conflicts between a slot and its Group. The check runs again before each operation, for objects that the
webhook did not see.
"""

from typing import TYPE_CHECKING, Final

from homelab_api import names

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.v2alpha1 import Group, Node

HIDDEN_TAINTS_FIX: Final = "Add a temporary taint to the Group's nodeReadinessTaints, or else delete the entry"
_NOT_READY_TAINTS: Final = frozenset(
    {
        names.TAINT_NOT_READY,
        names.TAINT_UNREACHABLE,
        names.TAINT_NETWORK_UNAVAILABLE,
        names.TAINT_UNINITIALIZED,
    }
)


def conflicting_taints(slot: Node, group: Group) -> Iterator[tuple[str, str]]:
    """Yield (field path, message) for each configured taint that would block the readiness gate forever.

    The slot's taints come first, and their paths begin with `spec.`. The Group's paths begin with `Group`.
    """
    readiness_taints = {(taint.key, taint.effect) for taint in group.spec.node_readiness_taints}
    configured = [
        *((f"spec.nodeTaints[{index}]", taint) for index, taint in enumerate(slot.spec.node_taints)),
        *((f'Group "{group.name}" spec.nodeTaints', taint) for taint in group.spec.node_taints),
    ]
    for path, taint in configured:
        quoted = f'"{taint.key}:{taint.effect}"'
        if (taint.key, taint.effect) in readiness_taints:
            yield (
                path,
                (
                    f'{quoted} is also in nodeReadinessTaints of Group "{group.name}", so the node would never become '
                    "ready. Remove it from one of the two lists"
                ),
            )
        elif taint.key in _NOT_READY_TAINTS:
            yield path, f"{quoted} is a taint that Kubernetes uses for nodes that are not ready. Remove it"


def describe_hidden_taints(slot: Node, group: Group | None) -> str:
    """Return a warning about the keys in `taintsToRemove` that no startup waits for, or "" if there are none."""
    awaited = {taint.key for taint in group.spec.node_readiness_taints} if group else set()
    keys = sorted({taint.key for taint in slot.spec.taints_to_remove} - awaited - _NOT_READY_TAINTS)
    if not keys:
        return ""
    return (
        f"spec.taintsToRemove of slot {slot.name} does not remove {', '.join(keys)} from the node, so extra machines "
        "can boot"
    )
