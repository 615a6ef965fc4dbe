"""Executes the commands of the switches. Any client of the broker can send one, so they are untrusted."""

from __future__ import annotations

from dataclasses import dataclass, replace
from datetime import timedelta
from http import HTTPStatus
from typing import TYPE_CHECKING, Final

import structlog

from homelab_api.conditions import sanitize_message
from homelab_api.meta import parse_duration
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.actions import freezes, modes, reclaims
from homelab_autoscaler.actions.base import Outcome
from homelab_autoscaler.actions.errors import ActionError
from homelab_autoscaler.actions.lookup import list_slot_schedules
from homelab_autoscaler.home_assistant.devices import (
    MAX_KEEP_OFF_HOURS,
    MAX_STATE_LENGTH,
    Switch,
    find_user_freeze,
    is_kept_on,
)
from homelab_autoscaler.home_assistant.discovery import OFF, ON, SWITCH_NAMES
from homelab_autoscaler.runtime import ApiError, TransportError
from homelab_autoscaler.runtime.deadline import time_limit
from homelab_autoscaler.slot.reclaim_request import is_reclaimable
from homelab_autoscaler.slot.requests import find_keep_off

if TYPE_CHECKING:
    from homelab_autoscaler.actions.base import Actor
    from homelab_autoscaler.home_assistant.devices import HomeAssistantDevice

MAX_COMMAND_AGE: Final = 15.0
"""Seconds for which a command may wait. After that, the user no longer expects it to take effect."""
_ACTION_TIMEOUT: Final = 20.0
_POSITIONS: Final = {ON.encode(): True, OFF.encode(): False}
_UNCHANGED: Final = "nothing to change"
_UNKNOWN_RESULT: Final = "the API server did not confirm the command. Check the switch, and see the bridge's log"
_log = structlog.get_logger(__name__)


@dataclass(frozen=True, slots=True)
class Command:
    """A message on the command topic of a switch.

    Attributes:
        device: The switch's device at the time of the message.
        turn_on: The requested position, or None if the message is invalid.
        problem: Why the message is invalid, or "".
        received_at: The monotonic time in seconds.
        duration: How long to keep the machine off, if the message is a duration.
    """

    device: HomeAssistantDevice
    switch: Switch
    turn_on: bool | None
    problem: str
    received_at: float
    duration: timedelta | None = None

    @classmethod
    def parse(
        cls, device: HomeAssistantDevice, switch: Switch, payload: bytes, *, retained: bool, received_at: float
    ) -> Command:
        """Return the command in a message. The payload is never quoted, because it would reach logs and sensors."""
        if retained:
            problem = "retained commands are ignored. Publish the command without the retain flag"
        elif switch is Switch.KEEP_OFF and payload not in _POSITIONS:
            if duration := _parse_duration(payload):
                return cls(device, switch, turn_on=True, problem="", received_at=received_at, duration=duration)
            problem = f"the payload must be {ON}, {OFF} or a duration from 1s to {MAX_KEEP_OFF_HOURS}h"
        else:
            problem = "" if payload in _POSITIONS else f"the payload must be {ON} or {OFF}"
        return cls(device, switch, None if problem else _POSITIONS[payload], problem, received_at)


def reject_action_on_all_switches(commands: list[Command], offered: set[Switch]) -> list[Command]:
    """Return the commands. If every kind of switch got the same one, only those for "Keep on" stay valid.

    An action on `entity_id: all` ignores categories, and each of its messages looks like a deliberate command.
    """
    positions = {
        position
        for position in (True, False)
        if len(offered) > 1 and offered == {command.switch for command in commands if command.turn_on is position}
    }
    problem = "all switches got this command at once, as from `entity_id: all`. Operate this switch separately"
    return [
        replace(command, turn_on=None, problem=problem)
        if command.turn_on in positions and command.switch is not Switch.KEEP_ON
        else command
        for command in commands
    ]


@dataclass(frozen=True, slots=True)
class CommandRunner:
    """Executes commands. Each one reads its objects from the API server, because the caches may be outdated.

    Attributes:
        actor: The bridge's identity.
        freeze_duration: The length of a freeze that the switch starts.
    """

    actor: Actor
    freeze_duration: timedelta

    def run(self, command: Command) -> str:
        """Execute a command, and log and return the result for the user."""
        target = command.device.target
        log = _log.bind(namespace=target.namespace, name=target.name, switch=command.switch, turn_on=command.turn_on)
        try:
            with time_limit(self.actor.clock, _ACTION_TIMEOUT):
                outcome = self._execute(command)
        except (ActionError, ApiError) as error:
            log.warning("command not done", reason=str(error))
            verdict, detail = ("Failed", _UNKNOWN_RESULT) if _may_have_written(error) else ("Rejected", str(error))
        else:
            lines = (*outcome.warnings, *([outcome.summary] if outcome.summary else outcome.messages))
            verdict, detail = "Done", "; ".join(line.rstrip(".") for line in lines)
            log.info("command done", result=detail)
        return sanitize_message(f"{verdict} ({SWITCH_NAMES[command.switch]}): {detail}", MAX_STATE_LENGTH)

    def _execute(self, command: Command) -> Outcome:
        if command.turn_on is None:
            raise ActionError(command.problem)
        if self.actor.clock.monotonic() - command.received_at > MAX_COMMAND_AGE:
            raise ActionError("the command waited too long for earlier commands. Try again")
        cached = command.device.target
        target = self.actor.client.get(type(cached), cached.name, cached.namespace)
        if target.uid != cached.uid:
            raise ActionError(f"{target.name} has just been deleted and created again. Check it, and try again")
        if isinstance(target, Group):
            return self._freeze(target, turn_on=command.turn_on)
        assert isinstance(target, Node)
        if command.switch is Switch.KEEP_OFF:
            return self._keep_off(target, command.duration, turn_on=command.turn_on)
        action = self._keep_on if command.switch is Switch.KEEP_ON else self._reclaim
        return action(target, turn_on=command.turn_on)

    def _keep_off(self, slot: Node, duration: timedelta | None, *, turn_on: bool) -> Outcome:
        now = self.actor.clock.now().replace(microsecond=0)
        if duration is None and turn_on == (find_keep_off(slot, now) is not None):
            return Outcome([_UNCHANGED])  # A repeated command must not remove the end of a keep-off.
        if turn_on:
            return modes.set_off(self.actor, slot, now + duration if duration else None)
        return modes.set_auto(self.actor, slot, ends_setup=False)

    def _keep_on(self, slot: Node, *, turn_on: bool) -> Outcome:
        # An action on an area also reaches this switch, and must not end a keep-off as `claim` does.
        if turn_on and (record := find_keep_off(slot, self.actor.clock.now())):
            raise ActionError(f"{slot.name} is {record.describe()}. Turn off the switch Keep off first")
        if turn_on == is_kept_on(slot, self.actor.clock.now()):
            return Outcome([_UNCHANGED])  # A repeated command must not remove the end of a request.
        if turn_on:
            return modes.set_on(self.actor, slot, None)
        return modes.set_auto(self.actor, slot, ends_setup=False)

    def _reclaim(self, slot: Node, *, turn_on: bool) -> Outcome:
        existing = reclaims.find_reclaim(self.actor.client, slot)
        if turn_on == (existing is not None and not existing.deleting):
            return Outcome([_UNCHANGED])
        if turn_on and not is_reclaimable(slot, list_slot_schedules(self.actor.client, slot)):
            raise ActionError(f"{slot.name} no longer has an owner, because killIfCommands was removed")
        return reclaims.reclaim(self.actor, slot) if turn_on else reclaims.return_machine(self.actor, slot)

    def _freeze(self, group: Group, *, turn_on: bool) -> Outcome:
        now = self.actor.clock.now().replace(microsecond=0)
        if turn_on == (find_user_freeze(group, now) is not None):
            return Outcome([_UNCHANGED])  # A repeated command must not shorten or extend a freeze.
        if turn_on:
            return freezes.freeze(self.actor, group, now + self.freeze_duration)
        return freezes.unfreeze(self.actor, group)


def _parse_duration(payload: bytes) -> timedelta | None:
    try:
        duration = parse_duration(payload.decode())
    except ValueError:
        return None
    return duration if timedelta(seconds=1) <= duration <= modes.MAX_DURATION else None


def _may_have_written(error: ActionError | ApiError) -> bool:
    """Return whether the API server may have applied a write despite the error."""
    is_server_error = isinstance(error, ApiError) and error.status >= HTTPStatus.INTERNAL_SERVER_ERROR
    return is_server_error or isinstance(error, TransportError)
