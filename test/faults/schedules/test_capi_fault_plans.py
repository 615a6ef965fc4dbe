"""A sample of the fault plans for Cluster API schedules.

FAULTS_SEED selects a different sample, and `make faults` runs all plans.
"""

import os
from dataclasses import replace

import pytest
from capi import scenarios
from harness.faults.injector import Fault
from harness.faults.plans import generate_plans, record_baseline, run_plan
from virtual.cluster import run_sync
from virtual.runner import VirtualRunner

from homelab_api.fivespot.v1alpha1 import ScheduledMachine
from homelab_autoscaler.runtime import MergePatch
from kube_sandbox.apimachinery import resources

pytestmark = pytest.mark.faults

SEED = os.environ.get("FAULTS_SEED", "0")
SAMPLE = scenarios.CAPI_SCENARIOS[sum(SEED.encode()) % 5 :: 5]


@pytest.mark.slow
@pytest.mark.requirement("SCHEDULE-50")
@pytest.mark.parametrize("story", SAMPLE, ids=str)
def test_fault_at_write_gives_same_result_as_clean_run(story):
    world, fault = VirtualRunner(), list(Fault)[SAMPLE.index(story) % len(Fault)]
    clean = record_baseline(world, story, times=1)
    result = run_plan(
        world, story, clean, min(generate_plans(clean, [fault], reports=True), key=lambda plan: plan.sample_rank(SEED))
    )
    assert result.triggered
    assert not result.problems, str(result)


def test_invariant_checks_detect_misbehaving_manager():
    def misbehaves(site):
        manager, kinds = site.plane.server.local("homelab:manager"), site.kinds
        for kind in (kinds.bootstrap, kinds.machine):
            run_sync(manager.delete(resources.path(kind, "lab", "web")))
        scenarios.killed(site)
        site.kill()
        site._admin("create", kinds.bootstrap, {"metadata": {"name": "web"}, "spec": {}})
        site.run(70)
        site.client.patch(ScheduledMachine, "web", "lab", MergePatch({"metadata": {"finalizers": None}}))
        scenarios.deleted(site)

    assert VirtualRunner().run(
        replace(scenarios.CAPI_SCENARIOS[0], before=scenarios.serving, run=misbehaves)
    ).violations == [
        "a part goes before its Machine",
        "a part outlives its ScheduledMachine",
        "ended without a wish",
        "it stays outside its window",
        "made outside its window",
        "made (2, 1, 1) times",
    ]
