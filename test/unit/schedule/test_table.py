"""Tests for the ScheduledMachine decision table over every combination of inputs."""

from dataclasses import fields, replace
from itertools import product

from homelab_api.fivespot.v1beta1 import MachinePhase
from homelab_autoscaler.schedule.table import SCHEDULE_RULES, ScheduleAction, ScheduleInput, match_schedule_rule

INPUT_NAMES = [field.name for field in fields(ScheduleInput)]
ALL_INPUTS = [
    ScheduleInput(**dict(zip(INPUT_NAMES, values, strict=True)))
    for values in product((False, True), repeat=len(INPUT_NAMES))
]
POSSIBLE_INPUTS = [
    inputs
    for inputs in ALL_INPUTS
    if (inputs.exists or not inputs.terminating) and (inputs.reclaimed or not inputs.returning)
]
"""Only an existing machine can be shutting down, and only a reclaimed machine can be returning."""
WITHOUT_RECLAIM_REQUEST = [inputs for inputs in POSSIBLE_INPUTS if not inputs.reclaim_requested]
"""Inputs without a reclaim request, which would take precedence over everything else."""
REMOVAL_ACTIONS = {
    ScheduleAction.REMOVE_FOR_DELETION,
    ScheduleAction.REMOVE_FOR_KILL_SWITCH,
    ScheduleAction.REMOVE_AFTER_GRACE_PERIOD,
    ScheduleAction.CONTINUE_REMOVAL,
}


def actions_where(predicate):
    return {match_schedule_rule(inputs).action for inputs in WITHOUT_RECLAIM_REQUEST if predicate(inputs)}


def test_reclaim_request_takes_precedence_over_all_other_inputs():
    assert {match_schedule_rule(inputs).action for inputs in POSSIBLE_INPUTS if inputs.reclaim_requested} == {
        ScheduleAction.RECLAIM
    }


def test_every_input_combination_matches_a_rule():
    assert len(ALL_INPUTS) == 2 ** len(INPUT_NAMES)
    for inputs in ALL_INPUTS:
        assert match_schedule_rule(inputs) in SCHEDULE_RULES


def test_every_rule_is_reachable():
    assert {match_schedule_rule(inputs).number for inputs in POSSIBLE_INPUTS} == {
        entry.number for entry in SCHEDULE_RULES
    }


def test_every_input_affects_some_decision():
    """For each input, there is a combination in which flipping it selects a different rule."""
    for name in INPUT_NAMES:
        assert any(
            match_schedule_rule(inputs) is not match_schedule_rule(replace(inputs, **{name: not getattr(inputs, name)}))
            for inputs in POSSIBLE_INPUTS
        ), name


def test_machine_is_created_only_in_open_window_without_blockers():
    creating = [inputs for inputs in POSSIBLE_INPUTS if match_schedule_rule(inputs).action is ScheduleAction.CREATE]
    assert creating
    for inputs in creating:
        assert inputs.enabled
        assert inputs.in_window
        assert not inputs.reclaimed or inputs.returning
        blockers = ("kill_switch", "deleting", "unreadable", "exists", "on_demand")
        assert [name for name in blockers if getattr(inputs, name)] == []


def test_running_machine_is_kept_during_open_window():
    assert actions_where(
        lambda inputs: inputs.open and inputs.exists and not inputs.terminating and not inputs.reclaimed
    ) == {ScheduleAction.MAINTAIN}


def test_invalid_schedule_changes_nothing_unless_user_intervenes():
    unreadable = actions_where(
        lambda inputs: inputs.unreadable and inputs.enabled and not inputs.deleting and not inputs.kill_switch
    )
    assert unreadable == {ScheduleAction.REPORT_INVALID}
    assert ScheduleAction.REMOVE_AFTER_GRACE_PERIOD in actions_where(
        lambda inputs: inputs.unreadable and not inputs.enabled
    )


def test_reclaimed_machine_is_neither_created_nor_maintained():
    actions = actions_where(lambda inputs: inputs.reclaimed and not inputs.returning and not inputs.deleting)
    assert not actions & {ScheduleAction.CREATE, ScheduleAction.MAINTAIN, ScheduleAction.WAIT}


def test_machine_is_removed_when_schedule_is_closed():
    """A machine is removed if its window is closed or its schedule is disabled, killed or deleted.

    Reclaimed machines are the exception.
    """
    closed = actions_where(
        lambda inputs: inputs.exists and not inputs.open and not inputs.unreadable and not inputs.reclaimed
    )
    assert closed <= REMOVAL_ACTIONS


def test_every_rule_has_known_phases_and_inputs():
    for entry in SCHEDULE_RULES:
        assert set(entry.phases) <= set(MachinePhase), entry
        assert entry.when.keys() <= {*INPUT_NAMES, "open", "due"}, entry


def test_inputs_default_to_enabled_schedule_without_blockers():
    assert match_schedule_rule(ScheduleInput()).action is ScheduleAction.IDLE
    assert match_schedule_rule(ScheduleInput(in_window=True)).action is ScheduleAction.CREATE
    assert match_schedule_rule(ScheduleInput(in_window=True, reclaimed=True)).action is ScheduleAction.STAY_RECLAIMED
    assert match_schedule_rule(ScheduleInput(in_window=True, exists=True)).action is ScheduleAction.MAINTAIN
