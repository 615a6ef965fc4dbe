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
def test_event_follows_its_transition_or_raises_without_side_effects(event, origin):
    fsm, done = NodeFSM(origin), []
    if (event, origin) in TABLE:
        assert fsm.trigger(event, lambda: done.append(event)) is TABLE[event, origin]
        assert done == [event]
    else:
        with pytest.raises(MachineError):
            fsm.trigger(event, lambda: done.append(event))
        assert fsm.state is origin
        assert done == []


@pytest.mark.requirement("CLAIM-73", "STATE-52")
def test_transitions_match_specification():
    assert {(event.value, origin.value, to.value) for event, origin, to in TRANSITIONS} == SPECIFIED


@pytest.mark.requirement("CLAIM-75", "STATE-54")
@pytest.mark.parametrize(("event", "origin", "to"), TRANSITIONS)
def test_failing_action_aborts_transition(event, origin, to):
    def work():
        raise RuntimeError("the API server said no")

    fsm = NodeFSM(origin)
    with pytest.raises(RuntimeError, match="said no"):
        fsm.trigger(event, work)
    assert fsm.state is origin
    fsm.trigger(event, lambda: None)
    assert fsm.state is to


@pytest.mark.requirement("CLAIM-75", "CLAIM-76", "STATE-54")
def test_state_changes_only_after_action_has_run():
    fsm, seen = NodeFSM(MachineState.SHUTDOWN), []
    fsm.trigger(LifecycleEvent.START_NODE, lambda: seen.append(fsm.state))
    assert seen == [MachineState.SHUTDOWN]


@pytest.mark.requirement("CLAIM-76", "STATE-52")
def test_there_are_no_automatic_transitions():
    assert set(_MACHINE.events) == {event.value for event in LifecycleEvent}
