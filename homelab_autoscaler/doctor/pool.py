"""Checks of pools: slots, their nodes, where Jobs can run, and how boots went."""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.polarity import Severity
from homelab_api.v2alpha1 import ClaimCondition, GroupCondition, SlotCondition
from homelab_autoscaler.doctor.finding import Check, Finding, Verdict, fine, found
from homelab_autoscaler.settings import Settings

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.core import CoreNode
    from homelab_autoscaler.doctor.facts import Facts


def node_names(facts: Facts) -> Iterator[Finding]:
    """Does a slot name its node as its kubelet does?"""
    there = {node.name for node in facts.nodes}
    named = {slot.spec.kubernetes_node_name for slot in facts.slots}
    wrong = False
    for slot in facts.slots:
        name = slot.spec.kubernetes_node_name
        alike = [node for node in there - named if _host(node) == _host(name)]
        if name not in there and alike:
            wrong = True
            yield found(
                Check.NODE_NAMES,
                f'names node "{name}", and there is "{alike[0]}": set spec.kubernetesNodeName to what the kubelet '
                "registers",
                f"node.infra/{slot.name}",
            )
    if not wrong:
        yield fine(Check.NODE_NAMES, "no slot misses its node by a domain or a letter's case")


def _host(name: str) -> str:
    return name.lower().partition(".")[0]


def stray_nodes(facts: Facts) -> Iterator[Finding]:
    """Nodes that look like machines of a pool, and that no slot names: nothing would switch them off."""
    named = {slot.spec.kubernetes_node_name for slot in facts.slots}
    pools = {group.name for group in facts.groups}
    stray = [
        node.name
        for node in facts.nodes
        if node.metadata.labels.get(names.LABEL_GROUP) in pools and node.name not in named
    ]
    if stray:
        yield found(
            Check.STRAY_NODES,
            f"{', '.join(sorted(stray))}: in a pool by the label, and no slot names them. Declare slots "
            "(`homelab-autoscaler manifests pool --from-nodes`), or take the label off",
        )
    else:
        yield fine(Check.STRAY_NODES, "every node of a pool has its slot")


def job_place(facts: Facts) -> Iterator[Finding]:
    """Power Jobs run on no machine of a pool: is there another node?"""
    named = {slot.spec.kubernetes_node_name for slot in facts.slots}
    places = [
        node.name
        for node in facts.nodes
        if names.LABEL_GROUP not in node.metadata.labels and node.name not in named and _takes_jobs(node)
    ]
    if places:
        yield fine(Check.JOB_PLACE, f"power Jobs can run on {', '.join(sorted(places)[:3])}")
    else:
        yield found(
            Check.JOB_PLACE,
            "power Jobs have nowhere to run: every node is a machine of a pool, not Ready, or tainted. Keep one node "
            "outside the pools; a control plane will do",
        )


def _takes_jobs(node: CoreNode) -> bool:
    ready = node.condition("Ready")
    barred = [
        taint
        for taint in node.spec.taints
        if taint.effect != "PreferNoSchedule" and taint.key not in names.CONTROL_PLANE_LABELS
    ]
    return ready is not None and ready.status == "True" and not node.spec.unschedulable and not barred


def boot_time(facts: Facts) -> Iterator[Finding]:
    """Boots that took more than half of the time that they had: the next slow one fails."""
    slow = False
    for claim in facts.claims:
        asked, ready = claim.spec.requested_at, claim.status.ready_at
        allowed = claim.spec.max_node_provision_time or timedelta(seconds=Settings().boot_budget)
        if asked is None or ready is None or ready - asked <= allowed / 2:
            continue
        slow = True
        yield found(
            Check.BOOT_TIME,
            f"took {(ready - asked).total_seconds():.0f} s of {allowed.total_seconds():.0f} s to get ready: raise "
            "maxNodeProvisionTime of its Group, and the autoscaler's flag",
            f"nodeclaim/{claim.name}",
        )
    if not slow:
        yield fine(Check.BOOT_TIME, "no boot that is remembered came near its limit")


def conditions(facts: Facts) -> Iterator[Finding]:
    """Report the conditions that are problems. Notices are listed too, but they do not fail the check."""
    # A claim that has ended is history. Its slot reports whatever is still wrong.
    claims = [claim for claim in facts.claims if claim.live or claim.committed]
    healthy = True
    for kind, types, objects in (
        ("group", GroupCondition, facts.groups),
        ("node.infra", SlotCondition, facts.slots),
        ("nodeclaim", ClaimCondition, claims),
    ):
        for obj in objects:
            for entry in obj.status.conditions:
                severity = types.severity(entry)
                text, about = f"{entry.type}: {entry.message or entry.reason}", f"{kind}/{obj.name}"
                if severity is Severity.PROBLEM:
                    healthy = False
                    yield found(Check.CONDITIONS, text, about)
                elif severity is Severity.NOTICE:
                    yield Finding(Check.CONDITIONS, Verdict.OK, text, about)
    if healthy:
        yield fine(Check.CONDITIONS, "no condition reports a problem")
