"""How a power driver ended, as its container says. Source: power drivers, section 2."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_autoscaler.lifecycle.jobs import template_annotations
from homelab_autoscaler.lifecycle.pod_trouble import NOT_FOUND
from homelab_autoscaler.power.order import CONTAINER, NOBODY_THERE, SENT_NOTHING, Way

if TYPE_CHECKING:
    from homelab_api.core import Job, Pod

_LONGEST: Final = 400


@dataclass(frozen=True, slots=True)
class DriverEnd:
    """What a driver said last.

    Attributes:
        code: what it ended with, as in `power.driver.Exit`.
        words: one line for people; "" if it was ended before it could speak.
    """

    code: int
    words: str

    @property
    def idle(self) -> bool:
        """Whether it sent no command."""
        return self.code in SENT_NOTHING

    @property
    def shown(self) -> Way | None:
        """Whether its device showed the machine on, or off; None if it showed neither."""
        first = self.words.partition(":")[0]
        return Way(first) if self.code == 0 and first in {Way.ON, Way.OFF} else None

    @property
    def nobody(self) -> bool:
        """Whether nobody answered it, from its first try to its last."""
        return self.code == NOBODY_THERE


def driver_end(job: Job, pod: Pod) -> DriverEnd | None:
    """How the pod's power driver ended; None until it has run, and for a script, whose codes mean nothing to us."""
    if names.ANNOTATION_POWER_ORDER not in template_annotations(job):
        return None
    told = (*pod.status.container_statuses, *pod.status.init_container_statuses)
    driver = next((entry for entry in told if entry.name == CONTAINER), None)
    if driver is None or driver.terminated is None:
        return None
    code, message = driver.terminated
    if driver.end_reason == NOT_FOUND:
        return DriverEnd(code, "") if driver.ever_started else None
    return DriverEnd(code, "".join(c for c in message if c.isprintable())[:_LONGEST])
