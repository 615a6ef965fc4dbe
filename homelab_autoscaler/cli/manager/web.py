"""Opens the web UI's server for the `manager` and `dashboard` commands."""

import errno
import re
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Final

import structlog

from homelab_autoscaler.cli.errors import UsageError
from homelab_autoscaler.runtime.http import format_address, parse_address
from homelab_autoscaler.web.auth.base import UnsafeAddressError
from homelab_autoscaler.web.auth.proxy import ProxyOptions
from homelab_autoscaler.web.events import RecentEvents
from homelab_autoscaler.web.routes import WebUI
from homelab_autoscaler.web.server import Exposure, WebServer, serve_web_ui
from homelab_autoscaler.web.source import DataSource
from homelab_autoscaler.web.urls import DASHBOARD

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_autoscaler.runtime import Manager
    from homelab_autoscaler.settings import Settings

log = structlog.get_logger("homelab_autoscaler.manager")

DEFAULT_ADDRESS: Final = "localhost:8082"
DEFAULT_ADDRESS_HELP: Final = f"{DEFAULT_ADDRESS}, or else a free port"
HEADER_PATTERN: Final = "[A-Za-z][-A-Za-z0-9]*"


@dataclass(frozen=True, slots=True)
class WebFlags:
    """The web UI's flags. An empty address disables it, and None selects the default address."""

    address: str | None = None
    plaintext: bool = False
    proxy: ProxyOptions | None = None


def parse_proxy_flags(secret_file: str, user_header: str, groups_header: str) -> ProxyOptions | None:
    """Return the options for a forward-auth proxy, or None if `secret_file` is empty.

    Raises:
        UsageError: A value is invalid.
    """
    if not secret_file:
        return None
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
    """Add the web UI to the manager and return its server. Raises the same errors as `bind_web_ui`.

    Args:
        manager: A manager that has not started yet.
        settings: The operator's settings.
        flags: The web UI's flags.
        own_namespace: The operator's namespace, which holds the web UI's Service and Secret.
    """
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
    server, bound_address = bind_web_ui(
        flag="--web-address",
        address=flags.address,
        create_server=lambda listen_address: serve_web_ui(manager, listen_address, routes, exposure),
    )
    log.info("serving the web UI", address=bound_address, path=DASHBOARD)
    return server


def bind_web_ui(flag: str, address: str | None, create_server: Callable[[str], WebServer]) -> tuple[WebServer, str]:
    """Create the web UI's server and return it with its `host:port`.

    If `address` is None and the default port is in use, a free port is chosen instead.

    Args:
        flag: The name of the flag that sets the address, for error messages.
        address: The flag's value, or None for the default address.
        create_server: Creates a server that listens on the given address.

    Raises:
        UsageError: The web UI cannot be served securely at this address.
        OSError: The address cannot be bound.
    """
    requested = address or DEFAULT_ADDRESS
    try:
        server = create_server(requested)
    except UnsafeAddressError as error:
        raise UsageError(f"{flag}: {error}") from error
    except OSError as error:
        if address or error.errno != errno.EADDRINUSE:
            raise
        server = create_server("localhost:0")
    host = parse_address(requested)[0]
    return server, format_address(host, server.port)
