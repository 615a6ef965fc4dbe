"""Nodes that stay while their machines sleep: the condition `Suspended` says which of the two a node is.

A kubelet that wakes from memory goes on as if nothing had been and does not register again. So a slot with
`power.sleep: keepNode`, or a pool with `deleteNodeObjects: false`, keeps the node object of a machine that is off. The
condition is a report: whoever counts nodes can tell one that sleeps from one that is lost. Nothing decides by it.
Source: power drivers, section 2 (Sleep).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from homelab_api.control_plane import is_control_plane
from homelab_api.core import CoreNode
from homelab_api.meta import format_time
from homelab_autoscaler.phase import row
from homelab_autoscaler.runtime import ApiError, ConflictError, NotFoundError, StrategicMergePatch

if TYPE_CHECKING:
    from homelab_autoscaler.lifecycle.scope import SlotScope
    from homelab_autoscaler.runtime import Client

SUSPENDED: Final = "Suspended"
"""Type of the condition on the core Node."""
_AT_REST: Final = frozenset({1, 10, 12})
"""Rows of the input law in which a machine is off and nobody wants it."""


class NodeSleep:
    """Writes the condition."""

    def __init__(self, client: Client) -> None:
        self._client = client

    def tell(self, scope: SlotScope) -> None:
        """Say whether the slot's machine sleeps, if its node outlives that; one write for each change.

        A refusal holds nothing up: it is told like every other one.
        """
        node = scope.node
        if node is None or node.marked or scope.which.wrong or is_control_plane(node):
            return
        known = node.condition(SUSPENDED)
        said = known is not None and known.status == "True"
        if said == self._sleeps(scope, said=said):
            return
        word = ("False", "Awake", "its kubelet speaks") if said else ("True", "SwitchedOff", "a shutdown Job did it")
        change = dict(zip(("status", "reason", "message"), word, strict=True))
        entry = {"type": SUSPENDED, **change, "lastTransitionTime": format_time(scope.now)}
        patch = StrategicMergePatch({"metadata": {"uid": node.uid}, "status": {"conditions": [entry]}})
        try:
            self._client.patch(CoreNode, node.name, None, patch, subresource="status")
        except (ConflictError, NotFoundError):
            return  # It is another node by now: its event brings the next pass.
        except ApiError as error:
            if not error.refused:
                raise

    def _sleeps(self, scope: SlotScope, *, said: bool) -> bool:
        if said:
            return not scope.kubelet_speaks
        value = scope.law_input()
        at_rest = row(value).number in _AT_REST and value.off_confirmed
        return at_rest and scope.slot.keeps_node(scope.group) and scope.proven_off
