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

from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_autoscaler.runtime import MergePatch
from kube_sandbox.apimachinery import resources

pytestmark = pytest.mark.faults

SEED = os.environ.get("FAULTS_SEED", "0")
SAMPLE = scenarios.CAPI_SCENARIOS[sum(SEED.encode()) % 5 :: 5]
"""Every fifth scenario, starting at one that the seed selects."""


@pytest.mark.slow
@pytest.mark.requirement("SCHEDULE-50")
@pytest.mark.parametrize("scenario", SAMPLE, ids=str)
def test_fault_at_write_gives_same_result_as_clean_run(scenario):
    runner = VirtualRunner()
    fault = list(Fault)[SAMPLE.index(scenario) % len(Fault)]
    baseline = record_baseline(runner, scenario, times=1)
    result = run_plan(
        runner,
        scenario,
        baseline,
        min(generate_plans(baseline, [fault], status_writes=True), key=lambda plan: plan.sample_rank(SEED)),
    )
    assert result.triggered
    assert not result.problems, str(result)


def test_invariant_checks_detect_misbehaving_manager():
    def misbehaves(cluster):
        manager, kinds = cluster.plane.server.local("homelab:manager"), cluster.kinds
        for kind in (kinds.bootstrap, kinds.machine):
            run_sync(manager.delete(resources.path(kind, "lab", "web")))
        scenarios.kill_switch_set(cluster)
        cluster.kill_operator()
        cluster._create_as_admin(kinds.bootstrap, {"metadata": {"name": "web"}, "spec": {}})
        cluster.run(70)
        cluster.client.patch(ScheduledMachine, "web", "lab", MergePatch({"metadata": {"finalizers": None}}))
        scenarios.deleted(cluster)

    assert VirtualRunner().run(
        replace(scenarios.CAPI_SCENARIOS[0], before=scenarios.running, run=misbehaves)
    ).violations == [
        "an object is deleted before its Machine",
        "an object outlives its ScheduledMachine",
        "the Machine is deleted during its window",
        "the objects remain after the window",
        "unexpected create outside the window",
        "created (2, 1, 1) times",
    ]
