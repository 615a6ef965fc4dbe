"""All that is known of one machine."""

from __future__ import annotations

import contextlib
import shlex
from functools import lru_cache
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import readable
from homelab_api.core import Job, Pod
from homelab_api.v2alpha1 import NodeClaim
from homelab_autoscaler.claim.job_identity import job_type
from homelab_autoscaler.facts.energy import of_last_claim
from homelab_autoscaler.facts.explanation import commands, explained, job_state
from homelab_autoscaler.facts.past import boots, transitions
from homelab_autoscaler.facts.report import ClaimReport, Detail, JobReport
from homelab_autoscaler.facts.reporting import DECIDING, claim_report, energy_of, machine_report
from homelab_autoscaler.lifecycle.pod_trouble import without_arguments
from homelab_autoscaler.lifecycle.pulse import KubeletPulse, Pulse
from homelab_autoscaler.lifecycle.scope import SlotScope, accountable, recorded_node_name
from homelab_autoscaler.lifecycle.scopes import read_pulse
from homelab_autoscaler.lifecycle.which_machine import Machines
from homelab_autoscaler.phase import owning_claim
from homelab_autoscaler.runtime import ApiError, Client, Clock
from homelab_autoscaler.runtime.deadline import time_limit
from homelab_autoscaler.runtime.errors import DeadlineExceededError
from homelab_autoscaler.schedule.of_slot import SlotHours

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_autoscaler.facts.machine import Machine
    from homelab_autoscaler.facts.snapshot import Snapshot
    from homelab_autoscaler.schedule.reading import Readings
    from homelab_autoscaler.settings import Settings

_PATIENCE: Final = 2.0
"""Seconds for all requests about one machine."""
_ENDS_KEPT: Final = 256
_LINE: Final = 400


class Details:
    """Adds to a snapshot what no cache holds: the Lease of a node that is not Ready, and the last words of Jobs.

    What the API server refuses, or does not say in time, is unknown. `flags` end every command to copy.
    """

    def __init__(
        self, client: Client, clock: Clock, settings: Settings, readings: Readings, flags: tuple[str, ...]
    ) -> None:
        self._flags = "".join(f" {shlex.quote(flag)}" for flag in flags)
        self._client = client
        self._clock = clock
        self._settings = settings
        self._readings = readings
        self._pulse = KubeletPulse(client, clock, settings.lease_silence)
        self._last_words = lru_cache(_ENDS_KEPT)(self._read_last_words)

    def of(self, machine: Machine, snapshot: Snapshot) -> Detail:
        """A machine of that snapshot."""
        hours, now = SlotHours(self._readings), machine.at
        told, closed = hours.told(machine.schedules, now), hours.closed(machine.schedules, now)
        newest = sorted(machine.jobs, key=lambda job: job.metadata.creation_timestamp or now, reverse=True)
        with time_limit(self._clock, _PATIENCE):
            scope = self._scope(machine, snapshot) if machine.knows(*DECIDING) else None
            jobs = tuple(self._job(job, machine) for job in newest)
        return Detail(
            machine=machine_report(machine, energy_of(machine), self._readings, self._settings),
            facts=tuple(explained(scope, self._settings, told, closed)) if scope else None,
            commands=tuple(line + self._flags for line in commands(scope, closed)) if scope else (),
            transitions=transitions(machine.slot),
            boots=boots(machine.slot),
            jobs=jobs if machine.knows(Job) else None,
            claims=tuple(_claims(machine)) if machine.knows(NodeClaim) else None,
        )

    def _scope(self, machine: Machine, snapshot: Snapshot) -> SlotScope:
        owner, known = accountable(owning_claim(machine.claims)), Machines.listed(snapshot.slots, snapshot.nodes)
        node, pulse = known.node(recorded_node_name(owner, machine.slot)), Pulse.UNKNOWN
        with contextlib.suppress(ApiError, DeadlineExceededError):
            pulse = read_pulse(self._pulse, owner, node)
        return SlotScope(
            slot=machine.slot,
            group=machine.group,
            claims=tuple(machine.claims),
            reclaim=machine.reclaim,
            node=node,
            jobs=tuple(machine.jobs),
            pulse=pulse,
            now=machine.at,
            off_settle=self._settings.off_settle,
            which=known.judge(machine.slot, node),
            schedules=tuple(machine.schedules),
        )

    def _job(self, job: Job, machine: Machine) -> JobReport:
        end, failed = "", job.condition("Failed")
        if job.finished:
            with contextlib.suppress(ApiError, DeadlineExceededError):
                end = self._last_words(job.namespace, job.uid)
        if not end and failed is not None:
            end = failed.message or failed.reason
        started = job.status.start_time or job.metadata.creation_timestamp
        return JobReport(job.name, job_type(job), job_state(job, machine.slot, machine.reclaim), started, end or None)

    def _read_last_words(self, namespace: str, uid: str) -> str:
        pods = self._client.list(Pod, namespace, label_selector=f"controller-uid={uid}").items
        now = self._clock.now()
        for pod in sorted(pods, key=lambda pod: pod.metadata.creation_timestamp or now, reverse=True):
            for told in (*pod.status.container_statuses, *pod.status.init_container_statuses):
                if told.terminated is not None:
                    code, message = told.terminated
                    return readable(without_arguments(message).strip().partition("\n")[0], _LINE) or f"exit code {code}"
        return ""


def _claims(machine: Machine) -> Iterator[ClaimReport]:
    """Newest first; then the one that is gone and that the slot remembers."""
    for claim in sorted(machine.claims, key=lambda one: one.metadata.creation_timestamp or machine.at, reverse=True):
        yield claim_report(claim, machine)
    last = machine.slot.status.last_claim
    if last is not None and all(claim.uid != last.uid for claim in machine.claims):
        yield ClaimReport(
            name=last.name,
            phase=last.phase,
            call=last.call,
            reason=last.reason,
            withdrawn=last.withdrawn_at is not None,
            requested_at=last.requested_at,
            deadline_at=None,
            expires_at=None,
            energy=of_last_claim(last, machine.group),
        )
