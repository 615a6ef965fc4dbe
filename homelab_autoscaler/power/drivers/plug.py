"""A plug with a web server: Shelly, Tasmota, or any other behind Home Assistant.

Some answer "ok" and do nothing, so the relay is always read back.
Source: Shelly's API reference for its first generation and for those after it, Tasmota's commands, Home Assistant's
REST API.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from typing import TYPE_CHECKING, Any, ClassVar, Final
from urllib.parse import quote, urlencode

from homelab_api.drivers import Plug, PlugKind
from homelab_autoscaler.power.driver import (
    BusyError,
    ConnectError,
    CredentialsError,
    Driver,
    RefusedError,
    Says,
    SettingError,
    Tools,
)
from homelab_autoscaler.power.meter import parse_number
from homelab_autoscaler.power.web import WebClient, basic

if TYPE_CHECKING:
    from collections.abc import Mapping

_USER: Final = "admin"
"""What both makes call their only user."""


class _Relay(ABC):
    """One relay of one make."""

    def __init__(self, settings: Plug, tools: Tools) -> None:
        self._settings = settings
        self._tools = tools

    def _login(self) -> tuple[str, str] | None:
        name = self._settings.secret_name
        if not name:
            return None
        return self._tools.optional_secret(name, "username") or _USER, self._tools.secret(name, "password")

    def _number(self, first: int) -> int:
        """Of the relay, as the device counts."""
        entity = self._settings.entity
        if entity is None:
            return first
        if not entity.isdecimal():
            raise SettingError(f'entity "{entity}" is no number of a relay: leave it out for the first one')
        return int(entity)

    @abstractmethod
    def turn(self, *, on: bool) -> None:
        """Switch it."""

    @abstractmethod
    def state(self) -> tuple[Says, float | None]:
        """The relay, and the watts behind it (None without a meter)."""

    @abstractmethod
    def total(self) -> float | None:
        """Watt hours that its meter has counted (None without one)."""

    def close(self) -> None:
        """End the connection."""
        self.web.close()

    web: WebClient


class _Shelly(_Relay):
    """The first generation has an API of its own; which one answers is asked first."""

    def __init__(self, settings: Plug, tools: Tools) -> None:
        super().__init__(settings, tools)
        self.web = WebClient(settings, tools, {}, self._login())
        self._id = self._number(0)
        self._first: bool | None = None

    def _old(self) -> bool:
        if self._first is None:
            self._first = "gen" not in _fields(self.web.get("/shelly").body, "Shelly")
        return self._first

    def turn(self, *, on: bool) -> None:
        if self._old():
            self.web.request("GET", f"/relay/{self._id}?turn={'on' if on else 'off'}")
        else:
            self.web.request("POST", "/rpc/Switch.Set", {"id": self._id, "on": on})

    def state(self) -> tuple[Says, float | None]:
        if not self._old():
            found = _fields(self.web.get(f"/rpc/Switch.GetStatus?id={self._id}").body, "Shelly")
            return _says(found.get("output")), parse_number(found.get("apower"))
        found = _fields(self.web.get("/status").body, "Shelly")
        relays, meters = found.get("relays") or [], found.get("meters") or []
        if self._id >= len(relays):
            raise SettingError(f"the plug has {len(relays)} relays, the first is 0: set entity")
        watts = parse_number(meters[self._id].get("power")) if self._id < len(meters) else None
        return _says(relays[self._id].get("ison")), watts

    def total(self) -> float | None:
        if not self._old():
            found = _fields(self.web.get(f"/rpc/Switch.GetStatus?id={self._id}").body, "Shelly")
            return parse_number((found.get("aenergy") or {}).get("total"))
        meters = _fields(self.web.get("/status").body, "Shelly").get("meters") or []
        watt_minutes = parse_number(meters[self._id].get("total")) if self._id < len(meters) else None
        return watt_minutes and watt_minutes / 60


class _Tasmota(_Relay):
    """Its web server takes commands with user and password as parameters; newer ones take the header as well."""

    def __init__(self, settings: Plug, tools: Tools) -> None:
        super().__init__(settings, tools)
        login = self._login()
        self.web = WebClient(settings, tools, basic(*login) if login else {})
        self._query = {"user": login[0], "password": login[1]} if login else {}
        self._id = self._number(1)

    def _say(self, words: str, *, command: bool) -> dict[str, Any]:
        path = f"/cm?{urlencode({**self._query, 'cmnd': words}, quote_via=quote)}"
        found = _fields(self.web.request("GET", path, command=command).body, "Tasmota")
        if "password" in str(found.get("WARNING", "")).lower():
            raise CredentialsError("Tasmota wants its web password: check the Secret")
        if found.get("Command") in {"Unknown", "Error"}:
            raise RefusedError(f'Tasmota does not take "{words}"')
        return found

    def turn(self, *, on: bool) -> None:
        self._say(f"Power{self._id} {'ON' if on else 'OFF'}", command=True)

    def state(self) -> tuple[Says, float | None]:
        found = self._say("Status 0", command=False)
        relays = found.get("StatusSTS") or {}
        relay = relays.get(f"POWER{self._id}", relays.get("POWER") if self._id == 1 else None)
        if relay is None:
            raise SettingError(f"the plug has no relay {self._id}: set entity")
        return _says(relay), self._metered(found, "Power")

    def total(self) -> float | None:
        kilowatt_hours = self._metered(self._say("Status 0", command=False), "Total")
        return kilowatt_hours and kilowatt_hours * 1000

    def _metered(self, status: dict[str, Any], field: str) -> float | None:
        meter = (status.get("StatusSNS") or {}).get("ENERGY") or {}
        value = meter.get(field)
        if isinstance(value, list):
            return parse_number(value[self._id - 1]) if self._id <= len(value) else None
        # One number of a meter with several channels is their sum, and not this machine's.
        return None if isinstance(meter.get("Power"), list) else parse_number(value)


class _HomeAssistant(_Relay):
    """It answers 200 for a switch that it does not know, so states are read back."""

    def __init__(self, settings: Plug, tools: Tools) -> None:
        super().__init__(settings, tools)
        token = tools.secret(settings.secret_name or "", "token")
        self.web = WebClient(settings, tools, {"Authorization": f"Bearer {token}"})
        self._entity = settings.entity or ""
        if "." not in self._entity:
            raise SettingError(f'entity "{self._entity}" is no entity of Home Assistant: write it like switch.rack_1')

    def turn(self, *, on: bool) -> None:
        domain = self._entity.partition(".")[0]
        path = f"/api/services/{domain}/turn_{'on' if on else 'off'}"
        self.web.request("POST", path, {"entity_id": self._entity})

    def _state(self, entity: str) -> tuple[str, str]:
        """State and unit."""
        try:
            found = _fields(self.web.get(f"/api/states/{quote(entity)}").body, "Home Assistant")
        except BusyError:
            raise
        except RefusedError as error:
            raise SettingError(f"Home Assistant knows no {entity} ({error}): check entity and powerEntity") from error
        state = str(found.get("state"))
        if state in {"unavailable", "unknown"}:
            raise ConnectError(f"Home Assistant says that {entity} is {state}: look at the plug")
        return state, str((found.get("attributes") or {}).get("unit_of_measurement"))

    def state(self) -> tuple[Says, float | None]:
        says = _says(self._state(self._entity)[0])
        if self._settings.power_entity is None:
            return says, None
        watts, unit = self._state(self._settings.power_entity)
        found = parse_number(watts)
        return says, found * 1000 if found is not None and unit == "kW" else found

    def total(self) -> float | None:
        if self._settings.energy_entity is None:
            return None
        state, unit = self._state(self._settings.energy_entity)
        found, factor = parse_number(state), {"Wh": 1, "kWh": 1000, "MWh": 1_000_000}.get(unit)
        return None if found is None or factor is None else found * factor


_KINDS: Final[Mapping[PlugKind, type[_Relay]]] = {
    PlugKind.SHELLY: _Shelly,
    PlugKind.TASMOTA: _Tasmota,
    PlugKind.HOME_ASSISTANT: _HomeAssistant,
}


class PlugDriver(Driver):
    """One relay of a plug."""

    model = Plug
    relay: ClassVar[bool] = True

    def __init__(self, settings: Plug, tools: Tools) -> None:
        super().__init__(settings, tools)
        self._plug = _KINDS[settings.kind](settings, tools)

    def read(self) -> Says:
        """What the relay says."""
        return self._plug.state()[0]

    def switch_on(self) -> None:
        """Close the relay."""
        self._plug.turn(on=True)

    def switch_off(self) -> None:
        """Open the relay."""
        self._plug.turn(on=False)

    def watts(self) -> float | None:
        """What the meter shows."""
        return self._plug.state()[1]

    def watt_hours(self) -> float | None:
        """What the meter has counted."""
        return self._plug.total()

    def close(self) -> None:
        """End the connection."""
        self._plug.close()


def _fields(body: object, what: str) -> dict[str, Any]:
    if not isinstance(body, dict):
        raise SettingError(f"no {what} answers there: check address and kind")
    return body


def _says(value: object) -> Says:
    return {"on": Says.ON, "true": Says.ON, "off": Says.OFF, "false": Says.OFF}.get(str(value).lower(), Says.UNKNOWN)
