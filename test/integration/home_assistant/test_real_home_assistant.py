"""The bridge with a real Home Assistant, a real Mosquitto, the operator and a simulated machine."""

import asyncio
import json
import re
import signal
import time
from contextlib import closing
from datetime import datetime, timedelta
from functools import partial

import aiohttp
import pytest
import yaml
from devices.home_assistant import HomeAssistantProcess
from doc_snippets import code_blocks
from harness.activity import replace_answer, start_with_activity_check
from home_assistant_bridge import GUIDE, PASSWORDS, Observer, publish_release

from homelab_api.v2alpha1 import Call, Group, Node, NodeReclaim
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.actions.modes import set_auto, set_off
from homelab_autoscaler.home_assistant.discovery import Topics
from homelab_autoscaler.power.result import Activity
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.views.operator import OperatorStatus

pytestmark = [pytest.mark.home_assistant, pytest.mark.timeout(1500)]


class Home(HomeAssistantProcess):
    def __init__(self, folder, broker):
        folder.mkdir()
        login = {"username": "home-assistant", "password": PASSWORDS["home-assistant"]}
        other = {"set_client_cert": False, "set_ca_cert": "off", "transport": "tcp"}
        dialog = {"broker": "127.0.0.1", "port": broker.port, **login, "other_settings": other}
        (folder / "mqtt.json").write_text(json.dumps(dialog))
        integrations = {name: {} for name in ("recorder", "history", "energy", "config", "intent", "scene")}
        super().__init__(folder, {**integrations, "automation": [yaml.safe_load(code_blocks(GUIDE, "yaml")[0])]})

    def states(self):
        return {entity["entity_id"]: entity["state"] for entity in self.call("states")}

    def turn(self, position, entity_id):
        self.call(f"services/switch/turn_{position}", {"entity_id": entity_id})

    def select(self, option, entity_id):
        self.call("services/select/select_option", {"entity_id": entity_id, "option": option})

    def options(self, entity_id):
        return self.call(f"states/{entity_id}")["attributes"]["options"]

    def history(self, entity_id):
        return [
            entry["state"] for entries in self.call(f"history/period?filter_entity_id={entity_id}") for entry in entries
        ]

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
            r"^(?:WARNING|ERROR):homeassistant\.\S*(?:automation|button|mqtt|number|select|sensor|switch|template).*",
            log,
            re.MULTILINE,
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
    mode, reclaim = f"select.{machine}_mode", f"switch.{machine}_reclaim"
    status, energy, last_command = (f"sensor.{machine}_{name}" for name in ("status", "energy", "last_command"))
    until = partial(until_states, lab, home)

    longest = ".".join(["x" * 31] * 2)
    lab.pool.create_slot(longest, "long")
    manager = lab.manager()
    bridge = start_bridge()
    until({mode: "auto", reclaim: "off", status: "Off", f"sensor.{machine}_reason": "not requested"})
    until({f"select.{longest.replace('.', '_')}_mode": "auto", "sensor.pool_pool_machines_on": "0"})

    home.select("on", mode)
    until({mode: "on", status: "On", f"sensor.{machine}_power": "3600"})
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
    until({mode: "unavailable", energy: "unavailable"})
    lab.manager()
    bridge.start()
    until({mode: "on"})
    assert total <= float(home.states()[energy]) < total + 0.5  # The machine uses 0.06 kWh per minute.
    assert home.complaints() == []

    entities = home.states().keys()
    home.process.stop()
    broker.stop()
    broker.start()
    home.start()
    until({mode: "on", status: "On"})
    lab.pool.until("all entities are back", lambda: home.states().keys() == entities)

    home.select("off", mode)  # It has an owner and no activity check, so auto would leave it on.
    until({mode: "off", status: "Off"})
    home.select("auto", mode)
    until({mode: "auto", status: "Off"})
    claim = lab.claim_and_wait_until_ready()
    home.select("auto", mode)
    lab.pool.until("the command has no effect", lambda: "nothing to change" in home.states()[last_command])
    assert (home.states()[mode], lab.pool.phase(claim)) == ("auto", "ready")

    client.patch(Node, lab.machine, namespace, MergePatch({"spec": {"killIfCommands": None}}))
    until({reclaim: None, mode: "auto"})
    lab.pool.delete_slot(lab.machine)
    lab.pool.until("the entities are removed", lambda: not [key for key in home.states() if machine in key])
    assert home.complaints() == []


def test_running_sensor_is_on_while_a_machine_is_on_for_a_pod(lab, home, start_bridge):
    machine = lab.machine.replace("-", "_")
    running, mode = f"binary_sensor.{machine}_running", f"select.{machine}_mode"
    lab.pool.client.patch(Group, "pool", lab.pool.namespace, MergePatch({"spec": {"wakeOnDemand": {}}}))
    start_bridge()
    until_states(lab, home, {running: "unknown"})
    lab.manager()
    until_states(lab, home, {running: "off"})
    lab.claim_and_wait_until_ready(call=Call.WAKE_ON_DEMAND)
    until_states(lab, home, {running: "on", mode: "auto", f"sensor.{machine}_status": "On"})
    home.select("on", mode)

    def listed():
        (sensor,) = (state for state in home.ask("get_states") if state["entity_id"] == f"sensor.{machine}_requests")
        return sensor["attributes"]["requests"]

    lab.pool.until("both requests are listed", lambda: len(listed()) == 2)
    assert "until its mode is changed" in str(listed()[0])
    assert "the idle timeout" in str(listed()[1])
    home.select("off", mode)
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
    message = f"it may be in use, because its activity check failed: {problem}"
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
def test_area_actions_and_voice_commands_reach_no_control(lab, broker, home, start_bridge, installation):
    machine, freeze = lab.machine.replace("-", "_"), "switch.pool_pool_freeze"
    mode, reclaim, targets = f"select.{machine}_mode", f"switch.{machine}_reclaim", None
    with Observer(broker) as wire:
        if installation == "upgraded":
            announce_plain_switches(wire, lab)
            until_states(lab, home, {reclaim: "unknown", freeze: "unknown"})
            targets = home.move_devices_to_office()
            home.say("off", area="Office", domain="switch")
            wire.until(lambda: sorted(wire.commands) == ["freeze", "reclaim"])
            assert home.exposed() == {reclaim, freeze}
            wire.commands.clear()
            mode = f"select.office_{machine}_mode"  # The ID of a new entity starts with its area.
        start_bridge("--cluster-name=home")
        until_states(lab, home, {mode: "auto", reclaim: "off", freeze: "off"})
        for target in targets or home.move_devices_to_office():
            home.call("services/number/set_value", {**target, "value": 5})
            home.call("services/select/select_option", {**target, "option": "off"})
            for action in ("select/select_next", "switch/turn_on", "switch/toggle", "homeassistant/turn_off"):
                home.call(f"services/{action}", target)
        home.turn("on", reclaim)
        until_states(lab, home, {reclaim: "on"})
        assert wire.commands == ["reclaim"]
    assert (home.exposed(), home.complaints()) == (set(), [])


def test_action_on_all_switches_changes_nothing(lab, home, start_bridge):
    client, namespace = lab.pool.client, lab.pool.namespace
    switches = (f"switch.{lab.machine.replace('-', '_')}_reclaim", "switch.pool_pool_freeze")

    def records():
        return client.list(NodeReclaim, namespace).items, Freeze.read(client.get(Group, "pool", namespace))

    def turn_all(position):
        before, logged = records(), bridge.log().count("entity_id: all")
        home.turn(position, "all")
        lab.pool.until("both commands are rejected", lambda: bridge.log().count("entity_id: all") == logged + 2)
        assert records() == before

    bridge = start_bridge()
    until_states(lab, home, dict.fromkeys(switches, "off"))
    turn_all("on")
    for switch in switches:
        home.turn("on", switch)
        until_states(lab, home, {switch: "on"})
    turn_all("off")


@pytest.mark.parametrize("during_upgrade", ["running", "down"])
def test_upgrade_removes_old_entities_and_shows_the_new_statuses(lab, broker, home, start_bridge, during_upgrade):
    machine, freeze = lab.machine.replace("-", "_"), "switch.pool_pool_freeze"
    old = {f"switch.{machine}_keep_on", f"switch.{machine}_keep_off", f"number.{machine}_keep_off_for", freeze}
    old.add("sensor.pool_pool_last_command")
    status, availability = f"sensor.{machine}_status", "homelab-autoscaler/home/availability"

    def registered():
        return {entry["entity_id"]: entry["id"] for entry in home.ask("config/entity_registry/list")}

    with Observer(broker) as wire:
        publish_release(wire, lab, "0.4.0")
        wire.publish(availability, "online", retain=True)
        until_states(lab, home, {status: "Ready", f"number.{machine}_keep_off_for": "0", freeze: "off"})
        wire.publish(availability, "offline", retain=True)
        before = registered()
        if during_upgrade == "down":
            home.process.stop()
        lab.manager()
        lab.claim_and_wait_until_ready()
        start_bridge("--cluster-name=home", controls=["--control=mode", "--control=wake-for", "--control=reclaim"])
        wire.until_state(lab.machine, status="On")
    if during_upgrade == "down":
        home.start()
    until_states(lab, home, {status: "On", f"number.{machine}_wake_for": "0", **dict.fromkeys(old)})
    assert {entity for entity, _ in before.items() - registered().items()} == old
    assert not [entity for entity in registered() if "removed" in entity]
    assert home.options(status) == ["Off", "Starting", "On", "Stopping", "Reclaimed", "Problem"]
    assert home.complaints() == []


def test_documented_automation_wakes_the_nas_and_each_call_extends_the_time(lab, home, start_bridge):
    machine = lab.machine.replace("-", "_")
    mode, running, wake_for = f"select.{machine}_mode", f"binary_sensor.{machine}_running", "number.nas_wake_for"
    status, end = f"sensor.{machine}_status", f"sensor.{machine}_mode_until"
    until = partial(until_states, lab, home)

    def turn_on_tv():
        for state in ("off", "on"):
            home.call("states/media_player.tv", {"state": state})

    def apply_scene():
        home.call("services/scene/apply", {"entities": {wake_for: "30"}})

    lab.manager()
    lab.pool.until("the machine is off", lambda: lab.slot.status.display_status == "Off")
    bridge = start_bridge()
    until({running: "off", end: "unknown"})
    home.ask("config/entity_registry/update", entity_id=f"number.{machine}_wake_for", new_entity_id=wake_for)
    until({wake_for: "0"})
    for wake in (turn_on_tv, turn_on_tv, apply_scene, apply_scene):
        earlier = home.states()[end]
        time.sleep(1)  # The end is stored in whole seconds.
        wake()
        lab.pool.until("the end has moved", lambda earlier=earlier: home.states()[end] != earlier)
        left = datetime.fromisoformat(home.states()[end]) - lab.pool.clock.now()
        assert timedelta(minutes=28) < left <= timedelta(minutes=30)
    until({mode: "on", status: "On", wake_for: "0"})

    home.select("off", mode)
    until({mode: "off", status: "Off", end: "unknown"})
    turn_on_tv()
    bridge.until_logged("is set to off by Home Assistant until further notice. To end that")
    lab.pool.until("the power cycle is recorded", lambda: home.history(running)[-2:] == ["on", "off"])
    history = home.history(running)
    assert history[history.index("off") :] == ["off", "on", "off"]
    assert (lab.commands, home.complaints()) == (["on", "off"], [])


def test_wake_button_powers_the_machine_on_and_keeps_the_mode(lab, home, start_bridge):
    machine = lab.machine.replace("-", "_")
    button, mode = f"button.{machine}_wake", f"select.{machine}_mode"
    lab.manager()
    start_bridge()
    until_states(lab, home, {button: "unknown", f"sensor.{machine}_status": "Off"})
    home.call("services/button/press", {"entity_id": button})
    until_states(lab, home, {f"binary_sensor.{machine}_running": "on", mode: "auto"})
    lab.pool.until("the machine is powered on", lambda: lab.commands == ["on"])
    assert home.complaints() == []


def test_mode_off_that_is_not_offered_is_shown_but_cannot_be_changed(lab, home, start_bridge):
    mode, actor = f"select.{lab.machine.replace('-', '_')}_mode", Actor(lab.pool.client, lab.pool.clock, "alice")
    bridge = start_bridge(controls=["--control=mode"])
    until_states(lab, home, {mode: "auto"})
    assert home.options(mode) == ["on", "auto"]
    set_off(actor, lab.slot, None)
    until_states(lab, home, {mode: "off"})
    assert home.options(mode) == ["off"]
    home.call("services/select/select_next", {"entity_id": mode})
    bridge.until_logged("nothing to change")
    set_auto(actor, lab.slot)
    until_states(lab, home, {mode: "auto"})
    home.call("services/select/select_next", {"entity_id": mode})
    until_states(lab, home, {mode: "on"})
    assert home.complaints() == []


def test_nothing_is_promised_while_the_operator_is_stopped_or_the_pool_is_frozen(lab, home, start_bridge):
    machine, until = lab.machine.replace("-", "_"), partial(until_states, lab, home)
    operator, mode = f"binary_sensor.{machine}_operator", f"select.{machine}_mode"
    status, reason, last_command = (f"sensor.{machine}_{name}" for name in ("status", "reason", "last_command"))
    nothing_happens = f"Done (Mode): nothing happens to {lab.machine} now"
    with closing(lab.manager()):
        start_bridge()
        until({operator: "on", reason: "not requested"})
        home.turn("on", "switch.pool_pool_freeze")
        until({"switch.pool_pool_freeze": "on"})
        home.select("on", mode)
        until({mode: "on"})
        assert home.states()[last_command].startswith(f"{nothing_happens}: pool pool is frozen until")
        home.select("auto", mode)
        until({mode: "auto", reason: "not requested"})
    until({operator: "off", status: "unknown", reason: OperatorStatus.STOPPED.warning})
    home.turn("off", "switch.pool_pool_freeze")
    until({"switch.pool_pool_freeze": "off"})
    home.select("on", mode)
    until({mode: "on"})
    assert home.states()[last_command].startswith(f"{nothing_happens}, because the operator is not running")
    assert lab.commands == []

    with closing(lab.manager()):
        until({operator: "on", status: "On"})
        assert home.states()[reason].startswith("requested by")
    assert home.complaints() == []


def test_copy_of_the_cluster_leaves_the_devices_alone(lab, home, start_bridge):
    mode = f"select.{lab.machine.replace('-', '_')}_mode"
    original = start_bridge()
    until_states(lab, home, {mode: "auto"})
    start_bridge("--namespace=default").until_logged("Set the Helm value homeAssistant.clusterName")
    home.select("on", mode)
    until_states(lab, home, {mode: "on"})
    assert ("not connected" in original.log(), home.complaints()) == (False, [])
