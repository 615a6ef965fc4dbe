"""Users of the web UI and their attackers. The operator runs behind nginx, and has its own API server."""

import contextlib
import itertools
import json
import re
from html import unescape
from pathlib import Path

import pytest
import yaml
from browser_helpers import DESKTOP, PHONE, assert_usable, expect, launch_chromium
from doc_snippets import documented_commands
from harness.schedule import ALWAYS_CLOSED
from installed.cluster import MANAGER_USER, OPERATOR_NAMESPACE, ROOT
from installed.secured import SecuredCluster
from installed.web import CARELESS, PROXY_SECRET, CookieClient, nginx, web_login

from homelab_api import names
from homelab_api.fivespot.v1beta1 import ANNOTATION_RECLAIM_DISABLED, ScheduledMachine
from homelab_api.v2alpha1 import Group, NodeClaim, NodeReclaim
from homelab_autoscaler.actions.access import Action
from homelab_autoscaler.install.permissions import WEB_ACCOUNT
from homelab_autoscaler.install.roles import POOLS_NAMESPACE
from homelab_autoscaler.runtime import Client, ForbiddenError, MergePatch, SystemClock, load_config
from homelab_autoscaler.runtime.client.reviews import SelfSubjectReview, ServiceAccount
from homelab_autoscaler.runtime.recorder import CoreEvent
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.slot.requests import StoredRequests
from homelab_autoscaler.util.user_names import display_name
from homelab_autoscaler.web.auth.delegation import DelegatedUser, delegated_client
from homelab_autoscaler.web.auth.proxy import SECRET_HEADER
from homelab_autoscaler.web.auth.sign_in import MAX_TOKEN_LENGTH
from homelab_autoscaler.web.auth.tokens import ClusterAccess
from homelab_autoscaler.web.auth.user import Reviewer
from kube_sandbox.net import free_port

pytestmark = [pytest.mark.security, pytest.mark.timeout(300)]

MODES = ("token", "forward-auth")
ROLE = "homelab-autoscaler-{}".format
OWNS_DESK = [
    {"apiGroups": [names.GROUP], "resources": ["nodereclaims"], "verbs": ["create", "delete"]},
    {
        "apiGroups": [names.GROUP],
        "resources": ["nodereclaims"],
        "verbs": ["reclaim"],
        "resourceNames": [f"{POOLS_NAMESPACE}-{mode}-desk" for mode in MODES],
    },
]
SUBMIT_FORM = """([url, token]) => {
  document.body.innerHTML = `<form method="post" action="${url}"><input name="csrf_token" value="${token}"></form>`;
  document.forms[0].submit();
}"""


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """An installation for all namespaces. The namespace `cellar` has the pool `neighbour`."""
    components = ROOT / "config/components"
    files = ["all-namespaces/role", "web-ui/role", "web-ui-forward-auth/role", "web-ui-forward-auth/policy"]
    with SecuredCluster(tmp_path_factory.mktemp("web")) as installed:
        installed.apply_objects(
            [body for name in files for body in yaml.safe_load_all((components / f"{name}.yaml").read_text())]
        )
        installed.plane.client.create("/api/v1/namespaces", {"metadata": {"name": "cellar"}})
        installed.client.create_json(Group, {"metadata": {"name": "neighbour"}, "spec": {}}, "cellar")
        yield installed


class Site:
    """The web UI in one mode. Users are ServiceAccounts for tokens, and plain users behind forward-auth."""

    def __init__(self, cluster, mode, backend_port, proxy):
        self.cluster, self.mode, self.backend_port, self.proxy = cluster, mode, backend_port, proxy
        self.tokens = {}

    def create_user(self, name, *roles, **options):
        """Return the Kubernetes username."""
        username = f"web:{name}"
        if self.mode == "token":
            self.cluster.client.create_json(ServiceAccount, {"metadata": {"name": name}}, "default")
            self.tokens[name] = self.cluster.client.request_token("default", name, 3600)
            username = f"system:serviceaccount:default:{name}"
        return self.cluster.actor(username, *map(ROLE, roles), **options).name

    def sign_in(self, name, *roles, **options):
        """Create a user and return their browser."""
        username = self.create_user(name, *roles, **options)
        browser = CookieClient(self.proxy.port, login=name)
        if self.mode == "token":
            assert browser.sign_in(self.tokens[name]).status == 303
        browser.username = username
        return browser

    def add_machine(self, name, *, scheduled=False):
        """Create a machine that is off, and return its name once the operator has reconciled it."""
        pool = self.cluster.pool()
        machine = self.cluster.add_machine(pool, f"{self.mode}-{name}")
        if scheduled:
            body = {"metadata": {"name": machine}, "spec": {"slotRef": {"name": machine}, "schedule": ALWAYS_CLOSED}}
            pool.client.create_json(ScheduledMachine, body, POOLS_NAMESPACE)
            pool.until("the schedule has a status", lambda: self.schedule(machine).status.conditions)
        pool.until("the machine is off", lambda: pool.slot(machine).status.display_status == "Off")
        return machine

    def schedule(self, name):
        return self.cluster.client.get(ScheduledMachine, name, POOLS_NAMESPACE)

    def objects(self, kind, machine):
        found = self.cluster.client.list(kind, POOLS_NAMESPACE).items
        return [obj for obj in found if obj.spec.slot_ref.name == machine]


@pytest.fixture(scope="module", params=MODES)
def site(request, cluster, tmp_path_factory):
    folder, port = tmp_path_factory.mktemp("nginx"), free_port()
    flags = ["--namespace=", "--all-namespaces", f"--web-address=:{port}"]
    if request.param == "forward-auth":
        (folder / "secret").write_text(PROXY_SECRET)
        flags.append(f"--web-proxy-secret-file={folder / 'secret'}")
    cluster.start_operator(*flags)
    with nginx(folder, port, forward_auth=request.param == "forward-auth") as proxy:
        served = Site(cluster, request.param, port, proxy)
        yield served
    assert not [secret for secret in (PROXY_SECRET, *served.tokens.values()) if secret in cluster.log()]


def only_in(mode):
    return pytest.mark.parametrize("site", [mode], indirect=True)


def api(collection, name, action, namespace=POOLS_NAMESPACE):
    return f"/api/v1/{collection}/{namespace}/{name}/{action}"


def act(site, browser, path, body=None):
    """Run an action. It is repeated while the operator's cache or status has not caught up with the last one."""

    def is_accepted():
        response = browser.post_json(path, body)
        assert response.status in {200, 404, 409}, response.text
        return response.status == 200

    site.cluster.pool().until(f"{path} is accepted", is_accepted)


def test_admin_and_owner_roles_allow_every_action_which_is_recorded_with_the_name(site, request):
    pool, machine = site.cluster.pool(), site.add_machine("all", scheduled=True)
    admin = site.sign_in("ada", "admin", "owner")
    unfreeze = MergePatch({"metadata": {"annotations": {Freeze.annotation: None}}})
    request.addfinalizer(lambda: pool.client.patch(Group, "pool", POOLS_NAMESPACE, unfreeze))
    act(site, admin, api("pools", "pool", "freeze"), {"for": "1h"})
    shown = display_name(admin.username)
    assert f"by {shown}" in pool.client.get(Group, "pool", POOLS_NAMESPACE).metadata.annotations[Freeze.annotation]
    act(site, admin, api("machines", machine, "on"), {"for": "1h"})
    act(site, admin, api("machines", machine, "on"), {"for": "2h"})
    assert StoredRequests.read(pool.slot(machine)).on.by == admin.username
    act(site, admin, api("machines", machine, "auto"))
    act(site, admin, api("machines", machine, "off"), {"for": "1h"})
    act(site, admin, api("machines", machine, "auto"))
    act(site, admin, api("schedules", machine, "extend"), {"for": "1h"})
    act(site, admin, api("schedules", machine, "skip"))
    act(site, admin, api("machines", machine, "reclaim"))
    pool.until("the schedule is disabled", lambda: not site.schedule(machine).spec.is_enabled)
    act(site, admin, api("machines", machine, "return"))
    assert site.schedule(machine).spec.is_enabled
    act(site, admin, api("pools", "pool", "unfreeze"))
    pool.until(
        "an event names the user",
        lambda: any(
            f"User {shown} requested" in event.message
            for event in pool.client.list(CoreEvent, POOLS_NAMESPACE).items
            if event.reason == "ActionPerformed"
        ),
    )
    assert any("performed an action" in line and admin.username in line for line in site.cluster.log().splitlines())


def test_users_cannot_exceed_their_roles(site):
    desk, other = site.add_machine("desk", scheduled=True), site.add_machine("other")
    viewer, operator = site.sign_in("vic", "viewer"), site.sign_in("otto", "operator")
    owner = site.sign_in("olga", "viewer", rules=OWNS_DESK)
    assert other in viewer.page().text
    assert f"{other}/on?" not in viewer.page().text
    assert f"{other}/on?" in operator.page().text
    for browser, path, body in (
        (viewer, api("machines", other, "on"), {}),
        (viewer, api("machines", desk, "reclaim"), {}),
        (viewer, api("pools", "pool", "freeze"), {"for": "1h"}),
        (operator, api("schedules", desk, "extend"), {"for": "1h"}),
        (operator, api("machines", desk, "off"), {"for": "1h"}),
        (owner, api("machines", other, "reclaim"), {}),
    ):
        response = browser.post_json(path, body)
        assert response.status == 403, (path, response.text)
    for name in (desk, other):
        assert site.objects(NodeReclaim, name) == []
        assert StoredRequests.read(site.cluster.pool().slot(name)) == StoredRequests()

    act(site, owner, api("machines", desk, "reclaim"))
    site.cluster.pool().until("the schedule is disabled", lambda: not site.schedule(desk).spec.is_enabled)
    assert operator.post_json(api("machines", desk, "return")).status == 403
    act(site, owner, api("machines", desk, "return"))
    assert not site.schedule(desk).spec.is_enabled


def menu_entries(browser, machine):
    """Return the last entry of each action in a machine's menu, as (`formaction` or `href`, URL) by action."""
    page = browser.page(f"/dashboard/machines/{POOLS_NAMESPACE}/{machine}").text
    menu = re.search(r'id="menu/machine">(.*?)</header>', page, re.DOTALL)[1]
    entries = re.findall(r'(formaction|href)="([^"?]+/([\w-]+)[^"]*)"', menu)
    return {action: (kind, unescape(url)) for kind, url, action in entries}


def press(browser, kind, url):
    """Press a button, or open and submit a form. Return the page that shows the result."""
    fields = {}
    if kind == "href":
        form = browser.page(url).text
        url = unescape(re.search(r'fields" method="post" action="([^"]+)"', form)[1])
        fields = {"for": "1h"} if 'name="for"' in form else {}
    response = browser.post_form(url, csrf_token=browser.csrf_token(), **fields)
    return browser.page(response.headers["Location"]).text if response.status == 303 else response.text


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("state", "offered"),
    [
        ("auto", {"operator": "on auto wake", "owner": "reclaim", "admin": "on off auto wake"}),
        ("on", {"operator": "on auto wake", "owner": "reclaim", "admin": "on off auto wake"}),
        ("off", {"operator": "", "owner": "reclaim", "admin": "on off auto"}),
        ("closed", {"operator": "on auto wake", "owner": "reclaim", "admin": "on off auto wake extend"}),
        ("extended", {"operator": "on auto wake", "owner": "reclaim", "admin": "on off auto wake extend skip follow"}),
        ("reclaimed", {"operator": "auto", "owner": "return", "admin": "off auto"}),
    ],
)
def test_each_role_is_shown_only_buttons_that_work(site, state, offered):
    pool, helper = site.cluster.pool(), site.sign_in(f"{state}-helper", "admin", "owner")
    numbers = itertools.count()

    def new_machine():
        machine = site.add_machine(f"{state}-{next(numbers)}", scheduled=state not in {"auto", "on", "off"})
        if state in {"on", "off"}:
            act(site, helper, api("machines", machine, state), {"for": "2h"})
        elif state == "extended":
            act(site, helper, api("schedules", machine, "extend"), {"for": "1h"})
        elif state == "reclaimed":
            act(site, helper, api("machines", machine, "reclaim"))
            pool.until("the schedule is disabled", lambda: not site.schedule(machine).spec.is_enabled)
        if state in {"on", "extended"}:  # A button is rejected if the machine starts after the page was loaded.
            pool.until("the machine is on", lambda: pool.slot(machine).status.display_status == "On")
        return machine

    shown = new_machine()
    for role, expected in offered.items():
        browser = site.sign_in(f"{state}-{role}", role)
        assert list(menu_entries(browser, shown)) == expected.split(), role
        for action in expected.split():
            result = press(browser, *menu_entries(browser, new_machine())[action])
            assert re.search(r"<b>(Done|Saved)\.</b>", result), (
                role,
                action,
                re.findall(r'id="(?:error|forecast)".*', result),
            )


def test_user_of_one_namespace_sees_and_changes_nothing_of_another(site):
    machine, neighbour = site.add_machine("private"), site.sign_in("nina", "admin", namespace="cellar")
    with neighbour.open("/dashboard/stream") as stream:
        assert stream.readline(), "nginx does not buffer the stream"
    for path in ("/dashboard", "/api/v1/pool"):
        text = neighbour.page(path).text
        assert "neighbour" in text
        assert POOLS_NAMESPACE not in text
    assert json.loads(neighbour.request("/api/v1/summary").text)["machines"] == 0
    for prefix in ("/dashboard", "/api/v1"):
        assert neighbour.page(f"{prefix}/machines/{POOLS_NAMESPACE}/{machine}").status == 403
    assert neighbour.post_json(api("machines", machine, "on")).status == 403
    assert not StoredRequests.read(site.cluster.pool().slot(machine)).on
    act(site, neighbour, api("pools", "neighbour", "freeze", "cellar"), {"for": "1h"})


def test_streams_need_a_role_and_are_limited_for_each_user(site):
    user_without_role = site.sign_in("no-role")
    greedy, viewer = site.sign_in("greedy", "viewer"), site.sign_in("vera", "viewer")
    with contextlib.ExitStack() as streams:

        def open_streams(browser, count):
            return [streams.enter_context(browser.open("/dashboard/stream")).status for _ in range(count)]

        assert open_streams(user_without_role, 32) == [403] * 32
        assert open_streams(greedy, 32) == [200] * 8 + [429] * 24
        # Another token, or other groups, do not make another user.
        headers = {SECRET_HEADER: PROXY_SECRET, "Remote-User": "greedy", "Remote-Groups": "other"}
        if site.mode == "token":
            headers = {"Authorization": f"Bearer {site.cluster.client.request_token('default', 'greedy', 600)}"}
        assert open_streams(CookieClient(site.backend_port, headers), 1) == [429]
        assert open_streams(viewer, 1) == [200]
        streams.close()
        site.cluster.pool().until("closed streams no longer count", lambda: open_streams(greedy, 1) == [200])


@pytest.fixture
def chromium():
    """A browser for one test. Playwright occupies this thread's event loop, which starting a cluster needs."""
    with launch_chromium() as browser:
        yield browser


@contextlib.contextmanager
def open_signed_in(chromium, site, name, device):
    site.create_user(name, "operator")
    with chromium.new_context(ignore_https_errors=True, **device) as window:
        window.set_default_timeout(60_000)
        window.add_cookies([{"name": "login", "value": name, "url": site.proxy.origin}])
        page = window.new_page()
        page.goto(site.proxy.origin)
        if site.mode == "token":
            page.get_by_label("Kubernetes token").fill("expired")
            page.get_by_role("button", name="Use token").click()
            expect(page.get_by_role("alert")).to_contain_text("rejected this token")
            assert_usable(page)
            page.get_by_label("Kubernetes token").fill(site.tokens[name])
            page.get_by_role("button", name="Use token").click()
        expect(page.locator("#live")).to_have_text("Live")
        yield page


@pytest.mark.matrix
@pytest.mark.parametrize("device", ["phone", "desktop"])
def test_browser_boots_a_machine_in_two_clicks_and_a_foreign_page_cannot(chromium, site, device):
    machine = site.add_machine(device)
    with open_signed_in(chromium, site, device, PHONE if device == "phone" else DESKTOP) as page:
        # Another port is the same site, so the browser sends the cookies. The attacker even knows the CSRF token.
        foreign, path = page.context.new_page(), api("machines", machine, "on")
        foreign.goto(f"https://127.0.0.1:{site.proxy.other_port}")
        post = (
            'url => fetch(url, {method: "POST", mode: "no-cors", credentials: "include", body: "{}"}).catch(() => {})'
        )
        foreign.evaluate(post, site.proxy.origin + path)
        token = page.locator("[name=csrf_token]").first.get_attribute("value")
        foreign.evaluate(SUBMIT_FORM, [site.proxy.origin + path.replace("/api/v1", "/dashboard"), token])
        expect(foreign.locator("body")).to_contain_text("another site sent this request")
        foreign.close()
        assert not StoredRequests.read(site.cluster.pool().slot(machine)).on

        row = page.locator(f'[id="row/{POOLS_NAMESPACE}/{machine}"]')
        row.locator(".modes summary", has_text="On").click()
        row.get_by_role("button", name="1 hour").click()
        expect(row.locator(".status")).to_have_text("On")
        assert site.cluster.commands(machine) == ["on"]
        if site.mode == "token":
            page.get_by_role("button", name="Sign out").click()
            expect(page.get_by_label("Kubernetes token")).to_be_visible()
            page.goto(site.proxy.origin)
            expect(page.get_by_label("Kubernetes token")).to_be_visible()


@only_in("token")
def test_token_from_the_guide_signs_in_and_acts(site):
    commands = documented_commands("guides/web-ui-access.md", "kubectl")
    token = [site.cluster.kubectl(*line.split()[1:]) for line in commands if "script" in line][-1].stdout
    machine, browser = site.add_machine("guide"), CookieClient(site.proxy.port)
    assert browser.sign_in(token).status == 303
    act(site, browser, api("machines", machine, "on"))


@only_in("token")
def test_cookie_of_the_longest_token_passes_nginx(site):
    site.create_user("long", "admin", namespace="cellar")

    def with_padding(length):
        spec = {"audiences": [*audiences, "x" * length]}
        body = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": spec}
        return site.cluster.plane.client.create("/api/v1/namespaces/default/serviceaccounts/long/token", body)[
            "status"
        ]["token"]

    review = {"spec": {"token": site.tokens["long"]}}
    audiences = site.cluster.plane.client.create("/apis/authentication.k8s.io/v1/tokenreviews", review)["status"][
        "audiences"
    ]
    token = with_padding((MAX_TOKEN_LENGTH - len(with_padding(1))) * 3 // 4)
    assert MAX_TOKEN_LENGTH - 4 <= len(token) <= MAX_TOKEN_LENGTH
    browser = CookieClient(site.proxy.port)
    assert browser.sign_in(token).status == 303
    form = browser.page("/dashboard/pools/cellar/neighbour/freeze").text
    action = unescape(re.search(r'action="([^"]*/freeze[^"]*)"', form)[1])
    response = browser.post_form(f"{action}&for=1s", csrf_token=browser.csrf_token())
    assert response.status == 303, "the cookie with the notice fits too"
    assert browser.page().status == 200


@only_in("forward-auth")
def test_forged_proxy_headers_are_rejected(site):
    machine, secret = site.add_machine("forged"), (SECRET_HEADER, PROXY_SECRET)
    site.create_user("root", "admin")
    binding = (f"--clusterrole={ROLE('operator')}", "--group=web:family", f"--namespace={POOLS_NAMESPACE}")
    site.cluster.kubectl("create", "rolebinding", "family", *binding)
    root, path = ("Remote-User", "root"), api("machines", machine, "on")
    for status, headers in (
        (401, [root]),
        (401, [root, (SECRET_HEADER, PROXY_SECRET[:-1])]),
        (401, [root, (SECRET_HEADER, "\xff")]),
        (401, [root, secret, secret]),
        (401, [secret]),
        (401, [secret, root, ("Remote-User", "eve")]),
        (401, [secret, ("Remote-User", "root, eve")]),
        (401, [secret, ("Remote-User", "eve"), ("Remote-Groups", "family"), ("Remote-Groups", "")]),
        (403, [secret, ("Remote-User", "eve"), ("Remote-Groups", "a, system:masters")]),
        (403, [secret, ("Remote-User", f"system:serviceaccount:{OPERATOR_NAMESPACE}:{WEB_ACCOUNT}")]),
        (403, [secret, ("Remote-User", "root\xff")]),
    ):
        assert CookieClient(site.backend_port, headers).post_json(path).status == status, headers
    forged = [root, ("Remote-Groups", "family"), secret]
    assert CookieClient(site.proxy.port, forged).post_json(path).status == 401
    assert CookieClient(site.proxy.port, forged, login="eve").post_json(path).status == 403
    assert not StoredRequests.read(site.cluster.pool().slot(machine)).on

    act(site, CookieClient(site.proxy.port, login="child"), path)
    token = site.cluster.client.request_token(OPERATOR_NAMESPACE, WEB_ACCOUNT, 600)
    assert (
        CookieClient(site.backend_port, {"Authorization": f"Bearer {token}"}).request("/api/v1/summary").status == 200
    )


@only_in("forward-auth")
def test_names_from_the_proxy_do_not_get_the_roles_of_cluster_users(site):
    subjects = ("--group=kubeadm:cluster-admins", "--user=kubernetes-admin", "--group=web:admins")
    site.cluster.kubectl("create", "clusterrolebinding", "admins", "--clusterrole=cluster-admin", *subjects)
    path = CARELESS + api("machines", site.add_machine("prefixed"), "on")
    act(site, CookieClient(site.proxy.port, {"Remote-Groups": "admins"}, login="guest"), path)  # The remaining risk.
    for login, groups in (("guest", "kubeadm:cluster-admins"), ("kubernetes-admin", "guests")):
        browser = CookieClient(site.proxy.port, {"Remote-Groups": groups}, login=login)
        assert (browser.page(f"{CARELESS}/dashboard").status, browser.post_json(path).status) == (403, 403)


def test_web_login_explains_that_forward_auth_accepts_no_codes(cluster):
    assert "sign in at your proxy" in web_login(cluster.kubeconfig).text


def test_operator_gets_only_ten_minute_tokens_of_the_shared_service_account(cluster):
    operator = cluster.plane.api(MANAGER_USER)
    path = f"/api/v1/namespaces/{OPERATOR_NAMESPACE}/serviceaccounts/{WEB_ACCOUNT}/token"
    assert operator.create(path, {"spec": {"expirationSeconds": 600}})["status"]["token"]
    for seconds in (None, 601, 10 * 365 * 86400):
        response = operator.request("POST", path, body={"spec": {"expirationSeconds": seconds}})
        assert (response.status, "at most 600 seconds" in str(response.body)) == (403, True)


def test_shared_service_account_sends_only_what_the_user_could_send(cluster):
    """These requests skip the checks with which the web UI hides buttons."""
    writes = {
        "apiGroups": ["*"],
        "resources": ["nodereclaims", "scheduledmachines"],
        "verbs": ["create", "delete", "get", "patch"],
    }
    clock = SystemClock()
    access = ClusterAccess(Reviewer(cluster.client, clock), clock, "operator")
    metadata = {"name": "shared", "annotations": {ANNOTATION_RECLAIM_DISABLED: "uid"}}
    spec = {"slotRef": {"name": "shared-slot"}, "schedule": ALWAYS_CLOSED, "enabled": False}
    cluster.client.create_json(ScheduledMachine, {"metadata": metadata, "spec": spec}, POOLS_NAMESPACE)
    reclaim = {"metadata": {"name": "shared-slot"}, "spec": {"slotRef": {"name": "shared-slot"}}}
    user = cluster.actor("no-custom-verbs", rules=[writes])
    with contextlib.closing(delegated_client(access, OPERATOR_NAMESPACE, {"user": user.name})) as client:
        for denial, request in (
            ("cannot list", lambda: client.list(NodeClaim, POOLS_NAMESPACE)),
            ("cannot patch", lambda: client.patch(Group, "pool", POOLS_NAMESPACE, MergePatch({}))),
            ("cannot get", lambda: client.get(ScheduledMachine, "shared", "cellar")),
            ("cannot reclaim", lambda: client.create_json(NodeReclaim, reclaim, POOLS_NAMESPACE)),
            ("cannot reclaim", lambda: client.delete(NodeReclaim, "shared-slot", POOLS_NAMESPACE)),
            (
                'cannot reclaim.*"shared-slot"',
                lambda: client.patch(
                    ScheduledMachine, "shared", POOLS_NAMESPACE, MergePatch({"spec": {"enabled": True}})
                ),
            ),
        ):
            with pytest.raises(ForbiddenError, match=f'User "{user.name}" {denial}'):
                request()


def test_forward_auth_user_is_not_offered_what_the_service_account_may_not_do(cluster):
    clock = SystemClock()
    access = ClusterAccess(Reviewer(cluster.client, clock), clock, "operator")
    user = DelegatedUser(access, OPERATOR_NAMESPACE, {"user": "root", "groups": ["system:masters"]})
    capi_machine = ScheduledMachine.model_validate({"metadata": {"name": "capi"}, "spec": {"schedule": ALWAYS_CLOSED}})
    assert not user.may(Action.RECLAIM, capi_machine, clock.now())
    assert user.may(Action.RETURN, capi_machine, clock.now())


def test_client_for_a_token_does_not_present_the_operators_certificate(cluster):
    kubeconfig = cluster.kubeconfig_of("certificate-holder")
    assert "client-certificate" in Path(kubeconfig).read_text("utf-8")
    config = load_config(kubeconfig).with_token(cluster.client.request_token(OPERATOR_NAMESPACE, WEB_ACCOUNT, 600))
    with contextlib.closing(Client(config, SystemClock())) as client:
        assert client.create_json(SelfSubjectReview, {}, None).status.user_info.username.endswith(WEB_ACCOUNT)
