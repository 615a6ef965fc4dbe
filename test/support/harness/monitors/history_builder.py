"""Builds synthetic run histories for the unit tests of the monitors."""

import copy
import itertools
import json
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, Any

from harness.faults.injector import WriteRequest
from harness.monitors import RunHistory, TargetRead, check
from harness.record import ObjectChange, PowerChange, PowerCommand
from homelab_api import names
from homelab_api.v2alpha1.probe import ProbeState
from homelab_autoscaler.settings import Settings
from homelab_autoscaler.slot.requests import StoredRequests

if TYPE_CHECKING:
    from harness.monitors import Monitor
    from harness.record import RecordEntry
    from homelab_api.meta import JsonObject

START = datetime(2026, 3, 4, 9, 0, tzinfo=UTC)
MANAGER = "manager-a/3"


def timestamp_after(seconds: float) -> str:
    """Return the RFC 3339 timestamp `seconds` after `START`."""
    return (START + timedelta(seconds=seconds)).isoformat().replace("+00:00", "Z")


class HistoryBuilder:
    """A fluent builder for the history of one slot named "m". Each entry takes one second.

    Writes are attributed to the manager. Pass `by=""` for a write by another client.
    """

    def __init__(self) -> None:
        self.entries: list[RecordEntry] = []
        self.requests: list[WriteRequest] = []
        self.targets: list[TargetRead] = []
        self.on_battery: list[tuple[datetime, bool]] = []
        self.hidden: list[tuple[str, datetime, datetime]] = []
        self.probes: list[tuple[datetime, ProbeState]] = []
        self.connections: list[tuple[datetime, set[tuple[str, int]]]] = []
        self.logs: list[str] = []
        self.fault_at: datetime | None = None
        self._objects: dict[tuple[str, str], JsonObject] = {}
        self._versions = itertools.count(1)
        self.put("group", "pool", by="", spec={})
        self.put("slot", "m", labels={names.LABEL_GROUP: "pool"}, by="", spec={"kubernetesNodeName": "node-m"})

    @property
    def now(self) -> datetime:
        return START + timedelta(seconds=len(self.entries))

    def wait(self, seconds: int) -> HistoryBuilder:
        """Advance the time by adding entries about an unrelated machine."""
        for _ in range(seconds):
            self.entries.append(PowerChange(self.now, "bystander", "up"))
        return self

    def put(
        self,
        kind: str,
        name: str,
        *,
        by: str = MANAGER,
        spec: JsonObject | None = None,
        status: JsonObject | None = None,
        **metadata: Any,
    ) -> HistoryBuilder:
        """Create or update an object. A metadata field that is None is removed."""
        before = self._objects.get((kind, name))
        after = copy.deepcopy(before) if before else {"metadata": {"name": name, "uid": f"uid-{name}"}, "spec": {}}
        after["spec"].update(spec or {})
        after.setdefault("status", {}).update(status or {})
        for key, value in metadata.items():
            if value is None:
                after["metadata"].pop(key, None)
            else:
                after["metadata"][key] = value
        self._objects[kind, name] = after
        return self._write(kind, name, before, copy.deepcopy(after), by)

    def delete(self, kind: str, name: str, *, by: str = MANAGER) -> HistoryBuilder:
        """Delete an object."""
        return self._write(kind, name, self._objects.pop((kind, name)), None, by)

    def _write(
        self, kind: str, name: str, before: JsonObject | None, after: JsonObject | None, by: str
    ) -> HistoryBuilder:
        version = str(next(self._versions))
        if by:
            self.requests.append(WriteRequest("PUT", f"/{kind}/{name}", b"{}", version=version, author=by, at=self.now))
        self.entries.append(ObjectChange(self.now, version, kind, name, copy.deepcopy(before), after))
        return self

    def claim(
        self,
        name: str,
        phase: str = "",
        *,
        committed: bool = False,
        call: str = "IncreaseSize",
        by: str = MANAGER,
        **spec: Any,
    ) -> HistoryBuilder:
        """Create or update a claim for the slot. A new claim has no phase."""
        finalizers = [names.FINALIZER_MACHINE] if committed else []
        status: JsonObject = {"phase": phase, "attempt": 1} if phase else {"attempt": 1}
        if ("claim", name) not in self._objects:
            spec["request"] = {"call": call}
        fields = {"spec": {"slotRef": {"name": "m"}, **spec}, "status": status}
        return self.put("claim", name, **fields, finalizers=finalizers, by=by)

    def store(self, *, by: str = "", **record: Any) -> HistoryBuilder:
        """Write the slot's stored requests. By default, a user does that."""
        return self.put("slot", "m", by=by, annotations={StoredRequests.annotation: json.dumps(record)})

    def schedule(self, schedule: JsonObject, **spec: Any) -> HistoryBuilder:
        """Create or update the slot's ScheduledMachine, with no grace period or drain time."""
        short = {"gracefulShutdownTimeout": "0s", "nodeDrainTimeout": "0s"}
        return self.put(
            "schedule", "hours", by="", spec={"slotRef": {"name": "m"}, "schedule": schedule, **short, **spec}
        )

    def scheduled_claim(self, name: str, phase: str = "ready") -> HistoryBuilder:
        """Create or update a claim that belongs to the ScheduledMachine."""
        return self.claim(name, phase, committed=bool(phase), call="Schedule")

    def job(self, name: str, kind: str, *, owner: str = "", slot: str = "m") -> HistoryBuilder:
        """Create a suspended lifecycle Job."""
        owners = [{"uid": f"uid-{owner}", "controller": True}] if owner else []
        labels = {names.LABEL_NODE: slot, names.LABEL_JOB_TYPE: kind}
        return self.put("job", name, spec={"suspend": True}, labels=labels, ownerReferences=owners)

    def unsuspend(self, name: str) -> HistoryBuilder:
        """Unsuspend a Job."""
        return self.put("job", name, spec={"suspend": False})

    def succeed(self, name: str) -> HistoryBuilder:
        """Mark a Job as complete."""
        return self.put("job", name, by="", status={"conditions": [{"type": "Complete", "status": "True"}]})

    def fail(self, name: str) -> HistoryBuilder:
        """Mark a Job as failed."""
        return self.put("job", name, by="", status={"conditions": [{"type": "Failed", "status": "True"}]})

    def unplug(self, seconds: int) -> HistoryBuilder:
        """Disconnect machine "m" from the network for a while."""
        self.hidden.append(("m", self.now, self.now + timedelta(seconds=seconds)))
        return self

    def probe(self, *, responds: bool) -> HistoryBuilder:
        """Make "m" a standalone machine with an activity check, and record the result of a probe."""
        self.probes.append((self.now, ProbeState.READY if responds else ProbeState.NO_RESPONSE))
        spec = {"kubernetesNodeName": None, "probe": {"tcpSocket": {"host": "m.lan"}}, "activityCheck": {}}
        return self.put("slot", "m", by="", spec=spec)

    def command(self, command: str, sender: str, result: str = "accepted", machine: str = "m") -> HistoryBuilder:
        """Record a power command."""
        self.entries.append(PowerCommand(self.now, machine, command, sender, result))
        return self

    def power(self, power: str, machine: str = "m") -> HistoryBuilder:
        """Record a change of actual power."""
        self.entries.append(PowerChange(self.now, machine, power))
        return self

    def send(self, method: str, path: str, body: bytes, version: str = "") -> HistoryBuilder:
        """Record a request of the manager without a resulting object change. `version` is the one in its response."""
        self.requests.append(WriteRequest(method, path, body, version=version, author=MANAGER, at=self.now))
        return self

    def read_target(self, target: int, *, settled: bool = True) -> HistoryBuilder:
        """Record a target size that the provider returned."""
        self.targets.append(TargetRead(self.now, target, settled))
        return self

    def report_battery(self) -> HistoryBuilder:
        """Record that the UPS is on battery from now on."""
        self.on_battery.append((self.now, True))
        return self

    def fault(self) -> HistoryBuilder:
        """Record that the fault is injected now."""
        self.fault_at = self.now
        return self

    def check_with(
        self, monitor: type[Monitor], *, after_end: int = 0, canary: str = "", single_threaded: bool = True
    ) -> list[str]:
        """Return the monitor's violations. The last `after_end` entries are dated after the end of the scenario."""
        ended_at = START + timedelta(seconds=len(self.entries) - after_end - 0.5)
        history = RunHistory(
            entries=self.entries,
            settings=Settings(),
            requests=self.requests,
            targets=self.targets,
            on_battery=self.on_battery,
            hidden=self.hidden,
            probes={"m": self.probes},
            connections={"m": self.connections},
            logs=self.logs,
            fault_at=self.fault_at,
            ended_at=ended_at,
            canary=canary,
            single_threaded=single_threaded,
        )
        return check(history, [monitor])
