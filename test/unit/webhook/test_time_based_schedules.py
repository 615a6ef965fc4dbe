"""Validation of TimeBasedSpotSchedules."""

import pytest

from homelab_autoscaler.runtime.webhook import AdmissionRequest
from homelab_autoscaler.webhook.scheduled_machines import validate_time_based_schedule


def review(spec, old=None):
    bodies = {"object": {"spec": spec}, "old_object": old and {"spec": old}}
    operation = "UPDATE" if old else "CREATE"
    return validate_time_based_schedule(
        AdmissionRequest(uid="1", operation=operation, namespace="lab", name="a", user="alice", **bodies)
    )


def test_every_invalid_field_is_rejected_with_its_own_path():
    spec = {"daysOfWeek": ["Funday"], "hoursOfDay": ["24"], "windows": [{"from": "9", "to": "10:00"}]}
    decision = review(spec)
    assert not decision.allowed
    fields = [cause.path for cause in decision.causes]
    assert fields == ["spec.daysOfWeek[0]", "spec.hoursOfDay[0]", "spec.windows[0].from"]


def test_stored_invalid_schedule_can_be_disabled_but_gets_no_new_error():
    old = {"timezone": "Mars"}
    assert review({**old, "enabled": False}, old).allowed
    assert not review({"timezone": "Venus"}, old).allowed


@pytest.mark.parametrize("spec", [{}, {"daysOfWeek": ["mon"]}, {"hoursOfDay": ["9"], "timezone": "UTC"}])
def test_empty_lists_are_accepted_with_a_warning(spec):
    decision = review(spec)
    assert decision.allowed
    assert len(decision.warnings) == 1
