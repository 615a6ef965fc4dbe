"""Shows what wake on demand has stored on pools, slots and claims. It reads no pods."""

from typing import TYPE_CHECKING, Final

from homelab_api.conditions import sanitize_message
from homelab_api.v2alpha1 import ClaimCondition
from homelab_api.v2alpha1.demand import WakeOnDemandStatus
from homelab_autoscaler.demand.idle_claims import has_other_requests, is_candidate, release_due_at
from homelab_autoscaler.demand.trigger import Trigger
from homelab_autoscaler.slot.wake_backoff import WakeBackoff
from homelab_autoscaler.views.models import IdleReport, WakeOnDemandReport

if TYPE_CHECKING:
    from collections.abc import Iterable
    from datetime import datetime

    from homelab_api.v2alpha1 import Group, Node, NodeClaim

UNKNOWN_SIZE: Final = "its size is unknown, so pods that request resources do not wake it until you power it on once"


def idle_report(claim: NodeClaim | None, group: Group | None) -> IdleReport | None:
    """Return when wake on demand releases the claim, or what keeps it. None if wake on demand does not release it."""
    if claim is None or not is_candidate(claim, group) or has_other_requests(claim):
        return None
    release_at, condition = release_due_at(claim, group), claim.condition(ClaimCondition.IDLE)
    if condition is None or release_at:
        return IdleReport(release_at, None)
    return IdleReport(None, sanitize_message(condition.message))


def wake_on_demand_report(group: Group | None) -> WakeOnDemandReport | None:
    """Return the pool's wake on demand, or None if the pool does not use it."""
    if group is None or (spec := group.spec.wake_on_demand) is None:
        return None
    status = group.status.wake_on_demand or WakeOnDemandStatus()
    pod = sanitize_message(status.first_unserved_pod or "") or None
    return WakeOnDemandReport(spec.pods, spec.idle_timeout.total_seconds(), status.unserved_pods, pod)


def describe_unserved_pods(reports: Iterable[WakeOnDemandReport | None]) -> str:
    """Return one message about the pods that no machine can take, or "". Every pool reports the same pods."""
    report = next((entry for entry in reports if entry and entry.unserved_pods), None)
    if report is None or report.unserved_pods is None:
        return ""
    pod = report.first_unserved_pod or "NAMESPACE/NAME"
    others = f" and {report.unserved_pods - 1} more" if report.unserved_pods > 1 else ""
    return f"No machine can take pending pod {pod}{others}. To see why, run `homelab-autoscaler explain pod/{pod}`."


def reported_trigger(groups: Iterable[Group]) -> Trigger:
    """Return the limits that the operator reports in the status of its pools, or else the defaults."""
    status = next((group.status.wake_on_demand for group in groups if group.status.wake_on_demand), None)
    if status is None or status.priority_cutoff is None:
        return Trigger()
    return Trigger(tuple(status.namespaces or ()), status.priority_cutoff)


def backoff_ends(slot: Node, now: datetime) -> dict[str, datetime]:
    """Return, for each namespace with pods that may not wake the machine now, when its last backoff ends."""
    backoffs = sorted(WakeBackoff.read(slot).active(now).items(), key=lambda item: item[1].until)
    return {key.partition("/")[0]: backoff.until for key, backoff in backoffs}
