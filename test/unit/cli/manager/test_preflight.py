"""Tests for the API server checks that run before the manager starts."""

import threading
from dataclasses import replace
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from structlog.testing import CapturingLogger
from typer.testing import CliRunner

from homelab_autoscaler.cli.commands import manager
from homelab_autoscaler.cli.connection import check_cluster
from homelab_autoscaler.cli.errors import CommandError
from homelab_autoscaler.cli.manager import preflight, run
from homelab_autoscaler.runtime import ClientConfig
from homelab_autoscaler.runtime.client.config import SOURCE_SERVICE_ACCOUNT


@pytest.fixture
def server():
    """Run a fake API server that returns empty lists.

    Set `server.status` to choose the HTTP status. None closes the connection without a response.
    """

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_GET(self):
            if server.status is None:
                self.close_connection = True
                return
            body = b'{"kind": "List", "metadata": {"resourceVersion": "7"}, "items": []}'
            self.send_response(server.status)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_):
            pass

    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    server.daemon_threads = True
    server.status = 200
    server.config = ClientConfig.for_url(f"http://127.0.0.1:{server.server_port}")
    thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01})
    thread.start()
    yield server
    server.shutdown()
    server.server_close()
    thread.join()


@pytest.mark.parametrize(
    ("status", "message"), [(404, "has no CRD groups"), (403, "denied the request"), (500, "API server")]
)
def test_preflight_error_names_the_api_server(server, status, message):
    server.status = status
    with pytest.raises(CommandError, match=message) as failure:
        check_cluster(server.config, "pool")
    assert server.config.host in str(failure.value)


@pytest.mark.parametrize(("last", "error"), [(200, "far enough"), (403, "denied the request"), ("stop", "")])
def test_in_cluster_manager_retries_unavailable_api_server_and_logs_each_attempt(server, monkeypatch, last, error):
    server.status, next_statuses = None, [503, 429, last]

    def pause(_clock, _seconds, stop):
        server.status = next_statuses.pop(0)
        if server.status == "stop":
            stop.set()

    def next_step(*_):
        raise CommandError("far enough")

    monkeypatch.setattr(run.ServerClock, "sleep", pause)
    monkeypatch.setattr(run, "CrdVersionChecker", next_step)
    monkeypatch.setattr(run, "cluster_config", lambda *_: replace(server.config, source=SOURCE_SERVICE_ACCOUNT))
    # Stub out the calls that would change the test process itself.
    monkeypatch.setattr(manager, "configure_logs", lambda *_: None)
    monkeypatch.setattr(run, "stop_on_signals", lambda *_: None)
    monkeypatch.setattr(preflight, "log", log := CapturingLogger())
    result = CliRunner().invoke(manager.app, ["--health-address=", "--metrics-address=", "--grpc-address="])
    assert bool(result.exit_code) == bool(error)
    assert error in f"{result.output}{result.exception}"
    assert [server.config.host in call.kwargs["error"] for call in log.calls] == [True] * 3
