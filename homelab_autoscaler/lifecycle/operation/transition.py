"""The values that the callbacks of a state machine transition share. See `fsm` for the transitions."""

from dataclasses import dataclass
from enum import StrEnum
from functools import cached_property
from typing import TYPE_CHECKING

from homelab_autoscaler.lifecycle.guards.base import Blocked, GuardInput
from homelab_autoscaler.lifecycle.guards.table import first_blocker
from homelab_autoscaler.phase import next_event

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.core import CoreNode, Job
    from homelab_api.meta import Condition
    from homelab_api.v2alpha1 import NodeClaim
    from homelab_autoscaler.lifecycle.dependencies import Dependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.slot.boot.record import Failure


class EndEvent(StrEnum):
    """A state machine event that ends a startup or shutdown. The events that begin one are in `phase.Operation`."""

    JOB_COMPLETED = "JobCompleted"
    JOB_FAILED = "JobFailed"
    JOB_TIMEOUT = "JobTimeout"
    FORCE_CLEANUP = "ForceCleanup"


@dataclass(frozen=True, slots=True)
class OperationEnd:
    """How an operation ended. The transition for `event` records this result.

    Attributes:
        event: The state machine event to trigger.
        job_name: The operation's Job, or "" if it has none.
        reason: The reason for the claim's status or for the Kubernetes warning Event.
        message: What went wrong, for users.
        claim: The claim as the monitor last read or wrote it.
        node: The Node that passed the readiness gate.
        never_ran: No power command was sent: no container ran, or the power driver reported that it sent nothing.
        failure: The cause of a shutdown Job's failure, if it needs its own handling.
        last_error: The error that the power driver or the pod reported.
        passed_gate: The machine passed the readiness gate.
    """

    event: EndEvent
    job_name: str = ""
    reason: str = ""
    message: str = ""
    claim: NodeClaim | None = None
    node: CoreNode | None = None
    never_ran: bool = False
    failure: Failure | None = None
    last_error: str = ""
    passed_gate: bool = False


class RequeueError(Exception):
    """Raised by a callback that cannot finish yet. The state does not change, and a later reconcile continues.

    Attributes:
        requeue_at: When to try again, or None to wait for a watch event.
        conditions: Slot conditions that explain the wait.
    """

    def __init__(self, requeue_at: datetime | None, *conditions: Condition) -> None:
        super().__init__(requeue_at)
        self.requeue_at = requeue_at
        self.conditions = conditions


class TransitionContext:
    """The argument that the state machine passes to its predicates and callbacks.

    Callbacks update it with the objects that they write.

    Attributes:
        deps: The lifecycle's dependencies.
        snapshot: The slot and its related objects, as read before the transition.
        slot: The latest version of the slot.
        claim: The latest version of the owning claim, or None.
        job: The operation's Job. It is set from the start if an interrupted transition left the Job suspended.
    """

    def __init__(
        self, deps: Dependencies, snapshot: SlotSnapshot, job: Job | None = None, end: OperationEnd | None = None
    ) -> None:
        self.deps = deps
        self.snapshot = snapshot
        self.slot = snapshot.slot
        self.claim = (end and end.claim) or snapshot.owning_claim
        self.job = job
        self._end = end

    @cached_property
    def blocked(self) -> Blocked | None:
        """Why a guard blocks the operation that is due, or None if no guard does. The guards are evaluated once."""
        # Leave out this transition's own Job, so that the decision table decides as if it had not been created.
        operation = next_event(self.snapshot.decision_input(ignore_job_uid=self.job.uid if self.job else ""))
        assert operation is not None
        return first_blocker(
            GuardInput(operation, self.snapshot, self.deps.settings, self.deps.operator, self.claim_uid, self.job)
        )

    @property
    def claim_uid(self) -> str:
        """The UID of the owning claim, or "" if there is none."""
        return self.claim.uid if self.claim else ""

    @property
    def end(self) -> OperationEnd:
        """How the operation ended. Only for the transitions of an `EndEvent`."""
        assert self._end is not None
        return self._end

    def require_claim(self) -> NodeClaim:
        """Return the claim. Every startup has one."""
        assert self.claim is not None
        return self.claim

    def require_job(self) -> Job:
        """Return the Job. Only for callbacks that run after it was created."""
        assert self.job is not None
        return self.job
