"""The relay between grpcio and a TLS connection reports connection loss and serves only its own process."""

import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import grpc
import pytest
from devices.talos import TalosMachine

from homelab_autoscaler.power.drivers import talos
from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.power.result import ExitCode
from homelab_autoscaler.power.transport.tls import ConnectionLostError, unary_call

EMPTY_SETTINGS_FRAME = b"\0\0\0\x04\0\0\0\0\0"
GOAWAY_FRAME = b"\0\0\x08\x07\0\0\0\0\0" + b"\0" * 8


class FakeTlsSocket(socket.socket):
    server_hostname = "localhost"


@pytest.fixture
def connection():
    client, server = socket.socketpair()
    with FakeTlsSocket(fileno=client.detach()) as wrapped, server:
        yield wrapped, server


def test_connection_closed_before_any_response_is_reported_as_such(connection):
    client, server = connection
    server.shutdown(socket.SHUT_WR)
    with pytest.raises(ConnectionLostError) as caught:
        unary_call(client, "/a.B/C", b"", metadata=(), timeout=10)
    assert not caught.value.has_responded


@pytest.mark.parametrize(
    "end_connection",
    [lambda server: server.shutdown(socket.SHUT_WR), lambda server: server.sendall(GOAWAY_FRAME)],
    ids=["close", "GOAWAY"],
)
def test_connection_lost_during_a_call_is_not_reported_as_a_status_from_the_server(connection, end_connection):
    # UNAVAILABLE from a Talos endpoint counts as evidence that the machine behind it is off.
    client, server = connection
    server.settimeout(10)
    server.sendall(EMPTY_SETTINGS_FRAME)
    with ThreadPoolExecutor(1) as executor:
        call = executor.submit(unary_call, client, "/a.B/C", b"payload", metadata=(), timeout=10)
        received = b""
        while b"payload" not in received:
            received += server.recv(4096)
        end_connection(server)
        with pytest.raises(ConnectionLostError) as caught:
            call.result(20)
    assert caught.value.has_responded


@pytest.mark.slow
def test_call_does_not_wait_for_its_timeout_if_the_server_starts_with_goaway():
    for _ in range(200):  # With retries, grpcio leaves about one such call in 50 pending.
        client, server = socket.socketpair()
        with FakeTlsSocket(fileno=client.detach()) as wrapped, server:
            server.sendall(EMPTY_SETTINGS_FRAME + GOAWAY_FRAME)
            server.shutdown(socket.SHUT_WR)
            with pytest.raises(ConnectionLostError):
                unary_call(wrapped, "/a.B/C", b"", metadata=(), timeout=10)


def test_call_times_out_when_the_server_does_not_respond(connection):
    with pytest.raises(grpc.RpcError) as caught:
        unary_call(connection[0], "/a.B/C", b"", metadata=(), timeout=0.05)
    assert caught.value.code() is grpc.StatusCode.DEADLINE_EXCEEDED


@pytest.mark.slow
def test_another_process_that_connects_first_does_not_get_the_connection(runner, tmp_path, monkeypatch):
    open_channel = grpc.insecure_channel
    intrude = "import socket, sys; s = socket.socket(socket.AF_UNIX); s.connect('\\0' + sys.argv[1]); s.send(b'x' * 99)"

    def open_channel_after_intruder(target, options):
        subprocess.run([sys.executable, "-S", "-c", intrude, target.partition(":")[2]], check=True, timeout=30)
        return open_channel(target, options)

    monkeypatch.setattr(grpc, "insecure_channel", open_channel_after_intruder)
    with TalosMachine(tmp_path) as machine:
        monkeypatch.setattr(talos, "_PORT", machine.port)
        assert runner.switch(machine, PowerAction.OFF) is ExitCode.DONE
        assert machine.commands() == ["off"]
