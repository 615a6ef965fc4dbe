"""The reports of the JSON API under /api/v1: their types, their JSON Schema, and how they are built.

The names and docstrings of the response types appear in the schema. Pydantic reads their annotations at run time.
"""

import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, fields
from datetime import datetime
from typing import Annotated, Any, Final, Literal, NamedTuple, override

from pydantic import Field
from pydantic.json_schema import GenerateJsonSchema

from homelab_autoscaler.runtime.recorder.correlator import LruTable
from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
from homelab_autoscaler.views.base import JsonView, type_adapter
from homelab_autoscaler.views.boot_summary import BootHistory, boot_history
from homelab_autoscaler.views.detail import MachineDetailReader
from homelab_autoscaler.views.machine import find_machine
from homelab_autoscaler.views.models import Counts, MachineDetail, PoolReport
from homelab_autoscaler.views.months import MonthlyEnergy, monthly_energy
from homelab_autoscaler.views.pool import PoolReporter
from homelab_autoscaler.web.auth import User
from homelab_autoscaler.web.events import RecentEvent
from homelab_autoscaler.web.history import Histories
from homelab_autoscaler.web.source import DataSource
from homelab_autoscaler.web.visibility import VisibleData, not_found, visible_data, visible_namespace

_CACHED_BODIES: Final = 16
_CACHE_TIME_FACTOR: Final = 10
"""A response about all machines is cached for this multiple of the CPU time that it took to build.

This limits the CPU that frequent requests can use, however many machines there are.
"""


@dataclass(frozen=True, kw_only=True)
class Document(JsonView):
    """Fields that every response has."""

    api_version: Literal["v1"] = "v1"
    at: datetime
    leading: bool | None
    """Whether the responding replica is the leader. Null if the `dashboard` command responds."""
    stale: bool
    """True if the connection to the API server failed recently, so the data may be out of date."""
    operator_running: bool
    """False if the operator is known to have stopped, so that no machine is powered on or off."""


@dataclass(frozen=True, kw_only=True)
class Summary(Counts, Document):
    """GET /api/v1/summary: totals without any names. The fields are described in EnergyReport and Figures."""

    problem_count: int | None
    """The number of conditions that report a problem, a freeze or a blocked drain."""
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


@dataclass(frozen=True, kw_only=True)
class History(BootHistory, Document):
    """GET /api/v1/machines/NAMESPACE/NAME/history."""


@dataclass(frozen=True, kw_only=True)
class Energy(MonthlyEnergy, Document):
    """GET /api/v1/energy and GET /api/v1/machines/NAMESPACE/NAME/energy."""


@dataclass(frozen=True, kw_only=True)
class Error(JsonView):
    """A rejected request."""

    api_version: Literal["v1"] = "v1"
    error: str
    """What failed, why, and how to fix it."""


def encode(view: JsonView) -> bytes:
    """Serialize a response as JSON."""
    view_type: type = type(view)
    return type_adapter(view_type).dump_json(view, by_alias=True)


def schema() -> dict[str, Any]:
    """Return the JSON Schema of all responses. Each response type is defined under `$defs`."""
    definitions = type_adapter(Summary | Pool | Machine | History | Energy).json_schema(
        mode="serialization", schema_generator=SchemaWithoutTitles
    )
    return {"$schema": SchemaWithoutTitles.schema_dialect, "title": "Homelab Autoscaler, /api/v1", **definitions}


class SchemaWithoutTitles(GenerateJsonSchema):
    """Generates a JSON Schema whose fields have no titles."""

    @override
    def field_title_should_be_set(self, schema: object) -> bool:
        """Return False, because a title would only repeat the field name."""
        del schema
        return False


class _CachedBody(NamedTuple):
    body: bytes
    expires_at: float


class JsonApi:
    """Builds JSON responses from the informer caches and the histories.

    A response may itself be cached for the users who read the same namespaces. Its field `at` is the time at which it
    was built. The methods raise RequestError.
    """

    def __init__(
        self, source: DataSource, details: MachineDetailReader, histories: Histories, schedule_cache: ScheduleStateCache
    ) -> None:
        self._source = source
        self._details = details
        self._histories = histories
        self._schedule_cache = schedule_cache
        self._lock = threading.Lock()
        self._cached_bodies: LruTable[_CachedBody] = LruTable(_CACHED_BODIES)

    def summary(self, user: User) -> bytes:
        """Return the totals of the machines that the user may read."""
        return self._cached_body(user, self._summary)

    def pool(self, user: User) -> bytes:
        """Return the groups and machines that the user may read."""
        return self._cached_body(user, self._pool)

    def _cached_body(self, user: User, build: Callable[[PoolReport, VisibleData], Document]) -> bytes:
        source = self._source
        data = visible_data(source, user)
        data.require_access()
        key = (build, data.namespaces)
        with self._lock:
            cached = self._cached_bodies.get(key)
            if cached is None or source.clock.monotonic() >= cached.expires_at:
                cpu_start = time.thread_time()
                body = encode(build(PoolReporter(source.settings, self._schedule_cache).report(data.snapshot), data))
                cpu_seconds = time.thread_time() - cpu_start
                cached = _CachedBody(body, expires_at=source.clock.monotonic() + _CACHE_TIME_FACTOR * cpu_seconds)
                self._cached_bodies.put(key, cached)
            return cached.body

    def _summary(self, report: PoolReport, data: VisibleData) -> Summary:
        energy = report.energy
        today = energy.today
        return Summary(
            **self._common_fields(data.snapshot.at),
            **_as_kwargs(report.counts),
            problem_count=report.problem_count,
            watts=energy.watts,
            kwh_today=today.kwh,
            cost_today=today.cost,
            saved_kwh_today=today.saved_kwh,
            kwh_total=energy.kwh_total,
            energy_source=today.source,
            energy_partial=today.partial,
            currency=today.currency,
            time_zone=energy.time_zone,
        )

    def _pool(self, report: PoolReport, data: VisibleData) -> Pool:
        return Pool(**self._listing_fields(data.snapshot.at), **_as_kwargs(report), events=data.events)

    def machine(self, user: User, namespace: str, name: str) -> bytes:
        """Return the details of one machine."""
        source = self._source
        snapshot = visible_namespace(source, user, namespace)
        machine = find_machine(snapshot, namespace, name)
        if machine is None:
            raise not_found("machine", namespace, name)
        events = source.events.of_slot(namespace, name) if source.events else None
        detail = self._details.read(machine, snapshot)
        return encode(Machine(**self._listing_fields(snapshot.at), **_as_kwargs(detail), events=events))

    def history(self, user: User, namespace: str, name: str) -> bytes:
        """Return the boots of one machine."""
        machine = self._histories.machine(user, namespace, name)
        return encode(History(**self._common_fields(machine.at), **_as_kwargs(boot_history(machine))))

    def machine_energy(self, user: User, namespace: str, name: str) -> bytes:
        """Return the months of one machine."""
        machine = self._histories.machine(user, namespace, name)
        return encode(Energy(**self._common_fields(machine.at), **_as_kwargs(monthly_energy([machine]))))

    def energy(self, user: User) -> bytes:
        """Return the months of the machines that the user may read."""
        months = self._histories.months(user)
        return encode(Energy(**self._common_fields(self._source.clock.now()), **_as_kwargs(months)))

    def _common_fields(self, at: datetime) -> dict[str, Any]:
        status = self._source.data_status()
        return {
            "at": at.replace(microsecond=0),
            "leading": status.leading,
            "stale": bool(status.stale),
            "operator_running": not status.operator.is_down,
        }

    def _listing_fields(self, at: datetime) -> dict[str, Any]:
        events = self._source.events
        return self._common_fields(at) | {
            "left_out": self._source.left_out,
            "events_since": events.since if events else None,
        }


def _as_kwargs(report: Counts | PoolReport | MachineDetail | BootHistory | MonthlyEnergy) -> dict[str, Any]:
    return {field.name: getattr(report, field.name) for field in fields(report)}
