"""Control plane and datastore nodes of every common distribution are protected. Runs on virtual time."""

import pytest
from virtual.cluster import NAMESPACE
from virtual.queries import job_commands

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Node, SlotCondition
from homelab_autoscaler.install.pool import exclusion_reason
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.node_protection import NodeProtection

pytestmark = pytest.mark.faults


def label(key, value):
    return {"metadata": {"labels": {key: value}}}


ADMIN_ONLY = {
    "kubeadm, Talos": label("node-role.kubernetes.io/control-plane", ""),
    "OpenShift": label("node-role.kubernetes.io/master", ""),
    "OpenShift arbiter": label("node-role.kubernetes.io/arbiter", ""),
    "k3s etcd only": label("node-role.kubernetes.io/etcd", "true"),
    "RKE1": label("node-role.kubernetes.io/controlplane", "true"),
}
KUBELET_WRITABLE = {
    "MicroK8s": label("node.kubernetes.io/microk8s-controlplane", "microk8s-controlplane"),
    "Typhoon": label("node.kubernetes.io/controller", "true"),
    "older kOps": label("kubernetes.io/role", "master"),
    "k0s": label("node.k0sproject.io/role", "control-plane"),
    "Canonical Kubernetes": label("k8sd.io/role", "control-plane"),
    "k3s member": {"metadata": {"annotations": {"etcd.k3s.cattle.io/node-name": "m-1a2b3c4d"}}},
    "RKE2 member": {"metadata": {"annotations": {"etcd.rke2.cattle.io/node-name": "m-1a2b3c4d"}}},
    "taint only": {"spec": {"taints": [{"key": "node-role.kubernetes.io/control-plane", "effect": "NoSchedule"}]}},
}
WORKERS = {
    "worker role": label("node-role.kubernetes.io/worker", "true"),
    "older kOps worker": label("kubernetes.io/role", "node"),
    "MicroK8s worker": label("node.kubernetes.io/microk8s-worker", "microk8s-worker"),
    "Canonical Kubernetes worker": label("k8sd.io/role", "worker"),
}
MARKERS = ADMIN_ONLY | KUBELET_WRITABLE | WORKERS


@pytest.mark.parametrize("name", MARKERS)
def test_only_workers_get_a_slot_and_only_admin_markers_block_the_reclaim_of_a_pool_node(name):
    body = MARKERS[name]
    node = CoreNode.from_json({**body, "metadata": {"name": "n", **body.get("metadata", {})}})
    assert (not exclusion_reason(node, operator_nodes=())) == (name in WORKERS)
    assert bool(NodeProtection().removal_reason("n", node)) == (name not in WORKERS)
    node.metadata.labels[names.LABEL_NAMESPACE] = NAMESPACE
    assert bool(NodeProtection().removal_reason("n", node)) == (name in ADMIN_ONLY)


def ready_claim_with_marker(cluster, name):
    cluster.add_machine(boot_seconds=10)
    claim = cluster.claim_and_wait_until_ready()
    cluster.client.patch(CoreNode, "node-m", None, MergePatch(MARKERS[name]))
    return claim


@pytest.mark.exhaustive
def test_control_plane_node_stays_on_unless_allowed_and_is_never_deleted(cluster):
    claim = ready_claim_with_marker(cluster, "k3s etcd only")
    uid = cluster.node().uid
    cluster.delete_claim(claim)
    cluster.run(120)
    assert job_commands(cluster) == ["on"]
    assert cluster.condition(cluster.slot(), SlotCondition.PROTECTED).status == "True"

    cluster.client.patch(Node, "m", NAMESPACE, MergePatch({"spec": {"allowControlPlane": True}}))
    cluster.until("off", lambda: cluster.slot().status.phase == "off", step=5)
    cluster.claim_and_wait_until_ready()
    assert job_commands(cluster) == ["on", "off", "on"]
    assert cluster.node().uid == uid
