"""The `ups` commands, which show the UPS of each pool and end a power cut while the UPS is unreachable."""

from functools import partial
from typing import TYPE_CHECKING, Annotated, Final

import typer
from rich.text import Text

from homelab_api.conditions import sanitize_message
from homelab_api.v2alpha1 import Group, GroupCondition, UpsStatus
from homelab_autoscaler.cli.app import App
from homelab_autoscaler.cli.connection import (
    AllNamespacesOption,
    ContextOption,
    KubeconfigOption,
    NamespaceOption,
    complete_pools,
    open_cluster,
)
from homelab_autoscaler.cli.errors import CommandError
from homelab_autoscaler.cli.output.formats import DataFormatOption, print_data, print_table
from homelab_autoscaler.cli.output.status_table import format_age, plain_table
from homelab_autoscaler.cli.program import for_terminal
from homelab_autoscaler.cli.wait import Goal, TimeoutOption, apply_to_each, wait_seconds
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.power_cut import find_power_cut
from homelab_autoscaler.ups.state import resume_annotation

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject
    from homelab_autoscaler.cli.cluster import Cluster
    from homelab_autoscaler.views.snapshot import PoolSnapshot

_CONDITIONS: Final = (GroupCondition.UPS_BLOCKED, GroupCondition.POWER_CUT, GroupCondition.UPS_UNREACHABLE)
_WAITING_FOR_OPERATOR: Final = "waiting for the operator"

app = App()


@app.callback()
def ups() -> None:
    """Show the UPS of each pool, or resume a pool whose UPS is unreachable.

    Examples:
        # Show the state and charge of each UPS
        homelab-autoscaler ups status

        # Power is back, but the NUT server is not
        homelab-autoscaler ups resume rack
    """


@app.command()
def status(
    *,
    output: DataFormatOption = None,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    namespace: NamespaceOption = None,
    all_namespaces: AllNamespacesOption = False,
) -> None:
    """Show the UPS of each pool, as the operator last read it.

    Examples:
        # Show the state and charge of each UPS
        homelab-autoscaler ups status
    """
    with open_cluster(kubeconfig, context, namespace, all_namespaces) as cluster:
        namespaces = cluster.namespaces()
        groups = [group for name in namespaces for group in cluster.client.list(Group, name).items if group.spec.ups]
        now = cluster.clock.now()
    if output:
        print_data([_describe(group) for group in groups], output)
        return
    if not groups:
        typer.echo("No pool has a UPS. To add one, set spec.ups in the pool's Group.")
        return
    table = plain_table("POOL", "UPS", "STATE", "CHARGE", "SINCE")
    for group in groups:
        row, state = _describe(group), group.status.ups or UpsStatus()
        cells = (
            f"{group.namespace}/{group.name}" if namespaces[1:] else group.name,
            row["ups"],
            f"{state.state} (unreachable)" if state.unreachable_since else state.state,
            "-" if state.charge is None else f"{state.charge}%",
            format_age((now - state.since).total_seconds()) if state.since else "-",
            for_terminal(row["message"]),
        )
        table.add_row(*(Text(sanitize_message(cell)) for cell in cells))
    print_table(table)


def _describe(group: Group) -> JsonObject:
    assert group.spec.ups is not None
    nut = group.spec.ups.nut
    active = {condition.type: condition.message for condition in group.status.conditions if condition.status == "True"}
    messages = [active[name].rstrip(".") for name in _CONDITIONS if name in active]
    return {
        "namespace": group.namespace,
        "pool": group.name,
        "ups": f"{nut.name}@{nut.address}",
        **(group.status.ups or UpsStatus()).to_json(),
        "message": "; ".join(messages) if group.status.ups else _WAITING_FOR_OPERATOR,
    }


@app.command()
def resume(
    pools: Annotated[
        list[str], typer.Argument(metavar="POOL...", help="Names of the pools.", autocompletion=complete_pools)
    ],
    *,
    wait: Annotated[bool, typer.Option("--wait", help="Wait until the operator has resumed the pools.")] = False,
    timeout: TimeoutOption = None,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    namespace: NamespaceOption = None,
) -> None:
    """End a power cut for pools whose UPS is unreachable, so that their machines can be powered on again.

    First make sure that mains power is back. The pools have no UPS protection until the operator can read the UPS
    again. A pool whose UPS can be read resumes automatically, and this command rejects it.

    Examples:
        # Power is back, but the NUT server is not
        homelab-autoscaler ups resume rack --wait
    """
    seconds = wait_seconds(timeout, wait=wait)
    with open_cluster(kubeconfig, context, namespace) as cluster:
        apply_to_each(cluster, [cluster.find(Group, name) for name in pools], partial(_resume_pool, cluster), seconds)


def _resume_pool(cluster: Cluster, group: Group) -> Goal | None:
    if group.spec.ups is None:
        raise CommandError(f'pool "{group.name}" has no UPS. Run `{cluster.command("ups", "status")}` to list them.')
    if find_power_cut(group) is None:
        typer.echo(f'pool "{group.name}" is not in a power cut')
        return None
    annotations = resume_annotation(group)
    if annotations is None:
        raise CommandError(
            f'cannot resume pool "{group.name}", because the operator can read its UPS: {_describe(group)["message"]}. '
            "The pool resumes automatically. To resume sooner once power is back, lower spec.ups.resumeAfter and "
            "spec.ups.resumeAboveCharge. To ignore the UPS, remove spec.ups."
        )
    # The UID makes the patch fail if the pool was deleted and re-created with the same name.
    patch = MergePatch({"metadata": {"uid": group.uid, "annotations": annotations}})
    cluster.client.patch(Group, group.name, group.namespace, patch)
    typer.echo(f'pool "{group.name}" will resume. It has no UPS protection until its UPS can be read again.')
    return Goal(group, "resumed", partial(_resume_progress, group))


def _resume_progress(group: Group, snapshot: PoolSnapshot) -> str | None:
    current = next((other for other in snapshot.groups if other.uid == group.uid), None)
    if current is None or find_power_cut(current) is None:
        return None
    if resume_annotation(current) != resume_annotation(group):
        raise CommandError(f"the operator has read the UPS again: {_describe(current)['message']}")
    return _WAITING_FOR_OPERATOR
