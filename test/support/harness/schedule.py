"""Creates, edits and reads the ScheduledMachine of a pool's machine.

Tests open and close windows with an override, which is precise to the second. A regular window would make a real-time
test wait for the next full minute.
"""

import contextlib
from datetime import timedelta
from typing import TYPE_CHECKING, Any, Final

from homelab_api.fivespot.v1beta1 import ANNOTATION_OVERRIDE, ScheduledMachine
from homelab_autoscaler.runtime import MergePatch, NotFoundError
from homelab_autoscaler.schedule.parser import format_override
from homelab_autoscaler.schedule.window import ScheduleOverride

if TYPE_CHECKING:
    from harness.pool import PoolClient
    from homelab_api.meta import JsonObject

SCHEDULE_NAME: Final = "hours"
ALWAYS_OPEN: Final[JsonObject] = {"windows": [{"from": "00:00", "to": "24:00"}]}
"""A schedule that is always open."""
ALWAYS_CLOSED: Final[JsonObject] = {**ALWAYS_OPEN, "exceptions": [{"from": "2000-01-01", "to": "2999-12-31"}]}
"""A schedule that is never open."""
LONG_OVERRIDE: Final = timedelta(hours=1)
"""Longer than any scenario."""


class ScheduleClient:
    """A client for the pool's ScheduledMachine, which does not have to exist."""

    def __init__(self, pool: PoolClient) -> None:
        self._pool = pool

    def define(self, machine: str, schedule: JsonObject, *, override: str = "", **spec: Any) -> None:
        """Create the ScheduledMachine, optionally with an override annotation."""
        annotations = {ANNOTATION_OVERRIDE: override} if override else {}
        body = {
            "metadata": {"name": SCHEDULE_NAME, "namespace": self._pool.namespace, "annotations": annotations},
            "spec": {"slotRef": {"name": machine}, "schedule": schedule, **spec},
        }
        self._pool.client.create_json(ScheduledMachine, body, self._pool.namespace)

    def change(self, **spec: Any) -> None:
        """Merge these fields into the spec."""
        self._patch({"spec": spec})

    def override_text(self, after: timedelta, *, is_open: bool) -> str:
        """Return the value of an override annotation that expires `after` from now."""
        return format_override(ScheduleOverride(self._pool.now() + after, open=is_open))

    def set_override(self, text: str | None) -> None:
        """Set the override annotation. None removes it."""
        self._patch({"metadata": {"annotations": {ANNOTATION_OVERRIDE: text}}})

    def delete(self) -> None:
        """Delete the ScheduledMachine if it exists."""
        with contextlib.suppress(NotFoundError):
            self._pool.client.delete(ScheduledMachine, SCHEDULE_NAME, self._pool.namespace)

    def _patch(self, body: JsonObject) -> None:
        self._pool.client.patch(ScheduledMachine, SCHEDULE_NAME, self._pool.namespace, MergePatch(body))

    @property
    def current(self) -> ScheduledMachine | None:
        """The ScheduledMachine as it is now, or None if it does not exist."""
        with contextlib.suppress(NotFoundError):
            return self._pool.client.get(ScheduledMachine, SCHEDULE_NAME, self._pool.namespace)
        return None

    @property
    def phase(self) -> str:
        """The phase, or "gone" if the ScheduledMachine does not exist."""
        machine = self.current
        return "gone" if machine is None else str(machine.status.phase or "")

    def condition_reason(self, condition_type: str) -> str:
        """Return the reason of the condition of this type, or "" if there is none."""
        machine = self.current
        reasons = (
            [entry.reason for entry in machine.status.conditions if entry.type == condition_type] if machine else []
        )
        return reasons[0] if reasons else ""
