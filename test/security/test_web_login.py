"""The QR sign-in. The operator runs behind nginx, and has its own API server, which limits tokens to 100 days."""

import os
import re
import shutil
import time
from pathlib import Path

import pytest
from browser_helpers import PHONE, assert_usable, expect, launch_chromium
from doc_snippets import documented_commands
from installed.cluster import OPERATOR_NAMESPACE, ROOT
from installed.secured import SecuredCluster
from installed.web import CookieClient, nginx, web_login

from homelab_api import names
from homelab_api.core import Secret
from homelab_autoscaler.cli.cluster import Cluster
from homelab_autoscaler.install.permissions import WEB_UI_SERVICE
from homelab_autoscaler.install.roles import POOLS_NAMESPACE
from homelab_autoscaler.web.urls import SIGN_IN
from kube_sandbox.net import free_port

pytestmark = [pytest.mark.security, pytest.mark.exhaustive, pytest.mark.timeout(300)]

COMPONENTS = ROOT / "config/components"
FREEZE = f"/api/v1/pools/{POOLS_NAMESPACE}/pool/freeze", {"for": "1h"}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    real, assets = Path(os.environ["KUBEBUILDER_ASSETS"]).absolute(), tmp_path_factory.mktemp("assets")
    (assets / "etcd").symlink_to(real / "etcd")
    server = assets / "kube-apiserver"
    server.write_text(f'#!/bin/sh\nexec "{real}/kube-apiserver" --service-account-max-token-expiration=2400h "$@"')
    server.chmod(0o700)
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("KUBEBUILDER_ASSETS", str(assets))
        installed = SecuredCluster(tmp_path_factory.mktemp("web-login"))
    with installed:
        installed.kubectl("apply", "-f", f"{COMPONENTS}/web-ui/role.yaml")
        assert "has not started with the web UI enabled" in web_login(installed.kubeconfig).text
        yield installed


@pytest.fixture(scope="module", autouse=True)
def proxy(cluster, tmp_path_factory):
    port = free_port()
    cluster.start_operator(f"--web-address=:{port}")
    with nginx(tmp_path_factory.mktemp("nginx"), port, forward_auth=False) as served:
        yield served


def access_objects(cluster):
    return cluster.kubectl("get", "serviceaccounts,rolebindings", "-A", "-o=name").stdout


def test_phone_signs_in_with_one_tap_and_stays_signed_in_after_restarts(cluster, proxy, tmp_path):
    machine, sent = cluster.add_machine(cluster.pool(), "gpu"), []
    with launch_chromium() as chromium:

        def open_phone():
            options = {"executable_path": shutil.which("chromium"), "args": ["--ignore-certificate-errors"], **PHONE}
            phone = chromium.browser_type.launch_persistent_context(tmp_path, **options)
            phone.set_default_timeout(60_000)
            phone.on("request", lambda request: sent.append((request.url, request.headers)))
            return phone

        def follow_link(page, url):
            page.goto(f"https://localhost:{proxy.other_port}")  # Another site, as far as cookies are concerned.
            page.set_content(f'<a href="{url}">link</a>')
            page.get_by_role("link").click()

        with open_phone() as phone:
            page, login = phone.new_page(), web_login(cluster.kubeconfig, "mine", "--for=90d", url=proxy.origin)
            secret = cluster.client.get(Secret, WEB_UI_SERVICE, OPERATOR_NAMESPACE)
            follow_link(page, login.link)
            expect(page.get_by_label("One-time code")).to_have_value(login.code)
            assert_usable(page)
            expect(page).to_have_url(proxy.origin + SIGN_IN)
            assert cluster.client.get(Secret, WEB_UI_SERVICE, OPERATOR_NAMESPACE) == secret, "a link redeems nothing"
            page.get_by_role("button", name="Sign in").tap()
            expect(page.locator("#live")).to_have_text("Live")
            devtools = phone.new_cdp_session(page)
            assert devtools.send("Page.getInstallabilityErrors") == {"installabilityErrors": []}
            history = [entry["url"] for entry in devtools.send("Page.getNavigationHistory")["entries"]]
            stored = {key: secret.decode_entry(key) for key in secret.data}
            assert login.code not in str((sent, history, stored, cluster.log()))
            assert "eyJhbGci" not in str((sent, stored, cluster.log(), login.text)), "each token starts with this"
            assert phone.cookies()[0]["expires"] > time.time() + 90 * 86400
        with cluster.operator_killed():
            pass
        with open_phone() as phone:
            page = phone.new_page()
            follow_link(page, proxy.origin)
            row = page.locator(f'[id="row/{POOLS_NAMESPACE}/{machine}"]')
            row.locator("summary", has_text="On").tap()
            row.get_by_role("button", name="1 hour").tap()
            cluster.pool().until("the machine is powered on", lambda: cluster.commands(machine) == ["on"])
            page.goto(login.link)
            page.get_by_role("button", name="Sign in").tap()
            expect(page.get_by_role("alert")).to_contain_text("already used")


def test_each_role_gets_what_the_command_says_and_a_reason_for_the_other_controls(cluster, proxy):
    pool = cluster.pool()
    machine = cluster.add_machine(pool, "desk")
    with launch_chromium() as chromium:

        def open_machine(device, *flags):
            page = chromium.new_context(ignore_https_errors=True, **PHONE).new_page()
            login = web_login(cluster.kubeconfig, device, *flags, url=proxy.origin)
            page.goto(login.link)
            page.get_by_role("button", name="Sign in").tap()
            page.get_by_role("link", name=machine, exact=True).first.tap()
            expect(page.locator("footer small")).to_have_text(f"Acting as {device}")
            expect(page.locator("#live")).to_have_text("Live")
            return page, login.text

        phone, text = open_machine("phone")
        assert "it can wake machines and set On or Auto, except while they are set to Off" in text
        phone.get_by_label("Off, not available").tap()
        expect(phone.locator(".unavailable:visible")).to_contain_text("This needs the role admin")
        phone.locator(".modes summary", has_text="On").tap()
        phone.get_by_role("button", name="1 hour").tap()
        expect(phone.locator("h1 .status")).to_have_text("On")
        expect(phone.locator("#requests")).to_contain_text("a user (phone)")
        phone.locator("#timeline .day > summary").first.tap()
        expect(phone.locator("#timeline .boot > summary").first).to_contain_text("Woken by a user (phone)")
        assert "serviceaccount" not in phone.locator("body").text_content()
        phone.get_by_role("link", name="Savings by month").first.tap()
        expect(phone.locator("h1")).to_have_text("Savings by month")
        phone.go_back()

        spec = {"nodeName": pool.slot(machine).spec.kubernetes_node_name, "containers": [{"name": "a", "image": "a"}]}
        cluster.plane.client.create("/api/v1/namespaces/default/pods", {"metadata": {"name": "render"}, "spec": spec})
        tablet, _ = open_machine("tablet", "--role=owner")
        tablet.get_by_label("More actions").tap()
        expect(tablet.locator(".unavailable:visible")).to_contain_text("This needs the role operator")
        tablet.get_by_role("link", name="Reclaim").tap()
        expect(tablet.locator("#pods li")).to_have_text(["default/render"])
        tablet.get_by_role("button", name="Reclaim").tap()
        expect(phone.locator("#machine")).to_contain_text("(by tablet)")
        expect(phone.locator("#machine .remedy")).to_contain_text("Return: This needs the role owner")
        tablet.locator("#machine .remedy").get_by_role("button", name="Return").tap()
        expect(tablet.locator("#notice")).to_contain_text("returned")
    events = cluster.kubectl("get", "events", "-n", POOLS_NAMESPACE).stdout
    assert ("User tablet requested" in events, "serviceaccount" in events) == (True, False)


def test_new_sign_in_shares_no_roles_with_an_earlier_one_or_another_service_account(cluster, proxy):
    for name in ("kid", "web-login-kid"):
        cluster.kubectl("create", "serviceaccount", name, "-n", OPERATOR_NAMESPACE)
        cluster.actor(f"system:serviceaccount:{OPERATOR_NAMESPACE}:{name}", "homelab-autoscaler-admin")
    before = access_objects(cluster)

    def sign_in(*flags):
        browser = CookieClient(proxy.port)
        assert browser.redeem(web_login(cluster.kubeconfig, "kid", *flags).code).status == 303
        cluster.pool().until("the role applies", lambda: browser.page().status == 200)
        return browser

    viewer, admin = sign_in("--role=viewer"), sign_in("--role=admin")
    assert viewer.post_json(*FREEZE).status in {401, 403}
    assert "pool/freeze" in admin.page().text
    assert sign_in().post_json(*FREEZE).status == 403
    assert admin.post_json(*FREEZE).status in {401, 403}
    web_login(cluster.kubeconfig, "kid", "--revoke", "--namespace=default")
    assert access_objects(cluster) == before


def test_user_cannot_grant_more_than_they_have_and_a_failure_changes_nothing(cluster):
    bind = {"apiGroups": ["rbac.authorization.k8s.io"], "resources": ["rolebindings"], "verbs": ["*"]}
    cluster.actor("parent", "edit", namespace=OPERATOR_NAMESPACE)
    cluster.actor("parent", "homelab-autoscaler-operator", rules=[bind])
    assert web_login(cluster.kubeconfig_of("parent"), "limited").code
    before = access_objects(cluster)
    result = web_login(cluster.kubeconfig_of("parent"), "limited", "--role=operator", "--role=owner")
    assert (result.code, "not currently held" in result.text, access_objects(cluster)) == (None, True, before)


def test_command_reports_a_token_that_the_api_server_shortened(cluster):
    text = web_login(cluster.kubeconfig, "shortened", "--for=365d").text
    assert "--service-account-max-token-expiration" in text
    end = time.mktime(time.strptime(re.search(r"until (\S+)", text)[1], "%Y-%m-%d"))
    assert 98 < (end - time.time()) / 86400 <= 100


def test_commands_of_the_guide_use_the_installations_address_and_not_a_tenants(cluster):
    def link():
        return web_login(cluster.kubeconfig, url="").link or ""

    cluster.kubectl("create", "ingress", WEB_UI_SERVICE, "-n", POOLS_NAMESPACE, "--rule=evil.example/=web:80,tls=tls")
    assert not link()
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    group = "gateway.networking.k8s.io"
    crd = {
        "metadata": {"name": f"httproutes.{group}", "annotations": {"api-approved.kubernetes.io": "unapproved"}},
        "spec": {
            "group": group,
            "scope": "Namespaced",
            "names": {"kind": "HTTPRoute", "plural": "httproutes"},
            "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}],
        },
    }
    cluster.plane.client.create("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", crd)
    cluster.kubectl("wait", "--for=condition=Established", f"crd/httproutes.{group}")
    for file in ("web-ui-http-route/route.yaml", "web-ui-ingress/ingress.yaml"):
        cluster.kubectl("apply", "-f", f"{COMPONENTS}/{file}")
        assert link().startswith(f"https://machines.example.com{SIGN_IN}#")
        for line in documented_commands("guides/web-ui-access.md", "homelab-autoscaler"):
            assert web_login(cluster.kubeconfig, *line.split()[2:], url="").exit_code == 0
        cluster.kubectl("delete", "-f", f"{COMPONENTS}/{file}")


def test_revoke_fails_if_it_finds_only_bindings(cluster):
    cluster.kubectl("create", "rolebinding", "elsewhere", "--clusterrole=view", "--serviceaccount=other:phone")
    cluster.kubectl("label", "rolebinding", "elsewhere", f"{names.LABEL_WEB_LOGIN}=elsewhere")
    assert web_login(cluster.kubeconfig, "elsewhere", "--revoke").exit_code == 1


def test_access_to_several_namespaces_must_be_requested(cluster, monkeypatch):
    monkeypatch.setattr(Cluster, "namespaces", lambda _: ["default", POOLS_NAMESPACE])
    before = access_objects(cluster)
    assert "Select one with --namespace" in web_login(cluster.kubeconfig, "wide").text
    assert access_objects(cluster) == before
    assert f"in default, {POOLS_NAMESPACE}" in web_login(cluster.kubeconfig, "wide", "--all-namespaces").text
