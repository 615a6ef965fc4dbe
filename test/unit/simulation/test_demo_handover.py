"""The steps by which a machine goes back to its owner, as a log of writes tells them."""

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


HANDOVER = [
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


def after(writes):
    return {step: round(at - START.timestamp(), 3) for step, at in reclaim_step_times(writes).items()}


def test_each_step_is_the_write_that_made_it_true():
    assert after(HANDOVER) == {
        ReclaimStep.REQUESTED: 0.1,
        ReclaimStep.RECLAIMED: 0.2,
        ReclaimStep.CORDONED: 0.4,
        ReclaimStep.PODS_DELETED: 0.7,
        ReclaimStep.SCHEDULE_DISABLED: 0.8,
        ReclaimStep.PODS_GONE: 0.9,
    }


def test_a_machine_is_not_clear_while_a_pod_is_on_its_way_out():
    assert list(after(HANDOVER[:9])) == [
        ReclaimStep.REQUESTED,
        ReclaimStep.RECLAIMED,
        ReclaimStep.CORDONED,
        ReclaimStep.PODS_DELETED,
        ReclaimStep.SCHEDULE_DISABLED,
    ]


def test_who_else_has_to_go_is_not_known_before_the_manager_has_gone_on():
    assert list(after(HANDOVER[:7])) == [ReclaimStep.REQUESTED, ReclaimStep.RECLAIMED, ReclaimStep.CORDONED]


def test_a_pod_that_is_told_a_second_time_to_end_was_told_before():
    forced = write(10.8, MANAGER, "delete", "pods", name="two", kind="DELETED")
    assert after([*HANDOVER[:9], forced]) == after(HANDOVER) | {ReclaimStep.PODS_GONE: 10.8}


def test_what_others_do_to_their_pods_and_nodes_is_no_step():
    kubectl = [
        write(0, "kubectl", "patch", "nodes", fields=["spec.unschedulable"]),
        write(1, "kubectl", "delete", "pods", name="one"),
    ]
    assert after(kubectl) == {}
