"""Driver for a virtual machine on Proxmox VE.

Each command starts a task. The task's exit status shows whether the command failed, and the VM's status confirms the
result. See /nodes/{node}/qemu/{vmid}/status and /nodes/{node}/tasks in the Proxmox VE API viewer. In this
module, a node is the Proxmox host, not a Kubernetes Node.
"""

from __future__ import annotations

from typing import Any, Final
from urllib.parse import quote

from homelab_api.drivers import Proxmox
from homelab_autoscaler.power.driver import (
    CommandFailedError,
    CommandRejectedError,
    DeviceState,
    Driver,
    DriverContext,
    SettingError,
)
from homelab_autoscaler.power.http_client import DeviceClient
from homelab_autoscaler.power.replies import json_field, json_text

_STATES: Final = {"running": DeviceState.ON, "stopped": DeviceState.OFF}
_SHUTDOWN_TIMEOUT: Final = 3600
"""Seconds that Proxmox gives the guest to shut down. This is long so that the Job's own timeout applies first."""


class ProxmoxDriver(Driver):
    """Controls one virtual machine."""

    model = Proxmox

    def __init__(self, settings: Proxmox, context: DriverContext) -> None:
        super().__init__(settings, context)
        token_id, token = (context.header_secret(settings.secret_name, key) for key in ("tokenId", "token"))
        self._http = DeviceClient(settings, context, {"Authorization": f"PVEAPIToken={token_id}={token}"})
        self._node_path = f"/api2/json/nodes/{quote(settings.node, safe='')}"
        self._status_path = f"{self._node_path}/qemu/{settings.vmid}/status"
        self._description = f"virtual machine {settings.vmid} on node {settings.node}"
        self._task_id = ""
        """The ID of the last command's task, or "" once its result was read."""

    def read(self) -> DeviceState:
        """Return the VM's state. If the last command's task failed, raise `CommandFailedError` once."""
        if self._task_id:
            task = self._get_data(f"{self._node_path}/tasks/{quote(self._task_id, safe='', errors='replace')}/status")
            if task.get("status") == "stopped":  # The task has finished. This is not the state of the VM.
                self._task_id = ""
                exit_status = json_text(task, "exitstatus")
                if exit_status != "OK" and not exit_status.startswith("WARNINGS"):
                    explanation = self.context.quote(exit_status)
                    raise CommandFailedError(
                        f"the Proxmox task failed{explanation}. See the tasks of {self._description}"
                    )
        vm = self._get_data(f"{self._status_path}/current")
        return _STATES.get(json_text(vm, "status"), DeviceState.UNKNOWN)

    def power_on(self) -> None:
        """Start the VM."""
        self._send_command("start", {})

    def power_off(self) -> None:
        """Shut down the guest through the QEMU guest agent, or through ACPI if it has none."""
        self._send_command("shutdown", {"timeout": _SHUTDOWN_TIMEOUT})

    def force_off(self) -> None:
        """Stop the VM immediately. This aborts a shutdown task that is still running and holds the VM's lock."""
        try:
            self._send_command("stop", {"overrule-shutdown": 1})
        except CommandRejectedError as error:
            if "overrule" not in error.device_text:
                raise
            self._send_command("stop", {})  # Proxmox VE before 8.2 does not have this parameter.

    def close(self) -> None:
        """Close the connection."""
        self._http.close()

    def _send_command(self, command: str, form: dict[str, int]) -> None:
        body = self._http.request("POST", f"{self._status_path}/{command}", form=form)
        self._task_id = json_text(body, "data")

    def _get_data(self, path: str) -> dict[str, Any]:
        try:
            body = self._http.get(path)
        except CommandRejectedError as error:
            if "does not exist" in error.device_text or "no such" in error.device_text:
                raise SettingError(f"{self._description} was not found ({error}). Check node and vmid") from error
            raise
        data = json_field(body, "data")
        if not isinstance(data, dict):
            raise SettingError("the response is not from Proxmox VE. Check address and its port, usually 8006")
        return data
