"""Claim phase transitions: write order, events, conditions, deadlines and attempt numbers."""

from datetime import timedelta

import pytest
from virtual.operator import FakeEventRecorder
from virtual.queries import (
    OPERATOR_USER,
    field_history,
    is_off_and_idle,
    job_commands,
    operator_writes_to,
    value_at,
)

from homelab_api import names
from homelab_api.conditions import new_condition
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import ClaimCondition, ClaimPhase, Node, NodeClaim, Reason
from homelab_autoscaler.claim.status import ClaimStatusWriter
from homelab_autoscaler.claim.transitions import IllegalTransitionError
from homelab_autoscaler.runtime import ConflictError, MergePatch, Result

TRANSITION_EVENTS = {"ClaimBooting", "ClaimReady", "ClaimFailed", "ClaimCancelled", "ClaimCompleted", "ClaimSuperseded"}


def transition_events(cluster, claim):
    """Return the reasons of the claim's transition events, in order."""
    return [reason for reason in cluster.reasons(claim.name) if reason in TRANSITION_EVENTS]


def event_message(cluster, claim, reason):
    """Return the message of the claim's only event with this reason."""
    (found,) = [entry.message for entry in cluster.reported if (entry.name, entry.reason) == (claim.name, reason)]
    return found


@pytest.fixture
def claim_and_writer(cluster):
    """A pending claim and a `ClaimStatusWriter`, with the operator stopped."""
    cluster.add_machine()
    cluster.run(1)
    cluster.kill_operator()
    return cluster.create_manual_claim("mine"), ClaimStatusWriter(
        cluster.client, FakeEventRecorder(cluster.clock, cluster.reported), cluster.clock, lambda *_: None
    )


def test_illegal_transition_writes_nothing_and_emits_no_event(cluster, claim_and_writer):
    claim, writer = claim_and_writer
    claim = writer.transition(claim, ClaimPhase.BOOTING, Reason.STARTUP_JOB_CREATED)
    ended = writer.fail(claim, Reason.STARTUP_JOB_FAILED, "")
    before, event_count = cluster.plane.server.store.revision, len(cluster.reported)
    for to, reason in (
        (ClaimPhase.READY, Reason.MACHINE_READY),
        (ClaimPhase.COMPLETED, Reason.NODE_DELETED),
        (ClaimPhase.FAILED, Reason.DEADLINE_EXCEEDED),
    ):
        with pytest.raises(IllegalTransitionError):
            writer.transition(ended, to, reason)
    assert cluster.plane.server.store.revision == before
    assert len(cluster.reported) == event_count
    assert cluster.reason(claim) == "StartupJobFailed"


def test_conflicting_transition_emits_no_event(cluster, claim_and_writer):
    claim, writer = claim_and_writer
    cluster.client.patch(NodeClaim, "mine", "lab", MergePatch({"metadata": {"labels": {"example.org/changed": "1"}}}))
    with pytest.raises(ConflictError):
        writer.transition(claim, ClaimPhase.BOOTING, Reason.STARTUP_JOB_CREATED)
    assert cluster.phase(claim) == "pending"
    assert transition_events(cluster, claim) == []


def test_repeated_transition_writes_nothing_and_emits_no_event(cluster, claim_and_writer):
    claim, writer = claim_and_writer
    claim = writer.transition(claim, ClaimPhase.BOOTING, Reason.STARTUP_JOB_CREATED)
    before = cluster.plane.server.store.revision
    writer.transition(claim, ClaimPhase.BOOTING, Reason.STARTUP_JOB_CREATED)
    writer.set_conditions(claim, *claim.status.conditions)
    writer.set_attempt(writer.set_attempt(claim, 2), 3)
    assert cluster.plane.server.store.revision == before + 1, "only the first attempt number is written"
    assert cluster.refetch(claim).status.attempt == 2
    assert "This is attempt 2" in event_message(cluster, claim, "ClaimCreated")
    assert transition_events(cluster, claim) == ["ClaimBooting"]


def test_conditions_merge_by_type_and_transition_time_changes_only_with_status(cluster, claim_and_writer):
    claim, writer = claim_and_writer

    def set_ready(claim, *, status, reason):
        return writer.set_conditions(claim, new_condition(ClaimCondition.READY, status, reason))

    claim = writer.set_conditions(claim, new_condition(ClaimCondition.JOB_LOST, True, "JobDeleted"))
    claim = set_ready(claim, status=False, reason="A")
    since = claim.condition(ClaimCondition.READY).last_transition_time
    cluster.run(10)
    claim = set_ready(claim, status=False, reason="B")
    assert claim.condition(ClaimCondition.READY).last_transition_time == since
    assert claim.condition(ClaimCondition.READY).reason == "B"
    claim = set_ready(claim, status=True, reason="C")
    assert claim.condition(ClaimCondition.READY).last_transition_time == since + timedelta(seconds=10)
    assert claim.condition(ClaimCondition.JOB_LOST).status == "True"


@pytest.mark.exhaustive
def test_claim_lifecycle_emits_one_event_per_transition_and_keeps_conditions(cluster):
    cluster.add_machine()
    cluster.run(1)
    claim = cluster.create_claim()
    assert claim.status.phase is None, "a new claim has no phase and counts as pending"
    cluster.until("booting", lambda: cluster.phase(claim) == "booting", step=0.1)
    assert cluster.refetch(claim).condition(ClaimCondition.READY).status == "False"
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    ready_claim = cluster.refetch(claim)
    assert ready_claim.condition(ClaimCondition.READY).status == "True"
    assert ready_claim.condition(ClaimCondition.MACHINE_COMMITTED).status == "True"
    cluster.run(3600)
    assert transition_events(cluster, claim) == ["ClaimBooting", "ClaimReady"], "waiting emits no transition event"
    cluster.delete_claim(claim)
    revisions = []

    def watch(change):
        if change.stored.key.name == claim.name and change.type == "MODIFIED":
            revisions.append(NodeClaim.from_json(change.stored.load()))

    cluster.plane.server.store.listeners.append(watch)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    last = revisions[-1]
    assert (last.status.phase, last.status.reason) == ("completed", "NodeDeleted")
    assert last.condition(ClaimCondition.MACHINE_OBSERVED_OFF).status == "True"
    assert last.condition(ClaimCondition.READY).status == "False"
    assert last.status.finished_at is not None
    assert cluster.reasons(claim.name)[0] == "ClaimCreated"
    assert transition_events(cluster, claim) == ["ClaimBooting", "ClaimReady", "ClaimCompleted"]
    assert f"{claim.spec.deadline_at:%H:%M:%S}" in event_message(cluster, claim, "ClaimBooting")
    took = (ready_claim.status.ready_at - claim.spec.requested_at).total_seconds()
    assert f"after 1m{round(took) - 60}s" in event_message(cluster, claim, "ClaimReady")
    assert "after 1h" in event_message(cluster, claim, "ClaimCompleted")


@pytest.mark.slow
def test_startup_writes_finalizer_lock_and_phase_before_unsuspending_job(cluster):
    """With this order, a crash after any write leaves either nothing or a recognizable startup."""
    cluster.add_machine()
    cluster.run(1)
    since = cluster.plane.server.store.revision
    claim = cluster.claim_and_wait_until_ready()
    steps = []
    for write in cluster.writes(since):
        after = write.after
        if write.user != OPERATOR_USER:
            continue
        if is_locked(write.before) != is_locked(after):
            steps.append("locked" if is_locked(after) else "unlocked")
        elif write.resource == "nodeclaims" and "metadata.finalizers" in write.fields:
            steps.append("finalizer")
        elif write.resource == "jobs" and write.verb == "create":
            assert after["spec"]["suspend"] is True
            steps.append("Job")
        elif write.resource == "jobs" and "spec.suspend" in write.fields:
            steps.append("unsuspended")
        elif write.resource == "nodeclaims" and value_at(write.before, "status.phase") != value_at(
            after, "status.phase"
        ):
            steps.append(after["status"]["phase"])
        elif write.resource == "nodeclaims" and "spec.deadlineAt" in write.fields:
            steps.append("no deadline")
    assert steps == ["finalizer", "locked", "Job", "booting", "unsuspended", "ready", "no deadline", "unlocked"]
    assert cluster.refetch(claim).status.job_name == f"{claim.name}-startup"
    assert field_history(cluster, NodeClaim, claim.name, "status.observedGeneration") == [1, 2]
    assert cluster.condition(cluster.refetch(claim), "MachineCommitted").reason == "PowerRequested"


def is_locked(body):
    return body is not None and names.ANNOTATION_LOCK in (body["metadata"].get("annotations") or {})


@pytest.mark.exhaustive
def test_changing_provision_time_does_not_affect_existing_claims(cluster):
    cluster.apply_group(maxNodeProvisionTime="20m")
    cluster.add_machine(join_refused=True)
    assert cluster.increase_size()
    (claim,) = cluster.claims()
    assert claim.spec.max_node_provision_time == timedelta(minutes=20)
    assert claim.spec.deadline_at - claim.spec.requested_at == timedelta(minutes=20)
    cluster.run(60)
    cluster.apply_group(maxNodeProvisionTime="2h")
    cluster.run(60)
    assert cluster.refetch(claim).spec == claim.spec
    cluster.until("failed", lambda: cluster.phase(claim) == "failed")
    ended = cluster.refetch(claim).status
    assert ended.reason == "DeadlineExceeded"
    assert claim.spec.deadline_at <= ended.finished_at <= claim.spec.deadline_at + timedelta(seconds=2)


@pytest.mark.exhaustive
@pytest.mark.parametrize("phase", ["pending", "booting"])
def test_overdue_claim_fails_and_late_machine_is_powered_off(cluster, phase):
    cluster.add_machine(boot_seconds=600 if phase == "booting" else 60)
    cluster.run(1)
    if phase == "pending":
        cluster.operator.reconcilers["slot"] = _PausedReconciler(cluster.operator.reconcilers["slot"])
    deadline = cluster.clock.now() + timedelta(seconds=45)
    # A Manual claim would not fail before the slot controller has stored its request.
    claim = cluster.create_manual_claim("mine", call="IncreaseSize", deadlineAt=format_time(deadline))
    cluster.run(30)
    assert cluster.phase(claim) == phase
    cluster.until("failed", lambda: cluster.phase(claim) == "failed", within=30)
    assert cluster.reason(claim) == "DeadlineExceeded"
    if phase == "pending":
        cluster.operator.reconcilers["slot"] = cluster.operator.reconcilers["slot"].original
        cluster.call_in_loop(cluster.simulated_machine("m").press_button)
        cluster.until("on", lambda: cluster.power() == "up")
    cluster.until("off", lambda: is_off_and_idle(cluster))
    assert job_commands(cluster) == (["off"] if phase == "pending" else ["on", "off"])


class _PausedReconciler:
    """Replaces a reconciler with one that only requeues."""

    def __init__(self, original):
        self.original = original

    def reconcile(self, request):
        del request
        return Result(requeue_after=5.0)


@pytest.mark.exhaustive
def test_ready_claim_ignores_deadline_and_attempt_limit(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    assert cluster.refetch(claim).spec.deadline_at is None
    past = {"spec": {"deadlineAt": "2026-03-04T09:00:00Z"}}
    cluster.client.patch(NodeClaim, claim.name, "lab", MergePatch({"status": {"attempt": 4}}), subresource="status")
    cluster.client.patch(NodeClaim, claim.name, "lab", MergePatch(past))
    cluster.run(900)
    assert cluster.phase(claim) == "ready"
    assert job_commands(cluster) == ["on"]


@pytest.mark.exhaustive
def test_attempt_number_is_written_once_per_claim_and_resets_after_ready(cluster):
    """Two startups fail. The third succeeds and needs several shutdowns. The fourth is attempt 1."""
    cluster.add_machine()
    cluster.set_power_script("on", "m", commands_sent=0, code=1)
    claims = []
    for number in range(4):
        if number == 2:
            cluster.scripts.scripts.clear()
        claim = cluster.create_claim()
        claims.append(claim)
        cluster.until("ready or failed", lambda claim=claim: cluster.phase(claim) in {"failed", "ready"})
        if number == 2:
            cluster.set_behaviour("m", power_off="lie")
            cluster.delete_claim(claim)
            cluster.run(300)
            assert cluster.refetch(claim).status.shutdown_attempts == 3
            cluster.set_behaviour("m", power_off="obey")
            cluster.call_in_loop(cluster.simulated_machine("m").cut_power)
        if number < 3:
            cluster.until("off", lambda: is_off_and_idle(cluster, expect_node_deleted=False))
        if number == 2:
            assert not cluster.condition(cluster.slot(), "Exhausted"), "becoming ready resets the failure streak"
    assert [field_history(cluster, NodeClaim, claim.name, "status.attempt") for claim in claims] == [[1], [2], [3], [1]]


@pytest.mark.exhaustive
def test_last_claim_summary_keeps_no_fields_of_previous_claim(cluster):
    """After a failed claim and a successful one, `lastClaim` has no field left from the failure."""
    cluster.add_machine()
    cluster.set_power_script("on", "m", commands_sent=0, code=1)
    first = cluster.create_claim()
    cluster.until("failed", lambda: cluster.phase(first) == "failed")
    cluster.until("off", lambda: is_off_and_idle(cluster))
    failed = cluster.slot().status.last_claim
    assert failed.last_failure_at is not None
    assert (failed.phase, failed.reason) == ("failed", "StartupJobFailed")
    assert failed.deadline_at == first.spec.deadline_at
    assert failed.finished_at == cluster.refetch(first).status.finished_at
    cluster.scripts.scripts.clear()
    second = cluster.claim_and_wait_until_ready()
    cluster.delete_claim(second)
    cluster.until("off", lambda: is_off_and_idle(cluster))
    completed = cluster.slot().status.last_claim
    assert completed.uid == second.uid
    assert completed.attempt == 2
    assert completed.reached_ready
    assert completed.last_failure_at is None
    assert completed.deadline_at is None, "a ready claim has no deadline"
    assert cluster.refetch(cluster.claim_and_wait_until_ready()).status.attempt == 1


@pytest.mark.exhaustive
def test_claim_over_attempt_limit_fails_without_creating_job(cluster):
    cluster.add_machine()
    cluster.set_power_script("on", "m", commands_sent=0, code=1)
    for _ in range(3):
        claim = cluster.create_claim()
        cluster.until("failed", lambda claim=claim: cluster.phase(claim) == "failed")
        cluster.until("off", lambda: is_off_and_idle(cluster))
    jobs = {job.name for job in cluster.jobs()}
    since = cluster.plane.server.store.revision
    fourth = cluster.create_claim()
    cluster.until("failed", lambda: cluster.phase(fourth) == "failed", within=5)
    assert cluster.reason(fourth) == "AttemptLimitExceeded"
    assert cluster.refetch(fourth).status.attempt == 4
    cluster.run(60)
    assert {job.name for job in cluster.jobs()} <= jobs
    assert not [write for write in operator_writes_to(cluster, Node, "m", since) if is_locked(write.after)]
    assert not cluster.refetch(fourth).committed
    assert cluster.slot().status.last_claim.attempt == 3, "the rejected claim does not count as an attempt"


def test_startup_reset_raises_if_every_write_conflicts(cluster):
    cluster.add_machine()
    claim = cluster.create_claim()
    cluster.until("booting", lambda: cluster.phase(claim) == "booting")
    conflict = (409, b'{"kind":"Status","status":"Failure","reason":"Conflict","message":"changed","code":409}')
    cluster.intercept_requests(lambda method, _: conflict if method == "PATCH" else None)
    writer = ClaimStatusWriter(cluster.operator.client, cluster.operator.recorder, cluster.clock, lambda *_: None)
    with pytest.raises(ConflictError):
        writer.reset_startup(claim, "the Job was cancelled")
