"""Where a server is reached: on both families where there are both, on IPv4 alone where IPv6 does not exist."""

import contextlib
import errno
import http.client
import socket
import threading

import pytest

from homelab_autoscaler.reclaim.agent.metrics import serve_metrics
from homelab_autoscaler.runtime import StopSignal
from homelab_autoscaler.runtime.health import HealthChecks
from homelab_autoscaler.runtime.http import listen, shown
from homelab_autoscaler.runtime.http.endpoints import monitoring_server


def loopbacks():
    """The loopback addresses of this machine."""
    found = []
    for family, host in ((socket.AF_INET, "127.0.0.1"), (socket.AF_INET6, "::1")):
        with contextlib.suppress(OSError), socket.socket(family) as probe:
            probe.bind((host, 0))
            found.append(host)
    return found


LOOPBACKS = loopbacks()


def reached(port):
    """The loopback addresses at which a connection is accepted."""
    answering = []
    for host in LOOPBACKS:
        with contextlib.suppress(OSError), socket.create_connection((host, port), timeout=5):
            answering.append(host)
    return answering


@contextlib.contextmanager
def listening(host, port=0):
    sockets = listen(host, port)
    try:
        yield sockets[0].getsockname()[1]
    finally:
        for one in sockets:
            one.close()


@pytest.fixture(params=["the socket", "the option", "the address"])
def without_ipv6(request, monkeypatch):
    """A machine that refuses IPv6 in one of the ways in which machines do."""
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


@pytest.mark.requirement("FIELD-177")
@pytest.mark.parametrize("host", ["", "::", "localhost"])
def test_every_family_that_the_machine_has_is_served(host):
    with listening(host) as port:
        assert reached(port) == LOOPBACKS


@pytest.mark.parametrize("host", ["127.0.0.1", "::1"])
def test_an_address_that_is_named_is_served_alone(host):
    if host in LOOPBACKS:
        with listening(host) as port:
            assert reached(port) == [host]
    else:
        with pytest.raises(OSError, match=r"."):
            listen(host, 0)


def test_every_address_of_ipv4_is_served_alone_when_that_is_asked_for():
    with listening("0.0.0.0") as port:
        assert reached(port) == ["127.0.0.1"]


@pytest.mark.requirement("FIELD-177")
@pytest.mark.usefixtures("without_ipv6")
@pytest.mark.parametrize("host", ["", "::", "localhost"])
def test_where_ipv6_does_not_exist_ipv4_is_served(host):
    with listening(host) as port:
        assert "127.0.0.1" in reached(port)


@pytest.mark.usefixtures("without_ipv6")
def test_an_ipv6_address_that_is_named_is_not_silently_replaced():
    with pytest.raises(OSError, match=r"."):
        listen("::1", 0)


@pytest.mark.parametrize("host", ["", "localhost", "127.0.0.1"])
def test_a_port_that_is_taken_is_refused_also_if_one_family_alone_has_it(host):
    with socket.create_server(("127.0.0.1", 0)) as taken, pytest.raises(OSError, match="in use"):
        listen(host, taken.getsockname()[1])


def test_nothing_is_left_open_by_a_port_that_is_refused():
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        for host in ("", "localhost"):
            with pytest.raises(OSError, match="in use"):
                listen(host, port)
    with listening("", port):
        assert reached(port) == LOOPBACKS


@pytest.mark.requirement("FIELD-7")
@pytest.mark.parametrize("address", [":0", "[::]:0", "localhost:0"])
def test_probes_and_metrics_answer_at_every_loopback_address(address):
    server = monitoring_server(address, checks=HealthChecks())
    stop = StopSignal()
    thread = threading.Thread(target=server.run, args=(stop,))
    thread.start()
    try:
        answers = {}
        for host in LOOPBACKS:
            with contextlib.closing(http.client.HTTPConnection(host, server.port, timeout=10)) as connection:
                connection.request("GET", "/healthz")
                answers[host] = connection.getresponse().read()
    finally:
        stop.set()
        thread.join(10)
    assert answers == dict.fromkeys(LOOPBACKS, b"ok\n")


@pytest.mark.requirement("FIELD-7")
def test_the_agents_metrics_are_served_on_every_family_too():
    with serve_metrics(":0", dict) as server:
        answering = reached(server.server_port)
        server.shutdown()
    assert answering == LOOPBACKS


def test_an_address_is_shown_as_a_url_needs_it():
    assert [shown("::1", 80), shown("10.0.0.1", 80), shown("a.example", 80)] == [
        "[::1]:80",
        "10.0.0.1:80",
        "a.example:80",
    ]
