"""`run MACHINE -- COMMAND`: keeps machines on while a command runs. Stdin and stdout belong to that command."""

import threading
from contextlib import suppress
from typing import TYPE_CHECKING, Final

import typer

from homelab_autoscaler.actions.errors import ActionError
from homelab_autoscaler.actions.script_requests import ScriptRequest
from homelab_autoscaler.claim.sources import SCRIPT
from homelab_autoscaler.cli import child_process
from homelab_autoscaler.cli.connection import is_temporary
from homelab_autoscaler.cli.errors import CommandError, warn
from homelab_autoscaler.cli.output.status_table import format_age
from homelab_autoscaler.cli.program import for_terminal
from homelab_autoscaler.cli.wait import POLL_INTERVAL, Goal, actor_for, ready_goal
from homelab_autoscaler.runtime import ApiError
from homelab_autoscaler.runtime.deadline import time_limit
from homelab_autoscaler.runtime.stop import StopSignal
from homelab_autoscaler.views.outlook import Outlook
from homelab_autoscaler.views.snapshot import read_pool_snapshot

if TYPE_CHECKING:
    from collections.abc import Sequence

    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.cli.cluster import Cluster

CHECK_INTERVAL: Final = 5.0
"""Seconds between the checks of a request while the command runs."""


class HeldMachine:
    """A command's request for one machine."""

    def __init__(self, cluster: Cluster, slot: Node) -> None:
        self.slot = slot
        self._cluster, self._request = cluster, ScriptRequest(actor_for(cluster), slot)
        self._goal: Goal | None = None
        self._failures = 0

    def request(self) -> str | None:
        """Create or renew the request. Return what the command is waiting for, or None if the machine is ready.

        Raises:
            ActionError: The machine cannot be powered on.
            CommandError: Its boot has failed.
            ApiError: A request failed.
        """
        cluster, slot = self._cluster, self._request.renew()
        if self._goal is None:
            self._goal = ready_goal(cluster, slot)
            forecast = Outlook.read(cluster.client, cluster.clock, slot).after_wake()
            warn(forecast.text if forecast.is_blocked else "")
        return self._goal.current_progress(read_pool_snapshot(cluster.client, slot.namespace, cluster.clock))

    def extend(self) -> None:
        """Renew the request while the command runs. Warn once if that keeps failing, or the request is overruled."""
        name = self.slot.name
        try:
            reported = self._request.renew().status.requests
            problem = next((entry.overruled_by for entry in reported if entry.source == SCRIPT.call), "")
        except (ActionError, ApiError) as error:
            problem = str(error).rstrip(".")
        had_warned = self._failures > 1
        self._failures = self._failures + 1 if problem else 0
        with suppress(OSError):  # The command may outlive its terminal.
            if self._failures > 1 and not had_warned:
                warn(f"cannot keep {name} on: {problem}. The command continues, but {name} may power off.")
            elif had_warned and not problem:
                typer.echo(f"{name} is kept on again", err=True)

    def finish(self) -> None:
        """End the request. If that fails, it expires."""
        with suppress(ActionError, ApiError), time_limit(self._cluster.clock, CHECK_INTERVAL):
            self._request.finish()


def wait_until_ready(cluster: Cluster, requests: Sequence[HeldMachine], timeout: float) -> None:
    """Request the machines, and keep renewing all requests until every machine is ready.

    Raises:
        CommandError: A machine cannot be powered on, its boot failed, or `timeout` seconds have passed.
    """
    started_at, shown = cluster.clock.monotonic(), dict[HeldMachine, str | None]()
    while True:
        for request in requests:
            name, elapsed = request.slot.name, cluster.clock.monotonic() - started_at
            failure = f"the command was not run, because {name} is not ready"
            try:
                progress = request.request()
            except (ActionError, CommandError) as error:
                raise CommandError(f"{failure}: {error}") from error
            except ApiError as error:
                if not is_temporary(error):
                    raise
                progress = "the API server is unavailable"
            if progress != shown.get(request, ""):
                state = "is ready" if progress is None else f" {for_terminal(progress)}"
                typer.echo(f"{format_age(elapsed):>6}  {name} {state}", err=True)
            shown[request] = progress
            if progress is not None and elapsed >= timeout:
                raise CommandError(
                    f"{failure} after {format_age(timeout)} ({progress}). To wait longer, use --timeout."
                )
        if all(progress is None for progress in shown.values()):
            return
        cluster.clock.sleep(POLL_INTERVAL)


def run(cluster: Cluster, slots: Sequence[Node], command: Sequence[str], timeout: float) -> int:
    """Wake the machines, keep them on while the command runs, and return its exit code."""
    requests, finished = [HeldMachine(cluster, slot) for slot in slots], StopSignal()

    def extend_until_finished() -> None:
        while not cluster.clock.sleep(CHECK_INTERVAL, finished):
            for request in requests:
                request.extend()

    try:
        wait_until_ready(cluster, requests, timeout)
        # A daemon thread, so that a request that hangs does not delay the exit.
        threading.Thread(target=extend_until_finished, name="renew-requests", daemon=True).start()
        return child_process.run(command)
    finally:
        finished.set()
        for request in requests:
            request.finish()
