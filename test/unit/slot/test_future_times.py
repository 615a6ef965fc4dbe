"""Which stored times count as events, and how those in the future are moved."""

from dataclasses import fields, is_dataclass
from datetime import datetime, timedelta
from typing import Annotated, get_args, get_origin

from pydantic import BaseModel

from homelab_api.v2alpha1 import Node, NodeClaimStatus, SlotStatus
from homelab_autoscaler.slot.future_times import NOT_EVENTS, event_times, plan_rewind, rewound
from homelab_autoscaler.slot.record import record_types
from homelab_autoscaler.slot.requests import Off, StoredRequests

EVENTS = {
    "answered_at", "arrived_at", "at", "available_since", "baseline_at", "began_at", "checked_at", "device_at",
    "display_status_since", "drain_forced_at", "drain_started_at", "due_since", "ended_at", "failed_at", "finished_at",
    "forced_at", "idle_since", "kept_since", "last_attempt_at", "last_failure_at", "last_shutdown_attempt_at",
    "last_shutdown_time", "last_startup_time", "last_transition_time", "power_requested_at", "ready_at",
    "recent_activations", "recent_boots", "recent_shutdown_times", "recorded_at", "refused_at", "requested_at",
    "reset_at", "restarted_at", "scaled_down_at", "set_at", "silent_since", "since", "started_at",
    "volume_wait_started_at", "waiting_since", "cancelled_at", "pods_gone_at", "settled_at",
}  # fmt: skip


def time_fields(annotation, name=""):
    if annotation is datetime:
        yield name
    elif isinstance(annotation, type) and issubclass(annotation, BaseModel):
        yield from time_fields_of({key: field.annotation for key, field in annotation.model_fields.items()})
    elif is_dataclass(annotation):
        yield from time_fields_of({field.name: field.type for field in fields(annotation)})
    else:
        arguments = get_args(annotation)
        for argument in arguments[:1] if get_origin(annotation) is Annotated else arguments:
            yield from time_fields(argument, name)


def time_fields_of(annotations):
    for name in annotations.keys() - NOT_EVENTS:
        yield from time_fields(annotations[name], name)


def test_every_stored_time_is_known_to_be_an_event_or_an_end():
    """The operator would move an end to the present. Add a new time to `EVENTS` or to `NOT_EVENTS`."""
    types = [SlotStatus, NodeClaimStatus, *(record for record in record_types().values() if record.kind is Node)]
    assert {name for stored in types for name in time_fields(stored)} - EVENTS == set()


def test_future_events_keep_their_order_and_ends_stay(make):
    end = make.at(9000)
    record = StoredRequests(off=Off(until=end, set_at=make.at(60), forced_at=make.at(3600)))
    moved = rewound(record, plan_rewind(event_times(record), make.now))
    assert moved.off == Off(until=end, set_at=make.now - timedelta(seconds=1), forced_at=make.now)


def test_small_error_is_not_corrected(make):
    assert plan_rewind([make.at(-60), make.at(299)], make.now) == {}
