"""Finds the slot that an annotation of a pod or workload names."""

from collections import defaultdict
from typing import TYPE_CHECKING

from homelab_autoscaler.util.typed_text import did_you_mean, fold

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_api.v2alpha1 import Node


class SlotNames:
    """An index of slots by `NAME` and by `NAMESPACE/NAME`."""

    def __init__(self, slots: Iterable[Node]) -> None:
        self._slots: dict[str, list[Node]] = defaultdict(list)
        for slot in slots:
            for name in (slot.name, f"{slot.namespace}/{slot.name}"):
                self._slots[name].append(slot)

    def find(self, name: str, namespace: str) -> Node | None:
        """Return the only slot with this name, or None. A slot in the annotated object's `namespace` is preferred."""
        folded = fold(name)
        slots = self._slots.get(f"{namespace}/{folded}") or self._slots.get(folded, [])
        return slots[0] if len(slots) == 1 else None

    def describe_unknown(self, annotation: str, name: str) -> str:
        """Return the error for a name that `find` does not resolve."""
        if fold(name) in self._slots:
            problem = f"exists in several namespaces. Write NAMESPACE/{name}"
        else:
            hint = did_you_mean(name, (known for known in self._slots if ("/" in known) == ("/" in name)))
            problem = f"does not exist. {hint}".rstrip() + " Use a name that `homelab-autoscaler status` lists"
        return f'annotation {annotation}: slot "{name}" {problem}'
