"""The secret and the CSRF protection of the `dashboard` command, whose middleware all modes share."""

import pytest
from aiohttp import web
from http_helpers import run_in_thread
from installed.web import CookieClient

from homelab_autoscaler.cli.connection import connected
from homelab_autoscaler.web.auth import csrf_field, local
from homelab_autoscaler.web.auth.csrf import MAX_BODY_BYTES
from homelab_autoscaler.web.server import WebServer

ACT = "/dashboard/act"


@pytest.fixture
def dashboard(control_plane):
    """A server whose `writes` counts the POST requests that reached the handler."""

    async def page(request):
        return web.Response(text=csrf_field(request))

    async def act(_):
        server.writes += 1
        return web.Response(text="done")

    with connected(str(control_plane.kubeconfig)) as (client, _, clock):
        auth = local.KubeconfigAuth(client, clock)
        server = WebServer("127.0.0.1:0", [web.get("/dashboard", page), web.post(ACT, act)], auth)
        server.auth, server.writes = auth, 0
        with run_in_thread(server.run):
            yield server


def open_start_url(dashboard):
    browser = CookieClient(dashboard.port, tls=False)
    response = browser.page(dashboard.auth.start_path)
    assert (response.status, response.headers["Location"]) == (303, "/dashboard")
    return browser


def test_only_clients_with_the_secret_can_read_or_act(dashboard):
    stranger = CookieClient(dashboard.port, tls=False)
    for path in ("/dashboard", "/dashboard?secret=", "/dashboard?secret=%ff", f"{dashboard.auth.start_path}x"):
        assert stranger.page(path).status == 401, path
    assert stranger.post_json(ACT, headers={"Authorization": "Bearer wrong"}).status == 401
    assert dashboard.writes == 0

    assert stranger.request(ACT, {"Authorization": f"Bearer {dashboard.auth.secret}"}, b"").status == 200
    browser = open_start_url(dashboard)
    assert browser.post_form(ACT, csrf_token=browser.csrf_token()).status == 200
    assert dashboard.auth.secret not in str(browser.cookies)


def test_cookie_and_secret_do_not_work_for_another_local_user(dashboard, monkeypatch):
    browser = open_start_url(dashboard)
    assert browser.page().status == 200

    class TableOfAnotherUser:
        def read_text(self):
            rows = (line.split() for line in table.read_text().splitlines())
            return "\n".join(" ".join([*row[:7], "4242", *row[8:]]) for row in rows)

    table = local.SOCKET_TABLES[0]
    monkeypatch.setattr(local, "SOCKET_TABLES", [TableOfAnotherUser()])
    assert browser.page().status == 401
    assert browser.page(dashboard.auth.start_path).status == 401
    assert browser.post_json(ACT, headers={"Authorization": f"Bearer {dashboard.auth.secret}"}).status == 401


def test_write_needs_the_own_origin_and_the_csrf_token_of_the_session(dashboard):
    browser = open_start_url(dashboard)
    token, own = browser.csrf_token(), f"http://127.0.0.1:{dashboard.port}"
    for headers in (
        {"Sec-Fetch-Site": "cross-site"},
        {"Sec-Fetch-Site": "same-site", "Origin": own},
        {"Origin": "http://127.0.0.1:1"},
        {"Origin": "null"},
    ):
        assert browser.post_form(ACT, headers, csrf_token=token).status == 403, headers
        assert browser.post_json(ACT, headers=headers).status == 403, headers
    for forged in ("", "##", "##é", open_start_url(dashboard).csrf_token()):
        assert browser.post_form(ACT, csrf_token=forged).status == 403, forged
    for content_type in ("text/plain", "multipart/form-data; boundary=x"):
        assert browser.request(ACT, {"Content-Type": content_type}, b"{}").status == 415
    assert browser.request(ACT, body=b"").status == 415
    assert browser.request(ACT, {"Content-Type": "application/x-www-form-urlencoded"}, b"\xff").status == 400
    assert browser.post_form(ACT, csrf_token=token, text="x" * MAX_BODY_BYTES).status == 413
    assert dashboard.writes == 0

    assert browser.post_form(ACT, {"Origin": own}, csrf_token=token).status == 200
    assert browser.post_json(ACT, headers={"Sec-Fetch-Site": "same-origin"}).status == 200


def test_malformed_cookie_and_form_charset_are_rejected_without_an_internal_error(dashboard):
    browser = open_start_url(dashboard)
    (name,) = browser.cookies
    assert CookieClient(dashboard.port, tls=False, **{name: "\xff"}).page().status == 401
    content_type = {"Content-Type": "application/x-www-form-urlencoded; charset=unicode_escape"}
    assert browser.request(ACT, content_type, rb"csrf_token=\ud800%23%23").status == 415


def test_result_of_a_write_is_never_replaced_by_not_modified(dashboard):
    assert open_start_url(dashboard).post_json(ACT, headers={"If-None-Match": "*"}).status == 200
