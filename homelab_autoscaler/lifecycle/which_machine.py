"""Which machine answers under a node's name: a name can be given to another machine, by DHCP or by a copied disk.

A kubelet tells two values of its machine: what the mainboard calls itself (`systemUUID`) and what the installed system
calls itself (`machineID`). What a slot's machine said when it became ready is recorded on the slot. A node that says
*both* of what another slot recorded, while that slot's own node is absent or silent, or is a third slot's machine, is
that slot's machine under this one's name: names can also be swapped, or go round. Values that are nobody's are a new
mainboard or a new installation: accepted, recorded at the next ready.

Guarantee: a value that is empty, all one digit, known to be a manufacturer's dummy, or carried by two nodes that are
Ready at the same time identifies nobody, and so does a pair that two slots recorded: pools of clones work as ever.
Non-guarantee: two clones that share both values and never ran at the same time look like one machine under two names.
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
from homelab_autoscaler.claim import annotated
from homelab_autoscaler.lifecycle.lan import is_woken
from homelab_autoscaler.phase import power

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from homelab_autoscaler.runtime import Cache

INDEX_RECORDED: Final = "recorded-machine"
"""Index of slots: the pair of values that they recorded."""
INDEX_SAYS: Final = "says-machine"
"""Index of corev1 nodes: each value that their kubelets say."""

WHAT_ENDS_IT: Final = (
    "Give the machine its own name back; or, if it belongs to this slot now, take the annotation "
    f"{names.ANNOTATION_MACHINE} off the other one"
)
"""For people."""

_SYSTEM: Final = "machineID"
_LONGEST: Final = 128
_UUID: Final = re.compile(r"[0-9a-f]{32}")
_NOISE: Final = re.compile(r"[\s{}:-]")
_DUMMIES: Final = frozenset(
    {
        "00020003000400050006000700080009",
        "03000200040005000006000700080009",
        "uninitialized",
        "notspecified",
        "none",
        "unknown",
    }
)
"""What boards and images say that were never given a value of their own."""


@dataclass(frozen=True, slots=True)
class Identity:
    """What a machine says of itself, spelt in one way; "" for a value that identifies nobody."""

    system_uuid: str = ""
    machine_id: str = ""

    @property
    def pair(self) -> str:
        """Both values as one, "" unless both identify."""
        return f"{self.system_uuid}/{self.machine_id}" if self.system_uuid and self.machine_id else ""

    @property
    def values(self) -> tuple[str, ...]:
        """Each value that identifies, with its kind."""
        said = (("systemUUID", self.system_uuid), (_SYSTEM, self.machine_id))
        return tuple(f"{kind} {value}" for kind, value in said if value)

    def text(self) -> str:
        """As it is recorded, "" if there is nothing to record."""
        said = {"systemUUID": self.system_uuid, "machineID": self.machine_id}
        return json.dumps(said, separators=(",", ":")) if self.values else ""


@dataclass(frozen=True, slots=True)
class Which:
    """What is known of the machine behind a slot's node.

    Attributes:
        wrong: in words, whose machine it is; "" if it is the slot's own for all that is known.
        doubt: in words, why that is not known yet: the one whose machine it may be still looks Ready.
        shared: in words, which of its values others carry as well; "" if none is.
        copied: its `machineID` is among them, by which the agent on a machine with an owner knows its node.
        elsewhere: the one Ready node that says what the slot recorded, while its own is silent or not there.
    """

    wrong: str = ""
    doubt: str = ""
    shared: str = ""
    copied: bool = False
    elsewhere: str = ""


def identity_of(node: CoreNode) -> Identity:
    """What the node's kubelet says."""
    said = node.status.node_info
    return Identity(_spelt(said.system_uuid, swaps=True), _spelt(said.machine_id))


def to_remember(slot: Node, node: CoreNode) -> dict[str, str]:
    """Annotations for the slot of a machine that is ready: who it says it is, and where, if packets have to find it."""
    said = {names.ANNOTATION_MACHINE: identity_of(node).text()}
    if is_woken(slot):
        said[names.ANNOTATION_ADDRESS] = node.internal_ip
    return {key: value for key, value in said.items() if value}


def recorded(slot: Node) -> Identity:
    """What the slot's machine said when it last became ready; nothing for a record that cannot be read."""
    try:
        said = annotated.parse_json(slot.metadata.annotations.get(names.ANNOTATION_MACHINE, ""))
    except ValueError:
        return Identity()
    if not isinstance(said, dict):
        return Identity()
    return Identity(_spelt(said.get("systemUUID"), swaps=True), _spelt(said.get("machineID")))


def _spelt(value: object, *, swaps: bool = False) -> str:
    """One spelling of a value: without case, separators and, if it `swaps`, byte order.

    Firmware before SMBIOS 2.6 tells the first three fields of a UUID in the other byte order than firmware and kernels
    after it, so that an update can swap them on one and the same board.
    """
    plain = _NOISE.sub("", value.lower())[:_LONGEST] if isinstance(value, str) else ""
    if swaps and _UUID.fullmatch(plain):
        first, second, third = (bytes.fromhex(part)[::-1].hex() for part in (plain[:8], plain[8:12], plain[12:16]))
        plain = min(plain, f"{first}{second}{third}{plain[16:]}")
    return "" if len(set(plain)) <= 1 or plain in _DUMMIES or not plain.isprintable() else plain


def recorded_by_slot(slot: Node) -> Iterable[str]:
    """Index key of a slot."""
    pair = recorded(slot).pair
    return (pair,) if pair else ()


def said_by_node(node: CoreNode) -> Iterable[str]:
    """Index keys of a node."""
    return identity_of(node).values


class Machines:
    """Answers which machine is behind a slot's node, from what is known of all slots and nodes.

    Args:
        slots_with: the slots that recorded a pair.
        nodes_with: the nodes that say a value.
        node: the node of a name.
    """

    def __init__(
        self,
        slots_with: Callable[[str], Sequence[Node]],
        nodes_with: Callable[[str], Sequence[CoreNode]],
        node: Callable[[str], CoreNode | None],
    ) -> None:
        self._slots_with = slots_with
        self.nodes_with = nodes_with
        self.node = node

    @classmethod
    def cached(cls, cache: Cache) -> Machines:
        """From the caches, which have the two indexes."""
        slots, nodes = cache.lister(Node), cache.lister(CoreNode)
        return cls(
            lambda pair: slots.by_index(INDEX_RECORDED, pair), lambda said: nodes.by_index(INDEX_SAYS, said), nodes.get
        )

    @classmethod
    def listed(cls, slots: Sequence[Node], nodes: Sequence[CoreNode]) -> Machines:
        """From lists, for one question."""
        by_name = {node.name: node for node in nodes}
        return cls(
            lambda pair: [slot for slot in slots if pair in recorded_by_slot(slot)],
            lambda said: [node for node in nodes if said in said_by_node(node)],
            by_name.get,
        )

    def judge(self, slot: Node, node: CoreNode | None) -> Which:
        """What is known of the machine behind the slot's node, as it was read."""
        found = Which() if node is None else self._behind(slot, node)
        elsewhere = self._elsewhere(slot) if node is None or _silent(node) else ""
        return replace(found, elsewhere=elsewhere) if elsewhere else found

    def _elsewhere(self, slot: Node) -> str:
        own = recorded(slot)
        if self.owner_of(own.pair) is None:
            return ""
        ready = self.ready_with(own.values[0], beside=slot.spec.kubernetes_node_name)
        return ready[0].name if len(ready) == 1 and identity_of(ready[0]).pair == own.pair else ""

    def _behind(self, slot: Node, node: CoreNode) -> Which:
        own = identity_of(node)
        twins = {said: self.ready_with(said, beside=node.name) for said in own.values}
        common = [said for said, others in twins.items() if others]
        shared = ""
        if common and power(node) is PowerState.ON:
            shared = f"{' and '.join(common)} of node {node.name} stands on another Ready node as well"
        copied = bool(shared) and any(said.startswith(_SYSTEM) for said in common)
        owner = self.owner_of(own.pair)
        if owner is None or owner.uid == slot.uid:
            return Which(shared=shared, copied=copied)
        theirs = self.node(owner.spec.kubernetes_node_name)
        whose = f"node {node.name} is the machine of slot {owner.namespace}/{owner.name}, by {' and '.join(own.values)}"
        state = "is silent" if theirs is not None else "is not there"
        if theirs is not None and not _silent(theirs):
            answers = self._third(theirs, owner)
            if not answers:
                same = identity_of(theirs).pair == own.pair
                return Which(
                    doubt=f"{whose}, whose own node {theirs.name} still looks alive" if same else "",
                    shared=shared,
                    copied=copied,
                )
            state = f"is answered for by the machine of slot {answers}"
        if common:
            return Which(shared=shared, copied=copied)
        return Which(wrong=f"{whose}, whose own node {owner.spec.kubernetes_node_name} {state}")

    def _third(self, node: CoreNode, slot: Node) -> str:
        """The other slot whose machine answers under this slot's node name, where names went round; "" if none does."""
        owner = self.owner_of(identity_of(node).pair)
        return f"{owner.namespace}/{owner.name}" if owner is not None and owner.uid != slot.uid else ""

    def owner_of(self, pair: str) -> Node | None:
        """The one slot that recorded the pair."""
        owners = self._slots_with(pair) if pair else []
        return owners[0] if len(owners) == 1 else None

    def ready_with(self, said: str, *, beside: str) -> list[CoreNode]:
        """The other nodes that are Ready and say the value."""
        return [node for node in self.nodes_with(said) if node.name != beside and power(node) is PowerState.ON]


class Twins:
    """Notices when a value begins or ceases to be carried by two Ready nodes: that concerns the other one's slot, too.

    The same holds for a node that begins or ceases to say what another slot recorded, and for the node of a slot whose
    machine answers elsewhere. It answers once per change, and with one node at most per value, so that a pool of a
    thousand clones costs no more than any other.
    """

    def __init__(self, machines: Machines, slots_of: Callable[[str], Sequence[Node]]) -> None:
        self._machines = machines
        self._slots_of = slots_of
        self._says: dict[str, frozenset[str]] = {}
        self._lock = threading.Lock()

    def of(self, node: CoreNode) -> set[str]:
        """Names of the other nodes whose slots have to be looked at, now that this one has changed, or is gone."""
        present = self._machines.node(node.name)
        says = frozenset(said_by_node(present)) if present and power(present) is PowerState.ON else frozenset()
        with self._lock:
            before = self._says.pop(node.name, frozenset())
            if says:
                self._says[node.name] = says
        found: set[str] = set()
        for said in says ^ before:
            others = self._machines.ready_with(said, beside=node.name)
            if len(others) == 1:
                found.add(others[0].name)
        if says != before:
            found |= self._mixed_up(node.name, identity_of(present or node).pair)
        return found

    def _mixed_up(self, name: str, pair: str) -> set[str]:
        """The node of the slot that recorded what this node says, and one that says what this node's slot recorded."""
        owner = self._machines.owner_of(pair)
        found = {owner.spec.kubernetes_node_name} if owner is not None else set()
        for slot in self._slots_of(name):
            own = recorded(slot)
            if self._machines.owner_of(own.pair) is None:
                continue  # Nothing was recorded, or clones: it identifies nobody.
            elsewhere = [
                node for node in self._machines.nodes_with(own.values[0]) if identity_of(node).pair == own.pair
            ]
            if len(elsewhere) == 1:
                found.add(elsewhere[0].name)
        return found - {name}


def _silent(node: CoreNode) -> bool:
    """Whether the cluster has given the node's kubelet up, or never heard of it."""
    ready = node.condition("Ready")
    return ready is None or ready.status == "Unknown"
