"""Step-wise pod eviction, and how pods that block a drain are reported."""

import pytest
from runtime_helpers import FakeClock

from homelab_api.core import Pod
from homelab_api.meta import format_time
from homelab_autoscaler.lifecycle.drain.eviction import PodEvictor, needs_ejection
from homelab_autoscaler.runtime import NotFoundError, TooManyRequestsError
from homelab_autoscaler.runtime.errors import ForbiddenError, InternalServerError


class PodList:
    def __init__(self, items):
        self.items = items


class FakeEvictionClient:
    """A fake client with the pods of one Node. Evictions take time and can be denied."""

    def __init__(self, clock, pods, *, errors=(), seconds=0.0):
        self.clock = clock
        self.pods = {name: Pod.from_json({"metadata": {"name": name, "namespace": "ns"}}) for name in pods}
        self.errors = dict(errors)
        self.seconds = seconds
        self.eviction_attempts = []

    def list_bounded(self, kind, field_selector, **_):
        return PodList(list(self.pods.values()))

    def evict(self, pod):
        self.clock.step(self.seconds)
        self.eviction_attempts.append(pod.name)
        error = self.errors.get(pod.name)
        if error is not None:
            raise error
        del self.pods[pod.name]


PDB_DENIAL = TooManyRequestsError("the budget allows none", status=429)


@pytest.fixture
def clock():
    return FakeClock()


def run_drain(cluster, clock, *, steps=1):
    evictor, started_at, progress = PodEvictor(cluster, clock, 1.0, lambda _: False), clock.now(), None
    for _ in range(steps):
        progress = evictor.step("node", evictor.remaining_pods("node")[0], started_at, {})
        clock.step(1.0)
    return progress


def test_pods_blocked_by_pdb_do_not_starve_other_evictions(clock):
    """Each eviction takes half a step, so with a fixed order the last pod would never be tried."""
    blocked = {f"a{number}": PDB_DENIAL for number in range(6)}
    cluster = FakeEvictionClient(clock, [*blocked, "z"], errors=blocked, seconds=0.5)
    run_drain(cluster, clock, steps=12)
    assert "z" in cluster.eviction_attempts
    assert sorted(cluster.pods) == sorted(blocked)


def test_progress_lists_only_blocked_pods_in_sorted_order(clock):
    cluster = FakeEvictionClient(clock, "abcd", errors={"d": PDB_DENIAL, "b": InternalServerError("boom", status=500)})
    progress = run_drain(cluster, clock, steps=3)
    assert progress.blocking_pods == (
        "ns/b: eviction failed: boom",
        "ns/d: a PodDisruptionBudget blocks its eviction",
    )


def test_already_deleted_pod_does_not_block_drain(clock):
    cluster = FakeEvictionClient(clock, ["a"], errors={"a": NotFoundError("gone", status=404)})
    assert run_drain(cluster, clock).blocking_pods == ()


def test_throttling_is_not_reported_as_pdb(clock):
    cluster = FakeEvictionClient(clock, ["a"], errors={"a": TooManyRequestsError("try again later", status=429)})
    assert run_drain(cluster, clock).blocking_pods == ("ns/a: eviction failed: try again later",)


FORBIDDEN = ForbiddenError("not for a manager", status=403)


@pytest.mark.parametrize(
    ("errors", "terminating", "all_denied"),
    [
        ({"a": FORBIDDEN, "b": FORBIDDEN}, "", True),
        ({"a": FORBIDDEN}, "b", True),
        ({"a": FORBIDDEN, "b": PDB_DENIAL}, "", False),
        ({"a": FORBIDDEN}, "", False),
        ({"a": PDB_DENIAL, "b": PDB_DENIAL}, "", False),
        ({}, "ab", False),
    ],
)
def test_drain_is_blocked_only_if_all_remaining_evictions_are_forbidden(clock, errors, terminating, all_denied):
    cluster = FakeEvictionClient(clock, "ab", errors=errors)
    for name in terminating:
        metadata = {"name": name, "namespace": "ns", "deletionTimestamp": format_time(clock.now())}
        cluster.pods[name] = Pod.from_json({"metadata": metadata})
    progress = run_drain(cluster, clock)
    assert progress.all_denied is all_denied


@pytest.mark.parametrize(
    ("owner_name", "deleted_at", "is_ejected"),
    [("csi", None, False), ("../csi", None, True), ("missing", "2300-01-01T00:00:00Z", True)],
)
def test_reclaim_spares_only_daemon_set_pods_that_kubernetes_can_verify(owner_name, deleted_at, is_ejected):
    owner = {"apiVersion": "apps/v1", "kind": "DaemonSet", "name": owner_name, "uid": "u", "controller": True}
    pod = Pod.from_json({"metadata": {"name": "p", "ownerReferences": [owner], "deletionTimestamp": deleted_at}})
    assert needs_ejection(pod) is is_ejected
