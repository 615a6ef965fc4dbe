"""The manager's writes to the reclaim request annotations on a node."""

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.meta import format_time
from homelab_autoscaler.runtime import JsonPatch, NotFoundError, PatchTestError

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.lifecycle.node.writer import NodeWriter
    from homelab_autoscaler.runtime import Client

_REQUEST_ANNOTATIONS: Final = (
    names.ANNOTATION_RECLAIM_REQUESTED,
    names.ANNOTATION_RECLAIM_REASON,
    names.ANNOTATION_RECLAIM_BY_HAND,
    names.ANNOTATION_RECLAIM_REQUESTED_AT,
)


def set_request_time(writer: NodeWriter, node: CoreNode, now: datetime) -> None:
    """Set the timestamp of a request that lacks a valid one. Timestamps tell successive requests apart.

    Raises:
        ConflictError: The node has changed since it was read.
    """
    writer.apply(node, {"metadata": {"annotations": {names.ANNOTATION_RECLAIM_REQUESTED_AT: format_time(now)}}})


def clear_request(client: Client, node: CoreNode) -> None:
    """Remove the request annotations from the node, unless a request with a different time has replaced them."""
    annotations = node.metadata.annotations
    present = [key for key in _REQUEST_ANNOTATIONS if key in annotations]
    if not present:
        return
    time_key = names.ANNOTATION_RECLAIM_REQUESTED_AT
    preconditions = []
    if time_key in annotations:
        preconditions.append({"op": "test", "path": _json_pointer(time_key), "value": annotations[time_key]})
    removals = [{"op": "remove", "path": _json_pointer(key)} for key in present]
    try:
        client.patch(CoreNode, node.name, namespace=None, patch=JsonPatch([*preconditions, *removals]))
    except PatchTestError, NotFoundError:
        return


def _json_pointer(annotation: str) -> str:
    """Return the JSON Pointer (RFC 6901) to an annotation."""
    return f"/metadata/annotations/{annotation.replace('~', '~0').replace('/', '~1')}"
