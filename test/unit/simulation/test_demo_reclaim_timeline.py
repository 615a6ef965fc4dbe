"""Tests for deriving the demo's reclaim timeline from the API server's write log."""

from datetime import UTC, datetime, timedelta

from homelab_simulation.demo.reclaim_timeline import ReclaimStep, reclaim_step_times

START = datetime(2026, 1, 1, 12, tzinfo=UTC)
MANAGER, AGENT, KUBELET = "homelab-autoscaler", "homelab-autoscaler-agent", "kube-sandbox"


def write(seconds, agent, verb, resource, name="desk", kind="MODIFIED", group="", fields=()):
    return {
        "time": (START + timedelta(seconds=seconds)).isoformat(),
        "agent": agent,
        "verb": verb,
        "group": group,
        "resource": resource,
        "subresource": "",
        "namespace": "default",
        "name": name,
        "type": kind,
        "fields": list(fields),
    }


RECLAIM_WRITES = [
    write(0.0, KUBELET, "patch", "nodes", fields=["status.conditions"]),
    write(0.1, AGENT, "patch", "nodes", fields=["metadata.annotations"]),
    write(0.2, MANAGER, "create", "nodereclaims", kind="ADDED", group="infra.homecluster.dev"),
    write(0.3, MANAGER, "patch", "nodes", fields=["metadata.labels.5spot.finos.org/reclaim-agent"]),
    write(0.4, MANAGER, "patch", "nodes", fields=["spec.taints", "spec.unschedulable"]),
    write(0.5, MANAGER, "delete", "pods", name="one"),
    write(0.6, KUBELET, "delete", "pods", name="one", kind="DELETED"),
    write(0.7, MANAGER, "delete", "pods", name="two"),
    write(0.8, MANAGER, "patch", "scheduledmachines", group="5spot.finos.org", fields=["spec.schedule.enabled"]),
    write(0.9, KUBELET, "delete", "pods", name="two", kind="DELETED"),
    write(1.0, MANAGER, "patch", "nodes", fields=["spec.taints"]),
]


def step_offsets(writes):
    return {step: round(at - START.timestamp(), 3) for step, at in reclaim_step_times(writes).items()}


def test_each_step_gets_time_of_write_that_completed_it():
    assert step_offsets(RECLAIM_WRITES) == {
        ReclaimStep.REQUESTED: 0.1,
        ReclaimStep.RECLAIMED: 0.2,
        ReclaimStep.CORDONED: 0.4,
        ReclaimStep.PODS_DELETED: 0.7,
        ReclaimStep.SCHEDULE_DISABLED: 0.8,
        ReclaimStep.PODS_GONE: 0.9,
    }


def test_node_is_not_clear_while_pod_is_terminating():
    assert list(step_offsets(RECLAIM_WRITES[:9])) == [
        ReclaimStep.REQUESTED,
        ReclaimStep.RECLAIMED,
        ReclaimStep.CORDONED,
        ReclaimStep.PODS_DELETED,
        ReclaimStep.SCHEDULE_DISABLED,
    ]


def test_ejection_is_incomplete_until_manager_starts_next_step():
    assert list(step_offsets(RECLAIM_WRITES[:7])) == [
        ReclaimStep.REQUESTED,
        ReclaimStep.RECLAIMED,
        ReclaimStep.CORDONED,
    ]


def test_force_deleting_pod_does_not_move_ejection_time():
    forced = write(10.8, MANAGER, "delete", "pods", name="two", kind="DELETED")
    assert step_offsets([*RECLAIM_WRITES[:9], forced]) == step_offsets(RECLAIM_WRITES) | {ReclaimStep.PODS_GONE: 10.8}


def test_writes_by_other_clients_are_ignored():
    kubectl = [
        write(0, "kubectl", "patch", "nodes", fields=["spec.unschedulable"]),
        write(1, "kubectl", "delete", "pods", name="one"),
    ]
    assert step_offsets(kubectl) == {}
