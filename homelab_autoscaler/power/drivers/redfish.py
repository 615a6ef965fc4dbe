"""Driver for a BMC with Redfish: most servers, and PiKVM.

Every request uses Basic authentication. A BMC supports only a few sessions, so sessions left open by killed Jobs could
lock out all users.

Redfish calls every power command a "reset", including power-on. The supported reset types are read from the BMC,
because many BMCs support only some of them. See DMTF DSP2046, ComputerSystem.Reset.
"""

from __future__ import annotations

from typing import Any, Final

from homelab_api.drivers import Redfish
from homelab_autoscaler.power.driver import (
    BusyError,
    CommandRejectedError,
    DeviceState,
    Driver,
    DriverContext,
    NotSupportedError,
    SettingError,
)
from homelab_autoscaler.power.http_client import DeviceClient, basic_auth_header
from homelab_autoscaler.power.replies import json_field, json_list, json_text

_SYSTEMS: Final = "/redfish/v1/Systems"
_MAX_PAGES: Final = 16
_STATES: Final = {
    "On": DeviceState.ON,
    "PoweringOff": DeviceState.POWERING_OFF,
    "Off": DeviceState.OFF,
    "PoweringOn": DeviceState.POWERING_ON,
}
_POWER_ON_TYPES: Final = ("On", "ForceOn")
_PUSH_BUTTON: Final = "PushPowerButton"
"""The only graceful shutdown on some BMCs. It toggles the power, so it is only sent to a machine that is on."""
_SHUTDOWN_TYPES: Final = ("GracefulShutdown", _PUSH_BUTTON)
_FORCE_OFF_TYPES: Final = ("ForceOff",)


class RedfishDriver(Driver):
    """Controls one ComputerSystem of a BMC."""

    model = Redfish

    def __init__(self, settings: Redfish, context: DriverContext) -> None:
        super().__init__(settings, context)
        user, password = (context.secret(settings.secret_name, key) for key in ("username", "password"))
        self._http = DeviceClient(settings, context, basic_auth_header(user, password))
        self._system_id = settings.system
        self._system_path = ""

    def read(self) -> DeviceState:
        """Return the system's PowerState."""
        return _STATES.get(json_text(self._fetch_system(), "PowerState"), DeviceState.UNKNOWN)

    def power_on(self) -> None:
        """Send the reset type On or ForceOn."""
        self._reset(_POWER_ON_TYPES)

    def power_off(self) -> None:
        """Send the reset type GracefulShutdown, or PushPowerButton as a fallback."""
        self._reset(_SHUTDOWN_TYPES)

    def force_off(self) -> None:
        """Send the reset type ForceOff."""
        self._reset(_FORCE_OFF_TYPES)

    def close(self) -> None:
        """Close the connection."""
        self._http.close()

    def _fetch_system(self) -> dict[str, Any]:
        """Request the ComputerSystem resource from the BMC. Only its path is cached."""
        if not self._system_path:
            self._system_path = self._find_system_path()
        return self._get(self._system_path)

    def _list_system_paths(self) -> list[str]:
        """Return the paths of all systems of the BMC, following the collection's pagination."""
        paths: list[str] = []
        page_path = _SYSTEMS
        for _ in range(_MAX_PAGES):
            try:
                collection = self._get(page_path)
            except BusyError:
                raise  # A CommandRejectedError too, but the caller retries it.
            except CommandRejectedError as error:
                raise SettingError(f"no Redfish service was found at address: {error}") from error
            paths += filter(None, (json_text(entry, "@odata.id") for entry in json_list(collection, "Members")))
            page_path = json_text(collection, "Members@odata.nextLink")
            if not page_path:
                return paths
        raise SettingError(f"the BMC lists more than {_MAX_PAGES} pages of systems. Check address")

    def _find_system_path(self) -> str:
        """Return the path of the system that the slot names, or of the BMC's only system."""
        paths = self._list_system_paths()
        paths_by_id = {path.rstrip("/").rpartition("/")[2]: path for path in paths}
        if self._system_id is not None and self._system_id in paths_by_id:
            return paths_by_id[self._system_id]
        if self._system_id is None and len(paths) == 1:
            return paths[0]
        problem = f'no system "{self._system_id}"' if self._system_id else f"{len(paths)} systems"
        raise SettingError(f"the BMC has {problem}. Set system to one of the IDs that it lists at {_SYSTEMS}")

    def _reset(self, reset_types: tuple[str, ...]) -> None:
        """Send the first of `reset_types` that the BMC supports. If the BMC lists no types, assume it supports all."""
        system = self._fetch_system()
        action = json_field(system, "Actions", "#ComputerSystem.Reset")
        target = json_text(action, "target")
        if not target:
            raise NotSupportedError("the BMC does not support power control of this system. Use another driver")
        allowed = json_list(action, "ResetType@Redfish.AllowableValues")
        if not allowed and (info_path := json_text(action, "@Redfish.ActionInfo")):
            allowed = self._allowed_reset_types(info_path)
        reset_type = next((candidate for candidate in reset_types if not allowed or candidate in allowed), None)
        if reset_type is None:
            usable = [name for name in (*_POWER_ON_TYPES, *_SHUTDOWN_TYPES, *_FORCE_OFF_TYPES) if name in allowed]
            raise NotSupportedError(
                f"the BMC does not support {reset_types[0]}, only {', '.join(usable) or 'other reset types'}"
            )
        if reset_type == _PUSH_BUTTON and system.get("PowerState") != "On":
            raise BusyError("the power state is changing, so pressing the power button could power the machine on")
        self._http.request("POST", target, {"ResetType": reset_type})

    def _allowed_reset_types(self, path: str) -> list[object]:
        """Return the allowed values of ResetType from the ActionInfo resource at `path`."""
        for entry in json_list(self._get(path), "Parameters"):
            if json_text(entry, "Name") == "ResetType":
                return json_list(entry, "AllowableValues")
        return []

    def _get(self, path: str) -> dict[str, Any]:
        body = self._http.get(path)
        if not isinstance(body, dict):
            raise CommandRejectedError("the response of the BMC is not a JSON object")
        return body
