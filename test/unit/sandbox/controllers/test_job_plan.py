from datetime import UTC, datetime, timedelta

import pytest

from kube_sandbox.controllers.job_plan import TRACKING_FINALIZER, JobPlan, plan

NOW = datetime(2026, 1, 1, 12, 0, 0, tzinfo=UTC)
STAMP = "2026-01-01T12:00:00Z"


def job(status=None, *, deleting=False, **spec):
    body = {"parallelism": 1, "completions": 1, "backoffLimit": 0, "suspend": False, **spec}
    meta = {"name": "j", "namespace": "n", "uid": "job-uid"}
    if deleting:
        meta["deletionTimestamp"] = STAMP
    return {"metadata": meta, "spec": body, "status": status or {}}


def pod(name="j-1", phase="Pending", *, tracked=True, deleting=False, ready=False, ended=None, node="n1"):
    meta = {"name": name, "namespace": "n", "uid": f"uid-{name}"}
    if tracked:
        meta["finalizers"] = [TRACKING_FINALIZER]
    if deleting:
        meta["deletionTimestamp"] = STAMP
    status = {"phase": phase}
    if ready:
        status["conditions"] = [{"type": "Ready", "status": "True"}]
    if ended:
        status["containerStatuses"] = [{"name": "c", "state": {"terminated": {"finishedAt": ended}}}]
    return {"metadata": meta, "spec": {"nodeName": node}, "status": status}


def condition_states(status):
    return [(item["type"], item["status"]) for item in status.get("conditions", [])]


def apply_plan(current, result: JobPlan):
    """Return the Job with the plan's status applied."""
    status = result.counted_status or result.interim_status or current["status"]
    return {**current, "status": status}


def test_new_job_sets_start_time_and_creates_one_pod():
    result = plan(job(), [], NOW)
    assert result.create == 1
    assert result.interim_status["active"] == 1
    assert result.interim_status["startTime"] == STAMP
    assert result.counted_status is None


def test_failure_beyond_backoff_limit_fails_job():
    current = apply_plan(job(), plan(job(), [], NOW))
    result = plan(current, [pod(phase="Failed")], NOW)
    assert result.create == 0
    assert condition_states(result.interim_status) == [("FailureTarget", "True")]
    assert condition_states(result.counted_status) == [("FailureTarget", "True"), ("Failed", "True")]
    assert result.counted_status["conditions"][1]["reason"] == "BackoffLimitExceeded"
    assert result.counted_status["failed"] == 1
    assert "completionTime" not in result.counted_status


def test_failure_within_backoff_limit_is_retried_after_delay():
    current = job(backoffLimit=2)
    current = apply_plan(current, plan(current, [], NOW))
    failed = pod(phase="Failed", ended=STAMP)
    result = plan(current, [failed], NOW + timedelta(seconds=4))
    assert (result.create, result.requeue) == (0, pytest.approx(6.0))
    current = apply_plan(current, result)
    result = plan(
        current, [{**failed, "metadata": {**failed["metadata"], "finalizers": []}}], NOW + timedelta(seconds=10)
    )
    assert result.create == 1
    assert result.interim_status["failed"] == 1


def test_job_past_deadline_deletes_pods_and_then_fails():
    current = job(activeDeadlineSeconds=10)
    first = plan(current, [], NOW)
    assert first.requeue == pytest.approx(10.0)
    current = apply_plan(current, first)
    late = NOW + timedelta(seconds=10)
    result = plan(current, [pod(phase="Running")], late)
    assert [item["metadata"]["name"] for item in result.delete] == ["j-1"]
    assert condition_states(result.counted_status or result.interim_status) == [("FailureTarget", "True")]
    current = apply_plan(current, result)
    result = plan(current, [pod(phase="Running", tracked=False, deleting=True)], late)
    assert result == JobPlan()
    result = plan(current, [], late + timedelta(seconds=1))
    last = result.counted_status or result.interim_status
    assert condition_states(last) == [("FailureTarget", "True"), ("Failed", "True")]
    assert last["conditions"][1]["reason"] == "DeadlineExceeded"
    assert last["failed"] == 1


def test_suspended_job_has_no_pods_or_start_time():
    result = plan(job(suspend=True, activeDeadlineSeconds=1), [], NOW)
    assert result.create == 0
    assert condition_states(result.interim_status) == [("Suspended", "True")]
    assert "startTime" not in result.interim_status


def test_unsuspending_resets_start_time():
    current = job(suspend=True)
    current = apply_plan(current, plan(current, [], NOW))
    later = NOW + timedelta(hours=1)
    result = plan({**current, "spec": {**current["spec"], "suspend": False}}, [], later)
    assert result.create == 1
    assert condition_states(result.interim_status) == [("Suspended", "False")]
    assert result.interim_status["startTime"] == "2026-01-01T13:00:00Z"


def test_suspending_deletes_pods_without_counting_failures():
    current = apply_plan(job(), plan(job(), [], NOW))
    current = {**current, "spec": {**current["spec"], "suspend": True}}
    result = plan(current, [pod(phase="Running")], NOW)
    assert [item["metadata"]["name"] for item in result.delete_uncounted] == ["j-1"]
    status = result.counted_status or result.interim_status
    assert status["terminating"] == 1
    assert "failed" not in status
    assert "startTime" not in status
    assert "active" not in status


def test_a_deleted_running_pod_counts_as_failed():
    current = apply_plan(job(), plan(job(), [], NOW))
    result = plan(current, [pod(phase="Running", deleting=True)], NOW)
    assert condition_states(result.interim_status) == [("FailureTarget", "True")]
    assert condition_states(result.counted_status) == [("FailureTarget", "True")]
    assert result.counted_status["terminating"] == 1
