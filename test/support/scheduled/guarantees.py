"""What holds of a machine of Cluster API in every run, read off the server's writes without the product's code."""

from datetime import timedelta

from homelab_api import names

PARTS = ("simulatedbootstraps", "simulatedchassis", "machines")
GRACE = 20
DRAIN = 20
_OVERSTAY = timedelta(seconds=GRACE + DRAIN + 20)
"""With time for a new manager, and for the provider to stop the machine."""


class Guarantees:
    """Hears every write about the ScheduledMachine `web`, whose one window is in UTC."""

    def __init__(self):
        self.broken = set()
        self._schedule = None
        self._parts = set()
        self._asked = False
        self._wanted_at = None

    def hear(self, write):
        if write.name != "web":
            return
        self.at(write.time)
        if write.resource == "scheduledmachines":
            self._schedule = None if write.type == "DELETED" else write.after
        elif write.resource == "nodes":
            self._asked |= names.ANNOTATION_RECLAIM_REQUESTED in write.after["metadata"].get("annotations", {})
        elif write.resource in PARTS:
            self._part(write)

    def at(self, now):
        """Time has come so far."""
        if self._wanted(now):
            self._wanted_at = now
        elif self._parts and self._schedule is None:
            self.broken.add("a part outlives its ScheduledMachine")
        elif self._parts and self._wanted_at and now > self._wanted_at + _OVERSTAY:
            self.broken.add("it stays outside its window")

    def _part(self, write):
        wanted = self._wanted(write.time)
        if write.type == "ADDED":
            self._parts.add(write.resource)
            self._asked = False
            if not wanted:
                self.broken.add("made outside its window")
        if write.verb == "delete" and write.user.endswith(":manager"):
            if write.resource == "machines" and wanted and not self._asked:
                self.broken.add("ended without a wish")
            if write.resource != "machines" and "machines" in self._parts:
                self.broken.add("a part goes before its Machine")
        if write.type == "DELETED":
            self._parts.discard(write.resource)

    def _wanted(self, now):
        if self._schedule is None or "deletionTimestamp" in self._schedule["metadata"]:
            return False
        spec = self._schedule["spec"]
        (window,) = spec["schedule"]["windows"]
        inside = window["from"] <= f"{now:%H:%M}" < window["to"]
        return inside and spec["schedule"]["enabled"] and not spec.get("killSwitch")
