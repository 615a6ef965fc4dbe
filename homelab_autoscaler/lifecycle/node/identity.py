"""Detects when a Node name is used by the wrong physical machine, for example through DHCP or a cloned disk.

The kubelet reports two IDs: `systemUUID` from the mainboard and `machineID` from the OS installation. They are recorded
on the slot when its machine becomes ready. A Node is the wrong machine if both IDs match another slot's record, and
that slot's own Node is missing, has no heartbeat or is a third slot's machine. Unknown IDs mean new hardware or a
reinstall, and are accepted.

An ID is ignored if it is empty, a single repeated digit, a known vendor placeholder, or reported by two Ready Nodes. A
pair recorded by two slots is ignored too, so pools of clones work. However, two clones that share both IDs and have
never run at the same time look like one machine with two names.
"""

from __future__ import annotations

import json
import re
import threading
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Node, PowerState
from homelab_autoscaler.lifecycle.jobs.command import uses_wake_on_lan
from homelab_autoscaler.phase import observed_power
from homelab_autoscaler.slot import annotation_values

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from homelab_autoscaler.runtime import Cache

INDEX_RECORDED_IDENTITY: Final = "recorded-machine"
"""Index of slots by their recorded ID pair."""
INDEX_REPORTED_ID: Final = "says-machine"
"""Index of Kubernetes Nodes by each ID that they report."""

WRONG_MACHINE_HINT: Final = (
    "Give the machine its own name back; or, if it belongs to this slot now, take the annotation "
    f"{names.ANNOTATION_MACHINE} off the other one"
)
"""Tells the user how to resolve a wrong machine."""

_MACHINE_ID_FIELD: Final = "machineID"
_MAX_ID_LENGTH: Final = 128
_UUID: Final = re.compile(r"[0-9a-f]{32}")
_SEPARATORS: Final = re.compile(r"[\s{}:-]")
_PLACEHOLDER_IDS: Final = frozenset(
    {
        "00020003000400050006000700080009",
        "03000200040005000006000700080009",
        "uninitialized",
        "notspecified",
        "none",
        "unknown",
    }
)
"""Placeholders reported by mainboards and OS images that were never given a unique ID."""


@dataclass(frozen=True, slots=True)
class MachineIdentity:
    """A machine's normalized IDs. An ID that cannot identify a machine is ""."""

    system_uuid: str = ""
    machine_id: str = ""

    @property
    def pair(self) -> str:
        """Both IDs as one key, or "" unless both are usable."""
        return f"{self.system_uuid}/{self.machine_id}" if self.system_uuid and self.machine_id else ""

    @property
    def values(self) -> tuple[str, ...]:
        """Each usable ID, as `<field name> <value>`."""
        ids = (("systemUUID", self.system_uuid), (_MACHINE_ID_FIELD, self.machine_id))
        return tuple(f"{kind} {value}" for kind, value in ids if value)

    def serialize(self) -> str:
        """Return the annotation value, or "" if there is nothing to record."""
        body = {"systemUUID": self.system_uuid, "machineID": self.machine_id}
        return json.dumps(body, separators=(",", ":")) if self.values else ""


@dataclass(frozen=True, slots=True)
class IdentityCheck:
    """The result of checking which machine is behind a slot's Node. Each message is "" if it does not apply.

    Attributes:
        wrong_machine: A message that names the other slot whose machine this is.
        unconfirmed: A message if the IDs match another slot whose own Node still appears to be alive.
        shared_ids: A message that lists the IDs that another Ready Node reports too.
        machine_id_shared: `machineID` is one of them. The reclaim agent relies on it to identify its Node.
        other_node_name: The only Ready Node with this slot's recorded IDs, while the slot's own Node is missing or has
            no heartbeat.
    """

    wrong_machine: str = ""
    unconfirmed: str = ""
    shared_ids: str = ""
    machine_id_shared: bool = False
    other_node_name: str = ""


def reported_identity(node: CoreNode) -> MachineIdentity:
    """Return the IDs that the Node's kubelet reports."""
    node_info = node.status.node_info
    return MachineIdentity(_normalize_id(node_info.system_uuid, is_uuid=True), _normalize_id(node_info.machine_id))


def identity_annotations(slot: Node, node: CoreNode) -> dict[str, str]:
    """Return the slot annotations for a ready machine: its IDs and, for Wake-on-LAN, its IP address."""
    annotations = {names.ANNOTATION_MACHINE: reported_identity(node).serialize()}
    if uses_wake_on_lan(slot):
        annotations[names.ANNOTATION_ADDRESS] = node.internal_ip
    return {key: value for key, value in annotations.items() if value}


def recorded_identity(slot: Node) -> MachineIdentity:
    """Return the IDs recorded when the slot's machine last became ready. Empty if missing or unparsable."""
    try:
        body = annotation_values.parse_json(slot.metadata.annotations.get(names.ANNOTATION_MACHINE, ""))
    except ValueError:
        return MachineIdentity()
    if not isinstance(body, dict):
        return MachineIdentity()
    return MachineIdentity(_normalize_id(body.get("systemUUID"), is_uuid=True), _normalize_id(body.get("machineID")))


def _normalize_id(value: object, *, is_uuid: bool = False) -> str:
    """Normalize an ID's case, separators and, for a UUID, byte order. Return "" if it is unusable.

    Before SMBIOS 2.6, firmware reported the first three UUID fields in the opposite byte order. A firmware or kernel
    update can therefore change the UUID of the same mainboard.
    """
    normalized = _SEPARATORS.sub("", value.lower())[:_MAX_ID_LENGTH] if isinstance(value, str) else ""
    if is_uuid and _UUID.fullmatch(normalized):
        first, second, third = (
            bytes.fromhex(part)[::-1].hex() for part in (normalized[:8], normalized[8:12], normalized[12:16])
        )
        normalized = min(normalized, f"{first}{second}{third}{normalized[16:]}")
    return (
        ""
        if len(set(normalized)) <= 1 or normalized in _PLACEHOLDER_IDS or not normalized.isprintable()
        else normalized
    )


def identity_of_slot(slot: Node) -> Iterable[str]:
    """Return a slot's `INDEX_RECORDED_IDENTITY` key."""
    pair = recorded_identity(slot).pair
    return (pair,) if pair else ()


def ids_of_node(node: CoreNode) -> Iterable[str]:
    """Return a Node's `INDEX_REPORTED_ID` keys."""
    return reported_identity(node).values


class MachineIdentifier:
    """Identifies the machine behind a slot's Node by comparing it with all slots and Nodes.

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
    def from_cache(cls, cache: Cache) -> MachineIdentifier:
        """Build an identifier from the informer caches, which must have both identity indexes."""
        slots, nodes = cache.lister(Node), cache.lister(CoreNode)
        return cls(
            lambda pair: slots.by_index(INDEX_RECORDED_IDENTITY, pair),
            lambda id_key: nodes.by_index(INDEX_REPORTED_ID, id_key),
            nodes.get,
        )

    @classmethod
    def from_lists(cls, slots: Sequence[Node], nodes: Sequence[CoreNode]) -> MachineIdentifier:
        """Build an identifier from lists, for one-off use."""
        by_name = {node.name: node for node in nodes}
        return cls(
            lambda pair: [slot for slot in slots if pair in identity_of_slot(slot)],
            lambda id_key: [node for node in nodes if id_key in ids_of_node(node)],
            by_name.get,
        )

    def check(self, slot: Node, node: CoreNode | None) -> IdentityCheck:
        """Check whether the Node is the slot's own machine."""
        result = IdentityCheck() if node is None else self._check_node(slot, node)
        other_node_name = self._find_under_other_name(slot) if node is None or _has_no_heartbeat(node) else ""
        return replace(result, other_node_name=other_node_name) if other_node_name else result

    def _find_under_other_name(self, slot: Node) -> str:
        expected = recorded_identity(slot)
        if self.slot_with_pair(expected.pair) is None:
            return ""
        ready = self.ready_nodes_with_id(expected.values[0], exclude=slot.spec.kubernetes_node_name)
        return ready[0].name if len(ready) == 1 and reported_identity(ready[0]).pair == expected.pair else ""

    def _check_node(self, slot: Node, node: CoreNode) -> IdentityCheck:
        reported = reported_identity(node)
        duplicates = {id_key: self.ready_nodes_with_id(id_key, exclude=node.name) for id_key in reported.values}
        duplicated_ids = [id_key for id_key, others in duplicates.items() if others]
        shared_message = ""
        if duplicated_ids and observed_power(node) is PowerState.ON:
            shared_message = f"{' and '.join(duplicated_ids)} of node {node.name} stands on another Ready node as well"
        machine_id_shared = bool(shared_message) and any(
            id_key.startswith(_MACHINE_ID_FIELD) for id_key in duplicated_ids
        )
        matching_slot = self.slot_with_pair(reported.pair)
        if matching_slot is None or matching_slot.uid == slot.uid:
            return IdentityCheck(shared_ids=shared_message, machine_id_shared=machine_id_shared)
        matching_slot_node = self.get_node(matching_slot.spec.kubernetes_node_name)
        message = (
            f"node {node.name} is the machine of slot {matching_slot.namespace}/{matching_slot.name}, by "
            f"{' and '.join(reported.values)}"
        )
        state = "is silent" if matching_slot_node is not None else "is not there"
        if matching_slot_node is not None and not _has_no_heartbeat(matching_slot_node):
            third_slot = self._other_slot_using(matching_slot_node, matching_slot)
            if not third_slot:
                same_identity = reported_identity(matching_slot_node).pair == reported.pair
                return IdentityCheck(
                    unconfirmed=f"{message}, whose own node {matching_slot_node.name} still looks alive"
                    if same_identity
                    else "",
                    shared_ids=shared_message,
                    machine_id_shared=machine_id_shared,
                )
            state = f"is answered for by the machine of slot {third_slot}"
        if duplicated_ids:
            return IdentityCheck(shared_ids=shared_message, machine_id_shared=machine_id_shared)
        return IdentityCheck(
            wrong_machine=f"{message}, whose own node {matching_slot.spec.kubernetes_node_name} {state}"
        )

    def _other_slot_using(self, node: CoreNode, slot: Node) -> str:
        """Return `namespace/name` of the other slot whose machine is using this slot's Node, or ""."""
        matching_slot = self.slot_with_pair(reported_identity(node).pair)
        return (
            f"{matching_slot.namespace}/{matching_slot.name}"
            if matching_slot is not None and matching_slot.uid != slot.uid
            else ""
        )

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


class DuplicateIdTracker:
    """Finds the other Nodes whose identity check is affected by a change to one Node.

    This happens when an ID starts or stops being shared by two Ready Nodes, or when a machine appears or disappears
    under another slot's Node name. Each change is reported once and with at most one Node per ID, so that a large pool
    of clones causes no extra work.
    """

    def __init__(self, identifier: MachineIdentifier, slots_for_node: Callable[[str], Sequence[Node]]) -> None:
        self._identifier = identifier
        self._slots_for_node = slots_for_node
        self._reported_ids: dict[str, frozenset[str]] = {}
        self._lock = threading.Lock()

    def affected_nodes(self, node: CoreNode) -> set[str]:
        """Return the names of the other Nodes to reconcile after this Node changed or was deleted."""
        cached_node = self._identifier.get_node(node.name)
        current_ids = (
            frozenset(ids_of_node(cached_node))
            if cached_node and observed_power(cached_node) is PowerState.ON
            else frozenset()
        )
        with self._lock:
            previous_ids = self._reported_ids.pop(node.name, frozenset())
            if current_ids:
                self._reported_ids[node.name] = current_ids
        affected: set[str] = set()
        for id_key in current_ids ^ previous_ids:
            others = self._identifier.ready_nodes_with_id(id_key, exclude=node.name)
            if len(others) == 1:
                affected.add(others[0].name)
        if current_ids != previous_ids:
            affected |= self._swapped_nodes(node.name, reported_identity(cached_node or node).pair)
        return affected

    def _swapped_nodes(self, name: str, pair: str) -> set[str]:
        """Return the Node of the slot that recorded `pair`, and any Node with the IDs of this Node's slot."""
        matching_slot = self._identifier.slot_with_pair(pair)
        affected = {matching_slot.spec.kubernetes_node_name} if matching_slot is not None else set()
        for slot in self._slots_for_node(name):
            expected = recorded_identity(slot)
            if self._identifier.slot_with_pair(expected.pair) is None:
                continue  # No record, or one shared by clones.
            matching_nodes = [
                node
                for node in self._identifier.nodes_with_id(expected.values[0])
                if reported_identity(node).pair == expected.pair
            ]
            if len(matching_nodes) == 1:
                affected.add(matching_nodes[0].name)
        return affected - {name}


def _has_no_heartbeat(node: CoreNode) -> bool:
    """Return whether the Node's Ready condition is Unknown or missing."""
    ready = node.condition("Ready")
    return ready is None or ready.status == "Unknown"
