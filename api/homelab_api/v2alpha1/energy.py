"""Energy: what a pool pays for it, the record of a slot, and what a claim used. Reports; nothing decides by them."""

from __future__ import annotations

import zlib
from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING, Annotated, Any, ClassVar, Final, NamedTuple, TypeAlias

from pydantic import Field
from pydantic_core import core_schema, from_json, to_json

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
    """An `EnergyRecord` as it is held in memory: all of it, in less than a KiB. On the wire it is the record.

    A record that cannot be read is taken for none: a report must not make its slot unreadable.
    """

    packed: bytes

    @classmethod
    def of(cls, record: EnergyRecord) -> PackedEnergy:
        """The record, packed."""
        head = record.model_dump_json(by_alias=True, exclude_none=True, exclude={"days"}).encode()
        days = {day.date: [getattr(day, name) or 0 for name in Tally._fields] for day in record.days}
        # A small window: the default takes a quarter of a MiB in each thread that reads a slot.
        packer = zlib.compressobj(wbits=10, memLevel=4)
        return cls(packer.compress(head + b"\n" + to_json(days)) + packer.flush())

    def head(self) -> EnergyRecord:
        """The record without its days."""
        return EnergyRecord.model_validate_json(zlib.decompress(self.packed).partition(b"\n")[0])

    def days(self) -> dict[str, list[int]]:
        """Its days by date, each as the numbers of a `Tally`."""
        days: dict[str, list[int]] = from_json(zlib.decompress(self.packed).partition(b"\n")[2])
        return days

    def to_json(self) -> JsonObject:
        """The whole record as JSON values."""
        days = [Tally(*numbers).day(date).to_json() for date, numbers in self.days().items()]
        return {**self.head().to_json(), "days": days}

    @classmethod
    def _read(cls, value: object) -> PackedEnergy | None:
        try:
            return value if isinstance(value, cls) else cls.of(EnergyRecord.model_validate(value))
        except ValueError:
            return None

    @classmethod
    def __get_pydantic_core_schema__(cls, _source: Any, _handler: Any) -> core_schema.CoreSchema:
        """Packed when it is read, unpacked when it is written."""
        written = core_schema.plain_serializer_function_ser_schema(cls.to_json)
        return core_schema.no_info_plain_validator_function(cls._read, serialization=written)
