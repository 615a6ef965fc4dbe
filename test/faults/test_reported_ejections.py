"""Machines cleared at once, as people reported them: docs/field-reports.md, kind force-eject-storage. Virtual time."""

import json

import pytest

from homelab_api import names
from homelab_api.core import CoreNode, Pod, VolumeAttachment
from homelab_api.v2alpha1 import NodeReclaim
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults

OUT_OF_SERVICE = "node.kubernetes.io/out-of-service"


def take(cluster):
    marks = {
        names.ANNOTATION_RECLAIM_REQUESTED: "true",
        names.ANNOTATION_RECLAIM_REQUESTED_AT: "2026-03-04T10:00:00Z",
    }
    cluster.client.patch(CoreNode, "node-m", None, MergePatch({"metadata": {"annotations": marks}}))


def held(cluster):
    found = cluster.get(NodeReclaim, "m")
    return found is not None and found.status.phase == "Held"


def deletes(cluster, pod):
    """When, and with how many seconds, the operator deletes that pod from now on."""
    found = []

    def note(method, target, body):
        if method == "DELETE" and target.partition("?")[0].endswith(f"/pods/{pod}"):
            found.append((cluster.seconds, json.loads(body)["gracePeriodSeconds"]))

    cluster.operator.client.transport.before = note
    return found


@pytest.mark.slow
@pytest.mark.requirement("RECLAIM-20", "FIELD-182")
def test_nobody_is_told_that_a_machine_is_off_which_was_cleared_and_runs_on(cluster):
    cluster.machine(slot={"killIfCommands": ["steam"]})
    cluster.ready()
    cluster.pod("database")
    volume = {"attacher": "csi.example", "nodeName": "node-m", "source": {"persistentVolumeName": "pvc-1"}}
    cluster.client.create_json(VolumeAttachment, {"metadata": {"name": "csi-1"}, "spec": volume}, None)
    take(cluster)
    cluster.until("held", lambda: held(cluster), within=60)
    (said,) = (one for one in cluster.get(NodeReclaim, "m").status.conditions if one.type == "PodsGone")
    assert (said.status, said.message) == ("False", "still there: the VolumeAttachment of pvc-1")
    cluster.run(1800)
    assert cluster.get(VolumeAttachment, "csi-1", None) is not None, "its kubelet detaches, and nobody else"
    assert OUT_OF_SERVICE not in [taint.key for taint in cluster.node().spec.taints]
    assert cluster.commands() == ["on"]


@pytest.mark.slow
@pytest.mark.requirement("FIELD-183")
def test_a_pod_has_a_second_for_its_mounts_and_is_gone_when_its_kubelet_says_so(cluster):
    cluster.machine(slot={"killIfCommands": ["steam"]})
    cluster.ready()
    cluster.pod("database")
    asked = deletes(cluster, "database")
    take(cluster)
    cluster.until("held", lambda: held(cluster), within=60)
    assert cluster.get(Pod, "database") is None
    assert [grace for _, grace in asked] == [1]


@pytest.mark.requirement("FIELD-183")
def test_a_pod_whose_kubelet_hangs_goes_without_a_grace_only_ten_seconds_after_its_end(cluster):
    cluster.machine(slot={"killIfCommands": ["steam"]})
    cluster.ready()
    cluster.pod("database")
    asked = deletes(cluster, "database")
    cluster.call_in_loop(lambda: cluster.at("m").crash())
    take(cluster)
    cluster.until("held", lambda: held(cluster), within=60)
    (first, second) = asked
    assert (first[1], second[1]) == (1, 0)
    assert second[0] - first[0] >= 11


@pytest.mark.slow
@pytest.mark.requirement("FIELD-185")
def test_a_machine_that_lost_its_power_in_a_drain_is_ready_by_what_its_kubelet_says_anew(cluster):
    cluster.group(deleteNodeObjects=False)
    cluster.machine()
    first = cluster.ready()
    cluster.pod("stale")
    cluster.create_pdb("never", {"app": "stale"})
    cluster.delete_claim(first)
    cluster.until("cordoned", lambda: cluster.node().spec.unschedulable, step=0.2)
    cluster.call_in_loop(lambda: cluster.at("m").cut_power())
    cluster.until("gone", lambda: cluster.phase(first) == "gone")
    assert cluster.get(Pod, "stale") is not None
    second = cluster.claim()
    while cluster.power() != "up":
        assert cluster.phase(second) != "ready", "by what the node said before the cut"
        cluster.run(1)
    cluster.until("ready", lambda: cluster.phase(second) == "ready", within=60)
    assert not cluster.node().spec.unschedulable


@pytest.mark.slow
@pytest.mark.requirement("RECLAIM-19")
def test_how_long_a_pod_may_outstay_its_end_is_a_setting(cluster):
    cluster.settings = cluster.settings.model_copy(update={"eject_force_after": 2.0})
    cluster.restart()
    cluster.machine(slot={"killIfCommands": ["steam"]})
    cluster.ready()
    cluster.pod("database")
    cluster.call_in_loop(lambda: cluster.at("m").crash())
    take(cluster)
    cluster.until("gone", lambda: cluster.get(Pod, "database") is None, within=6)
