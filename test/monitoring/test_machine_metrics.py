"""Each machine event is counted exactly once in the metrics. These tests use virtual time.

`metrics[name]` maps the label values of each series, joined by spaces, to its value. The machine is named "m".
"""

import pytest
from virtual.metrics import MetricsProbe
from virtual.queries import is_off_and_idle

from homelab_api.core import Job
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.monitoring.fleet import FleetCollector, FleetSnapshot, PoolLabel


def power_job_counts(metrics):
    return {key: count for key, count in metrics["jobs_ended_total"].items() if "probe" not in key}


def start_blocked_drain(cluster):
    """Start a drain that a PodDisruptionBudget blocks."""
    claim = cluster.claim_and_wait_until_ready()
    cluster.create_pod("app")
    cluster.create_pdb("keep", {"app": "app"})
    cluster.delete_claim(claim)
    cluster.run(20)


@pytest.mark.slow
def test_startup_and_shutdown_are_counted_once_by_leader_only(cluster, metrics):
    standby = MetricsProbe(cluster, is_leader=False)
    claim = cluster.claim_and_wait_until_ready()
    cluster.run(400)
    status = cluster.refetch(claim).status
    assert metrics["slot_phase"] == {"pool m ready": 1}
    assert metrics["slot_power_state"] == {"pool m On": 1}
    assert metrics["group_slots"] == {"pool ready": 1}
    assert metrics["group_claims"] == {"pool IncreaseSize": 1}
    assert metrics["jobs_ended_total"] == {"pool startup succeeded": 1, "pool probe succeeded": 1}
    assert not [sample for sample in metrics.samples() if claim.name in str(sample.labels)]

    cluster.delete_claim(claim)
    cluster.until("off", lambda: is_off_and_idle(cluster))
    cluster.until("the Jobs are collected", lambda: not cluster.jobs(), within=7200, step=300)
    assert metrics["slot_phase"] == {"pool m off": 1}
    assert metrics["group_claims"] == {}
    assert metrics["slot_activations_total"] == {"pool m": 1}
    assert metrics["boot_attempts_total"] == {"pool ready": 1}
    boot_duration = status.ready_at - status.power_requested_at
    assert metrics["boot_duration_seconds_sum"] == {"pool": boot_duration.total_seconds()}
    assert metrics["drains_total"] == {"pool cleared": 1}
    assert power_job_counts(metrics) == {"pool startup succeeded": 1, "pool shutdown succeeded": 1}
    assert metrics["claims_ended_total"] == {"pool completed NodeDeleted": 1}
    for name in ("boot_attempts_total", "drains_total", "jobs_ended_total", "claims_ended_total"):
        assert standby[name] == {}


@pytest.mark.exhaustive
def test_failed_boot_gauge_grows_until_a_boot_succeeds(cluster, metrics):
    cluster.set_power_script("on", "m", commands_sent=0, code=1)
    for _ in range(2):
        claim = cluster.create_claim()
        cluster.until("failed", lambda claim=claim: cluster.phase(claim) == "failed")
        cluster.run(400)
    assert metrics["slot_failed_boot_attempts"] == {"pool m": 2}
    assert metrics["claims_ended_total"] == {"pool failed StartupJobFailed": 2}
    assert power_job_counts(metrics)["pool startup failed"] == 2
    assert metrics["drains_total"] == metrics["boot_duration_seconds_count"] == {}

    cluster.scripts.scripts.clear()
    cluster.claim_and_wait_until_ready()
    assert metrics["slot_failed_boot_attempts"] == {}
    assert metrics["boot_attempts_total"] == {"pool failed": 2, "pool ready": 1}


def test_hanging_job_counts_as_timeout(cluster, metrics):
    cluster.set_power_script("on", "m", commands_sent=0, hangs=True)
    cluster.create_claim()
    cluster.until("counted", lambda: power_job_counts(metrics), step=10)
    assert power_job_counts(metrics)["pool startup timeout"] == 1


def test_job_deleted_while_running_counts_as_deleted(cluster, metrics):
    cluster.set_power_script("on", "m", commands_sent=0, hangs=True)
    cluster.create_claim()
    cluster.run(10)
    (job,) = (job for job in cluster.jobs() if not job.finished)
    cluster.client.delete(Job, job.name, job.namespace)
    cluster.until("counted", lambda: power_job_counts(metrics))
    assert power_job_counts(metrics) == {"pool startup deleted": 1}


def test_job_never_unsuspended_counts_as_withdrawn_not_failed(cluster, metrics):
    cluster.intercept_requests(
        lambda method, target: (500, b"{}") if method == "PATCH" and "/jobs/" in target else None
    )
    claim = cluster.create_claim()
    cluster.run(10)
    cluster.delete_claim(claim)
    cluster.until("counted", lambda: power_job_counts(metrics), within=300)
    assert power_job_counts(metrics) == {"pool startup cancelled": 1}
    assert "pool failed" not in metrics["boot_attempts_total"]


@pytest.mark.slow
def test_cancelled_startup_counts_as_interrupted(cluster, metrics):
    claim = cluster.create_claim()
    cluster.until("released", lambda: cluster.refetch(claim).status.power_requested_at)
    cluster.delete_claim(claim)
    cluster.until("off", lambda: is_off_and_idle(cluster), step=10)
    assert metrics["boot_attempts_total"] == {"pool interrupted": 1}
    assert metrics["boot_duration_seconds_count"] == metrics["slot_failed_boot_attempts"] == {}


@pytest.mark.exhaustive
def test_timed_out_drain_counts_once_despite_repeated_shutdown_failures(cluster, metrics):
    cluster.set_power_script("off", "m", commands_sent=0, code=1)
    start_blocked_drain(cluster)
    cluster.until("parked", lambda: "pool m NeedsHuman" in metrics["slot_condition"], step=10)
    assert metrics["drains_total"] == {"pool timeout": 1}
    assert 60 <= metrics["drain_duration_seconds_sum"]["pool"] < 70
    assert metrics["slot_shutdown_attempts"]["pool m"] == power_job_counts(metrics)["pool shutdown failed"] > 1


@pytest.mark.exhaustive
def test_drain_counts_as_aborted_when_machine_is_claimed_again(cluster, metrics):
    start_blocked_drain(cluster)
    again = cluster.create_manual_claim("again")
    cluster.until("ready", lambda: cluster.phase(again) == "ready")
    assert metrics["slot_phase"] == {"pool m ready": 1}
    assert metrics["drains_total"] == {"pool aborted": 1}
    assert metrics["boot_attempts_total"] == {"pool ready": 1}, "the machine was never off"


def test_series_start_at_zero_and_are_removed_with_pool_and_slot(cluster, metrics):
    cluster.apply_group("new")
    cluster.run(5)
    labels = {"group": "new", "phase": "failed", "reason": "MachineGone"}
    assert metrics.registry.get_sample_value("homelab_autoscaler_claims_ended_total", labels) == 0
    namespace = cluster.slot().namespace
    for kind, name in ((Node, "m"), (Group, "pool"), (Group, "new")):
        cluster.client.delete(kind, name, namespace)
    cluster.run(60)
    assert metrics.samples() == []


def test_same_slot_name_in_two_namespaces_has_separate_series(cluster):
    cluster.run(5)
    slot = cluster.slot()
    twin = slot.model_copy(update={"metadata": slot.metadata.model_copy(update={"namespace": "attic"})})
    collector = FleetCollector(lambda: FleetSnapshot(slots=[slot, twin], label=PoolLabel(qualified=True)))
    series = [(sample.name, *sample.labels.values()) for family in collector.collect() for sample in family.samples]
    assert len(series) == len(set(series))
    assert {labels[1] for labels in series} == {"lab/pool", "attic/pool"}
