"""The first questions to a cluster, before a manager starts."""

import threading
from dataclasses import replace
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, urlsplit

import pytest
from structlog.testing import CapturingLogger
from typer.testing import CliRunner

from homelab_api.crd import DEFINITIONS
from homelab_autoscaler.cli.commands import manager
from homelab_autoscaler.cli.connection import check_cluster
from homelab_autoscaler.cli.errors import CommandError
from homelab_autoscaler.cli.manager import preflight, run
from homelab_autoscaler.runtime import ClientConfig
from homelab_autoscaler.runtime.client.config import IN_POD


@pytest.fixture
def server():
    """Answers every list with an empty one, or with `server.status` (None: not at all); keeps what was asked for."""

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_GET(self):
            server.asked.append(urlsplit(self.path))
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
    server.asked, server.status = [], 200
    server.config = ClientConfig.for_url(f"http://127.0.0.1:{server.server_port}")
    thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01})
    thread.start()
    yield server
    server.shutdown()
    server.server_close()
    thread.join()


def test_one_object_of_each_kind_is_asked_for_however_many_there_are(server):
    check_cluster(server.config, "pool")

    kinds = [definition.model.resource for definition in DEFINITIONS]
    paths = [f"/apis/{kind.group}/{kind.version}/namespaces/pool/{kind.plural}" for kind in kinds]
    assert sorted(asked.path for asked in server.asked) == sorted(paths)
    assert [parse_qs(asked.query) for asked in server.asked] == [{"limit": ["1"]}] * len(kinds)


@pytest.mark.parametrize(
    ("status", "said"), [(404, "does not know groups"), (403, "does not allow it"), (500, "API server")]
)
def test_a_refusal_names_the_server_and_ends_the_start(server, status, said):
    server.status = status
    with pytest.raises(CommandError, match=said) as failure:
        check_cluster(server.config, "pool")
    assert server.config.host in str(failure.value)


@pytest.mark.requirement("FIELD-9")
@pytest.mark.parametrize(("last", "ends"), [(200, "far enough"), (403, "does not allow it"), ("stop", "")])
def test_in_its_pod_a_manager_waits_for_the_server_and_says_so(server, monkeypatch, last, ends):
    server.status, later = None, [503, 429, last]

    def pause(_clock, _seconds, stop):
        server.status = later.pop(0)
        if server.status == "stop":
            stop.set()

    def next_step(*_):
        raise CommandError("far enough")

    monkeypatch.setattr(run.ServerClock, "sleep", pause)
    monkeypatch.setattr(run, "SchemaGuard", next_step)
    monkeypatch.setattr(run, "cluster_config", lambda *_: replace(server.config, source=IN_POD))
    # These two would change the test process itself.
    monkeypatch.setattr(manager, "configure_logs", lambda *_: None)
    monkeypatch.setattr(run, "stop_on_signals", lambda *_: None)
    monkeypatch.setattr(preflight, "log", log := CapturingLogger())
    ended = CliRunner().invoke(manager.app, ["--health-address=", "--metrics-address=", "--grpc-address="])
    assert bool(ended.exit_code) == bool(ends)
    assert ends in f"{ended.output}{ended.exception}"
    assert [server.config.host in call.kwargs["error"] for call in log.calls] == [True] * 3
