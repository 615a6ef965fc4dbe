"""Events that report the phase changes and conditions of a claim."""

import pytest
from virtual.operator import FakeEventRecorder

from homelab_api.conditions import new_condition
from homelab_api.v2alpha1 import SlotCondition
from homelab_autoscaler.claim.status import publish_condition_warnings, publish_transition_event


@pytest.mark.parametrize(
    ("phase", "reason", "event", "details"),
    [
        ("booting", "StartupJobCreated", "Normal ClaimBooting", ", Job j, deadline 2026-03-04T09:38:15Z"),
        ("ready", "MachineReady", "Normal ClaimReady", ", Job j, after 10.3s"),
        ("failed", "MachineGone", "Warning ClaimFailed", ", after 1m30s: details"),
        ("failed", "Superseded", "Warning ClaimSuperseded", ", after 1m30s: details"),
        ("completed", "NodeDeleted", "Normal ClaimCompleted", ", after 1m30s: details"),
        ("completed", "CancelledByDecreaseTargetSize", "Normal ClaimCancelled", ", after 1m30s: details"),
    ],
)
def test_phase_change_event_reports_reason_attempt_and_duration(make, clock, phase, reason, event, details):
    status = {"booting": {"jobName": "j"}, "ready": {"jobName": "j", "readyAt": make.at(10.26)}}.get(
        phase, {"readyAt": make.at(10), "finishedAt": make.at(90), "message": "details"}
    )
    spec = {"requestedAt": make.now, "deadlineAt": make.now}
    events = []
    publish_transition_event(
        FakeEventRecorder(clock, events), make.claim(phase=phase, reason=reason, attempt=2, spec=spec, **status)
    )
    assert [(f"{found.type} {found.reason}", found.message) for found in events] == [
        (event, f"{phase} ({reason}), attempt 2{details}")
    ]


@pytest.mark.parametrize(
    ("condition_type", "before", "after", "warnings"),
    [
        (SlotCondition.NEEDS_HUMAN, False, True, ["NeedsHuman"]),
        (SlotCondition.POWER_UNKNOWN, False, True, ["PowerUnknown"]),
        (SlotCondition.EXHAUSTED, False, True, ["Exhausted"]),
        (SlotCondition.EXHAUSTED, True, True, []),
        (SlotCondition.EXHAUSTED, False, False, []),
        (SlotCondition.POWER_MISMATCH, False, True, []),
    ],
)
def test_warning_is_published_when_a_condition_that_needs_attention_becomes_true(
    make, clock, condition_type, before, after, warnings
):
    slot = make.slot(status={"conditions": [new_condition(condition_type, before, "Reason").to_json()]})
    events = []
    publish_condition_warnings(FakeEventRecorder(clock, events), slot, [new_condition(condition_type, after, "Reason")])
    assert [found.reason for found in events if found.type == "Warning"] == warnings
