"""Property test for the Job controller, with pods that finish at random and a crash after any write."""

import itertools
from datetime import UTC, datetime, timedelta

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from kube_sandbox.controllers.job_plan import TRACKING_FINALIZER, is_finished, plan


class CrashError(Exception):
    pass


class FakeCluster:
    """In-memory API state for one Job and its pods. Any write can be followed by a simulated crash."""

    def __init__(self, spec):
        self.now = datetime(2026, 1, 1, tzinfo=UTC)
        self.job = {"metadata": {"name": "j", "namespace": "n", "uid": "job"}, "spec": spec, "status": {}}
        self.pods = {}
        self.numbers = itertools.count()
        self.most_active = 0
        self.ended = {"Succeeded": 0, "Failed": 0}
        self.writes_until_crash = None

    def maybe_crash(self):
        if self.writes_until_crash is not None:
            self.writes_until_crash -= 1
            if self.writes_until_crash < 0:
                self.writes_until_crash = None
                raise CrashError

    def step(self):
        """Compute a plan and apply it in the same order as `JobController`."""
        job_plan = plan(self.job, list(self.pods.values()), self.now)
        for _ in range(job_plan.create):
            self.create()
            self.maybe_crash()
        for pod in job_plan.delete_uncounted:
            self.remove_finalizer(pod)
            self.maybe_crash()
            self.delete(pod)
            self.maybe_crash()
        for pod in job_plan.delete:
            self.delete(pod)
            self.maybe_crash()
        if job_plan.interim_status is not None:
            self.job = {**self.job, "status": job_plan.interim_status}
            self.maybe_crash()
        for pod in job_plan.untrack:
            self.remove_finalizer(pod)
            self.maybe_crash()
        if job_plan.counted_status is not None:
            self.job = {**self.job, "status": job_plan.counted_status}
            self.maybe_crash()
        return job_plan

    def create(self):
        name = f"j-{next(self.numbers)}"
        meta = {"name": name, "namespace": "n", "uid": f"uid-{name}", "finalizers": [TRACKING_FINALIZER]}
        self.pods[name] = {"metadata": meta, "spec": {"nodeName": "n1"}, "status": {"phase": "Running"}}
        active = [pod for pod in self.pods.values() if pod["status"]["phase"] == "Running"]
        self.most_active = max(self.most_active, len(active))

    def remove_finalizer(self, pod):
        stored = self.pods.get(pod["metadata"]["name"])
        if stored is not None:
            stored["metadata"]["finalizers"] = []
            self.remove_if_finalized(stored)

    def delete(self, pod):
        stored = self.pods.get(pod["metadata"]["name"])
        if stored is not None:
            stored["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z"
            self.remove_if_finalized(stored)

    def finish_pod(self, name, phase):
        stored = self.pods[name]
        if stored["status"]["phase"] == "Running" and "deletionTimestamp" not in stored["metadata"]:
            stamp = self.now.strftime("%Y-%m-%dT%H:%M:%SZ")
            state = {"terminated": {"finishedAt": stamp}}
            stored["status"] = {"phase": phase, "containerStatuses": [{"state": state}]}
            self.ended[phase] += 1

    def remove_if_finalized(self, pod):
        if "deletionTimestamp" in pod["metadata"] and not pod["metadata"]["finalizers"]:
            del self.pods[pod["metadata"]["name"]]

    def settle(self):
        """Reconcile until nothing changes. A deleted pod disappears as soon as it has no finalizers."""
        for _ in range(20):
            before = (self.job, {name: repr(pod) for name, pod in self.pods.items()})
            self.step()
            if before == (self.job, {name: repr(pod) for name, pod in self.pods.items()}):
                return
        raise AssertionError("the controller did not converge")


ACTIONS = st.lists(
    st.one_of(
        st.tuples(st.just("succeed"), st.integers(0, 5)),
        st.tuples(st.just("fail"), st.integers(0, 5)),
        st.tuples(st.just("crash"), st.integers(0, 6)),
        st.tuples(st.just("time"), st.sampled_from([1, 15, 700])),
        st.tuples(st.just("suspend"), st.booleans()),
    ),
    max_size=20,
)


@pytest.mark.exhaustive
@settings(max_examples=300, deadline=None)
@given(
    actions=ACTIONS,
    parallelism=st.integers(1, 3),
    completions=st.integers(1, 4),
    limit=st.integers(0, 2),
    deadline=st.sampled_from([None, 100]),
)
def test_pods_are_counted_once_and_finished_job_stays_finished(actions, parallelism, completions, limit, deadline):
    spec = {"parallelism": parallelism, "completions": completions, "backoffLimit": limit, "suspend": False}
    if deadline is not None:
        spec["activeDeadlineSeconds"] = deadline
    cluster = FakeCluster(spec)
    cluster.settle()
    last = None
    for action, value in actions:
        match action:
            case "succeed" | "fail":
                names = sorted(cluster.pods)
                if names:
                    cluster.finish_pod(names[value % len(names)], "Succeeded" if action == "succeed" else "Failed")
            case "time":
                cluster.now += timedelta(seconds=value)
            case "suspend":
                cluster.job = {**cluster.job, "spec": {**cluster.job["spec"], "suspend": value}}
            case "crash":
                cluster.writes_until_crash = value
        try:
            cluster.settle()
        except CrashError:
            cluster.settle()
        status = cluster.job["status"]
        assert status.get("succeeded", 0) == cluster.ended["Succeeded"]
        assert status.get("failed", 0) >= cluster.ended["Failed"]
        assert cluster.most_active <= parallelism
        assert not status["uncountedTerminatedPods"]
        if is_finished(cluster.job):
            assert not status.get("active")
            ends = {item["type"] for item in status["conditions"] if item["status"] == "True"} & {"Complete", "Failed"}
            assert len(ends) == 1
            assert last in (None, ends)
            last = ends
        else:
            assert last is None, "a finished Job stays finished"
    kept = [pod for pod in cluster.pods.values() if pod["status"]["phase"] != "Running"]
    assert all(not pod["metadata"]["finalizers"] for pod in kept)
