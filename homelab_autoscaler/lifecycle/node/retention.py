"""Decides whether a machine's Kubernetes Node is kept or deleted while the machine is off.

Storage systems treat a deleted Node as permanently removed, and some then delete its volumes. With `nodeObjects: Auto`,
the Node is therefore kept if it has any sign of node-local storage. A CSI driver deregisters when its pod stops, so the
slot's `remembered-node` keeps the answer from when the machine last ran. The Node is deleted only if neither that
answer nor the current one requires it. See docs/guides/storage.md.
"""

import threading
from datetime import timedelta
from fnmatch import fnmatchcase
from typing import TYPE_CHECKING, Any, Final

from homelab_api.conditions import new_condition, sanitize_message
from homelab_api.control_plane import is_control_plane
from homelab_api.core import CSINode, PersistentVolume
from homelab_api.core.scheduling import PodManifest
from homelab_api.v2alpha1 import NodeObjects, PowerState, SlotCondition
from homelab_autoscaler.phase import is_being_scaled_down
from homelab_autoscaler.phase.usable import drain_taint_time
from homelab_autoscaler.runtime import ApiError
from homelab_autoscaler.runtime.client.objects import get_or_none
from homelab_autoscaler.runtime.errors import UnreadableError
from homelab_autoscaler.slot.boot.record import Outcome
from homelab_autoscaler.slot.remembered_node import LocalStorage, RememberedNode, StorageReason, is_restricted_label
from homelab_autoscaler.slot.selectors import NODE_NAME, equal_labels, matches, node_terms

if TYPE_CHECKING:
    from homelab_api.core import CoreNode
    from homelab_api.core.storage import NodeSelectorTerm
    from homelab_api.meta import Condition, KubeObject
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
_CEPH_DAEMONS: Final = "app in (rook-ceph-osd,rook-ceph-mon)"
"""Selects the pods with which Rook stores data on a node. They need neither a volume nor a driver of their own."""
_DISTRIBUTION_FINALIZERS: Final = frozenset(
    f"wrangler.cattle.io/{name}" for name in ("node", "managed-etcd-controller", "cisnetworkpolicy-node")
)
"""Finalizers that k3s and RKE2 add to every Node. `nodeObjects: Auto` keeps such a Node, even without storage."""
_SHARED_LABEL_NAMES: Final = frozenset({"zone", "region", "os", "arch"})
"""The last part of label keys that many nodes share. Any other key may single out one node."""
_DRIVER_STARTUP_TIME: Final = timedelta(minutes=10)
"""For this long after a boot, a missing CSI driver may just not have registered yet."""
_LIST_MAX_AGE: Final = 60.0
"""Seconds for which all slots share one list of a kind. A deletion always uses a new list."""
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
        self._lists: dict[type[KubeObject], tuple[float, list[Any]]] = {}

    def may_delete(self, snapshot: SlotSnapshot, node: CoreNode) -> bool:
        """Return whether the Node may be deleted, given that its machine is off. Call this before every deletion."""
        if snapshot.is_foreign_node or _configured_reason(snapshot) is not None:
            return False
        if _may_be_suspended(snapshot):
            return False  # A kubelet that resumes never registers again.
        if _policy(snapshot) is NodeObjects.DELETE:
            return True
        if _distribution_finalizer(node):
            return False
        return stored_finding(snapshot) is None and self._inspect(snapshot.slot, node, max_list_age=0) is None

    def assess(self, snapshot: SlotSnapshot) -> LocalStorage | None:
        """Return the finding that the slot's record should have.

        A running machine is inspected whatever the pool's setting is, because that can change while the machine is off.
        """
        finding, node = stored_finding(snapshot), snapshot.node
        if node is not None and not snapshot.is_foreign_node and not snapshot.shutdown_progress.in_progress:
            if snapshot.power is PowerState.ON:
                # A shutdown keeps this answer.
                is_final = snapshot.live_claim is None and bool(finding or snapshot.owning_claim)
                current = self._inspect(snapshot.slot, node, 0 if is_final else _LIST_MAX_AGE)
                finding = current if _replaces(current, finding, snapshot) else finding
            elif finding is None and _policy(snapshot) is NodeObjects.AUTO and _configured_reason(snapshot) is None:
                finding = self._inspect(snapshot.slot, node, _LIST_MAX_AGE)
        return finding

    def _inspect(self, slot: Node, node: CoreNode, max_list_age: float) -> LocalStorage | None:
        """Return the current finding. Drivers and daemons come first, because a shutdown can remove those signs."""
        checks = (
            (StorageReason.DRIVER, self._describe_driver, "its CSINode cannot be read"),
            (StorageReason.DRIVER, self._describe_ceph_daemon, "pods cannot be listed"),
            (StorageReason.FINALIZER, _describe_finalizer, ""),
            (StorageReason.VOLUME, self._describe_pinned_volume, "PersistentVolumes cannot be listed"),
        )
        errors = []
        for reason, describe, failure in checks:
            try:
                if detail := describe(node, max_list_age):
                    return LocalStorage(reason, sanitize_message(detail, _MAX_DETAIL_LENGTH))
            except ApiError as error:
                errors.append(f"{failure}: {error.message}")
        if _is_down_since_before_slot(node, slot):
            errors.append(_DRIVERS_UNKNOWN)
        if not errors:
            return None
        detail = f"the node may have local storage, and {errors[0]}"
        return LocalStorage(StorageReason.UNKNOWN, sanitize_message(detail, _MAX_DETAIL_LENGTH))

    def _describe_driver(self, node: CoreNode, _max_list_age: float) -> str:
        csi_node = get_or_none(self._client, CSINode, node.name)
        if csi_node is None:
            return ""
        if csi_node.unreadable_reason:
            raise UnreadableError(csi_node.unreadable_reason)
        local_drivers = (
            driver.name
            for driver in csi_node.spec.drivers or []
            if _is_local_driver(driver.name) or any(map(_may_identify_node, driver.topology_keys or []))
        )
        name = min(local_drivers, default="")
        return name and f"the node uses the node-local storage driver {name}"

    def _describe_ceph_daemon(self, node: CoreNode, max_list_age: float) -> str:
        pods = self._list(PodManifest, max_list_age, _CEPH_DAEMONS)
        app = min((pod.metadata.labels.get("app", "") for pod in pods if _belongs_to(pod, node)), default="")
        return app and f"Rook stores data on the node with a pod of {app}"

    def _describe_pinned_volume(self, node: CoreNode, max_list_age: float) -> str:
        volumes = self._list(PersistentVolume, max_list_age)
        name = min((volume.name for volume in volumes if _is_pinned(volume, node)), default="")
        unreadable = next((volume for volume in volumes if volume.unreadable_reason), None)
        if not name and unreadable is not None:
            raise UnreadableError(f"{unreadable.name}, {unreadable.unreadable_reason}")
        return name and f"PersistentVolume {name} is pinned to the node"

    def _list[T: KubeObject](self, kind: type[T], max_age: float, label_selector: str | None = None) -> list[T]:
        with self._lock:
            now = self._clock.monotonic()
            if kind not in self._lists or now - self._lists[kind][0] >= max_age:
                self._lists[kind] = now, list(self._client.list(kind, label_selector=label_selector).items)
            return self._lists[kind][1]


def _describe_finalizer(node: CoreNode, _max_list_age: float) -> str:
    name = next((name for name in node.metadata.finalizers if name not in _DISTRIBUTION_FINALIZERS), "")
    return name and f"the node has the finalizer {name}"


def _distribution_finalizer(node: CoreNode | None) -> str:
    return max(_DISTRIBUTION_FINALIZERS.intersection(node.metadata.finalizers), default="") if node else ""


def _may_be_suspended(snapshot: SlotSnapshot) -> bool:
    """Return whether a person may have suspended the machine, because it did not go down at its first command."""
    command, down_at = snapshot.command, snapshot.observation.since
    is_late = command.at and down_at and (down_at - command.at).total_seconds() > snapshot.power_off_wait
    return bool(
        snapshot.boot.is_reclaim_due or command.outcome is Outcome.ALREADY_OFF or is_late or command.is_repeated
    )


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


def _is_local_driver(name: str) -> bool:
    return any(fnmatchcase(name, pattern) for pattern in _LOCAL_DRIVERS)


def _labels_of(node: CoreNode) -> dict[str, str]:
    return {**node.metadata.labels, NODE_NAME: node.name}


def _belongs_to(pod: PodManifest, node: CoreNode) -> bool:
    """Return whether the pod runs on the Node, or waits for it because its node selector allows no other."""
    selector = pod.spec.node_selector
    is_waiting = any(map(_may_identify_node, selector)) and matches(equal_labels(selector), node.metadata.labels)
    return pod.spec.node_name == node.name if pod.spec.node_name else is_waiting


def _is_pinned(volume: PersistentVolume, node: CoreNode) -> bool:
    """Return whether the volume may be on the Node's disks. A local volume may be on any node that it selects."""
    spec = volume.spec
    is_local = spec.local is not None or spec.host_path is not None or (spec.csi and _is_local_driver(spec.csi.driver))
    if is_local and any(matches(term, _labels_of(node)) for term in node_terms(volume.node_terms)):
        return True
    return any(_pins(term, node) for term in volume.node_terms)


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
    if kept is None and _policy(snapshot) is NodeObjects.AUTO:
        has_storage = finding is not None and finding.reason is not StorageReason.UNKNOWN
        if not has_storage and (finalizer := _distribution_finalizer(snapshot.node)):
            kept = "DistributionFinalizer", f"k3s and RKE2 add the finalizer {finalizer} to every node"
        elif finding is not None:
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
