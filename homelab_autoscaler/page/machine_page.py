"""The page of one machine, rendered once for each change however many look at it."""

from __future__ import annotations

import threading
from http import HTTPStatus
from typing import TYPE_CHECKING

from homelab_autoscaler.facts.machine import machine_named
from homelab_autoscaler.facts.snapshot import cached
from homelab_autoscaler.page.rendering import html_page, render
from homelab_autoscaler.page.streams import MAX_STREAMS
from homelab_autoscaler.runtime.recorder.correlator import LruTable

if TYPE_CHECKING:
    from aiohttp import web

    from homelab_autoscaler.facts.detail import Details
    from homelab_autoscaler.page.source import Source


class MachinePages:
    """Threads may share it."""

    def __init__(self, source: Source, details: Details) -> None:
        self._source = source
        self._details = details
        self._lock = threading.Lock()
        self._kept: LruTable[tuple[object, bytes]] = LruTable(MAX_STREAMS)

    def page(self, namespace: str, name: str) -> web.Response:
        """Return the page of a slot, with status 404 if the slot does not exist."""
        with self._lock:
            status, rest = self._rest(namespace, name)
        return html_page(name, self._source.clock.now(), rest, status)

    def _rest(self, namespace: str, name: str) -> tuple[HTTPStatus, bytes]:
        source = self._source
        snapshot = cached(source.cache, source.clock.now())
        machine = machine_named(snapshot, namespace, name)
        if machine is None:
            return HTTPStatus.NOT_FOUND, render("machine", "missing", namespace, name).encode()
        events = (source.events.of_slot(namespace, name), source.events.since) if source.events else None
        standing, kept = source.standing(), self._kept.get(machine.key)
        version = (machine.version, events, standing)
        if kept is None or kept[0] != version:
            detail = self._details.of(machine, snapshot)
            kept = version, render("machine", "page", detail, events, standing, snapshot.at).encode()
            self._kept.put(machine.key, kept)
        return HTTPStatus.OK, kept[1]
