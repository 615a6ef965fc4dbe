"""A newer claim reuses the startup of the claim it supersedes, without a second power-on.

When a slot has several active claims, the newest one *supersedes* the others, which fail with the reason Superseded.
"""

import pytest
from virtual.cluster import NAMESPACE

from homelab_api.core import Job
from homelab_api.v2alpha1 import SlotCondition
from homelab_autoscaler.settings import Settings
from homelab_autoscaler.slot.lock import read_lock

pytestmark = [pytest.mark.faults, pytest.mark.timeout(300)]


def claim_until_power_on(cluster):
    """Create a claim and return it just after its power-on command is sent."""
    claim = cluster.create_claim()
    cluster.until("power-on sent", lambda: cluster.commands() == ["on"], step=0.1)
    cluster.run(1 - cluster.seconds % 1)  # Advance to a whole second, which is the resolution of API timestamps.
    return claim


def all_jobs_finished(cluster):
    return all(job.finished for job in cluster.jobs())


@pytest.mark.exhaustive
@pytest.mark.parametrize(("job_seconds", "newer_claim_after"), [(0.5, 0), (90, 50)])
def test_newer_claim_reuses_startup_in_progress(cluster, job_seconds, newer_claim_after):
    cluster.add_machine()
    cluster.set_power_script("on", "m", seconds=job_seconds)
    old = claim_until_power_on(cluster)
    cluster.run(newer_claim_after)
    new = cluster.create_manual_claim("newer")
    cluster.until("ready", lambda: cluster.phase(new) == "ready", within=700)
    assert cluster.reason(old) == "Superseded"
    assert cluster.commands() == ["on"]
    cluster.until("no longer committed", lambda: not cluster.refetch(old).committed, within=60)
    cluster.delete_claim(new)
    cluster.until("gone", lambda: cluster.phase(new) == "gone")
    assert cluster.commands() == ["on", "off"]
    assert cluster.power() == "off"


def test_newer_claim_reports_waiting_while_previous_job_runs(cluster):
    cluster.add_machine(boot_seconds=200)
    cluster.set_power_script("on", "m", seconds=30)
    old = claim_until_power_on(cluster)
    new = cluster.create_manual_claim("newer")
    cluster.run(10)
    waiting = cluster.condition(cluster.refetch(new), "Waiting")
    assert waiting.reason == "EarlierStartupRunning"
    assert cluster.condition(cluster.slot(), SlotCondition.WAITING).reason == "EarlierStartupRunning"
    assert cluster.refetch(old).status.job_name in waiting.message
    cluster.until("the startup is reused", lambda: cluster.phase(new) == "booting")
    assert not cluster.condition(cluster.refetch(new), "Waiting")
    assert old.name in cluster.refetch(new).status.message


@pytest.mark.exhaustive
def test_failed_power_on_is_repeated_for_newer_claim(cluster):
    cluster.add_machine(boot_seconds=200)
    cluster.set_power_script("on", "m", seconds=5, code=1)
    claim_until_power_on(cluster)
    new = cluster.create_manual_claim("newer")
    cluster.run(1)
    cluster.set_power_script("on", "m")
    cluster.until("ready", lambda: cluster.phase(new) == "ready")
    assert cluster.commands() == ["on", "on"]


@pytest.mark.exhaustive
def test_power_on_is_repeated_when_previous_job_was_deleted(cluster):
    cluster.add_machine(boot_seconds=200)
    old = claim_until_power_on(cluster)
    cluster.until("the Job finished", lambda: all_jobs_finished(cluster))
    cluster.client.delete(Job, cluster.refetch(old).status.job_name, NAMESPACE, propagation="Background")
    new = cluster.create_manual_claim("newer")
    cluster.until("ready", lambda: cluster.phase(new) == "ready")
    assert cluster.commands() == ["on", "on"]


@pytest.mark.exhaustive
def test_previous_job_that_cannot_start_delays_newer_claim_only_briefly(cluster):
    cluster.add_machine()
    cluster.set_power_script("on", "m", image_missing=True)
    old = cluster.create_claim()
    cluster.until("unsuspended", lambda: any(not job.suspended for job in cluster.jobs()))
    cluster.run(2)
    new = cluster.create_manual_claim("newer")
    cluster.until("superseded", lambda: cluster.phase(old) == "failed")
    cluster.set_power_script("on", "m")
    assert cluster.until("ready", lambda: cluster.phase(new) == "ready") < 120
    assert cluster.commands() == ["on"]


@pytest.mark.exhaustive
def test_newer_claim_powers_on_machine_that_lost_power_during_boot(cluster):
    cluster.add_machine(boot_seconds=20, taints=({"key": "node.cilium.io/agent-not-ready", "effect": "NoExecute"},))
    claim_until_power_on(cluster)
    cluster.until("up", lambda: cluster.slot().status.power_state == "on")
    cluster.call_in_loop(cluster.simulated_machine("m").cut_power)
    cluster.until("observed off", lambda: cluster.slot().status.power_state == "off")
    new = cluster.create_manual_claim("newer")
    cluster.until("second power-on sent", lambda: cluster.commands() == ["on", "on"], within=30)
    cluster.until("up", lambda: cluster.slot().status.power_state == "on")
    cluster.set_taints()
    cluster.until("ready", lambda: cluster.phase(new) == "ready")


def test_reused_startup_ignores_boot_spacing_and_restarts_registration_timeout(cluster):
    cluster.settings = Settings(job_timeout=20, registration_wait=9)
    cluster.restart()
    cluster.apply_group(bootSpacing="10m")
    cluster.add_machine(never_boots=True)
    old = claim_until_power_on(cluster)
    cluster.run(10)
    new = cluster.create_manual_claim("newer")
    cluster.run(2)
    before, after = cluster.refetch(old).status, cluster.refetch(new).status
    assert after.phase == "booting"
    assert after.job_name == before.job_name
    assert after.power_requested_at == before.started_at
    assert cluster.condition(cluster.refetch(new), "MachineCommitted").message.endswith(
        f"(reused from the superseded claim {old.name})"
    )
    cluster.until("failed", lambda: cluster.phase(new) == "failed", within=40)
    assert (cluster.refetch(new).status.finished_at - after.started_at).total_seconds() == 20 + 9, (
        "Job timeout plus registration wait"
    )
    assert cluster.commands().count("on") == 1


@pytest.mark.slow
def test_hanging_job_of_superseded_claim_is_deleted_after_timeout(cluster):
    cluster.settings = Settings(job_timeout=20, monitor_poll=7)
    cluster.restart()
    cluster.add_machine(never_boots=True)
    cluster.set_power_script("on", "m", seconds=100)
    claim_until_power_on(cluster)
    (job,) = cluster.jobs()
    cluster.create_manual_claim("newer")
    cluster.until("deleted", lambda: cluster.get(Job, job.name) is None, within=40)
    assert (cluster.clock.now() - job.status.start_time).total_seconds() == 20 + 7, "Job timeout plus one poll"
    cluster.until("powered on again", lambda: cluster.commands() == ["on", "on"], within=10)


def test_job_of_superseded_claim_is_monitored_after_restart(cluster):
    cluster.settings = Settings(job_timeout=20, monitor_poll=7)
    cluster.restart()
    cluster.add_machine(never_boots=True)
    cluster.set_power_script("on", "m", seconds=100)
    claim_until_power_on(cluster)
    (job,) = cluster.jobs()
    new = cluster.create_manual_claim("newer")
    cluster.run(2)
    operator = cluster.restart()
    cluster.run(10)
    assert cluster.phase(new) == "pending"
    assert cluster.node() is None
    assert read_lock(cluster.slot()).holder[0] == operator.leadership.identity
    cluster.until("deleted", lambda: cluster.get(Job, job.name) is None, within=20)


@pytest.mark.slow
def test_previous_job_missing_from_cache_is_not_repeated(cluster):
    cluster.add_machine(boot_seconds=15)
    cluster.set_power_script("on", "m", seconds=14)
    cluster.operator.paused_kinds.add(Job)
    claim_until_power_on(cluster)
    new = cluster.create_manual_claim("newer")
    cluster.until("ready", lambda: cluster.phase(new) == "ready", within=30)
    assert cluster.commands() == ["on"]
