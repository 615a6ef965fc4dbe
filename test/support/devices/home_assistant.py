"""Home Assistant with a switch, buttons, scripts and sensors for one machine: a stand-in, and the real server.

The tests of the driver run against both, which keeps the stand-in true to the real server.
"""

import json
import os
from datetime import UTC, datetime
from pathlib import Path

import requests
import yaml

from devices.base import Fault
from devices.http import PASSWORD, RELAY_HAS_NO_TRANSITION, HttpDevice
from devices.process import ServerProcess
from kube_sandbox.net import free_port

_COMMANDS = {
    ("switch/turn_on", "switch.rack_1"): "on",
    ("switch/turn_off", "switch.rack_1"): "off",
    ("switch/turn_on", "switch.rack_1_pulse"): "press",
    ("button/press", "button.rack_1"): "press",
    ("script/turn_on", "script.rack_1_wake"): "on",
    ("script/turn_on", "script.rack_1_shutdown"): "off",
}


class HomeAssistant(HttpDevice):
    """The stand-in.

    Attributes:
        reports_stopped_at: The time of the last report of every entity. None means that reports keep arriving.
        is_starting: No entity is loaded yet.
    """

    driver = "plug"
    immune_to = RELAY_HAS_NO_TRANSITION

    def __init__(self, folder):
        super().__init__(folder)
        self.secrets, self.wrong_secrets = {"token": PASSWORD}, {"token": "an0ther-secret"}
        self.reports_stopped_at = None
        self.is_starting = False
        self._fixed = {}

    def settings(self):
        entities = {"entity": "switch.rack_1", "powerEntity": "sensor.rack_1_power"}
        entities["energyEntity"] = "sensor.rack_1_energy"
        return {"kind": "homeassistant", "address": self.address, "secretName": "device", **entities}

    def set_state(self, entity, state, **attributes):
        """Make an entity report this state from now on."""
        self._fixed[entity] = state, attributes

    def challenge(self, request, method, path, query):
        return None if request.headers.get("Authorization") == f"Bearer {self.secrets['token']}" else ""

    def answer(self, method, path, query, body):
        if path == "/api/config":
            return 200, {"state": "NOT_RUNNING" if self.is_starting else "RUNNING"}
        if path.startswith("/api/services/"):
            self._execute(_COMMANDS.get((path.removeprefix("/api/services/"), body["entity_id"])))
            return 200, []
        entity = path.removeprefix("/api/states/")
        if self.is_starting or (found := self._state_of(entity)) is None:
            return 404, {"message": "Entity not found."}
        reported_at = (self.reports_stopped_at or datetime.now(UTC)).isoformat()
        return 200, {"entity_id": entity, "state": found[0], "attributes": found[1], "last_reported": reported_at}

    def _execute(self, command):
        if command is not None:
            self.machine.command(on=not self.machine.on if command == "press" else command == "on")

    def _state_of(self, entity):
        if entity in self._fixed:
            return self._fixed[entity]
        if entity in {"switch.rack_1", "binary_sensor.rack_1"}:
            return self.machine.report(on="on", off="off", unknown="unknown"), {}
        return {
            "sensor.rack_1_power": (str(self.machine.watts), {"unit_of_measurement": "W"}),
            "sensor.rack_1_energy": ("1.25", {"unit_of_measurement": "kWh"}),
            "button.rack_1": ("unknown", {}),  # A button that was never pressed.
            **dict.fromkeys(("switch.rack_1_pulse", "script.rack_1_wake", "script.rack_1_shutdown"), ("off", {})),
        }.get(entity)


class HomeAssistantButton(HomeAssistant):
    """The machine's power button, with a sensor on its power LED."""

    has_button = True
    immune_to = {Fault.TRANSITION: "an LED is on or off", Fault.WRONG_METER: "a button removes no power"}  # noqa: RUF012

    def settings(self):
        entities = {"entity": "button.rack_1", "stateEntity": "binary_sensor.rack_1", "offEffect": "shutdown"}
        return {"kind": "homeassistant", "address": self.address, "secretName": "device", **entities}


class HomeAssistantProcess:
    """The real server, with its HTTP API and the given integrations."""

    def __init__(self, folder, integrations):
        self.folder, self.port = folder, free_port()
        http = {"server_host": "127.0.0.1", "server_port": self.port}
        configuration = {"homeassistant": {}, "http": http, "api": {}, **integrations}
        (folder / "configuration.yaml").write_text(yaml.safe_dump(configuration, sort_keys=False))
        self.start()

    def start(self):
        tokens = self.folder / "tokens.json"
        tokens.unlink(missing_ok=True)
        script = Path(__file__).with_name("home_assistant_server.py")
        command = [os.environ["HOME_ASSISTANT_PYTHON"], "-P", script, self.folder]
        self.process = ServerProcess(command, self.folder / "server.log", tokens.exists, timeout=180)
        self.tokens = json.loads(tokens.read_text())

    def call(self, path, body=None):
        headers = {"Authorization": f"Bearer {self.tokens['system-admin']}"}
        with requests.Session() as session:
            session.trust_env = False
            url = f"http://127.0.0.1:{self.port}/api/{path}"
            response = session.request("POST" if body else "GET", url, json=body, headers=headers, timeout=30)
        response.raise_for_status()
        return response.json()


class HomeAssistantServer(HomeAssistantProcess):
    """Its entities send their commands to `callback_port`, where a `RealHomeAssistant` listens."""

    def __init__(self, folder):
        self.callback_port = free_port()

        def send(command):
            return [{"action": "rest_command.machine", "data": {"command": command}}]

        url = f"http://127.0.0.1:{self.callback_port}/{{{{ command }}}}"
        relay = {"name": "rack_1", "state": "{{ is_state('binary_sensor.rack_1', 'on') }}"}
        pulse = {"name": "rack_1_pulse", "state": "{{ false }}"}
        integrations = {
            "rest_command": {"machine": {"url": url, "headers": {"Connection": "close"}}},
            "script": {"rack_1_wake": {"sequence": send("on")}, "rack_1_shutdown": {"sequence": send("off")}},
            "template": [
                {"button": [{"name": "rack_1", "press": send("press")}]},
                {"switch": [{**relay, "turn_on": send("on"), "turn_off": send("off")}]},
                {"switch": [{**pulse, "turn_on": send("press"), "turn_off": []}]},
            ],
        }
        super().__init__(folder, integrations)


class RealHomeAssistant(HomeAssistant):
    """The machine behind a `HomeAssistantServer`. It executes commands, and reports its state as an integration does.

    Attributes:
        noise: Watts by which each report differs from the previous one.
    """

    def __init__(self, folder, server):
        super().__init__(folder)
        self.home_assistant, self.port = server, server.callback_port
        self.secrets = {"token": server.tokens["system-admin"]}
        self.noise = 0.001
        self._reports = 0

    def __enter__(self):
        super().__enter__()
        self.address = f"http://127.0.0.1:{self.home_assistant.port}"
        self.set_state("button.rack_1", "unknown")
        self._fixed.clear()
        self.settle()
        return self

    def set_state(self, entity, state, **attributes):
        super().set_state(entity, state, **attributes)
        self.settle()

    def settle(self):
        while any(one["attributes"].get("current") for one in self.home_assistant.call("states")):
            pass  # A script is running.
        self._reports += 1
        watts = f"{self.machine.watts + self._reports * self.noise:.3f}"
        states = {entity: self._state_of(entity) for entity in ("binary_sensor.rack_1", "sensor.rack_1_energy")}
        states["switch.rack_1"] = states["binary_sensor.rack_1"]
        states["sensor.rack_1_power"] = watts, {"unit_of_measurement": "W"}
        for entity, (state, attributes) in (states | self._fixed).items():
            self.home_assistant.call(f"states/{entity}", {"state": state, "attributes": attributes})

    def commands(self):
        self.settle()  # A script runs in the background.
        return super().commands()

    def challenge(self, request, method, path, query):
        return None

    def answer(self, method, path, query, body):
        self._execute(path.removeprefix("/"))
        return 200, {}
