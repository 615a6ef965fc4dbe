"""The procedure that all drivers share: read the state, send the command, and poll until it takes effect.

This code runs in the pod of a Job. No command is sent after the Job was asked to terminate. Power-off is forced only
under the conditions of the slot's `ForceOffPolicy`.

Success means that this Job observed the new state, or that the machine stopped responding after it accepted a shutdown.
If the device cannot report the state, an accepted command counts as success, with `PowerSwitcher.confirmed` set to
False. See docs/design/power-drivers.md.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.power.driver import (
    BusyError,
    CommandFailedError,
    CommandRejectedError,
    ConnectError,
    CredentialsError,
    DeviceState,
    NotSupportedError,
    UnconfirmedError,
    UnreachableError,
)

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_autoscaler.power.driver import Driver

POLL_INTERVAL: Final = 3.0
"""Maximum number of seconds between two polls. The first polls are faster."""
_FIRST_POLL_INTERVAL: Final = 0.5
INITIAL_READ_TIMEOUT: Final = 30.0
"""Seconds for which the initial read is retried if the device is unreachable or busy."""
COMMAND_RETRY_TIMEOUT: Final = 60.0
"""Seconds for which a command is retried if the device is unreachable or busy."""
NO_RESPONSE_PERIOD: Final = 10.0
"""Seconds without a response after which a machine that accepted a shutdown counts as off."""
IDLE_PERIOD: Final = 30.0
"""Seconds for which every meter reading must be below `idle_below_watts` before a relay removes power."""


@dataclass(frozen=True, slots=True)
class ForceOffPolicy:
    """The conditions under which power may be removed without a completed shutdown.

    Attributes:
        after_seconds: Force power off if the machine is still on this long after it accepted the shutdown request.
            None means no such time limit.
        if_unsupported: Force power off at once if the device cannot request a graceful shutdown.
        idle_below_watts: The draw below which a machine behind a relay counts as off, or None.
        while_running: Whether a relay may remove power regardless of the draw.
    """

    after_seconds: float | None = None
    if_unsupported: bool = False
    idle_below_watts: float | None = None
    while_running: bool = False


class PowerSwitcher:
    """Powers one machine on or off through one device.

    Args:
        driver: The device's driver.
        deadline: The monotonic time by which there must be a result.
    """

    def __init__(self, driver: Driver, deadline: float) -> None:
        self._driver = driver
        self._clock = driver.context.clock
        self._deadline = deadline
        self._poll_interval = _FIRST_POLL_INTERVAL
        self.confirmed = True
        """False if a command was accepted but the device could not confirm its effect."""

    def read_state(self, policy: ForceOffPolicy) -> DeviceState:
        """Return the power state without sending a command. Retry for a while if the device does not respond.

        Raises:
            PowerError: The state could not be read.
            StoppedError: The Job was asked to terminate.
        """
        del policy  # Only the relay subclass uses it.
        return self._initial_state(no_response_timeout=NO_RESPONSE_PERIOD)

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
        initial = self._initial_state()
        if initial is DeviceState.OFF:
            return _already_in_state_message(DeviceState.OFF)
        if initial is DeviceState.NO_RESPONSE:
            raise UnreachableError(
                f"the machine did not respond for {INITIAL_READ_TIMEOUT:.0f}s. It is off or unreachable. If it is on, "
                "check its address and the Helm value networkPolicy.jobEgress"
            )
        try:
            sent = self._send_command(self._driver.power_off, DeviceState.OFF)
        except NotSupportedError:
            if not policy.if_unsupported:
                raise
            sent = self._send_command(self._driver.force_off, DeviceState.OFF)
        if not sent:
            return _already_in_state_message(DeviceState.OFF)
        return self._wait_for_state(DeviceState.OFF, policy)

    def _switch(
        self, command: Callable[[], None], target: DeviceState, before_retry: Callable[[], None] = lambda: None
    ) -> str:
        """Send a command and wait for the target state, without ever forcing power off. Return the user's message."""
        sent = self._send_command(command, target, before_retry)
        if not sent:
            return _already_in_state_message(target)
        return self._wait_for_state(target, ForceOffPolicy())

    def _pause(self) -> None:
        """Wait before the next poll, with exponential backoff."""
        self._clock.wait(self._poll_interval)
        self._poll_interval = min(POLL_INTERVAL, self._poll_interval * 2)

    def _initial_state(self, no_response_timeout: float = INITIAL_READ_TIMEOUT) -> DeviceState:
        """Read the state before any command is sent. Retry for a while if the device does not respond."""
        started_at = self._clock.monotonic()
        deadline = min(self._deadline, started_at + INITIAL_READ_TIMEOUT)
        no_response_deadline = min(deadline, started_at + no_response_timeout)
        while True:
            try:
                state = self._driver.read()
            except (ConnectError, BusyError):
                if self._clock.monotonic() >= deadline:
                    raise
            else:
                if state is not DeviceState.NO_RESPONSE or self._clock.monotonic() >= no_response_deadline:
                    return state
            self._pause()

    def _send_command(
        self, command: Callable[[], None], target: DeviceState, before_retry: Callable[[], None] = lambda: None
    ) -> bool:
        """Send a command, with retries. `before_retry` raises an error if the command is no longer safe.

        Returns:
            True if the command was accepted or may have arrived. False if it was rejected and the machine is already in
            the target state.
        """
        deadline = min(self._deadline, self._clock.monotonic() + COMMAND_RETRY_TIMEOUT)
        while True:
            try:
                with self._driver.context.sending_command():
                    command()
                break
            except NotSupportedError:
                raise  # A subclass of CommandRejectedError. `power_off` may force power off instead.
            except CommandRejectedError as error:
                # Many devices reject a command if the machine is already in the target state.
                if self._try_read() is target:
                    return False
                if not isinstance(error, BusyError) or self._clock.monotonic() >= deadline:
                    raise
            except ConnectError:
                if self._clock.monotonic() >= deadline:
                    raise
            except CommandFailedError:
                raise  # A subclass of UnconfirmedError. The device reported the failure, so polling will not help.
            except UnconfirmedError:
                break  # The command may have arrived without a response. Polling will show its effect.
            self._pause()
            before_retry()
        return True

    def _wait_for_state(self, target: DeviceState, policy: ForceOffPolicy) -> str:
        """Poll until the machine reaches the target state. Force power off if the policy allows it."""
        sent_at = self._clock.monotonic()
        self._poll_interval = _FIRST_POLL_INTERVAL
        no_response_since: float | None = None
        forced = False
        while True:
            can_still_force = policy.after_seconds is not None and not forced
            state = self._read_after_command(target, can_still_force=can_still_force)
            now = self._clock.monotonic()
            if state is target:
                change = "was forced off" if forced else f"powered {target}"
                return f"the machine {change} after {now - sent_at:.0f}s"
            if state is DeviceState.UNKNOWN:
                self.confirmed = False
                return f"sent the power-{target} command; {self._driver.explain_unknown_state()}"
            if state is not DeviceState.NO_RESPONSE:
                no_response_since = None
            elif no_response_since is None:
                no_response_since = now
            stopped_responding = no_response_since is not None and now - no_response_since >= NO_RESPONSE_PERIOD
            if target is DeviceState.OFF and self._driver.no_response_means_off and stopped_responding:
                return f"the machine stopped responding {now - sent_at - NO_RESPONSE_PERIOD:.0f}s after the command"
            force_is_due = policy.after_seconds is not None and now - sent_at >= policy.after_seconds
            if state is DeviceState.ON and force_is_due and not forced:
                with self._driver.context.sending_command():
                    self._driver.force_off()
                forced = True
            if now >= self._deadline:
                raise UnconfirmedError(self._timeout_message(target, state, now - sent_at, forced=forced))
            self._pause()

    def _read_after_command(self, target: DeviceState, *, can_still_force: bool) -> DeviceState | None:
        """Return the current state, or None if it cannot be read.

        Raises:
            CommandFailedError: The device reports that the command failed. This is ignored if the machine reached the
                target state anyway, or if power can still be forced off.
        """
        try:
            return self._try_read()
        except CommandFailedError:
            state = self._try_read()  # The driver raises the error only once.
            if state is target or can_still_force:
                return state
            raise

    def _timeout_message(self, target: DeviceState, state: DeviceState | None, seconds: float, *, forced: bool) -> str:
        action = "forced power-off" if forced else f"power-{target}"
        if state in {DeviceState.ON, DeviceState.OFF}:
            observed = f"the machine is still {state}"
        else:
            observed = "the device is not responding"
        return f"{observed} {seconds:.0f}s after the {action} command. Check the machine, or increase timeoutSeconds"

    def _try_read(self) -> DeviceState | None:
        """Return the current state, or None if it cannot be read, which is common during a power change.

        Credential errors are ignored too. A restarting device or a system that is shutting down may reject valid
        credentials.
        """
        try:
            return self._driver.read()
        except (ConnectError, CommandRejectedError, CredentialsError):
            return None


def _already_in_state_message(state: DeviceState) -> str:
    return f"the machine is already {state}"
