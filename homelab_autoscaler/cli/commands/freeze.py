"""The `freeze` and `unfreeze` commands, which pause and resume all power operations of a pool."""

from functools import partial
from typing import TYPE_CHECKING, Annotated, Final

import typer

from homelab_api.core import Job
from homelab_api.v2alpha1 import Group, GroupCondition
from homelab_autoscaler.actions import freezes
from homelab_autoscaler.actions.times import parse_end
from homelab_autoscaler.cli.app import single_command_app
from homelab_autoscaler.cli.connection import (
    AllNamespacesOption,
    ContextOption,
    KubeconfigOption,
    NamespaceOption,
    complete_pools,
    open_cluster,
)
from homelab_autoscaler.cli.errors import CommandError, UsageError, warn
from homelab_autoscaler.cli.wait import Goal, TimeoutOption, actor_for, apply_to_each, print_outcome, wait_seconds
from homelab_autoscaler.slot.freeze import MAX_FREEZE_DURATION, FreezeCause
from homelab_autoscaler.slot.job_identity import LIFECYCLE_JOB_TYPES, job_slot_name, job_type
from homelab_autoscaler.views.snapshot import read_pool_snapshot

if TYPE_CHECKING:
    from homelab_autoscaler.cli.cluster import Cluster
    from homelab_autoscaler.views.snapshot import PoolSnapshot

_WAITING_FOR_OPERATOR: Final = "waiting for the operator"

PoolsArgument = Annotated[
    list[str] | None,
    typer.Argument(
        metavar="[POOL]...",
        help="Names of the pools.",
        show_default="all pools in the namespace",
        autocompletion=complete_pools,
    ),
]


def freeze(
    pools: PoolsArgument = None,
    *,
    duration: Annotated[
        str | None,
        typer.Option("--for", metavar="DURATION", help="How long the freeze lasts, for example 90m. At most 7 days."),
    ] = None,
    until: Annotated[
        str | None, typer.Option(metavar="TIME", help="The local time when the freeze ends, for example 18:00 or 7am.")
    ] = None,
    reason: Annotated[str, typer.Option(help="A note for other users, shown by `status`.", show_default=False)] = "",
    wait: Annotated[
        bool, typer.Option("--wait", help="Wait until the freeze is in effect and running power Jobs have finished.")
    ] = False,
    timeout: TimeoutOption = None,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    namespace: NamespaceOption = None,
    all_namespaces: AllNamespacesOption = False,
) -> None:
    """Freeze pools, so that no machine is powered on, powered off, drained or cordoned.

    Either --for or --until is required. Requests wait, and the freeze does not count against a boot timeout. A power
    command that has begun finishes. Owners can still reclaim their machines. A longer freeze is shortened only if you
    name its pool.

    Examples:
        # Freeze all pools until 18:00
        homelab-autoscaler freeze --until 18:00 --reason "replacing the switch"

        # Freeze one pool for 90 minutes, and wait for running power Jobs
        homelab-autoscaler freeze rack --for 90m --wait
    """
    if duration is None and until is None:
        raise UsageError("a freeze needs an end. Add --for DURATION or --until TIME, for example --for 90m.")
    seconds = wait_seconds(timeout, wait=wait)
    with open_cluster(kubeconfig, context, namespace, all_namespaces) as cluster:
        groups = _find_pools(cluster, pools)
        actor = actor_for(cluster)
        end = parse_end(duration, until, cluster.clock.now(), MAX_FREEZE_DURATION)
        assert end is not None

        def freeze_pool(group: Group) -> Goal:
            action = freezes.freeze if pools else freezes.freeze_at_least
            print_outcome(action(actor, group, end, reason))
            if seconds is None:
                warn(_describe_running_jobs(group, read_pool_snapshot(cluster.client, group.namespace)))
            return Goal(group, "frozen", partial(_freeze_progress, group))

        apply_to_each(cluster, groups, freeze_pool, seconds, undo="unfreeze")


def _freeze_progress(group: Group, snapshot: PoolSnapshot) -> str | None:
    if _reported_freeze_cause(group, snapshot) is None:
        return _WAITING_FOR_OPERATOR
    return _describe_running_jobs(group, snapshot) or None


def _reported_freeze_cause(group: Group, snapshot: PoolSnapshot) -> str | None:
    """Return the reason of the pool's Frozen condition, or None if the operator does not report a freeze."""
    conditions = (entry for other in snapshot.groups if other.uid == group.uid for entry in other.status.conditions)
    frozen = (entry for entry in conditions if entry.type == GroupCondition.FROZEN and entry.status == "True")
    return next((entry.reason for entry in frozen), None)


def _find_pools(cluster: Cluster, pool_names: list[str] | None) -> list[Group]:
    """Return the named pools. Without names, return all pools of one namespace, or of all with `--all-namespaces`.

    Raises:
        CommandError: No pool matches, or the namespace is ambiguous.
    """
    if pool_names:
        return [cluster.find(Group, name) for name in pool_names]
    namespace = None if cluster.all_namespaces else cluster.single_namespace()
    groups = cluster.client.list(Group, namespace).items
    if not groups:
        where = f" in namespace {namespace}" if namespace else ""
        raise CommandError(f"no pools found{where}. To create one, run `homelab-autoscaler init`.")
    return groups


def _describe_running_jobs(group: Group, snapshot: PoolSnapshot) -> str:
    """Return a message about the pool's running lifecycle Jobs, or "" if there are none."""
    if Job in snapshot.unread:
        return "cannot check for running power Jobs, because you may not list Jobs"
    slot_names = {slot.name for slot in snapshot.slots if slot.group == group.name}
    running = [
        job.name
        for job in snapshot.jobs
        if job_type(job) in LIFECYCLE_JOB_TYPES
        and job_slot_name(job) in slot_names
        and not job.finished
        and not job.suspended
    ]
    return f"these Jobs are still running and may power a machine on or off: {', '.join(running)}" if running else ""


app = single_command_app(freeze)


def unfreeze(
    pools: PoolsArgument = None,
    *,
    wait: Annotated[bool, typer.Option("--wait", help="Wait until the operator has resumed the pools.")] = False,
    timeout: TimeoutOption = None,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    namespace: NamespaceOption = None,
    all_namespaces: AllNamespacesOption = False,
) -> None:
    """End the freeze of pools now. Pending operations resume, with the time that they had left.

    Examples:
        # Unfreeze all pools
        homelab-autoscaler unfreeze

        # Unfreeze one pool
        homelab-autoscaler unfreeze rack
    """
    seconds = wait_seconds(timeout, wait=wait)
    with open_cluster(kubeconfig, context, namespace, all_namespaces) as cluster:
        apply_to_each(cluster, _find_pools(cluster, pools), partial(_unfreeze_pool, cluster), seconds)


def _unfreeze_pool(cluster: Cluster, group: Group) -> Goal:
    print_outcome(freezes.unfreeze(actor_for(cluster), group))
    return Goal(group, "unfrozen", partial(_unfreeze_progress, group))


def _unfreeze_progress(group: Group, snapshot: PoolSnapshot) -> str | None:
    is_frozen_by_user = _reported_freeze_cause(group, snapshot) in {FreezeCause.FROZEN, FreezeCause.UNREADABLE}
    return _WAITING_FOR_OPERATOR if is_frozen_by_user else None


unfreeze_app = single_command_app(unfreeze)
