"""The ground truth about a task in a standalone machine's own timetable."""

import math
from dataclasses import dataclass, field
from typing import Final

DAY: Final = 24 * 3600
WEEK: Final = 7 * DAY


@dataclass(frozen=True)
class Run:
    """One time at which a task was due. `seconds` is None if the machine was not running, so cron skipped the task."""

    at: float
    seconds: float | None


@dataclass(eq=False)
class Task:
    """A line in root's crontab. Times are seconds on the cluster's clock.

    Attributes:
        schedule: Its five cron fields, which describe `due_at` and `period`.
        due_at: Its next time.
        has_load: Whether its work shows in the counters. Otherwise only its process shows it.
        reported_at: When the activity check first reported it.
        known_since: When the operator first powered the machine off after such a report.
    """

    name: str
    schedule: str
    due_at: float
    period: float = DAY
    has_load: bool = True
    reported_at: float = math.inf
    known_since: float = math.inf
    runs: list[Run] = field(default_factory=list)

    @property
    def may_wake(self) -> bool:
        return self.period >= DAY and self.reported_at < math.inf

    @property
    def must_wake(self) -> bool:
        return self.period >= DAY and self.known_since < math.inf

    def is_near(self, now: float, *, before: float, after: float) -> bool:
        """Return whether it is due within `before` seconds, or was due in the last `after` seconds."""
        return self.due_at - now <= before or any(now - run.at <= after for run in self.runs[-1:])
