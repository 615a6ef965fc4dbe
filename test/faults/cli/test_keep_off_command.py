"""`keep-off` on virtual time."""

import pytest
from virtual.cluster import NAMESPACE
from virtual.pending_pods import CAPACITY

from homelab_autoscaler.cli.commands.doctor import run_checks
from homelab_autoscaler.doctor.finding import CheckOutcome
from homelab_autoscaler.doctor.state import DoctorTarget, read_doctor_state
from homelab_autoscaler.slot.requests import StoredRequests

pytestmark = pytest.mark.faults


@pytest.fixture(autouse=True)
def _machine(cluster):
    cluster.apply_group(wakeOnDemand={})
    cluster.add_machine(slot={"nodeCapacity": CAPACITY}, boot_seconds=3, stop_seconds=1)
    cluster.run(1)


@pytest.mark.usefixtures("berlin_time_zone")
def test_keep_off_is_shown_until_it_is_undone(cluster, cli):
    assert "m is kept off until" in cli("keep-off", "--pool", "pool", "--for", "2h")
    record = StoredRequests.read(cluster.slot()).off
    shown = f"kept off by {record.by} until Wed 04 Mar 12:00 CET"
    assert shown in cli("status", "-o", "wide")
    explanation = cli("explain", "m")
    assert all(text in explanation for text in (shown, "The keep-off ends", "keep-off m --undo"))
    state = read_doctor_state(cluster.client, cluster.clock, DoctorTarget((NAMESPACE,)))
    assert [entry.status for entry in run_checks(state) if "kept off" in entry.message] == [CheckOutcome.PASS]
    assert cli("keep-off", "m", "--undo") == "m is no longer kept off"
    assert "kept off" not in cli("status", "-o", "wide")
