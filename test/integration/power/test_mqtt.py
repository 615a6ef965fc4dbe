"""The MQTT driver against a real mosquitto broker."""

import contextlib
import gc
import re
import threading
import time

import pytest
import yaml
from devices.mqtt import MqttPlug, ShellyGen1MqttPlug, ShellyMqttPlug, TasmotaMqttPlug
from devices.ssh import SshMachine
from driver_pages import PAGES, PageCommand, PageSlot

from homelab_autoscaler.power import switching
from homelab_autoscaler.power.driver import ConnectError, DeviceState, NoMeterError
from homelab_autoscaler.power.drivers import mqtt
from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.power.result import ExitCode
from homelab_autoscaler.power.transport import mqtt_client

pytestmark = pytest.mark.partners
AVAILABILITY = {"availabilityTopic": f"{MqttPlug.TOPIC}/availability"}


@pytest.fixture
def plug(tmp_path):
    with MqttPlug(tmp_path) as plug:
        yield plug


@pytest.fixture
def tasmota(tmp_path):
    with TasmotaMqttPlug(tmp_path) as plug:
        yield plug


@pytest.fixture
def open_driver(runner):
    with contextlib.ExitStack() as cleanup:

        def open_for(device, **changes):
            settings = mqtt.MqttDriver.model.model_validate(device.settings() | changes)
            return cleanup.enter_context(contextlib.closing(mqtt.MqttDriver(settings, runner.context(device.secrets))))

        yield open_for


@pytest.fixture
def short_waits(monkeypatch):
    """Shorten the waits for a message that never arrives."""
    monkeypatch.setattr(mqtt, "_RESPONSE_TIMEOUT", 0.1)


@pytest.fixture
def tuya(plug, monkeypatch):
    """A plug whose meter Zigbee2MQTT cannot read on request."""
    monkeypatch.setattr(mqtt, "_POWER_QUERY_TEST_TIMEOUT", 0.1)
    plug.readable = {"state"}
    return plug


# paho does not close the socket of a failed TLS handshake.
@pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning")
def test_broker_certificate_is_verified_against_the_ca(runner, plug):
    secure = {"broker": f"mqtts://127.0.0.1:{plug.secure_port}", "caSecretName": "device"}
    assert (
        runner.switch(plug, PowerAction.ON, {**plug.secrets, "ca.crt": plug.stranger}, **secure) is ExitCode.CREDENTIALS
    )
    gc.collect()  # Collect the leaked socket now, so that its warning does not fail a later test.
    assert runner.switch(plug, PowerAction.ON, {**plug.secrets, "ca.crt": plug.authority}, **secure) is ExitCode.DONE, (
        runner.messages
    )


def test_retained_state_of_a_disconnected_plug_is_ignored(runner, plug, limit_requests, monkeypatch):
    assert runner.switch(plug, PowerAction.ON) is ExitCode.DONE, runner.messages
    plug.unplug()
    monkeypatch.setattr(switching, "INITIAL_READ_TIMEOUT", 0)
    limit_requests(3)
    assert runner.switch(plug, PowerAction.ON) is ExitCode.CONNECTION, runner.messages
    assert "the plug published nothing on" in runner.messages[-1]


@pytest.mark.usefixtures("short_waits")
def test_plug_without_a_query_topic_is_confirmed_by_its_state_message(runner, plug):
    assert runner.switch(plug, PowerAction.ON, queryTopic=None) is ExitCode.DONE, runner.messages
    assert "powered on" in runner.messages[-1]


@pytest.mark.usefixtures("short_waits")
def test_offline_plug_gets_no_command(runner, plug):
    plug.unplug()
    assert runner.switch(plug, PowerAction.ON, queryTopic=None, **AVAILABILITY) is ExitCode.CONNECTION, runner.messages
    assert "the plug is offline" in runner.messages[-1]
    plug.plug_in()
    assert plug.commands() == []


def test_command_does_not_run_when_a_disconnected_plug_returns(plug, open_driver, monkeypatch):
    monkeypatch.setattr(mqtt_client, "MQTT_MESSAGE_EXPIRY", 1)
    plug.unplug()
    open_driver(plug).power_off()
    threading.Event().wait(2.1)  # mosquitto counts whole seconds.
    plug.plug_in()
    assert open_driver(plug).read() is DeviceState.OFF  # The plug handles its messages in order.
    assert plug.commands() == []


def test_optimistic_state_is_not_the_state_of_the_relay(plug, open_driver):
    plug.machine.ignores_commands = True
    driver, receive, command = open_driver(plug), plug.receive, []

    def receive_command_late(topic, payload):
        if topic.endswith("/set"):
            command.append((topic, payload))
        elif command:
            receive(*command.pop())
        else:
            receive(topic, payload)

    plug.receive = receive_command_late
    driver.power_on()
    assert driver.read() is DeviceState.OFF


@pytest.mark.usefixtures("short_waits")
@pytest.mark.parametrize("last_seen", ["2020-01-01T10:00:00.123Z", 1577872800123])
def test_message_with_an_old_last_seen_is_ignored(plug, open_driver, limit_requests, last_seen):
    plug.cache["last_seen"] = int(time.time() * 1000)
    driver = open_driver(plug)
    assert driver.read() is DeviceState.OFF
    assert driver.watts().report_id == str(plug.cache["last_seen"])
    plug.cache["last_seen"] = last_seen
    limit_requests(1.5)
    with pytest.raises(ConnectError, match="last_seen"):
        driver.read()


def test_cached_power_is_a_report_only_when_it_changes(runner, tuya, open_driver):
    """A TS011F keeps its last power for ever: https://github.com/Koenkk/zigbee2mqtt/issues/17600."""
    tuya.cache["power"] = 0
    driver = open_driver(tuya)
    assert driver.watts().age == float("inf")
    tuya.report(power=2).wait_for_publish(30)
    changed = driver.watts()
    runner.clock.wait(100)
    tuya.report(voltage=230).wait_for_publish(30)
    repeated = driver.watts()
    assert (changed.watts, changed.age < 100) == (2, True)
    assert (repeated.report_id, repeated.age >= 100) == (changed.report_id, True)
    assert "filtered_cache" in open_driver(tuya, idleBelowWatts=8).check(DeviceState.ON)


def test_cached_power_on_its_own_topic_is_no_report(tuya, open_driver):
    """With `output: attribute_and_json`, Zigbee2MQTT also repeats each cached value on a topic of its own."""
    driver = open_driver(tuya, powerTopic=f"{tuya.TOPIC}/power", powerField="")
    assert driver.watts() is None
    tuya.publish(f"{tuya.TOPIC}/power", "0").wait_for_publish(30)
    assert driver.watts().age == float("inf")


def test_unchanged_power_is_a_new_report_with_filtered_cache(tuya, open_driver):
    # A report with a cached state counts as the reply to a query. The real reply could then follow the next report.
    tuya.filtered_cache = {"power", "state"}
    driver, reports = open_driver(tuya), set()
    assert driver.watts() is None
    for _ in range(2):
        tuya.report(power=2).wait_for_publish(30)
        reports.add(driver.watts().report_id)
    assert reports == {*reports, driver.watts().report_id}
    assert len(reports) == 2


def test_power_that_stays_cached_after_the_relay_opened_is_no_welded_contact(runner, tuya):
    """See https://github.com/Koenkk/zigbee2mqtt/issues/17627."""
    tuya.machine.on, tuya.cache["power"] = True, 60
    assert runner.switch(tuya, PowerAction.OFF) is ExitCode.DONE, runner.messages


@pytest.mark.parametrize("meter", [{"powerField": "StatusSNS.ENERGY.Watts"}, {}], ids=["missing", "array"])
def test_reply_without_a_single_power_value_is_no_meter(tasmota, open_driver, meter):
    tasmota.relays = 2
    with pytest.raises(NoMeterError):
        open_driver(tasmota, stateField="StatusSTS.POWER2", **meter).watts()


@pytest.mark.usefixtures("short_waits")
def test_wrong_state_field_is_reported_before_any_command(runner, tasmota):
    """With SetOption26, POWER becomes POWER1: https://github.com/jneilliii/OctoPrint-TasmotaMQTT/issues/18."""
    tasmota.set_option_26 = True
    assert runner.switch(tasmota, PowerAction.ON) is ExitCode.SETTING, runner.messages
    assert "Check stateField" in runner.messages[-1]
    assert tasmota.commands() == []


def test_query_that_would_switch_the_plug_is_not_sent(runner, tasmota):
    assert (
        runner.switch(tasmota, PowerAction.QUERY, queryTopic="cmnd/desk-6/POWER", queryPayload="0") is ExitCode.SETTING
    )


@pytest.mark.parametrize(
    ("topic", "code", "fix"),
    [
        ("locked/get", ExitCode.REJECTED, "Allow the user to publish to locked/get"),
        ("typo/get", ExitCode.CONNECTION, "no client subscribes to typo/get"),
    ],
)
def test_query_that_reaches_no_plug_names_the_topic(runner, plug, topic, code, fix):
    assert runner.switch(plug, PowerAction.ON, queryTopic=topic) is code, runner.messages
    assert fix in runner.messages[-1]


def test_driver_reconnects_after_a_broker_restart(plug, open_driver):
    driver = open_driver(plug)
    assert driver.read() is DeviceState.OFF
    plug.stop()
    with pytest.raises(ConnectError):
        driver.read()
    plug.machine.on = True
    with plug:
        assert driver.read() is DeviceState.ON


@pytest.mark.parametrize(
    ("slot", "kind"),
    [
        (PageSlot("mqtt.md", "desk-5"), MqttPlug),
        (PageSlot("mqtt.md", "desk-6"), TasmotaMqttPlug),
        pytest.param(PageSlot("mqtt.md", "desk-8"), ShellyMqttPlug, marks=pytest.mark.exhaustive),
        (PageSlot("mqtt.md", "desk-9"), ShellyGen1MqttPlug),
    ],
    ids=lambda value: getattr(value, "name", ""),
)
def test_documented_slot_powers_on_and_off(runner, tmp_path, slot, kind):
    with kind(tmp_path) as plug, SshMachine(tmp_path) as host:
        plug.machine.load = host.machine
        assert slot.run(runner, PowerAction.ON, plug) is ExitCode.DONE, runner.messages
        assert "draws 60 W" in runner.messages[-1]
        assert slot.run(runner, PowerAction.OFF, host, plug) is ExitCode.DONE, runner.messages
        assert (host.commands(), plug.commands()) == (["off"], ["on", "off"])


@pytest.mark.parametrize(
    ("row", "attributes"),
    [("`SetOption26`", {"set_option_26": True}), ("Second of", {"relays": 2}), ("Tasmota before", {})],
)
def test_documented_tasmota_variants_switch_and_measure(tasmota, open_driver, row, attributes):
    (line,) = (line for line in (PAGES / "mqtt.md").read_text().splitlines() if line.startswith(f"| {row}"))
    vars(tasmota).update(attributes)
    driver = open_driver(tasmota, **yaml.safe_load("\n".join(re.findall(r"`(\w+: .+?)`", line))))
    driver.power_on()
    assert (driver.read(), driver.watts().watts) == (DeviceState.ON, 60)


def test_documented_command_shows_the_state(plug):
    plug.report(state="ON").wait_for_publish(30)
    replacements = {"10.0.0.5": f"127.0.0.1 -p {plug.port} -C 1", "change-me": plug.secrets["password"]}
    assert '"ON"' in PageCommand("mqtt.md", "mosquitto_sub").run(replacements)
