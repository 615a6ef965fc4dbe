"""Which machines a pod names or mounts, and when the pod counts."""

import pytest
from nas_volumes import PASSWORD, csi, nas_volumes

from homelab_api import names
from homelab_api.core import CoreNode, PersistentVolume, PersistentVolumeClaim, StorageClass
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.demand.cluster import ClusterView
from homelab_autoscaler.demand.machine_needs import MachineNeeds
from homelab_autoscaler.demand.pod_fit.pods import PodSummary, trim_pod
from homelab_autoscaler.demand.pod_fit.shares import servers_of_volume
from homelab_autoscaler.demand.trigger import Trigger

NFS = {"nfs": {"server": "NAS.lan."}}
PVC = {"persistentVolumeClaim": {"claimName": "p-data"}}
UNREACHABLE = {"conditions": [{"type": "Ready", "status": "Unknown", "reason": "NodeStatusUnknown"}]}


def build(kind, name, namespace="lab", **body):
    metadata = {"name": name, "namespace": namespace, "labels": {names.LABEL_GROUP: "pool"}}
    return kind.from_json({"metadata": metadata, **body})


def slot(name, namespace="lab", **spec):
    script = {"image": "power"}
    return build(Node, name, namespace, spec={"startupPodSpec": script, "shutdownPodSpec": script, **spec})


NAS = slot("nas", probe={"tcpSocket": {"host": "nas.lan", "port": 22}, "aliases": ["fd00::1"]})
WORKER = slot("w", kubernetesNodeName="w")


def pod(volume=None, node="base", phase="Running", named="", **metadata):
    metadata = {"name": "p", "namespace": "lab", "annotations": {names.ANNOTATION_NEEDS_MACHINES: named}, **metadata}
    spec = {"nodeName": node, "volumes": [{"name": "data", **(volume or {})}]}
    return PodSummary.from_json(trim_pod({"metadata": metadata, "spec": spec, "status": {"phase": phase}}))


def needs(*objects):
    objects = (NAS, WORKER, build(Group, "pool", spec={"wakeOnDemand": {}}), *objects)
    by_kind = {kind: [obj for obj in objects if type(obj) is kind] for kind in map(type, objects)}
    return MachineNeeds(ClusterView(by_kind), Trigger())


@pytest.mark.parametrize("kind", nas_volumes(""))
def test_volume_of_each_driver_matches_only_host_or_alias(kind):
    claim = build(PersistentVolumeClaim, "p-data", spec={"volumeName": "v"})
    for host, matches in {"NAS.lan.": True, "[fd00:0::1]": True, "nas.lan.example": False}.items():
        source = nas_volumes(host)[kind]
        volume = build(PersistentVolume, "v", spec=source)
        assert PASSWORD not in repr(volume)
        for reference in (source, PVC, {"ephemeral": {"volumeClaimTemplate": {}}}):
            assert bool(needs(pod(reference), claim, volume).mounts(NAS)) is matches


@pytest.mark.parametrize(
    ("key", "value", "servers"),
    [
        ("Server", "fd00:0::1", "fd00::1"),
        ("server", "fe80::1%eth0", "fe80::1"),
        ("SOURCE", r"\\nas\media", "nas"),
        ("source", "//other/my nas,films@home", "other"),
        ("source", "nas:/export//films", "nas"),
        ("source", "[fd00::1]:/export", "fd00::1"),
        ("source", "/mnt/nas", ""),
        ("portal", " 10.0.0.1:3260,1", "10.0.0.1"),
        ("portals", "['[fd00::1]:3260', 'nas:3260']", "fd00::1 nas"),
        ("transports", "rdma://a:4420, tcp://[fd00::1]:4420?host-traddr=10.0.0.9", "a fd00::1"),
        ("transport", "tcp", ""),
        ("url", "smb://ann:open, sesame?@nas:445/films?token=a,b", "nas"),
        ("nfs.server", "nas", "nas"),
        ("nfs.hosts", "nas", ""),
        ("share", "nas", ""),
    ],
)
def test_servers_are_read_from_the_usual_attributes_of_any_driver(key, value, servers):
    assert servers_of_volume(build(PersistentVolume, "v", spec=csi("any", **{key: value})).spec) == servers.split()


SELECTED = {"annotations": {"volume.kubernetes.io/selected-node": "base"}}
LATE = {"volumeBindingMode": "WaitForFirstConsumer"}


@pytest.mark.parametrize(
    ("named", "storage_class", "metadata", "counts"),
    [
        ("", {"parameters": {"server": "nas.lan"}}, {}, True),
        ("", {"parameters": {"server": "nas.lan"}} | LATE, {}, False),
        ("", {"provisioner": "csi.truenas.io"}, {}, True),
        ("", {"provisioner": "csi.truenas.io", "parameters": {"server": "other"}}, {}, False),
        ("", {}, {}, False),
        ("nas", {}, {}, True),
        ("nas", LATE, {}, False),
        ("nas", LATE, SELECTED, True),
        ("nas", {"provisioner": "kubernetes.io/no-provisioner"}, {}, False),
        ("nas", {}, {"deletionTimestamp": "2026-01-01T00:00:00Z"}, False),
    ],
)
def test_pending_pod_counts_while_its_volume_is_provisioned(named, storage_class, metadata, counts):
    metadata = {"name": "p-data", "namespace": "lab", **metadata}
    found = needs(
        pod(PVC, node="", named=named),
        PersistentVolumeClaim.from_json({"metadata": metadata, "spec": {"storageClassName": "c"}}),
        build(StorageClass, "c", **{"provisioner": "any"} | storage_class),
        build(PersistentVolume, "earlier", spec=nas_volumes("nas.lan")["truenas-csi nfs"] | {"storageClassName": "c"}),
    )
    assert (bool(found.blocking_pods(NAS)), found.mounts(NAS)) == (counts, [])


@pytest.mark.parametrize(
    ("state", "counts"),
    [
        ({"deletionTimestamp": "2026-01-01T00:00:00Z"}, True),
        ({"node": "unreachable"}, True),
        ({"node": "out-of-service"}, False),
        ({"node": "w"}, True),
        ({"node": "w", "phase": "Pending"}, False),
        ({"node": ""}, False),
        ({"phase": "Succeeded"}, False),
    ],
)
def test_pod_counts_only_while_it_may_run(state, counts):
    taints = [{"key": "node.kubernetes.io/out-of-service", "effect": "NoExecute"}]
    nodes = [build(CoreNode, name, "", status=UNREACHABLE) for name in ("unreachable", "w")]
    nodes.append(build(CoreNode, "out-of-service", "", status=UNREACHABLE, spec={"taints": taints}))
    assert bool(needs(pod(NFS, **state), *nodes).blocking_pods(NAS)) is counts


def test_daemon_set_pod_requests_no_node():
    owner = {"apiVersion": "apps/v1", "kind": "DaemonSet", "name": "d", "uid": "1", "controller": True}
    found = needs(pod(named="w,nas", ownerReferences=[owner]))
    assert (len(found.blocking_pods(NAS)), found.blocking_pods(WORKER)) == (1, [])


def test_name_ignores_case_and_a_near_miss_gets_a_suggestion():
    found = needs(slot("backup", kubernetesNodeName="x"))
    assert [need.slot.name for need in found.of_pod(pod(named="\N{ZERO WIDTH SPACE}Backup "))] == ["backup"]
    assert 'does not exist. Did you mean "backup"? Use' in found.describe_unknown(pod(named="bakup"))


def test_ambiguous_name_needs_a_namespace():
    found = needs(slot("w", "attic", kubernetesNodeName="x"))
    assert "NAMESPACE/w" in found.describe_unknown(pod(named="w", namespace="apps"))
    assert [need.slot.namespace for need in found.of_pod(pod(named="attic/w,w"))] == ["attic", "lab"]
