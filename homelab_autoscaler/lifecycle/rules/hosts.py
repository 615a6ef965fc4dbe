"""Decides when a dependent may start, and when its hosts must be on. This module writes nothing.

A dependent starts only under a host's ready claim, and a host stops only after its claim has ended. Each creates a
suspended Job and then checks the API server, so they cannot both proceed. See docs/design/standalone-machines.md.
"""

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1 import ClaimPhase, NodeClaim, Reason, SlotCondition
from homelab_autoscaler.claim.attempts import MAX_BACKOFF
from homelab_autoscaler.claim.availability import ENDED_BY_SHUTDOWN, AvailabilityInput, ObstacleKind, find_obstacles
from homelab_autoscaler.claim.sources import (
    DEPENDENCY,
    FROM_USERS,
    Source,
    current_sources,
    source_of,
    wakes_machine,
)
from homelab_autoscaler.lifecycle.jobs.command import confirms_power_off
from homelab_autoscaler.lifecycle.rules.pause import unusable_node_wait
from homelab_autoscaler.lifecycle.rules.requests import MachineRequest
from homelab_autoscaler.slot.depends_on import describe_cycle, reported_host_problem
from homelab_autoscaler.slot.harmless_startup import can_wake_again
from homelab_autoscaler.slot.power_test import is_under_test

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.lifecycle.rules.requests import RequestInput

_RETRY_DELAY: Final = timedelta(minutes=1)
"""A host is unavailable for this long after a failed boot, so that pending pods try another machine first."""
_SILENT_DEPENDENT_WAIT: Final = timedelta(minutes=7)
"""The default time for a boot. It also covers a slow shutdown."""
_CONFIG_ERRORS: Final = {SlotCondition.INVALID_SLOT, SlotCondition.UNKNOWN_GROUP}


def find_host_problem(dependent: SlotSnapshot, inputs: RequestInput, *, except_host: str = "") -> str:
    """Return why the dependent cannot expect its hosts to become usable, or ""."""
    if cycle := describe_cycle(dependent.slot, dependent.related_slot):
        return f"spec.dependsOn: {cycle}"
    for name in dependent.slot.spec.depends_on:
        if name == except_host:
            continue
        if (host := dependent.related(name)) is None:
            return f'its host "{name}" has no slot in this namespace. Create the slot, or remove it from spec.dependsOn'
        if not host.accepts_dependents and (problem := next(_host_problems(host, inputs), "")):
            return f"its host {name} is unavailable: {problem}"
    return ""


def _host_problems(host: SlotSnapshot, inputs: RequestInput) -> Iterator[str]:
    """Yield the reasons why the host cannot get a ready claim now, other than a boot or a shutdown in progress."""
    slot, claim = host.slot, host.owning_claim
    is_claimed = claim is not None and claim.wants_machine
    ignored = ENDED_BY_SHUTDOWN | ({ObstacleKind.EXHAUSTED} if is_claimed else set())
    state = AvailabilityInput(slot, host.claims, host.jobs, host.node, host.is_reclaimed, group=host.group)
    yield from (
        entry.message for entry in find_obstacles(state, host.now, inputs.settings) if entry.kind not in ignored
    )
    yield from (entry.message for entry in slot.status.conditions if entry.type in _CONFIG_ERRORS)
    if pause := host.freeze or host.power_cut:
        yield pause.message
    if (closed := inputs.operator.schedules.why_closed(host)) and not (claim and current_sources(claim) & FROM_USERS):
        yield closed
    if _stays_unusable(host, inputs):
        yield str(host.unusable_reason)
    if not is_claimed and host.take_back.is_deleted_by_user:
        yield f"a user has requested its power-off. To cancel that, run `homelab-autoscaler on {slot.name}`"
    failed_at = slot.status.last_claim.last_failure_at if slot.status.last_claim else None
    if not (is_claimed or host.is_usable) and failed_at and abs(host.now - failed_at) < _RETRY_DELAY:
        yield "its last boot has failed"


def _stays_unusable(host: SlotSnapshot, inputs: RequestInput) -> bool:
    """Return whether the host cannot be used, and its claim has no deadline that would end the wait."""
    claim = host.owning_claim
    if claim is None or not claim.wants_machine or host.is_usable or host.awaits_probe:
        return False
    if host.heartbeat_lost and can_wake_again(host.slot):
        return False  # A dependent's request wakes it.
    waited = (host.now - (claim.metadata.creation_timestamp or host.now)).total_seconds()
    is_overdue = waited > inputs.settings.registration_timeout(host.slot.spec.startup_timeout)
    return claim.phase is ClaimPhase.READY or (is_overdue and bool(unusable_node_wait(host)))


def find_running_dependent(host: SlotSnapshot) -> str:
    """Return the name of a dependent that may be on, starting or stopping, or "".

    A silent dependent may be stopping, rebooting or disconnected, so it counts while its power device reports it on.
    Otherwise it counts for a while, unless that device has confirmed its shutdown. A forced shutdown only waits
    briefly after the dependent's own shutdown.
    """
    wait = timedelta(seconds=host.power_off_wait) if host.is_forced_off else _SILENT_DEPENDENT_WAIT
    for dependent in host.dependents:
        has_run = dependent.boot.since is not None and not host.is_forced_off
        silent_since = dependent.shutdown_ended_at() or (dependent.observation.since if has_run else None)
        may_be_on = silent_since and abs(host.now - silent_since) < wait and not _is_confirmed_off(dependent)
        is_reported_on = dependent.boot.is_reported_on and not host.is_forced_off
        if may_be_on or is_reported_on or dependent.awaits_probe or is_active(dependent):
            return dependent.slot.name
    return ""


def is_active(dependent: SlotSnapshot) -> bool:
    """Return whether the dependent responds, is starting or has a running Job."""
    claim = dependent.live_claim
    is_booting = dependent.awaits_boot or (claim and claim.is_starting_up and claim.status.power_requested_at)
    return dependent.is_running or bool(is_booting) or bool(dependent.unfinished_jobs())


def _is_confirmed_off(dependent: SlotSnapshot) -> bool:
    return dependent.boot.is_shut_down and confirms_power_off(dependent.slot)


def dependency_requests(inputs: RequestInput) -> Iterator[MachineRequest]:
    """Request a host for each requested dependent, and keep it on until the last dependent has stopped."""
    host, claim = inputs.snapshot, inputs.snapshot.live_claim
    requesters = [entry.slot.name for entry in host.dependents if _requests_host(entry, inputs)]
    if requesters and (claim or host.is_running or not any(_host_problems(host, inputs))):
        yield from (MachineRequest(DEPENDENCY, name, is_polled=True) for name in requesters)
    elif claim and DEPENDENCY in current_sources(claim) and _is_still_used(inputs):
        yield MachineRequest(DEPENDENCY, wakes=False, is_polled=True)


def _requests_host(dependent: SlotSnapshot, inputs: RequestInput) -> bool:
    """Return whether the dependent is requested, and is running or could start once this host is usable."""
    if (claim := dependent.live_claim) is None:  # Its next claim can wait for an earlier shutdown.
        return is_active(dependent) and replace(inputs, snapshot=dependent).wakes
    if dependent.keep_off or dependent.is_reclaimed:
        return False
    if dependent.is_running:
        return not dependent.is_shed
    return wakes_machine(claim) and not (
        dependent.power_cut
        or dependent.freeze
        or any(entry.type in _CONFIG_ERRORS for entry in dependent.slot.status.conditions)
        or find_host_problem(dependent, inputs, except_host=inputs.snapshot.slot.name)
    )


def _is_still_used(inputs: RequestInput) -> bool:
    """Return whether a running host stays on although no dependent requests it."""
    host = inputs.snapshot
    if not host.is_running:
        return False
    if find_running_dependent(host):
        return True
    for dependent in host.dependents:
        needed = filter(None, (dependent.slot, *map(dependent.related_slot, dependent.slot.spec.depends_on)))
        if is_under_test(dependent.slot) or any(_has_just_failed(slot, host.now) for slot in needed):
            return True  # The dependent may be started again.
    return False


def _has_just_failed(slot: Node, now: datetime) -> bool:
    last = slot.status.last_claim
    if last is None or last.finished_at is None or last.reason is Reason.SUPERSEDED:
        return False
    return last.phase is ClaimPhase.FAILED and abs(now - last.finished_at) < MAX_BACKOFF


def claim_created_for(inputs: RequestInput, source: Source) -> NodeClaim | None:
    """Return the active claim if this source has chosen the machine, unless it should now choose another one.

    That is the case while the boot of a node waits for a host that is unavailable.
    """
    snapshot, claim = inputs.snapshot, inputs.snapshot.live_claim
    if claim is None or source_of(claim) is not source:
        return None
    is_waiting = claim.is_starting_up and claim.status.power_requested_at is None and not snapshot.is_running
    # The stored condition keeps the source from choosing this slot again.
    has_choice = snapshot.node_name and not claim.is_applied and reported_host_problem(snapshot.slot)
    return None if is_waiting and has_choice and find_host_problem(snapshot, inputs) else claim
