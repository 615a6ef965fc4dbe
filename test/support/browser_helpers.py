"""Helpers for the tests that use Chromium."""

import contextlib
import importlib
import shutil

from sample_homelab import ZONE

PHONE = {"viewport": {"width": 360, "height": 740}, "is_mobile": True, "has_touch": True, "device_scale_factor": 2}
DESKTOP = {"viewport": {"width": 1360, "height": 900}}
_BADLY_PLACED_CONTROLS = """() => [...document.querySelectorAll("button, .button, input")]
  .filter((control) => control.checkVisibility())
  .filter((control) => {
    const { width, height, left, right } = control.getBoundingClientRect();
    return Math.round(Math.min(width, height)) < 44 || left < 0 || right > document.documentElement.clientWidth;
  })
  .map((control) => control.outerHTML)"""


def playwright_api():
    """Import Playwright on first use. Only some make targets install it, but every test run collects its tests."""
    return importlib.import_module("playwright.sync_api")


def expect(*arguments):
    return playwright_api().expect(*arguments)


@contextlib.contextmanager
def launch_chromium():
    path = shutil.which("chromium")
    assert path, "these tests need Chromium: `make test-web-ui` installs it"
    api = playwright_api()
    api.expect.set_options(timeout=60_000)
    with api.sync_playwright() as playwright, playwright.chromium.launch(executable_path=path) as browser:
        yield browser


@contextlib.contextmanager
def open_window(chromium, **options):
    """Yield a browser context that fails the test on a request to another host, a script error or a CSP violation."""
    problems = []
    defaults = {"timezone_id": ZONE, "locale": "en-GB", "permissions": ["clipboard-read", "clipboard-write"]}
    with chromium.new_context(**defaults | options) as context:
        context.set_default_timeout(60_000)
        context.on("request", lambda sent: sent.url.startswith("http://127.0.0.1:") or problems.append(sent.url))
        context.on("weberror", lambda failed: problems.append(failed.error))
        context.on("console", lambda line: "Content Security Policy" in line.text and problems.append(line.text))
        yield context
    assert problems == []


def open_tab(window, url, state="Live"):
    page = window.new_page()
    page.goto(url)
    expect(page.locator("#live")).to_have_text(state)
    return page


def sign_in_with_token(window, port, token, state="Live"):
    page = window.new_page()
    page.goto(f"http://127.0.0.1:{port}")
    page.get_by_label("token").fill(token)
    page.get_by_role("button", name="Use token").click()
    expect(page.locator("#live")).to_contain_text(state)
    return page


def go_to(page, path):
    """Open a path below /dashboard on the server of the current page."""
    page.goto(f"{page.url.partition('/dashboard')[0]}/dashboard{path}")


def row(page, name):
    return page.locator(f'[id="row/homelab/{name}"]')


def assert_usable(page):
    """Assert that the page fits the window, has touch targets of 44 pixels, and passes the accessibility check."""
    assert page.evaluate("document.documentElement.scrollWidth") <= page.viewport_size["width"]
    assert page.evaluate(_BADLY_PLACED_CONTROLS) == []
    accessibility = importlib.import_module("axe_playwright_python.sync_playwright").Axe().run(page)
    assert accessibility.violations_count == 0, accessibility.generate_report()
