import pytest

from kube_sandbox.apimachinery.taints import toleration_seconds
from kube_sandbox.controllers.node_lifecycle import desired_taints

NOW = "2026-01-01T00:00:00Z"


def node(ready=None, taints=(), *, unschedulable=False, **conditions):
    entries = [{"type": kind, "status": value} for kind, value in conditions.items()]
    if ready is not None:
        entries.append({"type": "Ready", "status": ready})
    return {
        "metadata": {"name": "n"},
        "spec": {"taints": list(taints), "unschedulable": unschedulable},
        "status": {"conditions": entries},
    }


def keys_and_effects(taints):
    return [(taint["key"].rpartition("/")[2], taint["effect"]) for taint in taints]


@pytest.mark.parametrize(
    ("given_node", "taints"),
    [
        (node("True"), []),
        (node("False"), [("not-ready", "NoSchedule"), ("not-ready", "NoExecute")]),
        (node("Unknown"), [("unreachable", "NoSchedule"), ("unreachable", "NoExecute")]),
        (node("True", unschedulable=True), [("unschedulable", "NoSchedule")]),
        (node("True", MemoryPressure="True", DiskPressure="False"), [("memory-pressure", "NoSchedule")]),
    ],
)
def test_conditions_and_cordon_become_taints(given_node, taints):
    assert keys_and_effects(desired_taints(given_node, NOW)) == taints


def test_unreachable_taints_are_removed_when_node_is_ready():
    before = desired_taints(node("Unknown"), NOW)
    assert desired_taints(node("True", taints=before), NOW) == []


def test_unrelated_taints_are_kept():
    mine = {"key": "example.dev/mine", "effect": "NoExecute"}
    before = [mine, *desired_taints(node("False"), NOW)]
    assert desired_taints(node("True", taints=before), NOW) == [mine]


def test_existing_taint_keeps_time_added():
    before = desired_taints(node("False"), NOW)
    assert desired_taints(node("False", taints=before), "2027-01-01T00:00:00Z") == before


def test_initial_not_ready_taint_stays_until_first_status():
    given = [{"key": "node.kubernetes.io/not-ready", "effect": "NoSchedule"}]
    assert desired_taints(node(taints=given), NOW) == given
    assert desired_taints(node("True", taints=given), NOW) == []


@pytest.mark.parametrize(
    ("tolerations", "seconds"),
    [
        ([], 0.0),
        ([{"operator": "Exists"}], None),
        ([{"key": "k", "operator": "Exists", "tolerationSeconds": 300}], 300.0),
        ([{"key": "k", "operator": "Exists", "tolerationSeconds": -5}], 0.0),
        ([{"key": "k", "operator": "Exists", "tolerationSeconds": 300}, {"operator": "Exists"}], 300.0),
        ([{"key": "other", "operator": "Exists"}], 0.0),
    ],
)
def test_eviction_delay_follows_toleration_seconds(tolerations, seconds):
    assert toleration_seconds([{"key": "k", "effect": "NoExecute"}], tolerations) == seconds


def test_shortest_toleration_applies_with_several_taints():
    taints = [{"key": "a", "effect": "NoExecute"}, {"key": "b", "effect": "NoExecute"}]
    tolerations = [
        {"key": "a", "operator": "Exists", "tolerationSeconds": 60},
        {"key": "b", "operator": "Exists", "tolerationSeconds": 10},
    ]
    assert toleration_seconds(taints, tolerations) == 10.0


def test_no_schedule_taint_does_not_evict():
    assert toleration_seconds([{"key": "k", "effect": "NoSchedule"}], []) is None
