"""The answers under /api/v1, and their schema."""

from dataclasses import dataclass
from datetime import datetime
from functools import cache
from typing import Annotated, Any, Literal

from pydantic import Field, TypeAdapter
from pydantic.json_schema import GenerateJsonSchema

from homelab_autoscaler.facts.report import Counts, Detail, PoolReport
from homelab_autoscaler.facts.shape import Shape
from homelab_autoscaler.page.recent import RecentEvent


@dataclass(frozen=True, kw_only=True)
class Document(Shape):
    """What every answer begins with."""

    api_version: Literal["v1"] = "v1"
    at: datetime
    leading: bool | None
    """Whether the manager that answers leads; null at a desk."""
    stale: bool
    """The API server could not be heard lately: the figures may be old."""


@dataclass(frozen=True, kw_only=True)
class Summary(Counts, Document):
    """GET /api/v1/summary: numbers, and no names. They mean what they do in EnergyReport and Figures."""

    refusing: int | None
    watts: float | None
    kwh_today: float | None
    """It starts anew at midnight in timeZone."""
    cost_today: float | None
    saved_kwh_today: float | None
    kwh_total: Annotated[float | None, Field(serialization_alias="energyKWhTotal")]
    energy_source: str | None
    energy_partial: bool
    currency: str | None
    time_zone: str | None


@dataclass(frozen=True, kw_only=True)
class Listing(Document):
    """An answer with names."""

    left_out: tuple[str, ...]
    """Resources that could not be listed."""
    events: list[RecentEvent] | None
    events_since: datetime | None
    """Null where they are all that the API server keeps."""


@dataclass(frozen=True, kw_only=True)
class Pool(PoolReport, Listing):
    """GET /api/v1/pool."""


@dataclass(frozen=True, kw_only=True)
class Machine(Detail, Listing):
    """GET /api/v1/machines/NAMESPACE/NAME."""


def encoded(document: Document) -> bytes:
    """As JSON."""
    shape: type = type(document)
    return _adapter(shape).dump_json(document, by_alias=True)


def schema() -> dict[str, Any]:
    """The JSON Schema that every answer follows; each has its definition under `$defs`."""
    found = _adapter(Summary | Pool | Machine).json_schema(mode="serialization", schema_generator=_Untitled)
    return {"$schema": _Untitled.schema_dialect, "title": "Homelab Autoscaler, /api/v1", **found}


@cache
def _adapter(shape: Any) -> TypeAdapter[Any]:
    return TypeAdapter(shape)


class _Untitled(GenerateJsonSchema):
    def field_title_should_be_set(self, schema: object) -> bool:
        del schema
        return False  # It would only repeat the name.
