"""What happens to a machine is in the metrics, once. On virtual time."""

import pytest
from virtual.metrics import MetricsProbe
from virtual.queries import is_off_and_idle

from homelab_api.core import Job
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.monitoring.fleet import FleetCollector, FleetSnapshot, PoolLabel


def switching(metrics):
    return {key: count for key, count in metrics["jobs_ended_total"].items() if "probe" not in key}


def held_up(cluster):
    """A drain has begun that a budget keeps from ending."""
    claim = cluster.ready()
    cluster.pod("app")
    cluster.create_pdb("keep", {"app": "app"})
    cluster.delete_claim(claim)
    cluster.run(20)


def test_a_machine_that_comes_and_goes_is_counted_once_and_by_the_leader_alone(cluster, metrics):
    standby = MetricsProbe(cluster, leads=False)
    claim = cluster.ready()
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
    assert metrics["boot_duration_seconds_sum"] == {"pool": (status.ready_at - status.power_requested_at).seconds}
    assert metrics["drains_total"] == {"pool cleared": 1}
    assert switching(metrics) == {"pool startup succeeded": 1, "pool shutdown succeeded": 1}
    assert metrics["claims_ended_total"] == {"pool completed NodeDeleted": 1}
    for name in ("boot_attempts_total", "drains_total", "jobs_ended_total", "claims_ended_total"):
        assert standby[name] == {}


@pytest.mark.slow
def test_failed_boots_add_up_until_one_succeeds(cluster, metrics):
    cluster.script("on", "m", sends=0, code=1)
    for _ in range(2):
        claim = cluster.claim()
        cluster.until("failed", lambda claim=claim: cluster.phase(claim) == "failed")
        cluster.run(400)
    assert metrics["slot_failed_boot_attempts"] == {"pool m": 2}
    assert metrics["claims_ended_total"] == {"pool failed StartupJobFailed": 2}
    assert switching(metrics)["pool startup failed"] == 2
    assert metrics["drains_total"] == metrics["boot_duration_seconds_count"] == {}

    cluster.scripts.scripts.clear()
    cluster.ready()
    assert metrics["slot_failed_boot_attempts"] == {}
    assert metrics["boot_attempts_total"] == {"pool failed": 2, "pool ready": 1}


def test_a_job_that_hangs_is_a_timeout(cluster, metrics):
    cluster.script("on", "m", sends=0, hangs=True)
    cluster.claim()
    cluster.until("counted", lambda: switching(metrics), step=10)
    assert switching(metrics)["pool startup timeout"] == 1


def test_a_job_that_is_taken_away_while_it_runs_is_deleted(cluster, metrics):
    cluster.script("on", "m", sends=0, hangs=True)
    cluster.claim()
    cluster.run(10)
    (job,) = (job for job in cluster.jobs() if not job.finished)
    cluster.client.delete(Job, job.name, job.namespace)
    cluster.until("counted", lambda: switching(metrics))
    assert switching(metrics) == {"pool startup deleted": 1}


def test_a_job_that_was_never_released_is_withdrawn_and_no_failure(cluster, metrics):
    cluster.intercept_requests(
        lambda method, target: (500, b"{}") if method == "PATCH" and "/jobs/" in target else None
    )
    claim = cluster.claim()
    cluster.run(10)
    cluster.delete_claim(claim)
    cluster.until("counted", lambda: switching(metrics), within=300)
    assert switching(metrics) == {"pool startup withdrawn": 1}
    assert "pool failed" not in metrics["boot_attempts_total"]


def test_a_boot_that_nobody_wants_any_more_is_interrupted(cluster, metrics):
    claim = cluster.claim()
    cluster.until("released", lambda: cluster.refetch(claim).status.power_requested_at)
    cluster.delete_claim(claim)
    cluster.until("off", lambda: is_off_and_idle(cluster), step=10)
    assert metrics["boot_attempts_total"] == {"pool interrupted": 1}
    assert metrics["boot_duration_seconds_count"] == metrics["slot_failed_boot_attempts"] == {}


def test_a_drain_that_meets_its_limit_is_one_drain_however_many_shutdowns_fail(cluster, metrics):
    cluster.script("off", "m", sends=0, code=1)
    held_up(cluster)
    cluster.until("parked", lambda: "pool m NeedsHuman" in metrics["slot_condition"], step=10)
    assert metrics["drains_total"] == {"pool timeout": 1}
    assert 60 <= metrics["drain_duration_seconds_sum"]["pool"] < 70
    assert metrics["slot_shutdown_attempts"]["pool m"] == switching(metrics)["pool shutdown failed"] > 1


def test_a_drain_of_a_machine_that_is_wanted_again_is_aborted(cluster, metrics):
    held_up(cluster)
    again = cluster.create_manual_claim("again")
    cluster.until("ready", lambda: cluster.phase(again) == "ready")
    assert metrics["slot_phase"] == {"pool m ready": 1}
    assert metrics["drains_total"] == {"pool aborted": 1}
    assert metrics["boot_attempts_total"] == {"pool ready": 1}, "the machine was never off"


def test_series_begin_at_zero_with_their_pool_and_go_with_pool_and_slot(cluster, metrics):
    cluster.group("new")
    cluster.run(5)
    labels = {"group": "new", "phase": "failed", "reason": "MachineGone"}
    assert metrics.registry.get_sample_value("homelab_autoscaler_claims_ended_total", labels) == 0
    namespace = cluster.slot().namespace
    for kind, name in ((Node, "m"), (Group, "pool"), (Group, "new")):
        cluster.client.delete(kind, name, namespace)
    cluster.run(60)
    assert metrics.samples() == []


def test_slots_of_one_name_in_two_namespaces_have_series_of_their_own(cluster):
    cluster.run(5)
    slot = cluster.slot()
    twin = slot.model_copy(update={"metadata": slot.metadata.model_copy(update={"namespace": "attic"})})
    collector = FleetCollector(lambda: FleetSnapshot(slots=[slot, twin], label=PoolLabel(qualified=True)))
    series = [(sample.name, *sample.labels.values()) for family in collector.collect() for sample in family.samples]
    assert len(series) == len(set(series))
    assert {labels[1] for labels in series} == {"lab/pool", "attic/pool"}
