"""The table of a ScheduledMachine, over every combination of its facts."""

from dataclasses import fields, replace
from itertools import product

import pytest

from homelab_api.fivespot.v1alpha1 import MachinePhase
from homelab_autoscaler.schedule.table import SCHEDULE_RULES, ScheduleAction, ScheduleInput, match_schedule_rule

NAMES = [field.name for field in fields(ScheduleInput)]
EVERY = [ScheduleInput(**dict(zip(NAMES, values, strict=True))) for values in product((False, True), repeat=len(NAMES))]
POSSIBLE = [facts for facts in EVERY if (facts.child or not facts.going) and (facts.held or not facts.returning)]
"""What is on its way out is there, and who gives a machine back has it."""
UNASKED = [facts for facts in POSSIBLE if not facts.reclaim]
"""No owner asks for the machine: that comes before everything else."""
REMOVES = {ScheduleAction.REMOVE, ScheduleAction.KILL, ScheduleAction.END, ScheduleAction.FINISH_REMOVAL}


def steps(holds):
    return {match_schedule_rule(facts).action for facts in UNASKED if holds(facts)}


@pytest.mark.requirement("RECLAIM-22")
def test_a_machine_whose_owner_asks_for_it_is_given_back_whatever_else_is_said():
    assert {match_schedule_rule(facts).action for facts in POSSIBLE if facts.reclaim} == {ScheduleAction.RECLAIM}


@pytest.mark.requirement("SCHEDULE-7", "CHANGE-2")
def test_every_combination_of_facts_has_a_row():
    assert len(EVERY) == 2 ** len(NAMES)
    for facts in EVERY:
        assert match_schedule_rule(facts) in SCHEDULE_RULES


@pytest.mark.requirement("SCHEDULE-7", "CHANGE-2")
def test_every_row_is_reached():
    assert {match_schedule_rule(facts).number for facts in POSSIBLE} == {entry.number for entry in SCHEDULE_RULES}


def test_every_fact_decides_something():
    """Each fact has a combination in which turning it around leads to another row."""
    for name in NAMES:
        assert any(
            match_schedule_rule(facts) is not match_schedule_rule(replace(facts, **{name: not getattr(facts, name)}))
            for facts in POSSIBLE
        ), name


def test_a_machine_is_asked_for_only_in_an_open_window_that_wants_it():
    asked = [facts for facts in POSSIBLE if match_schedule_rule(facts).action is ScheduleAction.CREATE]
    assert asked
    for facts in asked:
        assert facts.enabled
        assert facts.in_window
        assert not facts.held or facts.returning
        against = ("kill_switch", "deleting", "unreadable", "child", "on_demand", "skipped")
        assert [name for name in against if getattr(facts, name)] == []


def test_a_machine_that_serves_in_an_open_window_is_never_sent_away():
    assert steps(lambda facts: facts.open and facts.child and not facts.going and not facts.held) == {
        ScheduleAction.MAINTAIN
    }


@pytest.mark.requirement("SCHEDULE-12")
def test_while_a_schedule_cannot_be_read_nothing_begins_or_ends_but_by_a_persons_word():
    unreadable = steps(
        lambda facts: facts.unreadable and facts.enabled and not facts.deleting and not facts.kill_switch
    )
    assert unreadable == {ScheduleAction.REPORT_INVALID}
    assert ScheduleAction.END in steps(lambda facts: facts.unreadable and not facts.enabled)


def test_a_machine_that_is_with_its_owner_is_neither_asked_for_nor_served():
    held = steps(lambda facts: facts.held and not facts.returning and not facts.deleting)
    assert not held & {ScheduleAction.CREATE, ScheduleAction.MAINTAIN, ScheduleAction.WAIT}


def test_no_machine_is_left_where_none_may_be():
    """Outside its window, switched off, killed or deleted: what is there is removed, unless its owner has it."""
    closed = steps(lambda facts: facts.child and not facts.open and not facts.unreadable and not facts.held)
    assert closed <= REMOVES


def test_every_row_has_a_title_an_action_and_known_phases_and_inputs():
    for entry in SCHEDULE_RULES:
        assert entry.title.endswith("."), entry
        assert entry.effect, entry
        assert set(entry.phases) <= set(MachinePhase), entry
        assert entry.when.keys() <= {*NAMES, "open", "due"}, entry


def test_facts_default_to_an_enabled_schedule_without_obstacles():
    assert match_schedule_rule(ScheduleInput()).action is ScheduleAction.IDLE
    assert match_schedule_rule(ScheduleInput(in_window=True)).action is ScheduleAction.CREATE
    assert match_schedule_rule(ScheduleInput(in_window=True, held=True)).action is ScheduleAction.STAY_RECLAIMED
    assert match_schedule_rule(ScheduleInput(in_window=True, child=True)).action is ScheduleAction.MAINTAIN
