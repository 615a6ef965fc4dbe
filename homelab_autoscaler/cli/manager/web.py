"""Opens the web UI's server for the `manager` command."""

# The web UI is imported only if it is enabled, because loaded modules stay in memory.
# ruff: noqa: PLC0415

import re
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Final

import structlog

from homelab_autoscaler.cli.errors import UsageError
from homelab_autoscaler.runtime.http import format_address, parse_address

if TYPE_CHECKING:
    from homelab_autoscaler.runtime import Manager
    from homelab_autoscaler.settings import Settings
    from homelab_autoscaler.web.auth.proxy import ProxyOptions
    from homelab_autoscaler.web.server import WebServer

log = structlog.get_logger("homelab_autoscaler.manager")

HEADER_PATTERN: Final = "[A-Za-z][-A-Za-z0-9]*"


@dataclass(frozen=True, slots=True)
class WebFlags:
    """The web UI's flags. An empty address disables it."""

    address: str = ""
    plaintext: bool = False
    proxy: ProxyOptions | None = None


def parse_proxy_flags(secret_file: str, user_header: str, groups_header: str) -> ProxyOptions | None:
    """Return the options for a forward-auth proxy, or None if `secret_file` is empty.

    Raises:
        UsageError: A value is invalid.
    """
    if not secret_file:
        return None
    from homelab_autoscaler.web.auth.proxy import ProxyOptions

    for flag, value, pattern, example in (
        ("--web-user-header", user_header, HEADER_PATTERN, "Remote-User"),
        ("--web-groups-header", groups_header, f"({HEADER_PATTERN})?", "Remote-Groups"),
    ):
        if not re.fullmatch(pattern, value):
            raise UsageError(f'{flag}: "{value}" is invalid. Use for example "{example}"')
    options = ProxyOptions(Path(secret_file), user_header, groups_header)
    try:
        options.read_secret()
    except ValueError as error:  # The operator must keep managing machines, and the Secret may be created later.
        log.warning("the web UI rejects the forward-auth proxy until its secret is valid", error=str(error))
    return options


def add_web_ui(manager: Manager, settings: Settings, flags: WebFlags, own_namespace: str) -> WebServer:
    """Add the web UI to the manager and return its server.

    Args:
        manager: A manager that has not started yet.
        settings: The operator's settings.
        flags: The web UI's flags.
        own_namespace: The operator's namespace, which holds the web UI's Service and Secret.

    Raises:
        UsageError: The web UI cannot be served securely at the address.
        OSError: The address cannot be bound.
    """
    from homelab_autoscaler.web.auth.base import UnsafeAddressError
    from homelab_autoscaler.web.events import RecentEvents
    from homelab_autoscaler.web.routes import WebUI
    from homelab_autoscaler.web.server import Exposure, serve_web_ui
    from homelab_autoscaler.web.source import DataSource
    from homelab_autoscaler.web.urls import DASHBOARD

    # `events` and `source` need each other. The lambda looks up `source` only when it is called.
    events = RecentEvents(since=manager.clock.now(), on_change=lambda: source.notify_listeners())  # noqa: PLW0108
    source: DataSource = DataSource(
        manager.cache,
        manager.client,
        manager.clock,
        settings,
        events,
        manager.leadership.is_leader,
        recorder=manager.recorder,
    )
    manager.recorder.on_event(events.record)
    routes = WebUI(source).routes
    exposure = Exposure(own_namespace, flags.plaintext, flags.proxy)
    try:
        server = serve_web_ui(manager, flags.address, routes, exposure)
    except UnsafeAddressError as error:
        raise UsageError(f"--web-address: {error}") from error
    address = format_address(parse_address(flags.address)[0], server.port)
    log.info("serving the web UI", address=address, path=DASHBOARD)
    return server
