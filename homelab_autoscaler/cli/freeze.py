"""`homelab-autoscaler freeze`: for a while nothing of a pool is switched."""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated

import typer

from homelab_api import names
from homelab_api.core import Job
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.claim.job_identity import LIFECYCLE, job_type, slot_name
from homelab_autoscaler.claim.standstill import LONGEST_FREEZE, Freeze, standstill
from homelab_autoscaler.cli.app import single
from homelab_autoscaler.cli.connection import Context, Kubeconfig, Namespace, connected
from homelab_autoscaler.cli.failure import CommandError
from homelab_autoscaler.cli.instant import instant_of
from homelab_autoscaler.cli.when import distance
from homelab_autoscaler.runtime import MergePatch, NotFoundError

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.runtime import Client

Pool = Annotated[str | None, typer.Argument(metavar="POOL", help="Name of a Group.", show_default="every pool")]


def freeze(
    pool: Pool = None,
    *,
    until: Annotated[
        str,
        typer.Option(help="When it ends by itself: 18:00, 90m, or an RFC 3339 instant; at most 7 days ahead."),
    ],
    reason: Annotated[str, typer.Option(help="Why, for whoever looks.", show_default=False)] = "",
    kubeconfig: Kubeconfig = None,
    context: Context = None,
    namespace: Namespace = None,
) -> None:
    """Leave the machines of POOL as they are: none is switched on or off, drained or cordoned until the given time.

    Claims wait, and lose no time by it. An owner still gets their machine back. `thaw` ends it earlier.
    """
    with connected(kubeconfig, context, namespace) as (client, where, clock):
        groups = pools(client, pool, where)
        now = clock.now()
        end = instant_of("--until", until, now, LONGEST_FREEZE)
        for group in groups:
            known = Freeze.read(group)
            lasts = known is not None and known.lasts(now)
            since = known.since if known is not None and lasts and known.since else now.replace(microsecond=0)
            write(client, group, Freeze(end, since, reason).text())
            span = f"until {end.astimezone():%a %d %b %H:%M %Z}, for {distance(end - now)}"
            typer.echo(f'pool "{group.name}" is frozen {span}')
        under_way = _under_way(client, groups, where)
    if under_way:
        typer.echo(f"released before, and still running: Job {', '.join(under_way)}", err=True)


def pools(client: Client, name: str | None, namespace: str) -> list[Group]:
    """The pool of that name; every pool of the namespace for None.

    Raises:
        CommandError: there is none.
    """
    if name is not None:
        try:
            return [client.get(Group, name, namespace)]
        except NotFoundError:
            pass
    found = client.list(Group, namespace).items
    if name is None and found:
        return found
    known = ", ".join(group.name for group in found) or "none"
    wanted = f'no pool "{name}"' if name else "no pool"
    raise CommandError(f"{wanted} in namespace {namespace}; there is: {known}")


def frozen(client: Client, slot: Node, now: datetime) -> str:
    """What to say to somebody who claims a slot of a frozen pool; "" if it is not frozen."""
    try:
        stands = standstill(client.get(Group, slot.group, slot.namespace) if slot.group else None, now)
    except NotFoundError:
        return ""
    return f"{stands.text}; the claim waits, and has its whole time after that" if stands is not None else ""


def write(client: Client, group: Group, value: str | None) -> None:
    """Set the annotation, or take it off. The uid keeps it from another pool of that name."""
    metadata = {"uid": group.uid, "annotations": {names.ANNOTATION_FREEZE: value}}
    client.patch(Group, group.name, group.namespace, MergePatch({"metadata": metadata}))


def _under_way(client: Client, groups: list[Group], namespace: str) -> list[str]:
    """Lifecycle Jobs of these pools that run: their commands may still reach a machine."""
    frozen = {group.name for group in groups}
    slots = {slot.name for slot in client.list(Node, namespace).items if slot.group in frozen}
    return [
        job.name
        for job in client.list(Job, namespace).items
        if job_type(job) in LIFECYCLE and slot_name(job) in slots and not job.finished and not job.suspended
    ]


app = single(freeze)
