"""Queries for assertions about a virtual cluster: the final state of a slot, and the history of an object."""

from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject, KubeObject
    from virtual.cluster import VirtualCluster


def is_off_and_idle(cluster: VirtualCluster, machine: str = "m", *, expect_node_deleted: bool = True) -> bool:
    """Return whether the machine is off and reported off, with no lock, running Job or unfinished claim.

    Pass `expect_node_deleted=False` for a machine that was powered off manually. The operator cannot distinguish that
    from a network failure, so the Node stays until the next boot.
    """
    slot = cluster.slot(machine)
    if cluster.power(machine) != "off" or slot.status.phase != "off":
        return False
    if expect_node_deleted and cluster.node(machine) is not None:
        return False
    if any("/lock" in key for key in slot.metadata.annotations):
        return False
    if any(not job.finished for job in cluster.jobs() if machine in job.name):
        return False
    return not any(claim.active or claim.committed for claim in cluster.claims() if claim.slot_name == machine)


def job_commands(cluster: VirtualCluster, machine: str = "m") -> list[str]:
    """Return the power commands that Jobs sent to the machine, in order. Manual commands are excluded."""
    return [entry.command for entry in cluster.room.ledger.entries(machine) if entry.sender != "hand"]


OPERATOR_USER = "system:serviceaccount:homelab:manager"


def operator_writes_to(cluster: VirtualCluster, kind: type[KubeObject], name: str, since: int = 0) -> list[Any]:
    """Return the operator's writes to one object."""
    resource = kind.resource
    return [
        write
        for write in cluster.writes(since)
        if (write.group, write.resource, write.name, write.user)
        == (resource.group, resource.plural, name, OPERATOR_USER)
    ]


def value_at(body: JsonObject, path: str) -> Any:
    """Return the value at a dotted path, or None."""
    value: Any = body
    for key in path.split("."):
        value = value.get(key) if isinstance(value, dict) else None
    return value


def field_history(cluster: VirtualCluster, kind: type[KubeObject], name: str, path: str, since: int = 0) -> list[Any]:
    """Return each new value that the operator wrote to a field, in order."""
    return [
        value_at(write.after, path)
        for write in operator_writes_to(cluster, kind, name, since)
        if value_at(write.before or {}, path) != value_at(write.after, path)
    ]


def annotation_value(body: JsonObject | None, key: str) -> str | None:
    """Return the value of an annotation, or None."""
    value = ((body or {}).get("metadata", {}).get("annotations") or {}).get(key)
    return str(value) if value is not None else None


def annotation_history(
    cluster: VirtualCluster, kind: type[KubeObject], name: str, key: str, since: int = 0
) -> list[str | None]:
    """Return each new value that the operator wrote to an annotation, in order. None means that it was removed."""
    return [
        annotation_value(write.after, key)
        for write in operator_writes_to(cluster, kind, name, since)
        if annotation_value(write.before, key) != annotation_value(write.after, key)
    ]
