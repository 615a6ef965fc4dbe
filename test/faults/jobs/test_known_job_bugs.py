"""Power Jobs that are deleted, lose their pod, never finish or have no safe node to run on.

Reproduces bug reports of other projects. See "Jobs" in docs/contributing/requirements/field-reports.md.
"""

import pytest

from homelab_api.core import CoreNode, Job, Pod
from homelab_api.v2alpha1 import SlotCondition
from homelab_autoscaler.runtime import MergePatch
from kube_sandbox.apiserver import Fault


def delete_jobs(cluster, *, finished_only=True):
    """Delete Jobs, as the TTL controller or a user would."""
    for job in cluster.jobs():
        if job.finished or not finished_only:
            cluster.client.delete(Job, job.name, "lab", propagation="Background")


@pytest.mark.slow
@pytest.mark.requirement("STATE-154", "FAULT-75", "FIELD-110")
@pytest.mark.parametrize("when", ["during the boot", "when ready", "during the shutdown"])
def test_deleted_finished_job_is_not_run_again(cluster, when):
    cluster.add_machine(stop_seconds=20)
    claim = cluster.create_claim()
    if when == "during the boot":
        cluster.until("the Job finished", lambda: any(job.succeeded for job in cluster.jobs()))
        delete_jobs(cluster)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    if when == "when ready":
        delete_jobs(cluster)
        cluster.operator.resync()
        cluster.run(900)
    cluster.delete_claim(claim)
    if when == "during the shutdown":
        cluster.until(
            "the Job finished", lambda: any(job.succeeded and "shutdown" in job.name for job in cluster.jobs())
        )
        cluster.run(1)
        delete_jobs(cluster)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    cluster.run(1800)
    power_offs = cluster.commands().count("off")
    assert cluster.commands().count("on") == 1
    if when == "during the shutdown":
        assert power_offs <= 2
    else:
        assert power_offs == 1
    assert cluster.power() == "off"


@pytest.mark.slow
@pytest.mark.requirement("FAULT-73", "FIELD-111")
@pytest.mark.parametrize("command", ["on", "off"])
def test_job_pod_lost_after_sending_command_is_not_replaced(cluster, command):
    cluster.add_machine()
    claim = cluster.create_claim()
    cluster.set_power_script(command, "m", seconds=60)
    if command == "off":
        cluster.until("ready", lambda: cluster.phase(claim) == "ready")
        cluster.delete_claim(claim)
    cluster.until("the command was sent", lambda: command in cluster.commands())
    pod = next(entry for entry in cluster.pods() if entry.status.phase == "Running")
    cluster.client.delete(Pod, pod.name, "lab", grace_period=0)
    cluster.scripts.scripts.clear()
    cluster.until("ended", lambda: cluster.phase(claim) in {"failed", "gone"})
    cluster.until("off", lambda: cluster.power() == "off", within=300)
    cluster.run(900)
    runs = [job_name for _, _, job_name in cluster.scripts.runs]
    assert len(runs) == len(set(runs)), "no Job ran twice"
    next_claim = cluster.claim_and_wait_until_ready()
    cluster.run(900)
    assert cluster.phase(next_claim) == "ready"
    assert cluster.commands()[-1] == "on", "the earlier shutdown must not power it off again"


@pytest.mark.exhaustive
@pytest.mark.requirement("CLAIM-217", "FAULT-74", "FIELD-112")
def test_shutdown_job_never_runs_on_pool_node_even_without_alternative(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.client.patch(CoreNode, "host", None, MergePatch({"spec": {"unschedulable": True}}))
    cluster.delete_claim(claim)
    cluster.run(1700)
    assert cluster.commands() == ["on"]
    assert cluster.condition(cluster.slot(), SlotCondition.NEEDS_HUMAN)
    cluster.client.patch(CoreNode, "host", None, MergePatch({"spec": {"unschedulable": None}}))
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    assert cluster.commands() == ["on", "off"]


@pytest.mark.requirement("CLAIM-83", "STATE-155", "FAULT-72", "FIELD-113")
def test_operator_times_out_job_when_job_controller_is_down(cluster):
    cluster.add_machine()
    cluster.set_power_script("on", "m", hangs=True)
    claim = cluster.create_claim()
    cluster.until("running", lambda: cluster.commands() == ["on"])
    cluster.plane.server.faults.add(Fault(kind="error", user="*job-controller*"))
    cluster.until("failed", lambda: cluster.phase(claim) == "failed", within=400)
    assert cluster.reason(claim) == "StartupJobTimeout"
    cluster.plane.server.faults.clear()
    cluster.until("powered off", lambda: cluster.phase(claim) == "failed" and cluster.power() == "off", within=300)
    assert not [pod for pod in cluster.pods() if "startup" in pod.name]
    assert cluster.phase(claim) == "failed"
    assert cluster.commands() == ["on", "off"]
