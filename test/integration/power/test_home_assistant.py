"""The Home Assistant driver. Tests with the `home` fixture run against the stand-in and against the real server."""

from datetime import UTC, datetime, timedelta

import pytest
from devices.home_assistant import HomeAssistant, HomeAssistantServer, RealHomeAssistant
from devices.ssh import SshMachine
from driver_pages import PageSlot

from homelab_api.drivers import Plug
from homelab_autoscaler.power.drivers import home_assistant
from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.power.result import ExitCode

BUTTON = {"entity": "button.rack_1", "stateEntity": "binary_sensor.rack_1", "offEffect": "shutdown"}
POWER = "sensor.rack_1_power"
REAL = pytest.param("real", marks=pytest.mark.home_assistant)


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    started = HomeAssistantServer(tmp_path_factory.mktemp("home-assistant"))
    yield started
    started.process.stop()


@pytest.fixture(params=["stand-in", REAL])
def home(request, tmp_path):
    is_real = request.param == "real"
    with RealHomeAssistant(tmp_path, request.getfixturevalue("server")) if is_real else HomeAssistant(tmp_path) as one:
        yield one


def start_machine(home):
    home.machine.on = True
    home.settle()


@pytest.fixture
def read_meter(runner, home):
    def read():
        driver = home_assistant.HomeAssistantDriver(Plug.model_validate(home.settings()), runner.context(home.secrets))
        try:
            return driver.watts()
        finally:
            driver.close()

    return read


@pytest.mark.slow
def test_documented_switch_boots_the_machine_and_turns_off_after_its_shutdown(runner, home, tmp_path):
    slot, names = PageSlot("home-assistant.md", "desk-4"), {"desk_4": "rack_1"}
    assert slot.run(runner, PowerAction.ON, home, replace=names) is ExitCode.DONE, runner.messages
    with SshMachine(tmp_path) as host:
        relay_command = home.machine.command
        host_command = host.machine.command

        def shut_down(*, on):
            host_command(on=on)
            home.set_state("switch.rack_1", "on")
            home.machine.on = False

        def open_relay(*, on):
            relay_command(on=on)
            home._fixed.clear()

        host.machine.command, home.machine.command = shut_down, open_relay
        assert slot.run(runner, PowerAction.OFF, host, home, replace=names) is ExitCode.DONE, runner.messages
        assert host.commands() == ["off"]
    assert home.commands() == ["on", "off"]


def test_documented_button_is_pressed_only_if_the_state_must_change(runner, home):
    slot = PageSlot("home-assistant.md", "desk-5")
    for action in (
        PowerAction.OFF,
        PowerAction.ON,
        PowerAction.ON,
        PowerAction.QUERY,
        PowerAction.OFF,
        PowerAction.OFF,
    ):
        assert slot.run(runner, action, home, replace={"desk_5": "rack_1"}) is ExitCode.DONE, runner.messages
    assert home.commands() == ["on", "off"]


def test_documented_scripts_run_once_and_say_that_the_result_is_unconfirmed(runner, home):
    slot = PageSlot("home-assistant.md", "desk-6")
    for action in (PowerAction.QUERY, PowerAction.ON, PowerAction.OFF):
        assert slot.run(runner, action, home, replace={"desk_6": "rack_1"}) is ExitCode.DONE, runner.messages
    assert home.commands() == ["on", "off"]
    assert "set stateEntity" in runner.messages[-1]


def test_momentary_switch_is_turned_on_for_both_commands(runner, home):
    for action in (PowerAction.ON, PowerAction.OFF):
        settings = {**BUTTON, "entity": "switch.rack_1_pulse", "toggle": True}
        assert runner.switch(home, action, **settings) is ExitCode.DONE, runner.messages
    assert home.commands() == ["on", "off"]


@pytest.mark.parametrize(
    ("entity", "state"),
    [("binary_sensor.rack_1", "unknown"), ("binary_sensor.rack_1", "unavailable"), ("button.rack_1", "unavailable")],
)
def test_button_is_not_pressed_unless_it_and_its_sensor_work(runner, home, entity, state):
    start_machine(home)
    home.set_state(entity, state)
    assert runner.switch(home, PowerAction.ON, **BUTTON) in {ExitCode.CONNECTION, ExitCode.REJECTED}, runner.messages
    assert home.commands() == []


def test_button_without_effect_is_not_pressed_again(runner, home):
    home.machine.ignores_commands = True
    assert runner.switch(home, PowerAction.ON, **BUTTON) is ExitCode.UNCONFIRMED, runner.messages
    assert home.commands() == ["on"]


@pytest.mark.parametrize("field", ["entity", "stateEntity"])
def test_missing_entity_is_named(runner, home, field):
    assert runner.switch(home, PowerAction.ON, **{**BUTTON, field: "button.rack_7"}) is ExitCode.SETTING
    assert f"no button.rack_7. Correct {field}" in runner.messages[-1]


def test_wrong_token_is_reported(runner, home):
    assert runner.switch(home, PowerAction.ON, home.wrong_secrets) is ExitCode.CREDENTIALS, runner.messages


@pytest.mark.parametrize("state", ["unknown", "unavailable"])
def test_power_sensor_without_a_value_does_not_block_power_on(runner, home, state):
    home.set_state(POWER, state)
    assert runner.switch(home, PowerAction.ON, idleBelowWatts=8) is ExitCode.DONE, runner.messages
    assert home.commands() == ["on"]


def test_assumed_state_is_not_taken_for_the_real_one(runner, home):
    """An optimistic switch shows its last command: https://github.com/home-assistant/core/issues/21386."""
    home.set_state("switch.rack_1", "on", assumed_state=True)
    assert runner.switch(home, PowerAction.ON) is ExitCode.DONE, runner.messages
    assert home.commands() == ["on"]


@pytest.mark.parametrize(("state", "unit", "watts"), [("0.06", "kW", 60), ("60000", "mW", 60), ("60", "W", 60)])
def test_power_is_converted_to_watts(home, read_meter, state, unit, watts):
    home.set_state(POWER, state, unit_of_measurement=unit)
    assert read_meter().watts == pytest.approx(watts)


@pytest.mark.parametrize("unit", ["A", "kWh", "%"])
def test_sensor_of_another_quantity_keeps_the_power_on(runner, home, unit):
    start_machine(home)
    home.set_state(POWER, "0.3", unit_of_measurement=unit)
    assert runner.switch(home, PowerAction.OFF, idleBelowWatts=8) is not ExitCode.DONE
    assert f"the unit of {POWER}" in runner.messages[-1]
    assert home.commands() == []


@pytest.mark.parametrize("home", [REAL], indirect=True)
@pytest.mark.parametrize(("group", "sees_repeats"), [("system-admin", True), ("system-users", False)])
def test_repeated_value_is_a_new_report_for_an_administrator(home, read_meter, monkeypatch, group, sees_repeats):
    """The REST API hides such reports: https://github.com/home-assistant/core/issues/181392."""
    monkeypatch.setattr(home_assistant, "_CACHED_REPORT_AGE", -10)
    home.secrets = {"token": home.home_assistant.tokens[group]}
    home.set_state(POWER, "0.0", unit_of_measurement="W")
    first = read_meter()
    assert read_meter().report_id == first.report_id
    home.settle()
    assert (read_meter().report_id != first.report_id) is sees_repeats


@pytest.mark.parametrize("home", ["stand-in"], indirect=True)
@pytest.mark.parametrize("action", [PowerAction.ON, PowerAction.OFF])
def test_old_report_keeps_the_power_on(runner, home, action):
    """See https://github.com/home-assistant/core/issues/66020."""
    start_machine(home)
    home.set_state(POWER, "0.0", unit_of_measurement="W")
    home.reports_stopped_at = datetime.now(UTC) - timedelta(minutes=10)
    assert runner.switch(home, action, idleBelowWatts=8) is ExitCode.REJECTED
    assert "the meter's last report is" in runner.messages[-1]
    assert home.commands() == []


@pytest.mark.parametrize("home", ["stand-in"], indirect=True)
def test_job_waits_while_home_assistant_starts(runner, home):
    home.is_starting = True
    ready_at = runner.clock.monotonic() + 45
    home.settle = lambda: setattr(home, "is_starting", runner.clock.monotonic() < ready_at)
    assert runner.switch(home, PowerAction.ON) is ExitCode.DONE, runner.messages
    assert home.commands() == ["on"]
