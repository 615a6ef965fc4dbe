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
S = MachineState

# An independent copy of the table in docs/design/decision-table.md. Columns: rule number, claim, power, usable, phase,
# state, operation.
SPECIFIED = [
    *[(1, None, OFF, usable, "off", S.SHUTDOWN, None) for usable in (True, False)],
    *[(2, None, ON, usable, "draining", S.READY, STOP) for usable in (True, False)],
    (3, PENDING, OFF, False, "pending", S.SHUTDOWN, START),
    *[(4, PENDING, ON, usable, "booting", S.STARTINGUP, None) for usable in (True, False)],
    *[(5, BOOTING, power, usable, "booting", S.STARTINGUP, None) for power in (ON, OFF) for usable in (True, False)],
    (6, READY, ON, True, "ready", S.READY, None),
    (7, READY, ON, False, "booting", S.STARTINGUP, None),
    (8, READY, OFF, False, "booting", S.STARTINGUP, None),
    *[(9, claim, ON, usable, "draining", S.READY, STOP) for claim in DELETING for usable in (True, False)],
    *[(10, claim, OFF, False, "off", S.SHUTDOWN, None) for claim in DELETING],
    *[(11, claim, ON, usable, "draining", S.READY, STOP) for claim in ENDED for usable in (True, False)],
    *[(12, claim, OFF, False, "off", S.SHUTDOWN, None) for claim in ENDED],
]


@pytest.mark.requirement(
    "CLAIM-40",
    "CLAIM-41",
    "CLAIM-42",
    "CLAIM-43",
    "CLAIM-45",
    "CLAIM-46",
    "CLAIM-47",
    "CLAIM-48",
    "CLAIM-49",
    "CLAIM-50",
    "CLAIM-51",
    "CLAIM-52",
    "STATE-29",
)
@pytest.mark.parametrize(("number", "claim", "power", "usable", "report", "machine", "operation"), SPECIFIED)
def test_each_rule_matches_specification(number, claim, power, usable, report, machine, operation):
    value = Input(claim=claim, power=power, usable=usable)
    assert matching_rule(value).number == number
    assert derive(value) == report
    assert state(value) is machine
    assert next_event(value) is operation


@pytest.mark.requirement("CLAIM-39", "STATE-4")
@pytest.mark.parametrize("claim", [None, PENDING, BOOTING, READY, *DELETING, *ENDED])
@pytest.mark.parametrize(("power", "machine"), [(ON, S.READY), (OFF, S.SHUTDOWN)])
def test_reclaimed_machine_gets_no_operation_regardless_of_claim(claim, power, machine):
    value = Input(
        reclaimed=True, claim=claim, power=power, usable=power is ON, shutdown_pending=True, kubelet_alive=True
    )
    assert matching_rule(value).name is RuleName.RECLAIMED
    assert derive(value) is SlotPhase.RECLAIMED
    assert state(value) is machine
    assert next_event(value) is None


@pytest.mark.requirement("CLAIM-56", "STATE-58")
@pytest.mark.parametrize("claim", [None, *DELETING, *ENDED])
def test_shutdown_in_progress_is_not_triggered_again(claim):
    value = Input(claim=claim, power=ON, shutdown_in_flight=True)
    assert state(value) is S.SHUTTINGDOWN
    assert derive(value) is SlotPhase.DRAINING
    assert next_event(value) is None


@pytest.mark.parametrize("claim", [PENDING, BOOTING, READY])
def test_shutdown_in_progress_does_not_change_state_of_claimed_machine(claim):
    value = Input(claim=claim, power=ON, usable=True, shutdown_in_flight=True)
    assert state(value) is not S.SHUTTINGDOWN


def test_startup_waits_for_running_shutdown_job():
    assert next_event(Input(claim=PENDING, power=OFF, shutdown_in_flight=True)) is None
    assert next_event(Input(claim=PENDING, power=OFF)) is START


@pytest.mark.requirement("CLAIM-57", "STATE-42")
@pytest.mark.parametrize("claim", [*DELETING, *ENDED])
def test_pending_shutdown_makes_off_machine_count_as_on(claim):
    value = Input(claim=claim, power=OFF, shutdown_pending=True)
    assert derive(value) is SlotPhase.DRAINING
    assert state(value) is S.READY
    assert next_event(value) is STOP
    assert not can_finalize_claim(value)
    assert state(Input(claim=claim, power=OFF, shutdown_pending=True, shutdown_in_flight=True)) is S.SHUTTINGDOWN


def test_pending_shutdown_on_slot_counts_without_claim():
    value = Input(claim=None, power=OFF, shutdown_pending=True)
    assert matching_rule(value).name is RuleName.UNCLAIMED_ON
    assert next_event(value) is STOP


@pytest.mark.requirement("CLAIM-60")
@pytest.mark.parametrize("claim", [None, *DELETING, *ENDED])
def test_kubelet_heartbeat_makes_off_machine_count_as_on(claim):
    value = Input(claim=claim, power=OFF, kubelet_alive=True)
    assert derive(value) is SlotPhase.DRAINING
    assert next_event(value) is STOP
    assert not can_finalize_claim(value)


@pytest.mark.parametrize("claim", [PENDING, READY])
def test_pending_shutdown_and_heartbeat_do_not_change_rule_of_active_claim(claim):
    plain = Input(claim=claim, power=OFF)
    needs_shutdown = Input(claim=claim, power=OFF, shutdown_pending=True, kubelet_alive=True)
    assert matching_rule(needs_shutdown) is matching_rule(plain)


@pytest.mark.requirement("CLAIM-179", "STATE-41")
@pytest.mark.parametrize("claim", [*DELETING, *ENDED])
def test_claim_is_released_only_when_power_off_is_confirmed(claim):
    assert not can_finalize_claim(Input(claim=claim, power=OFF))
    assert can_finalize_claim(Input(claim=claim, power=OFF, off_confirmed=True))
    assert not can_finalize_claim(Input(claim=claim, power=ON, off_confirmed=True))
    assert not can_finalize_claim(Input(claim=claim, power=OFF, off_confirmed=True, shutdown_pending=True))


CLAIMS = [
    None,
    *(ClaimInput(phase, deleting=marked, uid="u", name="c") for phase in ClaimPhase for marked in (False, True)),
]
BOOLEAN_INPUTS = [name for name in Input.__slots__ if name not in {"claim", "power", "unrecorded_operation"}]
EVERY_INPUT = [
    Input(claim=claim, power=power, **dict(zip(BOOLEAN_INPUTS, values, strict=True)))
    for claim, power in itertools.product(CLAIMS, PowerState)
    for values in itertools.product((False, True), repeat=len(BOOLEAN_INPUTS))
]
"""All inputs without an unrecorded operation. Random sampling would miss rare ones."""

STATES_BY_PHASE = {
    SlotPhase.OFF: {S.SHUTDOWN},
    SlotPhase.PENDING: {S.SHUTDOWN},
    SlotPhase.BOOTING: {S.STARTINGUP},
    SlotPhase.READY: {S.READY},
    SlotPhase.DRAINING: {S.READY, S.SHUTTINGDOWN},
    SlotPhase.RECLAIMED: {S.READY, S.SHUTDOWN},
}


@pytest.mark.requirement("CLAIM-53", "STATE-29")
def test_every_input_matches_exactly_one_rule():
    for value in EVERY_INPUT:
        assert [entry.number for entry in RULES if entry.matches(value)] == [matching_rule(value).number]


@pytest.mark.requirement("CLAIM-54", "STATE-43")
def test_state_is_always_consistent_with_phase():
    for value in EVERY_INPUT:
        assert state(value) in STATES_BY_PHASE[derive(value)]


@pytest.mark.requirement("CLAIM-54", "STATE-43")
def test_operation_is_always_valid_in_current_state():
    for value in EVERY_INPUT:
        needed = {None: set(S), START: {S.SHUTDOWN}, STOP: {S.READY}}
        assert state(value) in needed[next_event(value)]


@pytest.mark.parametrize(("operation", "expected"), [(START, S.STARTINGUP), (STOP, S.SHUTTINGDOWN)])
def test_unrecorded_operation_keeps_state_transitional_and_blocks_next_operation(operation, expected):
    for claim, power in itertools.product(CLAIMS, PowerState):
        value = Input(claim=claim, power=power, unrecorded_operation=operation)
        assert (state(value), next_event(value)) == (expected, None)
        assert derive(value) is derive(Input(claim=claim, power=power))


@pytest.mark.requirement("STATE-4")
def test_reclaimed_machine_never_gets_power_operation():
    for value in EVERY_INPUT:
        if value.reclaimed:
            assert next_event(value) is None


@pytest.mark.requirement("CLAIM-1", "STATE-1")
def test_startup_requires_pending_claim_and_powered_off_machine():
    for value in EVERY_INPUT:
        if next_event(value) is START:
            assert value.claim is not None
            assert value.claim.phase is ClaimPhase.PENDING
            assert not value.claim.deleting
            assert value.power is OFF


@pytest.mark.requirement("CLAIM-2", "STATE-1")
def test_claimed_machine_is_never_shut_down():
    for value in EVERY_INPUT:
        if next_event(value) is STOP:
            assert value.claim is None or value.claim.deleting or value.claim.phase.terminal
            assert value.power is ON or value.shutdown_pending or value.kubelet_alive


@pytest.mark.requirement("CLAIM-27", "CLAIM-62", "STATE-159")
def test_no_operation_starts_during_another_or_with_conflicting_claims():
    for value in EVERY_INPUT:
        if value.shutdown_in_flight or value.has_duplicate_claims or value.other_job_unfinished:
            assert next_event(value) is None


@pytest.mark.requirement("CLAIM-3", "STATE-2")
def test_unclaimed_machine_that_may_be_on_is_shut_down_unless_blocked():
    for value in EVERY_INPUT:
        unblocked = not (
            value.reclaimed or value.has_duplicate_claims or value.shutdown_in_flight or value.other_job_unfinished
        )
        wanted = value.claim is not None and value.claim.phase.active and not value.claim.deleting
        if unblocked and not wanted and value.counts_as_on:
            assert next_event(value) is STOP


@pytest.mark.requirement("STATE-3")
def test_claim_name_and_uid_do_not_affect_decision():
    for value in EVERY_INPUT:
        if value.claim:
            other = ClaimInput(value.claim.phase, deleting=value.claim.deleting, uid="other", name="other")
            changed = Input(**{name: getattr(value, name) for name in Input.__slots__} | {"claim": other})
            assert (matching_rule(changed), state(changed), next_event(changed)) == (
                matching_rule(value),
                state(value),
                next_event(value),
            )


def test_slot_that_reports_off_has_no_operation():
    for value in EVERY_INPUT:
        if derive(value) is SlotPhase.OFF:
            assert next_event(value) is None


def test_rules_are_numbered_consecutively():
    assert [entry.number for entry in RULES] == list(range(13))
    assert [entry.name for entry in RULES] == list(RuleName)


def test_every_claim_kind_has_rules():
    assert {kind for entry in RULES if not entry.reclaimed for kind in entry.claim_kinds} == set(ClaimKind)
