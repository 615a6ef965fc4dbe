"""The JSON under /api/v1."""

from __future__ import annotations

import json
import threading
import time
from dataclasses import fields
from http import HTTPStatus
from typing import TYPE_CHECKING, Any, Final

from aiohttp import web

from homelab_autoscaler.facts.machine import machine_named
from homelab_autoscaler.facts.pool import PoolReporter
from homelab_autoscaler.facts.snapshot import cached
from homelab_autoscaler.page.documents import Document, Machine, Pool, Summary, encoded, schema

if TYPE_CHECKING:
    from collections.abc import Callable
    from datetime import datetime

    from homelab_autoscaler.facts.detail import Details
    from homelab_autoscaler.facts.report import Counts, Detail, PoolReport
    from homelab_autoscaler.page.source import Source
    from homelab_autoscaler.schedule.reading import Readings

_JSON: Final = "application/json"
_REST: Final = 10
"""An answer about all machines is given again for so many times the processor time that it took."""


class Api:
    """Answers from the caches, with figures as of the answer's `at`."""

    def __init__(self, source: Source, details: Details, readings: Readings) -> None:
        self._source = source
        self._details = details
        self._readings = readings
        self._lock = threading.Lock()
        self._given: dict[str, tuple[float, bytes]] = {}

    def summary(self) -> web.Response:
        """Return the totals of all machines."""
        return self._of_all("summary", self._summary)

    def pool(self) -> web.Response:
        """Return all groups and machines."""
        return self._of_all("pool", self._pool)

    def schema(self) -> web.Response:
        """Return the JSON Schema of the responses."""
        return web.Response(body=json.dumps(schema()).encode(), content_type=_JSON)

    def unknown_path(self) -> web.Response:
        """Return a 404 that lists the valid paths."""
        return _missing("under /api/v1 are summary, pool, machines/NAMESPACE/NAME and schema")

    def _of_all(self, name: str, document: Callable[[PoolReport, datetime], Document]) -> web.Response:
        source = self._source
        with self._lock:
            if name not in self._given or source.clock.monotonic() >= self._given[name][0]:
                begun, snapshot = time.thread_time(), cached(source.cache, source.clock.now())
                report = PoolReporter(source.settings, self._readings).report(snapshot)
                body = encoded(document(report, snapshot.at))
                self._given[name] = source.clock.monotonic() + _REST * (time.thread_time() - begun), body
            return web.Response(body=self._given[name][1], content_type=_JSON)

    def _summary(self, report: PoolReport, at: datetime) -> Summary:
        energy, today = report.energy, report.energy.today
        return Summary(
            **self._head(at),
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
        return Pool(**self._listing(at), **_fields(report), events=events.latest() if events else None)

    def machine(self, namespace: str, name: str) -> web.Response:
        """Return the details of one machine, or a 404."""
        source = self._source
        snapshot = cached(source.cache, source.clock.now())
        machine = machine_named(snapshot, namespace, name)
        if machine is None:
            return _missing(f'no slot "{name}" in namespace "{namespace}": /api/v1/pool lists those that are')
        events = source.events.of_slot(namespace, name) if source.events else None
        document = Machine(**self._listing(snapshot.at), **_fields(self._details.of(machine, snapshot)), events=events)
        return web.Response(body=encoded(document), content_type=_JSON)

    def _head(self, at: datetime) -> dict[str, Any]:
        standing = self._source.standing()
        return {"at": at.replace(microsecond=0), "leading": standing.leading, "stale": bool(standing.stale)}

    def _listing(self, at: datetime) -> dict[str, Any]:
        events = self._source.events
        return self._head(at) | {"left_out": self._source.left_out, "events_since": events.since if events else None}


def _fields(report: Counts | PoolReport | Detail) -> dict[str, Any]:
    return {field.name: getattr(report, field.name) for field in fields(report)}


def _missing(why: str) -> web.Response:
    body = json.dumps({"apiVersion": "v1", "error": why}).encode()
    return web.Response(status=HTTPStatus.NOT_FOUND, body=body, content_type=_JSON)
