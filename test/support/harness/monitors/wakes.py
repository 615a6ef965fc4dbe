"""Monitors for wake on demand, wake on connection, scheduled tasks and maintenance wake."""

from datetime import UTC, timedelta
from ipaddress import ip_address, ip_network
from typing import TYPE_CHECKING, Final
from zoneinfo import ZoneInfo

from cronsim import CronSim

from harness.monitors.apps import follows, is_on_ready_node
from harness.monitors.base import (
    ACTIVE_PHASES,
    Monitor,
    annotations,
    is_by_operator,
    is_committed,
    is_deleting,
    listed_sources,
    phase,
    reclaims,
    release_reason,
    requests_machine,
)
from harness.monitors.decisions import needs_eviction
from harness.monitors.ground_truth import GroundTruthMonitor, boot_window, group_of, idle_timeout, is_shed, node_of
from harness.record import ObjectChange
from homelab_api import names
from homelab_api.meta import parse_duration
from homelab_api.v2alpha1 import Maintenance
from homelab_autoscaler.slot.timetable_record import TimetableRecord

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from harness.monitors.base import ReplayState
    from harness.record import RecordEntry
    from homelab_api.meta import JsonObject

_HOSTNAME: Final = "kubernetes.io/hostname"


class IdleReleaseSparesNeededPods(GroundTruthMonitor):
    """An idle release never begins with, or evicts, a pod that has no controller or is tied to the machine.

    A reclaim, shedding and a schedule may still evict such a pod during the release.
    """

    guarantee = "W1"

    def check(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        if release_reason(entry) == "Idle" and phase(entry.before) == "ready":
            slot = entry.before["spec"]["slotRef"]["name"]
            running = (pod for pod in _pods_that_name(slot, state) if is_on_ready_node(pod, state))
            for pod in (*filter(_needs_its_machine, _pods_on(slot, state)), *running):
                yield f"claim {entry.name} was released as idle although pod {pod['metadata']['name']} needs {slot}"
        if not isinstance(entry, ObjectChange) or entry.kind != "pod" or entry.before is None:
            return
        is_removed = entry.after is None or is_deleting(entry.after)
        if is_removed and _needs_its_machine(entry.before) and is_by_operator(entry, state):
            for claim in state.all("claim"):
                is_on_its_node = claim["status"].get("nodeName") == entry.before["spec"].get("nodeName")
                if is_on_its_node and self._is_only_idle(claim, entry.at, state):
                    yield f"pod {entry.name} was evicted for an idle release although it needs its machine"

    def _is_only_idle(self, claim: JsonObject, at: datetime, state: ReplayState) -> bool:
        slot = claim["spec"]["slotRef"]["name"]
        is_idle = phase(claim) == "ready" and annotations(claim).get(names.ANNOTATION_END_REASON) == "Idle"
        must_leave = reclaims(slot, state) or is_shed(slot, state) or self.is_power_off_ordered(slot, state)
        return is_idle and not must_leave and not self.is_outside_window(slot, at, state)


class WakesOnlyForPod(Monitor):
    """Wake on demand claims a machine only for a pod that runs on it or names it, or for a pending pod that may use it.

    A pool with a `minSize` needs no pod.
    """

    guarantee = "W2"

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        if not _creates_claim(entry, "WakeOnDemand"):
            return
        slot = entry.after["spec"]["slotRef"]["name"]
        if not may_wake_on_demand(slot, state):
            yield f"claim {entry.name} was created although no pod needs machine {slot}"


def may_wake_on_demand(slot: str, state: ReplayState) -> bool:
    """Return whether a pod runs on the machine, names it or may use it, or whether its pool has a `minSize`."""
    spec, node_name = (group_of(slot, state) or {}).get("spec", {}), state.slot_spec(slot).get("kubernetesNodeName")
    wakes_for = spec["wakeOnDemand"].get("pods", "All") if "wakeOnDemand" in spec else None
    hostnames = {"All": {node_name, None}, "Pinned": {node_name}, None: set()}[wakes_for]
    pending = (pod for pod in state.all("pod") if not pod["spec"].get("nodeName") and _pinned_to(pod) in hostnames)
    is_awaited = not state.is_standalone(slot) and any(map(_is_running_workload, pending))
    return bool(spec.get("minSize") or is_awaited or has_workload(slot, state) or _pods_that_name(slot, state))


def may_wake_for_connection(slot: str, at: datetime, state: ReplayState) -> bool:
    """Return whether the watcher has listed an accepted connection within a boot window and an idle timeout."""
    if (spec := state.slot_spec(slot).get("wakeOnConnection")) is None:
        return False
    since, found = at - boot_window(slot, state) - idle_timeout(slot, state), set()
    for reported_at, connections in state.history.connections.get(slot, ()):
        if reported_at <= at:
            found = found | connections if reported_at > since else connections
    ignored = [ip_network(entry, strict=False) for entry in spec.get("ignoreClients", ())]
    clients = (ip_address(client) for client, port in found if port in spec["ports"])
    return any(not client.is_global and not any(client in network for network in ignored) for client in clients)


def may_wake_for_task(slot: str, at: datetime, state: ReplayState) -> bool:
    """Return whether a stored task with one time of day is due soon, or was due within the idle timeout."""
    record = TimetableRecord.parse(annotations(state.objects["slot", slot]).get(TimetableRecord.annotation, ""))
    if record is None:
        return False
    power_cycle = timedelta(minutes=5) + parse_duration(state.slot_spec(slot).get("minOffTime", "0s"))
    start, end = at - idle_timeout(slot, state), at + boot_window(slot, state) + power_cycle
    return any(
        start < next(CronSim(task.schedule, start.astimezone(ZoneInfo(record.time_zone)))).astimezone(UTC) <= end
        for task in record.tasks
        if all(field.isdecimal() for field in task.schedule.split()[:2])
    )


def has_workload(slot: str, state: ReplayState) -> bool:
    """Return whether the machine's node runs a pod that a drain would have to remove."""
    return any(map(_is_running_workload, _pods_on(slot, state)))


class MaintenanceTakesTurns(Monitor):
    """A pool wakes one machine for maintenance at a time, and only one that has not been used for `afterOff`."""

    guarantee = "W3"

    def __init__(self) -> None:
        self._used_at: dict[str, datetime] = {}

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        if release_reason(entry) and phase(entry.before) == "ready":
            self._used_at[entry.before["spec"]["slotRef"]["name"]] = entry.at.replace(microsecond=0)
        if not _creates_claim(entry, "Maintenance"):
            return
        slot = entry.after["spec"]["slotRef"]["name"]
        group = group_of(slot, state)
        for other in state.all("claim"):
            other_slot = other["spec"]["slotRef"]["name"]
            if other is entry.after or listed_sources(other) != {"Maintenance"}:
                continue
            is_shutting_down = is_committed(other) and phase(other) in ACTIVE_PHASES and state.is_on(other_slot)
            is_taken_back = any(requests_machine(claim) for claim in state.claims(other_slot) if claim is not other)
            is_in_wake = (requests_machine(other) or is_shutting_down) and not is_taken_back
            if is_in_wake and group_of(other_slot, state) is group:
                yield f"claim {entry.name} was created while {other['metadata']['name']} has a machine of the pool"
        after_off = Maintenance.model_validate(group["spec"]["maintenance"]).after_off
        if slot in self._used_at and entry.at < self._used_at[slot] + after_off:
            yield f"claim {entry.name} was created {entry.at - self._used_at[slot]} after machine {slot} was used"


def _creates_claim(entry: RecordEntry, call: str) -> bool:
    is_new_claim = isinstance(entry, ObjectChange) and entry.kind == "claim" and entry.created
    return is_new_claim and entry.after["spec"]["request"]["call"] == call


def _pods_on(slot: str, state: ReplayState) -> list[JsonObject]:
    node = node_of(slot, state)
    return [pod for pod in state.all("pod") if node and pod["spec"].get("nodeName") == node["metadata"]["name"]]


def _pods_that_name(slot: str, state: ReplayState) -> list[JsonObject]:
    """Return the unfinished pods that have the machine in their annotation or in an inline NFS volume.

    A pod that follows the machine may not wake it. `AppsStopFirst` checks that it is gone before the power-off.
    """
    probe = state.slot_spec(slot).get("probe", {})
    hosts = {probe[method]["host"] for method in ("tcpSocket", "httpGet") if method in probe}

    def names_machine(pod: JsonObject) -> bool:
        servers = {volume["nfs"]["server"] for volume in pod["spec"].get("volumes", ()) if "nfs" in volume}
        return bool(servers & hosts) or slot in annotations(pod).get(names.ANNOTATION_NEEDS_MACHINES, "").split(",")

    pods = (pod for pod in state.all("pod") if phase(pod) not in {"Succeeded", "Failed"} and names_machine(pod))
    return [pod for pod in pods if not follows(pod, slot, state)]


def _pinned_to(pod: JsonObject) -> str | None:
    return (pod["spec"].get("nodeSelector") or {}).get(_HOSTNAME)


def _is_running_workload(pod: JsonObject) -> bool:
    return needs_eviction(pod) and names.LABEL_JOB_TYPE not in (pod["metadata"].get("labels") or {})


def _needs_its_machine(pod: JsonObject) -> bool:
    return _is_running_workload(pod) and (not pod["metadata"].get("ownerReferences") or _pinned_to(pod) is not None)
