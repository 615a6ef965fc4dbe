"""The `claim` and `unclaim` commands, which request and release a machine manually."""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING, Annotated, Final

import typer

from homelab_api.fivespot.v1alpha1 import ANNOTATION_OUTSIDE_WINDOW
from homelab_api.meta import format_time, parse_duration
from homelab_api.v2alpha1 import Group, NodeClaim, Reason
from homelab_autoscaler.claim.create import ClaimFactory, ClaimRequest, SlotUnavailableError
from homelab_autoscaler.claim.lookup import list_claims_for_slots
from homelab_autoscaler.claim.sources import MANUAL, source_of
from homelab_autoscaler.cli.app import single_command_app
from homelab_autoscaler.cli.commands.freeze import frozen_pool_warning
from homelab_autoscaler.cli.connection import ContextOption, KubeconfigOption, NamespaceOption, connected, find_slot
from homelab_autoscaler.cli.errors import CommandError, UsageError
from homelab_autoscaler.cli.lookup import find_closed_schedule, unreconciled_slots_warning
from homelab_autoscaler.cli.output.times import format_time_span
from homelab_autoscaler.cli.settings_flags import read_settings
from homelab_autoscaler.cli.time_flags import parse_future_time
from homelab_autoscaler.runtime import ConflictError, MergePatch, NotFoundError

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.runtime import Client
    from homelab_autoscaler.schedule.slot_schedule import ClosedSchedule


_MAX_CLAIM_DURATION: Final = timedelta(days=366)
"""A later expiry is probably a typo. To claim a machine indefinitely, omit the flags."""


def claim(
    slot: Annotated[str, typer.Argument(help="Name of the slot.")],
    *,
    force: Annotated[
        bool, typer.Option("--force", help="Also outside the hours of the slot's schedule, and past their end.")
    ] = False,
    duration: Annotated[
        str | None,
        typer.Option(
            "--for",
            metavar="DURATION",
            help="For how long, like 2h; then it ends by itself. For a slot that you have, from now on.",
        ),
    ] = None,
    until: Annotated[
        str | None,
        typer.Option(metavar="TIME", help="The same, until then, like 18:00 by your clocks, or an RFC 3339 instant."),
    ] = None,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    namespace: NamespaceOption = None,
) -> None:
    """Power on the machine of SLOT and keep it on until `unclaim`. Cluster Autoscaler does not remove it.

    With --for or --until, the claim expires automatically. If the slot already has a manual claim, these flags change
    its expiry. Every claim has a boot deadline, so a machine that never boots does not block the slot.
    """
    with connected(kubeconfig, context, namespace) as (client, pools_namespace, clock):
        slot_read_at = clock.monotonic()
        slot_object = find_slot(client, slot, pools_namespace)
        expires_at = _parse_expiry(duration, until, clock.now())
        if expires_at is not None:
            existing = _find_manual_claim(client, slot_object)
            if existing is not None:
                _update_expiry(client, existing, expires_at, clock.now())
                return
        request = ClaimRequest(
            MANUAL,
            expires_at=expires_at,
            max_node_provision_time=get_max_provision_time(client, slot_object.group, pools_namespace),
            annotations=_outside_window_annotations(
                find_closed_schedule(client, slot_object, clock.now()), force=force
            ),
        )
        try:
            created = ClaimFactory(client, clock, read_settings(flag_values={})).create(
                slot_object, request, read_at=slot_read_at
            )
        except SlotUnavailableError as error:
            raise CommandError(str(error)) from error
        if created.spec.expires_at != expires_at:
            # The API server dropped the field because its CRD is outdated. This claim would never expire.
            ClaimFactory(client, clock, read_settings(flag_values={})).release(created, Reason.DELETED_BY_HAND)
            raise CommandError(
                "this cluster does not know claims that end by themselves, and the claim was taken back: apply the "
                "kinds of this version (homelab-autoscaler manifests crds), or claim without --for and --until"
            )
        now = clock.now()
        warning_text = unreconciled_slots_warning(client, [slot_object], pools_namespace)
        if not warning_text:
            warning_text = frozen_pool_warning(client, slot_object, now)
    typer.echo(_describe_created(created, expires_at, now))
    if warning_text:
        typer.echo(f"warning: {warning_text}", err=True)


def _parse_expiry(duration: str | None, until: str | None, now: datetime) -> datetime | None:
    """Return the expiry time set by `--for` or `--until`, or None if neither flag is given.

    Raises:
        UsageError: Both flags are given, or the value is malformed, in the past or more than a year away.
    """
    if duration is not None and until is not None:
        raise UsageError("--for and --until do not go together: give one of them")
    if until is not None:
        return parse_future_time("--until", until, now, _MAX_CLAIM_DURATION)
    if duration is None:
        return None
    try:
        parse_duration(duration)  # Unlike `--until`, this flag accepts only a duration.
    except ValueError as error:
        raise UsageError(f"--for: {error}") from error
    return parse_future_time("--for", duration, now, _MAX_CLAIM_DURATION)


def _describe_created(created: NodeClaim, expires_at: datetime | None, now: datetime) -> str:
    message = f'nodeclaim "{created.name}" created'
    if created.spec.deadline_at:
        message += f", to be ready by {created.spec.deadline_at:%H:%M:%S} UTC"
    if expires_at:
        message += f"; {_describe_expiry(expires_at, now)}"
    return message


def _describe_expiry(expires_at: datetime, now: datetime) -> str:
    return f"it ends {expires_at.astimezone():%a %d %b %H:%M %Z}, in {format_time_span(expires_at - now)}"


def _find_manual_claim(client: Client, slot: Node) -> NodeClaim | None:
    """Return the manual claim that currently requests the slot's machine, or None."""
    claims = list_claims_for_slots(client, slot.namespace, {slot.name})
    return next((candidate for candidate in claims if candidate.wants_machine and source_of(candidate) is MANUAL), None)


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
        raise CommandError(f'nodeclaim "{existing.name}" has just ended: claim the slot again once its machine is off')
    typer.echo(f'nodeclaim "{existing.name}" goes on; {_describe_expiry(expires_at, now)}')


def _outside_window_annotations(closed_schedule: ClosedSchedule | None, *, force: bool) -> dict[str, str]:
    """Return the annotation that allows a claim outside the slot's schedule window, or {} if none is needed.

    Raises:
        CommandError: The schedule's `spec.killSwitch` is on, or the window is closed and `force` is not set.
    """
    if closed_schedule is None:
        return {}
    if closed_schedule.kill_switch or not force:
        hint = "" if closed_schedule.kill_switch else "; --force claims it all the same, until `unclaim`"
        raise CommandError(f"the machine is not to be had: {closed_schedule.message}{hint}")
    return {ANNOTATION_OUTSIDE_WINDOW: "true"}


def get_max_provision_time(client: Client, group: str, namespace: str) -> timedelta | None:
    """Return a pool's `maxNodeProvisionTime`, or None if it is unset or the pool does not exist."""
    try:
        return client.get(Group, group, namespace).spec.max_node_provision_time if group else None
    except NotFoundError:
        return None


app = single_command_app(claim)


def unclaim(
    name: Annotated[str, typer.Argument(metavar="SLOT|CLAIM", help="Name of a slot, or of a claim.")],
    *,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    namespace: NamespaceOption = None,
) -> None:
    """Release a slot's active claim. The machine is drained and powered off, and the claim becomes `completed`."""
    with connected(kubeconfig, context, namespace) as (client, pools_namespace, clock):
        active_claim = _find_active_claim(client, name, pools_namespace)
        if active_claim.deleting:
            typer.echo(f'nodeclaim "{active_claim.name}" was withdrawn already; its machine is on the way off')
            return
        ClaimFactory(client, clock, read_settings(flag_values={})).release(active_claim, Reason.DELETED_BY_HAND)
    typer.echo(f'nodeclaim "{active_claim.name}" withdrawn')


def _find_active_claim(client: Client, name: str, namespace: str) -> NodeClaim:
    """Return the active claim with this name or slot name, preferring one that is not being deleted."""
    claims = client.list(NodeClaim, namespace).items
    matching = [candidate for candidate in claims if candidate.active and name in (candidate.name, candidate.slot_name)]
    if not matching:
        raise CommandError(f'no live claim is named "{name}" or names a slot "{name}" in namespace {namespace}')
    return min(matching, key=lambda candidate: (candidate.deleting, candidate.name))


unclaim_app = single_command_app(unclaim)
