from datetime import UTC, datetime, timedelta

import pytest

from kube_sandbox.controllers.job_plan import TRACKING_FINALIZER, JobPlan, finished_at, is_finished, plan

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


def types(status):
    return [(item["type"], item["status"]) for item in status.get("conditions", [])]


def after(current, found: JobPlan):
    """The Job after a step was stored."""
    status = found.counted_status or found.interim_status or current["status"]
    return {**current, "status": status}


def test_a_new_job_starts_its_clock_and_asks_for_one_pod():
    found = plan(job(), [], NOW)
    assert found.create == 1
    assert found.interim_status["active"] == 1
    assert found.interim_status["startTime"] == STAMP
    assert found.counted_status is None


def test_a_job_whose_pods_are_as_noted_needs_nothing():
    current = job()
    current = after(current, plan(current, [], NOW))
    assert plan(current, [pod()], NOW) == JobPlan()


def test_a_running_ready_pod_is_counted_as_ready():
    current = after(job(), plan(job(), [], NOW))
    assert plan(current, [pod(phase="Running", ready=True)], NOW).interim_status["ready"] == 1


def test_success_is_noted_first_then_counted_then_final():
    current = after(job(), plan(job(), [], NOW))
    found = plan(current, [pod(phase="Succeeded")], NOW + timedelta(seconds=5))
    assert found.interim_status["uncountedTerminatedPods"] == {"succeeded": ["uid-j-1"]}
    assert types(found.interim_status) == [("SuccessCriteriaMet", "True")]
    assert [item["metadata"]["name"] for item in found.untrack] == ["j-1"]
    assert found.counted_status["succeeded"] == 1
    assert found.counted_status["uncountedTerminatedPods"] == {}
    assert types(found.counted_status) == [("SuccessCriteriaMet", "True"), ("Complete", "True")]
    assert found.counted_status["completionTime"] == "2026-01-01T12:00:05Z"
    assert "active" not in found.counted_status


def test_a_pod_that_was_noted_before_a_crash_is_counted_once():
    current = after(job(), plan(job(), [], NOW))
    noted = plan(current, [pod(phase="Succeeded")], NOW).interim_status
    again = plan({**current, "status": noted}, [pod(phase="Succeeded")], NOW)
    assert again.interim_status is None
    assert again.counted_status["succeeded"] == 1
    released = plan({**current, "status": noted}, [pod(phase="Succeeded", tracked=False)], NOW)
    assert released.counted_status["succeeded"] == 1
    assert released.untrack == ()


def test_a_failed_pod_beyond_the_limit_fails_the_job():
    current = after(job(), plan(job(), [], NOW))
    found = plan(current, [pod(phase="Failed")], NOW)
    assert found.create == 0
    assert types(found.interim_status) == [("FailureTarget", "True")]
    assert types(found.counted_status) == [("FailureTarget", "True"), ("Failed", "True")]
    assert found.counted_status["conditions"][1]["reason"] == "BackoffLimitExceeded"
    assert found.counted_status["failed"] == 1
    assert "completionTime" not in found.counted_status


def test_a_failed_pod_within_the_limit_is_replaced_after_a_pause():
    current = job(backoffLimit=2)
    current = after(current, plan(current, [], NOW))
    failed = pod(phase="Failed", ended=STAMP)
    found = plan(current, [failed], NOW + timedelta(seconds=4))
    assert (found.create, found.requeue) == (0, pytest.approx(6.0))
    current = after(current, found)
    found = plan(
        current, [{**failed, "metadata": {**failed["metadata"], "finalizers": []}}], NOW + timedelta(seconds=10)
    )
    assert found.create == 1
    assert found.interim_status["failed"] == 1


def test_a_job_past_its_deadline_deletes_its_pods_and_fails_when_they_are_gone():
    current = job(activeDeadlineSeconds=10)
    first = plan(current, [], NOW)
    assert first.requeue == pytest.approx(10.0)
    current = after(current, first)
    late = NOW + timedelta(seconds=10)
    found = plan(current, [pod(phase="Running")], late)
    assert [item["metadata"]["name"] for item in found.delete] == ["j-1"]
    assert types(found.counted_status or found.interim_status) == [("FailureTarget", "True")]
    current = after(current, found)
    found = plan(current, [pod(phase="Running", tracked=False, deleting=True)], late)
    assert found == JobPlan()
    found = plan(current, [], late + timedelta(seconds=1))
    last = found.counted_status or found.interim_status
    assert types(last) == [("FailureTarget", "True"), ("Failed", "True")]
    assert last["conditions"][1]["reason"] == "DeadlineExceeded"
    assert last["failed"] == 1


def test_a_suspended_job_has_no_pods_and_no_clock():
    found = plan(job(suspend=True, activeDeadlineSeconds=1), [], NOW)
    assert found.create == 0
    assert types(found.interim_status) == [("Suspended", "True")]
    assert "startTime" not in found.interim_status


def test_resuming_starts_the_clock_anew():
    current = job(suspend=True)
    current = after(current, plan(current, [], NOW))
    later = NOW + timedelta(hours=1)
    found = plan({**current, "spec": {**current["spec"], "suspend": False}}, [], later)
    assert found.create == 1
    assert types(found.interim_status) == [("Suspended", "False")]
    assert found.interim_status["startTime"] == "2026-01-01T13:00:00Z"


def test_suspending_withdraws_pods_without_counting_them():
    current = after(job(), plan(job(), [], NOW))
    current = {**current, "spec": {**current["spec"], "suspend": True}}
    found = plan(current, [pod(phase="Running")], NOW)
    assert [item["metadata"]["name"] for item in found.delete_uncounted] == ["j-1"]
    status = found.counted_status or found.interim_status
    assert status["terminating"] == 1
    assert "failed" not in status
    assert "startTime" not in status
    assert "active" not in status


def test_a_deleted_running_pod_counts_as_failed():
    current = after(job(), plan(job(), [], NOW))
    found = plan(current, [pod(phase="Running", deleting=True)], NOW)
    assert types(found.interim_status) == [("FailureTarget", "True")]
    assert types(found.counted_status) == [("FailureTarget", "True")]
    assert found.counted_status["terminating"] == 1


def test_a_job_that_is_being_deleted_makes_no_pods_and_frees_those_it_has():
    found = plan(job(deleting=True), [pod(phase="Running")], NOW)
    assert found.create == 0
    assert len(found.untrack) == 1


def test_several_pods_run_at_a_time_up_to_the_completions():
    current = job(parallelism=3, completions=4)
    found = plan(current, [], NOW)
    assert found.create == 3
    current = after(current, found)
    pods = [pod("j-1", "Succeeded"), pod("j-2", "Succeeded"), pod("j-3", "Running")]
    found = plan(current, pods, NOW)
    assert found.create == 1
    assert (found.counted_status["succeeded"], found.counted_status["active"]) == (2, 2)


def test_lowering_the_parallelism_withdraws_what_is_too_much():
    current = after(job(parallelism=2, completions=4), plan(job(parallelism=2, completions=4), [], NOW))
    current = {**current, "spec": {**current["spec"], "parallelism": 1}}
    found = plan(current, [pod("j-1", "Running"), pod("j-2", "Running")], NOW)
    assert [item["metadata"]["name"] for item in found.delete_uncounted] == ["j-2"]


def test_a_finished_job_only_frees_its_pods():
    done = job(status={"conditions": [{"type": "Complete", "status": "True", "lastTransitionTime": STAMP}]})
    assert is_finished(done)
    assert finished_at(done) == NOW
    found = plan(done, [pod(phase="Succeeded")], NOW)
    assert len(found.untrack) == 1
    assert (found.interim_status, found.counted_status, found.create) == (None, None, 0)
