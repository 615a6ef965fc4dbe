"""The digest of the settings that decide whether a machine powers on. A passed power test stores it.

The digest of given settings must never change, or an upgrade would keep every tested machine on. So it is computed from
plain JSON, and leaves out each value that equals its default. Add the default of a new field to `_DEFAULTS`.
"""

import hashlib
import json
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.meta import JsonObject

PREFIX: Final = "startup-"

_WITHOUT_EFFECT: Final = frozenset(
    {
        *("shutdown", "sleep", "hardAfterSeconds", "hardIfNoSoft", "cutRunning", "offEffect"),
        *("timeoutSeconds", "ttlSecondsAfterFinished", "energyEntity", "after"),
    }
)
"""The fields that only concern the shutdown, a time limit, a report, or the time after the power-on."""
_MAPS: Final = frozenset({"headers", "nodeSelector"})
"""The fields whose keys a user chooses."""
_DEFAULTS: Final = {
    "wakeOnLan.port": 9,
    "wakeOnLan.lan": "true",
    "ssh.port": 22,
    "ssh.user": "root",
    "ipmi.port": 623,
    "plug.toggle": None,
    "mqtt.queryPayload": '{"state": ""}',
    "mqtt.onPayload": "ON",
    "mqtt.offPayload": "OFF",
    "mqtt.stateField": "state",
    "mqtt.powerField": "power",
    "snmp.port": 161,
    "snmp.group": 1,
    "snmp.profile": "apc",
    "snmp.authProtocol": "SHA",
    "snmp.privProtocol": "AES",
    "snmp.powerDivisor": 1,
    "http.powerOn.method": "GET",
    "http.powerOff.method": "GET",
    "http.status.method": "GET",
    "http.meter.method": "GET",
    "http.meter.unit": "W",
}
"""Any other field defaults to false or to an empty value."""


def startup_digest(power: JsonObject | None, pod_spec: JsonObject | None) -> str:
    """Return the digest for a slot's `spec.power` and `spec.startupPodSpec`."""
    both_ways = dict(power or {})
    startup = both_ways.pop("startup", None) or {}  # A driver means the same in both places.
    settings = dict(_significant(both_ways | startup | {"startupPodSpec": pod_spec}))
    if mac := settings.get("wakeOnLan.mac"):
        settings["wakeOnLan.mac"] = str(mac).lower().replace("-", ":")
    return PREFIX + hashlib.sha256(json.dumps(settings, sort_keys=True).encode()).hexdigest()[:16]


def _significant(settings: JsonObject, parent: str = "") -> Iterator[tuple[str, object]]:
    """Yield the path and value of each setting that can affect the startup, and that differs from its default."""
    for key, value in settings.items():
        path = f"{parent}{key}"
        if key in _WITHOUT_EFFECT or value is None:
            continue
        if isinstance(value, dict) and key not in _MAPS:
            yield from _significant(value, f"{path}.")
        elif isinstance(value, list):
            for index, item in enumerate(value):
                is_object = isinstance(item, dict)
                yield from _significant(item, f"{path}.{index}.") if is_object else [(f"{path}.{index}", item)]
        elif not _is_default(path, value):
            yield path, value


def _is_default(path: str, value: object) -> bool:
    return value == _DEFAULTS[path] if path in _DEFAULTS else value is False or value in ("", {})
