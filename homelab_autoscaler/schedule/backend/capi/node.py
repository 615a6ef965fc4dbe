"""Manages the cordon, taints and annotations of a Cluster API machine's node.

A patch that cordons or taints the node also annotates it with the ScheduledMachine's UID. Only nodes with that UID are
cleaned up, so an edited status cannot make the operator change another node.

The *desired* taints are those in the ScheduledMachine's `spec.nodeTaints`. The patch that adds them also records them
as *applied* in a node annotation. A crash therefore cannot lose track of a taint, and a recreated node starts without
a record. A taint is identified by key and effect, and is *managed* if it is in the record with its current value. The
rules are:

- A desired taint that is missing is added.
- A desired taint with the right value is kept, but does not become managed if another client added it.
- A desired taint with another value is updated if it is managed. Otherwise it is a conflict.
- An applied taint that is no longer desired is removed. If another client changed its value, it is a conflict.
- All other taints are kept.

A conflict does not prevent the other changes.
"""

import json
from dataclasses import dataclass
from typing import TYPE_CHECKING

from homelab_api import names, reserved_keys
from homelab_api.conditions import new_condition
from homelab_api.core import Taint
from homelab_api.fivespot.v1beta1 import (
    ANNOTATION_APPLIED_TAINTS,
    ANNOTATION_MACHINE_UID,
    MAX_ENTRIES,
    MachineCondition,
    MachineReason,
    NodeTaint,
)
from homelab_api.v2alpha1 import PowerState
from homelab_autoscaler.lifecycle.node.patches import cleanup_patch, undrain_patch
from homelab_autoscaler.phase import observed_power
from homelab_autoscaler.schedule.validation import validate_taints
from homelab_autoscaler.slot import annotation_values

if TYPE_CHECKING:
    from collections.abc import Sequence

    from homelab_api.core import CoreNode
    from homelab_api.fivespot.v1beta1 import ScheduledMachine
    from homelab_api.meta import Condition, JsonObject
    from homelab_autoscaler.lifecycle.node.writer import NodeWriter
    from homelab_autoscaler.runtime import ApiError


@dataclass(frozen=True, slots=True)
class TaintPlan:
    """The planned taints of a node.

    Attributes:
        taints: The complete new list of taints.
        managed: The taints to record as added by the operator, including earlier ones that are now in conflict.
        conflicts: Messages for changes that were skipped because they would overwrite another client's taint.
    """

    taints: tuple[Taint, ...]
    managed: tuple[NodeTaint, ...]
    conflicts: tuple[str, ...] = ()

    def patch(self, node: CoreNode) -> JsonObject:
        """Return the merge patch that applies the plan, or {} if the node already matches."""
        patch: JsonObject = {}
        if self.managed != applied_taints(node):
            entries = [_taint_json(taint) for taint in self.managed]
            text = json.dumps(entries, separators=(",", ":")) if entries else None
            patch["metadata"] = {"annotations": {ANNOTATION_APPLIED_TAINTS: text}}
        if list(self.taints) != node.spec.taints:
            patch["spec"] = {"taints": [taint.to_json() for taint in self.taints]}
        return patch


@dataclass(frozen=True, slots=True)
class _TaintDecision:
    """The decision for one taint: its new state on the node and in the record. None means absent."""

    on_node: Taint | None
    managed: NodeTaint | None
    conflict: str = ""


def _decide_taint(taint: Taint, applied: NodeTaint | None, desired: NodeTaint | None) -> _TaintDecision:
    """Apply the rules in the module docstring to a taint on the node. `applied` is its entry in the record, if any."""
    is_managed = applied is not None and _taint_value(applied) == _taint_value(taint)
    if desired is None:
        if applied is None:
            return _TaintDecision(on_node=taint, managed=None)
        if is_managed:
            return _TaintDecision(on_node=None, managed=None)
        conflict = f"{_describe_taint(taint)} was changed by a user or another controller, so it is not removed"
        return _TaintDecision(on_node=taint, managed=applied, conflict=conflict)
    if _taint_value(desired) == _taint_value(taint):
        return _TaintDecision(on_node=taint, managed=desired if is_managed else None)
    if is_managed:
        return _TaintDecision(on_node=_to_core_taint(desired), managed=desired)
    conflict = (
        f"{_describe_taint(taint)} was set by a user or another controller and conflicts with "
        f"{_describe_taint(desired)} in spec.nodeTaints. Remove one of them"
    )
    return _TaintDecision(on_node=taint, managed=applied, conflict=conflict)


def applied_taints(node: CoreNode) -> tuple[NodeTaint, ...]:
    """Return the taints that the node's annotation records as added by the operator. Empty if it is invalid."""
    try:
        entries = annotation_values.parse_json(node.metadata.annotations.get(ANNOTATION_APPLIED_TAINTS, "[]"))
        taints = tuple(NodeTaint.model_validate(entry) for entry in entries)
    except TypeError, ValueError:
        return ()
    # These taints are copied to the status, so a value that the CRD rejects would block every status update.
    return () if len(taints) > MAX_ENTRIES or any(validate_taints(taints)) else taints


def _has_invalid_record(node: CoreNode) -> bool:
    return node.metadata.annotations.get(ANNOTATION_APPLIED_TAINTS, "[]") != "[]" and not applied_taints(node)


def plan_taints(node: CoreNode, desired: Sequence[NodeTaint]) -> TaintPlan:
    """Plan the changes for the desired taints. Of two with the same key and effect, the first is used."""
    applied = {_taint_id(taint): taint for taint in applied_taints(node)}
    desired_by_id: dict[tuple[str, str], NodeTaint] = {}
    for taint in desired:
        if not reserved_keys.TAINTS.is_reserved(taint.key, taint.value):
            desired_by_id.setdefault(_taint_id(taint), taint)
    present = {_taint_id(taint) for taint in node.spec.taints}
    decisions = [
        _decide_taint(current, applied.get(_taint_id(current)), desired_by_id.get(_taint_id(current)))
        for current in node.spec.taints
    ]
    decisions += [
        _TaintDecision(on_node=_to_core_taint(missing), managed=missing)
        for key, missing in desired_by_id.items()
        if key not in present
    ]
    managed = sorted((decision.managed for decision in decisions if decision.managed is not None), key=_taint_id)
    return TaintPlan(
        taints=tuple(decision.on_node for decision in decisions if decision.on_node is not None),
        # Use None for an empty value, as `applied_taints` does, so that an unchanged record compares equal.
        managed=tuple(taint.model_copy(update={"value": taint.value or None}) for taint in managed),
        conflicts=tuple(decision.conflict for decision in decisions if decision.conflict),
    )


def unmanaged_taints(node: CoreNode) -> list[Taint]:
    """Return the node's taints, except those that the operator added and that are unchanged."""
    return list(plan_taints(node, desired=()).taints)


def _taint_id(taint: Taint | NodeTaint) -> tuple[str, str]:
    return taint.key, taint.effect


def _taint_value(taint: Taint | NodeTaint) -> str:
    """Return the taint's value. The API server does not distinguish an empty value from a missing one."""
    return taint.value or ""


def _to_core_taint(taint: NodeTaint) -> Taint:
    return Taint(key=taint.key, effect=taint.effect, value=taint.value or None)


def _taint_json(taint: NodeTaint) -> JsonObject:
    return {"key": taint.key, **({"value": taint.value} if taint.value else {}), "effect": taint.effect}


def _describe_taint(taint: Taint | NodeTaint) -> str:
    value = f"={taint.value}" if taint.value else ""
    return f"taint {taint.key}{value}:{taint.effect}"


def with_uid_annotation(node: CoreNode, machine: ScheduledMachine, patch: JsonObject) -> JsonObject:
    """Add the ScheduledMachine's UID annotation to a node patch. An empty patch stays empty."""
    if not patch or node.metadata.annotations.get(ANNOTATION_MACHINE_UID) == machine.uid:
        return patch
    metadata = patch.get("metadata", {})
    annotations = {**metadata.get("annotations", {}), ANNOTATION_MACHINE_UID: machine.uid}
    return {**patch, "metadata": {**metadata, "annotations": annotations}}


def uid_annotation_patch(node: CoreNode, machine: ScheduledMachine) -> JsonObject:
    """Return a patch that only sets the ScheduledMachine's UID annotation, or {} if the node has it."""
    if node.metadata.annotations.get(ANNOTATION_MACHINE_UID) == machine.uid:
        return {}
    return {"metadata": {"annotations": {ANNOTATION_MACHINE_UID: machine.uid}}}


def schedule_cleanup_patch(node: CoreNode, machine: ScheduledMachine) -> JsonObject:
    """Return a patch that removes the ScheduledMachine's cordon, taints and annotations, or {} if there are none."""
    if node.metadata.annotations.get(ANNOTATION_MACHINE_UID) != machine.uid:
        return {}
    patch = undrain_patch(node)
    spec = dict(patch.get("spec", {}))
    keys_to_remove: set[str] = {names.TAINT_DRAINING}
    # On a slot's node, the reclaimed taint belongs to the NodeReclaim and must stay.
    if names.LABEL_NAMESPACE not in node.metadata.labels:
        keys_to_remove.add(names.TAINT_RECLAIMED)
    remaining = [taint for taint in unmanaged_taints(node) if taint.key not in keys_to_remove]
    if remaining != node.spec.taints:
        spec["taints"] = [taint.to_json() for taint in remaining]
    removed = dict.fromkeys((ANNOTATION_MACHINE_UID, ANNOTATION_APPLIED_TAINTS))  # A None value deletes the key.
    annotations = {**patch.get("metadata", {}).get("annotations", {}), **removed}
    return {"metadata": patch.get("metadata", {}) | {"annotations": annotations}, **({"spec": spec} if spec else {})}


class NodeSyncer:
    """Keeps a node schedulable and correctly tainted while its schedule's window is open."""

    def __init__(self, node_writer: NodeWriter) -> None:
        self._node_writer = node_writer

    def clean_up(self, machine: ScheduledMachine, node: CoreNode) -> ApiError | None:
        """Remove the ScheduledMachine's cordon, taints and annotations. Return the API server's error, if any."""
        # On a protected node, the record on the node is not enough evidence that a taint is the operator's.
        known = {_taint_id(taint) for taint in (*(machine.spec.node_taints or ()), *machine.status.applied_node_taints)}
        return self._node_writer.try_apply(node, schedule_cleanup_patch(node, machine), own_taints=known)[1]

    def sync(
        self, machine: ScheduledMachine, node: CoreNode, *, managed_by_slot: bool
    ) -> tuple[CoreNode, Condition | None]:
        """Remove the operator's cordon from the node and apply `spec.nodeTaints`.

        Returns:
            The updated node and the NodeTainted condition. The condition is None if no taints are desired or applied.

        Raises:
            ConflictError: The node has changed since it was read.
        """
        # If a slot refers to the same node, leave the cordon to it, because the slot may be draining or reclaimed. The
        # node gets the slot's label only with the first claim, so the label cannot replace the caller's flag.
        managed_by_slot = managed_by_slot or names.LABEL_NAMESPACE in node.metadata.labels
        uncordon = {} if managed_by_slot else cleanup_patch(node)
        node, uncordon_error = self._node_writer.try_apply(node, uncordon)
        # The annotation marks the node as a worker, and tells the agent's controller which ScheduledMachine applies.
        node, _ = self._node_writer.try_apply(node, uid_annotation_patch(node, machine))
        if not machine.spec.node_taints and not applied_taints(node) and not _has_invalid_record(node):
            return node, None
        if reason := self._node_writer.protection_reason(node):
            self.clean_up(machine, node)
            return node, _tainted_condition(False, MachineReason.NODE_PROTECTED, f"{reason}, so it is not tainted")
        if observed_power(node) is not PowerState.ON:
            text = f"waiting for node {node.name} to become ready before applying spec.nodeTaints"
            return node, _tainted_condition(False, MachineReason.NODE_NOT_READY, text)
        taint_plan = plan_taints(node, machine.spec.node_taints or ())
        node, taint_error = self._node_writer.try_apply(
            node, with_uid_annotation(node, machine, taint_plan.patch(node))
        )
        error = taint_error or uncordon_error
        if error is not None:
            return node, _tainted_condition(False, MachineReason.PATCH_FAILED, f"node {node.name}: {error.message}")
        if _has_invalid_record(node):
            text = f"annotation {ANNOTATION_APPLIED_TAINTS} of node {node.name} has an invalid value. Remove it"
            return node, _tainted_condition(False, MachineReason.TAINT_OWNERSHIP_CONFLICT, text)
        return node, _plan_condition(node, taint_plan)


def _plan_condition(node: CoreNode, plan: TaintPlan) -> Condition:
    if plan.conflicts:
        text = f"node {node.name}: {'; '.join(plan.conflicts)}"
        return _tainted_condition(False, MachineReason.TAINT_OWNERSHIP_CONFLICT, text)
    return _tainted_condition(True, MachineReason.APPLIED, f"node {node.name} has all taints of spec.nodeTaints")


def no_node_conditions(machine: ScheduledMachine) -> tuple[Condition, ...]:
    """Return the NodeTainted condition for a machine without a reachable node, or () if no taints are desired."""
    if not machine.spec.node_taints:
        return ()
    return (
        new_condition(
            MachineCondition.NODE_TAINTED,
            None,
            MachineReason.NO_NODE_YET,
            "the operator has not found a node of the machine yet",
        ),
    )


def _tainted_condition(status: bool, reason: MachineReason, text: str) -> Condition:  # noqa: FBT001 - condition status
    return new_condition(MachineCondition.NODE_TAINTED, status, reason, text)
