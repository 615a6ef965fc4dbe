"""Copies the Nodes, the workloads' pods and the displayed status from the API server to each `Computer`."""

import re
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.views.connections import connection_report
from homelab_autoscaler.views.machine import group_by_slot
from homelab_autoscaler.views.snapshot import PoolSnapshot
from kube_sandbox.apimachinery import objects
from virtual.combinations.household.computer import Display, Pod

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from homelab_api.meta import JsonObject
    from kube_sandbox.apiserver.store.objects import Change
    from virtual.combinations.household.computer import Computer
    from virtual.combinations.household.person import Household

TOLERATE_ALL: Final = [{"operator": "Exists"}]
_CONNECTION: Final = re.compile(r"([\d.]+), port (\d+)")


class Observer:
    """A listener for the API server's store."""

    def __init__(self, household: Household) -> None:
        self._household = household
        self._cordoned_at: dict[str, float] = {}

    def __call__(self, change: Change) -> None:
        name, is_gone = change.stored.key.name, change.type == "DELETED"
        if change.collection == "/pods":
            self._on_pod(change.stored.load(), is_gone=is_gone)
        elif change.collection == "/nodes" and (computer := self._computer_of_node(name)):
            self._on_node(computer, None if is_gone else change.stored.load())
        elif change.collection == f"{names.GROUP}/nodes" and (computer := self._computer_of_node(f"node-{name}")):
            slot = change.stored.load()
            computer.display = _read_display(objects.status(slot), self._ignored(slot) if computer.clients else ())

    def _ignored(self, slot: JsonObject) -> Iterator[tuple[str, int]]:
        """Yield each client and port that `explain` and the web UI show as ignored now."""
        cluster = self._household.cluster
        (machine,) = group_by_slot(PoolSnapshot(slots=(Node.from_json(slot),), at=cluster.time.now()))
        for client in connection_report(machine.slot_snapshot(cluster.settings), cluster.settings).ignored_clients:
            if client.port and "is ignored" in client.text:
                yield client.address, client.port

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

    def _on_pod(self, body: JsonObject, *, is_gone: bool) -> None:
        name, workload = objects.name(body), objects.labels(body).get("app")
        if workload is None:
            return
        pod = self._read_pod(body, workload)
        for computer in self._household.machines:
            before = computer.pods.pop(name, None)
            is_known = workload in computer.workloads or before is not None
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


def _read_display(status: JsonObject, ignored: Iterable[tuple[str, int]]) -> Display:
    """Return what `status` and `explain` show. A condition counts only if its message is part of the shown reason."""
    conditions = {entry["type"]: entry for entry in status.get("conditions", ())}
    text = conditions.pop("Ready", {}).get("message", "")
    causes = {entry["source"] for entry in status.get("requests", ()) if not entry.get("overruledBy")}
    causes |= {entry["reason"] for entry in status.get("powerOffDelays", ())}
    for entry in conditions.values():
        message = entry.get("message", "").rstrip(".")
        if message and message in text:
            causes |= {entry["type"], entry["reason"]}
    return Display(status.get("displayStatus", ""), text, frozenset(causes), _waking(status), frozenset(ignored))


def _waking(status: JsonObject) -> tuple[str, int] | None:
    for entry in status.get("requests", ()):
        if entry["source"] == "Connection" and entry.get("wakes", True) and not entry.get("overruledBy"):
            client, port = _CONNECTION.search(entry["requester"]).groups()
            return client, int(port)
    return None
