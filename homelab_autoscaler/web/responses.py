"""The response types of /api/v1 and their JSON Schema. Class names and docstrings appear in the schema."""

from dataclasses import dataclass
from datetime import datetime
from functools import cache
from typing import Annotated, Any, Literal

from pydantic import Field, TypeAdapter
from pydantic.json_schema import GenerateJsonSchema

from homelab_autoscaler.views.base import JsonView
from homelab_autoscaler.views.models import Counts, MachineDetail, PoolReport
from homelab_autoscaler.web.events import RecentEvent


@dataclass(frozen=True, kw_only=True)
class Document(JsonView):
    """Fields that every response has."""

    api_version: Literal["v1"] = "v1"
    at: datetime
    leading: bool | None
    """Whether the responding replica is the leader. Null if the `dashboard` command responds."""
    stale: bool
    """True if the connection to the API server failed recently, so the data may be out of date."""


@dataclass(frozen=True, kw_only=True)
class Summary(Counts, Document):
    """GET /api/v1/summary: totals without any names. The fields are described in EnergyReport and Figures."""

    refusing: int | None
    watts: float | None
    kwh_today: float | None
    """Resets at midnight in timeZone."""
    cost_today: float | None
    saved_kwh_today: float | None
    kwh_total: Annotated[float | None, Field(serialization_alias="energyKWhTotal")]
    energy_source: str | None
    energy_partial: bool
    currency: str | None
    time_zone: str | None


@dataclass(frozen=True, kw_only=True)
class Listing(Document):
    """Fields of the responses that contain object names."""

    left_out: tuple[str, ...]
    """Resources that could not be listed."""
    events: list[RecentEvent] | None
    events_since: datetime | None
    """Start of the period that `events` covers. Null if it covers all events that the API server retains."""


@dataclass(frozen=True, kw_only=True)
class Pool(PoolReport, Listing):
    """GET /api/v1/pool."""


@dataclass(frozen=True, kw_only=True)
class Machine(MachineDetail, Listing):
    """GET /api/v1/machines/NAMESPACE/NAME."""


def encode_document(document: Document) -> bytes:
    """Serialize a response as JSON."""
    document_type: type = type(document)
    return _adapter(document_type).dump_json(document, by_alias=True)


def schema() -> dict[str, Any]:
    """Return the JSON Schema of all responses. Each response type is defined under `$defs`."""
    definitions = _adapter(Summary | Pool | Machine).json_schema(
        mode="serialization", schema_generator=_SchemaWithoutTitles
    )
    return {"$schema": _SchemaWithoutTitles.schema_dialect, "title": "Homelab Autoscaler, /api/v1", **definitions}


@cache
def _adapter(document_type: Any) -> TypeAdapter[Any]:
    return TypeAdapter(document_type)


class _SchemaWithoutTitles(GenerateJsonSchema):
    def field_title_should_be_set(self, schema: object) -> bool:
        del schema
        return False  # A title would only repeat the field name.
