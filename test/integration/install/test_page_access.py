"""The page beyond loopback, under the shipped roles, with the API server's own tokens."""

import contextlib
import ssl

import pytest
from aiohttp import web
from installed.world import MANAGER_USER, OWN, ROOT
from pages import commands
from served import PATIENCE, asked, opened, running, text_route

from homelab_api.core import Secret
from homelab_autoscaler.install.rights import PAGE_SERVICE
from homelab_autoscaler.notices.expiry import WARNING
from homelab_autoscaler.page.access import REMEMBERED, AddressRefusedError
from homelab_autoscaler.page.listening import serve_page
from homelab_autoscaler.page.streams import Streams, event
from homelab_autoscaler.runtime import Manager, ManagerOptions, SystemClock, load_config
from homelab_autoscaler.runtime.errors import ForbiddenError
from homelab_autoscaler.runtime.testing import eventually
from kube_sandbox.ports import free_port

COMPONENT = ROOT / "config" / "components" / "page"
pytestmark = pytest.mark.timeout(300)


class Stepped(SystemClock):
    """True dates, for certificates; durations pass when the test says so."""

    passed = 0.0

    def monotonic(self):
        return self.passed


def bearer(installed, account):
    installed.kubectl("create", "serviceaccount", account, "-n", OWN)
    return {"Authorization": f"Bearer {installed.kubectl('create', 'token', account, '-n', OWN).stdout.strip()}"}


def test_the_api_server_says_who_may_read_and_is_asked_once_in_ten_seconds(installed):
    clock, streams, requests = Stepped(), Streams(), []
    manager = Manager(ManagerOptions(config=load_config(installed.kubeconfig_of(MANAGER_USER)), clock=clock))
    manager.client.obey(lambda request: requests.append(request.kind.resource.kind))
    routes = [web.get("/live", streams.serve), text_route("/{path:.*}", "seen")]
    with pytest.raises(AddressRefusedError, match="config/components/page"):
        serve_page(manager, ":0", routes, OWN)

    installed.kubectl("apply", "-f", f"{COMPONENT}/role.yaml", "-f", f"{COMPONENT}/reader_role.yaml")
    typed = [installed.kubectl(*line.split()[1:]) for line in commands("page.md", "kubectl")]
    reader = {"Authorization": f"Bearer {typed[-1].stdout.strip()}"}
    stranger, forged = bearer(installed, "stranger"), {"Authorization": "Bearer x"}
    servers = []

    def served():
        with contextlib.suppress(AddressRefusedError, ForbiddenError):  # A real server takes a moment over new roles.
            servers.append(serve_page(manager, ":0", routes, OWN))
        return bool(servers)

    eventually(served, PATIENCE, what="the address is taken")
    port = servers[0].port
    assert servers[0].expiry()["server"] > clock.now() + WARNING
    tls = ssl.create_default_context(cadata=installed.client.get(Secret, PAGE_SERVICE, OWN).entry("ca.crt").decode())

    def statuses(path, at=port):
        return [asked(at, path, who, tls=tls).status for who in (reader, stranger, forged, {})]

    def a_while_later():
        clock.passed += REMEMBERED
        return statuses("/")

    with running(manager.run):
        with installed.manager(f"--page-address=:{(whole := free_port())}"):
            assert statuses("/dashboard", whole) == statuses("/api/v1/pool", whole) == [200, 403, 401, 401]
        assert typed[-1].stdout.strip() not in installed.log()

        assert statuses("/") == statuses("/api/v1/machines") == [200, 403, 401, 401]
        assert statuses("/api/v1/summary") == [200, 200, 401, 401], "every account may get /api/*"
        requests.clear()
        clock.passed += REMEMBERED - 1
        assert statuses("/machines/a") == [200, 403, 401, 401]
        assert not [kind for kind in requests if kind.endswith("Review")]
        with pytest.raises(ConnectionError):
            asked(port, "/", reader)

        with opened(port, "/live", reader, tls=tls) as live:
            assert live.readline() == b":\n"
            installed.kubectl("delete", "clusterrolebinding", "page-reader")
            eventually(lambda: a_while_later()[0] == 403, PATIENCE, what="the right has ended")
            streams.publish(event("row", "news"))
            assert b"news" not in live.read()

        installed.kubectl("delete", "clusterrolebinding", PAGE_SERVICE)
        eventually(lambda: a_while_later() == [503, 503, 503, 401], PATIENCE, what="nobody is let in unchecked")
