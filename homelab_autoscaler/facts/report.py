"""The shapes of what the page shows. They are its JSON too: a field may be added, and none removed or changed.

None is unknown, or that there is no such thing. Instants are in UTC.
"""

from dataclasses import dataclass
from datetime import datetime
from typing import Annotated

from pydantic import Field

from homelab_autoscaler.facts.energy import Figures
from homelab_autoscaler.facts.shape import Shape


@dataclass(frozen=True, slots=True)
class EnergyReport(Shape):
    """The energy of a machine, or of several."""

    watts: float | None
    """Now, as declared: no meter is polled."""
    kwh_total: Annotated[float | None, Field(serialization_alias="energyKWhTotal")]
    """Since the record began. It never falls while its slots exist."""
    time_zone: str | None
    """Whose midnight begins a day; null for a sum over different ones."""
    today: Figures
    last_7_days: Figures
    last_31_days: Figures


@dataclass(frozen=True, slots=True)
class Counts(Shape):
    """Numbers of machines."""

    machines: int
    on: int | None
    """Their kubelets speak."""
    off: int | None
    """At rest, and nobody doubts it. One that has just been asked to start is neither on nor off."""
    wanted: int | None
    """A claim wants them."""
    free: int | None
    """They could be claimed and started now."""
    exhausted: int
    """Their boots failed too often."""
    reclaimed: int
    """In their owners' hands."""


@dataclass(frozen=True, slots=True)
class Refusal(Shape):
    """Something that is refused or held up, as a condition says it."""

    kind: str
    namespace: str
    name: str
    condition: str
    message: str
    since: datetime | None


@dataclass(frozen=True, slots=True)
class Span(Shape):
    """A time in one phase."""

    phase: str
    start: datetime
    end: datetime | None
    """Null while it lasts."""
    reason: str | None


@dataclass(frozen=True, slots=True)
class ClaimReport(Shape):
    """A request for a machine."""

    name: str
    phase: str
    call: str | None
    reason: str | None
    withdrawn: bool
    requested_at: datetime | None
    deadline_at: datetime | None
    """By when its boot has to be done; null once that is over."""
    expires_at: datetime | None
    energy: Figures


@dataclass(frozen=True, slots=True)
class ScheduleReport(Shape):
    """A ScheduledMachine."""

    namespace: str
    name: str
    slot: str | None
    """Null for a machine of Cluster API."""
    phase: str | None
    message: str
    open: bool
    changes_at: datetime | None
    """When it closes if it is open, else when it opens."""


@dataclass(frozen=True, slots=True)
class ReclaimReport(Shape):
    """A machine in its owner's hands."""

    namespace: str
    name: str
    slot: str | None
    """Null for a machine of Cluster API."""
    phase: str | None
    source: str
    reason: str
    since: datetime | None


@dataclass(frozen=True, slots=True)
class MachineReport(Shape):
    """A slot."""

    namespace: str
    name: str
    group: str
    phase: str | None
    since: datetime | None
    power: str | None
    """In the words of `status`."""
    why: str
    on: bool | None
    """Null also of a silent machine that is not at rest."""
    wanted: bool | None
    free: bool | None
    exhausted: bool
    claim: ClaimReport | None
    schedule: ScheduleReport | None
    energy: EnergyReport
    band: tuple[Span, ...]
    """The last 24 hours, as far as the slot remembers; oldest first."""
    refusals: tuple[Refusal, ...]


@dataclass(frozen=True, slots=True)
class GroupReport(Shape):
    """A pool, or the slots that name one which is not there."""

    namespace: str
    name: str
    health: str | None
    counts: Counts
    energy: EnergyReport


@dataclass(frozen=True, slots=True)
class PoolReport(Shape):
    """Everything at a glance."""

    counts: Counts
    energy: EnergyReport
    groups: tuple[GroupReport, ...]
    machines: tuple[MachineReport, ...]
    refusals: tuple[Refusal, ...]
    """Of the kinds that were read."""
    refusing: int | None
    """How many these are; null if a kind that could tell of more was not read."""
    reclaims: tuple[ReclaimReport, ...] | None
    schedules: tuple[ScheduleReport, ...] | None


@dataclass(frozen=True, slots=True)
class Line(Shape):
    """One fact of `explain`."""

    title: str
    text: str
    at: datetime | None = None
    """When the wait ends that it tells of."""


@dataclass(frozen=True, slots=True)
class Transition(Shape):
    """A change of phase."""

    at: datetime
    before: str | None
    phase: str
    claim: str | None
    reason: str | None


@dataclass(frozen=True, slots=True)
class Boot(Shape):
    """A start of a machine."""

    at: datetime
    seconds: float | None
    """Null while it lasts, and of one that no manager saw begin."""
    ready: bool | None
    """Whether it ended with a usable node; null while it lasts."""


@dataclass(frozen=True, slots=True)
class JobReport(Shape):
    """A lifecycle Job."""

    name: str
    type: str
    state: str
    started_at: datetime | None
    """When it was made, until it is released."""
    end: str | None
    """Its last words, in one line."""


@dataclass(frozen=True, slots=True)
class Detail(Shape):
    """All that is known of one machine. Lists have the newest first."""

    machine: MachineReport
    facts: tuple[Line, ...] | None
    """Null if a kind that the law asks about was not read."""
    commands: tuple[str, ...]
    """What a person can do now."""
    transitions: tuple[Transition, ...]
    boots: tuple[Boot, ...]
    jobs: tuple[JobReport, ...] | None
    claims: tuple[ClaimReport, ...] | None
