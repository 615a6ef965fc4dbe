"""Checks that Longhorn keeps no data on the machines of a pool."""

from typing import TYPE_CHECKING, Final

from homelab_api.conditions import sanitize_message
from homelab_api.meta import join_first
from homelab_autoscaler.addresses import docs_link
from homelab_autoscaler.doctor.finding import DoctorCheck
from homelab_autoscaler.doctor.neighbours import LonghornNode, LonghornReplica, texts_at, values_at
from homelab_autoscaler.slot.node_slots import node_slots

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.doctor.finding import Finding
    from homelab_autoscaler.doctor.state import DoctorState

_CHECK: Final = DoctorCheck.LONGHORN
_MAX_LISTED: Final = 5


def eviction_command(namespace: str, node_name: str) -> str:
    """Return the command that makes Longhorn move its replicas off a node, and schedule no new ones there."""
    return (
        f"kubectl -n {namespace} patch nodes.longhorn.io {node_name} "
        """--type merge -p '{"spec":{"allowScheduling":false,"evictionRequested":true}}'"""
    )


def check_longhorn(state: DoctorState) -> Iterator[Finding]:
    """Report the machines that have a replica or can get one. Without Longhorn, there are no findings."""
    findings = state.neighbours.skipped(_CHECK, LonghornReplica, LonghornNode)
    findings += (finding for slot in node_slots(state.slots) for finding in _check_machine(state, slot))
    yield from findings
    if state.neighbours.view.all(LonghornNode) and not findings:
        yield _CHECK.passed("No machine in a pool has a Longhorn replica or allows replica scheduling.")


def _check_machine(state: DoctorState, slot: Node) -> Iterator[Finding]:
    view, name = state.neighbours.view, slot.spec.kubernetes_node_name
    # Stopped and failed replicas count, because a power-off causes these states.
    if replicas := [obj for obj in view.all(LonghornReplica) if name in texts_at(obj.spec, "nodeID")]:
        volumes = sorted({volume for obj in replicas for volume in texts_at(obj.spec, "volumeName") or [obj.name]})
        message = (
            "These volumes have a Longhorn replica on the machine, so they are degraded or unavailable while it is "
            f"off: {join_first(volumes, _MAX_LISTED)}."
        )
        fix = (
            f"Keep the machine on with `homelab-autoscaler on {slot.name}`, back up the volumes, and run "
            f"`{eviction_command(replicas[0].namespace, name)}`. Set it to auto when the replicas have moved. "
            f"Each replica needs its own node that stays on. See {docs_link('guides/storage.md#longhorn')}."
        )
        yield _CHECK.warning(sanitize_message(message), state.name_of(slot), fix=fix)
    for node in view.all(LonghornNode):
        if node.name == name and _accepts_replicas(node):
            message = (
                "Longhorn allows replica scheduling on the machine. A replica there is unavailable while it is off."
            )
            yield _CHECK.warning(message, state.name_of(slot), fix=f"Run `{eviction_command(node.namespace, name)}`.")


def _accepts_replicas(node: LonghornNode) -> bool:
    if not _allows_scheduling(node.spec):
        return False
    disks = node.spec.get("disks")
    return not isinstance(disks, dict) or any(map(_allows_scheduling, disks.values()))


def _allows_scheduling(node_or_disk: object) -> bool:
    return True in values_at(node_or_disk, "allowScheduling")
