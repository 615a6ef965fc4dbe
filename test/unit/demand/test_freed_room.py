"""Which pending pods wait for the room of terminating pods."""

from datetime import UTC, datetime, timedelta

import pytest
from fit_builders import HOSTNAME, anti_affinity, pending, pod

from homelab_api.core import CoreNode
from homelab_api.meta import format_time
from homelab_autoscaler.demand.cluster import ClusterView
from homelab_autoscaler.demand.freed_room import FreedRoom, RoomWait
from homelab_autoscaler.demand.pod_fit.pods import PodSummary

NOW = datetime(2026, 3, 4, 9, tzinfo=UTC)
GPU = {"resources": {"nvidia.com/gpu": "1"}}
PORT = {"containers": [{"name": "c", "ports": [{"containerPort": 80, "hostPort": 80}]}]}
DRA = {"resourceClaims": [{"name": "gpu", "resourceClaimTemplateName": "gpu"}]}
VOLUME = {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}


def at(seconds):
    return NOW + timedelta(seconds=seconds)


def old(name="old", gone_in=30, **spec):
    metadata = {"uid": name, "labels": {"app": "web"}, "deletionTimestamp": format_time(at(gone_in))}
    return pod(name, metadata=metadata, nodeName="n", **spec)


def new(name="new", age=0, **spec):
    condition = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}
    status = {"conditions": [{**condition, "lastTransitionTime": format_time(at(-age))}]}
    return pending(name, metadata={"uid": name, "labels": {"app": "web"}}, status=status, **spec)


def waits(leaving, arriving, ready="True", earlier=None, **node_spec):
    """Return for how many seconds each pod waits for the node n, which has 4 CPUs and a GPU."""
    allocatable = {"cpu": "4", "memory": "8Gi", "pods": "110", "nvidia.com/gpu": "1"}
    status = {"conditions": [{"type": "Ready", "status": ready}], "allocatable": allocatable}
    node = CoreNode.from_json(
        {"metadata": {"name": "n", "labels": {HOSTNAME: "n"}}, "spec": node_spec, "status": status}
    )
    view = ClusterView({CoreNode: [node], PodSummary: [*leaving, *(entry.pod for entry in arriving)]})
    return {
        uid: (wait.until - NOW).seconds for uid, wait in FreedRoom(view, NOW).assign(arriving, earlier or {}).items()
    }


@pytest.mark.parametrize("spec", [{"cpu": 3}, {"memory": "5Gi"}, GPU, PORT, anti_affinity(), DRA, VOLUME], ids=str)
def test_one_of_two_pods_gets_the_room_of_one_predecessor(spec):
    assert waits([old(priority=1, **spec)], [new("second", **spec), new("first", age=1, **spec)]) == {"first": 40}


def test_large_pod_leaves_room_for_several_small_ones():
    assert list(waits([old(cpu=4)], [new(name, cpu=2) for name in "abc"])) == ["a", "b"]


@pytest.mark.parametrize(
    ("leaving", "arriving", "node"),
    [
        pytest.param(old(cpu=4), new(cpu=5), {}, id="too little room"),
        pytest.param(old(cpu=4, gone_in=-10), new(), {}, id="stuck"),
        pytest.param(old(cpu=4), new(), {"ready": "Unknown"}, id="node is down"),
        pytest.param(old(cpu=4), new(), {"unschedulable": True}, id="node is cordoned"),
        pytest.param(old(cpu=4), new(age=120), {}, id="others keep taking the room"),
        pytest.param(old(cpu=2), new(), {}, id="rejected for another reason"),
    ],
)
def test_pod_does_not_wait(leaving, arriving, node):
    assert waits([leaving], [arriving], **node) == {}


def test_long_grace_period_is_capped():
    assert waits([old(cpu=4, gone_in=3600)], [new(age=20)]) == {"new": 100}


@pytest.mark.parametrize(("left", "expected"), [(30, {"new": 10}), (4, {"new": 4}), (0, {})])
def test_scheduler_gets_a_moment_after_the_predecessor_is_gone(left, expected):
    assert waits([], [new()], earlier={"new": RoomWait("n", at(left))}) == expected
