"""NodeHistory: the boots and the monthly energy of one machine. See docs/design/history.md.

A history is only a report. No power decision reads it.
"""

from datetime import timedelta
from enum import StrEnum
from typing import Annotated, ClassVar, Final

from pydantic import Field

from homelab_api import names
from homelab_api.meta import KubeModel, KubeObject, ResourceInfo, Time
from homelab_api.schema import ANY_STRING, Bounds, Currency, ListType, Rate
from homelab_api.v2alpha1.energy import EnergyDay, OpenInterval

RETENTION: Final = timedelta(days=35)
"""How long a boot is kept after its end."""
MAX_BOOTS: Final = 1000
MAX_STRETCHES: Final = 500
MAX_CAUSES: Final = 5
MAX_GAPS: Final = 200
MAX_MONTHS: Final = 24
"""The number of finished months that are kept, besides the current one."""
MAX_TEXT_LENGTH: Final = 200

_Text = Annotated[str, Bounds(max_length=MAX_TEXT_LENGTH)]


class Ending(StrEnum):
    """How a boot has ended."""

    NOT_REQUESTED = "NotRequested"
    """The operator powered the machine off, because nothing needed it."""
    OFF = "Off"
    """The operator powered the machine off, because its mode was *off*."""
    FORCE = "Force"
    """A user ran `off --force`."""
    KILL_SWITCH = "KillSwitch"
    """The kill switch of its schedule was on."""
    POWER_CUT = "PowerCut"
    """The operator shut the machine down in a power cut."""
    POWER_TEST = "PowerTest"
    """A power test powered the machine off."""
    SILENT = "Silent"
    """The machine stopped responding without a command from the operator."""
    RESTARTED = "Restarted"
    """The machine restarted without a command from the operator."""
    BOOT_FAILED = "BootFailed"
    """The machine did not respond to its startup."""
    UNKNOWN = "Unknown"
    """The operator did not see or record the end."""


class Intent(StrEnum):
    """Why a machine is meant to stay on."""

    USER = "User"
    """A user has set a mode, frozen the pool or reclaimed the machine."""
    CONFIGURATION = "Configuration"
    """A schedule, the pool's `minSize`, a dependent machine, a protected node or a missing shutdown method."""


class Stretch(KubeModel):
    """A part of a boot in which the same causes kept the machine on. It lasts until the next one."""

    start: Time = Field(alias="from")
    """Start of the stretch."""
    causes: Annotated[list[_Text], ListType("atomic"), Bounds(max_items=MAX_CAUSES)] = Field(default_factory=list)
    """Who or what kept the machine on, for example `a user (alice)`. Empty while the machine was idle."""
    intent: Annotated[Intent | None, ANY_STRING] = None
    """`User` or `Configuration`, if the machine was meant to stay on."""


class BootRow(KubeModel):
    """One boot of the machine."""

    start: Time = Field(alias="from")
    """When the startup was sent, or else when the operator first saw the machine running."""
    until: Time | None = None
    """When the machine went off. Absent while it is on."""
    start_in_slot: Time | None = None
    """The start according to the slot's record, if an upgrade has converted that record with a later one."""
    woken_by: _Text = ""
    """Who or what woke the machine, for example `a schedule`. Empty if that is unknown."""
    stretches: Annotated[list[Stretch], ListType("atomic"), Bounds(max_items=MAX_STRETCHES)] = Field(
        default_factory=list
    )
    """What kept the machine on, oldest first. Nothing is known about the time before the first stretch."""
    ending: Annotated[Ending | None, ANY_STRING] = None
    """How the boot has ended, for example `NotRequested`. A shutdown can set it before or after `until`."""


class GapCause(StrEnum):
    """Why a machine's power state is unknown."""

    OPERATOR_DOWN = "OperatorDown"
    """The operator was not running."""
    RECLAIMED = "Reclaimed"
    """The machine's owner controlled its power."""
    NO_ANSWER = "NoAnswer"
    """The machine did not respond, and may have been on."""
    NOT_MANAGED = "NotManaged"
    """The machine had no slot."""


class Gap(KubeModel):
    """A period in which the machine's power state is unknown. It can overlap boots and other gaps."""

    start: Time = Field(alias="from")
    """Start of the gap."""
    until: Time | None = None
    """End of the gap. Absent while it lasts."""
    cause: Annotated[GapCause, ANY_STRING]
    """`OperatorDown`, `Reclaimed`, `NoAnswer` or `NotManaged`."""


class EnergyMonth(KubeModel):
    """Totals for one month in the pool's time zone. A month has one entry for each currency."""

    month: Annotated[str, Bounds(min_length=7, max_length=7)] = Field(pattern="^[1-9][0-9]{3}-(0[1-9]|1[0-2])$")
    """The month, for example `2026-03`."""
    on_seconds: int = 0
    """How long the machine was on."""
    joules: int = 0
    """Energy used, both while on and while off."""
    measured_joules: int = 0
    """The part of `joules` that was measured by a meter."""
    saved_joules: int = 0
    """Energy saved by being off instead of idle."""
    unknown_seconds: int = 0
    """How long the power state was unknown."""
    unknown_watts_seconds: int = 0
    """The part of `onSeconds` with neither a meter nor `watts.idle`. It is not included in `joules`."""
    currency: Currency | None = None
    """Currency of the two amounts. Absent until the pool has a price."""
    cost_micros: int = 0
    """Cost of `joules` at the price of that time, in millionths of the currency unit."""
    saved_cost_micros: int = 0
    """The same for `savedJoules`."""


class EnergyCheckpoint(KubeModel):
    """The part of the slot's `status.energy` that the months already include."""

    at: Time
    """When the months were last updated."""
    since: Time
    """Start of the slot's energy record. A new slot has another."""
    days: Annotated[list[EnergyDay], ListType("atomic"), Bounds(max_items=64)] = Field(default_factory=list)
    """The slot's last days as of that time."""
    open_interval: OpenInterval | None = None
    """The slot's open interval. Absent once the slot is deleted."""
    time_zone: Annotated[str, Bounds(max_length=128)] = "UTC"
    """The pool's time zone."""
    price_per_kwh: Rate | None = Field(default=None, alias="pricePerKWh")
    """The pool's price from that time on."""
    currency: Currency | None = None
    """Currency of the price."""


class History(KubeModel):
    """What the operator has recorded about a machine."""

    since: Time | None = None
    """The list of boots is complete from this time on."""
    boots: Annotated[list[BootRow], ListType("atomic"), Bounds(max_items=MAX_BOOTS)] = Field(default_factory=list)
    """The boots of the last 35 days, oldest first."""
    gaps: Annotated[list[Gap], ListType("atomic"), Bounds(max_items=MAX_GAPS)] = Field(default_factory=list)
    """The periods of the last 35 days in which the power state is unknown, oldest first."""
    months: Annotated[list[EnergyMonth], ListType("atomic"), Bounds(max_items=256)] = Field(default_factory=list)
    """The current month and the 24 before it, oldest first. They end at `checkpoint.at`."""
    checkpoint: EnergyCheckpoint | None = None
    """The part of the slot's `status.energy` that the months already include."""
    pool: Annotated[str, Bounds(max_length=253)] = ""
    """The machine's latest pool."""
    reported_cause: _Text = ""
    """The cause that the last `NotSleeping` event has named. Empty again once the machine sleeps."""


class NodeHistory(KubeObject):
    """The boots and the monthly energy of a machine. The operator writes it. It has its slot's name and outlasts it."""

    resource: ClassVar[ResourceInfo] = ResourceInfo(names.GROUP, "v2alpha1", "NodeHistory", "nodehistories")
    read_limit: ClassVar[int] = 4 * 1024 * 1024
    is_large: ClassVar[bool] = True

    spec: History = Field(default_factory=History)
    """The history. It is not a status, because backups leave that out."""
