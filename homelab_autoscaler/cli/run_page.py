"""From flags to a page that listens."""

from __future__ import annotations

import errno
from typing import TYPE_CHECKING, Final

import structlog

from homelab_autoscaler.cli.failure import UsageError
from homelab_autoscaler.page.access import DASHBOARD, AddressRefusedError
from homelab_autoscaler.page.listening import PageServer, serve_page
from homelab_autoscaler.page.recent import RecentEvents
from homelab_autoscaler.page.site import Site
from homelab_autoscaler.page.source import Source
from homelab_autoscaler.runtime.http import parse_address, shown

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from homelab_autoscaler.runtime import Manager
    from homelab_autoscaler.settings import Settings

log = structlog.get_logger("homelab_autoscaler.manager")

DEFAULT_ADDRESS: Final = "localhost:8082"
DEFAULT_TOLD: Final = f"{DEFAULT_ADDRESS}, or a free port if that is taken"


def add_page(manager: Manager, settings: Settings, address: str | None, own: str, hosts: Sequence[str]) -> PageServer:
    """Let the manager serve the page. Raises as `listening`."""
    events = RecentEvents(manager.clock.now(), lambda: source.changed())  # noqa: PLW0108 - each needs the other
    source: Source = Source(
        manager.cache, manager.client, manager.clock, settings, events, manager.leadership.is_leader
    )
    manager.recorder.on_event(events.record)
    routes = Site(source).routes
    server, place = listening("--page-address", address, lambda at: serve_page(manager, at, routes, own, hosts))
    log.info("serving the page", address=place, path=DASHBOARD)
    return server


def listening(flag: str, address: str | None, serve: Callable[[str], PageServer]) -> tuple[PageServer, str]:
    """A server at the address, and its `host:port`. None is the default: nobody asked for its port, so any other does.

    Raises:
        UsageError: the page cannot be served safely there.
    """
    wanted = address or DEFAULT_ADDRESS
    try:
        server = serve(wanted)
    except AddressRefusedError as error:
        raise UsageError(f"{flag}: {error}") from error
    except OSError as error:
        if address or error.errno != errno.EADDRINUSE:
            raise
        server = serve("localhost:0")
    return server, shown(parse_address(wanted)[0], server.port)
