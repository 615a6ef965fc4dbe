"""Keeps a machine's labels, taints and annotations when its Node object is deleted.

Data flows in one direction at a time. A new Node of the same machine gets the remembered keys that it lacks, together
with a marker, in one patch. From then on the Node is the source of truth and the slot's record follows it. That is why
a key that a user removes stays removed, and why a crash at any point loses nothing.

See docs/design/remembered-nodes.md.
"""

from dataclasses import replace
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.conditions import new_condition
from homelab_api.control_plane import is_control_plane
from homelab_api.v2alpha1 import PowerState, SlotCondition
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.node.applied import applied_keys
from homelab_autoscaler.lifecycle.node.features import with_features
from homelab_autoscaler.lifecycle.node.retention import stored_finding
from homelab_autoscaler.lifecycle.observation.identity import recorded_identity, reported_identity
from homelab_autoscaler.phase import labels_in_service
from homelab_autoscaler.runtime import patch_metadata
from homelab_autoscaler.slot.configured_metadata import configured_metadata
from homelab_autoscaler.slot.remembered_node import (
    MAX_RECORD_BYTES,
    RememberedNode,
    describe_keys,
    is_in_kubernetes_domain,
    is_remembered,
    taint_checksum,
)

if TYPE_CHECKING:
    from collections.abc import Mapping

    from homelab_api.core import CoreNode
    from homelab_api.meta import Condition, JsonObject
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.lifecycle.node.writer import NodeWriter
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.runtime import Client, EventRecorder
    from homelab_autoscaler.slot.machine_identity import MachineIdentity


def restore_patch(snapshot: SlotSnapshot) -> JsonObject:
    """Return the patch that adds the remembered keys to a new Node of the same machine, or {} if it needs none."""
    node, record = slot_node(snapshot), RememberedNode.read(snapshot.slot)
    if node is None or record is None or not _is_same_machine(record, node):
        return {}
    if node.uid == record.uid or _was_restored(node):
        return {}
    record = _without_spec_keys(record, snapshot, node, set())
    existing = labels_in_service(node)
    labels = {key: value for key, value in record.labels.items() if key not in existing}
    if node.name != record.name:  # Only the name is authenticated. Any kubelet can report the recorded IDs.
        labels = {key: value for key, value in labels.items() if not is_in_kubernetes_domain(key)}
    annotations = {key: value for key, value in record.annotations.items() if key not in node.metadata.annotations}
    present = {(taint.key, taint.effect) for taint in node.spec.taints}
    taints = [taint for taint in record.taints if (taint.key, taint.effect) not in present]
    if not (labels or annotations or taints):
        return {}
    patch: JsonObject = {
        "metadata": {"labels": labels, "annotations": {**annotations, names.ANNOTATION_METADATA_RESTORED: node.uid}}
    }
    if taints:
        patch["spec"] = {"taints": [taint.to_json() for taint in (*node.spec.taints, *taints)]}
    return patch


def mark_pool_member(removal_writer: NodeWriter, snapshot: SlotSnapshot, own_node: str) -> CoreNode | None:
    """Label a new Node of a machine that the pool has used before. Return the Node if it was patched.

    The label keeps the operator's pod away, even if no claim takes the Node through the readiness gate. A worker that
    the operator has just powered on has not joined the control plane, whatever markers its kubelet registers.

    Raises:
        ConflictError: The Node has changed since it was read.
    """
    node, claim = snapshot.node, snapshot.owning_claim
    if node is None or names.LABEL_NAMESPACE in node.metadata.labels or node.name == own_node:
        return None
    if snapshot.never_used or not is_remembered(snapshot.slot, node.name):
        return None
    labels = {names.LABEL_NAMESPACE: snapshot.slot.namespace}
    requested_at = claim.status.power_requested_at if claim and not claim.status.ready_at else None
    created_at = node.metadata.creation_timestamp
    if is_control_plane(node) and requested_at and created_at and requested_at <= created_at:
        labels[names.LABEL_WORKER] = "true"
    patched, _ = removal_writer.try_apply(node, {"metadata": {"labels": labels}})
    return None if patched is node else patched


def remember_node(
    client: Client, recorder: EventRecorder, snapshot: SlotSnapshot, drivers: Mapping[str, int] | None = None
) -> None:
    """Update the slot's record from its Node, if that changes the record.

    `drivers` has the number of devices that each DRA driver publishes for the Node. It is None if that is not known.

    Raises:
        ConflictError: The slot has changed since it was read.
    """
    slot = snapshot.slot
    old = RememberedNode.read(slot)
    new = _updated_record(snapshot, old, drivers)
    if not (changes := RememberedNode.changes(slot, new)):
        return
    patch_metadata(client, slot, {"annotations": changes})
    if old and old.metadata_keys and snapshot.node and not _is_same_machine(old, snapshot.node):
        message = (
            f"node {snapshot.node_name} reports other hardware IDs than before, so it did not get the labels, taints "
            f"and annotations of the previous machine ({describe_keys(old.metadata_keys, len(old.metadata_keys))}). "
            "Set them again if they still apply"
        )
        recorder.event(slot, "Warning", events.NODE_METADATA_NOT_RESTORED, message)


def dropped_keys_condition(slot: Node) -> Condition | None:
    """Return a condition if some of the Node's keys did not fit into the record."""
    record = RememberedNode.read(slot)
    if record is None or not record.dropped_key_count:
        return None
    message = (
        f"the labels, taints and annotations of node {record.name} exceed {MAX_RECORD_BYTES // 1024} KiB, so these are "
        f"lost when the Node object is deleted: {describe_keys(record.dropped_keys, record.dropped_key_count)}. "
        "Shorten or remove some, or set spec.nodeObjects: Keep on the Group"
    )
    return new_condition(SlotCondition.NODE_METADATA_DROPPED, True, "RecordTooLarge", message)


def _updated_record(
    snapshot: SlotSnapshot, old: RememberedNode | None, drivers: Mapping[str, int] | None
) -> RememberedNode | None:
    """Return the record that the slot should have now."""
    node = slot_node(snapshot)
    if node is None or restore_patch(snapshot):
        return old
    is_ready = snapshot.power is PowerState.ON
    if old is None or not _is_same_machine(old, node):
        # The first Node is recorded even if it is not Ready, because the next boot may delete it.
        is_replacement = old is None or (is_ready and not snapshot.identity.maybe_wrong_message)
        return _record_of(snapshot, node, None, drivers) if is_replacement else old
    if node.uid == old.uid:
        return _record_of(snapshot, node, old, drivers)
    if not is_ready and not _was_restored(node):
        return old
    new = _record_of(snapshot, node, old, drivers)
    if is_ready:
        return new
    # A Node that has never been Ready may have startup taints that no Group lists, so take no new taints from it.
    known = {(taint.key, taint.effect) for taint in old.taints}
    taints = [taint for taint in new.taints if (taint.key, taint.effect) in known]
    return replace(new, uid=old.uid, taints=taints)


def _record_of(
    snapshot: SlotSnapshot, node: CoreNode, old: RememberedNode | None, drivers: Mapping[str, int] | None
) -> RememberedNode:
    """Build the record of a Node. `old` is the last record of the same machine, which may be of an earlier Node."""
    previous = old if old is not None and old.uid == node.uid else RememberedNode()
    labels, annotations = labels_in_service(node), dict(node.metadata.annotations)
    if names.ANNOTATION_SCALE_DOWN_DISABLED_BY_OPERATOR in annotations:
        annotations.pop(names.ANNOTATION_SCALE_DOWN_DISABLED, None)
    # A taint stays on the Node when it is removed from the spec. It must not be mistaken for a user's taint then.
    spec_taints = configured_metadata(snapshot.slot, snapshot.group).taints
    from_spec = set(map(taint_checksum, node.spec.taints)) & {
        *map(taint_checksum, spec_taints),
        *previous.spec_taint_checksums,
    }

    # Some controllers keep a heartbeat in an annotation. Copying each beat would keep an idle operator writing, so
    # repeated changes are only recorded once the Node is not Ready, which is before it is deleted.
    changing = {
        key
        for key, value in previous.annotations.items()
        if key in annotations and (key in previous.changing_annotations or annotations[key] != value)
    }
    if snapshot.power is PowerState.ON:
        annotations |= {key: previous.annotations[key] for key in changing.intersection(previous.changing_annotations)}

    identity = _identity_to_record(snapshot, node)
    record = RememberedNode(
        name=node.name,
        uid=node.uid,
        system_uuid=identity.system_uuid,
        machine_id=identity.machine_id,
        architecture=labels.get(names.LABEL_ARCH, ""),
        operating_system=labels.get(names.LABEL_OS, ""),
        labels=labels,
        taints=node.spec.taints,
        annotations=annotations,
        spec_taint_checksums=sorted(from_spec),
        changing_annotations=sorted(changing),
        local_storage=stored_finding(snapshot),
    )
    record = _without_spec_keys(record.sanitized(), snapshot, node, from_spec)
    return with_features(record, old, snapshot, node, drivers).bounded()


def _identity_to_record(snapshot: SlotSnapshot, node: CoreNode) -> MachineIdentity:
    """Return the Node's IDs, or the recorded ones if the Node may be another slot's machine.

    IDs that two slots have recorded count as those of clones. A slot without IDs accepts that once its claim is ready.
    """
    recorded, claim = recorded_identity(snapshot.slot), snapshot.owning_claim
    is_accepted = not recorded.id_keys and claim is not None and claim.status.ready_at is not None
    return recorded if snapshot.identity.maybe_wrong_message and not is_accepted else reported_identity(node)


def _without_spec_keys(
    record: RememberedNode, snapshot: SlotSnapshot, node: CoreNode, from_spec: set[int]
) -> RememberedNode:
    """Remove readiness taints, and the keys that a spec lists or has put on the Node. `from_spec` lists such taints."""
    configured = configured_metadata(snapshot.slot, snapshot.group)
    readiness_taints = snapshot.group.spec.node_readiness_taints if snapshot.group else ()
    taints = from_spec | set(map(taint_checksum, (*configured.taints, *readiness_taints)))
    labels = applied_keys(node, "labels") | configured.labels.keys()
    annotations = applied_keys(node, "annotations") | configured.annotations.keys()
    return replace(
        record,
        labels={key: value for key, value in record.labels.items() if key not in labels},
        annotations={key: value for key, value in record.annotations.items() if key not in annotations},
        changing_annotations=[key for key in record.changing_annotations if key not in annotations],
        taints=[taint for taint in record.taints if taint_checksum(taint) not in taints],
    )


def slot_node(snapshot: SlotSnapshot) -> CoreNode | None:
    """Return the slot's Node, unless it belongs to another slot."""
    return None if snapshot.is_foreign_node else snapshot.node


def _was_restored(node: CoreNode) -> bool:
    return node.metadata.annotations.get(names.ANNOTATION_METADATA_RESTORED) == node.uid


def _is_same_machine(record: RememberedNode, node: CoreNode) -> bool:
    """Return whether the Node is the recorded machine.

    With a known mainboard, either the installation or the name may differ. Some systems create a new machine ID at each
    boot. Without one, both must match.
    """
    if node.uid == record.uid:
        return True
    identity = reported_identity(node)
    same_name, same_installation = node.name == record.name, identity.machine_id == record.machine_id
    if record.system_uuid:
        return identity.system_uuid == record.system_uuid and (same_name or same_installation)
    return same_name and (same_installation or not record.machine_id)
