"""Decides whether a machine's Kubernetes Node is kept or deleted while the machine is off.

Storage systems treat a deleted Node as permanently removed, and some then delete its volumes. With `nodeObjects: Auto`,
the Node is therefore kept if it has any sign of node-local storage. A CSI driver deregisters when its pod stops, so the
slot's `remembered-node` keeps the answer from when the machine last ran. The Node is deleted only if neither that
answer nor the current one requires it. See docs/guides/storage.md.
"""

import threading
from datetime import timedelta
from fnmatch import fnmatchcase
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import new_condition, sanitize_message
from homelab_api.control_plane import is_control_plane
from homelab_api.core import CSINode, PersistentVolume
from homelab_api.v2alpha1 import NodeObjects, PowerState, SlotCondition
from homelab_autoscaler.phase import is_being_scaled_down
from homelab_autoscaler.phase.usable import drain_taint_time
from homelab_autoscaler.runtime import ApiError
from homelab_autoscaler.runtime.client.objects import get_or_none
from homelab_autoscaler.runtime.errors import UnreadableError
from homelab_autoscaler.slot.power_off_command import Outcome
from homelab_autoscaler.slot.remembered_node import LocalStorage, RememberedNode, StorageReason, is_restricted_label

if TYPE_CHECKING:
    from homelab_api.core import CoreNode
    from homelab_api.core.storage import NodeSelectorTerm
    from homelab_api.meta import Condition
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.runtime import Client, Clock

DELETED_DESPITE_STORAGE: Final = "DeletedDespiteStorage"
"""The reason of the `NodeKept` condition if `nodeObjects: Delete` overrides a finding."""

_LOCAL_DRIVERS: Final = (
    "driver.longhorn.io",
    "*topolvm*",
    "*openebs*",
    "linstor.csi.linbit.com",
    "directpv-min-io",
    "pxd.portworx.com",
    "*hostpath*",
)
"""CSI drivers that store data on their nodes. Other such drivers are recognized by their topology keys."""
_SHARED_LABEL_NAMES: Final = frozenset({"zone", "region", "os", "arch"})
"""The last part of label keys that many nodes share. Any other key may single out one node."""
_DRIVER_STARTUP_TIME: Final = timedelta(minutes=10)
"""For this long after a boot, a missing CSI driver may just not have registered yet."""
_VOLUME_LIST_MAX_AGE: Final = 60.0
"""Seconds for which all slots share one list of PersistentVolumes. A deletion always uses a new list."""
_KEPT: Final = "the Node object is kept while the machine is off, because "
_DRIVERS_UNKNOWN: Final = "its CSI drivers are unknown until the machine has booted"
_MAX_DETAIL_LENGTH: Final = 400


class NodeRetention:
    """Looks for node-local storage. It writes nothing.

    It uses no informers, because a denied watch would keep the operator from starting.
    """

    def __init__(self, client: Client, clock: Clock) -> None:
        self._client = client
        self._clock = clock
        self._lock = threading.Lock()
        self._volumes: list[PersistentVolume] = []
        self._volumes_listed_at = float("-inf")

    def may_delete(self, snapshot: SlotSnapshot, node: CoreNode) -> bool:
        """Return whether the Node may be deleted, given that its machine is off. Call this before every deletion."""
        if snapshot.is_foreign_node or _configured_reason(snapshot) is not None:
            return False
        if _may_be_suspended(snapshot):
            return False  # A kubelet that resumes never registers again.
        if _policy(snapshot) is NodeObjects.DELETE:
            return True
        return stored_finding(snapshot) is None and self._inspect(snapshot.slot, node, max_list_age=0) is None

    def assess(self, snapshot: SlotSnapshot) -> LocalStorage | None:
        """Return the finding that the slot's record should have.

        A running machine is inspected whatever the pool's setting is, because that can change while the machine is off.
        """
        finding, node = stored_finding(snapshot), snapshot.node
        if node is not None and not snapshot.is_foreign_node and not snapshot.shutdown_progress.in_progress:
            if snapshot.power is PowerState.ON:
                is_final = finding is not None and snapshot.live_claim is None  # A shutdown keeps this answer.
                current = self._inspect(snapshot.slot, node, 0 if is_final else _VOLUME_LIST_MAX_AGE)
                finding = current if _replaces(current, finding, snapshot) else finding
            elif finding is None and _policy(snapshot) is NodeObjects.AUTO and _configured_reason(snapshot) is None:
                finding = self._inspect(snapshot.slot, node, _VOLUME_LIST_MAX_AGE)
        return finding

    def _inspect(self, slot: Node, node: CoreNode, max_list_age: float) -> LocalStorage | None:
        """Return the current finding. The driver comes first, because it is the only sign that a shutdown removes."""
        errors = []
        reason, detail = StorageReason.UNKNOWN, ""
        try:
            if driver := self._find_local_driver(node):
                reason, detail = StorageReason.DRIVER, f"the node uses the node-local storage driver {driver}"
        except ApiError as error:
            errors.append(f"its CSINode cannot be read: {error.message}")
        if not detail and node.metadata.finalizers:
            reason, detail = StorageReason.FINALIZER, f"the node has the finalizer {node.metadata.finalizers[0]}"
        try:
            if not detail and (volume := self._find_pinned_volume(node, max_list_age)):
                reason, detail = StorageReason.VOLUME, f"PersistentVolume {volume} is pinned to the node"
        except ApiError as error:
            errors.append(f"PersistentVolumes cannot be listed: {error.message}")
        if _is_down_since_before_slot(node, slot):
            errors.append(_DRIVERS_UNKNOWN)
        if not detail and errors:
            detail = f"the node may have local storage, and {errors[0]}"
        return LocalStorage(reason, sanitize_message(detail, _MAX_DETAIL_LENGTH)) if detail else None

    def _find_local_driver(self, node: CoreNode) -> str | None:
        csi_node = get_or_none(self._client, CSINode, node.name)
        if csi_node is None:
            return None
        if csi_node.unreadable_reason:
            raise UnreadableError(csi_node.unreadable_reason)
        local_drivers = (
            driver.name
            for driver in csi_node.spec.drivers or []
            if any(fnmatchcase(driver.name, pattern) for pattern in _LOCAL_DRIVERS)
            or any(map(_may_identify_node, driver.topology_keys or []))
        )
        return min(local_drivers, default=None)

    def _find_pinned_volume(self, node: CoreNode, max_list_age: float) -> str | None:
        with self._lock:
            now = self._clock.monotonic()
            if now - self._volumes_listed_at >= max_list_age:
                listed = self._client.list(PersistentVolume).items
                self._volumes = [volume for volume in listed if volume.node_terms or volume.unreadable_reason]
                self._volumes_listed_at = now
            volumes = self._volumes
        pinned = (volume.name for volume in volumes if any(_pins(term, node) for term in volume.node_terms))
        name = min(pinned, default=None)
        unreadable = next((volume for volume in volumes if volume.unreadable_reason), None)
        if name is None and unreadable is not None:
            raise UnreadableError(f"{unreadable.name}, {unreadable.unreadable_reason}")
        return name


def _may_be_suspended(snapshot: SlotSnapshot) -> bool:
    """Return whether a person may have suspended the machine, because it did not go down at its first command."""
    command, down_at = snapshot.command, snapshot.observation.since
    is_late = command.at and down_at and (down_at - command.at).total_seconds() > snapshot.power_off_wait
    return bool(snapshot.boot.is_owners or command.outcome is Outcome.ALREADY_OFF or is_late or command.is_repeated)


def stored_finding(snapshot: SlotSnapshot) -> LocalStorage | None:
    """Return the recorded finding. Without a record, the drivers of a Node that is drained or down are unknown."""
    record, node = RememberedNode.read(snapshot.slot), snapshot.node
    if record is None and node is not None and (node.status_unknown or drain_taint_time(node)):
        return LocalStorage(StorageReason.UNKNOWN, f"the node may have local storage, and {_DRIVERS_UNKNOWN}")
    return record.local_storage if record else None


def _is_down_since_before_slot(node: CoreNode, slot: Node) -> bool:
    """Return whether the Node stopped being Ready before the slot was created, so its drivers were never inspected."""
    ready, created_at = node.condition("Ready"), slot.metadata.creation_timestamp
    if ready is None or ready.status == "True" or ready.last_transition_time is None or created_at is None:
        return False
    return ready.last_transition_time < created_at


def _may_identify_node(label_key: str) -> bool:
    return label_key.rpartition("/")[2] not in _SHARED_LABEL_NAMES


def _pins(term: NodeSelectorTerm, node: CoreNode) -> bool:
    """Return whether a term of a volume's node affinity selects the Node by more than, for example, its zone.

    The Node's name counts even if the label is missing, because a driver may not have set its label yet.
    """
    requirements = [
        entry
        for entry in (*term.match_expressions, *term.match_fields)
        if entry.operator == "In" and _may_identify_node(entry.key)
    ]
    if any(node.name in entry.values for entry in requirements):
        return True
    return bool(requirements) and all(node.metadata.labels.get(entry.key) in entry.values for entry in requirements)


def _replaces(current: LocalStorage | None, stored: LocalStorage | None, snapshot: SlotSnapshot) -> bool:
    """Return whether the current answer for a Ready Node replaces the stored one.

    A driver is also missing after a drain, after Cluster Autoscaler has evicted its pod, and for a while after a boot.
    So a stored finding is dropped only while the node is in normal use.
    """
    if stored is None or (current is not None and current.reason is StorageReason.DRIVER):
        return True
    if current is not None and current.reason is StorageReason.UNKNOWN:
        return False
    if snapshot.node is None or snapshot.unusable_reason is not None or is_being_scaled_down(snapshot.node):
        return False
    if stored.reason is not StorageReason.DRIVER:
        return True
    claim = snapshot.owning_claim
    ready_at = claim.status.ready_at if claim is not None and claim.wants_machine else None
    return ready_at is not None and snapshot.now >= ready_at + _DRIVER_STARTUP_TIME


def _policy(snapshot: SlotSnapshot) -> NodeObjects:
    """Return the pool's setting. The Node is kept if the Group is missing or needs a newer version of the operator."""
    group = snapshot.group
    return NodeObjects.KEEP if group is None or group.spec.unsupported_reason else group.spec.node_objects


def _configured_reason(snapshot: SlotSnapshot) -> tuple[str, str] | None:
    """Return the condition reason and a clause if the Node is kept regardless of its storage, or None."""
    if snapshot.node is not None and is_control_plane(snapshot.node):
        return "ControlPlane", "it is a control plane node"
    if restricted := sorted(filter(is_restricted_label, snapshot.node.metadata.labels if snapshot.node else ())):
        return "RestrictedLabel", f"the operator may not restore its label {restricted[0]}"
    if _policy(snapshot) is NodeObjects.KEEP:
        return "PoolSetting", "the Group sets nodeObjects: Keep"
    if snapshot.slot.always_keeps_node(snapshot.group):
        return "Sleep", "the shutdown suspends the machine"
    return None


def node_kept_condition(snapshot: SlotSnapshot, finding: LocalStorage | None) -> Condition:
    """Return the slot's `NodeKept` condition for a result of `assess`."""
    kept = _configured_reason(snapshot)
    if finding is not None and kept is None and _policy(snapshot) is NodeObjects.AUTO:
        kept = finding.reason, finding.detail
    if kept is not None:
        reason, clause = kept
        return new_condition(SlotCondition.NODE_KEPT, True, reason, _KEPT + clause)
    if _policy(snapshot) is NodeObjects.AUTO:
        reason, clause = "NoLocalStorage", "no node-local storage has been found"
    elif finding is None or finding.reason is StorageReason.UNKNOWN:
        reason, clause = "PoolSetting", "the Group sets nodeObjects: Delete"
    else:
        reason, clause = DELETED_DESPITE_STORAGE, f"the Group sets nodeObjects: Delete, although {finding.detail}"
    message = f"the Node object is deleted after a power-off and registers again at the next boot, because {clause}"
    return new_condition(SlotCondition.NODE_KEPT, False, reason, message)
