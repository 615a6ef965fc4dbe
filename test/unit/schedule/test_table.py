"""Tests for the ScheduledMachine decision table over every combination of inputs."""

from dataclasses import fields, replace
from itertools import product

import pytest

from homelab_api.fivespot.v1alpha1 import MachinePhase
from homelab_autoscaler.schedule.table import SCHEDULE_RULES, ScheduleAction, ScheduleInput, match_schedule_rule

INPUT_NAMES = [field.name for field in fields(ScheduleInput)]
ALL_INPUTS = [
    ScheduleInput(**dict(zip(INPUT_NAMES, values, strict=True)))
    for values in product((False, True), repeat=len(INPUT_NAMES))
]
POSSIBLE_INPUTS = [
    facts for facts in ALL_INPUTS if (facts.child or not facts.going) and (facts.held or not facts.returning)
]
"""Only an existing machine can be shutting down, and only a reclaimed machine can be returning."""
WITHOUT_RECLAIM_REQUEST = [facts for facts in POSSIBLE_INPUTS if not facts.reclaim]
"""Inputs without a reclaim request, which would take precedence over everything else."""
REMOVAL_STEPS = {ScheduleAction.REMOVE, ScheduleAction.KILL, ScheduleAction.END, ScheduleAction.FINISH_REMOVAL}


def steps_where(predicate):
    return {match_schedule_rule(inputs).action for inputs in WITHOUT_RECLAIM_REQUEST if predicate(inputs)}


@pytest.mark.requirement("RECLAIM-22")
def test_reclaim_request_takes_precedence_over_all_other_inputs():
    assert {match_schedule_rule(inputs).action for inputs in POSSIBLE_INPUTS if inputs.reclaim} == {
        ScheduleAction.RECLAIM
    }


@pytest.mark.requirement("SCHEDULE-7", "CHANGE-2")
def test_every_input_combination_matches_a_rule():
    assert len(ALL_INPUTS) == 2 ** len(INPUT_NAMES)
    for inputs in ALL_INPUTS:
        assert match_schedule_rule(inputs) in SCHEDULE_RULES


@pytest.mark.requirement("SCHEDULE-7", "CHANGE-2")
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
        assert not inputs.held or inputs.returning
        blockers = ("kill_switch", "deleting", "unreadable", "child", "on_demand", "skipped")
        assert [name for name in blockers if getattr(inputs, name)] == []


def test_running_machine_is_kept_during_open_window():
    assert steps_where(lambda inputs: inputs.open and inputs.child and not inputs.going and not inputs.held) == {
        ScheduleAction.MAINTAIN
    }


@pytest.mark.requirement("SCHEDULE-12")
def test_invalid_schedule_changes_nothing_unless_user_intervenes():
    unreadable = steps_where(
        lambda inputs: inputs.unreadable and inputs.enabled and not inputs.deleting and not inputs.kill_switch
    )
    assert unreadable == {ScheduleAction.REPORT_INVALID}
    assert ScheduleAction.END in steps_where(lambda inputs: inputs.unreadable and not inputs.enabled)


def test_reclaimed_machine_is_neither_created_nor_maintained():
    held = steps_where(lambda inputs: inputs.held and not inputs.returning and not inputs.deleting)
    assert not held & {ScheduleAction.CREATE, ScheduleAction.MAINTAIN, ScheduleAction.WAIT}


def test_machine_is_removed_when_schedule_is_closed():
    """A machine is removed if its window is closed or its schedule is disabled, killed or deleted.

    Reclaimed machines are the exception.
    """
    closed = steps_where(lambda inputs: inputs.child and not inputs.open and not inputs.unreadable and not inputs.held)
    assert closed <= REMOVAL_STEPS


def test_every_rule_has_title_action_and_known_phases_and_inputs():
    for entry in SCHEDULE_RULES:
        assert entry.title.endswith("."), entry
        assert entry.effect, entry
        assert set(entry.phases) <= set(MachinePhase), entry
        assert entry.when.keys() <= {*INPUT_NAMES, "open", "due"}, entry


def test_inputs_default_to_enabled_schedule_without_blockers():
    assert match_schedule_rule(ScheduleInput()).action is ScheduleAction.IDLE
    assert match_schedule_rule(ScheduleInput(in_window=True)).action is ScheduleAction.CREATE
    assert match_schedule_rule(ScheduleInput(in_window=True, held=True)).action is ScheduleAction.STAY_RECLAIMED
    assert match_schedule_rule(ScheduleInput(in_window=True, child=True)).action is ScheduleAction.MAINTAIN
