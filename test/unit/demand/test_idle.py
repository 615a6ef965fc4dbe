"""Which pods need their machine, and what else keeps an idle machine on."""

from collections import defaultdict
from datetime import UTC, datetime, timedelta

import pytest

from homelab_api import names
from homelab_api.core import CoreNode, PersistentVolume, PersistentVolumeClaim
from homelab_api.core.policy import PodDisruptionBudget
from homelab_api.meta import format_time
from homelab_api.partial import from_stored_json
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.demand.cluster import ClusterView
from homelab_autoscaler.demand.idle import plan_releases
from homelab_autoscaler.demand.pod_fit.pods import PodSummary
from homelab_autoscaler.settings import Settings
from homelab_autoscaler.slot.moved_pods import MovedPods
from homelab_autoscaler.slot.node_protection import NodeProtection

NOW = datetime(2026, 3, 4, 9, tzinfo=UTC)
SAFE = names.ANNOTATION_SAFE_TO_EVICT
SCRATCH = [{"name": "scratch", "emptyDir": {}}]
NO_ROOM = "fits on no other ready node"


def ago(minutes):
    return format_time(NOW - timedelta(minutes=minutes))


def make(kind, name, metadata=None, **body):
    return kind.from_json({"metadata": {"name": name, "namespace": "lab", "uid": name, **(metadata or {})}, **body})


def node(name, ready="True", metadata=None, **spec):
    status = {"conditions": [{"type": "Ready", "status": ready}], "allocatable": {"cpu": "4", "pods": "110"}}
    labels = {names.LABEL_HOSTNAME: name}
    return make(CoreNode, name, {"namespace": "", "labels": labels, **(metadata or {})}, spec=spec, status=status)


def slot(name, group="pool", annotations=None):
    spec = {"kubernetesNodeName": name, "startupPodSpec": {"image": "on"}, "shutdownPodSpec": {"image": "off"}}
    return make(Node, name, {"labels": {names.LABEL_GROUP: group}, "annotations": annotations or {}}, spec=spec)


def claim(name, call="WakeOnDemand", metadata=None, idle_minutes=60, ready_minutes=90, **spec):
    idle = {"type": "Idle", "status": "True", "reason": "NotNeeded", "lastTransitionTime": ago(idle_minutes)}
    spec |= {"slotRef": {"name": name}, "request": {"call": call, "group": "pool"}}
    status = {"phase": "ready", "readyAt": ago(ready_minutes), "conditions": [idle]}
    return make(NodeClaim, name, metadata, spec=spec, status=status)


def released(name, minutes):
    return claim(
        name, metadata={"deletionTimestamp": ago(minutes), "annotations": {names.ANNOTATION_END_REASON: "Idle"}}
    )


def pod(name="web", on="m", owner="ReplicaSet", cpu="1", metadata=None, status=None, **spec):
    owners = [{"apiVersion": "apps/v1", "kind": owner, "name": "o", "uid": "o", "controller": True}] if owner else []
    metadata = {"ownerReferences": owners, "labels": {"app": "web"}, "creationTimestamp": ago(30), **(metadata or {})}
    spec |= {"nodeName": on, "containers": [{"name": "c", "resources": {"requests": {"cpu": cpu}}}]}
    return make(PodSummary, name, metadata, spec=spec, status=status or {"phase": "Running"})


def pending(nominated="", **fields):
    conditions = [{"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}]
    return pod(on="", status={"conditions": conditions, "nominatedNodeName": nominated}, **fields)


def annotated(key, value, **fields):
    return pod(metadata={"annotations": {key: value}}, **fields)


def pdb(allowed, name="pdb", app="web", metadata=None):
    spec = {"selector": {"matchLabels": {"app": app}}}
    return make(PodDisruptionBudget, name, metadata, spec=spec, status={"disruptionsAllowed": allowed})


def unreadable_pdb():
    body = {"metadata": {"name": "pdb", "namespace": "lab"}, "spec": {"selector": "invalid"}}
    return from_stored_json(PodDisruptionBudget, body)


def local_volume():
    terms = [{"matchExpressions": [{"key": names.LABEL_HOSTNAME, "operator": "In", "values": ["m"]}]}]
    bound = {"annotations": {"pv.kubernetes.io/bind-completed": "yes"}}
    return [
        make(PersistentVolume, "disk", spec={"nodeAffinity": {"required": {"nodeSelectorTerms": terms}}}),
        make(PersistentVolumeClaim, "data", bound, spec={"volumeName": "disk"}),
        annotated(SAFE, "true", volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]),
    ]


def anti_affinity():
    term = {"topologyKey": names.LABEL_HOSTNAME, "labelSelector": {"matchLabels": {"app": "web"}}}
    return {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}


def plan(*objects):
    """Plan for the idle machine "m" and the node "other". Later objects replace those of the same kind and name."""
    by_kind = defaultdict(dict)
    defaults = [make(Group, "pool", spec={"wakeOnDemand": {}}), slot("m"), claim("m"), node("m"), node("other")]
    for obj in (*defaults, *objects):
        by_kind[type(obj)][obj.name] = obj
    view = ClusterView({kind: list(entries.values()) for kind, entries in by_kind.items()})
    return {entry.slot.name: entry for entry in plan_releases(view, NodeProtection(), Settings(), NOW)}


def moved(minutes, name="m"):
    record = MovedPods.of([pod()], NOW - timedelta(minutes=minutes))
    return slot(name, annotations={names.ANNOTATION_MOVED_PODS: record.serialize()})


def requested(minutes):
    return claim("m", metadata={"creationTimestamp": ago(minutes)})


def booted(times, every):
    activations = [NOW - timedelta(minutes=90 + every * number) for number in reversed(range(times))]
    machine = slot("m")
    return machine.model_copy(update={"status": machine.status.model_copy(update={"recent_activations": activations})})


RELEASED = {
    "empty": [],
    "DaemonSet pod": [pod(owner="DaemonSet", cpu="9")],
    "mirror pod": [annotated(names.ANNOTATION_MIRROR_POD, "x", owner="")],
    "finished pod": [pod(owner="Job", status={"phase": "Failed"})],
    "terminating pod": [pod(owner="", metadata={"deletionTimestamp": ago(0)})],
    "movable pods that fill the other node": [pod("a", cpu="2"), pod("b", cpu="2")],
    "local data that is safe to evict": [annotated(SAFE, "true", volumes=SCRATCH)],
    "volume in memory": [pod(volumes=[{"name": "tmp", "emptyDir": {"medium": "Memory"}}])],
    "anti-affinity that the other node satisfies": [pod(affinity=anti_affinity())],
    "PDB that allows all evictions": [pod("a"), pod("b"), pdb(2)],
    "PDB of other pods": [pod(), pdb(0, app="db"), pdb(0, "elsewhere", metadata={"namespace": "other"})],
    "other machine stays on": [pod(), slot("other"), claim("other", "Manual")],
    "pod that is older than the last release": [pod(), moved(20)],
    "pod that came back long ago": [pod(metadata={"creationTimestamp": ago(1500)}), moved(1500)],
    "pod that was moved here from another machine": [pod(), moved(31, "off"), requested(90)],
    "five frequent boots": [booted(5, every=15), claim("m", idle_minutes=10)],
    "half-hourly boots": [booted(20, every=30), claim("m", idle_minutes=10)],
    "frequent boots, and idle for long": [booted(6, every=15), claim("m", idle_minutes=30)],
    "invalid record of moved pods": [pod(), slot("m", annotations={names.ANNOTATION_MOVED_PODS: '{"owners":[{}]}'})],
    "pending pod that the scheduler does not place": [pending()],
    "pending pod that does not fit": [pending(cpu="5"), claim("m", ready_minutes=0.5)],
    "cordoned for a day": [node("m", unschedulable=True), claim("m", idle_minutes=1441)],
    "earlier release is stuck": [released("other", 6)],
}
KEPT = {
    "no controller": ([pod(owner="")], "pod lab/web has no controller"),
    "no controller, but safe to evict": ([annotated(SAFE, "true", owner="")], "has no controller"),
    "Job": ([pod(owner="Job")], "running Job"),
    "task of another controller": ([pod(owner="Workflow", restartPolicy="Never")], "runs to completion"),
    "not safe to evict": ([annotated(SAFE, "false")], "safe-to-evict: false"),
    "emptyDir": ([pod(volumes=SCRATCH)], 'local data in volume "scratch"'),
    "hostPath": ([pod(volumes=[{"name": "dev", "hostPath": {"path": "/dev"}}])], "local data"),
    "local volume": (local_volume(), NO_ROOM),
    "PDB that allows too few evictions": ([pod("a"), pod("b"), pdb(1)], 'PodDisruptionBudget "pdb"'),
    "PDB with an old status": ([pod(), pdb(1, metadata={"generation": 2})], "PodDisruptionBudget"),
    "PDB that cannot be read": ([pod(), unreadable_pdb()], "PodDisruptionBudget"),
    "two PDBs": ([pod(), pdb(1), pdb(1, "second")], "several PodDisruptionBudgets"),
    "pods that fit only one by one": ([pod("a", cpu="3"), pod("b", cpu="2")], f"pod lab/b {NO_ROOM}"),
    "other node is full": ([pod(), pod("db", on="other", cpu="3500m")], NO_ROOM),
    "unmodelled constraint": ([pod(schedulerName="other")], "has a custom scheduler"),
    "repelled by another pod": ([pod(), pod("db", on="other", affinity=anti_affinity())], NO_ROOM),
    "other node is not ready": ([pod(), node("other", "False")], NO_ROOM),
    "other node is cordoned": ([pod(tolerations=[{"operator": "Exists"}]), node("other", unschedulable=True)], NO_ROOM),
    "other machine has no claim": ([pod(), slot("other")], NO_ROOM),
    "other machine is released": ([pod(), slot("other"), released("other", 9)], NO_ROOM),
    "other machine is in maintenance": ([pod(), slot("other"), claim("other", "Maintenance")], NO_ROOM),
    "other claim expires": ([pod(), slot("other"), claim("other", "Manual", expiresAt=ago(-5))], NO_ROOM),
    "other machine is reclaimed": (
        [
            pod(),
            slot("other"),
            claim("other", "Manual"),
            make(NodeReclaim, "other", spec={"slotRef": {"name": "other"}}),
        ],
        NO_ROOM,
    ),
    "other machine is on battery": (
        [
            pod(),
            slot("other", "rack"),
            claim("other", "Manual"),
            make(
                Group,
                "rack",
                spec={"ups": {"nut": {"address": "ups.lan:3493", "name": "rack"}}},
                status={"ups": {"state": "OnBattery"}},
            ),
        ],
        NO_ROOM,
    ),
    "pod that came back": ([pod(), moved(31)], "came back"),
    "pod that woke this machine after another one's release": ([pod(), moved(35, "off"), requested(30)], "came back"),
    "frequent boots": ([booted(6, every=20), claim("m", idle_minutes=29)], "booted 6 times within 2h"),
    "pending pod after the boot": ([pending(), claim("m", ready_minutes=0.5)], "pending pod lab/web"),
    "nominated pod": ([pending("m", cpu="5")], "pending pod lab/web"),
    "cordoned": ([node("m", unschedulable=True)], "node m is cordoned"),
    "control plane": ([node("m", metadata={"labels": {"node-role.kubernetes.io/control-plane": ""}})], "control plane"),
    "power test": ([slot("m", annotations={names.ANNOTATION_POWER_CYCLE_TEST: "{}"})], "power test"),
    "minSize is not met by maintenance": (
        [make(Group, "pool", spec={"wakeOnDemand": {}, "minSize": 1}), slot("other"), claim("other", "Maintenance")],
        "spec.minSize",
    ),
    "earlier release": ([released("other", 1)], "released first"),
    "timer in the future": ([claim("m", idle_minutes=-600)], f"released at {ago(-10)}"),
}


@pytest.mark.requirement("IDLE-1", "IDLE-2")
@pytest.mark.parametrize("objects", RELEASED.values(), ids=RELEASED)
def test_machine_is_released(objects):
    candidate = plan(*objects)["m"]
    assert candidate.is_due(NOW), candidate.condition.message


@pytest.mark.requirement("IDLE-2", "IDLE-10")
@pytest.mark.parametrize(("objects", "text"), KEPT.values(), ids=KEPT)
def test_machine_is_kept(objects, text):
    candidate = plan(*objects)["m"]
    assert not candidate.is_due(NOW)
    assert text in candidate.condition.message


def test_empty_machine_goes_before_one_whose_pods_would_move_to_it():
    assert list(plan(pod(), slot("other"), claim("other", idle_minutes=20))) == ["other", "m"]


def test_unused_machine_does_not_replace_the_one_that_runs_for_min_size():
    pool = make(Group, "pool", spec={"wakeOnDemand": {}, "minSize": 1})
    candidates = plan(pool, slot("other"), claim("other", idle_minutes=1, ready_minutes=1))
    assert {name: "minSize" in entry.blocker for name, entry in candidates.items()} == {"m": True, "other": False}


def test_message_stays_the_same_when_further_pods_arrive():
    pods = [pod(f"task-{9 - age}", owner="", metadata={"creationTimestamp": ago(9 - age)}) for age in range(6)]
    assert plan(*pods[:4])["m"].condition == plan(*pods)["m"].condition
