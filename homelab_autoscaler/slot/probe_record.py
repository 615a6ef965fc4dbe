"""The record of a slot's probes. `lifecycle/probes.py` has the rules that change it."""

from dataclasses import dataclass
from enum import StrEnum
from typing import Final, NamedTuple

from homelab_api import names
from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.power.result import Activity, MacAddress, MeterValue, OnOrOff
from homelab_autoscaler.slot.record import Count, RecordWithDefaults, Text, Time

_OFF_BUT_READY_MESSAGE: Final = (
    "But the node is Ready. Check that spec.power names the device, outlet or sensor of this machine, and that on and "
    "off are not swapped"
)


class ProbeOutcome(StrEnum):
    """What a probe found out about a slot's power control."""

    PASSED = "Passed"
    """Power control works."""
    INCOMPLETE = "Incomplete"
    """The probe found no problem, but could not check everything."""
    SKIPPED = "Skipped"
    """The probe could not check access, for example because the machine is off."""
    FAILED = "Failed"
    """The probe found a problem."""


class ProbeResult(NamedTuple):
    """The result of a probe that a user requested.

    Attributes:
        message: What was checked. For a failure, it includes the fix.
        power: The power state that a driver reported, or None.
        watts, mac_address, activity: See `PowerResult`.
        job_name: The Job that the operator started for the request, or "".
    """

    outcome: ProbeOutcome
    message: str
    power: PowerAction | None = None
    watts: float | None = None
    mac_address: str = ""
    job_name: str = ""
    activity: Activity | None = None


@dataclass(frozen=True)
class ProbeRecord(RecordWithDefaults):
    """The latest probe, which is a Job that asks the power device for the machine's state, and its result."""

    annotation = f"{names.GROUP}/probe-record"

    request: Text = ""
    """The last value of the `probe` annotation for which a probe was started."""
    started_at: Time | None = None
    """When the latest probe was created."""
    job_uid: Text = ""
    """The last Job whose result was read."""
    message: Text = ""
    """That result as text. Absent while a probe is running."""
    mismatches: Count = 0
    """How many results in a row contradicted the state of the node. Two set the `PowerMismatch` condition."""
    outcome: ProbeOutcome | None = None
    """Whether the result shows that power control works. Absent while a probe is running."""
    power_state: OnOrOff | None = None
    """The state that the device reported, `on` or `off`."""
    watts: MeterValue = None
    """The power draw that the device reported."""
    mac_address: MacAddress = ""
    """The address that a Wake-on-LAN probe found."""
    activity: Activity | None = None
    """The answer of an activity check that a user requested."""

    @property
    def result(self) -> ProbeResult | None:
        """The answer for the user who requested it, or None while a probe is running."""
        if self.outcome is None:
            return None
        if self.mismatches and self.power_state is PowerAction.OFF:
            outcome, message = ProbeOutcome.FAILED, f"{self.message}. {_OFF_BUT_READY_MESSAGE}"
        else:
            outcome, message = self.outcome, self.message
        return ProbeResult(outcome, message, self.power_state, self.watts, self.mac_address, activity=self.activity)
