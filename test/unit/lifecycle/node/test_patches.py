import pytest

from homelab_api import names
from homelab_autoscaler.lifecycle.node.patches import (
    cleanup_patch,
    drain_patch,
    has_drain_changes,
    is_unschedulable,
    labels_and_provider_id_patch,
    ready_patch,
    reclaim_patch,
    returning_patch,
    scale_down_patch,
    undrain_patch,
    was_uncordoned_during_drain,
)

READY_LABELS = {names.LABEL_GROUP: "pool", names.LABEL_NODE: "worker-01", names.LABEL_NAMESPACE: "lab"}
DISABLED, SET_BY_OPERATOR = names.ANNOTATION_SCALE_DOWN_DISABLED, names.ANNOTATION_SCALE_DOWN_DISABLED_BY_OPERATOR


def test_drain_patch_cordons_taints_and_records_cordon_owner(make):
    patch = drain_patch(make.node(), make.now)
    assert patch["spec"]["unschedulable"] is True
    assert patch["metadata"]["annotations"] == {names.ANNOTATION_CORDONED_BY: "drain"}
    assert patch["spec"]["taints"] == [
        {"key": names.TAINT_DRAINING, "effect": "NoSchedule", "timeAdded": "2026-03-04T09:38:15Z"}
    ]


def test_drain_patch_does_not_adopt_existing_cordon(make):
    patch = drain_patch(make.node(cordoned=True), make.now)
    assert "metadata" not in patch
    assert "unschedulable" not in patch["spec"]


def test_drain_patch_is_empty_for_draining_node(make):
    ours = {"key": names.TAINT_DRAINING, "effect": "NoSchedule", "timeAdded": "2026-03-04T09:00:00Z"}
    node = make.node(cordoned=True, taints=[ours], annotations={names.ANNOTATION_CORDONED_BY: "drain"})
    assert drain_patch(node, make.now) == {}


def test_undrain_patch_keeps_foreign_taints_and_cordon(make):
    foreign = {"key": "example.com/maintenance", "effect": "NoSchedule"}
    ours = {"key": names.TAINT_DRAINING, "effect": "NoSchedule"}
    node = make.node(cordoned=True, taints=[foreign, ours])
    assert undrain_patch(node) == {"spec": {"taints": [foreign]}}
    drained = make.node(cordoned=True, taints=[foreign, ours], annotations={names.ANNOTATION_CORDONED_BY: "drain"})
    assert undrain_patch(drained)["spec"] == {"unschedulable": None, "taints": [foreign]}


def test_ready_patch_applies_pool_settings_and_removes_autoscaler_taint(make):
    group = make.group(nodeLabels={"tier": "lab"}, nodeTaints=[{"key": "lab", "effect": "NoSchedule"}])
    slot = make.slot(spec={"taintsToRemove": [{"key": "keep", "effect": "NoExecute"}]})
    node = make.node(
        cordoned=True,
        taints=[
            {"key": "ToBeDeletedByClusterAutoscaler", "effect": "NoSchedule"},
            {"key": "keep", "effect": "NoExecute"},
        ],
        annotations={names.ANNOTATION_CORDONED_BY: "drain"},
    )
    patch = ready_patch(node, slot, group, make.claim(phase="booting"))
    assert patch["metadata"]["labels"] == {"tier": "lab", **READY_LABELS}
    annotations = {names.ANNOTATION_CORDONED_BY: None, names.ANNOTATION_APPLIED_NODE_LABELS: "tier"}
    assert patch["metadata"]["annotations"] == annotations
    assert patch["spec"]["unschedulable"] is None
    assert patch["spec"]["taints"] == [
        {"key": "keep", "effect": "NoExecute"},
        {"key": "lab", "effect": "NoSchedule"},
    ]


@pytest.mark.parametrize(
    ("call", "disabled"), [("Manual", True), ("Schedule", True), ("IncreaseSize", False), ("Adopt", False)]
)
def test_scale_down_is_disabled_for_manual_and_scheduled_machines(make, call, disabled):
    claim = make.claim(call=call)
    for existing in ({}, {DISABLED: "true", SET_BY_OPERATOR: "true"}):
        node = make.node(labels=READY_LABELS, annotations=existing)
        patch = ready_patch(node, make.slot(), make.group(), claim)
        merged = {**existing, **patch.get("metadata", {}).get("annotations", {})}
        assert {key for key, value in merged.items() if value} == ({DISABLED, SET_BY_OPERATOR} if disabled else set())


@pytest.mark.parametrize(
    ("existing", "disable", "written"),
    [
        ({}, True, {DISABLED: "true", SET_BY_OPERATOR: "true"}),
        ({DISABLED: "true", SET_BY_OPERATOR: "true"}, True, {}),
        ({DISABLED: "true"}, True, {}),
        ({DISABLED: "false"}, True, {DISABLED: "true", SET_BY_OPERATOR: "true"}),
        ({SET_BY_OPERATOR: "true"}, True, {DISABLED: "true", SET_BY_OPERATOR: "true"}),
        ({}, False, {}),
        ({DISABLED: "true", SET_BY_OPERATOR: "true"}, False, {DISABLED: None, SET_BY_OPERATOR: None}),
        ({DISABLED: "true"}, False, {}),
        ({DISABLED: "false", SET_BY_OPERATOR: "true"}, False, {SET_BY_OPERATOR: None}),
        ({SET_BY_OPERATOR: "true"}, False, {SET_BY_OPERATOR: None}),
    ],
)
def test_scale_down_annotation_is_removed_only_if_operator_set_it(make, existing, disable, written):
    patch = scale_down_patch(make.node(annotations=existing), disable=disable)
    assert patch == ({"metadata": {"annotations": written}} if written else {})


def test_ready_patch_is_empty_for_up_to_date_node(make):
    assert ready_patch(make.node(labels=READY_LABELS), make.slot(), make.group(), make.claim()) == {}


def test_ready_patch_keeps_foreign_cordon(make):
    patch = ready_patch(make.node(cordoned=True, labels=READY_LABELS), make.slot(), make.group(), make.claim())
    assert patch == {}


def test_provider_id_is_set_only_if_missing(make):
    bare = labels_and_provider_id_patch(
        make.node(labels=READY_LABELS), make.slot(), make.group(), "homelab://lab/worker-01/u"
    )
    assert bare == {"spec": {"providerID": "homelab://lab/worker-01/u"}}
    node = make.node(labels=READY_LABELS)
    known = node.model_copy(update={"spec": node.spec.model_copy(update={"provider_id": "k3s://node-worker-01"})})
    assert labels_and_provider_id_patch(known, make.slot(), make.group(), "homelab://x") == {}


def test_provider_id_is_left_to_cloud_controller_for_uninitialized_node(make):
    uninitialized_taint = {"key": names.TAINT_UNINITIALIZED, "effect": "NoSchedule", "value": "true"}
    node = make.node(labels=READY_LABELS, taints=[uninitialized_taint])
    assert labels_and_provider_id_patch(node, make.slot(), make.group(), "homelab://x") == {}


def test_draining_taint_with_future_time_is_rewritten(make):
    now = make.now
    node = make.node(
        cordoned=True,
        taints=[{"key": names.TAINT_DRAINING, "effect": "NoSchedule", "timeAdded": "2036-03-01T00:00:00Z"}],
    )
    (taint,) = drain_patch(node, now)["spec"]["taints"]
    assert taint["timeAdded"] == "2026-03-04T09:38:15Z"


CORDONED_BY = names.ANNOTATION_CORDONED_BY
FOREIGN = {"key": "example.com/maintenance", "effect": "NoSchedule"}
DRAINING = {"key": names.TAINT_DRAINING, "effect": "NoSchedule", "timeAdded": "2026-03-04T09:38:15Z"}
RETURNING = {"key": names.TAINT_RETURNING, "effect": "NoSchedule"}
RECLAIMED = {"key": names.TAINT_RECLAIMED, "effect": "NoSchedule"}
EVICTING = {"key": names.TAINT_RECLAIMED, "effect": "NoExecute"}


@pytest.mark.parametrize(
    ("cordoned", "cordoned_by", "taints", "unschedulable", "uncordoned", "has_changes"),
    [
        (False, None, [FOREIGN], False, False, False),
        (True, None, [], True, False, False),
        (True, "drain", [DRAINING], True, False, True),
        (False, "drain", [], False, True, True),
        (False, None, [DRAINING], True, True, True),
    ],
)
def test_drain_state_is_read_from_cordon_annotation_and_taint(
    make, cordoned, cordoned_by, taints, unschedulable, uncordoned, has_changes
):
    node = make.node(cordoned=cordoned, taints=taints, annotations={CORDONED_BY: cordoned_by} if cordoned_by else {})
    assert is_unschedulable(node) == unschedulable
    assert was_uncordoned_during_drain(node) == uncordoned
    assert has_drain_changes(node) == has_changes


@pytest.mark.parametrize(
    ("cordoned", "cordoned_by", "taints", "annotated", "spec"),
    [
        (False, None, [FOREIGN], True, {"unschedulable": True, "taints": [FOREIGN, RECLAIMED]}),
        (True, "drain", [DRAINING, RETURNING], True, {"taints": [RECLAIMED]}),
        (True, None, [], False, {"taints": [RECLAIMED]}),
        (True, "reclaim", [RECLAIMED], False, None),
        (True, "reclaim", [EVICTING], False, None),
    ],
)
def test_reclaim_cordons_and_taints_without_adopting_a_foreign_cordon(
    make, cordoned, cordoned_by, taints, annotated, spec
):
    node = make.node(cordoned=cordoned, taints=taints, annotations={CORDONED_BY: cordoned_by} if cordoned_by else {})
    metadata = {"metadata": {"annotations": {CORDONED_BY: "reclaim"}}} if annotated else {}
    assert reclaim_patch(node, "NoSchedule") == {**metadata, **({"spec": spec} if spec else {})}


def test_returned_node_first_stops_evicting_and_is_then_uncordoned(make):
    node = make.node(cordoned=True, taints=[FOREIGN, EVICTING], annotations={CORDONED_BY: "reclaim"})
    returning = {"spec": {"taints": [FOREIGN, RETURNING]}}
    assert returning_patch(node) == returning
    assert returning_patch(make.node(taints=[FOREIGN, EVICTING, RETURNING])) == returning
    assert returning_patch(make.node(taints=[FOREIGN, RETURNING])) == {}
    assert cleanup_patch(node) == {
        "metadata": {"annotations": {CORDONED_BY: None}},
        "spec": {"unschedulable": None, "taints": [FOREIGN]},
    }
    assert cleanup_patch(make.node(taints=[FOREIGN])) == {}


def test_configured_taint_replaces_one_with_another_value(make):
    old, new = {**FOREIGN, "value": "old"}, {**FOREIGN, "value": "new"}
    slot, group, claim = make.slot(), make.group(nodeTaints=[new]), make.claim()
    assert ready_patch(make.node(labels=READY_LABELS, taints=[old]), slot, group, claim) == {"spec": {"taints": [new]}}
    assert ready_patch(make.node(labels=READY_LABELS, taints=[new]), slot, group, claim) == {}
