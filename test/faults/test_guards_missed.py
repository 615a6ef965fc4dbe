"""The plans miss a guard that is taken away: what cannot turn red proves nothing."""

import itertools

import pytest
from harness.faults.injector import Fault, WritePoint
from harness.faults.plans import FaultPlan, record_baseline, run_plan
from harness.scenarios.lifecycle import LIFECYCLE_SCENARIOS
from harness.scenarios.result import CANARY_PASSWORD
from harness.scenarios.schedules import SCHEDULE_SCENARIOS
from virtual.runner import VirtualRunner

from homelab_api.core import CoreNode, Job
from homelab_autoscaler.claim.status import ClaimStatusWriter
from homelab_autoscaler.controllers import claim as claim_controller
from homelab_autoscaler.controllers.slot.controller import SlotReconciler
from homelab_autoscaler.lifecycle.jobs.client import JobClient
from homelab_autoscaler.lifecycle.node.patches import NodeWriter
from homelab_autoscaler.lifecycle.startup import launch as boot_operation
from homelab_autoscaler.runtime import JsonPatch
from homelab_autoscaler.schedule.backend.base import BackendResult
from homelab_autoscaler.schedule.backend.slot import SlotBackend
from homelab_autoscaler.schedule.snapshot import ScheduleSnapshot

pytestmark = pytest.mark.faults

JOB_CREATED = WritePoint("POST jobs")
CLAIM_ENDED = WritePoint("DELETE nodeclaims/lab-m-claim1")
TOKEN = "/spec/template/metadata/annotations/infra.homecluster.dev~1released"
RELEASE = {"op": "replace", "path": "/spec/suspend", "value": False}


def story(name):
    return next(entry for entry in (*LIFECYCLE_SCENARIOS, *SCHEDULE_SCENARIOS) if entry.name == name)


def violations(name):
    told = VirtualRunner().run(story(name))
    return {line.partition(":")[0] for line in told.violations}


def problems_after(monkeypatch, take_away, plan, name="boot"):
    world = VirtualRunner()
    clean = record_baseline(world, story(name), times=1)
    assert plan.point in clean.common_points
    assert run_plan(world, story(name), clean, plan).problems == []
    take_away(monkeypatch)
    return " ".join(run_plan(world, story(name), clean, plan).problems)


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-179", "FAULT-136")
def test_a_claim_that_completes_before_its_machine_is_off(monkeypatch):
    monkeypatch.setattr(claim_controller, "can_finalize_claim", lambda _: True)
    assert "S3" in violations("shutdown")


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-149")
def test_a_node_that_is_deleted_by_its_name(monkeypatch):
    monkeypatch.setattr(NodeWriter, "delete", lambda self, node: self._client.delete(CoreNode, node.name))
    assert "S4" in violations("shutdown")


@pytest.mark.requirement("CLAIM-145")
def test_a_release_that_compares_too_little(monkeypatch):
    def release(self, job, token):
        told = {"op": "add", "path": TOKEN, "value": token}
        self._client.patch(Job, job.name, job.namespace, JsonPatch([told, RELEASE]))
        return True

    monkeypatch.setattr(JobClient, "unsuspend", release)
    assert "S4" in violations("boot")


@pytest.mark.slow
def test_a_streak_that_has_no_bound(monkeypatch):
    clean = record_baseline(VirtualRunner(), story("failing_job_three_times"), times=1)
    monkeypatch.setattr(claim_controller, "next_attempt", lambda *_: 1)
    boundless = VirtualRunner().run(story("failing_job_three_times"))
    assert "ledger" in " ".join(boundless.outcome.differences(clean.outcome))


@pytest.mark.slow
@pytest.mark.requirement("FAULT-129")
def test_a_message_that_tells_a_secret(monkeypatch):
    fail = ClaimStatusWriter.fail
    monkeypatch.setattr(
        ClaimStatusWriter,
        "fail",
        lambda self, claim, reason, text: fail(self, claim, reason, f"{text} {CANARY_PASSWORD}"),
    )
    assert "S11" in violations("failing_job_three_times")


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-63")
def test_a_suspended_job_that_nobody_takes_up_after_a_crash(monkeypatch):
    def take_away(patch):
        patch.setattr(SlotReconciler, "_resolve_suspended_jobs", lambda *_: False)

    assert problems_after(monkeypatch, take_away, FaultPlan(Fault.KILL_AFTER, JOB_CREATED))


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-142")
def test_a_job_whose_name_does_not_follow_from_its_claim(monkeypatch):
    numbers = itertools.count()

    def take_away(patch):
        patch.setattr(boot_operation, "startup_job_name", lambda name, _uid: f"{name}-{next(numbers)}-startup")

    assert problems_after(monkeypatch, take_away, FaultPlan(Fault.KILL_AFTER, JOB_CREATED))


@pytest.mark.slow
def test_a_schedule_that_ends_nothing(monkeypatch):
    monkeypatch.setattr(SlotBackend, "remove", lambda *_: BackendResult())
    assert "H1" in violations("window_closes")
    assert "H2" in violations("deleted_while_it_serves")


@pytest.mark.slow
def test_a_schedule_that_does_not_remember_that_an_end_was_its_own(monkeypatch):
    def take_away(patch):
        patch.setattr(ScheduleSnapshot, "has_unrecorded_shutdown", False)

    assert problems_after(monkeypatch, take_away, FaultPlan(Fault.KILL_AFTER, CLAIM_ENDED), "closes_before_the_boot")
