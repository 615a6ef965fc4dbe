"""The timeline and the chart of the months in Chromium."""

import re
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

import pytest
from browser_helpers import DESKTOP, PHONE, assert_usable, expect, open_tab, open_window, sign_in_with_token
from sample_history import BACKUP, TV, boot, month, months_ago, store_history
from sample_homelab import INJECTION_PAYLOAD
from web_site import READ, create_user

from homelab_api.v2alpha1.history import Gap, GapCause, History

pytestmark = [pytest.mark.browser, pytest.mark.timeout(300)]

ZONE = "America/New_York"  # Not the pool's.
MIDNIGHT = (datetime.now(ZoneInfo(ZONE)) - timedelta(days=5)).replace(hour=0, minute=0, second=0, microsecond=0)
PAGE = "/dashboard/machines/homelab/rack-4"


def hour(count):
    return (MIDNIGHT + timedelta(hours=count)).astimezone(UTC)


@pytest.fixture(scope="module", autouse=True)
def history_path(homelab):
    """Five days ago, rack-4 was on from 04:00 to 07:10 and for two minutes at noon. At 18:00, the operator was down."""
    boots = [
        boot(hour(4), TV, (60, TV), (120, BACKUP), (10,)),
        boot(hour(12), "a user (alice)", (2, INJECTION_PAYLOAD)),
    ]
    gaps = [Gap(start=hour(18), until=hour(20), cause=GapCause.OPERATOR_DOWN)]
    months = [month(months_ago(homelab.now, 4), 10, 20, 0.5), month(months_ago(homelab.now, 3), 10, 40, 0.5)]
    history = History(since=hour(-40 * 24), boots=boots, gaps=gaps, months=months, pool="rack")
    store_history(homelab.plane, "gone", history)
    return store_history(homelab.plane, "rack-4", history)


def day_of(page):
    return page.locator(f'[id="day/{MIDNIGHT:%F}"]')


def position_of(bar, hours):
    return {"x": bar.bounding_box()["width"] * hours / 24, "y": 5}


@pytest.mark.parametrize(("device", "theme"), [(DESKTOP, "light"), (PHONE, "dark")], ids=["desktop", "phone"])
def test_selecting_a_boot_shows_its_row_in_the_time_zone_of_the_browser(chromium, origin, device, theme):
    with open_window(chromium, timezone_id=ZONE, color_scheme=theme, **device) as window:
        page = open_tab(window, origin + PAGE)
        bar, selected = day_of(page).locator("svg"), day_of(page).locator(".boot[open]")
        press = bar.tap if device is PHONE else bar.click
        expect(page.locator(".day")).to_have_count(36)

        press(position=position_of(bar, 12.5))  # Beside the boot of two minutes.
        expect(selected.locator("summary")).to_have_text("12:00 to 12:02 Woken by a user (alice)")
        expect(selected).to_contain_text("<script>alert(2)</script>")
        press(position=position_of(bar, 6))
        expect(selected.locator("dd")).to_have_text([BACKUP, "10m", "powered off, no longer needed"])
        expect(selected.locator("tbody tr").nth(1)).to_have_text(f"05:00 to 07:00{BACKUP}")

        expect(day_of(page)).to_contain_text("18:00 to 20:00 Unknown, because the operator was not running.")
        expect(page.locator("#summary")).to_contain_text(f"{BACKUP}: 2h")
        expect(page.locator(".month > summary").last).to_contain_text(re.compile(r"10\.00\sEUR · 20\.0\skWh"))
        assert_usable(page)


def test_selection_by_keyboard_survives_updates_which_read_the_history_only_for_a_new_status(
    chromium, origin, homelab, history_path
):
    with open_window(chromium, timezone_id=ZONE) as window:
        loads = []
        window.on("request", lambda request: "/dashboard/history/" in request.url and loads.append(request.url))
        page = open_tab(window, origin + PAGE)
        day_of(page).locator("summary").first.focus()
        for key in ("Enter", "Tab", "Enter"):
            page.keyboard.press(key)
        selected = day_of(page).locator(".boot[open] > summary")

        homelab.event("news", "Node", "rack-4", "Noted", "something has happened")
        expect(page.locator("#events")).to_contain_text("Something has happened")
        assert len(loads) == 1

        stored = homelab.plane.client.get(history_path)["spec"]["boots"]
        homelab.plane.client.patch(
            history_path, {"spec": {"boots": [*stored, boot(hour(22), "a guest", (5,)).to_json()]}}
        )
        homelab.report("Node", "rack-4", {"displayStatusSince": homelab.ago(0)})
        expect(day_of(page)).to_contain_text("Woken by a guest")
        expect(selected).to_contain_text("04:00 to 07:10")
        expect(selected).to_be_focused()


def test_overview_leads_to_each_month_and_to_the_history_of_a_deleted_machine(chromium, origin):
    with open_window(chromium, timezone_id=ZONE, **PHONE) as window:
        page = open_tab(window, origin)
        page.get_by_role("link", name="Savings by month").first.tap()
        smaller, larger = page.locator(".month").last, page.locator(".month").nth(-2)
        widths = [it.locator("rect").bounding_box()["width"] for it in (smaller, larger)]
        assert widths[1] == pytest.approx(2 * widths[0], abs=1)
        smaller.locator("summary").tap()
        expect(smaller.locator("tr").last).to_contain_text(re.compile(r"40\.0\skWh20\.00\sEUR"))
        assert_usable(page)

        smaller.get_by_role("link", name="gone").tap()
        expect(page.locator("#timeline")).to_contain_text(f"Time zone: {ZONE}")
        assert_usable(page)


def test_forbidden_history_leaves_a_message_on_a_working_page(chromium, homelab, port):
    token = create_user(homelab.plane, "present-only", {**READ, "resources": ["nodes"]})
    with open_window(chromium) as window:
        page = sign_in_with_token(window, port, token)
        page.goto(f"http://127.0.0.1:{port}{PAGE}")

        expect(page.locator("machine-history")).to_contain_text("You may not read the history.")
        expect(page.locator("#live")).to_have_text("Live")


def test_history_works_without_javascript(chromium, origin):
    with chromium.new_context(java_script_enabled=False) as window:
        page = window.new_page()
        page.goto(origin + PAGE)
        page.get_by_role("link", name="Boots and savings of rack-4").click()
        day_of(page).locator("summary").first.click()
        day_of(page).locator(".boot summary").first.click()

        expect(day_of(page).get_by_role("cell", name=BACKUP)).to_be_visible()
