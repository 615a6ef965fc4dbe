"""Checks the pools: node names, nodes without a slot, Job placement, boot times and conditions."""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.conditions import Severity
from homelab_api.v2alpha1 import ClaimCondition, GroupCondition, SlotCondition
from homelab_autoscaler.doctor.finding import CheckOutcome, DoctorCheck, Finding, ok_finding, problem_finding
from homelab_autoscaler.settings import Settings

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.core import CoreNode
    from homelab_autoscaler.doctor.state import DoctorState


def check_node_names(state: DoctorState) -> Iterator[Finding]:
    """Check for slots whose node name differs from a registered node only by domain or letter case."""
    registered = {node.name for node in state.nodes}
    referenced = {slot.spec.kubernetes_node_name for slot in state.slots}
    has_problem = False
    for slot in state.slots:
        name = slot.spec.kubernetes_node_name
        similar = [other for other in registered - referenced if _short_hostname(other) == _short_hostname(name)]
        if name not in registered and similar:
            has_problem = True
            yield problem_finding(
                DoctorCheck.NODE_NAMES,
                f'names node "{name}", and there is "{similar[0]}": set spec.kubernetesNodeName to what the kubelet '
                "registers",
                f"node.infra/{slot.name}",
            )
    if not has_problem:
        yield ok_finding(DoctorCheck.NODE_NAMES, "no slot misses its node by a domain or a letter's case")


def _short_hostname(name: str) -> str:
    return name.lower().partition(".")[0]


def check_stray_nodes(state: DoctorState) -> Iterator[Finding]:
    """Check for nodes that have a pool's label but no slot. The operator would never power them off."""
    referenced = {slot.spec.kubernetes_node_name for slot in state.slots}
    pools = {group.name for group in state.groups}
    stray = [
        node.name
        for node in state.nodes
        if node.metadata.labels.get(names.LABEL_GROUP) in pools and node.name not in referenced
    ]
    if stray:
        yield problem_finding(
            DoctorCheck.STRAY_NODES,
            f"{', '.join(sorted(stray))}: in a pool by the label, and no slot names them. Declare slots "
            "(`homelab-autoscaler manifests pool --from-nodes`), or take the label off",
        )
    else:
        yield ok_finding(DoctorCheck.STRAY_NODES, "every node of a pool has its slot")


def check_job_placement(state: DoctorState) -> Iterator[Finding]:
    """Check that a node outside the pools can run lifecycle Jobs, which never run on a pool's machines."""
    referenced = {slot.spec.kubernetes_node_name for slot in state.slots}
    eligible_nodes = [
        node.name
        for node in state.nodes
        if names.LABEL_GROUP not in node.metadata.labels and node.name not in referenced and _can_run_jobs(node)
    ]
    if eligible_nodes:
        examples = ", ".join(sorted(eligible_nodes)[:3])
        yield ok_finding(DoctorCheck.JOB_PLACEMENT, f"power Jobs can run on {examples}")
    else:
        yield problem_finding(
            DoctorCheck.JOB_PLACEMENT,
            "power Jobs have nowhere to run: every node is a machine of a pool, not Ready, or tainted. Keep one node "
            "outside the pools; a control plane will do",
        )


def _can_run_jobs(node: CoreNode) -> bool:
    ready = node.condition("Ready")
    # Lifecycle Jobs tolerate the control plane taints, which have the same keys as the control plane labels.
    blocking_taints = [
        taint
        for taint in node.spec.taints
        if taint.effect != "PreferNoSchedule" and taint.key not in names.CONTROL_PLANE_LABELS
    ]
    return ready is not None and ready.status == "True" and not node.spec.unschedulable and not blocking_taints


def check_boot_times(state: DoctorState) -> Iterator[Finding]:
    """Check for boots that took more than half of their timeout. A slower boot could fail."""
    slow = False
    for claim in state.claims:
        requested_at = claim.spec.requested_at
        ready_at = claim.status.ready_at
        timeout = claim.spec.max_node_provision_time or timedelta(seconds=Settings().boot_budget)
        if requested_at is None or ready_at is None or ready_at - requested_at <= timeout / 2:
            continue
        slow = True
        yield problem_finding(
            DoctorCheck.BOOT_TIME,
            f"took {(ready_at - requested_at).total_seconds():.0f} s of {timeout.total_seconds():.0f} s to get ready: "
            "raise maxNodeProvisionTime of its Group, and the autoscaler's flag",
            f"nodeclaim/{claim.name}",
        )
    if not slow:
        yield ok_finding(DoctorCheck.BOOT_TIME, "no boot that is remembered came near its limit")


def check_conditions(state: DoctorState) -> Iterator[Finding]:
    """Report the conditions that are problems. Informational conditions are listed, but do not fail the check."""
    # Skip a terminal claim unless its machine may still be on. Its slot reports any problem that remains.
    claims = [claim for claim in state.claims if claim.holds_machine]
    healthy = True
    for kind, condition_types, objects in (
        ("group", GroupCondition, state.groups),
        ("node.infra", SlotCondition, state.slots),
        ("nodeclaim", ClaimCondition, claims),
    ):
        for obj in objects:
            for entry in obj.status.conditions:
                severity = condition_types.severity(entry)
                text = f"{entry.type}: {entry.message or entry.reason}"
                about = f"{kind}/{obj.name}"
                if severity is Severity.PROBLEM:
                    healthy = False
                    yield problem_finding(DoctorCheck.CONDITIONS, text, about)
                elif severity is Severity.NOTICE:
                    yield Finding(DoctorCheck.CONDITIONS, CheckOutcome.OK, text, about)
    if healthy:
        yield ok_finding(DoctorCheck.CONDITIONS, "no condition reports a problem")
