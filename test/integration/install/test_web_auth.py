"""Test of web UI authentication and authorization on a non-loopback address."""

import contextlib
import ssl
import subprocess
import sys

import pytest
from aiohttp import web
from doc_snippets import documented_commands
from http_helpers import TIMEOUT_SECONDS, fetch_response, open_response, run_in_thread, text_route
from installed.cluster import MANAGER_USER, OPERATOR_NAMESPACE, ROOT

from homelab_api.core import Secret
from homelab_autoscaler.install.permissions import WEB_UI_SERVICE
from homelab_autoscaler.notifications.certificate_expiry import EXPIRY_WARNING
from homelab_autoscaler.runtime import Manager, ManagerOptions, SystemClock, load_config
from homelab_autoscaler.runtime.errors import ForbiddenError
from homelab_autoscaler.runtime.testing import eventually
from homelab_autoscaler.settings import Settings
from homelab_autoscaler.web.auth.base import UnsafeAddressError
from homelab_autoscaler.web.auth.user import REVIEW_CACHE_SECONDS
from homelab_autoscaler.web.server import Exposure, serve_web_ui
from homelab_autoscaler.web.streams import EventStreams, encode_event
from kube_sandbox.net import free_port

COMPONENT = ROOT / "config" / "components" / "web-ui"
pytestmark = pytest.mark.timeout(300)


class SteppedClock(SystemClock):
    """A clock with real dates, for certificates, and monotonic time that the test controls."""

    passed = 0.0

    def monotonic(self):
        return self.passed


def bearer(installed, account):
    installed.kubectl("create", "serviceaccount", account, "-n", OPERATOR_NAMESPACE)
    token = installed.kubectl("create", "token", account, "-n", OPERATOR_NAMESPACE).stdout.strip()
    return {"Authorization": f"Bearer {token}"}


@pytest.mark.slow
def test_operator_that_may_not_verify_tokens_exits_and_names_the_helm_value(inspected):
    flags = ["--web-address=:0", "--grpc-address=", "--health-address=", "--metrics-address="]
    kubeconfig = f"--kubeconfig={inspected.kubeconfig_of(MANAGER_USER)}"
    command = [sys.executable, "-m", "homelab_autoscaler.cli", "manager", kubeconfig, *flags]
    result = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_SECONDS, check=False)
    assert result.returncode != 0
    assert "webUI.enabled=true" in result.stderr.splitlines()[-1]


@pytest.mark.requirement("SEC-210")
def test_web_ui_delegates_auth_to_api_server_and_caches_results(installed):
    clock = SteppedClock()
    streams = EventStreams()
    requests = []
    manager = Manager(ManagerOptions(config=load_config(installed.kubeconfig_of(MANAGER_USER)), clock=clock))
    manager.client.before_request(lambda request, _: requests.append(request.kind.resource.kind))
    routes = [web.get("/live", streams.serve), text_route("/{path:.*}", "seen")]
    with pytest.raises(UnsafeAddressError, match=r"webUI\.enabled"):
        serve_web_ui(manager, Settings(), ":0", routes, Exposure(OPERATOR_NAMESPACE))

    installed.kubectl("apply", "-f", f"{COMPONENT}/role.yaml", "-f", f"{COMPONENT}/reader_role.yaml")
    documented_results = [
        installed.kubectl(*line.split()[1:]) for line in documented_commands("guides/web-ui.md", "kubectl")
    ]
    reader = {"Authorization": f"Bearer {documented_results[-1].stdout.strip()}"}
    unauthorized, forged = bearer(installed, "stranger"), {"Authorization": "Bearer x"}
    servers = []

    def try_to_serve():
        # A real API server applies new roles after a short delay.
        with contextlib.suppress(UnsafeAddressError, ForbiddenError):
            servers.append(serve_web_ui(manager, Settings(), ":0", routes, Exposure(OPERATOR_NAMESPACE)))
        return bool(servers)

    eventually(try_to_serve, TIMEOUT_SECONDS, what="the server has started")
    port = servers[0].port
    assert servers[0].expiry()["server"] > clock.now() + EXPIRY_WARNING
    tls = ssl.create_default_context(
        cadata=installed.client.get(Secret, WEB_UI_SERVICE, OPERATOR_NAMESPACE).decode_entry("ca.crt").decode()
    )

    def statuses(path, server_port=port):
        """Return the HTTP status for the reader, an unauthorized user, a forged token and no token."""
        return [
            fetch_response(server_port, path, headers, tls=tls).status for headers in (reader, unauthorized, forged, {})
        ]

    def statuses_after_cache_expiry():
        clock.passed += REVIEW_CACHE_SECONDS
        return statuses("/")

    with run_in_thread(manager.run):
        manager_port = free_port()
        with installed.manager(f"--web-address=:{manager_port}"):
            assert (
                statuses("/dashboard", manager_port) == statuses("/api/v1/pool", manager_port) == [200, 403, 401, 401]
            )
            for path in ("/dashboard/static/web-ui.js", "/api/v1/schema", "/api/v1/summary/../pool"):
                assert statuses(path, manager_port)[1:] == [403, 401, 401], path
            assert fetch_response(manager_port, "/dashboard/stream", tls=tls).status == 401
            for method in ("POST", "PUT", "PATCH", "DELETE"):
                assert fetch_response(manager_port, "/api/v1/pool", reader, method=method, tls=tls).status == 405
        assert documented_results[-1].stdout.strip() not in installed.log()

        assert statuses("/") == statuses("/api/v1/machines") == [200, 403, 401, 401]
        assert statuses("/api/v1/summary") == [200, 200, 401, 401], "every account may get /api/*"
        requests.clear()
        clock.passed += REVIEW_CACHE_SECONDS - 1
        assert statuses("/machines/a") == [200, 403, 401, 401]
        assert not [kind for kind in requests if kind.endswith("Review")]
        with pytest.raises(ConnectionError):
            fetch_response(port, "/", reader)

        with open_response(port, "/live", reader, tls=tls) as live:
            assert live.readline() == b":\n"
            installed.kubectl("delete", "clusterrolebinding", "web-ui-reader")
            eventually(lambda: statuses_after_cache_expiry()[0] == 403, TIMEOUT_SECONDS, what="access is revoked")
            streams.publish(encode_event("row", "news"))
            assert b"news" not in live.read()

        installed.kubectl("delete", "clusterrolebinding", WEB_UI_SERVICE)
        eventually(
            lambda: statuses_after_cache_expiry() == [503, 503, 503, 401],
            TIMEOUT_SECONDS,
            what="requests fail when tokens cannot be reviewed",
        )
