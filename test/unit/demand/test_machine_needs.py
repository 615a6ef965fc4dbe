"""Which machines a pod names or mounts, and when the pod counts."""

import pytest

from homelab_api import names
from homelab_api.core import CoreNode, PersistentVolume, PersistentVolumeClaim, StorageClass
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.demand.cluster import ClusterView
from homelab_autoscaler.demand.machine_needs import MachineNeeds
from homelab_autoscaler.demand.pod_fit.pods import PodSummary, trim_pod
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


def csi(driver, **attributes):
    return {"csi": {"driver": f"{driver}.csi.k8s.io", "volumeAttributes": attributes}}


@pytest.mark.parametrize("reference", [None, PVC, {"ephemeral": {"volumeClaimTemplate": {}}}])
@pytest.mark.parametrize(
    ("source", "matches"),
    [
        (NFS, True),
        (csi("nfs", Server="[fd00:0::1]"), True),
        (csi("smb", source="//nas.lan/media"), True),
        (csi("smb", SOURCE=r"\\nas.lan\media"), True),
        (csi("smb", source="//other/nas.lan"), False),
        (csi("other", server="nas.lan"), False),
    ],
)
def test_volume_matches_host_or_alias(reference, source, matches):
    storage = (
        build(PersistentVolumeClaim, "p-data", spec={"volumeName": "v"}),
        build(PersistentVolume, "v", spec=source),
    )
    assert bool(needs(pod(reference or source), *storage).mounts(NAS)) is matches


@pytest.mark.parametrize(("mode", "counts"), [("Immediate", True), ("WaitForFirstConsumer", False)])
def test_pending_pod_counts_while_its_volume_is_provisioned(mode, counts):
    fields = {"provisioner": "nfs.csi.k8s.io", "parameters": {"server": "nas.lan"}, "volumeBindingMode": mode}
    claim = build(PersistentVolumeClaim, "p-data", spec={"storageClassName": "c"})
    found = needs(pod(PVC, node=""), claim, build(StorageClass, "c", **fields))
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


def test_ambiguous_name_needs_a_namespace():
    found = needs(slot("w", "attic", kubernetesNodeName="x"))
    assert "NAMESPACE/w" in found.describe_unknown(pod(named="w", namespace="apps"))
    assert [need.slot.namespace for need in found.of_pod(pod(named="attic/w,w"))] == ["attic", "lab"]
