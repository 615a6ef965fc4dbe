import re

import psutil
import pytest
from sample_homelab import open_url, read_url

pytestmark = pytest.mark.e2e

WEB_UI = "--web-address=localhost:0"


@pytest.mark.slow
def test_operator_serves_no_web_ui_and_no_metrics_by_default(bare_sandbox):
    bare_sandbox.declare_pool(machines=1)
    operator = bare_sandbox.start_manager()
    bare_sandbox.until_phase("rack-1", "off")
    sockets = psutil.Process(operator.pid).net_connections()
    assert [entry.laddr for entry in sockets if entry.status == psutil.CONN_LISTEN] == []


@pytest.mark.exhaustive
@pytest.mark.timeout(300)
def test_leader_and_standby_on_one_host_both_show_startup(bare_sandbox, wait_until):
    def origin(child):
        """Wait until the process logs the address of its web UI. `check()` raises if a process has died."""
        address = wait_until(lambda: lab.children.check() or re.search(r'(localhost:\d+)"', child.log.read_text()))
        return f"http://{address[1]}"

    lab = bare_sandbox
    lab.declare_pool(machines=1)
    leader = origin(lab.start_manager(WEB_UI))
    lab.until_phase("rack-1", "off")
    wait_until(lambda: read_url(f"{leader}/api/v1/summary")["leading"])
    standby = origin(lab.children.start("standby", lab.manager_arguments("--lease-duration=1h", WEB_UI)))
    with open_url(f"{standby}/dashboard/stream") as stream:
        lab.cli("on", "rack-1")
        assert any(b"status On" in line for line in stream)
    assert "not the leader" in read_url(standby)
    counted = {"on": 1, "claimed": 1, "free": 0, "leading": False, "operatorRunning": True}
    wait_until(lambda: read_url(f"{standby}/api/v1/summary").items() >= counted.items())

    def leader_shows_finished_startup():
        found = read_url(f"{leader}/api/v1/machines/default/rack-1")
        return found if found["machine"]["status"] == "On" and found["jobs"][0]["message"] else None

    machine = wait_until(leader_shows_finished_startup)
    assert machine["machine"]["message"].startswith("requested by a user")
    assert machine["machine"]["mode"] == "on"
    assert machine["jobs"][0]["message"].startswith("on")
    assert [boot["ready"] for boot in machine["boots"]] == [True]
    assert "NodeClaim" in {event["kind"] for event in machine["events"]}
    page = read_url(f"{leader}/dashboard/machines/default/rack-1")
    assert "10m ago" in page
    assert re.search(r"Recent events<.*?>since <time", page, re.DOTALL)
    assert "not the leader" not in page
    lab.assert_healthy()
