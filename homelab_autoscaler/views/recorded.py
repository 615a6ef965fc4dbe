"""Reads the histories of machines, which are never cached, and brings them up to the current time."""

from dataclasses import dataclass
from typing import TYPE_CHECKING

from homelab_api.conditions import sanitize_message
from homelab_autoscaler.history.store import StoredHistory, list_histories, read_history
from homelab_autoscaler.history.update import current_history
from homelab_autoscaler.util.typed_text import is_object_name

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping
    from datetime import datetime

    from homelab_api.v2alpha1 import Group, Node
    from homelab_api.v2alpha1.history import History
    from homelab_autoscaler.runtime import Client


@dataclass(frozen=True, slots=True)
class RecordedMachine:
    """A machine and its history as of the time `at`.

    Attributes:
        pool: The name of its latest pool, or "".
        group: That pool, if it exists.
        is_deleted: Whether its slot no longer exists.
        problem: Why the stored history is damaged, and the fix. Empty if it is not.
    """

    namespace: str
    name: str
    pool: str
    group: Group | None
    is_deleted: bool
    history: History
    problem: str
    at: datetime


@dataclass(frozen=True, slots=True)
class HistoryReader:
    """Reads the histories in a namespace. The methods raise ApiError.

    Attributes:
        slots: The existing slots among the machines that are read, by name. A machine without one counts as deleted.
        groups: The pools of the namespace, by name.
    """

    client: Client
    namespace: str
    slots: Mapping[str, Node]
    groups: Mapping[str, Group]
    now: datetime

    def read(self, name: str) -> RecordedMachine:
        """Return one machine. This reads no other machine's history."""
        return self._machine(name, read_history(self.client, self.namespace, name))

    def read_deleted(self, name: str) -> RecordedMachine | None:
        """Return a machine that has no slot, or None if it has no history either. The name can be any text."""
        if not (is_object_name(name) and is_object_name(self.namespace)):
            return None
        stored = read_history(self.client, self.namespace, name)
        return self._machine(name, stored) if stored.obj else None

    def read_all(self) -> Iterator[RecordedMachine]:
        """Yield each machine that has a slot or a history."""
        unrecorded = dict.fromkeys(self.slots)
        for name, stored in list_histories(self.client, self.namespace):
            unrecorded.pop(name, None)
            yield self._machine(name, stored)
        for name in unrecorded:
            yield self._machine(name, StoredHistory())

    def _machine(self, name: str, stored: StoredHistory) -> RecordedMachine:
        slot = self.slots.get(name)
        pool = slot.group if slot else sanitize_message(stored.history.pool)
        group = self.groups.get(pool)
        history = current_history(stored.history, slot, group, self.now)
        problem = sanitize_message(stored.problem)
        return RecordedMachine(self.namespace, name, pool, group, slot is None, history, problem, self.now)
