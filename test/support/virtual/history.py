"""Reads a machine's history on virtual time, and the truth to compare it with."""

from datetime import datetime
from typing import TYPE_CHECKING

from homelab_api.v2alpha1 import Group
from homelab_autoscaler.history.store import read_history
from homelab_autoscaler.history.update import current_history
from virtual.cluster import NAMESPACE

if TYPE_CHECKING:
    from homelab_api.v2alpha1.history import History
    from virtual.cluster import VirtualCluster


def stored_history(cluster: VirtualCluster, name: str = "m") -> History:
    """Return what the operator has written."""
    return read_history(cluster.client, NAMESPACE, name).history


def history_now(cluster: VirtualCluster, name: str = "m") -> History:
    """Return what a reader gets."""
    group = cluster.get(Group, "pool")
    return current_history(stored_history(cluster, name), cluster.slot(name), group, cluster.time.now())


def command_times(cluster: VirtualCluster, command: str, name: str = "m") -> list[datetime]:
    """Return when the machine accepted the command, according to its ledger."""
    entries = cluster.room.ledger.entries(name)
    return [datetime.fromisoformat(one.time) for one in entries if (one.command, one.result) == (command, "accepted")]


def stay_down(cluster: VirtualCluster, seconds: float) -> None:
    """Kill the operator, and start another one after this time."""
    stopped_at = cluster.time.now()
    cluster.kill_operator()
    cluster.run(seconds)
    cluster.start(vacant_since=stopped_at)
