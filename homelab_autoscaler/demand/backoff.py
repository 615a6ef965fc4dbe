"""Counts the boots that pods have wasted on a slot, and delays further boots for them.

A claim lists the pod templates for which it was created. While its machine is ready, the slot records what became of
the pods of each template. When the claim ends, those outcomes turn into backoffs. See docs/design/wake-on-demand.md.
"""

from dataclasses import replace
from datetime import datetime, timedelta
from itertools import chain
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Reason
from homelab_autoscaler.claim.transitions import end_reason
from homelab_autoscaler.demand.pod_fit.rejection import Rejection, RejectionCause
from homelab_autoscaler.demand.upcoming import settled_at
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
_TOLERATED_DELETIONS: Final = 4
"""How many boots in a row may go unused because the pods were deleted, as when a client gives up on its request."""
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


def backoff_rejection(record: WakeBackoff, pod: PodSummary, now: datetime) -> Rejection | None:
    """Return why the machine is not woken for the pod now, or None."""
    causes = {template_key(pod): "pods like this one", _namespace_key(pod.namespace): "pods of this namespace"}
    found = [(entry, pods) for key, pods in causes.items() if (entry := record.backoffs.get(key)) and now < entry.until]
    if not found:
        return None
    entry, pods = max(found, key=lambda item: item[0].until)
    message = f"is in backoff until {format_time(entry.until)}, because it was woken for {pods} that {entry.cause}"
    return Rejection(RejectionCause.BACKOFF, message)


def current_record(slot: Node, view: ClusterView, settings: Settings, now: datetime) -> WakeBackoff:
    """Return the slot's record, updated with the current state of its claims and pods."""
    record, claims = WakeBackoff.read(slot), view.claims_of(slot)
    if record.outcomes:
        booted = (
            claim for claim in claims if claim.status.ready_at and record.outcomes.keys() == {*templates_of(claim)}
        )
        claim = max(booted, key=lambda claim: (claim.wants_machine, claim.status.ready_at), default=None)
        if claim is not None:
            record = _observe(record, claim, view, settings, now)
        if claim is None or not claim.wants_machine:
            record = _close(_adjust_outcomes(record, claim, view.group_of(slot), settings, now), settings, now)
    for claim in claims:
        if claim.wants_machine and claim.status.ready_at and not record.outcomes and templates_of(claim):
            opened = replace(record, outcomes=dict.fromkeys(templates_of(claim), WakeOutcome.DELETED))
            record = _observe(opened, claim, view, settings, now)
    return record


def _observe(
    record: WakeBackoff, claim: NodeClaim, view: ClusterView, settings: Settings, now: datetime
) -> WakeBackoff:
    outcomes, working = dict(record.outcomes), set()
    created_at = claim.metadata.creation_timestamp or now
    settles_at = settled_at(view, claim, settings, now) or now
    is_settled = _is_idle_release(claim) or (claim.wants_machine and now >= settles_at)
    for pod in chain.from_iterable(map(view.pods_of_template, record.outcomes)):
        # The pods of earlier boots may still exist. A terminating pod turns unready without having failed.
        if (pod.deleting and not _has_task_run(pod)) or (pod.state.scheduled_at or now) < created_at:
            continue
        key = template_key(pod)
        if not pod.state.node_name:
            is_rejected = is_settled and _is_rejected(pod, claim, view, settings, now)
            outcome = WakeOutcome.UNSCHEDULABLE if is_rejected else WakeOutcome.DELETED
        elif pod.state.node_name != claim.status.node_name:
            outcome = WakeOutcome.UNUSED
        else:
            outcome = _outcome_of_bound(pod, claim, outcomes[key])
            working |= {key} if outcome is WakeOutcome.RAN and (pod.state.is_ready or pod.is_task) else set()
        outcomes[key] = max(outcomes[key], outcome, key=list(WakeOutcome).index)
    recovered = {key: WakeOutcome.RAN for key in working if outcomes[key] is WakeOutcome.FAILED}
    return replace(record, outcomes=outcomes | recovered)


def _is_rejected(pod: PodSummary, claim: NodeClaim, view: ClusterView, settings: Settings, now: datetime) -> bool:
    """Return whether the scheduler has had time to place the pod on the machine, and has not done so."""
    since, ready_at = pod.state.unschedulable_since, claim.status.ready_at
    if since is None or ready_at is None:
        return False
    others = (other for other in view.pods_on(claim.status.node_name) if not other.ended)
    if view.devices.is_used_by(pod) and any(map(view.devices.is_used_by, others)):
        return False  # It may only be waiting for the device that the other pod uses.
    # A later pod may only be waiting for its terminating predecessor, or may have arrived during the drain.
    until = claim.metadata.deletion_timestamp or now
    return since <= ready_at or since + timedelta(seconds=settings.wake_settle_time) <= until


def _outcome_of_bound(pod: PodSummary, claim: NodeClaim, earlier: WakeOutcome) -> WakeOutcome:
    state = pod.state
    if state.phase == "Succeeded":
        return WakeOutcome.SUCCEEDED
    if _has_task_run(pod):
        return WakeOutcome.RAN
    if state.phase == "Failed":
        # A failed pod still exists after its replacement has run and has been deleted.
        return earlier if earlier is WakeOutcome.RAN else WakeOutcome.FAILED
    if state.has_restarted and not state.is_ready:
        return WakeOutcome.FAILED
    if state.phase == "Running":
        return WakeOutcome.RAN
    return WakeOutcome.UNUSED if _is_idle_release(claim) else WakeOutcome.DELETED


def _has_task_run(pod: PodSummary) -> bool:
    """Return whether a pod that runs to completion has used its machine. A build that fails is normal work."""
    return pod.is_task and (pod.state.phase in {"Running", "Succeeded"} or pod.state.has_failed_run)


def _is_idle_release(claim: NodeClaim) -> bool:
    return not claim.wants_machine and end_reason(claim) is Reason.IDLE


def _adjust_outcomes(
    record: WakeBackoff, claim: NodeClaim | None, group: Group | None, settings: Settings, now: datetime
) -> WakeBackoff:
    """Drop or change the outcomes that must not cause a backoff, depending on how the claim ended."""
    if claim is None or claim.status.ready_at is None or group is None or group.spec.wake_on_demand is None:
        return record
    if not _is_idle_release(claim):  # For example, a reclaim or a power cut interrupted the pods.
        ignored = {WakeOutcome.DELETED, WakeOutcome.UNUSED, WakeOutcome.FAILED}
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

    def count_boot(key: str, tolerated: int, *, is_deleted: bool) -> None:
        """Count the two kinds of wasted boot separately, so that deleted pods do not lengthen another backoff."""
        old = backoffs.get(key, TemplateBackoff(0, now))
        failures, deletions = (old.failures, old.deletions + 1) if is_deleted else (old.failures + 1, 0)
        excess = deletions - _TOLERATED_DELETIONS if is_deleted else failures - tolerated
        delay = timedelta(seconds=settings.wake_backoff * 2 ** min(excess - 1, 32) if excess > 0 else 0)
        backoffs[key] = TemplateBackoff(failures, (now + min(delay, longest)).replace(microsecond=0), deletions)

    useful = {key for key, outcome in record.outcomes.items() if outcome in {WakeOutcome.RAN, WakeOutcome.SUCCEEDED}}
    wasted = sorted(record.outcomes.keys() - useful)
    deleted = {key for key in wasted if record.outcomes[key] is WakeOutcome.DELETED}
    # Only a new template counts for its namespace, so that one broken workload does not block the others.
    new = {key for key in wasted if key not in backoffs}
    for key in sorted(set(map(_namespace_key, new))):
        count_boot(key, _TOLERATED_TEMPLATES, is_deleted=key not in map(_namespace_key, new - deleted))
    for key in wasted:
        count_boot(key, tolerated=int(record.outcomes[key] is WakeOutcome.UNUSED), is_deleted=key in deleted)
    for key in (*useful, *map(_namespace_key, useful)):
        backoffs.pop(key, None)
    # A namespace's entry also limits its templates, so the entries of templates are dropped first.
    by_importance = sorted(backoffs.items(), key=lambda item: (item[0].endswith(_ALL_TEMPLATES), item[1].until))
    return replace(record, outcomes={}, backoffs=dict(by_importance[-_MAX_BACKOFFS:]))


def _namespace_key(key: str) -> str:
    """Return the key for all templates of a namespace, given the namespace or one of its template keys."""
    return f"{key.partition('/')[0]}/{_ALL_TEMPLATES}"
