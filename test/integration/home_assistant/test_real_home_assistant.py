"""The bridge with a real Home Assistant, a real Mosquitto, the operator and a simulated machine."""

import asyncio
import json
import re
import signal
from functools import partial

import aiohttp
import pytest
from devices.home_assistant import HomeAssistantProcess
from harness.activity import replace_answer, start_with_activity_check
from home_assistant_bridge import PASSWORDS, Observer

from homelab_api.v2alpha1 import Call, Group, Node, NodeReclaim
from homelab_autoscaler.home_assistant.discovery import Topics
from homelab_autoscaler.power.result import Activity
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.slot.requests import StoredRequests

pytestmark = [pytest.mark.home_assistant, pytest.mark.timeout(1500)]


class Home(HomeAssistantProcess):
    def __init__(self, folder, broker):
        folder.mkdir()
        login = {"username": "home-assistant", "password": PASSWORDS["home-assistant"]}
        other = {"set_client_cert": False, "set_ca_cert": "off", "transport": "tcp"}
        dialog = {"broker": "127.0.0.1", "port": broker.port, **login, "other_settings": other}
        (folder / "mqtt.json").write_text(json.dumps(dialog))
        super().__init__(folder, {"recorder": {}, "energy": {}, "config": {}, "intent": {}})

    def states(self):
        return {entity["entity_id"]: entity["state"] for entity in self.call("states")}

    def turn(self, position, entity_id):
        self.call(f"services/switch/turn_{position}", {"entity_id": entity_id})

    def say(self, position, **slots):
        """Handle the intent of a voice command, such as "turn off the office"."""
        self.call("intent/handle", {"name": f"HassTurn{position.title()}", "data": slots, "assistant": "conversation"})

    def exposed(self):
        return set(self.ask("homeassistant/expose_entity/list")["exposed_entities"])

    def move_devices_to_office(self):
        """Return each kind of target that includes the devices."""
        floor = self.ask("config/floor_registry/create", name="Upstairs")["floor_id"]
        area = self.ask("config/area_registry/create", name="Office", floor_id=floor)["area_id"]
        label = self.ask("config/label_registry/create", name="Computers")["label_id"]
        devices = [device["id"] for device in self.ask("config/device_registry/list")]
        for device in devices:
            self.ask("config/device_registry/update", device_id=device, area_id=area, labels=[label])
        return {"area_id": area}, {"floor_id": floor}, {"device_id": devices}, {"label_id": label}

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


def until_states(lab, home, expected):
    try:
        lab.pool.until(str(expected), lambda: all(home.states().get(key) == expected[key] for key in expected), 120)
    except AssertionError as error:
        raise AssertionError(home.states(), home.complaints()) from error


def test_machine_appears_boots_survives_restarts_and_is_removed(lab, broker, home, start_bridge):
    client, namespace, machine = lab.pool.client, lab.pool.namespace, lab.machine.replace("-", "_")
    keep_on, reclaim = f"switch.{machine}_keep_on", f"switch.{machine}_reclaim"
    status, energy, last_command = (f"sensor.{machine}_{name}" for name in ("status", "energy", "last_command"))
    until = partial(until_states, lab, home)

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
    lab.pool.until("the command has no effect", lambda: "nothing to change" in home.states()[last_command])
    assert (home.states()[keep_on], lab.pool.phase(claim)) == ("off", "ready")

    client.patch(Node, lab.machine, namespace, MergePatch({"spec": {"killIfCommands": None}}))
    until({reclaim: None, keep_on: "off"})
    lab.pool.delete_slot(lab.machine)
    lab.pool.until("the entities are removed", lambda: not [key for key in home.states() if machine in key])
    assert home.complaints() == []


def test_running_sensor_is_on_while_a_machine_is_on_for_a_pod(lab, home, start_bridge):
    machine = lab.machine.replace("-", "_")
    running, keep_on = f"binary_sensor.{machine}_running", f"switch.{machine}_keep_on"
    lab.pool.client.patch(Group, "pool", lab.pool.namespace, MergePatch({"spec": {"wakeOnDemand": {}}}))
    start_bridge()
    until_states(lab, home, {running: "unknown"})
    lab.manager()
    until_states(lab, home, {running: "off"})
    lab.claim_and_wait_until_ready(call=Call.WAKE_ON_DEMAND)
    until_states(lab, home, {running: "on", keep_on: "off", f"sensor.{machine}_status": "Ready"})
    home.turn("on", keep_on)

    def listed():
        (sensor,) = (state for state in home.ask("get_states") if state["entity_id"] == f"sensor.{machine}_requests")
        return sensor["attributes"]["requests"]

    lab.pool.until("both requests are listed", lambda: len(listed()) == 2)
    assert "until it is released" in str(listed()[0])
    assert "the idle timeout" in str(listed()[1])
    home.turn("on", f"switch.{machine}_keep_off")
    until_states(lab, home, {running: "off"})
    assert (lab.commands, home.complaints()) == (["on", "off"], [])


def test_reason_sensor_shows_use_and_the_start_of_a_long_check_failure(lab, home, start_bridge):
    reason = f"sensor.{lab.machine.replace('-', '_')}_reason"
    start_with_activity_check(lab)
    start_bridge()
    lab.pool.delete_claim(lab.claim_and_wait_until_ready())
    replace_answer(lab, Activity.IN_USE, "root is running rsync")
    until_states(lab, home, {reason: "in use: root is running rsync"})
    problem = 'cannot read "/home/zoë". ' * 36
    replace_answer(lab, Activity.UNKNOWN, problem)
    message = f"Waiting: it may be in use, because its activity check failed: {problem}"
    until_states(lab, home, {reason: f"{message[:254]}…"})
    assert home.complaints() == []


def announce_plain_switches(client, lab):
    """Publish Reclaim and Freeze as version 0.2.0 did."""
    topics = Topics("home", "homeassistant", "uid")
    for device, name, switch in (
        (f"machine_{lab.pool.namespace}_{lab.machine}", lab.machine, "reclaim"),
        (f"pool_{lab.pool.namespace}_pool", "Pool pool", "freeze"),
    ):
        identifier = f"homelab-autoscaler/home/{device}"
        entity = {"platform": "switch", "name": switch.title(), "unique_id": f"{identifier}/{switch}"}
        config = {
            "device": {"identifiers": [identifier], "name": name},
            "origin": {"name": "Homelab Autoscaler"},
            "components": {switch: {**entity, "command_topic": topics.command(device, switch)}},
        }
        client.publish(topics.config(device), json.dumps(config), retain=True)


@pytest.mark.parametrize("installation", ["new", "upgraded"])
def test_area_actions_and_voice_commands_reach_only_keep_on(lab, broker, home, start_bridge, installation):
    machine, freeze = lab.machine.replace("-", "_"), "switch.pool_pool_freeze"
    keep_on, reclaim, targets = f"switch.{machine}_keep_on", f"switch.{machine}_reclaim", None
    with Observer(broker) as wire:
        if installation == "upgraded":
            announce_plain_switches(wire, lab)
            until_states(lab, home, {reclaim: "unknown", freeze: "unknown"})
            targets = home.move_devices_to_office()
            home.say("off", area="Office", domain="switch")
            wire.until(lambda: sorted(wire.commands) == ["freeze", "reclaim"])
            assert home.exposed() == {reclaim, freeze}
            wire.commands.clear()
            keep_on = f"switch.office_{machine}_keep_on"  # The ID of a new entity starts with its area.
        start_bridge("--cluster-name=home")
        until_states(lab, home, {keep_on: "off", reclaim: "off", freeze: "off"})
        for target in targets or home.move_devices_to_office():
            home.call("services/number/set_value", {**target, "value": 0})
            for action in ("switch/turn_on", "switch/toggle", "homeassistant/turn_off"):
                home.call(f"services/{action}", target)
        for slots in ({"area": "Office"}, {"floor": "Upstairs"}, {}):
            home.say("off", domain="switch", **slots)
        home.turn("on", reclaim)
        until_states(lab, home, {reclaim: "on"})
        assert wire.commands == ["keep-on"] * 15 + ["reclaim"]
    assert (home.exposed(), home.complaints()) == ({keep_on}, [])


def test_action_on_all_switches_changes_only_keep_on(lab, home, start_bridge):
    client, namespace, machine = lab.pool.client, lab.pool.namespace, lab.machine.replace("-", "_")
    keep_off = f"switch.{machine}_keep_off"
    others = (keep_off, f"switch.{machine}_reclaim", "switch.pool_pool_freeze")

    def records():
        freeze = Freeze.read(client.get(Group, "pool", namespace))
        return StoredRequests.read(lab.slot).off, client.list(NodeReclaim, namespace).items, freeze

    def turn_all(position):
        before, logged = records(), bridge.log().count("turn_on")
        home.turn(position, "all")
        lab.pool.until("four commands are handled", lambda: bridge.log().count("turn_on") == logged + 4)
        assert records() == before

    bridge = start_bridge()
    until_states(lab, home, dict.fromkeys(others, "off"))
    turn_all("on")
    assert StoredRequests.read(lab.slot).on
    home.turn("on", others)
    until_states(lab, home, dict.fromkeys(others, "on"))
    turn_all("off")


def test_number_keeps_a_machine_off_for_hours(lab, home, start_bridge):
    machine = lab.machine.replace("-", "_")
    keep_on, keep_off = f"switch.{machine}_keep_on", f"switch.{machine}_keep_off"
    hours, status = f"number.{machine}_keep_off_for", f"sensor.{machine}_status"
    lab.manager()
    bridge = start_bridge()
    until_states(lab, home, {keep_on: "off", keep_off: "off", hours: "0"})
    home.turn("on", keep_on)
    until_states(lab, home, {status: "Ready"})
    home.call("services/number/set_value", {"entity_id": hours, "value": 8})
    until_states(lab, home, {keep_on: "off", keep_off: "on", hours: "8", status: "Off"})
    home.turn("on", keep_on)
    bridge.until_logged("Turn off the switch Keep off first")
    assert (StoredRequests.read(lab.slot).off.by, lab.commands) == ("Home Assistant", ["on", "off"])
    home.call("services/number/set_value", {"entity_id": hours, "value": 0})
    until_states(lab, home, {keep_off: "off"})
    home.turn("on", keep_off)
    until_states(lab, home, {keep_off: "on", hours: "unknown"})
    assert home.complaints() == []


def test_copy_of_the_cluster_leaves_the_devices_alone(lab, home, start_bridge):
    keep_on = f"switch.{lab.machine.replace('-', '_')}_keep_on"
    original = start_bridge()
    until_states(lab, home, {keep_on: "off"})
    start_bridge("--namespace=default").until_logged("Set the Helm value homeAssistant.clusterName")
    home.turn("on", keep_on)
    until_states(lab, home, {keep_on: "on"})
    assert ("not connected" in original.log(), home.complaints()) == (False, [])
