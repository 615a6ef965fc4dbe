"""Places the pods of the simulated autoscaler on nodes, with the fit check of wake on demand. Volumes are ignored."""

from typing import TYPE_CHECKING

from homelab_api.core import CoreNode
from homelab_autoscaler.demand.pod_fit.fit import why_unfit
from homelab_autoscaler.demand.pod_fit.pods import PodSummary
from homelab_autoscaler.demand.pod_fit.rooms import current_rooms

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.demand.pod_fit.fit import Room


def rooms_of(nodes: Iterable[JsonObject], pods: Iterable[JsonObject] = ()) -> list[Room]:
    """Return the room that the pods leave on each node."""
    return list(current_rooms(map(CoreNode.from_json, nodes), map(PodSummary.from_json, pods)).values())


def template_rooms(template: JsonObject, count: int) -> list[Room]:
    """Return the room on `count` new nodes."""
    return rooms_of([template]) * count


def requested(resource: str, pods: Iterable[JsonObject]) -> int:
    """Return the sum of the pods' requests, in the units of `Room.free`."""
    return sum(dict(PodSummary.from_json(pod).needs.requests).get(resource, 0) for pod in pods)


def allocatable(resource: str, node: JsonObject) -> int:
    """Return how much of a resource the node has for pods."""
    return rooms_of([node])[0].free.get(resource, 0)


def place_pods(pods: Sequence[JsonObject], rooms: list[Room]) -> list[JsonObject]:
    """Place each pod in the first room where it fits, and return the pods that fit nowhere. `rooms` is updated."""
    unplaced = []
    for pod in pods:
        needs = PodSummary.from_json(pod).needs
        for index, room in enumerate(rooms):
            if not why_unfit(needs, room):
                rooms[index] = room.with_pods([needs])
                break
        else:
            unplaced.append(pod)
    return unplaced
