"""Shows the state of a pool's UPS, which the operator stores in the Group's status."""

from typing import TYPE_CHECKING, Final

from homelab_api.conditions import sanitize_message
from homelab_api.v2alpha1 import GroupCondition, UpsState, UpsStatus
from homelab_autoscaler.slot.power_cut import find_power_cut, why_claim_rejected
from homelab_autoscaler.slot.requests import StoredRequests
from homelab_autoscaler.ups.state import resumes_at, sheds_at
from homelab_autoscaler.views.models import Deadline, Line, UpsReport
from homelab_autoscaler.views.text import sentence

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.v2alpha1 import Group, Node

_SUMMARIES: Final = {
    UpsState.UNKNOWN: "state unknown",
    UpsState.MAINS: "on mains power",
    UpsState.ON_BATTERY: "on battery",
    UpsState.SHEDDING: "shedding machines",
    UpsState.RECOVERING: "back on mains power",
}
_WARNINGS: Final = (GroupCondition.UPS_BLOCKED, GroupCondition.UPS_UNREACHABLE)


def ups_report(group: Group | None) -> UpsReport | None:
    """Return the state of the pool's UPS, or None if the pool has no UPS."""
    if group is None or (spec := group.spec.ups) is None:
        return None
    status = group.status.ups or UpsStatus()
    charge = "" if status.charge is None else f", {status.charge}% charge"
    summary = f"{_SUMMARIES[status.state]}{charge}"
    if status.unreachable_since:
        summary = "unreachable" if status.state is UpsState.UNKNOWN else f"unreachable (last state: {summary})"
    warnings = [entry for entry in GroupCondition.abnormal(group.status.conditions) if entry.type in _WARNINGS]
    is_blocked = any(entry.type == GroupCondition.UPS_BLOCKED for entry in warnings)
    next_change = None
    if (at := sheds_at(spec, status)) and not is_blocked:
        earlier = (
            "if the battery is low" if spec.shed_below_charge is None else f"below {spec.shed_below_charge}% charge"
        )
        next_change = Deadline(at, f"The pool's machines will be powered off, or earlier {earlier}.")
    elif at := resumes_at(spec, status):
        charged = "" if spec.resume_above_charge is None else f", once the charge is {spec.resume_above_charge}%"
        next_change = Deadline(at, f"The pool's machines may start again{charged}.")
    return UpsReport(
        state=status.state,
        summary=summary,
        power_cut=find_power_cut(group) is not None,
        since=status.since,
        charge=status.charge,
        unreachable_since=status.unreachable_since,
        next_change=next_change,
        warnings=tuple(
            Line(entry.type, sentence(sanitize_message(entry.message or entry.reason))) for entry in warnings
        ),
    )


def is_shed(slot: Node, group: Group | None, now: datetime) -> bool:
    """Return whether a power cut overrules a stored request, which counts again afterwards."""
    return bool(why_claim_rejected(slot, group)) and StoredRequests.read(slot).without_ended(now).has_requests
