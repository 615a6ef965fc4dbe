"""The `reclaim` and `return` commands, which hand a machine to its owner and back to its pool."""

import sys
from functools import partial
from typing import TYPE_CHECKING, Annotated

import typer

from homelab_api.conditions import find_condition
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import (
    DisplayStatus,
    Node,
    ReclaimCondition,
    ReclaimPhase,
)
from homelab_autoscaler.actions import reclaims
from homelab_autoscaler.actions.pods import AffectedPods, pods_to_delete
from homelab_autoscaler.cli.app import single_command_app
from homelab_autoscaler.cli.connection import (
    ContextOption,
    KubeconfigOption,
    NamespaceOption,
    complete_machines,
    open_cluster,
)
from homelab_autoscaler.cli.errors import CommandError, UsageError
from homelab_autoscaler.cli.wait import (
    Goal,
    TimeoutOption,
    actor_for,
    apply_to_each,
    machine_goal,
    print_outcome,
    wait_seconds,
)
from homelab_autoscaler.views.operator import OperatorStatus, read_operator_status
from homelab_autoscaler.views.outlook import Outlook

if TYPE_CHECKING:
    from homelab_autoscaler.actions.base import Actor
    from homelab_autoscaler.cli.cluster import Cluster
    from homelab_autoscaler.views.machine import MachineObjects


MachinesArgument = Annotated[
    list[str],
    typer.Argument(
        metavar="MACHINE...",
        help="Names of the machines. For a Cluster API machine, use sm/NAME with the name of its ScheduledMachine.",
        autocompletion=complete_machines,
    ),
]


def reclaim(
    machines: MachinesArgument,
    *,
    reason: Annotated[str, typer.Option("--reason", "-r", help="A note for other users, shown by `explain`.")] = "",
    yes: Annotated[
        bool, typer.Option("--yes", "-y", help="Do not ask for confirmation. Required without a terminal.")
    ] = False,
    wait: Annotated[bool, typer.Option("--wait", help="Wait until the pods are gone, and show progress.")] = False,
    timeout: TimeoutOption = None,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    namespace: NamespaceOption = None,
) -> None:
    """Take machines out of the cluster immediately and leave them powered on.

    Their pods are deleted with a grace period of one second, ignoring PodDisruptionBudgets. The command lists these
    pods and asks for confirmation. The operator disables each machine's schedule, and does not power the machine on or
    off until you run `return`.

    Examples:
        # Take a workstation out of the cluster
        homelab-autoscaler reclaim desk-1 --reason "video editing"

        # In a script: do not ask, and wait until the pods are gone
        homelab-autoscaler reclaim desk-1 --yes --wait
    """
    seconds = wait_seconds(timeout, wait=wait)
    with open_cluster(kubeconfig, context, namespace) as cluster:
        targets = _find_machines(cluster, machines, waits=seconds is not None)
        actor = actor_for(cluster)
        for target in targets:
            _preview(actor, target)
        if not yes:
            _confirm([target.name for target in targets])

        def reclaim_target(target: Node | ScheduledMachine) -> Goal | None:
            outcome = reclaims.reclaim(actor, target, reason)
            undo = cluster.command("return", target.name if isinstance(target, Node) else f"sm/{target.name}")
            outcome.messages[-1] += f". To undo this, run `{undo}`."
            print_outcome(outcome)
            if isinstance(target, ScheduledMachine):
                return None
            return machine_goal(target, "reclaimed", partial(_is_emptied, cluster))

        apply_to_each(cluster, targets, reclaim_target, seconds, undo="return")


def _find_machines(cluster: Cluster, machines: list[str], *, waits: bool) -> list[Node | ScheduledMachine]:
    targets = [cluster.find_machine(name) for name in machines]
    if waits and any(isinstance(target, ScheduledMachine) for target in targets):
        raise UsageError("--wait is not supported for Cluster API machines. Run the command without it.")
    return targets


def _preview(actor: Actor, target: Node | ScheduledMachine) -> None:
    """Print which pods a reclaim deletes, and when."""
    if isinstance(target, Node) and not Outlook.read(actor.client, actor.clock, target).after_reclaim().removes_pods:
        return
    is_running = read_operator_status(actor.client, actor.clock) is OperatorStatus.RUNNING
    when = "immediately" if is_running else "as soon as the operator runs"
    typer.echo(_describe_pods(target.name, pods_to_delete(actor, target), when), err=True)


def _describe_pods(machine_name: str, pods: AffectedPods, when: str) -> str:
    if pods.names is None:
        return (
            f"Reclaiming {machine_name} deletes its pods {when}, ignoring PodDisruptionBudgets. You do not have "
            "permission to list them."
        )
    lines = [f"  {name}" for name in pods.names]
    if pods.incomplete:
        lines.append(f"  and any other pods, because {pods.incomplete}")
    if not lines:
        return f"{machine_name} has no pods to delete."
    return "\n".join([f"Reclaiming {machine_name} deletes these pods {when}, ignoring PodDisruptionBudgets:", *lines])


def _confirm(machine_names: list[str]) -> None:
    """Ask the user for confirmation, and raise CommandError without it."""
    if not sys.stdin.isatty():
        raise UsageError("nothing was reclaimed, because there is no terminal to ask for confirmation. Add --yes.")
    if not typer.confirm(f"Reclaim {', '.join(machine_names)}?", err=True):
        raise CommandError("canceled. Nothing was reclaimed.")


def _is_emptied(cluster: Cluster, machine: MachineObjects) -> bool:
    """Return whether the operator has removed the pods of a reclaimed machine.

    Raises:
        CommandError: The reclaim has ended, or the operator has given up on the pods.
    """
    node_reclaim = reclaims.find_reclaim(cluster.client, machine.slot)
    if node_reclaim is None or node_reclaim.deleting:
        raise CommandError("it was returned")
    if node_reclaim.status.phase is not ReclaimPhase.HELD:
        return False
    pods_gone = find_condition(node_reclaim.status.conditions, ReclaimCondition.PODS_GONE)
    if pods_gone is None:
        raise CommandError(
            f"the operator does not delete the pods of a protected node. Run `kubectl describe slot "
            f"{machine.slot.name} -n {machine.slot.namespace}` to see why it is protected."
        )
    if pods_gone.status != "True":
        raise CommandError(pods_gone.message)
    return machine.slot.status.display_status is DisplayStatus.RECLAIMED


app = single_command_app(reclaim)


def return_machine(
    machines: MachinesArgument,
    *,
    keep_disabled: Annotated[
        bool, typer.Option("--keep-disabled", help="Do not enable the schedule that the reclaim disabled.")
    ] = False,
    wait: Annotated[
        bool, typer.Option("--wait", help="Wait until the machines are back in their pool, and show progress.")
    ] = False,
    timeout: TimeoutOption = None,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    namespace: NamespaceOption = None,
) -> None:
    """Return reclaimed machines to their pool, and enable the schedules that the reclaim disabled.

    A returned machine stays on for a grace period (10 minutes by default), even if nothing requests it.

    Examples:
        # Return a workstation to its pool
        homelab-autoscaler return desk-1
    """
    seconds = wait_seconds(timeout, wait=wait)
    with open_cluster(kubeconfig, context, namespace) as cluster:

        def is_returned(machine: MachineObjects) -> bool:
            is_shown_as_reclaimed = machine.slot.status.display_status is DisplayStatus.RECLAIMED
            return not is_shown_as_reclaimed and reclaims.find_reclaim(cluster.client, machine.slot) is None

        def return_target(target: Node | ScheduledMachine) -> Goal | None:
            print_outcome(reclaims.return_machine(actor_for(cluster), target, keep_disabled=keep_disabled))
            return machine_goal(target, "back in its pool", is_returned) if isinstance(target, Node) else None

        apply_to_each(cluster, _find_machines(cluster, machines, waits=seconds is not None), return_target, seconds)


return_app = single_command_app(return_machine)
