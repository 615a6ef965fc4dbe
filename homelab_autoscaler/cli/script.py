"""`claim MACHINE -- COMMAND`: keeps machines on while a command runs. Stdin and stdout belong to that command."""

from __future__ import annotations

import threading
from contextlib import suppress
from typing import TYPE_CHECKING, Final

import typer

from homelab_autoscaler.actions import pool_claims, script_claims
from homelab_autoscaler.actions.errors import ActionError, ClosedWindowError
from homelab_autoscaler.actions.lookup import list_slot_schedules
from homelab_autoscaler.cli import child_process
from homelab_autoscaler.cli.connection import is_temporary
from homelab_autoscaler.cli.errors import CommandError, warn
from homelab_autoscaler.cli.output.status_table import format_age
from homelab_autoscaler.cli.program import for_terminal
from homelab_autoscaler.cli.wait import POLL_INTERVAL, actor_for, is_ready, machine_goal
from homelab_autoscaler.runtime import ApiError
from homelab_autoscaler.runtime.stop import StopSignal
from homelab_autoscaler.views.snapshot import read_pool_snapshot

if TYPE_CHECKING:
    from collections.abc import Sequence

    from homelab_api.meta import KubeObject
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.cli.cluster import Cluster
    from homelab_autoscaler.views.machine import MachineObjects

CHECK_INTERVAL: Final = 5.0
"""Seconds between the checks of a claim while the command runs."""


class ScriptClaim:
    """A command's request for one machine."""

    def __init__(self, cluster: Cluster, slot: Node, *, force: bool) -> None:
        self.slot = slot
        self._cluster, self._actor, self._force = cluster, actor_for(cluster), force
        self._claim: KubeObject | None = None
        self._failures = 0

    def request(self) -> str | None:
        """Create or extend the claim. Return what the command is waiting for, or None if the machine is ready.

        Raises:
            ActionError: The machine cannot be claimed.
            CommandError: The claim has ended.
            ApiError: A request failed.
        """
        actor, slot, is_first = self._actor, self.slot, self._claim is None
        outcome = script_claims.keep_on(actor, slot, force=self._force, may_power_on=is_first)
        self._claim = outcome.written or self._claim
        if is_first and outcome.written:
            schedules = [] if self._force else list_slot_schedules(actor.client, slot)
            for message in (*outcome.warnings, pool_claims.window_end_warning(actor, slot, schedules, None)):
                warn(message)
        snapshot = read_pool_snapshot(actor.client, slot.namespace, actor.clock)
        return machine_goal(slot, "ready", self._is_ready).progress(snapshot)

    def _is_ready(self, machine: MachineObjects) -> bool:
        current, ours = machine.claim, self._claim
        if ours is None or (current is not None and current.wants_machine and current.uid != ours.uid):
            return False  # The next request follows the new claim.
        return is_ready(self._cluster, ours, machine)

    def extend(self) -> None:
        """Extend the claim while the command runs. Warn once if that keeps failing."""
        name = self.slot.name
        try:
            outcome = script_claims.keep_on(self._actor, self.slot, force=self._force, may_power_on=False)
            problem = "" if outcome.written else "it has ended"
        except (ActionError, ApiError) as error:
            problem = str(error).rstrip(".")
        had_warned = self._failures > 1
        self._failures = self._failures + 1 if problem else 0
        with suppress(OSError):  # The command may outlive its terminal.
            if self._failures > 1 and not had_warned:  # A single failure can be a conflict with another script.
                warn(f"cannot extend the claim of {name}: {problem}. The command continues, but {name} may power off.")
            elif had_warned and not problem:
                typer.echo(f"{name} is claimed again", err=True)


def wait_until_ready(cluster: Cluster, requests: Sequence[ScriptClaim], timeout: float) -> None:
    """Claim the machines, and keep extending all claims until every machine is ready.

    Raises:
        CommandError: A machine cannot be claimed, its boot failed, or `timeout` seconds have passed.
    """
    started_at, shown = cluster.clock.monotonic(), dict[ScriptClaim, str | None]()
    while True:
        for request in requests:
            name, elapsed = request.slot.name, cluster.clock.monotonic() - started_at
            failure = f"the command was not run, because {name} is not ready"
            try:
                progress = request.request()
            except (ActionError, CommandError) as error:
                hint = " Use --force to claim it anyway." if isinstance(error, ClosedWindowError) else ""
                raise CommandError(f"{failure}: {error}{hint}") from error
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


def run(cluster: Cluster, slots: Sequence[Node], command: Sequence[str], timeout: float, *, force: bool) -> int:
    """Wake the machines, keep them on while the command runs, and return its exit code."""
    requests, finished = [ScriptClaim(cluster, slot, force=force) for slot in slots], StopSignal()
    wait_until_ready(cluster, requests, timeout)

    def extend_until_finished() -> None:
        while not cluster.clock.sleep(CHECK_INTERVAL, finished):
            for request in requests:
                request.extend()

    # A daemon thread, so that a request that hangs does not delay the exit.
    threading.Thread(target=extend_until_finished, name="extend-claims", daemon=True).start()
    try:
        return child_process.run(command)
    finally:
        finished.set()
