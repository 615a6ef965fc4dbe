"""Slot locks that are not tied to this operator's leader election Lease.

They come from another tool or installation, or they are malformed. The last tests cover the other reasons for the
Waiting condition.
"""

from datetime import timedelta

import pytest
from virtual.queries import is_off_and_idle
from virtual.third_parties import add_foreign_lock

from homelab_api import names
from homelab_api.core import Job
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import ClaimCondition, Node, SlotCondition
from homelab_autoscaler.runtime import MergePatch


def create_foreign_job(cluster, name):
    body = {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {"name": name, "namespace": "lab"},
        "spec": {
            "suspend": True,
            "template": {"spec": {"restartPolicy": "Never", "containers": [{"name": "c", "image": "theirs"}]}},
        },
    }
    cluster.client.create_json(Job, body, "lab")


MALFORMED_LOCKS = {
    "invalid timestamp": {names.ANNOTATION_LOCK_TIMESTAMP: "a moment ago"},
    "a timeout with a unit": {names.ANNOTATION_LOCK_TIMEOUT: "5m"},
    "no owner": {names.ANNOTATION_LOCK_OWNER: None},
}


def annotate(cluster, annotations, machine="m"):
    cluster.client.patch(Node, machine, "lab", MergePatch({"metadata": {"annotations": annotations}}))


def locked_condition(cluster, machine="m"):
    return cluster.condition(cluster.slot(machine), SlotCondition.LOCKED)


def lock_annotations(cluster):
    return {key for key in cluster.slot().metadata.annotations if "lock" in key}


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("owner", "lease"),
    [("manager-0/0", ""), ("manager-0/0", "uid-of-another-installations-lease")],
    ids=["in the former format", "another installation's"],
)
def test_foreign_lock_is_reported_and_respected_until_it_expires(cluster, owner, lease):
    cluster.add_machine()
    cluster.run(1)
    add_foreign_lock(cluster, "scale-down", 300, owner, lease=lease)
    until = format_time(cluster.clock.now() + timedelta(seconds=300))
    claim = cluster.create_claim()
    cluster.run(290)
    assert cluster.commands() == []
    for condition in (locked_condition(cluster), cluster.condition(cluster.refetch(claim), ClaimCondition.LOCKED)):
        assert condition.reason == "LockHeld"
        assert owner in condition.message
        assert f"until {until}" in condition.message
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=300)
    assert cluster.commands() == ["on"]
    assert locked_condition(cluster) is None
    assert cluster.refetch(claim).condition(ClaimCondition.LOCKED).status == "False"
    assert lock_annotations(cluster) == set()


@pytest.mark.exhaustive
@pytest.mark.parametrize("malformed_annotations", MALFORMED_LOCKS.values(), ids=MALFORMED_LOCKS)
def test_malformed_lock_expires_one_timeout_after_first_seen(cluster, malformed_annotations):
    cluster.add_machine()
    cluster.run(1)
    add_foreign_lock(cluster, "firmware", 300, "firmware-flow/0")
    annotate(cluster, malformed_annotations)
    claim = cluster.create_claim()
    cluster.run(280)
    assert cluster.commands() == []
    condition = locked_condition(cluster)
    assert condition.reason == "LockUnreadable"
    assert next(iter(malformed_annotations)) in condition.message
    cluster.until("on", lambda: cluster.commands() == ["on"], within=40)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    assert lock_annotations(cluster) == set()


@pytest.mark.slow
def test_lock_with_future_timestamp_counts_from_when_first_seen(cluster):
    cluster.add_machine()
    cluster.run(1)
    add_foreign_lock(cluster, "scale-down", 300, "firmware-flow/0")
    ahead = format_time(cluster.clock.now() + timedelta(days=365))
    annotate(cluster, {names.ANNOTATION_LOCK_TIMESTAMP: ahead})
    cluster.create_claim()
    cluster.run(290)
    assert cluster.commands() == []
    cluster.until("on", lambda: cluster.commands() == ["on"], within=20)


@pytest.mark.exhaustive
def test_huge_lock_timeout_is_capped_at_one_day_and_reported(cluster):
    cluster.add_machine()
    cluster.run(1)
    add_foreign_lock(cluster, "scale-down", 1e12, "firmware-flow/0")
    expiry = cluster.clock.now() + timedelta(seconds=900)
    annotate(cluster, {names.ANNOTATION_LOCK_TIMESTAMP: format_time(expiry - timedelta(days=1))})
    cluster.create_manual_claim("by-hand")
    cluster.run(890)
    assert cluster.commands() == []
    assert f"until {format_time(expiry)}" in locked_condition(cluster).message
    cluster.until("on", lambda: cluster.commands() == ["on"], within=30)


@pytest.mark.exhaustive
def test_repeatedly_rewritten_malformed_lock_does_not_block_slot_forever(cluster):
    cluster.add_machine()
    cluster.run(1)
    claim = cluster.create_claim()
    for minute in range(9):
        add_foreign_lock(cluster, "firmware", 300, "firmware-flow/0")
        annotate(cluster, {names.ANNOTATION_LOCK_TIMESTAMP: f"minute {minute}"})
        cluster.run(60)
    assert cluster.commands() == ["on"]
    annotate(cluster, {names.ANNOTATION_LOCK: None})
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    assert cluster.commands() == ["on"]


def test_malformed_lock_on_idle_slot_causes_no_write_and_is_cleared_on_expiry(cluster):
    cluster.add_machine()
    cluster.run(1)
    add_foreign_lock(cluster, "firmware", 300, "firmware-flow/0")
    annotate(cluster, {names.ANNOTATION_LOCK_TIMEOUT: "5m"})
    since = cluster.plane.server.store.revision
    cluster.run(290)
    assert not [write for write in cluster.writes(since) if write.name == "m"]
    assert locked_condition(cluster) is None, "the lock blocks no operation"
    cluster.run(20)
    assert lock_annotations(cluster) == set()


class TestClaimBlockedByLock:
    @pytest.mark.exhaustive
    def test_claim_fails_as_slot_locked_and_does_not_count_as_failed_boot(self, cluster):
        cluster.add_machine()
        cluster.run(1)
        add_foreign_lock(cluster, "scale-down", 7200, "firmware-flow/0")
        for _ in range(4):
            claim = cluster.create_claim()
            cluster.until("failed", lambda claim=claim: cluster.phase(claim) == "failed", within=1000, step=10)
            assert cluster.reason(claim) == "DeadlineExceeded"
            assert "firmware-flow/0" in cluster.refetch(claim).status.message
            assert cluster.refetch(claim).status.attempt == 1
            cluster.run(1)
            last = cluster.slot().status.last_claim
            assert last.reason == "DeadlineExceeded"
            assert last.attempt == 0
            assert last.last_failure_at is None
        assert cluster.condition(cluster.slot(), SlotCondition.EXHAUSTED) is None
        assert cluster.commands() == []

    @pytest.mark.exhaustive
    def test_boot_failure_after_brief_lock_counts_as_failed_boot(self, cluster):
        cluster.add_machine()
        cluster.set_behaviour("m", join_refused=True)
        cluster.set_power_script("on", "m", seconds=250)
        cluster.run(1)
        add_foreign_lock(cluster, "scale-down", 5, "firmware-flow/0")
        claim = cluster.create_claim()
        cluster.until("failed", lambda: cluster.phase(claim) == "failed", within=1000)
        assert cluster.reason(claim) == "ReadinessGateTimeout"
        cluster.run(1)
        assert cluster.slot().status.last_claim.last_failure_at is not None


class TestShutdownBlockedByLock:
    @pytest.mark.exhaustive
    def test_shutdown_waits_for_foreign_lock_and_reports_it(self, cluster):
        cluster.add_machine()
        claim = cluster.claim_and_wait_until_ready()
        add_foreign_lock(cluster, "scale-up", 300, "firmware-flow/0")
        cluster.delete_claim(claim)
        cluster.run(280)
        assert cluster.commands() == ["on"]
        assert not cluster.node().spec.unschedulable
        assert "firmware-flow/0" in locked_condition(cluster).message
        assert cluster.condition(cluster.refetch(claim), ClaimCondition.LOCKED)
        cluster.until("off and idle", lambda: is_off_and_idle(cluster), within=600)
        assert cluster.commands() == ["on", "off"]
        assert locked_condition(cluster) is None

    @pytest.mark.exhaustive
    def test_drain_resumes_when_foreign_lock_expires(self, cluster):
        cluster.apply_group(drain={"timeout": "6m", "onTimeout": "Force"})
        cluster.add_machine()
        claim = cluster.claim_and_wait_until_ready()
        cluster.create_pod("stays", labels={"app": "stays"})
        cluster.create_pdb("stays", {"app": "stays"})
        cluster.delete_claim(claim)
        cluster.until("drain started", lambda: cluster.node().spec.unschedulable, within=60)
        add_foreign_lock(cluster, "firmware", 300, "firmware-flow/0")
        cluster.run(60)
        assert "firmware-flow/0" in locked_condition(cluster).message
        assert cluster.commands() == ["on"]
        cluster.until("off and idle", lambda: is_off_and_idle(cluster), within=2400)
        assert cluster.commands() == ["on", "off"]


@pytest.mark.exhaustive
def test_recreated_lease_causes_no_duplicate_power_command(cluster):
    cluster.add_machine(boot_seconds=120)
    claim = cluster.create_claim()
    cluster.until("booting", lambda: cluster.power() == "booting", within=60)
    cluster.kill_operator()
    cluster.start()
    cluster.operator.leadership.lease_uid = "recreated-lease"
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=600)
    cluster.delete_claim(claim)
    cluster.until("off and idle", lambda: is_off_and_idle(cluster), within=1200)
    assert cluster.commands() == ["on", "off"]


@pytest.mark.exhaustive
def test_restart_without_leader_election_waits_for_own_old_lock(cluster):
    cluster.apply_group(drain={"onTimeout": "Force"})
    cluster.add_machine()
    cluster.operator.leadership.lease_uid = ""
    claim = cluster.claim_and_wait_until_ready()
    cluster.apply_group(drain={"timeout": "6m"})
    cluster.create_pod("stays", labels={"app": "stays"})
    cluster.create_pdb("stays", {"app": "stays"})
    cluster.delete_claim(claim)
    cluster.until("drain started", lambda: cluster.node().spec.unschedulable, within=60)
    cluster.restart()
    cluster.operator.leadership.lease_uid = ""
    cluster.run(30)
    assert locked_condition(cluster)
    cluster.until("off and idle", lambda: is_off_and_idle(cluster), within=1800)
    assert cluster.commands() == ["on", "off"]


class TestWaitingCondition:
    def waiting_reason(self, cluster, machine="m"):
        found = cluster.condition(cluster.slot(machine), SlotCondition.WAITING)
        return found.reason if found else ""

    @pytest.mark.slow
    def test_job_name_conflict_is_reported_on_slot_and_claim_until_resolved(self, cluster):
        cluster.add_machine()
        cluster.run(1)
        claim = cluster.create_manual_claim("mine")
        create_foreign_job(cluster, "mine-startup")
        cluster.until("waiting", lambda: self.waiting_reason(cluster) == "JobNameTaken", within=60)
        assert cluster.condition(cluster.refetch(claim), ClaimCondition.WAITING)
        cluster.client.delete(Job, "mine-startup", "lab")
        cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=300)
        assert self.waiting_reason(cluster) == ""
        assert cluster.refetch(claim).condition(ClaimCondition.WAITING).status == "False"

    @pytest.mark.exhaustive
    def test_job_name_conflict_prevents_drain(self, cluster):
        cluster.add_machine()
        claim = cluster.claim_and_wait_until_ready()
        create_foreign_job(cluster, "m-shutdown-1")
        cluster.delete_claim(claim)
        cluster.until("waiting", lambda: self.waiting_reason(cluster) == "JobNameTaken", within=60)
        cluster.run(60)
        assert not cluster.node().spec.unschedulable
        assert lock_annotations(cluster) == set()
        cluster.client.delete(Job, "m-shutdown-1", "lab")
        cluster.until("off and idle", lambda: is_off_and_idle(cluster), within=300)
        assert cluster.commands() == ["on", "off"]


@pytest.mark.slow
def test_expired_startup_lock_without_owner_does_not_delay_shutdown(cluster):
    cluster.add_machine(boot_seconds=15)
    claim = cluster.claim_and_wait_until_ready()
    assert [job.succeeded for job in cluster.jobs()] == [True]
    cluster.kill_operator()
    add_foreign_lock(cluster, "scale-up", 300, "firmware-flow/0")
    annotate(cluster, {names.ANNOTATION_LOCK_OWNER: None})
    cluster.delete_claim(claim)
    cluster.start()
    cluster.run(295)
    assert cluster.commands() == ["on"]
    cluster.until("power-off sent", lambda: cluster.commands() == ["on", "off"], within=30)
