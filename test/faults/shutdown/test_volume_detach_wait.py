"""Power-off and Node deletion wait for volumes, which detach cleanly only while the kubelet runs."""

import pytest
from virtual.request_hooks import RequestHook, is_job_creation

from homelab_api.core import PersistentVolumeClaim, Pod, VolumeAttachment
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


def create_mirror_pod(cluster, volume):
    """Create a mirror pod that uses the volume. Like a DaemonSet pod, it stays during a drain."""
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


def volume_events(cluster):
    return [entry.message for entry in cluster.reported if entry.reason == "VolumesAttached"]


def wait_for_power_off(cluster, within=300):
    return cluster.until("off", lambda: "off" in cluster.commands(), within=within)


@pytest.fixture
def shut_down_with_volumes(cluster):
    """Return a function that boots a machine, attaches the given volumes and deletes its claim."""

    def make(*volumes):
        cluster.add_machine()
        claim = cluster.claim_and_wait_until_ready()
        for volume in volumes:
            attach(cluster, volume)
        cluster.delete_claim(claim)
        return claim

    return make


@pytest.mark.exhaustive
def test_power_off_waits_until_volume_is_detached(cluster, shut_down_with_volumes):
    claim = shut_down_with_volumes("pvc-1")
    cluster.run(20)
    assert cluster.commands() == ["on"]
    blocked = cluster.condition(cluster.slot(), SlotCondition.DRAIN_BLOCKED)
    assert blocked.reason == "VolumesAttached"
    assert "pvc-1" in blocked.message
    detach(cluster, "pvc-1")
    assert wait_for_power_off(cluster) <= 10
    assert volume_events(cluster) == []
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=120)
    assert cluster.node() is None


@pytest.mark.exhaustive
def test_power_off_and_node_deletion_report_attached_volume_and_time_out(cluster, shut_down_with_volumes):
    claim = shut_down_with_volumes("pvc-1")
    began = cluster.seconds
    while cluster.seconds - began < 50:
        cluster.run(10)
        cluster.restart()
    wait_for_power_off(cluster)
    assert 55 <= cluster.seconds - began <= 75, "the power-off waits one minute for volumes"
    assert "pvc-1" in volume_events(cluster)[-1]
    assert "Powering off the machine anyway" in volume_events(cluster)[-1]
    cluster.until("completed", lambda: cluster.phase(claim) == "completed", within=120)
    began = cluster.seconds
    cluster.run(370)
    assert cluster.node() is not None, "a VolumeAttachment still refers to the Node"
    assert cluster.phase(claim) == "completed"
    assert "The Node object is deleted when they detach" in volume_events(cluster)[-1]
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=60)
    assert cluster.node() is None
    assert "pvc-1" in volume_events(cluster)[-1]
    assert cluster.commands() == ["on", "off"]


@pytest.mark.slow
def test_volumes_of_remaining_pods_and_other_nodes_do_not_delay_power_off(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    create_mirror_pod(cluster, "pvc-agent")
    attach(cluster, "pvc-agent")
    attach(cluster, "pvc-2", "node-other")
    cluster.delete_claim(claim)
    assert wait_for_power_off(cluster) <= 5
    assert volume_events(cluster) == []


def test_node_deletion_waits_for_volumes_of_unclaimed_machine(cluster):
    cluster.add_machine(on=True)
    cluster.until("Node registered", lambda: cluster.node() is not None)
    attach(cluster, "pvc-1")
    wait_for_power_off(cluster)
    cluster.run(300)
    assert cluster.node() is not None
    cluster.until("the node object goes", lambda: cluster.node() is None, within=200)
    assert "pvc-1" in volume_events(cluster)[-1]


@pytest.mark.slow
@pytest.mark.parametrize("code", [403, 404])
@pytest.mark.matrix
def test_unreadable_volume_attachments_do_not_delay_shutdown(cluster, shut_down_with_volumes, code):
    cluster.plane.server.faults.add(
        Fault(kind="error", code=code, resource="storage.k8s.io/volumeattachments", user="*homelab:manager")
    )
    claim = shut_down_with_volumes("pvc-1")
    assert wait_for_power_off(cluster) <= 5
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", within=120)


@pytest.mark.exhaustive
def test_forced_drain_waits_one_minute_for_volumes_and_is_reported_once(cluster):
    cluster.apply_group(drain={"timeout": "30s", "onTimeout": "Force"})
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.create_pod("app")
    attach(cluster, "pvc-1")
    cluster.plane.server.faults.add(Fault(kind="too-many-requests", subresource="eviction", user="*homelab:manager"))
    cluster.delete_claim(claim)
    began = cluster.seconds
    wait_for_power_off(cluster)
    assert 85 <= cluster.seconds - began <= 105, "the drain timeout plus one minute"
    assert cluster.reasons().count("DrainForced") == 1


@pytest.mark.exhaustive
def test_volume_attachments_are_read_only_during_shutdown(cluster):
    cluster.add_machine()
    requests = []

    def record_request(_method, target, _body):
        if "volumeattachments" in target:
            requests.append(target)

    cluster.operator.client.transport.before = record_request
    claim = cluster.claim_and_wait_until_ready()
    cluster.run(900)
    assert requests == []
    job_creation = RequestHook(cluster, is_job_creation)
    cluster.delete_claim(claim)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    assert job_creation.triggered
    assert 1 <= len(requests) <= 3
    requests.clear()
    cluster.run(900)
    assert requests == []
