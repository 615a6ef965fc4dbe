"""The web UI in Chromium for a typical home. Set SCREENSHOTS to a folder to write the documentation's screenshots."""

import os
import re
from datetime import timedelta
from pathlib import Path

import pytest
from browser_helpers import DESKTOP, PHONE, assert_usable, expect, open_window, row, sign_in_with_token
from sample_homelab import TARIFF, SampleHomelab
from web_site import EVERYTHING, create_user, serve_with_sign_in

from homelab_autoscaler.claim.sources import MANUAL, WAKE_ON_DEMAND
from homelab_autoscaler.lifecycle.rules.requests import MachineRequest
from homelab_autoscaler.slot.requests import On
from kube_sandbox.testing.backends import control_plane_from_env

pytestmark = [pytest.mark.browser, pytest.mark.timeout(300)]


class SampleHome(SampleHomelab):
    """A NAS that a user has set to on, a GPU machine that a pod needs, and a gaming PC that is off."""

    def _create_objects(self):
        self.put("Group", "home", spec={"energy": TARIFF, "wakeOnDemand": {}})
        self.slot("gaming-pc", "home", 80, [(21, 18)])
        self.slot("gpu-server", "home", 110, [(22.5, 21), (9, 7.5), (5, 4), (0.6, None)], "ready")
        self.slot("nas", "home", 45, [(23, 19.5), (13, 12), (1.5, None)], "ready")
        probe = {"kubernetesNodeName": None, "probe": {"tcpSocket": {"host": "nas.lan", "port": 445}}}
        self.plane.client.patch(f"{self.path('Node')}/nas", {"spec": probe})
        self.report("Node", "nas", {"probe": {"state": "Ready"}, "observedGeneration": 2})
        on = On((self.now + timedelta(hours=3)).replace(minute=0, second=0, microsecond=0), "alice")
        self.set_mode("nas", on=on)
        for name, hours, request in (
            ("gpu-server", 0.6, MachineRequest(WAKE_ON_DEMAND, "pod ai/ollama-0")),
            ("nas", 1.5, MachineRequest(MANUAL, on.by, on.until)),
        ):
            spec = {"slotRef": {"name": name}, "request": {"call": request.source.call, "group": "home"}}
            spec |= {"requestedAt": self.ago(hours), "requestedBy": "alice" if name == "nas" else "pod ai/ollama-0"}
            self.put("NodeClaim", name, {"phase": "ready", "startedAt": self.ago(hours)}, spec=spec)
            self.event(name, "NodeClaim", name, "ClaimBooting", f"machine {name} is being powered on", hours)
            self.request(name, request)
        assert [self.store_reason(name) for name in ("gaming-pc", "gpu-server", "nas")] == ["Off", "On", "On"]


@pytest.fixture(scope="module")
def site():
    """The port of the home's web UI, and a token."""
    with control_plane_from_env() as plane:
        SampleHome(plane)
        with serve_with_sign_in(plane) as port:
            yield port, create_user(plane, "alice", EVERYTHING, namespace=None)


def save_screenshot(page, name, **options):
    if folder := os.environ.get("SCREENSHOTS"):
        page.screenshot(path=Path(folder, name), **options)


def test_overview_shows_each_mode_with_its_end_and_the_saving_in_money(chromium, site):
    with open_window(chromium, viewport=DESKTOP["viewport"] | {"height": 600}) as window:
        page = sign_in_with_token(window, *site)
        expect(page.locator(".machines .status")).to_have_text(["Off", "On", "On"])
        expect(page.locator(".modes [aria-current]")).to_have_text(["Auto", "Auto", "On"])
        expect(page.locator(".mode > small")).to_have_text([re.compile(r"until .*:00")])
        expect(page.locator("#totals")).to_contain_text(re.compile(r"Saved in 31 days\d+\skWh [\d.]+\sEUR"))
        expect(page.locator("main .warning:visible, .severe:visible")).to_have_count(0)
        assert not re.search("slot|claim", page.locator("main").inner_text(), re.IGNORECASE)
        save_screenshot(page, "web-ui.png", full_page=True)
        page.emulate_media(color_scheme="dark")
        save_screenshot(page, "web-ui-dark.png", full_page=True)
        page.emulate_media(color_scheme="light")
        row(page, "gpu-server").get_by_role("link").first.click()
        expect(page.locator("#live")).to_have_text("Live")
        expect(page.get_by_role("group", name="Mode of gpu-server").locator("[aria-current]")).to_have_text("Auto")
        save_screenshot(page, "web-ui-machine.png", full_page=True)


def test_on_asks_for_how_long_on_a_phone(chromium, site):
    with open_window(chromium, **PHONE) as window:
        page = sign_in_with_token(window, *site)
        row(page, "gaming-pc").locator(".modes summary").tap()
        expect(page.get_by_role("group", name="Set to on").locator("button, a")).to_have_text(
            ["1 hour", "4 hours", "Other duration…", "No end"]
        )
        save_screenshot(page, "web-ui-phone.png")
        assert_usable(page)
