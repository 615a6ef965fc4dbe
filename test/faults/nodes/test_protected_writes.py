"""No backend changes a protected node, and a kubelet cannot make its own node protected. Runs on virtual time."""

import json
import re
from dataclasses import replace
from pathlib import Path

import pytest
from capi.cluster import CapiCluster
from virtual.cluster import NAMESPACE
from virtual.queries import is_off_and_idle, job_commands, operator_writes_to

import homelab_autoscaler
from homelab_api import names
from homelab_api.core import CoreNode, Pod
from homelab_api.fivespot.v1beta1 import ANNOTATION_APPLIED_TAINTS, ScheduledMachine
from homelab_api.v2alpha1 import Node, NodeReclaim, SlotCondition
from homelab_autoscaler.provider.state.pool import NodeRef
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.remembered_node import RememberedNode

pytestmark = pytest.mark.faults

ROLE = "node-role.kubernetes.io/control-plane"
ROLE_TAINT = {"key": ROLE, "effect": "NoSchedule"}
TRUSTED = "node-restriction.kubernetes.io/trusted"
GREEDY = {
    "nodeLabels": {"rack": "a"},
    "nodeTaints": [{"key": "evict", "effect": "NoExecute"}],
    "nodeAnnotations": {"note": "a"},
    "killIfCommands": ["steam"],
    "allowControlPlane": True,
}


def configure(cluster, **options):
    cluster.assembly = replace(cluster.assembly, **options)
    cluster.restart()


def edit_node(cluster, name="node-m", **body):
    cluster.client.patch(CoreNode, name, None, MergePatch(body))


def taint_keys(node):
    return {taint.key for taint in node.spec.taints}


def reclaim(cluster):
    body = {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}}}
    cluster.client.create_json(NodeReclaim, body, NAMESPACE)


@pytest.mark.parametrize(
    ("labels", "options"),
    [
        ({ROLE: ""}, {}),
        ({"node.kubernetes.io/microk8s-controlplane": "yes"}, {}),
        ({}, {"allowed_nodes": ("worker-*",), "allow_control_plane": True}),
    ],
    ids=["role", "marker", "name"],
)
@pytest.mark.matrix
def test_slot_claim_and_reclaim_write_nothing_to_a_protected_node(cluster, labels, options):
    configure(cluster, **{"allow_control_plane": False} | options)
    cluster.create_namespace(names.AGENT_NAMESPACE)
    cluster.add_machine(on=True, create_slot=False, boot_seconds=3)
    cluster.until("registered", cluster.node)
    edit_node(cluster, metadata={"labels": labels})
    cluster.create_pod("etcd")
    cluster.client.create_json(Node, cluster.slot_body("m", **GREEDY), NAMESPACE)
    claim = cluster.create_manual_claim("mine")
    cluster.run(90)
    assert cluster.phase(claim) == ("pending" if options else "ready")
    assert cluster.provider()[0].group_of(NodeRef("node-m")) is None
    cluster.delete_claim(claim)
    cluster.run(30)
    assert cluster.condition(cluster.slot(), SlotCondition.INVALID_SLOT if options else SlotCondition.PROTECTED)
    reclaim(cluster)
    cluster.run(40)
    assert operator_writes_to(cluster, CoreNode, "node-m") == operator_writes_to(cluster, Pod, "etcd") == []
    assert job_commands(cluster) == []


def test_operators_own_node_gets_no_labels_or_taints(cluster):
    configure(cluster, own_node="node-m", allow_control_plane=False)
    cluster.add_machine(boot_seconds=3, slot=GREEDY)
    cluster.claim_and_wait_until_ready()
    assert operator_writes_to(cluster, CoreNode, "node-m") == []
    assert "NodeProtected" in cluster.reasons("m")


@pytest.mark.parametrize(("cause", "busy_with"), [("role", "drain"), ("name", "reclaim")])
@pytest.mark.matrix
def test_node_that_becomes_protected_loses_only_the_operators_cordon_and_taints(cluster, busy_with, cause):
    cluster.add_machine(boot_seconds=3)
    claim = cluster.claim_and_wait_until_ready()
    cluster.create_pod("slow")
    cluster.create_pdb("slow", {"app": "slow"})
    reclaim(cluster) if busy_with == "reclaim" else cluster.delete_claim(claim)
    cluster.run(10)
    assert cluster.node().spec.unschedulable
    cluster.kill_operator()
    cluster.set_taints(ROLE_TAINT, {"key": names.TAINT_DELETION_CANDIDATE, "effect": "PreferNoSchedule"})
    if cause == "role":
        edit_node(cluster, metadata={"labels": {ROLE: ""}})
    else:
        cluster.assembly = replace(cluster.assembly, allowed_nodes=("other",))
    cluster.start()
    cluster.run(30)
    assert not cluster.node().spec.unschedulable
    assert taint_keys(cluster.node()) == {ROLE, names.TAINT_DELETION_CANDIDATE}
    assert job_commands(cluster) == ["on"]


def test_cluster_api_backend_keeps_a_protected_node_and_ignores_a_forged_record():
    with CapiCluster() as cluster:
        cluster.start()
        own, foreign = {"key": "own", "effect": "NoSchedule"}, {"key": "CriticalAddonsOnly", "effect": "NoSchedule"}
        cluster.start_machine(nodeTaints=[own], gracefulShutdownTimeout="0s")
        cluster.until("tainted", lambda: "own" in taint_keys(cluster.web_node), within=120)
        cluster.create_pod("etcd", "web")
        taints = [own, foreign, ROLE_TAINT]
        metadata = {"labels": {ROLE: ""}, "annotations": {ANNOTATION_APPLIED_TAINTS: json.dumps([own, foreign])}}
        edit_node(cluster, "web", metadata=metadata, spec={"taints": taints})
        cluster.run(70)
        assert taint_keys(cluster.web_node) == {foreign["key"], ROLE}
        cluster.annotate(cluster.web_node, {ANNOTATION_APPLIED_TAINTS: json.dumps([ROLE_TAINT])})
        cluster.client.delete(ScheduledMachine, "web", NAMESPACE)
        cluster.run(70)
        assert "NodeProtected" in {entry.reason for entry in cluster.scheduled_machine("web").status.conditions}
        assert cluster.kinds.machine in cluster.capi_objects()
        assert taint_keys(cluster.web_node) == {foreign["key"], ROLE}
        assert operator_writes_to(cluster, Pod, "etcd") == []


@pytest.mark.slow
def test_worker_that_registers_with_a_control_plane_marker_is_still_powered_off(cluster):
    cluster.add_machine(boot_seconds=3)
    for taints in ((), (ROLE_TAINT,)):
        cluster.change_node_spec("m", taints=taints)
        claim = cluster.claim_and_wait_until_ready()
        assert names.LABEL_NAMESPACE in cluster.node().metadata.labels
        cluster.delete_claim(claim)
        cluster.until("off", lambda: is_off_and_idle(cluster), step=5, within=300)
    assert job_commands(cluster) == ["on", "off", "on", "off"]


def test_reclaim_taints_a_node_that_has_no_room_for_another_annotation(cluster):
    cluster.add_machine(boot_seconds=3)
    cluster.claim_and_wait_until_ready()
    used = sum(len(key) + len(value) for key, value in cluster.node().metadata.annotations.items())
    cluster.annotate(cluster.node(), {"x": "x" * (256 * 1024 - used - 1)})
    reclaim(cluster)
    cluster.run(40)
    assert (names.TAINT_RECLAIMED, "NoExecute") in {(taint.key, taint.effect) for taint in cluster.node().spec.taints}


@pytest.mark.slow
def test_mirror_pod_with_the_labels_of_a_job_does_not_block_another_machine(cluster):
    cluster.add_machine(boot_seconds=3)
    labels = {names.LABEL_NODE: "m", names.LABEL_JOB_TYPE: "shutdown"}
    cluster.create_pod("decoy", "host", labels, **{names.ANNOTATION_MIRROR_POD: "x"})
    cluster.claim_and_wait_until_ready()
    assert operator_writes_to(cluster, Pod, "decoy") == []


@pytest.mark.exhaustive
def test_node_with_a_restricted_label_is_kept_and_the_label_is_not_remembered(cluster):
    cluster.add_machine(boot_seconds=3)
    claim = cluster.claim_and_wait_until_ready()
    edit_node(cluster, metadata={"labels": {TRUSTED: "true"}})
    cluster.delete_claim(claim)
    cluster.run(120)
    assert cluster.power() == "off"
    assert TRUSTED in cluster.node().metadata.labels
    assert TRUSTED not in cluster.slot().metadata.annotations[RememberedNode.annotation]


@pytest.mark.parametrize(
    ("reported", "used"), [("192.0.2.7", "192.0.2.7"), ("-oProxyCommand=x", ""), ("fe80::1%" + "x" * 99, "fe80::1")]
)
def test_only_an_ip_address_is_taken_from_a_kubelet(reported, used):
    status = {"addresses": [{"type": "InternalIP", "address": reported}]}
    assert CoreNode.from_json({"metadata": {"name": "n"}, "status": status}).internal_ip == used


def test_only_the_node_writer_and_the_removal_of_a_reclaim_request_write_to_nodes():
    root = Path(homelab_autoscaler.__file__).parent
    writers = {
        path.relative_to(root).as_posix()
        for path in root.rglob("*.py")
        if re.search(r"\.(patch|delete|create|update)\w*\(\s*CoreNode", path.read_text())
    }
    user_commands_and_docstrings = {"actions/reclaims.py", "runtime/__init__.py"}
    assert writers - user_commands_and_docstrings == {"lifecycle/node/writer.py", "reclaim/request.py"}
