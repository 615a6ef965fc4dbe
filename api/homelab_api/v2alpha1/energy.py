"""Energy accounting types: the tariff of a pool and the energy use of slots and claims.

Finished periods are summed into daily totals. The time since a machine's last state change is the "open interval",
which is not in any total yet. `PackedEnergy` is the compact form in which the operator holds a slot's record in memory.

These values are only reported and never affect power operations. See docs/guides/energy.md.
"""

import json
from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING, Annotated, Any, Final, NamedTuple

from pydantic import Field, PlainSerializer, PlainValidator

from homelab_api.meta import KubeModel, Time
from homelab_api.schema import Bounds, Currency, ListType, Number, Price, Rate, ZoneName

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject

MAX_ENERGY_DAYS: Final = 31
MAX_MANAGER_OUTAGES: Final = 32

Count = Annotated[int, Bounds(minimum=0)]
Watts = Annotated[Number, Bounds(minimum=0)]


class EnergySource(StrEnum):
    """How an energy value was obtained."""

    MEASURED = "measured"
    """Read from a meter's total."""
    ESTIMATED = "estimated"
    """Estimated from the elapsed time and the slot's `watts`."""
    MIXED = "mixed"
    """The sum of measured and estimated values."""


class EnergyState(StrEnum):
    """The state of a machine for energy accounting."""

    ON = "on"
    """From when the startup Job is unsuspended, or the machine is first seen running, until it is off."""
    OFF = "off"
    """The machine is off. Only this state counts towards energy savings."""
    UNKNOWN = "unknown"
    """The machine is reclaimed, or its shutdown was never confirmed."""


class Tariff(KubeModel):
    """The electricity price and the time zone for daily totals."""

    price_per_kwh: Price | None = Field(default=None, alias="pricePerKWh")
    """Price per kilowatt-hour. Requires `currency`. If omitted, no cost is shown."""
    currency: Currency | None = None
    """Currency of the price, for example `EUR`. Amounts are never converted."""
    time_zone: ZoneName = "UTC"
    """Time zone for daily totals, for example `Europe/Berlin`."""


class ManagerOutage(KubeModel):
    """A period in which no manager was the leader."""

    start: Time = Field(alias="from")
    """When the operator was last seen running."""
    until: Time
    """When the operator started again."""


class ClaimEnergy(KubeModel):
    """The energy that a machine used for one claim."""

    on_seconds: Count = 0
    """How long the machine was on for the claim."""
    joules: Count | None = None
    """Energy used. Absent if the slot has neither a meter nor `watts.idle`."""
    source: EnergySource | None = None
    """How `joules` was obtained."""


class OpenInterval(KubeModel):
    """The interval since the last state change. It is not yet included in the daily totals."""

    start: Time = Field(alias="from")
    """Start of the interval."""
    state: EnergyState
    """State of the machine in the interval."""
    watts: Watts | None = None
    """Estimated power in this state, from the slot's `watts`. Absent if that is not set."""
    saved_watts: Watts | None = None
    """Power saved compared with `watts.idle`."""
    source: EnergySource | None = None
    """How the interval will be accounted. Absent during startup until the Job has reported."""
    meter_joules: Count | None = None
    """Meter total read by the startup Job."""
    price_per_kwh: Rate | None = Field(default=None, alias="pricePerKWh")
    """The pool's price at the start of the interval, for the cost counter."""

    @property
    def is_provisional(self) -> bool:
        """Whether the interval's real start or its meter reading is still unknown, because a startup is under way."""
        return self.source is None


class PowerSession(KubeModel):
    """A finished period in which the machine was on."""

    start: Time = Field(alias="from")
    """Start of the period."""
    until: Time
    """End of the period."""
    watts: Watts | None = None
    """Estimated power, from the slot's `watts`."""
    measured_joules: Count | None = None
    """Difference between the meter totals at the start and end. Absent unless both were read."""


class EnergyCounters(KubeModel):
    """The counters behind the energy metrics, excluding the open interval. Each new manager resets them."""

    since: Time
    """When the operator started counting."""
    on_seconds: Count = 0
    """Time that the machine was on."""
    measured_joules: Count = 0
    """Energy measured by a meter."""
    estimated_joules: Count = 0
    """Energy estimated from `watts`."""
    saved_joules: Count = 0
    """Energy saved."""
    cost_micros: Count = 0
    """Cost in millionths of the currency unit."""


class EnergyDay(KubeModel):
    """Totals for one day in the pool's time zone. An absent number means 0."""

    date: Annotated[str, Bounds(min_length=10, max_length=10)] = Field(
        pattern="^[1-9][0-9]{3}-(0[1-9]|1[0-2])-[0-3][0-9]$"
    )
    """The date, for example `2026-03-29`."""
    on_seconds: Count
    """How long the machine was on."""
    joules: Count
    """Energy used, both while on and while off."""
    measured_joules: Count | None = None
    """The part of `joules` that was measured by a meter."""
    saved_joules: Count | None = None
    """Energy saved by being off instead of idle."""
    unknown_seconds: Count | None = None
    """How long the power state was unknown."""
    unknown_watts_seconds: Count | None = None
    """The part of `onSeconds` with neither a meter nor `watts.idle`. It is not included in `joules`."""


class EnergyRecord(KubeModel):
    """The energy history of a machine.

    It is only updated when the machine's state or its watts change, so readers must add the open interval.
    """

    since: Time
    """Start of the record."""
    open_interval: OpenInterval
    """The interval since the last state change. It is not yet included in `days`."""
    days: Annotated[list[EnergyDay], ListType("atomic"), Bounds(max_items=MAX_ENERGY_DAYS)] = Field(
        default_factory=list
    )
    """The last 31 days, oldest first."""
    total_joules: Count = 0
    """Energy since the start of the record, excluding `openInterval`."""
    last_session: PowerSession | None = None
    """The last finished period in which the machine was on. Used to compute a claim's energy."""
    counters: EnergyCounters | None = None
    """Counters for the metrics. They reset when the operator restarts."""


class EnergyTotals(NamedTuple):
    """The totals of an `EnergyDay`, for a period of any length."""

    on_seconds: int = 0
    joules: int = 0
    measured_joules: int = 0
    saved_joules: int = 0
    unknown_seconds: int = 0
    unknown_watts_seconds: int = 0

    def to_energy_day(self, date: str) -> EnergyDay:
        """Return these totals as the `EnergyDay` for a date, omitting optional values that are 0."""
        values = {name: value for name, value in self._asdict().items() if value or name in {"on_seconds", "joules"}}
        return EnergyDay(date=date, **values)


@dataclass(frozen=True, slots=True)
class PackedEnergy:
    """An `EnergyRecord` whose days are held as JSON text. It is read and written as a plain `EnergyRecord`.

    As models, the 31 days take 40 KiB, twice as much as the rest of a slot. With 1,000 slots, the operator would
    use about 40 MiB more.
    """

    _record_without_days: EnergyRecord
    _days_json: str

    @classmethod
    def pack(cls, record: EnergyRecord) -> PackedEnergy:
        """Pack a record."""
        days = {day.date: [getattr(day, name) or 0 for name in EnergyTotals._fields] for day in record.days}
        return cls(record.model_copy(update={"days": []}), json.dumps(days))

    def without_days(self) -> EnergyRecord:
        """Return the record without its daily totals."""
        return self._record_without_days

    def days(self) -> dict[str, list[int]]:
        """Return the days by date, each as the fields of `EnergyTotals`."""
        days: dict[str, list[int]] = json.loads(self._days_json)
        return days

    def to_json(self) -> JsonObject:
        """Return the complete record as JSON values."""
        days = [EnergyTotals(*numbers).to_energy_day(date).to_json() for date, numbers in self.days().items()]
        return {**self._record_without_days.to_json(), "days": days}


def _read_energy(value: object) -> PackedEnergy | None:
    """Treat an invalid record as missing, so that it does not make the whole slot unreadable."""
    if value is None or isinstance(value, PackedEnergy):
        return value
    try:
        return PackedEnergy.pack(EnergyRecord.model_validate(value))
    except ValueError:
        return None


# The type of a slot's `status.energy`: an `EnergyRecord` in JSON, and a `PackedEnergy` in memory.
SlotEnergy = Annotated[
    PackedEnergy | None,
    PlainValidator(_read_energy),
    PlainSerializer(PackedEnergy.to_json, return_type=Any, when_used="unless-none"),
]
