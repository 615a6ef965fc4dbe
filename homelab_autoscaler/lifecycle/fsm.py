"""The node state machine: four states and six events.

The state is never stored. Each event gets a new `NodeFSM`, initialized from the decision table or from the operation
that is ending. An event's action runs before the state changes, so an exception cancels the transition. There are no
`on_enter` callbacks, because the state would already have changed when one fails.

See docs/design/state-machine.md.
"""

from __future__ import annotations

from enum import StrEnum
from typing import TYPE_CHECKING, Final

from transitions import Machine

from homelab_autoscaler.phase import MachineState

if TYPE_CHECKING:
    from collections.abc import Callable


class LifecycleEvent(StrEnum):
    """An event that changes the state of a machine."""

    START_NODE = "StartNode"
    SHUTDOWN_NODE = "ShutdownNode"
    JOB_COMPLETED = "JobCompleted"
    JOB_FAILED = "JobFailed"
    JOB_TIMEOUT = "JobTimeout"
    FORCE_CLEANUP = "ForceCleanup"


_State = MachineState
TRANSITIONS: Final[tuple[tuple[LifecycleEvent, MachineState, MachineState], ...]] = (
    (LifecycleEvent.START_NODE, _State.SHUTDOWN, _State.STARTINGUP),
    (LifecycleEvent.SHUTDOWN_NODE, _State.READY, _State.SHUTTINGDOWN),
    (LifecycleEvent.JOB_COMPLETED, _State.STARTINGUP, _State.READY),
    (LifecycleEvent.JOB_COMPLETED, _State.SHUTTINGDOWN, _State.SHUTDOWN),
    (LifecycleEvent.JOB_FAILED, _State.STARTINGUP, _State.SHUTDOWN),
    (LifecycleEvent.JOB_FAILED, _State.SHUTTINGDOWN, _State.READY),
    (LifecycleEvent.JOB_TIMEOUT, _State.STARTINGUP, _State.SHUTDOWN),
    (LifecycleEvent.JOB_TIMEOUT, _State.SHUTTINGDOWN, _State.READY),
    (LifecycleEvent.FORCE_CLEANUP, _State.STARTINGUP, _State.SHUTDOWN),
    (LifecycleEvent.FORCE_CLEANUP, _State.SHUTTINGDOWN, _State.SHUTDOWN),
)
"""Every valid transition, as (event, source, destination)."""


_MACHINE: Final = Machine(
    model=None,
    states=[entry.value for entry in MachineState],
    transitions=[
        {"trigger": event.value, "source": origin.value, "dest": to.value, "before": "run"}
        for event, origin, to in TRANSITIONS
    ],
    initial=None,
    auto_transitions=False,
    model_attribute="current",
)
"""Shared by all `NodeFSM` instances and threads. Models are not registered, because it would retain them."""


class NodeFSM:
    """A state machine instance for a single event."""

    def __init__(self, state: MachineState) -> None:
        self.current: str = state.value

    @property
    def state(self) -> MachineState:
        """The current state."""
        return MachineState(self.current)

    def trigger(self, event: LifecycleEvent, action: Callable[[], object]) -> MachineState:
        """Run the action, then apply the event's transition and return the new state.

        An exception from the action propagates and leaves the state unchanged.

        Raises:
            transitions.MachineError: The event is not valid in this state. The action did not run.
        """
        _MACHINE.events[event.value].trigger(self, action)
        return self.state

    def run(self, action: Callable[[], object]) -> None:
        """Run the action. The `transitions` library calls this by name as the `before` callback."""
        action()
