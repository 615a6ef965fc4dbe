"""Driver for a guest, which is a virtual machine or a container, on Proxmox VE.

Each command starts a task, and many errors appear only in the task's exit status. The guest's own status confirms the
result. The list of cluster resources only locates the guest, because its states are several seconds old. See the
Proxmox VE API viewer. In this module, a node is the Proxmox host, not a Kubernetes Node.
"""

import re
from contextlib import suppress
from typing import Any, Final, override
from urllib.parse import quote

from homelab_api.drivers import Proxmox
from homelab_autoscaler.power.driver import (
    BusyError,
    CommandFailedError,
    CommandRejectedError,
    ConnectError,
    DeviceState,
    Driver,
    DriverContext,
    NotSupportedError,
    PowerError,
    SettingError,
    UnconfirmedError,
)
from homelab_autoscaler.power.replies import json_field, json_list, json_text
from homelab_autoscaler.power.transport.http_client import DeviceClient

_API: Final = "/api2/json"
_MAX_SHUTDOWN_SECONDS: Final = 365 * 24 * 3600
"""Stands for "never". After a shutdown's timeout, Proxmox forces an HA resource off."""
_STATUS_PATH: Final = "{kind}/{vmid}/status/{}"
_TASK_POLL_DELAYS: Final = (0, 0.5, 1.5, 2, 4, 4)
"""Seconds between the reads of a new task. They add up to more than the 10 seconds that a task waits for a lock."""
_TEMPORARY_REFUSAL: Final = re.compile(
    r"is locked|can't lock file|no quorum|Configuration file|(?:VM|CT) [0-9]+ not running"
)
"""Errors that occur before a command reaches the guest. The configuration file is missing if the guest has moved."""
_RESUMABLE_STATES: Final = frozenset({"paused", "prelaunch", "suspended"})
"""The values of `qmpstatus` in which Proxmox rejects a shutdown."""
_HA_MOVING_STATES: Final = frozenset({"migrate", "relocate", "fence", "recovery"})
_HA_STARTING_STATES: Final = frozenset({"started", "request_start", "request_start_balance"})


class ProxmoxDriver(Driver):
    """Controls one guest, on whichever node of the cluster it is."""

    model = Proxmox

    def __init__(self, settings: Proxmox, context: DriverContext) -> None:
        super().__init__(settings, context)
        token_id, token = (context.header_secret(settings.secret_name, key) for key in ("tokenId", "token"))
        self._http = DeviceClient(settings, context, {"Authorization": f"PVEAPIToken={token_id}={token}"})
        self._settings = settings
        self._name = f"guest {settings.vmid}"
        self._location = (settings.node, "qemu") if settings.node else None
        """The node and the type of the guest."""
        self._guest: dict[str, Any] = {}
        """The latest status of the guest."""
        self._task_path = ""
        """The task of the last command, until it has ended."""
        self._task_error = ""
        self._is_shutdown_task = False

    @override
    def read(self) -> DeviceState:
        """Return the guest's state. If the last command's task failed, raise `CommandFailedError` once.

        Raises:
            BusyError: The guest's node is down, or the guest is stopped during an operation that may start it again.
        """
        self._poll_task()
        if failure := self._task_error:
            self._task_error = ""
            raise CommandFailedError(self._task_message(failure))
        self._guest = self._read_guest()
        status = self._field("status")
        if status == "running":
            if self._field("ha", "state") == "request_stop":
                return DeviceState.POWERING_OFF
            return DeviceState.ON if self._field("qmpstatus") in {"", "running"} else DeviceState.PAUSED
        if status != "stopped":
            return DeviceState.UNKNOWN
        self._require_not_busy()
        # The HA manager starts such a guest again unless it receives a shutdown, so the guest does not count as off.
        return DeviceState.PAUSED if self._field("ha", "state") in _HA_STARTING_STATES else DeviceState.OFF

    @override
    def power_on(self) -> None:
        """Start the guest, or resume it if its process exists, as during the backup of a stopped virtual machine."""
        self._send_command("resume" if self._field("status") == "running" else "start", {})

    @override
    def power_off(self) -> None:
        """Shut down the guest through the QEMU guest agent, through ACPI, or through a container's init process."""
        self._require_not_busy()
        if self._field("qmpstatus") in _RESUMABLE_STATES:
            self._send_command("resume", {})
        self._send_command("shutdown", {"timeout": self._shutdown_timeout()})

    @override
    def force_off(self) -> None:
        """Stop the guest immediately.

        The parameter `overrule-shutdown` is not used, because HA resources and versions before 8.2 reject it.
        """
        self._abort_shutdown_task()
        self._require_not_busy()
        self._send_command("stop", {})

    @override
    def close(self) -> None:
        """Abort an unfinished shutdown task to release the guest's lock, and close the connection."""
        with suppress(PowerError):
            if self._field("status") == "running":
                self._abort_shutdown_task()
        self._http.close()

    def _shutdown_timeout(self) -> int:
        """Return the seconds after which Proxmox gives up a shutdown.

        The shutdown task holds the guest's lock for this long, even if the Job is killed. For an HA resource, the HA
        manager stops the virtual machine by force after this time, and ignores any stop command before.
        """
        if self._settings.hard_after_seconds:
            return self._settings.hard_after_seconds
        if self._field("ha", "managed") in {"1", "True"}:
            return _MAX_SHUTDOWN_SECONDS
        return int(min(_MAX_SHUTDOWN_SECONDS, max(1, self.context.deadline - self.context.clock.monotonic())))

    def _field(self, *path: str) -> str:
        return json_text(self._guest, *path)

    def _require_not_busy(self) -> None:
        """Raise `BusyError` during a backup, a migration or a similar operation."""
        lock, ha_state = self._field("lock"), self._field("ha", "state")
        if lock not in {"", "suspended"}:  # A hibernated guest keeps this lock until it starts.
            raise BusyError(
                f"{self._name} is locked{self.context.quote(lock)}. Wait for that task in Proxmox, or remove a stale "
                "lock with `qm unlock` or `pct unlock`"
            )
        if ha_state in _HA_MOVING_STATES:
            raise BusyError(f"the HA manager is moving {self._name} ({ha_state}). See `ha-manager status`")

    def _read_guest(self) -> dict[str, Any]:
        if self._location:
            with suppress(CommandRejectedError):
                return self._get_data(self._node_path(_STATUS_PATH, "current"))
            self._location = None  # The guest may have moved, possibly because its node is down.
        node, _ = self._location = self._locate()
        try:
            return self._get_data(self._node_path(_STATUS_PATH, "current"))
        except BusyError as error:
            cause = self.context.quote(error.device_text) or f" ({error})"
            raise BusyError(
                f"the node of {self._name}{self.context.quote(node, has_names=True)} does not report its state{cause}. "
                "Power that node on. If the guest has migrated there, migrate it back or correct spec.dependsOn"
            ) from error

    def _node_path(self, template: str, name: str) -> str:
        """Return a path below the guest's node. Locate the guest first if necessary."""
        node, kind = self._location = self._location or self._locate()
        return f"{_API}/nodes/{_escape(node)}/" + template.format(_escape(name), kind=kind, vmid=self._settings.vmid)

    def _locate(self) -> tuple[str, str]:
        body = self._http.get(f"{_API}/cluster/resources?type=vm")
        if not isinstance(json_field(body, "data"), list):
            raise _not_proxmox_error()
        for resource in json_list(body, "data"):
            if json_text(resource, "vmid") == str(self._settings.vmid):
                return json_text(resource, "node"), "lxc" if json_text(resource, "type") == "lxc" else "qemu"
        raise SettingError(
            f"{self._name} was not found. Check vmid, and that the token has VM.Audit on /vms/{self._settings.vmid}"
        )

    def _get_data(self, path: str) -> dict[str, Any]:
        data = json_field(self._http.get(path), "data")
        if not isinstance(data, dict):
            raise _not_proxmox_error()
        return data

    def _send_command(self, command: str, form: dict[str, int]) -> None:
        """Start a task, and watch it until it can no longer fail on a lock. `read` reports any other failure."""
        if self._field("ha", "state") == "error":
            raise CommandRejectedError(
                f"{self._name} is in the HA state error. Set its HA state to disabled, and then to stopped"
            )
        try:
            body = self._http.request("POST", self._node_path(_STATUS_PATH, command), form=form)
        except UnconfirmedError as error:  # Proxmox also rejects commands with HTTP 500.
            _raise_if_refused(str(error), error.device_text)
            raise
        self.context.mark_possible_shutdown()  # The error of a task does not show how far the task got.
        task_id = json_text(body, "data")
        self._task_path = self._node_path("tasks/{}", task_id) if task_id else ""
        self._task_error, self._is_shutdown_task = "", command == "shutdown"
        for delay in _TASK_POLL_DELAYS:
            if not self._task_path or self.context.clock.monotonic() + delay >= self.context.deadline:
                break
            self.context.clock.wait(delay)
            self._poll_task()
        failure, self._task_error = self._task_error, ""
        _raise_if_refused(self._task_message(failure), failure)
        self._task_error = failure

    def _poll_task(self) -> None:
        """Note the result of the task if it has ended. A task that cannot be read must not hide the guest's state."""
        if not self._task_path:
            return
        with suppress(PowerError):
            task = self._get_data(f"{self._task_path}/status")
            if task.get("status") == "stopped":  # The task has ended. This is not the state of the guest.
                result = json_text(task, "exitstatus")
                self._task_path = ""
                self._task_error = "" if result == "OK" or result.startswith("WARNINGS") else result

    def _task_message(self, failure: str) -> str:
        return f"the Proxmox task failed{self.context.quote(failure)}. See the tasks of {self._name}"

    def _abort_shutdown_task(self) -> None:
        """End this Job's shutdown task, which holds the guest's lock. A token needs no privilege for its own tasks."""
        if self._task_path and self._is_shutdown_task:
            path, self._task_path = self._task_path, ""
            with suppress(CommandRejectedError, ConnectError):  # The task also ends at its timeout.
                self._http.request("DELETE", path, command=False)


def _raise_if_refused(message: str, device_text: str) -> None:
    if _TEMPORARY_REFUSAL.search(device_text):
        raise BusyError(message)
    if "is paused" in device_text:
        raise NotSupportedError(message)


def _not_proxmox_error() -> SettingError:
    return SettingError("the response is not from Proxmox VE. Check address and its port, usually 8006")


def _escape(segment: str) -> str:
    return quote(segment, safe="", errors="replace")
