"""Which connections wake a standalone machine. See docs/guides/wake-on-connection.md."""

from typing import Annotated, Final

from pydantic import Field

from homelab_api.meta import KubeModel
from homelab_api.schema import Bounds, CelRule, ListType, pattern_rule

MAX_PORTS: Final = 16
_OCTET: Final = "(25[0-5]|2[0-4][0-9]|1[0-9]{2}|[1-9]?[0-9])"

# The API server rejects a message with `string(self)` as too costly.
_Port = Annotated[int, CelRule("self >= 1 && self <= 65535", "not a port: use a number from 1 to 65535")]
_Range = Annotated[
    str,
    Bounds(max_length=64),
    pattern_rule(
        f"^({_OCTET}[.]){{3}}{_OCTET}(/(3[0-2]|[12]?[0-9]))?$",
        "an IPv4 address or range",
        "write it like 192.168.1.9 or 192.168.1.0/28",
    ),
]


class WakeOnConnection(KubeModel):
    """The TCP connections that wake a standalone machine."""

    ports: Annotated[list[_Port], ListType("set"), Bounds(min_items=1, max_items=MAX_PORTS)]
    """A connection to one of these ports wakes the machine, for example 445 for SMB."""
    ignore_clients: Annotated[list[_Range], ListType("set"), Bounds(max_items=32)] = Field(default_factory=list)
    """IPv4 addresses and CIDR ranges whose connections never wake the machine."""
