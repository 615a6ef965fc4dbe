"""Shelly and Tasmota plugs. The replies follow Shelly's API reference and support_command.ino in Tasmota."""

import json
import re

import pytest
from devices.http import PASSWORD, Shelly, ShellyGen1, Tasmota
from devices.scripted import ScriptedServer
from devices.ssh import SshMachine
from driver_pages import PageCommand, PageSlot

from homelab_autoscaler.power.driver import NoMeterError
from homelab_autoscaler.power.drivers.plug import PlugDriver
from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.power.result import ExitCode

ON, OFF = {"ison": True}, {"ison": False}
NO_METER = "no meter"


class Plug(ScriptedServer):
    """Serves `pages` to the `plug` driver, and records the requests that would switch a relay."""

    driver = "plug"

    def __init__(self, kind, pages, entity=None):
        super().__init__(pages)
        self._settings = {"kind": kind, "entity": entity}

    def settings(self):
        return {"address": self.address, **self._settings}

    def serve(self, request, method):
        self.machine.ledger += re.findall(r"turn=\w+|Switch\.Set|Power\d%20\w+", request.path)
        super().serve(request, method)


def meter(power, **fields):
    return {"power": power, "is_valid": True, "timestamp": 0, "counters": [0, 0, 0], "total": 120, **fields}


def gen1(model, relays, entity=None, auto_off=0.0, **status):
    pages = {"/shelly": {"type": model}, "/status": {"relays": relays, **status}, "/relay/0": {"auto_off": auto_off}}
    return Plug("shelly", pages | {"turn=on": ON, "turn=off": OFF}, entity)


def gen2(entity="0", *, auto_off=False, **status):
    pages = {"/shelly": {"gen": 2}, f"Status?id={entity}": status, f"Config?id={entity}": {"auto_off": auto_off}}
    return Plug("shelly", pages | {"}": {"was_on": False}}, entity)


def tasmota(relays, entity=None, energy=None, pulse_time=0, **status):
    pages = {"Status%200": {"Status": status, "StatusSTS": relays, "StatusSNS": {"ENERGY": energy}}}
    pages["PulseTime1"] = {"PulseTime1": {"Set": pulse_time, "Remaining": 0}}
    return Plug("tasmota", pages | {"%20ON": relays, "%20OFF": relays}, entity)


TWO_RELAYS = {"POWER1": "OFF", "POWER2": "ON"}
READINGS = {
    "Shelly 1": (gen1("SHSW-1", [ON], meters=[{"power": 0, "is_valid": True}]), "on", NO_METER, None),
    "Shelly 1L": (gen1("SHSW-L", [ON], meters=[meter(0)]), "on", NO_METER, None),
    "Gen1 with a constant": (gen1("other", [ON], meters=[{"power": 60, "is_valid": True}]), "on", NO_METER, None),
    "Shelly 1PM with a failed self-check": (gen1("SHSW-PM", [ON], meters=[meter(0, is_valid=False)]), "on", None, 2),
    "Shelly 2": (gen1("SHSW-21", [OFF, ON], meters=[meter(7)]), "off", NO_METER, None),
    "Shelly 2.5": (gen1("SHSW-25", [OFF, ON], "1", meters=[meter(0), meter(7)]), "on", 7, 2),
    "Shelly EM": (gen1("SHEM", [ON], emeters=[meter(0), meter(7)]), "on", NO_METER, None),
    "Gen1 without a state": (gen1("SHSW-1", [{}]), "unknown", NO_METER, None),
    "Shelly Plus 1": (gen2(output=True), "on", NO_METER, None),
    "Shelly add-on relay": (gen2("100", output=True), "on", NO_METER, None),
    "Shelly Pro 4PM": (gen2("3", output=True, apower=7, aenergy={"total": 5}), "on", 7, 5),
    "Gen2 without a value": (gen2(output=True, apower=None), "on", None, None),
    "Tasmota without a meter": (tasmota({"POWER": "ON"}), "on", NO_METER, None),
    "Tasmota with two meters": (
        tasmota(TWO_RELAYS, None, {"Power": [3, 4], "Total": [1, 2]}),
        "off",
        3,
        1000,
    ),
    "Tasmota with one total": (tasmota(TWO_RELAYS, "2", {"Power": [3, 4], "Total": 9}), "on", 4, None),
    "Tasmota power strip": (tasmota(TWO_RELAYS, "2", {"Power": 0, "Total": 9}), "on", NO_METER, None),
    "Tasmota with three phases": (tasmota({"POWER": "ON"}, None, {"Power": [0, 60, 0]}), "on", NO_METER, None),
    # https://github.com/jneilliii/OctoPrint-Tasmota/issues/150
    "Tasmota with StateText": (tasmota({"POWER1": "0", "POWER2": "1"}, "2", Power="10"), "on", NO_METER, None),
    # https://github.com/arendst/Tasmota/issues/3656
    "Tasmota with inverted StateText": (tasmota({"POWER": "1"}, Power=0), "off", NO_METER, None),
}


@pytest.mark.parametrize(("plug", "state", "watts", "watt_hours"), READINGS.values(), ids=READINGS)
def test_only_a_meter_of_this_relay_gives_a_reading(runner, plug, state, watts, watt_hours):
    with plug:
        driver = PlugDriver(PlugDriver.model.model_validate(plug.settings()), runner.context({}))
        assert (driver.read(), driver.watt_hours()) == (state, watt_hours)
        try:
            draw = driver.watts()
        except NoMeterError:
            assert watts == NO_METER
        else:
            assert (draw and draw.watts) == watts


@pytest.mark.parametrize("action", [PowerAction.ON, PowerAction.OFF])
def test_shelly_1_without_a_meter_does_not_remove_power(runner, action):
    """It reports a valid draw of 0 W: https://github.com/evcc-io/evcc/pull/2533."""
    with gen1("SHSW-1", [ON], meters=[{"power": 0, "is_valid": True}]) as plug:
        runner.switch(plug, action, idleBelowWatts=8)
    assert "no power meter" in runner.messages[-1]
    assert plug.commands() == []


WEB_LOG_WARNING = {"WARNING": "Enable weblog 2 if response expected"}
REFUSALS = {
    "Gen1 timer": (gen1("SHSW-1", [OFF], auto_off=600.0), PowerAction.ON, ExitCode.SETTING, "auto-off timer"),
    "Gen2 timer": (gen2(auto_off=True, output=False), PowerAction.ON, ExitCode.SETTING, "auto-off timer"),
    "timer in a probe": (gen2(auto_off=True, output=True), PowerAction.QUERY, ExitCode.SETTING, "auto-off timer"),
    "PulseTime": (tasmota({"POWER": "OFF"}, pulse_time=700), PowerAction.ON, ExitCode.SETTING, "PulseTime1"),
    "PowerLock": (tasmota(TWO_RELAYS, "2", PowerLock="10"), PowerAction.OFF, ExitCode.REJECTED, "PowerLock2 0"),
    "always on": (tasmota({"POWER": "ON"}, PowerOnState=4), PowerAction.OFF, ExitCode.REJECTED, "PowerOnState 3"),
    "all relays": (tasmota(TWO_RELAYS, "0", Power=2), PowerAction.OFF, ExitCode.SETTING, "has no relay 0"),
    "Tasmota relay": (tasmota({"POWER": "ON"}, "2"), PowerAction.OFF, ExitCode.SETTING, "has no relay 2"),
    "Shelly relay": (gen1("SHSW-25", [ON, ON], "2"), PowerAction.OFF, ExitCode.SETTING, "has 2 relays"),
    "entity": (Plug("shelly", {}, "a"), PowerAction.OFF, ExitCode.SETTING, "is not a relay number"),
    "other vendor": (Plug("shelly", {"": "text"}), PowerAction.OFF, ExitCode.SETTING, "not from Shelly"),
    "no response": (Plug("tasmota", {"": None}), PowerAction.OFF, ExitCode.CONNECTION, "cannot connect"),
    "unknown command": (Plug("tasmota", {"": {"Command": "Unknown"}}), PowerAction.OFF, ExitCode.REJECTED, "Status 0"),
    "warning": (Plug("tasmota", {"": WEB_LOG_WARNING}), PowerAction.OFF, ExitCode.REJECTED, "Run WebLog 2"),
}


@pytest.mark.parametrize(("plug", "action", "code", "message"), REFUSALS.values(), ids=REFUSALS)
def test_problem_is_named_before_a_command_is_sent(runner, plug, action, code, message):
    with plug:
        assert runner.switch(plug, action) is code, runner.messages
    assert message in runner.messages[-1]
    assert plug.commands() == []


@pytest.mark.parametrize(
    ("plug", "fault"),
    [
        (gen1("SHSW-PM", [OFF | {"overpower": True}]), "overpower"),
        (gen1("SHSW-PM", [OFF], overtemperature=True), "overtemp"),
        (gen2(output=False, errors=["overtemp"]), "overtemp"),
    ],
)
def test_shelly_that_trips_is_turned_on_once_and_the_cause_is_named(runner, plug, fault):
    with plug:
        assert runner.switch(plug, PowerAction.ON) is ExitCode.UNCONFIRMED
    assert f"the plug turned itself off ({fault})" in runner.messages[-1]
    assert len(plug.commands()) == 1


def test_tasmota_command_that_returns_only_a_warning_is_read_back(runner, tmp_path):
    """The command runs nevertheless: https://github.com/arendst/Tasmota/issues/4553."""

    class Quiet(Tasmota):
        def answer(self, method, path, query, body):
            response = super().answer(method, path, query, body)
            return (200, WEB_LOG_WARNING) if query["cmnd"].startswith("Power") else response

    with Quiet(tmp_path) as plug:
        assert runner.switch(plug, PowerAction.ON) is ExitCode.DONE, runner.messages
    assert plug.commands() == ["on"]


class ShellyFirmware2(Shelly):
    """Issues a few nonces, and then answers 429. It also answers 429 to a nonce that it has evicted."""

    def __init__(self, folder):
        super().__init__(folder)
        self.free_nonces = ["6a1f", "7b20"]
        self.evict_at_command = False

    def serve(self, request, method):
        login = request.headers.get("Authorization")
        if method == "POST" and self.evict_at_command:
            self.nonce, self.evict_at_command = "evicted", False
        if request.path == "/shelly" or (login and self.nonce in login):
            super().serve(request, method)
        elif not login and self.free_nonces:
            self.nonce = self.free_nonces.pop()
            super().serve(request, method)
        else:
            request.send_error(429)


@pytest.mark.parametrize("evicts", [False, True])
def test_shelly_nonce_is_reused_until_it_is_evicted(runner, tmp_path, evicts):
    """See https://github.com/openhab/openhab-addons/issues/21179 and, for eviction,
    https://github.com/home-assistant/core/issues/178327.
    """
    with ShellyFirmware2(tmp_path) as plug:
        plug.evict_at_command = evicts
        assert runner.switch(plug, PowerAction.ON) is ExitCode.DONE, runner.messages
    assert plug.commands() == ["on"]


@pytest.mark.exhaustive
def test_documented_slot_powers_on_and_removes_power_after_the_shutdown(runner, tmp_path):
    slot = PageSlot("plug.md", "desk-1")
    with Shelly(tmp_path) as plug, SshMachine(tmp_path) as host:
        plug.challenge = lambda *_: None  # The example has no password.
        plug.machine.load = host.machine
        for action in (PowerAction.ON, PowerAction.QUERY, PowerAction.OFF):
            assert slot.run(runner, action, plug, host) is ExitCode.DONE, runner.messages
    assert (plug.commands(), host.commands()) == (["on", "off"], ["off"])


@pytest.mark.partners
def test_documented_curl_commands_identify_the_plugs(tmp_path):
    with ShellyGen1(tmp_path) as shelly, Tasmota(tmp_path) as plug:
        assert "SHPLG" in PageCommand("plug.md", "curl http").run({"http://10.0.0.41": shelly.address})
        replacements = {"http://10.0.0.42": plug.address, "?": f"?user=admin&password={PASSWORD}&"}
        assert "StatusSTS" in json.loads(PageCommand("plug.md", 'curl "').run(replacements))


def test_tasmota_without_its_http_api_names_the_option(runner, tmp_path):
    with Tasmota(tmp_path) as plug:
        plug.has_http_api = False
        assert runner.switch(plug, PowerAction.ON) is ExitCode.CONNECTION
    assert runner.messages[-1].endswith("run SetOption128 1 in its console")
    assert runner.switch(plug, PowerAction.ON) is ExitCode.CONNECTION
    assert "SetOption128" not in runner.messages[-1], "the port is closed now"
