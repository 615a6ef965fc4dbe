"""The status of one request for a machine. See docs/design/claims.md."""

from __future__ import annotations

from typing import Annotated, Final

from homelab_api.meta import KubeModel, Time
from homelab_api.schema import Bounds, ListType

_Text = Annotated[str, Bounds(max_length=1024)]


class RequestStatus(KubeModel):
    """One reason for a machine to be on."""

    source: _Text = ""
    """One of the values of a claim's `spec.request.call`."""
    requester: _Text = ""
    """Who or what requests the machine, for example `a user (alice)`."""
    until: Time | None = None
    """When the request ends, if that is known."""
    end: _Text = ""
    """What ends a request without `until`, for example `until the command exits`."""
    wakes: bool = False
    """Whether the request powers the machine on. Otherwise it only keeps a running machine on."""
    overruled_by: _Text = ""
    """Why the request does not count now, for example a power cut."""


MAX_REQUESTS: Final = 256
"""A status lists only the first requests."""
RequestList = Annotated[list[RequestStatus], ListType("atomic"), Bounds(max_items=MAX_REQUESTS)]
