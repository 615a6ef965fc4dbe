"""The state machine of a pool's UPS."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest
from virtual.ups import BATTERY, LOW_BATTERY, MAINS, UNREACHABLE, UPS_SPEC

from homelab_api.v2alpha1 import Group
from homelab_autoscaler.runtime import ClockJump
from homelab_autoscaler.ups.reading import Reading
from homelab_autoscaler.ups.state import next_status, resume_annotation

START = datetime(2026, 3, 4, 9, 0, tzinfo=UTC)


def new_group(**ups):
    spec = {**UPS_SPEC, "shedBelowCharge": 40, "resumeAboveCharge": 60, **ups}
    return Group.from_json({"metadata": {"name": "pool"}, "spec": {"ups": spec}})


def apply(group, seconds, result):
    status = next_status(group, result, START + timedelta(seconds=seconds))
    return group.model_copy(update={"status": group.status.model_copy(update={"ups": status})})


def annotate(group, annotations):
    return group.model_copy(update={"metadata": group.metadata.model_copy(update={"annotations": annotations})})


SHED = (0, LOW_BATTERY, "Shedding")
STUCK = Reading(low_battery=True, charge=95)
TIMELINES = {
    "discharge on mains": [
        (0, Reading(discharging=True, low_battery=True, charge=100), "Mains"),
        (1, Reading(discharging=True), "Mains"),
        (900, Reading(discharging=True, charge=40), "Mains"),
        (901, Reading(discharging=True, charge=39), "Shedding"),
        (902, Reading(charge=8), "Recovering"),
    ],
    "charge rebounds in a discharge": [
        (0, Reading(discharging=True, charge=39), "Shedding"),
        (60, Reading(discharging=True, charge=49), "Shedding"),
        (900, Reading(discharging=True, charge=50), "Recovering"),
    ],
    "low battery in a discharge": [(0, Reading(discharging=True, low_battery=True, charge=45), "Shedding")],
    "stuck low battery": [
        SHED,
        (10, Reading(low_battery=True, charge=94), "Recovering"),
        (5000, STUCK, "Recovering"),
        (6799, STUCK, "Recovering"),
        (6800, STUCK, "Mains"),
    ],
    "stuck low battery and lost contact": [
        SHED,
        (1, STUCK, "Recovering"),
        (2, UNREACHABLE, "Recovering"),
        (5000, STUCK, "Recovering"),
    ],
    "stuck on battery": [(at, replace(STUCK, on_battery=True), "Shedding") for at in (0, 9999)],
    "stuck forced shutdown": [(at, replace(STUCK, forced_shutdown=True), "Shedding") for at in (0, 9999)],
    "flicker restarts the countdown": [
        (0, BATTERY, "OnBattery"),
        (100, MAINS, "Mains"),
        (110, BATTERY, "OnBattery"),
        (229, BATTERY, "OnBattery"),
        (230, BATTERY, "Shedding"),
    ],
    "charge threshold": [
        (0, Reading(on_battery=True, charge=40), "OnBattery"),
        (1, Reading(on_battery=True, charge=39), "Shedding"),
        (2, BATTERY, "Shedding"),
    ],
    "low charge on mains": [(0, Reading(low_battery=True, charge=5), "Mains")],
    "forced shutdown on mains": [(0, Reading(forced_shutdown=True, charge=100), "Shedding")],
    "resume needs time": [SHED, (10, MAINS, "Recovering"), (309, MAINS, "Recovering"), (310, MAINS, "Mains")],
    "resume needs charge": [
        SHED,
        (10, Reading(charge=20), "Recovering"),
        (900, Reading(charge=59), "Recovering"),
        (901, Reading(charge=60, low_battery=True), "Recovering"),
        (902, Reading(charge=60), "Mains"),
    ],
    "missing charge": [
        (0, Reading(on_battery=True), "OnBattery"),
        (120, Reading(on_battery=True), "Shedding"),
        (130, Reading(), "Recovering"),
        (430, Reading(), "Mains"),
    ],
    "battery during recovery": [
        SHED,
        (10, MAINS, "Recovering"),
        (200, BATTERY, "Shedding"),
        (210, MAINS, "Recovering"),
        (509, MAINS, "Recovering"),
    ],
    "never reachable": [(0, UNREACHABLE, "Unknown"), (9999, UNREACHABLE, "Unknown")],
    "unreachable on mains": [(0, MAINS, "Mains"), (9999, UNREACHABLE, "Mains")],
    "unreachable on battery": [
        (0, BATTERY, "OnBattery"),
        (9, UNREACHABLE, "OnBattery"),
        (120, UNREACHABLE, "Shedding"),
    ],
    "unreachable during recovery": [SHED, (10, MAINS, "Recovering"), (9999, UNREACHABLE, "Recovering")],
    "mains after a long operator outage": [(0, BATTERY, "OnBattery"), (9999, MAINS, "Recovering")],
    "clock set back": [(9999, BATTERY, "OnBattery"), (0, BATTERY, "OnBattery"), (120, BATTERY, "Shedding")],
}


@pytest.mark.parametrize("name", TIMELINES)
def test_state_follows_readings(name):
    group = new_group()
    for seconds, result, state in TIMELINES[name]:
        group = apply(group, seconds, result)
        assert group.status.ups.state == state, seconds
        assert apply(group, seconds, result) == group, "the same reading causes no second write"


def test_resume_annotation_ends_only_the_loss_of_contact_that_it_names():
    group = apply(new_group(), 0, LOW_BATTERY)
    assert resume_annotation(group) is None
    group = apply(group, 10, UNREACHABLE)
    group = apply(annotate(group, resume_annotation(group)), 20, UNREACHABLE)
    assert group.status.ups.state == "Unknown"
    for seconds, result in ((30, LOW_BATTERY), (40, UNREACHABLE), (50, UNREACHABLE)):
        group = apply(group, seconds, result)
        assert group.status.ups.state == "Shedding"


def test_discharge_counts_as_battery_below_half_without_a_threshold():
    groups = (apply(new_group(shedBelowCharge=None), 0, Reading(discharging=True, charge=left)) for left in (50, 49))
    assert [group.status.ups.state for group in groups] == ["Mains", "OnBattery"]


@pytest.mark.parametrize("setting", [{"resumeAfter": "1h"}, {"resumeAboveCharge": 96}])
def test_stuck_low_battery_does_not_override_settings(setting):
    group = apply(apply(new_group(**setting), 0, LOW_BATTERY), 1, STUCK)
    assert apply(group, 3600, STUCK).status.ups.state == "Recovering"


def test_charge_on_mains_is_stored_in_steps():
    group, stored = new_group(), []
    for charge in (88, 89, 87, 93, 97, 100, 99):
        group = apply(group, 0, Reading(charge=charge))
        stored.append(group.status.ups.charge)
    assert stored == [88, 88, 88, 93, 93, 100, 100]


@pytest.mark.parametrize(("readings", "state"), [([BATTERY], "OnBattery"), ([LOW_BATTERY, MAINS], "Recovering")])
def test_jump_of_the_clock_restarts_the_wait(readings, state):
    group, jump = new_group(), ClockJump(START + timedelta(seconds=5), START + timedelta(days=1))
    for reading in readings:
        group = apply(group, 0, reading)
    status = next_status(group, readings[-1], jump.after, jump=jump)
    assert (status.state, status.since) == (state, jump.after)
