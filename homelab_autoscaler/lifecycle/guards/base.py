"""What a guard reads and returns."""

from dataclasses import dataclass, fields
from datetime import datetime, timedelta
from enum import Enum, auto
from typing import TYPE_CHECKING, NamedTuple

from homelab_api.conditions import new_condition
from homelab_api.v2alpha1 import Group, Node, SlotCondition
from homelab_autoscaler.lifecycle.rules.requests import RequestInput, SourceState

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from homelab_api.core import Job
    from homelab_api.meta import Condition
    from homelab_autoscaler.lifecycle.lock import LockHeldError
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.phase import Operation
    from homelab_autoscaler.settings import Settings
    from homelab_autoscaler.slot.device_conflicts import DeviceConflict, FormerConflict


class Effect(Enum):
    """What a guard that blocks does to an operation that has begun but has not sent its power command.

    Every effect deletes an unsuspended Job whose power command has not begun. See `operation/watch.py`.
    """

    DELAY = auto()
    """A suspended Job is deleted and created again later. A drained Node stays cordoned."""
    PAUSE = auto()
    """Everything stays as it is, including a suspended Job."""
    CANCEL = auto()
    """A suspended Job is deleted, and the Node is uncordoned."""
    DRAIN_AND_WAIT = auto()
    """There is no Job yet. The Node is drained, and only the power command waits."""
    DRAIN_AND_LEAVE = auto()
    """There is no Job yet. The Node is drained, and the shutdown ends there."""
    DRAIN_AND_RECLAIM = auto()
    """There is no Job yet. The Node is drained, and the machine is reclaimed for its owner."""


@dataclass(frozen=True, slots=True)
class Delay:
    """Why a guard blocks an operation. Its row in the table decides the effect.

    Attributes:
        reason: The reason of the condition, in CamelCase.
        message: The explanation for users. Keep it stable, because every change causes a status write.
        until: When to check again, or None to wait for a watch event.
        condition_type: The slot condition that reports the block. None if the block is brief or reported elsewhere.
        warning: The reason of a warning event to publish, or "".
        is_throttled: The startup waits for another boot. That does not count towards the claim's deadline.
        is_routine: The block is part of normal operation, so a Job that it delays gets no event.
    """

    reason: str
    message: str
    until: datetime | None = None
    condition_type: str | None = SlotCondition.WAITING
    warning: str = ""
    is_throttled: bool = False
    is_routine: bool = False

    @classmethod
    def from_condition(cls, condition: Condition, until: datetime | None) -> Delay:
        """Return the delay that this slot condition reports."""
        return cls(condition.reason, condition.message, until, condition.type)

    @classmethod
    def without_condition(cls, reason: str, message: str, until: datetime | None = None) -> Delay:
        """Return a delay that sets no condition. The `explain` command still shows it."""
        return cls(reason, message, until, condition_type=None)

    @property
    def conditions(self) -> tuple[Condition, ...]:
        """The slot condition that reports the delay, if there is one."""
        return (new_condition(self.condition_type, True, self.reason, self.message),) if self.condition_type else ()

    def with_effect(self, effect: Effect) -> Blocked:
        """Return the block that has this cause."""
        return Blocked(**{field.name: getattr(self, field.name) for field in fields(Delay)}, effect=effect)


@dataclass(frozen=True, slots=True, kw_only=True)
class Blocked(Delay):
    """A delay, and what happens to work that has begun."""

    effect: Effect


class Mount(NamedTuple):
    """A pod that may have mounted a share.

    Attributes:
        pod: Its `namespace/name`.
        fix: How a user can end the mount if the pod's node has no heartbeat, as an imperative, or "".
    """

    pod: str
    fix: str


class Mounts:
    """What mounts the shares of a machine. This base class finds nothing."""

    def pods(self, _slot: Node, /, *, uncached: bool) -> Sequence[Mount] | None:  # noqa: ARG002
        """Return the pods, oldest first, or None if they are unknown."""
        return ()

    def nodes(self, _slot: Node, /) -> Sequence[str]:
        """Return the names of the nodes that may have mounted a share since their boot."""
        return ()

    def running_apps(self, _slot: Node, /, *, uncached: bool) -> Sequence[str]:  # noqa: ARG002
        """Return the apps that follow the machine and have replicas, or may have pods. `pods` leaves those out."""
        return ()


class OperatorState(SourceState):
    """What guards need to know beyond the slot's snapshot.

    This base class returns defaults that never cause a guard to block. The `explain` command uses it, because it
    runs outside the operator. The operator uses `RunningOperatorState`.
    """

    started_at: datetime | None = None
    """When the operator started, or None if unknown."""
    mounts = Mounts()
    are_pods_syncing: Callable[[], bool] = staticmethod(lambda: False)
    """Returns whether the watches of pods and volumes have neither synced nor failed."""

    def node_snapshot(self, _node_name: str, /) -> SlotSnapshot | None:
        """Return the snapshot of a node's slot, or None if it has no slot."""
        return None

    def contested_device(self, _slot: Node, _operation: Operation, /) -> DeviceConflict | FormerConflict | None:
        """Return a conflict over a power device that forbids the operation, or None."""
        return None

    def has_checked_ups(self, _group: Group, /) -> bool:
        """Return whether the Group's `status.ups` reflects an attempt of this process to read the UPS."""
        return True

    def other_controller(self, _now: datetime, /) -> str | None:
        """Return a message about a running controller of another project that acts on slots, or None."""
        return None

    def lock_conflict(self, _slot: Node, /) -> LockHeldError | None:
        """Return the error that acquiring the slot's lock would raise, or None."""
        return None

    def circuit_wait(self, _snapshot: SlotSnapshot, /) -> Condition | None:
        """Return why the boot limit of the slot's circuit delays its startup, or None."""
        return None

    def has_current_heartbeat(self, _node_name: str, /) -> bool:
        """Return whether the kubelet has renewed its Lease within the last seconds."""
        return True

    def cooldown_until(self, _job: Job, _now: datetime, /) -> datetime | None:
        """Return when the Job's power devices may be used again, or None if they may be used now."""
        return None


@dataclass(frozen=True, slots=True)
class GuardInput:
    """Everything that a guard may read.

    Attributes:
        operation: The operation that is about to begin or continue.
        snapshot: The slot and its related objects, from the caches or from the API server.
        settings: The operator's settings.
        operator: What only the running operator knows.
        claim_uid: The UID of the claim that the operation is for, or "" for the shutdown of an unclaimed machine.
        job: The operation's Job, or None if it has none yet. It has not begun its power command.
        is_repeat: The operation only repeats a startup for the active claim, in a wake Job.
    """

    operation: Operation
    snapshot: SlotSnapshot
    settings: Settings
    operator: OperatorState
    claim_uid: str
    job: Job | None = None
    is_repeat: bool = False

    @property
    def is_job_unsuspended(self) -> bool:
        """Whether the operation's Job has started."""
        return self.job is not None and not self.job.suspended

    @property
    def request_input(self) -> RequestInput:
        """The input for finding the machine's requests."""
        return RequestInput(self.snapshot, self.settings, self.operator)

    @property
    def retry_at(self) -> datetime:
        """When to check again for a change that may cause no watch event."""
        return self.after(self.settings.retry_interval)

    def after(self, seconds: float) -> datetime:
        """Return the time that is this many seconds after the snapshot was read."""
        return self.snapshot.now + timedelta(seconds=seconds)
