"""Records a run from the outside: every committed write, power command and change of actual power.

Nothing here comes from the operator itself. Writes come from the embedded API server's write log, or from watches on a
real API server. The simulated machines report their own power.
"""

import contextlib
import math
import threading
import time
from collections import defaultdict
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, Any, ClassVar

from homelab_api.core import CoreNode, Job, Lease, Pod
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.meta import JsonObject, KubeObject, ResourceInfo
from homelab_api.spotschedules.v1alpha1 import PrometheusSpotSchedule, TimeBasedSpotSchedule
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.apps.app import DeploymentApp
from homelab_autoscaler.runtime import KindNotServedError, SystemClock, TooManyRequestsError
from homelab_autoscaler.runtime.cache.listwatch import ApiListWatch, Watch

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from homelab_autoscaler.runtime import Client
    from homelab_simulation.machines.ledger import LedgerEntry


class RawEvent(KubeObject):
    """A core/v1 Event without its fields."""

    resource: ClassVar[ResourceInfo] = ResourceInfo("", "v1", "Event", "events")


RECORDED_KINDS: dict[tuple[str, str], str] = {
    (kind.resource.group, kind.resource.plural): kind_name
    for kind, kind_name in (
        (Node, "slot"),
        (NodeClaim, "claim"),
        (NodeReclaim, "reclaim"),
        (Group, "group"),
        (ScheduledMachine, "schedule"),
        (TimeBasedSpotSchedule, "provider"),
        (PrometheusSpotSchedule, "provider"),
        (CoreNode, "node"),
        (Job, "job"),
        (Pod, "pod"),
        (DeploymentApp, "app"),
        (Lease, "lease"),
        (RawEvent, "event"),
    )
}
"""Maps (API group, plural) of each recorded resource to the name that monitors use."""


_BACKGROUND_KINDS = frozenset({"lease", "event"})


@dataclass(frozen=True, slots=True)
class ObjectChange:
    """One committed write.

    Attributes:
        at: When it was committed, or when the watch delivered it.
        version: The resourceVersion after the write.
        kind: A value of `RECORDED_KINDS`.
        before: The previous object, or None for a create.
        after: The new object, or None for a delete.
    """

    at: datetime
    version: str
    kind: str
    name: str
    before: JsonObject | None
    after: JsonObject | None

    @property
    def created(self) -> bool:
        return self.before is None

    @property
    def deleted(self) -> bool:
        return self.after is None

    @property
    def uid(self) -> str:
        return str((self.after or self.before or {})["metadata"]["uid"])


@dataclass(frozen=True, slots=True)
class PowerCommand:
    """A power command that reached a machine."""

    at: datetime
    machine: str
    command: str
    sender: str
    result: str

    @classmethod
    def of(cls, entry: LedgerEntry) -> PowerCommand:
        return cls(datetime.fromisoformat(entry.time), entry.machine, entry.command, entry.sender, entry.result)


@dataclass(frozen=True, slots=True)
class PowerChange:
    """A change of a machine's actual power state."""

    at: datetime
    machine: str
    power: str


RecordEntry = ObjectChange | PowerCommand | PowerChange


@dataclass
class RunRecord:
    """Everything that happened in one namespace."""

    namespace: str
    changed: threading.Event = field(default_factory=threading.Event)
    last_activity_at: float = field(default_factory=time.monotonic)
    _entries: list[Callable[[], RecordEntry] | RecordEntry] = field(default_factory=list)

    def add(self, entry: Callable[[], RecordEntry] | RecordEntry, *, is_activity: bool = True) -> None:
        """Add an entry.

        Args:
            entry: The entry, or a function that builds it when the record is read.
            is_activity: False for Leases and Events, which do not keep a run from being idle.
        """
        self._entries.append(entry)
        if is_activity:
            self.last_activity_at = time.monotonic()
            self.changed.set()

    def __len__(self) -> int:
        return len(self._entries)

    def entries(self) -> list[RecordEntry]:
        """Return all entries in chronological order."""
        resolved = [entry() if callable(entry) else entry for entry in list(self._entries)]
        self._entries[: len(resolved)] = resolved
        return sort_chronologically(resolved)

    def changes(self) -> Iterator[ObjectChange]:
        return (entry for entry in self.entries() if isinstance(entry, ObjectChange))

    def objects(self) -> dict[tuple[str, str], JsonObject]:
        """Return the objects that exist now, by (kind, name)."""
        existing: dict[tuple[str, str], JsonObject] = {}
        for change in self.changes():
            if change.after is None:
                existing.pop((change.kind, change.name), None)
            else:
                existing[change.kind, change.name] = change.after
        return existing


def sort_chronologically(entries: Sequence[RecordEntry]) -> list[RecordEntry]:
    """Sort entries by time, keeping object changes in resourceVersion order.

    Each kind has its own watch, so a later change can be delivered before an earlier one. The earlier change is then
    backdated to the time of the later one.
    """
    changes = sorted(
        (entry for entry in entries if isinstance(entry, ObjectChange)), key=lambda change: -int(change.version)
    )
    merged: list[RecordEntry] = [entry for entry in entries if not isinstance(entry, ObjectChange)]
    latest = None
    for change in changes:
        latest = change.at if latest is None else min(latest, change.at)
        merged.append(change if change.at == latest else replace(change, at=latest))
    return sorted(
        merged, key=lambda entry: (entry.at, int(entry.version) if isinstance(entry, ObjectChange) else math.inf)
    )


def change_from_write(write: Any) -> ObjectChange | None:
    """Convert an entry of the embedded server's write log. Return None for kinds that are not recorded."""
    kind = RECORDED_KINDS.get((write.group, write.resource))
    if kind is None:
        return None
    gone = write.type == "DELETED"
    before = (write.before or write.after) if gone else write.before
    return ObjectChange(write.time, str(write.revision), kind, write.name, before, None if gone else write.after)


class RunRecorder:
    """Routes a cluster's changes to the record of each namespace.

    Attributes:
        max_lag: The longest expected delay between a write and its recording.
    """

    def __init__(self) -> None:
        self._records: dict[str, RunRecord] = {}
        self.max_lag = timedelta()

    def open(self, namespace: str) -> RunRecord:
        """Start recording a namespace if necessary, and return its record."""
        return self._records.setdefault(namespace, RunRecord(namespace))

    def close(self, namespace: str) -> None:
        """Stop recording a namespace."""
        self._records.pop(namespace, None)

    def of(self, namespace: str, name: str) -> RunRecord | None:
        """Return the record for an object, or None. A Node's name contains the namespace of its pool."""
        record = self._records.get(namespace)
        if record is None and not namespace and name.startswith("node-"):
            # For example, "node-lab-7-m" belongs to the namespace "lab-7".
            record = self._records.get("-".join(name.split("-")[1:3]))
        return record

    def on_write(self, write: Any) -> None:
        """Record an entry of the embedded server's write log. Called on the server's event loop."""
        kind = RECORDED_KINDS.get((write.group, write.resource))
        record = self.of(write.namespace, write.name)
        if kind is not None and record is not None:
            record.add(lambda: change_from_write(write), is_activity=kind not in _BACKGROUND_KINDS)


def _watch_from_now(source: ApiListWatch, attempts: int = 600) -> Watch:
    """Start a watch at the current resourceVersion, retrying until a new CRD is served.

    A real API server first returns 404. Then it serves lists but rejects watches until its watch cache is filled.
    """
    for _ in range(attempts):
        with contextlib.suppress(KindNotServedError, TooManyRequestsError):
            start = source.list(resource_version="", limit=1, continue_token="")
            return source.watch(resource_version=start.resource_version, timeout_seconds=86400, initial_events=False)
        SystemClock().sleep(0.05)
    raise AssertionError("the API server does not serve the resource")


class WatchRecorder:
    """Feeds a recorder from watches, for a real API server that has no write log."""

    def __init__(self, client: Client, recorder: RunRecorder) -> None:
        self._recorder = recorder
        recorder.max_lag = timedelta(seconds=2)  # Allows for a busy test machine.
        self._watches = []
        for kind in (Node, NodeClaim, NodeReclaim, Group, ScheduledMachine, CoreNode, Job, Pod, Lease, RawEvent):
            # A watch on an unchanged kind can stay idle indefinitely.
            source = ApiListWatch(client.transport, SystemClock(), kind, inactivity=3600)
            watch = _watch_from_now(source)
            self._watches.append(watch)
            kind_name = RECORDED_KINDS[kind.resource.group, kind.resource.plural]
            threading.Thread(
                target=self._record_events, args=(kind_name, watch), name=f"record-{kind_name}", daemon=True
            ).start()

    def _record_events(self, kind: str, watch: Any) -> None:
        known: dict[str, JsonObject] = defaultdict(dict)
        for event in watch:
            if event.type not in {"ADDED", "MODIFIED", "DELETED"}:
                continue
            metadata = event.object["metadata"]
            before = known.pop(metadata["uid"], None)
            if event.type != "DELETED":
                known[metadata["uid"]] = event.object
            record = self._recorder.of(metadata.get("namespace", ""), metadata["name"])
            if record is not None:
                gone = event.type == "DELETED"
                after = None if gone else event.object
                before = before or (event.object if gone else None)
                now = datetime.now(UTC)
                change = ObjectChange(now, metadata["resourceVersion"], kind, metadata["name"], before, after)
                record.add(change, is_activity=kind not in _BACKGROUND_KINDS)

    def close(self) -> None:
        for watch in self._watches:
            watch.close()
