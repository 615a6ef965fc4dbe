"""The edges of the state machine. test/faults/slots/test_transitions.py tests what its callbacks do."""

import itertools
from dataclasses import replace

import pytest
from harness.builders import Builders
from transitions import MachineError

from homelab_autoscaler import phase
from homelab_autoscaler.lifecycle import fsm
from homelab_autoscaler.lifecycle.operation.transition import EndEvent, RequeueError, TransitionContext
from homelab_autoscaler.phase import MachineState, Operation

SPECIFIED = {
    ("StartNode", "shutdown"): "startingup",
    ("ShutdownNode", "ready"): "shuttingdown",
    ("JobCompleted", "startingup"): "ready",
    ("JobCompleted", "shuttingdown"): "shutdown",
    ("JobFailed", "startingup"): "shutdown",
    ("JobFailed", "shuttingdown"): "ready",
    ("JobTimeout", "startingup"): "shutdown",
    ("JobTimeout", "shuttingdown"): "ready",
    ("ForceCleanup", "startingup"): "shutdown",
    ("ForceCleanup", "shuttingdown"): "shutdown",
}
EVENTS = {event.value: event for event in (*Operation, *EndEvent)}

build = Builders()
SNAPSHOTS = {
    "shutdown": build.snapshot(),
    "startingup": build.snapshot(build.claim(phase="booting", committed=True, powerRequestedAt=build.now)),
    "ready": build.snapshot(node=build.node()),
    "shuttingdown": build.snapshot(node=build.node(), jobs=[build.job("shutdown")]),
}


def fsm_in(state):
    return fsm.NodeFSM(TransitionContext(None, SNAPSHOTS[state]))


@pytest.fixture
def use_callback(monkeypatch):
    """Return a function that gives every transition the same callback and conditions."""

    def use(callback, conditions=()):
        rows = (replace(row, before=(callback,), conditions=conditions) for row in fsm.TRANSITIONS)
        monkeypatch.setattr(fsm, "MACHINE", fsm.build_machine(rows))

    return use


@pytest.mark.parametrize("state", MachineState)
def test_initial_state_is_derived_from_snapshot(state):
    assert fsm_in(state).state is phase.state(SNAPSHOTS[state].decision_input()) is state


def test_transitions_match_specification():
    edges = {
        (event, MachineState[row.source], MachineState[row.dest])
        for event in fsm.MACHINE.events
        for row in fsm.MACHINE.get_transitions(event)
    }
    assert edges == {(event, source, dest) for (event, source), dest in SPECIFIED.items()}


@pytest.mark.parametrize(("event", "source"), list(itertools.product(EVENTS, SNAPSHOTS)))
def test_event_follows_its_transition_or_raises_without_side_effects(event, source, use_callback):
    calls = []
    use_callback(calls.append)
    machine = fsm_in(source)
    if (event, source) in SPECIFIED:
        assert machine.trigger(EVENTS[event])
        assert machine.state == SPECIFIED[event, source]
        assert len(calls) == 1
    else:
        with pytest.raises(MachineError):
            machine.trigger(EVENTS[event])
        assert machine.state == source
        assert calls == []


@pytest.mark.parametrize(("event", "source"), SPECIFIED)
def test_callback_that_raises_aborts_transition(event, source, use_callback):
    def requeue(_ctx):
        raise RequeueError(None)

    use_callback(requeue)
    machine = fsm_in(source)
    with pytest.raises(RequeueError):
        machine.trigger(EVENTS[event])
    assert machine.state == source


def test_failed_condition_keeps_state_and_runs_no_callback(use_callback):
    calls = []
    use_callback(calls.append, conditions=(lambda _ctx: False,))
    machine = fsm_in("shutdown")
    assert not machine.trigger(Operation.START_NODE)
    assert machine.state == "shutdown"
    assert calls == []


def test_state_changes_only_after_callbacks_have_run(use_callback):
    machine = fsm_in("shutdown")
    states_in_callback = []
    use_callback(lambda _ctx: states_in_callback.append(machine.state))
    machine.trigger(Operation.START_NODE)
    assert states_in_callback == ["shutdown"]
    assert machine.state == "startingup"


def test_there_are_no_automatic_transitions_or_state_callbacks():
    assert set(fsm.MACHINE.events) == set(EVENTS)
    assert [state.name for state in fsm.MACHINE.states.values() if state.on_enter or state.on_exit] == []
