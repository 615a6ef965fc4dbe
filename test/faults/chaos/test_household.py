"""A simulated person uses the pools of the examples. See docs/contributing/testing.md for more seeds."""

import random

import pytest
from virtual.activity import ACTIVITY_CHECK
from virtual.cluster import NAMESPACE
from virtual.combinations.household import scenario
from virtual.combinations.household.computer import Fault
from virtual.combinations.household.network import Network
from virtual.combinations.household.person import Household
from virtual.combinations.run import run_household
from virtual.runner import FaultyCluster

from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Node, Reason
from homelab_autoscaler.claim.take_back import TakeBack
from homelab_autoscaler.lifecycle.rules import requests
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults


@pytest.fixture
def original_actions(monkeypatch):
    """Keep the actions with which a seed was chosen. Any further action gives the seed a different timeline."""
    monkeypatch.setattr(scenario, "_HARD_SHUTDOWNS", {})


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.parametrize(
    ("example", "seed"),
    [
        ("gaming-pc", 97),
        ("gaming-pc", 132),
        ("ollama", 178),
        ("ci-runners", 201),
        ("gaming-pc", 262),
        ("nas", 92),
        ("hypervisor", 139),
    ],
)
def test_household_keeps_every_rule(example, seed, original_actions):
    result = run_household(seed, [example])
    assert not result.violations, result.timeline


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("example", "seed"),
    [
        pytest.param("gaming-pc", 34322, id="a booting claim with a kept Node"),
        pytest.param("ci-runners", 34313, id="a blocked drain of a machine that has lost power"),
        pytest.param("backup", 0, id="an unconfirmed shutdown after a claim that was never ready"),
        pytest.param("hypervisor", 34283, id="a startup that becomes possible together with a wake"),
        pytest.param("hypervisor", 34315, id="a pod for a guest whose host is unavailable"),
    ],
)
def test_wanted_machine_is_woken_without_a_loop_or_a_second_job(example, seed, original_actions):
    result = run_household(seed, [example])
    assert not result.violations, result.timeline


@pytest.mark.exhaustive
def test_same_seed_gives_same_timeline():
    assert run_household(10).timeline == run_household(10).timeline


@pytest.fixture
def household():
    with FaultyCluster(None, 0, armed=False) as cluster:
        household = Household(cluster, random.Random(0))
        with Network(household).installed():
            household.apply_example("backup")
            yield household


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("actions", "is_on"),
    [
        ((Household.claim, Household.start_script, Household.unclaim), True),
        ((Household.deploy, Household.pull_power_cord), True),
        ((Household.deploy, Household.delete_workloads, Household.shut_down), False),
    ],
    ids=["auto during a script", "power loss under a pod", "shutdown during the idle timeout"],
)
def test_machine_is_on_only_while_a_waking_request_remains(household, monkeypatch, actions, is_on):
    monkeypatch.setattr(household._rng, "choice", max)  # The longest claim and the longest script.
    (computer,), (judge,) = household.machines, household.judges.values()
    for action in actions:
        assert household.act(action, computer)
        household.run(30)
    household.run(1200)
    assert not judge.violations
    assert computer.is_up is is_on


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("deploy", "rules"), [(Household.deploy, {"rule 2"}), (Household.deploy_with_pdb, {"rule 1", "rule 3"})]
)
def test_judge_detects_an_operator_that_never_takes_a_machine_back(household, monkeypatch, deploy, rules):
    find = requests.find_requests
    monkeypatch.setattr(requests, "find_requests", lambda inputs: find(inputs) if inputs.snapshot.live_claim else [])
    monkeypatch.setattr(TakeBack, "is_possible", False)
    (computer,), (judge,) = household.machines, household.judges.values()
    assert household.act(deploy, computer)
    household.run(300)
    household.cluster.delete_claim(household.cluster.claims()[-1], Reason.IDLE)
    household.run(300)
    judge.check_end()
    assert judge.violations.keys() == rules


@pytest.mark.exhaustive
@pytest.mark.parametrize("is_asked", [True, False])
def test_judge_detects_an_operator_that_does_not_ask_the_machine(household, is_asked):
    cluster, (computer,), (judge,) = household.cluster, household.machines, household.judges.values()
    computer.slot["activityCheck"] = ACTIVITY_CHECK
    check = MergePatch({"spec": {"activityCheck": ACTIVITY_CHECK if is_asked else None}})
    cluster.client.patch(Node, computer.name, NAMESPACE, check)
    for action in (Household.log_in, Household.unclaim):
        assert household.act(action, computer)
        household.run(60)
    assert list(judge.violations) == ([] if is_asked else ["rule 4"])


@pytest.mark.exhaustive
def test_judge_detects_a_pod_that_arrives_before_a_late_power_off(household):
    cluster, (computer,), (judge,) = household.cluster, household.machines, household.judges.values()
    computer.fault = Fault.LATE
    for action in (Household.unclaim, Household.deploy):
        assert household.act(action, computer)
        household.run(200)
    assert not judge.violations
    cluster.kill_operator()
    uncordon = MergePatch({"spec": {"unschedulable": None, "taints": None}})
    cluster.client.patch(CoreNode, f"node-{computer.name}", None, uncordon)
    household.run(20)
    assert judge.violations.keys() == {"rule 0"}
