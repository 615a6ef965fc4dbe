"""The `claim` and `unclaim` commands, which request and release a machine manually."""

from __future__ import annotations

from contextlib import suppress
from datetime import timedelta
from functools import partial
from typing import TYPE_CHECKING, Annotated, Final

import typer

from homelab_api import names
from homelab_api.fivespot.v1beta1 import ANNOTATION_OUTSIDE_WINDOW
from homelab_api.meta import format_time, parse_duration
from homelab_api.partial import UNREADABLE_FIX
from homelab_api.v2alpha1 import (
    ClaimCondition,
    ClaimPhase,
    DisplayStatus,
    Group,
    Node,
    NodeClaim,
    Reason,
    SlotCondition,
)
from homelab_autoscaler.claim.create import ClaimFactory, ClaimRequest, SlotUnavailableError
from homelab_autoscaler.claim.lookup import list_claims_for_slots
from homelab_autoscaler.claim.manual_request import find_claim_to_renew
from homelab_autoscaler.claim.sources import MANUAL, MANUAL_POWER_ON, source_of
from homelab_autoscaler.cli.app import single_command_app
from homelab_autoscaler.cli.commands.freeze import frozen_pool_warning
from homelab_autoscaler.cli.connection import (
    APPLY_CRDS_HINT,
    ContextOption,
    KubeconfigOption,
    NamespaceOption,
    complete_machines,
    open_cluster,
)
from homelab_autoscaler.cli.errors import CommandError, UsageError, warn
from homelab_autoscaler.cli.lookup import find_closed_schedule, unreconciled_slots_warning
from homelab_autoscaler.cli.output.times import format_time_span
from homelab_autoscaler.cli.settings_flags import read_settings
from homelab_autoscaler.cli.shed_claim import forget_shed_claim, is_discard_request
from homelab_autoscaler.cli.time_flags import parse_future_time
from homelab_autoscaler.cli.wait import Goal, TimeoutOption, apply_to_each, machine_goal, wait_seconds
from homelab_autoscaler.demand.idle import NEEDED_BY_PODS
from homelab_autoscaler.lifecycle.shutdown.record import ShutdownRecord
from homelab_autoscaler.runtime import ConflictError, MergePatch, NotFoundError

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.cli.cluster import Cluster
    from homelab_autoscaler.runtime import Client
    from homelab_autoscaler.schedule.slot_schedule import ClosedSchedule
    from homelab_autoscaler.views.machine import MachineObjects


_MAX_CLAIM_DURATION: Final = timedelta(days=366)
"""A later expiry is probably a typo. To claim a machine indefinitely, omit the flags."""


def claim(
    machines: Annotated[
        list[str], typer.Argument(metavar="MACHINE...", help="Names of the machines.", autocompletion=complete_machines)
    ],
    *,
    duration: Annotated[
        str | None,
        typer.Option("--for", metavar="DURATION", help="Release the claim after this time, for example 2h."),
    ] = None,
    until: Annotated[
        str | None,
        typer.Option(metavar="TIME", help="Release the claim at this local time (18:00) or RFC 3339 timestamp."),
    ] = None,
    force: Annotated[
        bool, typer.Option("--force", help="Claim the machine even outside the windows of its schedule.")
    ] = False,
    wait: Annotated[bool, typer.Option("--wait", help="Wait until the nodes are ready, and show progress.")] = False,
    timeout: TimeoutOption = None,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    namespace: NamespaceOption = None,
) -> None:
    """Power on machines and keep them on until you run `unclaim`. Cluster Autoscaler does not remove them.

    If the claim fails, for example in a power cut, the operator claims the machine again.

    With --for or --until, the claim expires automatically and is not renewed. If you have already claimed the machine,
    these flags change when that claim expires.

    Examples:
        # Power on a machine and wait until it can accept pods
        homelab-autoscaler claim mini-1 --wait

        # Keep two machines on for two hours
        homelab-autoscaler claim mini-1 mini-2 --for 2h
    """
    seconds = wait_seconds(timeout, wait=wait)
    with open_cluster(kubeconfig, context, namespace) as cluster:
        read_at = cluster.clock.monotonic()
        slots = [cluster.find(Node, name) for name in machines]
        expires_at = _parse_expiry(duration, until, cluster.clock.now())

        def claim_slot(slot: Node) -> Goal:
            manual_claim = _find_manual_claim(cluster.client, slot) if expires_at or seconds else None
            # The claim of a manual power-on must expire, so a claim without an end replaces it.
            if manual_claim is None or (expires_at is None and source_of(manual_claim) is MANUAL_POWER_ON):
                manual_claim = _create_claim(cluster, slot, expires_at, read_at, force=force)
            elif expires_at is not None:
                _update_expiry(cluster.client, manual_claim, expires_at, cluster.clock.now())
            return machine_goal(slot, "ready", partial(_is_ready, cluster, manual_claim))

        apply_to_each(cluster, slots, claim_slot, seconds)


def _create_claim(
    cluster: Cluster, slot: Node, expires_at: datetime | None, read_at: float, *, force: bool
) -> NodeClaim:
    """Create a manual claim and print the confirmation. `read_at` is the monotonic time before the slot was read."""
    client, clock = cluster.client, cluster.clock
    request = ClaimRequest(
        MANUAL,
        expires_at=expires_at,
        max_node_provision_time=get_max_provision_time(client, slot.group, slot.namespace),
        annotations=_outside_window_annotations(slot, find_closed_schedule(client, slot, clock.now()), force=force),
    )
    factory = ClaimFactory(client, clock, read_settings(flag_values={}))
    try:
        claims = list_claims_for_slots(client, slot.namespace, {slot.name})
        created = factory.create(slot, request.with_handover(claims), read_at=read_at)
    except SlotUnavailableError as error:
        raise CommandError(str(error)) from error
    if created.spec.expires_at != expires_at:
        # The API server dropped the field because its CRD is outdated. This claim would never expire.
        factory.release(created, Reason.DELETED_BY_HAND)
        raise CommandError(
            f"cannot claim {slot.name} with an expiry time, because the NodeClaim CRD is outdated. The claim was "
            f"released. {APPLY_CRDS_HINT}"
        )
    expiry = f"; {_describe_expiry(expires_at, clock.now())}" if expires_at else ""
    typer.echo(f'nodeclaim "{created.name}" created for {slot.name}{expiry}')
    warn(unreconciled_slots_warning(client, [slot], slot.namespace) or frozen_pool_warning(client, slot, clock.now()))
    if slot.spec.unsupported_reason:
        warn(f"{slot.name} is not powered on or off: {slot.spec.unsupported_reason}. {UNREADABLE_FIX}.")
    return created


def _is_ready(cluster: Cluster, awaited: NodeClaim, machine: MachineObjects) -> bool:
    """Return whether the claim's machine can accept pods.

    Raises:
        CommandError: The claim has ended.
    """
    current = next((candidate for candidate in machine.claims if candidate.uid == awaited.uid), None)
    if current is not None and current.phase is ClaimPhase.FAILED:
        raise CommandError(
            f"its claim failed ({current.status.reason}): {current.status.message.rstrip('.')}. Run "
            f"`{cluster.command('explain', machine.slot.name)}` for details."
        )
    if current is None or not current.wants_machine:
        raise CommandError(f'its claim "{awaited.name}" was released or has expired')
    return current.phase is ClaimPhase.READY and machine.slot.status.display_status is DisplayStatus.READY


def _parse_expiry(duration: str | None, until: str | None, now: datetime) -> datetime | None:
    """Return the expiry time set by `--for` or `--until`, or None if neither flag is given.

    Raises:
        UsageError: Both flags are given, or the value is malformed, in the past or more than a year away.
    """
    if duration is not None and until is not None:
        raise UsageError("--for and --until cannot be used together")
    if until is not None:
        return parse_future_time("--until", until, now, _MAX_CLAIM_DURATION)
    if duration is None:
        return None
    try:
        parse_duration(duration)  # Unlike `--until`, this flag accepts only a duration.
    except ValueError as error:
        raise UsageError(f"--for: {error}") from error
    return parse_future_time("--for", duration, now, _MAX_CLAIM_DURATION)


def _describe_expiry(expires_at: datetime, now: datetime) -> str:
    return f"expires {expires_at.astimezone():%a %d %b %H:%M %Z}, in {format_time_span(expires_at - now)}"


def _find_manual_claim(client: Client, slot: Node) -> NodeClaim | None:
    """Return the claim with which a user, or a manual power-on, currently requests the slot's machine, or None."""
    claims = list_claims_for_slots(client, slot.namespace, {slot.name})
    requesting = (entry for entry in claims if entry.wants_machine and not entry.spec.unsupported_reason)
    return next((entry for entry in requesting if source_of(entry) in {MANUAL, MANUAL_POWER_ON}), None)


def _update_expiry(client: Client, existing: NodeClaim, expires_at: datetime, now: datetime) -> None:
    """Change the expiry time of an existing claim.

    Raises:
        CommandError: The claim has ended in the meantime.
    """
    # The UID makes the patch fail if another claim has taken the name.
    patch = MergePatch({"metadata": {"uid": existing.uid}, "spec": {"expiresAt": format_time(expires_at)}})
    try:
        updated = client.patch(NodeClaim, existing.name, existing.namespace, patch)
    except (NotFoundError, ConflictError):
        updated = None
    if updated is None or not updated.wants_machine:
        raise CommandError(f'nodeclaim "{existing.name}" has just ended. Run the command again.')
    typer.echo(f'nodeclaim "{existing.name}" updated; {_describe_expiry(expires_at, now)}')


def _outside_window_annotations(slot: Node, closed_schedule: ClosedSchedule | None, *, force: bool) -> dict[str, str]:
    """Return the annotation that allows a claim outside the slot's schedule window, or {} if none is needed.

    Raises:
        CommandError: The schedule's `spec.killSwitch` is on, or the window is closed and `force` is not set.
    """
    if closed_schedule is None:
        return {}
    if closed_schedule.kill_switch or not force:
        hint = "" if closed_schedule.kill_switch else " Use --force to claim it anyway."
        raise CommandError(f"cannot claim {slot.name}: {closed_schedule.message.rstrip('.')}.{hint}")
    return {ANNOTATION_OUTSIDE_WINDOW: "true"}


def get_max_provision_time(client: Client, group: str, namespace: str) -> timedelta | None:
    """Return a pool's `maxNodeProvisionTime`, or None if it is unset or the pool does not exist."""
    try:
        return client.get(Group, group, namespace).spec.max_node_provision_time if group else None
    except NotFoundError:
        return None


app = single_command_app(claim)


def unclaim(
    machines: Annotated[
        list[str],
        typer.Argument(
            metavar="MACHINE...", help="Names of the machines, or of their claims.", autocompletion=complete_machines
        ),
    ],
    *,
    force: Annotated[
        bool, typer.Option("--force", help="Delete pods that cannot be evicted, even past a PodDisruptionBudget.")
    ] = False,
    wait: Annotated[bool, typer.Option("--wait", help="Wait until the machines are off, and show progress.")] = False,
    timeout: TimeoutOption = None,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    namespace: NamespaceOption = None,
) -> None:
    """Release the active claims of machines. The operator drains the machines and powers them off.

    A pending pod, Cluster Autoscaler or a schedule may claim a machine again. A claim that was shed in a power cut is
    not restored.

    Examples:
        # Power off two machines and wait until they are off
        homelab-autoscaler unclaim mini-1 mini-2 --wait

        # Power off a machine whose drain is blocked
        homelab-autoscaler unclaim mini-1 --force
    """
    seconds = wait_seconds(timeout, wait=wait)
    with open_cluster(kubeconfig, context, namespace) as cluster:
        targets = [_find_claim_or_slot(cluster, name) for name in machines]
        apply_to_each(cluster, targets, partial(_release, cluster, force=force), seconds)


def _find_claim_or_slot(cluster: Cluster, name: str) -> NodeClaim | Node:
    """Return the active claim with this name, or else the slot with this name."""
    claims = [candidate for candidate in cluster.search(NodeClaim, name) if candidate.active]
    return cluster.select_one(name, claims) if claims else cluster.find(Node, name)


def _release(cluster: Cluster, target: NodeClaim | Node, *, force: bool) -> Goal | None:
    """Release the claim or the slot's active claim, end the slot's manual request, and print the confirmation."""
    had_request = _end_manual_request(cluster.client, target) | forget_shed_claim(cluster, target)
    if isinstance(target, Node):
        claims = list_claims_for_slots(cluster.client, target.namespace, {target.name})
        active = [candidate for candidate in claims if candidate.active and not is_discard_request(candidate)]
        if not active:
            if force and _force_unclaimed_drain(cluster.client, target, claims):
                typer.echo(f"{target.name} will be powered off; pods that cannot be evicted are deleted")
                return _power_off_goal(cluster, target)
            if had_request:
                return _power_off_goal(cluster, target)
            raise CommandError(
                f"{target.name} has no active claim. If it is still on, run "
                f"`{cluster.command('explain', target.name)}` to see why."
            )
        released = min(active, key=lambda candidate: (candidate.deleting, candidate.name))
    else:
        released = target
    if released.deleting:
        typer.echo(f'nodeclaim "{released.name}" is already released; {released.slot_name} is shutting down')
    else:
        factory = ClaimFactory(cluster.client, cluster.clock, read_settings(flag_values={}))
        factory.release(released, Reason.DELETED_BY_HAND)
        typer.echo(f'nodeclaim "{released.name}" released; {released.slot_name} will be drained and powered off')
        if (idle := released.condition(ClaimCondition.IDLE)) and idle.reason == NEEDED_BY_PODS:
            warn(
                f"pods need {released.slot_name} and may wake it again. To keep it off, set spec.paused of its slot "
                "to true."
            )
    if force:  # This comes second, so that an interrupted command cannot affect how the claim ends later.
        _request_force(cluster.client, released, "true")
        typer.echo(f"pods on {released.slot_name} that cannot be evicted are deleted")
    try:
        slot = cluster.client.get(Node, released.slot_name, released.namespace)
    except NotFoundError:
        return None  # A claim can outlive its slot.
    return _power_off_goal(cluster, slot)


def _end_manual_request(client: Client, target: NodeClaim | Node) -> bool:
    """Delete the failed claim that the operator would otherwise renew. Return whether the slot had one."""
    try:
        slot = target if isinstance(target, Node) else client.get(Node, target.slot_name, target.namespace)
        failed = find_claim_to_renew(slot, list_claims_for_slots(client, slot.namespace, {slot.name}))
        if failed is None:
            return False
        client.delete(NodeClaim, failed.name, failed.namespace, uid=failed.uid)
    except NotFoundError:
        return False
    typer.echo(f'nodeclaim "{failed.name}" deleted; the operator stops renewing it')
    return True


def _force_unclaimed_drain(client: Client, slot: Node, claims: list[NodeClaim]) -> bool:
    """Force the drain of a machine that has no active claim. Return False if no shutdown is in progress."""
    record = ShutdownRecord.read(slot)
    if not record.in_progress:
        return False
    failed_claim = next((entry for entry in claims if entry.uid == record.claim_uid and entry.committed), None)
    if failed_claim is None:
        _request_force(client, slot, record.job_name)
    else:
        _request_force(client, failed_claim, "true")
    return True


def _request_force(client: Client, target: NodeClaim | Node, value: str) -> None:
    metadata = {"uid": target.uid, "annotations": {names.ANNOTATION_FORCE_DRAIN: value}}
    with suppress(NotFoundError):  # A claim that never had its machine disappears as soon as it is released.
        client.patch(type(target), target.name, target.namespace, MergePatch({"metadata": metadata}))


def _power_off_goal(cluster: Cluster, slot: Node) -> Goal:
    warn(frozen_pool_warning(cluster.client, slot, cluster.clock.now()))
    return machine_goal(slot, "off", _is_off)


def _is_off(machine: MachineObjects) -> bool:
    """Return whether the machine is off and its claims are finished.

    Raises:
        CommandError: The machine stays on until a user acts.
    """
    if machine.claim is not None and machine.claim.wants_machine:
        raise CommandError(f'it has a new claim, "{machine.claim.name}"')
    status = machine.slot.status
    if status.display_status is DisplayStatus.RECLAIMED:
        raise CommandError("it is reclaimed, so it stays on")
    for condition in (*status.conditions, *(machine.claim.status.conditions if machine.claim else ())):
        if condition.type == SlotCondition.NEEDS_HUMAN and condition.status == "True":
            raise CommandError(condition.message)
    return status.display_status is DisplayStatus.OFF and not any(other.holds_machine for other in machine.claims)


unclaim_app = single_command_app(unclaim)
