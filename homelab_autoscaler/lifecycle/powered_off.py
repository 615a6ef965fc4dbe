"""Marks a kept Node while its machine is asleep or off. `retention` decides which Nodes are kept.

- The `Suspended` condition distinguishes a Node that the operator powered off from a Node that has failed.
- Cluster Autoscaler stops scaling if too many Nodes are unready. It leaves out Nodes that have its deletion taint, and
  since 1.36 also those with the `Suspended` condition. The operator sets that taint so that older releases work too.

Both are removed when the kubelet runs again. See docs/design/provider.md.
"""

from contextlib import suppress
from typing import TYPE_CHECKING, Final

from homelab_api.control_plane import is_control_plane
from homelab_api.meta import format_time
from homelab_autoscaler.lifecycle.node.patches import powered_off_patch, powered_on_patch
from homelab_autoscaler.lifecycle.step import CONTINUE, StepResult
from homelab_autoscaler.phase import RuleName, matching_rule
from homelab_autoscaler.runtime import ConflictError, NotFoundError
from homelab_autoscaler.runtime.errors import suppress_denial

if TYPE_CHECKING:
    from homelab_api.core import CoreNode
    from homelab_autoscaler.lifecycle.dependencies import Dependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot

SUSPENDED: Final = "Suspended"
"""The condition type on the Kubernetes Node."""
_OFF_AND_IDLE_RULES: Final = frozenset({RuleName.UNCLAIMED_OFF, RuleName.RELEASED_OFF, RuleName.ENDED_OFF})
"""The decision table rules in which the machine is off and not requested."""


def is_suspended(node: CoreNode | None) -> bool:
    """Return whether a shutdown Job powered the Node's machine off, and its kubelet has not run since."""
    condition = node.condition(SUSPENDED) if node else None
    return condition is not None and condition.status == "True"


def update_kept_node(deps: Dependencies, snapshot: SlotSnapshot) -> StepResult:
    """Update the taint and the condition if the machine has powered off or is running again.

    Both stay until the kubelet runs, even if the machine is requested in the meantime. The condition requires a
    successful shutdown Job, so that a crashed machine does not look powered off.

    A denied write does not fail the reconcile. `ErrorReporter` reports it.
    """
    node = snapshot.node
    if node is None or node.deleting or snapshot.identity.wrong_machine_message:
        return CONTINUE
    inputs = snapshot.decision_input()
    is_off = inputs.off_confirmed and matching_rule(inputs).name in _OFF_AND_IDLE_RULES
    with suppress(ConflictError, NotFoundError):  # The Node has changed, which triggers another reconcile.
        if snapshot.is_running:
            deps.node_writer.try_apply(node, powered_on_patch(node))
            message = "the kubelet is sending heartbeats"
            _set_suspended(deps, node, suspended=False, reason="HeartbeatResumed", message=message)
        elif is_off and snapshot.slot.keeps_node(snapshot.group):
            if snapshot.freeze is None and not is_control_plane(node):
                deps.node_writer.try_apply(node, powered_off_patch(node))
            if snapshot.boot.is_shut_down:
                message = "a shutdown Job powered the machine off or put it to sleep"
                _set_suspended(deps, node, suspended=True, reason="PoweredOff", message=message)
    return CONTINUE


def clear_suspended(deps: Dependencies, node: CoreNode) -> None:
    """Clear the condition of a Node that leaves its pool. Nothing would clear it when the machine boots."""
    with suppress(ConflictError, NotFoundError):
        _set_suspended(deps, node, suspended=False, reason="SlotDeleted", message="the node is no longer in a pool")


def _set_suspended(deps: Dependencies, node: CoreNode, *, suspended: bool, reason: str, message: str) -> None:
    if is_suspended(node) == suspended:
        return
    entry = {
        "type": SUSPENDED,
        "status": str(suspended),
        "reason": reason,
        "message": message,
        "lastTransitionTime": format_time(deps.clock.now()),
    }
    with suppress_denial():
        deps.node_writer.set_condition(node, entry)
