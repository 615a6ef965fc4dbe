"""Executes the commands of the controls. Any client of the broker can send one, so they are untrusted."""

from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import timedelta
from http import HTTPStatus
from typing import TYPE_CHECKING, Final

import structlog

from homelab_api.conditions import sanitize_message
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.actions import freezes, modes, reclaims
from homelab_autoscaler.actions.base import Outcome
from homelab_autoscaler.actions.errors import ActionError
from homelab_autoscaler.actions.lookup import list_slot_schedules
from homelab_autoscaler.home_assistant.devices import MAX_STATE_LENGTH, OFF, ON, PRESS, Control, find_user_freeze
from homelab_autoscaler.home_assistant.discovery import CONTROLS
from homelab_autoscaler.runtime import ApiError, TransportError
from homelab_autoscaler.runtime.deadline import time_limit
from homelab_autoscaler.slot.reclaim_request import is_reclaimable
from homelab_autoscaler.slot.requests import Mode, StoredRequests, current_mode, why_kept_off
from homelab_autoscaler.slot.unreadable import why_unreadable
from homelab_autoscaler.util.durations import parse_typed_duration
from homelab_autoscaler.util.typed_text import match_name

if TYPE_CHECKING:
    from homelab_autoscaler.actions.base import Actor
    from homelab_autoscaler.home_assistant.devices import HomeAssistantDevice

MAX_COMMAND_AGE: Final = 15.0
"""Seconds for which a command may wait. After that, the user no longer expects it to take effect."""
_ACTION_TIMEOUT: Final = 20.0
_SWITCHES: Final = frozenset({Control.RECLAIM, Control.FREEZE})
_PAYLOADS: Final[dict[Control, tuple[str, ...]]] = {
    Control.MODE: tuple(Mode),
    Control.WAKE: (PRESS,),
    **dict.fromkeys(_SWITCHES, (ON, OFF)),
}
"""The valid payloads of each control that takes no duration."""
_UNCHANGED: Final = "nothing to change"
_OFF_NOT_OFFERED: Final = "the mode off is disabled. Set the Helm value homeAssistant.controls.modeOff=true"
_UNKNOWN_RESULT: Final = "the API server did not confirm the command. Check the entity, and see the bridge's log"
_log = structlog.get_logger(__name__)


@dataclass(frozen=True, slots=True)
class Command:
    """A message on the command topic of a control.

    Attributes:
        device: The control's device at the time of the message.
        received_at: The monotonic time in seconds.
        value: The mode, the position of a switch, or `PRESS`.
        duration: How long to wake the machine for.
        problem: Why the message is invalid, or "".
    """

    device: HomeAssistantDevice
    control: Control
    received_at: float
    value: str = ""
    duration: timedelta = timedelta()
    problem: str = ""

    @classmethod
    def parse(
        cls, device: HomeAssistantDevice, control: Control, payload: bytes, *, retained: bool, received_at: float
    ) -> Command:
        """Return the command in a message. The payload is never quoted, because it would reach logs and sensors."""
        text = payload.decode(errors="replace")
        if retained:
            problem = "retained commands are ignored. Publish the command without the retain flag"
        elif control is Control.WAKE_FOR:
            with suppress(ValueError):
                if timedelta(seconds=1) <= (duration := parse_typed_duration(text)) <= modes.MAX_DURATION:
                    return cls(device, control, received_at, duration=duration)
            problem = f"the duration must be between 1 second and {modes.MAX_DURATION.days} days, such as 30m"
        elif len(text) <= MAX_STATE_LENGTH and (value := match_name(text, _PAYLOADS[control])):
            return cls(device, control, received_at, value)
        else:
            problem = f"the payload must be {' or '.join(_PAYLOADS[control])}"
        return cls(device, control, received_at, problem=problem)


def reject_action_on_all_switches(commands: list[Command]) -> list[Command]:
    """Return the commands, marked as invalid if Reclaim and Freeze received the same value in one batch.

    An action on `entity_id: all` ignores categories, and each of its messages looks like a deliberate command.
    """
    positions = {
        position
        for position in (ON, OFF)
        if {command.control for command in commands if command.value == position} == _SWITCHES
    }
    problem = "Reclaim and Freeze got this command at once, as from `entity_id: all`. Operate them 2 seconds apart"
    return [replace(command, problem=problem) if command.value in positions else command for command in commands]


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
        """Execute a command, and log and return its result."""
        target = command.device.target
        log = _log.bind(namespace=target.namespace, name=target.name, control=command.control, value=command.value)
        try:
            with time_limit(self.actor.clock, _ACTION_TIMEOUT):
                outcome = self._execute(command)
        except (ActionError, ApiError) as error:
            log.warning("command not done", reason=str(error))
            verdict, detail = ("Failed", _UNKNOWN_RESULT) if _may_have_written(error) else ("Rejected", str(error))
        else:
            lines = (*outcome.warnings, *outcome.messages)
            verdict, detail = "Done", "; ".join(line.rstrip(".") for line in lines if line)
            log.info("command done", result=detail)
        return sanitize_message(f"{verdict} ({CONTROLS[command.control]['name']}): {detail}", MAX_STATE_LENGTH)

    def _execute(self, command: Command) -> Outcome:
        if command.problem:
            raise ActionError(command.problem)
        if self.actor.clock.monotonic() - command.received_at > MAX_COMMAND_AGE:
            raise ActionError("the command waited too long for earlier commands. Try again")
        cached = command.device.target
        target = self.actor.client.get(type(cached), cached.name, cached.namespace)
        if target.uid != cached.uid:
            raise ActionError(f"{target.name} has just been deleted and created again. Check it, and try again")
        if isinstance(target, Group):
            return self._freeze(target, turn_on=command.value == ON)
        assert isinstance(target, Node)
        if command.control is Control.WAKE:
            return modes.wake(self.actor, target)
        if command.control is Control.WAKE_FOR:
            until = self.actor.clock.now().replace(microsecond=0) + command.duration
            return modes.wake_until(self.actor, target, until)
        if command.control is Control.MODE:
            return self._set_mode(target, Mode(command.value), command.device)
        return self._reclaim(target, turn_on=command.value == ON)

    def _set_mode(self, slot: Node, mode: Mode, device: HomeAssistantDevice) -> Outcome:
        now = self.actor.clock.now()
        current, _ = current_mode(slot, now)
        if problem := why_unreadable(slot, StoredRequests):
            raise ActionError(problem)
        if mode is current and not StoredRequests.read(slot).paused:
            return Outcome([_UNCHANGED])  # A repeated command must not remove the end of a mode.
        if mode not in device.mode_options(current):
            raise ActionError(why_kept_off(slot, now) or _OFF_NOT_OFFERED)
        if mode is Mode.AUTO:
            return modes.set_auto(self.actor, slot, end_initial_requests=False)
        return (modes.set_on if mode is Mode.ON else modes.set_off)(self.actor, slot, None)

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


def _may_have_written(error: ActionError | ApiError) -> bool:
    """Return whether the API server may have applied a write despite the error."""
    is_server_error = isinstance(error, ApiError) and error.status >= HTTPStatus.INTERNAL_SERVER_ERROR
    return is_server_error or isinstance(error, TransportError)
