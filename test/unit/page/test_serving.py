"""The page's server on loopback, over real HTTP."""

import asyncio
import contextlib
import gzip
import socket
from http.client import IncompleteRead

import pytest
from aiohttp import web
from served import PATIENCE, asked, opened, running, text_route

from homelab_autoscaler.page.access import AddressRefusedError
from homelab_autoscaler.page.listening import HEADERS, MAX_CONNECTIONS, PageServer
from homelab_autoscaler.page.streams import QUEUE_EVENTS, RELOAD, EventQueue, Streams, event
from homelab_autoscaler.runtime.testing import eventually

BODY = b"machine " * 500


async def broken(_):
    raise ZeroDivisionError


@pytest.fixture
def site():
    changes = []
    streams = Streams(lambda: changes.append(streams.listening))
    routes = [
        text_route("/", BODY.decode()),
        text_route("/other", "other"),
        web.get("/live", streams.serve),
        web.get("/broken", broken),
    ]
    server = PageServer("localhost:0", routes)
    with running(server.run) as stop:
        server.streams, server.changes, server.stop = streams, changes, stop
        yield server


def next_event(answer):
    while (text := b"".join(iter(answer.readline, b"\n"))) == b":\n":
        pass
    return text


def test_every_answer_has_the_headers_and_no_way_for_other_sites(site):
    answers = [asked(site.port, path, {"Origin": "https://evil.example"}) for path in ("/", "/none", "/broken")]
    answers += [asked(site.port, "/", method=method) for method in ("POST", "DELETE", "OPTIONS")]
    answers.append(asked(site.port, "/", {"Host": "evil.example"}))
    assert [answer.status for answer in answers] == [200, 404, 500, 405, 405, 405, 421]
    for answer in answers:
        assert dict(answer.headers).items() >= (HEADERS | {"X-Content-Type-Options": "nosniff"}).items()
        assert not [name for name in answer.headers if name.startswith(("Access-Control", "Set-Cookie", "Server"))]


def test_only_the_names_of_this_machine_are_answered(site):
    for host in ("localhost", "LOCALHOST:9", "127.0.0.1:8080", "[::1]:1"):
        assert asked(site.port, "/", {"Host": host}).status == 200, host
    for host in ("", "localhost.evil.example", "localhost:80@evil.example", "127.0.0.10", "localhost,evil.example"):
        assert asked(site.port, "/live", {"Host": host}).status == 421, host
    assert site.changes == []


@pytest.mark.parametrize("address", [":0", "0.0.0.0:0", "[::]:0", "192.0.2.7:0"])
def test_an_address_beyond_loopback_is_refused_without_protection(address):
    with pytest.raises(AddressRefusedError, match="localhost:PORT"):
        PageServer(address, [])


def test_no_more_is_sent_than_a_client_needs(site):
    packed = asked(site.port, "/", {"Accept-Encoding": "br, gzip;q=0.5"})
    assert gzip.decompress(packed.body) == asked(site.port, "/", {"Accept-Encoding": "gzip;q=0"}).body == BODY
    known = {"If-None-Match": packed.headers["ETag"]}
    assert asked(site.port, "/", known).status == 304
    assert asked(site.port, "/other", known).body == b"other"
    assert asked(site.port, "/", method="HEAD").headers["Content-Length"] == "4000"


def test_32_streams_hear_the_same_and_give_their_places_back_when_they_leave(site):
    with contextlib.ExitStack() as stack:
        readers = [stack.enter_context(opened(site.port, "/live")) for _ in range(32)]
        full = asked(site.port, "/live")
        assert (full.status, full.headers["Retry-After"]) == (503, "15")
        site.streams.publish(event("row", "a\r\revent: b"))
        assert {next_event(reader) for reader in readers} == {b"event: row\ndata: a\ndata: \ndata: event: b\n"}
    eventually(lambda: site.changes == [True, False], 20, what="nobody listens, though nothing was written")


def test_a_stop_ends_streams(site):
    with opened(site.port, "/live") as reader:
        site.stop.set()
        with pytest.raises(IncompleteRead):
            reader.read()


@pytest.mark.parametrize(("count", "size"), [(QUEUE_EVENTS + 2, 1), (4, 600_000)])
def test_a_reader_that_falls_behind_is_told_to_load_anew_and_holds_nobody_up(count, size):
    async def scenario():
        slow, quick = EventQueue(), EventQueue()
        for _ in range(count):
            row = event("row", "x" * size)
            slow.put(row)
            quick.put(row)
            assert await quick.get() is row
        assert [await slow.get(), await slow.get()] == [RELOAD, None]

    asyncio.run(scenario())


def test_connections_are_capped(site):
    with contextlib.ExitStack() as stack:
        address = ("127.0.0.1", site.port)
        first, *_ = [
            stack.enter_context(socket.create_connection(address, PATIENCE / 4)) for _ in range(MAX_CONNECTIONS)
        ]
        asked(site.port, "/")
        assert first.recv(1) == b""


def test_malformed_request_is_rejected_without_logging_its_headers(site, caplog):
    with socket.create_connection(("127.0.0.1", site.port), PATIENCE) as raw, raw.makefile("rb") as wire:
        raw.sendall(b"GET / HTTP/1.1\r\nAuthorization: Bearer s3cret\0\r\n\r\n")
        assert wire.read().split()[1] == b"400"
    assert "s3cret" not in caplog.text


def test_client_that_sends_headers_slowly_is_disconnected(monkeypatch):
    monkeypatch.setattr("homelab_autoscaler.runtime.http.server.CLIENT_TIMEOUT", 0.2)
    server = PageServer("127.0.0.1:0", [])
    with running(server.run), socket.create_connection(("127.0.0.1", server.port), PATIENCE) as raw:
        raw.sendall(b"GET /")
        with pytest.raises(ConnectionError):
            eventually(lambda: raw.sendall(b"x"), 10, what="the server closes the connection")
