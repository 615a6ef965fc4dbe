"""The `reclaim` and `return` commands, which hand a machine to its owner and back to its pool."""

from __future__ import annotations

import sys
from contextlib import closing, contextmanager
from functools import partial
from typing import TYPE_CHECKING, Annotated

import typer

from homelab_api import names
from homelab_api.conditions import sanitize_message
from homelab_api.core import CoreNode
from homelab_api.fivespot.v1beta1 import ANNOTATION_RECLAIM_DISABLED, ScheduledMachine, enabled_patch
from homelab_api.meta import ObjectMeta
from homelab_api.v2alpha1 import (
    DisplayStatus,
    Node,
    NodeReclaim,
    NodeReclaimSpec,
    ReclaimCondition,
    ReclaimPhase,
    ReclaimSource,
    SlotRef,
)
from homelab_autoscaler.claim.lookup import list_claims_for_slots
from homelab_autoscaler.cli.app import single_command_app
from homelab_autoscaler.cli.connection import (
    ContextOption,
    KubeconfigOption,
    NamespaceOption,
    complete_machines,
    open_cluster,
)
from homelab_autoscaler.cli.errors import CommandError, UsageError, warn
from homelab_autoscaler.cli.lookup import (
    list_slot_schedules,
    unreconciled_slots_warning,
)
from homelab_autoscaler.cli.wait import Goal, TimeoutOption, apply_to_each, machine_goal, wait_seconds
from homelab_autoscaler.lifecycle.shutdown.eviction import list_unfinished_pods, needs_ejection
from homelab_autoscaler.lifecycle.slot_objects import recorded_node_name
from homelab_autoscaler.reclaim.auto_return import RECLAIM_ANNOTATIONS, field_disabled_by_reclaim
from homelab_autoscaler.runtime import AlreadyExistsError, ApiError, Client, ForbiddenError, MergePatch, NotFoundError
from homelab_autoscaler.runtime.client import NO_RETRY
from homelab_autoscaler.schedule.backend.capi.workload.kubeconfig import (
    KubeconfigError,
    kubeconfig_ref,
    read_kubeconfig,
)
from homelab_autoscaler.schedule.backend.capi.workload.transport import GuardedTransport

if TYPE_CHECKING:
    from collections.abc import Iterator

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
        for target in targets:
            with _node_client(cluster, target) as client:
                typer.echo(_describe_pods_to_delete(client, target), err=True)
        if not yes:
            _confirm([target.name for target in targets])

        def reclaim_target(target: Node | ScheduledMachine) -> Goal | None:
            if isinstance(target, ScheduledMachine):
                with _node_client(cluster, target) as client:
                    _reclaim_capi_machine(client, target, reason)
                typer.echo(
                    f"{target.name} reclaimed. To undo this, run `{cluster.command('return', f'sm/{target.name}')}`."
                )
                return None
            _reclaim_slot(cluster.client, target, reason)
            typer.echo(f"{target.name} reclaimed. To undo this, run `{cluster.command('return', target.name)}`.")
            warn(unreconciled_slots_warning(cluster.client, [target], target.namespace))
            return machine_goal(target, "out of the cluster", partial(_is_emptied, cluster))

        apply_to_each(cluster, targets, reclaim_target, seconds)


def _find_machines(cluster: Cluster, machines: list[str], *, waits: bool) -> list[Node | ScheduledMachine]:
    targets = [cluster.find_machine(name) for name in machines]
    if waits and any(isinstance(target, ScheduledMachine) for target in targets):
        raise UsageError("--wait is not supported for Cluster API machines. Run the command without it.")
    return targets


@contextmanager
def _node_client(cluster: Cluster, target: Node | ScheduledMachine) -> Iterator[Client]:
    """Yield a client for the cluster of the machine's node. For a workload cluster, the user must read its Secret."""
    if isinstance(target, Node) or (workload := target.status.workload_cluster) is None:
        yield cluster.client
        return
    ref = kubeconfig_ref(target, workload.secret_name.removesuffix("-kubeconfig"))
    try:
        transport = GuardedTransport(read_kubeconfig(cluster.client, target.namespace, ref), cluster.clock)
        with closing(Client(transport.config, cluster.clock, transport=transport, retry=NO_RETRY)) as client:
            yield client
    except (ApiError, KubeconfigError) as error:
        raise CommandError(
            f'cannot reclaim sm/{target.name} with the kubeconfig in Secret "{ref.name}": '
            f"{sanitize_message(str(error))}. Instead, annotate its node in the workload cluster with "
            f"{names.ANNOTATION_RECLAIM_REQUESTED}=true."
        ) from None


def _describe_pods_to_delete(client: Client, target: Node | ScheduledMachine) -> str:
    """Return the text that tells the user which pods a reclaim deletes."""
    if isinstance(target, Node):
        claims = list_claims_for_slots(client, target.namespace, {target.name})
        node_name = recorded_node_name(next((claim for claim in claims if claim.active), None), target)
    else:
        node_name = target.status.node_ref.name if target.status.node_ref else ""
    try:
        # An empty name would select the pods that are not scheduled yet.
        pods, incomplete = list_unfinished_pods(client, node_name) if node_name else ((), None)
    except ForbiddenError:
        return (
            f"Reclaiming {target.name} deletes its pods immediately, ignoring PodDisruptionBudgets. You do not have "
            "permission to list them."
        )
    lines = sorted(f"  {pod.namespace}/{pod.name}" for pod in pods if needs_ejection(pod))
    if incomplete is not None:
        lines.append(f"  and any other pods, because {incomplete.message}")
    if not lines:
        return f"{target.name} has no pods to delete."
    return "\n".join(
        [f"Reclaiming {target.name} deletes these pods immediately, ignoring PodDisruptionBudgets:", *lines]
    )


def _confirm(machine_names: list[str]) -> None:
    """Ask the user for confirmation, and raise CommandError without it."""
    if not sys.stdin.isatty():
        raise UsageError("nothing was reclaimed, because there is no terminal to ask for confirmation. Add --yes.")
    if not typer.confirm(f"Reclaim {', '.join(machine_names)}?", err=True):
        raise CommandError("canceled. Nothing was reclaimed.")


def _reclaim_slot(client: Client, slot: Node, reason: str) -> None:
    """Create the slot's NodeReclaim."""
    name = slot.name
    spec = NodeReclaimSpec(slot_ref=SlotRef(name=name), reason=reason, source=ReclaimSource.MANUAL)
    try:
        client.create(NodeReclaim(metadata=ObjectMeta(name=name, namespace=slot.namespace), spec=spec))
    except AlreadyExistsError:
        existing = client.get(NodeReclaim, name, slot.namespace)
        existing_reason = f" ({existing.spec.reason})" if existing.spec.reason else ""
        raise CommandError(f"{name} is already reclaimed{existing_reason}") from None


def _find_reclaim(client: Client, slot: Node) -> NodeReclaim | None:
    try:
        return client.get(NodeReclaim, slot.name, slot.namespace)
    except NotFoundError:
        return None


def _is_emptied(cluster: Cluster, machine: MachineObjects) -> bool:
    """Return whether the operator has removed the pods of a reclaimed machine.

    Raises:
        CommandError: The reclaim has ended, or the operator has given up on the pods.
    """
    node_reclaim = _find_reclaim(cluster.client, machine.slot)
    if node_reclaim is None or node_reclaim.deleting:
        raise CommandError("it was returned")
    if node_reclaim.status.phase is not ReclaimPhase.HELD:
        return False
    conditions = node_reclaim.status.conditions
    pods_gone = next((entry for entry in conditions if entry.type == ReclaimCondition.PODS_GONE), None)
    if pods_gone is None:
        raise CommandError(
            f"the operator does not delete the pods of a protected node. Run `kubectl describe slot "
            f"{machine.slot.name} -n {machine.slot.namespace}` to see why it is protected."
        )
    if pods_gone.status != "True":
        raise CommandError(pods_gone.message)
    return machine.slot.status.display_status is DisplayStatus.RECLAIMED


def _reclaim_capi_machine(client: Client, machine: ScheduledMachine, reason: str) -> None:
    """Reclaim a Cluster API machine, which has no slot, by annotating its node as the agent would."""
    node_ref = machine.status.node_ref
    not_in_cluster_message = f"cannot reclaim sm/{machine.name}: its machine is not in the cluster"
    if node_ref is None:
        raise CommandError(not_in_cluster_message)
    node_annotations = {
        names.ANNOTATION_RECLAIM_REQUESTED: "true",
        names.ANNOTATION_RECLAIM_BY_HAND: "true",
        names.ANNOTATION_RECLAIM_REASON: reason or None,
        names.ANNOTATION_RECLAIM_REQUESTED_AT: None,  # The operator records the time, using the API server's clock.
    }
    try:
        # Cluster API may have created the machine in another cluster. A node here could then have the same name.
        if client.get(CoreNode, node_ref.name).uid != node_ref.uid:
            raise CommandError(not_in_cluster_message)
        client.patch(CoreNode, node_ref.name, None, MergePatch({"metadata": {"annotations": node_annotations}}))
    except NotFoundError:
        raise CommandError(not_in_cluster_message) from None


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

    A returned machine stays on for a grace period (10 minutes by default), even without a claim.

    Examples:
        # Return a workstation to its pool
        homelab-autoscaler return desk-1
    """
    seconds = wait_seconds(timeout, wait=wait)
    with open_cluster(kubeconfig, context, namespace) as cluster:

        def is_returned(machine: MachineObjects) -> bool:
            is_shown_as_reclaimed = machine.slot.status.display_status is DisplayStatus.RECLAIMED
            return not is_shown_as_reclaimed and _find_reclaim(cluster.client, machine.slot) is None

        def return_target(target: Node | ScheduledMachine) -> Goal | None:
            if isinstance(target, ScheduledMachine):
                typer.echo(_return_capi_machine(cluster.client, target, keep_disabled=keep_disabled))
                return None
            typer.echo(_return_slot(cluster.client, target, keep_disabled=keep_disabled))
            return machine_goal(target, "back in its pool", is_returned)

        apply_to_each(cluster, _find_machines(cluster, machines, waits=seconds is not None), return_target, seconds)


def _return_slot(client: Client, slot: Node, *, keep_disabled: bool) -> str:
    """Delete the slot's NodeReclaim and return the confirmation message."""
    node_reclaim = _find_reclaim(client, slot)
    if node_reclaim is None:
        raise CommandError(f"cannot return {slot.name}: it is not reclaimed")
    reenabled = {} if keep_disabled else _reenable_schedules(client, list_slot_schedules(client, slot))
    client.delete(NodeReclaim, slot.name, slot.namespace, uid=node_reclaim.uid)
    if not keep_disabled:
        # Repeat this step, because a reclaim that was still removing pods may have disabled the schedule again.
        reenabled |= _reenable_schedules(client, list_slot_schedules(client, slot))
    return "; ".join([f"{slot.name} returned", *map(_describe_schedule, reenabled.values())])


def _return_capi_machine(client: Client, machine: ScheduledMachine, *, keep_disabled: bool) -> str:
    """End the reclaim of a Cluster API machine by enabling its schedule, and return the confirmation message."""
    if keep_disabled:
        raise CommandError(
            f"cannot return sm/{machine.name} with --keep-disabled: a Cluster API machine is returned by enabling its "
            "schedule. Run the command without this flag."
        )
    returned = _reenable_schedules(client, [machine]).get(machine.name)
    if returned is None:
        raise CommandError(f"cannot return sm/{machine.name}: it is not reclaimed")
    outlook = "; its machine joins the cluster when a window is open" if returned.spec.is_enabled else ""
    return _describe_schedule(returned) + outlook


def _describe_schedule(machine: ScheduledMachine) -> str:
    state = "enabled" if machine.spec.is_enabled else f"stays disabled, because {machine.spec.disabled_reason}"
    return f'schedule "{machine.name}" {state}'


def _reenable_schedules(client: Client, machines: list[ScheduledMachine]) -> dict[str, ScheduledMachine]:
    """Undo only what a reclaim did to the schedules, and return the updated ones by name."""
    updated = {}
    for machine in machines:
        if ANNOTATION_RECLAIM_DISABLED not in machine.metadata.annotations:
            continue
        field = field_disabled_by_reclaim(machine)
        metadata = {"uid": machine.uid, "annotations": dict.fromkeys(RECLAIM_ANNOTATIONS)}
        body = {"metadata": metadata, **enabled_patch([field] if field else [], enabled=True)}
        updated[machine.name] = client.patch(ScheduledMachine, machine.name, machine.namespace, MergePatch(body))
    return updated


return_app = single_command_app(return_machine)
