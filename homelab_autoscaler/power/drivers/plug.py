"""Driver for a smart plug with an HTTP API: Shelly, Tasmota, or any plug behind Home Assistant.

Some plugs report success without switching, so the relay state is always read back. The requests follow Shelly's Gen1
and Gen2+ API references, Tasmota's command reference and Home Assistant's REST API.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from typing import TYPE_CHECKING, Any, Final, NamedTuple
from urllib.parse import quote, urlencode

from homelab_api.drivers import Plug, PlugKind
from homelab_autoscaler.power.driver import (
    BusyError,
    CommandRejectedError,
    ConnectError,
    CredentialsError,
    DeviceState,
    Driver,
    DriverContext,
    NoMeterError,
    SettingError,
)
from homelab_autoscaler.power.http_client import DeviceClient, WeakLoginError, basic_auth_header
from homelab_autoscaler.power.meter import PowerDraw, parse_number
from homelab_autoscaler.power.replies import json_field, json_list, json_text

if TYPE_CHECKING:
    from collections.abc import Mapping

_DEFAULT_USER: Final = "admin"
"""The standard user name of Shelly and Tasmota devices."""
_WATT_HOURS_PER_UNIT: Final = {"Wh": 1, "kWh": 1000, "MWh": 1_000_000}
_STATES: Final = {"on": DeviceState.ON, "true": DeviceState.ON, "off": DeviceState.OFF, "false": DeviceState.OFF}


class _RelayStatus(NamedTuple):
    """The state of a relay and its power draw, which is None without a meter."""

    state: DeviceState
    watts: float | None


class _Relay(ABC):
    """The vendor-specific API of one relay."""

    _http: DeviceClient

    def __init__(self, settings: Plug, context: DriverContext) -> None:
        self._settings = settings
        self._context = context

    def _credentials(self) -> tuple[str, str] | None:
        """Return the user and the password, or None if the plug needs no login."""
        name = self._settings.secret_name
        if not name:
            return None
        user = self._context.optional_secret(name, "username") or _DEFAULT_USER
        return user, self._context.secret(name, "password")

    def _relay_index(self, first: int) -> int:
        """Return the relay number in the `entity` setting. The default is `first`, where the vendor starts counting."""
        entity = self._settings.entity
        if entity is None:
            return first
        if not entity.isdecimal():
            raise SettingError(f'entity "{entity}" is not a relay number. Omit it to use the first relay')
        return int(entity)

    @abstractmethod
    def turn(self, *, on: bool) -> None:
        """Turn the relay on or off."""

    @abstractmethod
    def status(self) -> _RelayStatus:
        """Read the relay state and the power draw."""

    @abstractmethod
    def watt_hours(self) -> float | None:
        """Return the meter's total in watt-hours, or None without a meter."""

    def close(self) -> None:
        """Close the connection."""
        self._http.close()


class _Shelly(_Relay):
    """A Shelly plug. The generation is detected on first use, because Gen1 has a different API.

    The detection is not authenticated, so only the slot's `kind` can permit the Basic authentication of Gen1.
    """

    def __init__(self, settings: Plug, context: DriverContext) -> None:
        super().__init__(settings, context)
        login = self._credentials()
        if login and settings.kind is PlugKind.SHELLY_GEN1:
            self._http = DeviceClient(settings, context, basic_auth_header(*login))
        else:
            self._http = DeviceClient(settings, context, headers={}, login=login)
        self._index = self._relay_index(first=0)
        self._gen1: bool | None = None

    def _get(self, path: str) -> dict[str, Any]:
        try:
            return _require_object(self._http.get(path), "Shelly")
        except WeakLoginError as error:
            raise CredentialsError(
                f"{error}. If it is a Gen1 plug, set kind: shelly-gen1, which sends the password unencrypted"
            ) from error

    def _is_gen1(self) -> bool:
        if self._gen1 is None:
            self._gen1 = "gen" not in self._get("/shelly")
        return self._gen1

    def turn(self, *, on: bool) -> None:
        if self._is_gen1():
            target = "on" if on else "off"
            self._http.request("GET", f"/relay/{self._index}?turn={target}")
        else:
            self._http.request("POST", "/rpc/Switch.Set", {"id": self._index, "on": on})

    def status(self) -> _RelayStatus:
        if not self._is_gen1():
            response = self._get(f"/rpc/Switch.GetStatus?id={self._index}")
            return _RelayStatus(
                _parse_state(json_text(response, "output")), parse_number(json_text(response, "apower"))
            )
        response = self._get("/status")
        relays = json_list(response, "relays")
        if self._index >= len(relays):
            raise SettingError(f"the plug has {len(relays)} relays, numbered from 0. Correct entity")
        watts = parse_number(json_text(response, "meters", self._index, "power"))
        return _RelayStatus(_parse_state(json_text(relays, self._index, "ison")), watts)

    def watt_hours(self) -> float | None:
        if not self._is_gen1():
            return parse_number(json_text(self._get(f"/rpc/Switch.GetStatus?id={self._index}"), "aenergy", "total"))
        watt_minutes = parse_number(json_text(self._get("/status"), "meters", self._index, "total"))
        return None if watt_minutes is None else watt_minutes / 60


class _Tasmota(_Relay):
    """A Tasmota plug. Credentials are sent as query parameters, and as a header for newer firmware."""

    def __init__(self, settings: Plug, context: DriverContext) -> None:
        super().__init__(settings, context)
        login = self._credentials()
        headers: dict[str, str] = {}
        self._query: dict[str, str] = {}
        if login:
            user, password = login
            headers = basic_auth_header(user, password)
            self._query = {"user": user, "password": password}
        self._http = DeviceClient(settings, context, headers)
        self._index = self._relay_index(first=1)

    def _send(self, console_command: str, *, changes_power: bool) -> dict[str, Any]:
        """Run a Tasmota console command and return its response."""
        path = f"/cm?{urlencode({**self._query, 'cmnd': console_command}, quote_via=quote)}"
        response = _require_object(self._http.request("GET", path, command=changes_power), "Tasmota")
        if "password" in json_text(response, "WARNING").lower():
            raise CredentialsError("Tasmota requires its web password. Check the Secret")
        if json_text(response, "Command") in {"Unknown", "Error"}:
            raise CommandRejectedError(f'Tasmota rejected the command "{console_command}"')
        return response

    def turn(self, *, on: bool) -> None:
        target = "ON" if on else "OFF"
        self._send(f"Power{self._index} {target}", changes_power=True)

    def status(self) -> _RelayStatus:
        response = self._send("Status 0", changes_power=False)  # 0 selects all status sections.
        state = json_text(response, "StatusSTS", f"POWER{self._index}")
        if not state and self._index == 1:
            state = json_text(response, "StatusSTS", "POWER")  # A plug with one relay omits the number.
        if not state:
            raise SettingError(f"the plug has no relay {self._index}. Correct entity")
        return _RelayStatus(_parse_state(state), self._meter_value(response, "Power"))

    def watt_hours(self) -> float | None:
        kilowatt_hours = self._meter_value(self._send("Status 0", changes_power=False), "Total")
        return None if kilowatt_hours is None else kilowatt_hours * 1000

    def _meter_value(self, status: dict[str, Any], field: str) -> float | None:
        """Return this relay's value of a meter field, or None. A list has one value per relay."""
        meter = json_field(status, "StatusSNS", "ENERGY")
        if values := json_list(meter, field):
            return parse_number(json_text(values, self._index - 1))
        # If the plug meters several relays, a single value is their sum and cannot be used for this relay.
        return None if json_list(meter, "Power") else parse_number(json_text(meter, field))


class _HomeAssistant(_Relay):
    """A switch entity in Home Assistant. The API answers a command with 200 even if the entity does not exist."""

    def __init__(self, settings: Plug, context: DriverContext) -> None:
        super().__init__(settings, context)
        token = context.header_secret(settings.secret_name or "", "token")
        self._http = DeviceClient(settings, context, {"Authorization": f"Bearer {token}"})
        self._entity = settings.entity or ""
        if "." not in self._entity:
            raise SettingError(f'entity "{self._entity}" is not a Home Assistant entity ID, such as switch.rack_1')

    def turn(self, *, on: bool) -> None:
        domain = self._entity.partition(".")[0]
        service = "turn_on" if on else "turn_off"
        self._http.request("POST", f"/api/services/{domain}/{service}", {"entity_id": self._entity})

    def _entity_state(self, entity: str) -> tuple[str, str]:
        """Return the entity's state and unit of measurement."""
        try:
            response = _require_object(self._http.get(f"/api/states/{quote(entity)}"), "Home Assistant")
        except BusyError:
            raise  # A subclass of CommandRejectedError. The caller retries it.
        except CommandRejectedError as error:
            raise SettingError(f"Home Assistant has no {entity} ({error}). Check entity and powerEntity") from error
        state = json_text(response, "state")
        if state in {"unavailable", "unknown"}:
            raise ConnectError(f"Home Assistant reports that {entity} is {state}. Check the plug")
        return state, json_text(response, "attributes", "unit_of_measurement")

    def status(self) -> _RelayStatus:
        switch_state, _ = self._entity_state(self._entity)
        relay_state = _parse_state(switch_state)
        if self._settings.power_entity is None:
            return _RelayStatus(relay_state, watts=None)
        reading, unit = self._entity_state(self._settings.power_entity)
        watts = parse_number(reading)
        if watts is not None and unit == "kW":
            watts *= 1000
        return _RelayStatus(relay_state, watts)

    def watt_hours(self) -> float | None:
        if self._settings.energy_entity is None:
            return None
        state, unit = self._entity_state(self._settings.energy_entity)
        value = parse_number(state)
        factor = _WATT_HOURS_PER_UNIT.get(unit)
        return None if value is None or factor is None else value * factor


_RELAY_CLASSES: Final[Mapping[PlugKind, type[_Relay]]] = {
    PlugKind.SHELLY: _Shelly,
    PlugKind.SHELLY_GEN1: _Shelly,
    PlugKind.TASMOTA: _Tasmota,
    PlugKind.HOME_ASSISTANT: _HomeAssistant,
}


class PlugDriver(Driver):
    """Controls one relay of a smart plug."""

    model = Plug

    def __init__(self, settings: Plug, context: DriverContext) -> None:
        super().__init__(settings, context)
        self._plug = _RELAY_CLASSES[settings.kind](settings, context)

    def read(self) -> DeviceState:
        """Return the relay state."""
        return self._plug.status().state

    def power_on(self) -> None:
        """Turn the relay on."""
        self._plug.turn(on=True)

    def power_off(self) -> None:
        """Turn the relay off."""
        self._plug.turn(on=False)

    def watts(self) -> PowerDraw | None:
        """Return the current power draw."""
        watts = self._plug.status().watts
        if watts is None:
            raise NoMeterError("the plug reports no power draw")
        return PowerDraw(watts)

    def watt_hours(self) -> float | None:
        """Return the meter's total energy."""
        return self._plug.watt_hours()

    def close(self) -> None:
        """Close the connection."""
        self._plug.close()


def _require_object(body: object, vendor: str) -> dict[str, Any]:
    if not isinstance(body, dict):
        raise SettingError(f"the response is not from {vendor}. Check address and kind")
    return body


def _parse_state(value: str) -> DeviceState:
    return _STATES.get(value.lower(), DeviceState.UNKNOWN)
