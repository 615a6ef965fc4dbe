"""A machine keeps its labels, taints and annotations although its Node object is deleted at power-off."""

import json

import pytest
from virtual.cli import run_cli
from virtual.cluster import NAMESPACE
from virtual.denials import RBAC_DENIAL, RequestDenier, RequestPattern
from virtual.queries import is_off_and_idle, operator_writes_to

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Call, Group, Node, SlotCondition
from homelab_autoscaler.runtime import ForbiddenError, MergePatch
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.slot.remembered_node import MAX_RECORD_BYTES, RememberedNode

IDS = ("4c4c4544-0042-3510-8052-b4c04f4d4e31", "0123456789abcdef0123456789abcdef")
OTHER_IDS = ("4c4c4544-0042-3510-8052-b4c04f4d4e32", "fedcba9876543210fedcba9876543210")
LABELS = {"gpu": "yes", "node-role.kubernetes.io/worker": ""}
ANNOTATIONS = {"example.com/rack": 'top "left" ü'}
TAINT = {"key": "dedicated", "value": "gpu", "effect": "NoSchedule"}
EVERYTHING = (LABELS, ANNOTATIONS, [TAINT])
NOTHING = ({}, {}, [])


def edit_node(cluster, **metadata):
    cluster.client.patch(CoreNode, "node-m", None, MergePatch({"metadata": metadata}))


def user_metadata(cluster):
    node = cluster.node()
    return (
        {key: value for key, value in node.metadata.labels.items() if key in LABELS},
        {key: value for key, value in node.metadata.annotations.items() if key in ANNOTATIONS},
        [taint.to_json() for taint in node.spec.taints if taint.key == TAINT["key"]],
    )


def adopt(cluster):
    """Give a running machine a user's metadata, then create its slot."""
    cluster.apply_group(adoptRunningMachines=True)
    cluster.add_machine(on=True, create_slot=False, hardware_ids=IDS, boot_seconds=3.0)
    cluster.until("registered", lambda: cluster.node() is not None)
    cluster.run(10)
    edit_node(cluster, labels=LABELS, annotations=ANNOTATIONS)
    cluster.set_taints(TAINT)
    cluster.client.create_json(Node, cluster.slot_body("m"), NAMESPACE)
    cluster.until("adopted", lambda: [claim.phase for claim in cluster.claims()] == ["ready"])


def release(cluster):
    cluster.delete_claim(next(claim for claim in cluster.claims() if claim.active))


def power_off(cluster):
    release(cluster)
    cluster.until("off", lambda: is_off_and_idle(cluster), step=5)


def power_cycle(cluster):
    power_off(cluster)
    cluster.claim_and_wait_until_ready()


@pytest.mark.exhaustive
def test_node_is_kept_if_its_record_cannot_be_written(cluster):
    def deny_record(method, target, body):
        if RememberedNode.annotation.encode() in body:
            raise ForbiddenError(f"{method} {target} is forbidden", status=403)

    adopt(cluster)
    cluster.operator.client.transport.before = deny_record
    edit_node(cluster, labels={"gpu": "two"})
    release(cluster)
    cluster.until("off", lambda: is_off_and_idle(cluster, expect_node_deleted=False), step=10)
    cluster.claim_and_wait_until_ready()
    assert cluster.node().metadata.labels["gpu"] == "two"


@pytest.mark.exhaustive
def test_keys_removed_directly_after_restore_do_not_come_back(cluster):
    adopt(cluster)
    power_off(cluster)
    # The slot still has the record of the old Node, as after a crash directly after the restore.
    denier = RequestDenier()
    cluster.create_claim()
    cluster.until("booting", lambda: cluster.power() != "off")
    denier.deny(RequestPattern("PATCH", f".*/namespaces/{NAMESPACE}/nodes/m"), RBAC_DENIAL)
    cluster.intercept_requests(denier.respond)
    cluster.until("restored", lambda: cluster.node() is not None and user_metadata(cluster) == EVERYTHING)
    cluster.kill_operator()
    edit_node(cluster, labels=dict.fromkeys(LABELS), annotations=dict.fromkeys(ANNOTATIONS))
    cluster.set_taints()
    denier.rules.clear()
    cluster.start()
    cluster.run(60)
    assert user_metadata(cluster) == NOTHING
    power_cycle(cluster)
    assert user_metadata(cluster) == NOTHING


@pytest.mark.exhaustive
def test_node_that_registered_while_operator_was_down_gets_only_missing_keys(cluster):
    adopt(cluster)
    power_off(cluster)
    cluster.create_claim()
    cluster.until("booting", lambda: cluster.power() != "off")
    cluster.kill_operator()
    cluster.run(30)
    edit_node(cluster, labels={"gpu": "no"})
    cluster.start()
    cluster.run(1)
    assert user_metadata(cluster) == (LABELS | {"gpu": "no"}, ANNOTATIONS, [TAINT])


def test_machine_powered_on_manually_during_a_freeze_is_restored(cluster):
    adopt(cluster)
    power_off(cluster)
    cluster.annotate(cluster.get(Group, "pool"), {Freeze.annotation: "2030-01-01T00:00:00Z"})
    cluster.call_in_loop(cluster.simulated_machine("m").press_button)
    cluster.until("registered", lambda: cluster.node() is not None)
    assert user_metadata(cluster) == EVERYTHING


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("ids", "is_same"),
    [((IDS[0], OTHER_IDS[1]), True), ((OTHER_IDS[0], IDS[1]), False)],
    ids=["reinstalled", "cloned disk"],
)
def test_only_the_same_machine_gets_the_metadata(cluster, ids, is_same):
    adopt(cluster)
    power_off(cluster)
    cluster.change_hardware_ids("m", *ids)
    cluster.claim_and_wait_until_ready()
    cluster.run(1)
    assert user_metadata(cluster) == (EVERYTHING if is_same else NOTHING)
    assert ("NodeMetadataNotRestored" in cluster.reasons("m")) != is_same
    assert RememberedNode.read(cluster.slot()).uid == cluster.node().uid


@pytest.mark.exhaustive
def test_keys_from_spec_and_temporary_keys_are_not_restored(cluster):
    waiting = {"key": "example.com/waiting", "effect": "NoSchedule"}
    cluster.apply_group(nodeLabels={"tier": "lab"}, nodeTaints=[TAINT], nodeReadinessTaints=[waiting])
    cluster.add_machine(boot_seconds=3.0)
    cluster.claim_and_wait_until_ready(call=Call.MANUAL)
    cluster.run(1)
    assert names.ANNOTATION_SCALE_DOWN_DISABLED in cluster.node().metadata.annotations
    cluster.set_taints(TAINT, waiting)
    cluster.apply_group(nodeLabels=None, nodeTaints=None)
    power_cycle(cluster)
    node = cluster.node()
    assert "tier" not in node.metadata.labels
    assert node.spec.taints == []
    assert names.ANNOTATION_SCALE_DOWN_DISABLED not in node.metadata.annotations


@pytest.mark.slow
def test_annotation_that_does_not_fit_is_reported_and_the_rest_is_restored(cluster):
    adopt(cluster)
    edit_node(cluster, annotations={"example.com/huge": "x" * 100_000})
    power_off(cluster)
    assert len(cluster.slot().metadata.annotations[RememberedNode.annotation]) <= MAX_RECORD_BYTES
    assert "example.com/huge" in cluster.condition(cluster.slot(), SlotCondition.NODE_METADATA_DROPPED).message
    assert "NodeMetadataDropped" in cluster.reasons("m")
    cluster.claim_and_wait_until_ready()
    assert user_metadata(cluster) == EVERYTHING


@pytest.mark.slow
def test_heartbeat_annotation_causes_no_writes_and_its_last_value_is_restored(cluster):
    adopt(cluster)
    for beat in range(8):
        if beat == 2:
            since = cluster.writes()[-1].revision
        edit_node(cluster, annotations={"example.com/beat": str(beat)})
        cluster.run(60)
    assert operator_writes_to(cluster, Node, "m", since) + operator_writes_to(cluster, CoreNode, "node-m", since) == []
    power_cycle(cluster)
    assert cluster.node().metadata.annotations["example.com/beat"] == "7"


@pytest.mark.exhaustive
def test_forged_record_cannot_reclaim_or_protect_a_machine_without_the_policy(cluster):
    cluster.add_machine(boot_seconds=3.0, slot={"killIfCommands": ["steam"]})
    forged = {
        "name": "node-m",
        "labels": {"gpu": "yes", names.CONTROL_PLANE_LABELS[0]: "", "not a key": "x"},
        "annotations": {names.ANNOTATION_RECLAIM_REQUESTED: "true"},
        "taints": [{"key": "node.kubernetes.io/out-of-service", "effect": "NoExecute"}],
    }
    cluster.annotate(cluster.slot(), {RememberedNode.annotation: json.dumps(forged)})
    cluster.claim_and_wait_until_ready()
    node = cluster.node()
    assert (node.metadata.labels["gpu"], node.spec.taints) == ("yes", [])
    assert names.ANNOTATION_RECLAIM_REQUESTED not in node.metadata.annotations
    run_cli(cluster, "off m")
    cluster.until("off", lambda: is_off_and_idle(cluster), step=5)


def test_removed_record_is_rebuilt(cluster):
    adopt(cluster)
    cluster.annotate(cluster.slot(), {RememberedNode.annotation: None})
    cluster.run(1)
    assert RememberedNode.read(cluster.slot()).labels == LABELS
