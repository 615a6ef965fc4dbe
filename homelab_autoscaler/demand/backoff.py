"""Counts the boots that pods have wasted on a slot, and delays further boots for them.

A claim lists the pod templates for which it was created. While its machine is ready, the slot records what became of
the pods of each template. When the claim ends, those outcomes turn into backoffs. See docs/design/wake-on-demand.md.
"""

from __future__ import annotations

from dataclasses import replace
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Reason
from homelab_autoscaler.claim.transitions import end_reason
from homelab_autoscaler.demand.pod_fit.rejection import Rejection, RejectionCause
from homelab_autoscaler.slot.wake_backoff import TEMPLATE_KEY, TemplateBackoff, WakeBackoff, WakeOutcome

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_api.v2alpha1 import Group, Node, NodeClaim
    from homelab_autoscaler.demand.cluster import ClusterView
    from homelab_autoscaler.demand.pod_fit.pods import PodSummary
    from homelab_autoscaler.settings import Settings

_MAX_TEMPLATES: Final = 8
"""The most templates that a claim lists."""
_MAX_BACKOFFS: Final = 32
_TOLERATED_TEMPLATES: Final = 2
"""How many different templates of a namespace may waste a boot in a row before the whole namespace backs off."""
_ALL_TEMPLATES: Final = "*"


def template_key(pod: PodSummary) -> str:
    """Return `namespace/template`, which is the same for all pods of a workload."""
    return f"{pod.namespace}/{pod.state.template}"


def list_templates(pods: Iterable[PodSummary]) -> str:
    """Return the value of `ANNOTATION_WAKE_TEMPLATES` for a claim that is created for these pods."""
    return ",".join(list(dict.fromkeys(map(template_key, pods)))[:_MAX_TEMPLATES])


def templates_of(claim: NodeClaim) -> list[str]:
    """Return the keys of the templates for which the claim was created. Empty if it is not for pending pods."""
    keys = claim.metadata.annotations.get(names.ANNOTATION_WAKE_TEMPLATES, "").split(",", _MAX_TEMPLATES)
    return [key for key in keys if TEMPLATE_KEY.fullmatch(key)]


def settled_at(claim: NodeClaim, settings: Settings) -> datetime | None:
    """Return when the scheduler has had enough time to use the claim's machine, or None if it is not ready yet."""
    ready_at = claim.status.ready_at
    return ready_at and ready_at + timedelta(seconds=settings.wake_settle_time)


def backoff_rejection(record: WakeBackoff, pod: PodSummary, now: datetime) -> Rejection | None:
    """Return why the machine is not woken for the pod now, or None."""
    causes = {template_key(pod): "pods like this one", _namespace_key(pod.namespace): "pods of this namespace"}
    found = [(entry.until, cause) for key, cause in causes.items() if (entry := record.backoffs.get(key))]
    until, cause = max(found, default=(now, ""))
    if until <= now:
        return None
    because = f"it was woken for {cause} that failed or did not run"
    return Rejection(RejectionCause.BACKOFF, f"is in backoff until {format_time(until)}, because {because}")


def current_record(slot: Node, view: ClusterView, settings: Settings, now: datetime) -> WakeBackoff:
    """Return the slot's record, updated with the current state of its claims and pods."""
    record, claims = WakeBackoff.read(slot), view.claims_of(slot)
    if record.outcomes:
        claim = next((claim for claim in claims if claim.uid == record.claim_uid), None)
        if claim is not None:
            record = _observe(record, claim, view, settings, now)
        if claim is None or not claim.wants_machine:
            record = _close(_adjust_outcomes(record, claim, view.group_of(slot), settings, now), settings, now)
    for claim in claims:
        if claim.wants_machine and claim.status.ready_at and not record.outcomes and templates_of(claim):
            opened = WakeBackoff(claim.uid, dict.fromkeys(templates_of(claim), WakeOutcome.UNUSED), record.backoffs)
            record = _observe(opened, claim, view, settings, now)
    return record


def _observe(
    record: WakeBackoff, claim: NodeClaim, view: ClusterView, settings: Settings, now: datetime
) -> WakeBackoff:
    seen: list[tuple[PodSummary, WakeOutcome]] = []
    if _is_idle_release(claim) or (claim.wants_machine and now >= (settled_at(claim, settings) or now)):
        seen += [(pod, WakeOutcome.UNSCHEDULABLE) for pod in view.pods_on("") if pod.state.unschedulable_since]
    created_at = claim.metadata.creation_timestamp or now
    for pod in view.pods_on(claim.status.node_name):
        # The finished pods of earlier boots are still bound to the node.
        if pod.state.scheduled_at is not None and pod.state.scheduled_at >= created_at:
            seen.append((pod, _outcome_of_bound(pod)))
    outcomes = dict(record.outcomes)
    for pod, outcome in seen:
        if (key := template_key(pod)) in outcomes and not pod.deleting:
            outcomes[key] = max(outcomes[key], outcome, key=list(WakeOutcome).index)
    return replace(record, outcomes=outcomes)


def _outcome_of_bound(pod: PodSummary) -> WakeOutcome:
    if pod.state.phase == "Succeeded":
        return WakeOutcome.SUCCEEDED
    if pod.state.phase == "Failed" or (pod.state.has_restarted and not pod.state.is_ready):
        return WakeOutcome.FAILED
    return WakeOutcome.RAN if pod.state.phase == "Running" else WakeOutcome.UNUSED


def _is_idle_release(claim: NodeClaim) -> bool:
    return not claim.wants_machine and end_reason(claim) is Reason.IDLE


def _adjust_outcomes(
    record: WakeBackoff, claim: NodeClaim | None, group: Group | None, settings: Settings, now: datetime
) -> WakeBackoff:
    """Drop or change the outcomes that must not cause a backoff, depending on how the claim ended."""
    if claim is None or claim.status.ready_at is None or group is None or group.spec.wake_on_demand is None:
        return record
    if not _is_idle_release(claim):  # For example, a reclaim or a power cut interrupted the pods.
        ignored = {WakeOutcome.UNUSED, WakeOutcome.FAILED}
        return replace(record, outcomes={key: entry for key, entry in record.outcomes.items() if entry not in ignored})
    if now - claim.status.ready_at > group.spec.wake_on_demand.idle_timeout + timedelta(seconds=settings.wake_backoff):
        # The machine was in use for so long that a failed pod does not cause frequent boots.
        kept: dict[str, WakeOutcome] = {
            key: WakeOutcome.RAN if entry is WakeOutcome.FAILED else entry for key, entry in record.outcomes.items()
        }
        return replace(record, outcomes=kept)
    return record


def _close(record: WakeBackoff, settings: Settings, now: datetime) -> WakeBackoff:
    """Convert the outcomes to backoffs. They start now, so that the time while the machine was on does not count."""
    longest = timedelta(seconds=settings.wake_backoff_max)
    backoffs = {key: entry for key, entry in record.backoffs.items() if abs(entry.until - now) <= longest}

    def count_failure(key: str, tolerated: int) -> None:
        failures = backoffs[key].failures + 1 if key in backoffs else 1
        seconds = settings.wake_backoff * 2 ** min(failures - tolerated - 1, 32) if failures > tolerated else 0
        backoffs[key] = TemplateBackoff(
            failures, (now + min(timedelta(seconds=seconds), longest)).replace(microsecond=0)
        )

    useful = {key for key, outcome in record.outcomes.items() if outcome in {WakeOutcome.RAN, WakeOutcome.SUCCEEDED}}
    wasted = sorted(record.outcomes.keys() - useful)
    # Only a new template counts for its namespace, so that one broken workload does not block the others.
    for key in sorted({_namespace_key(key) for key in wasted if key not in backoffs}):
        count_failure(key, _TOLERATED_TEMPLATES)
    for key in wasted:
        count_failure(key, tolerated=int(record.outcomes[key] is WakeOutcome.UNUSED))
    for key in (*useful, *map(_namespace_key, useful)):
        backoffs.pop(key, None)
    # A namespace's entry also limits its templates, so the entries of templates are dropped first.
    by_importance = sorted(backoffs.items(), key=lambda item: (item[0].endswith(_ALL_TEMPLATES), item[1].until))
    return WakeBackoff(backoffs=dict(by_importance[-_MAX_BACKOFFS:]))


def _namespace_key(key: str) -> str:
    """Return the key for all templates of a namespace, given the namespace or one of its template keys."""
    return f"{key.partition('/')[0]}/{_ALL_TEMPLATES}"
