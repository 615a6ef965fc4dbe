"""Admission of slots (Node) and pools (Group)."""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_api.v2alpha1 import Group, Node
from homelab_api.v2alpha1.power import Sleep
from homelab_autoscaler.pool_policy import never_ready, unknown_capacity
from homelab_autoscaler.runtime.webhook import AdmissionRequest, Decision, FieldCause, allow
from homelab_autoscaler.schedule.machine_rules import pattern_faults, pattern_warnings
from homelab_autoscaler.webhook.refusal import refuse

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from homelab_api.v2alpha1 import NodeClaim
    from homelab_autoscaler.pod_policy import PodPolicy


class SlotAdmission:
    """Decides about slots.

    Args:
        group_of: the Group of a namespace and name, if there is one.
        slots_of_node: every slot that names a Kubernetes node.
        claims_of: every claim that names the slot of a namespace and name.
        policy: what pods of slots may name.
        held: whether a NodeReclaim names the slot of a namespace and name.
    """

    def __init__(
        self,
        group_of: Callable[[str, str], Group | None],
        slots_of_node: Callable[[str], Iterable[Node]],
        claims_of: Callable[[str, str], Iterable[NodeClaim]],
        policy: PodPolicy,
        held: Callable[[str, str], bool],
    ) -> None:
        self._group_of = group_of
        self._slots_of_node = slots_of_node
        self._claims_of = claims_of
        self._policy = policy
        self._held = held

    def __call__(self, request: AdmissionRequest) -> Decision:
        """One review."""
        if request.operation not in {"CREATE", "UPDATE"} or request.subresource:
            return allow()
        slot = request.decode(Node)
        if slot.marked:
            return allow()
        before = request.decode_old(Node) if request.operation == "UPDATE" else None
        causes = [
            *self._node_name_causes(slot, before),
            *self._taint_causes(slot, before),
            *self._pod_causes(slot, before),
            *self._pattern_causes(slot, before),
        ]
        warnings = list(self._warnings(slot))
        if causes:
            return refuse(causes, warnings)
        return allow(*warnings)

    def _node_name_causes(self, slot: Node, before: Node | None) -> Iterable[FieldCause]:
        name = slot.spec.kubernetes_node_name
        path = "spec.kubernetesNodeName"
        if before is not None and before.spec.kubernetes_node_name == name:
            return
        if before is not None:
            live = next((claim for claim in self._claims_of(slot.namespace, slot.name) if claim.live), None)
            if live is not None:
                yield FieldCause(
                    path,
                    f'Forbidden: cannot change while NodeClaim "{live.name}" is live: end the claim first',
                    "FieldValueForbidden",
                )
            elif self._held(slot.namespace, slot.name):  # The reclaim would clear the other node.
                text = (
                    f"Forbidden: cannot change while its owner has the machine: `homelab-autoscaler return {slot.name}`"
                )
                yield FieldCause(path, text, "FieldValueForbidden")
        other = next(
            (o for o in self._slots_of_node(name) if (o.namespace, o.name) != (slot.namespace, slot.name)), None
        )
        if other is not None:
            yield FieldCause(
                path,
                f'Duplicate value: "{name}" belongs to slot {other.namespace}/{other.name}: one slot per node',
                "FieldValueDuplicate",
            )

    def _taint_causes(self, slot: Node, before: Node | None) -> Iterable[FieldCause]:
        group = self._group_of(slot.namespace, slot.group) if slot.group else None
        if group is None:
            return
        known = set(never_ready(before, group)) if before is not None and before.group == slot.group else set()
        for path, text in never_ready(slot, group):
            if path.startswith("spec.") and (path, text) not in known:
                yield FieldCause(path, f"Invalid value: {text}", "FieldValueInvalid")

    def _pod_causes(self, slot: Node, before: Node | None) -> Iterable[FieldCause]:
        """Only what this write brings in: a slot that was there before a policy must stay editable."""
        known = set(self._policy.violations(before)) if before is not None else set()
        for path, text in self._policy.violations(slot):
            if (path, text) not in known:
                yield FieldCause(path, f"Forbidden: {text}", "FieldValueForbidden")

    def _pattern_causes(self, slot: Node, before: Node | None) -> Iterable[FieldCause]:
        known = set(before.spec.kill_if_commands) if before is not None else set()
        for fault in pattern_faults(slot.spec.kill_if_commands):
            if fault.value not in known:
                yield FieldCause(fault.field, f"Invalid value: {fault.text}", "FieldValueInvalid")

    def _warnings(self, slot: Node) -> Iterable[str]:
        yield from pattern_warnings(slot.spec.kill_if_commands)
        if not slot.group:
            yield 'label "infra.homecluster.dev/group" is not set: the slot belongs to no pool until it is'
        elif self._group_of(slot.namespace, slot.group) is None:
            yield f'Group "{slot.group}" is not in namespace "{slot.namespace}" yet: the slot waits for it'
        if slot.spec.power is not None and slot.spec.power.sleep is Sleep.KEEP_NODE:
            yield (
                "spec.power.sleep: keepNode leaves the Node of a machine that sleeps, and Cluster Autoscaler before "
                "1.36 counts it as unready: use restart where the machine can restart its kubelet when it wakes"
            )
        if slot.spec.reclaim_pod_spec is not None:
            yield (
                "spec.reclaimPodSpec leaves the machine running outside the cluster: it returns only if its startup "
                "also rejoins a machine that is on, which switching the power on does not"
            )
        for path, text in self._policy.tokens_not_mounted(slot):
            yield f"{path}: {text}"


class GroupAdmission:
    """Refuses a Group that waits for what its slots put on their nodes, and warns of what it cannot do.

    Args:
        slots_of: every slot of the Group of a namespace and name.
    """

    def __init__(self, slots_of: Callable[[str, str], Iterable[Node]]) -> None:
        self._slots_of = slots_of

    def __call__(self, request: AdmissionRequest) -> Decision:
        """One review."""
        if request.operation not in {"CREATE", "UPDATE"} or request.subresource:
            return allow()
        group = request.decode(Group)
        before = request.decode_old(Group) if request.operation == "UPDATE" else None
        slots = list(self._slots_of(group.namespace, group.name))
        warnings = list(self._warnings(group, slots))
        causes = [] if group.marked else list(self._taint_causes(group, before, slots))
        return refuse(causes, warnings) if causes else allow(*warnings)

    def _taint_causes(self, group: Group, before: Group | None, slots: Iterable[Node]) -> Iterable[FieldCause]:
        for slot in slots:
            known = set(never_ready(slot, before)) if before is not None else set()
            for path, text in never_ready(slot, group):
                if path.startswith("spec.") and (path, text) not in known:
                    yield FieldCause(
                        "spec.nodeReadinessTaints",
                        f'Invalid value: slot "{slot.name}" {path}: {text}',
                        "FieldValueInvalid",
                    )

    def _warnings(self, group: Group, slots: Sequence[Node]) -> Iterable[str]:
        if slots and group.spec.min_size > len(slots):
            yield f"spec.minSize is {group.spec.min_size}, but the pool has {len(slots)} slots: it cannot be reached"
        unknown = unknown_capacity(group, slots)
        if unknown:
            yield unknown
