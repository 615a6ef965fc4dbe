"""Checks whether a connection would wake each standalone machine. See docs/guides/wake-on-connection.md."""

from typing import TYPE_CHECKING

from homelab_api.conditions import find_condition, sanitize_message
from homelab_api.fivespot.v1beta1 import Mode
from homelab_api.v2alpha1 import Reason, SlotCondition
from homelab_autoscaler.doctor.cluster import is_operator_down
from homelab_autoscaler.doctor.finding import DoctorCheck
from homelab_autoscaler.settings import Settings
from homelab_autoscaler.slot.freeze import ActiveFreeze
from homelab_autoscaler.views.connections import (
    IGNORED_FIX,
    IGNORED_PERSON,
    LISTED,
    connection_report,
    find_obstacle,
    local_name_problems,
)
from homelab_autoscaler.views.machine import group_by_slot
from homelab_autoscaler.views.snapshot import PoolSnapshot
from homelab_autoscaler.views.text import sentence

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.doctor.finding import Finding
    from homelab_autoscaler.doctor.state import DoctorState
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.lifecycle.rules.requests import Veto


def check_wake_on_connection(state: DoctorState) -> Iterator[Finding]:
    """Report for each standalone machine whether a connection would wake it, and which clients are exceptions."""
    objects = PoolSnapshot(
        groups=state.groups,
        slots=tuple(slot for slot in state.slots if slot.spec.probe),
        claims=state.claims,
        reclaims=state.reclaims,
        schedules=tuple(state.schedules or ()),
        at=state.at,
    )
    settings = Settings.model_construct()
    for machine in group_by_slot(objects):
        yield from _check_machine(state, machine.slot_snapshot(settings), settings)


def _check_machine(state: DoctorState, snapshot: SlotSnapshot, settings: Settings) -> Iterator[Finding]:
    check, slot, name = DoctorCheck.WAKE_ON_CONNECTION, snapshot.slot, state.name_of(snapshot.slot)
    report = connection_report(snapshot, settings)
    if report is None:
        command = f"homelab-autoscaler init {slot.name} --wake-ports PORTS"
        yield check.skipped(f"No connection wakes the machine. To change that, run `{command}`.", name)
        return
    condition = find_condition(slot.status.conditions, SlotCondition.WAKE_ON_CONNECTION_READY)
    if is_operator_down(state):
        yield check.skipped("No connection wakes the machine while the operator is not running.", name)
    elif condition is None:
        yield check.warning(report.text, name, fix="Run `homelab-autoscaler doctor` again in a minute.")
    elif condition.status != "True":
        yield check.failed(report.text, name, fix=sentence(sanitize_message(condition.message.partition(". ")[2])))
    elif obstacle := find_obstacle(snapshot, settings):
        yield check.warning(report.text, name, fix=_fix(slot, obstacle))
    else:
        has_listed = any(client.cause == LISTED for client in report.ignored_clients)
        exception = " A person or a program at an address in ignoreClients cannot wake it." if has_listed else ""
        yield check.passed(f"Ready: {sanitize_message(condition.message)}.{exception}", name)
    yield from (check.warning(problem, name, fix=fix) for problem, fix in local_name_problems(slot))
    for client in report.ignored_clients:
        if client.cause != LISTED:
            yield check.warning(f"{client.text} {IGNORED_PERSON}", name, fix=IGNORED_FIX)


def _fix(slot: Node, obstacle: Veto | ActiveFreeze) -> str:
    explain = f"Run `homelab-autoscaler explain {slot.name}` to see what ends that."
    if isinstance(obstacle, ActiveFreeze):
        return sentence(obstacle.fix) or explain
    return {
        Reason.KEPT_OFF: f"Run `homelab-autoscaler auto {slot.name}`.",
        Reason.EMERGENCY_RECLAIM: f"Run `homelab-autoscaler return {slot.name}` when its owner has finished.",
        Reason.KILL_SWITCH: "Set spec.killSwitch of the ScheduledMachine to false.",
        Reason.UPS_SHED: "Run `homelab-autoscaler ups status` to see when the pool resumes.",
        Reason.SCHEDULE_ENDED: (
            f"To wake the machine at any time, use an enabled schedule with spec.mode {Mode.ON_DEMAND_OUTSIDE_WINDOWS}."
        ),
    }.get(obstacle.reason, explain)
