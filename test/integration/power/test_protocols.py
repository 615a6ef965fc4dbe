"""Requests that the drivers send and their handling of each response, checked against scripted loopback servers."""

import contextlib
import math
import socket
import socketserver

import asyncssh
import pytest
from devices.http import PASSWORD
from devices.scripted import ScriptedServer, ipmi_bmc, serving
from devices.snmp import Pdu
from devices.ssh import SshMachine
from devices.talos import TalosMachine
from pyasn1.codec.ber import decoder, encoder
from pysnmp.proto.api import v2c
from runtime_helpers import eventually

from homelab_autoscaler.power.driver import PowerError
from homelab_autoscaler.power.drivers import driver_class
from homelab_autoscaler.power.meter import PowerDraw
from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.power.result import ExitCode

SECRET = {"username": "user", "password": PASSWORD, "token": PASSWORD, "tokenId": "id", "community": PASSWORD}


@pytest.fixture
def run(runner):
    """Call driver methods in order. Return one result per method, or the first error as `Type: message`."""

    def call(name, settings, methods):
        kind = driver_class(name, settings)
        try:
            driver = kind(kind.model.model_validate({"secretName": "device", **settings}), runner.context(SECRET))
            with contextlib.closing(driver):
                return [getattr(driver, method)() for method in methods.split()]
        except PowerError as error:
            return f"{type(error).__name__}: {error}"

    return call


def assert_result(actual, expected):
    """An expected error is written as `Type: part of the message`."""
    if isinstance(expected, str):
        kind, _, message = expected.partition(": ")
        assert str(actual).startswith(f"{kind}: ") and message in actual, actual  # noqa: PT018
    else:
        assert actual == expected


def system(power="On", **reset):
    """Return the pages of a Redfish BMC with one system."""
    members = {"Members": [{"@odata.id": "/Systems/1/"}, {}, None]}
    actions = {"#ComputerSystem.Reset": {"target": "/reset", **reset}}
    return {"/Systems": members, "/1/": {"PowerState": power, "Actions": actions}, '"}': (204, "")}


def button_only(power):
    """Return the pages of a Redfish BMC that has no GracefulShutdown, only a power button."""
    parameters = [None, {"Name": "Other"}, {"Name": "ResetType", "AllowableValues": ["ForceOn", "PushPowerButton"]}]
    return {**system(power, **{"@Redfish.ActionInfo": "/info"}), "/info": {"Parameters": parameters}}


def task(status, result=None):
    """Return the pages of a Proxmox host whose start task has the given status."""
    pages = {"/start": {"data": "T"}, "/current": {"data": {"status": "running"}}}
    return {**pages, "/T/status": {"data": {"status": status, "exitstatus": result}}}


def sensor(state, unit=None):
    """Return the pages of a Home Assistant with the switch `s.a` and the sensor `s.b`."""
    return {".a": {"state": "on"}, ".b": {"state": state, "attributes": {"unit_of_measurement": unit}}}


# Each device is a pair of driver name and settings.
BMC, VM = ("redfish", {}), ("proxmox", {"node": "pve", "vmid": 101})
HOME_ASSISTANT = ("plug", {"kind": "homeassistant", "entity": "s.a", "powerEntity": "s.b", "energyEntity": "s.b"})
MOVED = {"/new": {"data": {"status": "stopped"}}, "": (301, "", ("Location", "/new"))}
ALL_READINGS = "read watts watt_hours"


@pytest.mark.parametrize(
    ("device", "pages", "methods", "expected"),
    [
        (VM, {"": (500, "  busy\nnow")}, "read", "BusyError: returned HTTP 500 (busy now). See the device's log"),
        (VM, {"": (502, " <html>")}, "read", "BusyError: returned HTTP 502."),
        (VM, {"": (500, {"errors": "locked"})}, "power_on", "UnconfirmedError: returned HTTP 500 (locked)"),
        (VM, {"": (409, {"error": "locked"})}, "power_on", "BusyError: returned HTTP 409 (locked)"),
        (VM, {"": (300, [])}, "read", "CommandRejectedError: returned HTTP 300. Check address"),
        (VM, {"": (403, "")}, "read", "CredentialsError: (HTTP 403)"),
        (VM, {"": None}, "read", "ConnectError: (closed connection without response)"),
        (VM, {"": None}, "power_on", "UnconfirmedError: did not respond to the command"),
        (VM, MOVED, "read", ["off"]),
        (VM, MOVED, "power_on", "UnconfirmedError: returned HTTP 301"),
        (VM, {"": (301, "", ("Location", "http://127.0.0.2/"))}, "read", "CommandRejectedError: returned HTTP 301"),
        (VM, {"": "text"}, "read", "SettingError: not from Proxmox VE"),
        (VM, task("running"), "power_on read", [None, "on"]),
        (VM, task("stopped", "WARNINGS: 1"), "power_on read", [None, "on"]),
        (BMC, system("PoweringOff"), "read", ["powering off"]),
        (("redfish", {"system": "1"}), system("PoweringOn"), "read", ["powering on"]),
        (("redfish", {"system": "2"}), system(), "read", 'SettingError: no system "2"'),
        (BMC, {"": "text"}, "read", "SettingError: no Redfish service was found"),
        (BMC, {"": {}}, "read", "BusyError: lists no systems"),
        (BMC, system(target="http://127.0.0.2/"), "force_off", "CommandRejectedError: refers to another host"),
        (BMC, {**system(), "/1/": {}}, "force_off", "CommandRejectedError: offers no power control"),
        (BMC, button_only("PoweringOff"), "power_off", "BusyError: button was not pressed"),
        (HOME_ASSISTANT, sensor("0.5", "kW"), ALL_READINGS, ["on", PowerDraw(500, math.inf, ""), None]),
        (HOME_ASSISTANT, sensor("none", "kW"), "watts", [None]),
        (HOME_ASSISTANT, sensor("3", "Wh"), "watt_hours", [3]),
        (HOME_ASSISTANT, sensor("3", "MWh"), "watt_hours", [3_000_000]),
        (HOME_ASSISTANT, sensor("unavailable"), "read watts", ["on", None]),
        (HOME_ASSISTANT, {"": (503, "")}, "read", "BusyError: 503"),
        (("plug", {"kind": "homeassistant", "entity": "s.a"}), sensor("3"), "watts", "NoMeterError: powerEntity"),
        (
            ("plug", {"kind": "homeassistant", "entity": "a"}),
            {},
            "read",
            "SettingError: is not a Home Assistant entity",
        ),
    ],
)
def test_http_response_becomes_a_reading_or_a_specific_error(run, device, pages, methods, expected):
    with ScriptedServer(pages) as server:
        driver, settings = device
        assert_result(run(driver, {"address": server.address, **settings}, methods), expected)


@pytest.mark.parametrize(
    ("device", "pages", "methods", "bodies"),
    [
        (("proxmox", VM[1] | {"hardAfterSeconds": 30}), {"": {}}, "power_off force_off", ["timeout=30", ""]),
        (BMC, system(), "power_off force_off", ['{"ResetType": "GracefulShutdown"}', '{"ResetType": "ForceOff"}']),
        (BMC, button_only("Off"), "power_on", ['{"ResetType": "ForceOn"}']),
    ],
)
def test_http_command_uses_the_parameters_that_the_device_supports(run, device, pages, methods, bodies):
    with ScriptedServer(pages) as server:
        driver, settings = device
        assert set(run(driver, {"address": server.address, **settings}, methods)) == {None}
    assert server.bodies == bodies


def test_proxy_from_the_environment_is_ignored(run, monkeypatch):
    with ScriptedServer({}) as proxy, ScriptedServer(MOVED) as server:
        monkeypatch.setenv("http_proxy", proxy.address)
        monkeypatch.setenv("no_proxy", "")
        monkeypatch.delenv("NO_PROXY", raising=False)
        assert run("proxmox", {"address": server.address, **VM[1]}, "read") == ["off"]
    assert proxy.logins == []


def test_port_without_tls_is_not_reported_as_an_untrusted_certificate(run):
    def respond_in_plain_text(connection, _client):
        connection.recv(65536)
        connection.sendall(b"HTTP/1.1 400 Bad Request\r\n\r\n")

    with serving(socketserver.TCPServer, respond_in_plain_text) as port:
        result = run("redfish", {"address": f"https://127.0.0.1:{port}"}, "read")
    assert_result(result, "CredentialsError: Check that this port uses TLS")


def test_ssh_server_without_a_common_algorithm_is_not_reported_as_another_host_key(runner, tmp_path, monkeypatch):
    async def fail(*_, **__):
        raise asyncssh.KeyExchangeFailed(PASSWORD)

    with SshMachine(tmp_path) as host:
        monkeypatch.setattr(asyncssh, "connect", fail)
        assert runner.switch(host, PowerAction.OFF) is ExitCode.CREDENTIALS
    assert "only outdated algorithms" in runner.messages[-1]
    assert PASSWORD not in runner.messages[-1]


def snmp_agent(error, *, switches=False):
    """Each response follows an invalid datagram and a response to another request. The driver must ignore both.

    With `switches`, the agent executes each SET, and only the responses to those have the error.
    """
    values = {}

    def handle(request, client):
        message, _ = decoder.decode(request[0], asn1Spec=v2c.Message())
        ((name, value),) = v2c.apiPDU.get_varbinds(v2c.apiMessage.get_pdu(message))
        if is_set := isinstance(value, v2c.Integer):
            values[name] = int(value)
        response = v2c.apiMessage.get_response(message)
        pdu = v2c.apiMessage.get_pdu(response)
        number = v2c.apiPDU.get_request_id(pdu)
        v2c.apiPDU.set_error_status(pdu, error if is_set or not switches else 0)
        request[1].sendto(b"invalid", client)
        for request_id, answer in ((-1, 99), (number, values.get(name, 2))):
            v2c.apiPDU.set_request_id(pdu, request_id)
            v2c.apiPDU.set_varbinds(pdu, [(name, v2c.Integer(answer))])
            request[1].sendto(encoder.encode(response), client)

    return serving(socketserver.UDPServer, handle)


@pytest.mark.parametrize(
    ("error", "method", "expected"),
    [
        (0, "read", ["off"]),
        (2, "read", "SettingError: no outlet state"),
        (5, "read", "BusyError: (genErr)"),
        (16, "read", "CredentialsError: denied access"),
        (10, "power_on", "CommandRejectedError: (wrongValue)"),
        (13, "power_on", "BusyError: (resourceUnavailable)"),
        *((error, "power_on", "UnconfirmedError: answered the command") for error in (5, 14, 99)),
        *((error, "power_on", "CredentialsError: write access") for error in (2, 6, 17)),
    ],
)
@pytest.mark.matrix
def test_snmp_error_status_becomes_a_specific_error(run, error, method, expected):
    with snmp_agent(error) as port:
        assert_result(run("snmp", {"address": "127.0.0.1", "port": port, "outlet": 3}, method), expected)


def test_snmp_command_that_works_despite_an_error_is_a_success(runner, tmp_path):
    """An AP8965 switches and answers genErr: https://github.com/phillipsnick/apc-pdu-snmp/issues/18."""
    pdu = Pdu(tmp_path)
    with snmp_agent(5, switches=True) as pdu.port:
        assert runner.switch(pdu, PowerAction.ON) is ExitCode.DONE, runner.messages
    assert "powered on" in runner.messages[-1]


@pytest.fixture
def closed_port():
    with socket.socket() as bound:
        bound.bind(("127.0.0.1", 0))
        yield bound.getsockname()[1]


def test_unreachable_device_is_a_connection_error_unless_a_command_may_have_arrived(run, closed_port, limit_requests):
    limit_requests(0.5)
    address = f"127.0.0.1:{closed_port}"
    pdu = {"address": "127.0.0.1", "port": closed_port, "outlet": 3}
    assert_result(run("snmp", pdu, "read"), f"ConnectError: no SNMP response from {address} ")
    assert_result(run("snmp", pdu, "power_on"), "UnconfirmedError: no response to the command")
    assert_result(
        run("proxmox", {"address": f"http://{address}", **VM[1]}, "power_on"), "NoConnectionError: (Connection refused)"
    )
    assert_result(
        run("mqtt", {"broker": f"mqtt://{address}", **TOPICS}, "read"), f"ConnectError: cannot connect to {address} "
    )


TOPICS = {"commandTopic": "set", "stateTopic": "out", "queryTopic": "get"}


def mqtt_broker(states, commands, *, rejects="", unasked=False):
    """An MQTT 5 broker with a retained ON. It publishes the next state for each query, or after each request."""

    def handle(connection, _client):
        def send(kind, body):
            connection.sendall(bytes([kind, len(body)]) + body)

        def reason(step):
            return b"\x87" if step == rejects else b"\0"

        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        connection.settimeout(30)
        with contextlib.suppress(OSError), connection.makefile("rb") as stream:
            while header := stream.read(2):
                kind, body = header[0], stream.read(header[1])
                if rejects == "version":
                    send(0x20, b"\0\1")  # The response of an MQTT 3 broker.
                elif kind == 0x10:  # CONNECT
                    send(0x20, b"\0" + (reason("connect") if PASSWORD.encode() in body else b"\x86") + b"\0")
                elif kind == 0x82:  # SUBSCRIBE
                    send(0x31, b"\0\3out\0" + b'{"state": "ON"}')
                    send(0x90, body[:2] + b"\0" + reason("subscribe"))
                elif kind == 0x32:  # PUBLISH with QoS 1
                    commands.append((body[2:5].decode(), body[8 + body[7] :].decode()))
                    send(0x40, body[5:7] + reason("publish") + b"\0")
                if states and (unasked or kind == 0x32) and kind != 0x10:
                    send(0x30, b"\0\3out\0" + states.pop(0).encode())

    return serving(socketserver.TCPServer, handle)


@pytest.mark.parametrize(
    ("settings", "states", "methods", "expected"),
    [
        ({}, ['{"state": "OFF"}'], "read", ["off"]),
        ({}, ['{"state": "ON", "power": "nan"}'], "watts", [None]),
        ({}, ['{"state": "overpower"}', '{"state": true}'], "read read", ["unknown", "on"]),
        ({"stateField": "a.b"}, ['{"a": {"b": 0}}'], "read", ["off"]),
        ({"stateField": "", "onPayload": "Up", "offPayload": "Down"}, ["UP", "down"], "read read", ["on", "off"]),
        ({"queryTopic": None}, ['{"state": "OFF"}'], "read", ["off"]),
    ],
)
def test_mqtt_state_comes_from_live_messages_and_not_from_retained_ones(run, settings, states, methods, expected):
    with mqtt_broker(list(states), [], unasked="queryTopic" in settings) as port:
        assert run("mqtt", {"broker": f"mqtt://127.0.0.1:{port}", **TOPICS, **settings}, methods) == expected


@pytest.mark.parametrize(
    ("rejects", "expected", "payloads"),
    [
        ("", [None, None], ["ON", "OFF"]),
        ("connect", "CredentialsError: 127.0.0.1 denied access (Not authorized)", []),
        ("version", "SettingError: does not support MQTT 5", []),
        ("subscribe", "CredentialsError: denied access (Not authorized)", []),
        ("publish", "CommandRejectedError: rejected the message", ["ON"]),
    ],
)
def test_mqtt_command_succeeds_only_if_the_broker_accepts_every_step(run, rejects, expected, payloads):
    commands = []
    with mqtt_broker([], commands, rejects=rejects) as port:
        assert_result(run("mqtt", {"broker": f"mqtt://127.0.0.1:{port}", **TOPICS}, "power_on power_off"), expected)
    assert commands == [("set", payload) for payload in payloads]


@pytest.mark.parametrize(
    ("code", "power", "methods", "expected", "requests"),
    [
        (0, 0x21, "read power_off force_off", ["on", None, None], [(0, 1), (0, 2, 5), (0, 2, 0)]),
        (0, 0x22, "read power_on", ["off", None], [(0, 1), (0, 2, 1)]),
        *((code, 0, "read", "NotSupportedError: ", [(0, 1)]) for code in (0xC1, 0xCC)),
        *((code, 0, "read", "BusyError: ", [(0, 1)]) for code in (0xC0, 0xC3, 0xCE)),
        (0xFF, 0, "read", "BusyError: ", [(0, 1)]),  # https://github.com/openbmc/openbmc/issues/1810
        (0xD5, 0, "power_on", "BusyError: ", [(0, 2, 1)]),  # https://github.com/bmc-toolbox/bmclib/issues/382
        (0xD2, 0, "power_on", "BusyError: initialization", [(0, 2, 1)]),
        (0xC3, 0, "power_on", "DeviceUnavailableError: ", [(0, 2, 1)]),
        (0xD4, 0, "read", "CredentialsError: Operator role", [(0, 1)]),
        (0xFF, 0, "power_on", "CommandRejectedError: (Unspecified)", [(0, 2, 1)]),
    ],
)
def test_ipmi_sends_chassis_commands_and_interprets_completion_codes(run, code, power, methods, expected, requests):
    """Each request is (network function, command, data): (0, 1) reads the status and (0, 2, n) controls power."""
    received = []
    with ipmi_bmc(received, code, power) as port:
        assert_result(run("ipmi", {"address": "127.0.0.1", "port": port}, methods), expected)
        eventually(lambda: "Close Session" in received)  # pyghmi does not wait for the response.
    # The client may repeat a request.
    assert list(dict.fromkeys(received)) == ["HMAC-SHA256", "HMAC-SHA1", *requests, "Close Session"]


@pytest.mark.parametrize(
    ("status", "expected"),
    [(1, "BusyError: no free session"), (9, "CredentialsError: (Invalid role)"), (4, "ConnectError: (Invalid auth")],
)
def test_ipmi_login_failure_becomes_a_specific_error(run, status, expected):
    with ipmi_bmc([], login=status) as port:
        assert_result(run("ipmi", {"address": "127.0.0.1", "port": port}, "read"), expected)


def test_mqtts_reads_the_ca_from_the_named_secret(run, closed_port):
    settings = {"broker": f"mqtts://127.0.0.1:{closed_port}", "caSecretName": "device", **TOPICS}
    assert_result(run("mqtt", settings, "read"), 'SettingError: no key "ca.crt"')


@pytest.mark.parametrize(
    ("endpoints", "message"),
    [
        (None, "refuses connections to the Machine API"),
        (["127.0.0.78"], "no endpoint responds: cannot connect to 127.0.0.78"),
    ],
)
def test_talos_host_that_refuses_connections_is_not_reported_as_off(runner, tmp_path, endpoints, message):
    host = TalosMachine(tmp_path)
    assert runner.switch(host, PowerAction.OFF, node="127.0.0.77", endpoints=endpoints) is ExitCode.CONNECTION
    assert message in runner.messages[-1]


def test_talos_key_of_another_certificate_is_reported_as_a_setting_error(runner, tmp_path):
    host = TalosMachine(tmp_path)
    assert (
        runner.switch(host, PowerAction.OFF, host.secrets | {"tls.key": host.wrong_secrets["tls.key"]})
        is ExitCode.SETTING
    )
    assert 'tls.crt and tls.key of Secret "device"' in runner.messages[-1]


def test_unmounted_secret_is_not_read_from_the_working_directory(runner, tmp_path, monkeypatch):
    (tmp_path / "password").write_text("not the Secret")
    monkeypatch.chdir(tmp_path)
    assert runner.context({}).optional_secret("other", "password") is None


@pytest.mark.parametrize(("command", "expected"), [(None, "systemctl poweroff"), ("halt -p", "halt -p")])
def test_ssh_runs_the_configured_command_or_poweroff(runner, tmp_path, command, expected):
    with SshMachine(tmp_path) as host:
        host.machine.rejects_commands = True
        runner.switch(host, PowerAction.OFF, command=command)
    assert expected in host.received_commands[0]


def test_invalid_ssh_settings_send_no_command(runner, tmp_path, closed_port):
    with SshMachine(tmp_path) as host:
        assert runner.switch(host, PowerAction.OFF, {"ssh-privatekey": "not-a-key"}) is ExitCode.SETTING
        assert runner.switch(host, PowerAction.OFF, hostKey="ssh-ed25519 AAAAAAAA") is ExitCode.SETTING
        assert (
            runner.switch(host, PowerAction.ON, host.wrong_secrets, otherHost=True, command="true")
            is ExitCode.CREDENTIALS
        )
        assert runner.switch(host, PowerAction.OFF, port=closed_port) is ExitCode.CONNECTION
        assert host.received_commands == []
