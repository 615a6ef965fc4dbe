"""Copies the Nodes, the workloads, their pods and the displayed status from the API server to each `Computer`."""

import re
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.views.connections import connection_report
from homelab_autoscaler.views.machine import group_by_slot
from homelab_autoscaler.views.snapshot import PoolSnapshot
from homelab_autoscaler.views.timetable import timetable_lines
from kube_sandbox.apimachinery import objects
from virtual.combinations.household.computer import Display, Pod

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject
    from kube_sandbox.apiserver.store.objects import Change
    from virtual.combinations.household.apps import App
    from virtual.combinations.household.computer import Computer
    from virtual.combinations.household.person import Household

TOLERATE_ALL: Final = [{"operator": "Exists"}]
_CONNECTION: Final = re.compile(r"([\d.]+), port (\d+)")
_MISSED_TASK: Final = re.compile(r"missed its task (\S+)")


class Observer:
    """A listener for the API server's store."""

    def __init__(self, household: Household) -> None:
        self._household = household
        self._cordoned_at: dict[str, float] = {}

    def __call__(self, change: Change) -> None:
        name, is_gone = change.stored.key.name, change.type == "DELETED"
        if change.collection == "/pods":
            self._on_pod(change.stored.load(), is_gone=is_gone)
        elif change.collection == "apps/deployments":
            self._on_deployment(name, objects.spec(change.stored.load()).get("replicas", 1))
        elif change.collection == "/nodes" and (computer := self._computer_of_node(name)):
            self._on_node(computer, None if is_gone else change.stored.load())
        elif change.collection == f"{names.GROUP}/nodes" and (computer := self._computer_of_node(f"node-{name}")):
            slot = change.stored.load()
            computer.display = _read_display(objects.status(slot))
            if computer.clients:
                computer.display = self._with_details(computer.display, slot)

    def _with_details(self, display: Display, slot: JsonObject) -> Display:
        """Add the ignored clients and the missed tasks that `explain` and the web UI show now."""
        cluster = self._household.cluster
        (machine,) = group_by_slot(PoolSnapshot(slots=(Node.from_json(slot),), at=cluster.time.now()))
        snapshot = machine.slot_snapshot(cluster.settings)
        clients = connection_report(snapshot, cluster.settings).ignored_clients
        ignored = {(each.address, each.port) for each in clients if each.port and "is ignored" in each.text}
        lines = timetable_lines(snapshot, cluster.settings)
        missed = {name for line in lines for name in _MISSED_TASK.findall(line.text)}
        return replace(display, ignored=frozenset(ignored), missed_tasks=frozenset(missed))

    def _computer_of_node(self, name: str | None) -> Computer | None:
        return next((each for each in self._household.machines if f"node-{each.name}" == name), None)

    def _on_node(self, computer: Computer, node: JsonObject | None) -> None:
        computer.node = node
        if node is not None and node["spec"].get("unschedulable"):
            self._cordoned_at.setdefault(computer.name, computer.world.now)
            return
        cordoned_at = self._cordoned_at.pop(computer.name, None)
        if cordoned_at is not None and cordoned_at > computer.heartbeat.since:
            self._household.counts["take-backs"] += 1

    def _on_deployment(self, name: str, replicas: int) -> None:
        for computer in self._household.machines:
            if app := computer.apps.get(name):
                if app.replicas and not replicas:
                    self._household.note(f"    {name} is stopped")
                    self._household.counts["stopped apps"] += 1
                    self._household.judges[computer.name].apps.on_stop(app)
                app.scale(replicas, computer.world.now)

    def _on_pod(self, body: JsonObject, *, is_gone: bool) -> None:
        name, workload = objects.name(body), objects.labels(body).get("app")
        if workload is None:
            return
        pod = self._read_pod(body, workload)
        for computer in self._household.machines:
            if (app := computer.apps.get(workload)) and pod.is_bound:
                _on_app_pod(computer, app, body, is_gone=is_gone)
            before = computer.pods.pop(name, None)
            is_known = workload in computer.workloads or workload in computer.apps or before is not None
            if is_known and not is_gone and not objects.is_finished_pod(body):
                computer.pods[name] = pod
            if before is None or pod.node is not computer or workload not in computer.workloads:
                continue
            judges = self._household.judges[computer.name]
            if not before.is_bound:
                judges.lost_work.on_pod_bound(name, pod)
            if (is_gone or pod.is_deleting) and not before.is_deleting:
                judges.availability.on_eviction(workload)

    def _read_pod(self, body: JsonObject, workload: str) -> Pod:
        spec = body["spec"]
        return Pod(
            workload,
            is_bound="nodeName" in spec,
            node=self._computer_of_node(spec.get("nodeName")),
            is_running=objects.status(body).get("phase") == "Running",
            is_deleting=objects.is_deleting(body),
            ignores_cordon=TOLERATE_ALL[0] in spec.get("tolerations", ()),
            mounts_share=any("nfs" in volume for volume in spec.get("volumes", ())),
        )


def _on_app_pod(computer: Computer, app: App, body: JsonObject, *, is_gone: bool) -> None:
    """An app writes to the share while it starts, and until its containers have ended."""
    name, now = objects.name(body), computer.world.now
    if computer.is_reachable and name not in app.unmounting:
        computer.load_until = max(computer.load_until, now)
    if objects.is_deleting(body) and name not in app.unmounting:
        computer.end_import(app)
    if is_gone:
        app.mounts.discard(name)
        app.unmounting.pop(name, None)
        return
    app.mounts.add(name)
    if objects.is_finished_pod(body):
        app.unmounting.setdefault(name, now)


def _read_display(status: JsonObject) -> Display:
    """Return what `status` and `explain` show. A condition counts only if its message is part of the shown reason."""
    conditions = {entry["type"]: entry for entry in status.get("conditions", ())}
    text = conditions.pop("Ready", {}).get("message", "")
    causes = {entry["source"] for entry in status.get("requests", ()) if not entry.get("overruledBy")}
    causes |= {entry["reason"] for entry in status.get("powerOffDelays", ())}
    for entry in conditions.values():
        message = entry.get("message", "").rstrip(".")
        if message and message in text:
            causes |= {entry["type"], entry["reason"]}
    return Display(status.get("displayStatus", ""), text, frozenset(causes), _waking(status))


def _waking(status: JsonObject) -> tuple[str, int] | None:
    for entry in status.get("requests", ()):
        if entry["source"] == "Connection" and entry.get("wakes", True) and not entry.get("overruledBy"):
            client, port = _CONNECTION.search(entry["requester"]).groups()
            return client, int(port)
    return None
