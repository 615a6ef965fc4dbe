"""No page promises what will not happen. The cases come from the table of controls, so a new control is covered."""

import contextlib
import re
from datetime import UTC, datetime, timedelta

import pytest
from browser_helpers import PHONE, assert_usable, expect, row
from sample_homelab import SCHEDULE_VERSION
from sample_machines import add_cluster_api_machine, add_schedule, start

from homelab_api.fivespot.v1beta1 import ANNOTATION_RECLAIM_DISABLED
from homelab_autoscaler.actions.access import Action
from homelab_autoscaler.claim.sources import MANUAL
from homelab_autoscaler.lifecycle.rules.requests import MachineRequest
from homelab_autoscaler.slot.requests import On
from homelab_autoscaler.web.controls.table import CONTROLS
from homelab_autoscaler.web.controls.targets import PoolTarget, ScheduleTarget

pytestmark = [pytest.mark.browser, pytest.mark.timeout(300)]

PROMISE = re.compile(
    r"\bwill (be|power|boot|leave|join)|(?<!no machine )(?<!machines )(?<!pool )\bis (then )?(powered|drained)\b"
    r"|leaves the cluster|joins the cluster|that are removed|operations resume|powers it o(n|ff)\b|must boot"
    r"|wakes it\b|manages the power|next check",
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
            patch = {"metadata": {"annotations": {ANNOTATION_RECLAIM_DISABLED: "1"}}, "spec": {"enabled": False}}
            homelab.plane.client.patch(f"{homelab.path('ScheduledMachine', SCHEDULE_VERSION)}/{machine}", patch)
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
    page.goto(re.sub(r"/dashboard.*", f"/dashboard{path}", page.url))


def promises(page):
    """Return the promises in the visible text. Events report the past."""
    text = page.locator("body").inner_text()
    for events in page.locator("#events").all_inner_texts():
        text = text.replace(events, "")
    return [line for line in text.splitlines() if PROMISE.search(line)]


@pytest.fixture(autouse=True)
def quick_checks(monkeypatch):
    monkeypatch.setattr("homelab_autoscaler.web.source._OPERATOR_CHECK_INTERVAL", 0)
    monkeypatch.setattr("homelab_autoscaler.web.pages._IDLE_REFRESH_INTERVAL", 0.3)
    monkeypatch.setattr("homelab_autoscaler.web.controls.runner._CACHE_WAIT_SECONDS", 1)


@contextlib.contextmanager
def obstacle(state, homelab, alice, machine):
    if state == "frozen":
        assert alice.act(f"pools/homelab/{machine}/freeze", {"for": "6h"}).status == 200
        yield
        return
    with homelab.stopped_operator(has_lease=state == "stopped"):
        yield
    homelab.plane.eventually(lambda: alice.get("/api/v1/machines/homelab/rack-1").json["operatorRunning"], "a leader")


@pytest.mark.parametrize("state", ["stopped", "frozen", pytest.param("no-lease", marks=pytest.mark.exhaustive)])
@pytest.mark.parametrize("control", CONTROLS, ids=lambda control: f"{control.target.noun}-{control.action}")
def test_control_promises_nothing_that_an_obstacle_prevents(sign_in, homelab, alice, machine, control, state):
    page = sign_in(**PHONE)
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


@pytest.mark.parametrize("state", ["stopped", "frozen"])
def test_banner_and_badge_follow_the_obstacle_on_an_open_page(sign_in, homelab, alice, machine, state):
    page = sign_in(**PHONE)
    row(page, machine).get_by_role("link").first.tap()
    expect(page.locator("#live")).to_have_text("Live")
    with obstacle(state, homelab, alice, machine):
        expect(page.locator("[data-badge]")).to_contain_text(OBSTACLES[state], ignore_case=True)
        expect(page.locator("#live")).to_have_class("paused")
        assert_usable(page)
        if state == "frozen":
            page.locator("#freezes").get_by_role("button", name="Unfreeze").tap()
    expect(page.locator("#live")).to_have_text("Live")
