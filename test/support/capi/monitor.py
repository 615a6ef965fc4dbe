"""Checks the guarantees for a Cluster API machine from the API server's writes, without using operator code."""

from datetime import timedelta

from harness.schedule_provider import PLURAL as PROVIDER_PLURAL

from homelab_api import names

CAPI_RESOURCES = ("simulatedbootstraps", "simulatedchassis", "machines")
GRACE_SECONDS = 20
DRAIN_SECONDS = 20
_DRAIN_RETRY_SECONDS = 20
"""Cluster API notices that an evicted pod is gone only when it retries the drain."""
_MAX_OVERRUN = timedelta(seconds=GRACE_SECONDS + DRAIN_SECONDS + _DRAIN_RETRY_SECONDS + 20)
"""How long objects may outlast the window. Allows for a manager restart and for stopping the machine."""


class CapiMonitor:
    """Checks every write about the ScheduledMachine `web`, which must have one window in UTC or a reference.

    In the violations, an "object" is the Machine, its bootstrap object or its infrastructure object.
    """

    def __init__(self):
        self.violations = set()
        self._schedule = None
        self._existing = set()
        self._reclaim_requested = False
        self._last_active_at = None
        self._last_answer = True  # A scenario sets a reference only while the machine runs.

    def on_write(self, write):
        if write.resource == PROVIDER_PLURAL and not write.after["status"].get("conditions"):
            self._last_answer = write.after["status"]["active"]
        if write.name != "web":
            return
        self.check_time(write.time)
        if write.resource == "scheduledmachines":
            self._schedule = None if write.type == "DELETED" else write.after
        elif write.resource == "nodes":
            if names.ANNOTATION_RECLAIM_REQUESTED in write.after["metadata"].get("annotations", {}):
                self._reclaim_requested = True
        elif write.resource in CAPI_RESOURCES:
            self._check_capi_write(write)

    def check_time(self, now):
        """Check the time-dependent guarantees at `now`."""
        if self._should_run(now):
            self._last_active_at = now
        elif self._existing and self._schedule is None:
            self.violations.add("an object outlives its ScheduledMachine")
        elif self._existing and self._last_active_at and now > self._last_active_at + _MAX_OVERRUN:
            self.violations.add("the objects remain after the window")

    def _check_capi_write(self, write):
        should_run = self._should_run(write.time)
        if write.type == "ADDED":
            self._existing.add(write.resource)
            self._reclaim_requested = False
            if not should_run:
                self.violations.add("unexpected create outside the window")
        if write.verb == "delete" and write.user.endswith(":manager"):
            if write.resource == "machines" and should_run and not self._reclaim_requested:
                self.violations.add("the Machine is deleted during its window")
            if write.resource != "machines" and "machines" in self._existing:
                self.violations.add("an object is deleted before its Machine")
        if write.type == "DELETED":
            self._existing.discard(write.resource)

    def _should_run(self, now):
        if self._schedule is None or "deletionTimestamp" in self._schedule["metadata"]:
            return False
        spec = self._schedule["spec"]
        if "kind" in spec["schedule"]:
            inside = self._last_answer
        else:
            (window,) = spec["schedule"]["windows"]
            inside = window["from"] <= f"{now:%H:%M}" < window["to"]
        return inside and spec["enabled"] and spec["schedule"]["enabled"] and not spec.get("killSwitch")
