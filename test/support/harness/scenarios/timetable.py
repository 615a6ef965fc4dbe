"""Scenarios for the scheduled tasks of a standalone machine."""

from datetime import timedelta
from functools import partial
from typing import TYPE_CHECKING, Final

from virtual.activity import ACTIVITY_CHECK

from harness.scenarios.lifecycle import Scenario, shutdown, wait_until_off
from homelab_api.v2alpha1 import Call
from homelab_api.v2alpha1.pod import MIN_JOB_TTL
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.power.timetable import Task, Timetable
from homelab_autoscaler.slot.timetable_record import TimetableRecord

if TYPE_CHECKING:
    from datetime import datetime

    from virtual.runner import VirtualPool


def task_wakes_machine(pool: VirtualPool, machine: str) -> None:
    """The operator learns a task before a power-off, and boots the machine for it."""
    due_at = _add_task_and_power_off(pool, machine)
    pool.until("the task is due", lambda: pool.now() >= due_at)
    assert pool.power(machine) == "up"
    pool.until("the power-off", lambda: pool.power(machine) == "off")
    assert not TimetableRecord.read(pool.slot(machine)).missed
    pool.settle(MIN_JOB_TTL)  # Otherwise the first shutdown Job would expire in only some runs.


def task_is_missed(pool: VirtualPool, machine: str) -> None:
    """The mode *off* overrules a task, which is stored as missed."""
    due_at = _add_task_and_power_off(pool, machine)
    modes.set_off(Actor(pool.client, pool.clock, "alice"), pool.slot(machine), None)
    pool.until("the task is missed", lambda: bool(TimetableRecord.read(pool.slot(machine)).missed))
    pool.settle()
    assert [entry.at for entry in TimetableRecord.read(pool.slot(machine)).missed] == [due_at]


def _add_task_and_power_off(pool: VirtualPool, machine: str) -> datetime:
    due_at = pool.now().replace(second=0, microsecond=0) + timedelta(minutes=25)
    pool.timetables[machine] = Timetable(tasks=(Task("backup", f"{due_at.minute} {due_at.hour} * * *"),))
    shutdown(pool, machine)
    wait_until_off(pool, machine)
    return due_at


def _claim(pool: VirtualPool, machine: str) -> None:
    claim = pool.create_claim(machine, Call.MANUAL)
    pool.until("ready", lambda: pool.phase(claim) == "ready")


_scenario = partial(
    Scenario,
    before=_claim,
    slot={"standalone": True, "activityCheck": ACTIVITY_CHECK},
    group={"wakeOnDemand": {"idleTimeout": "1m"}},
    virtual_only=True,
)
TIMETABLE_SCENARIOS: Final = (_scenario(task_wakes_machine), _scenario(task_is_missed))
