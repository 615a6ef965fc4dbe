"""`homelab-autoscaler dashboard`: the page, at a desk."""

from __future__ import annotations

import threading
from pathlib import Path
from typing import Annotated, Final

import typer

from homelab_autoscaler.cli.app import single
from homelab_autoscaler.cli.connection import Context, Kubeconfig, Namespace, connected
from homelab_autoscaler.cli.failure import CommandError
from homelab_autoscaler.cli.listening import check_free
from homelab_autoscaler.cli.logs import LogFormat, LogLevel, configure_logs
from homelab_autoscaler.cli.run_page import DEFAULT_TOLD, listening
from homelab_autoscaler.cli.settings_flags import read_settings
from homelab_autoscaler.page.access import DASHBOARD
from homelab_autoscaler.page.desk import desk_source
from homelab_autoscaler.page.listening import PageServer
from homelab_autoscaler.page.site import Site
from homelab_autoscaler.runtime import StopSignal
from homelab_autoscaler.runtime.manager.process import stop_on_signals

_LISTED_WITHIN: Final = 120.0


def dashboard(
    *,
    kubeconfig: Kubeconfig = None,
    context: Context = None,
    namespace: Namespace = None,
    address: Annotated[
        str | None, typer.Option(help="Where to listen; loopback only.", show_default=DEFAULT_TOLD)
    ] = None,
) -> None:
    """Serve the page on this computer until Ctrl-C, with nothing but a kubeconfig.

    It shows what you may list, and says what it had to leave out. It changes nothing.
    """
    configure_logs(LogLevel.WARNING, LogFormat.AUTO)
    settings, stop = read_settings({}), StopSignal()
    if address:
        check_free("--address", address)
    with connected(kubeconfig, context, namespace) as (client, where, clock):
        source = desk_source(client, where, clock, settings)
        site = Site(source, _cluster_flags(kubeconfig, context))
        server, place = listening("--address", address, lambda at: PageServer(at, site.routes))
        if source.left_out:
            typer.echo(f"warning: left out, since you cannot list them: {', '.join(source.left_out)}", err=True)
        stop_on_signals(stop)
        caches = threading.Thread(target=source.cache.run, args=(stop,), name="caches")
        caches.start()
        try:
            if source.cache.wait_for_sync(stop, _LISTED_WITHIN):
                typer.echo(f"The machines of namespace {where}: http://{place}{DASHBOARD}")
                server.run(stop)
            elif not stop.is_set():
                missing = ", ".join(source.cache.unsynced())
                raise CommandError(f"no complete list within {_LISTED_WITHIN:g} s of: {missing}")
        finally:
            stop.set()
            caches.join()


def _cluster_flags(kubeconfig: str | None, context: str | None) -> tuple[str, ...]:
    """Without them a copied command would switch the machine of that name in the default cluster."""
    given = {"--kubeconfig": kubeconfig and Path(kubeconfig).expanduser().absolute(), "--context": context}
    return tuple(f"{flag}={value}" for flag, value in given.items() if value)


app = single(dashboard)
