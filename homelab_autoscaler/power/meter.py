"""The readings of power meters, and a Job's verdict on its meters."""

import math
from dataclasses import dataclass, field
from typing import Final, NamedTuple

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


@dataclass(slots=True)
class MeterVerdict:
    """What a Job has found out about the slot's meters so far. It is reported in the `PowerResult`."""

    verified: set[str] = field(default_factory=set)
    unreliable: bool = False
