"""The sign-in and the sessions of the operator's web UI, with the roles of the Kustomize component."""

import contextlib
import ssl
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from types import SimpleNamespace

import pytest
from aiohttp import web
from http_helpers import TIMEOUT_SECONDS, fetch_response, run_in_thread
from installed.cluster import MANAGER_USER, OPERATOR_NAMESPACE, ROOT
from installed.web import PROXY_SECRET, CookieClient, web_login
from runtime_helpers import eventually

from homelab_api.core import Secret
from homelab_autoscaler.cli.errors import UsageError
from homelab_autoscaler.cli.manager.web import parse_proxy_flags
from homelab_autoscaler.install.permissions import WEB_UI_SERVICE
from homelab_autoscaler.install.roles import POOLS_NAMESPACE
from homelab_autoscaler.notifications.certificate_expiry import EXPIRY_WARNING
from homelab_autoscaler.runtime import Client, Manager, ManagerOptions, SystemClock, load_config
from homelab_autoscaler.runtime.client.reviews import ServiceAccount
from homelab_autoscaler.runtime.errors import ForbiddenError, TransportError
from homelab_autoscaler.web import sign_in_codes
from homelab_autoscaler.web.auth import csrf_field, current_user
from homelab_autoscaler.web.auth.base import UnsafeAddressError
from homelab_autoscaler.web.auth.proxy import SECRET_HEADER, STREAM_SECONDS
from homelab_autoscaler.web.auth.sessions import SESSION_COOKIE, SESSION_SECONDS
from homelab_autoscaler.web.auth.tokens import ClusterAccess
from homelab_autoscaler.web.auth.user import REVIEW_CACHE_SECONDS
from homelab_autoscaler.web.server import Exposure, serve_web_ui
from homelab_autoscaler.web.streams import EventStreams, encode_event
from homelab_autoscaler.web.urls import SIGN_IN, SIGN_OUT

COMPONENT = ROOT / "config" / "components" / "web-ui"
pytestmark = pytest.mark.timeout(300)


class SteppedClock(SystemClock):
    """A clock with real dates, for certificates, that the test can move forward."""

    passed = 0.0

    def monotonic(self):
        return self.passed

    def now(self):
        return super().now() + timedelta(seconds=self.passed)


@pytest.fixture(scope="module")
def cluster(installed):
    installed.kubectl("apply", "-f", f"{COMPONENT}/role.yaml", "-f", f"{COMPONENT}/reader_role.yaml")
    return installed


def new_token(cluster, account):
    cluster.client.create_json(ServiceAccount, {"metadata": {"name": account}}, OPERATOR_NAMESPACE)
    return cluster.client.request_token(OPERATOR_NAMESPACE, account, 3600)


@contextlib.contextmanager
def replica(cluster, **exposure):
    """Serve a stream at /live, and at every other path the user's name and whether they may read the pools."""
    clock, streams, servers = SteppedClock(), EventStreams(), []
    manager = Manager(ManagerOptions(config=load_config(cluster.kubeconfig_of(MANAGER_USER)), clock=clock))

    async def describe(request):
        user = current_user(request)
        return web.Response(text=f"{user.name} {user.may_read(POOLS_NAMESPACE)} {csrf_field(request)}")

    def try_to_serve():
        routes = [web.get("/live", streams.serve), web.get("/{path:.*}", describe)]
        with contextlib.suppress(UnsafeAddressError, ForbiddenError):  # A real API server applies roles with a delay.
            servers.append(serve_web_ui(manager, ":0", routes, Exposure(OPERATOR_NAMESPACE, **exposure)))
        return bool(servers)

    eventually(try_to_serve, TIMEOUT_SECONDS, what="the server has started")
    with run_in_thread(manager.run):
        yield SimpleNamespace(server=servers[0], port=servers[0].port, clock=clock, streams=streams)


@pytest.fixture
def site(cluster):
    with replica(cluster) as served:
        yield served


def after_cache_expiry(site, check, what):
    def step_and_check():
        site.clock.passed += REVIEW_CACHE_SECONDS
        return check()

    eventually(step_and_check, TIMEOUT_SECONDS, what=what)


@pytest.mark.exhaustive
def test_operator_that_may_not_verify_tokens_exits_and_names_the_helm_value(inspected):
    flags = ["--web-address=:0", "--grpc-address=", "--health-address=", "--metrics-address="]
    kubeconfig = f"--kubeconfig={inspected.kubeconfig_of(MANAGER_USER)}"
    command = [sys.executable, "-m", "homelab_autoscaler.cli", "manager", kubeconfig, *flags]
    result = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_SECONDS, check=False)
    assert result.returncode != 0
    assert "webUI.enabled=true" in result.stderr.splitlines()[-1]


def test_bearer_token_is_required_over_tls_and_the_reader_role_shows_all_namespaces(cluster, site):
    assert site.server.expiry()["server"] > site.clock.now() + EXPIRY_WARNING
    ca = cluster.client.get(Secret, WEB_UI_SERVICE, OPERATOR_NAMESPACE).decode_entry("ca.crt")
    tls = ssl.create_default_context(cadata=ca.decode())
    bearer = {"Authorization": f"Bearer {new_token(cluster, 'program')}"}
    for path in ("/dashboard", "/api/v1/summary", "/live", f"{SIGN_IN}/../x", "/dashboard/static/x/y"):
        for headers in ({}, {"Authorization": "Bearer x"}, {"Cookie": f"{SESSION_COOKIE}=x"}):
            assert fetch_response(site.port, path, headers, tls=tls).status == 401, (path, headers)
    with pytest.raises(ConnectionError):
        fetch_response(site.port, "/", bearer)

    def may_read():
        return b" True " in fetch_response(site.port, "/", bearer, tls=tls).body

    assert not may_read()
    binding = ("--clusterrole=homelab-autoscaler-web-ui-reader", f"--serviceaccount={OPERATOR_NAMESPACE}:program")
    cluster.kubectl("create", "clusterrolebinding", "program", *binding)
    assert not may_read(), "the denial is cached"
    after_cache_expiry(site, may_read, "the role applies")


def test_session_works_on_another_replica_and_ends_with_a_sign_out(cluster, site):
    token, browser = new_token(cluster, "phone"), CookieClient(site.port)
    link = browser.page("/dashboard/machines/a/b").headers["Location"]
    response = browser.sign_in(f" {token[:50]}\n{token[50:]}\n", link.removeprefix(SIGN_IN))
    assert response.headers["Location"] == "/dashboard/machines/a/b"
    attributes = set(response.headers["Set-Cookie"].split("; "))
    assert {"HttpOnly", "Secure", "SameSite=Lax", "Path=/", f"Max-Age={400 * 86400}"} <= attributes
    assert token[-40:] not in str(response.headers)
    with replica(cluster, plaintext=True) as other:
        assert ":phone " in CookieClient(other.port, tls=False, **browser.cookies).page().text

    assert browser.post_form(SIGN_OUT).status == 403
    assert browser.page().status == 200
    response = browser.post_form(SIGN_OUT, csrf_token=browser.csrf_token())
    assert "; Secure" in response.headers["Set-Cookie"], "browsers ignore a change of this cookie without Secure"
    assert browser.page().headers["Location"] == SIGN_IN


def test_sign_in_explains_bad_tokens_and_redirects_only_to_the_web_ui(cluster, site):
    browser, token = CookieClient(site.port), new_token(cluster, "redirected")
    for bad, message in {"": "not a token", "é": "not a token", "wrong": "rejected", "x" * 9000: "2000 char"}.items():
        response = browser.sign_in(bad)
        assert (response.status in {400, 403}, message in response.text) == (True, True), response.text
    assert browser.post_form(SIGN_IN, token=token).status == 403
    assert browser.page().status == 303
    for target in ("//evil.example", "https://evil.example", "/dashboard/..//evil.example", "/dashboard/%0d%0aX:y"):
        assert browser.sign_in(token, f"?next={target}").headers["Location"] == "/dashboard"


def test_token_of_the_operator_is_rejected(cluster, site):
    token = cluster.client.request_token(OPERATOR_NAMESPACE, MANAGER_USER.rpartition(":")[2], 600)
    browser = CookieClient(site.port)
    for response in (browser.sign_in(token), CookieClient(site.port, {"Authorization": f"Bearer {token}"}).page()):
        assert (response.status, "token of the operator" in response.text) == (403, True)
    assert browser.page().status == 303


@pytest.mark.parametrize("cause", ["revoked", "expired"])
def test_session_and_its_stream_end(cluster, site, cause):
    browser = CookieClient(site.port)
    browser.sign_in(new_token(cluster, cause))
    with browser.open("/live") as live:
        assert live.readline() == b":\n"
        if cause == "revoked":
            cluster.client.delete(ServiceAccount, cause, OPERATOR_NAMESPACE)
        else:
            site.clock.passed += SESSION_SECONDS
        after_cache_expiry(site, lambda: browser.page().status == 303, "the session has ended")
        site.streams.publish(encode_event("row", "news"))
        assert b"news" not in live.read()


def test_invalid_tokens_wait_in_one_queue_that_sessions_do_not_use(cluster, site, monkeypatch):
    browser, identify = CookieClient(site.port), ClusterAccess.identify
    browser.sign_in(new_token(cluster, "patient"))
    started, proceed = [], threading.Event()

    def slow_identify(access, token):
        if token.startswith("flood"):
            started.append(token)
            assert proceed.wait(TIMEOUT_SECONDS)
        return identify(access, token)

    monkeypatch.setattr(ClusterAccess, "identify", slow_identify)
    monkeypatch.setattr("homelab_autoscaler.web.auth.tokens._REVIEW_LOCK_TIMEOUT", 0.1)
    with ThreadPoolExecutor(8) as pool:
        flood = [pool.submit(CookieClient(site.port, {"Authorization": f"Bearer flood{n}"}).page) for n in range(8)]
        eventually(lambda: sum(each.done() for each in flood) == 7, TIMEOUT_SECONDS, what="all but one gave up")
        assert browser.page().status == 200
        proceed.set()
    assert len(started) == 1
    assert sorted(each.result().status for each in flood) == [401, *[503] * 7]


def test_session_outlasts_an_outage_of_the_api_server(cluster, site, monkeypatch):
    def fail(*_):
        raise TransportError("connection refused", sent=False)

    browser = CookieClient(site.port)
    browser.sign_in(new_token(cluster, "outage"))
    with monkeypatch.context() as patch:
        patch.setattr(ClusterAccess, "identify", fail)
        assert browser.page().status == 503
    after_cache_expiry(site, lambda: browser.page().status == 200, "the session works again")


def test_proxy_secret_is_read_for_each_request_and_streams_end(cluster, tmp_path):
    file = tmp_path / "secret"
    with pytest.raises(UsageError, match="--web-user-header"):
        parse_proxy_flags(str(file), "X User", "")
    binding = ("--clusterrole=homelab-autoscaler-viewer", "--group=web:b,c", f"--namespace={POOLS_NAMESPACE}")
    cluster.kubectl("create", "rolebinding", "proxied", *binding)
    with replica(cluster, proxy=parse_proxy_flags(str(file), "X-User", "X-authentik-groups")) as site:
        proxy = CookieClient(site.port, {SECRET_HEADER: PROXY_SECRET, "X-User": "ada", "X-authentik-groups": "a|b,c"})
        assert proxy.page().status == 503
        file.write_text("")
        assert CookieClient(site.port, {SECRET_HEADER: "", "X-User": "ada"}).page().status == 503
        file.write_text(f"{PROXY_SECRET}\n")
        after_cache_expiry(site, lambda: proxy.page().text.startswith("web:ada True "), "the group's role applies")
        lookalike = {SECRET_HEADER: PROXY_SECRET, "X-User": "ada\N{NO-BREAK SPACE}".encode()}
        assert CookieClient(site.port, lookalike).page().status == 403
        with proxy.open("/live") as live:
            assert live.readline() == b":\n"
            site.clock.passed += STREAM_SECONDS + 1
            site.streams.publish(encode_event("row", "news"))
            assert b"news" not in live.read()
        file.write_text(PROXY_SECRET[::-1])
        assert proxy.page().status == 401


def web_ui_secret(cluster):
    return cluster.client.get(Secret, WEB_UI_SERVICE, OPERATOR_NAMESPACE)


def test_code_works_once_when_two_replicas_race_and_outlasts_a_restart(cluster, monkeypatch):
    both_have_read, patch = threading.Barrier(2), sign_in_codes.patch_metadata

    def patch_together(*arguments, **fields):
        both_have_read.wait(TIMEOUT_SECONDS)
        return patch(*arguments, **fields)

    with replica(cluster) as first, replica(cluster) as second, ThreadPoolExecutor(4) as pool:
        code, unused = (web_login(cluster.kubeconfig, device).code for device in ("raced", "later"))
        browsers = [CookieClient(site.port) for site in (first, second) * 2]
        monkeypatch.setattr(sign_in_codes, "patch_metadata", patch_together)
        statuses = list(pool.map(lambda browser: browser.redeem(code).status, browsers))
        monkeypatch.undo()
    assert sorted(statuses) == [303, 403, 403, 403]
    with replica(cluster) as restarted:
        assert ":web-login-raced-" in CookieClient(restarted.port, **browsers[statuses.index(303)].cookies).page().text
        assert CookieClient(restarted.port).redeem(code).status == 403
        assert CookieClient(restarted.port).redeem(unused.lower().replace("-", " ")).status == 303


def test_guesses_and_forged_requests_change_nothing_and_codes_expire(cluster, site):
    code, late = (web_login(cluster.kubeconfig, device).code for device in ("guessed", "late"))
    browser, secret = CookieClient(site.port), web_ui_secret(cluster)
    for guess in ("", "é\0", "A" * 16000, code[:-1], *secret.data):
        assert browser.redeem(guess).status == 403
    assert browser.redeem("A" * 17000).status == 413
    assert browser.redeem(code, {"Sec-Fetch-Site": "same-site"}).status == 403
    assert browser.post_form(SIGN_IN, code=code).status == 403
    assert browser.post_json(SIGN_IN, {"code": code}).status == 400
    browser.page(f"{SIGN_IN}?code={code}")
    assert (browser.page().status, web_ui_secret(cluster)) == (303, secret)

    site.clock.passed += 3 * 60
    assert browser.redeem(code).status == 303
    site.clock.passed += 2 * 60 + 2
    assert browser.redeem(late).status == 403
    assert not [key for key in web_ui_secret(cluster).data if key.startswith("sign-in")]


@pytest.mark.exhaustive
def test_guessed_codes_wait_in_one_queue_that_sessions_do_not_use(cluster, site, monkeypatch):
    browser, started, proceed = CookieClient(site.port), [], threading.Event()
    browser.redeem(web_login(cluster.kubeconfig, "flooded").code)

    def fail_slowly(*arguments):
        started.append(arguments)
        assert proceed.wait(TIMEOUT_SECONDS)
        raise TransportError("connection refused", sent=False)

    monkeypatch.setattr("homelab_autoscaler.web.auth.sign_in.redeem_code", fail_slowly)
    monkeypatch.setattr("homelab_autoscaler.web.auth.tokens._REVIEW_LOCK_TIMEOUT", 0.1)
    with ThreadPoolExecutor(8) as pool:
        flood = [pool.submit(CookieClient(site.port).redeem, "guess") for _ in range(8)]
        eventually(lambda: sum(each.done() for each in flood) == 7, TIMEOUT_SECONDS, what="all but one gave up")
        assert browser.page().status == 200
        proceed.set()
    assert (len(started), {each.result().status for each in flood}) == (1, {503})


@pytest.mark.parametrize(("flags", "days"), [([], 14), (["--for=400d"], 400)])
def test_session_of_a_code_lasts_as_long_as_requested(cluster, site, monkeypatch, flags, days):
    browser, login = CookieClient(site.port), web_login(cluster.kubeconfig, f"days-{days}", *flags)
    assert "Warning" not in login.text
    browser.redeem(login.code)
    monkeypatch.setattr(time, "time", lambda: site.clock.now().timestamp())  # Libraries also check the cookie's age.
    site.clock.passed += days * 86400 - 600
    assert browser.page().status == 200
    site.clock.passed += 600
    assert browser.page().status == 303


def test_revoking_a_device_ends_its_stream_and_its_unused_code(cluster, site):
    browser = CookieClient(site.port)
    lost, unused, kept = (web_login(cluster.kubeconfig, device).code for device in ("lost", "unused", "lost-2"))
    browser.redeem(lost)
    with browser.open("/live") as live:
        assert live.readline() == b":\n"
        assert [web_login(cluster.kubeconfig, name, "--revoke").exit_code for name in ("unused", "lost")] == [0, 0]
        assert [CookieClient(site.port).redeem(code).status for code in (unused, kept)] == [403, 303]
        after_cache_expiry(site, lambda: browser.page().status == 303, "the session has ended")
        site.streams.publish(encode_event("row", "news"))
        assert b"news" not in live.read()
    assert 'device "lost" not found' in web_login(cluster.kubeconfig, "lost", "--revoke").text


@pytest.mark.usefixtures("site")
def test_web_login_explains_bad_input_and_creates_nothing(cluster):
    accounts = cluster.client.list(ServiceAccount).items
    for argument, message in {
        "--url=": "ingress: {enabled: true",
        "--url=http://machines.example.com": "only over HTTPS",
        "--url=https://machines.example.com@evil.example": "form https://HOST",
        "--for=9m": "10m to 400d",
        "--for=401d": "10m to 400d",
        "--for=soon": "--for",
        "--role=cluster-admin": "viewer",
        "My Phone": "lowercase",
    }.items():
        result = web_login(cluster.kubeconfig, argument)
        assert (result.exit_code != 0, message in result.text) == (True, True), result.text
    assert cluster.client.list(ServiceAccount).items == accounts


@pytest.mark.exhaustive
def test_code_works_while_an_anonymous_token_is_being_reviewed(cluster, site, monkeypatch):
    code, started, proceed = web_login(cluster.kubeconfig, "busy").code, threading.Event(), threading.Event()
    create = Client.create_json

    def delay_guess(client, kind, body, *arguments, **options):
        if "guess" in str(body):
            started.set()
            assert proceed.wait(TIMEOUT_SECONDS)
        return create(client, kind, body, *arguments, **options)

    monkeypatch.setattr(Client, "create_json", delay_guess)
    with ThreadPoolExecutor(1) as pool:
        pool.submit(CookieClient(site.port).sign_in, "guess")
        assert started.wait(TIMEOUT_SECONDS)
        status = CookieClient(site.port).redeem(code).status
        proceed.set()
    assert status == 303
