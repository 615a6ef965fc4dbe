"""Every row of the state machine's table has a scenario that checks the effects of the row's callbacks.

A scenario is a function that takes a cluster, causes one transition and asserts its effects. `SCENARIOS` maps the rows
to their scenarios, and the tests at the end run them.
"""

import pytest
from virtual.cluster import NAMESPACE, VirtualCluster
from virtual.queries import annotation_history
from virtual.request_hooks import RequestHook, is_job_creation

from homelab_api import names
from homelab_api.core import CoreNode, Job
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.lifecycle import fsm
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.settings import Settings
from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress

pytestmark = pytest.mark.faults

SETTINGS = Settings(
    job_timeout=20,
    monitor_poll=5,
    registration_wait=10,
    gate_timeout=10,
    uncordon_retry_max=5,
    deadline_slack=5,
    lock_timeout=60,
    min_stuck_time=60,
)


def row_id(row):
    return " ".join([row.trigger.value, row.source.value, *(condition.__name__ for condition in row.conditions)])


def run_scenario(scenario):
    with VirtualCluster(settings=SETTINGS) as cluster:
        cluster.start()
        scenario(cluster)


def is_locked(cluster):
    return names.ANNOTATION_LOCK in cluster.slot().metadata.annotations


def delete_jobs(cluster):
    for job in cluster.jobs():
        cluster.client.delete(Job, job.name, NAMESPACE, propagation="Background")


def expect_failed_claim(cluster, claim, reason, within):
    cluster.until("the claim fails", lambda: cluster.phase(claim) == "failed", within=within)
    assert cluster.reason(claim) == reason
    assert annotation_history(cluster, Node, "m", names.ANNOTATION_LOCK)[:2] == ["scale-up", None], "lock released"


def ready_claim(cluster):
    cluster.add_machine(boot_seconds=2, stop_seconds=1)
    claim = cluster.create_claim()
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=15)
    return claim


def begin_shutdown(cluster, **script):
    claim = ready_claim(cluster)
    cluster.set_power_script("off", "m", **script)
    cluster.delete_claim(claim)
    cluster.run(2)
    assert is_locked(cluster)
    return claim


def claim_powers_machine_on(cluster):
    cluster.add_machine()
    claim = cluster.create_claim()
    cluster.run(3)
    assert cluster.commands() == ["on"]
    assert cluster.phase(claim) == "booting"
    assert is_locked(cluster)


def usable_node_makes_claim_ready(cluster):
    ready_claim(cluster)
    assert not is_locked(cluster)


def startup_job_ends_after_claim_was_deleted(cluster):
    cluster.add_machine(boot_seconds=12)
    cluster.set_power_script("on", "m", seconds=5)
    claim = cluster.create_claim()
    cluster.run(2)
    cluster.kill_operator()  # A running operator would cancel the Job.
    cluster.delete_claim(claim)
    cluster.until("the Job succeeds", lambda: cluster.jobs()[0].succeeded, within=10)
    assert is_locked(cluster)
    cluster.start()
    cluster.run(3)
    assert None in annotation_history(cluster, Node, "m", names.ANNOTATION_LOCK)
    assert cluster.commands() == ["on"], "the machine does not respond yet"
    cluster.until("the shutdown", lambda: cluster.commands() == ["on", "off"], within=15, step=3)


def startup_job_fails(cluster):
    cluster.add_machine(never_boots=True)
    cluster.set_power_script("on", "m", code=1)
    expect_failed_claim(cluster, cluster.create_claim(), "StartupJobFailed", within=10)


def node_does_not_pass_readiness_gate(cluster):
    taint = {"key": "node.cilium.io/agent-not-ready", "effect": "NoExecute"}
    cluster.add_machine(boot_seconds=2, startup_taints=(taint,), startup_taints_clear=None)
    claim = cluster.create_claim()
    cluster.until("the Node registers", cluster.node, within=10)
    cordon = {"metadata": {"annotations": {names.ANNOTATION_CORDONED_BY: "drain"}}, "spec": {"unschedulable": True}}
    cluster.client.patch(CoreNode, "node-m", None, MergePatch(cordon))
    expect_failed_claim(cluster, claim, "ReadinessGateTimeout", within=30)
    assert annotation_history(cluster, CoreNode, "node-m", names.ANNOTATION_CORDONED_BY)[:1] == [None], "uncordoned"


def startup_job_times_out(cluster):
    cluster.add_machine(never_boots=True)
    cluster.set_power_script("on", "m", seconds=100)
    expect_failed_claim(cluster, cluster.create_claim(), "StartupJobTimeout", within=35)


def startup_is_stuck(cluster):
    cluster.add_machine(join_refused=True)
    claim = cluster.create_manual_claim("without-deadline")
    cluster.run(3)
    delete_jobs(cluster)
    expect_failed_claim(cluster, claim, "StuckTransition", within=SETTINGS.stuck_threshold() + 5)


def deleted_claim_drains_and_powers_off(cluster):
    claim = ready_claim(cluster)
    cluster.create_pod("app")
    cluster.delete_claim(claim)
    cluster.until("the power-off", lambda: cluster.commands() == ["on", "off"], within=40)
    assert "app" not in [pod.name for pod in cluster.pods()]


def interrupted_shutdown_continues_with_its_job(cluster):
    claim = ready_claim(cluster)
    crash = RequestHook(cluster, is_job_creation, kills_operator=True)
    cluster.delete_claim(claim)
    cluster.until("the crash", lambda: crash.triggered, within=5)
    cluster.restart()
    cluster.run(3)
    assert cluster.commands() == ["on", "off"]
    assert [job.name for job in cluster.jobs() if "shutdown" in job.name] == ["m-shutdown-1"]


def shutdown_job_ends_after_machine_is_off(cluster):
    begin_shutdown(cluster, seconds=10)
    cluster.kill_operator()
    cluster.until("the Node is not Ready", lambda: cluster.node().condition("Ready").status != "True", within=90)
    assert cluster.power() == "off"
    assert is_locked(cluster)
    assert all(job.succeeded for job in cluster.jobs())
    cluster.start()
    cluster.run(2)
    assert not is_locked(cluster)
    assert "endedAt" in cluster.slot().metadata.annotations[ShutdownProgress.annotation]


def expect_shutdown_warning(cluster, reason, within):
    cluster.until(reason, lambda: reason in cluster.reasons(), within=within)
    assert cluster.power() == "up"
    assert not is_locked(cluster)
    assert [claim.phase for claim in cluster.claims()] == ["ready"], "a failed shutdown ends no claim"


def shutdown_job_fails(cluster):
    begin_shutdown(cluster, commands_sent=0, code=1, seconds=4)
    expect_shutdown_warning(cluster, "ShutdownJobFailed", within=10)


def shutdown_job_times_out(cluster):
    begin_shutdown(cluster, commands_sent=0, seconds=100)
    expect_shutdown_warning(cluster, "ShutdownJobTimeout", within=35)


def shutdown_job_is_deleted(cluster):
    begin_shutdown(cluster, commands_sent=0, seconds=100)
    delete_jobs(cluster)
    expect_shutdown_warning(cluster, "JobDeleted", within=35)


SCENARIOS = {
    "StartNode shutdown guards_allow": claim_powers_machine_on,
    "JobCompleted startingup gate_passed": usable_node_makes_claim_ready,
    "JobCompleted startingup claim_released": startup_job_ends_after_claim_was_deleted,
    "JobFailed startingup": startup_job_fails,
    "JobTimeout startingup gate_timed_out": node_does_not_pass_readiness_gate,
    "JobTimeout startingup": startup_job_times_out,
    "ForceCleanup startingup": startup_is_stuck,
    "ShutdownNode ready guards_allow has_suspended_job": interrupted_shutdown_continues_with_its_job,
    "ShutdownNode ready guards_allow": deleted_claim_drains_and_powers_off,
    "JobCompleted shuttingdown": shutdown_job_ends_after_machine_is_off,
    "JobFailed shuttingdown": shutdown_job_fails,
    "JobTimeout shuttingdown": shutdown_job_times_out,
    "ForceCleanup shuttingdown": shutdown_job_is_deleted,
}
"""The keys are the trigger, source and conditions of a row."""


def test_every_transition_has_scenario():
    assert sorted(SCENARIOS) == sorted(map(row_id, fsm.TRANSITIONS))


@pytest.mark.parametrize("row", fsm.TRANSITIONS, ids=row_id)
@pytest.mark.matrix
def test_scenario_passes_with_complete_table(row):
    run_scenario(SCENARIOS[row_id(row)])
