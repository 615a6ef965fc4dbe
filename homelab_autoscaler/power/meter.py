"""What a device's meter showed, as it travels from a Job to the manager: at the end of the Job's one line."""

from __future__ import annotations

import math
import re
from typing import Final, NamedTuple

_TAIL: Final = re.compile(r" \[meter(?: (\d{1,12}\.\d) W)?(?: (\d{1,12}\.\d{3}) Wh)?\]$")
_LARGEST: Final = 1e11


def parse_number(value: object) -> float | None:
    """Parse a value from a meter. Return None unless it is a finite number, so that NaN never counts as idle."""
    try:
        number = float(str(value))
    except ValueError:
        return None
    return number if math.isfinite(number) else None


class Reading(NamedTuple):
    """One look at a meter; None is what it does not show.

    Attributes:
        watts: what the machine draws.
        watt_hours: the meter's own total, since whenever it began to count.
    """

    watts: float | None = None
    watt_hours: float | None = None

    @classmethod
    def of(cls, line: str) -> Reading:
        """What a Job's last words say."""
        found = _TAIL.search(line)
        return cls(*(None if part is None else float(part) for part in found.groups())) if found else cls()

    def tail(self) -> str:
        """What to put behind them; "" without a meter. What no meter can show is left out."""
        shown = ((self.watts, " {:.1f} W"), (self.watt_hours, " {:.3f} Wh"))
        parts = "".join(form.format(abs(value)) for value, form in shown if value is not None and 0 <= value < _LARGEST)
        return f" [meter{parts}]" if parts else ""
