"""Detects when a Node name is used by the wrong physical machine, for example through DHCP or a cloned disk.

The kubelet reports two IDs: `systemUUID` from the mainboard and `machineID` from the OS installation. Together they are
the machine's "pair", which the slot records in `remembered-node`. A pair that no slot has recorded
means new hardware or a reinstall, and is accepted.

For example, slot A's Node reports the pair that slot B recorded. That Node is the wrong machine if B's machine is not
running under its own name, that is, if B's Node is missing, has no heartbeat or reports another slot's pair.

An ID is ignored if it is empty, a single repeated digit or a known vendor placeholder. To support pools of clones, a
Node is never the wrong machine if another Ready Node reports one of its IDs, or if two slots recorded its pair.
However, two clones that share both IDs and have never run at the same time look like one machine with two names.
"""

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Node, PowerState
from homelab_autoscaler.phase import observed_power
from homelab_autoscaler.slot.machine_identity import MACHINE_ID_FIELD, MachineIdentity
from homelab_autoscaler.slot.remembered_node import RememberedNode

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from homelab_autoscaler.runtime import Cache

INDEX_RECORDED_IDENTITY: Final = "recorded-machine"
"""Index of slots by their recorded ID pair."""
INDEX_REPORTED_ID: Final = "reported-id"
"""Index of Kubernetes Nodes by each ID that they report."""

WRONG_MACHINE_HINT: Final = (
    "Restore the machine's original node name. If the machine now belongs to this slot, remove the annotation "
    f"{RememberedNode.annotation} from the other slot"
)
"""Tells the user how to resolve a wrong machine."""


@dataclass(frozen=True, slots=True)
class IdentityCheck:
    """The result of checking which machine is behind a slot's Node. Each message is "" if it does not apply.

    Attributes:
        wrong_machine_message: Set if the Node is another slot's machine. Names that slot.
        maybe_wrong_message: Set if another slot recorded the IDs, and that slot's Node also reports them and still has
            a heartbeat. The readiness gate then waits, because that Node may be about to become Unknown.
        shared_ids_message: Set if another Ready Node reports some of the same IDs. Lists those IDs.
        machine_id_shared: Whether `machineID` is a shared ID. The reclaim agent relies on it to identify its Node.
        other_node_name: The name under which the slot's machine is running instead, if exactly one Ready Node reports
            its recorded IDs. Only set while the slot's own Node is missing or has no heartbeat.
    """

    wrong_machine_message: str = ""
    maybe_wrong_message: str = ""
    shared_ids_message: str = ""
    machine_id_shared: bool = False
    other_node_name: str = ""


def reported_identity(node: CoreNode) -> MachineIdentity:
    """Return the IDs that the Node's kubelet reports."""
    node_info = node.status.node_info
    return MachineIdentity(node_info.system_uuid, node_info.machine_id).sanitized()


def recorded_identity(slot: Node) -> MachineIdentity:
    """Return the IDs of the slot's remembered Node. They are empty if it has none."""
    record = RememberedNode.read(slot)
    return MachineIdentity(record.system_uuid, record.machine_id) if record else MachineIdentity()


def recorded_identity_index_keys(slot: Node) -> Iterable[str]:
    """Return a slot's `INDEX_RECORDED_IDENTITY` key."""
    pair = recorded_identity(slot).pair
    return (pair,) if pair else ()


def reported_id_index_keys(node: CoreNode) -> Iterable[str]:
    """Return a Node's `INDEX_REPORTED_ID` keys."""
    return reported_identity(node).id_keys


class IdentityChecker:
    """Checks which machine is behind a slot's Node, by comparing its IDs with those of all slots and Nodes.

    Args:
        slots_with_pair: Returns the slots that recorded an ID pair.
        nodes_with_id: Returns the Nodes that report an ID.
        get_node: Returns the Node with a name, or None.
    """

    def __init__(
        self,
        slots_with_pair: Callable[[str], Sequence[Node]],
        nodes_with_id: Callable[[str], Sequence[CoreNode]],
        get_node: Callable[[str], CoreNode | None],
    ) -> None:
        self._slots_with_pair = slots_with_pair
        self.nodes_with_id = nodes_with_id
        self.get_node = get_node

    @classmethod
    def from_cache(cls, cache: Cache) -> IdentityChecker:
        """Build a checker from the informer caches, which must have both identity indexes."""
        slots, nodes = cache.lister(Node), cache.lister(CoreNode)
        return cls(
            lambda pair: slots.by_index(INDEX_RECORDED_IDENTITY, pair),
            lambda id_key: nodes.by_index(INDEX_REPORTED_ID, id_key),
            nodes.get,
        )

    @classmethod
    def from_lists(cls, slots: Sequence[Node], nodes: Sequence[CoreNode]) -> IdentityChecker:
        """Build a checker from lists, for one-off use."""
        by_name = {node.name: node for node in nodes}
        return cls(
            lambda pair: [slot for slot in slots if pair in recorded_identity_index_keys(slot)],
            lambda id_key: [node for node in nodes if id_key in reported_id_index_keys(node)],
            by_name.get,
        )

    def check(self, slot: Node, node: CoreNode | None) -> IdentityCheck:
        """Check whether the Node is the slot's own machine."""
        result = self._check_node(slot, node) if node else IdentityCheck()
        is_absent = node is None or _has_no_heartbeat(node)
        return replace(result, other_node_name=self._find_under_other_name(slot)) if is_absent else result

    def _find_under_other_name(self, slot: Node) -> str:
        """Return the name of the only other Ready Node that is this slot's machine, or ""."""
        recorded = recorded_identity(slot)
        if self.slot_with_pair(recorded.pair) is None:
            return ""  # No record, or one shared by clones.
        ready = self.ready_nodes_with_id(recorded.system_uuid_key, exclude=slot.spec.kubernetes_node_name)
        return ready[0].name if len(ready) == 1 and reported_identity(ready[0]).pair == recorded.pair else ""

    def _check_node(self, slot: Node, node: CoreNode) -> IdentityCheck:
        """Accept the Node as the slot's machine, unless it reports the pair that another slot recorded.

        In that case, the other slot's own Node decides the result:

        - If it is missing, has no heartbeat or is a different slot's machine, `node` is the wrong machine, unless
          another Ready Node reports one of the same IDs.
        - If it has a heartbeat and reports the same pair, `node` is accepted, but `maybe_wrong_message` is set.
        - If it has a heartbeat and reports other IDs, `node` is accepted.
        """
        reported = reported_identity(node)
        shared_ids = [id_key for id_key in reported.id_keys if self.ready_nodes_with_id(id_key, exclude=node.name)]
        accepted = _accepted_result(node, shared_ids)
        other_slot = self._slot_that_recorded(node, exclude=slot)
        if other_slot is None:
            return accepted

        other_node = self.get_node(other_slot.spec.kubernetes_node_name)
        message = (
            f"node {node.name} reports the hardware IDs of slot {other_slot.namespace}/{other_slot.name} "
            f"({' and '.join(reported.id_keys)}), and that slot's node {other_slot.spec.kubernetes_node_name}"
        )
        absence_evidence = self._describe_absence(other_slot, other_node)
        if absence_evidence:
            # IDs that two running machines share prove nothing.
            return accepted if shared_ids else IdentityCheck(wrong_machine_message=f"{message} {absence_evidence}")
        if other_node is not None and reported_identity(other_node).pair == reported.pair:
            # Either a clone, or the same machine was renamed and its old Node has not become Unknown yet.
            return replace(accepted, maybe_wrong_message=f"{message} still has a heartbeat")
        return accepted

    def _describe_absence(self, slot: Node, node: CoreNode | None) -> str:
        """Return the evidence that the slot's machine is not running as this Node, or "" if it may be."""
        if node is None:
            return "does not exist"
        if _has_no_heartbeat(node):
            return "has no heartbeat"
        other_slot = self._slot_that_recorded(node, exclude=slot)
        return f"reports the hardware IDs of slot {other_slot.namespace}/{other_slot.name}" if other_slot else ""

    def _slot_that_recorded(self, node: CoreNode, *, exclude: Node) -> Node | None:
        """Return the slot that recorded the Node's ID pair. None if there is not exactly one, or it is `exclude`."""
        matching_slot = self.slot_with_pair(reported_identity(node).pair)
        return matching_slot if matching_slot and matching_slot.uid != exclude.uid else None

    def slot_with_pair(self, pair: str) -> Node | None:
        """Return the slot that recorded this ID pair, or None unless there is exactly one."""
        slots = self._slots_with_pair(pair) if pair else []
        return slots[0] if len(slots) == 1 else None

    def ready_nodes_with_id(self, id_key: str, *, exclude: str) -> list[CoreNode]:
        """Return the Ready Nodes that report this ID, except the one named `exclude`."""
        return [
            node
            for node in self.nodes_with_id(id_key)
            if node.name != exclude and observed_power(node) is PowerState.ON
        ]


def _accepted_result(node: CoreNode, shared_ids: Sequence[str]) -> IdentityCheck:
    """Return the result for a Node that is accepted as its slot's machine. Shared IDs are reported if it is Ready."""
    if not shared_ids or observed_power(node) is not PowerState.ON:
        return IdentityCheck()
    return IdentityCheck(
        shared_ids_message=f"node {node.name} has the same {' and '.join(shared_ids)} as another Ready node",
        machine_id_shared=any(id_key.startswith(MACHINE_ID_FIELD) for id_key in shared_ids),
    )


def _has_no_heartbeat(node: CoreNode) -> bool:
    """Return whether the Node's Ready condition is Unknown or missing."""
    ready = node.condition("Ready")
    return ready is None or ready.status == "Unknown"


def foreign_namespace(node: CoreNode | None, slot: Node) -> str:
    """Return the value of the operator's namespace label on the Node if it is not the slot's namespace, else "".

    Such a Node may belong to another installation of the operator.
    """
    namespace = node.metadata.labels.get(names.LABEL_NAMESPACE, "") if node is not None else ""
    return "" if namespace == slot.namespace else namespace
