"""Tests of invalid input that are specific to the embedded API server."""

import asyncio
import logging
import time

import pytest
from sandbox_helpers.raw_http import RawHttpClient

CONFIG_MAPS = "/api/v1/namespaces/default/configmaps"


@pytest.fixture
def wire(server):
    return RawHttpClient(server.kubeconfig)


@pytest.fixture
def no_server_errors(caplog):
    """Fail the test if the server logs an unexpected error."""
    with caplog.at_level(logging.ERROR):
        yield
    messages = [record.getMessage() for record in caplog.get_records("call")]
    assert [message for message in messages if "unexpected error" in message.lower()] == []


def test_expired_continue_token_returns_410_with_new_token(server, wire, api, no_server_errors):
    for name in ("stale-a", "stale-b"):
        api.create(CONFIG_MAPS, {"metadata": {"name": name}})
    token = api.list(CONFIG_MAPS, limit=1)["metadata"]["continue"]
    api.create(CONFIG_MAPS, {"metadata": {"name": "stale-c"}})
    server.run(server.server.store.forget_history)
    status, answer = wire.send("GET", f"{CONFIG_MAPS}?limit=1&continue={token}")
    assert (status, answer["reason"]) == (410, "Expired")
    status, answer = wire.send("GET", f"{CONFIG_MAPS}?continue={answer['metadata']['continue']}")
    assert (status, [item["metadata"]["name"] for item in answer["items"]][-1]) == (200, "stale-c")


@pytest.mark.parametrize(
    "headers",
    [
        {"Origin": "https://page.example"},
        {"Origin": "null"},
        {"Sec-Fetch-Site": "cross-site"},
        {"Host": "page.example:80"},
    ],
)
def test_cross_origin_browser_request_is_forbidden(wire, no_server_errors, headers):
    assert wire.send("POST", CONFIG_MAPS, b'{"metadata": {"name": "csrf"}}', **headers)[0] == 403
    assert wire.send("GET", f"{CONFIG_MAPS}/csrf")[0] == 404


def test_watch_closes_when_client_disconnects(server, wire, no_server_errors):
    before = server.run(lambda: server.server.open_watches)
    connections = []
    for _ in range(20):
        connection = wire.connect()
        connection.sendall(wire.head("GET", "/api/v1/nodes?watch=true"))
        assert connection.recv(1000).startswith(b"HTTP/1.1 200 OK")
        connections.append(connection)
    assert server.run(lambda: server.server.open_watches) == before + 20
    for connection in connections:
        connection.close()

    deadline = time.monotonic() + 20
    while server.run(lambda: server.server.open_watches) > before:
        assert time.monotonic() < deadline, "watches of clients that have gone are still open"
        server.call(asyncio.sleep(0.01))


def test_ten_megabyte_body_gets_413_response(wire, no_server_errors):
    status, answer = wire.send("POST", CONFIG_MAPS, b'{"data": {"a": "' + b"x" * 10_000_000 + b'"}}')
    assert (status, answer["reason"]) == (413, "RequestEntityTooLarge")


def test_excessively_nested_json_is_rejected(wire, no_server_errors):
    status, answer = wire.send("POST", CONFIG_MAPS, b'{"a":' * 300 + b"1" + b"}" * 300)
    assert (status, answer["message"]) == (400, "json: exceeded max depth of 200")
