"""The commands `on`, `off` and `auto`, which set the mode of machines, and `wake` and `run`."""

from dataclasses import replace
from datetime import timedelta
from functools import partial
from typing import TYPE_CHECKING, Annotated

import typer

from homelab_api.v2alpha1 import DisplayStatus, Group, Node, SlotCondition, SlotHealth, SlotPhase
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.errors import MachineSkippedError
from homelab_autoscaler.actions.times import parse_end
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
    DEFAULT_TIMEOUT,
    Goal,
    TimeoutOption,
    actor_for,
    apply_to_each,
    awake_goal,
    machine_goal,
    print_outcome,
    ready_goal,
    wait_seconds,
)
from homelab_autoscaler.lifecycle.rules.left_on import LEFT_ON
from homelab_autoscaler.lifecycle.status.silence import POWER_BUTTON_HINT, describe_stopped_force
from homelab_autoscaler.runtime import ApiError
from homelab_autoscaler.runtime.client.reviews import SelfSubjectReview
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.boot.force import force_end
from homelab_autoscaler.slot.power_test import is_under_test, needs_retest
from homelab_autoscaler.slot.requests import StoredRequests, find_keep_off
from homelab_autoscaler.views.machine import find_machine
from homelab_autoscaler.views.outlook import Outlook

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.actions.base import Actor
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
RequiredMachinesArgument = Annotated[
    list[str], typer.Argument(metavar="MACHINE...", help="Names of the machines.", autocompletion=complete_machines)
]
PoolOption = Annotated[
    list[str] | None,
    typer.Option(
        "--pool",
        metavar="POOL",
        help="Act on this pool's machines, but do not end or shorten a mode that was set for a machine by name. "
        "Can be repeated.",
        autocompletion=complete_pools,
    ),
]
AllOption = Annotated[bool, typer.Option("--all", help="Like --pool with every pool in the namespace.")]
ForOption = Annotated[
    str | None,
    typer.Option("--for", metavar="DURATION", help="Return to auto after this time, for example 2h or 90min."),
]
UntilOption = Annotated[
    str | None,
    typer.Option(metavar="TIME", help="Return to auto at this local time, for example 18:00, 7am or 'mon 8:00'."),
]


def on(
    machines: MachinesArgument = None,
    *,
    pools: PoolOption = None,
    all_pools: AllOption = False,
    duration: ForOption = None,
    until: UntilOption = None,
    wait: Annotated[bool, typer.Option("--wait", help="Wait until the machines are ready, and show progress.")] = False,
    timeout: TimeoutOption = None,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    namespace: NamespaceOption = None,
) -> None:
    """Power on machines and keep them on, even if they are idle or outside their schedule.

    This replaces the earlier mode. Without --for or --until, it lasts until you run `auto` or `off`. If a machine goes
    down or a boot fails, the operator tries again. --pool and --all skip machines that are set to off.

    Examples:
        # Power on a machine and wait until it is ready
        homelab-autoscaler on mini-1 --wait

        # Keep two machines on for two hours
        homelab-autoscaler on mini-1 mini-2 --for 2h

        # Power on a whole pool for an upgrade
        homelab-autoscaler on --pool rack --for 3h --wait
    """
    _check_targets(machines, pools, all_pools=all_pools)
    seconds = wait_seconds(timeout, wait=wait)
    with open_cluster(kubeconfig, context, namespace) as cluster:
        slots, actor = _find_slots(cluster, machines, pools), _named_actor(cluster)
        end = parse_end(duration, until, cluster.clock.now(), modes.MAX_DURATION)

        def set_on(slot: Node) -> Goal:
            outcome = modes.set_on(actor, slot, end, for_pool=not machines)
            print_outcome(outcome)
            assert isinstance(outcome.written, Node)
            return ready_goal(cluster, outcome.written)

        apply_to_each(cluster, slots, set_on, seconds, undo="auto")


def off(
    machines: MachinesArgument = None,
    *,
    pools: PoolOption = None,
    all_pools: AllOption = False,
    duration: ForOption = None,
    until: UntilOption = None,
    force: Annotated[
        bool,
        typer.Option("--force", help="Power off despite use, a PodDisruptionBudget or a hang. Can lose data."),
    ] = False,
    wait: Annotated[bool, typer.Option("--wait", help="Wait until the machines are off, and show progress.")] = False,
    timeout: TimeoutOption = None,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    namespace: NamespaceOption = None,
) -> None:
    """Drain and power off machines once they are not in use, and let nothing wake them.

    This replaces the earlier mode. Without --for or --until, it lasts until you run `auto` or `on`. For a machine
    without a shutdown method, it only means "do not wake".

    Examples:
        # Keep a machine off for the night
        homelab-autoscaler off gpu-1 --until 07:00

        # Power off a machine that is hung, or whose drain is blocked
        homelab-autoscaler off mini-1 --force
    """
    _check_targets(machines, pools, all_pools=all_pools)
    if force and not machines:
        flag = "--all" if all_pools else "--pool"
        raise UsageError(f"{flag} and --force cannot be used together. Name the machines that you want to force off.")
    seconds = wait_seconds(timeout, wait=wait)
    with open_cluster(kubeconfig, context, namespace) as cluster:
        slots, actor = _find_slots(cluster, machines, pools), _named_actor(cluster)
        end = parse_end(duration, until, cluster.clock.now(), modes.MAX_DURATION)

        def set_off(slot: Node) -> Goal:
            try:
                print_outcome(modes.set_off(actor, slot, end, force=force, for_pool=not machines))
            except MachineSkippedError as skipped:
                if seconds is None:
                    raise
                # After a successful wait, a script may remove the pool's power.
                raise CommandError(str(skipped)) from skipped
            return machine_goal(slot, "off", partial(_is_off, cluster.clock.now()))

        apply_to_each(cluster, slots, set_off, seconds, undo="auto")


def auto(
    machines: MachinesArgument = None,
    *,
    pools: PoolOption = None,
    all_pools: AllOption = False,
    wait: Annotated[
        bool, typer.Option("--wait", help="Wait until the machines are off or stay on for another reason.")
    ] = False,
    timeout: TimeoutOption = None,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    namespace: NamespaceOption = None,
) -> None:
    """Let pods, schedules and running commands decide when machines are on. This is the default mode.

    The command lists what still requests each machine. If nothing does, the machine is powered off once it is not in
    use. A new machine stays on if it was found running or has not passed a power test. `auto MACHINE` ends that, but
    `auto --pool` does not.

    Examples:
        # End `on` or `off` for two machines
        homelab-autoscaler auto mini-1 mini-2

        # Return a pool to normal after an upgrade
        homelab-autoscaler auto --pool rack
    """
    _check_targets(machines, pools, all_pools=all_pools)
    seconds = wait_seconds(timeout, wait=wait)
    with open_cluster(kubeconfig, context, namespace) as cluster:

        def set_auto(slot: Node) -> Goal:
            print_outcome(
                modes.set_auto(actor_for(cluster), slot, end_initial_requests=bool(machines), for_pool=not machines)
            )
            return _settled_goal(slot, cluster.clock.now())

        apply_to_each(cluster, _find_slots(cluster, machines, pools), set_auto, seconds)


def wake(
    machines: RequiredMachinesArgument,
    *,
    wait: Annotated[bool, typer.Option("--wait", help="Wait until the machines respond, and show progress.")] = False,
    timeout: TimeoutOption = None,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    namespace: NamespaceOption = None,
) -> None:
    """Power on machines once, as if you had pressed their power button.

    The mode does not change. Unlike with `on`, a machine that you then shut down stays off until something requests
    it. A machine that has an owner is reclaimed, unless it was already on or something else requests it. Any other
    machine stays on for its pool's manualPowerOn.keepFor. This also works outside a schedule, but not for a machine
    that is set to off.

    Examples:
        # Wake a PC, and wait until it responds
        homelab-autoscaler wake gaming-pc --wait
    """
    seconds = wait_seconds(timeout, wait=wait)
    with open_cluster(kubeconfig, context, namespace) as cluster:
        slots, actor = _find_slots(cluster, machines, None), _named_actor(cluster)

        def wake_machine(slot: Node) -> Goal:
            outcome = modes.wake(actor, slot)
            print_outcome(outcome)
            assert isinstance(outcome.written, Node)
            return awake_goal(cluster, outcome.written)

        apply_to_each(cluster, slots, wake_machine, seconds)


def run(
    machines: RequiredMachinesArgument,
    *,
    command: Annotated[list[str] | None, typer.Option(hidden=True)] = None,
    timeout: Annotated[
        str, typer.Option(metavar="DURATION", help="How long to wait until the machines are ready.")
    ] = DEFAULT_TIMEOUT,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    namespace: NamespaceOption = None,
) -> None:
    """Power on machines, run COMMAND on your computer when they are ready, and exit with its code.

    The machines stay on until one minute after COMMAND ends, or longer for other requests. Their mode does not change.
    If a machine is set to off or does not become ready, COMMAND is not run and the exit code is 1. If COMMAND is not
    found, the exit code is 127.

    Examples:
        # Keep a machine on during a backup
        homelab-autoscaler run nas -- rsync -a /data/ nas:/backup/
    """
    if not command:
        raise UsageError('give a command after "--", for example: homelab-autoscaler run nas -- ./backup.sh')
    seconds = wait_seconds(timeout, wait=True) or 0
    child_process.check_executable(command[0])
    with open_cluster(kubeconfig, context, namespace) as cluster:
        raise typer.Exit(script.run(cluster, _find_slots(cluster, machines, None), command, seconds))


def _check_targets(machines: list[str] | None, pools: list[str] | None, *, all_pools: bool) -> None:
    if sum((bool(machines), any(pools or ()), all_pools)) != 1:
        raise UsageError("give either the names of machines, --pool POOL or --all")


def _find_slots(cluster: Cluster, machines: list[str] | None, pools: list[str] | None) -> list[Node]:
    """Return the slots with the given names, or else those of the pools, or else all slots of one namespace.

    Raises:
        CommandError: A name does not exist, or a pool or the namespace has no machines.
    """
    if machines:
        return [cluster.find(Node, name) for name in machines]
    if pools:
        return [slot for name in pools for slot in _find_pool_slots(cluster, cluster.find(Group, name))]
    namespace = cluster.single_namespace()
    slots = cluster.client.list(Node, namespace).items
    if not slots:
        raise CommandError(f"no machines found in namespace {namespace}. Run `{cluster.command('init')}` to add one.")
    return slots


def _find_pool_slots(cluster: Cluster, group: Group) -> list[Node]:
    slots = [slot for slot in cluster.client.list(Node, group.namespace).items if slot.group == group.name]
    if not slots:
        raise CommandError(f'pool "{group.name}" has no machines. Run `{cluster.command("init")}` to add one.')
    return slots


def _named_actor(cluster: Cluster) -> Actor:
    """Return the actor with the user's Kubernetes username, or with an empty name if that is unavailable."""
    try:
        name = cluster.client.create_json(SelfSubjectReview, {}, namespace=None).status.user_info.username
    except ApiError:
        name = ""
    return replace(actor_for(cluster), name=name)


def _settled_goal(slot: Node, changed_at: datetime) -> Goal:
    """Return the goal that the operator has seen *auto*, and the machine is off or stays on for another reason."""

    def is_reached(machine: MachineObjects) -> bool:
        claim, record = machine.claim, StoredRequests.read(machine.slot).without_ended(machine.at)
        if claim is not None and claim.wants_machine:
            exists = {
                MANUAL: record.on,
                ADOPTION: record.adopted,
                POWER_TEST: record.untested or is_under_test(machine.slot) or needs_retest(machine.slot),
            }
            is_current = all(exists.get(source, True) for source in current_sources(claim))
            return is_current and any(not entry.overruled_by for entry in machine.slot.status.requests)
        return claim is None if _why_stays_on(machine) else _is_off(changed_at, machine)

    def describe(snapshot: PoolSnapshot) -> str:
        machine = find_machine(snapshot, slot.namespace, slot.name)
        if machine and machine.claim:
            return f"still requested by {describe_requester(machine.claim)}"
        if machine is None or machine.slot.status.display_status is DisplayStatus.OFF:
            return "off"
        reason = _why_stays_on(machine)
        return f"not requested. It is not powered off, because {reason}" if reason else "off"

    return replace(machine_goal(slot, "off", is_reached), describe=describe)


def _why_stays_on(machine: MachineObjects) -> str:
    if machine.slot.status.phase is SlotPhase.RECLAIMED:
        return "it is reclaimed"
    obstacle = Outlook.of(machine, machine.source.operator).find_obstacle()
    return obstacle.message if obstacle else ""


def _is_off(changed_at: datetime, machine: MachineObjects) -> bool:
    """Return whether the machine is off and its claims are finished. `changed_at` is the time of the user's command.

    Raises:
        CommandError: The machine stays on until a user acts.
    """
    if machine.claim is not None and machine.claim.wants_machine and not find_keep_off(machine.slot, machine.at):
        raise CommandError(f"it is now requested by {describe_requester(machine.claim)}")
    status = machine.slot.status
    has_reacted, is_forced = machine.at >= changed_at + _REACTION_TIME, _is_forced_while_silent(machine)
    if status.display_status is DisplayStatus.RECLAIMED:
        raise CommandError(f"it is reclaimed, so it stays on{f'. {POWER_BUTTON_HINT}' if is_forced else ''}")
    if has_reacted and (stopped_force := describe_stopped_force(machine.slot, machine.at)):
        raise CommandError(stopped_force)
    if machine.observation.is_running and (reason := _why_stays_on(machine)):
        raise CommandError(f"it stays on, because {reason}")
    for condition in (*status.conditions, *(machine.claim.status.conditions if machine.claim else ())):
        is_lasting = condition.type in _LASTING_CONDITIONS or condition.reason == LEFT_ON
        if is_lasting and condition.status == "True" and has_reacted and not is_forced:
            raise CommandError(condition.message)
    is_off = status.phase is SlotPhase.OFF and status.health is SlotHealth.OFFLINE
    may_be_on = is_forced or Boot.read(machine.slot).may_be_reported_on
    return is_off and not may_be_on and not any(other.holds_machine for other in machine.claims)


def _is_forced_while_silent(machine: MachineObjects) -> bool:
    """Return whether `off --force` has yet to power off a machine that does not respond."""
    slot = machine.slot
    is_forced = force_end(find_keep_off(slot, machine.at), Boot.read(slot), machine.at) is not None
    return is_forced and Boot.read(slot).is_silent and slot.spec.has_shutdown


on_app, off_app, auto_app, wake_app = map(single_command_app, (on, off, auto, wake))
run_app = single_command_app(run, WrapperCommand)
