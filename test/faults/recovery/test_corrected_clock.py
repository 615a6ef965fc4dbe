"""The cluster's clock is wrong for a while, and is then corrected."""

from datetime import timedelta

import pytest
from virtual.cluster import NAMESPACE, VirtualCluster
from virtual.pending_pods import CAPACITY, create_pending_pod

from homelab_api.core import Pod
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Group
from homelab_autoscaler.actions import freezes, modes, reclaims, schedules
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.actions.script_requests import ScriptRequest
from homelab_autoscaler.power.result import Activity
from homelab_autoscaler.slot.activity_record import ActivityRecord
from homelab_autoscaler.slot.requests import StoredRequests

pytestmark = pytest.mark.faults

MINUTE, HOUR, YEAR = timedelta(minutes=1), timedelta(hours=1), timedelta(days=365)
FAST = {"boot_seconds": 10, "stop_seconds": 1}


def variant(*values):
    return pytest.param(*values, marks=pytest.mark.exhaustive)


@pytest.fixture
def cluster():
    with VirtualCluster() as running:
        running.start()
        running.add_machine(slot={"nodeCapacity": CAPACITY}, **FAST)
        running.run(130)
        yield running


def user(cluster):
    return Actor(cluster.client, cluster.clock)


def move_clock(cluster, offset, *, restart=False):
    """Change the time of the whole cluster. With `restart`, the operator does not see the change."""
    if restart:
        cluster.kill_operator()
    cluster.time.set(cluster.time.now() + offset)
    if restart:
        cluster.start()
    cluster.operator.client.get(Group, "pool", NAMESPACE)  # As a Lease renewal does, this shows the server's time.


def wrong_clock(cluster, offset, seconds=60, *, restart=False):
    move_clock(cluster, offset, restart=restart)
    cluster.run(seconds)
    move_clock(cluster, -offset, restart=restart)


def wait_until_ready(cluster, within=300):
    cluster.until("ready", lambda: cluster.slot().status.phase == "ready", within, step=5)


def wait_until_off(cluster, within):
    cluster.until("off", lambda: cluster.slot().status.phase == "off" and cluster.power() == "off", within, step=10)


def set_on(cluster, duration):
    until = (cluster.time.now() + duration).replace(microsecond=0)
    modes.set_on(user(cluster), cluster.slot(), until)
    wait_until_ready(cluster)
    return until


class TestClockAhead:
    def test_short_jump_causes_no_power_command(self, cluster):
        set_on(cluster, 30 * MINUTE)
        wrong_clock(cluster, HOUR)
        cluster.run(300)
        assert (cluster.commands(), cluster.slot().status.phase) == (["on"], "ready")

    @pytest.mark.slow
    @pytest.mark.parametrize(
        ("offset", "seconds", "restart"),
        [(HOUR, 60, True), variant(YEAR, 240, False), variant(HOUR, 5, True), variant(YEAR, 240, True)],
    )
    def test_timed_on_counts_again_and_ends_on_time(self, cluster, offset, seconds, restart):
        until = set_on(cluster, 30 * MINUTE)
        wrong_clock(cluster, offset, seconds, restart=restart)
        cluster.run(150)
        wait_until_ready(cluster, within=900)
        commands = cluster.commands()
        cluster.run((until - cluster.time.now()).total_seconds() - 5)
        assert (cluster.commands(), cluster.power()) == (commands, "up")
        wait_until_off(cluster, within=300)

    @pytest.mark.exhaustive
    def test_applied_claim_with_an_expiry_counts_again(self, cluster):
        cluster.create_manual_claim("mine", expiresAt=format_time(cluster.time.now() + 30 * MINUTE))
        wait_until_ready(cluster)
        wrong_clock(cluster, HOUR, 200, restart=True)
        cluster.run(130)
        wait_until_ready(cluster)

    @pytest.mark.slow
    def test_timed_off_counts_again(self, cluster):
        cluster.apply_group(wakeOnDemand={})
        modes.set_off(user(cluster), cluster.slot(), cluster.time.now() + 30 * MINUTE)
        wrong_clock(cluster, HOUR, restart=True)
        create_pending_pod(cluster.client, "app")
        cluster.run(300)
        assert cluster.commands() == []

    @pytest.mark.exhaustive
    def test_ended_mode_is_removed_after_a_day_with_a_steady_clock(self, cluster):
        modes.set_off(user(cluster), cluster.slot(), cluster.time.now() + MINUTE)
        move_clock(cluster, YEAR)
        cluster.run(5)
        assert StoredRequests.read(cluster.slot()).off
        cluster.operator.clock.steady_since -= 86400
        cluster.operator.resync()
        cluster.run(5)
        assert StoredRequests.read(cluster.slot()) == StoredRequests()

    @pytest.mark.exhaustive
    def test_freeze_and_skip_count_again(self, cluster):
        cluster.apply_schedule()
        cluster.run(5)
        schedules.skip(user(cluster), cluster.scheduled_machine())
        wrong_clock(cluster, HOUR, restart=True)
        cluster.advance_to("09:12")
        assert cluster.commands() == []
        freezes.freeze(user(cluster), cluster.get(Group, "pool"), cluster.time.now() + 30 * MINUTE)
        wrong_clock(cluster, HOUR, restart=True)
        modes.set_on(user(cluster), cluster.slot(), None)
        cluster.run(300)
        assert cluster.commands() == []

    @pytest.mark.exhaustive
    def test_script_keeps_its_request(self, cluster):
        script = ScriptRequest(user(cluster), cluster.slot())
        script.renew()
        wait_until_ready(cluster)
        wrong_clock(cluster, HOUR, 20, restart=True)
        for _ in range(20):
            script.renew()
            cluster.run(30)
        wait_until_ready(cluster, within=0)

    @pytest.mark.exhaustive
    def test_killed_script_does_not_keep_the_machine_on_until_the_wrong_time(self, cluster):
        move_clock(cluster, YEAR, restart=True)
        ScriptRequest(user(cluster), cluster.slot()).renew()
        wait_until_ready(cluster)
        move_clock(cluster, -YEAR)
        wait_until_off(cluster, within=700)

    @pytest.mark.slow
    @pytest.mark.parametrize(
        ("seconds", "nodes", "restart"),
        [
            (120, "Delete", False),
            *(variant(seconds, "Keep", True) for seconds in (1, 8, 40, 62, 70, 120)),
            *(variant(seconds, "Delete", False) for seconds in (1, 8, 40, 62, 70)),
        ],
    )
    def test_machine_recovers_from_future_times_in_any_phase(self, cluster, seconds, nodes, restart):
        cluster.apply_group(wakeOnDemand={"idleTimeout": "1m"}, nodeObjects=nodes)
        move_clock(cluster, YEAR, restart=True)
        modes.set_on(user(cluster), cluster.slot(), None)
        cluster.run(min(seconds, 60))
        if seconds > 60:
            modes.set_auto(user(cluster), cluster.slot())
            cluster.run(seconds - 60)
        move_clock(cluster, -YEAR, restart=restart)
        modes.set_auto(user(cluster), cluster.slot())
        wait_until_off(cluster, within=900)

        create_pending_pod(cluster.client, "app")
        cluster.until("the pod runs", lambda: cluster.get(Pod, "app").spec.node_name, within=200, step=5)
        cluster.client.delete(Pod, "app", NAMESPACE)
        wait_until_off(cluster, within=400)
        assert cluster.commands() == ["on", "off"] * 2
        assert cluster.slot().status.last_claim.finished_at <= cluster.time.now()

    @pytest.mark.exhaustive
    def test_idle_answer_from_the_future_is_discarded(self, cluster):
        cluster.apply_group(wakeOnDemand={"idleTimeout": "1m"})  # It stays on for that long after its boot.
        cluster.add_standalone_machine("nas", **FAST)
        modes.set_on(user(cluster), cluster.slot("nas"), None)
        cluster.run(60)
        cluster.kill_operator()
        modes.set_auto(user(cluster), cluster.slot("nas"))
        at = cluster.time.now() + YEAR
        cluster.annotate(cluster.slot("nas"), ActivityRecord(at, Activity.IDLE, answered_at=at).to_annotation())
        since = cluster.plane.server.store.revision
        cluster.start()
        cluster.until("off", lambda: cluster.power("nas") == "off", within=400, step=5)
        assert any("activity" in str(write) for write in cluster.writes(since) if "jobs" in str(write))


class TestClockBehind:
    """Each wait lasts ten minutes."""

    @staticmethod
    def power_on_manually(cluster):
        cluster.apply_group(manualPowerOn={"keepFor": "10m"}, adoptRunningMachines=False)
        cluster.delete_claim(cluster.claim_and_wait_until_ready())
        wait_until_off(cluster, within=300)
        cluster.run(600)
        cluster.press_power_button()
        cluster.until("on", lambda: cluster.slot().status.power_state == "on")

    @staticmethod
    def become_idle(cluster):
        cluster.apply_group(wakeOnDemand={"idleTimeout": "10m"})
        create_pending_pod(cluster.client, "app")
        cluster.until("the pod runs", lambda: cluster.get(Pod, "app").spec.node_name)
        cluster.run(20)
        cluster.client.delete(Pod, "app", NAMESPACE)

    @staticmethod
    def return_machine(cluster):
        set_on(cluster, HOUR)
        reclaims.reclaim(user(cluster), cluster.slot())
        cluster.run(60)
        reclaims.return_machine(user(cluster), cluster.slot())

    @staticmethod
    def close_window(cluster):
        start = cluster.time.now()
        window = {"from": f"{start:%H:%M}", "to": f"{start + 2 * MINUTE:%H:%M}"}
        cluster.apply_schedule(schedule={"windows": [window]}, gracefulShutdownTimeout="10m")
        wait_until_ready(cluster)
        cluster.create_pod("app")
        cluster.advance_to(window["to"])

    @staticmethod
    def assert_stays_on_for_the_wait(cluster, began):
        cluster.run(began + 590 - cluster.seconds)
        assert cluster.power() == "up"
        wait_until_off(cluster, within=1200)

    @pytest.mark.slow
    @pytest.mark.parametrize("wait", ["become_idle", variant("power_on_manually"), variant("return_machine")])
    @pytest.mark.parametrize(("seconds", "restart"), [(200, False), variant(60, False), variant(60, True)])
    def test_running_wait_is_not_shortened(self, cluster, wait, seconds, restart):
        getattr(self, wait)(cluster)
        began = cluster.seconds
        cluster.run(40)
        wrong_clock(cluster, -HOUR, seconds, restart=restart)
        self.assert_stays_on_for_the_wait(cluster, began)

    @pytest.mark.exhaustive
    @pytest.mark.parametrize("wait", ["become_idle", "power_on_manually", "return_machine", "close_window"])
    def test_wait_that_begins_meanwhile_is_not_shortened(self, cluster, wait):
        move_clock(cluster, -HOUR, restart=True)
        cluster.run(130)
        getattr(self, wait)(cluster)
        began = cluster.seconds
        cluster.run(40)
        move_clock(cluster, HOUR)
        self.assert_stays_on_for_the_wait(cluster, began)

    @pytest.mark.exhaustive
    def test_drain_is_not_forced_at_the_correction(self, cluster):
        cluster.apply_group(drain={"timeout": "1m", "onTimeout": "Force"})
        move_clock(cluster, -HOUR, restart=True)
        claim = cluster.claim_and_wait_until_ready()
        cluster.create_pod("app")
        cluster.create_pdb("app", {"app": "app"})
        cluster.delete_claim(claim)
        cluster.run(5)
        move_clock(cluster, HOUR)
        cluster.run(120 + 50)  # The freeze, and most of the timeout.
        assert not cluster.get(Pod, "app").deleting
        wait_until_off(cluster, within=200)

    @pytest.mark.exhaustive
    def test_boot_does_not_fail_at_the_correction(self, cluster):
        cluster.set_behaviour("m", boot_seconds=200)
        move_clock(cluster, -HOUR, restart=True)
        claim = cluster.create_claim()
        cluster.run(30)
        move_clock(cluster, HOUR)
        cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=300, step=5)

    @pytest.mark.exhaustive
    def test_ended_off_does_not_overrule_a_later_on(self, cluster):
        modes.set_off(user(cluster), cluster.slot(), cluster.time.now() + MINUTE)
        cluster.run(90)
        off = StoredRequests.read(cluster.slot()).off
        modes.wake_until(user(cluster), cluster.slot(), cluster.time.now() + HOUR)
        assert StoredRequests.read(cluster.slot()).off == off, "the user may lack the permission to change it"
        wait_until_ready(cluster)
        move_clock(cluster, -HOUR)
        cluster.run(400)
        assert (cluster.commands(), StoredRequests.read(cluster.slot()).off) == (["on"], None)
