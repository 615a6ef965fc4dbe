"""What belongs to the node of a machine in its window: the taints that the spec wants, and no cordon of ours."""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.conditions import condition
from homelab_api.fivespot.v1alpha1 import MachineCondition, MachineReason
from homelab_api.v2alpha1 import PowerState
from homelab_autoscaler.lifecycle.node_marks import freed_patch
from homelab_autoscaler.phase import power
from homelab_autoscaler.schedule.backend.capi_node import marked_patch, signed_patch
from homelab_autoscaler.schedule.backend.node_taints import plan, recorded

if TYPE_CHECKING:
    from homelab_api.core import CoreNode
    from homelab_api.fivespot.v1alpha1 import ScheduledMachine
    from homelab_api.meta import Condition
    from homelab_autoscaler.lifecycle.node_marks import NodeMarks


class NodeService:
    """Keeps nodes as they have to be while they serve."""

    def __init__(self, marks: NodeMarks) -> None:
        self._marks = marks

    def step(self, machine: ScheduledMachine, node: CoreNode, *, of_slot: bool) -> tuple[CoreNode, Condition | None]:
        """Open the node if the cordon is ours, and bring its taints in line.

        Returns:
            The node as it is now, and `NodeTainted`; None if no taint was ever asked for.

        Raises:
            ConflictError: the node changed since it was read; the next pass decides anew.
        """
        # A slot that has the same machine has its say over the cordon: it may drain the node, or hold it.
        # Its label comes only with its first claim.
        of_slot = of_slot or names.LABEL_NODE in node.metadata.labels
        node, refusal = self._marks.attempt(node, {} if of_slot else freed_patch(node))
        if machine.spec.kill_if_commands:  # The controller of agents believes the node, and no status.
            node, _ = self._marks.attempt(node, signed_patch(node, machine))
        if not machine.spec.node_taints and not recorded(node):
            return node, None
        if power(node) is not PowerState.ON:
            text = f"node {node.name} is not ready: its taints follow when it is"
            return node, _tainted(False, MachineReason.NODE_NOT_READY, text)
        wanted = plan(node, machine.spec.node_taints or ())
        node, refused = self._marks.attempt(node, marked_patch(node, machine, wanted.patch(node)))
        refusal = refused or refusal
        if refusal is not None:
            return node, _tainted(False, MachineReason.PATCH_FAILED, f"node {node.name}: {refusal.message}")
        if wanted.conflicts:
            text = f"node {node.name}: {'; '.join(wanted.conflicts)}"
            return node, _tainted(False, MachineReason.TAINT_OWNERSHIP_CONFLICT, text)
        return node, _tainted(True, MachineReason.APPLIED, f"node {node.name} has all taints of spec.nodeTaints")


def no_node(machine: ScheduledMachine) -> tuple[Condition, ...]:
    """`NodeTainted` of a machine without a node in reach; none if no taint is asked for."""
    if not machine.spec.node_taints:
        return ()
    return (condition(MachineCondition.NODE_TAINTED, None, MachineReason.NO_NODE_YET, "there is no node in reach yet"),)


def _tainted(status: bool, reason: MachineReason, text: str) -> Condition:  # noqa: FBT001 - as in `condition`
    return condition(MachineCondition.NODE_TAINTED, status, reason, text)
