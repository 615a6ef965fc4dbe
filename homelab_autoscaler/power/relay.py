"""Powers a machine on and off through a relay, using the relay's meter to tell whether the machine is running.

- `evidence` decides whether the relay may remove power.
- Power-off is not confirmed while the meter reports a load, because relay contacts can weld shut.
- With `idleBelowWatts`, power-on is confirmed only if the machine draws power, because its firmware might not be set to
  boot when power returns.

"Idle" here means shut down and drawing only standby power, not running without load. See docs/design/power-drivers.md.
"""

from contextlib import suppress
from typing import TYPE_CHECKING, Final, override

from homelab_autoscaler.power.driver import (
    CommandRejectedError,
    ConnectError,
    DeviceState,
    NoMeterError,
    PowerError,
    SettingError,
    UnconfirmedError,
)
from homelab_autoscaler.power.evidence import (
    AGE_ROUNDING,
    FRESH_AGE,
    MAX_REPORT_INTERVAL,
    ForceOffPolicy,
    MachineRunningError,
    MeterHistory,
)
from homelab_autoscaler.power.request import POWER_CYCLE_PAUSE
from homelab_autoscaler.power.switching import PowerSwitcher

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_autoscaler.power.meter import PowerDraw

POWER_DRAW_TIMEOUT: Final = 60.0
"""Seconds within which a booting machine must draw power."""
DEFAULT_OFF_WATTS: Final = 5.0
"""The draw in watts below which the meter confirms a power-off, if the slot has no `idleBelowWatts`."""
_SWITCH_TIME: Final = 5.0
"""Seconds to switch the relay and confirm its state."""


class RelaySwitcher(PowerSwitcher):
    """Powers one machine on or off through a relay.

    `power_on` and `power_off` return a message for the user. The inherited `confirmed` attribute becomes False if the
    relay is on but no meter shows whether the machine is running.
    """

    _is_starting = False
    _meter_error: PowerError | None = None
    """Why the last read of the meter failed."""

    @override
    def read_state(self, policy: ForceOffPolicy) -> DeviceState:
        """Return OFF if the relay is off. Otherwise use the meter, or return UNKNOWN without a recent value."""
        self._policy = policy
        if super().read_state(policy) is DeviceState.OFF:
            return DeviceState.OFF
        if policy.idle_below_watts is None:
            return DeviceState.UNKNOWN
        meter = self._read_meter()
        if meter.recent(self._clock.monotonic(), MAX_REPORT_INTERVAL) is None:
            return DeviceState.UNKNOWN
        return DeviceState.OFF if meter.is_low else DeviceState.ON

    def measure_before_shutdown(self, policy: ForceOffPolicy) -> None:
        """Read the meter while the machine still runs. Wait for a value only if the meter is not verified yet."""
        self._policy = policy
        while True:
            meter = self._read_meter()
            if meter.verified or meter.recent(self._clock.monotonic(), MAX_REPORT_INTERVAL) or self._is_out_of_time():
                return
            if self._initial_state() is DeviceState.OFF:
                return
            self._pause()

    @override
    def power_on(self, policy: ForceOffPolicy) -> str:
        """Turn the relay on. If it is already on but the machine is off, cycle the power."""
        self._policy, self._is_starting = policy, True
        if self._initial_state() is DeviceState.ON:
            if policy.idle_below_watts is None:
                self.confirmed = False
                return "the relay is already on. Set idleBelowWatts to detect whether the machine is running"
            try:
                self._read_meter_and_raise_if_running()
                if self._evidence.machine_answers():
                    return "the machine is already on and responds"
                if self._evidence.keep_relay_on:
                    self.confirmed = False
                    return (
                        "the relay stays on, because a user may have suspended the machine. Press its power button. "
                        "If it is shut down, you can turn its outlet off instead"
                    )
                self._switch(self._driver.power_off, DeviceState.OFF)
            except MachineRunningError:
                meter = self._evidence.meter(policy)
                draw = f" and draws {meter.latest.watts:.0f} W" if meter.latest and not meter.is_low else ""
                return f"the machine is already on{draw}"
            self._clock.wait(POWER_CYCLE_PAUSE)
        switched_at = self._clock.monotonic()
        message = self._switch(self._driver.power_on, DeviceState.ON)
        if policy.idle_below_watts is None:
            self.confirmed = False
            return message
        return self._wait_for_boot(switched_at)

    @override
    def power_off(self, policy: ForceOffPolicy) -> str:
        """Turn the relay off as soon as the evidence allows it."""
        self._policy = policy
        if self._initial_state() is DeviceState.OFF:
            return "the relay is already off"
        message = self._switch(self._driver.power_off, DeviceState.OFF)
        with suppress(SettingError):  # With cutRunning, the meter is optional.
            self._require_no_load()
        return message

    @override
    def _observe(self, state: DeviceState) -> None:
        """Ignore the relay's state, which is not that of the machine."""

    @override
    def _removes_power(self, command: Callable[[], None]) -> bool:
        return command != self._driver.power_on

    @override
    def _require_evidence(self) -> None:
        reserve = POWER_CYCLE_PAUSE + 2 * _SWITCH_TIME if self._is_starting else 0
        read_meter = self._read_meter_and_raise_if_running if self._is_starting else self._read_meter
        try:
            self._evidence.require(self._policy, self._deadline - reserve, read_meter=read_meter)
        except CommandRejectedError as error:
            if self._meter_error is None:
                raise
            raise type(error)(f"{error}. Reading the meter failed: {self._meter_error}") from error
        if self._driver.is_toggle(self._driver.power_off) and self._read() is not DeviceState.ON:
            raise CommandRejectedError("the relay was not toggled, because its state changed in the meantime")

    def _read_draw(self) -> PowerDraw | None:
        self._meter_error = None
        try:
            return self._driver.watts()
        except (ConnectError, CommandRejectedError, UnconfirmedError) as error:
            self._meter_error = error
            return None

    def _read_meter(self) -> MeterHistory:
        asked_at = self._clock.monotonic()
        try:
            draw = self._read_draw()
        except NoMeterError as error:
            raise NoMeterError(f"idleBelowWatts is set, but no power draw can be read: {error}") from error
        self._evidence.observe_draw(self._policy, draw, asked_at)
        return self._evidence.meter(self._policy)

    def _read_meter_and_raise_if_running(self) -> None:
        meter = self._read_meter()
        if meter.recent(self._clock.monotonic(), FRESH_AGE) and not meter.is_low:
            raise MachineRunningError("the machine is on")

    def _wait_for_boot(self, switched_at: float) -> str:
        """Wait until the machine draws power. Reports from before `switched_at` are ignored."""
        on_at = last_report_at = self._clock.monotonic()
        while True:
            meter, now = self._read_meter(), self._clock.monotonic()
            report = meter.recent(now, now - switched_at + AGE_ROUNDING)
            if report is not None and not meter.is_low:
                return f"the relay is on, and the machine draws {report.watts:.0f} W"
            if report is not None and report.at >= on_at + POWER_DRAW_TIMEOUT:
                if self._evidence.machine_answers():
                    return f"the machine responds, but its meter reads only {report.watts:.0f} W. Check the meter"
                # The machine may be booting behind a dead meter, which the next shutdown Job must not trust.
                self._driver.context.meter_verdict.unreliable |= report.watts == 0
                raise UnconfirmedError(
                    f"the relay is on, but the machine draws only {report.watts:.0f} W. Set the machine's firmware to "
                    "power on when power returns. If the machine runs, check the meter"
                )
            last_report_at = max(last_report_at, report.at) if report else last_report_at
            if now >= min(self._deadline - _SWITCH_TIME, last_report_at + MAX_REPORT_INTERVAL):
                self.confirmed = False  # The operator still waits for the Node to register.
                return "the relay is on, but the meter has not reported yet whether the machine runs"
            self._pause()

    def _require_no_load(self) -> None:
        """Raise an error if the meter keeps reporting a load. Without a new report, trust the relay's own state."""
        meter = MeterHistory(self._policy.idle_below_watts or DEFAULT_OFF_WATTS, verified=False)
        off_at = self._clock.monotonic()
        while True:
            asked_at = self._clock.monotonic()
            meter.add(self._read_draw(), asked_at, now := self._clock.monotonic())
            is_worth_retrying = self._meter_error is not None and now < off_at + FRESH_AGE
            if meter.is_low or (meter.latest is None and not is_worth_retrying):
                return
            if now >= min(self._deadline, off_at + MAX_REPORT_INTERVAL):
                break
            self._pause()
        if meter.latest is not None and meter.latest.at >= off_at:
            self._driver.context.meter_verdict.unreliable = True
            raise UnconfirmedError(
                f"the relay is off, but the meter still reads {meter.latest.watts:.0f} W. Check the plug"
            )
