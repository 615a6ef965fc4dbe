"""The two HTML pages: the overview with its live updates, and the details of one machine.

The overview consists of HTML fragments, and a fragment is rendered again only when its data changes. The update thread
and its informer handlers exist only while a client has an event stream open.
"""

from __future__ import annotations

import json
import secrets
import threading
import time
from http import HTTPStatus
from typing import TYPE_CHECKING, Final, NamedTuple

import structlog

from homelab_autoscaler.runtime.recorder.correlator import LruTable
from homelab_autoscaler.views.machine import find_machine
from homelab_autoscaler.views.models import MachineReport, PoolReport
from homelab_autoscaler.views.pool import PoolReporter
from homelab_autoscaler.views.snapshot import snapshot_from_cache
from homelab_autoscaler.views.ups import ups_report
from homelab_autoscaler.web.rendering import html_page, render
from homelab_autoscaler.web.streams import MAX_STREAMS, EventStreams, encode_event

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from datetime import datetime

    from aiohttp import web
    from markupsafe import Markup

    from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
    from homelab_autoscaler.views.detail import MachineDetailReader
    from homelab_autoscaler.web.events import RecentEvent
    from homelab_autoscaler.web.source import DataSource

_log = structlog.get_logger("homelab_autoscaler.web")

MIN_RENDER_INTERVAL: Final = 0.25
"""Minimum number of seconds between two renders."""
_RENDER_PAUSE_FACTOR: Final = 20
"""Limits CPU use: the pause after a render is this multiple of its CPU time, up to `_MAX_RENDER_INTERVAL` seconds."""
_MAX_RENDER_INTERVAL: Final = 1.0
_MAX_CHANGED_FRAGMENTS: Final = 100
"""If more fragments than this change, clients reload the page. The page is compressed, and the event stream is not."""
_IDLE_REFRESH_INTERVAL: Final = 15.0
"""Seconds between refreshes while no object changes. The time and the leader can change without an event."""
_EVENTS_SHOWN: Final = 12


class _ShownEvents(NamedTuple):
    """The events on a page, and the start of the period that they cover. See `EventHistory`."""

    events: list[RecentEvent]
    since: datetime | None


class _CachedPage(NamedTuple):
    """A rendered machine page. `version` stands for the data that it shows, and is only compared for equality."""

    version: object
    html: bytes


class OverviewPage:
    """The rendered overview page. It is thread-safe.

    Each change increments a revision number, so that a client can detect that it missed a change.

    Args:
        source: Provides the data to show.
        schedule_cache: Cache of parsed schedules.
        publish: Called with each change, encoded as a server-sent event.
    """

    def __init__(
        self, source: DataSource, schedule_cache: ScheduleStateCache, publish: Callable[[bytes], None]
    ) -> None:
        self._source = source
        self._publish = publish
        self._reporter = PoolReporter(source.settings, schedule_cache)
        self._lock = threading.Lock()
        # The data that each fragment was last rendered from, and the result. The key is the id of the HTML element.
        self._data: dict[str, object] = {}
        self._fragments: dict[str, Markup] = {}
        self._layout: dict[str, list[str]] = {}  # From the id of each pool's header to the ids of its rows.
        self._page: bytes | None = None  # None until `page` assembles it from the current fragments.
        self._next_render_at = source.clock.monotonic()
        self._instance_id = secrets.token_hex(4)  # Tells these revisions from those of another process.
        self._revision = 0

    def page(self) -> bytes:
        """Return the HTML that follows the common page header."""
        self.refresh()
        with self._lock:
            if self._page is None:
                self._page = render(
                    "pool", "page", self._fragments, self._layout, self._instance_id, self._revision
                ).encode()
            return self._page

    def revision_event(self) -> bytes:
        """Return the event that gives a new client the current revision."""
        return self._change_event(fragments=None)

    def refresh(self) -> float:
        """Render and publish what has changed. Return 0, or the seconds to wait if it is too early to render."""
        clock = self._source.clock
        with self._lock:
            remaining = self._next_render_at - clock.monotonic()
            if remaining > 0:
                return remaining
            cpu_start = time.thread_time()
            self._render()
            pause = max(MIN_RENDER_INTERVAL, _RENDER_PAUSE_FACTOR * (time.thread_time() - cpu_start))
            self._next_render_at = clock.monotonic() + min(pause, _MAX_RENDER_INTERVAL)
            return 0

    def _render(self) -> None:
        now = self._source.clock.now()
        report = self._reporter.report(snapshot_from_cache(self._source.cache, now))
        data: dict[str, object] = {}
        fragments: dict[str, Markup] = {}
        changed: dict[str, Markup] = {}
        for element_id, template, value in self._fragment_data(report):
            if self._has_changed(element_id, value):
                time.sleep(0)  # Release the GIL so that the controllers can run.
                macro = element_id.partition("/")[0]
                arguments = (value, now) if isinstance(value, MachineReport) else (value,)
                changed[element_id] = render(template, macro, *arguments)
            data[element_id] = value
            fragments[element_id] = changed.get(element_id) or self._fragments[element_id]
        layout = _row_ids_by_header(report)
        layout_changed = layout != self._layout
        self._data = data
        self._fragments = fragments
        self._layout = layout
        if not changed and not layout_changed:
            return
        self._revision += 1
        self._page = None
        if layout_changed or len(changed) > _MAX_CHANGED_FRAGMENTS:
            self._publish(self._change_event(fragments=None))
        else:
            self._publish(self._change_event(changed))

    def _has_changed(self, element_id: str, value: object) -> bool:
        if element_id not in self._data:
            return True
        previous = self._data[element_id]
        if previous is value:  # The reporter reuses a machine's report until the machine's objects change.
            return False
        # Publish each new report, even if it equals the previous one. An open machine page shows more than the row,
        # and reloads when its row is published.
        return isinstance(value, MachineReport) or previous != value

    def _fragment_data(self, report: PoolReport) -> Iterator[tuple[str, str, object]]:
        """Yield (element id, template, data) for each fragment.

        `template` names a file in `templates/`. The id, up to its first slash, names the Jinja macro in that file.
        """
        events = self._source.events
        yield "data_warning", "shared", self._source.data_status()  # The banner about incomplete or stale data.
        yield "power_cuts", "shared", [(group.name, group.ups) for group in report.groups if group.ups]
        shown_events = _ShownEvents(events.latest()[:_EVENTS_SHOWN], events.since) if events else None
        yield "events", "shared", shown_events
        yield "totals", "pool", (report.counts, report.energy)
        yield "problems", "shared", report.problems
        yield "energy", "shared", report.energy
        yield "reclaims", "pool", report.reclaims
        yield "schedules", "pool", report.schedules
        for group in report.groups:
            yield f"group/{group.namespace}/{group.name}", "pool", group
        for machine in report.machines:
            yield f"row/{machine.namespace}/{machine.name}", "pool", machine

    def _change_event(self, fragments: dict[str, Markup] | None) -> bytes:
        """Encode the current revision for web-ui.js. Without `fragments`, a client that is behind reloads the page.

        In the JSON, `instance` identifies this process, `number` is the revision, and `parts` has the HTML by id.
        """
        return encode_event(
            "change", json.dumps({"instance": self._instance_id, "number": self._revision, "parts": fragments})
        )


def _row_ids_by_header(report: PoolReport) -> dict[str, list[str]]:
    layout: dict[str, list[str]] = {f"group/{group.namespace}/{group.name}": [] for group in report.groups}
    for machine in report.machines:
        layout[f"group/{machine.namespace}/{machine.group}"].append(f"row/{machine.namespace}/{machine.name}")
    return layout


class LiveOverview:
    """Serves the overview page and streams its changes to clients."""

    def __init__(self, source: DataSource, schedule_cache: ScheduleStateCache) -> None:
        self._source = source
        self._streams = EventStreams(self._on_clients_changed)
        self._overview = OverviewPage(source, schedule_cache, self._streams.publish)
        self._changed = threading.Event()
        self._lock = threading.Lock()
        self._running = False

    def page(self) -> web.Response:
        """Return the overview page."""
        return html_page("Machines", self._source.clock.now(), self._overview.page())

    async def stream(self, request: web.Request) -> web.StreamResponse:
        """Stream the current revision number, and then every change."""
        return await self._streams.serve(request, self._overview.revision_event)

    def _on_clients_changed(self) -> None:
        with self._lock:
            if self._streams.has_clients and not self._running:
                self._running = True
                threading.Thread(target=self._run, name="web-ui/live", daemon=True).start()
        self._changed.set()

    def _keep_running(self) -> bool:
        """Return whether clients remain. If not, record that the thread ends, so that the next client starts one."""
        with self._lock:
            self._running = self._streams.has_clients
            return self._running

    def _run(self) -> None:
        """Refresh the overview after each change, in the update thread, until the last client has disconnected."""
        with self._source.subscribe(self._changed.set):
            while self._keep_running():
                self._changed.clear()
                if delay := self._refresh():
                    self._source.clock.sleep(delay)
                elif self._streams.has_clients:
                    self._changed.wait(_IDLE_REFRESH_INTERVAL)

    def _refresh(self) -> float:
        """Refresh the overview. Return 0, or the seconds to wait before trying again."""
        try:
            return self._overview.refresh()
        except Exception:  # noqa: BLE001 - the object that caused it may be gone by the next refresh
            _log.exception("failed to render the overview page")
            return _IDLE_REFRESH_INTERVAL


class MachinePages:
    """Renders machine pages and caches each one until its data changes. It is thread-safe."""

    def __init__(self, source: DataSource, details: MachineDetailReader) -> None:
        self._source = source
        self._details = details
        self._lock = threading.Lock()
        self._rendered: LruTable[_CachedPage] = LruTable(MAX_STREAMS)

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
        events = _ShownEvents(source.events.of_slot(namespace, name), source.events.since) if source.events else None
        data_status = source.data_status()
        version = (machine.version, ups_report(machine.group), events, data_status)
        cached = self._rendered.get(machine.key)
        if cached is None or cached.version != version:
            detail = self._details.read(machine, snapshot)
            cached = _CachedPage(version, render("machine", "page", detail, events, data_status, snapshot.at).encode())
            self._rendered.put(machine.key, cached)
        return HTTPStatus.OK, cached.html
