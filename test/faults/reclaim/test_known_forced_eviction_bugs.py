"""Forced pod removal on nodes with attached storage. Runs on virtual time.

Reproduces bug reports of other projects. See "Forced pod deletion and storage" in
test/field-reports.md.
"""

import json

import pytest

from homelab_api import names
from homelab_api.core import CoreNode, Pod, VolumeAttachment
from homelab_api.v2alpha1 import NodeReclaim
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults

OUT_OF_SERVICE = "node.kubernetes.io/out-of-service"


def request_reclaim(cluster):
    annotations = {
        names.ANNOTATION_RECLAIM_REQUESTED: "true",
        names.ANNOTATION_RECLAIM_REQUESTED_AT: "2026-03-04T10:00:00Z",
    }
    cluster.client.patch(CoreNode, "node-m", None, MergePatch({"metadata": {"annotations": annotations}}))


def is_reclaimed(cluster):
    found = cluster.get(NodeReclaim, "m")
    return found is not None and found.status.phase == "Held"


def record_pod_deletes(cluster, pod):
    """Return a list that collects (time, grace period in seconds) for each later delete of the pod."""
    found = []

    def record(method, target, body):
        if method == "DELETE" and target.partition("?")[0].endswith(f"/pods/{pod}"):
            found.append((cluster.seconds, json.loads(body)["gracePeriodSeconds"]))

    cluster.operator.client.transport.before = record
    return found


@pytest.mark.exhaustive
def test_reclaim_does_not_force_detach_volumes_or_taint_node_out_of_service(cluster):
    cluster.add_machine(slot={"killIfCommands": ["steam"]})
    cluster.claim_and_wait_until_ready()
    cluster.create_pod("database")
    volume = {"attacher": "csi.example", "nodeName": "node-m", "source": {"persistentVolumeName": "pvc-1"}}
    cluster.client.create_json(VolumeAttachment, {"metadata": {"name": "csi-1"}, "spec": volume}, None)
    deletes_sent = record_pod_deletes(cluster, "database")
    request_reclaim(cluster)
    cluster.until("reclaimed", lambda: is_reclaimed(cluster), within=60)
    assert cluster.get(Pod, "database") is None
    assert [grace for _, grace in deletes_sent] == [1]
    (condition,) = (entry for entry in cluster.get(NodeReclaim, "m").status.conditions if entry.type == "PodsGone")
    assert (condition.status, "pvc-1" in condition.message) == ("False", True)
    cluster.run(1800)
    assert cluster.get(VolumeAttachment, "csi-1", None) is not None, "only the kubelet may release the volume"
    assert OUT_OF_SERVICE not in [taint.key for taint in cluster.node().spec.taints]
    assert cluster.commands() == ["on"]


@pytest.mark.exhaustive
def test_pod_is_force_deleted_ten_seconds_after_grace_period_when_kubelet_hangs(cluster):
    cluster.add_machine(slot={"killIfCommands": ["steam"]})
    cluster.claim_and_wait_until_ready()
    cluster.create_pod("database")
    deletes_sent = record_pod_deletes(cluster, "database")
    cluster.call_in_loop(cluster.simulated_machine("m").crash)
    request_reclaim(cluster)
    cluster.until("reclaimed", lambda: is_reclaimed(cluster), within=60)
    (deleted_at, grace_period), (forced_at, forced_grace_period) = deletes_sent
    assert (grace_period, forced_grace_period) == (1, 0)
    assert forced_at - deleted_at >= grace_period + 10


@pytest.mark.exhaustive
def test_stale_ready_condition_is_ignored_after_power_loss_during_drain(cluster):
    cluster.apply_group(nodeObjects="Keep")
    cluster.add_machine()
    first = cluster.claim_and_wait_until_ready()
    cluster.create_pod("stale")
    cluster.create_pdb("never", {"app": "stale"})
    cluster.delete_claim(first)
    cluster.until("cordoned", lambda: cluster.node().spec.unschedulable, step=0.2)
    cluster.call_in_loop(cluster.simulated_machine("m").cut_power)
    cluster.until("gone", lambda: cluster.phase(first) == "gone")
    assert cluster.get(Pod, "stale") is not None
    second = cluster.create_claim()
    while cluster.power() != "up":
        assert cluster.phase(second) != "ready", "the Ready condition predates the power loss"
        cluster.run(1)
    cluster.until("ready", lambda: cluster.phase(second) == "ready", within=60)
    assert not cluster.node().spec.unschedulable


@pytest.mark.slow
def test_force_delete_delay_is_configurable(cluster):
    cluster.settings = cluster.settings.model_copy(update={"eject_force_after": 2.0})
    cluster.restart()
    cluster.add_machine(slot={"killIfCommands": ["steam"]})
    cluster.claim_and_wait_until_ready()
    cluster.create_pod("database")
    cluster.call_in_loop(cluster.simulated_machine("m").crash)
    request_reclaim(cluster)
    cluster.until("gone", lambda: cluster.get(Pod, "database") is None, within=6)
