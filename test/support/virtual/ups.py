"""Replaces the NUT poller on virtual time."""

from homelab_autoscaler.ups.reading import FailureReason, ReadFailure, Reading

UPS_SPEC = {"nut": {"address": "ups.lan:3493", "name": "rack"}}
"""A Group's `spec.ups` with the defaults: shed after 2 minutes, drain for 30 seconds, resume after 5 minutes."""
MAINS = Reading(charge=100)
BATTERY = Reading(on_battery=True, charge=90)
LOW_BATTERY = Reading(on_battery=True, low_battery=True, charge=10)
UNREACHABLE = ReadFailure(FailureReason.CONNECTION_FAILED, "cannot connect to ups.lan:3493")


class FakeUps:
    """A `UpsReader` that gives every pool the same result.

    Attributes:
        on_battery: When each result began, and whether it shows that the UPS is on battery.
    """

    def __init__(self, now):
        self.result = MAINS
        self.on_battery = []
        self._now = now
        self._groups = set()
        self._subscribers = []

    def report(self, result):
        """Change the result. None means that the first attempt is still running."""
        self.result = result
        self.on_battery.append((self._now(), isinstance(result, Reading) and result.on_battery))
        for on_change in self._subscribers:
            for namespace, name in sorted(self._groups):
                on_change(namespace, name)

    def latest(self, group):
        self._groups.add((group.namespace, group.name))
        return self.result

    def forget(self, namespace, name):
        self._groups.discard((namespace, name))

    def subscribe(self, on_change):
        self._subscribers.append(on_change)
