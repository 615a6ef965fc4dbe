"""The Prometheus client against broken and hostile servers. test/monitoring has the tests with a real one."""

import contextlib
import json
import socketserver
import threading

import pytest

from homelab_api.spotschedules.v1alpha1 import PrometheusSpotScheduleSpec
from homelab_autoscaler.schedule.shipped.prometheus import PrometheusServer
from kube_sandbox.net import free_port

SPEC = PrometheusSpotScheduleSpec(query="1", active_when="Above", threshold="0")
CANARY = "Xq7z"
OK = "HTTP/1.1 200 OK\r\n\r\n"


def success(result_type, result):
    return OK + json.dumps({"status": "success", "data": {"resultType": result_type, "result": result}})


@contextlib.contextmanager
def serving(response, *, endless=False):
    """Yield the URL of a server that sends the text, and the list of requests that it has received."""
    requests = []

    class Handler(socketserver.BaseRequestHandler):
        def handle(self):
            requests.append(self.request.recv(65536).decode())
            with contextlib.suppress(OSError):
                self.request.sendall(response.encode())
                while endless and not threading.Event().wait(0.01):
                    self.request.sendall(b" ")

    with socketserver.TCPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        try:
            yield f"http://127.0.0.1:{server.server_address[1]}", requests
        finally:
            server.shutdown()


@pytest.mark.parametrize(
    ("response", "message"),
    [
        (f"HTTP/1.1 307 {CANARY}\r\nLocation: /{CANARY}\r\n\r\n", "HTTP 307"),
        (f'HTTP/1.1 400 Bad\r\n\r\n{{"error": "{CANARY}"}}', 'spec.query: "1" was rejected'),
        (f"HTTP/1.1 401 No\r\n\r\n{CANARY}", "HTTP 401"),
        (f"{CANARY}\r\n\r\n", "cannot query"),
        (OK + f"<html>{CANARY}", "without a result"),
        (OK + "[" * 100_000, "without a result"),
        (success("scalar", [1, "1"]) + " " * 400_000, "too large"),
        (success("scalar", [1, CANARY]), "finite number"),
        (success("scalar", [10**400, "1"]), "finite number"),
        (success("vector", [{"value": {CANARY: []}}]), "finite number"),
        (success(CANARY, [{"value": [1, "1"]}]), "finite number"),
    ],
    ids=lambda value: value[:30],
)
def test_bad_reply_is_not_ready_and_is_not_repeated_in_the_message(tmp_path, response, message):
    (tmp_path / "token").write_text(CANARY)
    with serving(response) as (url, requests):
        answer = PrometheusServer("a", url, tmp_path, timeout=60).read(SPEC)
    assert answer.active is None
    assert message in answer.message
    assert CANARY not in answer.message
    assert len(requests) == 1


def test_reply_that_never_ends_times_out():
    with serving(OK, endless=True) as (url, _):
        assert "timed out" in PrometheusServer("a", url, timeout=0.2).read(SPEC).message


def test_unreachable_server_is_named_without_its_address():
    answer = PrometheusServer("a", f"http://127.0.0.1:{free_port()}").read(SPEC)
    assert answer.message.startswith('cannot query server "a" (Connection refused).')


def test_rotated_token_is_sent_directly_to_the_server(tmp_path, monkeypatch):
    monkeypatch.setenv("HTTP_PROXY", f"http://127.0.0.1:{free_port()}")
    with serving(success("scalar", [1, "2.5"])) as (url, requests):
        server = PrometheusServer("a", f"{url}/prefix", tmp_path, timeout=60)
        for token in ("old", "new"):
            (tmp_path / "token").write_text(f"{token}\n")
            assert server.read(SPEC) == 2.5
            assert requests[-1].startswith("GET /prefix/api/v1/query?query=1&")
            assert f"Authorization: Bearer {token}\r\n" in requests[-1]


@pytest.mark.parametrize(
    ("name", "text"), [("token", f"{CANARY}\n{CANARY}"), ("token", f"{CANARY}€"), ("ca.crt", CANARY), ("ca.crt", "€")]
)
def test_invalid_credential_is_not_shown(tmp_path, name, text):
    (tmp_path / name).write_text(text)
    with serving(success("scalar", [1, "1"])) as (url, _):
        answer = PrometheusServer("a", url, tmp_path).read(SPEC)
    assert answer.reason == "QueryFailed"
    assert CANARY not in answer.message
