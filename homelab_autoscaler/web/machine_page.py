"""The detail page of one machine."""

from __future__ import annotations

import threading
from http import HTTPStatus
from typing import TYPE_CHECKING

from homelab_autoscaler.runtime.recorder.correlator import LruTable
from homelab_autoscaler.views.machine import find_machine
from homelab_autoscaler.views.snapshot import snapshot_from_cache
from homelab_autoscaler.web.rendering import html_page, render
from homelab_autoscaler.web.streams import MAX_STREAMS

if TYPE_CHECKING:
    from aiohttp import web

    from homelab_autoscaler.views.detail import MachineDetailReader
    from homelab_autoscaler.web.source import DataSource


class MachinePages:
    """Renders machine pages and caches each one until its data changes. It is thread-safe."""

    def __init__(self, source: DataSource, details: MachineDetailReader) -> None:
        self._source = source
        self._details = details
        self._lock = threading.Lock()
        self._rendered: LruTable[tuple[object, bytes]] = LruTable(MAX_STREAMS)

    def page(self, namespace: str, name: str) -> web.Response:
        """Return the page of a slot, with status 404 if the slot does not exist."""
        with self._lock:
            status, content = self._content(namespace, name)
        return html_page(name, self._source.clock.now(), content, status)

    def _content(self, namespace: str, name: str) -> tuple[HTTPStatus, bytes]:
        source = self._source
        snapshot = snapshot_from_cache(source.cache, source.clock.now())
        machine = find_machine(snapshot, namespace, name)
        if machine is None:
            return HTTPStatus.NOT_FOUND, render("machine", "missing", namespace, name).encode()
        events = (source.events.of_slot(namespace, name), source.events.since) if source.events else None
        status, entry = source.data_status(), self._rendered.get(machine.key)
        version = (machine.version, events, status)
        if entry is None or entry[0] != version:
            detail = self._details.read(machine, snapshot)
            entry = version, render("machine", "page", detail, events, status, snapshot.at).encode()
            self._rendered.put(machine.key, entry)
        return HTTPStatus.OK, entry[1]
