"""The settings and state of the UPS that supplies a pool's machines."""

from datetime import timedelta
from enum import StrEnum
from typing import Annotated, Final

from homelab_api.meta import Duration, KubeModel, Time
from homelab_api.schema import Bounds, DnsSubdomain, max_duration, pattern_rule

Percent = Annotated[int, Bounds(minimum=0, maximum=100)]

_PORT: Final = "([1-9][0-9]{0,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5])"
NUT_ADDRESS_PATTERN: Final = rf"([A-Za-z0-9][-A-Za-z0-9_.]*|\[[0-9A-Fa-f:.]+\])(:{_PORT})?"
"""A host name, an IPv4 address or an IPv6 address in brackets, with an optional port."""
NUT_NAME_PATTERN: Final = "[-A-Za-z0-9_.]+"


class NutServer(KubeModel):
    """A UPS on a Network UPS Tools (NUT) server."""

    address: Annotated[
        str,
        Bounds(min_length=1, max_length=261),
        pattern_rule(
            f"^{NUT_ADDRESS_PATTERN}$", "a valid address", "use HOST:PORT, for example ups.lan:3493 or [fd00::5]:3493"
        ),
    ]
    """Host and port of `upsd`, for example `ups.lan:3493`. It must be listed in the Helm value `ups.servers`."""
    name: Annotated[
        str,
        Bounds(min_length=1, max_length=64),
        pattern_rule(f"^{NUT_NAME_PATTERN}$", "a UPS name", "use a name that upsc -l prints, without @HOST"),
    ]
    """Name of the UPS on the server."""
    secret_name: DnsSubdomain | None = None
    """Secret with `username` and `password`, if the server requires a login. `ups.servers` must list it too."""


class Ups(KubeModel):
    """When a pool's machines are powered off during a power cut, and when they are powered on again."""

    nut: NutServer
    """The UPS that supplies the machines."""
    shed_after: Annotated[Duration, max_duration("24h")] = timedelta(minutes=2)
    """Power off the machines after this time on battery. A low battery powers them off at once."""
    shed_below_charge: Percent | None = None
    """Also power off the machines when the UPS is on battery and its charge is below this percentage."""
    drain_timeout: Annotated[Duration, max_duration("24h")] = timedelta(seconds=30)
    """How long pods have to leave a machine. Remaining pods are deleted, even past a PodDisruptionBudget."""
    resume_after: Annotated[Duration, max_duration("24h")] = timedelta(minutes=5)
    """How long mains power must be back before the machines may start again."""
    resume_above_charge: Percent | None = None
    """Also wait until the charge has reached this percentage."""


class UpsState(StrEnum):
    """What a pool does because of its UPS. While the UPS is unreachable, the last state continues."""

    UNKNOWN = "Unknown"
    """The UPS was never read, or a user ended a power cut while it was unreachable. The pool works normally."""
    MAINS = "Mains"
    """The UPS has mains power. The pool works normally."""
    ON_BATTERY = "OnBattery"
    """No machine is powered on. Running machines stay on."""
    SHEDDING = "Shedding"
    """The machines are powered off, and no claims can be created."""
    RECOVERING = "Recovering"
    """Mains power is back after shedding. The pool waits for `resumeAfter` and `resumeAboveCharge`."""


class UpsStatus(KubeModel):
    """Observed state of a pool's UPS."""

    state: UpsState = UpsState.UNKNOWN
    """What the pool does because of its UPS."""
    since: Time | None = None
    """When the state began."""
    charge: Percent | None = None
    """Last known charge in percent. In the state `Mains`, it is updated in steps of 5."""
    unreachable_since: Time | None = None
    """Since when the UPS cannot be read. Absent while it can."""
    low_while_charged_since: Time | None = None
    """Since when the UPS of a recovering pool has reported a low battery at a charge of 95% or more."""
    resumed_at: Time | None = None
    """When the pool last resumed after it was shed."""
