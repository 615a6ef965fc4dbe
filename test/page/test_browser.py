"""The page in Chromium. With SCREENSHOTS naming a folder, the pictures of the documentation are written there."""

import contextlib
import importlib
import os
import re
import shutil
from pathlib import Path

import pytest
from shown import HOSTILE, MACHINES, ZONE, opened, page_of

from kube_sandbox.testing.waiting import eventually

pytestmark = [pytest.mark.browser, pytest.mark.timeout(300)]

MACHINE = "/dashboard/machines/homelab"
PICTURES = {("pool", "light"): "page.png", ("pool", "dark"): "page-dark.png", ("machine", "light"): "page-machine.png"}
# A browser without a screen never hides a tab by itself.
HIDE = """hidden => {
  Object.defineProperty(document, "hidden", { value: hidden, configurable: true });
  document.dispatchEvent(new Event("visibilitychange"));
}"""


def playwright_api():
    """Import Playwright on first use. Only `make test-page` installs it, but every test run collects this file."""
    return importlib.import_module("playwright.sync_api")


def expect(*arguments):
    return playwright_api().expect(*arguments)


@pytest.fixture(scope="module")
def chromium():
    path = shutil.which("chromium")
    assert path, "these tests need Chromium: `make test-page` installs it"
    api = playwright_api()
    api.expect.set_options(timeout=60_000)
    with api.sync_playwright() as playwright, playwright.chromium.launch(executable_path=path) as browser:
        yield browser


@pytest.fixture
def window(chromium):
    """Whatever a test does in it: no other host is asked, no script fails, and the policy has nothing to refuse."""
    wrong = []
    with chromium.new_context(
        timezone_id=ZONE, locale="en-GB", permissions=["clipboard-read", "clipboard-write"]
    ) as made:
        made.set_default_timeout(60_000)
        made.on("request", lambda asked: asked.url.startswith("http://127.0.0.1:") or wrong.append(asked.url))
        made.on("weberror", lambda failed: wrong.append(failed.error))
        made.on("console", lambda line: "Content Security Policy" in line.text and wrong.append(line.text))
        yield made
    assert wrong == []


def tab(window, url, state="live"):
    page = window.new_page()
    page.goto(url)
    expect(page.locator("#live")).to_have_text(state)
    return page


def row(page, name):
    return page.locator(f'[id="row/homelab/{name}"]')


@pytest.mark.parametrize(("name", "path"), [("pool", "/"), ("machine", f"{MACHINE}/rack-1")])
def test_it_fits_and_can_be_read_in_both_themes_from_a_phone_to_a_wall(window, origin, name, path):
    page, grounds, letters = tab(window, origin + path), set(), {}
    for theme, width in (("light", 1360), ("dark", 1360), ("light", 360), ("dark", 2560)):
        page.emulate_media(color_scheme=theme)
        page.set_viewport_size({"width": width, "height": 900})
        assert page.evaluate("document.documentElement.scrollWidth") <= width
        grounds.add(page.evaluate("getComputedStyle(document.body).backgroundColor"))
        letters[width] = page.evaluate("parseFloat(getComputedStyle(document.body).fontSize)")
        if width < 2560:
            judged = importlib.import_module("axe_playwright_python.sync_playwright").Axe().run(page)
            assert judged.violations_count == 0, judged.generate_report()
        if (folder := os.environ.get("SCREENSHOTS")) and width == 1360 and (name, theme) in PICTURES:
            page.screenshot(path=Path(folder, PICTURES[name, theme]), full_page=True)
    assert len(grounds) == 2
    assert letters[2560] > 1.5 * letters[360]


def test_without_scripts_everything_is_there(chromium, origin):
    with chromium.new_context(java_script_enabled=False) as window:
        page = window.new_page()
        page.goto(origin)
        expect(page.locator(".machines tbody a")).to_have_text(list(MACHINES))
        expect(page.locator("#totals b")).to_contain_text(["3", "3", "1", "1", "330 W", "kWh", "kWh"])
        expect(row(page, "rack-1").locator("td")).to_contain_text(["ready", "the autoscaler, 4 pods", "95 W declared"])
        expect(row(page, "rack-1").locator("path")).to_have_class(["off", "ready", "draining", "booting"])
        expect(row(page, "rack-3")).to_contain_text(re.compile(r"rack-3-19d6f3b4\s+deadline [\d :-]+ UTC"))
        expect(row(page, "desk-1")).to_contain_text("schedule opens")
        said = {"refusals": "3 boots in a row", "reclaims": "steam runs", "schedules": "builds", "events": "rack-3"}
        for part, text in said.items():
            expect(page.locator(f"#{part}:visible")).to_contain_text(text)
        row(page, "rack-1").get_by_role("link").click()
        said = {"facts": "row 6", "boots": "after 90 s", "jobs": "the BMC shows it on", "claims": "rack-1-5d21c0e7"}
        for part, text in (said | {"energy": "EUR", "events": "rack-1-startup"}).items():
            expect(page.locator(f"#{part}:visible")).to_contain_text(text)
        assert page.locator(".band title").count() >= page.locator("#transitions li").count() - 1 == 10
        assert page.locator("[style], button:visible").count() == 0


def test_a_keyboard_gets_to_a_machine_and_copies_a_command(window, origin):
    page = tab(window, origin)
    expect(row(page, "rack-2")).to_contain_text("ends in 3 h")
    for key in ("Tab", "Tab", "Tab", "Enter"):
        page.keyboard.press(key)
    page.wait_for_url(f"**{MACHINE}/rack-1")
    expect(page.locator("#live")).to_have_text("live")
    for key in ("Tab", "Tab", "Tab", "Enter"):
        page.keyboard.press(key)
    copied = eventually(lambda: page.evaluate("navigator.clipboard.readText()"), "something is copied")
    assert copied == "homelab-autoscaler unclaim rack-1 -n homelab"


def test_changes_arrive_through_one_stream_which_a_hidden_tab_hands_over(window, origin, homelab):
    streams = []
    window.on("request", lambda asked: asked.url.endswith("/stream") and streams.append(asked))
    pool, machine = tab(window, origin), tab(window, f"{origin}{MACHINE}/visitor")
    expect(machine.locator("h1")).to_have_text("No such machine")
    row(pool, "rack-2").get_by_role("link").focus()
    with homelab.visitor() as slot:
        expect(row(pool, slot)).to_be_visible()
        homelab.trouble(slot, "the first word")
        expect(row(pool, slot)).to_contain_text("the first word")
        expect(machine.locator(".lead")).to_contain_text("the first word")
        assert pool.evaluate("document.activeElement.textContent") == "rack-2"
        assert [stream.frame.page for stream in streams] == [pool]
        with pool.expect_event("requestfailed", lambda asked: asked == streams[0]):
            pool.evaluate(HIDE, True)
        homelab.trouble(slot, "the second word")
        expect(machine.locator(".lead")).to_contain_text("the second word")
        expect(row(pool, slot)).to_contain_text("the first word")
        pool.evaluate(HIDE, False)
        expect(row(pool, slot)).to_contain_text("the second word")
        assert [stream.frame.page for stream in streams] == [pool, machine]
    expect(row(pool, slot)).to_have_count(0)


def test_hostile_words_are_only_words(window, origin, homelab, request):
    page = tab(window, origin)

    def harmless(*parts):
        for part in parts:
            expect(page.locator(part)).to_contain_text(HOSTILE)
        assert page.locator("main img, body script").count() == 0

    with homelab.visitor() as slot:
        expect(row(page, slot)).to_be_visible()
        homelab.report("Node", slot, {"recentTransitions": [{"at": homelab.ago(1), "to": "off", "reason": HOSTILE}]})
        homelab.trouble(slot, HOSTILE)
        homelab.event("hostile", "Group", HOSTILE, "<b>", HOSTILE)
        request.addfinalizer(lambda: homelab.remove("Event", "hostile", "v1"))
        harmless("#refusals", "#events")
        page.reload()
        harmless("#refusals", "#events")
        page.goto(f"{origin}{MACHINE}/{slot}")
        harmless("#facts", "#transitions", ".band title")
    page.goto(f"{origin}{MACHINE}/</title><img src=x>")
    expect(page.locator("main")).to_contain_text("</title><img src=x>")
    assert page.locator("img").count() == 1


def test_without_a_place_among_the_streams_it_reloads_and_without_a_server_it_says_so(window, homelab):
    window.clock.install()
    with page_of(homelab.plane.kubeconfig) as origin, contextlib.ExitStack() as others:
        for _ in range(32):
            others.enter_context(opened(f"{origin}/dashboard/stream"))
        page = tab(window, origin, "reloads every 15 s")
        with homelab.visitor() as slot:
            homelab.plane.eventually(lambda: window.clock.run_for(3000) or row(page, slot).count(), "a reload")
    badge = page.locator("#live")
    homelab.plane.eventually(lambda: window.clock.run_for(3000) or "no connection" in badge.inner_text(), "a warning")
