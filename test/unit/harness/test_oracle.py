"""The comparison of a faulted run with a clean run ignores the order of a Node's taints, but not their content."""

import pytest
from harness.faults.injector import NameNormalizer
from harness.faults.oracle import RunOutcome, comparable_state

GPU = {"key": "dedicated", "value": "gpu", "effect": "NoSchedule"}
UNREACHABLE = {"key": "node.kubernetes.io/unreachable", "effect": "NoSchedule"}


def outcome(*taints):
    state = comparable_state({"spec": {"taints": list(taints)}}, "node m ", NameNormalizer("lab"))
    return RunOutcome(state, counts={}, ledger=[])


def test_order_of_taints_is_ignored():
    assert outcome(UNREACHABLE, GPU).differences(outcome(GPU, UNREACHABLE)) == []


@pytest.mark.parametrize(
    "taints",
    [[], [GPU | {"value": "cpu"}], [GPU | {"effect": "NoExecute"}], [GPU | {"effect": "NoExecute"}, GPU]],
    ids=["missing", "other value", "other effect", "second effect"],
)
def test_changed_taint_is_reported(taints):
    differences = outcome(UNREACHABLE, *taints).differences(outcome(GPU, UNREACHABLE))

    assert differences
    assert all(line.startswith("state node m spec.taints.dedicated:") for line in differences)
