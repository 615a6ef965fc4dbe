"""No page promises what will not happen. The cases come from the table of controls, so a new control is covered."""

import contextlib
import re
from datetime import UTC, datetime, timedelta

import pytest
from browser_helpers import PHONE, assert_usable, expect, go_to, open_tab, open_window, row, sign_in_with_token
from harness.faults.proxy import ApiProxy
from sample_homelab import SCHEDULE_VERSION
from sample_machines import add_cluster_api_machine, add_schedule, noticed_stop, start

from homelab_api.fivespot.v1beta1 import ANNOTATION_RECLAIM_DISABLED, ANNOTATION_RECLAIM_DISABLED_FIELD
from homelab_autoscaler.actions.access import Action
from homelab_autoscaler.claim.sources import MANUAL
from homelab_autoscaler.lifecycle.rules.requests import MachineRequest
from homelab_autoscaler.slot.requests import On
from homelab_autoscaler.web.controls.table import CONTROLS
from homelab_autoscaler.web.controls.targets import PoolTarget, ScheduleTarget
from homelab_simulation.demo.processes import ChildProcesses

pytestmark = [pytest.mark.browser, pytest.mark.timeout(300)]

PROMISE = re.compile(
    r"\bwill (be|power|boot|leave|join)|(?<!no machine )(?<!machines )(?<!pool )\bis (then )?(powered|drained)\b"
    r"|leaves the cluster|joins the cluster|that are removed|operations resume|powers it o(n|ff)\b|must boot"
    r"|wakes it\b|manages the power|follows its schedule|next check",
    re.IGNORECASE,
)
OBSTACLES = {"stopped": "the operator is not running", "no-lease": "no running operator was found", "frozen": "frozen"}
POWER_ON = {Action.ON, Action.WAKE, Action.EXTEND}


def is_cluster_api(control):
    return control.target is ScheduleTarget and control.action in {Action.RECLAIM, Action.RETURN}


def is_delayed_by_freeze(control):
    """A Cluster API machine has no pool, and a freeze neither delays a reclaim nor its own end."""
    return not is_cluster_api(control) and control.action not in {Action.RECLAIM, Action.UNFREEZE}


def arrange(homelab, alice, machine, control):
    """Bring the machine into a state in which the control would change its power or remove its pods."""
    if is_cluster_api(control):
        add_cluster_api_machine(homelab, machine)
        if control.action is Action.RETURN:
            annotations = {ANNOTATION_RECLAIM_DISABLED: "1", ANNOTATION_RECLAIM_DISABLED_FIELD: "spec.enabled"}
            patch = {"metadata": {"annotations": annotations}, "spec": {"enabled": False}}
            homelab.plane.client.patch(f"{homelab.path('ScheduledMachine', SCHEDULE_VERSION)}/{machine}", patch)
            record = {"reclaim": {"requestedAt": homelab.ago(1), "handledAt": homelab.ago(1)}}
            homelab.report("ScheduledMachine", machine, record, SCHEDULE_VERSION)
        return
    if control.action not in POWER_ON:
        start(homelab, machine)
    if control.target is ScheduleTarget:
        add_schedule(homelab, machine, is_open=control.action is Action.SKIP)
    if control.action is Action.AUTO:
        homelab.set_mode(machine, on=On(datetime.now(UTC).replace(microsecond=0) + timedelta(hours=1)))
        homelab.request(machine, MachineRequest(MANUAL))
    earlier = {
        Action.RETURN: (f"machines/homelab/{machine}/reclaim", {}),
        Action.FOLLOW: (f"schedules/homelab/{machine}/extend", {"for": "1h"}),
        Action.UNFREEZE: (f"pools/homelab/{machine}/freeze", {"for": "6h"}),
    }.get(control.action)
    if earlier:
        homelab.plane.eventually(lambda: alice.act(*earlier).status == 200, "the earlier action")


def open_form(page, homelab, alice, machine, control):
    path = control.path.format(namespace="homelab", name=machine)
    homelab.plane.eventually(lambda: alice.get(f"/dashboard{path}").status == 200, "the control is offered")
    go_to(page, path)


def promises(page):
    """Return the promises in the visible text. Events report the past."""
    text = page.locator("body").inner_text()
    for events in page.locator("#events").all_inner_texts():
        text = text.replace(events, "")
    return [line for line in text.splitlines() if PROMISE.search(line)]


@pytest.fixture(autouse=True)
def quick_checks(monkeypatch):
    monkeypatch.setattr("homelab_autoscaler.web.source._OPERATOR_CHECK_INTERVAL", 0)
    monkeypatch.setattr("homelab_autoscaler.web.controls.runner._CACHE_WAIT_SECONDS", 1)


@pytest.fixture(scope="module")
def page(chromium, port, alice_token):
    with open_window(chromium, **PHONE) as window:
        yield sign_in_with_token(window, port, alice_token)


@contextlib.contextmanager
def obstacle(state, homelab, alice, machine):
    if state == "frozen":
        assert alice.act(f"pools/homelab/{machine}/freeze", {"for": "6h"}).status == 200
        yield
        return
    with noticed_stop(homelab, alice, has_lease=state == "stopped"):
        yield


@pytest.mark.parametrize("state", ["stopped", "frozen"])
@pytest.mark.parametrize("control", CONTROLS, ids=lambda control: f"{control.target.noun}-{control.action}")
def test_control_promises_nothing_that_an_obstacle_prevents(page, homelab, alice, machine, control, state):
    go_to(page, "/static/icon.svg")  # An open overview would be rendered again after each change.
    arrange(homelab, alice, machine, control)
    open_form(page, homelab, alice, machine, control)
    usual = page.locator("main").inner_text()
    assert promises(page) or control.action is Action.FREEZE, "the pattern must detect this control's usual promise"
    with obstacle(state, homelab, alice, machine):
        page.reload()
        if state == "frozen" and not is_delayed_by_freeze(control):
            assert page.locator("main").inner_text() == usual
            return
        assert promises(page) == []
        if not (state == "frozen" and control.target is PoolTarget):
            expect(page.locator("#forecast.blocked")).to_contain_text(OBSTACLES[state])
        page.locator("main button").first.tap()
        expect(page.locator("#notice")).to_contain_text(OBSTACLES[state])
        expect(page.locator("#live")).to_have_text("Frozen" if state == "frozen" else "Operator stopped")
        shown = f"{page.locator('#notice').inner_text()} {row(page, machine).inner_text()}"
        assert not PROMISE.search(shown)
        assert state == "frozen" or promises(page) == [], "only the other pools may have plans"
        row(page, machine).get_by_role("link").first.tap()
        expect(page.locator("#live")).to_have_class("paused")
        assert promises(page) == []


@pytest.mark.parametrize("state", OBSTACLES)
def test_banner_and_badge_follow_the_obstacle_on_an_open_page(page, homelab, alice, machine, state, monkeypatch):
    monkeypatch.setattr("homelab_autoscaler.web.pages._IDLE_REFRESH_INTERVAL", 0.5)
    go_to(page, f"/machines/homelab/{machine}")
    expect(page.locator("#live")).to_have_text("Live")
    with obstacle(state, homelab, alice, machine):
        expect(page.locator("[data-badge]")).to_contain_text(OBSTACLES[state], ignore_case=True)
        expect(page.locator("#live")).to_have_class("paused")
        assert_usable(page)
        if state == "frozen":
            page.locator("#freezes").get_by_role("button", name="Unfreeze").tap()
    expect(page.locator("#live")).to_have_text("Live")


@pytest.mark.exhaustive
def test_dashboard_is_not_live_and_offers_no_action_while_the_api_server_hangs(chromium, homelab, tmp_path):
    with (
        ApiProxy(str(homelab.plane.kubeconfig), tmp_path) as proxy,
        ChildProcesses(tmp_path) as children,
        open_window(chromium, **PHONE) as window,
    ):
        flags = [f"--kubeconfig={proxy.kubeconfig}", "--namespace=homelab", "--address=127.0.0.1:0"]
        dashboard = children.start("dashboard", ["dashboard", *flags])
        url = homelab.plane.eventually(lambda: re.search(r"http:\S+secret=\S+", dashboard.tail()), "the URL")[0]
        page = open_tab(window, url)
        assert promises(page)
        hang = proxy.hold(lambda _: True, count=None)
        expect(page.locator("#live")).to_have_text("Data may be old")
        expect(page.locator("#operator_stopped")).to_contain_text("The API server does not answer")
        assert promises(page) == []
        row(page, "rack-4").get_by_label("On, not available").tap()
        expect(page.locator(".unavailable:visible")).to_contain_text("The cluster does not answer")
        hang.release()
        expect(page.locator("#live")).to_have_text("Live")
