"""The prober, on real sockets. Only DNS is replaced."""

import select
import socket
import ssl
import threading
import time
from contextlib import ExitStack
from datetime import UTC, datetime, timedelta
from unittest.mock import Mock

import pytest
from machine_ports import drop_packets, reply_with, serve

from homelab_api.v2alpha1.probe import Probe
from homelab_autoscaler.cli.errors import UsageError
from homelab_autoscaler.cli.manager.webhook import parse_allowed_probes
from homelab_autoscaler.runtime.certs import create_ca, issue_server_certificate
from homelab_autoscaler.slot.prober import NetworkProber

OK = reply_with(b"HTTP/1.1 200 OK\r\n\r\n")
NOT_HTTP = "no HTTP response. Check the port and the scheme"


@pytest.fixture
def listen():
    """Return a function that starts a server and returns its port."""

    def start(handle=OK, host="127.0.0.1", port=0, *, drops=False):
        listener = stack.enter_context(serve(handle, host, port))
        drop_packets(listener, enabled=drops)
        return listener.getsockname()[1]

    with ExitStack() as stack:
        yield start


@pytest.fixture(autouse=True)
def dns(monkeypatch):
    """Map a name to a function that returns its addresses."""
    records, real = {}, socket.getaddrinfo

    def look_up(host, port, *_, **__):
        addresses = records[host]() if host in records else [host]
        return [real(address, port, type=socket.SOCK_STREAM, flags=socket.AI_NUMERICHOST)[0] for address in addresses]

    monkeypatch.setattr(socket, "getaddrinfo", look_up)
    return records


def tcp(port, host="127.0.0.1"):
    return {"tcpSocket": {"host": host, "port": port}}


def http(port, host="127.0.0.1", **fields):
    return {"httpGet": {"host": host, "port": port, **fields}}


def run(probe, allowed=("127.0.0.0/8", "::1"), **options):
    status = NetworkProber(parse_allowed_probes(allowed), **options)(Probe.model_validate(probe)).result(30).status
    return status.state, status.address, status.message.partition(": ")[2]


@pytest.mark.parametrize(
    ("response", "cause"),
    [
        (b"HTTP/1.0 204\r\n", ""),
        (b"HTTP/1.1 302 Found\r\nLocation: http://127.0.0.1:1/\r\n\r\n", ""),
        (b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\n", ""),
        (b"HTTP/1.1 400 secret\r\n\r\nHTTP/1.1 200 OK\r\n", "HTTP status 400"),
        (b"HTTP/1.1 502 Bad Gateway\r\n\r\n", "the service is not ready"),
        (b"HTTP/1.1 503 Service Unavailable\r\n\r\n", "the service is not ready"),
        (b"SSH-2.0-secret\r\n", NOT_HTTP),
        (b"", NOT_HTTP),
    ],
)
def test_only_the_http_status_decides_readiness(listen, response, cause):
    probe = tcp(listen(host="127.0.0.2"), "127.0.0.2") | {"readiness": http(listen(reply_with(response)))}
    assert run(probe) == ("NotReady" if cause else "Ready", "127.0.0.2", cause)


@pytest.mark.parametrize(("response", "state"), [(b"HTTP/1.0 204\r\n", "Ready"), (b"", "NotReady")])
def test_readiness_probe_can_run_alone(listen, response, state):
    probe = Probe.model_validate(tcp(listen()) | {"readiness": http(listen(reply_with(response)))})
    result = NetworkProber(parse_allowed_probes(["127.0.0.1"]))(probe, only_readiness=True).result(30)
    assert (result.status.state, result.replies) == (state, {})


def test_https_sends_name_and_path_and_ignores_certificate_and_proxy(listen, dns, tmp_path, monkeypatch):
    monkeypatch.setenv("https_proxy", "http://127.0.0.1:1")
    now, day, seen = datetime.now(UTC), timedelta(days=1), []
    pair = issue_server_certificate(create_ca("home", now, day), ["other"], now, day)
    (tmp_path / "server.pem").write_bytes(pair.certificate + pair.key)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "server.pem")
    context.sni_callback = lambda _, name, __: seen.append(name)

    def handle(connection):
        with context.wrap_socket(connection, server_side=True) as encrypted:
            seen.extend(encrypted.recv(4096).decode().splitlines()[:2])
            encrypted.sendall(b"HTTP/1.1 200 OK\r\n")

    dns["nas.lan"], port = lambda: ["127.0.0.1"], listen(handle)
    assert run(http(port, "nas.lan", scheme="HTTPS", path="/a?b")) == ("Ready", "127.0.0.1", "")
    assert seen == ["nas.lan", "GET /a?b HTTP/1.1", f"Host: nas.lan:{port}"]


@pytest.mark.parametrize(
    ("scheme", "start", "repeated", "cause"),
    [
        ("HTTP", b"HTTP/1.1 200 OK\r\n\r\n", b"a" * 999, ""),
        ("HTTP", b"", b"HTTP/1.1 100 Continue\r\n\r\n" * 999, "no HTTP response. Check the port and the scheme"),
        pytest.param("HTTP", b"", b"H", "timed out", marks=pytest.mark.slow),
        pytest.param("HTTPS", b"\x16\x03\x03\x3f\xff", b"a", "timed out", marks=pytest.mark.slow),
    ],
    ids=["body", "informational", "slow-status", "slow-handshake"],
)
def test_attempt_ends_although_the_response_never_does(listen, scheme, start, repeated, cause):
    def handle(connection):
        connection.sendall(start)
        while True:
            connection.sendall(repeated)
            time.sleep(0.02)

    assert run(http(listen(handle), scheme=scheme))[2] == cause


@pytest.mark.parametrize(
    ("host", "allowed", "state"),
    [
        ("127.0.0.1", [], "NotAllowed"),
        ("127.0.0.1", ["nas.lan", "127.0.0.2"], "NotAllowed"),
        ("::ffff:127.0.0.1", ["::/0"], "NotAllowed"),
        ("0x7f.1", ["192.0.2.0/24"], "NotAllowed"),
        ("nas.lan", ["192.0.2.0/24"], "NotAllowed"),
        ("nas.lan", ["127.0.0.2"], "NoResponse"),
        ("nas.lan", ["127.0.0.1"], "Ready"),
        ("nas.lan", ["NAS.lan."], "Ready"),
        ("filtered.lan", ["filtered.lan"], "NoResponse"),
        ("missing.lan", ["127.0.0.1"], "NoResponse"),
        ("missing.lan", ["nas.lan"], "NotAllowed"),
        ("a..lan", ["127.0.0.1"], "NoResponse"),
    ],
)
def test_only_allowed_addresses_are_contacted(dns, host, allowed, state):
    dns.update({"nas.lan": lambda: ["127.0.0.1", "127.0.0.2"], "filtered.lan": lambda: ["0"]})
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
        assert run(tcp(port, host), allowed)[0] == state
        assert not select.select([listener], [], [], 0)[0], "the server has seen a check of its port"
        if state != "Ready":
            assert run(http(port, host), allowed)[0] == state
            assert not select.select([listener], [], [], 0)[0]


@pytest.mark.parametrize("host", ["127.0.0.2", "nas.lan"])
def test_readiness_probe_must_be_allowed_too(listen, dns, host):
    dns["nas.lan"] = lambda: ["127.0.0.2"]
    state, _, cause = run(tcp(listen()) | {"readiness": tcp(listen(host="127.0.0.2"), host)}, ["127.0.0.1"])
    assert (state, "probes.allowed" in cause) == ("NotAllowed", True)


def test_checked_address_is_used_although_dns_changes(listen, dns):
    dns["nas.lan"], port = [["127.0.0.2"], ["127.0.0.1"]].pop, listen()
    assert run(tcp(port, "nas.lan") | {"readiness": http(port, "nas.lan")}, ["127.0.0.1"])[0] == "Ready"


@pytest.mark.parametrize(
    ("dropping", "expected"),
    [("", "127.0.0.1"), ("::1", "127.0.0.1"), pytest.param("127.0.0.1", "::1", marks=pytest.mark.slow)],
)
def test_dual_stack_name_responds_at_the_address_that_works(listen, dns, dropping, expected):
    port = listen(drops=dropping == "127.0.0.1")
    listen(host="::1", port=port, drops=dropping == "::1")
    dns["nas.lan"] = lambda: ["::1", "127.0.0.1"]
    assert run(http(port, "nas.lan")) == ("Ready", expected, "")


@pytest.mark.slow
def test_slow_dns_does_not_count_towards_the_timeout(listen, dns):
    dns["nas.lan"] = lambda: time.sleep(1.2) or ["127.0.0.1"]
    assert run(http(listen(), "nas.lan"))[0] == "Ready"


@pytest.mark.slow
def test_hanging_dns_and_dropped_packets_delay_no_other_machine(listen, dns):
    finished, port = threading.Event(), listen(drops=True)
    dns.update({"hangs.lan": lambda: finished.wait(30) and [], "nas.lan": lambda: ["127.0.0.1"]})
    prober = NetworkProber(parse_allowed_probes(["127.0.0.1"]), lookup_timeout=3)
    probes = [tcp(port) | {"timeoutSeconds": 3}, tcp(22, "hangs.lan")] * 50 + [tcp(listen(), "nas.lan")]
    *stuck, healthy = (prober(Probe.model_validate(probe)) for probe in probes)
    assert healthy.result(30).status.state == "Ready"
    assert not any(attempt.done() for attempt in stuck)
    assert {(attempt.result(30).status.state, attempt.result().status.message) for attempt in stuck} == {
        ("NoResponse", f"127.0.0.1:{port}: timed out"),
        ("NoResponse", "hangs.lan:22: the name cannot be resolved"),
    }
    finished.set()


@pytest.mark.parametrize("function", ["threading.Thread.start", "socket.getaddrinfo"])
def test_unexpected_error_completes_the_attempt(monkeypatch, function):
    with monkeypatch.context() as patch:
        patch.setattr(function, Mock(side_effect=RuntimeError))
        assert run(tcp(1))[0] == "NoResponse"


@pytest.mark.parametrize("entry", ["", "*.lan", "nas.lan:22", "192.168.1", "192.168.1.5/24", "10.0.0.0/33", "a,b"])
def test_invalid_flag_is_rejected_with_value_and_fix(entry):
    with pytest.raises(UsageError, match=r"^--allowed-probe .* Use an IP address") as caught:
        parse_allowed_probes([entry])
    assert entry in str(caught.value)
