"""The `claim`, `unclaim` and `keep-off` commands, which request and release a machine manually."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from functools import partial
from typing import TYPE_CHECKING, Annotated

import typer

from homelab_api.meta import parse_duration
from homelab_api.v2alpha1 import DisplayStatus, Group, Node, NodeClaim, SlotCondition, SlotPhase
from homelab_autoscaler.actions import claims
from homelab_autoscaler.actions.errors import NotClaimedError
from homelab_autoscaler.actions.times import parse_future_time
from homelab_autoscaler.claim.sources import ADOPTION, MANUAL, POWER_TEST, current_sources, describe_requester
from homelab_autoscaler.cli import child_process, script
from homelab_autoscaler.cli.app import single_command_app
from homelab_autoscaler.cli.connection import (
    ContextOption,
    KubeconfigOption,
    NamespaceOption,
    complete_machines,
    complete_pools,
    open_cluster,
)
from homelab_autoscaler.cli.errors import CommandError, UsageError
from homelab_autoscaler.cli.help import WrapperCommand
from homelab_autoscaler.cli.wait import (
    Goal,
    TimeoutOption,
    actor_for,
    apply_to_each,
    machine_goal,
    print_outcome,
    ready_goal,
    wait_seconds,
)
from homelab_autoscaler.lifecycle.rules.standalone import LEFT_ON
from homelab_autoscaler.runtime import ApiError
from homelab_autoscaler.runtime.client.reviews import SelfSubjectReview
from homelab_autoscaler.slot.node_slots import is_standalone_pool, node_slots
from homelab_autoscaler.slot.power_test import is_under_test
from homelab_autoscaler.slot.requests import StoredRequests, find_keep_off
from homelab_autoscaler.views.machine import find_machine
from homelab_autoscaler.views.power_off import why_stays_on

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.cli.cluster import Cluster
    from homelab_autoscaler.views.machine import MachineObjects
    from homelab_autoscaler.views.snapshot import PoolSnapshot

_LASTING_CONDITIONS = frozenset({SlotCondition.NEEDS_HUMAN, SlotCondition.INVALID_SLOT, SlotCondition.PROTECTED})
_REACTION_TIME = timedelta(seconds=10)
"""For this long after a command, the status may still show a problem that the command has ended."""

MachinesArgument = Annotated[
    list[str] | None,
    typer.Argument(metavar="[MACHINE]...", help="Names of the machines.", autocompletion=complete_machines),
]


def claim(
    machines: MachinesArgument = None,
    *,
    pool: Annotated[
        str | None,
        typer.Option("--pool", metavar="POOL", help="Claim all machines of this pool.", autocompletion=complete_pools),
    ] = None,
    duration: Annotated[
        str | None,
        typer.Option("--for", metavar="DURATION", help="Release the claim after this time, for example 2h."),
    ] = None,
    until: Annotated[
        str | None,
        typer.Option(metavar="TIME", help="Release the claim at this local time (18:00) or RFC 3339 timestamp."),
    ] = None,
    _force: Annotated[bool, typer.Option("--force", hidden=True)] = False,  # Existing scripts pass it.
    wait: Annotated[bool, typer.Option("--wait", help="Wait until the machines are ready, and show progress.")] = False,
    timeout: TimeoutOption = None,
    command: Annotated[list[str] | None, typer.Option(hidden=True)] = None,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    namespace: NamespaceOption = None,
) -> None:
    """Power on machines and keep them on until you run `unclaim`, even if they are idle.

    This also applies outside a schedule's windows. If a machine goes down or a boot fails, the operator tries again.
    With --for or --until, the request ends automatically. The command replaces an earlier `claim` or `keep-off`.

    With --pool, a machine that is kept off or reclaimed is left out. The command claims the others and then exits with
    code 1.

    With -- COMMAND, this waits until the machines are ready, runs COMMAND on your computer, and exits with its code.
    The machines stay on for one more minute, or longer for other requests. If a machine is kept off or does not become
    ready, COMMAND is not run and the exit code is 1. If COMMAND is not found, it is 127.

    Examples:
        # Power on a machine and wait until it can accept pods
        homelab-autoscaler claim mini-1 --wait

        # Keep two machines on for two hours
        homelab-autoscaler claim mini-1 mini-2 --for 2h

        # Keep a machine on during a backup
        homelab-autoscaler claim nas -- rsync -a /data/ nas:/backup/

        # Power on a whole pool for an upgrade
        homelab-autoscaler claim --pool rack --for 3h --wait
    """
    _check_targets(machines, pool)
    seconds = wait_seconds(timeout, wait=wait or bool(command))
    if command:
        if pool or duration is not None or until is not None:
            raise UsageError("--pool, --for and --until cannot be used with a command after --")
        child_process.check_executable(command[0])
    with open_cluster(kubeconfig, context, namespace) as cluster:
        slots = _list_pool(cluster, pool) if pool else [cluster.find(Node, name) for name in machines or ()]
        if command and seconds:
            raise typer.Exit(script.run(cluster, slots, command, seconds))
        expires_at = _parse_expiry(duration, until, cluster.clock.now())

        def claim_slot(slot: Node) -> Goal:
            outcome = claims.claim(actor_for(cluster), slot, expires_at, replaces_off=not pool)
            print_outcome(outcome)
            assert isinstance(outcome.written, Node)
            return ready_goal(cluster, outcome.written)

        apply_to_each(cluster, slots, claim_slot, seconds)


def _check_targets(machines: list[str] | None, pool: str | None) -> None:
    if bool(machines) == bool(pool):
        raise UsageError("give either the names of machines or --pool POOL")


def _list_pool(cluster: Cluster, name: str) -> list[Node]:
    """Return the slots of the pool.

    Raises:
        CommandError: The pool does not exist or is empty.
    """
    group = cluster.find(Group, name)
    slots = [slot for slot in cluster.client.list(Node, group.namespace).items if slot.group == name]
    if not slots:
        raise CommandError(f'pool "{name}" has no machines. Run `{cluster.command("init")}` to add one.')
    if is_standalone_pool(slots):
        raise CommandError(f'pool "{name}" has only standalone machines. Use their names, such as {slots[0].name}.')
    return node_slots(slots)


def _parse_expiry(duration: str | None, until: str | None, now: datetime) -> datetime | None:
    """Return the expiry time set by `--for` or `--until`, or None if neither flag is given.

    Raises:
        UsageError: Both flags are given, or `--for` is not a duration.
        InvalidInputError: The time is malformed, in the past or more than a year away.
    """
    if duration is not None and until is not None:
        raise UsageError("--for and --until cannot be used together")
    if until is not None:
        return parse_future_time("--until", until, now, claims.MAX_CLAIM_DURATION)
    if duration is None:
        return None
    try:
        parse_duration(duration)  # Unlike `--until`, this flag accepts only a duration.
    except ValueError as error:
        raise UsageError(f"--for: {error}") from error
    return parse_future_time("--for", duration, now, claims.MAX_CLAIM_DURATION)


app = single_command_app(claim, WrapperCommand)


def unclaim(
    machines: Annotated[
        list[str] | None,
        typer.Argument(
            metavar="[MACHINE]...", help="Names of the machines, or of their claims.", autocompletion=complete_machines
        ),
    ] = None,
    *,
    pool: Annotated[
        str | None,
        typer.Option(
            "--pool", metavar="POOL", help="Undo `claim --pool` for this pool.", autocompletion=complete_pools
        ),
    ] = None,
    force: Annotated[
        bool,
        typer.Option(
            "--force", help="Like `keep-off`, but do not wait for use or PodDisruptionBudgets. Can lose data."
        ),
    ] = False,
    _yes: Annotated[bool, typer.Option("--yes", "-y", hidden=True)] = False,  # Existing scripts pass it.
    wait: Annotated[
        bool, typer.Option("--wait", help="Wait until the machines are off or released, and show progress.")
    ] = False,
    timeout: TimeoutOption = None,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    namespace: NamespaceOption = None,
) -> None:
    """Release machines that you no longer need. The operator drains them and powers them off.

    This ends a `claim`, a `keep-off`, an adoption and the wait for a power test. A machine stays on for its other
    requests, such as a pod, a schedule or a running command, and the command lists them. To power it off anyway, use
    `keep-off`. With --pool, only a `claim` ends.

    Examples:
        # Release two machines and wait for the result
        homelab-autoscaler unclaim mini-1 mini-2 --wait

        # Power off a machine whose drain is blocked
        homelab-autoscaler unclaim mini-1 --force

        # Release a pool after an upgrade
        homelab-autoscaler unclaim --pool rack
    """
    _check_targets(machines, pool)
    if pool and force:
        raise UsageError("--pool and --force cannot be used together. Name the machines whose drain you want to force.")
    seconds = wait_seconds(timeout, wait=wait)
    with open_cluster(kubeconfig, context, namespace) as cluster:
        slots = _list_pool(cluster, pool) if pool else [_find_slot(cluster, name) for name in machines or ()]
        action = (
            partial(_keep_off, cluster, None, force=True) if force else partial(_release, cluster, only_on=bool(pool))
        )
        apply_to_each(cluster, slots, action, seconds)


def _release_goal(slot: Node, released_at: datetime) -> Goal:
    """Return the goal that the operator has seen the release, and the machine is off or stays on for another reason."""
    reason = why_stays_on(slot, by_user=False)

    def is_reached(machine: MachineObjects) -> bool:
        claim, record = machine.claim, StoredRequests.read(machine.slot)
        if claim is not None and claim.wants_machine:
            exists = {
                MANUAL: record.on,
                ADOPTION: record.adopted,
                POWER_TEST: record.untested or is_under_test(machine.slot),
            }
            is_current = all(exists.get(source, True) for source in current_sources(claim))
            return is_current and any(not entry.overruled_by for entry in machine.slot.status.requests)
        return claim is None if reason else _is_off(released_at, machine)

    def describe(snapshot: PoolSnapshot) -> str:
        machine = find_machine(snapshot, slot.namespace, slot.name)
        if machine and machine.claim:
            return f"still requested by {describe_requester(machine.claim)}"
        return f"released. It is not powered off, because {reason}" if reason else "off"

    return replace(machine_goal(slot, "off", is_reached), describe=describe)


def _find_slot(cluster: Cluster, name: str) -> Node:
    """Return the slot of the active claim with this name, or else the slot with this name."""
    active = [candidate for candidate in cluster.search(NodeClaim, name) if candidate.active]
    return cluster.find(Node, cluster.select_one(name, active).slot_name if active else name)


def _release(cluster: Cluster, slot: Node, *, only_on: bool) -> Goal | None:
    try:
        print_outcome(claims.release(actor_for(cluster), slot, only_on=only_on))
    except NotClaimedError as error:
        if only_on:
            typer.echo(str(error))
            return None
        if slot.status.phase is not SlotPhase.DRAINING:
            explain = cluster.command("explain", slot.name)
            raise CommandError(f"{error} If it is still on, run `{explain}` to see why.") from error
        typer.echo(f"{slot.name} is already released; see `{cluster.command('explain', slot.name)}`")
    return _release_goal(slot, cluster.clock.now())


def _is_off(changed_at: datetime, machine: MachineObjects) -> bool:
    """Return whether the machine is off and its claims are finished. `changed_at` is the time of the user's command.

    Raises:
        CommandError: The machine stays on until a user acts.
    """
    if machine.claim is not None and machine.claim.wants_machine and not find_keep_off(machine.slot, machine.at):
        raise CommandError(f'it has a new claim, "{machine.claim.name}"')
    status = machine.slot.status
    if status.display_status is DisplayStatus.RECLAIMED:
        raise CommandError("it is reclaimed, so it stays on")
    if machine.observation.is_running and (reason := why_stays_on(machine.slot)):
        raise CommandError(f"it stays on, because {reason}")
    for condition in (*status.conditions, *(machine.claim.status.conditions if machine.claim else ())):
        is_lasting = condition.type in _LASTING_CONDITIONS or condition.reason == LEFT_ON
        if is_lasting and condition.status == "True" and machine.at >= changed_at + _REACTION_TIME:
            raise CommandError(condition.message)
    return status.display_status is DisplayStatus.OFF and not any(other.holds_machine for other in machine.claims)


unclaim_app = single_command_app(unclaim)


def keep_off(
    machines: MachinesArgument = None,
    *,
    pool: Annotated[
        str | None,
        typer.Option("--pool", metavar="POOL", help="Act on all machines of this pool.", autocompletion=complete_pools),
    ] = None,
    duration: Annotated[
        str | None, typer.Option("--for", metavar="DURATION", help="End the keep-off after this time, for example 8h.")
    ] = None,
    until: Annotated[
        str | None,
        typer.Option(metavar="TIME", help="End the keep-off at this local time (07:00) or RFC 3339 timestamp."),
    ] = None,
    undo: Annotated[bool, typer.Option("--undo", help="End the keep-off now.")] = False,
    wait: Annotated[bool, typer.Option("--wait", help="Wait until the machines are off, and show progress.")] = False,
    timeout: TimeoutOption = None,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    namespace: NamespaceOption = None,
) -> None:
    """Drain and power off machines, and let no pod, schedule or other source power them on again.

    Without --for or --until, this lasts until you undo it or run `claim` with the name of the machine.

    Examples:
        # Keep a machine off for the night
        homelab-autoscaler keep-off gpu-1 --until 07:00

        # Let pods and schedules power it on again
        homelab-autoscaler keep-off gpu-1 --undo
    """
    _check_targets(machines, pool)
    seconds = wait_seconds(timeout, wait=wait)
    if undo and (seconds or duration is not None or until is not None):
        raise UsageError("--undo cannot be used with --for, --until, --wait or --timeout")
    with open_cluster(kubeconfig, context, namespace) as cluster:
        slots = _list_pool(cluster, pool) if pool else [cluster.find(Node, name) for name in machines or ()]
        end = _parse_expiry(duration, until, cluster.clock.now())
        apply_to_each(
            cluster, slots, partial(_undo_keep_off, cluster) if undo else partial(_keep_off, cluster, end), seconds
        )


def _keep_off(cluster: Cluster, until: datetime | None, slot: Node, *, force: bool = False) -> Goal:
    print_outcome(claims.keep_off(replace(actor_for(cluster), name=_username(cluster)), slot, until, force=force))
    return machine_goal(slot, "off", partial(_is_off, cluster.clock.now()))


def _undo_keep_off(cluster: Cluster, slot: Node) -> None:
    print_outcome(claims.undo_keep_off(actor_for(cluster), slot))


def _username(cluster: Cluster) -> str:
    """Return the name under which the API server knows the user, or "" if it does not tell."""
    try:
        return cluster.client.create_json(SelfSubjectReview, {}, namespace=None).status.user_info.username
    except ApiError:
        return ""


keep_off_app = single_command_app(keep_off)
