"""Finds addresses that can never work, without resolving them.

These are not rules of the CRDs, so that an object which was stored with such an address can still be updated.
"""

import re
import socket
from ipaddress import IPv6Address, ip_address
from typing import TYPE_CHECKING, Final, NamedTuple, override
from urllib.parse import urlsplit

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from homelab_api.meta import JsonObject

_HOST_NAME: Final = re.compile(r"([-\w]{1,63}\.)*[-\w]{1,63}\.?")
_HOST_FIX: Final = "use a host name or an IP address"
_UNICAST_FIX: Final = "use the device's own address"
_BRACKETS_FIX: Final = "put an IPv6 address in brackets, for example [fd00::21], and any port after them"


class InvalidAddress(NamedTuple):
    """An address in a driver's settings, and the instruction for correcting it."""

    field: str
    value: str
    fix: str

    @override
    def __str__(self) -> str:
        return f'{self.field}: "{self.value}" is invalid: {self.fix}'


def host_fix(host: str) -> str:
    """Return how to correct a host name or IP address, or "" if it can work."""
    if ":" not in host and not re.fullmatch(r"[0-9.]+", host):
        return "" if _HOST_NAME.fullmatch(host) else _HOST_FIX
    try:
        address = ip_address(host if ":" in host else socket.inet_aton(host))  # "10.21" is short for 10.0.0.21.
    except ValueError:
        return f"{_HOST_FIX}, without brackets or port"
    except OSError:
        return "use an IPv4 address with four numbers from 0 to 255, without leading zeros"
    if isinstance(address, IPv6Address) and address.is_link_local and not address.scope_id:
        return "use an address that is not link-local"
    return _UNICAST_FIX if address.is_unspecified or address.is_multicast else ""


def url_fix(text: str) -> str:
    """Return how to correct a URL, or "" if it can work. The scheme is optional."""
    rest = text.split("://", 1)[-1]
    if "#" in rest:
        return "remove the # and what follows it"
    if re.match(r"\w+://", rest):
        return "write the scheme only once"
    try:
        url = urlsplit(f"//{rest}")
    except ValueError:
        return _BRACKETS_FIX
    if not re.fullmatch(r"(\[[^]:]*:[^]]*\]|[^][:]*)(:[^:]*)?", url.netloc.rpartition("@")[2]):
        return _BRACKETS_FIX
    try:
        has_valid_port = url.port != 0
    except ValueError:
        has_valid_port = False
    return host_fix(url.hostname or "") if has_valid_port else "use a port from 1 to 65535"


def _broadcast_fix(host: str) -> str:
    is_valid = ":" not in host and host_fix(host) in {"", _UNICAST_FIX}  # A multicast group can reach the card too.
    return "" if is_valid else "use an IPv4 broadcast address, for example 192.168.1.255"


_CHECKS: Final[dict[str, dict[str, Callable[[str], str]]]] = {
    "wakeOnLan": {"broadcast": _broadcast_fix},
    "ssh": {"host": host_fix},
    "talos": {"node": host_fix, "endpoints": host_fix},
    "ipmi": {"address": host_fix},
    "snmp": {"address": host_fix},
    "mqtt": {"broker": url_fix},
}
"""The address fields of the drivers. Any other driver has a URL in `address`."""


def invalid_addresses(driver: str, settings: JsonObject) -> Iterator[InvalidAddress]:
    """Yield the addresses that can never work. The settings may be incomplete."""
    for field, find_fix in _CHECKS.get(driver, {"address": url_fix}).items():
        values = settings.get(field)
        for value in values if isinstance(values, list) else [values]:
            if isinstance(value, str) and (fix := find_fix(value)):
                yield InvalidAddress(field, value, fix)
