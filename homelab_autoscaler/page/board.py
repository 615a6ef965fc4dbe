"""The pool's page as parts, of which each is rendered when its facts change, and at no other time."""

from __future__ import annotations

import json
import secrets
import threading
import time
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.facts.pool import PoolReporter
from homelab_autoscaler.facts.report import MachineReport, PoolReport
from homelab_autoscaler.facts.snapshot import cached
from homelab_autoscaler.page.rendering import render
from homelab_autoscaler.page.streams import event

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from markupsafe import Markup

    from homelab_autoscaler.page.source import Source
    from homelab_autoscaler.schedule.reading import Readings

PACE: Final = 0.25
"""Seconds between two renderings, at least."""
_REST: Final = 20
"""A large pool rests so many times the processor time of its rendering, up to `_LONGEST_REST` seconds."""
_LONGEST_REST: Final = 1.0
_MANY: Final = 100
"""With more parts changed readers load the page, which is compressed."""
_EVENTS: Final = 12


class Board:
    """Each state has a number, so that a reader knows whether it missed one. Threads may share it.

    Args:
        source: of the facts.
        readings: of schedules.
        publish: is given each change, as an event for streams.
    """

    def __init__(self, source: Source, readings: Readings, publish: Callable[[bytes], None]) -> None:
        self._source = source
        self._publish = publish
        self._reporter = PoolReporter(source.settings, readings)
        self._lock = threading.Lock()
        self._facts: dict[str, object] = {}
        self._parts: dict[str, Markup] = {}
        self._layout: dict[str, list[str]] = {}
        self._page: bytes | None = None
        self._due = source.clock.monotonic()
        self._life = secrets.token_hex(4)
        self._number = 0

    def page(self) -> bytes:
        """The page after its opening."""
        self.advance()
        with self._lock:
            if self._page is None:
                self._page = render("pool", "page", self._parts, self._layout, self._life, self._number).encode()
            return self._page

    def greeting(self) -> bytes:
        """An event that tells a new reader which state is the present one."""
        return self._event(None)

    def advance(self) -> float:
        """Render what has changed, and publish it. Returns 0, or the seconds for which it is still too early."""
        clock = self._source.clock
        with self._lock:
            early = self._due - clock.monotonic()
            if early > 0:
                return early
            begun = time.thread_time()
            self._render()
            self._due = clock.monotonic() + min(max(PACE, _REST * (time.thread_time() - begun)), _LONGEST_REST)
            return 0

    def _render(self) -> None:
        now = self._source.clock.now()
        report = self._reporter.report(cached(self._source.cache, now))
        facts, parts, changed = {}, {}, {}
        for key, template, value in self._contents(report):
            # A machine's own page shows more than its row: it is told of each new version, equal or not.
            before = self._facts.get(key, self)
            if before is not value and (isinstance(value, MachineReport) or before != value):
                time.sleep(0)  # Controllers first.
                more = (now,) if isinstance(value, MachineReport) else ()
                changed[key] = render(template, key.partition("/")[0], value, *more)
            facts[key], parts[key] = value, changed.get(key) or self._parts[key]
        layout: dict[str, list[str]] = {f"group/{group.namespace}/{group.name}": [] for group in report.groups}
        for machine in report.machines:
            layout[f"group/{machine.namespace}/{machine.group}"].append(f"row/{machine.namespace}/{machine.name}")
        moved = layout != self._layout
        self._facts, self._parts, self._layout = facts, parts, layout
        if changed or moved:
            self._number, self._page = self._number + 1, None
            self._publish(self._event(None if moved or len(changed) > _MANY else changed))

    def _contents(self, report: PoolReport) -> Iterator[tuple[str, str, object]]:
        """Each part's id, which begins with the name of its macro; its template; its facts."""
        events = self._source.events
        yield "standing", "shared", self._source.standing()
        yield "events", "shared", (events.latest()[:_EVENTS], events.since) if events else None
        yield "totals", "pool", (report.counts, report.energy)
        yield "refusals", "shared", report.refusals
        yield "energy", "shared", report.energy
        yield "reclaims", "pool", report.reclaims
        yield "schedules", "pool", report.schedules
        for group in report.groups:
            yield f"group/{group.namespace}/{group.name}", "pool", group
        for machine in report.machines:
            yield f"row/{machine.namespace}/{machine.name}", "pool", machine

    def _event(self, parts: dict[str, Markup] | None) -> bytes:
        return event("change", json.dumps({"life": self._life, "number": self._number, "parts": parts}))
