"""The data that the web UI shows and the JSON API serves.

These classes are a public API. Fields may be added, but not removed or changed. None means unknown or not applicable.
Timestamps are in UTC. The docstrings of the classes and fields are published in the API's JSON Schema.

A resource is "not read" if the snapshot behind the report does not include its kind. See `PoolSnapshot.unread`.
"""

from dataclasses import dataclass
from datetime import datetime
from typing import Annotated

from pydantic import Field

from homelab_autoscaler.views.base import JsonView
from homelab_autoscaler.views.energy import Figures


@dataclass(frozen=True, slots=True)
class EnergyReport(JsonView):
    """The energy use of one or more machines."""

    watts: float | None
    """The current power draw. Always an estimate, because meters are not polled."""
    kwh_total: Annotated[float | None, Field(serialization_alias="energyKWhTotal")]
    """The total since recording began. It never decreases while the slots exist."""
    time_zone: str | None
    """The time zone that defines a day. Null for a sum over different time zones."""
    today: Figures
    last_7_days: Figures
    last_31_days: Figures
    since: datetime | None = None
    """When these figures begin, if that is within the last 31 days. They begin again if a slot is created again."""


@dataclass(frozen=True, slots=True)
class Counts(JsonView):
    """Numbers of machines by state."""

    machines: int
    on: int | None
    """Machines with a kubelet heartbeat or a successful probe."""
    off: int | None
    """Machines that are off with no sign to the contrary.

    A machine that has just been requested is neither on nor off.
    """
    claimed: int | None
    """Machines that a claim requests."""
    free: int | None
    """Machines that could be claimed and powered on now."""
    exhausted: int
    """Machines that failed to boot too many times."""
    reclaimed: int
    """Machines that their owners have reclaimed."""


@dataclass(frozen=True, slots=True)
class Problem(JsonView):
    """A condition that reports a problem, a freeze or a blocked drain."""

    kind: str
    namespace: str
    name: str
    condition: str
    message: str
    since: datetime | None


@dataclass(frozen=True, slots=True)
class Span(JsonView):
    """An interval in which a machine had one display status."""

    status: str
    start: datetime
    end: datetime | None
    """Null for the current status."""
    reason: str | None


@dataclass(frozen=True, slots=True)
class Line(JsonView):
    """A text with a title."""

    title: str
    text: str


@dataclass(frozen=True, slots=True)
class Deadline(JsonView):
    """Something that happens at a known time."""

    at: datetime
    text: str


@dataclass(frozen=True, slots=True)
class UpsReport(JsonView):
    """The UPS of a pool."""

    state: str
    """Unknown, Mains, OnBattery, Shedding or Recovering. The last state continues while the UPS is unreachable."""
    summary: str
    """The state and the charge, in words."""
    power_cut: bool
    """Whether the UPS keeps the pool's machines from being powered on."""
    since: datetime | None
    """When the state began."""
    charge: int | None
    """The last known charge in percent."""
    unreachable_since: datetime | None
    next_change: Deadline | None
    """On battery, when shedding begins at the latest. While recovering, when the pool resumes at the earliest."""
    warnings: tuple[Line, ...]
    """The conditions UpsBlocked and UpsUnreachable, if they are true."""


@dataclass(frozen=True, slots=True)
class WakeOnDemandReport(JsonView):
    """The wake on demand of a pool."""

    pods: str
    """All or Pinned."""
    idle_timeout_seconds: float
    unserved_pods: int | None
    """The number of pending pods that no machine of any pool can take."""
    first_unserved_pod: str | None
    """One of those pods, as NAMESPACE/NAME."""


@dataclass(frozen=True, slots=True)
class IdleReport(JsonView):
    """When wake on demand releases a machine."""

    release_at: datetime | None
    """Null unless the machine is idle and nothing else keeps it on."""
    kept_on_by: str | None
    """The first pods that need the machine, each with the reason and any fix, or what else keeps it on."""


@dataclass(frozen=True, slots=True)
class MaintenanceReport(JsonView):
    """A machine's running or next maintenance wake."""

    next_at: datetime | None
    """When the next wake may begin. Null if it is due, the machine is on, or the windows are invalid."""
    due: bool
    blocked_by: str | None
    """What would prevent a wake now."""
    running: bool
    ends_at: datetime | None
    """When the running wake ends. Null until the machine is ready."""
    extended_until: datetime | None
    """While another controller cordons the node: when the running wake ends at the latest."""
    failed: bool
    """Whether a maintenance boot has failed, and no boot has succeeded since."""


@dataclass(frozen=True, slots=True)
class RequestReport(JsonView):
    """One reason for a machine to be on."""

    source: str
    """For example Manual, Script, Schedule, WakeOnDemand or IncreaseSize (Cluster Autoscaler)."""
    requester: str
    """Who requests the machine, in words."""
    until: datetime | None
    """When the request ends. Null if that is not known."""
    wakes: bool
    """Whether the request powers the machine on. Otherwise it only keeps a running machine on."""
    overruled_by: str | None
    """Why the request does not count now. Null if it counts."""
    text: str
    """All of this in words. Without `until`, it states what ends the request."""


@dataclass(frozen=True, slots=True)
class ClaimReport(JsonView):
    """A NodeClaim, which keeps a machine on while any of its requests counts."""

    name: str
    phase: str
    source: str | None
    """The source of its first request, such as IncreaseSize (Cluster Autoscaler), Schedule or Manual."""
    requester: str
    """Who requested the machine, in words."""
    reason: str | None
    released: bool
    """Whether the claim is being deleted or was deleted."""
    requested_at: datetime | None
    deadline_at: datetime | None
    """The boot deadline. Null once the boot has ended."""
    expires_at: datetime | None
    """Set only in a NodeClaim that a user has applied. The machine's `requests` have the end of each request."""
    energy: Figures


@dataclass(frozen=True, slots=True)
class ScheduleReport(JsonView):
    """A ScheduledMachine."""

    namespace: str
    name: str
    slot: str | None
    """Null for a Cluster API machine."""
    phase: str | None
    message: str
    open: bool  # Whether a window is open, the schedule is enabled and its kill switch is off.
    on_demand_outside_windows: bool
    changes_at: datetime | None
    """When the window closes if it is open, or opens if it is closed."""
    schedule_provider: str | None
    """The kind and name of the schedule provider that decides now. Null for an inline or disabled schedule."""


@dataclass(frozen=True, slots=True)
class ReclaimReport(JsonView):
    """A machine that its owner has reclaimed."""

    namespace: str
    name: str
    slot: str | None
    """Null for a Cluster API machine."""
    phase: str | None
    source: str
    reason: str
    since: datetime | None


@dataclass(frozen=True, slots=True)
class MachineReport(JsonView):
    """A slot and its machine."""

    namespace: str
    name: str
    group: str
    status: str | None
    """The display status, which is Off, Starting, On, Stopping, Reclaimed or Problem."""
    since: datetime | None
    """When the display status last changed."""
    phase: str | None
    mode: str
    """What a user has set the machine to: on, off or auto."""
    mode_until: datetime | None
    """When the mode returns to auto. Null if it has no end."""
    message: str
    """Why the machine has this status, or what it is waiting for."""
    on: bool | None
    """Null if unknown, which includes a machine that has no heartbeat but is not known to be off."""
    claimed: bool | None
    free: bool | None
    exhausted: bool
    requests: tuple[RequestReport, ...]
    power_off_delays: tuple[Line, ...]
    """Everything that delays a power-off that is due. The title is the reason."""
    claim: ClaimReport | None
    schedule: ScheduleReport | None
    idle: IdleReport | None
    """Null unless the machine has a claim that wake on demand releases."""
    wake_backoff_until: datetime | None
    """Until when some pods do not wake the machine, because it was powered on for them and they did not run."""
    maintenance: MaintenanceReport | None
    shed: bool
    """Whether a power cut overrules a stored request, which counts again when the pool resumes."""
    energy: EnergyReport
    timeline: tuple[Span, ...]
    """The display statuses of the last 24 hours, oldest first, as far as the slot's history covers them."""
    problems: tuple[Problem, ...]
    next_check_at: datetime | None = None
    """When the activity check runs again. Null unless use or a failed check keeps the machine on."""


@dataclass(frozen=True, slots=True)
class GroupReport(JsonView):
    """A pool. Also used for slots whose Group does not exist."""

    namespace: str
    name: str
    health: str | None
    wake_on_demand: WakeOnDemandReport | None
    ups: UpsReport | None
    counts: Counts
    energy: EnergyReport


@dataclass(frozen=True, slots=True)
class PoolReport(JsonView):
    """An overview of all pools, machines, reclaims and schedules."""

    counts: Counts
    energy: EnergyReport
    groups: tuple[GroupReport, ...]
    machines: tuple[MachineReport, ...]
    problems: tuple[Problem, ...]
    """Covers only the resources that could be read."""
    problem_count: int | None
    """The number of entries in `problems`. Null if a resource that could add entries was not read."""
    reclaims: tuple[ReclaimReport, ...] | None
    schedules: tuple[ScheduleReport, ...] | None


@dataclass(frozen=True, slots=True)
class Action(JsonView):
    """Something that the user can do."""

    description: str
    command: str | None
    subcommand: Annotated[str | None, Field(exclude=True)] = None
    """The name of the command, if it is one of this program. The web UI shows a button instead if it has one."""


@dataclass(frozen=True, slots=True)
class IgnoredClient(JsonView):
    """A client whose connections do not wake a machine."""

    address: str
    """An IP address, or a range from `ignoreClients`."""
    name: str | None
    """Its DNS name, which the client may have chosen."""
    port: int | None
    """Null for all ports."""
    cause: str
    """Repeated, NotPoweredOff, FollowingApp, IgnoreClients, or IgnoredNextTime if it reconnects after a power-off."""
    text: str
    """All of this in words."""


@dataclass(frozen=True, slots=True)
class ConnectionReport(JsonView):
    """Which connections wake a standalone machine."""

    ports: tuple[int, ...]
    blocked_by: str | None
    """Why a connection would not wake the machine now. Null if it would."""
    text: str
    """Both in words."""
    ignored_clients: tuple[IgnoredClient, ...]
    warning: str | None
    """What an ignored client means for a person who uses it, and the fix. Null if none is ignored."""


@dataclass(frozen=True, slots=True)
class Explanation(JsonView):
    """Why a machine is on or off, as the `explain` command shows it."""

    namespace: str
    name: str
    status: str | None
    """The display status. For a Cluster API machine, the phase of its ScheduledMachine."""
    summary: str
    requests: tuple[RequestReport, ...]
    power_off_delays: tuple[Line, ...]
    """Everything that delays a power-off that is due. The title is the reason."""
    conditions: tuple[Line, ...]
    """Problems and delays that the summary does not mention. The title is the reason of the condition."""
    next: str
    """What happens if the user does nothing."""
    deadlines: tuple[Deadline, ...]
    actions: tuple[Action, ...]
    details: tuple[Line, ...]
    """Internals for troubleshooting. Their titles and texts may change."""
    woken_by: str | None = None
    """Whose request caused the machine's latest boot. Null if no request did."""
    woken_at: datetime | None = None
    """When that boot began."""
    wake_on_connection: ConnectionReport | None = None
    """Null unless the slot has `spec.wakeOnConnection`."""
    apps: tuple[Line, ...] = ()
    """The workloads that follow the machine or mount it. Only the `explain` command lists them."""
    timetable: tuple[Line, ...] = ()
    """A standalone machine's own scheduled tasks. The title is the kind of line, such as `Next` or `Missed`."""


@dataclass(frozen=True, slots=True)
class Transition(JsonView):
    """A change of a machine's display status."""

    at: datetime
    before: str | None
    """The previous status. Null for the oldest change in the history."""
    status: str
    claim: str | None
    reason: str | None


@dataclass(frozen=True, slots=True)
class Boot(JsonView):
    """One boot of a machine."""

    at: datetime
    seconds: float | None
    """Null during the boot, or if the operator did not observe its start."""
    ready: bool | None
    """Whether the boot resulted in a usable machine. Null during the boot."""


@dataclass(frozen=True, slots=True)
class JobReport(JsonView):
    """A lifecycle Job."""

    name: str
    type: str
    state: str
    started_at: datetime | None
    """The start time, or the creation time while the Job is suspended."""
    message: str | None
    """The first line of the termination message."""


@dataclass(frozen=True, slots=True)
class MachineDetail(JsonView):
    """All information about one machine. Lists are ordered newest first."""

    machine: MachineReport
    ups: UpsReport | None
    """The UPS of the machine's pool."""
    explanation: Explanation | None
    """Null if a resource that the explanation needs could not be read."""
    transitions: tuple[Transition, ...]
    boots: tuple[Boot, ...]
    jobs: tuple[JobReport, ...] | None
    claims: tuple[ClaimReport, ...] | None
