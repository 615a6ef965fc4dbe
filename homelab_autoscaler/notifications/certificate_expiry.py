"""Records Warning events for certificates that expire soon.

An event about the operator's own certificate is recorded on every Group, because it concerns all machines. An event
about the certificate of a device is recorded on the device's slot.
"""

from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.meta import format_time
from homelab_autoscaler.lifecycle.events import CERTIFICATE_EXPIRING
from homelab_autoscaler.slot.device_certificates import expiring_certificates

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping
    from datetime import datetime

    from homelab_api.v2alpha1 import Group, Node
    from homelab_autoscaler.runtime import Clock, EventRecorder, Lister, StopSignal

EXPIRY_WARNING: Final = timedelta(days=14)
"""Warn this long before a certificate expires. Those that the operator manages itself are renewed much earlier."""
_INITIAL_DELAY: Final = 60.0
"""Seconds before the first check, which gives the servers time to load their certificates."""
_CHECK_INTERVAL: Final = 3600.0
_DEDUPE_WINDOW: Final = 86400.0
_DEVICE_DEDUPE_WINDOW: Final = 7 * _DEDUPE_WINDOW


class CertificateExpiryMonitor:
    """A runnable that checks certificates hourly and warns once a day, or once a week about a device.

    Args:
        time_factor: The delays between checks are divided by this, to speed up tests and demos.
    """

    name = "expiry"

    def __init__(
        self, groups: Lister[Group], slots: Lister[Node], recorder: EventRecorder, clock: Clock, time_factor: float
    ) -> None:
        self._groups = groups
        self._slots = slots
        self._recorder = recorder
        self._clock = clock
        self._time_factor = time_factor
        self._servers: dict[str, Callable[[], Mapping[str, datetime]]] = {}

    def add(self, server: str, expiry: Callable[[], Mapping[str, datetime]]) -> None:
        """Register a server's certificates. Call this before the manager starts.

        Args:
            server: The server's name as it should appear in events.
            expiry: Returns the expiry time of each certificate in use, keyed by the name that events give it.
        """
        self._servers[server] = expiry

    def run(self, stop: StopSignal) -> None:
        """Check the certificates periodically until `stop` is set."""
        delay = _INITIAL_DELAY
        while not self._clock.sleep(delay / self._time_factor, stop):
            delay = _CHECK_INTERVAL
            self._warn_about_devices()
            for server, expiry in self._servers.items():
                for role, expires_at in expiry().items():
                    if expires_at - self._clock.now() < EXPIRY_WARNING:
                        self._warn(
                            f"the {role} certificate of {server} expires at {format_time(expires_at)}. Renew it "
                            "before then"
                        )

    def _warn_about_devices(self) -> None:
        for slot in self._slots.list():
            for problem, fix in expiring_certificates(slot, self._clock.now()):
                text = f"{slot.name}: {problem} {fix}"
                self._recorder.event(
                    slot, "Warning", CERTIFICATE_EXPIRING, text, dedupe=(text,), dedupe_window=_DEVICE_DEDUPE_WINDOW
                )

    def _warn(self, text: str) -> None:
        for group in self._groups.list():
            self._recorder.event(
                group, "Warning", CERTIFICATE_EXPIRING, text, dedupe=(text,), dedupe_window=_DEDUPE_WINDOW
            )
