"""The procedure that all drivers share: read the state, send the command, and poll until it takes effect.

No command is sent after the Job was asked to terminate. Power-off is forced only if the slot allows it and the device
still reports "on" after the grace period. Success means that this Job observed the new state, or that the machine
stopped responding after it accepted a shutdown. If the device cannot report the state, the message states that. See
docs/design/power-drivers.md.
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
    NotSupportedError,
    PowerState,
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
"""Seconds for which every meter reading must be low before a relay removes power."""


@dataclass(frozen=True, slots=True)
class ForceOffPolicy:
    """The conditions under which power may be removed without a completed shutdown.

    Attributes:
        after_seconds: Grace period after the shutdown request was accepted. None never forces power off.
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

    def read_state(self, policy: ForceOffPolicy) -> PowerState:
        """Return the power state without sending a command. Retry for a while if the device does not respond.

        Raises:
            PowerError: The state could not be read.
            StoppedError: The Job was asked to terminate.
        """
        del policy
        return self._initial_state()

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
        if self._initial_state() is PowerState.ON:
            return "was on already, as its device says"
        return self._send_command(self._driver.power_on, PowerState.ON) or self._wait_for_state(
            PowerState.ON, ForceOffPolicy()
        )

    def power_off(self, policy: ForceOffPolicy) -> str:
        """Power the machine off. The result and the errors are the same as for powering on."""
        initial = self._initial_state()
        if initial is PowerState.OFF:
            return "was off already, as its device says"
        if initial is PowerState.NO_RESPONSE:
            raise UnreachableError(
                f"nobody answered for {INITIAL_READ_TIMEOUT:.0f} s: the machine may be off or cut off from the "
                "network; a device that knows its power (a BMC, a plug) could tell"
            )
        try:
            message = self._send_command(self._driver.power_off, PowerState.OFF)
        except NotSupportedError:
            if not policy.if_unsupported:
                raise
            message = self._send_command(self._driver.force_off, PowerState.OFF)
        return message or self._wait_for_state(PowerState.OFF, policy)

    def _pause(self) -> None:
        self._clock.wait(self._poll_interval)
        self._poll_interval = min(POLL_INTERVAL, self._poll_interval * 2)

    def _initial_state(self) -> PowerState:
        """Read the state before any command is sent. Retry for a while if the device does not respond."""
        deadline = min(self._deadline, self._clock.monotonic() + INITIAL_READ_TIMEOUT)
        while True:
            try:
                state = self._driver.read()
            except (ConnectError, BusyError):
                if self._clock.monotonic() >= deadline:
                    raise
            else:
                if state is not PowerState.NO_RESPONSE or self._clock.monotonic() >= deadline:
                    return state
            self._pause()

    def _send_command(self, command: Callable[[], None], target: PowerState) -> str:
        """Send a command, with retries. Return a message if the machine is already in the target state, or ""."""
        deadline = min(self._deadline, self._clock.monotonic() + COMMAND_RETRY_TIMEOUT)
        while True:
            try:
                with self._driver.context.sending_command():
                    command()
                break
            except NotSupportedError:
                raise
            except CommandRejectedError as error:
                # Many devices reject a command for the current state. Read the state again to find out.
                if self._try_read() is target:
                    return f"is {target} already, as its device says"
                if not isinstance(error, BusyError) or self._clock.monotonic() >= deadline:
                    raise
            except ConnectError:
                if self._clock.monotonic() >= deadline:
                    raise
            except CommandFailedError:
                raise
            except UnconfirmedError:
                break  # The command may have arrived without a response. Polling will show its effect.
            self._pause()
        return ""

    def _wait_for_state(self, target: PowerState, policy: ForceOffPolicy) -> str:
        """Poll until the machine reaches the target state. Force power off if the policy allows it."""
        sent_at = self._clock.monotonic()
        self._poll_interval = _FIRST_POLL_INTERVAL
        no_response_since: float | None = None
        forced = False
        while True:
            try:
                state = self._try_read()
            except CommandFailedError:
                state = self._try_read()
                if state is not target and (forced or policy.after_seconds is None):
                    raise
            now = self._clock.monotonic()
            if state is target:
                return f"{'was cut' if forced else f'went {target}'}, as its device says, after {now - sent_at:.0f} s"
            if state is PowerState.UNKNOWN:
                self.confirmed = False
                return f"was told to go {target}; {self._driver.explain_unknown_state()}"
            no_response_since = (
                None if state is not PowerState.NO_RESPONSE else now if no_response_since is None else no_response_since
            )
            stopped_responding = no_response_since is not None and now - no_response_since >= NO_RESPONSE_PERIOD
            if target is PowerState.OFF and self._driver.no_response_means_off and stopped_responding:
                return f"took the command and fell silent after {now - sent_at - NO_RESPONSE_PERIOD:.0f} s"
            if (
                state is PowerState.ON
                and not forced
                and policy.after_seconds is not None
                and now - sent_at >= policy.after_seconds
            ):
                with self._driver.context.sending_command():
                    self._driver.force_off()
                forced = True
            if now >= self._deadline:
                raise UnconfirmedError(self._timeout_message(target, state, now - sent_at, forced=forced))
            self._pause()

    def _timeout_message(self, target: PowerState, state: PowerState | None, seconds: float, *, forced: bool) -> str:
        action = "was cut" if forced else f"took the command to go {target}"
        observed = (
            f"its device still says {state}"
            if state in {PowerState.ON, PowerState.OFF}
            else "its device answers no more"
        )
        return (
            f"the machine {action}, and {observed} after {seconds:.0f} s: look at the machine, or raise timeoutSeconds"
        )

    def _try_read(self) -> PowerState | None:
        """Return the current state, or None if it cannot be read, which is common during a power change.

        Credential errors are ignored too. A restarting device or a system that is shutting down may reject valid
        credentials.
        """
        try:
            return self._driver.read()
        except (ConnectError, CommandRejectedError, CredentialsError):
            return None
