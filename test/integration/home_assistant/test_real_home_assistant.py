"""The bridge with a real Home Assistant, a real Mosquitto, the operator and a simulated machine."""

import asyncio
import json
import re
import signal
import time

import aiohttp
import pytest
from devices.home_assistant import HomeAssistantProcess
from home_assistant_bridge import PASSWORDS

from homelab_api.v2alpha1 import Node
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.keep_off import KeepOff

pytestmark = [pytest.mark.home_assistant, pytest.mark.timeout(1500)]


class Home(HomeAssistantProcess):
    def __init__(self, folder, broker):
        folder.mkdir()
        login = {"username": "home-assistant", "password": PASSWORDS["home-assistant"]}
        other = {"set_client_cert": False, "set_ca_cert": "off", "transport": "tcp"}
        dialog = {"broker": "127.0.0.1", "port": broker.port, **login, "other_settings": other}
        (folder / "mqtt.json").write_text(json.dumps(dialog))
        super().__init__(folder, {"recorder": {}, "energy": {}, "config": {}})

    def states(self):
        return {entity["entity_id"]: entity["state"] for entity in self.call("states")}

    def turn(self, position, entity_id):
        self.call(f"services/switch/turn_{position}", {"entity_id": entity_id})

    def ask(self, kind, **fields):
        """Send a WebSocket command, as the user interface does, and return its result."""

        async def exchange():
            url = f"http://127.0.0.1:{self.port}/api/websocket"
            async with aiohttp.ClientSession() as session, session.ws_connect(url) as socket:
                await socket.receive_json()
                await socket.send_json({"type": "auth", "access_token": self.tokens["system-admin"]})
                await socket.receive_json()
                await socket.send_json({"id": 1, "type": kind, **fields})
                return await socket.receive_json()

        response = asyncio.run(exchange())
        assert response["success"], response
        return response["result"]

    def complaints(self):
        """Return the warnings and errors about MQTT entities since the last start."""
        log = (self.folder / "server.log").read_text()
        return re.findall(
            r"^(?:WARNING|ERROR):homeassistant\.\S*(?:mqtt|number|sensor|switch|template).*", log, re.MULTILINE
        )


@pytest.fixture
def home(tmp_path, broker):
    running = Home(tmp_path / "home-assistant", broker)
    yield running
    running.process.stop()


def test_machine_appears_boots_survives_restarts_and_is_removed(lab, broker, home, start_bridge):
    client, namespace, machine = lab.pool.client, lab.pool.namespace, lab.machine.replace("-", "_")
    keep_on, reclaim = f"switch.{machine}_keep_on", f"switch.{machine}_reclaim"
    status, energy, last_command = (f"sensor.{machine}_{name}" for name in ("status", "energy", "last_command"))

    def until(expected):
        try:
            lab.pool.until(str(expected), lambda: all(home.states().get(key) == expected[key] for key in expected), 120)
        except AssertionError as error:
            raise AssertionError(home.states(), home.complaints()) from error

    longest = ".".join(["x" * 31] * 2)
    lab.pool.create_slot(longest, "long")
    manager = lab.manager()
    bridge = start_bridge()
    until({keep_on: "off", reclaim: "off", status: "Off", f"sensor.{machine}_reason": "not claimed"})
    until({f"switch.{longest.replace('.', '_')}_keep_on": "off", "sensor.pool_pool_machines_on": "0"})

    home.turn("on", keep_on)
    until({keep_on: "on", status: "Ready", f"sensor.{machine}_power": "3600"})
    assert (lab.commands, lab.world.power(lab.machine)) == (["on"], "up")

    home.turn("on", "switch.pool_pool_freeze")
    until({"switch.pool_pool_freeze": "on"})
    assert home.states()["sensor.pool_pool_frozen_until"].endswith("+00:00")
    home.turn("off", "switch.pool_pool_freeze")
    until({"switch.pool_pool_freeze": "off", "sensor.pool_pool_frozen_until": "unknown"})

    lab.pool.until("energy is counted", lambda: float(home.states()[energy]) > 0, 150)
    home.ask("energy/save_prefs", device_consumption=[{"stat_consumption": energy}, {"stat_consumption": status}])
    # The validation needs statistics, which Home Assistant compiles every five minutes.
    lab.pool.until("the sensor is accepted", lambda: not home.ask("energy/validate")["device_consumption"][0], 660)
    assert home.ask("energy/validate")["device_consumption"][1], "a sensor of another class is rejected"

    total = float(home.states()[energy])
    bridge.stop(signal.SIGKILL)
    manager.close()
    until({keep_on: "unavailable", energy: "unavailable"})
    lab.manager()
    bridge.start()
    until({keep_on: "on"})
    assert total <= float(home.states()[energy]) < total + 0.5  # The machine uses 0.06 kWh per minute.
    assert home.complaints() == []

    entities = home.states().keys()
    home.process.stop()
    broker.stop()
    broker.start()
    home.start()
    until({keep_on: "on", status: "Ready"})
    lab.pool.until("all entities are back", lambda: home.states().keys() == entities)

    home.turn("off", keep_on)
    until({keep_on: "off", status: "Off"})
    claim = lab.claim_and_wait_until_ready()
    home.turn("off", keep_on)
    lab.pool.until("the command is rejected", lambda: home.states()[last_command].startswith("Rejected"))
    assert (home.states()[keep_on], lab.pool.phase(claim)) == ("off", "ready")

    client.patch(Node, lab.machine, namespace, MergePatch({"spec": {"killIfCommands": None}}))
    until({reclaim: None, keep_on: "off"})
    lab.pool.delete_slot(lab.machine)
    lab.pool.until("the entities are removed", lambda: not [key for key in home.states() if machine in key])
    assert home.complaints() == []


def test_keep_off_is_out_of_reach_of_area_floor_and_device_actions(lab, home, start_bridge):
    machine = lab.machine.replace("-", "_")
    keep_on, keep_off = f"switch.{machine}_keep_on", f"switch.{machine}_keep_off"
    hours = f"number.{machine}_keep_off_for"

    def until(expected):
        lab.pool.until(str(expected), lambda: expected.items() <= home.states().items(), 120)

    def turn_all(position, target):
        """Act on a target, and wait until the bridge has handled the command of one of its switches."""
        before = home.call(f"states/sensor.{machine}_last_command")["attributes"].get("at")
        time.sleep(1)  # That time has a resolution of one second.
        home.call(f"services/switch/turn_{position}", target)
        lab.pool.until(
            "a command", lambda: home.call(f"states/sensor.{machine}_last_command")["attributes"].get("at") != before
        )

    lab.manager()
    start_bridge(switches=("--switch=keep-on", "--switch=keep-off"))
    until({keep_off: "off", hours: "0"})
    floor = home.ask("config/floor_registry/create", name="Upstairs")["floor_id"]
    area = home.ask("config/area_registry/create", name="Office", floor_id=floor)["area_id"]
    device = home.ask("config/entity_registry/get", entity_id=keep_off)["device_id"]
    home.ask("config/device_registry/update", device_id=device, area_id=area)
    targets = ({"area_id": area}, {"floor_id": floor}, {"device_id": device})
    for target in targets:
        turn_all("on", target)
    until({keep_on: "on", keep_off: "off", f"sensor.{machine}_status": "Ready"})

    home.call("services/number/set_value", {"entity_id": hours, "value": 8})
    until({keep_on: "off", keep_off: "on", hours: "8", f"sensor.{machine}_status": "Off"})
    record = KeepOff.read(lab.slot)
    for target in targets:
        home.call("services/number/set_value", {**target, "value": 0})
        turn_all("off", target)
        turn_all("on", target)
    assert (KeepOff.read(lab.slot), record.by, lab.commands) == (record, "Home Assistant", ["on", "off"])
    home.call("services/number/set_value", {"entity_id": hours, "value": 0})
    until({keep_off: "off"})
    home.turn("on", keep_off)
    until({keep_off: "on", hours: "unknown"})
    assert home.complaints() == []
