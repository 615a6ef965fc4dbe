"""The demo's night: a workstation joins the cluster when its owner has left, and is off when they come back.

Windows are to the minute, by the wall clock of the API server, and the night has twelve hours. So the demo sets the
cluster's clocks, says so, and nothing else is different: every process runs on, and hears the new time in the next
reply of the API server.
"""

from __future__ import annotations

import json
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from rich.console import Group as Lines
from rich.text import Text

from homelab_api.core import Secret
from homelab_api.fivespot.v1alpha1 import MachinePhase, MachineReason, ScheduledMachine
from homelab_api.meta import parse_duration
from homelab_api.v2alpha1 import ClaimPhase, Group, Node, SlotPhase
from homelab_autoscaler.cli.failure import CommandError
from homelab_autoscaler.cli.schedule_picture import Picture
from homelab_autoscaler.cli.when import next_in_words
from homelab_autoscaler.runtime.recorder.model import CoreEvent
from homelab_autoscaler.schedule.grammar import read
from homelab_simulation.demo import pool, workstation
from homelab_simulation.demo.script import GRACE, START_WITHIN, Script, ScriptOptions, all_over
from homelab_simulation.demo.summary import power_commands

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime
    from pathlib import Path

    from rich.console import RenderableType

    from homelab_autoscaler.facts.snapshot import Snapshot
    from homelab_autoscaler.runtime import Client
    from homelab_simulation.demo.processes import Children
    from homelab_simulation.demo.screen import Screen
    from homelab_simulation.demo.script import Outcome, Place

_BEFORE: Final = timedelta(seconds=3)
"""How long before a moment the clocks are put: everybody has heard the new time when it comes."""
_NOTICE: Final = timedelta(minutes=10)
_WORK: Final = 40.0
"""Seconds that are watched of the night, of the model's time."""


class Night(Script):
    """Plays the night."""

    def __init__(self, options: ScriptOptions, directory: Path, children: Children, screen: Screen) -> None:
        """Nothing happens yet; see Script."""
        super().__init__(
            options,
            directory,
            children,
            screen,
            machines=pool.machines([workstation.NAME]),
            manager_flags=("--grpc-address=",),  # no autoscaler takes part
        )

    def play(self, client: Client, place: Place) -> None:
        """See Script."""
        opens = workstation.evening(self._clock.now())
        self._declare(client, place, opens)
        with self._killer(client) as killer:
            self._join(client, opens)
            self._leave(client, opens + workstation.NIGHT)
            if self._options.kills:
                self._outlive(client, killer, 1)

    def report(self, outcome: Outcome) -> RenderableType:
        """The ledger, and the picture of the week."""
        machine = _schedule(outcome.snapshot)
        calendar, now = read(machine.spec.schedule), outcome.snapshot.at
        return Lines(
            power_commands(outcome.place, workstation.ZONE),
            Text.assemble(("The week of the workstation", "bold"), (f"  by the clocks of {calendar.zone}\n", "dim")),
            Picture(calendar, now),
            Text(f"\nNow: {next_in_words(calendar, now, None, now)}."),
        )

    def commands(self, outcome: Outcome) -> Sequence[str]:
        """See Script."""
        today = outcome.snapshot.at.astimezone(workstation.ZONE)
        evening = today.replace(hour=workstation.OPENS, minute=0, second=0, microsecond=0) - _BEFORE
        return (
            "kubectl get scheduledmachines -o wide",
            f"homelab-autoscaler schedule {workstation.NAME} --extend 2h   # have it now, for two hours",
            f"homelab-autoscaler explain {workstation.NAME}",
            f'curl -d \'{{"now": "{evening.isoformat()}"}}\' {outcome.place.server}/sandbox/clock   # the next evening',
        )

    # --- scenes -------------------------------------------------------------------------------------------------

    def _declare(self, client: Client, place: Place, opens: datetime) -> None:
        self._set_clocks(client, opens - timedelta(minutes=15), "Windows go by the cluster's clocks. They are put to")
        self._screen.step("Declare a workstation that serves from 19:00 to 07:00, and work that needs a machine")
        client.create_json(Secret, pool.credentials(), pool.NAMESPACE)
        client.create_json(Group, workstation.group(), pool.NAMESPACE)
        client.create_json(Node, workstation.slot(place.bmc), pool.NAMESPACE)
        hours = workstation.hours(opens.date(), self._options.time_factor)
        client.create_json(ScheduledMachine, hours, pool.NAMESPACE)
        client.create_json(workstation.Deployment, workstation.work(), pool.NAMESPACE)
        self._until(
            client,
            lambda now: _phase(now) is MachinePhase.INACTIVE and now.slots[0].status.phase is SlotPhase.OFF,
            "the workstation was not observed off",
            START_WITHIN,
        )

    def _join(self, client: Client, opens: datetime) -> None:
        self._set_clocks(client, opens - _BEFORE, "It is off, and the work waits. The clocks are put forward to")
        self._until(client, lambda now: bool(now.claims), "the window did not open", START_WITHIN)
        self._at(opens, "The window opens: a claim, a startup Job, the machine boots")
        budget = self._settings.boot_budget + GRACE
        self._until(
            client,
            lambda now: any(claim.phase is ClaimPhase.READY for claim in now.claims),
            "the workstation did not join",
            budget,
        )
        self._until(client, _at_work, "the pod did not run", budget)
        self._at(self._clock.now(), "The workstation has joined the cluster, and the work runs on it")
        self._watch_for(client, _WORK / self._options.time_factor)

    def _leave(self, client: Client, closes: datetime) -> None:
        self._set_clocks(
            client, closes - _NOTICE - _BEFORE, "Nothing changes until the morning. The clocks are put forward to"
        )
        self._wait(lambda: bool(self._notices(client)), "nobody was told that the window closes", START_WITHIN)
        self._at(closes - _NOTICE, f"Ten minutes' notice, as an event: {self._notices(client)[0]}")
        self._set_clocks(client, closes - _BEFORE, "The clocks are put forward to")
        self._until(client, lambda now: _phase(now) is MachinePhase.SHUTTING_DOWN, "the window did not close", GRACE)
        grace = _schedule(self._snapshot).spec.graceful_shutdown_timeout
        self._at(closes, f"The window closes. Work has {grace} to end by itself")
        self._until(
            client,
            lambda now: not any(claim.wants_machine for claim in now.claims),
            "the grace did not end",
            parse_duration(grace).total_seconds() + GRACE,
        )
        self._at(self._clock.now(), "The grace is over: cordon, drain, shutdown Job")
        waits = self._settings
        budget = waits.job_timeout + waits.off_settle + waits.lease_silence + waits.detach_wait + waits.finalizer_poll
        self._until(
            client, lambda now: all_over(now, 1) and _work_waits(now), "the workstation did not go off", budget + GRACE
        )
        self._at(self._clock.now(), "The workstation is off, for its owner; the work waits for the evening")

    def _notices(self, client: Client) -> list[str]:
        events = client.list(CoreEvent, pool.NAMESPACE).items
        return [event.message for event in events if event.reason == MachineReason.WINDOW_CLOSES]

    # --- time ---------------------------------------------------------------------------------------------------

    def _set_clocks(self, client: Client, instant: datetime, why: str) -> None:
        """Set the cluster's clocks, and say so."""
        self._screen.step(f"{why} {instant.astimezone(workstation.ZONE):%a %-d %b, %H:%M:%S}")
        body = json.dumps({"now": instant.isoformat()}).encode()
        reply = client.transport.request("POST", "/sandbox/clock", body=body)
        if reply.status != 200:
            raise CommandError(f"the cluster's clocks cannot be set: {reply.body.decode()}")

    def _at(self, instant: datetime, text: str) -> None:
        self._screen.step(f"{instant.astimezone(workstation.ZONE):%H:%M}  {text}")


def _schedule(now: Snapshot) -> ScheduledMachine:
    return now.schedules[0]


def _phase(now: Snapshot) -> MachinePhase | None:
    return _schedule(now).status.phase


def _at_work(now: Snapshot) -> bool:
    return any(pod.status.phase == "Running" and pod.spec.node_name == workstation.NAME for pod in now.pods)


def _work_waits(now: Snapshot) -> bool:
    return any(pod.metadata.labels.get("app") == workstation.WORK and not pod.spec.node_name for pod in now.pods)
