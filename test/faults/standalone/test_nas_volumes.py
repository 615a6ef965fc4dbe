"""The volumes of real drivers wake a NAS and block its power-off. No driver runs, and nothing is really mounted."""

import socket

import pytest
from nas_volumes import PASSWORD, nas_volumes
from virtual.cluster import NAMESPACE, VirtualCluster
from virtual.operator import pause_watch_events
from virtual.pending_pods import CAPACITY, create_pending_pod

from homelab_api import names
from homelab_api.core import PersistentVolume, PersistentVolumeClaim, Pod, StorageClass
from homelab_api.v2alpha1 import Call, Node
from homelab_autoscaler.demand.pod_fit.pods import PodSummary
from homelab_autoscaler.doctor.standalone import check_volumes
from homelab_autoscaler.doctor.state import DoctorTarget, read_doctor_state
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.requests import Off, StoredRequests

pytestmark = pytest.mark.faults

VOLUMES = nas_volumes("m.lan")
ACCESS, SIZE = {"accessModes": ["ReadWriteOnce"]}, {"storage": "1Gi"}
REQUEST = ACCESS | {"resources": {"requests": SIZE}, "storageClassName": "nas"}
PVC = {"name": "data", "persistentVolumeClaim": {"claimName": "p-data"}}
EPHEMERAL = {"name": "data", "ephemeral": {"volumeClaimTemplate": {"spec": REQUEST}}}
ANNOTATED = {"annotations": {names.ANNOTATION_NEEDS_MACHINES: "m"}}
exhaustive = pytest.mark.exhaustive


@pytest.fixture
def cluster():
    with VirtualCluster() as cluster:
        cluster.start()
        cluster.apply_group(wakeOnDemand={"idleTimeout": "20s"})
        cluster.add_machine("base", create_slot=False, boot_seconds=1)
        cluster.press_power_button("base")
        cluster.add_standalone_machine(boot_seconds=2, stop_seconds=1)
        cluster.run(3)
        yield cluster


def create_volume(cluster, source, name="v"):
    body = {"metadata": {"name": name}, "spec": ACCESS | {"capacity": SIZE} | source}
    cluster.client.create_json(PersistentVolume, body, None)


def create_claim(cluster, annotations=None, **spec):
    body = {"metadata": {"name": "p-data", "annotations": annotations or {}}, "spec": REQUEST | spec}
    cluster.client.create_json(PersistentVolumeClaim, body, NAMESPACE)


def create_unbound_claim(cluster, mode="Immediate", annotations=None):
    body = {"metadata": {"name": "nas"}, "provisioner": "org.democratic-csi.freenas-iscsi", "volumeBindingMode": mode}
    cluster.client.create_json(StorageClass, body, None)
    create_claim(cluster, annotations)


def mount(cluster, kind):
    source, volume = VOLUMES[kind.removeprefix("inline ")], PVC
    if kind.startswith("inline "):
        volume = {"name": "data", **source}
    else:
        create_volume(cluster, source)
        create_claim(cluster, volumeName="v")
    create_pending_pod(cluster.client, "p", volumes=[volume], nodeName="node-base")


def keep_off(cluster):
    cluster.annotate(cluster.slot(), StoredRequests(off=Off()).to_annotation())


@pytest.mark.parametrize(
    "kind",
    [
        pytest.param(kind, marks=pytest.mark.slow if kind == "democratic-csi iscsi" else exhaustive)
        for kind in (*VOLUMES, "inline in-tree iscsi", "inline in-tree nfs")
    ],
)
def test_volume_wakes_the_nas_and_blocks_its_power_off(cluster, kind):
    mount(cluster, kind)
    cluster.run(60)
    assert cluster.slot().status.display_status == "On"
    keep_off(cluster)
    cluster.run(40)
    assert (cluster.commands(), cluster.condition(cluster.slot(), "Waiting").reason) == (["on"], "Mounted")
    assert PASSWORD not in str((cluster.reported, cluster.slot(), cluster.claims()))
    cluster.client.delete(Pod, "p", NAMESPACE, grace_period=0)
    cluster.until("off", lambda: cluster.commands() == ["on", "off"], within=60)


@exhaustive
@pytest.mark.parametrize("kind", ["democratic-csi nvmeof", "in-tree multipath", "inline in-tree iscsi"])
def test_volume_that_is_not_cached_blocks_the_power_off(cluster, kind):
    cluster.claim_and_wait_until_ready(call=Call.MANUAL)
    with pause_watch_events(cluster.operator, PodSummary, PersistentVolume, PersistentVolumeClaim):
        mount(cluster, kind)
        keep_off(cluster)
        cluster.run(40)
        assert any("was not started" in event.message and "lab/p" in event.message for event in cluster.reported)
    assert cluster.commands() == ["on"]


@pytest.mark.slow
def test_annotated_pod_wakes_the_nas_that_has_to_create_its_volume(cluster):
    create_unbound_claim(cluster)
    create_pending_pod(cluster.client, "p", metadata=ANNOTATED, volumes=[PVC])
    cluster.run(60)
    assert (cluster.commands(), cluster.get(Pod, "p").spec.node_name) == (["on"], "")
    create_volume(cluster, VOLUMES["democratic-csi iscsi"])
    cluster.client.patch(PersistentVolumeClaim, "p-data", NAMESPACE, MergePatch({"spec": {"volumeName": "v"}}))
    cluster.run(60)
    assert (cluster.commands(), cluster.get(Pod, "p").spec.node_name) == (["on"], "node-base")


@exhaustive
@pytest.mark.parametrize("volume", [PVC, EPHEMERAL], ids=["claim", "ephemeral"])
def test_annotated_pod_wakes_the_nas_once_the_scheduler_has_selected_a_node(cluster, volume):
    create_unbound_claim(cluster, "WaitForFirstConsumer")
    # The sandbox's scheduler binds no volumes, so the test takes its place.
    create_pending_pod(cluster.client, "p", metadata=ANNOTATED, volumes=[volume], schedulerName="test")
    cluster.run(10)
    assert cluster.commands() == []
    cluster.annotate(cluster.get(PersistentVolumeClaim, "p-data"), {"volume.kubernetes.io/selected-node": "node-base"})
    cluster.run(90)
    assert cluster.commands() == ["on"]


@exhaustive
@pytest.mark.parametrize(
    ("spec", "commands"),
    [
        ({"nodeSelector": {names.LABEL_HOSTNAME: "node-w"}}, ["on"]),
        ({"nodeSelector": {"no": "match"}}, []),
        ({"cpu": "999"}, []),
        ({"volumes": [PVC, {"name": "other", "persistentVolumeClaim": {"claimName": "missing"}}]}, []),
        ({"schedulingGates": [{"name": "example.com/wait"}]}, []),
    ],
)
def test_unbound_claim_wakes_the_nas_only_if_its_pod_could_run(cluster, spec, commands):
    cluster.add_machine("w", slot={"nodeCapacity": CAPACITY})
    create_unbound_claim(cluster)
    create_pending_pod(cluster.client, "p", metadata=ANNOTATED, **{"volumes": [PVC]} | spec)
    cluster.run(60)
    assert (cluster.commands(), cluster.commands("w")) == (commands, [])


@pytest.mark.slow
def test_doctor_warns_until_the_slot_lists_each_name_of_the_nas(cluster, monkeypatch):
    dns = {"m.lan": "192.0.2.5", "truenas": "192.0.2.5", "192.0.2.5": "192.0.2.5", "other": "192.0.2.6"}

    def look_up(host, *_, **__):
        if host not in dns:
            raise socket.gaierror
        return [(0, 0, 0, "", (dns[host], 0))]

    def findings():
        state = read_doctor_state(cluster.client, cluster.clock, DoctorTarget((NAMESPACE,)))
        return [(one.status, one.fix.split()[1]) for one in check_volumes(state)]

    for number, host in enumerate((*dns, "unknown")):
        create_volume(cluster, nas_volumes(host)["truenas-csi iscsi"], f"v{number}")
    monkeypatch.setattr(socket, "getaddrinfo", look_up)
    assert findings() == [("WARN", "192.0.2.5"), ("WARN", "truenas")]
    cluster.client.patch(Node, "m", NAMESPACE, MergePatch({"spec": {"probe": {"aliases": ["truenas", "192.0.2.5"]}}}))
    assert findings() == []
