"""Dual-stack listening, and the fallback to IPv4 on hosts without IPv6."""

import contextlib
import errno
import http.client
import socket
import threading

import pytest

from homelab_autoscaler.reclaim.agent.metrics import serve_metrics
from homelab_autoscaler.runtime import StopSignal
from homelab_autoscaler.runtime.health import HealthChecks
from homelab_autoscaler.runtime.http import format_address, listen
from homelab_autoscaler.runtime.http.endpoints import monitoring_server


def loopbacks():
    """Return the loopback addresses that this host has."""
    addresses = []
    for family, host in ((socket.AF_INET, "127.0.0.1"), (socket.AF_INET6, "::1")):
        with contextlib.suppress(OSError), socket.socket(family) as probe:
            probe.bind((host, 0))
            addresses.append(host)
    return addresses


LOOPBACKS = loopbacks()


def reachable_addresses(port):
    """Return the loopback addresses that accept a connection on `port`."""
    reachable = []
    for host in LOOPBACKS:
        with contextlib.suppress(OSError), socket.create_connection((host, port), timeout=5):
            reachable.append(host)
    return reachable


@contextlib.contextmanager
def listening(host, port=0):
    sockets = listen(host, port)
    try:
        yield sockets[0].getsockname()[1]
    finally:
        for listener in sockets:
            listener.close()


@pytest.fixture(params=["the socket", "the option", "the address"])
def without_ipv6(request, monkeypatch):
    """Simulate each of the ways in which a host can lack IPv6."""
    real = socket.socket

    class Refusing(real):
        def __init__(self, family=socket.AF_INET, *args, **kwargs):
            if request.param == "the socket" and family == socket.AF_INET6:
                raise OSError(errno.EAFNOSUPPORT, "Address family not supported by protocol")
            super().__init__(family, *args, **kwargs)

        def setsockopt(self, level, *args):
            if request.param == "the option" and level == socket.IPPROTO_IPV6:
                raise OSError(errno.ENOPROTOOPT, "Protocol not available")
            super().setsockopt(level, *args)

        def bind(self, address):
            if request.param == "the address" and ":" in address[0]:
                raise OSError(errno.EADDRNOTAVAIL, "Cannot assign requested address")
            super().bind(address)

    monkeypatch.setattr(socket, "socket", Refusing)


@pytest.mark.parametrize("host", ["", "::", "localhost"])
def test_wildcard_and_localhost_listen_on_every_available_family(host):
    with listening(host) as port:
        assert reachable_addresses(port) == LOOPBACKS


@pytest.mark.parametrize("host", ["127.0.0.1", "::1"])
def test_specific_address_listens_only_on_that_address(host):
    if host in LOOPBACKS:
        with listening(host) as port:
            assert reachable_addresses(port) == [host]
    else:
        with pytest.raises(OSError, match=r"."):
            listen(host, 0)


def test_ipv4_wildcard_does_not_listen_on_ipv6():
    with listening("0.0.0.0") as port:
        assert reachable_addresses(port) == ["127.0.0.1"]


@pytest.mark.usefixtures("without_ipv6")
@pytest.mark.parametrize("host", ["", "::", "localhost"])
def test_listen_falls_back_to_ipv4_without_ipv6(host):
    with listening(host) as port:
        assert "127.0.0.1" in reachable_addresses(port)


@pytest.mark.usefixtures("without_ipv6")
def test_specific_ipv6_address_fails_without_ipv6():
    with pytest.raises(OSError, match=r"."):
        listen("::1", 0)


@pytest.mark.parametrize("host", ["", "localhost", "127.0.0.1"])
def test_listen_fails_if_the_port_is_in_use_on_one_family(host):
    with socket.create_server(("127.0.0.1", 0)) as taken, pytest.raises(OSError, match="in use"):
        listen(host, taken.getsockname()[1])


def test_failed_listen_leaves_no_socket_open():
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        for host in ("", "localhost"):
            with pytest.raises(OSError, match="in use"):
                listen(host, port)
    with listening("", port):
        assert reachable_addresses(port) == LOOPBACKS


@pytest.mark.parametrize("address", [":0", "[::]:0", "localhost:0"])
def test_probes_respond_on_every_loopback_address(address):
    server = monitoring_server(address, checks=HealthChecks())
    stop = StopSignal()
    thread = threading.Thread(target=server.run, args=(stop,))
    thread.start()
    try:
        responses = {}
        for host in LOOPBACKS:
            with contextlib.closing(http.client.HTTPConnection(host, server.port, timeout=10)) as connection:
                connection.request("GET", "/healthz")
                responses[host] = connection.getresponse().read()
    finally:
        stop.set()
        thread.join(10)
    assert responses == dict.fromkeys(LOOPBACKS, b"ok\n")


def test_agent_metrics_are_served_on_every_family():
    with serve_metrics(":0", dict) as server:
        reachable = reachable_addresses(server.server_port)
        server.shutdown()
    assert reachable == LOOPBACKS


def test_formatted_address_has_brackets_only_for_ipv6():
    assert [format_address("::1", 80), format_address("10.0.0.1", 80), format_address("a.example", 80)] == [
        "[::1]:80",
        "10.0.0.1:80",
        "a.example:80",
    ]
