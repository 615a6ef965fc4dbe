"""The Kubernetes CEL libraries for regular expressions, lists, URLs, quantities and IP addresses.

Types that are opaque in kube-apiserver, such as quantities, are maps with one key here, for example
`{"quantity": "1/2"}`. Expressions should only compare them or pass them to these functions.

Not implemented: named formats, semantic versions, `format` verbs other than `%s` and `%d`, and optional field syntax
(`a.?b`).
"""

import ipaddress
import re
from collections.abc import Callable
from fractions import Fraction
from itertools import pairwise
from typing import Any
from urllib.parse import SplitResult, parse_qs, urlsplit

from kube_sandbox.apimachinery.quantity import parse_quantity

# The CEL interpreter passes and accepts untyped values, hence Any.
_Function = Callable[..., Any]
_QUANTITY, _URL, _IP, _CIDR = "quantity", "url", "ip", "cidr"
# An absolute path, or a URL with a scheme. Neither may contain spaces or control characters.
_ABSOLUTE_URL = re.compile(r"([A-Za-z][A-Za-z0-9+.-]*:)?/[^\x00-\x20\x7f]*|[A-Za-z][A-Za-z0-9+.-]*:[^\x00-\x20\x7f]+")


def _parses_with(parse: _Function) -> _Function:
    """Return a predicate that checks whether `parse` accepts a string."""

    def check(text: str) -> bool:
        try:
            parse(text)
        except ValueError:
            return False
        return True

    return check


def _find(text: str, pattern: str) -> str:
    match = re.search(pattern, text)
    return match.group() if match else ""


def _find_all(text: str, pattern: str, limit: int = -1) -> list[str]:
    matches = [match.group() for match in re.finditer(pattern, text)]
    return matches if limit < 0 else matches[:limit]


def _format(text: str, values: list[Any]) -> str:
    return text % tuple(values)


def _is_sorted(items: list[Any]) -> bool:
    return all(not later < earlier for earlier, later in pairwise(items))


def _index_of(items: Any, item: Any, *start: int) -> int:
    if isinstance(items, str):
        return items.find(item, *start)
    return items.index(item) if item in items else -1


def _last_index_of(items: Any, item: Any) -> int:
    if isinstance(items, str):
        return items.rfind(item)
    return len(items) - 1 - items[::-1].index(item) if item in items else -1


def _quantity(text: str) -> dict[str, str]:
    return {_QUANTITY: str(parse_quantity(text))}


def _number(value: Any) -> Fraction:
    """Return the numeric value of a quantity or an integer."""
    return Fraction(value[_QUANTITY]) if isinstance(value, dict) else Fraction(value)


def _as_integer(value: Any) -> int:
    number = _number(value)
    if number.denominator != 1:
        raise ValueError("cannot convert value to integer")
    return int(number)


def _compare(left: Any, right: Any) -> int:
    difference = _number(left) - _number(right)
    return (difference > 0) - (difference < 0)


def _url(text: str) -> dict[str, str]:
    if not _ABSOLUTE_URL.fullmatch(text):
        raise ValueError(f"URL parse error during conversion from string: {text}")
    urlsplit(text)  # Raises ValueError for a malformed host.
    return {_URL: text}


def _url_getter(read: Callable[[SplitResult], Any]) -> _Function:
    return lambda value: read(urlsplit(value[_URL]))


def _host(parts: SplitResult) -> str:
    return parts.netloc.rpartition("@")[2]


def _ip(text: str) -> dict[str, str]:
    if "%" in text:
        raise ValueError("IP address with zone value is not allowed")
    return {_IP: str(ipaddress.ip_address(text))}


def _cidr(text: str) -> dict[str, str]:
    ipaddress.ip_interface(text)  # Raises ValueError if malformed, but accepts an address without a prefix length.
    if "/" not in text:
        raise ValueError(f"network address parse error: {text}")
    return {_CIDR: text}


def _network(value: Any) -> ipaddress.IPv4Network | ipaddress.IPv6Network:
    return ipaddress.ip_network(value[_CIDR] if isinstance(value, dict) else value, strict=False)


def _contains_ip(value: Any, address: Any) -> bool:
    return ipaddress.ip_address(address[_IP] if isinstance(address, dict) else address) in _network(value)


def _with_attribute(attribute: str) -> _Function:
    return lambda target, value: {**target, attribute: value}


FUNCTIONS: dict[str, _Function] = {
    # The authorizer library. Its `check` depends on the request, so the caller passes it with the variables.
    **{name: _with_attribute(name) for name in ("group", "resource", "subresource", "namespace", "name")},
    "allowed": lambda decision: decision["allowed"],
    "find": _find,
    "findAll": _find_all,
    "format": _format,
    "isSorted": _is_sorted,
    "sum": sum,
    "indexOf": _index_of,
    "lastIndexOf": _last_index_of,
    "quantity": _quantity,
    "isQuantity": _parses_with(_quantity),
    "isInteger": lambda value: _number(value).denominator == 1,
    "asInteger": _as_integer,
    "asApproximateFloat": lambda value: float(_number(value)),
    "add": lambda one, other: {_QUANTITY: str(_number(one) + _number(other))},
    "sub": lambda one, other: {_QUANTITY: str(_number(one) - _number(other))},
    "isLessThan": lambda one, other: _compare(one, other) < 0,
    "isGreaterThan": lambda one, other: _compare(one, other) > 0,
    "compareTo": _compare,
    "url": _url,
    "isURL": _parses_with(_url),
    "getScheme": _url_getter(lambda parts: parts.scheme),
    "getHost": _url_getter(_host),
    "getHostname": _url_getter(lambda parts: re.sub(r":\d*$", "", _host(parts)).strip("[]")),
    "getPort": _url_getter(lambda parts: str(parts.port or "")),
    "getEscapedPath": _url_getter(lambda parts: parts.path),
    "getQuery": _url_getter(lambda parts: parse_qs(parts.query, keep_blank_values=True)),
    "ip": _ip,
    "isIP": _parses_with(_ip),
    "family": lambda value: ipaddress.ip_address(value[_IP]).version,
    "cidr": _cidr,
    "isCIDR": _parses_with(_cidr),
    "containsIP": _contains_ip,
    "prefixLength": lambda value: _network(value).prefixlen,
}
"""The functions by CEL name. A method call such as `a.f(b)` is made as `f(a, b)`."""
