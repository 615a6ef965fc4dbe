"""The settings and state of the UPS that supplies a pool's machines."""

from __future__ import annotations

from datetime import timedelta
from enum import StrEnum
from typing import Annotated, TypeAlias

from homelab_api.meta import Duration, KubeModel, Time
from homelab_api.schema import Bounds, DnsSubdomain, max_duration

Percent: TypeAlias = Annotated[int, Bounds(minimum=0, maximum=100)]


class NutServer(KubeModel):
    """A UPS on a Network UPS Tools (NUT) server."""

    address: Annotated[str, Bounds(min_length=1, max_length=261)]
    """Host and port of `upsd`, for example `ups.lan:3493`. The installation must allow the address."""
    name: Annotated[str, Bounds(min_length=1, max_length=64)]
    """Name of the UPS on the server."""
    secret_name: DnsSubdomain | None = None
    """Secret with the keys `username` and `password`, if the server requires a login."""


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
