"""The web UI's buttons in Chromium."""

import json
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

import pytest
from browser_helpers import DESKTOP, PHONE, assert_usable, expect, open_tab, open_window, row
from rich.console import Console
from sample_homelab import ZONE

from homelab_autoscaler.claim.sources import MANUAL
from homelab_autoscaler.lifecycle.rules.requests import MachineRequest
from homelab_autoscaler.slot.requests import StoredRequests
from homelab_simulation.demo import pool
from homelab_simulation.demo.processes import ChildProcesses
from homelab_simulation.demo.scenarios.base import ScenarioOptions
from homelab_simulation.demo.scenarios.cluster_autoscaler import ClusterAutoscalerScenario
from homelab_simulation.demo.screen import PlainScreen

pytestmark = [pytest.mark.browser, pytest.mark.timeout(300)]


@pytest.mark.parametrize("theme", ["light", "dark"])
@pytest.mark.parametrize("device", [PHONE, DESKTOP], ids=["phone", "desktop"])
def test_menus_forms_and_errors_fit_and_are_accessible(sign_in, machine, device, theme):
    page = sign_in(**device, color_scheme=theme)
    row(page, "rack-4").locator(".modes summary").dblclick()
    expect(page.get_by_role("button", name="1 hour")).to_be_visible()
    assert_usable(page)
    page.keyboard.press("Escape")
    row(page, "rack-2").get_by_role("link").first.click()
    expect(page.locator("#live")).to_have_text("Live")
    page.get_by_label("More actions").click()
    assert_usable(page)
    if (device is PHONE) == (theme == "light"):
        return  # The remaining pages are checked at each size and in each theme once.
    page.get_by_role("link", name="Reclaim").click()
    expect(page.locator("#pods li")).to_have_text(["homelab/work-1", "homelab/work-3", "homelab/work-5"])
    assert_usable(page)
    page.goto(page.url.replace("reclaim", "off"))
    expect(page.locator("#pods li")).to_have_count(3)
    assert_usable(page)
    page.goto(page.url.replace("machines/homelab/rack-2/off", f"pools/homelab/{machine}/freeze"))
    page.get_by_label("Until").fill("2020-01-01T10:00")
    page.get_by_role("button", name="Freeze").click()
    expect(page.get_by_role("alert")).to_contain_text("is in the past")
    assert_usable(page)
    page.goto(page.url.replace("freeze", "unfreeze"))
    expect(page.get_by_role("alert")).to_contain_text("is not frozen")
    assert_usable(page)


@pytest.mark.parametrize(("has_javascript", "zone"), [(False, ZONE), (True, "America/Lima")])
def test_control_sets_on_until_a_local_time_then_off_then_auto(sign_in, homelab, machine, has_javascript, zone):
    page = sign_in(**PHONE, java_script_enabled=has_javascript, timezone_id="America/Lima")
    menu, notice = row(page, machine), page.locator("#notice")
    menu.locator(".modes summary").tap()
    menu.get_by_role("button", name="4 hours").tap()
    expect(notice).to_contain_text(f"{machine} is set to on until")
    expect(menu.locator("[aria-current]")).to_have_text("On")
    menu.locator(".modes summary").tap()
    menu.get_by_role("link", name="Other duration").tap()
    until = page.get_by_label(f"Or until (time zone {zone})")
    end = datetime.fromisoformat(until.input_value()).replace(tzinfo=ZoneInfo(zone))
    assert round((end - datetime.now(end.tzinfo)) / timedelta(hours=1)) == 2
    until.press("Enter")
    shown = f"{end.hour}:{end:%M}" if has_javascript else f"{end.astimezone(UTC):%H:%M} UTC"
    expect(notice.locator("time").first).to_contain_text(shown)
    expect(notice.locator(".card")).to_be_focused()
    assert homelab.stored(machine).on.until == end
    notice.get_by_role("link", name="Close").tap()
    expect(notice).to_be_empty()
    menu.get_by_role("link", name="Off", exact=True).tap()
    page.get_by_role("button", name="No end").tap()
    expect(notice).to_contain_text(f"othing will wake {machine}")
    expect(menu.locator("[aria-current], .mode > small")).to_have_text(["Off", "no end"])
    notice.get_by_role("link", name="Close").tap()
    menu.get_by_role("button", name="Auto").tap()
    expect(menu.locator("[aria-current], .mode > small")).to_have_text(["Auto"])
    assert homelab.stored(machine) == StoredRequests()


def test_live_update_keeps_the_open_menu_and_the_focus_and_a_stale_button_is_rejected(sign_in, homelab, alice, machine):
    page = sign_in(**DESKTOP)
    menu = row(page, machine)
    menu.locator(".modes summary").press("Enter")
    page.keyboard.press("Tab")
    alice.act(f"machines/homelab/{machine}/on")
    homelab.put("Group", f"a-{machine}", spec={})
    homelab.slot(f"a-{machine}", pool=machine)
    expect(row(page, f"a-{machine}")).to_be_visible()
    expect(page.get_by_role("heading", name=f"a-{machine}")).to_be_visible()
    stored = homelab.stored(machine)
    homelab.request(machine, MachineRequest(MANUAL, "alice"))
    expect(menu).to_contain_text("requested by a user (alice)")
    expect(menu.get_by_role("button", name="1 hour")).to_be_focused()
    expect(menu.locator("[aria-current]")).to_have_text("Auto")
    page.keyboard.press("Enter")
    expect(page.locator("#notice")).to_contain_text("has changed since it was shown")
    expect(menu.locator("[aria-current]")).to_have_text("On")
    expect(menu.locator(".modes summary")).to_be_focused()
    assert homelab.stored(machine) == stored
    assert_usable(page)


class IdlePool(ClusterAutoscalerScenario):
    """The demo's cluster and operator, without its steps."""

    def run_steps(self, client, endpoints):
        self._create_pool(client, pool.group(3, 20), [pool.slot(number, endpoints.bmc) for number in (1, 2, 3)])


def test_two_taps_on_a_phone_boot_a_simulated_machine_and_stopping_the_operator_shows_a_banner(chromium, tmp_path):
    with ChildProcesses(tmp_path) as children, open_window(chromium, **PHONE) as window:
        demo = IdlePool(ScenarioOptions(), tmp_path, children, PlainScreen(Console(), 0))
        page = open_tab(window, demo.start_dashboard(demo.run().endpoints))
        machine = page.locator('[id="row/homelab-pools/rack-1"]')
        expect(machine.locator(".modes summary")).to_be_in_viewport()
        machine.locator(".modes summary").tap()
        machine.get_by_role("button", name="1 hour").tap()
        expect(page.locator("#notice")).to_contain_text("rack-1 is set to on until")
        expect(machine.locator(".status")).to_have_text("On")
        expect(machine.locator(".mode time")).to_have_text(page.locator("#notice time").inner_text())
        expect(page.locator("#operator_stopped")).to_have_count(0)
        children.named("manager").process.terminate()
        expect(page.locator("#operator_stopped")).to_be_visible()
    ledger = map(json.loads, (tmp_path / "power-ledger.jsonl").read_text().splitlines())
    assert [(entry["machine"], entry["command"]) for entry in ledger] == [("rack-1", "on")]
