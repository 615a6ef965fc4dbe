"""The web UI's buttons in Chromium. Set SCREENSHOTS to a folder to write the screenshots for the documentation."""

import contextlib
import json
import os
from datetime import UTC, datetime, timedelta
from pathlib import Path
from zoneinfo import ZoneInfo

import pytest
from browser_helpers import DESKTOP, PHONE, assert_usable, expect, open_tab, open_window, row
from rich.console import Console
from sample_homelab import ZONE

from homelab_autoscaler.claim.sources import MANUAL
from homelab_autoscaler.lifecycle.rules.requests import MachineRequest
from homelab_simulation.demo import pool
from homelab_simulation.demo.processes import ChildProcesses
from homelab_simulation.demo.scenarios.base import ScenarioOptions
from homelab_simulation.demo.scenarios.cluster_autoscaler import ClusterAutoscalerScenario
from homelab_simulation.demo.screen import PlainScreen

pytestmark = [pytest.mark.browser, pytest.mark.timeout(300)]


@pytest.fixture
def sign_in(chromium, port, alice_token):
    """Returns a function that opens the overview as alice, in a new window with the given options."""

    def open_overview(**options):
        window = windows.enter_context(open_window(chromium, **options))
        page = window.new_page()
        page.goto(f"http://127.0.0.1:{port}")
        page.get_by_label("token").fill(alice_token)
        page.get_by_role("button", name="Use token").click()
        expect(page.locator("#live")).to_contain_text("Live" if options.get("java_script_enabled", True) else "As of")
        return page

    with contextlib.ExitStack() as windows:
        yield open_overview


def save_screenshot(page, name, **options):
    if folder := os.environ.get("SCREENSHOTS"):
        page.screenshot(path=Path(folder, name), **options)


@pytest.mark.parametrize("theme", ["light", "dark"])
@pytest.mark.parametrize("device", [PHONE, DESKTOP], ids=["phone", "desktop"])
def test_menus_forms_and_errors_fit_and_are_accessible(sign_in, request, device, theme):
    page = sign_in(**device, color_scheme=theme)
    if device is DESKTOP:
        save_screenshot(page, "web-ui.png" if theme == "light" else "web-ui-dark.png", full_page=True)
    row(page, "rack-4").locator("summary").dblclick()
    expect(page.get_by_role("button", name="1h")).to_be_visible()
    assert_usable(page)
    if (device, theme) == (PHONE, "light"):
        row(page, "rack-3").evaluate("row => row.scrollIntoView()")
        save_screenshot(page, "web-ui-phone.png")
    page.keyboard.press("Escape")
    row(page, "rack-2").get_by_role("link").first.click()
    expect(page.locator("#live")).to_have_text("Live")
    if (device, theme) == (DESKTOP, "light"):
        save_screenshot(page, "web-ui-machine.png", full_page=True)
    page.locator("summary").click()
    assert_usable(page)
    if (device is PHONE) == (theme == "light"):
        return  # The remaining pages are checked at each size and in each theme once.
    page.get_by_role("link", name="Reclaim").click()
    expect(page.locator("#pods li")).to_have_text(["homelab/work-1", "homelab/work-3", "homelab/work-5"])
    assert_usable(page)
    pool = request.getfixturevalue("machine")  # Created only now, so that the screenshots do not show it.
    page.goto(page.url.replace("machines/homelab/rack-2/reclaim", f"pools/homelab/{pool}/freeze"))
    page.get_by_label("Until").fill("2020-01-01T10:00")
    page.get_by_role("button", name="Freeze").click()
    expect(page.get_by_role("alert")).to_contain_text("is in the past")
    assert_usable(page)
    page.goto(page.url.replace("freeze", "unfreeze"))
    expect(page.get_by_role("alert")).to_contain_text("is not frozen")
    assert_usable(page)


@pytest.mark.parametrize(("has_javascript", "zone"), [(False, ZONE), (True, "America/Lima")])
def test_machine_is_claimed_until_a_local_time_and_released(sign_in, homelab, machine, has_javascript, zone):
    page = sign_in(**PHONE, java_script_enabled=has_javascript, timezone_id="America/Lima")
    menu, notice = row(page, machine), page.locator("#notice")
    menu.locator("summary").tap()
    menu.get_by_role("button", name="4h").tap()
    expect(notice).to_contain_text(f"{machine} is claimed until")
    expect(menu).to_contain_text("Release")
    menu.locator("summary").tap()
    menu.get_by_role("link", name="Until a time").tap()
    until = page.get_by_label(f"Until (time zone {zone})")
    end = datetime.fromisoformat(until.input_value()).replace(tzinfo=ZoneInfo(zone))
    assert round((end - datetime.now(end.tzinfo)) / timedelta(hours=1)) == 2
    until.press("Enter")
    shown = f"{end.hour}:{end:%M}" if has_javascript else f"{end.astimezone(UTC):%H:%M} UTC"
    expect(notice.locator("time").first).to_contain_text(shown)
    expect(notice.locator(".card")).to_be_focused()
    assert homelab.stored(machine).on.until == end
    notice.get_by_role("link", name="Close").tap()
    expect(notice).to_be_empty()
    menu.locator("summary").tap()
    menu.get_by_role("link", name="Release").tap()
    page.get_by_role("button", name="Release").tap()
    expect(notice).to_contain_text("is released")
    assert homelab.stored(machine).on is None


def test_live_update_keeps_the_open_menu_and_the_focus_and_a_stale_button_is_rejected(sign_in, homelab, alice, machine):
    page = sign_in(**DESKTOP)
    menu = row(page, machine)
    menu.locator("summary").press("Enter")
    page.keyboard.press("Tab")
    alice.act(f"machines/homelab/{machine}/claim")
    homelab.put("Group", f"a-{machine}", spec={})
    homelab.slot(f"a-{machine}", pool=machine)
    expect(row(page, f"a-{machine}")).to_be_visible()
    expect(page.get_by_role("heading", name=f"a-{machine}")).to_be_visible()
    stored = homelab.stored(machine)
    homelab.request(machine, MachineRequest(MANUAL, "alice"))
    expect(menu).to_contain_text("requested by a user (alice)")
    expect(menu.get_by_role("button", name="1h")).to_be_focused()
    expect(menu).not_to_contain_text("Release…")
    page.keyboard.press("Enter")
    expect(page.locator("#notice")).to_contain_text("has changed since it was shown")
    expect(menu).to_contain_text("Release…")
    expect(menu.locator("summary")).to_be_focused()
    assert homelab.stored(machine) == stored
    assert_usable(page)


class IdlePool(ClusterAutoscalerScenario):
    """The demo's cluster and operator, without its steps."""

    def run_steps(self, client, endpoints):
        self._create_pool(client, pool.group(3, 20), [pool.slot(number, endpoints.bmc) for number in (1, 2, 3)])


def test_two_taps_on_a_phone_boot_a_simulated_machine(chromium, tmp_path):
    with ChildProcesses(tmp_path) as children, open_window(chromium, **PHONE) as window:
        demo = IdlePool(ScenarioOptions(), tmp_path, children, PlainScreen(Console(), 0))
        page = open_tab(window, demo.start_dashboard(demo.run().endpoints))
        machine = page.locator('[id="row/homelab-pools/rack-1"]')
        expect(machine.locator("summary")).to_be_in_viewport()
        machine.get_by_text("Power on").first.tap()
        machine.get_by_role("button", name="1h").tap()
        expect(page.locator("#notice")).to_contain_text("rack-1 is claimed until")
        expect(machine.locator(".status")).to_have_text("Ready")
        expect(machine.locator("time.clock")).to_have_text(page.locator("#notice time").inner_text())
    ledger = map(json.loads, (tmp_path / "power-ledger.jsonl").read_text().splitlines())
    assert [(entry["machine"], entry["command"]) for entry in ledger] == [("rack-1", "on")]
