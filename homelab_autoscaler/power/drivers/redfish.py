"""Driver for a BMC with Redfish: most servers, and PiKVM.

Every request uses Basic authentication. A BMC supports only a few sessions, so sessions left open by killed Jobs could
lock out all users.

Redfish calls every power command a "reset", including power-on. The supported reset types are read from the BMC,
because many BMCs support only some of them. See DMTF DSP2046, ComputerSystem.Reset.
"""

import re
from contextlib import contextmanager, suppress
from http import HTTPStatus
from typing import TYPE_CHECKING, Any, Final, override

import requests

from homelab_api.drivers import Redfish
from homelab_autoscaler.power.driver import (
    BusyError,
    CommandFailedError,
    CommandRejectedError,
    ConnectError,
    DeviceState,
    Driver,
    DriverContext,
    NotSupportedError,
    SettingError,
)
from homelab_autoscaler.power.replies import decode_json, explanations, json_field, json_list, json_text
from homelab_autoscaler.power.transport.http_client import DeviceClient, parse_response
from homelab_autoscaler.power.transport.http_login import basic_auth_header

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

_SYSTEMS: Final = "/redfish/v1/Systems"
_MAX_PAGES: Final = 16
_STATES: Final = {
    "On": DeviceState.ON,
    "Off": DeviceState.OFF,
    "PoweringOn": DeviceState.POWERING_ON,
    "PoweringOff": DeviceState.POWERING_OFF,
    "Paused": DeviceState.PAUSED,
}
"""During a power change in either direction, BMCs also report null, Unknown or Reset."""
_PUSH_BUTTON: Final = "PushPowerButton"
"""The only graceful shutdown on some BMCs. It toggles the power."""
_POWER_ON_TYPES: Final = ("On", "ForceOn", _PUSH_BUTTON)
_SHUTDOWN_TYPES: Final = ("GracefulShutdown", _PUSH_BUTTON)
_FORCE_OFF_TYPES: Final = ("ForceOff",)
_TEMPORARY_ERROR: Final = re.compile(
    r"ServiceTemporarilyUnavailable|ServiceShuttingDown|ServiceInUnknownState"  # The DMTF Base registry
    r"|ResourceInUse|SessionLimitExceeded"
    r"|InvalidOperationForSystemState|DuringSystemPOST|NotReady|InProgress"  # iLO
    r"|SWC0700|SYS518|RAC0508"  # iDRAC
    r"|not ready|temporarily|(retry|try again) (after|later)",
    re.IGNORECASE,
)
"""Matches the message IDs and texts of errors that pass. Many BMCs send them with HTTP 400."""
_UNSUPPORTED_TYPE_ERROR: Final = re.compile(r"ValueNotInList|ActionParameterNotSupported")
_FAILED_TASK_STATES: Final = frozenset({"Exception", "Killed", "Cancelled"})
_FAILED_MONITOR_STATUSES: Final = frozenset({HTTPStatus.BAD_REQUEST, HTTPStatus.CONFLICT})


class RedfishDriver(Driver):
    """Controls one ComputerSystem of a BMC."""

    model = Redfish

    def __init__(self, settings: Redfish, context: DriverContext) -> None:
        super().__init__(settings, context)
        user, password = (context.secret(settings.secret_name, key) for key in ("username", "password"))
        self._http = DeviceClient(settings, context, basic_auth_header(user, password))
        self._address = settings.address.rstrip("/")
        self._system_id = settings.system
        self._system_path = ""
        self._task_path = ""  # The BMC's task for the last command, until it has ended.
        self._last_reset_type = ""

    @override
    def read(self) -> DeviceState:
        """Return the system's PowerState."""
        if self._task_path:
            with suppress(ConnectError):  # The power state alone can confirm the command.
                self._check_task()
        return _power_state(self._fetch_system())

    @override
    def power_on(self) -> None:
        """Send the reset type On or its nearest equivalent, or Resume to a paused system."""
        system = self._fetch_system()
        types = ("Resume", *_POWER_ON_TYPES) if _power_state(system) is DeviceState.PAUSED else _POWER_ON_TYPES
        self._reset(system, types, button_state=DeviceState.OFF)

    @override
    def power_off(self) -> None:
        """Send the reset type GracefulShutdown, or PushPowerButton as a fallback."""
        self._reset(self._fetch_system(), _SHUTDOWN_TYPES, button_state=DeviceState.ON)

    @override
    def force_off(self) -> None:
        """Send the reset type ForceOff."""
        self._reset(self._fetch_system(), _FORCE_OFF_TYPES)

    @override
    def is_toggle(self, command: Callable[[], None]) -> bool:
        """Return whether the command turned out to be a press of the power button. `_reset` guards the first press."""
        return command != self.force_off and self._last_reset_type == _PUSH_BUTTON

    @override
    def close(self) -> None:
        """Close the connection."""
        self._http.close()

    def _fetch_system(self) -> dict[str, Any]:
        """Request the ComputerSystem resource from the BMC. Only its path is cached."""
        if not self._system_path:
            self._system_path = self._find_system_path()
        system = self._get(self._system_path)
        if not isinstance(system, dict):
            raise BusyError("the BMC's description of the system is not a JSON object")
        return system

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
            if not isinstance(collection, dict):
                raise SettingError("no Redfish service was found at address: the response is not a JSON object")
            paths += filter(None, (json_text(entry, "@odata.id") for entry in json_list(collection, "Members")))
            page_path = json_text(collection, "Members@odata.nextLink")
            if not page_path:
                return paths
        raise SettingError(f"the BMC lists more than {_MAX_PAGES} pages of systems. Check address")

    def _find_system_path(self) -> str:
        """Return the path of the system that the slot names, or of the BMC's only system."""
        paths = self._list_system_paths()
        if not paths:
            raise BusyError("the BMC lists no systems, which is usual while it starts. Wait, or restart the BMC")
        paths_by_id = {path.rstrip("/").rpartition("/")[2]: path for path in paths}
        if self._system_id is not None and self._system_id in paths_by_id:
            return paths_by_id[self._system_id]
        if self._system_id is None and len(paths) == 1:
            return paths[0]
        problem = f'no system "{self._system_id}"' if self._system_id else f"{len(paths)} systems"
        ids = self.context.quote(*paths_by_id, are_ids=True)
        raise SettingError(f"the BMC has {problem}. Set system to one of the IDs that it lists at {_SYSTEMS}{ids}")

    def _reset(
        self, system: dict[str, Any], reset_types: tuple[str, ...], button_state: DeviceState | None = None
    ) -> None:
        """Send the first of `reset_types` that the BMC supports. The power button is pressed only in `button_state`."""
        action = json_field(system, "Actions", "#ComputerSystem.Reset")
        target = json_text(action, "target")
        if not target:  # This may pass, so it must not trigger `hardIfNoSoft`.
            raise CommandRejectedError("the BMC offers no power control of this system. Use another driver")
        allowed = self._allowed_reset_types(action)
        for reset_type in reset_types:
            # Some Supermicro firmware lists "GracefulShutdownGracefulRestart".
            if allowed and not any(json_text(name).startswith(reset_type) for name in allowed):
                continue
            self._last_reset_type = reset_type
            if reset_type == _PUSH_BUTTON and _power_state(system) is not button_state:
                raise BusyError(f"the power button was not pressed, because the machine is not {button_state}")
            try:
                self._post_reset(target, reset_type)
            except CommandRejectedError as error:
                if isinstance(error, BusyError) or not _UNSUPPORTED_TYPE_ERROR.search(error.device_text):
                    raise
            else:
                return
        raise NotSupportedError(f"the BMC does not support {' or '.join(reset_types)}. Use another driver")

    def _allowed_reset_types(self, action: object) -> list[object]:
        """Return the reset types that the BMC lists for the action. Some BMCs list none."""
        allowed = json_list(action, "ResetType@Redfish.AllowableValues")
        if allowed or not (info_path := json_text(action, "@Redfish.ActionInfo")):
            return allowed
        try:
            info = self._get(info_path)
        except BusyError:
            raise
        except CommandRejectedError:
            return []
        for entry in json_list(info, "Parameters"):
            if json_text(entry, "Name") == "ResetType":
                return json_list(entry, "AllowableValues")
        return []

    def _post_reset(self, target: str, reset_type: str) -> None:
        response = self._http.exchange(requests.Request("POST", target, json={"ResetType": reset_type}), command=True)
        with _temporary_errors_as_busy():
            body = parse_response(self._address, response, self.context, command=True)
        task = json_text(body, "@odata.id") or response.headers.get("Location", "").removeprefix(self._address)
        self._task_path = task if response.status_code == HTTPStatus.ACCEPTED and task.startswith("/") else ""

    def _check_task(self) -> None:
        """Raise `CommandFailedError` if the task failed. A task monitor then returns the command's own error."""
        response = self._http.exchange(requests.Request("GET", self._task_path), command=False)
        task = decode_json(response.content)
        state = json_text(task, "TaskState")
        has_failed = (
            state in _FAILED_TASK_STATES
            or (state, json_text(task, "TaskStatus")) == ("Completed", "Critical")
            or response.status_code in _FAILED_MONITOR_STATUSES
        )
        if has_failed or state == "Completed" or response.status_code in {HTTPStatus.NO_CONTENT, HTTPStatus.NOT_FOUND}:
            self._task_path = ""
        if has_failed:
            explanation = self.context.quote(*explanations(json_list(task, "Messages")[::-1] or task))
            raise CommandFailedError(f"the BMC's task for the command failed{explanation}. See the BMC's log")

    def _get(self, path: str) -> object:
        with _temporary_errors_as_busy():
            return self._http.get(path)


def _power_state(system: object) -> DeviceState:
    return _STATES.get(json_text(system, "PowerState"), DeviceState.UNKNOWN)


@contextmanager
def _temporary_errors_as_busy() -> Iterator[None]:
    try:
        yield
    except CommandRejectedError as error:
        if isinstance(error, BusyError) or not _TEMPORARY_ERROR.search(error.device_text):
            raise
        raise BusyError(str(error)) from None
