"""Clock skew, clock jumps, reconcile hot loops and timers across restarts.

Reproduces bug reports of other projects. See "Wrong clocks" and "Busy loops" in
test/field-reports.md.
"""

from datetime import timedelta

import pytest

from homelab_api.v2alpha1 import ClaimCondition

HOUR = timedelta(hours=1)
DECADE = timedelta(days=3650)


@pytest.mark.exhaustive
@pytest.mark.parametrize("skew", [-30 * 86400, 30 * 86400])
def test_machine_with_skewed_clock_boots_and_shuts_down_normally(cluster, skew):
    cluster.add_machine(clock_skew=skew)
    claim = cluster.claim_and_wait_until_ready()
    cluster.run(900)
    assert cluster.phase(claim) == "ready"
    cluster.delete_claim(claim)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    assert cluster.commands() == ["on", "off"]


def jump_clock(cluster, offset, corrected_after=None):
    """Offset the operator's clock by `offset`. If `corrected_after` is set, correct it that many seconds later."""
    cluster.clock.skew = offset
    cluster.operator.resync()
    if corrected_after is not None:
        cluster.run(corrected_after)
        cluster.clock.skew = timedelta()
        cluster.operator.resync()


BACK = pytest.param(-HOUR, None, id="an hour back")
BRIEFLY_AHEAD = pytest.param(HOUR, 30, id="an hour ahead for 30s")
FAR_AHEAD = pytest.param(DECADE, None, id="ten years ahead")


class TestOperatorClockJump:
    @pytest.mark.exhaustive
    @pytest.mark.parametrize(("offset", "corrected_after"), [BRIEFLY_AHEAD, FAR_AHEAD])
    def test_ready_machines_stay_on(self, cluster, offset, corrected_after):
        for name in "abc":
            cluster.add_machine(name)
        claims = [cluster.create_claim(name) for name in "abc"]
        cluster.until("ready", lambda: all(cluster.phase(claim) == "ready" for claim in claims), step=5)
        jump_clock(cluster, offset, corrected_after)
        cluster.run(900)
        assert [cluster.phase(claim) for claim in claims] == ["ready"] * 3
        assert all(cluster.commands(name) == ["on"] for name in "abc")

    @pytest.mark.exhaustive
    @pytest.mark.parametrize(("offset", "corrected_after"), [FAR_AHEAD])
    def test_boot_in_progress_succeeds(self, cluster, offset, corrected_after):
        cluster.add_machine()
        claim = cluster.create_claim()
        cluster.run(10)
        jump_clock(cluster, offset, corrected_after)
        cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=300, step=5)
        assert cluster.commands() == ["on"]

    @pytest.mark.exhaustive
    @pytest.mark.parametrize(("offset", "corrected_after"), [BACK, BRIEFLY_AHEAD])
    def test_machine_that_never_joins_still_times_out(self, cluster, offset, corrected_after):
        cluster.add_machine(join_refused=True)
        claim = cluster.create_claim()
        cluster.run(10)
        jump_clock(cluster, offset, corrected_after)
        cluster.until("failed", lambda: cluster.phase(claim) == "failed", within=1000, step=5)
        cluster.until("finalizer removed", lambda: not cluster.refetch(claim).committed, within=900, step=5)
        assert cluster.commands() == ["on"]

    @pytest.mark.exhaustive
    @pytest.mark.parametrize(("offset", "corrected_after"), [BACK, FAR_AHEAD])
    def test_drain_timeout_is_unchanged(self, cluster, offset, corrected_after):
        cluster.add_machine()
        claim = cluster.claim_and_wait_until_ready()
        cluster.create_pod("app")
        cluster.apply_group(drain={"timeout": "60s", "onTimeout": "Force"})
        cluster.create_pdb("app", {"app": "app"})
        began = cluster.seconds
        cluster.delete_claim(claim)
        cluster.run(10)
        jump_clock(cluster, offset, corrected_after)
        cluster.until("power-off sent", lambda: "off" in cluster.commands(), within=100, step=5)
        assert cluster.seconds - began >= 60
        cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=300, step=5)
        assert cluster.commands() == ["on", "off"]

    @pytest.mark.exhaustive
    @pytest.mark.parametrize(("offset", "corrected_after"), [BACK, BRIEFLY_AHEAD])
    def test_lock_still_expires(self, cluster, offset, corrected_after):
        cluster.add_machine()
        claim = cluster.claim_and_wait_until_ready()
        cluster.set_power_script("off", "m", seconds=60)
        jump_clock(cluster, offset)
        cluster.delete_claim(claim)
        cluster.until("locked", lambda: any("lock" in key for key in cluster.slot().metadata.annotations), within=60)
        cluster.kill_operator()
        if corrected_after is not None:
            cluster.clock.skew = timedelta()
        cluster.start()
        # As if the Lease had been deleted, so the new leader does not count as a successor.
        cluster.operator.leadership.transitions = 0
        cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=900, step=5)
        assert cluster.power() == "off"


@pytest.mark.exhaustive
def test_operator_started_with_wrong_year_powers_machines_on_and_off(cluster):
    cluster.kill_operator()
    cluster.clock.skew = -DECADE
    cluster.start()
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.delete_claim(claim)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=300, step=5)
    assert cluster.commands() == ["on", "off"]


@pytest.mark.exhaustive
def test_drain_ends_when_its_taint_has_a_future_timestamp(cluster):
    """The cluster's clock is wrong when the drain starts and is corrected afterwards."""
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.create_pod("app")
    cluster.apply_group(drain={"onTimeout": "Force"})
    cluster.create_pdb("app", {"app": "app"})
    now = cluster.time.now()
    cluster.time.set(now + HOUR / 4)
    cluster.delete_claim(claim)
    cluster.until("drain started", lambda: cluster.node().spec.unschedulable)
    cluster.time.set(now)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=1800, step=5)
    assert cluster.commands() == ["on", "off"]


@pytest.mark.exhaustive
def test_steady_state_with_heartbeats_causes_no_operator_writes(cluster):
    for number in range(10):
        cluster.add_machine(f"m{number}")
    claims = [cluster.create_claim(f"m{number}") for number in range(6)]
    cluster.until("ready", lambda: all(cluster.phase(claim) == "ready" for claim in claims))
    cluster.run(300)
    since = cluster.plane.server.store.revision
    reconciles_before = sum(cluster.operator.reconcile_counts.values())
    cluster.run(1800)
    written = cluster.writes(since)
    assert any("system:node:" in write.user for write in written), "the kubelets sent heartbeats"
    assert [str(write) for write in written if "manager" in write.user] == []
    reconciles = sum(cluster.operator.reconcile_counts.values()) - reconciles_before
    # Ten slots, two controllers for each, one reconcile per idle resync, and a margin.
    assert reconciles <= 10 * 2 * (1800 / cluster.settings.idle_resync) * 2.5


@pytest.mark.exhaustive
def test_timeouts_are_not_reset_by_operator_restarts(cluster):
    def advance(seconds):
        for _ in range(int(seconds // 120)):
            cluster.run(120)
            cluster.restart()

    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.call_in_loop(cluster.simulated_machine("m").cut_power)
    cluster.until("observed", lambda: cluster.condition(cluster.refetch(claim), ClaimCondition.MACHINE_OBSERVED_OFF))
    advance(cluster.settings.boot_budget - 15)
    assert cluster.phase(claim) == "ready"
    cluster.run(135)
    assert cluster.reason(claim) == "MachineGone"

    cluster.add_machine("slow", join_refused=True)
    late = cluster.create_claim("slow")
    cluster.set_power_script("on", "slow", hangs=True)
    advance(240)
    assert cluster.phase(late) == "booting"
    cluster.run(240)
    assert cluster.phase(late) == "failed"
