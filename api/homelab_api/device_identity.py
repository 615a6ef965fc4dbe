"""Identifies the device that a driver's settings switch, so that two slots for one device can be detected.

Each function here belongs to a driver's entry in `driver_catalog.DRIVERS`. Different spellings of one device give equal
results. Host names are never resolved. The settings are plain JSON and may be incomplete. See
docs/design/power-drivers.md#one-slot-per-device.
"""

import ipaddress
import json
import re
import socket
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Final, override
from urllib.parse import parse_qsl, unquote, urlsplit

from homelab_api.http_requests import SECRET_PLACEHOLDER

if TYPE_CHECKING:
    from collections.abc import Collection

    from homelab_api.meta import JsonObject

_WEB_PORTS: Final = (80, 443)
_POE_OID: Final = "1.3.6.1.2.1.105.1.1.1.3."
"""pethPsePortAdminEnable of RFC 3621, which is followed by the group and the port."""
_GENERAL_HEADERS: Final = frozenset({"accept", "authorization", "content-type", "user-agent"})
_SWITCH_WORDS: Final = frozenset({"on", "off", "true", "false", "0", "1"})


@dataclass(frozen=True, slots=True)
class Device:
    """Something that switches the power of one machine.

    Attributes:
        kind: A noun for messages. Drivers that can reach the same device use the same kind.
        address: The normalized address.
        part: Which outlet, system or guest at the address is meant. "" overlaps with every part.
        is_namespaced: The address is the name of an object in the slot's namespace.
    """

    kind: str
    address: str
    part: str = ""
    is_namespaced: bool = False

    @override
    def __str__(self) -> str:
        return f"{self.kind} {self.address:.100}{f' ({self.part:.60})' if self.part else ''}"


def wake_on_lan(settings: JsonObject) -> list[Device]:
    """Identify the network card."""
    return [Device("MAC address", _text(settings, "mac").lower().replace("-", ":"))]


def ssh(settings: JsonObject) -> list[Device]:
    """Identify the machine. Another host can control many machines, which only the command tells apart."""
    address = _endpoint(_text(settings, "host"), settings.get("port"), (22,))
    if settings.get("otherHost"):
        return [Device("command on host", address, " ".join(_text(settings, "command").split()))]
    return [Device("host", address)]


def talos(settings: JsonObject) -> list[Device]:
    """Identify the machine. The endpoints only pass the call on."""
    return [Device("host", normalize_host(_text(settings, "node")))]


def ipmi(settings: JsonObject) -> list[Device]:
    """Identify the BMC."""
    return [Device("BMC", _endpoint(_text(settings, "address"), settings.get("port"), (623,)))]


def redfish(settings: JsonObject) -> list[Device]:
    """Identify the BMC and its system. Without `system`, the driver uses whichever system the BMC has."""
    address = _url(_text(settings, "address")).removesuffix("/redfish/v1")
    return [Device("BMC", address, _numbered("system", _text(settings, "system").lower()))]


def amt(settings: JsonObject) -> list[Device]:
    """Identify the BMC, and the machine, because AMT usually shares its IP address with the operating system."""
    address = _url(_text(settings, "address"), (16992, 16993)).removesuffix("/wsman")
    return [Device("BMC", address), Device("host", address)]


def plug(settings: JsonObject) -> list[Device]:
    """Identify the relay, or the Home Assistant entity."""
    address, entity = _text(settings, "address"), _text(settings, "entity")
    if settings.get("kind") == "homeassistant":
        return [Device("Home Assistant", _url(address, (8123,)), entity.lower())]
    first_relay = "1" if settings.get("kind") == "tasmota" else "0"
    return [Device("plug", _url(address), _numbered("relay", entity or first_relay))]


def mqtt(settings: JsonObject) -> list[Device]:
    """Identify the command topic. Some power strips have one topic, and name the outlet in the payload."""
    topic = _text(settings, "commandTopic").rstrip("/")
    topic = re.sub(r"(?i)/power1?$", "/POWER", topic)  # Tasmota ignores a command's case, and POWER is relay 1.
    topic = re.sub(r"(?i)/power(?=\d+$)", "/POWER", topic)
    topic = re.sub(r"/set/state$", "/set", topic)  # Zigbee2MQTT accepts both.
    broker = _url(_text(settings, "broker"), (1883, 8883))
    return [Device("MQTT topic", f"{topic} on {broker}", _outlet_in_payload(_text(settings, "offPayload")))]


def proxmox(settings: JsonObject) -> list[Device]:
    """Identify the guest. Every host of a cluster has its own address, but an API token is valid in one cluster."""
    guest = Device("Proxmox VE", _url(_text(settings, "address"), (8006,)), f"vmid {_text(settings, 'vmid')}")
    by_token = f"cluster of Secret {_text(settings, 'secretName')}"
    return [guest, replace(guest, address=by_token, is_namespaced=True)]


def snmp(settings: JsonObject) -> list[Device]:
    """Identify the outlet, the PoE port or the custom OID."""
    address = _endpoint(_text(settings, "address"), settings.get("port"), (161,))
    outlet, group = _text(settings, "outlet"), _text(settings, "group") or "1"
    if settings.get("profile") == "poe":
        part = f"PoE port {group}.{outlet}"
    elif settings.get("profile") == "custom":
        oid = _text(settings, "commandOid").replace("{outlet}", outlet).replace("{group}", group)
        oid = re.sub(r"\b0+(?=\d)", "", oid.strip("."))
        part = f"PoE port {oid.removeprefix(_POE_OID)}" if oid.startswith(_POE_OID) else f"OID {oid}"
    else:
        part = _numbered("outlet", outlet)
    return [Device("SNMP device", address, part)]


def http(settings: JsonObject) -> list[Device]:
    """Identify the request for each direction. Several machines may share the requests that only read."""
    requests = (settings.get(field) for field in ("powerOn", "powerOff"))
    return [_http_request(settings, request) for request in requests if isinstance(request, dict)]


def _http_request(settings: JsonObject, request: JsonObject) -> Device:
    """Leave out the method, which selects an action, and headers that only carry a login or a format."""
    path, _, query = _text(request, "path").partition("?")
    headers = request.get("headers")
    details = [f"{name}={value}" for name, value in parse_qsl(query, keep_blank_values=True)]
    details += [
        f"{name}: {value}"
        for name, value in (headers.items() if isinstance(headers, dict) else ())
        if name.lower() not in _GENERAL_HEADERS and not SECRET_PLACEHOLDER.search(str(value))
    ]
    body = _text(request, "body")
    with suppress(ValueError, RecursionError):
        body = json.dumps(json.loads(body), sort_keys=True)
    part = " ".join([*sorted(detail.lower() for detail in details), body.lower()]).strip() or "no parameters"
    address = _url(_text(settings, "address") + path)
    if SECRET_PLACEHOLDER.search(path):  # For example the ID of a webhook.
        return Device("request to", f"{address} with Secret {_text(settings, 'secretName')}", part, is_namespaced=True)
    return Device("request to", address, part)


def _text(settings: JsonObject, field: str) -> str:
    value = settings.get(field)
    return "" if value is None else str(value).strip()


def _numbered(noun: str, number: str) -> str:
    """Return, for example, "relay 1" for "01", or "" without a number."""
    if number.isdecimal():
        number = number.lstrip("0") or "0"
    return f"{noun} {number}" if number else ""


def normalize_host(text: str) -> str:
    """Return one spelling of a host name or IP address. An IPv6 address gets brackets."""
    host = text.lower().strip("[]").rstrip(".")
    with suppress(OSError, ValueError):
        return socket.inet_ntoa(socket.inet_aton(host))  # Like the resolver, this accepts forms such as 10.21.
    with suppress(ValueError):
        address = ipaddress.IPv6Address(host)
        return str(address.ipv4_mapped or f"[{address}]")
    return host


def _endpoint(host: str, port: object, default_ports: Collection[int]) -> str:
    """Return the host, with the port unless it is a default. Other ports often lead to other machines."""
    return normalize_host(host) if port is None or port in default_ports else f"{normalize_host(host)}:{port}"


def _url(text: str, default_ports: Collection[int] = ()) -> str:
    """Return a URL without its scheme, default port and extra slashes. A reverse proxy may route by the path."""
    try:
        url = urlsplit(text)
        endpoint = _endpoint(url.hostname or "", url.port, (*_WEB_PORTS, *default_ports))
    except ValueError:
        return text.lower()
    return "/".join([endpoint, *filter(None, unquote(url.path).lower().split("/"))])


def _outlet_in_payload(payload: str) -> str:
    """Return what a payload contains beyond a plain "on" or "off", in a form that ignores JSON formatting."""
    with suppress(ValueError, RecursionError):
        if isinstance(body := json.loads(payload), dict):
            # A JSON-RPC request, as for a Shelly, also has an ID and a sender, which select nothing.
            return "" if "state" in body else json.dumps(body.get("params", body), sort_keys=True).lower()
    return "" if payload.lower() in _SWITCH_WORDS else payload.lower()
