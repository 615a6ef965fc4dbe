"""Power Jobs that lose their pod, never finish or have no safe node to run on.

Reproduces bug reports of other projects. See "Jobs" in test/field-reports.md.
"""

import pytest

from homelab_api.core import CoreNode, Pod
from homelab_api.v2alpha1 import SlotCondition
from homelab_autoscaler.runtime import MergePatch
from kube_sandbox.apiserver import Fault


@pytest.mark.exhaustive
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
    if command == "on":
        cluster.until("ready", lambda: cluster.phase(claim) == "ready")
        cluster.delete_claim(claim)
    cluster.until("ended", lambda: cluster.phase(claim) == "gone")
    cluster.until("off", lambda: cluster.power() == "off", within=300)
    cluster.run(900)
    runs = [job_name for _, _, job_name in cluster.scripts.runs]
    assert len(runs) == len(set(runs)), "no Job ran twice"
    next_claim = cluster.claim_and_wait_until_ready()
    cluster.run(900)
    assert cluster.phase(next_claim) == "ready"
    assert cluster.commands()[-1] == "on", "the earlier shutdown must not power it off again"


@pytest.mark.exhaustive
def test_shutdown_job_never_runs_on_pool_node_even_without_alternative(cluster):
    cluster.add_machine(slot={"shutdownPodSpec": {"image": "power", "command": ["off", "m"], "timeoutSeconds": 30}})
    claim = cluster.claim_and_wait_until_ready()
    cluster.client.patch(CoreNode, "host", None, MergePatch({"spec": {"unschedulable": True}}))
    cluster.delete_claim(claim)
    cluster.run(900)
    assert cluster.commands() == ["on"]
    assert cluster.condition(cluster.slot(), SlotCondition.NEEDS_HUMAN)
    cluster.client.patch(CoreNode, "host", None, MergePatch({"spec": {"unschedulable": None}}))
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    assert cluster.commands() == ["on", "off"]


@pytest.mark.exhaustive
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
