"""What keeps a machine on, as its status lists it. See docs/design/claims.md and docs/design/power-off.md."""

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


class PowerOffDelay(KubeModel):
    """One reason why a machine that no request needs is not powered off yet."""

    reason: _Text = ""
    """The reason in CamelCase, as in the condition `Waiting`."""
    message: _Text = ""
    """The explanation, usually with a fix."""


PowerOffDelayList = Annotated[list[PowerOffDelay], ListType("atomic"), Bounds(max_items=32)]


class PowerObstacle(KubeModel):
    """One reason why the operator would not power a machine off, even if a user forced it."""

    reason: _Text = ""
    """The reason in CamelCase."""
    message: _Text = ""
    """The explanation, usually with a fix."""
    blocks_power_on: bool = False
    """Whether the operator would not power the machine on either."""


PowerObstacleList = Annotated[list[PowerObstacle], ListType("atomic"), Bounds(max_items=32)]
