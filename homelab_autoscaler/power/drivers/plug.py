"""Driver for a smart plug with an HTTP API: Shelly or Tasmota.

Some plugs report success without switching, so the relay state is always read back. The requests follow Shelly's Gen1
and Gen2+ API references and Tasmota's command reference.
"""

import re
from abc import ABC, abstractmethod
from typing import TYPE_CHECKING, Any, Final, NamedTuple, override
from urllib.parse import quote, urlencode

from homelab_api.drivers import Plug, PlugKind
from homelab_autoscaler.power.driver import (
    BusyError,
    CommandFailedError,
    CommandRejectedError,
    CredentialsError,
    DeviceState,
    Driver,
    DriverContext,
    NoMeterError,
    SettingError,
    UnconfirmedError,
)
from homelab_autoscaler.power.meter import PowerDraw, parse_number
from homelab_autoscaler.power.replies import json_field, json_list, json_text
from homelab_autoscaler.power.transport.http_client import DeviceClient
from homelab_autoscaler.power.transport.http_login import WeakLoginError, basic_auth_header

if TYPE_CHECKING:
    from collections.abc import Mapping

_DEFAULT_USER: Final = "admin"
"""The standard user name of Shelly and Tasmota devices."""
_STATES: Final = {"on": DeviceState.ON, "true": DeviceState.ON, "off": DeviceState.OFF, "false": DeviceState.OFF}
_SHELLY_FAULTS: Final = ("overpower", "overcurrent", "overvoltage", "undervoltage", "overtemp")
_SHELLY_GEN1_WITHOUT_METER: Final = ("SHSW-1", "SHSW-L")
"""The Shelly 1 and 1L can report a constant from their settings as the power draw, by default 0."""
_TASMOTA_ALWAYS_ON: Final = 4
_TASMOTA_INVERTED_PULSE_TIME: Final = 5
"""Two values of Tasmota's `PowerOnState`. With the second, `PulseTime` turns the relay on instead of off."""


class _RelayStatus(NamedTuple):
    """The state of a relay and of its meter.

    Attributes:
        state: Whether the relay is on.
        watts: The draw of this relay alone, or None.
        has_meter: Whether there is a meter, even if `watts` is None right now.
        faults: The protections that have tripped, such as `overpower`.
    """

    state: DeviceState
    watts: float | None
    has_meter: bool
    faults: tuple[str, ...] = ()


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

    @abstractmethod
    def auto_off_setting(self) -> str:
        """Return the name of the plug's setting that turns the relay off after a while, or "" if none is active."""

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
            if login and login[0] != _DEFAULT_USER:  # Digest puts the user name into a header without encoding it.
                context.parse_secret(
                    settings.secret_name or "", "username", lambda user: user.encode("latin-1"), "Latin-1 text"
                )
            self._http = DeviceClient(settings, context, headers={}, login=login)
        self._index = self._relay_index(first=0)
        self._identity: dict[str, Any] | None = None

    def _get(self, path: str) -> dict[str, Any]:
        try:
            return _require_object(self._http.get(path), "Shelly")
        except WeakLoginError as error:
            raise CredentialsError(
                f"{error}. If it is a Gen1 plug, set kind: shelly-gen1, which sends the password unencrypted"
            ) from error

    def _is_gen1(self) -> bool:
        if self._identity is None:
            self._identity = self._get("/shelly")
        return "gen" not in self._identity

    @override
    def turn(self, *, on: bool) -> None:
        if self._is_gen1():
            target = "on" if on else "off"
            self._http.request("GET", f"/relay/{self._index}?turn={target}")
        else:
            self._http.request("POST", "/rpc/Switch.Set", {"id": self._index, "on": on})

    @override
    def status(self) -> _RelayStatus:
        if not self._is_gen1():
            response = self._get(f"/rpc/Switch.GetStatus?id={self._index}")
            errors = json_list(response, "errors")
            return _RelayStatus(
                _parse_state(json_text(response, "output")),
                parse_number(json_text(response, "apower")),
                has_meter="apower" in response,
                faults=tuple(fault for fault in _SHELLY_FAULTS if fault in errors),
            )
        response = self._get("/status")
        relays = json_list(response, "relays")
        if self._index >= len(relays):
            raise SettingError(f"the plug has {len(relays)} relays, numbered from 0. Correct entity")
        relay, meter = relays[self._index], self._gen1_meter(response)
        flags = {"overpower": json_field(relay, "overpower"), "overtemp": response.get("overtemperature")}
        return _RelayStatus(
            _parse_state(json_text(relay, "ison")),
            None if meter.get("is_valid") is False else parse_number(json_text(meter, "power")),
            has_meter=bool(meter),
            faults=tuple(fault for fault, flag in flags.items() if flag is True),
        )

    def _gen1_meter(self, status: dict[str, Any]) -> dict[str, Any]:
        """Return the meter that measures only this relay, or {}. The Shelly 2 has one meter for both of its relays."""
        meter = json_field(status, "meters", self._index)
        is_shared = len(json_list(status, "meters")) != len(json_list(status, "relays"))
        if not isinstance(meter, dict) or is_shared or json_text(self._identity, "type") in _SHELLY_GEN1_WITHOUT_METER:
            return {}
        return meter if meter.keys() & {"timestamp", "counters", "total"} else {}  # A real meter counts energy.

    @override
    def watt_hours(self) -> float | None:
        if not self._is_gen1():
            return parse_number(json_text(self._get(f"/rpc/Switch.GetStatus?id={self._index}"), "aenergy", "total"))
        watt_minutes = parse_number(json_text(self._gen1_meter(self._get("/status")), "total"))
        return None if watt_minutes is None else watt_minutes / 60

    @override
    def auto_off_setting(self) -> str:
        path = f"/settings/relay/{self._index}" if self._is_gen1() else f"/rpc/Switch.GetConfig?id={self._index}"
        value = json_field(self._http.get(path), "auto_off")  # Seconds on Gen1, and a boolean on later generations.
        return "auto-off timer" if isinstance(value, int | float) and value > 0 else ""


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
        # With its HTTP API disabled, which is the default, Tasmota closes the connection without a response.
        fix = "To enable Tasmota's HTTP API, run SetOption128 1 in its console"
        self._http = DeviceClient(settings, context, headers, disconnect_fix=fix)
        self._index = self._relay_index(first=1)
        self._last_status: dict[str, Any] = {}

    def _send(self, console_command: str, *, changes_power: bool) -> dict[str, Any]:
        """Run a Tasmota console command and return its response."""
        path = f"/cm?{urlencode({**self._query, 'cmnd': console_command}, quote_via=quote)}"
        response = _require_object(self._http.request("GET", path, command=changes_power), "Tasmota")
        warning = json_text(response, "WARNING")
        if "password" in warning.lower():
            raise CredentialsError("Tasmota requires its web password. Check the Secret")
        if warning:  # Old versions run the command, but return its result only if it is in the web log.
            error_class = UnconfirmedError if changes_power else CommandRejectedError
            raise error_class(f"Tasmota returned only a warning{self._context.quote(warning)}. Run WebLog 2 on it")
        if json_text(response, "Command") in {"Unknown", "Error"}:
            raise CommandRejectedError(f'Tasmota rejected the command "{console_command}"')
        return response

    @override
    def turn(self, *, on: bool) -> None:
        # In both cases, Tasmota would answer as usual and leave the relay as it is.
        if self._status_bit("PowerLock"):
            raise CommandRejectedError(f"the relay is locked. Run PowerLock{self._index} 0 on the plug")
        if not on and json_field(self._last_status, "Status", "PowerOnState") == _TASMOTA_ALWAYS_ON:
            raise CommandRejectedError("the relay is set to stay on. Run PowerOnState 3 on the plug")
        target = "ON" if on else "OFF"
        self._send(f"Power{self._index} {target}", changes_power=True)

    @override
    def status(self) -> _RelayStatus:
        self._last_status = self._send("Status 0", changes_power=False)  # 0 selects all status sections.
        relays = self._relays()
        if not relays:
            raise SettingError("the plug reports no relay. Check address and the plug's template")
        # A plug with one relay omits the number.
        name = "POWER" if self._index == 1 and "POWER" in relays else f"POWER{self._index}"
        if name not in relays:
            raise SettingError(f"the plug has no relay {self._index}. Correct entity")
        # The user can change the words for on and off with StateText, but not the bit.
        is_on = self._status_bit("Power")
        state = _parse_state(json_text(relays, name) if is_on is None else str(is_on))
        power = self._meter_value("Power")
        return _RelayStatus(state, parse_number(power), has_meter=power is not None)

    @override
    def watt_hours(self) -> float | None:
        self.status()
        kilowatt_hours = parse_number(self._meter_value("Total"))
        return None if kilowatt_hours is None else kilowatt_hours * 1000

    @override
    def auto_off_setting(self) -> str:
        if json_field(self._last_status, "Status", "PowerOnState") == _TASMOTA_INVERTED_PULSE_TIME:
            return ""
        name = f"PulseTime{self._index}"
        return name if parse_number(json_text(self._send(name, changes_power=False), name, "Set")) else ""

    def _relays(self) -> dict[str, Any]:
        states = self._last_status.get("StatusSTS")
        items = states.items() if isinstance(states, dict) else ()
        return {name: state for name, state in items if re.fullmatch(r"POWER\d*", name)}

    def _status_bit(self, field: str) -> bool | None:
        """Return this relay's bit in a status field. It is a number in old versions, and binary digits in new ones."""
        bits = json_field(self._last_status, "Status", field)
        if isinstance(bits, str) and re.fullmatch("[01]+", bits):
            bits = int(bits, 2)
        return bool(bits >> (self._index - 1) & 1) if isinstance(bits, int) else None

    def _meter_value(self, field: str) -> object:
        """Return this relay's value of a meter field, or None unless the field has one value for each relay.

        Other values are the sum of several relays, or belong to phases or clamps that need not carry this load.
        """
        value = json_field(self._last_status, "StatusSNS", "ENERGY", field)
        values = value if isinstance(value, list) else [value]
        return json_field(values, self._index - 1) if len(values) == len(self._relays()) else None


_RELAY_CLASSES: Final[Mapping[PlugKind, type[_Relay]]] = {
    PlugKind.SHELLY: _Shelly,
    PlugKind.SHELLY_GEN1: _Shelly,
    PlugKind.TASMOTA: _Tasmota,
}


class PlugDriver(Driver):
    """Controls one relay of a smart plug."""

    model = Plug

    def __init__(self, settings: Plug, context: DriverContext) -> None:
        super().__init__(settings, context)
        self._plug = _RELAY_CLASSES[settings.kind](settings, context)
        self._was_turned_on = False

    @override
    def read(self) -> DeviceState:
        """Return the relay state."""
        return self._status().state

    @override
    def power_on(self) -> None:
        """Turn the relay on, unless the plug would turn it off again."""
        self._reject_auto_off()
        self._plug.turn(on=True)
        self._was_turned_on = True

    @override
    def power_off(self) -> None:
        """Turn the relay off."""
        self._plug.turn(on=False)

    @override
    def watts(self) -> PowerDraw | None:
        """Return the current power draw."""
        status = self._status()
        if not status.has_meter:
            raise NoMeterError("the plug has no power meter for this relay")
        return None if status.watts is None else PowerDraw(status.watts)

    @override
    def watt_hours(self) -> float | None:
        """Return the meter's total energy."""
        return self._plug.watt_hours()

    @override
    def check(self, state: DeviceState) -> str:
        """Also check that the plug has no timer that would remove power from a running machine."""
        self._reject_auto_off()
        return super().check(state)

    @override
    def close(self) -> None:
        """Close the connection."""
        self._plug.close()

    def _status(self) -> _RelayStatus:
        status = self._plug.status()
        if self._was_turned_on and status.state is DeviceState.OFF and status.faults:
            self._was_turned_on = False
            raise CommandFailedError(
                f"the plug turned itself off ({', '.join(status.faults)}). Check the load and the plug's limits"
            )
        return status

    def _reject_auto_off(self) -> None:
        try:
            setting = self._plug.auto_off_setting()
        except BusyError:
            raise  # A subclass of CommandRejectedError. The caller retries it.
        except CommandRejectedError:
            return  # The firmware has no such setting.
        if setting:
            raise SettingError(f"the plug's {setting} would remove power from the running machine. Disable it")


def _require_object(body: object, vendor: str) -> dict[str, Any]:
    if not isinstance(body, dict):
        raise SettingError(f"the response is not from {vendor}. Check address and kind")
    return body


def _parse_state(value: str) -> DeviceState:
    return _STATES.get(value.lower(), DeviceState.UNKNOWN)
