from datetime import UTC, datetime, timedelta

import pytest

from kube_sandbox.controllers.disruption import budget_status

NOW = datetime(2026, 1, 1, tzinfo=UTC)


def pod(name, *, ready=True, phase="Running", deleting=False):
    meta = {"name": name, "namespace": "n", "uid": name, "labels": {"app": "x"}}
    if deleting:
        meta["deletionTimestamp"] = "2026-01-01T00:00:00Z"
    status = {"phase": phase, "conditions": [{"type": "Ready", "status": "True" if ready else "False"}]}
    return {"metadata": meta, "status": status}


def pdb(status=None, **spec):
    meta = {"name": "b", "namespace": "n", "generation": 3}
    return {"metadata": meta, "spec": {"selector": {"matchLabels": {"app": "x"}}, **spec}, "status": status or {}}


def status_counts(result):
    return tuple(result[name] for name in ("expectedPods", "currentHealthy", "desiredHealthy", "disruptionsAllowed"))


@pytest.mark.parametrize(
    ("spec", "scale", "expected"),
    [
        ({"minAvailable": 1}, None, (2, 2, 1, 1)),
        ({"minAvailable": 2}, None, (2, 2, 2, 0)),
        ({"minAvailable": 5}, None, (2, 2, 5, 0)),
        ({"minAvailable": "50%"}, 3, (3, 2, 2, 0)),
        ({"maxUnavailable": 1}, 2, (2, 2, 1, 1)),
        ({"maxUnavailable": "30%"}, 4, (4, 2, 2, 0)),
        ({"maxUnavailable": 9}, 2, (2, 2, 0, 2)),
        ({"maxUnavailable": 1}, 0, (0, 2, 0, 0)),
    ],
)
def test_pdb_status_counts_allowed_disruptions(spec, scale, expected):
    result, _ = budget_status(pdb(**spec), [pod("a"), pod("b")], scale, NOW)
    assert status_counts(result) == expected
    assert result["observedGeneration"] == 3


@pytest.mark.parametrize("unhealthy", [pod("b", ready=False), pod("b", deleting=True), pod("b", phase="Failed")])
def test_unready_deleting_and_failed_pods_are_not_healthy(unhealthy):
    result, _ = budget_status(pdb(minAvailable=1), [pod("a"), unhealthy], None, NOW)
    assert result["currentHealthy"] == 1
    assert result["disruptionsAllowed"] == 0
    assert result["conditions"][0] | {"lastTransitionTime": ""} == {
        "type": "DisruptionAllowed",
        "status": "False",
        "reason": "InsufficientPods",
        "message": "",
        "observedGeneration": 3,
        "lastTransitionTime": "",
    }


def test_evicted_pod_is_not_healthy_before_its_deletion():
    status = {"disruptedPods": {"a": "2026-01-01T00:00:00Z"}}
    result, requeue_after = budget_status(
        pdb(status, minAvailable=1), [pod("a"), pod("b")], None, NOW + timedelta(seconds=30)
    )
    assert status_counts(result) == (2, 1, 1, 0)
    assert result["disruptedPods"] == status["disruptedPods"]
    assert requeue_after == 90.0


def test_disrupted_pod_entry_expires_after_two_minutes():
    status = {"disruptedPods": {"a": "2026-01-01T00:00:00Z", "gone": "2026-01-01T00:00:00Z"}}
    result, requeue_after = budget_status(
        pdb(status, minAvailable=1), [pod("a"), pod("b")], None, NOW + timedelta(minutes=2)
    )
    assert status_counts(result) == (2, 2, 1, 1)
    assert result["disruptedPods"] == {}
    assert requeue_after is None
