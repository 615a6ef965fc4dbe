"""Handlers for the JSON API under /api/v1."""

from __future__ import annotations

import json
import threading
import time
from dataclasses import fields
from http import HTTPStatus
from typing import TYPE_CHECKING, Any, Final

from aiohttp import web

from homelab_autoscaler.views.machine import find_machine
from homelab_autoscaler.views.pool import PoolReporter
from homelab_autoscaler.views.snapshot import snapshot_from_cache
from homelab_autoscaler.web.responses import Document, Machine, Pool, Summary, encode_document, schema

if TYPE_CHECKING:
    from collections.abc import Callable
    from datetime import datetime

    from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
    from homelab_autoscaler.views.detail import MachineDetailReader
    from homelab_autoscaler.views.models import Counts, MachineDetail, PoolReport
    from homelab_autoscaler.web.source import DataSource

_JSON: Final = "application/json"
_CACHE_TIME_FACTOR: Final = 10
"""A response about all machines is cached for this multiple of the CPU time that it took to build."""


class JsonApi:
    """Builds JSON responses from the informer caches. The field `at` gives the time of the data."""

    def __init__(self, source: DataSource, details: MachineDetailReader, readings: ScheduleStateCache) -> None:
        self._source = source
        self._details = details
        self._readings = readings
        self._lock = threading.Lock()
        self._cached_bodies: dict[str, tuple[float, bytes]] = {}

    def summary(self) -> web.Response:
        """Return the totals of all machines."""
        return self._cached_response("summary", self._summary)

    def pool(self) -> web.Response:
        """Return all groups and machines."""
        return self._cached_response("pool", self._pool)

    def schema(self) -> web.Response:
        """Return the JSON Schema of the responses."""
        return web.Response(body=json.dumps(schema()).encode(), content_type=_JSON)

    def unknown_path(self) -> web.Response:
        """Return a 404 that lists the valid paths."""
        return _not_found("under /api/v1 are summary, pool, machines/NAMESPACE/NAME and schema")

    def _cached_response(self, name: str, document: Callable[[PoolReport, datetime], Document]) -> web.Response:
        source = self._source
        with self._lock:
            if name not in self._cached_bodies or source.clock.monotonic() >= self._cached_bodies[name][0]:
                cpu_start, snapshot = time.thread_time(), snapshot_from_cache(source.cache, source.clock.now())
                report = PoolReporter(source.settings, self._readings).report(snapshot)
                body = encode_document(document(report, snapshot.at))
                self._cached_bodies[name] = (
                    source.clock.monotonic() + _CACHE_TIME_FACTOR * (time.thread_time() - cpu_start),
                    body,
                )
            return web.Response(body=self._cached_bodies[name][1], content_type=_JSON)

    def _summary(self, report: PoolReport, at: datetime) -> Summary:
        energy, today = report.energy, report.energy.today
        return Summary(
            **self._common_fields(at),
            **_fields(report.counts),
            refusing=report.refusing,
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

    def _pool(self, report: PoolReport, at: datetime) -> Pool:
        events = self._source.events
        return Pool(**self._listing_fields(at), **_fields(report), events=events.latest() if events else None)

    def machine(self, namespace: str, name: str) -> web.Response:
        """Return the details of one machine, or a 404."""
        source = self._source
        snapshot = snapshot_from_cache(source.cache, source.clock.now())
        machine = find_machine(snapshot, namespace, name)
        if machine is None:
            return _not_found(f'no slot "{name}" in namespace "{namespace}": /api/v1/pool lists those that are')
        events = source.events.of_slot(namespace, name) if source.events else None
        document = Machine(
            **self._listing_fields(snapshot.at), **_fields(self._details.read(machine, snapshot)), events=events
        )
        return web.Response(body=encode_document(document), content_type=_JSON)

    def _common_fields(self, at: datetime) -> dict[str, Any]:
        status = self._source.data_status()
        return {"at": at.replace(microsecond=0), "leading": status.leading, "stale": bool(status.stale)}

    def _listing_fields(self, at: datetime) -> dict[str, Any]:
        events = self._source.events
        return self._common_fields(at) | {
            "left_out": self._source.left_out,
            "events_since": events.since if events else None,
        }


def _fields(report: Counts | PoolReport | MachineDetail) -> dict[str, Any]:
    return {field.name: getattr(report, field.name) for field in fields(report)}


def _not_found(message: str) -> web.Response:
    body = json.dumps({"apiVersion": "v1", "error": message}).encode()
    return web.Response(status=HTTPStatus.NOT_FOUND, body=body, content_type=_JSON)
