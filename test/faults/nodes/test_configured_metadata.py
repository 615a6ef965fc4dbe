"""The operator keeps `nodeLabels` and `nodeAnnotations` on a node, and compares `nodeCapacity` with it."""

import pytest
from virtual.cluster import NAMESPACE
from virtual.pending_pods import create_pending_pod
from virtual.queries import is_off_and_idle, job_commands, operator_writes_to

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Group, Node, SlotCondition
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.slot.remembered_node import RememberedNode

pytestmark = pytest.mark.faults

ZONE, SERIAL = "topology.kubernetes.io/zone", "example.com/serial"
LABELS_RECORD = "infra.homecluster.dev/applied-node-labels"
ANNOTATIONS_RECORD = "infra.homecluster.dev/applied-node-annotations"
SPEC = {"nodeLabels": {ZONE: "attic", "rack": "1"}, "nodeAnnotations": {SERIAL: "A 1"}}
APPLIED = {ZONE: "attic", "rack": "1", SERIAL: "A 1", LABELS_RECORD: f"rack,{ZONE}", ANNOTATIONS_RECORD: SERIAL}


def edit_node(cluster, **metadata):
    cluster.client.patch(CoreNode, "node-m", None, MergePatch({"metadata": metadata}))


def edit_slot(cluster, **spec):
    cluster.client.patch(Node, "m", NAMESPACE, MergePatch({"spec": spec}))


def on_node(cluster, keys=APPLIED):
    metadata = cluster.node().metadata
    return {key: value for key, value in (metadata.labels | metadata.annotations).items() if key in keys}


def boot(cluster, **spec):
    cluster.add_machine(boot_seconds=3, slot=spec)
    return cluster.claim_and_wait_until_ready()


def power_off(cluster, claim, **expected):
    cluster.delete_claim(claim)
    cluster.until("off", lambda: is_off_and_idle(cluster, **expected), step=5)


def events(cluster, reason):
    return cluster.reasons("m").count(reason)


def test_taints_are_not_restored_after_the_claim_is_released(cluster):
    def taints():
        return [taint.to_json() for taint in cluster.node().spec.taints if "/" not in taint.key]

    gpu, mine, booting = ({"key": key, "value": "a", "effect": "NoSchedule"} for key in ("gpu", "mine", "booting"))
    cluster.apply_group(nodeTaints=[gpu | {"value": "pool"}], nodeReadinessTaints=[booting])
    claim = boot(cluster, nodeTaints=[gpu])
    edit_slot(cluster, nodeTaints=[gpu, booting])
    cluster.set_taints(mine)
    cluster.run(1)
    assert taints() == [mine, gpu]
    cluster.annotate(cluster.get(Group, "pool"), {Freeze.annotation: "work"})
    cluster.delete_claim(claim)
    cluster.run(1)
    cluster.set_taints(mine)
    cluster.run(1)
    assert taints() == [mine]


@pytest.mark.slow
def test_writes_slow_down_while_another_controller_reverts_a_label(cluster):
    boot(cluster, **SPEC)
    since = cluster.writes()[-1].revision
    for _ in range(20):
        edit_node(cluster, labels={"rack": "2"})
        cluster.run(0.1)
    assert len(operator_writes_to(cluster, CoreNode, "node-m", since)) <= 10
    cluster.until("the label is restored", lambda: on_node(cluster) == APPLIED, within=40, step=10)


@pytest.mark.slow
def test_record_removes_the_keys_of_another_installation_but_no_reserved_key(cluster):
    boot(cluster)
    cluster.kill_operator()
    labels = {"node-restriction.kubernetes.io/trusted": "true", "kubernetes.io/hostname": "node-m"}
    annotations = {names.ANNOTATION_SCALE_DOWN_DISABLED: "true"}
    records = {
        LABELS_RECORD: ",".join(["rack", "", "absent", names.LABEL_NAMESPACE, *labels]),
        ANNOTATIONS_RECORD: ",".join([SERIAL, *annotations]),
    }
    edit_node(cluster, labels=labels | {"rack": "1"}, annotations=annotations | records | {SERIAL: "A 1"})
    cluster.start()
    cluster.run(5)
    expected = labels | annotations | {names.LABEL_NAMESPACE: NAMESPACE}
    assert on_node(cluster, APPLIED | expected) == expected
    assert "rack" not in cluster.slot().metadata.annotations[RememberedNode.annotation]


@pytest.mark.slow
def test_stored_reserved_keys_are_skipped_with_one_warning(cluster):
    cluster.apply_group(nodeLabels={"node-restriction.kubernetes.io/trusted": "true"})
    claim = boot(
        cluster,
        nodeLabels={"node.kubernetes.io/role": "a", "rack": "1"},
        nodeAnnotations={names.ANNOTATION_RECLAIM_REQUESTED: "true"},
        nodeTaints=[{"key": "node.kubernetes.io/out-of-service", "effect": "NoExecute"}],
    )
    keys = ["node-restriction.kubernetes.io/trusted", "node.kubernetes.io/role", names.ANNOTATION_RECLAIM_REQUESTED]
    assert on_node(cluster, [*keys, "rack"]) == {"rack": "1"}
    assert cluster.node().spec.taints == []
    message = cluster.condition(cluster.slot(), SlotCondition.NODE_METADATA_SKIPPED).message
    assert f'Group "pool" spec.nodeLabels: "{keys[0]}" is reserved: use your own domain' in message
    assert "4 entries" in message
    power_off(cluster, claim)
    assert events(cluster, "NodeMetadataSkipped") == 1
    assert job_commands(cluster) == ["on", "off"]


@pytest.mark.slow
def test_capacity_mismatch_is_reported_once_and_only_above_five_percent(cluster):
    def mismatch():
        return cluster.condition(cluster.slot(), SlotCondition.NODE_CAPACITY_MISMATCH)

    cluster.add_machine(boot_seconds=3)
    cluster.change_node_spec("m", allocatable={"cpu": "4200m", "memory": "1Gi"})
    cluster.claim_and_wait_until_ready()
    for cpu, is_reported in ((4, False), ("4421m", False), ("3999m", True)):
        edit_slot(cluster, nodeCapacity={"cpu": cpu, "nvidia.com/gpu": 1})
        cluster.run(1)
        assert (mismatch() is not None) == is_reported
    assert "more than 5%: cpu (slot: 3999m, node: 4200m). " in mismatch().message
    cluster.restart()
    cluster.run(30)
    assert events(cluster, "NodeCapacityMismatch") == 1
    cluster.until("the GPU is overdue", lambda: "nvidia.com/gpu (slot: 1, node: 0)" in mismatch().message, step=60)
    edit_slot(cluster, nodeCapacity=None)
    cluster.run(1)
    assert mismatch() is None
    assert job_commands(cluster) == ["on"]


@pytest.mark.parametrize("is_claimed", [True, False])
def test_new_node_has_its_taints_before_it_accepts_pods(cluster, is_claimed):
    cluster.apply_group(nodeTaints=[{"key": "gpu", "effect": "NoSchedule"}])
    cluster.add_machine(boot_seconds=3, on=not is_claimed)
    create_pending_pod(cluster.client, "p")
    if is_claimed:
        cluster.create_claim()
    cluster.run(15)
    assert "gpu" in [taint.key for taint in cluster.node().spec.taints]
    assert [pod.spec.node_name for pod in cluster.pods() if pod.name == "p"] == [""]
