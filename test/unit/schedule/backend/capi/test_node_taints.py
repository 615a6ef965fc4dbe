"""Tests for applying `spec.nodeTaints` to a Node without changing taints that others own."""

import json

import pytest

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.fivespot.v1beta1 import ANNOTATION_APPLIED_TAINTS, ANNOTATION_MACHINE_UID, NodeTaint, ScheduledMachine
from homelab_autoscaler.schedule.backend.capi.node import (
    applied_taints,
    plan_taints,
    schedule_cleanup_patch,
    uid_annotation_patch,
    unmanaged_taints,
    with_uid_annotation,
)


def taint(text):
    """Parse `key[=value][:effect]` into a taint. The effect defaults to NoSchedule."""
    name, _, effect = text.partition(":")
    key, _, value = name.partition("=")
    return {"key": key, "effect": effect or "NoSchedule", **({"value": value} if value else {})}


def node(present=(), owned=()):
    annotations = {ANNOTATION_APPLIED_TAINTS: json.dumps([taint(text) for text in owned])} if owned else {}
    metadata = {"name": "n", "annotations": annotations}
    return CoreNode.from_json({"metadata": metadata, "spec": {"taints": [taint(text) for text in present]}})


def format_taints(taints):
    return [f"{entry.key}{'=' + entry.value if entry.value else ''}" for entry in taints]


@pytest.mark.parametrize(
    ("desired", "present", "owned", "after", "owned_after", "conflicts"),
    [
        (["a=1"], [], [], ["a=1"], ["a=1"], 0),
        (["a=1"], ["a=1"], [], ["a=1"], [], 0),
        (["a=1"], ["a=1"], ["a=1"], ["a=1"], ["a=1"], 0),
        (["a=2"], ["a=1"], ["a=1"], ["a=2"], ["a=2"], 0),
        (["a"], ["a=1"], ["a=1"], ["a"], ["a"], 0),
        (["a=2"], ["a=1"], [], ["a=1"], [], 1),
        (["a=2"], ["a=3"], ["a=1"], ["a=3"], ["a=1"], 1),
        (["a=2"], ["a=2"], ["a=1"], ["a=2"], [], 0),
        ([], ["a=1"], ["a=1"], [], [], 0),
        ([], ["a=2"], ["a=1"], ["a=2"], ["a=1"], 1),
        ([], [], ["a=1"], [], [], 0),
        ([], ["a=1"], [], ["a=1"], [], 0),
        (["a=1", "b"], ["a=2", "c"], [], ["a=2", "c", "b"], ["b"], 1),
    ],
)
def test_taint_is_changed_only_if_operator_owns_it(desired, present, owned, after, owned_after, conflicts):
    found = plan_taints(node(present, owned), [NodeTaint.model_validate(taint(text)) for text in desired])
    assert format_taints(found.taints) == after
    assert format_taints(found.managed) == owned_after
    assert len(found.conflicts) == conflicts


def test_same_key_with_different_effect_is_separate_taint():
    desired = [NodeTaint.model_validate(taint(text)) for text in ("a=1:NoSchedule", "a=2:NoExecute")]
    assert format_taints(plan_taints(node(), desired).taints) == ["a=1", "a=2"]


def test_patch_is_empty_when_taint_with_empty_value_is_already_applied():
    desired = [NodeTaint(key="a", value="", effect="NoSchedule")]
    found = node(["a"], ["a"])
    assert plan_taints(found, desired).patch(found) == {}


def test_malformed_annotation_means_no_taints_are_owned():
    rejected_by_crd = ([{"key": "a", "effect": "Other"}], [taint("a" * 2000)], [taint(f"a{n}") for n in range(257)])
    for text in ("", "{}", "null", "[1]", '[{"key": "a"}]', "[", *map(json.dumps, rejected_by_crd)):
        found = CoreNode.from_json({"metadata": {"name": "n", "annotations": {ANNOTATION_APPLIED_TAINTS: text}}})
        assert applied_taints(found) == ()


def test_removing_owned_taints_keeps_other_taints():
    assert format_taints(unmanaged_taints(node(["a=1", "b", "c=9"], ["a=1", "c=1"]))) == ["b", "c=9"]


def test_conflicts_name_the_taints_and_the_patch_records_only_added_ones():
    found = node(["a=2", "b"], ["a=1"])
    result = plan_taints(found, [NodeTaint.model_validate(taint(text)) for text in ("b=1", "c")])
    assert result.conflicts == (
        "taint a=2:NoSchedule was changed by a user or another controller, so it is not removed",
        (
            "taint b:NoSchedule was set by a user or another controller and conflicts with taint b=1:NoSchedule in "
            "spec.nodeTaints. Remove one of them"
        ),
    )
    patch = result.patch(found)
    assert patch["spec"] == {"taints": [taint("a=2"), taint("b"), taint("c")]}
    assert json.loads(patch["metadata"]["annotations"][ANNOTATION_APPLIED_TAINTS]) == [taint("a=1"), taint("c")]


@pytest.mark.parametrize(
    ("labels", "remaining"), [({}, ["b"]), ({names.LABEL_NAMESPACE: "pool"}, ["b", names.TAINT_RECLAIMED])]
)
def test_scheduled_machine_removes_its_taints_only_from_a_node_that_has_its_uid(labels, remaining):
    machine = ScheduledMachine.from_json({"metadata": {"name": "web", "uid": "sm"}, "spec": {"schedule": {}}})
    found = node(["a", "b", names.TAINT_DRAINING, names.TAINT_RECLAIMED], ["a"])
    found.metadata.labels.update(labels)
    cordon, uid = {"spec": {"unschedulable": True}}, {"metadata": {"annotations": {ANNOTATION_MACHINE_UID: "sm"}}}
    assert schedule_cleanup_patch(found, machine) == with_uid_annotation(found, machine, {}) == {}
    assert uid_annotation_patch(found, machine) == uid
    assert with_uid_annotation(found, machine, cordon) == cordon | uid
    found.metadata.annotations[ANNOTATION_MACHINE_UID] = "sm"
    assert uid_annotation_patch(found, machine) == {}
    assert with_uid_annotation(found, machine, cordon) == cordon
    assert schedule_cleanup_patch(found, machine) == {
        "metadata": {"annotations": {ANNOTATION_MACHINE_UID: None, ANNOTATION_APPLIED_TAINTS: None}},
        "spec": {"taints": [taint(text) for text in remaining]},
    }
