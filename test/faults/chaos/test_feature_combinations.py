"""Random scenarios that combine features keep every guarantee. See docs/contributing/testing.md for more seeds."""

from dataclasses import replace

import pytest
from virtual.combinations.run import run_seed

from homelab_autoscaler.controllers.slot import next_claim
from homelab_autoscaler.demand import usage
from homelab_autoscaler.lifecycle.guards import common as common_guards
from homelab_autoscaler.lifecycle.guards import shutdown as shutdown_guards
from homelab_autoscaler.lifecycle.guards import startup as startup_guards
from homelab_autoscaler.lifecycle.guards import table
from homelab_autoscaler.lifecycle.guards.base import Alternative
from homelab_autoscaler.lifecycle.intent import IntentInput
from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
from homelab_autoscaler.maintenance import plan

pytestmark = pytest.mark.faults


@pytest.mark.exhaustive
@pytest.mark.requirement("FAULT-144")
@pytest.mark.parametrize("seed", [*range(11), 446])
def test_combined_features_keep_every_guarantee(seed):
    result = run_seed(seed)
    assert not result.violations, result.timeline


@pytest.mark.slow
@pytest.mark.requirement("FAULT-144")
@pytest.mark.parametrize("seed", [*range(8), 29, 71, 113, 135])
@pytest.mark.matrix
def test_ups_and_wakes_combined_with_other_features_keep_every_guarantee(seed):
    result = run_seed(seed, opt_in=True)
    assert not result.violations, result.timeline


@pytest.mark.exhaustive
@pytest.mark.parametrize("seed", range(2))
def test_keep_off_combined_with_other_features_keeps_every_guarantee(seed):
    result = run_seed(seed, opt_in=True, keep_off=True)
    assert not result.violations, result.timeline


@pytest.mark.exhaustive
def test_same_seed_gives_same_timeline():
    assert run_seed(1).timeline == run_seed(1).timeline


def ignore_owner_when_claim_ends(monkeypatch):
    def check(inputs):
        return None if inputs.snapshot.owning_claim else shutdown_guards.powered_on_by_owner(inputs)

    rows = (
        replace(row, check=check) if row.check is shutdown_guards.powered_on_by_owner else row for row in table.GUARDS
    )
    monkeypatch.setattr(table, "GUARDS", tuple(rows))


def never_hand_over_to_schedule(monkeypatch):
    monkeypatch.setattr(SlotSnapshot, "must_postpone_release", lambda *_: False)
    monkeypatch.setattr(IntentInput, "intents", lambda *_, **__: iter(()))


def skip_adoption_in_freeze(monkeypatch):
    def check(inputs):
        return common_guards.frozen(inputs) and shutdown_guards.powered_on_by_owner(inputs)

    rows = list(table.GUARDS)
    before_freeze = [row.check for row in rows].index(common_guards.frozen)
    rows.insert(before_freeze, table.Guard(check, table.SHUTDOWN, alternative=Alternative.LEAVE_TO_OWNER))
    monkeypatch.setattr(table, "GUARDS", tuple(rows))


@pytest.mark.exhaustive
@pytest.mark.requirement("FAULT-136")
@pytest.mark.parametrize(
    ("mutate", "guarantee", "seeds"),
    [
        (ignore_owner_when_claim_ends, "S13", (0, 4)),
        (never_hand_over_to_schedule, "S14", (3,)),
        (skip_adoption_in_freeze, "R6", (101,)),
    ],
    ids=["owner", "handover", "adoption"],
)
def test_random_scenarios_detect_removed_safeguard(monkeypatch, mutate, guarantee, seeds):
    """If the scenarios have changed, run more seeds with the mutation and pin those that detect it."""
    mutate(monkeypatch)
    seed = next((seed for seed in seeds if guarantee in run_seed(seed).guarantees), None)
    assert seed is not None
    monkeypatch.undo()
    assert run_seed(seed).violations == []


OPT_IN_MUTATIONS = {
    "S15": (table, "GUARDS", tuple(row for row in table.GUARDS if row.check is not startup_guards.power_cut), (71,)),
    "U3": (next_claim, "desired_record", lambda *_: None, (29,)),
    "W1": (usage.Usage, "find_blocking_pods", lambda *_: [], (0,)),
    "W3": (plan, "_pool_blocker", lambda _: "", (7,)),
}
"""By the guarantee that it violates: the attribute to replace, its new value, and the seeds that detect it."""


@pytest.mark.exhaustive
@pytest.mark.requirement("FAULT-136")
@pytest.mark.parametrize("guarantee", OPT_IN_MUTATIONS)
def test_random_scenarios_detect_removed_safeguard_of_ups_or_wakes(monkeypatch, guarantee):
    """The seeds are among those that pass without a mutation."""
    *replacement, seeds = OPT_IN_MUTATIONS[guarantee]
    monkeypatch.setattr(*replacement)
    assert any(guarantee in run_seed(seed, opt_in=True).guarantees for seed in seeds)
