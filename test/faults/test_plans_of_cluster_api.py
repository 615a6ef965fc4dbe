"""A sample of the fault plans of Cluster API; FAULTS_SEED chooses another one, and `make faults` runs them all."""

import os
from dataclasses import replace

import pytest
from lab.interposer import Fault
from lab.plans import judge, plans, recorded
from scheduled import stories
from virtual.cluster import at_once
from virtual.telling import VirtualWorld

from homelab_api.fivespot.v1alpha1 import ScheduledMachine
from homelab_autoscaler.runtime import MergePatch
from kube_sandbox import resources

pytestmark = pytest.mark.faults

SEED = os.environ.get("FAULTS_SEED", "0")
SAMPLE = stories.OF_CLUSTER_API[sum(SEED.encode()) % 5 :: 5]


@pytest.mark.slow
@pytest.mark.requirement("SCHEDULE-50")
@pytest.mark.parametrize("story", SAMPLE, ids=str)
def test_a_manager_that_breaks_at_a_write_ends_where_a_clean_run_ends(story):
    world, fault = VirtualWorld(), list(Fault)[SAMPLE.index(story) % len(Fault)]
    clean = recorded(world, story, times=1)
    verdict = judge(world, story, clean, min(plans(clean, [fault], reports=True), key=lambda plan: plan.share(SEED)))
    assert verdict.struck
    assert not verdict.problems, str(verdict)


def test_each_guarantee_sees_a_manager_that_breaks_it():
    def misbehaves(site):
        manager, kinds = site.plane.server.local("homelab:manager"), site.kinds
        for kind in (kinds.bootstrap, kinds.machine):
            at_once(manager.delete(resources.path(kind, "lab", "web")))
        stories.killed(site)
        site.kill()
        site._admin("create", kinds.bootstrap, {"metadata": {"name": "web"}, "spec": {}})
        site.run(70)
        site.client.patch(ScheduledMachine, "web", "lab", MergePatch({"metadata": {"finalizers": None}}))
        stories.deleted(site)

    assert VirtualWorld().tell(
        replace(stories.OF_CLUSTER_API[0], before=stories.serving, tell=misbehaves)
    ).violations == [
        "a part goes before its Machine",
        "a part outlives its ScheduledMachine",
        "ended without a wish",
        "it stays outside its window",
        "made outside its window",
        "made (2, 1, 1) times",
    ]
