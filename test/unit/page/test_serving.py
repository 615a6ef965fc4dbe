"""The page's server on loopback, over real HTTP."""

import contextlib
import gzip
import socket

import pytest
from served import PATIENCE, asked, opened, running

from homelab_autoscaler.page.access import AddressRefusedError
from homelab_autoscaler.page.early import early_response
from homelab_autoscaler.page.listening import HEADERS, MAX_CONNECTIONS, PageServer
from homelab_autoscaler.page.streams import QUEUE_EVENTS, RELOAD, Streams, event
from homelab_autoscaler.runtime.http import Response, exact_route, plain, prefix_route
from homelab_autoscaler.runtime.http.intake import LARGEST_HEAD
from homelab_autoscaler.runtime.testing import eventually

BODY = b"machine " * 500


@pytest.fixture
def site():
    changes = []
    streams = Streams(lambda: changes.append(streams.listening))
    routes = [
        exact_route("/", lambda _: Response(200, "text/html", BODY)),
        exact_route("/live", lambda _: streams.open()),
        exact_route("/broken", lambda _: 1 / 0),
        exact_route("/half", lambda request: early_response(request, b"<body>", lambda: 1 / 0)),
        prefix_route("/machines/", lambda _, rest: plain(200, rest)),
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
    assert asked(site.port, "/machines/a%20b/c?d", known).body == b"a b/c\n"
    with socket.create_connection(("127.0.0.1", site.port), PATIENCE) as raw, raw.makefile("rb") as wire:
        raw.sendall(b"HEAD / HTTP/1.1\r\nHost: localhost\r\n\r\nHEAD /live HTTP/1.1\r\nHost: localhost\r\n\r\n")
        page, live, rest = wire.read().split(b"\r\n\r\n")
    assert b"Content-Length: 4000" in page
    assert (live[:12], rest, site.streams.listening) == (b"HTTP/1.1 200", b"", False)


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
        assert not reader.read().strip(b":\n")


@pytest.mark.parametrize(("count", "size"), [(QUEUE_EVENTS + 2, 1), (4, 600_000)])
def test_a_reader_that_falls_behind_is_told_to_load_anew_and_holds_nobody_up(count, size):
    streams = Streams()
    slow, quick = streams.open().body, streams.open().body
    for _ in range(count):
        row = event("row", "x" * size)
        streams.publish(row)
        assert quick.take() is row
    assert [slow.take(), slow.take()] == [RELOAD, None]


def test_connections_are_capped(site, monkeypatch):
    monkeypatch.setattr("homelab_autoscaler.runtime.http.handler.RouteHandler.timeout", PATIENCE)
    with contextlib.ExitStack() as stack:
        address = ("127.0.0.1", site.port)
        first, *_ = [
            stack.enter_context(socket.create_connection(address, PATIENCE / 2)) for _ in range(MAX_CONNECTIONS)
        ]
        asked(site.port, "/")
        assert first.recv(1) == b""


@pytest.mark.parametrize(
    ("sent", "status"),
    [
        pytest.param(b"GET /".ljust(LARGEST_HEAD, b"x"), b"431", id="long path"),
        pytest.param((b"GET / HTTP/1.1\r\n" + b"a: %b\r\n" % BODY * 9)[:LARGEST_HEAD], b"431", id="long headers"),
        pytest.param(b"GET http://[ HTTP/1.1\r\n\r\n", b"400", id="no URL"),
    ],
)
def test_what_is_no_fair_request_is_refused(site, sent, status):
    with socket.create_connection(("127.0.0.1", site.port), PATIENCE) as raw, raw.makefile("rb") as wire:
        raw.sendall(sent)
        assert wire.read().split()[1] == status


def test_each_request_of_a_connection_has_the_whole_allowance(site):
    with socket.create_connection(("127.0.0.1", site.port), PATIENCE) as raw, raw.makefile("rb") as wire:
        raw.sendall(b"HEAD / HTTP/1.1\r\nHost: localhost\r\nCookie: %b\r\n\r\n" % BODY * 12)
        raw.shutdown(socket.SHUT_WR)
        assert wire.read().count(b"200 OK") == 12


def test_who_sends_a_byte_now_and_then_loses_the_connection(site, monkeypatch):
    monkeypatch.setattr("homelab_autoscaler.runtime.http.handler.RouteHandler.timeout", 0.5)
    with socket.create_connection(("127.0.0.1", site.port), PATIENCE) as raw, pytest.raises(ConnectionError):
        eventually(lambda: raw.sendall(b"x"), 30, what="the cut")


def test_a_page_that_fails_after_its_opening_says_so(site):
    assert b"could not be shown" in gzip.decompress(asked(site.port, "/half", {"Accept-Encoding": "gzip"}).body)
