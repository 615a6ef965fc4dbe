"""The requests that Cluster Autoscaler ends. The provider creates and deletes its claims."""

from typing import TYPE_CHECKING

from homelab_api import names
from homelab_autoscaler.claim.sources import AUTOSCALER, has_idle_timeout_ended, is_in_target
from homelab_autoscaler.claim.stored_requests import SCALE_DOWN_REASONS
from homelab_autoscaler.claim.transitions import end_reason
from homelab_autoscaler.lifecycle.rules.hosts import claim_created_for
from homelab_autoscaler.lifecycle.rules.requests import MachineRequest, RequestInput
from homelab_autoscaler.maintenance.plan import is_at_max_size

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from homelab_api.v2alpha1 import Group


def autoscaler_requests(inputs: RequestInput) -> Iterator[MachineRequest]:
    """Request a machine that Cluster Autoscaler has chosen, for as long as its claim lives."""
    claim = inputs.snapshot.live_claim
    if claim is None or has_idle_timeout_ended(claim):
        return
    if names.ANNOTATION_AUTOSCALER_REQUEST in claim.metadata.annotations:
        yield MachineRequest(AUTOSCALER)
    elif claim_created_for(inputs, AUTOSCALER):
        yield MachineRequest(AUTOSCALER, claim.spec.requested_by or "")


def busy_node_requests(is_connected: Callable[[Group], bool], inputs: RequestInput) -> Iterator[MachineRequest]:
    """Leave a node that runs pods to Cluster Autoscaler, which would otherwise boot it again for the evicted pods."""
    snapshot, group, claim = inputs.snapshot, inputs.snapshot.group, inputs.snapshot.owning_claim
    if group is None or group.spec.wake_on_demand or snapshot.node is None or not is_connected(group):
        return
    if claim is not None and claim.active:
        is_offered = claim.wants_machine or (snapshot.is_usable and end_reason(claim) not in SCALE_DOWN_REASONS)
    else:
        is_in_use = snapshot.activity.reports_use_or_failure and snapshot.take_back.is_possible
        is_offered = snapshot.is_usable and bool(snapshot.unclaimed_since_resume or is_in_use)
    if not is_offered or (
        not (claim and is_in_target(claim)) and is_at_max_size(inputs.operator.pool_snapshots(group))
    ):
        return
    if not inputs.operator.is_node_empty(snapshot.node_name):
        yield MachineRequest(AUTOSCALER, wakes=False, end="until its node is empty or is scaled down", is_polled=True)
