"""The web UI in Chromium."""

import contextlib
import re
import threading

import pytest
from browser_helpers import DESKTOP, PHONE, assert_usable, expect, open_tab, open_window, row
from sample_homelab import INJECTION_PAYLOAD, MACHINES, open_url, serve_web_ui

from homelab_autoscaler.web.streams import EventQueue
from kube_sandbox.testing.sync import eventually

pytestmark = [pytest.mark.browser, pytest.mark.timeout(300)]

MACHINE = "/dashboard/machines/homelab"
# A headless browser never hides a tab, so this script simulates it.
HIDE = """hidden => {
  Object.defineProperty(document, "hidden", { value: hidden, configurable: true });
  document.dispatchEvent(new Event("visibilitychange"));
}"""
RECORD_FIRST_STREAM = """window.EventSource = class extends EventSource {
  constructor(url) { super(url); window.firstStream ??= this; }
}"""


@pytest.fixture
def window(chromium):
    with open_window(chromium) as context:
        yield context


@pytest.mark.parametrize("path", ["/", f"{MACHINE}/rack-1"])
def test_pages_fit_and_are_accessible_in_both_themes_at_all_widths(window, origin, path):
    page = open_tab(window, origin + path)
    backgrounds = set()
    font_sizes = {}
    for theme, width in (("light", 1360), ("dark", 1360), ("light", 360), ("dark", 2560)):
        page.emulate_media(color_scheme=theme)
        page.set_viewport_size({"width": width, "height": 900})
        assert page.evaluate("document.documentElement.scrollWidth") <= width
        backgrounds.add(page.evaluate("getComputedStyle(document.body).backgroundColor"))
        font_sizes[width] = page.evaluate("parseFloat(getComputedStyle(document.body).fontSize)")
        if width < 2560:
            assert_usable(page)
    assert len(backgrounds) == 2
    assert font_sizes[2560] > 1.5 * font_sizes[360]


def test_pages_are_complete_without_javascript(chromium, origin):
    with chromium.new_context(java_script_enabled=False) as window:
        page = window.new_page()
        page.goto(origin)
        expect(page.locator(".machines tbody a")).to_have_text(list(MACHINES))
        expect(page.locator("#totals b")).to_contain_text(["3", "330 W", "kWh", "kWh", "kWh"])
        expect(row(page, "rack-1").locator("td")).to_contain_text(
            ["On", "requested by pod ai/ollama-0, while it needs the machine", "95 W estimated", "Auto"]
        )
        expect(row(page, "rack-1").locator("path")).to_have_class(["Off", "On", "Stopping", "Starting", "On"])
        expect(row(page, "rack-3")).to_contain_text(re.compile(r"must boot by [\d :-]+ UTC"))
        expect(row(page, "rack-2").locator(".mode")).to_have_text(re.compile(r"^\s*On\s+until [\d :-]+ UTC\s*$"))
        expect(row(page, "desk-1")).to_contain_text("schedule opens")
        expected = {
            "problems": "3 boots in a row",
            "reclaims": "steam is running",
            "schedules": "builds",
            "events": "rack-3",
        }
        for part, text in expected.items():
            expect(page.locator(f"#{part}:visible")).to_contain_text(text)
        row(page, "rack-1").get_by_role("link").click()
        page.get_by_text("For administrators").click()
        expected = {
            "requests": "pod ai/ollama-0, while it needs the machine",
            "details": "Rule",
            "boots": "after 90 s",
            "jobs": "the BMC reports power on",
            "claims": "Requested by pod ai/ollama-0",
        }
        for part, text in (expected | {"energy": "EUR", "events": "Machine rack-1 is being powered on."}).items():
            expect(page.locator(f"#{part}:visible")).to_contain_text(text)
        assert page.locator(".timeline title").count() >= page.locator("#transitions li").count() - 1 == 10
        assert page.locator("[style], button:visible").count() == 0


def test_keyboard_can_open_a_machine_and_copy_a_command(window, origin):
    page = open_tab(window, origin)
    expect(row(page, "rack-2")).to_contain_text("requested by a user (bob), until")
    expect(row(page, "rack-3")).to_contain_text("must boot within")
    for key in ("Tab", "Tab", "Tab", "Tab", "Enter"):
        page.keyboard.press(key)
    page.wait_for_url(f"**{MACHINE}/rack-1")
    expect(page.locator("#live")).to_have_text("Live")
    page.get_by_text("For administrators").focus()
    for key in ("Enter", "Tab", "Enter"):
        page.keyboard.press(key)
    copied = eventually(lambda: page.evaluate("navigator.clipboard.readText()"), "something is copied")
    assert copied == "homelab-autoscaler on rack-1 -n homelab"


def test_tabs_share_one_stream_and_a_hidden_tab_hands_it_over(window, origin, homelab):
    streams = []
    window.on("request", lambda sent: sent.url.endswith("/stream") and streams.append(sent))
    pool, machine = open_tab(window, origin), open_tab(window, f"{origin}{MACHINE}/visitor")
    expect(machine.locator("h1")).to_have_text("Machine not found")
    row(pool, "rack-2").get_by_role("link").focus()
    with homelab.temporary_slot() as slot:
        expect(row(pool, slot)).to_be_visible()
        homelab.set_problem_condition(slot, "The first word")
        expect(row(pool, slot)).to_contain_text("The first word")
        expect(machine.locator(".lead")).to_contain_text("The first word")
        assert pool.evaluate("document.activeElement.textContent") == "rack-2"
        assert [stream.frame.page for stream in streams] == [pool]
        with pool.expect_event("requestfailed", lambda sent: sent == streams[0]):
            pool.evaluate(HIDE, True)
        homelab.set_problem_condition(slot, "The second word")
        expect(machine.locator(".lead")).to_contain_text("The second word")
        expect(row(pool, slot)).to_contain_text("The first word")
        pool.evaluate(HIDE, False)
        expect(row(pool, slot)).to_contain_text("The second word")
        assert [stream.frame.page for stream in streams] == [pool, machine]
    expect(row(pool, slot)).to_have_count(0)


def test_power_cut_banner_appears_live_and_is_accessible_on_a_phone(window, origin, homelab):
    page = open_tab(window, f"{origin}{MACHINE}/rack-1")
    page.set_viewport_size({"width": 360, "height": 900})
    with homelab.power_cut():
        expect(page.get_by_role("alert")).to_contain_text("on battery, 73% charge")
        assert_usable(page)
    expect(page.locator("#power_cuts")).to_be_hidden()


def test_banner_appears_and_disappears_live_when_the_operator_stops_and_starts(window, origin, homelab, monkeypatch):
    monkeypatch.setattr("homelab_autoscaler.web.source._OPERATOR_CHECK_INTERVAL", 0)
    monkeypatch.setattr("homelab_autoscaler.web.pages._IDLE_REFRESH_INTERVAL", 0.3)
    pages = [open_tab(window, origin + path) for path in ("/", f"{MACHINE}/rack-1")]
    pages[0].set_viewport_size(PHONE["viewport"])
    with homelab.stopped_operator():
        for page in pages:
            expect(page.get_by_role("status").get_by_text("The operator is not running")).to_be_in_viewport()
            assert_usable(page)
    for page in pages:
        expect(page.locator("#data_warning p:visible")).to_have_count(0)


def test_html_in_object_fields_is_rendered_as_text(window, origin, homelab, request):
    page = open_tab(window, origin)

    def assert_rendered_as_text(*parts):
        for part in parts:
            expect(page.locator(part)).to_contain_text(INJECTION_PAYLOAD)
        assert page.locator("main img, body script").count() == 0

    with homelab.temporary_slot() as slot:
        expect(row(page, slot)).to_be_visible()
        at = homelab.ago(1)
        phases = [{"at": at, "to": "off", "reason": INJECTION_PAYLOAD}]
        homelab.report("Node", slot, {"displayStatusHistory": [{"at": at, "to": "Off"}], "recentTransitions": phases})
        homelab.set_problem_condition(slot, INJECTION_PAYLOAD)
        homelab.event("hostile", "Group", INJECTION_PAYLOAD, "<b>", INJECTION_PAYLOAD)
        request.addfinalizer(lambda: homelab.remove("Event", "hostile", "v1"))
        assert_rendered_as_text("#problems", "#events")
        page.reload()
        assert_rendered_as_text("#problems", "#events")
        page.goto(f"{origin}{MACHINE}/{slot}")
        assert_rendered_as_text(".lead", "#transitions", ".timeline title")
    page.goto(f"{origin}{MACHINE}/</title><img src=x>")
    expect(page.locator("main")).to_contain_text("</title><img src=x>")
    assert page.locator("img").count() == 1


def test_page_polls_when_streams_are_full_and_warns_when_the_server_is_down(window, homelab):
    window.clock.install()
    with serve_web_ui(homelab.plane.kubeconfig, leading=True) as origin, contextlib.ExitStack() as others:
        for _ in range(32):  # The server's limit on open streams.
            others.enter_context(open_url(f"{origin}/dashboard/stream"))
        page = open_tab(window, origin, "Reloading every 15 s")
        with homelab.temporary_slot() as slot:
            homelab.plane.eventually(lambda: window.clock.run_for(3000) or row(page, slot).count(), "a reload")
    badge = page.locator("#live")
    homelab.plane.eventually(lambda: window.clock.run_for(3000) or "Disconnected" in badge.inner_text(), "a warning")
    expect(page.get_by_text("The operator does not respond")).to_be_visible()


def test_badge_warns_within_30_seconds_when_the_server_hangs_and_then_recovers(window, origin, monkeypatch):
    responding, hanging, get = threading.Event(), threading.Event(), EventQueue.get

    async def get_or_hang(queue):
        if not responding.is_set():
            hanging.set()
            responding.wait()  # Blocks the server's event loop, and leaves its connections open.
        return await get(queue)

    monkeypatch.setattr(EventQueue, "get", get_or_hang)
    monkeypatch.setattr("homelab_autoscaler.web.streams._KEEPALIVE_INTERVAL", 0.2)
    responding.set()
    window.clock.install()
    badges = [open_tab(window, origin + path).locator("#live") for path in ("/", f"{MACHINE}/rack-1")]
    window.clock.pause_at(badges[0].evaluate("Date.now()") / 1000 + 10)
    responding.clear()
    try:
        assert hanging.wait(60)
        for _ in range(29):
            window.clock.run_for(1000)
        assert [badge.get_attribute("class") for badge in badges] == ["lost", "lost"]
    finally:
        responding.set()
    window.clock.resume()
    for badge in badges:
        expect(badge).to_have_text("Live")
        expect(badge.page.locator("#unreachable")).to_be_hidden()


def test_keepalive_events_keep_a_quiet_stream_open(window, origin, monkeypatch):
    monkeypatch.setattr("homelab_autoscaler.web.streams._KEEPALIVE_INTERVAL", 0.2)
    window.clock.install()
    window.add_init_script(RECORD_FIRST_STREAM)
    page = open_tab(window, origin)
    for _ in range(4):
        page.evaluate("new Promise((resolve) => firstStream.addEventListener('keepalive', resolve))")
        window.clock.run_for(10_000)
        assert page.evaluate("firstStream.readyState === EventSource.OPEN")


def test_phone_shows_machines_before_totals_and_keeps_the_badge_in_view(chromium, origin):
    with open_window(chromium, **PHONE) as window:
        page = open_tab(window, origin)
        assert page.locator("#totals").bounding_box()["y"] > row(page, "desk-2").bounding_box()["y"]
        expect(row(page, "rack-2")).to_be_in_viewport(ratio=1)
        expect(page.get_by_role("searchbox")).to_have_count(0)
        page.locator("#events").scroll_into_view_if_needed()
        expect(page.locator("#live")).to_be_in_viewport(ratio=1)


def test_fifty_machines_are_sorted_and_their_filter_survives_live_updates(chromium, origin, homelab):
    with open_window(chromium, **PHONE) as window, contextlib.ExitStack() as extra:
        for number in range(6, 49):
            homelab.slot(f"rack-{number}")
            extra.callback(homelab.remove, "Node", f"rack-{number}")
        page = open_tab(window, origin)
        shown, search = page.locator(".machines tbody a:visible"), page.get_by_role("searchbox")
        expect(shown).to_have_text([*(f"rack-{number}" for number in range(1, 49)), "desk-1", "desk-2"])
        search.fill("Workstations off")
        expect(shown).to_have_text(["desk-1"])
        expect(page.locator(".pool:visible")).to_have_count(1)
        assert_usable(page)
        page.set_viewport_size(DESKTOP["viewport"])
        search.fill("stopping")
        expect(page.get_by_text("No machine matches")).to_be_visible()
        homelab.report("Node", "rack-7", {"displayStatus": "Stopping"})
        expect(shown).to_have_text(["rack-7"])
        with homelab.temporary_slot() as slot:  # A new row makes the page load all rows again.
            expect(row(page, slot)).to_be_attached()
            expect(shown).to_have_text(["rack-7"])
            expect(search).to_be_focused()
        extra.close()
        expect(shown).to_have_text(list(MACHINES))
