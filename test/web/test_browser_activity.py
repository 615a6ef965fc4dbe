"""The web UI in Chromium, for a machine that is in use, and for one that connections wake."""

import re
from datetime import UTC, datetime

import pytest
from browser_helpers import PHONE, assert_usable, expect, open_tab, open_window
from harness.activity import replace_answer, start_with_activity_check
from harness.cluster import HarnessCluster
from harness.single_machine import SingleMachineHarness

from homelab_api import names
from homelab_api.core import Lease
from homelab_api.meta import format_micro_time
from homelab_api.v2alpha1 import Call, Node
from homelab_autoscaler.install.permissions import LEADER_LEASE
from homelab_autoscaler.power.activity import MAX_REASON_LENGTH
from homelab_autoscaler.power.result import Activity
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.connection_record import Connection, ConnectionRecord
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
        yield open_tab(window, re.search(r"http:\S+secret=\S+", dashboard.tail())[0], "Operator stopped")


def test_machine_in_use_shows_the_reason_as_text_and_how_to_power_it_off(lab, page):
    start_with_activity_check(lab)
    lab.claim_and_wait_until_ready(call=Call.WAKE_ON_DEMAND)
    replace_answer(lab, Activity.IN_USE, REASON)
    row = page.locator(f'[id="row/{lab.pool.namespace}/{lab.machine}"]')
    expect(row.get_by_text(f"in use: {REASON}")).to_be_visible()
    expect(row).to_contain_text("Next check")
    expect(page.locator("main img")).to_have_count(0)
    assert_usable(page)

    row.get_by_role("link").first.tap()
    expect(page.locator("#machine").get_by_text(f"in use: {REASON}").first).to_be_visible()
    expect(page.locator("main img")).to_have_count(0)
    expect(page.locator("#next_check")).to_have_text(re.compile(r"Next check (in \d+[sm]|now)\."))
    expect(page.locator("#machine")).not_to_contain_text("InUse")
    page.get_by_text("For administrators").tap()
    expect(page.locator("#actions")).to_contain_text(f"off {lab.machine} --force")
    assert_usable(page)

    page.get_by_role("link", name="Off", exact=True).tap()
    expect(page.locator("main")).to_contain_text("Pods that are removed")
    expect(page.locator("main")).to_contain_text("is not powered off yet: in use")


@pytest.mark.exhaustive
def test_long_name_of_a_client_fits_on_a_phone(lab, page):
    client, namespace = lab.world.client, lab.pool.namespace
    laptop, now = Connection("192.0.2.30", 445, f"{'laptop' * 10}.lan"), datetime.now(UTC).replace(microsecond=0)
    boot = Boot(id="2", since=now, began_at=now, woken_by=f"a connection ({laptop.describe()})")
    metadata = {
        "name": "nas",
        "labels": {names.LABEL_GROUP: client.get(Node, lab.machine, namespace).group},
        "annotations": boot.to_annotation() | ConnectionRecord(boot_id="1", echoes=(laptop,)).to_annotation(),
    }
    spec = {
        "probe": {"tcpSocket": {"host": "192.0.2.51", "port": 22}},
        "power": {"startup": {"wakeOnLan": {"mac": "52:54:00:00:02:51"}}},
        "wakeOnConnection": {"ports": [22, 445, 8096], "ignoreClients": ["192.0.2.128/28"]},
    }
    slot = client.create_json(Node, {"metadata": metadata, "spec": spec}, namespace)
    ready = {"type": "WakeOnConnectionReady", "status": "True", "reason": "Watching", "message": ""}
    status = {"conditions": [ready | {"lastTransitionTime": now.isoformat()}]}
    client.patch_status(slot, status)
    # Without an operator, the page leaves out what wakes the machine.
    held = {"holderIdentity": "manager", "leaseDurationSeconds": 3600, "renewTime": format_micro_time(now)}
    client.create_json(Lease, {"metadata": {"name": LEADER_LEASE}, "spec": held}, namespace)
    lab.pool.until("the page shows the operator", lambda: "data-badge" not in page.reload().text())

    page.locator(f'[id="row/{namespace}/nas"]').get_by_role("link").first.tap()

    expect(page.locator("#woken")).to_contain_text(laptop.describe())
    expect(page.locator("#connections")).to_contain_text(laptop.describe())
    expect(page.locator("#connections")).to_contain_text("port 22, 445 or 8096 wakes the machine")
    assert_usable(page)
