"""The slot decision table: each rule, and properties that hold for all inputs."""

import itertools

import pytest

from homelab_api.v2alpha1 import ClaimPhase, PowerState, SlotPhase
from homelab_autoscaler.phase import (
    RULES,
    ClaimInput,
    ClaimKind,
    Input,
    MachineState,
    Operation,
    RuleName,
    can_finalize_claim,
    derive,
    matching_rule,
    next_event,
    state,
)

ON, OFF = PowerState.ON, PowerState.OFF
PENDING = ClaimInput(ClaimPhase.PENDING, uid="u", name="c")
BOOTING = ClaimInput(ClaimPhase.BOOTING, uid="u", name="c")
READY = ClaimInput(ClaimPhase.READY, uid="u", name="c")
FAILED = ClaimInput(ClaimPhase.FAILED, uid="u", name="c")
COMPLETED = ClaimInput(ClaimPhase.COMPLETED, uid="u", name="c")
DELETING = [
    ClaimInput(phase, deleting=True, uid="u", name="c")
    for phase in (ClaimPhase.PENDING, ClaimPhase.BOOTING, ClaimPhase.READY)
]
ENDED = [
    FAILED,
    COMPLETED,
    ClaimInput(ClaimPhase.FAILED, deleting=True),
    ClaimInput(ClaimPhase.COMPLETED, deleting=True),
]

START, STOP = Operation.START_NODE, Operation.SHUTDOWN_NODE

# An independent copy of the table in docs/design/decision-rules.md. Columns: rule number, claim, power, usable, phase,
# state, operation.
SPECIFIED = [
    *[(1, None, OFF, usable, "off", MachineState.SHUTDOWN, None) for usable in (True, False)],
    *[(2, None, ON, usable, "draining", MachineState.READY, STOP) for usable in (True, False)],
    (3, PENDING, OFF, False, "pending", MachineState.SHUTDOWN, START),
    *[(4, PENDING, ON, usable, "booting", MachineState.STARTINGUP, None) for usable in (True, False)],
    *[
        (5, BOOTING, power, usable, "booting", MachineState.STARTINGUP, None)
        for power in (ON, OFF)
        for usable in (True, False)
    ],
    (6, READY, ON, True, "ready", MachineState.READY, None),
    (7, READY, ON, False, "booting", MachineState.STARTINGUP, None),
    (8, READY, OFF, False, "booting", MachineState.STARTINGUP, None),
    *[(9, claim, ON, usable, "draining", MachineState.READY, STOP) for claim in DELETING for usable in (True, False)],
    *[(10, claim, OFF, False, "off", MachineState.SHUTDOWN, None) for claim in DELETING],
    *[(11, claim, ON, usable, "draining", MachineState.READY, STOP) for claim in ENDED for usable in (True, False)],
    *[(12, claim, OFF, False, "off", MachineState.SHUTDOWN, None) for claim in ENDED],
]


@pytest.mark.parametrize(("number", "claim", "power", "usable", "phase", "machine_state", "operation"), SPECIFIED)
def test_each_rule_matches_specification(number, claim, power, usable, phase, machine_state, operation):
    inputs = Input(claim=claim, power=power, usable=usable)
    assert matching_rule(inputs).number == number
    assert derive(inputs) == phase
    assert state(inputs) is machine_state
    assert next_event(inputs) is operation


@pytest.mark.parametrize("claim", [None, PENDING, BOOTING, READY, *DELETING, *ENDED])
@pytest.mark.parametrize(("power", "machine_state"), [(ON, MachineState.READY), (OFF, MachineState.SHUTDOWN)])
def test_reclaimed_machine_gets_no_operation_regardless_of_claim(claim, power, machine_state):
    inputs = Input(
        reclaimed=True, claim=claim, power=power, usable=power is ON, assumed_on=True, not_ready_but_alive=True
    )
    assert matching_rule(inputs).name is RuleName.RECLAIMED
    assert derive(inputs) is SlotPhase.RECLAIMED
    assert state(inputs) is machine_state
    assert next_event(inputs) is None


@pytest.mark.parametrize("claim", [None, *DELETING, *ENDED])
def test_shutdown_in_progress_is_not_triggered_again(claim):
    inputs = Input(claim=claim, power=ON, shutdown_in_flight=True)
    assert state(inputs) is MachineState.SHUTTINGDOWN
    assert derive(inputs) is SlotPhase.DRAINING
    assert next_event(inputs) is None


@pytest.mark.parametrize("claim", [PENDING, BOOTING, READY])
def test_shutdown_in_progress_does_not_change_state_of_claimed_machine(claim):
    inputs = Input(claim=claim, power=ON, usable=True, shutdown_in_flight=True)
    assert state(inputs) is not MachineState.SHUTTINGDOWN


def test_startup_waits_for_running_shutdown_job():
    assert next_event(Input(claim=PENDING, power=OFF, shutdown_in_flight=True)) is None
    assert next_event(Input(claim=PENDING, power=OFF)) is START


@pytest.mark.parametrize("claim", [*DELETING, *ENDED])
def test_pending_shutdown_makes_off_machine_count_as_on(claim):
    inputs = Input(claim=claim, power=OFF, assumed_on=True)
    assert derive(inputs) is SlotPhase.DRAINING
    assert state(inputs) is MachineState.READY
    assert next_event(inputs) is STOP
    assert not can_finalize_claim(inputs)
    assert state(Input(claim=claim, power=OFF, assumed_on=True, shutdown_in_flight=True)) is MachineState.SHUTTINGDOWN


def test_pending_shutdown_on_slot_counts_without_claim():
    inputs = Input(claim=None, power=OFF, assumed_on=True)
    assert matching_rule(inputs).name is RuleName.UNCLAIMED_ON
    assert next_event(inputs) is STOP


@pytest.mark.parametrize("claim", [None, *DELETING, *ENDED])
def test_kubelet_heartbeat_makes_off_machine_count_as_on(claim):
    inputs = Input(claim=claim, power=OFF, not_ready_but_alive=True)
    assert derive(inputs) is SlotPhase.DRAINING
    assert next_event(inputs) is STOP
    assert not can_finalize_claim(inputs)


@pytest.mark.parametrize("claim", [PENDING, READY])
def test_pending_shutdown_and_heartbeat_do_not_change_rule_of_active_claim(claim):
    plain = Input(claim=claim, power=OFF)
    needs_shutdown = Input(claim=claim, power=OFF, assumed_on=True, not_ready_but_alive=True)
    assert matching_rule(needs_shutdown) is matching_rule(plain)


@pytest.mark.parametrize("claim", [*DELETING, *ENDED])
def test_claim_is_released_only_when_power_off_is_confirmed(claim):
    assert not can_finalize_claim(Input(claim=claim, power=OFF))
    assert can_finalize_claim(Input(claim=claim, power=OFF, off_confirmed=True))
    assert not can_finalize_claim(Input(claim=claim, power=ON, off_confirmed=True))
    assert not can_finalize_claim(Input(claim=claim, power=OFF, off_confirmed=True, assumed_on=True))


CLAIMS = [
    None,
    *(ClaimInput(phase, deleting=deleting, uid="u", name="c") for phase in ClaimPhase for deleting in (False, True)),
]
BOOLEAN_INPUTS = [name for name in Input.__slots__ if name not in {"claim", "power", "unrecorded_operation"}]
EVERY_INPUT = [
    Input(claim=claim, power=power, **dict(zip(BOOLEAN_INPUTS, values, strict=True)))
    for claim, power in itertools.product(CLAIMS, PowerState)
    for values in itertools.product((False, True), repeat=len(BOOLEAN_INPUTS))
]
"""All inputs without an unrecorded operation. Random sampling would miss rare ones."""

STATES_BY_PHASE = {
    SlotPhase.OFF: {MachineState.SHUTDOWN},
    SlotPhase.PENDING: {MachineState.SHUTDOWN},
    SlotPhase.BOOTING: {MachineState.STARTINGUP},
    SlotPhase.READY: {MachineState.READY},
    SlotPhase.DRAINING: {MachineState.READY, MachineState.SHUTTINGDOWN},
    SlotPhase.RECLAIMED: {MachineState.READY, MachineState.SHUTDOWN},
}


def test_every_input_matches_exactly_one_rule():
    for inputs in EVERY_INPUT:
        assert [entry.number for entry in RULES if entry.matches(inputs)] == [matching_rule(inputs).number]


def test_state_is_always_consistent_with_phase():
    for inputs in EVERY_INPUT:
        assert state(inputs) in STATES_BY_PHASE[derive(inputs)]


def test_operation_is_always_valid_in_current_state():
    for inputs in EVERY_INPUT:
        needed = {None: set(MachineState), START: {MachineState.SHUTDOWN}, STOP: {MachineState.READY}}
        assert state(inputs) in needed[next_event(inputs)]


@pytest.mark.parametrize(
    ("operation", "expected"), [(START, MachineState.STARTINGUP), (STOP, MachineState.SHUTTINGDOWN)]
)
def test_unrecorded_operation_keeps_state_transitional_and_blocks_next_operation(operation, expected):
    for claim, power in itertools.product(CLAIMS, PowerState):
        inputs = Input(claim=claim, power=power, unrecorded_operation=operation)
        assert (state(inputs), next_event(inputs)) == (expected, None)
        assert derive(inputs) is derive(Input(claim=claim, power=power))


def test_reclaimed_machine_never_gets_power_operation():
    for inputs in EVERY_INPUT:
        if inputs.reclaimed:
            assert next_event(inputs) is None


def test_startup_requires_pending_claim_and_powered_off_machine():
    for inputs in EVERY_INPUT:
        if next_event(inputs) is START:
            assert inputs.claim is not None
            assert inputs.claim.phase is ClaimPhase.PENDING
            assert not inputs.claim.deleting
            assert inputs.power is OFF


def test_claimed_machine_is_never_shut_down():
    for inputs in EVERY_INPUT:
        if next_event(inputs) is STOP:
            assert inputs.claim is None or inputs.claim.deleting or inputs.claim.phase.terminal
            assert inputs.power is ON or inputs.assumed_on or inputs.not_ready_but_alive


def test_no_operation_starts_during_another_or_with_conflicting_claims():
    for inputs in EVERY_INPUT:
        if inputs.shutdown_in_flight or inputs.has_duplicate_claims or inputs.other_job_unfinished:
            assert next_event(inputs) is None


def test_unclaimed_machine_that_may_be_on_is_shut_down_unless_blocked():
    for inputs in EVERY_INPUT:
        unblocked = not (
            inputs.reclaimed or inputs.has_duplicate_claims or inputs.shutdown_in_flight or inputs.other_job_unfinished
        )
        is_claimed = inputs.claim is not None and inputs.claim.phase.active and not inputs.claim.deleting
        if unblocked and not is_claimed and inputs.counts_as_on:
            assert next_event(inputs) is STOP


@pytest.mark.exhaustive
def test_claim_name_and_uid_do_not_affect_decision():
    for inputs in EVERY_INPUT:
        if inputs.claim:
            other = ClaimInput(inputs.claim.phase, deleting=inputs.claim.deleting, uid="other", name="other")
            changed = Input(**{name: getattr(inputs, name) for name in Input.__slots__} | {"claim": other})
            assert (matching_rule(changed), state(changed), next_event(changed)) == (
                matching_rule(inputs),
                state(inputs),
                next_event(inputs),
            )


def test_slot_that_reports_off_has_no_operation():
    for inputs in EVERY_INPUT:
        if derive(inputs) is SlotPhase.OFF:
            assert next_event(inputs) is None


def test_rules_are_numbered_consecutively():
    assert [entry.number for entry in RULES] == list(range(13))
    assert [entry.name for entry in RULES] == list(RuleName)


def test_every_claim_kind_has_rules():
    assert {kind for entry in RULES if not entry.reclaimed for kind in entry.claim_kinds} == set(ClaimKind)
