"""Turns the abnormal conditions of pools, slots and claims into findings."""

from typing import TYPE_CHECKING, Final

from homelab_api.conditions import Severity
from homelab_api.v2alpha1 import ClaimCondition, GroupCondition, SlotCondition
from homelab_autoscaler.addresses import docs_link
from homelab_autoscaler.doctor.finding import DoctorCheck
from homelab_autoscaler.lifecycle.rules.left_on import LEFT_ON

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.conditions import ConditionType
    from homelab_api.v2alpha1 import Group, Node, NodeClaim
    from homelab_autoscaler.doctor.finding import Finding
    from homelab_autoscaler.doctor.state import DoctorState

_CHECK_BY_CONDITION: Final[dict[str, DoctorCheck]] = {
    GroupCondition.WAKE_ON_DEMAND_READY: DoctorCheck.WAKE_ON_DEMAND,
    GroupCondition.POWER_CUT: DoctorCheck.UPS,
    GroupCondition.UPS_UNREACHABLE: DoctorCheck.UPS,
    GroupCondition.UPS_BLOCKED: DoctorCheck.UPS,
    GroupCondition.INVALID_MAINTENANCE: DoctorCheck.MAINTENANCE,
    SlotCondition.WAKE_ON_CONNECTION_READY: DoctorCheck.WAKE_ON_CONNECTION,
    SlotCondition.MAINTENANCE_BOOT_FAILED: DoctorCheck.MAINTENANCE,
    SlotCondition.MAINTENANCE_BLOCKED: DoctorCheck.MAINTENANCE,
}
"""The conditions that a check other than `Conditions` reports."""


def check_conditions(state: DoctorState) -> Iterator[Finding]:
    """Report the abnormal conditions that have no check of their own."""
    check = DoctorCheck.CONDITIONS
    if findings := condition_findings(state, check):
        yield from findings
    elif not any(obj.status.conditions for _, obj, _, _ in _reporting_objects(state)):
        yield check.skipped("No pool or machine has a status yet.")
    elif any(condition_findings(state, other) for other in set(_CHECK_BY_CONDITION.values())):
        yield check.passed("No pool or machine reports another problem.")
    else:
        yield check.passed("No pool or machine reports a problem.")


def condition_findings(state: DoctorState, check: DoctorCheck) -> list[Finding]:
    """Return the check's abnormal conditions. One that a healthy pool can have, such as a freeze, is a warning."""
    findings = []
    for condition_types, obj, subject, command in _reporting_objects(state):
        for entry in condition_types.abnormal(obj.status.conditions):
            if _CHECK_BY_CONDITION.get(entry.type, DoctorCheck.CONDITIONS) is check and entry.reason != LEFT_ON:
                report = check.failed if condition_types.severity(entry) is Severity.PROBLEM else check.warning
                page = docs_link("reference/reasons.md")
                fix = f"Run `homelab-autoscaler {command}`, and see {page}#{entry.type.lower()}."
                findings.append(report(f"{entry.type}: {entry.message or entry.reason}", subject, fix=fix))
    return findings


def _reporting_objects(state: DoctorState) -> Iterator[tuple[type[ConditionType], Group | Node | NodeClaim, str, str]]:
    """Yield each object with its condition types, its name in findings and the command that shows its details."""
    for group in state.groups:
        yield GroupCondition, group, f"pool/{state.name_of(group)}", "status"
    for slot in state.slots:
        yield SlotCondition, slot, state.name_of(slot), f"explain {slot.name}"
    for claim in state.claims:
        # Skip a terminal claim unless its machine may still be on. Its slot reports any problem that remains.
        if claim.holds_machine:
            yield ClaimCondition, claim, f"nodeclaim/{state.name_of(claim)}", f"explain {claim.slot_name}"
