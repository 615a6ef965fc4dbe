"""Stale caches, missed watch events and crashes between two writes.

Reproduces bug reports of other projects. See "Missed watch events", "Stale caches" and "Crashes between writes" in
test/field-reports.md.

These tests hold back all events of a kind while reconciles continue. That is harsher than production, where a reconcile
waits until the cache contains the operator's own writes.
"""

import pytest
from virtual.operator import OperatorKilled, pause_watch_events
from virtual.request_hooks import RequestHook, is_job_creation

from homelab_api.core import CoreNode, Job
from homelab_api.v2alpha1 import Node, NodeClaim
from homelab_autoscaler.runtime import MergePatch

KINDS = [Job, NodeClaim, Node, CoreNode]


def resync_repeatedly(cluster, seconds):
    """Reconcile everything once per second, using whatever the caches contain."""
    for _ in range(seconds):
        cluster.operator.resync()
        cluster.run(1)


def created_jobs(cluster, name_part):
    """Return the names of created Jobs that contain the given text."""
    return [
        write.name
        for write in cluster.writes()
        if write.verb == "create" and write.resource.endswith("jobs") and name_part in write.name
    ]


@pytest.mark.exhaustive
@pytest.mark.parametrize(("kind", "leader_change"), [(Job, True), (NodeClaim, False), (Node, True), (CoreNode, False)])
def test_stale_cache_during_startup_causes_one_power_on(cluster, kind, leader_change):
    cluster.add_machine()
    cluster.run(1)
    assert cluster.increase_size()
    cluster.run(0.2)
    (claim,) = cluster.claims()
    with pause_watch_events(cluster.operator, kind):
        resync_repeatedly(cluster, 10)
        if leader_change:
            cluster.kill_operator()
    if leader_change:
        cluster.start()
        with pause_watch_events(cluster.operator, kind):
            resync_repeatedly(cluster, 10)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=900)
    assert cluster.commands() == ["on"]
    assert len(created_jobs(cluster, "startup")) == 1
    assert cluster.target_size() == 1


def test_running_startup_job_that_is_cached_as_suspended_is_not_deleted(cluster):
    cluster.add_machine(boot_seconds=15)
    cluster.set_power_script("on", "m", seconds=10)
    operator = cluster.operator

    def freeze_job_cache():
        operator.sync_caches()
        operator.paused_kinds.add(Job)

    RequestHook(cluster, is_job_creation, action=freeze_job_cache)
    claim = cluster.create_claim()
    resync_repeatedly(cluster, 5)
    (cached_job,) = operator.cache.of[Job].list()
    assert cached_job.suspended
    assert operator.cache.of[NodeClaim].get(claim.name, "lab").status.power_requested_at is not None
    assert [(job.uid, job.suspended, job.deleting) for job in cluster.jobs()] == [(cached_job.uid, False, False)]
    operator.paused_kinds.clear()
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=60)
    assert cluster.commands() == ["on"]


@pytest.mark.exhaustive
@pytest.mark.parametrize("kind", KINDS)
def test_stale_cache_during_shutdown_causes_one_power_off(cluster, kind):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.delete_claim(claim)
    cluster.run(0.2)
    with pause_watch_events(cluster.operator, kind):
        resync_repeatedly(cluster, 20)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=900)
    assert cluster.commands() == ["on", "off"]
    assert cluster.power() == "off"


@pytest.mark.exhaustive
def test_cached_deleted_claim_does_not_affect_its_replacement(cluster):
    cluster.add_machine()
    first = cluster.create_manual_claim("mine")
    cluster.until("ready", lambda: cluster.phase(first) == "ready")
    cluster.create_pod("app")
    cluster.kill_operator()
    cluster.client.delete(NodeClaim, "mine", "lab")
    operator = cluster.start()
    operator.sync_caches()
    operator.paused_kinds.add(NodeClaim)
    remove_finalizers(cluster, first)
    second = cluster.create_manual_claim("mine")
    resync_repeatedly(cluster, 60)
    assert cluster.commands() == ["on"]
    assert not cluster.node().spec.unschedulable
    assert [pod.name for pod in cluster.pods() if pod.name == "app" and not pod.deleting] == ["app"]
    operator.paused_kinds.clear()
    cluster.until("ready", lambda: cluster.phase(second) == "ready", within=900)
    assert cluster.commands() == ["on"]
    assert not cluster.node().spec.unschedulable


def remove_finalizers(cluster, claim):
    """Remove the claim's finalizers so that its deletion completes."""
    cluster.client.patch(NodeClaim, claim.name, "lab", MergePatch({"metadata": {"finalizers": None}}))


@pytest.mark.exhaustive
@pytest.mark.parametrize("missed_change", ["a claim that came and went", "a node that flickered", "a Job that ended"])
def test_missed_watch_events_do_not_change_the_result(cluster, missed_change):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    with pause_watch_events(cluster.operator, NodeClaim, CoreNode, Job):
        if missed_change == "a claim that came and went":
            brief = cluster.create_manual_claim("brief")
            cluster.run(5)
            cluster.client.delete(NodeClaim, brief.name, "lab")
        elif missed_change == "a node that flickered":
            cluster.set_behaviour("m", kubelet_hung=True)
            cluster.run(90)
            assert cluster.node().condition("Ready").status == "Unknown"
            cluster.set_behaviour("m", kubelet_hung=False)
            cluster.until("Ready again", lambda: cluster.node().condition("Ready").status == "True")
        else:
            cluster.delete_claim(claim)
            cluster.run(120)
    cluster.run(1800)
    if missed_change == "a Job that ended":
        assert cluster.phase(claim) == "gone"
        assert cluster.commands() == ["on", "off"]
    else:
        assert cluster.phase(claim) == "ready"
        assert cluster.slot().status.phase == "ready"
        assert cluster.commands() == ["on"]


@pytest.mark.exhaustive
def test_deadline_left_by_crash_does_not_fail_ready_claim(cluster):
    cluster.add_machine()
    claim = cluster.create_claim()
    transport = cluster.operator.client.transport

    def crash_on_deadline_removal(method, target, body):
        if method == "PATCH" and "/nodeclaims/" in target and b'"deadlineAt":null' in body:
            raise OperatorKilled

    transport.before = crash_on_deadline_removal
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    assert cluster.refetch(claim).spec.deadline_at is not None
    cluster.run(900)
    cluster.restart()
    cluster.run(60)
    assert cluster.phase(claim) == "ready"
    assert cluster.refetch(claim).spec.deadline_at is None
    assert cluster.commands() == ["on"]
