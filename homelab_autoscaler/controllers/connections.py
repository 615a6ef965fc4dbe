"""The connections controller: tells the watcher about each machine, and stores what follows from its reports.

`connections/` has the decisions. The slot controller acts on the stored request.
"""

from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.core import ConfigMap, CoreNode
from homelab_api.meta import ObjectMeta
from homelab_api.v2alpha1 import Node, SlotCondition
from homelab_autoscaler.connections import conditions
from homelab_autoscaler.connections.decisions import MAX_DAILY_WAKES, after_use, next_record
from homelab_autoscaler.connections.messages import REPORTS, TARGETS
from homelab_autoscaler.connections.reports import WatcherReports
from homelab_autoscaler.connections.targets import build_target, machine_address, split_target_key, target_key
from homelab_autoscaler.controllers.error_reporter import ErrorReporter
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.rules.silence import boot_window
from homelab_autoscaler.lifecycle.status.writer import patch_slot_records
from homelab_autoscaler.runtime import (
    AlreadyExistsError,
    ControllerBuilder,
    Manager,
    MergePatch,
    Request,
    Result,
    patch_metadata,
)
from homelab_autoscaler.slot.connection_record import ConnectionRecord
from homelab_autoscaler.slot.following_apps import FollowingApps
from homelab_autoscaler.slot.machine_addresses import hosts_of_node
from homelab_autoscaler.timetable.tasks import tasks_of

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.meta import Condition
    from homelab_autoscaler.connections.messages import Target
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot


class ConnectionReconciler:
    """Reconciles the slots that have or had `spec.wakeOnConnection`."""

    def __init__(self, deps: ControllerDependencies) -> None:
        self._deps = deps
        self._reports = WatcherReports()

    def reconcile(self, request: Request) -> Result:
        """Publish the slot's target, and update its record and its condition."""
        deps, key = self._deps, target_key(request.namespace, request.name)
        slot = deps.cached.slots.get(request.name, request.namespace)
        has_setting = slot is not None and slot.spec.wake_on_connection is not None
        snapshot = deps.snapshots.read(request.namespace, request.name) if has_setting else None
        if snapshot is None:
            self._publish(key, None)
            if slot is not None and not slot.spec.unsupported_reason:
                self._update_slot(slot, ConnectionRecord(), None)
            return Result()
        target = build_target(snapshot.slot)
        obstacle = self._find_obstacle(target)
        self._publish(key, None if obstacle else target)
        if obstacle or target is None:
            self._update_slot(snapshot.slot, replace(ConnectionRecord.read(snapshot.slot), ignored=()), obstacle)
            return Result()
        return self._follow_report(snapshot, key, target)

    def _find_obstacle(self, target: Target | None) -> Condition | None:
        """Return why the watcher must not be given the target, or None."""
        if not self._deps.options.has_watcher:
            return conditions.WATCHER_DISABLED
        if target is None:
            return conditions.NO_ADDRESS
        node = self._find_node_at(str(target.address))
        return conditions.address_of_node(target, node) if node else None

    def _find_node_at(self, address: str) -> str:
        """Return the name of the node with this address, or "". A machine that is off may have no Node object."""
        cached = self._deps.cached
        registered = (node.name for node in cached.nodes.list() if address in hosts_of_node(node))
        slots = (s for s in cached.slots.list() if s.metadata.annotations.get(names.ANNOTATION_LAST_ADDRESS) == address)
        return next(registered, "") or next((slot.spec.kubernetes_node_name for slot in slots), "")

    def _follow_report(self, snapshot: SlotSnapshot, key: str, target: Target) -> Result:
        deps, now = self._deps, self._deps.clock.monotonic()
        reports = self._config_map(REPORTS)
        if stopped := self._reports.update(reports.data, now):
            patch_metadata(deps.client, reports, {}, data=dict.fromkeys(stopped))
            return Result(deps.settings.requeue_delay)
        found, expires_at = self._reports.find(key, target), self._reports.expires_at
        slot, record = snapshot.slot, ConnectionRecord.read(snapshot.slot)
        node, report = found or ("", None)
        if not snapshot.is_left_alone:
            window, app_nodes = boot_window(snapshot, deps.settings), FollowingApps.read(slot).node_addresses
            record = next_record(
                record, target, report, snapshot.boot, boot_window=window, now=snapshot.now, app_nodes=app_nodes
            )
            record = after_use(record) if _may_be_used_by_waker(snapshot, record) else record
        if report is not None:
            self._update_slot(slot, record, conditions.reported(target, report, node))
        elif self._reports.is_empty:
            self._update_slot(slot, record, conditions.WATCHER_NOT_RUNNING)
        else:  # A watcher is about to see the target, or is being replaced.
            self._store_record(slot, record)
        return Result() if expires_at is None else Result(expires_at - now)

    def _update_slot(self, slot: Node, record: ConnectionRecord, condition: Condition | None) -> None:
        """Make one write, whose watch event causes the next. A `condition` of None is removed."""
        if self._store_record(slot, record):
            return
        if condition is None:
            self._deps.slot_status.set_conditions(slot, drop=[SlotCondition.WAKE_ON_CONNECTION_READY])
        else:
            self._deps.slot_status.set_conditions(slot, condition)

    def _store_record(self, slot: Node, record: ConnectionRecord) -> bool:
        """Return whether the slot was patched. Warn about a client that has become frequent."""
        old = ConnectionRecord.read(slot)
        if record == old or not patch_slot_records(self._deps.client, slot, record.changes_or_removal(slot)):
            return False
        if old.request and set(record.frequent_clients) - set(old.frequent_clients):
            client = old.request.connection
            message = (
                f"{client.client_label} has woken {slot.name} more than {MAX_DAILY_WAKES} times in a day. If a timer "
                f"causes that, such as a backup or a library scan, add {client.client} to "
                "spec.wakeOnConnection.ignoreClients of the slot"
            )
            self._deps.recorder.event(slot, "Warning", events.FREQUENT_WAKES, message, dedupe=(message,))
        return True

    def _publish(self, key: str, target: Target | None) -> None:
        """Store the target in the ConfigMap, or remove it for None."""
        if not self._deps.options.has_watcher:
            return
        text = target and target.serialize()
        stored = self._config_map(TARGETS) if target else self._cached_config_map(TARGETS)
        if stored is not None and stored.data.get(key) != text:
            self._deps.client.patch(ConfigMap, TARGETS, names.WATCHER_NAMESPACE, MergePatch({"data": {key: text}}))

    def _config_map(self, name: str) -> ConfigMap:
        """Return one of the two ConfigMaps, and create it if it is missing. The watcher may not create any."""
        if stored := self._cached_config_map(name):
            return stored
        empty = ConfigMap(metadata=ObjectMeta(name=name, namespace=names.WATCHER_NAMESPACE))
        with suppress(AlreadyExistsError):  # Its watch event causes another reconcile.
            self._deps.client.create(empty)
        return empty

    def _cached_config_map(self, name: str) -> ConfigMap | None:
        return self._deps.cached.lister(ConfigMap, namespace=names.WATCHER_NAMESPACE).get(name, names.WATCHER_NAMESPACE)


def _may_be_used_by_waker(snapshot: SlotSnapshot, record: ConnectionRecord) -> bool:
    """Return whether the machine is in use, and none of its own tasks has been due since a connection woke it."""
    if record.request is None or not snapshot.activity.recently_used:
        return False
    tasks, woken_at = tasks_of(snapshot.slot), record.request.at
    return all(task.next_run(woken_at) > snapshot.now for task in (*tasks.waking, *tasks.frequent))


def setup(manager: Manager, deps: ControllerDependencies) -> None:
    """Register the connections controller."""

    def slots_in_use() -> Iterator[Node]:
        return (slot for slot in deps.cached.slots.list() if slot.spec.wake_on_connection)

    def slots_at_address_of(node: CoreNode) -> Iterator[Request]:
        hosts = hosts_of_node(node)
        return (Request(slot.namespace, slot.name) for slot in slots_in_use() if str(machine_address(slot)) in hosts)

    def slots_of_config_map(config_map: ConfigMap) -> Iterator[Request]:
        yield from (Request(slot.namespace, slot.name) for slot in slots_in_use())
        if config_map.name == TARGETS:  # A slot may have been deleted while the operator was down.
            yield from (Request(*split_target_key(key)) for key in config_map.data)

    builder = ControllerBuilder(manager, "connections").for_(Node, namespace=deps.options.namespace)
    if deps.options.has_watcher:
        builder.watches(ConfigMap, slots_of_config_map, namespace=names.WATCHER_NAMESPACE)
        builder.watches(CoreNode, slots_at_address_of)
    builder.complete(ErrorReporter(deps, ConnectionReconciler(deps)))
