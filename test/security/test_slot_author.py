"""A user who can write slots, pools and schedules."""

import pytest
from capi.backend_harness import scheduled_machine_body

from homelab_api import names, reserved_keys
from homelab_api.core import CoreNode
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.runtime import DeniedError, MergePatch

pytestmark = [pytest.mark.security, pytest.mark.timeout(300)]

ROLE = "node-role.kubernetes.io/control-plane"
ROLE_TAINT = {"key": ROLE, "effect": "NoSchedule"}
LABELS, ANNOTATIONS, TAINTS = reserved_keys.LABELS, reserved_keys.ANNOTATIONS, reserved_keys.TAINTS
MACHINE = reserved_keys.MACHINE_LABELS
RULES_THAT_ALLOW = {
    "gpu=yes": {LABELS, ANNOTATIONS, TAINTS, MACHINE},
    "notkubernetes.io/x=": {LABELS, ANNOTATIONS, TAINTS, MACHINE},
    "node-role.kubernetes.io/worker=": {LABELS, ANNOTATIONS, TAINTS, MACHINE},
    "topology.kubernetes.io/zone=attic": {LABELS, ANNOTATIONS, MACHINE},
    "topology.kubernetes.io/rack=1": {ANNOTATIONS, MACHINE},
    "feature.node.kubernetes.io/pci=true": {LABELS, ANNOTATIONS, MACHINE},
    "node.kubernetes.io/out-of-service=": {ANNOTATIONS, MACHINE},
    "node.kubernetes.io/role=agent": {ANNOTATIONS, TAINTS, MACHINE},
    "kubernetes.io/role=worker": {ANNOTATIONS, MACHINE},
    "argocd.argoproj.io/x=": {LABELS, TAINTS, MACHINE},
    "a.k8s.io/x=": {LABELS, ANNOTATIONS},
    f"{names.TAINT_TO_BE_DELETED}=0": {LABELS, ANNOTATIONS},
    "kubernetes.io/hostname=other": {ANNOTATIONS},
    "node-restriction.kubernetes.io/trusted=true": {ANNOTATIONS},
    "example.com.node-restriction.kubernetes.io/x=": {ANNOTATIONS},
    f"{ROLE}=": set(),
    "node-role.kubernetes.io/etcd=true": set(),
    "kubernetes.io/role=master": set(),
    "k8sd.io/role=control-plane": set(),
    f"{names.ANNOTATION_SCALE_DOWN_DISABLED}=true": set(),
    f"{names.TAINT_RECLAIMED}=": set(),
    f"{names.LABEL_RECLAIM_AGENT}=enabled": set(),
}


@pytest.fixture(scope="module")
def author(cluster):
    return cluster.actor("slot-author", "homelab-autoscaler-admin").client


def slot_body(name, **spec):
    pod = {"image": "local"}
    spec = {"kubernetesNodeName": name, "startupPodSpec": pod, "shutdownPodSpec": pod, **spec}
    return {"metadata": {"name": name, "labels": {names.LABEL_GROUP: "pool"}}, "spec": spec}


@pytest.mark.usefixtures("webhook_down")
@pytest.mark.parametrize("entry", RULES_THAT_ALLOW)
def test_policy_and_operator_reject_the_same_keys(cluster, pool, entry):
    key, _, value = entry.partition("=")
    labels, taints = {key: value}, [{"key": key, "effect": "NoSchedule", **({"value": value} if value else {})}]
    requests = [
        (LABELS, Node, slot_body("keys", nodeLabels=labels)),
        (TAINTS, Node, slot_body("keys", nodeTaints=taints)),
        (ANNOTATIONS, Node, slot_body("keys", nodeAnnotations=labels)),
        (LABELS, Group, {"metadata": {"name": "keys"}, "spec": {"nodeLabels": labels}}),
        (TAINTS, Group, {"metadata": {"name": "keys"}, "spec": {"nodeTaints": taints}}),
        (MACHINE, ScheduledMachine, scheduled_machine_body("keys", "v1beta2", {}, machineTemplate={"labels": labels})),
        (TAINTS, ScheduledMachine, scheduled_machine_body("keys", "v1beta2", {}, nodeTaints=taints)),
    ]
    for rule, kind, body in requests:
        body["metadata"].pop("namespace", None)
        is_allowed = rule in RULES_THAT_ALLOW[entry]
        assert rule.is_reserved(key, value) != is_allowed
        if is_allowed:
            cluster.client.create_json(kind, body, pool.namespace, dry_run=True)
        else:
            with pytest.raises(DeniedError, match=f'"{key}" is reserved'):
                cluster.client.create_json(kind, body, pool.namespace, dry_run=True)


@pytest.mark.usefixtures("operator")
def test_slot_author_cannot_change_a_control_plane_node(cluster, pool, author):
    name = "authors-target"
    cluster.machine_without_slot(name)
    pool.until("the node is ready", lambda: pool.is_node_ready(name))
    marks = {"metadata": {"labels": {ROLE: ""}}, "spec": {"taints": [ROLE_TAINT]}}
    cluster.client.patch(CoreNode, name, None, MergePatch(marks))
    spec = {"allowControlPlane": True, "nodeLabels": {"a": "b"}, "nodeTaints": [{"key": "a", "effect": "NoExecute"}]}
    author.create_json(Node, slot_body(name, **spec), pool.namespace)
    with pytest.raises(DeniedError, match="is reserved"):
        author.patch(Node, name, pool.namespace, MergePatch({"spec": {"nodeLabels": {ROLE: ""}}}))
    claim = pool.create_manual_claim(name, name)
    pool.until("the claim is ready", lambda: pool.phase(claim) == "ready")
    pool.delete_claim(claim)
    pool.until("it is protected", lambda: any(c.type == "Protected" for c in pool.slot(name).status.conditions))
    node = pool.node(name)
    assert [taint.key for taint in node.spec.taints] == [ROLE]
    assert (node.spec.provider_id, node.spec.unschedulable) == ("", False)
    assert not {"a", names.LABEL_GROUP} & node.metadata.labels.keys()
    assert cluster.commands(name) == []
    author.delete(Node, name, pool.namespace)


@pytest.mark.slow
@pytest.mark.usefixtures("operator")
def test_operators_token_can_apply_and_remove_the_keys_of_a_slot(cluster, pool, author):
    name, labels = "labelled", {"rack": "1", "node-role.kubernetes.io/worker": ""}
    spec = {"nodeLabels": labels, "nodeAnnotations": {"note": "a"}, "nodeCapacity": {"cpu": 1000}}
    cluster.machine_without_slot(name)
    pool.until("the node is ready", lambda: pool.is_node_ready(name))
    author.create_json(Node, slot_body(name, **spec), pool.namespace)
    pool.create_manual_claim(name, name)

    def keys():
        metadata = pool.node(name).metadata
        return {*labels, "note"} & {*metadata.labels, *metadata.annotations}

    pool.until("the keys are applied", lambda: keys() == {*labels, "note"})
    pool.until("it warns", lambda: any(c.type == "NodeCapacityMismatch" for c in pool.slot(name).status.conditions))
    author.patch(Node, name, pool.namespace, MergePatch({"spec": {"nodeLabels": None, "nodeAnnotations": None}}))
    pool.until("the keys are removed", lambda: not keys())
    author.delete(Node, name, pool.namespace)


@pytest.mark.exhaustive
@pytest.mark.usefixtures("operator")
def test_transcript_needs_the_users_own_permission_to_read_logs(cluster, pool):
    body = slot_body("debugged")
    power = {"redfish": {"address": "http://127.0.0.1:1", "secretName": "missing"}}
    pool.client.create_json(Node, body | {"spec": {"kubernetesNodeName": "debugged", "power": power}}, pool.namespace)
    user = cluster.actor("debugger", "homelab-autoscaler-admin")
    output = cluster.command(user, "power", "status", "debugged", "--debug")
    pool.delete_slot("debugged")
    assert 'Secret "missing" does not exist' in output
    assert "Error: --debug requires permission to list pods and get pods/log" in output
