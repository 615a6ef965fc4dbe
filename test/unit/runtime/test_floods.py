"""Strangers at the ports of a manager get a bounded part of it, and keep nobody else out."""

import contextlib
import json
import select
import socket
import threading
from http.client import HTTPConnection
from types import SimpleNamespace

import pytest
from served import PATIENCE, running

from homelab_api.core import CoreNode
from homelab_autoscaler.runtime import SystemClock
from homelab_autoscaler.runtime.http import HttpServer, plain
from homelab_autoscaler.runtime.http.intake import LARGEST_HEAD
from homelab_autoscaler.runtime.http.lobby import ROOM, Lobby
from homelab_autoscaler.runtime.http.occupancy import SHARED_BYTES
from homelab_autoscaler.runtime.http.server import MAX_CONNECTIONS
from homelab_autoscaler.runtime.metrics import Metrics
from homelab_autoscaler.runtime.testing import eventually
from homelab_autoscaler.runtime.webhook import WebhookServer, allow
from homelab_autoscaler.runtime.webhook.bulk import BODY_LIMIT, TOKEN_LIMIT


@pytest.fixture
def connect():
    with contextlib.ExitStack() as stack:

        def connect(server, sent=b"", source="127.0.0.2"):
            made = stack.enter_context(socket.create_connection(("127.0.0.1", server.port), PATIENCE, (source, 0)))
            with contextlib.suppress(ConnectionError):
                made.sendall(sent)
            return made

        yield connect


@pytest.fixture
def admission():
    server = WebhookServer("127.0.0.1:0", None, SystemClock(), Metrics())
    server.register("/", lambda request: allow(request.decode(CoreNode).name))
    with running(server.run):
        yield server


def silent(connections):
    """How many have nothing to read, not even their end."""
    poll = select.poll()
    for one in connections:
        poll.register(one, select.POLLIN)
    return len(connections) - len(poll.poll(0))


def judged(server, **metadata):
    request = {"uid": "r-1", "object": {"metadata": metadata}}
    review = {"kind": "AdmissionReview", "apiVersion": "admission.k8s.io/v1", "request": request}
    with contextlib.closing(HTTPConnection("127.0.0.1", server.port, timeout=PATIENCE)) as connection:
        connection.request("POST", "/", json.dumps(review))
        return json.load(connection.getresponse())["response"]


@pytest.mark.requirement("FIELD-13")
def test_a_flood_of_connections_takes_its_own_places_and_not_that_of_a_probe(connect, monkeypatch):
    monkeypatch.setattr("homelab_autoscaler.runtime.http.handler.RouteHandler.timeout", 10 * PATIENCE)
    server = HttpServer("health", "127.0.0.1:0", [lambda _: plain(200, "ok")])
    with running(server.run):
        slow = connect(server, b"GET / HTTP/1.1\r\n", "127.0.0.1")
        flood = [connect(server, b"GET /") for _ in range(MAX_CONNECTIONS + 40)]
        eventually(lambda: silent(flood) == MAX_CONNECTIONS - 1, PATIENCE)
        slow.sendall(b"\r\n")
        assert b"200 OK" in slow.recv(99)
        assert b"200 OK" in connect(server, b"GET / HTTP/1.1\r\n\r\n").recv(99), "even from the flood's own address"


def test_a_probe_does_not_queue_behind_a_flood(connect):
    lobby, order = Lobby(), []
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.setblocking(False)
        for sent, source in [(b"GET /\r\n\r\n", "127.0.0.2"), *[(b"G", "127.0.0.2")] * ROOM, (b"P", "127.0.0.1")]:
            connect(SimpleNamespace(port=listener.getsockname()[1]), sent, source)
            eventually(lambda: silent([listener]) == 0, PATIENCE)
            lobby.fill(listener)
    while lobby:
        with lobby.take()[0] as connection:
            connection.settimeout(PATIENCE)
            order.append(connection.recv(3))
    assert len(order) == ROOM
    assert set(order[:3]) == {b"GET", b"G", b"P"}


def test_a_request_that_is_being_answered_outlasts_those_that_ask_nothing(connect):
    asked, done = threading.Event(), threading.Event()

    def slowly(_):
        asked.set()
        done.wait(PATIENCE)
        return plain(200, "ok")

    server = HttpServer("metrics", "127.0.0.1:0", [slowly], max_connections=2)
    with running(server.run):
        scrape = connect(server, b"GET / HTTP/1.1\r\n\r\n")
        assert asked.wait(PATIENCE)
        first, _ = connect(server), connect(server)
        assert first.recv(1) == b""
        done.set()
        assert b"200 OK" in scrape.recv(99)


@pytest.mark.requirement("FIELD-13")
@pytest.mark.parametrize("start", [b"POST /", b"POST / HTTP/1.1\r\na: "])
def test_admission_reads_no_endless_head(admission, connect, start):
    assert b" 431 " in connect(admission, start.ljust(LARGEST_HEAD, b"x")).recv(99)


@pytest.mark.requirement("FIELD-13")
def test_bodies_that_never_end_share_one_allowance_and_keep_no_review_out(admission, connect):
    nearly = b"POST / HTTP/1.1\r\nContent-Length: %d\r\n\r\n" % BODY_LIMIT + bytes(BODY_LIMIT - 1)
    flood = [connect(admission, nearly) for _ in range(8)]
    eventually(lambda: silent(flood) <= SHARED_BYTES // BODY_LIMIT, 20)
    assert judged(admission)["allowed"]
    assert judged(admission, annotations={"text": '{"a",[\\' * 300_000})["allowed"]


@pytest.mark.requirement("FIELD-13")
@pytest.mark.parametrize(("count", "why"), [(TOKEN_LIMIT, "shorten the object's"), (1000, "1000 unreadable fields")])
def test_what_would_swell_when_it_is_decoded_is_denied(admission, count, why):
    answer = judged(admission, finalizers=[{}] * count)
    assert (answer["uid"], answer["allowed"]) == ("r-1", False)
    assert why in answer["status"]["message"]
