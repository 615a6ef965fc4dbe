"""An attacker with the credentials of a kubelet."""

import pytest
from installed.cluster import OPERATOR_NAMESPACE, RESTRICTED_SECURITY_CONTEXT, render_kustomization

from homelab_api import names
from homelab_api.core import CoreNode, Pod
from homelab_api.fivespot.v1beta1 import ANNOTATION_APPLIED_TAINTS, ANNOTATION_MACHINE_UID
from homelab_autoscaler.install.roles import MANAGER
from homelab_autoscaler.runtime import DeniedError, ForbiddenError, MergePatch

pytestmark = [pytest.mark.security, pytest.mark.timeout(300)]

NODE = "kubelets-own"
ROLE = "node-role.kubernetes.io/control-plane"
FORBIDDEN = [
    {"labels": {names.LABEL_NAMESPACE: "other"}},
    {"labels": {names.LABEL_NAMESPACE: None}},
    {"labels": {names.LABEL_WORKER: "true"}},
    {"labels": {names.LABEL_LAN: "true"}},
    {"labels": {ROLE: ""}},
    {"labels": {"node.kubernetes.io/microk8s-controlplane": "yes"}},
    {"annotations": {"etcd.k3s.cattle.io/node-name": "x"}},
    {"annotations": {names.ANNOTATION_SCALE_DOWN_DISABLED: "true"}},
    {"annotations": {names.ANNOTATION_CORDONED_BY: None}},
    {"annotations": {names.ANNOTATION_METADATA_RESTORED: "x"}},
    {"annotations": {names.ANNOTATION_APPLIED_NODE_LABELS: "x"}},
    {"annotations": {names.ANNOTATION_APPLIED_NODE_ANNOTATIONS: "x"}},
    {"annotations": {ANNOTATION_APPLIED_TAINTS: "[]"}},
    {"annotations": {ANNOTATION_MACHINE_UID: "x"}},
]


@pytest.fixture(scope="module")
def kubelet(cluster):
    """The kubelet of a pool's node that is being drained."""
    metadata = {
        "name": NODE,
        "labels": {names.LABEL_NAMESPACE: "elsewhere"},
        "annotations": {names.ANNOTATION_CORDONED_BY: "drain"},
    }
    cluster.client.create_json(CoreNode, {"metadata": metadata, "spec": {"unschedulable": True}}, None)
    yield cluster.kubelet(NODE).client
    cluster.client.delete(CoreNode, NODE)


@pytest.mark.parametrize("subresource", ["", "status"])
def test_kubelet_cannot_change_what_the_operator_trusts(kubelet, subresource):
    for metadata in FORBIDDEN:
        with pytest.raises(ForbiddenError):
            kubelet.patch(CoreNode, NODE, None, MergePatch({"metadata": metadata}), subresource=subresource)
    ordinary = {"labels": {"disk": "ssd"}, "annotations": {"csi.volume.kubernetes.io/nodeid": "{}"}}
    kubelet.patch(CoreNode, NODE, None, MergePatch({"metadata": ordinary}), subresource=subresource)


def test_kubelet_cannot_undo_the_operators_cordon_or_delete_its_node(kubelet):
    with pytest.raises(DeniedError):
        kubelet.patch(CoreNode, NODE, None, MergePatch({"spec": {"unschedulable": None}}))
    with pytest.raises(ForbiddenError):
        kubelet.delete(CoreNode, NODE)


def test_kubelet_can_register_with_a_marker_but_not_with_the_operators_records(cluster):
    newcomer = cluster.kubelet("newcomer").client

    def register(**metadata):
        newcomer.create_json(CoreNode, {"metadata": {"name": "newcomer", **metadata}}, None, dry_run=True)

    register()
    register(labels={names.LABEL_GROUP: "pool", "node.kubernetes.io/microk8s-controlplane": "yes"})
    for key in (names.ANNOTATION_SCALE_DOWN_DISABLED, ANNOTATION_MACHINE_UID):
        with pytest.raises(DeniedError):
            register(annotations={key: "true"})


def node_with_entries(field, count):
    keys = [f"key-{number}" for number in range(count)]
    if field == "taints":
        return {"spec": {"taints": [{"key": key, "effect": "NoSchedule"} for key in keys]}}
    if field == "conditions":
        return {"status": {"conditions": [{"type": key, "status": "True"} for key in keys]}}
    return {"metadata": {field: dict.fromkeys(keys, "")}}


@pytest.mark.parametrize(
    ("field", "limit"), [("labels", 2000), ("annotations", 2000), ("taints", 500), ("conditions", 500)]
)
def test_kubelet_cannot_register_a_node_with_too_many_entries(cluster, field, limit):
    def register(count):
        node = node_with_entries(field, count)
        node.setdefault("metadata", {})["name"] = "newcomer"
        cluster.kubelet("newcomer").client.create_json(CoreNode, node, None, dry_run=True)

    register(limit - 1)  # The API server adds a taint.
    with pytest.raises(DeniedError, match=f"{limit} {field}"):
        register(limit + 1)


def test_kubelet_can_update_but_not_grow_a_node_that_is_above_the_limit(cluster):
    cluster.client.create_json(
        CoreNode, {"metadata": {"name": "crowded"}, **node_with_entries("conditions", 501)}, None
    )
    client = cluster.kubelet("crowded").client
    try:
        client.patch(CoreNode, "crowded", None, MergePatch({"metadata": {"labels": {"disk": "ssd"}}}))
        with pytest.raises(DeniedError):
            client.patch(
                CoreNode, "crowded", None, MergePatch(node_with_entries("conditions", 600)), subresource="status"
            )
    finally:
        cluster.client.delete(CoreNode, "crowded")


def test_kubelet_cannot_join_the_operators_services_with_a_mirror_pod(cluster, kubelet):
    owner = {"apiVersion": "v1", "kind": "Node", "name": NODE, "uid": cluster.client.get(CoreNode, NODE).uid}
    container = {"name": "c", "image": "local", "securityContext": RESTRICTED_SECURITY_CONTEXT}

    def create_mirror_pod(labels):
        metadata = {
            "name": "mirror",
            "labels": labels,
            "annotations": {names.ANNOTATION_MIRROR_POD: "x"},
            "ownerReferences": [{**owner, "controller": True}],
        }
        body = {"metadata": metadata, "spec": {"nodeName": NODE, "containers": [container]}}
        kubelet.create_json(Pod, body, OPERATOR_NAMESPACE, dry_run=True)

    create_mirror_pod({"app.kubernetes.io/name": "kube-vip"})
    for labels in ({"app.kubernetes.io/name": MANAGER}, {names.LABEL_LEADER: "true"}):
        with pytest.raises(DeniedError):
            create_mirror_pod(labels)


@pytest.mark.usefixtures("operator")
def test_kubelet_labels_neither_attract_the_operator_nor_keep_the_machine_on(cluster, pool):
    slot = cluster.add_machine(pool, "relabelled")
    node = f"node-{slot}"
    pool.until("the slot has a phase", lambda: pool.slot(slot).status.phase)
    claim = pool.create_manual_claim(slot, slot)
    pool.until("the claim is ready", lambda: pool.phase(claim) == "ready")
    labels = {names.LABEL_GROUP: None, names.LABEL_NODE: None, f"{names.GROUP}/namespace": "x"}
    changed = cluster.kubelet(node).client.patch(CoreNode, node, None, MergePatch({"metadata": {"labels": labels}}))
    (deployment,) = (body for body in render_kustomization("config/manager") if body["kind"] == "Deployment")
    affinity = deployment["spec"]["template"]["spec"]["affinity"]["nodeAffinity"]
    (term,) = affinity["requiredDuringSchedulingIgnoredDuringExecution"]["nodeSelectorTerms"]
    assert {entry["key"] for entry in term["matchExpressions"]} & changed.metadata.labels.keys()
    pool.delete_claim(claim)
    pool.until("the claim is gone", lambda: pool.phase(claim) == "gone")
    assert cluster.commands(slot) == ["on", "off"]
