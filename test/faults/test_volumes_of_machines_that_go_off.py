"""Volumes are detached cleanly only while the kubelet lives: what waits for them, how long, and what is said."""

import pytest
from virtual.request_hooks import RequestHook, is_job_creation

from homelab_api.core import CoreNode, PersistentVolumeClaim, Pod, VolumeAttachment
from homelab_api.v2alpha1 import SlotCondition
from kube_sandbox.apiserver import Fault

pytestmark = pytest.mark.faults


def attach(cluster, volume, node="node-m"):
    body = {
        "metadata": {"name": f"csi-{volume}-{node}"},
        "spec": {"attacher": "csi.example", "nodeName": node, "source": {"persistentVolumeName": volume}},
    }
    cluster.client.create_json(VolumeAttachment, body, None)


def detach(cluster, volume, node="node-m"):
    cluster.client.delete(VolumeAttachment, f"csi-{volume}-{node}")


def daemon(cluster, volume):
    """A pod of a DaemonSet with this volume; the GC needs no owner that exists, for it is told of none."""
    claim = {"metadata": {"name": "data"}, "spec": {"volumeName": volume, "accessModes": ["ReadWriteOnce"]}}
    cluster.client.create_json(PersistentVolumeClaim, claim, "lab")
    body = {
        "metadata": {"name": "agent", "annotations": {"kubernetes.io/config.mirror": "here"}},
        "spec": {
            "nodeName": "node-m",
            "containers": [{"name": "c", "image": "agent"}],
            "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}],
        },
    }
    cluster.client.create_json(Pod, body, "lab")


def said(cluster):
    return [entry.message for entry in cluster.reported if entry.reason == "VolumesAttached"]


def off(cluster, within=300):
    return cluster.until("off", lambda: "off" in cluster.commands(), within=within)


@pytest.fixture
def withdrawn(cluster):
    """Its volumes are attached before its claim is withdrawn."""

    def make(*volumes):
        cluster.machine()
        claim = cluster.ready()
        for volume in volumes:
            attach(cluster, volume)
        cluster.delete_claim(claim)
        return claim

    return make


@pytest.mark.requirement("FIELD-155", "FIELD-182")
def test_the_power_off_waits_for_a_volume_whose_pod_has_left_and_comes_when_it_is_detached(cluster, withdrawn):
    claim = withdrawn("pvc-1")
    cluster.run(20)
    assert cluster.commands() == ["on"]
    blocked = cluster.condition(cluster.slot(), SlotCondition.DRAIN_BLOCKED)
    assert blocked.reason == "VolumesAttached"
    assert "pvc-1" in blocked.message
    detach(cluster, "pvc-1")
    assert off(cluster) <= 10
    assert said(cluster) == []
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=120)
    assert cluster.node() is None


@pytest.mark.slow
@pytest.mark.requirement("FAULT-83", "FIELD-155")
@pytest.mark.parametrize("restarts", [False, True])
def test_it_waits_a_minute_and_no_longer_then_the_node_object_waits_and_both_say_for_what(cluster, withdrawn, restarts):
    claim = withdrawn("pvc-1")
    began = cluster.seconds
    while restarts and cluster.seconds - began < 50:
        cluster.run(10)
        cluster.restart()
    off(cluster)
    assert 55 <= cluster.seconds - began <= 75
    assert "pvc-1" in said(cluster)[-1]
    assert "switched off with them" in said(cluster)[-1]
    cluster.until("completed", lambda: cluster.phase(claim) == "completed", within=120)
    began = cluster.seconds
    cluster.run(370)
    assert cluster.node() is not None, "the attachment names it"
    assert cluster.phase(claim) == "completed"
    assert "waits for them until" in said(cluster)[-1]
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=60)
    assert cluster.node() is None
    assert "its node object goes" in said(cluster)[-1]
    assert cluster.commands() == ["on", "off"]


def test_a_volume_that_is_detached_by_force_lets_the_node_object_go_at_once(cluster, withdrawn):
    claim = withdrawn("pvc-1")
    off(cluster)
    cluster.until("completed", lambda: cluster.phase(claim) == "completed", within=120)
    cluster.run(60)
    detach(cluster, "pvc-1")
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=20)
    assert cluster.node() is None


def test_volumes_of_pods_that_stay_and_of_other_nodes_are_not_waited_for(cluster):
    cluster.machine()
    claim = cluster.ready()
    daemon(cluster, "pvc-agent")
    attach(cluster, "pvc-agent")
    attach(cluster, "pvc-2", "node-other")
    cluster.delete_claim(claim)
    assert off(cluster) <= 5
    assert said(cluster) == []


def test_a_machine_that_nobody_asked_for_has_its_node_object_waiting_as_well(cluster):
    cluster.machine(on=True)
    cluster.until("it joins", lambda: cluster.node() is not None)
    attach(cluster, "pvc-1")
    off(cluster)
    cluster.run(300)
    assert cluster.node() is not None
    cluster.until("the node object goes", lambda: cluster.node() is None, within=200)
    assert "its node object goes" in said(cluster)[-1]


@pytest.mark.parametrize("code", [403, 404])
def test_attachments_that_cannot_be_read_hold_nothing_up(cluster, withdrawn, code):
    cluster.plane.server.faults.add(
        Fault(kind="error", code=code, resource="storage.k8s.io/volumeattachments", user="*homelab:manager")
    )
    claim = withdrawn("pvc-1")
    assert off(cluster) <= 5
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=120)


def test_volumes_of_pods_that_were_deleted_past_the_limit_have_their_minute_and_are_said_once(cluster):
    cluster.group(drain={"timeout": "30s", "force": True})
    cluster.machine()
    claim = cluster.ready()
    cluster.pod("app")
    attach(cluster, "pvc-1")
    cluster.plane.server.faults.add(Fault(kind="too-many-requests", subresource="eviction", user="*homelab:manager"))
    cluster.delete_claim(claim)
    began = cluster.seconds
    off(cluster)
    assert 85 <= cluster.seconds - began <= 105
    assert cluster.reasons().count("DrainForced") == 1


@pytest.mark.slow
def test_a_node_that_vanished_has_nothing_to_wait_for(cluster, withdrawn):
    claim = withdrawn("pvc-1")
    cluster.run(20)
    cluster.client.delete(CoreNode, "node-m")
    off(cluster, within=60)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")


@pytest.mark.slow
def test_attachments_are_read_during_a_shutdown_alone(cluster):
    cluster.machine()
    asked = []
    wire = cluster.operator.client.transport
    wire.before = lambda method, target, body: asked.append(target) if "volumeattachments" in target else None
    claim = cluster.ready()
    cluster.run(900)
    assert asked == []
    strike = RequestHook(cluster, is_job_creation)
    cluster.delete_claim(claim)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    assert strike.triggered
    assert 1 <= len(asked) <= 3
    del asked[:]
    cluster.run(900)
    assert asked == []
