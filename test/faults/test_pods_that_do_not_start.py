"""What Kubernetes knows of a Job's pod that does not start, or fails, is said wherever a person looks."""

import pytest
from virtual.queries import job_commands

from homelab_api.core import CoreNode, Job
from homelab_api.v2alpha1 import NodeReclaim
from homelab_autoscaler.lifecycle.node.heartbeat import HeartbeatTracker
from homelab_autoscaler.lifecycle.node.identity import MachineIdentifier
from homelab_autoscaler.lifecycle.snapshot_readers import UncachedSnapshotReader
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.settings import Settings
from homelab_autoscaler.views.explain import explain_slot
from kube_sandbox.kubelet.runtime import NotReadyYetError, StartError

pytestmark = pytest.mark.faults


def begin(cluster, command, **script):
    cluster.machine()
    cluster.script(command, "m", **script)
    claim = cluster.claim() if command == "on" else cluster.ready()
    if command == "off":
        cluster.delete_claim(claim)
    kind = "startup" if command == "on" else "shutdown"
    cluster.until("it has a pod", lambda: any(kind in pod.name for pod in cluster.pods()))
    return claim


def explanation(cluster):
    pulse = HeartbeatTracker(cluster.client, cluster.clock, 40)
    scope = UncachedSnapshotReader(cluster.client, pulse, cluster.clock, 60, MachineIdentifier.from_lists([], [])).read(
        "lab", "m"
    )
    return "\n".join(line.text for line in explain_slot(scope, Settings()))


def silent_about(words, cluster, claim):
    places = {
        "claim": cluster.refetch(claim).status,
        "slot": cluster.slot().status,
        "explain": explanation(cluster),
        "event": [entry.message for entry in cluster.reported],
    }
    return [place for place, said in places.items() if words not in str(said)]


@pytest.mark.slow
@pytest.mark.requirement("FIELD-2")
@pytest.mark.parametrize(
    ("command", "waiting", "reason"),
    [
        ("on", "ImagePullBackOff", "ImagePullBackOff"),
        ("on", "CreateContainerConfigError", "CreateContainerConfigError"),
        ("on", "ContainerCreating", "FailedMount"),
        ("off", "CreateContainerError", "CreateContainerError"),
    ],
)
def test_the_reason_is_said_at_once_and_the_verdict_comes_with_the_end(cluster, command, waiting, reason):
    claim = begin(cluster, command, trouble=NotReadyYetError("it is not there", waiting=waiting))
    words = f"{reason}: it is not there"
    cluster.run(8)
    assert silent_about(words, cluster, claim) == []
    assert "): cannot start" in explanation(cluster)

    since = cluster.plane.server.store.revision
    cluster.run(100)
    assert cluster.refetch(claim).live
    assert not [one for one in cluster.writes(since) if one.name in {"m", claim.name} and one.subresource == "status"]

    cluster.until("the end", lambda: cluster.condition(cluster.slot(), "JobFailed"), within=300, step=5)
    assert words in cluster.condition(cluster.slot(), "JobFailed").message
    assert command not in job_commands(cluster)


@pytest.mark.slow
@pytest.mark.requirement("FIELD-3")
@pytest.mark.parametrize("command", ["on", "off"])
def test_a_wrong_command_is_told_in_the_words_of_the_runtime(cluster, command):
    claim = begin(cluster, command, trouble=StartError("ipmitol: no such program"))
    cluster.run(8)
    assert silent_about("StartError (exit code 128): ipmitol: no such program", cluster, claim) == []
    cluster.script(command, "m")
    cluster.until("it is off", lambda: not any(one.committed for one in cluster.claims()), step=5)
    cluster.ready()
    assert cluster.condition(cluster.slot(), "JobFailed") is None


@pytest.mark.requirement("FIELD-2")
def test_a_pod_that_no_node_takes_says_so_until_one_does(cluster):
    cluster.machine()
    cluster.client.patch(CoreNode, "host", None, MergePatch({"spec": {"unschedulable": True}}))
    claim = cluster.claim()
    cluster.run(10)
    assert silent_about("Unschedulable: 0/", cluster, claim) == []
    cluster.client.patch(CoreNode, "host", None, MergePatch({"spec": {"unschedulable": None}}))
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    assert not any(cluster.condition(one, "Waiting") for one in (cluster.slot(), cluster.refetch(claim)))


@pytest.mark.parametrize(
    ("trouble", "state"),
    [(NotReadyYetError("not there", waiting="ImagePullBackOff"), "cannot start"), (StartError("not there"), "failed")],
)
def test_the_job_by_which_a_machine_leaves_says_why_too(cluster, trouble, state):
    cluster.script("leave", "m", trouble=trouble)
    leave = {"image": "power", "command": ["leave", "m"], "timeoutSeconds": 30}
    cluster.ready(cluster.machine(slot={"reclaimPodSpec": leave}))
    cluster.client.create_json(NodeReclaim, {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}}}, "lab")
    cluster.run(20)
    assert f"(reclaim): {state}" in explanation(cluster)
    assert ": not there" in explanation(cluster)
    assert ("JobCannotStart" in cluster.reasons("m")) == (state == "cannot start")
    cluster.run(250)
    cluster.restart()
    cluster.run(5)
    assert ": not there), and so did 2 before it" in explanation(cluster)


@pytest.mark.slow
def test_a_shutdown_job_that_the_manager_has_to_end_keeps_its_reason(cluster):
    begin(cluster, "off", image_missing=True)
    (job,) = (job for job in cluster.jobs() if not job.finished)
    cluster.client.patch(Job, job.name, "lab", MergePatch({"spec": {"activeDeadlineSeconds": 9000}}))
    cluster.until("the end", lambda: cluster.condition(cluster.slot(), "JobFailed"), within=400, step=5)
    assert "ImagePullBackOff" in cluster.condition(cluster.slot(), "JobFailed").message
