"""Limits that keep unauthenticated clients from exhausting the manager's HTTP ports."""

import asyncio
import contextlib
import gzip
import json
import select
import socket
import threading
from http.client import HTTPConnection

import pytest
from aiohttp import web
from http_helpers import TIMEOUT_SECONDS, fetch_response, run_in_thread, text_route
from prometheus_client import CollectorRegistry, Gauge
from runtime_helpers import eventually

from homelab_api.core import CoreNode
from homelab_autoscaler.runtime import SystemClock
from homelab_autoscaler.runtime.health import HealthChecks
from homelab_autoscaler.runtime.http.endpoints import monitoring_server
from homelab_autoscaler.runtime.http.server import MAX_CONNECTIONS, MAX_HEAD_BYTES, MAX_HEADERS, HttpServer
from homelab_autoscaler.runtime.metrics import Metrics
from homelab_autoscaler.runtime.webhook import WebhookServer, allow
from homelab_autoscaler.runtime.webhook.server import BODY_LIMIT, SMALL_BODY_BYTES, TOKEN_LIMIT
from homelab_autoscaler.web.server import WebServer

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


def review_body(**metadata):
    request = {"uid": "r-1", "object": {"metadata": metadata}}
    return json.dumps({"kind": "AdmissionReview", "apiVersion": "admission.k8s.io/v1", "request": request}).encode()


def post(server, body):
    with contextlib.closing(HTTPConnection("127.0.0.1", server.port, timeout=TIMEOUT_SECONDS)) as connection:
        connection.request("POST", "/", body)
        return json.load(connection.getresponse())["response"]


def post_review(server, **metadata):
    return post(server, review_body(**metadata))


def read_until_closed(connection):
    received = b""
    with contextlib.suppress(ConnectionError):
        while data := connection.recv(65536):
            received += data
    return received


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


def test_connection_limit_also_ends_a_request_whose_body_is_not_being_read(connect):
    waiting = []

    async def wait_forever(request):
        waiting.append(request.transport)
        try:
            await asyncio.Event().wait()
        finally:
            waiting.clear()

    app = web.Application()
    app.router.add_post("/", wait_forever)
    server = HttpServer("test", "127.0.0.1:0", app, max_connections=1)
    with run_in_thread(server.run):
        upload = connect(server, post_head(BODY_LIMIT))

        def fill_buffer():
            with contextlib.suppress(BlockingIOError):
                upload.send(bytes(SMALL_BODY_BYTES))
            return waiting and not waiting[0].is_reading()

        upload.setblocking(False)
        eventually(fill_buffer, TIMEOUT_SECONDS)
        connect(server)
        eventually(lambda: not waiting, TIMEOUT_SECONDS, what="the handler is cancelled")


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


def test_stalled_large_upload_makes_only_other_large_reviews_fail(admission, connect, monkeypatch):
    timeout = "homelab_autoscaler.runtime.webhook.server.REVIEW_TIMEOUT"
    # Brackets and commas inside a string do not count towards TOKEN_LIMIT.
    large = {"text": '{"a",[\\' * SMALL_BODY_BYTES}
    monkeypatch.setattr(timeout, TIMEOUT_SECONDS)
    stalled = connect(admission, post_head(BODY_LIMIT) + bytes(BODY_LIMIT - 1))
    monkeypatch.setattr(timeout, 0.05)
    assert "was not validated in time" in post_review(admission, annotations=large)["status"]["message"]
    assert post_review(admission)["allowed"]
    stalled.close()
    monkeypatch.setattr(timeout, TIMEOUT_SECONDS)
    assert post_review(admission, annotations=large)["allowed"]


@pytest.mark.parametrize(
    "value",
    [
        pytest.param(b'{"a":' * 1100 + b"1" + b"}" * 1100, id="deep"),
        pytest.param(b'"%s"' % (b"x" * 2 * BODY_LIMIT), id="large"),
        pytest.param(b'"\\ud800"', id="lone surrogate"),
        pytest.param(b'1}},"userInfo":"alice","a":{"a":{"a":1', id="wrong type"),
    ],
)
def test_unreadable_review_is_denied_with_its_uid(admission, value):
    response = post(admission, review_body(extra="VALUE").replace(b'"VALUE"', value))
    assert (response["uid"], response["allowed"]) == ("r-1", False)


def test_chunked_review_is_validated(admission):
    assert post(admission, iter([review_body()]))["allowed"]


def test_compressed_body_is_not_decompressed(admission, connect):
    body = gzip.compress(review_body())
    head = post_head(len(body)).replace(b"Host: a", b"Host: a\r\nContent-Encoding: gzip")
    assert b" 400 " in connect(admission, head + body).recv(STATUS_LINE_BYTES)


def test_incomplete_body_times_out(admission, connect, monkeypatch):
    monkeypatch.setattr("homelab_autoscaler.runtime.webhook.server.CLIENT_TIMEOUT", 0.05)
    assert b" 408 " in connect(admission, post_head(10) + b"{").recv(STATUS_LINE_BYTES)


@pytest.mark.parametrize(("count", "message"), [(TOKEN_LIMIT, "JSON tokens"), (1000, "1000 unreadable fields")])
def test_review_that_would_take_too_much_memory_to_decode_is_denied(admission, count, message):
    # Each `{}` is a JSON token and also an invalid finalizer.
    response = post_review(admission, finalizers=[{}] * count)
    assert (response["uid"], response["allowed"]) == ("r-1", False)
    assert message in response["status"]["message"]


@pytest.fixture(scope="module", params=["webhook", "probes", "metrics", "web UI"])
def listener(request):
    """Yield each kind of server, and a request line that it accepts, followed by a Host header."""
    if request.param == "webhook":
        server, line = WebhookServer("127.0.0.1:0", None, SystemClock(), Metrics()), b"POST /"
        server.register("/", lambda _: allow())
    elif request.param == "probes":
        server, line = monitoring_server("127.0.0.1:0", checks=HealthChecks()), b"GET /healthz"
    elif request.param == "metrics":
        server, line = monitoring_server("127.0.0.1:0", registry=CollectorRegistry()), b"GET /metrics"
    else:
        server, line = WebServer("127.0.0.1:0", [text_route("/", "page")]), b"GET /"
    with run_in_thread(server.run):
        yield server, line + b" HTTP/1.1\r\nHost: localhost\r\n"


AMBIGUOUS_FRAMING = [
    b"\r\n",  # A pipelined request.
    b"Content-Length: LENGTH\r\n\r\n",
    b"Content-Length : LENGTH\r\n\r\n",
    b" Content-Length: LENGTH\r\n\r\n",
    b"Content-Length: +LENGTH\r\n\r\n",
    b"Content-Length: 0\r\nContent-Length: LENGTH\r\n\r\n",
    b"Content-Length: 0, LENGTH\r\n\r\n",
    b"no colon\r\nContent-Length: LENGTH\r\n\r\n",
    b"A: b\nContent-Length: LENGTH\r\n\r\n",
    b"A: b\rContent-Length: LENGTH\r\n\r\n",
    b"Content-Length: LENGTH\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
    b"Transfer-Encoding: xchunked\r\n\r\n0\r\n\r\n",
    b"Transfer-Encoding:\r\n chunked\r\n\r\n0\r\n\r\n",
    b"Transfer-Encoding: chunked\r\n\r\n0;a\nb\r\n\r\n",
    b"Connection: upgrade\r\nUpgrade: h2c\r\nContent-Length: LENGTH\r\n\r\n",
    b"Connection: upgrade\r\nUpgrade: websocket\r\n\r\n",
    b"Expect: other\r\n\r\n",
]


def test_bytes_after_a_request_are_never_served_as_a_second_request(listener, connect):
    server, head = listener
    smuggled = head + b"Connection: close\r\n\r\n"
    for framing in AMBIGUOUS_FRAMING:
        sent = head + framing.replace(b"LENGTH", b"%d" % len(smuggled)) + smuggled
        assert read_until_closed(connect(server, sent)).count(b"\r\nDate: ") == 1, framing


@pytest.mark.parametrize("prefix", [b"", b"\r\n\r\n"], ids=["plain", "after empty lines"])
def test_headers_that_are_too_large_together_end_the_connection(listener, connect, prefix):
    server, head = listener
    header = b"a: %s\r\n" % (b"b" * (MAX_HEAD_BYTES // 8))
    assert read_until_closed(connect(server, prefix + head + header * 7 + b"\r\n")).startswith(b"HTTP/")
    assert read_until_closed(connect(server, prefix + head + header * 8 + b"\r\n")) == b""
