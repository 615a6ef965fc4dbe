"""The `dashboard` command, which serves the web UI on the user's computer."""

import errno
import threading
from typing import Annotated, Final

import typer

from homelab_autoscaler.cli.app import single_command_app
from homelab_autoscaler.cli.connection import (
    AllNamespacesOption,
    ContextOption,
    KubeconfigOption,
    NamespaceOption,
    open_cluster,
)
from homelab_autoscaler.cli.errors import CommandError, UsageError, warn
from homelab_autoscaler.cli.logs import LogLevel, configure_logs
from homelab_autoscaler.cli.ports import check_free
from homelab_autoscaler.cli.settings_flags import read_settings
from homelab_autoscaler.runtime import StopSignal
from homelab_autoscaler.runtime.http import format_address, parse_address
from homelab_autoscaler.runtime.manager.process import stop_on_signals
from homelab_autoscaler.web.auth.base import UnsafeAddressError
from homelab_autoscaler.web.auth.local import KubeconfigAuth
from homelab_autoscaler.web.routes import WebUI
from homelab_autoscaler.web.server import WebServer
from homelab_autoscaler.web.standalone import standalone_source

_CACHE_SYNC_TIMEOUT: Final = 120.0
_DEFAULT_ADDRESS: Final = "localhost:8082"


def dashboard(
    *,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    namespace: NamespaceOption = None,
    all_namespaces: AllNamespacesOption = False,
    address: Annotated[
        str | None,
        typer.Option(
            metavar="HOST:PORT",
            help="The loopback address to listen on.",
            show_default=f"{_DEFAULT_ADDRESS}, or else a free port",
        ),
    ] = None,
) -> None:
    """Serve the web UI on this computer until Ctrl-C. Only a kubeconfig is needed.

    The web UI shows and changes what your kubeconfig's user may. Its URL contains a secret, so do not share it.

    Examples:
        # Serve the web UI and print its URL
        homelab-autoscaler dashboard
    """
    configure_logs(LogLevel.WARNING)
    settings = read_settings(flag_values={})
    stop = StopSignal()
    if address:
        check_free("--address", address)
    with open_cluster(kubeconfig, context, namespace, all_namespaces) as cluster:
        first, *others = cluster.namespaces()
        pools_namespace = None if others or all_namespaces else first
        source = standalone_source(cluster.client, pools_namespace, cluster.clock, settings)
        web_ui = WebUI(source, cluster.flags)
        auth = KubeconfigAuth(cluster.client, cluster.clock)
        server = _listen(address, web_ui, auth)
        bound_address = format_address(parse_address(address or _DEFAULT_ADDRESS)[0], server.port)
        if source.left_out:
            warn(f"these resources are not shown, because you may not list them: {', '.join(source.left_out)}")
        stop_on_signals(stop)
        cache_thread = threading.Thread(target=source.cache.run, args=(stop,), name="caches")
        cache_thread.start()
        try:
            if source.cache.wait_for_sync(stop, _CACHE_SYNC_TIMEOUT):
                scope = f"namespace {pools_namespace}" if pools_namespace else "all namespaces"
                typer.echo(f"Serving the web UI for {scope} at http://{bound_address}{auth.start_path}")
                configure_logs(LogLevel.INFO)  # Show the actions, but not the details of the start.
                server.run(stop)
            elif not stop.is_set():
                missing = ", ".join(source.cache.unsynced())
                raise CommandError(f"timed out listing {missing}. Check the connection to the API server.")
        finally:
            stop.set()
            cache_thread.join()


def _listen(address: str | None, web_ui: WebUI, auth: KubeconfigAuth) -> WebServer:
    """Return a server on the address. Without one, use the default port or else a free port."""
    try:
        return WebServer(address or _DEFAULT_ADDRESS, web_ui.routes, auth)
    except UnsafeAddressError as error:
        raise UsageError(f"--address: {error}") from error
    except OSError as error:
        if address or error.errno != errno.EADDRINUSE:
            raise
        return WebServer("localhost:0", web_ui.routes, auth)


app = single_command_app(dashboard)
