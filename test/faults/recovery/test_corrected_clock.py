"""The cluster's clock is a year ahead, and is then corrected."""

from datetime import timedelta

import pytest
from virtual.cluster import NAMESPACE, START, VirtualCluster
from virtual.pending_pods import CAPACITY, create_pending_pod

from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Call, Group, NodeClaim
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.keep_off import KeepOff
from homelab_autoscaler.slot.maintenance_record import MaintenanceRecord
from homelab_autoscaler.slot.moved_pods import MovedPods
from homelab_autoscaler.slot.wake_backoff import TemplateBackoff, WakeBackoff

pytestmark = pytest.mark.faults

YEAR = timedelta(days=365)
FAST = {"boot_seconds": 10, "stop_seconds": 1}


@pytest.fixture
def cluster():
    with VirtualCluster() as running:
        running.time.set(START + YEAR)
        running.start()
        yield running


def correct_clock(cluster, *, restart=False):
    cluster.time.set(cluster.time.now() - YEAR)
    if restart:
        cluster.restart()
    cluster.operator.client.get(Group, "pool", NAMESPACE)  # As a Lease renewal does, this shows the server's time.
    cluster.run(1)


def wait_for_phase(cluster, phase, within=200):
    cluster.until(phase, lambda: any(claim.phase == phase for claim in cluster.claims()), within, step=5)


def wait_until_off(cluster, within):
    cluster.until(
        "off", lambda: cluster.power() == "off" and not any(c.holds_machine for c in cluster.claims()), within, step=5
    )


@pytest.mark.matrix
@pytest.mark.parametrize("restart", [False, True])
@pytest.mark.parametrize("phase", ["ready", "booting"])
def test_maintenance_wake_ends_after_its_duration_and_the_next_is_recorded(cluster, phase, restart):
    cluster.apply_group(maintenance={"afterOff": "14d", "duration": "2m"})
    cluster.add_machine(**FAST)
    cluster.annotate(cluster.slot(), MaintenanceRecord(START).to_annotation())
    wait_for_phase(cluster, phase)
    correct_clock(cluster, restart=restart)
    cluster.run(110)
    assert cluster.commands() == ["on"]
    cluster.until("powered off", lambda: cluster.power() == "off", within=150)
    assert cluster.slot().status.display_status == "PoweringOff"
    wait_until_off(cluster, 150)
    cluster.time.set(START + timedelta(days=15))
    cluster.restart()
    wait_for_phase(cluster, "ready")
    assert MaintenanceRecord.read(cluster.slot()).wake_in_progress


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.parametrize(("seconds", "nodes"), [(0, "Delete"), (2, "Keep"), (20, "Delete"), (200, "Delete")])
def test_machine_is_used_again_after_a_shutdown_with_the_wrong_clock(cluster, seconds, nodes):
    cluster.apply_group(nodeObjects=nodes)
    cluster.add_machine(**FAST)
    cluster.delete_claim(cluster.claim_and_wait_until_ready())
    cluster.run(seconds)
    correct_clock(cluster)
    wait_until_off(cluster, 200 if seconds else 900)  # A Job cannot complete before its start, so it times out.
    cluster.run(5)
    assert (cluster.node() is None) == (nodes == "Delete" and seconds > 0)
    cluster.delete_claim(claim := cluster.claim_and_wait_until_ready())
    wait_until_off(cluster, 300)
    assert (cluster.commands(), cluster.slot().status.last_claim.uid) == (["on", "off"] * 2, claim.uid)


@pytest.mark.exhaustive
@pytest.mark.parametrize("fault", ["never joins", "script hangs", "loses power"])
def test_claim_of_broken_machine_still_fails(cluster, fault):
    cluster.add_machine(join_refused=fault != "loses power", **FAST)
    cluster.set_power_script("on", "m", hangs=fault == "script hangs")
    cluster.create_claim()
    cluster.run(30)
    if fault == "loses power":
        cluster.call_in_loop(cluster.simulated_machine("m").cut_power)
        cluster.run(120)
    correct_clock(cluster)
    wait_for_phase(cluster, "failed", 1000)
    wait_until_off(cluster, 1200)


@pytest.mark.exhaustive
@pytest.mark.parametrize("cause", ["keepFor", "never used", "idle"])
def test_running_machine_is_powered_off_after_its_wait(cluster, cause):
    cluster.add_machine(on=cause == "never used", **FAST)
    cluster.run(5)
    if cause == "keepFor":
        cluster.apply_group(manualPowerOn={"keepFor": "2m"})
        cluster.press_power_button()
    elif cause == "idle":
        cluster.apply_group(wakeOnDemand={"pods": "All", "idleTimeout": "2m"})
        cluster.create_claim()
    cluster.run(30)
    correct_clock(cluster)
    cluster.run(20)
    assert cluster.power() == "up"
    wait_until_off(cluster, 300)


@pytest.mark.exhaustive
def test_backoffs_for_pods_end(cluster):
    cluster.apply_group(wakeOnDemand={"pods": "All"}, template={"capacity": CAPACITY})
    cluster.add_machine(**FAST)
    backoff = WakeBackoff(backoffs={"lab/*": TemplateBackoff(3, START + YEAR + timedelta(hours=1))})
    cluster.annotate(cluster.slot(), backoff.to_annotation() | MovedPods(START + YEAR, ("a",)).to_annotation())
    create_pending_pod(cluster.client, "app")
    correct_clock(cluster)
    wait_for_phase(cluster, "ready")
    assert MovedPods.read(cluster.slot()).recorded_at <= cluster.time.now()


@pytest.mark.exhaustive
def test_schedule_skips_only_one_window(cluster):
    cluster.add_machine(**FAST)
    cluster.apply_schedule(schedule={"windows": [{"from": "09:00", "to": "09:05"}, {"from": "09:07", "to": "10:00"}]})
    wait_for_phase(cluster, "ready")
    cluster.delete_claim(cluster.claims()[0], "DeletedByHand")
    wait_until_off(cluster, 200)
    correct_clock(cluster)
    cluster.advance_to("09:06")
    assert cluster.commands() == ["on", "off"]
    wait_for_phase(cluster, "ready")


@pytest.mark.exhaustive
def test_machine_that_its_owner_powered_on_joins_its_next_window(cluster):
    cluster.add_machine(slot={"killIfCommands": ["game"]}, **FAST)
    cluster.apply_schedule()
    cluster.run(5)
    cluster.press_power_button()
    cluster.until("reclaimed", lambda: cluster.scheduled_machine().status.reclaim, step=5)
    correct_clock(cluster)
    wait_for_phase(cluster, "ready", 400)
    assert "off" not in cluster.commands()


@pytest.mark.slow
def test_times_that_a_user_set_are_unchanged(cluster):
    until = START + YEAR + timedelta(hours=3)
    cluster.apply_group(manualPowerOn={"keepFor": "10m"})
    for name in "mno":
        cluster.add_machine(name, **FAST)
    cluster.run(5)
    cluster.press_power_button()
    wait_for_phase(cluster, "ready")
    extension = MergePatch({"spec": {"expiresAt": format_time(until)}})
    cluster.client.patch(NodeClaim, cluster.claims()[0].name, NAMESPACE, extension)
    cluster.claim_and_wait_until_ready("n", call=Call.MANUAL, expires_at=until)
    cluster.annotate(cluster.slot("o"), KeepOff(until=until).to_annotation())
    correct_clock(cluster)
    assert [claim.spec.expires_at for claim in cluster.claims()] == [until] * 2
    assert KeepOff.read(cluster.slot("o")).until == until
