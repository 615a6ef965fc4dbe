"""Driver for a switch, a button or a script in Home Assistant, selected by `plug` with `kind: homeassistant`.

Home Assistant returns the last state that a device reported, however old it is. It also answers a command with 200 if
the entity is missing or unavailable. See https://developers.home-assistant.io/docs/api/rest.
"""

import math
from datetime import datetime
from email.utils import parsedate_to_datetime
from http import HTTPStatus
from typing import TYPE_CHECKING, Final, NamedTuple, override
from urllib.parse import quote

import requests

from homelab_api.driver_catalog import HOME_ASSISTANT_ACTIONS
from homelab_api.drivers import Plug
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
from homelab_autoscaler.power.meter import PowerDraw, parse_number
from homelab_autoscaler.power.replies import json_field, json_text
from homelab_autoscaler.power.transport.http_client import DeviceClient, parse_response

if TYPE_CHECKING:
    from collections.abc import Callable

_STATES: Final = {"on": DeviceState.ON, "off": DeviceState.OFF}
_WATTS_PER_UNIT: Final = {"mW": 0.001, "W": 1, "kW": 1000, "MW": 1_000_000}
_WATT_HOURS_PER_UNIT: Final = {f"{unit}h": factor for unit, factor in _WATTS_PER_UNIT.items()}
_CACHED_REPORT_AGE: Final = 10.0
"""Seconds after which the report time in a state may be outdated, so that `_REPORT_TEMPLATE` is needed."""
_REPORT_TEMPLATE: Final = "{{ [states[entity].state, states[entity].last_reported.isoformat()] | to_json }}"
"""The REST API does not update `last_reported` while a value stays the same, but a template sees the real time.

See https://github.com/home-assistant/core/issues/181392.
"""


class _Entity(NamedTuple):
    """The state of an entity. Both times are from Home Assistant's clock, and are "" if it did not send them."""

    state: str
    attributes: object
    reported_at: str
    fetched_at: str

    @property
    def age(self) -> float:
        """Seconds since the entity's last report, or infinity if this is unknown."""
        try:
            return (parsedate_to_datetime(self.fetched_at) - datetime.fromisoformat(self.reported_at)).total_seconds()
        except ValueError, TypeError, OverflowError:
            return math.inf


class HomeAssistantDriver(Driver):
    """Controls one entity. A button or a script has no power state, so `stateEntity` provides it."""

    model = Plug

    def __init__(self, settings: Plug, context: DriverContext) -> None:
        super().__init__(settings, context)
        self._settings = settings
        self._entity = settings.entity or ""
        self._domain, dot, _ = self._entity.partition(".")
        if not dot:
            raise SettingError(f'entity "{self._entity}" is not a Home Assistant entity ID, such as switch.rack_1')
        token = context.header_secret(settings.secret_name or "", "token")
        self._http = DeviceClient(settings, context, {"Authorization": f"Bearer {token}"}, runs_scripts=True)
        self._action = HOME_ASSISTANT_ACTIONS.get(self._domain, "turn_on" if settings.toggle else None)
        """The service for both commands, or None for a switch that stays on or off."""
        self._may_use_templates = True

    @override
    def read(self) -> DeviceState:
        """Return the state of `stateEntity`, or else that of the switch."""
        entity = self._available("entity", self._entity)
        if self._settings.state_entity is not None:
            entity = self._available("stateEntity", self._settings.state_entity)
        elif self._action:
            return DeviceState.NOT_REPORTED
        if json_field(entity.attributes, "assumed_state") is True:  # The state only repeats the last command.
            return DeviceState.NOT_REPORTED
        field = "stateEntity" if self._settings.state_entity else "entity"
        self.unknown_state_reason = f"the state of {field}{self.context.quote(entity.state)} is neither on nor off"
        return _STATES.get(entity.state, DeviceState.UNKNOWN)

    @override
    def power_on(self) -> None:
        """Turn on the switch, press the button or start the script."""
        self._call(self._action or "turn_on")

    @override
    def power_off(self) -> None:
        """Turn off the switch, press the button or start the script."""
        if self._action and self._settings.off_effect is None:
            raise SettingError(f"the effect of {self._entity} on a running machine is unknown. Set offEffect")
        self._call(self._action or "turn_off")

    @override
    def is_toggle(self, command: Callable[[], None]) -> bool:
        """Assume that a button or a script reverses the power state, unless the slot sets `toggle: false`."""
        return self._action is not None and self._settings.toggle is not False

    @override
    def watts(self) -> PowerDraw | None:
        """Return the last report of `powerEntity`."""
        name = self._settings.power_entity
        if name is None:
            raise NoMeterError("powerEntity is not set")
        sensor = self._fetch("powerEntity", name)
        value = parse_number(sensor.state)
        if value is None:
            return None  # Many sensors are unknown or unavailable while their relay is off.
        factor = _WATTS_PER_UNIT.get(json_text(sensor.attributes, "unit_of_measurement") or "W")
        if factor is None:
            raise NoMeterError(f"the unit of {name} is not one of {', '.join(_WATTS_PER_UNIT)}")
        if sensor.age > _CACHED_REPORT_AGE and self._may_use_templates:
            sensor = self._with_real_report_time(name, sensor)
        return PowerDraw(value * factor, sensor.age, sensor.reported_at)

    @override
    def watt_hours(self) -> float | None:
        """Return the value of `energyEntity`."""
        if self._settings.energy_entity is None:
            return None
        sensor = self._fetch("energyEntity", self._settings.energy_entity)
        value = parse_number(sensor.state)
        factor = _WATT_HOURS_PER_UNIT.get(json_text(sensor.attributes, "unit_of_measurement"))
        return None if value is None or factor is None else value * factor

    @override
    def explain_unknown_state(self) -> str:
        """Name the setting that would confirm the result."""
        return "set stateEntity to confirm the result"

    @override
    def close(self) -> None:
        """Close the connection."""
        self._http.close()

    def _call(self, service: str) -> None:
        entity = self._available("entity", self._entity)
        if self._domain == "script" and entity.state == "on":  # By default, a second start would be ignored.
            self.context.mark_possible_shutdown()
            raise BusyError(f"{self._entity} is still running. Wait for it, or stop it in Home Assistant")
        self._http.request("POST", f"/api/services/{quote(self._domain)}/{service}", {"entity_id": self._entity})

    def _available(self, field: str, name: str) -> _Entity:
        entity = self._fetch(field, name)
        if entity.state == "unavailable":
            raise ConnectError(f"Home Assistant reports that {name} is unavailable. Check the device")
        return entity

    def _fetch(self, field: str, name: str) -> _Entity:
        """Return the entity `name`, which is the value of the slot's `field`."""
        response = self._http.exchange(requests.Request("GET", f"/api/states/{quote(name, safe='')}"), command=False)
        if response.status_code == HTTPStatus.NOT_FOUND:
            if json_text(self._http.get("/api/config"), "state") not in {"RUNNING", ""}:
                raise BusyError(f"Home Assistant is starting or stopping, and has not loaded {name}. Try again later")
            raise SettingError(f"Home Assistant has no {name}. Correct {field}")
        body = parse_response(self._settings.address, response, self.context, command=False)
        if not isinstance(body, dict):
            raise SettingError("the response is not from Home Assistant. Check address and kind")
        reported_at = json_text(body, "last_reported") or json_text(body, "last_updated")
        return _Entity(json_text(body, "state"), body.get("attributes"), reported_at, response.headers.get("Date", ""))

    def _with_real_report_time(self, name: str, sensor: _Entity) -> _Entity:
        body = {"template": _REPORT_TEMPLATE, "variables": {"entity": name}}
        try:
            report = self._http.request("POST", "/api/template", body, command=False)
        except BusyError:
            raise  # A CommandRejectedError too, but the caller retries it.
        except CredentialsError, CommandRejectedError:
            # Only an administrator may render templates. Home Assistant counts each denial as a failed login.
            self._may_use_templates = False
            return sensor
        return sensor._replace(reported_at=json_text(report, 1)) if json_text(report, 0) == sensor.state else sensor
