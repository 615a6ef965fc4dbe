"""The step, deadlines and status of a ScheduledMachine, given the time and the state of its machine."""

from datetime import datetime, timedelta

import pytest

from homelab_api.conditions import new_condition
from homelab_api.fivespot.v1beta1 import (
    ANNOTATION_OVERRIDE,
    ANNOTATION_RECLAIM_DISABLED,
    ANNOTATION_RECLAIM_DISABLED_FIELD,
    ScheduledMachine,
)
from homelab_autoscaler.schedule.backend.base import BackendResult, ObservedMachine
from homelab_autoscaler.schedule.evaluation import evaluate_schedule
from homelab_autoscaler.schedule.snapshot import build_schedule_snapshot
from homelab_autoscaler.schedule.status import build_schedule_status
from homelab_autoscaler.slot.reclaim_request import ReclaimRequest

READY = new_condition("MachineReady", True, "MachineReady", "up")
BOOTING = new_condition("MachineReady", False, "MachineNotReady", "boots")
RETURN_DELAYED = new_condition("Scheduled", False, "ReturnBackoff", "later")
RUNNING = ObservedMachine(exists=True, may_run_pods=True, conditions=(READY,))
STARTING = ObservedMachine(exists=True, conditions=(BOOTING,))
STOPPING = ObservedMachine(exists=True, terminating=True, conditions=(BOOTING,))
RECLAIMED = ObservedMachine(reclaimed=True)
ABSENT = ObservedMachine()
CLOSES, OPENS = "closes 2026-03-04T17:00:00Z", "opens 2026-03-05T09:00:00Z"
DISABLED, KILLED, INVALID_ZONE = {"enabled": False}, {"killSwitch": True}, {"timezone": "Berlin"}
DELETED = {"deletionTimestamp": "2026-03-04T09:30:00Z"}
BY_RECLAIM = {
    "annotations": {ANNOTATION_RECLAIM_DISABLED: "uid/time", ANNOTATION_RECLAIM_DISABLED_FIELD: "spec.schedule.enabled"}
}
INVALID_ZONE_MESSAGE = 'spec.schedule.timezone: "Berlin" is not a known time zone: use "Europe/Berlin"'


def at(time):
    return time and datetime.fromisoformat(f"2026-03-04T{time}+00:00")


def decide(time="10:00", observed=ABSENT, schedule=(), spec=(), metadata=(), **status):
    """Evaluate a schedule from 09:00 to 17:00 with the default grace period and drain timeout of five minutes."""
    hours = {"windows": [{"from": "09:00", "to": "17:00"}], **dict(schedule)}
    machine = ScheduledMachine.model_validate(
        {
            "metadata": {"name": "m", "namespace": "lab", "generation": 2, **dict(metadata)},
            "spec": {"slotRef": {"name": "m"}, "schedule": hours, **dict(spec)},
            "status": {"observedGeneration": 2, **status},
        }
    )
    return build_schedule_snapshot(machine, evaluate_schedule(machine, at(time)), observed, at(time))


def conditions(reported):
    return {entry["type"]: f"{entry['status']} {entry['reason']}" for entry in reported.status["conditions"]}


@pytest.mark.parametrize(
    ("time", "given", "recorded", "started", "is_unrecorded", "in_grace", "cause", "drain_from"),
    [
        ("17:00", {}, None, "17:00", True, True, "window", "17:05"),
        ("17:04:59", {}, "17:00", "17:00", False, True, "window", "17:05"),
        ("17:05", {}, "17:00", "17:00", False, False, "window", "17:05"),
        ("17:06", {}, "17:00", "17:00", False, False, "window", "17:05"),
        ("17:00", {"observed": STARTING}, None, "17:00", True, False, "window", "17:00"),
        ("17:06", {"observed": STOPPING}, "17:00", "17:00", False, False, "window", "17:00"),
        ("10:00", {"observed": STOPPING}, None, None, False, False, "window", "10:00"),
        ("10:00", {}, "09:30", None, False, False, "window", "10:00"),
        ("10:00:00.5", {"spec": KILLED}, None, "10:00", True, False, "kill-switch", "10:00"),
        ("10:00", {"spec": KILLED, "observed": ABSENT}, None, None, False, False, "kill-switch", "10:00"),
        ("10:00", {"metadata": DELETED}, "09:30", "09:30", False, False, "deletion", "09:30"),
    ],
)
def test_shutdown_keeps_start_time_and_only_window_end_gives_grace_period(
    time, given, recorded, started, is_unrecorded, in_grace, cause, drain_from
):
    found = decide(time, **{"observed": RUNNING, **given}, shutdownStartedAt=at(recorded))
    assert found.timestamps.shutdown_started_at == at(started)
    assert found.must_store_shutdown_start == is_unrecorded
    assert found.in_grace_period == in_grace
    assert found.removal.cause == cause
    assert found.removal.drain_start == at(drain_from)
    assert found.removal.drain_timeout == timedelta(minutes=0 if cause == "kill-switch" else 5)


# Each state has the arguments of `decide`, the phase and its reason, the status and reason of the conditions Scheduled
# and Ready, and the message.
STATES = {
    "window open": ({}, "Pending ScheduleActive", "True WindowOpen", "False ScheduleActive", CLOSES),
    "slot busy": (
        {"observed": ObservedMachine(conditions=(BOOTING,))},
        *("Pending ScheduleActive", "True WindowOpen", "False MachineNotReady", f"boots; {CLOSES}"),
    ),
    "booting": (
        {"observed": STARTING},
        *("Active MachineCreated", "True WindowOpen", "False MachineNotReady", f"boots; {CLOSES}"),
    ),
    "overridden": (
        {"observed": RUNNING, "metadata": {"annotations": {ANNOTATION_OVERRIDE: "2099-01-01T00:00:00Z/on"}}},
        *("Active MachineCreated", "True Overridden", "True MachineReady", "up; open with no end time"),
    ),
    "grace period": (
        {"time": "17:00", "observed": RUNNING},
        *("ShuttingDown GracePeriodActive", "False OutsideWindow", "True GracePeriodActive"),
        "removing the machine after the grace period, which ends 2026-03-04T17:05:00Z; up",
    ),
    "no grace period": (
        {"time": "17:00", "observed": STARTING},
        *("ShuttingDown GracePeriodActive", "False OutsideWindow", "True GracePeriodActive"),
        "removing the machine: boots",
    ),
    "deleted": (
        {"observed": RUNNING, "metadata": DELETED},
        *("ShuttingDown Deleted", "True WindowOpen", "True Deleted", "removing the machine: up"),
    ),
    "reclaim requested": (
        {"observed": ObservedMachine(exists=True, reclaim_request=ReclaimRequest("n", "u", "", ""))},
        *("EmergencyRemove EmergencyReclaim", "True WindowOpen", "True EmergencyReclaim", CLOSES),
    ),
    "reclaimed": (
        {"observed": RECLAIMED},
        *("EmergencyRemove EmergencyReclaim", "False EmergencyReclaim", "True EmergencyReclaim"),
        f"{CLOSES}; the machine is reclaimed",
    ),
    "reclaimed outside the window": (
        {
            "time": "18:00",
            "observed": ObservedMachine(exists=True, terminating=True, reclaimed=True, conditions=(RETURN_DELAYED,)),
        },
        *("Inactive ScheduleInactive", "False OutsideWindow", "True ScheduleInactive"),
        f"the schedule does not request the machine: {OPENS}",
    ),
    "return delayed": (
        {"observed": ObservedMachine(reclaimed=True, conditions=(RETURN_DELAYED,))},
        *("EmergencyRemove EmergencyReclaim", "False ReturnBackoff", "True EmergencyReclaim", "later"),
    ),
    "disabled": (
        {"schedule": DISABLED},
        *("Disabled ScheduleDisabled", "False ScheduleDisabled", "True ScheduleDisabled"),
        "the schedule is disabled. To enable it, set spec.schedule.enabled to true",
    ),
    "disabled by a manual reclaim": (
        {"schedule": DISABLED, "metadata": BY_RECLAIM, "reclaim": {"byHand": True, "reason": "games"}},
        *("Disabled ScheduleDisabled", "False EmergencyReclaimDisabledSchedule", "True ScheduleDisabled"),
        (
            "the schedule does not request the machine: disabled by a reclaim (games). To enable the schedule, run: "
            "homelab-autoscaler return sm/m --namespace lab"
        ),
    ),
    "disabled by a reclaim that is not recorded yet": (
        {"schedule": DISABLED, "metadata": BY_RECLAIM},
        *("Disabled ScheduleDisabled", "False EmergencyReclaimDisabledSchedule", "True ScheduleDisabled"),
        "the schedule is disabled. To enable it, set spec.schedule.enabled to true",
    ),
    "disabled by the reclaim of a slot": (
        {"schedule": DISABLED, "metadata": BY_RECLAIM, "observed": ObservedMachine(reclaimed=True)},
        *("Disabled ScheduleDisabled", "False EmergencyReclaimDisabledSchedule", "True ScheduleDisabled"),
        "the schedule is disabled while its machine is reclaimed. To enable it, return the machine",
    ),
    "day off": (
        {"schedule": {"exceptions": [{"from": "2026-03-04"}]}},
        *("Inactive ScheduleInactive", "False ExceptionDay", "True ScheduleInactive"),
        f"the schedule does not request the machine: {OPENS}, after an exception",
    ),
    "kill switch": (
        {"spec": KILLED},
        *("Terminated KillSwitchActivated", "False KillSwitch", "True KillSwitchActivated"),
        "the kill switch keeps the machine out of service. To bring it back, set spec.killSwitch to false",
    ),
    "unreadable": (
        {"schedule": INVALID_ZONE},
        "Error InvalidSpec",
        "Unknown InvalidSpec",
        "False InvalidSpec",
        INVALID_ZONE_MESSAGE,
    ),
}


@pytest.mark.parametrize("state", STATES)
def test_status_reports_phase_conditions_and_message(state):
    given, phase, scheduled, ready, message = STATES[state]
    reported = build_schedule_status(decide(**given), BackendResult())
    found = conditions(reported)
    assert (f"{reported.phase} {reported.reason}", found["Scheduled"], found["Ready"]) == (phase, scheduled, ready)
    assert reported.status["message"] == message
    assert found["SpecValid"] == ("False InvalidSpec" if state == "unreadable" else "True Valid")


@pytest.mark.parametrize(
    ("given", "reason", "expected"),
    [
        ({}, None, "MachineCreationFailed"),
        ({}, "KindNotServed", "KindNotServed"),
        ({"schedule": {"daysOfWeek": ["mon"]}}, None, "InvalidSpec"),
        ({"observed": RUNNING, "time": "18:00"}, None, "MachineDeletionFailed"),
    ],
)
def test_failed_step_is_reported_as_an_error_with_its_cause(given, reason, expected):
    reported = build_schedule_status(decide(**given), BackendResult(error="denied", reason=reason))
    assert (reported.phase, reported.reason, reported.status["message"]) == ("Error", expected, "denied")


@pytest.mark.parametrize(
    ("given", "activation", "cleanup"),
    [
        ({"time": "08:00"}, "2026-03-04T09:00:00Z", None),
        ({}, "2026-03-05T09:00:00Z", "2026-03-04T17:00:00Z"),
        ({"time": "17:00", "observed": RUNNING}, "2026-03-05T09:00:00Z", "2026-03-04T17:05:00Z"),
        ({"schedule": DISABLED}, None, None),
        ({"spec": KILLED}, None, None),
    ],
)
def test_next_activation_and_cleanup_are_set_only_while_schedule_applies(given, activation, cleanup):
    status = build_schedule_status(decide(**given), BackendResult()).status
    assert (status.get("nextActivation"), status.get("nextCleanup")) == (activation, cleanup)


def test_status_keeps_history_and_drops_conditions_that_no_longer_apply():
    earlier = {"status": "True", "reason": "Valid", "message": "", "lastTransitionTime": at("08:00")}
    found = decide(
        lastScheduledTime=at("09:00"),
        reclaim={"reason": "games"},
        conditions=[{"type": "SpecValid", **earlier}, {"type": "MachineReady", **earlier}],
    )
    status = build_schedule_status(found, BackendResult()).status
    assert (status["lastScheduledTime"], status["reclaim"]["reason"]) == ("2026-03-04T09:00:00Z", "games")
    assert {entry["type"]: entry["lastTransitionTime"] for entry in status["conditions"]} == {
        "SpecValid": "2026-03-04T08:00:00Z",
        "Scheduled": "2026-03-04T10:00:00Z",
        "Ready": "2026-03-04T10:00:00Z",
    }
