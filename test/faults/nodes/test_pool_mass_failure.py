"""Many machines of a pool going off at once is treated as a power outage or network partition."""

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
def test_suspect_pool_delays_claim_failures_but_not_user_requests(cluster, outage_claims):
    detected_at = cluster.seconds
    cluster.delete_claim(outage_claims["m0"])
    spare_claim = cluster.create_claim("spare")
    cluster.until("startup is not delayed", lambda: cluster.phase(spare_claim) == "ready", within=300)
    cluster.until("off", lambda: job_commands(cluster, "m0") == ["on", "off"], within=300)
    cluster.restart()
    window = cluster.settings.boot_window()
    cluster.run(2 * window - (cluster.seconds - detected_at) - 30)
    assert slots_with_machine_gone(cluster, outage_claims) == [], "each claim's grace period follows the pool's delay"
    assert all(job_commands(cluster, name) == ["on"] for name in SLOT_NAMES[1:])
    cluster.until("gone", lambda: slots_with_machine_gone(cluster, outage_claims) == SLOT_NAMES[1:], within=230)
