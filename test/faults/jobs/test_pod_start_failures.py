"""The reason why a Job's pod cannot start or fails appears in statuses, events and `explain`."""

import pytest
from virtual.queries import job_commands

from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Group, NodeReclaim
from homelab_autoscaler.cli.commands.explain import format_explanation
from homelab_autoscaler.lifecycle.observation.heartbeat import HeartbeatTracker
from homelab_autoscaler.lifecycle.observation.identity import IdentityChecker
from homelab_autoscaler.lifecycle.observation.snapshot_readers import UncachedSnapshotReader
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.settings import Settings
from homelab_autoscaler.views.explain.slot import explain_slot
from homelab_autoscaler.views.text import CommandBuilder
from kube_sandbox.kubelet.runtime import NotReadyYetError, StartError

pytestmark = pytest.mark.faults


def start_job(cluster, command, **script):
    cluster.add_machine()
    cluster.set_power_script(command, "m", **script)
    claim = cluster.create_claim() if command == "on" else cluster.claim_and_wait_until_ready()
    if command == "off":
        cluster.delete_claim(claim)
    operation = "startup" if command == "on" else "shutdown"
    cluster.until("it has a pod", lambda: any(operation in pod.name for pod in cluster.pods()))
    return claim


def explain_output(cluster):
    heartbeat = HeartbeatTracker(cluster.client, cluster.clock, 40)
    snapshot = UncachedSnapshotReader(
        cluster.client, heartbeat, cluster.clock, Settings(), IdentityChecker.from_lists([], [])
    ).read("lab", "m")
    return format_explanation(explain_slot(snapshot, Settings(), CommandBuilder()), snapshot.now, verbose=True)


def places_missing(message, cluster, claim):
    """Return which of the claim, the slot, `explain` and the events do not contain the message."""
    places = {
        "claim": cluster.refetch(claim).status,
        "slot": cluster.slot().status,
        "explain": explain_output(cluster),
        "event": [entry.message for entry in cluster.reported],
    }
    return [place for place, content in places.items() if message not in str(content)]


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("command", "waiting", "reason"),
    [
        ("on", "ImagePullBackOff", "ImagePullBackOff"),
        ("on", "ContainerCreating", "FailedMount"),
        ("off", "CreateContainerError", "CreateContainerError"),
    ],
)
def test_waiting_reason_is_reported_immediately_and_again_when_job_fails(cluster, command, waiting, reason):
    claim = start_job(cluster, command, kubelet_error=NotReadyYetError("it is not there", waiting=waiting))
    message = f"{reason}: it is not there"
    cluster.run(8)
    assert places_missing(message, cluster, claim) == []
    assert "): cannot start" in explain_output(cluster)

    since = cluster.plane.server.store.revision
    cluster.run(100)
    assert cluster.refetch(claim).active
    assert not [
        item for item in cluster.writes(since) if item.name in {"m", claim.name} and item.subresource == "status"
    ]

    cluster.until("JobFailed is set", lambda: cluster.condition(cluster.slot(), "JobFailed"), within=300, step=5)
    assert message in cluster.condition(cluster.slot(), "JobFailed").message
    assert command not in job_commands(cluster)


def test_pool_is_degraded_while_a_job_lacks_its_secret(cluster):
    missing = NotReadyYetError('secret "ssh" not found', waiting="ContainerCreating")
    start_job(cluster, "on", kubelet_error=missing)
    cluster.run(8)
    assert cluster.get(Group, "pool").status.health == "degraded"
    cluster.set_power_script("on", "m")
    cluster.until("healthy", lambda: cluster.get(Group, "pool").status.health == "healthy", within=200, step=5)


def test_unschedulable_pod_is_reported_until_it_is_scheduled(cluster):
    cluster.add_machine()
    cluster.client.patch(CoreNode, "host", None, MergePatch({"spec": {"unschedulable": True}}))
    claim = cluster.create_claim()
    cluster.run(10)
    assert places_missing("Unschedulable: 0/", cluster, claim) == []
    cluster.client.patch(CoreNode, "host", None, MergePatch({"spec": {"unschedulable": None}}))
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    assert not any(cluster.condition(item, "Waiting") for item in (cluster.slot(), cluster.refetch(claim)))


@pytest.mark.parametrize(
    ("trouble", "state"),
    [(NotReadyYetError("not there", waiting="ImagePullBackOff"), "cannot start"), (StartError("not there"), "failed")],
)
@pytest.mark.matrix
def test_reclaim_job_reports_why_its_pod_does_not_start(cluster, trouble, state):
    cluster.set_power_script("leave", "m", kubelet_error=trouble)
    leave = {"image": "power", "command": ["leave", "m"], "timeoutSeconds": 30}
    cluster.add_machine(slot={"reclaimPodSpec": leave})
    cluster.claim_and_wait_until_ready()
    cluster.client.create_json(NodeReclaim, {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}}}, "lab")
    cluster.run(20)
    assert f"(reclaim): {state}" in explain_output(cluster)
    assert ": not there" in explain_output(cluster)
    assert ("JobCannotStart" in cluster.reasons("m")) == (state == "cannot start")
    cluster.run(250)
    cluster.restart()
    cluster.run(5)
    assert ": not there) on the last of 3 attempts" in explain_output(cluster)
