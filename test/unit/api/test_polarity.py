"""Every condition type has a polarity, and its severity follows from it."""

import re
from pathlib import Path

import pytest

from homelab_api import v2alpha1
from homelab_api.conditions import ConditionType, Polarity, Severity, new_condition
from homelab_api.fivespot import v1beta1
from homelab_api.v2alpha1 import ClaimCondition, SlotCondition


def test_condition_type_without_polarity_cannot_be_defined():
    with pytest.raises(TypeError, match="polarity"):
        ConditionType("NewCondition", {"NEW": "New"})


def test_every_condition_enum_has_polarities():
    enums = [value for api in (v2alpha1, v1beta1) for name, value in vars(api).items() if name.endswith("Condition")]
    assert enums
    assert all(issubclass(enum, ConditionType) for enum in enums)


def test_type_on_both_slot_and_claim_has_one_polarity():
    for kind in set(SlotCondition) & set(ClaimCondition):
        on_slot, on_claim = SlotCondition(kind), ClaimCondition(kind)
        assert (on_slot.polarity, on_slot.problem_reasons) == (on_claim.polarity, on_claim.problem_reasons), kind


@pytest.mark.parametrize(
    ("types", "kind", "status", "reason", "expected"),
    [
        (SlotCondition, "Autoscaler", True, "InTarget", Severity.NORMAL),
        (SlotCondition, "NeedsHuman", True, "NodeRenamed", Severity.PROBLEM),
        (SlotCondition, "NeedsHuman", False, "ShutdownResumed", Severity.NORMAL),
        (SlotCondition, "Waiting", True, "CircuitBusy", Severity.NOTICE),
        (SlotCondition, "Waiting", True, "JobCannotStart", Severity.PROBLEM),
        (SlotCondition, "example.com/Audited", True, "Done", Severity.NOTICE),
        (ClaimCondition, "MachineObservedOff", True, "ConfirmedOff", Severity.NORMAL),
        (ClaimCondition, "MachineObservedOff", True, "NoHeartbeat", Severity.PROBLEM),
        (v1beta1.MachineCondition, "SpecValid", False, "InvalidSpec", Severity.PROBLEM),
    ],
)
def test_severity_depends_on_status_and_reason(types, kind, status, reason, expected):
    assert types.severity(new_condition(kind, status, reason)) is expected


@pytest.mark.parametrize(
    ("file", "lasting_notices"),
    [
        # A paused startup is normal during an upgrade, so `doctor` passes. Its alert fires only after an hour.
        ("prometheus/rules.yaml", {SlotCondition.STARTUP_PAUSED}),
        ("components/grafana/homelab-autoscaler.json", set()),
    ],
)
def test_alerts_and_dashboard_select_only_conditions_that_can_be_problems(file, lasting_notices):
    text = (Path(__file__).parents[3] / "config" / file).read_text()
    selectors = re.findall(r'slot_condition\{[^}]*condition=~?\\?"([\w|]+)', text)
    kinds = {SlotCondition(name) for selector in selectors for name in selector.split("|")}
    assert kinds
    assert {
        kind for kind in kinds if kind.polarity is not Polarity.PROBLEM_IF_TRUE and not kind.problem_reasons
    } == lasting_notices
