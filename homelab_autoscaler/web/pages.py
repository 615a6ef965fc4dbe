"""The two HTML pages: the overview with its live updates, and the details of one machine.

The overview consists of HTML fragments, and a fragment is rendered again only when its data changes. Each user has
their own overview, because permissions decide which machines and buttons it has. The update thread and its informer
handlers exist only while a client has an event stream open.
"""

import asyncio
import json
import secrets
import threading
import time
from functools import partial
from http import HTTPStatus
from typing import TYPE_CHECKING, Final, NamedTuple

import structlog

from homelab_autoscaler.runtime.recorder.correlator import LruTable
from homelab_autoscaler.slot.freeze import find_active_freeze
from homelab_autoscaler.views.demand import describe_unserved_pods
from homelab_autoscaler.views.machine import find_machine
from homelab_autoscaler.views.pool import PoolReporter
from homelab_autoscaler.views.ups import ups_report
from homelab_autoscaler.web.auth import current_user
from homelab_autoscaler.web.controls.menus import Menu, build_menu, overview_menus
from homelab_autoscaler.web.controls.targets import MachineTarget, PoolTarget, ScheduleTarget
from homelab_autoscaler.web.layout import Page
from homelab_autoscaler.web.rendering import render
from homelab_autoscaler.web.streams import MAX_STREAMS, RELOAD, EventStreams, encode_event
from homelab_autoscaler.web.visibility import VisibleData, no_readable_pool, visible_data, visible_namespace

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime

    from aiohttp import web
    from markupsafe import Markup

    from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
    from homelab_autoscaler.views.detail import MachineDetailReader
    from homelab_autoscaler.views.models import MachineReport, PoolReport
    from homelab_autoscaler.web.auth import User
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
_IDLE_REFRESH_INTERVAL: Final = 10.0
"""Seconds between refreshes while no object changes. The time and the leader can change without an event."""
_EVENTS_SHOWN: Final = 12
_CACHED_OVERVIEWS: Final = 8
"""Beyond this number of users, an overview is kept only while it is streamed."""


class _ShownEvents(NamedTuple):
    """The events on a page, and the start of the period that they cover. See `EventHistory`."""

    events: list[RecentEvent]
    since: datetime | None


class _CachedPage(NamedTuple):
    """A rendered machine page. `version` stands for all that it shows, and is only compared for equality."""

    version: object
    html: bytes


class _Row(NamedTuple):
    report: MachineReport
    menu: Menu | None
    is_current: bool
    is_active: bool


class OverviewPage:
    """The rendered overview page of one user. It is thread-safe.

    Each change increments a revision number, so that a client can detect that it missed a change.

    Args:
        source: Provides the data to show.
        schedule_cache: Cache of parsed schedules.
        streams: Receives each change, with this page as its topic.
        user: The user who sees the page.
    """

    def __init__(
        self, source: DataSource, schedule_cache: ScheduleStateCache, streams: EventStreams[OverviewPage], user: User
    ) -> None:
        self._source = source
        self._publish = partial(streams.publish, topic=self)
        self._user = user
        self._schedule_cache = schedule_cache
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

    def page(self, *, must_be_current: bool) -> bytes:
        """Return the HTML that follows the common page header. It is up to a second old unless `must_be_current`."""
        self.refresh(force=must_be_current)
        with self._lock:
            if self._page is None:
                self._page = render(
                    "pool", "page", self._fragments, self._layout, self._instance_id, self._revision
                ).encode()
            return self._page

    def revision_event(self) -> bytes:
        """Return the event that gives a new client the current revision."""
        return self._change_event(fragments=None)

    def refresh(self, *, force: bool = False) -> float:
        """Render and publish what has changed. Return 0, or the seconds to wait if it is too early to render."""
        clock = self._source.clock
        with self._lock:
            remaining = self._next_render_at - clock.monotonic()
            if remaining > 0 and not force:
                return remaining
            cpu_start = time.thread_time()
            self._render()
            pause = max(MIN_RENDER_INTERVAL, _RENDER_PAUSE_FACTOR * (time.thread_time() - cpu_start))
            self._next_render_at = clock.monotonic() + min(pause, _MAX_RENDER_INTERVAL)
            return 0

    def _render(self) -> None:
        visible = visible_data(self._source, self._user)
        if not visible.may_stream:
            self._publish(RELOAD)
        report = self._reporter.report(visible.snapshot)
        data: dict[str, object] = {}
        fragments: dict[str, Markup] = {}
        changed: dict[str, Markup] = {}
        for element_id, template, value in self._fragment_data(report, visible):
            if self._has_changed(element_id, value):
                time.sleep(0)  # Release the GIL so that the controllers can run.
                macro = element_id.partition("/")[0]
                arguments = (*value, visible.snapshot.at) if isinstance(value, _Row) else (value,)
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
        if isinstance(value, _Row) and isinstance(previous, _Row):
            # The reporter reuses a report until the machine's objects change. Publish each new one, even if it equals
            # the previous one. An open machine page shows more than the row, and reloads when its row is published.
            return value.report is not previous.report or value[1:] != previous[1:]
        return previous != value

    def _fragment_data(self, report: PoolReport, visible: VisibleData) -> Iterator[tuple[str, str, object]]:
        """Yield (element id, template, data) for each fragment.

        `template` names a file in `templates/`. The id, up to its first slash, names the Jinja macro in that file.
        """
        events, status, snapshot = self._source.events, self._source.data_status(), visible.snapshot
        menus = overview_menus(self._user, snapshot, self._schedule_cache, status.operator)
        freezes = {
            (group.namespace, group.name): freeze
            for group in snapshot.groups
            if (freeze := find_active_freeze(group, snapshot.at))
        }
        frozen_slots = {
            (slot.namespace, slot.name) for slot in snapshot.slots if (slot.namespace, slot.group) in freezes
        }

        def is_active(namespace: str, slot: str | None) -> bool:
            return status.is_current and (namespace, slot) not in frozen_slots

        yield "data_warning", "shared", status  # The banner about incomplete or stale data.
        yield "freezes", "shared", [(freeze, menus.get((PoolTarget, *key))) for key, freeze in freezes.items()]
        power_cuts = [
            (group.name, group.ups, status.is_current and (group.namespace, group.name) not in freezes)
            for group in report.groups
            if group.ups
        ]
        yield "power_cuts", "shared", power_cuts
        shown_events = _ShownEvents((visible.events or [])[:_EVENTS_SHOWN], events.since) if events else None
        yield "events", "shared", shown_events
        yield "totals", "pool", (report.counts, report.energy)
        yield "problems", "shared", report.problems
        yield "pending_pods", "pool", describe_unserved_pods(group.wake_on_demand for group in report.groups)
        yield "legend", "shared", {span.status for machine in report.machines for span in machine.timeline}
        yield "energy", "shared", report.energy
        reclaims = report.reclaims and [
            (one, menus.get((MachineTarget if one.slot else ScheduleTarget, one.namespace, one.name)))
            for one in report.reclaims
        ]
        yield "reclaims", "pool", reclaims
        schedules = report.schedules and [
            (one, menus.get((ScheduleTarget, one.namespace, one.name)), is_active(one.namespace, one.slot))
            for one in report.schedules
        ]
        yield "schedules", "pool", schedules
        for group in report.groups:
            menu = menus.get((PoolTarget, group.namespace, group.name))
            yield f"group/{group.namespace}/{group.name}", "pool", (group, menu)
        for machine in report.machines:
            menu = menus.get((MachineTarget, machine.namespace, machine.name))
            row = _Row(machine, menu, status.is_current, is_active(machine.namespace, machine.name))
            yield f"row/{machine.namespace}/{machine.name}", "pool", row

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


class LiveOverviews:
    """Serves the users' overview pages and streams their changes."""

    def __init__(self, source: DataSource, schedule_cache: ScheduleStateCache) -> None:
        self._source = source
        self._schedule_cache = schedule_cache
        self._streams: EventStreams[OverviewPage] = EventStreams(self._on_clients_changed)
        self._overviews: LruTable[OverviewPage] = LruTable(_CACHED_OVERVIEWS)
        self._changed = threading.Event()
        self._lock = threading.Lock()
        self._running = False

    def page(self, user: User, *, must_be_current: bool) -> Page:
        """Return the user's overview page. Raises RequestError if the user may read none of the pools."""
        visible_data(self._source, user).require_access()
        return Page("Machines", self._overview_of(user).page(must_be_current=must_be_current))

    async def stream(self, request: web.Request) -> web.StreamResponse:
        """Stream the current revision number of the user's overview, and then every change. Raises RequestError."""
        user = current_user(request)
        if not (await asyncio.to_thread(visible_data, self._source, user)).may_stream:
            raise no_readable_pool()
        overview = self._overview_of(user)
        return await self._streams.serve(request, overview, overview.revision_event)

    def _overview_of(self, user: User) -> OverviewPage:
        create = partial(OverviewPage, self._source, self._schedule_cache, self._streams, user)
        with self._lock:
            return self._overviews.get_or_create(user.key, create)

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
        """Refresh the overviews after each change, in the update thread, until the last client has disconnected."""
        with self._source.subscribe(self._changed.set):
            while self._keep_running():
                self._changed.clear()
                if delay := max(map(self._refresh, self._streams.topics), default=0):
                    self._source.clock.sleep(delay)
                elif self._streams.has_clients:
                    self._changed.wait(_IDLE_REFRESH_INTERVAL)

    def _refresh(self, overview: OverviewPage) -> float:
        """Refresh an overview. Return 0, or the seconds to wait before trying again."""
        try:
            return overview.refresh()
        except Exception:  # noqa: BLE001 - the object that caused it may be gone by the next refresh
            _log.exception("failed to render the overview page")
            return _MAX_RENDER_INTERVAL  # A longer pause would also delay the other users' pages.


class MachinePages:
    """Renders machine pages and caches each one until its data changes. It is thread-safe."""

    def __init__(self, source: DataSource, details: MachineDetailReader, schedule_cache: ScheduleStateCache) -> None:
        self._source = source
        self._details = details
        self._schedule_cache = schedule_cache
        self._lock = threading.Lock()
        self._rendered: LruTable[_CachedPage] = LruTable(MAX_STREAMS)

    def page(self, user: User, namespace: str, name: str) -> Page:
        """Return the page of a slot, with status 404 if the slot does not exist. Raises RequestError."""
        source = self._source
        snapshot = visible_namespace(source, user, namespace)
        machine = find_machine(snapshot, namespace, name)
        if machine is None:
            return Page(name, render("machine", "missing", namespace, name).encode(), HTTPStatus.NOT_FOUND)
        events = _ShownEvents(source.events.of_slot(namespace, name), source.events.since) if source.events else None
        data_status = source.data_status()
        operator, frozen = data_status.operator, []
        menu = build_menu(user, MachineTarget.of(machine, self._schedule_cache), operator, back=name)
        if machine.group and (freeze := find_active_freeze(machine.group, snapshot.at)):
            frozen = [(freeze, build_menu(user, PoolTarget(machine.group, snapshot.at), operator, back=name))]
        version = (machine.version, ups_report(machine.group), events, data_status, menu, frozen)
        with self._lock:
            cached = self._rendered.get((user.key, machine.key))
            if cached is None or cached.version != version:
                detail = self._details.read(machine, snapshot)
                html = render("machine", "page", detail, events, data_status, snapshot.at, menu, frozen)
                cached = _CachedPage(version, html.encode())
                self._rendered.put((user.key, machine.key), cached)
        return Page(name, cached.html)
