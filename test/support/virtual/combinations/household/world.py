"""The ground truth that all machines share. Times are seconds on the cluster's clock."""

import math
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Callable

BOOT_WINDOW: Final = 730
SILENT_SECONDS: Final = 60
"""Until a machine without a heartbeat counts as silent."""


@dataclass
class Period:
    """The current or the last period in which a condition was true.

    Attributes:
        began_at: When it began.
        last_at: When the condition was last true.
        previous_end: When the period before it ended.
        is_current: The condition was true at the last update.
    """

    began_at: float = math.inf
    last_at: float = -math.inf
    previous_end: float = -math.inf
    is_current: bool = False

    @property
    def since(self) -> float:
        """When the current period began. It is infinite if there is none."""
        return self.began_at if self.is_current else math.inf

    @property
    def seconds(self) -> float:
        """The length of the current period, or 0."""
        return self.last_at - self.began_at if self.is_current else 0

    def update(self, now: float, *, is_true: bool) -> None:
        if is_true and not self.is_current:
            self.began_at = now
            self.previous_end = self.last_at
        if is_true:
            self.last_at = now
        self.is_current = is_true


@dataclass
class World:
    """The time, the mains power, and whether the operator and the watcher are running.

    Attributes:
        battery_since: When the last power cut began.
        mains_since: When the last power cut ended. It is infinite during one.
        downtimes: The start and the end of each time in which the operator is down. The last end may be in the future.
            A crash is no downtime, because the operator restarts at once.
        watcher_since: The end of the watcher's last downtime, which may be in the future.
    """

    clock: Callable[[], float]
    battery_since: float = -math.inf
    mains_since: float = -math.inf
    downtimes: list[tuple[float, float]] = field(default_factory=list)
    watcher_since: float = -math.inf

    @property
    def now(self) -> float:
        return self.clock()

    @property
    def is_on_battery(self) -> bool:
        return self.mains_since == math.inf

    @property
    def operator_since(self) -> float:
        """The end of the last downtime."""
        return self.downtimes[-1][1] if self.downtimes else -math.inf

    @property
    def is_operator_running(self) -> bool:
        return self.now >= self.operator_since

    @property
    def is_watcher_running(self) -> bool:
        return self.now >= self.watcher_since

    def noticeable_at(self, time: float) -> float:
        """Return the first time at which a running operator could notice what happened at `time`."""
        for start, end in self.downtimes:
            if start <= time < end:
                time = end
        return time
