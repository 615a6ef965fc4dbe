"""Decides whether power may be removed. `Evidence.require` is called before every attempt to remove it.

The rule is stated in docs/concepts/removing-power.md. All times are monotonic times of the Job's clock.
"""

import math
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_autoscaler.power.driver import CommandRejectedError, DeviceState, SettingError
from homelab_autoscaler.power.meter import plausible_watts
from homelab_autoscaler.util import own_traffic
from homelab_autoscaler.util.port_checks import BlockedError

if TYPE_CHECKING:
    from collections.abc import Callable, Collection

    from homelab_autoscaler.power.driver import DriverContext
    from homelab_autoscaler.power.meter import PowerDraw

IDLE_SPANS: Final = {3: 30.0, 2: 90.0}
"""How many low reports in a row are enough, if at least this many seconds lie between the first and the last."""
FRESH_AGE: Final = 15.0
"""Seconds for which an observation counts as current."""
MAX_REPORT_INTERVAL: Final = 150.0
"""Seconds without a new report after which a meter counts as stale."""
SHUTDOWN_GRACE: Final = 60.0
"""Seconds for the operating system to finish. It stops its network before it unmounts its disks."""
METER_POLL_INTERVAL: Final = 3.0
AGE_ROUNDING: Final = 2.0
"""Timestamps in whole seconds can make an age negative by up to this much. Anything more is a wrong clock."""
_CONNECT_TIMEOUT: Final = 2.0
_RUNNING_STATES: Final = frozenset({DeviceState.ON, DeviceState.POWERING_ON, DeviceState.PAUSED})
_ALIVE_STATES: Final = _RUNNING_STATES | {DeviceState.POWERING_OFF}
"""The states in which the operating system has not finished shutting down."""
UNRELIABLE_METER: Final = (
    "the meter read less than idleBelowWatts while the machine was running. Check that it measures this machine in "
    "watts, or lower idleBelowWatts"
)
UNVERIFIED_METER: Final = (
    "the meter has not measured this machine running yet, so a low reading proves nothing. If the machine is off, "
    "turn its outlet off once. If it is on, check the meter and idleBelowWatts"
)


@dataclass(frozen=True, slots=True)
class ForceOffPolicy:
    """The settings with which a step allows power to be removed.

    Attributes:
        after_seconds: Force power off if the machine is still on this long after it accepted the shutdown request.
            None means no such time limit.
        if_unsupported: Force power off if the device cannot request a graceful shutdown.
        idle_below_watts: The draw below which a machine behind a relay counts as off, or None.
        while_running: Whether a relay may remove power without a meter's evidence.
        meter_id: Identifies the meter and its threshold across steps and Jobs.
    """

    after_seconds: float | None = None
    if_unsupported: bool = False
    idle_below_watts: float | None = None
    while_running: bool = False
    meter_id: str = ""


class MachineRunningError(CommandRejectedError):
    """Power was not removed, because the machine runs right now."""


class Report(NamedTuple):
    """A plausible value of a meter, and when the meter reported it."""

    watts: float
    at: float


class MeterHistory:
    """What one meter has reported during the Job.

    Attributes:
        latest: The result of the last read, or None if it was missing, implausible or of unknown age.
        verified: The meter has measured the running machine, in this Job or in an earlier one.
        unreliable: The meter has contradicted the state of the machine in this Job.
    """

    def __init__(self, threshold: float, *, verified: bool) -> None:
        self.threshold = threshold
        self.verified = verified
        self.unreliable = False
        self.latest: Report | None = None
        self._report_times: dict[str, float] = {}
        self._low_times: list[float] = []
        """The times of the low reports since the last interruption, oldest first."""
        self._high_at = self._read_at = -math.inf

    @property
    def is_low(self) -> bool:
        """Whether the latest value is below the threshold."""
        return self.latest is not None and self.latest.watts < self.threshold

    def recent(self, now: float, max_age: float) -> Report | None:
        """Return the latest report unless it is older than `max_age` seconds."""
        return self.latest if self.latest is not None and now - self.latest.at <= max_age else None

    def add(self, draw: PowerDraw | None, asked_at: float, now: float) -> None:
        """Record the result of a read that took from `asked_at` until `now`."""
        self.latest = self._to_report(draw, now)
        report = self.recent(now, MAX_REPORT_INTERVAL)
        if report is None or not self.is_low or asked_at - self._read_at > FRESH_AGE:
            self._low_times.clear()  # A high value may also have been missed while the meter was not read.
        self._read_at = now
        if report is None:
            return
        if not self.is_low:
            self.verified, self._high_at = True, report.at
        elif report.at > max([self._high_at, *self._low_times]):
            self._low_times.append(report.at)

    def shows_idle(self, since: float, now: float) -> bool:
        """Return whether enough low reports in a row were made after `since`, and the last one is current."""
        times = [at for at in self._low_times if at > since]
        is_enough = any(len(times) >= count and times[-1] - times[0] >= span for count, span in IDLE_SPANS.items())
        return is_enough and now - times[-1] <= FRESH_AGE

    def _to_report(self, draw: PowerDraw | None, now: float) -> Report | None:
        watts = plausible_watts(draw)
        if draw is None or watts is None or not -AGE_ROUNDING <= draw.age < math.inf:
            return None
        at = now - max(draw.age, 0)
        return Report(watts, at if draw.report_id is None else self._report_times.setdefault(draw.report_id, at))


class Evidence:
    """What the steps of one Job have observed about the machine.

    Args:
        context: Provides the clock, and receives the verdict on the meters.
        verified_meters: The IDs of the meters that earlier Jobs have verified.
        machine_ports: The hosts and TCP ports at which the machine's operating system accepts connections.
        keep_relay_on: Whether a low draw is no reason for a power cycle, because the machine may be asleep.
    """

    def __init__(
        self,
        context: DriverContext,
        verified_meters: Collection[str] = (),
        machine_ports: Collection[tuple[str, int]] = (),
        *,
        keep_relay_on: bool = False,
    ) -> None:
        self.keep_relay_on = keep_relay_on
        self._clock = context.clock
        self._verdict = context.meter_verdict
        self._verified_meters = verified_meters
        self._machine_ports = machine_ports
        self._addresses = context.addresses
        self._meters: dict[str, MeterHistory] = {}
        self._state: DeviceState | None = None
        """The last state that the current step has seen."""
        self._changed_at = self._alive_at = self._grace_until = -math.inf
        self._on_at = -math.inf
        """The time of the latest known state if that state is ON. Otherwise minus infinity."""
        self._objections: dict[DeviceState, str] = {}
        """Earlier steps that did not see the machine stop. Maps the last state that a step saw to its driver's name."""

    @property
    def has_unverified_low_reading(self) -> bool:
        """Whether a meter reads low although it has never measured the running machine."""
        return any(meter.is_low and not meter.verified for meter in self._meters.values())

    def meter(self, policy: ForceOffPolicy) -> MeterHistory:
        """Return the history of the meter of a step that sets `idleBelowWatts`."""
        assert policy.idle_below_watts is not None
        history = MeterHistory(policy.idle_below_watts, verified=policy.meter_id in self._verified_meters)
        return self._meters.setdefault(policy.meter_id, history)

    def observe_state(self, state: DeviceState) -> None:
        """Record the machine's state as seen by a device other than a relay."""
        now = self._clock.monotonic()
        if state in {DeviceState.UNKNOWN, DeviceState.NOT_REPORTED}:
            return
        if state is not self._state:
            self._state, self._changed_at = state, now
        if state in _ALIVE_STATES:
            self._alive_at = now
        self._on_at = now if state is DeviceState.ON else -math.inf
        if state is DeviceState.ON:
            self._check_meters()

    def observe_draw(self, policy: ForceOffPolicy, draw: PowerDraw | None, asked_at: float) -> None:
        """Record the result of reading the step's meter while its relay is on."""
        meter = self.meter(policy)
        meter.add(draw, asked_at, self._clock.monotonic())
        if meter.verified and policy.meter_id not in self._verified_meters:
            self._verdict.verified.add(policy.meter_id)
        if asked_at - self._on_at <= FRESH_AGE:
            self._check_meters()

    def end_step(self, driver: str, *, succeeded: bool) -> None:
        """Record the end of a shutdown step that is not a relay, for the steps after it."""
        state, self._state = self._state, None
        self._grace_until = (self._clock.monotonic() if state is None else self._changed_at) + SHUTDOWN_GRACE
        if succeeded and state in {DeviceState.OFF, DeviceState.NO_RESPONSE}:
            self._objections.clear()
        elif state in _ALIVE_STATES or (state is None and not succeeded):
            self._objections[state or DeviceState.UNKNOWN] = driver

    def grace_left(self) -> float:
        """Return the seconds that the operating system still has to finish the shutdown of an earlier step."""
        return max(0, self._grace_until - self._clock.monotonic())

    def machine_answers(self, *, refusal_counts: bool = True) -> bool:
        """Return whether the machine answers a connection attempt right now. Only a running kernel refuses one."""
        # The name may no longer resolve, or it may lead to a new address after a reboot.
        ports = {(at, port) for host, port in self._machine_ports for at in (host, self._addresses.get(host, host))}
        if not any(_answers(address, refusal_counts=refusal_counts) for address in ports):
            return False
        self._check_meters()
        return True

    def require(
        self,
        policy: ForceOffPolicy,
        deadline: float,
        *,
        read_meter: Callable[[], object] | None = None,
        shutdown_began_at: float | None = None,
    ) -> None:
        """Wait until the step may remove power. The caller must then send the command at once.

        Args:
            policy: The step's settings.
            deadline: When to stop waiting for evidence.
            read_meter: For a relay, reads its meter and passes the result to `observe_draw`.
            shutdown_began_at: When the step's own device accepted a graceful shutdown, if it did.

        Raises:
            PowerError: Power must stay on.
        """
        if shutdown_began_at is not None:
            if policy.after_seconds is None or self._clock.monotonic() - shutdown_began_at < policy.after_seconds:
                raise _not_removed_error("hardAfterSeconds has not passed")
        elif policy.while_running or policy.if_unsupported:
            self._require_no_objection(_RUNNING_STATES | {DeviceState.UNKNOWN})
            self._require_time_for_grace(deadline)
            self._clock.wait(self.grace_left())
            if self._grace_until > -math.inf:
                self._require_no_connection(refusal_counts=False)  # The permission covers a shutdown that hangs.
        elif policy.idle_below_watts is not None and read_meter is not None:
            self._wait_until_idle(self.meter(policy), read_meter, deadline)
        else:
            raise SettingError("set idleBelowWatts, so that power is removed only after the machine has shut down")

    def _wait_until_idle(self, meter: MeterHistory, read_meter: Callable[[], object], deadline: float) -> None:
        last_report_at = self._clock.monotonic()
        while True:
            read_meter()
            now = self._clock.monotonic()
            self._require_no_objection(_ALIVE_STATES)
            if meter.unreliable:
                raise _not_removed_error(UNRELIABLE_METER)
            self._require_time_for_grace(deadline)
            if now >= self._grace_until and meter.shows_idle(self._alive_at, now):
                self._require_no_connection()
                if not meter.verified:
                    raise _not_removed_error(UNVERIFIED_METER)
                read_meter()  # The connection attempts took time.
                if meter.shows_idle(self._alive_at, self._clock.monotonic()):
                    return
            last_report_at = max(last_report_at, meter.latest.at if meter.latest else -math.inf)
            if now >= min(deadline, last_report_at + MAX_REPORT_INTERVAL):
                raise _not_removed_error(_describe_missing_evidence(meter, now))
            self._clock.wait(METER_POLL_INTERVAL)

    def _require_no_objection(self, states: Collection[DeviceState]) -> None:
        for state, driver in self._objections.items():
            if state in states:
                seen = "saw no sign of a shutdown" if state is DeviceState.UNKNOWN else f"last saw the machine {state}"
                raise _not_removed_error(
                    f"the {driver} step {seen}. Check that it shuts the machine down within timeoutSeconds"
                )

    def _require_time_for_grace(self, deadline: float) -> None:
        if self._grace_until > deadline:
            raise _not_removed_error(
                f"the Job has no time to wait {SHUTDOWN_GRACE:.0f}s for the shutdown. Increase timeoutSeconds"
            )

    def _require_no_connection(self, *, refusal_counts: bool = True) -> None:
        if self.machine_answers(refusal_counts=refusal_counts):
            raise MachineRunningError(
                "power was not removed, because the machine still responds. Check that it does not reboot"
            )

    def _check_meters(self) -> None:
        """Distrust every meter whose latest value is low. Call this only while the machine is known to run."""
        for meter in self._meters.values():
            if meter.is_low:
                meter.unreliable = self._verdict.unreliable = True


def _not_removed_error(reason: str) -> CommandRejectedError:
    return CommandRejectedError(f"power was not removed, because {reason}")


def _describe_missing_evidence(meter: MeterHistory, now: float) -> str:
    if meter.latest is None:
        return "the meter reports no plausible value, or the value's age is unknown. Check the meter"
    if now - meter.latest.at > MAX_REPORT_INTERVAL:
        return (
            f"the meter's last report is {now - meter.latest.at:.0f}s old. Make it report at least every two minutes, "
            "even if the value does not change"
        )
    if not meter.is_low:
        return (
            f"the machine still draws {meter.latest.watts:.0f} W and idleBelowWatts is {meter.threshold:.0f}. Check "
            "that the machine shuts down"
        )
    return "the meter made too few low reports in time. Make it report more often, or increase timeoutSeconds"


def _answers(address: tuple[str, int], *, refusal_counts: bool) -> bool:
    try:
        own_traffic.connect(address, _CONNECT_TIMEOUT, half_open=True).close()
    except BlockedError:
        return True  # Its server may be running behind the firewall.
    except ConnectionRefusedError:
        return refusal_counts
    except OSError, UnicodeError:
        return False
    return True
