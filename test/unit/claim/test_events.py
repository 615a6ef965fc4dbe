"""Events that report the phase changes and conditions of a claim."""

import pytest
from virtual.operator import FakeEventRecorder

from homelab_api.conditions import new_condition
from homelab_api.v2alpha1 import SlotCondition
from homelab_autoscaler.claim.status import publish_condition_warnings, publish_transition_event
from homelab_autoscaler.claim.transitions import LEGAL_TRANSITIONS


@pytest.mark.parametrize(
    ("phase", "reason", "event", "details"),
    [
        ("booting", "StartupJobCreated", "Normal ClaimBooting", "and must be ready by 2026-03-04T09:38:15Z"),
        ("ready", "MachineReady", "Normal ClaimReady", "machine worker-01 became ready after 10s"),
        ("failed", "MachineGone", "Warning ClaimFailed", "failed after 1m30s with the reason MachineGone: details"),
        ("failed", "Superseded", "Warning ClaimSuperseded", "because a newer claim took over the machine"),
        ("failed", "EmergencyReclaim", "Normal ClaimCancelled", "because the owner reclaimed the machine"),
        ("completed", "DeletedByHand", "Normal ClaimCompleted", "after 1m30s because a user released the machine"),
        ("completed", "CancelledByDecreaseTargetSize", "Normal ClaimCancelled", "cancelled its request"),
    ],
)
def test_phase_change_event_is_a_sentence(make, clock, phase, reason, event, details):
    status = {"booting": {"jobName": "j"}, "ready": {"jobName": "j", "readyAt": make.at(10.26)}}.get(
        phase, {"readyAt": make.at(10), "finishedAt": make.at(90), "message": "details"}
    )
    spec = {"requestedAt": make.now, "deadlineAt": make.now}
    events = []
    publish_transition_event(
        FakeEventRecorder(clock, events), make.claim(phase=phase, reason=reason, attempt=2, spec=spec, **status)
    )
    assert [(f"{found.type} {found.reason}", found.message[-len(details) :]) for found in events] == [(event, details)]


@pytest.mark.parametrize("reason", sorted(LEGAL_TRANSITIONS["ready"]["completed"]))
def test_completion_event_gives_its_reason_in_words_and_warns_of_an_unconfirmed_shutdown(make, clock, reason):
    unconfirmed = new_condition("MachineObservedOff", None, "ShutdownNotConfirmed").to_json()
    claim = make.claim(phase="completed", reason=reason, message="it may be on", conditions=[unconfirmed])
    events = []
    publish_transition_event(FakeEventRecorder(clock, events), claim)
    assert reason not in events[0].message
    assert events[0].message.endswith(". Note that it may be on")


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
