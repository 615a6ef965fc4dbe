"""The node state machine. `TRANSITIONS` lists every step of a startup and a shutdown, in order.

| State          | Meaning                                                                        |
|----------------|--------------------------------------------------------------------------------|
| `shutdown`     | The machine is off.                                                            |
| `startingup`   | A power-on command may have been sent, and the claim is not ready yet.         |
| `ready`        | The machine is on, or may be on. This includes the drain before a shutdown.    |
| `shuttingdown` | A power-off command may have been sent, and its result is not recorded yet.    |

The state is never stored. Each reconcile derives it from the cluster with `phase.state` and triggers one event. The
first transition whose source and conditions match runs its `before` callbacks, and then the state changes. `dest` is
only the expected state, because the next reconcile derives the state again. For example, it finds `ready` after a
failed startup if the machine responds. After a shutdown Job, it finds `shuttingdown` for a settle time while the
machine still appears to be on, and `ready` if the machine is still on after that.

A callback that cannot finish, such as a drain with pods left, raises `RequeueError`. The state then stays the same, and
a later reconcile runs the callbacks again from the start. Every callback is idempotent, so this also recovers from a
crash. Only `unsuspend_job` lets a power command leave the cluster.

The slot controller triggers StartNode when a claim requests a machine that is off, and ShutdownNode when a machine is
on, or may be on, without such a claim. The Job monitor triggers the events that end an operation. Despite their names,
these events are about more than the Job: a startup also includes the readiness gate, which waits until the Node can
accept pods. Once the kubelet's heartbeat has stopped after a shutdown, the claim controller deletes the Node and
removes the claim's finalizer.

See docs/design/state-machine.md and docs/design/crash-safety.md.
"""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

import structlog
from transitions import Machine

from homelab_autoscaler import phase
from homelab_autoscaler.lifecycle.operation.transition import EndEvent, OperationEnd, TransitionContext
from homelab_autoscaler.lifecycle.operation.unsuspend import stop_earlier_jobs
from homelab_autoscaler.lifecycle.shutdown import launch as shutdown
from homelab_autoscaler.lifecycle.shutdown import monitor as shutdown_monitor
from homelab_autoscaler.lifecycle.startup import launch as startup
from homelab_autoscaler.lifecycle.startup import monitor as startup_monitor
from homelab_autoscaler.lifecycle.startup import readiness
from homelab_autoscaler.phase import MachineState, Operation

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from homelab_autoscaler.lifecycle.dependencies import Dependencies
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot

log = structlog.get_logger(__name__)


@dataclass(frozen=True, slots=True)
class TransitionSpec:
    """One row of `TRANSITIONS`. The field names are those of the `transitions` library."""

    trigger: Operation | EndEvent
    source: MachineState
    dest: MachineState
    before: tuple[Callable[[TransitionContext], None], ...]
    conditions: tuple[Callable[[TransitionContext], bool], ...] = ()


def guards_allow(ctx: TransitionContext) -> bool:
    """Return whether every guard of the operation passes. Reading `ctx.blocked` evaluates the guards."""
    return ctx.blocked is None


def claim_released(ctx: TransitionContext) -> bool:
    """Return whether the claim was deleted or has ended."""
    return not ctx.require_claim().wants_machine


SHUTDOWN, STARTINGUP = MachineState.SHUTDOWN, MachineState.STARTINGUP
READY, SHUTTINGDOWN = MachineState.READY, MachineState.SHUTTINGDOWN

# fmt: off
TRANSITIONS: Final = (
    TransitionSpec(
        Operation.START_NODE, SHUTDOWN, STARTINGUP,
        conditions=(guards_allow,),
        before=(
            stop_earlier_jobs,
            startup.reload_claim,
            startup.wait_for_node_deletion,
            startup.check_job_is_allowed,
            startup.add_claim_finalizer,
            startup.lock_slot_and_record_startup,
            startup.create_suspended_job,
            startup.mark_claim_booting,
            startup.unsuspend_job,
            startup.record_power_request,
        ),
    ),
    # The Node has registered and passed the readiness gate.
    TransitionSpec(
        EndEvent.JOB_COMPLETED, STARTINGUP, READY,
        conditions=(readiness.gate_passed,),
        before=(readiness.mark_claim_ready, readiness.unlock_and_report),
    ),
    # The claim was released while the Job ran, so the readiness gate was skipped. A shutdown follows.
    TransitionSpec(
        EndEvent.JOB_COMPLETED, STARTINGUP, READY,
        conditions=(claim_released,),
        before=(startup_monitor.unlock,),
    ),
    TransitionSpec(
        EndEvent.JOB_FAILED, STARTINGUP, SHUTDOWN,
        before=(startup_monitor.fail_claim, startup_monitor.unlock),
    ),
    # The Node did not pass the readiness gate in time.
    TransitionSpec(
        EndEvent.JOB_TIMEOUT, STARTINGUP, SHUTDOWN,
        conditions=(readiness.gate_timed_out,),
        before=(readiness.remove_own_cordon, readiness.fail_claim, startup_monitor.unlock),
    ),
    # The Job itself timed out.
    TransitionSpec(
        EndEvent.JOB_TIMEOUT, STARTINGUP, SHUTDOWN,
        before=(startup_monitor.fail_claim, startup_monitor.unlock),
    ),
    # Last resort for a startup that no timeout has ended. The callback also removes the lock.
    TransitionSpec(
        EndEvent.FORCE_CLEANUP, STARTINGUP, SHUTDOWN,
        before=(startup_monitor.fail_stuck_claim,),
    ),

    # An interrupted shutdown has left its Job suspended.
    TransitionSpec(
        Operation.SHUTDOWN_NODE, READY, SHUTTINGDOWN,
        conditions=(guards_allow, shutdown.has_suspended_job),
        before=(
            shutdown.lock_slot_for_job,
            shutdown.count_attempt,
            shutdown.drain_node_again,
            shutdown.unsuspend_job,
        ),
    ),
    # A normal shutdown.
    TransitionSpec(
        Operation.SHUTDOWN_NODE, READY, SHUTTINGDOWN,
        conditions=(guards_allow,),
        before=(
            stop_earlier_jobs,
            shutdown.check_guards_uncached,
            shutdown.check_job_is_allowed,
            shutdown.lock_slot,
            shutdown.cordon_and_drain_node,
            shutdown.wait_for_volumes,
            shutdown.wait_until_idle,
            shutdown.confirm_drain_uncached,
            shutdown.create_suspended_job,
            shutdown.count_attempt,
            shutdown.unsuspend_job,
        ),
    ),
    TransitionSpec(
        EndEvent.JOB_COMPLETED, SHUTTINGDOWN, SHUTDOWN,
        before=(shutdown_monitor.unlock_and_record_result,),
    ),
    TransitionSpec(
        EndEvent.JOB_FAILED, SHUTTINGDOWN, READY,
        before=(shutdown_monitor.unlock_and_record_result, shutdown_monitor.report_failure),
    ),
    TransitionSpec(
        EndEvent.JOB_TIMEOUT, SHUTTINGDOWN, READY,
        before=(shutdown_monitor.unlock_and_record_result, shutdown_monitor.report_failure),
    ),
    # The Job was deleted or tampered with, so its result is unknown.
    TransitionSpec(
        EndEvent.FORCE_CLEANUP, SHUTTINGDOWN, SHUTDOWN,
        before=(shutdown_monitor.unlock_and_record_lost_job,),
    ),
)
# fmt: on


def build_machine(transitions: Iterable[TransitionSpec]) -> Machine:
    """Return the library's state machine. The state is in each `NodeFSM`, so all slots and threads can share it."""
    machine = Machine(model=None, states=MachineState, initial=None, auto_transitions=False)
    for row in transitions:
        machine.add_transition(
            row.trigger.value, row.source, row.dest, conditions=list(row.conditions), before=list(row.before)
        )
    return machine


MACHINE: Final = build_machine(TRANSITIONS)


class NodeFSM:
    """The state machine of one slot, for one reconcile.

    Args:
        ctx: What the conditions and callbacks work on. Its snapshot determines the initial state.
    """

    def __init__(self, ctx: TransitionContext) -> None:
        self._ctx = ctx
        # `ctx.job` is a suspended Job of an interrupted transition. It has sent no command, so it must not count.
        self.state = phase.state(ctx.snapshot.decision_input(ignore_job_uid=ctx.job.uid if ctx.job else ""))

    def trigger(self, event: Operation | EndEvent) -> bool:
        """Run the event's transition. Return False if a guard blocks it.

        Raises:
            transitions.MachineError: The event is not valid in this state. Nothing was done.
            RequeueError: A callback cannot finish yet.
            ApiError: A request failed. The next reconcile continues from what was written.
        """
        source = self.state
        # The library reads and sets `self.state`, and passes the context to each condition and callback.
        if not MACHINE.events[event.value].trigger(self, self._ctx):
            return False
        log.debug("state changed", slot=self._ctx.slot.name, trigger=event, source=source, dest=self.state)
        return True


def end_operation(deps: Dependencies, snapshot: SlotSnapshot, end: OperationEnd) -> None:
    """Trigger the transition that records how the slot's operation ended."""
    NodeFSM(TransitionContext(deps, snapshot, end=end)).trigger(end.event)
