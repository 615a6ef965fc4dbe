"""Random scenarios that combine features keep every guarantee. See docs/contributing/testing.md for more seeds."""

import pytest
from virtual.combinations.run import run_seed

from homelab_autoscaler.lifecycle import guards
from homelab_autoscaler.lifecycle.operator_state import RunningOperatorState
from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot

pytestmark = pytest.mark.faults


@pytest.mark.requirement("FAULT-144")
@pytest.mark.parametrize("seed", [0, 1, 2])
@pytest.mark.matrix(short=3)
def test_combined_features_keep_every_guarantee(seed):
    result = run_seed(seed)
    assert not result.violations, result.timeline


def replace_shutdown_guard(monkeypatch, guard, replacement):
    assert guard in guards.SHUTDOWN_GUARDS
    mutated = tuple(replacement if entry is guard else entry for entry in guards.SHUTDOWN_GUARDS)
    monkeypatch.setattr(guards, "SHUTDOWN_GUARDS", mutated)


def ignore_owner_when_claim_ends(monkeypatch):
    def guard(inputs):
        return None if inputs.snapshot.owning_claim else guards.powered_on_by_owner(inputs)

    replace_shutdown_guard(monkeypatch, guards.powered_on_by_owner, guard)


def never_hand_over_to_schedule(monkeypatch):
    monkeypatch.setattr(SlotSnapshot, "must_postpone_release", lambda *_: False)
    monkeypatch.setattr(RunningOperatorState, "schedule_request", lambda *_: None)


def skip_adoption_in_freeze(monkeypatch):
    def guard(inputs):
        blocked = guards.frozen(inputs)
        return blocked and (guards.powered_on_by_owner(inputs) or blocked)

    replace_shutdown_guard(monkeypatch, guards.frozen, guard)
