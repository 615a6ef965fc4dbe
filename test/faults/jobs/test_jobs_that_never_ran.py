"""A Job whose container never ran sent no power command.

No boot is awaited after such a startup Job, and such a shutdown Job is no evidence that the machine is off.
"""

import pytest
from virtual.queries import job_commands

from homelab_api.core import CoreNode, Pod
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.boot import Boot
from kube_sandbox.kubelet.runtime import NotReadyYetError

pytestmark = pytest.mark.faults


def find_job_pod(cluster, operation):
    return next((pod for pod in cluster.pods() if operation in pod.name), None)


def created_shutdown_jobs(cluster):
    job_names = [write.name for write in cluster.writes() if (write.resource, write.verb) == ("jobs", "create")]
    return [name for name in job_names if "shutdown" in name]


@pytest.mark.exhaustive
def test_startup_pod_that_vanished_during_downtime_counts_as_having_run(cluster):
    cluster.add_machine()
    cluster.set_power_script("on", "m", image_missing=True)
    claim = cluster.create_claim()
    cluster.run(60)
    cluster.kill_operator()
    cluster.run(300)
    cluster.start()
    cluster.until("finalizer removed", lambda: not any(entry.committed for entry in cluster.claims()), within=600)
    assert cluster.reason(claim) == "StartupJobTimeout"
    assert (job_commands(cluster), Boot.read(cluster.slot()).has_failed_boot) == ([], True)


@pytest.mark.slow
def test_force_deleted_running_pod_counts_as_having_run(cluster):
    cluster.add_machine(never_boots=True)
    cluster.set_power_script("on", "m", hangs=True)
    claim = cluster.create_claim()
    cluster.until("running", lambda: "on" in job_commands(cluster), within=60)
    cluster.run(5)
    cluster.client.delete(Pod, find_job_pod(cluster, "startup").name, "lab", grace_period=0)
    cluster.until("failed", lambda: cluster.phase(claim) == "failed", within=600)
    cluster.until("finalizer removed", lambda: not cluster.refetch(claim).committed, within=600)
    assert (job_commands(cluster), Boot.read(cluster.slot()).has_failed_boot) == (["on"], True)


@pytest.mark.exhaustive
def test_shutdown_job_that_never_ran_confirms_no_power_off(cluster):
    """The heartbeat has stopped, but a shutdown Job that never ran cannot confirm the power-off."""
    cluster.add_machine(slot={"shutdownPodSpec": {"image": "power", "command": ["off", "m"], "timeoutSeconds": 30}})
    claim = cluster.claim_and_wait_until_ready()
    cluster.set_power_script("off", "m", image_missing=True)
    cluster.call_in_loop(cluster.simulated_machine("m").cut_power)
    cluster.run(100)
    modes.set_off(Actor(cluster.client, cluster.clock), cluster.slot(), None, force=True)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=2400)
    assert created_shutdown_jobs(cluster) == ["m-shutdown-1"]
    assert not Boot.read(cluster.slot()).command.may_take_effect
    assert (cluster.slot().status.display_status, cluster.node() is None) == ("Problem", False)


@pytest.mark.exhaustive
def test_boot_with_a_missing_image_reports_the_cause_early_and_needs_no_shutdown(cluster):
    cluster.add_machine(slot={"startupPodSpec": {"image": "power", "command": ["on", "m"], "timeoutSeconds": 30}})
    cluster.set_power_script("on", "m", image_missing=True)
    claim = cluster.create_claim()
    assert cluster.until("reported", lambda: "JobCannotStart" in cluster.reasons(), within=30) == 2
    cluster.until("finalizer removed", lambda: not cluster.refetch(claim).committed, within=60)
    assert cluster.reason(claim) == "StartupJobTimeout"
    assert job_commands(cluster) == []
    assert created_shutdown_jobs(cluster) == []


@pytest.mark.parametrize(
    ("waiting", "host", "seconds", "is_awaited"),
    [
        ("ImagePullBackOff", "ready", 5, False),
        ("ImagePullBackOff", "unreachable", 5, True),
        ("ContainerCreating", "ready", 5, True),
        ("ContainerCreating", "ready", 25, False),
        ("ContainerCreating", "cordoned", 5, False),
    ],
)
@pytest.mark.matrix
def test_cancelled_boot_is_awaited_only_if_its_pod_may_have_started(cluster, waiting, host, seconds, is_awaited):
    """The claim is deleted after `seconds`. It waits for the boot unless the pod is known not to have started."""
    cluster.add_machine()
    cluster.set_power_script("on", "m", kubelet_error=NotReadyYetError("not yet", waiting=waiting))
    cluster.client.patch(CoreNode, "host", None, MergePatch({"spec": {"unschedulable": host == "cordoned"}}))
    claim = cluster.create_claim()
    cluster.run(seconds)
    (event,) = (entry for entry in cluster.reported if entry.reason == "JobCannotStart" and entry.name == "m")
    assert ("Unschedulable" if host == "cordoned" else ": not yet") in event.message
    if host == "unreachable":
        unknown = {"type": "Ready", "status": "Unknown", "reason": "NodeStatusUnknown"}
        cluster.client.patch_status(cluster.get(CoreNode, "host", None), {"conditions": [unknown]})
    cluster.delete_claim(claim)
    cluster.run(30)
    assert (created_shutdown_jobs(cluster), cluster.phase(claim) != "gone") == ([], is_awaited)
