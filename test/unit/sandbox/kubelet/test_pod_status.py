from datetime import UTC, datetime

import pytest

from kube_sandbox.kubelet.pod_status import ContainerState, pod_phase, pod_status
from kube_sandbox.kubelet.runtime import ContainerExit

NOW = datetime(2026, 1, 1, tzinfo=UTC)


def state(code=None, *, waiting=False, ready=False, restarts=0):
    result = ContainerState("c", waiting=("ContainerCreating", "") if waiting else None, ready=ready, restarts=restarts)
    result.started_at = NOW
    result.exit = ContainerExit(code, NOW) if code is not None else None
    return result


@pytest.mark.parametrize(
    ("policy", "states", "phase"),
    [
        ("Never", [state(waiting=True)], "Pending"),
        ("Never", [state()], "Running"),
        ("Never", [state(0)], "Succeeded"),
        ("Never", [state(1)], "Failed"),
        ("Never", [state(0), state()], "Running"),
        ("Never", [state(0), state(2)], "Failed"),
        ("OnFailure", [state(0)], "Succeeded"),
        ("OnFailure", [state(1)], "Running"),
        ("Always", [state(0)], "Running"),
        ("Always", [state(waiting=True, restarts=1)], "Running"),
    ],
)
def test_the_phase_follows_from_containers_and_restart_policy(policy, states, phase):
    assert pod_phase(policy, states, stopping=False) == phase


@pytest.mark.parametrize(("code", "phase"), [(0, "Succeeded"), (137, "Failed")])
def test_stopped_pod_terminates_regardless_of_restart_policy(code, phase):
    assert pod_phase("Always", [state(code)], stopping=True) == phase


def status(pod, states, phase="Running", init=()):
    return pod_status(pod, states, list(init), phase=phase, address="10.0.0.1", now=NOW)


def conditions(result):
    return {item["type"]: item["status"] for item in result["conditions"]}


def test_a_pod_is_ready_when_all_its_containers_are():
    assert conditions(status({}, [state(ready=True), state(ready=True)]))["Ready"] == "True"
    result = status({}, [state(ready=True), state()])
    assert conditions(result)["Ready"] == "False"
    assert result["conditions"][-1]["message"] == "containers with unready status: [c]"


def test_succeeded_pod_has_pod_completed_reason():
    result = status({}, [state(0)], phase="Succeeded")
    assert result["conditions"][-1]["reason"] == "PodCompleted"
    terminated = result["containerStatuses"][0]["state"]["terminated"]
    assert (terminated["exitCode"], terminated["reason"]) == (0, "Completed")


def test_unchanged_condition_keeps_transition_time():
    before = "2025-01-01T00:00:00Z"
    pod = {
        "status": {
            "conditions": [{"type": "Ready", "status": "False", "lastTransitionTime": before}],
            "startTime": before,
        }
    }
    result = status(pod, [state()])
    assert result["conditions"][-1]["lastTransitionTime"] == before
    assert result["startTime"] == before


def test_a_pod_waits_for_its_init_containers():
    result = status({}, [state(waiting=True)], phase="Pending", init=[state(1)])
    assert conditions(result)["Initialized"] == "False"
    assert len(result["initContainerStatuses"]) == 1


def test_restarted_container_reports_last_state():
    restarted = state(restarts=1)
    restarted.last_exit = ContainerExit(3, NOW)
    entry = status({}, [restarted])["containerStatuses"][0]
    assert entry["restartCount"] == 1
    assert entry["lastState"]["terminated"]["exitCode"] == 3
