"""A simulator of a Proxmox VE cluster with one guest, based on the sources of qemu-server and pve-ha-manager."""

import math
import re
import time
from dataclasses import dataclass
from urllib.parse import unquote

from devices.base import NOT_A_RELAY
from devices.http import PASSWORD, HttpDevice

_GUEST_PATH = re.compile(r"/api2/json/nodes/([^/]+)/(\w+/\d+|tasks)/(.+)")


@dataclass
class _Task:
    result: str = "OK"
    ends_at: float = -math.inf
    """A shutdown task holds the guest's lock until this time."""


class Proxmox(HttpDevice):
    """A cluster with the nodes pve1 and pve2, and the virtual machine 101.

    Attributes:
        now: Returns the time for the timeouts of tasks.
        node: The node that has the guest.
        down: The nodes that do not respond.
        qmpstatus: The state of the guest's process if it is not "running".
        lock: The lock in the guest's configuration.
        ha_state: The state of the HA resource, or "" if the guest is not one.
        ignores_acpi: The guest does not react to a shutdown.
        task_errors: The exit statuses of the next tasks, which then have no effect.
        actions: The commands that had an effect.
        cluster_ca: The content of /etc/pve/pve-root-ca.pem.
    """

    driver = "proxmox"
    immune_to = NOT_A_RELAY
    token = "root@pam!autoscaler"
    cluster_ca = ""

    def __init__(self, folder):
        super().__init__(folder)
        self.secrets = {"tokenId": self.token, "token": PASSWORD}
        self.wrong_secrets = {"tokenId": self.token, "token": "an0ther-secret"}
        self.now = time.monotonic
        self.node, self.down = "pve1", set()
        self.qmpstatus = self.lock = self.ha_state = ""
        self.ignores_acpi = False
        self.task_errors, self.actions = [], []
        self._tasks = {}
        self._ha_kills_at = math.inf

    def settings(self):
        return {"address": self.address, "node": "pve1", "vmid": 101, "secretName": "device"}

    def challenge(self, request, method, path, query):
        return None if request.headers.get("Authorization") == f"PVEAPIToken={self.token}={PASSWORD}" else ""

    @property
    def holds_lock(self):
        """Whether a shutdown task still runs."""
        return self.machine.on and any(task.ends_at > self.now() for task in self._tasks.values())

    def run_ha_manager(self):
        """Stop the guest by force if the timeout of an HA shutdown has passed."""
        if self.now() >= self._ha_kills_at:
            self._ha_kills_at, self.ha_state, self.machine.on = math.inf, "stopped", False
            self.actions.append("stop")

    def answer(self, method, path, query, body):
        self.run_ha_manager()
        if path == "/api2/json/cluster/resources":  # Its states are outdated.
            guests = [(100, "pve2"), (101, self.node)]
            return 200, {"data": [{"vmid": i, "node": node, "type": "qemu", "status": "stopped"} for i, node in guests]}
        if path == "/api2/json/nodes/localhost/certificates/info":  # PVE/API2/Certificates.pm in pve-manager
            return 200, {"data": [{"filename": "pve-root-ca.pem", "pem": self.cluster_ca}, {"filename": "pve-ssl.pem"}]}
        node, resource, rest = _GUEST_PATH.fullmatch(path).groups()
        if node in self.down:
            return 595, {"data": None, "message": "No route to host"}
        if resource == "tasks":
            return 200, {"data": self._task_status(method, self._tasks[unquote(rest.removesuffix("/status"))])}
        if (node, resource) != (self.node, "qemu/101"):
            return 500, {"data": None, "message": f"Configuration file 'nodes/{node}/{resource}.conf' does not exist"}
        action = rest.removeprefix("status/")
        return (200, {"data": self._status()}) if action == "current" else self._command(action, body or {})

    def _task_status(self, method, task):
        if method == "DELETE":
            task.ends_at = -math.inf
            return None
        if task.ends_at > self.now():
            return {"status": "running"} if self.machine.on else {"status": "stopped", "exitstatus": "OK"}
        return {"status": "stopped", "exitstatus": task.result}

    def _status(self):
        states = {"on": "running", "off": "stopped", "powering_on": "starting", "powering_off": "stopping"}
        status, ha_state = self.machine.report(**states, unknown="unknown"), self.ha_state
        if status == "starting":
            status, ha_state = "stopped", "relocate"
        elif status == "stopping":
            status, ha_state = "running", "request_stop"
        high_availability = {"managed": 1, "state": ha_state} if ha_state else {"managed": 0}
        data = {"vmid": 101, "status": status, "qmpstatus": self.qmpstatus or status, "ha": high_availability}
        return data | ({"lock": self.lock} if self.lock else {})

    def _command(self, action, form):
        if form.keys() - ({"timeout"} if action == "shutdown" else set()):  # As in versions before 8.2.
            return 400, {"data": None, "message": "Parameter verification failed.\n"}
        if action == "shutdown" and self.qmpstatus in {"paused", "prelaunch", "suspended"}:
            return 500, {"data": None, "message": "VM is paused - cannot shutdown\n"}
        task = self._run_task(action, float(form.get("timeout", 60)))
        task_id = f"UPID:{self.node}:{len(self._tasks):08X}:001C9BEC:5F5E1000:qm{action}:101:{self.token}:"
        self._tasks[task_id] = task
        return 200, {"data": task_id}

    def _run_task(self, action, timeout):
        is_on = action in {"start", "resume"}
        if error := self._task_error(action):
            return _Task(error)
        if self.ha_state == "request_stop" and not is_on:
            return _Task()  # The HA manager drops a second stop command.
        if action == "shutdown" and self.ignores_acpi:
            self.actions.append(action)
            if not self.ha_state:
                return _Task("VM quit/powerdown failed - got timeout", self.now() + timeout)
            self.ha_state, self._ha_kills_at = "request_stop", self.now() + timeout
            return _Task()
        self.machine.command(on=is_on)
        self.actions.append(action)
        self.qmpstatus = ""
        self.lock = "" if self.lock == "suspended" else self.lock
        if self.ha_state and action != "resume":
            self.ha_state = "started" if is_on else "stopped"
        return _Task()

    def _task_error(self, action):
        if self.task_errors:
            return self.task_errors.pop(0)
        if self.holds_lock:
            return "can't lock file '/var/lock/qemu-server/lock-101.conf' - got timeout"
        if self.lock and (action, self.lock) not in {("start", "suspended"), ("resume", "backup")}:
            return f"VM is locked ({self.lock})"
        return "VM 101 already running" if action == "start" and self.qmpstatus else ""
