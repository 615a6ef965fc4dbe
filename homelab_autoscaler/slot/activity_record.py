"""The answers of a slot's activity check. `lifecycle/rules/activity.py` decides what they mean for a power-off."""

from dataclasses import dataclass

from homelab_api import names
from homelab_autoscaler.power.result import Activity
from homelab_autoscaler.slot.record import Flag, RecordWithDefaults, Text, Time


@dataclass(frozen=True)
class ActivityRecord(RecordWithDefaults):
    """The latest answer of `spec.activityCheck`. A successful shutdown removes it."""

    annotation = f"{names.GROUP}/activity-record"
    operator_only = True

    due_since: Time | None = None
    """When the claim's release or the power-off became due."""
    answer: Activity | None = None
    """The latest answer since then."""
    message: Text = ""
    """What uses the machine, or why the check failed."""
    answered_at: Time | None = None
    """When the Job with that answer ended."""
    idle_since: Time | None = None
    """Since when every answer has been idle."""
    job_uid: Text = ""
    """That Job, so that its answer counts only once."""
    heartbeat_lost: Flag = False
    """The kubelet had no heartbeat at that time."""
    ignored_logins: Flag = False
    """The check ignored logins, for a power test."""
    skipped_counters: Flag = False
    """The check of a standalone machine ignored its load, for a power test or a forced shutdown."""
    baseline_at: Time | None = None
    """When the check last ran only to save its counters and to report the timetable."""
    recently_used: Flag = False
    """The machine was in use, and has not been idle for two checks in a row since."""
    boot_id: Text = ""
    """The boot in which it was in use."""
    has_guest: Flag = False
    """The last check that did not fail reported a guest."""

    @property
    def reports_use_or_failure(self) -> bool:
        """Whether the latest answer is not idle, or is only the first idle one after use."""
        return self.answer is not None and (self.answer is not Activity.IDLE or self.recently_used)

    @property
    def is_partial(self) -> bool:
        """Whether the latest check ignored some kinds of use."""
        return self.ignored_logins or self.skipped_counters

    def without_answer(self) -> ActivityRecord:
        """Return the record for a machine that is needed again or is off. Only its past use still matters."""
        return ActivityRecord(recently_used=self.recently_used, boot_id=self.boot_id, has_guest=self.has_guest)
