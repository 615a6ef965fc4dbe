"""Limits that keep unauthenticated clients from exhausting the manager's HTTP ports."""

import contextlib
import json
import select
import socket
import threading
from http.client import HTTPConnection

import pytest
from http_helpers import TIMEOUT_SECONDS, fetch_response, run_in_thread
from prometheus_client import CollectorRegistry, Gauge

from homelab_api.core import CoreNode
from homelab_autoscaler.runtime import SystemClock
from homelab_autoscaler.runtime.health import HealthChecks
from homelab_autoscaler.runtime.http.endpoints import monitoring_server
from homelab_autoscaler.runtime.http.server import MAX_CONNECTIONS, MAX_HEADERS
from homelab_autoscaler.runtime.metrics import Metrics
from homelab_autoscaler.runtime.testing import eventually
from homelab_autoscaler.runtime.webhook import WebhookServer, allow
from homelab_autoscaler.runtime.webhook.server import BODY_LIMIT, SMALL_BODY_BYTES, TOKEN_LIMIT

STATUS_LINE_BYTES = 99
"""Enough of a response to include its status line."""
OVERSIZED_LINE_BYTES = 9000
"""Longer than the server allows for a request line or a header."""


@pytest.fixture
def connect():
    """Return a function that opens a connection from the address `source` and sends raw bytes."""
    with contextlib.ExitStack() as stack:

        def connect(server, sent=b"", source="127.0.0.2"):
            connection = stack.enter_context(
                socket.create_connection(("127.0.0.1", server.port), TIMEOUT_SECONDS, (source, 0))
            )
            with contextlib.suppress(ConnectionError):
                connection.sendall(sent)
            return connection

        yield connect


@pytest.fixture
def admission():
    server = WebhookServer("127.0.0.1:0", None, SystemClock(), Metrics())
    server.register("/", lambda request: allow(request.decode(CoreNode).name))
    with run_in_thread(server.run):
        yield server


def count_waiting(connections):
    """Count the connections that are still open and have received no data."""
    poll = select.poll()
    for connection in connections:
        poll.register(connection, select.POLLIN)
    return len(connections) - len(poll.poll(0))


def post_review(server, **metadata):
    request = {"uid": "r-1", "object": {"metadata": metadata}}
    review = {"kind": "AdmissionReview", "apiVersion": "admission.k8s.io/v1", "request": request}
    with contextlib.closing(HTTPConnection("127.0.0.1", server.port, timeout=TIMEOUT_SECONDS)) as connection:
        connection.request("POST", "/", json.dumps(review))
        return json.load(connection.getresponse())["response"]


@pytest.mark.requirement("FIELD-13")
def test_connection_flood_does_not_block_a_probe(connect, monkeypatch):
    monkeypatch.setattr("homelab_autoscaler.runtime.http.server.CLIENT_TIMEOUT", 10 * TIMEOUT_SECONDS)
    server = monitoring_server("127.0.0.1:0", checks=HealthChecks())
    with run_in_thread(server.run):
        # The probe comes from another address than the flood, and has not finished its request yet.
        slow = connect(server, b"GET /healthz HTTP/1.0\r\n", source="127.0.0.1")
        flood = [connect(server, b"GET /") for _ in range(MAX_CONNECTIONS + 40)]
        # The server closes the excess flood connections and keeps the probe's.
        eventually(lambda: count_waiting(flood) == MAX_CONNECTIONS - 1, TIMEOUT_SECONDS)
        slow.sendall(b"\r\n")
        assert b"200 OK" in slow.recv(STATUS_LINE_BYTES)
        assert b"200 OK" in connect(server, b"GET /healthz HTTP/1.0\r\n\r\n").recv(STATUS_LINE_BYTES), (
            "even from the flood's own address"
        )


def test_probe_does_not_wait_for_a_slow_scrape(connect):
    started = threading.Event()
    finish = threading.Event()

    def slow_value():
        started.set()
        finish.wait(2 * TIMEOUT_SECONDS)
        return 1

    registry = CollectorRegistry()
    Gauge("slow", "", registry=registry).set_function(slow_value)
    server = monitoring_server("127.0.0.1:0", checks=HealthChecks(), registry=registry)
    with run_in_thread(server.run):
        scrapes = [connect(server, b"GET /metrics HTTP/1.0\r\n\r\n") for _ in range(3)]
        assert started.wait(TIMEOUT_SECONDS)
        assert fetch_response(server.port, "/healthz").status == 200
        assert count_waiting(scrapes) == 3
        finish.set()
        assert all(b"200 OK" in scrape.recv(STATUS_LINE_BYTES) for scrape in scrapes)


@pytest.mark.requirement("FIELD-13")
@pytest.mark.parametrize(
    "head",
    [
        pytest.param(b"POST /".ljust(OVERSIZED_LINE_BYTES, b"x"), id="long path"),
        pytest.param(b"POST / HTTP/1.1\r\na: ".ljust(OVERSIZED_LINE_BYTES, b"x"), id="long header"),
        pytest.param(b"POST / HTTP/1.1\r\n" + b"a: b\r\n" * (MAX_HEADERS + 2), id="many headers"),
    ],
)
def test_oversized_request_head_is_rejected(admission, connect, head):
    assert b" 400 " in connect(admission, head).recv(STATUS_LINE_BYTES)


def post_head(size):
    """Return the head of a request that announces a body of `size` bytes."""
    return b"POST / HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n" % size


@pytest.mark.requirement("FIELD-13")
def test_stalled_large_uploads_delay_only_other_large_reviews(admission, connect):
    # The server reads two large bodies at a time. These two never finish, because their last byte is missing.
    stalled = [connect(admission, post_head(BODY_LIMIT) + bytes(BODY_LIMIT - 1)) for _ in range(2)]
    waiting = connect(admission, post_head(SMALL_BODY_BYTES + 1) + bytes(SMALL_BODY_BYTES + 1))
    assert post_review(admission)["allowed"]
    assert count_waiting([waiting]) == 1
    stalled[0].close()
    assert b" 400 " in waiting.recv(STATUS_LINE_BYTES)  # The body was read now, and is not valid JSON.
    # A large review is accepted again. Brackets and commas inside a string do not count towards TOKEN_LIMIT.
    assert post_review(admission, annotations={"text": '{"a",[\\' * 300_000})["allowed"]


def test_incomplete_body_times_out(admission, connect, monkeypatch):
    monkeypatch.setattr("homelab_autoscaler.runtime.webhook.server.CLIENT_TIMEOUT", 0.05)
    assert b" 408 " in connect(admission, post_head(10) + b"{").recv(STATUS_LINE_BYTES)


@pytest.mark.requirement("FIELD-13")
@pytest.mark.parametrize(
    ("count", "message"), [(TOKEN_LIMIT, "shorten the object's"), (1000, "1000 unreadable fields")]
)
def test_review_that_would_take_too_much_memory_to_decode_is_denied(admission, count, message):
    # Each `{}` is a JSON token and also an invalid finalizer.
    response = post_review(admission, finalizers=[{}] * count)
    assert (response["uid"], response["allowed"]) == ("r-1", False)
    assert message in response["status"]["message"]
