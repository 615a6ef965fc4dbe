"""A device, or an attacker in its place, cannot exhaust a power Job, weaken its login or write to its log."""

import contextlib
import gzip
import itertools
import os
import socketserver
import ssl
import subprocess
import sys
import threading
import tracemalloc
from datetime import UTC, datetime, timedelta

import grpc
import pytest
from devices.hostile import CANARIES
from devices.http import PASSWORD, Shelly, ShellyGen1
from devices.scripted import ScriptedServer, ipmi_bmc, serving
from devices.snmp import Pdu
from devices.ssh import SshMachine
from devices.talos import TalosMachine
from runtime_helpers import eventually

from homelab_autoscaler.power.driver import BusyError, ConnectError, CredentialsError, PowerError, UnconfirmedError
from homelab_autoscaler.power.drivers import driver_class, talos
from homelab_autoscaler.power.replies import MAX_REPLY_BYTES
from homelab_autoscaler.power.request import (
    ENV_MESSAGE_PATH,
    ENV_REQUEST,
    ENV_SECRET_DIRS,
    DriverStep,
    PowerAction,
    PowerRequest,
)
from homelab_autoscaler.power.result import ExitCode, PowerResult
from homelab_autoscaler.power.transport import tls
from homelab_autoscaler.runtime.certs import create_ca, issue_server_certificate

MIB = 2**20
LOGIN = {"username": "admin", "password": PASSWORD, "token": PASSWORD, "tokenId": "id"}
OK = b"HTTP/1.1 200 OK\r\n"
VM = {"node": "pve", "vmid": 101}


@pytest.fixture
def open_driver(runner):
    with contextlib.ExitStack() as cleanup:

        def open_(name, settings, secrets=LOGIN):
            kind = driver_class(name, settings)
            driver = kind(kind.model.model_validate({"secretName": "device", **settings}), runner.context(secrets))
            return cleanup.enter_context(contextlib.closing(driver))

        yield open_


@contextlib.contextmanager
def allocating_less_than(limit):
    tracemalloc.start()
    try:
        yield
        assert tracemalloc.get_traced_memory()[1] < limit
    finally:
        tracemalloc.stop()


def sending(start, repeated=b"", pause=0.0):
    """Answer each TCP connection with `start`, and then with up to 128 MiB of `repeated`."""

    def handle(connection, _client):
        with contextlib.suppress(OSError):
            connection.recv(65536)
            connection.sendall(start)
            for chunk in itertools.repeat(repeated, 128 * MIB // len(repeated) if repeated else 0):
                threading.Event().wait(pause)
                connection.sendall(chunk)

    return serving(socketserver.TCPServer, handle)


BOMB = gzip.compress(bytes(MIB)) * 32
LARGE_RESPONSES = {
    "body": (OK + b"\r\n", b"x" * 65536),
    "declared length": (OK + b"Content-Length: 99999999999\r\n\r\n", b"x" * 65536),
    "gzip": (OK + b"Content-Encoding: gzip\r\n\r\n" + BOMB, b""),
    "gzip in a challenge": (b"HTTP/1.1 401 No\r\nContent-Encoding: gzip\r\n\r\n" + BOMB, b""),
    "chunks": (OK + b"Transfer-Encoding: chunked\r\n\r\n", b"1000\r\n" + b"x" * 4096 + b"\r\n"),
    "trailers": (OK + b"Transfer-Encoding: chunked\r\n\r\n0\r\n", b"A: " + b"x" * 4096 + b"\r\n"),
    "cookies": (OK, b"Set-Cookie: a=b" + b";a" * 30000 + b"\r\n"),
    "100 Continue": (b"", b"HTTP/1.1 100 Continue\r\n\r\n" * 100),
}


@pytest.mark.parametrize("response", LARGE_RESPONSES)
def test_large_http_response_is_dropped_before_it_fills_memory(open_driver, response):
    with sending(*LARGE_RESPONSES[response]) as port:
        driver = open_driver("proxmox", {"address": f"http://127.0.0.1:{port}", **VM})
        # Python rejects an endless series of "100 Continue" before it reaches the limit.
        cause = "ProtocolError" if response == "100 Continue" else "too large"
        with allocating_less_than(4 * MIB), pytest.raises(ConnectError, match=cause):
            driver.read()
        with pytest.raises(UnconfirmedError, match=cause):
            driver.power_on()


@pytest.mark.parametrize("start", [OK + b"A: ", OK + b"\r\n"], ids=["header", "body"])
def test_response_that_arrives_byte_by_byte_times_out(open_driver, limit_requests, start):
    limit_requests(0.1)
    with sending(start, b"x", pause=0.01) as port, pytest.raises(ConnectError, match="timed out"):
        open_driver("proxmox", {"address": f"http://127.0.0.1:{port}", **VM}).read()


@pytest.mark.parametrize(
    ("headers", "body", "expected"),
    [
        (b"Content-Encoding: gzip\r\n", gzip.compress(b'{"data": {"status": "running"}}'), "on"),
        (b"Content-Encoding: gzip, gzip\r\n", gzip.compress(BOMB), "SettingError"),
        (b"", b"[" * 100_000, "SettingError"),
        (b"Content-Length: 100\r\n", b'{"data": ', "ConnectError"),
    ],
    ids=["gzip", "gzip twice", "nested", "truncated"],
)
def test_unusual_http_body_gives_a_state_or_a_driver_error(open_driver, headers, body, expected):
    with sending(OK + headers + b"\r\n" + body) as port:
        try:
            result = open_driver("proxmox", {"address": f"http://127.0.0.1:{port}", **VM}).read()
        except PowerError as error:
            result = type(error).__name__
    assert result == expected


def test_endless_redfish_pagination_is_an_error(open_driver):
    with (
        ScriptedServer({"": {"Members@odata.nextLink": "/more"}}) as bmc,
        pytest.raises(PowerError, match="more than 16 pages"),
    ):
        open_driver("redfish", {"address": bmc.address}).read()


@pytest.mark.exhaustive
def test_ssh_output_is_neither_stored_nor_compressed(runner, tmp_path):
    class Flooding(SshMachine):
        async def _run(self, process):
            self.compression = process.get_extra_info("send_compression")
            for stream in (process.stdout, process.stderr) * 128:
                stream.write("x" * 65536)
                await stream.drain()
            process.stderr.write("\nsudo: a password is required")
            process.exit(1)

    with Flooding(tmp_path) as host, allocating_less_than(12 * MIB):
        assert runner.switch(host, PowerAction.OFF) is ExitCode.REJECTED
    assert "(sudo: a password is required)" in runner.messages[-1]
    assert host.compression == "none"


@pytest.mark.parametrize("compression", [grpc.Compression.NoCompression, grpc.Compression.Gzip])
def test_large_talos_reply_is_neither_read_nor_decompressed(open_driver, tmp_path, monkeypatch, compression):
    class Flooding(TalosMachine):
        def _version(self, _request, context):
            context.set_compression(compression)
            return bytes(MIB)

    replies = []

    def record_reply(*call, **options):
        replies.append(tls.unary_call(*call, **options))
        return replies[-1]

    monkeypatch.setattr(talos, "unary_call", record_reply)
    with Flooding(tmp_path) as machine, contextlib.suppress(PowerError):
        monkeypatch.setattr(talos, "_PORT", machine.port)
        open_driver("talos", machine.settings(), machine.secrets).read()
    assert [len(reply) < MAX_REPLY_BYTES for reply in replies] == [True] * (compression is grpc.Compression.Gzip)


@pytest.mark.parametrize(
    "challenge",
    [
        'Basic realm="r"',
        'Basic realm="digest r", nonce=n, qop=auth, algorithm=SHA-256',
        "",
        "Digest realm=r, nonce=n, qop=auth",
        "Digest realm=r, nonce=n, qop=auth, algorithm=MD5",
        "Digest realm=r, nonce=n, qop=auth, algorithm=SHA-256, algorithm=MD5",
        "Digest realm=r, nonce=n, algorithm=SHA-256",
        "Digest realm=r, qop=auth, algorithm=SHA-256",
    ],
)
@pytest.mark.parametrize("identity", [{}, {"gen": 2}], ids=["claims Gen1", "claims Gen2"])
def test_shelly_answers_only_a_sha256_digest_challenge(open_driver, identity, challenge):
    with ScriptedServer({"/shelly": identity, "": (401, "", ("WWW-Authenticate", challenge))}) as plug:
        driver = open_driver("plug", {"kind": "shelly", "address": plug.address})
        for call in (driver.read, driver.power_on):
            with pytest.raises(CredentialsError, match="weaker login"):
                call()
    assert set(plug.logins) == {None}


def test_gen1_shelly_with_a_password_names_the_kind_to_use(runner, tmp_path):
    with ShellyGen1(tmp_path) as plug:
        assert runner.switch(plug, PowerAction.ON, kind="shelly") is ExitCode.CREDENTIALS
    assert "set kind: shelly-gen1" in runner.messages[-1]


@pytest.mark.parametrize("link", ["{}/x", "//{host}/x", "@{host}/x", "/\\{host}/x"])
@pytest.mark.parametrize("field", ["Location", "@odata.id", "nextLink", "target"])
def test_link_from_a_device_never_leads_to_another_host(open_driver, link, field):
    with ScriptedServer({}) as other:
        url = link.format(other.address, host=other.address.removeprefix("http://"))
        pages = {
            "Location": {"/Systems": (307, "", ("Location", url))},
            "@odata.id": {"/Systems": {"Members": [{"@odata.id": url}]}},
            "nextLink": {"/Systems": {"Members@odata.nextLink": url}},
            "target": {
                "/Systems": {"Members": [{"@odata.id": "/1"}]},
                "/1": {"Actions": {"#ComputerSystem.Reset": {"target": url}}},
            },
        }
        with ScriptedServer(pages[field]) as bmc, pytest.raises(PowerError):
            open_driver("redfish", {"address": bmc.address}).power_on()
    assert other.logins == []


def test_ipmi_does_not_fall_back_to_version_1_5(open_driver, limit_requests):
    limit_requests(1)
    requests = []
    with ipmi_bmc(requests, has_version_2=False) as port, pytest.raises(BusyError, match=r"IPMI 2\.0"):
        open_driver("ipmi", {"address": "127.0.0.1", "port": port}).read()
    assert requests == []


def test_snmp_does_not_send_a_community_if_the_secret_has_a_v3_user(open_driver, tmp_path, limit_requests):
    limit_requests(1)
    pdu, datagrams = Pdu(tmp_path), []
    with serving(socketserver.UDPServer, lambda request, _: datagrams.append(request[0])) as pdu.port:
        with pytest.raises(ConnectError):
            open_driver("snmp", pdu.settings(), pdu.secrets | pdu.user).read()
        eventually(lambda: datagrams)
    assert not any(pdu.secrets["community"].encode() in datagram for datagram in datagrams)


@pytest.mark.exhaustive
@pytest.mark.parametrize("watts", [-1, -60, -1e308, 1e308])
def test_impossible_power_draw_neither_removes_power_nor_is_reported(runner, tmp_path, monkeypatch, watts):
    with Shelly(tmp_path) as plug:
        plug.machine.on = True
        monkeypatch.setattr(type(plug.machine), "watts", watts)
        for action in (PowerAction.OFF, PowerAction.ON):
            assert runner.switch(plug, action, idleBelowWatts=8) is ExitCode.REJECTED
            assert "no plausible" in runner.messages[-1]
    assert plug.commands() == []


NOISY_JOB = """
import logging, os, sys, threading
from homelab_autoscaler.cli.__main__ import main
from homelab_autoscaler.power import run

def execute_request(request, context):
    password = context.secret("device", "password")
    print(password)
    os.write(2, password.encode())
    os.system("cat $HOMELAB_SECRET_DIRS/password")
    logging.warning("login with %r", password)
    thread = threading.Thread(target=int, args=(password,))
    thread.start()
    thread.join()
    raise ValueError(password)

run.execute_request = execute_request
sys.exit(main(["power", "probe"]))
"""


def run_job(runner, folder, script, step, *, debug=False):
    """Run a probe in its own process. Return its stdout, stderr and termination message."""
    runner.context(CANARIES)
    environment = {
        **os.environ,
        ENV_REQUEST: PowerRequest(PowerAction.QUERY, (step,), 60, debug).to_json(),
        ENV_SECRET_DIRS: str(folder / "device"),
        ENV_MESSAGE_PATH: str(folder / "message"),
    }
    command = [sys.executable, "-c", script]
    done = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=90, check=False)
    return done.stdout, done.stderr, PowerResult.parse((folder / "message").read_text()).describe(done.returncode)


@pytest.mark.exhaustive
def test_log_of_a_job_contains_only_its_termination_message(runner, tmp_path):
    message = "invalid settings: the driver failed with an unexpected ValueError"
    assert run_job(runner, tmp_path, NOISY_JOB, DriverStep("plug", {})) == (f"{message}\n", "", message)


PROBE_JOB = """
import sys
from homelab_autoscaler.cli.__main__ import main

sys.exit(main(["power", "probe"]))
"""


@pytest.mark.exhaustive
def test_job_reports_and_exits_before_a_huge_mqtt_packet_fills_its_memory(runner, tmp_path):
    connack, header_of_256_mib_packet = b"\x20\3\0\0\0", b"\x30\xff\xff\xff\x7f"
    with sending(connack + header_of_256_mib_packet, b"x" * 65536) as port:
        settings = {"broker": f"mqtt://127.0.0.1:{port}", "commandTopic": "a", "stateTopic": "b"}
        log, _, message = run_job(runner, tmp_path, PROBE_JOB, DriverStep("mqtt", settings), debug=True)
    assert "* driver mqtt" in log
    assert message == "connection failed: the device sent too much data before a command was sent"


def test_corrupted_tls_response_to_a_command_is_unconfirmed(open_driver, tmp_path):
    now = datetime.now(UTC)
    pair = issue_server_certificate(create_ca("home", now, timedelta(days=1)), ["127.0.0.1"], now, timedelta(days=1))
    (tmp_path / "server.pem").write_bytes(pair.certificate + pair.key)
    server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    server.load_cert_chain(tmp_path / "server.pem")

    def handle(connection, _client):
        with contextlib.suppress(OSError), server.wrap_socket(connection.dup(), server_side=True) as secured:
            secured.recv(65536)
            connection.sendall(b"\x17\3\3\0\x20" + bytes(32))  # A record that fails authentication.

    with serving(socketserver.TCPServer, handle) as port, pytest.raises(UnconfirmedError):
        open_driver("proxmox", {"address": f"https://127.0.0.1:{port}", "insecureSkipVerify": True, **VM}).power_on()
