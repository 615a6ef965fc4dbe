"""Reads the histories of the machines that a command line selects, including machines whose slot is deleted."""

from typing import TYPE_CHECKING

from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.cli.errors import CommandError, UsageError
from homelab_autoscaler.util.typed_text import fold
from homelab_autoscaler.views.operator import read_operator
from homelab_autoscaler.views.recorded import HistoryReader

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from datetime import datetime

    from homelab_autoscaler.cli.cluster import Cluster
    from homelab_autoscaler.views.recorded import RecordedMachine


def read_machines(
    cluster: Cluster, names: Sequence[str], pools: Sequence[str], now: datetime
) -> Iterator[RecordedMachine]:
    """Yield the named machines, or else those of the named pools, or else all.

    Raises:
        CommandError: A machine or a pool does not exist.
        ApiError: A request failed.
    """
    if names:
        for name in {fold(name): name for name in names}.values():
            yield _read_named(cluster, name, now)
        return
    for namespace, selected in cluster.pools_by_namespace(pools).items():
        machines = _reader(cluster, namespace, cluster.client.list(Node, namespace).items, now).read_all()
        yield from (machine for machine in machines if not selected or machine.pool in selected)


def read_pools(cluster: Cluster, namespace: str) -> list[Group]:
    """Return the pools of a namespace, with any ongoing outage of the operator. Raises ApiError."""
    operator, now = read_operator(cluster.client, cluster.clock), cluster.clock.now()
    return [operator.with_outage(group, now) for group in cluster.client.list(Group, namespace).items]


def _read_named(cluster: Cluster, name: str, now: datetime) -> RecordedMachine:
    """Read one machine without listing the others."""
    try:
        slot = cluster.find(Node, name)
    except UsageError:  # The name exists in several namespaces.
        raise
    except CommandError:
        readers = (_reader(cluster, namespace, [], now) for namespace in cluster.namespaces())
        if deleted := next(filter(None, (reader.read_deleted(fold(name)) for reader in readers)), None):
            return deleted
        raise
    return _reader(cluster, slot.namespace, [slot], now).read(slot.name)


def _reader(cluster: Cluster, namespace: str, slots: Sequence[Node], now: datetime) -> HistoryReader:
    groups = {group.name: group for group in read_pools(cluster, namespace)}
    return HistoryReader(cluster.client, namespace, {slot.name: slot for slot in slots}, groups, now)
