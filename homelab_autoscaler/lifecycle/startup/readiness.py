"""The readiness gate, which is the only way for a claim to become `ready`.

The gate runs after the startup Job, or for a machine that was already on. It waits for the Node to register, labels it,
and then waits until it can accept pods. Timeouts count from timestamps on API objects, so they survive a restart.

If the pool's `maxNodeProvisionTime` exceeds the sum of all startup timeouts, both waits are extended by the difference.
Otherwise a slow machine's boot would fail long before its claim's deadline.

The gate does not time out in these cases:

- The claim found its machine running.
- `lifecycle/rules/pause.py` has paused the claim's timers.
- `overdue.py` postpones the timeout, because the Node already has pods.

The gate is the last part of a startup, so its result uses the events of the state machine that end a startup:
`JOB_COMPLETED` and `JOB_TIMEOUT`. This also applies if there is no Job.

See docs/design/claims.md.
"""

from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple

import structlog

from homelab_api.core import CoreNode
from homelab_api.meta import format_duration
from homelab_api.v2alpha1 import ClaimPhase, NodeClaim, Reason
from homelab_api.v2alpha1.power import Sleep
from homelab_autoscaler.claim.names import claim_provider_id
from homelab_autoscaler.lifecycle import events
from homelab_autoscaler.lifecycle.node.applied import report_applied
from homelab_autoscaler.lifecycle.node.memory import mark_pool_member, restore_patch
from homelab_autoscaler.lifecycle.node.patches import (
    labels_and_provider_id_patch,
    on_demand_taint_patch,
    pool_change_patch,
    ready_patch,
)
from homelab_autoscaler.lifecycle.node.startup_taint import startup_taint_end, startup_taint_patches
from homelab_autoscaler.lifecycle.node.writer import NodeWriter
from homelab_autoscaler.lifecycle.observation.identity import foreign_namespace
from homelab_autoscaler.lifecycle.operation import rollback
from homelab_autoscaler.lifecycle.operation.transition import EndEvent, OperationEnd, TransitionContext
from homelab_autoscaler.lifecycle.rules.conditions import with_start_problem
from homelab_autoscaler.lifecycle.rules.overdue import can_pass_gate
from homelab_autoscaler.lifecycle.rules.pause import cordon_pause_end, found_machine_running, timeout_start
from homelab_autoscaler.phase import unusable_reason
from homelab_autoscaler.runtime import get_or_none, reread
from homelab_autoscaler.slot.boot.evidence import is_outdated
from homelab_autoscaler.slot.lock import LockKind

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.meta import JsonObject
    from homelab_api.v2alpha1 import Group, Node
    from homelab_autoscaler.lifecycle.dependencies import Dependencies
    from homelab_autoscaler.lifecycle.jobs.pods import DriverExit
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings

log = structlog.get_logger(__name__)

_UNKNOWN_AFTER_FACTOR: Final = 1.5
"""Multiple of the `heartbeat_timeout` setting after which the Ready condition of a dead Node has become Unknown.

Kubernetes needs 40 to 55 s to notice a dead Node.
"""


@dataclass(frozen=True, slots=True)
class GateStart:
    """The times from which the gate's timeouts count.

    Attributes:
        at: When the startup Job ended, or when the claim got the machine if there is no Job.
        power_requested_at: When the startup Job started. None if the Job is missing or the machine was already on.
            A Node then has no registration timeout, and only the claim's deadline applies.
        driver_exit: Returns the power driver's result, or None for a script. Called only if the Node does not register.
    """

    at: datetime
    power_requested_at: datetime | None = None
    driver_exit: Callable[[], DriverExit | None] = lambda: None


class _TimeLimit(NamedTuple):
    at: datetime | None
    timeout: timedelta


def check(
    deps: Dependencies, snapshot: SlotSnapshot, claim: NodeClaim, group: Group, start: GateStart
) -> OperationEnd | datetime:
    """Check the Node or the probes once.

    Returns:
        How the startup ended if the gate has passed or timed out, or else the time by which to check again.

    Raises:
        ConflictError: The Node or the claim changed since it was read. The next step decides again.
    """
    deps.locks.renew(snapshot.slot, LockKind.SCALE_UP)
    deps.overdue_startups.observe(snapshot)
    now, node = snapshot.now, snapshot.node
    start, poll_at = _exclude_pauses(snapshot, start), now + timedelta(seconds=deps.settings.monitor_poll)
    deadline, timeout = _time_limit(deps.settings, snapshot, claim, group, start)
    is_open_ended = found_machine_running(snapshot)
    may_wait = deadline is None or now < deadline or is_open_ended or _must_retry_after_timeout(deps, snapshot)
    result: OperationEnd | datetime | None = None
    if node is not None and _has_registered(snapshot, claim):
        result, problem = _prepare_node(deps, snapshot, claim, start, can_retry=may_wait)
        message = f"the node still cannot accept pods {format_duration(timeout)} after it registered: {problem}"
    elif node is None and snapshot.is_usable:  # A standalone machine needs no preparation.
        outlasted_at = snapshot.take_back.outlasted_at(None, now, deps.settings)
        return outlasted_at or OperationEnd(EndEvent.JOB_COMPLETED, claim=claim, passed_gate=True)
    else:
        problem = message = "" if may_wait else _describe_missing_boot(snapshot, timeout, start.driver_exit())
    if result is not None and not problem:
        return result
    if not may_wait:
        return OperationEnd(EndEvent.JOB_TIMEOUT, reason=Reason.READINESS_GATE_TIMEOUT, message=message, claim=claim)
    if (is_open_ended or cordon_pause_end(snapshot)) and deps.locks.holds(snapshot.slot, LockKind.SCALE_UP):
        deps.locks.clear_stale(snapshot.slot)  # The wait may last for days, and no power command is involved.
    return result or (deadline if deadline and now < deadline else poll_at)


def times_out_at(
    settings: Settings, snapshot: SlotSnapshot, claim: NodeClaim, group: Group, start: GateStart
) -> datetime | None:
    """Return when the gate times out if the machine makes no progress, or None if only the claim's deadline applies."""
    return _time_limit(settings, snapshot, claim, group, _exclude_pauses(snapshot, start)).at


def _time_limit(
    settings: Settings, snapshot: SlotSnapshot, claim: NodeClaim, group: Group, start: GateStart
) -> _TimeLimit:
    """Return the limit of the gate's current wait.

    The time to register counts from the power request and includes the whole Job timeout, even if the Job ended early.
    A script that only sends a packet then gives the machine as much time as one that waits for the boot.
    """
    node, extra_seconds = snapshot.node, settings.extra_provision_time(group.spec.max_node_provision_time)
    to_register = timedelta(seconds=settings.registration_timeout(snapshot.slot.spec.startup_timeout) + extra_seconds)
    requested_at = start.power_requested_at or start.at
    if snapshot.slot.spec.probe is not None:
        timeout = to_register + timedelta(seconds=settings.gate_timeout if snapshot.is_running else 0)
        return _TimeLimit(requested_at + timeout, timeout)
    if node is None or not _has_registered(snapshot, claim):
        # With an outdated Node, a timeout would uncordon a machine that may yet power off.
        has_limit = start.power_requested_at is not None and not is_outdated(snapshot.slot, node)
        return _TimeLimit(requested_at + to_register if has_limit else None, to_register)
    timeout, created_at = (
        timedelta(seconds=settings.gate_timeout + extra_seconds),
        node.metadata.creation_timestamp or start.at,
    )
    # Only the machine's own clock shows when a kept Node came back, so it gets the whole time to register.
    is_kept = claim.status.power_requested_at is not None and created_at < claim.status.power_requested_at
    return _TimeLimit(max(start.at, requested_at + to_register if is_kept else created_at) + timeout, timeout)


def _has_registered(snapshot: SlotSnapshot, claim: NodeClaim) -> bool:
    """Return whether the Node is from this boot. A kept Node with no heartbeat since the power request is not."""
    ready, requested_at = snapshot.node_ready_condition, claim.status.power_requested_at
    lost_at = ready.last_transition_time if ready and ready.status == "Unknown" else None
    is_old = is_outdated(snapshot.slot, snapshot.node) or (lost_at and requested_at and lost_at <= requested_at)
    return snapshot.node is not None and not is_old


def _prepare_node(
    deps: Dependencies, snapshot: SlotSnapshot, claim: NodeClaim, start: GateStart, *, can_retry: bool
) -> tuple[OperationEnd | datetime | None, str]:
    """Label the Node, and open the gate if it is usable. Return the result or a requeue time, and any problem."""
    node, group = snapshot.node, snapshot.group
    assert node is not None
    assert group is not None
    identity_problem = snapshot.namespace_conflict or snapshot.identity.wrong_machine_message
    if not (node.deleting or identity_problem) and (
        error := _label_node(deps, snapshot, node, claim, can_retry=can_retry)
    ):
        return deps.after_retry_interval(snapshot.now), error  # No watch event reports the end of a denial.
    if problem := identity_problem or snapshot.observation.gate_blocker:
        return None, problem
    # The machine may have the IDs of another slot whose Node is still Ready. If that Node is about to go Unknown, this
    # is the other slot's machine under a new name. If it stays Ready, this is a clone, which is allowed.
    registered_at = max(start.at, node.metadata.creation_timestamp or start.at)
    identity_known_at = registered_at + timedelta(seconds=deps.settings.heartbeat_timeout * _UNKNOWN_AFTER_FACTOR)
    # A machine that was only disconnected may still carry out its last power-off.
    outlasted_at = snapshot.take_back.outlasted_at(node, snapshot.now, deps.settings)
    if outlasted_at or (snapshot.identity.maybe_wrong_message and snapshot.now < identity_known_at):
        return outlasted_at or identity_known_at, ""
    return _open_gate(deps, snapshot, claim, group, can_retry=can_retry)


def _describe_missing_boot(snapshot: SlotSnapshot, timeout: timedelta, driver_exit: DriverExit | None) -> str:
    """Return the message for a machine that has not come up, with what its power driver has reported."""
    spec, duration = snapshot.slot.spec, format_duration(timeout)
    if spec.probe:
        parts = [f"after {duration}, {snapshot.unusable_reason}", "Check the machine and spec.probe"]
    elif driver_exit and driver_exit.result.no_answer:
        return f"node {snapshot.node_name} did not register within {duration}. {driver_exit.result.message}"
    else:
        fix = "Check that the machine boots and that its kubelet joins the cluster under that name"
        parts = [f"node {snapshot.node_name} did not register within {duration}", fix]
    if driver_exit and driver_exit.message:
        parts.append(f"The power driver reported: {driver_exit.message}")
    if driver_exit and driver_exit.changed_nothing:
        parts.append("The machine may be hung")
    if spec.power and spec.power.sleep is Sleep.RESTART:
        parts.append("With spec.power.sleep: restart, the machine must restart its kubelet when it wakes")
    return ". ".join(parts)


def _must_retry_after_timeout(deps: Dependencies, snapshot: SlotSnapshot) -> bool:
    """Return whether the gate keeps trying although its timeout has expired."""
    # An operator that has only just started has had no time to retry a failed patch.
    is_new_process = abs(snapshot.now - deps.operator.started_at) < timedelta(minutes=1)
    return (is_new_process and can_pass_gate(snapshot)) or deps.overdue_startups.has_pods_to_protect(snapshot)


def _label_node(
    deps: Dependencies, snapshot: SlotSnapshot, node: CoreNode, claim: NodeClaim, *, can_retry: bool
) -> str:
    """Apply the operator's taints, labels, annotations and providerID. Return an error message, or "" on success."""
    if deps.protection_reason(snapshot):
        # A worker label ends the protection of a node that only seems to be in the control plane.
        node = (
            mark_pool_member(
                NodeWriter(deps.client, deps.protection.removal_reason), snapshot, deps.protection.own_node
            )
            or node
        )
    # A denial of these patches must not fail the startup. `NodeMemoryReconciler` reports it and retries.
    for patch in startup_taint_patches(snapshot, node):
        node, error = _patch_node(deps, snapshot.slot, node, patch, can_retry=can_retry)
        if not error:
            break
    for build in (on_demand_taint_patch, partial(pool_change_patch, slot=snapshot.slot)):
        node, _ = _patch_node(deps, snapshot.slot, node, build(node, group=snapshot.group), can_retry=can_retry)
    patch = labels_and_provider_id_patch(node, snapshot.slot, snapshot.group, claim_provider_id(claim))
    return _patch_node(deps, snapshot.slot, node, patch, can_retry=can_retry)[1]


def _patch_node(
    deps: Dependencies, slot: Node, node: CoreNode, patch: JsonObject, *, can_retry: bool
) -> tuple[CoreNode, str]:
    """Patch the Node. Return the Node and an error message, which is "" on success.

    While `can_retry` is set, a transient error is raised so that the next step retries. After the timeout it is
    returned like a denial, so that server errors cannot keep the gate from failing the claim.
    """
    patched, error = deps.node_writer.try_apply(node, patch)
    if error is None:
        report_applied(deps.recorder, slot, node, patched)
        return patched, ""
    if can_retry and not error.refused:
        raise error
    return patched, f"cannot update the labels, taints and annotations of node {node.name}: {error.message}"


def _open_gate(
    deps: Dependencies, snapshot: SlotSnapshot, claim: NodeClaim, group: Group, *, can_retry: bool
) -> tuple[OperationEnd | datetime, str]:
    """Confirm with uncached reads that the Node is usable, and prepare it for pods.

    Returns:
        The end of the startup or a requeue time, and the error of a failed Node patch or "".
    """
    retry_at = snapshot.now + timedelta(seconds=deps.settings.uncordon_retry_max)
    node, fresh_claim = get_or_none(deps.client, CoreNode, snapshot.node_name), reread(deps.client, claim)
    if node is None or fresh_claim is None or not fresh_claim.is_starting_up:
        return deps.after_requeue_delay(snapshot.now), ""
    if (
        foreign_namespace(node, snapshot.slot)
        or deps.snapshots.identity_checker.check(snapshot.slot, node).wrong_machine_message
        or not replace(snapshot, node=node).is_usable
    ):
        return retry_at, ""
    if taint_end := startup_taint_end(node, snapshot.now):
        return taint_end, ""  # No watch event reports that the taint has expired.
    # Restore the remembered metadata first. A denial is reported, but is no reason to power the machine off.
    node, _ = _patch_node(deps, snapshot.slot, node, restore_patch(replace(snapshot, node=node)), can_retry=can_retry)
    patch = ready_patch(node, snapshot.slot, group, fresh_claim)
    node, patch_error = _patch_node(deps, snapshot.slot, node, patch, can_retry=can_retry)
    if patch_error or unusable_reason(node, group.spec.node_readiness_taints) is not None:
        return retry_at, patch_error
    if reason := deps.node_writer.protection_reason(node):
        message = f"{reason}, so it does not get the pool's labels and taints. {deps.protection.hint(node.name)}"
        deps.recorder.event(snapshot.slot, "Warning", events.NODE_PROTECTED, message)
    return OperationEnd(EndEvent.JOB_COMPLETED, claim=fresh_claim, node=node, passed_gate=True), ""


def gate_passed(ctx: TransitionContext) -> bool:
    """Return whether the startup ended with a machine that is usable."""
    return ctx.end.passed_gate


def gate_timed_out(ctx: TransitionContext) -> bool:
    """Return whether the startup ended because the Node did not register or become usable in time."""
    return ctx.end.reason == Reason.READINESS_GATE_TIMEOUT


def mark_claim_ready(ctx: TransitionContext) -> None:
    """Move the claim to `ready`."""
    claim = ctx.require_claim()
    node_name = ctx.snapshot.node_name
    reason = Reason.MACHINE_READY if claim.status.job_name else Reason.MACHINE_ADOPTED
    ctx.claim = ctx.deps.claim_status.transition(claim, ClaimPhase.READY, reason, nodeName=node_name)
    log.info("machine ready", slot=ctx.slot.name, claim=claim.name, node=node_name)


def unlock_and_report(ctx: TransitionContext) -> None:
    """Release the lock, and report the slot as ready."""
    claim, slot = ctx.require_claim(), ctx.deps.locks.release(ctx.slot)
    claims = tuple(claim if entry.uid == claim.uid else entry for entry in ctx.snapshot.claims)
    ctx.deps.slot_status.write_from_uncached_node(replace(ctx.snapshot, slot=slot, node=ctx.end.node, claims=claims))


def remove_own_cordon(ctx: TransitionContext) -> None:
    """Remove the operator's cordon, so that it does not outlive the failed startup."""
    rollback.remove_own_cordon(ctx.deps, ctx.snapshot)


def fail_claim(ctx: TransitionContext) -> None:
    """Fail the claim."""
    claim, message = ctx.require_claim(), with_start_problem(ctx.end.message, ctx.slot)
    ctx.deps.claim_status.fail(claim, Reason.READINESS_GATE_TIMEOUT, message)
    ctx.deps.recorder.event(ctx.slot, "Warning", events.READINESS_GATE_TIMEOUT, message)


def _exclude_pauses(snapshot: SlotSnapshot, start: GateStart) -> GateStart:
    """Move the gate's start times forward so that a pause does not count towards its timeouts."""
    requested_at = timeout_start(snapshot, start.power_requested_at) if start.power_requested_at is not None else None
    return replace(start, at=timeout_start(snapshot, start.at), power_requested_at=requested_at)
