"""Many machines of a pool going off at once is treated as a power outage or network partition."""

import itertools

import pytest
from virtual.queries import job_commands

from homelab_api.v2alpha1 import Group, GroupCondition

pytestmark = pytest.mark.faults

SLOT_NAMES = ["m0", "m1", "m2", "m3"]


@pytest.fixture
def outage_claims(cluster):
    """The claims of four ready machines, by slot name. Three of the machines have lost power."""
    for name in [*SLOT_NAMES, "spare"]:
        cluster.add_machine(name, boot_seconds=10)
    claims = {name: cluster.create_claim(name) for name in SLOT_NAMES}
    cluster.until("ready", lambda: all(cluster.phase(claim) == "ready" for claim in claims.values()))
    for name in SLOT_NAMES[1:]:
        cluster.call_in_loop(cluster.simulated_machine(name).cut_power)
    cluster.until("suspect", lambda: mass_failure_condition(cluster))
    return claims


def mass_failure_condition(cluster):
    return cluster.condition(cluster.get(Group, "pool"), GroupCondition.MASS_FAILURE)


def slots_with_machine_gone(cluster, claims):
    return [name for name, claim in claims.items() if cluster.reason(claim) == "MachineGone"]


@pytest.mark.slow
def test_mass_failure_is_reported_and_clears_when_half_of_machines_return(cluster, outage_claims):
    assert "3 of 4 ready machines stopped responding together" in mass_failure_condition(cluster).message
    assert cluster.reasons("pool").count("MassFailure") == 1
    for name in SLOT_NAMES[1:3]:
        cluster.call_in_loop(cluster.simulated_machine(name).press_button)
    cluster.until("recovered", lambda: not mass_failure_condition(cluster), within=120)
    cluster.run(800)
    assert slots_with_machine_gone(cluster, outage_claims) == ["m3"], "the machine that stayed off loses its claim"
    assert all(cluster.phase(outage_claims[name]) == "ready" for name in SLOT_NAMES[:3])


@pytest.mark.exhaustive
def test_suspect_pool_delays_and_staggers_claim_failures_but_not_user_requests(cluster, outage_claims):
    detected_at = cluster.seconds
    cluster.delete_claim(outage_claims["m0"])
    spare_claim = cluster.create_claim("spare")
    cluster.until("startup is not delayed", lambda: cluster.phase(spare_claim) == "ready", within=300)
    cluster.until("off", lambda: job_commands(cluster, "m0") == ["on", "off"], within=300)
    cluster.restart()
    window = cluster.settings.boot_window()
    cluster.run(2 * window - (cluster.seconds - detected_at) - 30)
    assert slots_with_machine_gone(cluster, outage_claims) == [], "each claim's grace period follows the pool's delay"
    failed_at = {}
    while len(failed_at) < 3:
        assert cluster.seconds - detected_at < 2 * window + 200
        for name in slots_with_machine_gone(cluster, outage_claims):
            failed_at.setdefault(name, cluster.seconds)
        cluster.run(1)
    times = sorted(failed_at.values())
    assert all(later - earlier >= 9 for earlier, later in itertools.pairwise(times)), f"not about 10 s apart: {times}"
    assert all(job_commands(cluster, name) == ["on"] for name in SLOT_NAMES[1:])


def boot_and_cut_power(cluster, count):
    """Boot `count` machines, cut their power and return their claims by slot name."""
    names = [f"m{number}" for number in range(count)]
    for name in names:
        cluster.add_machine(name, boot_seconds=10)
    claims = {name: cluster.create_claim(name) for name in names}
    cluster.until("ready", lambda: all(cluster.phase(claim) == "ready" for claim in claims.values()))
    for name in names:
        cluster.call_in_loop(cluster.simulated_machine(name).cut_power)
    return claims


@pytest.mark.exhaustive
def test_remaining_machines_get_full_grace_period_when_half_return(cluster):
    claims = boot_and_cut_power(cluster, 6)
    cluster.until("suspect", lambda: mass_failure_condition(cluster))
    cluster.run(1000)
    for name in list(claims)[:5]:
        cluster.call_in_loop(cluster.simulated_machine(name).press_button)
        cluster.run(20)
    cluster.run(300)
    assert [cluster.phase(claim) for claim in claims.values()] == ["ready"] * 6
    assert all(job_commands(cluster, name) == ["on"] for name in claims)
    cluster.run(cluster.settings.boot_window())
    assert slots_with_machine_gone(cluster, claims) == ["m5"], "only the machine that stayed off loses its claim"


@pytest.mark.exhaustive
@pytest.mark.timeout(600)
def test_claim_failures_are_staggered_despite_frequent_resyncs(cluster):
    claims = boot_and_cut_power(cluster, 5)
    cluster.until("suspect", lambda: mass_failure_condition(cluster))
    for _ in range(20):  # Until 30 seconds before the first claim may fail.
        cluster.operator.resync()
        cluster.run((2 * cluster.settings.boot_window() - 30) / 20)
    assert slots_with_machine_gone(cluster, claims) == []
    failed_at = {}
    while len(failed_at) < 5:
        assert cluster.seconds < 3000
        cluster.operator.resync()
        cluster.run(1)
        for name in slots_with_machine_gone(cluster, claims):
            failed_at.setdefault(name, cluster.seconds)
    times = sorted(failed_at.values())
    assert all(later - earlier >= 9 for earlier, later in itertools.pairwise(times)), f"not about 10 s apart: {times}"
