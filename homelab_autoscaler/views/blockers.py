"""Evaluates the operator's table of guards outside the operator. This module names no guard.

A guard that needs the state of the running operator counts as far as the slot's status reports it.
"""

from dataclasses import replace
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api.conditions import find_condition
from homelab_api.v2alpha1 import SlotCondition
from homelab_autoscaler.lifecycle.guards.base import GuardInput, OperatorState
from homelab_autoscaler.lifecycle.guards.table import (
    FROZEN,
    LEFT_DRAINED,
    PAUSED,
    RECLAIMED,
    UNTOUCHED,
    all_objections,
)
from homelab_autoscaler.lifecycle.rules.requests import MachineRequest, SourceRow
from homelab_autoscaler.phase import Operation

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.v2alpha1.request import PowerObstacle
    from homelab_autoscaler.claim.sources import Source
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings

_DRAINS: Final = frozenset({LEFT_DRAINED, RECLAIMED})
_FINAL: Final = _DRAINS | {UNTOUCHED, FROZEN}


class Blocker(NamedTuple):
    """Why a startup or a shutdown does not proceed.

    Attributes:
        reason: The guard's reason, in CamelCase.
        message: The guard's explanation and fix, without a final period.
        is_obstacle: The operator does not expect it to end by itself soon. Otherwise, the operation only waits.
        is_freeze: It pauses everything that the operator does to the machine.
        drains: The machine is drained all the same.
    """

    reason: str
    message: str
    is_obstacle: bool
    is_freeze: bool = False
    drains: bool = False


def startup_blockers(snapshot: SlotSnapshot, settings: Settings, source: Source) -> list[Blocker]:
    """Return what would block a startup if the source requested the machine now."""
    # A claim that has ended does not serve the new request.
    requested = replace(snapshot, claims=tuple(filter(None, [snapshot.live_claim])))
    evaluated = _evaluate(Operation.START_NODE, requested, settings, [MachineRequest(source)])
    return _with_reported(snapshot, [it for it in snapshot.slot.status.obstacles if it.blocks_power_on], evaluated)


def shutdown_blockers(current: SlotSnapshot, changed: SlotSnapshot, settings: Settings) -> list[Blocker]:
    """Return what would block a shutdown if nothing requested the machine. `changed` is `current` after an action."""
    evaluated = _evaluate(Operation.SHUTDOWN_NODE, changed, settings, [])
    found = _with_reported(current, current.slot.status.obstacles, evaluated)
    delays = current.slot.status.power_off_delays
    if not delays or changed.is_forced_off != current.is_forced_off:
        return found
    # The action changes only the delays that can be derived here. Only the operator sees the cause of the others.
    inputs = GuardInput(Operation.SHUTDOWN_NODE, current, settings, OperatorState(), "")
    known = {delay.reason for _, delay in all_objections(inputs)} | {entry.reason for entry in found}
    others = (delay for delay in delays if delay.reason not in known)
    return found + [Blocker(delay.reason, delay.message.rstrip("."), is_obstacle=False) for delay in others]


def _evaluate(
    operation: Operation, snapshot: SlotSnapshot, settings: Settings, requests: list[MachineRequest]
) -> Iterator[Blocker]:
    operator = OperatorState()
    operator.sources = (SourceRow(lambda _: requests),)
    inputs = GuardInput(operation, replace(snapshot), settings, operator, "")  # A snapshot caches its requests.
    for result, delay in all_objections(inputs, lambda guard: not guard.is_internal):
        has_no_end = delay.until is None and result is not PAUSED
        message = delay.message.rstrip(".")
        yield Blocker(delay.reason, message, result in _FINAL or has_no_end, result is FROZEN, result in _DRAINS)


def _with_reported(
    snapshot: SlotSnapshot, obstacles: list[PowerObstacle], evaluated: Iterator[Blocker]
) -> list[Blocker]:
    """Put the obstacles that the operator has reported first. They replace those with the same reason."""
    invalid = find_condition(snapshot.slot.status.conditions, SlotCondition.INVALID_SLOT)
    reported = {entry.reason: entry.message for entry in obstacles}
    if invalid is not None:
        reported[invalid.type] = invalid.message
    return [
        *(Blocker(reason, message.rstrip("."), is_obstacle=True) for reason, message in reported.items()),
        *(entry for entry in evaluated if entry.reason not in reported),
    ]
