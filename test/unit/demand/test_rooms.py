import json

from fit_builders import HOSTNAME, pod, pod_spec

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Group
from homelab_autoscaler.demand.pod_fit.fit import why_unfit
from homelab_autoscaler.demand.pod_fit.pods import DaemonSetSummary
from homelab_autoscaler.demand.pod_fit.rooms import expected_room
from homelab_autoscaler.slot.remembered_node import RememberedNode

INSTANCE_TYPE = "node.kubernetes.io/instance-type"
GPU = "example.com/gpu"
TEMPLATE = {
    "capacity": {"cpu": "8", "memory": "8Gi", GPU: "1"},
    "allocatable": {"cpu": "7"},
    "labels": {"disk": "ssd", INSTANCE_TYPE: "k3s"},
    "taints": [{"key": "described", "effect": "NoSchedule"}],
}


def group(**spec):
    return Group.from_json({"metadata": {"name": "lab", "namespace": "pool"}, "spec": spec})


def taints(*keys):
    return [{"key": key, "effect": "NoSchedule"} for key in keys]


def remembered(**fields):
    return {RememberedNode.annotation: json.dumps({"name": "a", "uid": "old", "allocatable": {"cpu": "4"}, **fields})}


def node(uid="old", labels=None, annotations=None, allocatable=None, **spec):
    metadata = {"name": "a", "uid": uid, "labels": labels or {}, "annotations": annotations or {}}
    return CoreNode.from_json({"metadata": metadata, "spec": spec, "status": {"allocatable": allocatable or {}}})


def taint_keys(room):
    return sorted(taint.key for taint in room.taints)


def test_machine_that_was_never_seen_is_described_by_its_configuration(make_slot):
    slot = make_slot("a", kubernetesNodeName="node-a", nodeCapacity={"memory": "1Gi"}, nodeLabels={"usb": "zigbee"})
    room = expected_room(slot, group(template=TEMPLATE, nodeTaints=taints("pool")), None)
    selector = {HOSTNAME: "node-a", "disk": "ssd", "usb": "zigbee", names.LABEL_GROUP: "lab", names.LABEL_OS: "linux"}
    assert selector.items() <= room.labels.items()
    assert {"cpu": 7000, "memory": 2**30, GPU: 1, "pods": 110}.items() <= room.free.items()
    assert taint_keys(room) == ["described", "pool"]


def test_pod_does_not_fit_on_a_machine_of_unknown_size(make_slot):
    room = expected_room(make_slot("a"), group(), None)
    assert why_unfit(pod().needs, room).message.startswith("has an unknown size: power it on once, or set spec.nodeCap")


def test_remembered_node_replaces_the_template(make_slot):
    slot = make_slot("a", annotations=remembered(architecture="arm64", labels={"rack": "1"}, taints=taints("own")))
    room = expected_room(slot, group(template=TEMPLATE), None)
    assert {names.LABEL_ARCH: "arm64", "rack": "1", INSTANCE_TYPE: "k3s"}.items() <= room.labels.items()
    assert "disk" not in room.labels
    assert (room.free, taint_keys(room)) == ({"cpu": 4000, "pods": 110}, ["own"])


def test_kept_node_replaces_the_record_and_loses_the_taints_of_being_off(make_slot):
    slot = make_slot("a", annotations=remembered(labels={"removed": ""}, taints=taints("removed")))
    off = (names.TAINT_UNREACHABLE, names.TAINT_UNSCHEDULABLE, names.TAINT_TO_BE_DELETED, names.TAINT_DRAINING)
    kept = node(
        labels={HOSTNAME: "a.lan"},
        annotations={names.ANNOTATION_CORDONED_BY: "drain"},
        unschedulable=True,
        taints=taints(*off, "starting", "added"),
    )
    room = expected_room(slot, group(nodeReadinessTaints=taints("starting")), kept)
    assert (room.labels[HOSTNAME], "removed" in room.labels, taint_keys(room)) == ("a.lan", False, ["added"])


def test_cordon_of_a_user_stays(make_slot):
    room = expected_room(make_slot("a"), group(), node(unschedulable=True))
    assert taint_keys(room) == [names.TAINT_UNSCHEDULABLE]


def test_booting_node_is_expected_to_get_its_devices_and_labels_and_to_lose_startup_taints(make_slot):
    slot = make_slot("a", annotations=remembered(allocatable={"cpu": "4", GPU: "1"}, labels={"rack": "1"}))
    room = expected_room(
        slot, group(), node("new", allocatable={"cpu": "6", GPU: "0"}, taints=taints("driver-missing"))
    )
    assert (room.free["cpu"], room.free[GPU], room.labels["rack"], room.taints) == (6000, 1, "1", ())


def test_daemon_sets_are_subtracted_once_and_only_where_they_run(make_slot):
    def daemon_set(name, **spec):
        return DaemonSetSummary.from_json({"metadata": {"name": name}, "spec": {"template": {"spec": spec}}})

    daemon_sets = [
        daemon_set(
            "limits",
            hostNetwork=True,
            containers=[{"resources": {"limits": {"cpu": "1"}}, "ports": [{"containerPort": 80}]}],
        ),
        daemon_set("elsewhere", **pod_spec(nodeSelector={"rack": "2"})),
    ]
    owner = {"apiVersion": "apps/v1", "kind": "DaemonSet", "name": "limits", "uid": "1", "controller": True}
    pods = [pod(metadata={"ownerReferences": [owner]}), pod(status={"phase": "Failed"}), pod(cpu="100m")]
    slot = make_slot("a", nodeCapacity={"cpu": "4", "memory": "8Gi"})
    room = expected_room(slot, group(), None, daemon_sets, pods)
    assert (room.free["cpu"], room.free["pods"]) == (2900, 108)
    assert why_unfit(pod(containers=[{"ports": [{"hostPort": 80}]}]).needs, room).message == "already uses host port 80"
