"""The settings of the UPS that supplies a pool's machines."""

from __future__ import annotations

from datetime import timedelta
from typing import Annotated, TypeAlias

from homelab_api.meta import Duration, KubeModel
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
