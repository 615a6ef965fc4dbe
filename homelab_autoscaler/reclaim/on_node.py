"""The owner's annotations on a node, as the manager writes them: a missing instant, and their end."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.meta import format_time
from homelab_autoscaler.runtime import JsonPatch, MergePatch, NotFoundError, PatchTestError

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.runtime import Client

_ALL: Final = (
    names.ANNOTATION_RECLAIM_REQUESTED,
    names.ANNOTATION_RECLAIM_REASON,
    names.ANNOTATION_RECLAIM_BY_HAND,
    names.ANNOTATION_RECLAIM_REQUESTED_AT,
)


def date_request(client: Client, node: CoreNode, now: datetime) -> None:
    """Give a request that states no instant the server's own: without one nobody could tell it from the next.

    Raises:
        ConflictError: the node changed since it was read.
    """
    metadata = {
        "resourceVersion": node.metadata.resource_version,
        "annotations": {names.ANNOTATION_RECLAIM_REQUESTED_AT: format_time(now)},
    }
    client.patch(CoreNode, node.name, None, MergePatch({"metadata": metadata}))


def clear_request(client: Client, node: CoreNode) -> None:
    """Take a request off its node as it was read; one with another instant is a new one, and stays."""
    marks = node.metadata.annotations
    present = [mark for mark in _ALL if mark in marks]
    if not present:
        return
    instant = names.ANNOTATION_RECLAIM_REQUESTED_AT
    tests = [{"op": "test", "path": _pointer(instant), "value": marks[instant]}] if instant in marks else []
    removals = [{"op": "remove", "path": _pointer(mark)} for mark in present]
    try:
        client.patch(CoreNode, node.name, None, JsonPatch([*tests, *removals]))
    except (PatchTestError, NotFoundError):
        return


def _pointer(annotation: str) -> str:
    return f"/metadata/annotations/{annotation.replace('~', '~0').replace('/', '~1')}"
