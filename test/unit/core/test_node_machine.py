import itertools

import pytest
from transitions import MachineError

from homelab_autoscaler.lifecycle.fsm import _MACHINE, TRANSITIONS, LifecycleEvent, NodeFSM
from homelab_autoscaler.phase import MachineState

SPECIFIED = {
    ("StartNode", "shutdown", "startingup"),
    ("ShutdownNode", "ready", "shuttingdown"),
    ("JobCompleted", "startingup", "ready"),
    ("JobCompleted", "shuttingdown", "shutdown"),
    ("JobFailed", "startingup", "shutdown"),
    ("JobFailed", "shuttingdown", "ready"),
    ("JobTimeout", "startingup", "shutdown"),
    ("JobTimeout", "shuttingdown", "ready"),
    ("ForceCleanup", "startingup", "shutdown"),
    ("ForceCleanup", "shuttingdown", "shutdown"),
}
TABLE = {(LifecycleEvent(event), MachineState(origin)): MachineState(to) for event, origin, to in SPECIFIED}


@pytest.mark.requirement("CLAIM-74", "STATE-53")
@pytest.mark.parametrize(("event", "origin"), list(itertools.product(LifecycleEvent, MachineState)))
def test_an_event_moves_along_its_edge_or_raises_and_does_nothing(event, origin):
    machine, done = NodeFSM(origin), []
    if (event, origin) in TABLE:
        assert machine.trigger(event, lambda: done.append(event)) is TABLE[event, origin]
        assert done == [event]
    else:
        with pytest.raises(MachineError):
            machine.trigger(event, lambda: done.append(event))
        assert machine.state is origin
        assert done == []


@pytest.mark.requirement("CLAIM-73", "STATE-52")
def test_the_edges_are_those_of_state_management():
    assert {(event.value, origin.value, to.value) for event, origin, to in TRANSITIONS} == SPECIFIED


@pytest.mark.requirement("CLAIM-75", "STATE-54")
@pytest.mark.parametrize(("event", "origin", "to"), TRANSITIONS)
def test_work_that_raises_aborts_the_transition(event, origin, to):
    def work():
        raise RuntimeError("the API server said no")

    machine = NodeFSM(origin)
    with pytest.raises(RuntimeError, match="said no"):
        machine.trigger(event, work)
    assert machine.state is origin
    machine.trigger(event, lambda: None)
    assert machine.state is to


@pytest.mark.requirement("CLAIM-75", "CLAIM-76", "STATE-54")
def test_the_state_is_still_the_old_one_while_the_work_runs():
    machine, seen = NodeFSM(MachineState.SHUTDOWN), []
    machine.trigger(LifecycleEvent.START_NODE, lambda: seen.append(machine.state))
    assert seen == [MachineState.SHUTDOWN]


@pytest.mark.requirement("CLAIM-76", "STATE-52")
def test_there_are_no_automatic_transitions():
    assert set(_MACHINE.events) == {event.value for event in LifecycleEvent}
