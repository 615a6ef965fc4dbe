"""Driver for a smart plug with an HTTP API: Shelly, Tasmota, or any plug behind Home Assistant.

Some plugs report success without switching, so the relay state is always read back. The requests follow Shelly's Gen1
and Gen2+ API references, Tasmota's command reference and Home Assistant's REST API.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from typing import TYPE_CHECKING, Any, ClassVar, Final
from urllib.parse import quote, urlencode

from homelab_api.drivers import Plug, PlugKind
from homelab_autoscaler.power.driver import (
    BusyError,
    CommandRejectedError,
    ConnectError,
    CredentialsError,
    Driver,
    DriverContext,
    PowerState,
    SettingError,
)
from homelab_autoscaler.power.http_client import DeviceClient, basic_auth_header
from homelab_autoscaler.power.meter import parse_number

if TYPE_CHECKING:
    from collections.abc import Mapping

_DEFAULT_USER: Final = "admin"
"""The only user name on Shelly and Tasmota devices."""


class _Relay(ABC):
    """The vendor-specific API of one relay."""

    def __init__(self, settings: Plug, context: DriverContext) -> None:
        self._settings = settings
        self._context = context

    def _login(self) -> tuple[str, str] | None:
        name = self._settings.secret_name
        if not name:
            return None
        return self._context.optional_secret(name, "username") or _DEFAULT_USER, self._context.secret(name, "password")

    def _relay_index(self, first: int) -> int:
        """Return the relay's index. `first` is the index at which the vendor starts counting."""
        entity = self._settings.entity
        if entity is None:
            return first
        if not entity.isdecimal():
            raise SettingError(f'entity "{entity}" is no number of a relay: leave it out for the first one')
        return int(entity)

    @abstractmethod
    def turn(self, *, on: bool) -> None:
        """Turn the relay on or off."""

    @abstractmethod
    def state(self) -> tuple[PowerState, float | None]:
        """Return the relay state and the power draw in watts, which is None without a meter."""

    @abstractmethod
    def watt_hours(self) -> float | None:
        """Return the meter's total in watt-hours, or None without a meter."""

    def close(self) -> None:
        """Close the connection."""
        self.web.close()

    web: DeviceClient


class _Shelly(_Relay):
    """A Shelly plug. The generation is detected on first use, because Gen1 has a different API."""

    def __init__(self, settings: Plug, context: DriverContext) -> None:
        super().__init__(settings, context)
        self.web = DeviceClient(settings, context, {}, self._login())
        self._id = self._relay_index(0)
        self._gen1: bool | None = None

    def _is_gen1(self) -> bool:
        if self._gen1 is None:
            self._gen1 = "gen" not in _require_object(self.web.get("/shelly").body, "Shelly")
        return self._gen1

    def turn(self, *, on: bool) -> None:
        if self._is_gen1():
            self.web.request("GET", f"/relay/{self._id}?turn={'on' if on else 'off'}")
        else:
            self.web.request("POST", "/rpc/Switch.Set", {"id": self._id, "on": on})

    def state(self) -> tuple[PowerState, float | None]:
        if not self._is_gen1():
            response = _require_object(self.web.get(f"/rpc/Switch.GetStatus?id={self._id}").body, "Shelly")
            return _parse_state(response.get("output")), parse_number(response.get("apower"))
        response = _require_object(self.web.get("/status").body, "Shelly")
        relays, meters = response.get("relays") or [], response.get("meters") or []
        if self._id >= len(relays):
            raise SettingError(f"the plug has {len(relays)} relays, the first is 0: set entity")
        watts = parse_number(meters[self._id].get("power")) if self._id < len(meters) else None
        return _parse_state(relays[self._id].get("ison")), watts

    def watt_hours(self) -> float | None:
        if not self._is_gen1():
            response = _require_object(self.web.get(f"/rpc/Switch.GetStatus?id={self._id}").body, "Shelly")
            return parse_number((response.get("aenergy") or {}).get("total"))
        meters = _require_object(self.web.get("/status").body, "Shelly").get("meters") or []
        watt_minutes = parse_number(meters[self._id].get("total")) if self._id < len(meters) else None
        return watt_minutes and watt_minutes / 60


class _Tasmota(_Relay):
    """A Tasmota plug. Credentials are sent as query parameters, and as a header for newer firmware."""

    def __init__(self, settings: Plug, context: DriverContext) -> None:
        super().__init__(settings, context)
        login = self._login()
        self.web = DeviceClient(settings, context, basic_auth_header(*login) if login else {})
        self._query = {"user": login[0], "password": login[1]} if login else {}
        self._id = self._relay_index(1)

    def _send(self, text: str, *, command: bool) -> dict[str, Any]:
        path = f"/cm?{urlencode({**self._query, 'cmnd': text}, quote_via=quote)}"
        response = _require_object(self.web.request("GET", path, command=command).body, "Tasmota")
        if "password" in str(response.get("WARNING", "")).lower():
            raise CredentialsError("Tasmota wants its web password: check the Secret")
        if response.get("Command") in {"Unknown", "Error"}:
            raise CommandRejectedError(f'Tasmota does not take "{text}"')
        return response

    def turn(self, *, on: bool) -> None:
        self._send(f"Power{self._id} {'ON' if on else 'OFF'}", command=True)

    def state(self) -> tuple[PowerState, float | None]:
        response = self._send("Status 0", command=False)
        relays = response.get("StatusSTS") or {}
        relay = relays.get(f"POWER{self._id}", relays.get("POWER") if self._id == 1 else None)
        if relay is None:
            raise SettingError(f"the plug has no relay {self._id}: set entity")
        return _parse_state(relay), self._meter_value(response, "Power")

    def watt_hours(self) -> float | None:
        kilowatt_hours = self._meter_value(self._send("Status 0", command=False), "Total")
        return kilowatt_hours and kilowatt_hours * 1000

    def _meter_value(self, status: dict[str, Any], field: str) -> float | None:
        meter = (status.get("StatusSNS") or {}).get("ENERGY") or {}
        value = meter.get(field)
        if isinstance(value, list):
            return parse_number(value[self._id - 1]) if self._id <= len(value) else None
        # On a meter with several channels, a single value is the sum of all channels.
        return None if isinstance(meter.get("Power"), list) else parse_number(value)


class _HomeAssistant(_Relay):
    """A switch in Home Assistant, which returns 200 for a command even if the entity does not exist."""

    def __init__(self, settings: Plug, context: DriverContext) -> None:
        super().__init__(settings, context)
        token = context.secret(settings.secret_name or "", "token")
        self.web = DeviceClient(settings, context, {"Authorization": f"Bearer {token}"})
        self._entity = settings.entity or ""
        if "." not in self._entity:
            raise SettingError(f'entity "{self._entity}" is no entity of Home Assistant: write it like switch.rack_1')

    def turn(self, *, on: bool) -> None:
        domain = self._entity.partition(".")[0]
        path = f"/api/services/{domain}/turn_{'on' if on else 'off'}"
        self.web.request("POST", path, {"entity_id": self._entity})

    def _entity_state(self, entity: str) -> tuple[str, str]:
        """Return the entity's state and unit of measurement."""
        try:
            response = _require_object(self.web.get(f"/api/states/{quote(entity)}").body, "Home Assistant")
        except BusyError:
            raise
        except CommandRejectedError as error:
            raise SettingError(f"Home Assistant knows no {entity} ({error}): check entity and powerEntity") from error
        state = str(response.get("state"))
        if state in {"unavailable", "unknown"}:
            raise ConnectError(f"Home Assistant says that {entity} is {state}: look at the plug")
        return state, str((response.get("attributes") or {}).get("unit_of_measurement"))

    def state(self) -> tuple[PowerState, float | None]:
        relay_state = _parse_state(self._entity_state(self._entity)[0])
        if self._settings.power_entity is None:
            return relay_state, None
        watts, unit = self._entity_state(self._settings.power_entity)
        value = parse_number(watts)
        return relay_state, value * 1000 if value is not None and unit == "kW" else value

    def watt_hours(self) -> float | None:
        if self._settings.energy_entity is None:
            return None
        state, unit = self._entity_state(self._settings.energy_entity)
        value, factor = parse_number(state), {"Wh": 1, "kWh": 1000, "MWh": 1_000_000}.get(unit)
        return None if value is None or factor is None else value * factor


_KINDS: Final[Mapping[PlugKind, type[_Relay]]] = {
    PlugKind.SHELLY: _Shelly,
    PlugKind.TASMOTA: _Tasmota,
    PlugKind.HOME_ASSISTANT: _HomeAssistant,
}


class PlugDriver(Driver):
    """Controls one relay of a smart plug."""

    model = Plug
    is_relay: ClassVar[bool] = True

    def __init__(self, settings: Plug, context: DriverContext) -> None:
        super().__init__(settings, context)
        self._plug = _KINDS[settings.kind](settings, context)

    def read(self) -> PowerState:
        """Return the relay state."""
        return self._plug.state()[0]

    def power_on(self) -> None:
        """Turn the relay on."""
        self._plug.turn(on=True)

    def power_off(self) -> None:
        """Turn the relay off."""
        self._plug.turn(on=False)

    def watts(self) -> float | None:
        """Return the current power draw."""
        return self._plug.state()[1]

    def watt_hours(self) -> float | None:
        """Return the meter's total energy."""
        return self._plug.watt_hours()

    def close(self) -> None:
        """Close the connection."""
        self._plug.close()


def _require_object(body: object, vendor: str) -> dict[str, Any]:
    if not isinstance(body, dict):
        raise SettingError(f"no {vendor} answers there: check address and kind")
    return body


def _parse_state(value: object) -> PowerState:
    return {"on": PowerState.ON, "true": PowerState.ON, "off": PowerState.OFF, "false": PowerState.OFF}.get(
        str(value).lower(), PowerState.UNKNOWN
    )
