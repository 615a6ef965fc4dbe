"""The web UI's server on loopback, tested over real HTTP."""

import asyncio
import contextlib
import gzip
import socket
from http.client import IncompleteRead

import pytest
from aiohttp import web
from http_helpers import TIMEOUT_SECONDS, fetch_response, open_response, run_in_thread, text_route
from runtime_helpers import eventually

from homelab_autoscaler.runtime.http.server import MAX_CONNECTIONS
from homelab_autoscaler.web.auth.base import UnsafeAddressError
from homelab_autoscaler.web.server import SECURITY_HEADERS, WebServer
from homelab_autoscaler.web.streams import MAX_QUEUED_EVENTS, RELOAD, EventQueue, EventStreams, encode_event

BODY = b"machine " * 500


async def broken(_):
    raise ZeroDivisionError


@pytest.fixture
def site():
    changes = []
    streams = EventStreams(lambda: changes.append(streams.has_clients))
    routes = [
        text_route("/", BODY.decode()),
        text_route("/other", "other"),
        web.get("/live", streams.serve),
        web.get("/broken", broken),
    ]
    server = WebServer("localhost:0", routes)
    with run_in_thread(server.run) as stop:
        server.streams, server.changes, server.stop = streams, changes, stop
        yield server


def next_event(response):
    while (text := b"".join(iter(response.readline, b"\n"))).startswith((b":", b"event: keepalive")):
        pass
    return text


def test_every_response_has_security_headers_and_no_cors_headers(site):
    responses = [
        fetch_response(site.port, path, {"Origin": "https://evil.example"}) for path in ("/", "/none", "/broken")
    ]
    responses += [fetch_response(site.port, "/", method=method) for method in ("POST", "DELETE", "OPTIONS")]
    responses.append(fetch_response(site.port, "/", {"Host": "evil.example"}))
    assert [response.status for response in responses] == [200, 404, 500, 405, 405, 405, 421]
    for response in responses:
        assert dict(response.headers).items() >= (SECURITY_HEADERS | {"X-Content-Type-Options": "nosniff"}).items()
        assert not [name for name in response.headers if name.startswith(("Access-Control", "Set-Cookie", "Server"))]


def test_only_loopback_host_headers_are_accepted(site):
    for host in ("localhost", "LOCALHOST:9", "127.0.0.1:8080", "[::1]:1"):
        assert fetch_response(site.port, "/", {"Host": host}).status == 200, host
    for host in ("", "localhost.evil.example", "localhost:80@evil.example", "127.0.0.10", "localhost,evil.example"):
        assert fetch_response(site.port, "/live", {"Host": host}).status == 421, host
    assert site.changes == []


@pytest.mark.parametrize("address", [":0", "0.0.0.0:0", "[::]:0", "192.0.2.7:0"])
def test_non_loopback_address_is_rejected_without_tls_and_tokens(address):
    with pytest.raises(UnsafeAddressError, match="localhost:PORT"):
        WebServer(address, [])


def test_gzip_etag_and_head_requests_are_supported(site):
    compressed = fetch_response(site.port, "/", {"Accept-Encoding": "br, gzip;q=0.5"})
    assert (
        gzip.decompress(compressed.body) == fetch_response(site.port, "/", {"Accept-Encoding": "gzip;q=0"}).body == BODY
    )
    conditional = {"If-None-Match": compressed.headers["ETag"]}
    assert fetch_response(site.port, "/", conditional).status == 304
    assert fetch_response(site.port, "/other", conditional).body == b"other"
    assert fetch_response(site.port, "/", method="HEAD").headers["Content-Length"] == "4000"


def test_32_streams_receive_each_event_and_are_released_on_disconnect(site):
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(open_response(site.port, "/live")) for _ in range(32)]
        full = fetch_response(site.port, "/live")
        assert (full.status, full.headers["Retry-After"]) == (503, "15")
        site.streams.publish(encode_event("row", "a\r\revent: b"))
        assert {next_event(reader) for reader in clients} == {b"event: row\ndata: a\ndata: \ndata: event: b\n"}
    eventually(lambda: site.changes[-1] is False, 20, what="disconnects are noticed without a write")


def test_stopping_the_server_closes_streams(site):
    with open_response(site.port, "/live") as reader:
        site.stop.set()
        with pytest.raises(IncompleteRead):
            reader.read()


@pytest.mark.parametrize(("count", "size"), [(MAX_QUEUED_EVENTS + 2, 1), (4, 600_000)])
def test_slow_client_gets_a_reload_event_and_does_not_block_others(count, size):
    async def scenario():
        slow, quick = EventQueue(), EventQueue()
        for _ in range(count):
            row = encode_event("row", "x" * size)
            slow.put(row)
            quick.put(row)
            assert await quick.get() is row
        assert [await slow.get(), await slow.get()] == [RELOAD, None]

    asyncio.run(scenario())


def test_oldest_connection_is_closed_at_the_connection_limit(site):
    with contextlib.ExitStack() as stack:
        address = ("127.0.0.1", site.port)
        first, *_ = [
            stack.enter_context(socket.create_connection(address, TIMEOUT_SECONDS / 4)) for _ in range(MAX_CONNECTIONS)
        ]
        fetch_response(site.port, "/")
        assert first.recv(1) == b""


def test_malformed_request_is_rejected_without_logging_its_headers(site, caplog):
    with socket.create_connection(("127.0.0.1", site.port), TIMEOUT_SECONDS) as raw, raw.makefile("rb") as wire:
        raw.sendall(b"GET / HTTP/1.1\r\nAuthorization: Bearer s3cret\0\r\n\r\n")
        assert wire.read().split()[1] == b"400"
    assert "s3cret" not in caplog.text


def test_client_that_sends_headers_slowly_is_disconnected(monkeypatch):
    monkeypatch.setattr("homelab_autoscaler.runtime.http.server.CLIENT_TIMEOUT", 0.2)
    server = WebServer("127.0.0.1:0", [])
    with run_in_thread(server.run), socket.create_connection(("127.0.0.1", server.port), TIMEOUT_SECONDS) as raw:
        raw.sendall(b"GET /")
        with pytest.raises(ConnectionError):
            eventually(lambda: raw.sendall(b"x"), 10, what="the server closes the connection")
