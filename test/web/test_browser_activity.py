"""The web UI in Chromium, for a machine that the operator keeps on because it is in use."""

import re

import pytest
from browser_helpers import PHONE, assert_usable, expect, open_tab, open_window
from harness.activity import replace_answer, start_with_activity_check
from harness.cluster import HarnessCluster
from harness.single_machine import SingleMachineHarness

from homelab_api.v2alpha1 import Call
from homelab_autoscaler.power.activity import MAX_REASON_LENGTH
from homelab_autoscaler.power.result import Activity
from homelab_simulation.demo.processes import ChildProcesses

pytestmark = [pytest.mark.browser, pytest.mark.timeout(300)]

REASON = "root is running rsync <img src=x onerror=alert(1)> ".ljust(MAX_REASON_LENGTH, "x")


@pytest.fixture
def lab(tmp_path):
    with HarnessCluster(tmp_path, embedded=True) as world, SingleMachineHarness(world, tmp_path) as harness:
        yield harness


@pytest.fixture
def page(chromium, lab, tmp_path):
    """The overview of the `dashboard` command, at the width of a phone."""
    flags = [f"--kubeconfig={lab.world.kubeconfig}", f"--namespace={lab.pool.namespace}", "--address=127.0.0.1:0"]
    with ChildProcesses(tmp_path) as children, open_window(chromium, **PHONE) as window:
        dashboard = children.start("dashboard", ["dashboard", *flags])
        lab.pool.until("the URL is printed", lambda: "secret=" in dashboard.tail())
        yield open_tab(window, re.search(r"http:\S+secret=\S+", dashboard.tail())[0])


def test_machine_in_use_shows_the_reason_as_text_and_how_to_power_it_off(lab, page):
    start_with_activity_check(lab)
    lab.claim_and_wait_until_ready(call=Call.WAKE_ON_DEMAND)
    replace_answer(lab, Activity.IN_USE, REASON)
    row = page.locator(f'[id="row/{lab.pool.namespace}/{lab.machine}"]')
    expect(row.get_by_text(f"in use: {REASON}")).to_be_visible()
    expect(page.locator("main img")).to_have_count(0)
    assert_usable(page)

    row.get_by_role("link").first.tap()
    expect(page.locator("#machine").get_by_text(f"in use: {REASON}").first).to_be_visible()
    expect(page.locator("main img")).to_have_count(0)
    expect(page.locator("#actions")).to_contain_text(f"off {lab.machine} --force")
    assert_usable(page)

    page.get_by_role("link", name="Off", exact=True).tap()
    expect(page.locator("main")).to_contain_text("Pods that are removed")
    expect(page.locator("main")).to_contain_text("powered off when it is not in use")
