"""The schedule demo scenario. A workstation joins the cluster in the evening and is off again in the morning.

Schedule windows follow the API server's wall clock, and the night lasts twelve hours, so the demo moves that clock
forward. All processes keep running and learn the new time from the API server's next response.
"""

import json
from datetime import timedelta
from typing import TYPE_CHECKING, Final, override

from rich.console import Group as Lines
from rich.text import Text

from homelab_api.core import Secret
from homelab_api.fivespot.v1beta1 import MachinePhase, MachineReason, ScheduledMachine
from homelab_api.meta import parse_duration
from homelab_api.v2alpha1 import ClaimPhase, Group, Node, SlotPhase
from homelab_autoscaler.cli.errors import CommandError
from homelab_autoscaler.cli.output.schedule_chart import ScheduleChart
from homelab_autoscaler.runtime.recorder.model import CoreEvent
from homelab_autoscaler.schedule.parser import parse_schedule
from homelab_autoscaler.views.times import describe_next_change
from homelab_simulation.demo import pool, workstation
from homelab_simulation.demo.scenarios.base import (
    START_TIMEOUT,
    TIMEOUT_MARGIN,
    Scenario,
    ScenarioOptions,
    is_scaled_to_zero,
)
from homelab_simulation.demo.summary import power_commands_section

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime
    from pathlib import Path

    from rich.console import RenderableType

    from homelab_autoscaler.runtime import Client
    from homelab_autoscaler.views.snapshot import PoolSnapshot
    from homelab_simulation.demo.processes import ChildProcesses
    from homelab_simulation.demo.scenarios.base import SandboxEndpoints, ScenarioResult
    from homelab_simulation.demo.screen import Screen

_CLOCK_LEAD: Final = timedelta(seconds=3)
"""The clock jumps to this long before a scheduled change, so that every process learns the new time first."""
_WARNING_PERIOD: Final = timedelta(minutes=10)
"""How long before a window closes the operator announces it with an Event."""
_WORK_SECONDS: Final = 40.0
"""How long the demo shows the workload, in seconds before applying the time factor."""


class ScheduleScenario(Scenario):
    """Powers a workstation on and off according to a nightly schedule."""

    def __init__(self, options: ScenarioOptions, directory: Path, children: ChildProcesses, screen: Screen) -> None:
        super().__init__(
            options,
            directory,
            children,
            screen,
            machines=pool.machines([workstation.NAME]),
            manager_flags=("--grpc-address=",),  # Disables the provider, as there is no Cluster Autoscaler.
        )

    @override
    def run_steps(self, client: Client, endpoints: SandboxEndpoints) -> None:
        """Create the schedule, then open and close its window.

        If `options.kills` is set, the manager is killed that many times to show that it recovers.
        """
        opens_at = workstation.next_window_start(self._clock.now())
        self._create_objects(client, endpoints, opens_at)
        with self._manager_killer(client) as killer:
            self._open_window(client, opens_at)
            self._close_window(client, opens_at + workstation.WINDOW_LENGTH)
            if self._options.kills:
                self._finish_kills(client, killer, min_completed_claims=1)

    @override
    def report(self, outcome: ScenarioResult) -> RenderableType:
        """Return the power commands that the machine received, and a chart of the weekly schedule."""
        scheduled_machine = _schedule(outcome.snapshot)
        calendar, now = parse_schedule(scheduled_machine.spec.schedule), outcome.snapshot.at
        return Lines(
            power_commands_section(outcome.endpoints, workstation.ZONE),
            Text.assemble(("Weekly schedule of the workstation", "bold"), (f"  ({calendar.zone})\n", "dim")),
            ScheduleChart(calendar, now),
            Text(f"\nNow: {describe_next_change(calendar, timestamp=now, override=None, now=now)}."),
        )

    @override
    def commands(self, outcome: ScenarioResult) -> Sequence[str]:
        """Return commands for exploring the schedule."""
        today = outcome.snapshot.at.astimezone(workstation.ZONE)
        evening = today.replace(hour=workstation.WINDOW_START_HOUR, minute=0, second=0, microsecond=0) - _CLOCK_LEAD
        clock_url = f"{outcome.endpoints.server}/sandbox/clock"
        return (
            "kubectl get scheduledmachines -o wide",
            f"homelab-autoscaler schedule {workstation.NAME} --extend 2h   # Power it on now for two hours",
            f"homelab-autoscaler explain {workstation.NAME}",
            f'curl -d \'{{"now": "{evening.isoformat()}"}}\' {clock_url}   # Skip to the evening',
        )

    def _create_objects(self, client: Client, endpoints: SandboxEndpoints, opens_at: datetime) -> None:
        self._set_cluster_clock(client, opens_at - timedelta(minutes=15), "Setting the simulated clock to")
        self._screen.step("Adding a workstation that is scheduled from 19:00 to 07:00, and a pod that needs it")
        client.create_json(Secret, pool.credentials(), pool.NAMESPACE)
        client.create_json(Group, workstation.group(), pool.NAMESPACE)
        client.create_json(Node, workstation.slot(endpoints.bmc), pool.NAMESPACE)
        scheduled_machine = workstation.nightly_schedule(opens_at.date(), self._options.time_factor)
        client.create_json(ScheduledMachine, scheduled_machine, pool.NAMESPACE)
        client.create_json(workstation.Deployment, workstation.workload(), pool.NAMESPACE)
        self._wait_for_snapshot(
            client,
            lambda snapshot: (
                _schedule_phase(snapshot) is MachinePhase.INACTIVE and snapshot.slots[0].status.phase is SlotPhase.OFF
            ),
            "the workstation was not reported as Off",
            START_TIMEOUT,
        )

    def _open_window(self, client: Client, opens_at: datetime) -> None:
        self._set_cluster_clock(
            client, opens_at - _CLOCK_LEAD, "The workstation is off, and the pod is pending. Skipping ahead to"
        )
        self._wait_for_snapshot(
            client, lambda snapshot: bool(snapshot.claims), "the window did not open", START_TIMEOUT
        )
        self._step_at(opens_at, "The window opens. The operator is powering on the workstation")
        timeout = self._settings.boot_budget + TIMEOUT_MARGIN
        self._wait_for_snapshot(
            client,
            lambda snapshot: any(claim.phase is ClaimPhase.READY for claim in snapshot.claims),
            "the workstation did not join",
            timeout,
        )
        self._wait_for_snapshot(client, _is_workload_running, "the pod did not run", timeout)
        self._step_at(self._clock.now(), "The workstation has joined the cluster, and the pod is running on it")
        self._display_for(client, _WORK_SECONDS / self._options.time_factor)

    def _close_window(self, client: Client, closes_at: datetime) -> None:
        self._set_cluster_clock(
            client,
            closes_at - _WARNING_PERIOD - _CLOCK_LEAD,
            "Nothing changes during the night. Skipping ahead to",
        )
        self._wait(
            lambda: bool(self._closing_warnings(client)), "the WindowClosing event did not appear", START_TIMEOUT
        )
        self._step_at(
            closes_at - _WARNING_PERIOD, f"An event gives ten minutes of notice: {self._closing_warnings(client)[0]}"
        )
        self._set_cluster_clock(client, closes_at - _CLOCK_LEAD, "Skipping ahead to")
        self._wait_for_snapshot(
            client,
            lambda snapshot: _schedule_phase(snapshot) is MachinePhase.SHUTTING_DOWN,
            "the window did not close",
            TIMEOUT_MARGIN,
        )
        grace = _schedule(self._snapshot).spec.graceful_shutdown_timeout
        self._step_at(closes_at, f"The window closes. Pods get a grace period of {grace} to finish")
        self._wait_for_snapshot(
            client,
            lambda snapshot: not any(claim.wants_machine for claim in snapshot.claims),
            "the grace period did not end",
            parse_duration(grace).total_seconds() + TIMEOUT_MARGIN,
        )
        self._step_at(self._clock.now(), "The grace period is over. Draining and powering off the workstation")
        settings = self._settings
        # The sum of the operator's waits until it confirms that the machine is off.
        shutdown_timeout = (
            settings.job_timeout
            + settings.power_off_wait
            + settings.heartbeat_timeout
            + settings.detach_wait
            + settings.finalizer_poll
        )
        self._wait_for_snapshot(
            client,
            lambda snapshot: is_scaled_to_zero(snapshot, min_completed_claims=1) and _is_workload_pending(snapshot),
            "the workstation was not powered off",
            shutdown_timeout + TIMEOUT_MARGIN,
        )
        self._step_at(self._clock.now(), "The workstation is off. The pod is pending until the evening")

    def _closing_warnings(self, client: Client) -> list[str]:
        events = client.list(CoreEvent, pool.NAMESPACE).items
        return [event.message for event in events if event.reason == MachineReason.WINDOW_CLOSING]

    def _set_cluster_clock(self, client: Client, when: datetime, message: str) -> None:
        """Set the cluster's clock, and display `message` followed by the new time."""
        self._screen.step(f"{message} {when.astimezone(workstation.ZONE):%a %-d %b, %H:%M:%S}")
        body = json.dumps({"now": when.isoformat()}).encode()
        reply = client.transport.request("POST", "/sandbox/clock", body=body)
        if reply.status != 200:
            raise CommandError(f"cannot set the simulated clock: {reply.body.decode()}")

    def _step_at(self, when: datetime, text: str) -> None:
        """Display the heading of a step, prefixed with `when` in the workstation's time zone."""
        self._screen.step(f"{when.astimezone(workstation.ZONE):%H:%M}  {text}")


def _schedule(snapshot: PoolSnapshot) -> ScheduledMachine:
    return snapshot.schedules[0]


def _schedule_phase(snapshot: PoolSnapshot) -> MachinePhase | None:
    return _schedule(snapshot).status.phase


def _is_workload_running(snapshot: PoolSnapshot) -> bool:
    return any(pod.status.phase == "Running" and pod.spec.node_name == workstation.NAME for pod in snapshot.pods)


def _is_workload_pending(snapshot: PoolSnapshot) -> bool:
    return any(
        pod.metadata.labels.get("app") == workstation.WORKLOAD_NAME and not pod.spec.node_name for pod in snapshot.pods
    )
