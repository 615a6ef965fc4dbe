"""The procedure that all drivers share: read the state, send the command, and poll until it takes effect.

This code runs in the pod of a Job. No command is sent after the Job was asked to terminate. Power-off is forced only
if `Evidence.require` allows it.

Success means that the new state was settled, or that the machine stopped responding after a shutdown command. If the
device can never report the state, an accepted command counts as success, with `PowerSwitcher.confirmed` set to False.
See docs/design/power-drivers.md.
"""

import math
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.power.driver import (
    BusyError,
    CommandFailedError,
    CommandRejectedError,
    ConnectError,
    CredentialsError,
    DeviceState,
    DeviceUnavailableError,
    NotSupportedError,
    PowerError,
    SettingError,
    StoppedError,
    UnconfirmedError,
    UnreachableError,
)
from homelab_autoscaler.power.evidence import Evidence, ForceOffPolicy

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from homelab_autoscaler.power.driver import Driver

POLL_INTERVAL: Final = 3.0
"""Maximum number of seconds between two polls. The first polls are faster."""
_FIRST_POLL_INTERVAL: Final = 0.5
INITIAL_READ_TIMEOUT: Final = 30.0
"""Seconds for which the initial read is retried if the device is unreachable or does not know the state."""
SETTLE_PERIOD: Final = 1.5
"""Seconds for which all readings must agree before a state is settled. A fast device is read three times in it."""
REJECTION_PERIOD: Final = 10.0
"""Seconds for which the state is read after a rejection, because some devices execute a command that they reject."""
TOGGLE_PAUSE: Final = 5.0
"""Seconds without a change after which a temporarily rejected toggle is repeated."""
REPEAT_PERIOD: Final = 15.0
"""Seconds without a change after which a command with an unknown result is repeated. It doubles each time."""
NO_RESPONSE_PERIOD: Final = 10.0
"""Seconds without a response after which a machine that accepted a shutdown counts as off."""
_MIN_READ_LIMIT: Final = 20.0
_READ_LIMIT_FACTOR: Final = 4
"""While a forced power-off is pending, a read gets this multiple of the slowest earlier read, or the minimum above."""
_STEADY_STATES: Final = frozenset({DeviceState.ON, DeviceState.OFF, DeviceState.PAUSED})
_TRANSITIONS: Final = {DeviceState.ON: DeviceState.POWERING_ON, DeviceState.OFF: DeviceState.POWERING_OFF}


class PowerSwitcher:
    """Powers one machine on or off through one device.

    Args:
        driver: The device's driver.
        deadline: The monotonic time by which there must be a result.
        evidence: What the earlier steps of the Job have observed. By default, nothing.
    """

    def __init__(self, driver: Driver, deadline: float, evidence: Evidence | None = None) -> None:
        self._driver = driver
        self._evidence = evidence or Evidence(driver.context)
        self._policy = ForceOffPolicy()
        self._shutdown_began_at: float | None = None
        self._clock = driver.context.clock
        self._deadline = driver.context.deadline = deadline
        self._poll_interval = _FIRST_POLL_INTERVAL
        driver.context.quiet_until = 0.0
        self._state: DeviceState | None = None
        """The latest reading since the last command."""
        self._state_since = self._state_read_at = 0.0
        self._slowest_read = 0.0
        self._may_have_effect = False
        """Whether any attempt of the current command may have been executed."""
        self.confirmed = True
        """False if a command was accepted but the device could not confirm its effect."""

    def read_state(self, policy: ForceOffPolicy) -> DeviceState:
        """Return the settled power state without sending a command.

        Raises:
            PowerError: The state could not be read, or did not settle.
            StoppedError: The Job was asked to terminate.
        """
        del policy  # Only the relay subclass uses it.
        state = self._initial_state({DeviceState.NO_RESPONSE: NO_RESPONSE_PERIOD})
        if state is DeviceState.UNKNOWN:
            raise BusyError(f"{self._describe(state)}. To see the device's answer, run `power status --debug`")
        return state

    def power_on(self, policy: ForceOffPolicy) -> str:  # noqa: ARG002 - the relay subclass uses the policy
        """Power the machine on.

        Args:
            policy: When power may be removed. Only relays use it.

        Returns:
            A message for the user that describes the result.

        Raises:
            PowerError: The machine did not power on, or this could not be confirmed.
            StoppedError: The Job was asked to terminate.
        """
        if self._initial_state() is DeviceState.ON:
            return _already_in_state_message(DeviceState.ON)
        return self._switch(self._driver.power_on, DeviceState.ON)

    def power_off(self, policy: ForceOffPolicy) -> str:
        """Power the machine off. The result and the errors are the same as for powering on."""
        self._policy = policy
        force_after = math.inf if policy.after_seconds is None else policy.after_seconds
        if self._driver.is_toggle(self._driver.force_off):
            initial = self._initial_state()
        else:
            initial = self._initial_state({DeviceState.POWERING_OFF: max(force_after, SETTLE_PERIOD)})
        if initial is DeviceState.ON and self._driver.is_toggle(self._driver.power_off):
            # The state may lag behind the shutdown of an earlier step. The button would then start the machine again.
            grace = min(self._evidence.grace_left(), (self._deadline - self._clock.monotonic()) / 2)
            initial = self._initial_state({DeviceState.ON: grace}) if grace > SETTLE_PERIOD else initial
        if initial is DeviceState.OFF:
            return _already_in_state_message(DeviceState.OFF)
        if initial is DeviceState.NO_RESPONSE:
            raise UnreachableError(
                f"the machine did not respond for {INITIAL_READ_TIMEOUT:.0f}s. It is off or unreachable. If it is on, "
                "check its address and the Helm value networkPolicy.jobEgress"
            )
        if initial is DeviceState.POWERING_OFF:  # A shutdown that began before this Job is stuck.
            self._shutdown_began_at = self._state_since
            return self._wait_for_state(DeviceState.OFF, force_after=0)
        try:
            self._send_command(self._driver.power_off, DeviceState.OFF)
        except NotSupportedError:
            if not policy.if_unsupported:
                raise
            return self._switch(self._driver.force_off, DeviceState.OFF)
        self._shutdown_began_at = self._clock.monotonic()
        return self._wait_for_state(DeviceState.OFF, force_after)

    def _switch(self, command: Callable[[], None], target: DeviceState) -> str:
        """Send a command and wait for the target state, without ever forcing power off. Return the user's message."""
        self._send_command(command, target)
        return self._wait_for_state(target)

    def _initial_state(self, periods: Mapping[DeviceState, float] | None = None) -> DeviceState:
        """Wait until a state has lasted long enough to act on it. `periods` overrides how long, by state."""
        time_left = self._deadline - self._clock.monotonic()
        required = {
            **dict.fromkeys(_STEADY_STATES, SETTLE_PERIOD),
            DeviceState.NOT_REPORTED: 0,
            DeviceState.NO_RESPONSE: INITIAL_READ_TIMEOUT,
            DeviceState.UNKNOWN: min(INITIAL_READ_TIMEOUT, time_left / 2),  # A command may make it known.
            **(periods or {}),
        }
        unreachable_since = math.inf
        last_error: Exception | None = None
        while True:
            try:
                state = self._read()
            except StoppedError, CredentialsError:  # More failed logins could lock the user out.
                raise
            except Exception as error:
                now = self._clock.monotonic()
                unreachable_since = min(unreachable_since, now) if isinstance(error, ConnectError) else math.inf
                # Any other error gets a second attempt, because a single answer may be garbled.
                is_final = not _is_temporary(error) and type(error) is type(last_error)
                if is_final or now - unreachable_since >= INITIAL_READ_TIMEOUT or self._is_out_of_time():
                    raise
                last_error = error
            else:
                unreachable_since, last_error = math.inf, None
                if self._has_lasted(required.get(state, math.inf)):
                    return state
                if self._is_out_of_time():
                    if state is DeviceState.NO_RESPONSE:
                        return state
                    raise BusyError(f"{self._describe(state)}. Check the machine, or increase timeoutSeconds")
            self._pause()

    def _send_command(self, command: Callable[[], None], target: DeviceState) -> None:
        """Return when the device has accepted a command, or when the state shows that it did.

        After any error, the state is read back before the command is repeated or the error is raised.

        Args:
            command: A method of the driver.
            target: The state that the command leads to.
        """
        if self._driver.is_toggle(command):
            self._require_safe_toggle(target)
        repeat_period, pause = REPEAT_PERIOD, _FIRST_POLL_INTERVAL
        self._may_have_effect = False
        while (error := self._try_command(command)) is not None:
            if isinstance(error, UnconfirmedError):
                period, repeat_period = repeat_period, repeat_period * 2
            elif _is_temporary(error):
                period = TOGGLE_PAUSE if self._driver.is_toggle(command) else 0.0
            else:
                period = 0.0 if isinstance(error, NotSupportedError) else REJECTION_PERIOD
            self._poll_interval, pause = pause, min(POLL_INTERVAL, pause * 2)
            if self._took_effect(command, target, error, period):
                return

    def _require_safe_toggle(self, target: DeviceState) -> None:
        if not self._is_settled():
            problem = "the power state is unknown"
        elif target is DeviceState.ON and self._evidence.machine_answers(refusal_counts=False):
            problem = "the machine accepts connections although it is reported as off"
        else:
            return
        raise CommandRejectedError(f"the power button was not pressed, because {problem}. Check the power sensor")

    def _took_effect(self, command: Callable[[], None], target: DeviceState, error: PowerError, period: float) -> bool:
        """Read the state back after a command ended with `error`. Return False if the command should be repeated.

        Raises:
            PowerError: `error`, if it is final and nothing changed for `period` seconds, or if time has run out.
        """
        sent_at = self._clock.monotonic()
        is_final = not _is_temporary(error) and not isinstance(error, UnconfirmedError)
        self._may_have_effect |= isinstance(error, UnconfirmedError | DeviceUnavailableError)
        while not self._is_out_of_time():
            self._pause()
            state = self._read_back(target)
            if state in {target, _TRANSITIONS[target]} or self._is_unresponsive(0):
                self._driver.context.command_sent = self._may_have_effect = True
            if self._shows_effect(command, target, error):
                return True
            if state is DeviceState.NOT_REPORTED and not _is_temporary(error):
                break
            can_only_wait = self._may_have_effect and (is_final or self._driver.is_toggle(command))
            if can_only_wait or self._clock.monotonic() - sent_at < period:
                continue
            if is_final:
                break
            if self._can_send(command, target, state):
                return False
        raise error

    def _try_command(self, command: Callable[[], None]) -> PowerError | None:
        """Send a command once. Return None if it was accepted, or the error if it may still have taken effect."""
        if self._removes_power(command):
            self._require_evidence()
        self._require_idle(command)
        self._state = None  # Readings from before the command do not confirm it.
        try:
            with self._driver.context.sending_command():
                command()
        except CommandFailedError, SettingError:
            raise
        except PowerError as error:
            return error
        return None

    def _require_idle(self, command: Callable[[], None]) -> None:
        """Run the activity check, if any. If that takes long, confirm the other conditions of the command again."""
        context, state, asked_at = self._driver.context, self._state, self._clock.monotonic()
        if context.idle_guard is None:
            return
        context.idle_guard.require_idle(is_shutting_down=context.command_sent)
        if self._clock.monotonic() - asked_at <= SETTLE_PERIOD:
            return
        if self._removes_power(command):
            self._require_evidence()
        if self._driver.is_toggle(command) and self._read() is not state:
            raise CommandRejectedError("the power button was not pressed, because the state changed in the meantime")

    def _removes_power(self, command: Callable[[], None]) -> bool:
        return command == self._driver.force_off

    def _require_evidence(self) -> None:
        self._evidence.require(self._policy, self._deadline, shutdown_began_at=self._shutdown_began_at)

    def _observe(self, state: DeviceState) -> None:
        self._evidence.observe_state(state)

    def _shows_effect(self, command: Callable[[], None], target: DeviceState, error: PowerError) -> bool:
        """Return whether the readings show that a command took effect although it ended with `error`."""
        if self._state is target:
            return self._is_settled()
        if self._state is DeviceState.POWERING_OFF:
            return command == self._driver.power_off and self._has_lasted(SETTLE_PERIOD)
        # After a rejection, a network failure is the more likely reason for no response.
        return isinstance(error, UnconfirmedError) and self._is_unresponsive(NO_RESPONSE_PERIOD)

    def _can_send(self, command: Callable[[], None], target: DeviceState, state: DeviceState | None) -> bool:
        """Return whether a command is needed and safe in the state that was just read."""
        if state in {None, target, DeviceState.NO_RESPONSE}:
            return False
        if self._driver.is_toggle(command):
            return self._is_settled()
        return command == self._driver.force_off or state not in _TRANSITIONS.values()

    def _wait_for_state(self, target: DeviceState, force_after: float = math.inf) -> str:
        """Poll until the target state is settled. Force power off after `force_after` seconds."""
        sent_at = self._clock.monotonic()
        forced = False
        while True:
            can_force = math.isfinite(force_after) and not forced
            state = self._read_back(target, can_force=can_force)
            elapsed, changed_after = self._clock.monotonic() - sent_at, max(0, self._state_since - sent_at)
            if state is target and self._is_settled():
                change = "was forced off" if forced else f"powered {target}"
                return f"the machine {change} after {changed_after:.0f}s"
            if state is DeviceState.NOT_REPORTED:
                self.confirmed = False
                return f"sent the power-{target} command; {self._driver.explain_unknown_state()}"
            if target is DeviceState.OFF and self._is_unresponsive(NO_RESPONSE_PERIOD):
                return f"the machine stopped responding {changed_after:.0f}s after the command"
            if can_force and elapsed >= force_after and self._can_send(self._driver.force_off, target, state):
                self._send_command(self._driver.force_off, target)
                forced = True
            elif self._is_out_of_time():
                action = "forced power-off" if forced else f"power-{target}"
                raise UnconfirmedError(
                    f"{self._describe(state)} {elapsed:.0f}s after the {action} command. Check the machine, or "
                    "increase timeoutSeconds"
                )
            self._pause()

    def _read_back(self, target: DeviceState, *, can_force: bool = False) -> DeviceState | None:
        """Return the state after a command, or None if it cannot be read, which is common during a power change.

        Even a credential error is ignored. A restarting device or a system that is shutting down may reject a login.

        Raises:
            CommandFailedError: The device reports that the command failed. This is ignored if the machine reached the
                target state anyway, or if power can still be forced off.
        """
        # A read that hangs must not use up the time for the forced power-off.
        limit = max(_MIN_READ_LIMIT, _READ_LIMIT_FACTOR * self._slowest_read) if can_force else math.inf
        try:
            return self._read(limit)
        except CommandFailedError:
            state = self._read_back(target)  # The driver raises the error only once.
            if state is target or can_force:
                return state
            raise
        except StoppedError:
            raise
        except Exception:  # noqa: BLE001 - only a later reading can tell the result of the command
            return None

    def _read(self, limit: float = math.inf) -> DeviceState:
        """Read the state once within `limit` seconds, and keep track of how long it has lasted."""
        context, started_at = self._driver.context, self._clock.monotonic()
        deadline, context.deadline = context.deadline, min(context.deadline, started_at + limit)
        try:
            state = self._driver.read()
        except Exception as error:
            context.transcript.note("read failed:", type(error).__name__)
            if self._state is DeviceState.NO_RESPONSE:
                self._state = None  # An error, such as a refused connection, is a response.
            raise
        finally:
            context.deadline = deadline
            self._slowest_read = max(self._slowest_read, self._clock.monotonic() - started_at)
        self._observe(state)
        if state is DeviceState.POWERING_OFF:
            context.mark_possible_shutdown()
        context.transcript.note("state:", state)
        self._state_read_at = self._clock.monotonic()
        if state is not self._state:
            self._state, self._state_since = state, self._state_read_at
            self._poll_interval = _FIRST_POLL_INTERVAL
        return state

    def _has_lasted(self, seconds: float) -> bool:
        return self._state_read_at - self._state_since >= seconds

    def _is_settled(self) -> bool:
        return self._state in _STEADY_STATES and self._has_lasted(SETTLE_PERIOD)

    def _is_unresponsive(self, seconds: float) -> bool:
        """Return whether the machine itself has not responded for `seconds`."""
        is_direct = self._driver.no_response_means_off
        return is_direct and self._state is DeviceState.NO_RESPONSE and self._has_lasted(seconds)

    def _describe(self, state: DeviceState | None) -> str:
        if state in {None, DeviceState.NO_RESPONSE}:
            return "the device is not responding"
        if state is DeviceState.UNKNOWN:
            return self._driver.unknown_state_reason
        if state in _STEADY_STATES and not self._is_settled():
            return "the power state has not settled"
        return f"the machine is still {state}"

    def _is_out_of_time(self) -> bool:
        return max(self._clock.monotonic(), self._driver.context.quiet_until) >= self._deadline

    def _pause(self) -> None:
        """Wait before the next poll, with exponential backoff."""
        self._clock.wait(max(self._poll_interval, self._driver.context.quiet_until - self._clock.monotonic()))
        self._poll_interval = min(POLL_INTERVAL, self._poll_interval * 2)


def _is_temporary(error: Exception) -> bool:
    return isinstance(error, BusyError | ConnectError)


def _already_in_state_message(state: DeviceState) -> str:
    return f"the machine is already {state}"
