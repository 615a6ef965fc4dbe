"""Preconditions, timings and recommendations for the power cycle test (`power test`).

Nothing here changes the cluster.
"""

from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING

from homelab_api.control_plane import control_plane_marker
from homelab_api.core import Pod
from homelab_api.core.batch import JobStatus
from homelab_api.v2alpha1 import ClaimPhase, Node, NodeClaim, PowerState
from homelab_autoscaler.claim.availability import IGNORED_WHILE_RUNNING, ObstacleKind, find_obstacles
from homelab_autoscaler.claim.sources import BACKGROUND, SCRIPT, current_sources
from homelab_autoscaler.demand.cluster import read_cluster_view
from homelab_autoscaler.demand.machine_needs import MachineNeeds
from homelab_autoscaler.demand.trigger import Trigger
from homelab_autoscaler.doctor.pool import slow_boot_advice
from homelab_autoscaler.lifecycle.drain.eviction import find_pods_with_data, needs_eviction
from homelab_autoscaler.runtime import ApiError, ForbiddenError, NotFoundError
from homelab_autoscaler.slot.depends_on import HostRecord, find_dependents
from homelab_autoscaler.slot.job_identity import is_requested_by, job_type
from homelab_autoscaler.slot.power_test import is_under_test
from homelab_autoscaler.util.manager_labels import is_manager

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence
    from datetime import datetime, timedelta

    from homelab_api.core import CoreNode, Job
    from homelab_api.v2alpha1 import Group
    from homelab_autoscaler.claim.availability import AvailabilityInput
    from homelab_autoscaler.runtime import Client
    from homelab_autoscaler.settings import Settings


def has_testable_claim(slot_state: AvailabilityInput) -> bool:
    """Return whether the slot has a ready claim whose requests all outlast a power cycle without harm."""
    ready = (claim for claim in slot_state.claims if claim.wants_machine and claim.phase is ClaimPhase.READY)
    return any(current_sources(claim).isdisjoint({SCRIPT, *BACKGROUND}) for claim in ready)


def runs_without_claim(slot_state: AvailabilityInput) -> bool:
    """Return whether a standalone machine is on only because it has no activity check."""
    spec, is_claimed = slot_state.slot.spec, any(claim.active for claim in slot_state.claims)
    return bool(spec.probe and not spec.activity_check and slot_state.observation.is_running and not is_claimed)


def power_cycle_blockers(
    client: Client, slot_state: AvailabilityInput, now: datetime, settings: Settings
) -> Iterator[str]:
    """Yield the reasons why the machine cannot be tested now, simplest first.

    A slot that is exhausted (too many failed boots) may be tested, because that is how a user finds out whether
    it works again.
    """
    slot, observation = slot_state.slot, slot_state.observation
    if slot.spec.probe and observation.is_running and not slot.spec.has_shutdown:
        yield "it is on, and has no shutdown method. Suspend the machine or shut it down, then test that it wakes"
    if slot.spec.probe and not observation.is_running and has_testable_claim(slot_state):
        yield f"{observation.unusable_reason}. If it is off, run `homelab-autoscaler auto {slot.name}` first"
    if slot.spec.has_shutdown:
        yield from _power_off_blockers(client, slot)
    ignored_kinds = {ObstacleKind.EXHAUSTED}
    if has_testable_claim(slot_state) or runs_without_claim(slot_state):
        # The test powers this machine off first, and its requests count again afterwards.
        ignored_kinds |= IGNORED_WHILE_RUNNING
    yield from (
        obstacle.message for obstacle in find_obstacles(slot_state, now, settings) if obstacle.kind not in ignored_kinds
    )
    yield from (
        f"slot {name} in the same pool is being tested. Test one at a time"
        for name in _slots_under_test(client, slot_state.slot)
    )
    # A running machine is powered off first, so it must be possible to drain its node.
    if slot_state.node is not None and has_testable_claim(slot_state):
        yield from _node_blockers(client, slot_state.node, slot_state.group)


def _power_off_blockers(client: Client, slot: Node) -> Iterator[str]:
    """Yield the dependents and mounts for which the operator would keep the machine on."""
    slots = {other.name: other for other in client.list(Node, slot.namespace).items}
    dependents = find_dependents(slot, slots.values())
    if (dependents or HostRecord.read(slot).dependents) and slot.spec.activity_check is None:
        yield "other machines depend on it, so only an activity check allows a power-off. Set spec.activityCheck"
    for name in dependents:
        if slots[name].status.power_state is PowerState.ON:
            yield f"{name} depends on it and is on. Run `homelab-autoscaler off {name}` first"
    with suppress(ForbiddenError):  # The operator checks the mounts in any case.
        needs = MachineNeeds(read_cluster_view(client, slot.namespace), Trigger())
        for pod in needs.mounts(slot):
            fix = needs.fix_for(pod, slot)
            yield f"pod {pod.key} mounts its share. Stop the pod, or wait until it ends{fix and f'. Or, {fix}'}"


def _slots_under_test(client: Client, slot: Node) -> list[str]:
    """Return the names of the pool's slots that are being tested or are still booting after a test."""
    return [
        other.name
        for other in client.list(Node, slot.namespace).items
        if other.group == slot.group and is_under_test(other)
    ]


def _node_blockers(client: Client, node: CoreNode, group: Group | None) -> Iterator[str]:
    """Yield the reasons why this node must not be powered off. Evictions are tested with dry runs."""
    if marker := control_plane_marker(node):
        yield f"node {node.name} has a control plane role ({marker}) and must stay on"
    with_data = find_pods_with_data(client, node.name, group)
    for pod in filter(needs_eviction, client.list(Pod, field_selector=f"spec.nodeName={node.name}").items):
        if pod.uid in with_data:
            yield f"pod {pod.namespace}/{pod.name} would be evicted, and {with_data[pod.uid]}"
        if is_manager(pod.metadata.labels):
            yield f"node {node.name} runs the operator, which is needed to power it on again. Move the operator first"
        try:
            client.evict(pod, dry_run=True)
        except NotFoundError:
            continue
        except ApiError as error:
            yield f"pod {pod.namespace}/{pod.name} cannot be evicted: {error.message}"


@dataclass(frozen=True, slots=True)
class PowerCycleStep:
    """A completed step of a boot or shutdown.

    Attributes:
        title: The text to print.
        seconds: The time since the claim was created (boot) or released (shutdown).
    """

    title: str
    seconds: float


def startup_steps(claim: NodeClaim, jobs: Sequence[Job], node: CoreNode | None) -> list[PowerCycleStep]:
    """Return the steps of the boot that have completed so far."""
    requested_at = claim.metadata.creation_timestamp
    milestones = [
        ("Startup Job started", _job_status(claim, jobs, "startup").start_time or claim.status.power_requested_at),
        ("Startup Job succeeded", _job_status(claim, jobs, "startup").completion_time),
        ("Node registered", node.metadata.creation_timestamp if node else None),
        ("Node is ready for pods" if node else "Machine is ready", claim.status.ready_at),
    ]
    return [
        PowerCycleStep(title, (at - requested_at).total_seconds())
        for title, at in milestones
        if at and requested_at and at >= requested_at
    ]


def shutdown_steps(
    claim: NodeClaim, jobs: Sequence[Job], released_at: datetime, off_at: datetime | None
) -> list[PowerCycleStep]:
    """Return the steps of the shutdown that have completed so far."""
    milestones = [
        ("Shutdown Job started", _job_status(claim, jobs, "shutdown").start_time),
        ("Shutdown Job succeeded", _job_status(claim, jobs, "shutdown").completion_time),
        ("Machine is confirmed off", off_at),
    ]
    # A Job's completion time is truncated to seconds, so a fast Job can appear to end before the claim was released.
    return [PowerCycleStep(title, max(0.0, (at - released_at).total_seconds())) for title, at in milestones if at]


def _job_status(claim: NodeClaim, jobs: Sequence[Job], expected_type: str) -> JobStatus:
    """Return the status of the claim's Job of this type, or an empty status if it has none."""
    matching = (job.status for job in jobs if job_type(job) == expected_type and is_requested_by(job, claim.uid))
    return next(matching, JobStatus())


def recommendations(
    steps: Sequence[PowerCycleStep], boot_timeout: timedelta, watts: Mapping[str, float]
) -> Iterator[str]:
    """Yield recommended settings.

    Args:
        steps: The result of `startup_steps`.
        boot_timeout: The time that a boot may take.
        watts: The measured power draw, by the name of the field in the slot's `spec.watts`.
    """
    for field, measured in sorted(watts.items()):
        yield f"The power meter read {measured:g} W. Set spec.watts.{field} of the slot to {measured:.0f}."
    if steps:
        seconds, timeout = steps[-1].seconds, boot_timeout.total_seconds()
        advice = slow_boot_advice(seconds, timeout) or "The timeout is long enough."
        yield f"The boot took {seconds:.0f}s of the {timeout:.0f}s timeout. {advice}"
