"""Forms that ask again, controls that give a reason, and plain words, in Chromium at the size of a phone."""

import re
from datetime import UTC, datetime, timedelta
from unittest.mock import Mock

import pytest
from browser_helpers import PHONE, assert_usable, expect, go_to, row
from sample_machines import add_cluster_api_machine, add_pod, add_schedule, noticed_stop, start
from web_site import GROUPS, READ, create_user

from homelab_api.v2alpha1 import SlotCondition
from homelab_autoscaler.runtime import ApiError
from homelab_autoscaler.web.controls.table import CONTROLS

pytestmark = [pytest.mark.browser, pytest.mark.timeout(300)]

JARGON = re.compile(r"\b(claims?|slots?|spec\.\w+|kubectl|serviceaccount|([A-Z][a-z]+){2,})\b")
WITH_FIELDS = [control for control in CONTROLS if {"for", "reason"} & set(control.body.field_names())]


def wait_until_on(homelab, alice, machine):
    homelab.plane.eventually(lambda: alice.preview(f"machines/homelab/{machine}").json["machine"]["on"], "the node")


def hours_left(end):
    return round((end - datetime.now(UTC)) / timedelta(hours=1))


def test_reclaim_asks_again_if_a_pod_has_started_and_keeps_the_reason(sign_in, homelab, alice, machine):
    start(homelab, machine)
    wait_until_on(homelab, alice, machine)
    page = sign_in(**PHONE)
    go_to(page, f"/machines/homelab/{machine}/reclaim")
    page.get_by_label("Reason").fill("games")
    add_pod(homelab, machine, "render")
    page.get_by_role("button", name="Reclaim").tap()
    expect(page.get_by_role("alert")).to_contain_text("Nothing was changed")
    expect(page.locator("#pods li")).to_have_text([f"homelab/on-{machine}", f"homelab/render-{machine}"])
    assert homelab.plane.client.request("GET", f"{homelab.path('NodeReclaim')}/{machine}").status == 404
    assert_usable(page)
    page.get_by_role("button", name="Reclaim").tap()
    expect(page.locator("#reclaims li", has_text=machine)).to_contain_text("games (by alice)")
    page.locator("#reclaims li", has_text=machine).get_by_role("button", name="Return").tap()
    expect(page.locator("#notice")).to_contain_text("returned")


@pytest.mark.parametrize("has_javascript", [True, False])
def test_off_asks_again_if_the_machine_has_woken_and_keeps_the_duration(
    sign_in, homelab, alice, machine, has_javascript
):
    page = sign_in(**PHONE, java_script_enabled=has_javascript)
    row(page, machine).get_by_role("link", name="Off", exact=True).tap()
    page.get_by_label("For (").fill("3 hours")
    start(homelab, machine)
    wait_until_on(homelab, alice, machine)
    page.get_by_role("button", name="Set to off").tap()
    expect(page.locator("#pods li")).to_have_text([f"homelab/on-{machine}"])
    expect(page.get_by_label("For (")).to_have_value("3 hours")
    assert homelab.stored(machine).off is None
    page.get_by_role("button", name="Set to off").tap()
    expect(page.locator("#notice")).to_contain_text("is set to off until")
    assert hours_left(homelab.stored(machine).off.until) == 3


@pytest.mark.parametrize("control", WITH_FIELDS, ids=lambda control: f"{control.target.noun}-{control.action}")
def test_form_keeps_its_input_if_the_operator_stops_or_the_api_server_fails(
    sign_in, homelab, alice, machine, control, monkeypatch
):
    monkeypatch.setattr("homelab_autoscaler.web.source._OPERATOR_CHECK_INTERVAL", 0)
    page, path = sign_in(**PHONE), control.path.format(namespace="homelab", name=machine)
    if path.startswith("/schedules") and control.action == "reclaim":
        add_cluster_api_machine(homelab, machine)
    else:
        add_schedule(homelab, machine, is_open=False)
    homelab.plane.eventually(lambda: alice.get(f"/dashboard{path}").status == 200, "the control is offered")
    go_to(page, path)
    fields = page.locator("main input[name=for], main input[name=reason]")
    for field in fields.all():
        field.fill("90 min")

    def assert_asks_again(problem):
        page.locator("main button").first.tap()
        expect(page.get_by_role("alert")).to_contain_text(problem)
        assert {field.input_value() for field in fields.all()} == {"90 min"}

    with noticed_stop(homelab, alice):
        assert_asks_again("Nothing was changed")
    with monkeypatch.context() as failing:
        failing.setattr(control.target, "read_again", Mock(side_effect=ApiError("etcd is down", status=500)))
        assert_asks_again("etcd is down")
    assert_asks_again("Nothing was changed")  # The last preview said that the operator was stopped.


def test_on_takes_any_duration_and_an_empty_form_does_not_mean_no_end(sign_in, homelab, machine):
    page = sign_in(**PHONE)
    row(page, machine).locator(".modes summary").tap()
    row(page, machine).get_by_role("link", name="Other duration").tap()
    page.get_by_label("Or until").clear()
    page.get_by_role("button", name="Set to on").tap()
    expect(page.get_by_label("For (")).to_have_attribute("aria-invalid", "true")
    assert homelab.stored(machine).on is None
    page.get_by_label("For (").fill("3 hours")
    page.keyboard.press("Enter")
    expect(page.locator("#notice")).to_contain_text("is set to on until")
    assert hours_left(homelab.stored(machine).on.until) == 3


def test_control_that_is_not_available_gives_its_reason(sign_in, homelab, machine):
    patch = {"apiGroups": GROUPS, "resources": ["nodes"], "verbs": ["patch"]}
    page = sign_in(create_user(homelab.plane, "web-login-phone-0123abcd", READ, patch), **PHONE)
    expect(page.locator("footer small")).to_have_text("Acting as phone")
    for name, control, reason in (
        (machine, "Off, not available", "Set to off This needs the role admin. Ask an administrator."),
        (machine, "More actions", "Reclaim This needs the role owner. Ask an administrator."),
        ("desk-2", "On, not available", "Set to on Machine desk-2 is reclaimed. Return it first."),
    ):
        row(page, name).get_by_label(control).tap()
        expect(page.locator(".unavailable:visible")).to_have_text([reason])
        assert_usable(page)
        page.keyboard.press("Escape")


def test_pages_have_no_jargon_and_keep_the_complete_message_for_administrators(sign_in, homelab, machine):
    message = "its boot has failed (StartupJobFailed) for the claim. Check the machine, its network and spec.probe"
    homelab.set_problem_condition(machine, message, SlotCondition.NEEDS_HUMAN)
    page = sign_in(**PHONE)
    expect(row(page, machine)).to_contain_text(
        "(startup job failed) for the request. Check the machine and its network"
    )
    assert JARGON.findall(page.locator("main").inner_text()) == []
    for name in ("rack-1", "rack-3", "desk-1", "desk-2", machine):
        go_to(page, f"/machines/homelab/{name}")
        assert JARGON.findall(page.locator("main").inner_text()) == [], name
    page.get_by_text("For administrators").tap()
    expect(page.locator("#messages:visible")).to_contain_text(f"NeedsHuman {message}")
    homelab.set_problem_condition(machine, "a later message")
    expect(page.locator("#messages:visible")).to_contain_text("a later message")
    assert_usable(page)
