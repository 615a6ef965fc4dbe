"""Clock skew, clock jumps, reconcile hot loops and timers across restarts.

Reproduces bug reports of other projects. See "clock" and "hot-loop" in docs/field-reports.md.
"""

from datetime import timedelta

import pytest

from homelab_api.v2alpha1 import ClaimCondition

HOUR = timedelta(hours=1)
DECADE = timedelta(days=3650)


@pytest.mark.slow
@pytest.mark.requirement("FAULT-66")
@pytest.mark.parametrize("skew", [-30 * 86400, 30 * 86400])
def test_machine_with_skewed_clock_boots_and_shuts_down_normally(cluster, skew):
    cluster.machine(clock_skew=skew)
    claim = cluster.ready()
    cluster.run(3600)
    assert cluster.phase(claim) == "ready"
    cluster.delete_claim(claim)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    assert cluster.commands() == ["on", "off"]


def jump_clock(cluster, by, back_after=None):
    """Offset the operator's clock by `by`. If `back_after` is set, correct it that many seconds later."""
    cluster.clock.skew = by
    cluster.operator.resync()
    if back_after is not None:
        cluster.run(back_after)
        cluster.clock.skew = timedelta()
        cluster.operator.resync()


CLOCK_JUMPS = [
    pytest.param(-HOUR, None, id="an hour back"),
    pytest.param(HOUR, 30, id="an hour ahead for 30s"),
    pytest.param(DECADE, None, id="ten years ahead"),
]


@pytest.mark.parametrize(("by", "back_after"), CLOCK_JUMPS)
class TestOperatorClockJump:
    @pytest.mark.slow
    @pytest.mark.requirement("CLAIM-125", "FAULT-118")
    def test_ready_machines_stay_on(self, cluster, by, back_after):
        for name in "abc":
            cluster.machine(name)
        claims = [cluster.claim(name) for name in "abc"]
        cluster.until("ready", lambda: all(cluster.phase(claim) == "ready" for claim in claims), step=5)
        jump_clock(cluster, by, back_after)
        cluster.run(1800)
        assert [cluster.phase(claim) for claim in claims] == ["ready"] * 3
        assert all(cluster.commands(name) == ["on"] for name in "abc")

    @pytest.mark.slow
    @pytest.mark.requirement("FAULT-119")
    def test_boot_in_progress_succeeds(self, cluster, by, back_after):
        cluster.machine()
        claim = cluster.claim()
        cluster.run(10)
        jump_clock(cluster, by, back_after)
        cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=300, step=5)
        assert cluster.commands() == ["on"]

    @pytest.mark.slow
    @pytest.mark.requirement("FAULT-119")
    def test_machine_that_never_joins_still_times_out(self, cluster, by, back_after):
        cluster.machine(join_refused=True)
        claim = cluster.claim()
        cluster.run(10)
        jump_clock(cluster, by, back_after)
        cluster.until("failed", lambda: cluster.phase(claim) == "failed", within=1000, step=5)
        cluster.until("off", lambda: cluster.power() == "off", within=900, step=5)
        assert cluster.commands() == ["on", "off"]

    @pytest.mark.slow
    @pytest.mark.requirement("FAULT-120", "FIELD-144")
    def test_drain_timeout_is_unchanged(self, cluster, by, back_after):
        cluster.machine()
        claim = cluster.ready()
        cluster.pod("app")
        cluster.create_pdb("app", {"app": "app"})
        began = cluster.seconds
        cluster.delete_claim(claim)
        cluster.run(10)
        jump_clock(cluster, by, back_after)
        cluster.until("it is switched off", lambda: "off" in cluster.commands(), within=400, step=5)
        assert cluster.seconds - began >= 300
        cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=300, step=5)
        assert cluster.commands() == ["on", "off"]

    @pytest.mark.slow
    @pytest.mark.requirement("FAULT-120")
    def test_lock_still_expires(self, cluster, by, back_after):
        cluster.machine()
        claim = cluster.ready()
        cluster.script("off", "m", seconds=60)
        jump_clock(cluster, by)
        cluster.delete_claim(claim)
        cluster.until("locked", lambda: any("lock" in key for key in cluster.slot().metadata.annotations), within=60)
        cluster.kill()
        if back_after is not None:
            cluster.clock.skew = timedelta()
        cluster.start()
        # As if the Lease had been deleted, so the new leader does not count as a successor.
        cluster.operator.leadership.transitions = 0
        cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=900, step=5)
        assert cluster.power() == "off"


@pytest.mark.requirement("FAULT-121", "FIELD-143")
def test_operator_started_with_wrong_year_powers_machines_on_and_off(cluster):
    cluster.kill()
    cluster.clock.skew = -DECADE
    cluster.start()
    cluster.machine()
    claim = cluster.ready()
    cluster.delete_claim(claim)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=300, step=5)
    assert cluster.commands() == ["on", "off"]


def test_drain_ends_when_its_taint_has_a_future_timestamp(cluster):
    """The cluster's clock is wrong when the drain starts and is corrected afterwards."""
    cluster.machine()
    claim = cluster.ready()
    cluster.pod("app")
    cluster.create_pdb("app", {"app": "app"})
    now = cluster.time.now()
    cluster.time.set(now + DECADE)
    cluster.delete_claim(claim)
    cluster.until("it drains", lambda: cluster.node().spec.unschedulable)
    cluster.time.set(now)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=900, step=5)
    assert cluster.commands() == ["on", "off"]


@pytest.mark.slow
@pytest.mark.requirement("STATE-35", "FIELD-136", "FIELD-137")
def test_steady_state_with_heartbeats_causes_no_operator_writes(cluster):
    for number in range(10):
        cluster.machine(f"m{number}")
    claims = [cluster.claim(f"m{number}") for number in range(6)]
    cluster.until("ready", lambda: all(cluster.phase(claim) == "ready" for claim in claims))
    cluster.run(300)
    since = cluster.plane.server.store.revision
    reconciles_before = sum(cluster.operator.reconcile_counts.values())
    cluster.run(1800)
    written = cluster.writes(since)
    assert any("system:node:" in write.user for write in written), "the kubelets sent heartbeats"
    assert [str(write) for write in written if "manager" in write.user] == []
    reconciles = sum(cluster.operator.reconcile_counts.values()) - reconciles_before
    assert reconciles <= 10 * 2 * (1800 / cluster.settings.idle_resync) * 2.5


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-87", "CLAIM-125", "STATE-101", "FIELD-149")
@pytest.mark.parametrize("restarts", [False, True])
def test_timeouts_are_not_reset_by_operator_restarts(cluster, restarts):
    def advance(seconds):
        for _ in range(int(seconds // 120)):
            cluster.run(120)
            if restarts:
                cluster.restart()

    cluster.machine()
    claim = cluster.ready()
    cluster.call_in_loop(cluster.at("m").cut_power)
    cluster.until("seen", lambda: cluster.condition(cluster.refetch(claim), ClaimCondition.MACHINE_OBSERVED_OFF))
    advance(cluster.settings.boot_budget - 15)
    assert cluster.phase(claim) == "ready"
    cluster.run(135)
    assert cluster.reason(claim) == "MachineGone"

    cluster.machine("slow", join_refused=True)
    late = cluster.claim("slow")
    cluster.script("on", "slow", hangs=True)
    advance(240)
    assert cluster.phase(late) == "booting"
    cluster.run(240)
    assert cluster.phase(late) == "failed"
