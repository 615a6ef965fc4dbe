"""The `http` driver, and the examples on its pages."""

import json
from urllib.parse import parse_qs, unquote, urlsplit
from xml.etree import ElementTree as ET

import pytest
from devices.http import PASSWORD
from devices.http_apis import EspHomeButton, EspHomePlug, MikroTik, Nginx, SleepOnLan, TuringPi
from devices.scripted import ScriptedServer
from devices.ssh import SshMachine
from driver_pages import PageCommand, PageSlot, PageYaml

from homelab_api.v2alpha1 import Node
from homelab_autoscaler.lifecycle.jobs.command import build_power_probe_command
from homelab_autoscaler.power.drivers.http import HttpDriver
from homelab_autoscaler.power.request import DriverStep, PowerAction, PowerRequest
from homelab_autoscaler.power.result import ExitCode

COMMANDS = {"powerOn": {"path": "/on"}, "powerOff": {"path": "/off"}, "offEffect": "shutdown"}
STATUS = {"path": "/state", "onValues": ["on", "true", "1"], "offValues": ["off", "false", "0"]}
AWKWARD = "Xq7z \"'<&=/?#%41+\\$(secret.token)"


class Api(ScriptedServer):
    """Serves `pages` to the `http` driver, and records each request as (target, headers)."""

    driver = "http"

    def __init__(self, pages, **settings):
        super().__init__(pages)
        self.requests = []
        self._settings = settings

    def settings(self):
        return {"address": self.address, "secretName": "device", **COMMANDS, **self._settings}

    def serve(self, request, method):
        self.requests.append((request.path, request.headers))
        super().serve(request, method)

    @property
    def targets(self):
        return [target for target, _ in self.requests]

    def open(self, runner):
        return HttpDriver(HttpDriver.model.model_validate(self.settings()), runner.context(self.secrets))


@pytest.mark.parametrize(
    ("rule", "response", "state"),
    [
        ({}, " ON\r\n", "on"),
        ({}, "not off", "unknown"),
        ({}, "", "unknown"),
        ({"field": "relays.1.ison"}, {"relays": [{"ison": True}, {"ison": False}]}, "off"),
        ({"field": "ports.1"}, {"ports": {"1": 1}}, "on"),
        ({"field": "relays.1.ison"}, {"relays": [{"ison": False}]}, "unknown"),
        ({"field": "on"}, {"on": None}, "unknown"),
        ({"field": "on"}, {"error": "off"}, "unknown"),
        ({"field": "on"}, "<html>off</html>", "unknown"),
        ({"pattern": r"outlet2=(\d)"}, "outlet1=1\noutlet2=0", "off"),
        ({"pattern": r"outlet2=(\d)?"}, "outlet2=", "unknown"),
        ({"pattern": "On|Off", "field": "text"}, {"other": "Off", "text": "Power is On"}, "on"),
    ],
)
def test_only_a_listed_value_is_on_or_off(runner, rule, response, state):
    with Api({"/state": response}, status=STATUS | rule) as api:
        assert api.open(runner).read() == state


@pytest.mark.parametrize(
    ("rule", "response", "watts"),
    [
        ({"unit": "mW"}, "4500", 4.5),
        ({"unit": "kW", "pattern": "(.*) kW"}, "0.5 kW", 500),
        ({"field": "value"}, {"value": None, "state": "NA"}, None),
        ({"field": "value"}, {"value": False}, None),
        ({}, "nan", None),
    ],
)
def test_meter_value_is_in_watts_and_a_missing_one_is_not_zero(runner, rule, response, watts):
    with Api({"/power": response}, meter={"path": "/power", **rule}) as api:
        draw = api.open(runner).watts()
    assert (draw and draw.watts) == watts


@pytest.mark.parametrize("action", [PowerAction.ON, PowerAction.OFF])
def test_button_is_not_pressed_while_the_value_is_in_neither_list(runner, action):
    with Api({"": "standby"}, status=STATUS, toggle=True) as api:
        assert runner.switch(api, action) is ExitCode.REJECTED
    assert set(api.targets) == {"/state"}


def test_value_that_is_in_neither_list_does_not_confirm_a_shutdown(runner):
    with Api({"": "standby"}, status=STATUS) as api:
        assert runner.switch(api, PowerAction.OFF) is ExitCode.UNCONFIRMED
    assert "(standby) is in neither onValues nor offValues" in runner.messages[-1]


def test_probe_soon_asks_for_a_field_and_does_not_quote_the_whole_response(runner):
    with Api({"": {"id": "wifi", "value": "sunshine", "on": True}}, status=STATUS) as api:
        assert runner.switch(api, PowerAction.QUERY) is ExitCode.REJECTED
    assert "Set status.field or status.pattern. To see the device's answer" in runner.messages[-1]
    assert "sunshine" not in runner.messages[-1]


@pytest.mark.parametrize(
    ("mistake", "fix"),
    [
        ({"auth": "basic"}, "Set auth: digest"),
        ({"auth": None}, "Set auth: digest"),
        ({"status": STATUS}, "Check status.path"),
        ({}, 'Check Secret "device"'),
    ],
)
def test_probe_names_the_setting_to_correct(runner, tmp_path, mistake, fix):
    with EspHomeButton(tmp_path) as button:
        settings = button.settings() | mistake
        button.settings = lambda: settings
        button.secrets = button.secrets if mistake else button.wrong_secrets
        assert runner.switch(button, PowerAction.QUERY) is not ExitCode.DONE
    assert fix in runner.messages[-1]


def test_probe_reports_the_state_of_a_relay_without_a_meter(runner):
    with Api({"": "on"}, status=STATUS, offEffect="cutPower", cutRunning=True) as api:
        assert runner.switch(api, PowerAction.QUERY) is ExitCode.DONE
    assert "the relay is on" in runner.messages[-1]


@pytest.mark.parametrize(
    ("content_type", "body", "decode"),
    [
        (None, '{"key": "$(secret.token)"}', lambda text: json.loads(text)["key"]),
        ("application/x-www-form-urlencoded", "key=$(secret.token)", lambda text: parse_qs(text)["key"][0]),
        ("text/xml", '<on key="$(secret.token)"/>', lambda text: ET.fromstring(text).get("key")),
        ("text/plain", "$(secret.token)", str),
    ],
)
def test_secret_value_arrives_unchanged_in_path_query_header_and_body(runner, content_type, body, decode):
    headers = {"X-Key": "Key $(secret.token)"} | ({"content-type": content_type} if content_type else {})
    request = {"method": "POST", "path": "/$(secret.token)/on?key=$(secret.token)", "headers": headers, "body": body}
    with Api({"": ""}, powerOn=request, auth="bearer") as api:
        assert runner.switch(api, PowerAction.ON, {"token": AWKWARD}) is ExitCode.DONE, runner.messages
    ((target, sent),) = api.requests
    url = urlsplit(target)
    assert [unquote(segment) for segment in url.path.split("/")] == ["", AWKWARD, "on"]
    assert parse_qs(url.query) == {"key": [AWKWARD]}
    assert (sent["X-Key"], sent["Authorization"]) == (f"Key {AWKWARD}", f"Bearer {AWKWARD}")
    assert sent.get_all("Content-Type") == [content_type or "application/json"]
    assert decode(*api.bodies) == AWKWARD


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"powerOn": {"path": "@127.0.0.2/on"}}, "powerOn.path"),
        ({"powerOn": {"path": "/on?outlet=#2"}}, "write # as %23"),
        ({"powerOn": {"path": "/on", "expect": "("}}, "powerOn.expect is not a regular expression"),
        ({"powerOn": {"path": "/$(secret.typo)"}}, 'has no key "typo"'),
        ({"powerOn": {"path": "/${secret.password}"}}, "Write $(secret.KEY)"),
        ({"powerOn": {"path": "/$(secret.password)"}, "secretName": None}, "Set secretName"),
        ({"powerOn": {"path": "/on", "headers": {"A": "$(secret.lines)"}}}, 'lines of Secret "device"'),
        ({"powerOn": {"path": "/on", "headers": {"A B": "c"}}}, 'header "A B" of powerOn'),
        ({"powerOn": {"path": "/off"}}, "set toggle: true"),
        ({"status": STATUS | {"path": "/off"}}, "status is the same request"),
        ({"meter": {"path": "/on"}}, "meter is the same request"),
        ({"status": STATUS | {"onValues": ["OFF"]}}, "a value in common"),
    ],
)
def test_probe_reports_a_mistake_in_any_request_and_sends_nothing(runner, settings, message):
    with Api({"": "on"}, **settings) as api:
        assert (
            runner.switch(api, PowerAction.QUERY, {"password": PASSWORD, "lines": "Xq7z\r\nB: c"}) is ExitCode.SETTING
        )
    assert message in runner.messages[-1]
    assert api.targets == []


def test_without_status_a_probe_sends_nothing_and_a_command_is_sent_once(runner):
    with Api({"": "done"}) as api:
        assert [runner.switch(api, action) for action in PowerAction] == [ExitCode.DONE] * 3
    assert api.targets == ["/on", "/off"]
    assert "cannot confirm" in runner.messages[0]


@pytest.mark.parametrize("response", [None, (504, ""), (302, "", ("Location", "/")), (307, "", ("Location", "/off"))])
def test_get_that_changes_the_state_is_not_repeated_or_redirected_after_an_unclear_response(runner, response):
    with Api({"": response}) as api:
        assert runner.switch(api, PowerAction.ON) is ExitCode.UNCONFIRMED
    assert api.targets == ["/on"]


def test_credentials_do_not_follow_a_redirect_to_another_host(runner):
    with (
        Api({"": "on"}) as other,
        Api({"": (307, "", ("Location", other.address))}, auth="basic", status=STATUS) as api,
    ):
        assert runner.switch(api, PowerAction.QUERY) is ExitCode.REJECTED
    assert other.targets == []


def test_digest_login_does_not_answer_a_basic_challenge(runner):
    with Api({"": (401, "", ("WWW-Authenticate", 'Basic realm="a"'))}, auth="digest") as api:
        assert runner.switch(api, PowerAction.ON) is ExitCode.CREDENTIALS
    assert api.logins == [None]


def test_shutdown_that_fails_with_status_200_is_not_followed_by_the_relay(runner, tmp_path):
    shutdown = {"path": "/off", "expect": r'"ok":\s*true'}
    with Api({"": {"ok": False, "error": "Not permitted"}}, powerOff=shutdown) as api, EspHomePlug(tmp_path) as plug:
        plug.machine.on = True
        steps = (DriverStep("http", api.settings()), DriverStep("http", plug.settings() | {"cutRunning": True}))
        assert (
            runner.run(PowerRequest(PowerAction.OFF, steps, 300), [], {"device": plug.secrets}) is ExitCode.UNCONFIRMED
        )
        assert "(Not permitted) does not match powerOff.expect" in runner.messages[-1]
        assert plug.machine.on
        api.pages = {"": {"ok": True}}
        assert runner.run(PowerRequest(PowerAction.OFF, steps, 300), [], {"device": plug.secrets}) is ExitCode.DONE
        assert not plug.machine.on


def test_power_is_not_removed_while_the_meter_shows_a_running_machine(runner, tmp_path):
    with EspHomePlug(tmp_path) as plug:
        plug.machine.on = True
        assert runner.switch(plug, PowerAction.OFF, idleBelowWatts=8) is ExitCode.REJECTED
    assert plug.commands() == []


def test_button_is_pressed_once_although_the_response_is_lost_and_the_machine_is_slow(runner, tmp_path):
    with EspHomeButton(tmp_path) as board:
        board.machine.on = board.machine.ignores_commands = True
        press = board.answer
        board.answer = lambda method, *request: (press(method, *request), (504, None))[method == "POST"]
        assert runner.switch(board, PowerAction.OFF) is ExitCode.UNCONFIRMED
    assert board.commands() == ["off"]


@pytest.mark.parametrize(
    ("http", "probed"),
    [({}, "plug"), ({"status": STATUS}, "http"), ({"status": STATUS, "offEffect": "cutPower"}, "plug")],
)
def test_probe_prefers_http_to_a_plug_only_if_it_reports_the_machine_itself(http, probed):
    def probe(startup):
        power = {"startup": startup, "shutdown": {"http": COMMANDS | http}}
        slot = Node.from_json({"metadata": {"name": "a"}, "spec": {"kubernetesNodeName": "a", "power": power}})
        return build_power_probe_command(slot, "image")

    assert [step.driver for step in probe({"plug": {}}).request.steps] == [probed]
    assert (probe({"wakeOnLan": {}}) is not None) == ("status" in http)


@pytest.mark.matrix
@pytest.mark.slow
@pytest.mark.parametrize(
    ("slot", "kind"),
    [
        pytest.param(PageSlot("http.md", "desk-7"), Nginx, marks=pytest.mark.partners),
        (PageSlot("http-recipes.md", "turing-1"), TuringPi),
        (PageSlot("http-recipes.md", "pi-2"), MikroTik),
    ],
)
def test_relay_recipe_powers_on_and_removes_power_after_the_shutdown(runner, tmp_path, slot, kind):
    with kind(tmp_path) as relay, SshMachine(tmp_path) as host:
        relay.machine.load = host.machine
        assert slot.run(runner, PowerAction.ON, relay, host) is ExitCode.DONE, runner.messages
        assert slot.run(runner, PowerAction.QUERY, relay, host) is ExitCode.DONE, runner.messages
        assert slot.run(runner, PowerAction.OFF, relay, host) is ExitCode.DONE, runner.messages
    assert (relay.commands(), host.commands()) == (["on", "off"], ["off"])


@pytest.mark.partners
def test_documented_curl_command_reads_the_switch(tmp_path):
    with EspHomePlug(tmp_path) as plug:
        output = PageCommand("http.md", "curl").run({"http://10.0.0.47": plug.address, "change-me": PASSWORD})
    assert json.loads(output)["state"] == "OFF"


@pytest.mark.exhaustive
def test_esphome_recipe_presses_the_button_only_if_the_state_must_change(runner, tmp_path):
    slot, firmware = PageSlot("http-recipes.md", "tower-1"), PageYaml("http-recipes.md", "web_server").body
    settings = slot.manifest["spec"]["power"]["startup"]["http"]
    assert settings["auth"] == firmware["web_server"]["auth"]["type"]
    assert settings["powerOn"]["path"] == f"/button/{firmware['button'][0]['name']}/press"
    assert settings["status"]["path"] == f"/binary_sensor/{firmware['binary_sensor'][0]['name']}"
    with EspHomeButton(tmp_path) as board:
        for action in (PowerAction.OFF, PowerAction.ON, PowerAction.ON, PowerAction.QUERY, PowerAction.OFF):
            assert slot.run(runner, action, board) is ExitCode.DONE, runner.messages
    assert board.commands() == ["on", "off"]


def test_sleep_on_lan_recipe_suspends_the_machine(runner, tmp_path):
    with SleepOnLan(tmp_path) as machine:
        assert PageSlot("http-recipes.md", "desk-8").run(runner, PowerAction.OFF, machine) is ExitCode.DONE
    assert machine.commands() == ["off"]


def test_esphome_entity_name_is_encoded_and_an_outdated_object_id_is_reported(runner):
    """ESPHome changed its URLs from object IDs to names: https://github.com/esphome/esphome/pull/12627."""
    with Api({"/switch/B%C3%BCro%20PC": "ON"}) as api:
        assert runner.switch(api, PowerAction.QUERY, status=STATUS | {"path": "/switch/Büro PC"}) is ExitCode.DONE
        assert runner.switch(api, PowerAction.OFF, status=STATUS | {"path": "/switch/b__ro_pc"}) is ExitCode.REJECTED
    assert f"status at {api.address} returned HTTP 404" in runner.messages[-1]
    assert "/off" not in api.targets


def test_post_without_a_body_has_the_content_length_that_esphome_requires(runner):
    with Api({"": ""}, powerOn={"method": "POST", "path": "/on"}) as api:
        assert runner.switch(api, PowerAction.ON) is ExitCode.DONE
    assert [headers["Content-Length"] for _, headers in api.requests] == ["0"]


@pytest.mark.exhaustive
def test_turing_pi_node_that_is_wrongly_reported_as_off_is_still_shut_down(runner, tmp_path):
    """After a failed flash, the BMC reports a running node as off.

    See https://github.com/turing-machines/BMC-Firmware/issues/226.
    """
    with TuringPi(tmp_path) as bmc, SshMachine(tmp_path) as host:
        assert PageSlot("http-recipes.md", "turing-1").run(runner, PowerAction.OFF, bmc, host) is ExitCode.DONE
    assert (bmc.commands(), host.commands()) == ([], ["off"])
