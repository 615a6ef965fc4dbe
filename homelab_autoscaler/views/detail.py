"""Builds the detail view of one machine."""

import contextlib
from dataclasses import replace
from functools import lru_cache
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import sanitize_message
from homelab_api.core import Job, Pod
from homelab_api.v2alpha1 import NodeClaim
from homelab_autoscaler.claim.sources import SOURCES
from homelab_autoscaler.claim.take_back import find_responsible_claim
from homelab_autoscaler.lifecycle.jobs.pod_problems import describe_exit, redact_command_line
from homelab_autoscaler.lifecycle.observation.heartbeat import HeartbeatTracker
from homelab_autoscaler.lifecycle.observation.identity import IdentityChecker
from homelab_autoscaler.lifecycle.observation.slot_objects import recorded_node_name
from homelab_autoscaler.lifecycle.observation.snapshot_readers import read_heartbeat
from homelab_autoscaler.phase.observation import Heartbeat
from homelab_autoscaler.runtime import ApiError, Client, Clock
from homelab_autoscaler.runtime.deadline import time_limit
from homelab_autoscaler.runtime.errors import DeadlineExceededError
from homelab_autoscaler.schedule.slot_schedule import SlotSchedules
from homelab_autoscaler.slot.depends_on import find_dependents
from homelab_autoscaler.slot.job_identity import job_type
from homelab_autoscaler.views.energy import last_claim_figures
from homelab_autoscaler.views.explain.details import job_state
from homelab_autoscaler.views.explain.slot import explain_slot
from homelab_autoscaler.views.explain.unattended import with_operator_status
from homelab_autoscaler.views.history import recent_boots, status_transitions
from homelab_autoscaler.views.machine import find_machine, group_by_slot
from homelab_autoscaler.views.models import ClaimReport, JobReport, MachineDetail
from homelab_autoscaler.views.reports import DECISION_KINDS, claim_report, machine_energy, machine_report
from homelab_autoscaler.views.text import CommandBuilder
from homelab_autoscaler.views.ups import ups_report

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
    from homelab_autoscaler.settings import Settings
    from homelab_autoscaler.views.machine import MachineObjects
    from homelab_autoscaler.views.snapshot import PoolSnapshot

_REQUEST_TIME_LIMIT: Final = 2.0
"""Total seconds allowed for the API requests about one machine."""
_MESSAGE_CACHE_SIZE: Final = 256
_MAX_MESSAGE_LENGTH: Final = 400


class MachineDetailReader:
    """Builds machine details from a snapshot and from data that is not cached.

    It reads the Lease of a node that is not Ready and the termination messages of Jobs from the API server. A value is
    unknown if its request fails or times out. `flags` are appended to every suggested command, so that the command
    reaches the cluster that is shown.
    """

    def __init__(
        self,
        client: Client,
        clock: Clock,
        settings: Settings,
        schedule_cache: ScheduleStateCache,
        flags: tuple[str, ...],
    ) -> None:
        self._flags = flags
        self._client = client
        self._clock = clock
        self._settings = settings
        self._schedule_cache = schedule_cache
        self._heartbeat = HeartbeatTracker(client, clock, settings.heartbeat_timeout)
        # Only finished Jobs are looked up, and their message does not change.
        self._cached_termination_message = lru_cache(_MESSAGE_CACHE_SIZE)(self._read_termination_message)

    def read(self, machine: MachineObjects, snapshot: PoolSnapshot) -> MachineDetail:
        """Return the details of a machine from this snapshot.

        The snapshot can lack whole kinds, for example if the user may not list them (see `has_read`). The fields that
        depend on such a kind are None.
        """
        now = machine.at
        slot_schedules = SlotSchedules(self._schedule_cache)
        schedule_text = slot_schedules.describe(machine.slot, machine.schedules, now)
        closed_schedule = slot_schedules.find_closed(machine.slot, machine.schedules, now)
        jobs_newest_first = sorted(machine.jobs, key=lambda job: job.metadata.creation_timestamp or now, reverse=True)
        has_decision_input = machine.has_read(*DECISION_KINDS)  # The kinds that the decision table needs.
        with time_limit(self._clock, _REQUEST_TIME_LIMIT):
            slot_snapshot = self._slot_snapshot(machine, snapshot) if has_decision_input else None
            job_reports = tuple(self._job_report(job, machine) for job in jobs_newest_first)
        report = machine_report(machine, machine_energy(machine), self._schedule_cache, self._settings)
        explanation = None
        if slot_snapshot:
            commands = CommandBuilder(flags=self._flags, namespace=machine.slot.namespace)
            others = _other_slots_of_pool(machine, snapshot, self._settings)
            explanation = explain_slot(
                slot_snapshot, self._settings, commands, schedule_text, closed_schedule, others=others
            )
            explanation = with_operator_status(explanation, snapshot.operator, commands)
        return MachineDetail(
            machine=report,
            ups=ups_report(machine.group),
            explanation=explanation,
            transitions=status_transitions(machine.slot),
            boots=recent_boots(machine.slot),
            jobs=job_reports if machine.has_read(Job) else None,
            claims=tuple(_claim_reports(machine)) if machine.has_read(NodeClaim) else None,
        )

    def _slot_snapshot(
        self, machine: MachineObjects, pool_snapshot: PoolSnapshot, *, reads_lease: bool = True
    ) -> SlotSnapshot:
        """Build the slot's state as the controllers see it, which `explain_slot` needs."""
        # None if there is no owning claim, or if it is terminal and no longer has to shut the machine down.
        claim = find_responsible_claim(machine.claims)
        identities = IdentityChecker.from_lists(pool_snapshot.slots, pool_snapshot.nodes)
        node = identities.get_node(recorded_node_name(claim, machine.slot))
        heartbeat = Heartbeat.UNKNOWN
        with contextlib.suppress(ApiError, DeadlineExceededError):
            heartbeat = read_heartbeat(self._heartbeat, claim, node) if reads_lease else heartbeat
        identity = identities.check(machine.slot, node)

        def read_related(name: str) -> SlotSnapshot | None:
            other = find_machine(pool_snapshot, machine.slot.namespace, name)
            return self._slot_snapshot(other, pool_snapshot, reads_lease=False) if other else None

        snapshot = replace(machine.slot_snapshot(self._settings), node=node, heartbeat=heartbeat, identity=identity)
        dependents = find_dependents(machine.slot, pool_snapshot.slots)
        return replace(snapshot, dependent_names=dependents, read_related=read_related)

    def _job_report(self, job: Job, machine: MachineObjects) -> JobReport:
        message = ""
        failed = job.condition("Failed")
        if job.finished:
            with contextlib.suppress(ApiError, DeadlineExceededError):
                message = self._cached_termination_message(job.namespace, job.uid)
        if not message and failed is not None:
            message = failed.message or failed.reason
        started = job.status.start_time or job.metadata.creation_timestamp
        return JobReport(
            name=job.name,
            type=job_type(job),
            state=job_state(job, machine.slot, machine.reclaim),
            started_at=started,
            message=message or None,
        )

    def _read_termination_message(self, namespace: str, job_uid: str) -> str:
        """Return the first line of the Job's newest termination message, or "" if no container has terminated."""
        pods = self._client.list(Pod, namespace, label_selector=f"controller-uid={job_uid}").items
        now = self._clock.now()
        for pod in sorted(pods, key=lambda pod: pod.metadata.creation_timestamp or now, reverse=True):
            for container in (*pod.status.container_statuses, *pod.status.init_container_statuses):
                if container.terminated is not None:
                    exit_code, message = describe_exit(pod, container)
                    first_line = redact_command_line(message).strip().partition("\n")[0]
                    return sanitize_message(first_line, _MAX_MESSAGE_LENGTH) or f"exit code {exit_code}"
        return ""


def _other_slots_of_pool(machine: MachineObjects, snapshot: PoolSnapshot, settings: Settings) -> Iterator[SlotSnapshot]:
    for other in group_by_slot(snapshot):
        if other.group is machine.group and other.key != machine.key:
            yield other.slot_snapshot(settings)


def _claim_reports(machine: MachineObjects) -> Iterator[ClaimReport]:
    """Yield the machine's claims, newest first, followed by the slot's last claim if its object is gone."""
    for claim in sorted(machine.claims, key=lambda item: item.metadata.creation_timestamp or machine.at, reverse=True):
        yield claim_report(claim, machine)
    last_claim = machine.slot.status.last_claim
    if last_claim is not None and all(claim.uid != last_claim.uid for claim in machine.claims):
        yield ClaimReport(
            name=last_claim.name,
            phase=last_claim.phase,
            source=last_claim.call,
            requester=SOURCES[last_claim.call].description if last_claim.call else "an unknown source",
            reason=last_claim.reason,
            released=last_claim.scaled_down_at is not None,
            requested_at=last_claim.requested_at,
            deadline_at=None,
            expires_at=None,
            energy=last_claim_figures(last_claim, machine.group),
        )
