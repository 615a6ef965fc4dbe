"""Energy: what a pool pays for it, the record of a slot, and what a claim used. Reports; nothing decides by them."""

from __future__ import annotations

import json
from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING, Annotated, Any, ClassVar, Final, NamedTuple, TypeAlias

from pydantic import Field, PlainSerializer, PlainValidator

from homelab_api.meta import KubeModel, Time
from homelab_api.schema import Bounds, Currency, ListKind, Rate, Rule, ZoneName

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject

DAYS_KEPT: Final = 31
ABSENCES_KEPT: Final = 32

Count: TypeAlias = Annotated[int, Bounds(minimum=0)]


class EnergySource(StrEnum):
    """Where a figure comes from."""

    MEASURED = "measured"
    """A meter's own total."""
    DECLARED = "declared"
    """Time, multiplied by the slot's `watts`."""
    MIXED = "mixed"
    """A sum of both."""


class Draw(StrEnum):
    """What a stretch of time counts as."""

    ON = "on"
    """From the release of the startup Job, or the first sight of the running machine, until it is off."""
    OFF = "off"
    """The only time in which anything is saved."""
    UNKNOWN = "unknown"
    """Its owner has the machine, or its shutdown was never proven."""


class Tariff(KubeModel):
    """What electricity costs, and when a day begins."""

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            "has(self.pricePerKWh) == has(self.currency)",
            'pricePerKWh and currency go together: give both, like "0.32" and EUR, or neither',
        ),
    )

    price_per_kwh: Rate | None = Field(default=None, alias="pricePerKWh")
    """Price of a kilowatt-hour. Without it no cost is shown."""
    currency: Currency | None = None
    """The price's currency, like `EUR`. Nothing is converted."""
    time_zone: ZoneName = "UTC"
    """The time zone whose midnight begins a day, like `Europe/Berlin`."""


class Absence(KubeModel):
    """A time in which no manager led."""

    start: Time = Field(alias="from")
    """When the last leader was last heard of."""
    until: Time
    """When the next one began."""


class ClaimEnergy(KubeModel):
    """What a machine used for one claim."""

    on_seconds: Count = 0
    """How long the machine was on for it."""
    joules: Count | None = None
    """Its energy; absent with neither a meter nor `watts.idle`."""
    source: EnergySource | None = None
    """Where `joules` comes from."""


class OpenStretch(KubeModel):
    """The time since the last change, which is in no day yet."""

    start: Time = Field(alias="from")
    """When it began."""
    state: Draw
    """What it counts as."""
    watts: Count | None = None
    """What the slot declared for this state; absent if it declared nothing."""
    saved_watts: Count | None = None
    """How much less that is than `watts.idle`."""
    source: EnergySource | None = None
    """How it will be counted when it ends; absent during a boot, until the startup Job has told."""
    meter_joules: Count | None = None
    """The meter's total, as the startup Job read it."""
    price_per_kwh: Rate | None = Field(default=None, alias="pricePerKWh")
    """The pool's price when it began, for the counter of cost."""


class Session(KubeModel):
    """A time for which the machine was on."""

    start: Time = Field(alias="from")
    """When it went on."""
    until: Time
    """When that ended."""
    watts: Count | None = None
    """What the slot declared for it."""
    measured_joules: Count | None = None
    """The difference of the meter's totals; absent unless both were read."""


class EnergyCounters(KubeModel):
    """What the metrics count, without the open stretch. Each manager begins them anew."""

    since: Time
    """When that manager began."""
    on_seconds: Count = 0
    """Time on."""
    measured_joules: Count = 0
    """Energy by a meter."""
    declared_joules: Count = 0
    """Energy by declared watts."""
    saved_joules: Count = 0
    """Energy saved."""
    cost_micros: Count = 0
    """Cost, in millionths of the currency."""


class EnergyDay(KubeModel):
    """One day of the pool's time zone. A number that is absent is 0."""

    date: Annotated[str, Bounds(min_length=10, max_length=10)]
    """The day, like `2026-03-29`."""
    on_seconds: Count
    """How long the machine was on."""
    joules: Count
    """Its energy, on and off."""
    measured: bool
    """Whether all of `joules` comes from a meter."""
    measured_joules: Count | None = None
    """How much of `joules` comes from a meter."""
    saved_joules: Count | None = None
    """What it would have used more, had it idled instead of being off."""
    unknown_seconds: Count | None = None
    """How long nobody knew whether it was on."""
    unrated_seconds: Count | None = None
    """The part of `onSeconds` with neither a meter nor `watts.idle`: its energy is not in `joules`."""


class EnergyRecord(KubeModel):
    """What a machine used. It changes only with the slot's phase or power: a reader adds the open stretch."""

    since: Time
    """When the record began."""
    open: OpenStretch
    """The time since the last change, which is in no day yet."""
    days: Annotated[list[EnergyDay], ListKind("atomic"), Bounds(max_items=DAYS_KEPT)] = Field(default_factory=list)
    """The last 31 days, oldest first."""
    total_joules: Count = 0
    """Energy since the record began, without the open stretch. It never falls."""
    last_session: Session | None = None
    """The last time on that is over; a claim's energy is taken from it."""
    counters: EnergyCounters | None = None
    """What the metrics count, without the open stretch. Each manager begins them anew."""


class Tally(NamedTuple):
    """The numbers of an `EnergyDay`, for any length of time."""

    on_seconds: int = 0
    joules: int = 0
    measured_joules: int = 0
    saved_joules: int = 0
    unknown_seconds: int = 0
    unrated_seconds: int = 0

    def day(self, date: str) -> EnergyDay:
        """As it is written for that day."""
        said = {name: value for name, value in self._asdict().items() if value or name in {"on_seconds", "joules"}}
        return EnergyDay(date=date, measured=0 < self.joules == self.measured_joules, **said)


@dataclass(frozen=True, slots=True)
class PackedEnergy:
    """An `EnergyRecord` whose days are held as JSON text. It is read and written as a plain `EnergyRecord`.

    As models, the 31 days take 40 KiB, twice as much as the rest of a slot. With 10,000 slots, the operator would
    exceed its memory target of 600 MiB.
    """

    _head: EnergyRecord
    _days: str

    @classmethod
    def of(cls, record: EnergyRecord) -> PackedEnergy:
        """Pack a record."""
        days = {day.date: [getattr(day, name) or 0 for name in Tally._fields] for day in record.days}
        return cls(record.model_copy(update={"days": []}), json.dumps(days))

    def head(self) -> EnergyRecord:
        """Return the record without its days."""
        return self._head

    def days(self) -> dict[str, list[int]]:
        """Return the days by date, each as the fields of a `Tally`."""
        days: dict[str, list[int]] = json.loads(self._days)
        return days

    def to_json(self) -> JsonObject:
        """Return the complete record as JSON values."""
        days = [Tally(*numbers).day(date).to_json() for date, numbers in self.days().items()]
        return {**self._head.to_json(), "days": days}


def _read_energy(value: object) -> PackedEnergy | None:
    """Treat an invalid record as missing, so that it does not make the whole slot unreadable."""
    if value is None or isinstance(value, PackedEnergy):
        return value
    try:
        return PackedEnergy.of(EnergyRecord.model_validate(value))
    except ValueError:
        return None


SlotEnergy: TypeAlias = Annotated[
    PackedEnergy | None,
    PlainValidator(_read_energy),
    PlainSerializer(PackedEnergy.to_json, return_type=Any, when_used="unless-none"),
]
