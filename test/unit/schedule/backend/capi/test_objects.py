"""Tests for Cluster API objects: ownership, the Machine spec in each API version, and status."""

import pytest

from homelab_api.core import CoreNode
from homelab_api.fivespot.v1beta1 import ANNOTATION_MACHINE_UID, LABEL_SCHEDULED_MACHINE, ObjectRef, ScheduledMachine
from homelab_api.meta import ResourceInfo
from homelab_autoscaler.schedule.backend.capi.discovery import model_for
from homelab_autoscaler.schedule.backend.capi.locate import NodeLocation
from homelab_autoscaler.schedule.backend.capi.lookup import CapiObjects
from homelab_autoscaler.schedule.backend.capi.objects import (
    MachinePart,
    belongs_to,
    is_node_of_machine,
    machine_manifest,
    machine_node_name,
    machine_spec,
    referenced_kinds,
    status_summary,
)
from homelab_autoscaler.schedule.backend.capi.status import machine_ready_condition, status_refs

VERSIONS = ("v1beta1", "v1beta2")
LABELLED = {"labels": {LABEL_SCHEDULED_MACHINE: "web"}}


def scheduled_machine(name="web", **spec):
    body = {"schedule": {}, "clusterName": "home", **spec}
    return ScheduledMachine.from_json({"metadata": {"name": name, "namespace": "lab", "uid": "sm"}, "spec": body})


def machine(version, spec=None, status=None, **metadata):
    kind = model_for(ResourceInfo("cluster.x-k8s.io", version, "Machine", "machines"))
    return kind.from_json({"metadata": {"name": "web", **metadata}, "spec": spec or {}, "status": status or {}})


def owned_by(uid):
    return {"ownerReferences": [{"apiVersion": "v1", "kind": "K", "name": "o", "uid": uid, "controller": True}]}


@pytest.mark.parametrize(
    ("metadata", "is_owned"),
    [
        ({"annotations": {ANNOTATION_MACHINE_UID: "sm"}}, True),
        ({"annotations": {ANNOTATION_MACHINE_UID: "sm"}, **owned_by("other")}, True),
        ({"annotations": {ANNOTATION_MACHINE_UID: "older"}, **owned_by("sm")}, False),
        ({**owned_by("sm"), **LABELLED}, False),
        ({}, False),
    ],
)
def test_ownership_is_decided_only_by_the_uid_annotation(metadata, is_owned):
    assert belongs_to(machine("v1beta2", **metadata), scheduled_machine()) is is_owned


def test_operator_labels_and_annotations_override_template():
    template = {"labels": {LABEL_SCHEDULED_MACHINE: "x"}, "annotations": {ANNOTATION_MACHINE_UID: "x", "a": "b"}}
    metadata = machine_manifest(scheduled_machine(machineTemplate=template), {})["metadata"]
    assert metadata["annotations"] == {ANNOTATION_MACHINE_UID: "sm", "a": "b"}
    assert metadata["labels"][LABEL_SCHEDULED_MACHINE] == "web"


def test_long_name_is_truncated_only_in_label():
    metadata = machine_manifest(scheduled_machine("a" * 80), {})["metadata"]
    assert metadata["name"] == "a" * 80
    assert len(metadata["labels"][LABEL_SCHEDULED_MACHINE]) == 63


def spec_for_version(version):
    bootstrap = ObjectRef(api_version="bootstrap.cluster.x-k8s.io/v1beta1", kind="KubeadmConfig", name="web")
    chassis = ObjectRef(api_version="infrastructure.cluster.x-k8s.io/v1beta1", kind="Metal3Machine", name="web")
    return machine_spec(version, bootstrap, chassis, "lab")


def test_machine_spec_for_v1beta1():
    assert spec_for_version("v1beta1") == {
        "bootstrap": {
            "configRef": {
                "apiVersion": "bootstrap.cluster.x-k8s.io/v1beta1",
                "namespace": "lab",
                "kind": "KubeadmConfig",
                "name": "web",
            }
        },
        "infrastructureRef": {
            "apiVersion": "infrastructure.cluster.x-k8s.io/v1beta1",
            "namespace": "lab",
            "kind": "Metal3Machine",
            "name": "web",
        },
    }


def test_machine_spec_for_v1beta2():
    assert spec_for_version("v1beta2") == {
        "bootstrap": {"configRef": {"apiGroup": "bootstrap.cluster.x-k8s.io", "kind": "KubeadmConfig", "name": "web"}},
        "infrastructureRef": {
            "apiGroup": "infrastructure.cluster.x-k8s.io",
            "kind": "Metal3Machine",
            "name": "web",
        },
    }


@pytest.mark.parametrize("version", VERSIONS)
def test_bootstrap_and_infrastructure_kinds_are_read_from_machine(version):
    kinds = [entry[:2] for entry in referenced_kinds(machine(version, spec_for_version(version)))]
    assert kinds == [
        ("bootstrap.cluster.x-k8s.io", "KubeadmConfig"),
        ("infrastructure.cluster.x-k8s.io", "Metal3Machine"),
    ]
    assert referenced_kinds(machine(version, {"bootstrap": None, "infrastructureRef": "x"})) == (
        ("", "", ""),
        ("", "", ""),
    )


@pytest.mark.parametrize(
    ("ref", "provider_id", "matches"),
    [
        ({"name": "n", "uid": "n-1"}, "", True),
        ({"name": "n", "uid": "n-0"}, "", False),
        ({"name": "n", "uid": "n-0"}, "metal://1", True),
        ({"name": "n"}, "metal://1", True),
        ({"name": "n"}, "metal://2", False),
        ({"name": "n"}, "", False),
    ],
)
def test_node_matches_machine_by_uid_or_provider_id_but_not_name_alone(ref, provider_id, matches):
    node = CoreNode.from_json({"metadata": {"name": "n", "uid": "n-1"}, "spec": {"providerID": "metal://1"}})
    found = machine("v1beta1", {"providerID": provider_id}, {"nodeRef": ref})
    assert machine_node_name(found) == "n"
    assert is_node_of_machine(found, node) is matches


@pytest.mark.parametrize(("system_uuid", "matches"), [("a", True), ("", True), ("b", False)])
def test_node_with_the_same_provider_id_on_other_hardware_does_not_match(system_uuid, matches):
    body = {"spec": {"providerID": "k3s://n"}, "status": {"nodeInfo": {"systemUUID": system_uuid}}}
    node = CoreNode.from_json({"metadata": {"name": "n", "uid": "n-1"}, **body})
    found = machine("v1beta2", body["spec"], {"nodeRef": {"name": "n"}, "nodeInfo": {"systemUUID": "a"}})
    assert is_node_of_machine(found, node) is matches


@pytest.mark.parametrize(
    ("status", "expected"),
    [
        ({}, ""),
        ({"phase": "Failed", "failureMessage": "no disk"}, "Failed: no disk"),
        ({"phase": "Failed", "deprecated": {"v1beta1": {"failureMessage": "no disk"}}}, "Failed: no disk"),
        (
            {"phase": "Pending", "conditions": [{"type": "Ready", "message": "waits for data"}]},
            "Pending: waits for data",
        ),
        (
            {"phase": "Pending", "conditions": [{"type": "Ready", "message": "* A: waits\n* B:\n  * not yet"}]},
            "Pending: A: waits; B:; not yet",
        ),
        ({"phase": "Pending", "conditions": ["broken"]}, "Pending"),
    ],
)
def test_machine_phase_and_message_are_summarized(status, expected):
    assert status_summary(machine("v1beta2", status=status)) == expected


STUCK_MESSAGE = (
    'Machine "web" has been stuck in deletion since {}, waiting for finalizers a, b (Running: draining). Check the '
    "logs of its Cluster API provider"
)


@pytest.mark.parametrize(
    ("deleted", "ready", "status", "reason", "message"),
    [
        (None, None, "False", "MachineNotReady", 'Machine "web" has no node yet (Running)'),
        (None, "False", "False", "NodeNotReady", "node node-worker-01 is not ready"),
        (None, "True", "True", "MachineReady", "node node-worker-01 is ready"),
        (-599, "True", "False", "MachineNotReady", 'Machine "web" is being deleted (Running: draining)'),
        (-600, "True", "False", "DeletionStuck", STUCK_MESSAGE.format("2026-03-04T09:28:15Z")),
        (-601, "True", "False", "DeletionStuck", STUCK_MESSAGE.format("2026-03-04T09:28:14Z")),
    ],
)
def test_machine_ready_condition_follows_the_machine_and_its_node(make, deleted, ready, status, reason, message):
    progress = {"phase": "Running", "conditions": [{"type": "Deleting", "message": "draining"}]}
    body = machine("v1beta2", {}, progress, finalizers=["a", "b"], deletionTimestamp=deleted and make.at(deleted))
    node = make.node(ready) if ready else None
    found = CapiObjects(
        ((MachinePart.MACHINE, body),), node_name=node.name if node else "", location=NodeLocation(node=node)
    )
    result = machine_ready_condition(scheduled_machine(), found, make.now)
    assert (result.status, result.reason, result.message) == (status, reason, message)


def test_status_names_a_leftover_node_unless_the_machine_has_a_node_in_another_cluster(make):
    left = CapiObjects(location=NodeLocation(leftover_node=make.node()))
    result = machine_ready_condition(scheduled_machine(), left, make.now)
    assert (result.status, result.message) == (
        "False",
        "the Machine does not exist, but its node node-worker-01 still exists",
    )
    assert status_refs(scheduled_machine(), left).node.uid == "uid-node"
    remote = CapiObjects(
        ((MachinePart.MACHINE, machine("v1beta2", {"providerID": "metal://1"})),),
        node_name="far",
        location=left.location,
    )
    refs = status_refs(scheduled_machine(), remote)
    assert (refs.node.name, refs.node.uid, refs.provider_id) == ("far", "", "metal://1")
    assert machine_ready_condition(scheduled_machine(), remote, make.now).status == "Unknown"


def test_machine_without_a_status_points_to_its_cluster(make):
    found = CapiObjects(((MachinePart.MACHINE, machine("v1beta2", {"clusterName": "home"})),))
    assert 'Check that Cluster "home" exists' in machine_ready_condition(scheduled_machine(), found, make.now).message
