"""Powers a machine on and off through a relay, using the relay's meter to tell whether the machine is running.

- Unless the slot sets `cutRunning`, power is removed only after all readings for 30 seconds were below
  `idleBelowWatts`.
- Power-off is confirmed only if the meter also shows no load, because relay contacts can weld shut.
- With `idleBelowWatts`, power-on is confirmed only if the machine draws power, because its firmware might not be set to
  boot when power returns.

In the code, these two settings are `while_running` and `idle_below_watts` of `ForceOffPolicy`. "Idle" means that the
machine has shut down and draws only standby power.

See docs/design/power-drivers.md.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.power.driver import (
    BusyError,
    CommandRejectedError,
    ConnectError,
    DeviceState,
    NoMeterError,
    SettingError,
    UnconfirmedError,
)
from homelab_autoscaler.power.meter import plausible_watts
from homelab_autoscaler.power.switching import IDLE_PERIOD, POLL_INTERVAL, ForceOffPolicy, PowerSwitcher

if TYPE_CHECKING:
    from collections.abc import Callable

POWER_CYCLE_PAUSE: Final = 10.0
"""Seconds without power in a power cycle, so that the power supply discharges and the machine notices the outage."""
POWER_DRAW_TIMEOUT: Final = 60.0
"""Seconds to wait for a booting machine to draw power."""
DEFAULT_OFF_WATTS: Final = 5.0
"""The draw in watts below which the meter confirms a power-off, if the slot has no `idleBelowWatts`."""


class _MachineRunningError(CommandRejectedError):
    """Power was not removed, because the meter shows that the machine is running."""


class RelaySwitcher(PowerSwitcher):
    """Powers one machine on or off through a relay.

    `power_on` and `power_off` return a message for the user. The inherited `confirmed` attribute becomes False if the
    relay is on but, without `idleBelowWatts`, nothing shows whether the machine is running.
    """

    def read_state(self, policy: ForceOffPolicy) -> DeviceState:
        """Return OFF if the relay is off. Otherwise use the meter, or return UNKNOWN without a meter or a threshold."""
        if super().read_state(policy) is DeviceState.OFF:
            return DeviceState.OFF
        if policy.idle_below_watts is None:
            return DeviceState.UNKNOWN
        watts = self._watts()
        if watts is None:
            return DeviceState.UNKNOWN
        return DeviceState.ON if watts >= policy.idle_below_watts else DeviceState.OFF

    def power_on(self, policy: ForceOffPolicy) -> str:
        """Turn the relay on. If it is already on but the machine is off, cycle the power."""
        if self._initial_state() is DeviceState.ON:
            if policy.idle_below_watts is None:
                self.confirmed = False
                return "the relay is already on. Set idleBelowWatts to detect whether the machine is running"
            watts = self._watts_unless_idle(policy.idle_below_watts)
            if watts is not None:
                return f"the machine is already on and draws {watts:.0f} W"
            try:
                self._switch(
                    self._driver.power_off, DeviceState.OFF, partial(self._require_idle, policy.idle_below_watts)
                )
            except _MachineRunningError:
                return "the machine is already on"
            self._clock.wait(POWER_CYCLE_PAUSE)
        message = self._switch(self._driver.power_on, DeviceState.ON)
        if policy.idle_below_watts is None:
            self.confirmed = False
            return message
        threshold = policy.idle_below_watts
        watts, matched = self._wait_for_reading(lambda reading: reading >= threshold, POWER_DRAW_TIMEOUT)
        if matched:
            return f"the relay is on, and the machine draws {watts:.0f} W"
        raise UnconfirmedError(
            f"the relay is on, but {_describe_draw(watts)}. Set the machine's firmware to power on when power returns"
        )

    def power_off(self, policy: ForceOffPolicy) -> str:
        """Turn the relay off once the machine has shut down, or immediately if the slot sets `cutRunning`."""
        if self._initial_state() is DeviceState.OFF:
            return "the relay is already off"
        if not policy.while_running:
            if policy.idle_below_watts is None:
                raise SettingError("set idleBelowWatts, so that power is removed only after the machine has shut down")
            self._wait_until_idle(policy.idle_below_watts)
        require_idle = partial(self._require_idle, None if policy.while_running else policy.idle_below_watts)
        message = self._switch(self._driver.power_off, DeviceState.OFF, require_idle)
        threshold = policy.idle_below_watts or DEFAULT_OFF_WATTS
        time_left = self._deadline - self._clock.monotonic()
        watts, matched = self._wait_for_reading(lambda reading: reading < threshold, time_left)
        if matched or watts is None:  # Without a reading, trust the relay's own state.
            return message
        raise UnconfirmedError(f"the relay is off, but the meter still reads {watts:.0f} W. Check the plug")

    def _watts(self) -> float | None:
        try:
            return plausible_watts(self._driver.watts())
        except NoMeterError:
            return None

    def _require_idle(self, threshold: float | None) -> None:
        """Raise an error unless the machine is idle. It can start while a command to the relay is being retried."""
        if threshold is not None and (watts := self._watts_unless_idle(threshold)) is not None:
            raise _MachineRunningError(f"the machine is on and draws {watts:.0f} W, so power was not removed")

    def _wait_until_idle(self, threshold: float) -> None:
        """Wait until the draw shows that the machine has shut down. Give up `IDLE_PERIOD` before the deadline."""
        while (watts := self._watts_unless_idle(threshold)) is not None:
            if self._clock.monotonic() + IDLE_PERIOD >= self._deadline:
                raise CommandRejectedError(
                    f"power was not removed, because the machine still draws {watts:.0f} W and idleBelowWatts is "
                    f"{threshold:.0f}. Check that the machine shuts down"
                )
            self._clock.wait(POLL_INTERVAL)

    def _watts_unless_idle(self, threshold: float) -> float | None:
        """Return the first reading at or above the threshold, or None after 30 seconds of lower readings."""
        low_since: float | None = None
        while True:
            now = self._clock.monotonic()
            try:
                watts = self._watts()
            except (ConnectError, BusyError):
                if now >= self._deadline:
                    raise
                low_since = None  # The draw during the gap is unknown, so start again.
            else:
                if watts is None:
                    raise SettingError(
                        "idleBelowWatts is set, but the device reports no power draw, or an impossible one. Check its "
                        "meter, or remove idleBelowWatts"
                    )
                if watts >= threshold:
                    return watts
                if low_since is None:
                    low_since = now
                if now - low_since >= IDLE_PERIOD:
                    return None
                if now >= self._deadline:
                    raise CommandRejectedError(
                        f"power was not removed, because the draw was low for less than {IDLE_PERIOD:.0f}s. Increase "
                        "timeoutSeconds"
                    )
            self._clock.wait(POLL_INTERVAL)

    def _wait_for_reading(self, matches: Callable[[float], bool], seconds: float) -> tuple[float | None, bool]:
        """Poll for up to `seconds` until a reading matches. Return the last reading and whether it matched.

        The reading is None if the relay has no meter, or if the meter never responded.
        """
        deadline = min(self._deadline, self._clock.monotonic() + seconds)
        watts: float | None = None
        while True:
            try:
                watts = self._watts()
            except (ConnectError, BusyError):
                pass  # Try again until the deadline.
            else:
                if watts is None:
                    return None, False
                if matches(watts):
                    return watts, True
            if self._clock.monotonic() >= deadline:
                return watts, False
            self._pause()


def _describe_draw(watts: float | None) -> str:
    return "the meter gives no reading" if watts is None else f"the machine draws only {watts:.0f} W"
