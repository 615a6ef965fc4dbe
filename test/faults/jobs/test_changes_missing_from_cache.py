"""Uncached reads just before and after a Job is unsuspended find the changes that the caches do not show yet."""

import pytest
from virtual.cluster import NAMESPACE
from virtual.operator import pause_watch_events
from virtual.queries import field_history
from virtual.request_hooks import RequestHook

from homelab_api import names
from homelab_api.core import Job
from homelab_api.v2alpha1 import NodeClaim, NodeReclaim
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults


def start_up(cluster):
    cluster.create_claim()


def shut_down(cluster):
    cluster.claim_and_wait_until_ready()
    modes.set_off(Actor(cluster.client, cluster.clock), cluster.slot(), None)


def leave_cluster(cluster):
    cluster.claim_and_wait_until_ready()
    reclaim(cluster)


def add_claim(cluster):
    cluster.create_manual_claim("new")


def replace_claim(cluster):
    (claim,) = cluster.claims()
    cluster.client.patch(NodeClaim, claim.name, NAMESPACE, MergePatch({"metadata": {"finalizers": []}}))
    cluster.delete_claim(claim)
    # The claim controller runs in parallel, so it may already have admitted the new claim.
    cluster.client.patch_status(cluster.create_manual_claim("new"), {"phase": "pending", "attempt": 1})


def reclaim(cluster):
    cluster.client.create_json(NodeReclaim, {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}}}, NAMESPACE)


def request_reclaim(cluster):
    cluster.annotate(cluster.node(), {names.ANNOTATION_RECLAIM_REQUESTED: "true"})


def return_machine(cluster):
    cluster.client.delete(NodeReclaim, "m", NAMESPACE)


@pytest.mark.parametrize(
    ("begin", "change"),
    [
        (start_up, add_claim),
        (start_up, replace_claim),
        (start_up, reclaim),
        (shut_down, request_reclaim),
        (leave_cluster, return_machine),
    ],
)
def test_job_is_not_unsuspended_if_its_reason_ends_after_its_creation(cluster, begin, change):
    leave = {"image": "power", "command": ["leave", "m"]}
    cluster.add_machine(boot_seconds=2, slot={"killIfCommands": ["steam"], "reclaimPodSpec": leave})
    begin(cluster)
    created = []

    def begins_uncached_check(method, target, _):
        created[:] = (job for job in cluster.jobs() if not job.finished)
        return bool(created) and (method, target.rpartition("/")[2]) == ("GET", "m")

    RequestHook(cluster, begins_uncached_check, before=True, action=lambda: change(cluster))
    cluster.until("the Job is created", lambda: created, within=30)
    (job,) = created
    assert False not in field_history(cluster, Job, job.name, "spec.suspend")


def test_shutdown_job_is_stopped_if_reclaim_arrives_while_it_is_unsuspended(cluster):
    cluster.add_machine(boot_seconds=2)
    shut_down(cluster)
    hook = RequestHook(
        cluster, lambda method, target, _: method == "PATCH" and "/jobs/" in target, action=lambda: reclaim(cluster)
    )
    with pause_watch_events(cluster.operator, NodeReclaim):
        cluster.run(5)
    assert hook.triggered
    assert cluster.commands() == ["on"]
