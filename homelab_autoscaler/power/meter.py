"""Meter readings and a Job's verdict on its meters, which reach the operator as suffixes of the termination message."""

from __future__ import annotations

import math
import re
from dataclasses import dataclass, field
from typing import Final, NamedTuple

_SUFFIX: Final = re.compile(r" \[meter(?: (\d{1,12}\.\d) W)?(?: (\d{1,12}\.\d{3}) Wh)?\]$")
"""Matches ` [meter 12.3 W 4567.890 Wh]`. Either value may be missing."""
VERDICT_SUFFIX: Final = re.compile(
    r" \[meter (?:unreliable|verified((?: [0-9a-f]{12}){1,8}))\](?=( \[meter [^]]*\])?$)"
)
"""Matches ` [meter unreliable]` or ` [meter verified ID]` at the end of a message, or before its reading."""
_MAX_PLAUSIBLE_VALUE: Final = 1e11
"""Smaller values always fit the twelve digits of `_SUFFIX`."""
_MAX_PLAUSIBLE_WATTS: Final = 25_000
"""More than a three-phase 32 A circuit can supply."""


class PowerDraw(NamedTuple):
    """The power draw that a driver got from a meter.

    Attributes:
        watts: The value, converted to watts.
        age: Seconds since the meter reported the value. Compute it from one clock, either the server's or the Job's,
            because the two can differ. Use `math.inf` if the age is unknown.
        report_id: Identifies a stored report, for example by its timestamp or a message counter. Values with the same
            ID count as one reading. None means that the device itself answered this request with a current value.
    """

    watts: float
    age: float = 0.0
    report_id: str | None = None


def plausible_watts(draw: PowerDraw | None) -> float | None:
    """Return the power draw, or None if no machine can have it.

    A negative draw must not count as idle. It comes from a reversed current sensor, or stands for "not measured". Only
    the noise of a meter without a load is rounded up to zero.
    """
    return max(draw.watts, 0) if draw is not None and -1 < draw.watts <= _MAX_PLAUSIBLE_WATTS else None


def parse_number(value: object) -> float | None:
    """Parse a value from a meter. Return None unless it is a finite number.

    NaN would never compare as above a threshold, so a running machine could be mistaken for an idle one.
    """
    try:
        number = float(str(value))
    except ValueError:
        return None
    return number if math.isfinite(number) else None


class MeterReading(NamedTuple):
    """One reading of a power meter. A value that the meter does not provide is None.

    Attributes:
        watts: The current power draw.
        watt_hours: The meter's running total, from an unknown start time.
    """

    watts: float | None = None
    watt_hours: float | None = None

    @classmethod
    def from_message(cls, line: str) -> MeterReading:
        """Parse the reading at the end of a termination message."""
        suffix = _SUFFIX.search(line)
        if suffix is None:
            return cls()
        watts, watt_hours = suffix.groups()
        return cls(parse_number(watts), parse_number(watt_hours))

    def message_suffix(self) -> str:
        """Return the suffix for the termination message, or "" if there is no plausible value."""
        values_text = ""
        for value, template in ((self.watts, " {:.1f} W"), (self.watt_hours, " {:.3f} Wh")):
            if value is not None and 0 <= value < _MAX_PLAUSIBLE_VALUE:
                values_text += template.format(abs(value))  # abs() turns -0.0 into 0.0.
        return f" [meter{values_text}]" if values_text else ""


@dataclass(slots=True)
class MeterVerdict:
    """What a Job found out about the slot's meters. The operator records it in the slot's `status.meters`.

    Attributes:
        verified: The IDs of the meters that measured a running machine for the first time.
        unreliable: A meter contradicted the state of the machine or of its relay. This overrides `verified`.
    """

    verified: set[str] = field(default_factory=set)
    unreliable: bool = False

    @classmethod
    def from_message(cls, line: str) -> MeterVerdict:
        """Parse the verdict in a termination message."""
        suffix = VERDICT_SUFFIX.search(line)
        if suffix is None:
            return cls()
        return cls(set(suffix[1].split())) if suffix[1] else cls(unreliable=True)

    def message_suffix(self) -> str:
        """Return the suffix for the termination message, or "" if there is nothing to report."""
        if self.unreliable:
            return " [meter unreliable]"
        return f" [meter verified {' '.join(sorted(self.verified))}]" if self.verified else ""
