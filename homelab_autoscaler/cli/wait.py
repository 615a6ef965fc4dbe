"""Applies an action to several machines or pools, and implements `--wait` and `--timeout`."""

from dataclasses import dataclass, replace
from datetime import timedelta
from typing import TYPE_CHECKING, Annotated, Final

import typer

from homelab_api.conditions import find_condition
from homelab_api.v2alpha1 import ClaimPhase, DisplayStatus, SlotCondition, SlotPhase
from homelab_autoscaler.actions.base import Actor, Outcome
from homelab_autoscaler.actions.errors import ActionError, MachineSkippedError
from homelab_autoscaler.claim.wording import is_failure
from homelab_autoscaler.cli.errors import CommandError, UsageError, warn
from homelab_autoscaler.cli.output.status_table import format_age
from homelab_autoscaler.cli.program import for_terminal
from homelab_autoscaler.cli.settings_flags import parse_seconds
from homelab_autoscaler.slot.requests import StoredRequests, find_keep_off
from homelab_autoscaler.views.machine import find_machine
from homelab_autoscaler.views.slot_summary import reported_reason
from homelab_autoscaler.views.snapshot import read_pool_snapshot

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable
    from datetime import datetime

    from homelab_api.meta import KubeObject
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.cli.cluster import Cluster
    from homelab_autoscaler.views.machine import MachineObjects
    from homelab_autoscaler.views.snapshot import PoolSnapshot

DEFAULT_TIMEOUT: Final = "15m"
"""Longer than the default boot deadline, so that a failed boot is reported with its reason."""
POLL_INTERVAL: Final = 1.0
_REPORT_DELAY: Final = timedelta(seconds=30)
"""The operator can end a wake this long before the Node or the slot's status shows that the machine responds."""

TimeoutOption = Annotated[
    str | None,
    typer.Option(metavar="DURATION", help="How long to wait. Implies --wait.", show_default=DEFAULT_TIMEOUT),
]


@dataclass(frozen=True, slots=True)
class Goal:
    """A state that `--wait` waits for.

    Attributes:
        target: The slot or Group.
        state: Completes the sentence "NAME is ...".
        progress: Returns what is happening now, or None once the state is reached. It raises CommandError if the state
            can no longer be reached.
        describe: Returns what replaces `state` once it is reached, if the wait can end in several ways.
    """

    target: KubeObject
    state: str
    progress: Callable[[PoolSnapshot], str | None]
    describe: Callable[[PoolSnapshot], str] | None = None

    def current_progress(self, snapshot: PoolSnapshot) -> str | None:
        """Like `progress`, but the status that a stopped operator has left behind does not count."""
        if snapshot.operator.is_down:
            return f"waiting, because {snapshot.operator.value}"
        return self.progress(snapshot)


def actor_for(cluster: Cluster) -> Actor:
    """Return the actor for the kubeconfig's user."""
    return Actor(cluster.client, cluster.clock)


def print_outcome(outcome: Outcome) -> None:
    """Print an action's messages on stdout, and its warnings on stderr."""
    for message in outcome.messages:
        typer.echo(for_terminal(message))
    for message in outcome.warnings:
        warn(message)


def machine_goal(slot: Node, state: str, is_reached: Callable[[MachineObjects], bool]) -> Goal:
    """Return a goal whose progress is the machine's display status and the reason for it."""

    def progress(snapshot: PoolSnapshot) -> str | None:
        machine = find_machine(snapshot, slot.namespace, slot.name)
        if machine is None:
            raise CommandError("the machine was deleted")
        if is_reached(machine):
            return None
        status, reason = machine.slot.status.display_status, reported_reason(machine.slot)
        if status is DisplayStatus.OFF and not machine.slot.status.requests:
            return "waiting for the operator"  # The status does not show the command yet.
        return f"{status}: {reason}" if status else reason

    return Goal(slot, state, progress)


def ready_goal(cluster: Cluster, slot: Node) -> Goal:
    """Return the goal that a machine can be used. `slot` is as it was when the machine was requested."""

    def is_reached(machine: MachineObjects) -> bool:
        status, claim = machine.slot.status, machine.claim
        _check_boot(cluster, slot, machine)
        record = StoredRequests.read(machine.slot).without_ended(machine.at)
        if machine.reclaim is not None and not machine.reclaim.deleting:
            raise CommandError("it was reclaimed")
        if not (record.on or record.scripts) or record.off:
            raise CommandError("its mode has changed, or its time has ended")
        is_ready = claim is not None and claim.wants_machine and claim.phase is ClaimPhase.READY
        usable = find_condition(status.conditions, SlotCondition.USABLE)
        return is_ready and status.phase is SlotPhase.READY and usable is not None and usable.status == "True"

    return machine_goal(slot, "ready", is_reached)


def awake_goal(cluster: Cluster, slot: Node) -> Goal:
    """Return the goal that a machine responds after `wake`. `slot` is as it was when the request was stored."""
    ended_at: datetime | None = None

    def is_reached(machine: MachineObjects) -> bool:
        nonlocal ended_at
        if _is_awake(machine):
            return True
        _check_boot(cluster, slot, machine)
        if off := find_keep_off(machine.slot, machine.at):
            raise CommandError(f"it was {off.describe()}")
        if StoredRequests.read(machine.slot).wake:
            ended_at = None
            return False
        ended_at = ended_at or machine.at
        if machine.at >= ended_at + _REPORT_DELAY:
            raise CommandError(f"the request has ended, and it does not respond. {_explain_hint(cluster, slot)}")
        return False

    def describe(snapshot: PoolSnapshot) -> str:
        machine = find_machine(snapshot, slot.namespace, slot.name)
        return "awake, and reclaimed for its owner" if machine and machine.reclaim else "awake"

    return replace(machine_goal(slot, "awake", is_reached), describe=describe)


def _is_awake(machine: MachineObjects) -> bool:
    """Return whether the machine responds. A Node stays Ready for a while after a shutdown, so that is not enough."""
    status = machine.slot.status.display_status
    if not machine.observation.is_running or status in {DisplayStatus.OFF, DisplayStatus.STOPPING}:
        return False
    return status in {DisplayStatus.ON, DisplayStatus.RECLAIMED} or StoredRequests.read(machine.slot).wake is None


def _check_boot(cluster: Cluster, requested: Node, machine: MachineObjects) -> None:
    """Raise CommandError if the slot is invalid, or if a boot has failed since `requested` was read."""
    status = machine.slot.status
    last, earlier = status.last_claim, requested.status.last_claim
    explain = _explain_hint(cluster, requested)
    if last and last.uid != (earlier and earlier.uid) and is_failure(last.phase, last.reason):
        message = next((other.status.message for other in machine.claims if other.uid == last.uid), "")
        raise CommandError(f"its boot failed ({last.reason}): {message.rstrip('.')}. {explain}")
    if invalid := find_condition(status.conditions, SlotCondition.INVALID_SLOT):
        raise CommandError(f"{invalid.message.rstrip('.')}. {explain}")


def _explain_hint(cluster: Cluster, slot: Node) -> str:
    return f"Run `{cluster.command('explain', slot.name)}` for details."


def wait_seconds(timeout: str | None, *, wait: bool) -> float | None:
    """Return how long the flags ask to wait, or None not to wait.

    Raises:
        UsageError: `--timeout` is not a positive duration.
    """
    if timeout is None and not wait:
        return None
    seconds = parse_seconds("--timeout", timeout or DEFAULT_TIMEOUT)
    if seconds <= 0:
        raise UsageError(f'--timeout: "{timeout}" must be positive, for example 5m')
    return seconds


def apply_to_each[T: "KubeObject"](
    cluster: Cluster, targets: Iterable[T], action: Callable[[T], Goal | None], timeout: float | None, undo: str = ""
) -> None:
    """Run the action once for each target, then wait for the goals that it returns, unless `timeout` is None.

    `undo` is the command that undoes the action. The user gets it if the wait is interrupted or times out.

    Raises:
        CommandError: An action or a goal failed, or the wait timed out. As in kubectl, the other targets are still
            handled first.
    """
    goals, failures = [], []
    for target in {target.uid: target for target in targets}.values():
        try:
            goals.append(action(target))
        except MachineSkippedError as skipped:
            warn(str(skipped))
        except (ActionError, CommandError) as error:
            failures.append(str(error))
    if timeout is not None and (awaited := list(filter(None, goals))):
        names = (goal.target.name for goal in awaited)
        notice = "The change stays in effect." + (undo and f" To end it, run `{cluster.command(undo, *names)}`.")
        try:
            failures += _wait(cluster, awaited, timeout, notice)
        except KeyboardInterrupt:
            warn(f"stopped waiting. {notice}")
            raise
    if failures:
        raise CommandError("\nError: ".join(failures))


def _wait(cluster: Cluster, goals: list[Goal], timeout: float, notice: str) -> list[str]:
    """Print each change of progress until all goals are reached. Return a message for each goal that was not."""
    started_at = cluster.clock.monotonic()
    pending = dict.fromkeys(range(len(goals)), "")  # The last progress of each goal that is not reached yet.
    failures = []
    while True:
        namespaces = {goals[index].target.namespace for index in pending}
        snapshots = {name: read_pool_snapshot(cluster.client, name, cluster.clock) for name in namespaces}
        elapsed = cluster.clock.monotonic() - started_at
        for index, previous in list(pending.items()):
            goal = goals[index]
            try:
                progress = goal.current_progress(snapshots[goal.target.namespace])
            except CommandError as error:
                failures.append(f"{goal.target.name} is not {goal.state}: {error}")
                del pending[index]
                continue
            if progress is None:
                state = goal.describe(snapshots[goal.target.namespace]) if goal.describe else goal.state
                typer.echo(f"{format_age(elapsed):>6}  {goal.target.name} is {state}")
                del pending[index]
            elif progress != previous:
                typer.echo(f"{format_age(elapsed):>6}  {goal.target.name}  {for_terminal(progress)}")
                pending[index] = progress
        if not pending or elapsed >= timeout:
            break
        cluster.clock.sleep(POLL_INTERVAL)
    return failures + [
        f"timed out after {format_age(timeout)} waiting for {goals[index].target.name} to be {goals[index].state} "
        f"({progress}). {notice}"
        for index, progress in pending.items()
    ]
