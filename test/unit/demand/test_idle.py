"""Which pods need their machine, and what else keeps an idle machine on."""

from collections import defaultdict
from datetime import UTC, datetime, timedelta

import pytest

from homelab_api import names
from homelab_api.conditions import new_condition
from homelab_api.core import CoreNode, PersistentVolume, PersistentVolumeClaim
from homelab_api.core.policy import PodDisruptionBudget
from homelab_api.meta import format_time
from homelab_api.partial import from_stored_json
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.demand.backoff import list_templates
from homelab_autoscaler.demand.cluster import ClusterView
from homelab_autoscaler.demand.idle import plan_releases
from homelab_autoscaler.demand.pod_fit.pods import PodSummary
from homelab_autoscaler.demand.stuck_drain import find_stuck_drain
from homelab_autoscaler.demand.trigger import Trigger
from homelab_autoscaler.demand.usage import Usage
from homelab_autoscaler.settings import Settings
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.moved_pods import MovedPods
from homelab_autoscaler.slot.node_protection import NodeProtection
from homelab_autoscaler.slot.power_test import PowerTest
from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress
from homelab_autoscaler.slot.wake_backoff import WakeBackoff

NOW = datetime(2026, 3, 4, 9, tzinfo=UTC)
SAFE = names.ANNOTATION_SAFE_TO_EVICT
DATA = [{"name": "data", "emptyDir": {}}]
SCRATCH = [{"name": "tmp", "emptyDir": {}}]
DEVICE = [{"name": "dev", "hostPath": {"path": "/dev"}}]
TOLERATE_ALL = [{"operator": "Exists"}]
IN_DEPLOYMENT = {"labels": {"app": "web", "pod-template-hash": "1"}}
SPREAD = [
    {
        "topologyKey": names.LABEL_HOSTNAME,
        "maxSkew": 1,
        "whenUnsatisfiable": "DoNotSchedule",
        "labelSelector": {"matchLabels": {"app": "web"}},
    }
]
NO_ROOM = "fits on no other node that stays on"


def ago(minutes):
    return format_time(NOW - timedelta(minutes=minutes))


def make(kind, name, metadata=None, **body):
    return kind.from_json({"metadata": {"name": name, "namespace": "lab", "uid": name, **(metadata or {})}, **body})


def node(name, ready="True", metadata=None, **spec):
    status = {"conditions": [{"type": "Ready", "status": ready}], "allocatable": {"cpu": "4", "pods": "110"}}
    labels = {names.LABEL_HOSTNAME: name}
    return make(CoreNode, name, {"namespace": "", "labels": labels, **(metadata or {})}, spec=spec, status=status)


def slot(name, group="pool", annotations=None, **spec):
    spec |= {"kubernetesNodeName": name, "startupPodSpec": {"image": "on"}, "shutdownPodSpec": {"image": "off"}}
    return make(Node, name, {"labels": {names.LABEL_GROUP: group}, "annotations": annotations or {}}, spec=spec)


def claim(name, call="WakeOnDemand", metadata=None, idle_minutes=60, ready_minutes=90, **spec):
    idle = {"type": "Idle", "status": "True", "reason": "NotNeeded", "lastTransitionTime": ago(idle_minutes)}
    spec |= {"slotRef": {"name": name}, "request": {"call": call, "group": "pool"}}
    requests = [{"source": call, "requester": call, "until": spec.get("expiresAt")}]
    status = {"phase": "ready", "readyAt": ago(ready_minutes), "conditions": [idle], "requests": requests}
    return make(NodeClaim, name, metadata, spec=spec, status=status)


def released(name, minutes):
    return claim(
        name, metadata={"deletionTimestamp": ago(minutes), "annotations": {names.ANNOTATION_END_REASON: "Idle"}}
    )


def pod(name="web", on="m", owner="ReplicaSet", cpu="1", metadata=None, status=None, **spec):
    owners = [{"apiVersion": "apps/v1", "kind": owner, "name": "o", "uid": "o", "controller": True}] if owner else []
    metadata = {"ownerReferences": owners, "labels": {"app": "web"}, "creationTimestamp": ago(30), **(metadata or {})}
    mounts = [{"name": volume["name"], "mountPath": f"/{volume['name']}"} for volume in spec.get("volumes", ())]
    container = {"name": "c", "resources": {"requests": {"cpu": cpu}}, "volumeMounts": mounts}
    spec |= {"nodeName": on, "containers": [container]}
    return make(PodSummary, name, metadata, spec=spec, status=status or {"phase": "Running"})


def pending(nominated="", **fields):
    conditions = [{"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}]
    return pod(on="", status={"conditions": conditions, "nominatedNodeName": nominated}, **fields)


def annotated(key, value, **fields):
    return pod(metadata={"annotations": {key: value}}, **fields)


def pdb(allowed, name="pdb", app="web", metadata=None):
    spec = {"selector": {"matchLabels": {"app": app}}}
    return make(PodDisruptionBudget, name, metadata, spec=spec, status={"disruptionsAllowed": allowed})


def exhausted_by_other_drain(minutes):
    """Machine "busy" has been draining for ten minutes, and the budget has allowed no eviction for `minutes`."""
    record = ShutdownProgress(drain_started_at=NOW - timedelta(minutes=10))
    condition = {"type": "DisruptionAllowed", "status": "False", "lastTransitionTime": ago(minutes)}
    budget = make(PodDisruptionBudget, "pdb", spec={"selector": {}}, status={"conditions": [condition]})
    return [pod(), budget, slot("busy", annotations=record.to_annotation())]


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


def usage(*objects):
    """Add objects to the idle machine "m" and the node "other". They replace those of the same kind and name."""
    by_kind = defaultdict(dict)
    defaults = [make(Group, "pool", spec={"wakeOnDemand": {}}), slot("m"), claim("m"), node("m"), node("other")]
    for obj in (*defaults, *objects):
        by_kind[type(obj)][obj.name] = obj
    view = ClusterView({kind: list(entries.values()) for kind, entries in by_kind.items()})
    return Usage(view, Trigger(), NOW)


def plan(*objects):
    return {entry.slot.name: entry for entry in plan_releases(usage(*objects), NodeProtection(), Settings())}


def ignoring(**selector):
    return make(Group, "pool", spec={"wakeOnDemand": {"ignorePods": [selector or {"namespace": "lab"}]}})


def ignoring_labels(*requirements):
    expressions = [dict(zip(("key", "operator", "values"), entry, strict=False)) for entry in requirements]
    return ignoring(namespace="lab", labelSelector={"matchExpressions": expressions})


def instance_manager(api_version="longhorn.io/v1beta2", **metadata):
    owner = {"apiVersion": api_version, "kind": "InstanceManager", "name": "o", "uid": "o", "controller": True}
    return pod(metadata={"ownerReferences": [owner], **metadata}, cpu="9", volumes=DEVICE, restartPolicy="Never")


def woken_for(waiting, **fields):
    return claim("m", metadata={"annotations": {names.ANNOTATION_WAKE_TEMPLATES: list_templates([waiting])}}, **fields)


def moved(minutes, name="m", *, stuck=False):
    record = MovedPods.of([pod()], NOW - timedelta(minutes=minutes), stuck=stuck)
    return slot(name, annotations=WakeBackoff(moved=record).to_annotation())


def requested(minutes):
    return claim("m", metadata={"creationTimestamp": ago(minutes)})


def booted(times, every):
    boots = tuple(NOW - timedelta(minutes=90 + every * number) for number in reversed(range(times)))
    return slot("m", annotations=Boot(recent_boots=boots).to_annotation())


RELEASED = {
    "empty": [],
    "DaemonSet pod": [pod(owner="DaemonSet", cpu="9")],
    "mirror pod": [annotated(names.ANNOTATION_MIRROR_POD, "x", owner="")],
    "finished pod": [pod(owner="Job", status={"phase": "Failed"})],
    "terminating pod": [pod(owner="", metadata={"deletionTimestamp": ago(0)})],
    "movable pods that fill the other node": [pod("a", cpu="2"), pod("b", cpu="2")],
    "local data that is safe to evict": [annotated(SAFE, "true", volumes=DATA)],
    "volume in memory": [pod(volumes=[{"name": "tmp", "emptyDir": {"medium": "Memory"}}])],
    "emptyDir at a scratch path": [pod(owner="StatefulSet", volumes=SCRATCH)],
    "no controller, but safe to evict": [annotated(SAFE, "true", owner="")],
    "Job that is safe to evict": [annotated(SAFE, "true", owner="Job", volumes=DEVICE)],
    "Job with a low priority": [pod(owner="Job", cpu="9", priority=-11)],
    "toleration for only one taint of the cordon": [pod(tolerations=[{"key": names.TAINT_UNSCHEDULABLE}])],
    "toleration for every NoExecute taint": [pod(tolerations=[{"operator": "Exists", "effect": "NoExecute"}])],
    "Longhorn": [instance_manager(), pdb(0)],
    "Longhorn was stuck a day ago": [
        instance_manager(creationTimestamp=ago(2000)),
        pdb(0),
        moved(1441, stuck=True),
    ],
    "Longhorn was stuck in an earlier boot": [instance_manager(), pdb(0), moved(60, stuck=True)],
    "Rook's helper": [pod(metadata={"labels": {"app": "rook-ceph-exporter"}}, cpu="9", volumes=DEVICE), moved(31)],
    "ignored namespace": [pod(owner="Job", cpu="9", volumes=DEVICE, tolerations=TOLERATE_ALL), ignoring()],
    "ignored label": [pod(cpu="9"), ignoring(labelSelector={"matchLabels": {"app": "web"}})],
    "ignored by expressions": [
        pod(cpu="9"),
        ignoring_labels(("app", "In", ["web"]), ("app", "Exists"), ("x", "NotIn", ["y"]), ("x", "DoesNotExist")),
    ],
    "ignored pod that is nominated": [pending("m"), ignoring()],
    "anti-affinity that the other node satisfies": [pod(affinity=anti_affinity())],
    "PDB that allows one eviction at a time": [pod("a"), pod("b"), pdb(1)],
    "PDB that another drain has just used": exhausted_by_other_drain(1),
    "PDB of other pods": [pod(), pdb(0, app="db"), pdb(0, "elsewhere", metadata={"namespace": "other"})],
    "other machine stays on": [pod(), slot("other"), claim("other", "Manual")],
    "pod that is older than the last release": [pod(), moved(20)],
    "pod that came back long ago": [pod(metadata={"creationTimestamp": ago(1500)}), moved(1500)],
    "pod that was moved here from another machine": [pod(), moved(31, "off"), requested(90)],
    "pod that a later release moved back here": [pod(), moved(38), requested(35), moved(31, "off")],
    "five frequent boots": [booted(5, every=15), claim("m", idle_minutes=10)],
    "half-hourly boots": [booted(20, every=30), claim("m", idle_minutes=10)],
    "frequent boots, and idle for long": [booted(6, every=15), claim("m", idle_minutes=30)],
    "invalid record of moved pods": [
        pod(),
        slot("m", annotations={WakeBackoff.annotation: '{"moved":{"ownerUids":[{}]}}'}),
    ],
    "pending pod that the scheduler does not place": [pending()],
    "pending pod that does not fit": [pending(cpu="5"), claim("m", ready_minutes=0.5)],
    "cordoned for a day": [node("m", unschedulable=True), claim("m", idle_minutes=1441)],
    "earlier release is stuck": [released("other", 6)],
}
KEPT = {
    "no controller": ([pod(owner="")], "Pod lab/web has no controller. Fix: delete it"),
    "safe to evict, but too large": ([annotated(SAFE, "true", owner="", cpu="9")], NO_ROOM),
    "safe to evict, but has a PDB": ([annotated(SAFE, "true"), pdb(0)], "PodDisruptionBudget"),
    "priority at the cutoff": ([pod(cpu="9", priority=-10)], NO_ROOM),
    "low priority, but local data": ([pod(owner="StatefulSet", priority=-11, volumes=DATA)], "emptyDir"),
    "low priority, but has a PDB": ([pod(priority=-11), pdb(0)], "PodDisruptionBudget"),
    "tolerates the cordon": ([annotated(SAFE, "true", tolerations=TOLERATE_ALL)], '"operator: Exists" without a key'),
    "Longhorn is not safe to evict": ([instance_manager(annotations={SAFE: "false"})], "safe-to-evict: false"),
    "Longhorn was stuck": ([instance_manager(), moved(20, stuck=True), ignoring()], f"attempt is at {ago(20 - 1440)}"),
    "InstanceManager of another project": ([instance_manager("example.org/v1")], "hostPath"),
    "ignored, but not safe to evict": ([annotated(SAFE, "false"), ignoring()], "safe-to-evict: false"),
    "ignored, but has a PDB": ([pod(), ignoring(), pdb(0)], "PodDisruptionBudget"),
    "ignored, but would come back with a PDB": ([pod(tolerations=TOLERATE_ALL), ignoring(), pdb(1)], "toleration"),
    "PDB also counts an ignored pod": (
        [pod("a"), pod("b", metadata=IN_DEPLOYMENT), ignoring_labels(("pod-template-hash", "Exists")), pdb(1)],
        "Pod lab/a is protected",
    ),
    "other namespace is ignored": (
        [pod(cpu="9"), ignoring(namespace="other", labelSelector={"matchLabels": {"app": "web"}})],
        NO_ROOM,
    ),
    "other label is ignored": ([pod(cpu="9"), ignoring(labelSelector={"matchLabels": {"app": "db"}})], NO_ROOM),
    **{
        f"{entry[1]} does not match": ([pod(cpu="9"), ignoring_labels(entry)], NO_ROOM)
        for entry in (("app", "In", ["db"]), ("app", "NotIn", ["web"]), ("x", "Exists"), ("app", "DoesNotExist"))
    },
    "Job": ([pod(owner="Job")], "running Job"),
    "task of another controller": ([pod(owner="Workflow", restartPolicy="Never")], "runs to completion"),
    "not safe to evict": ([annotated(SAFE, "false")], "safe-to-evict: false"),
    "emptyDir of a StatefulSet": ([pod(owner="StatefulSet", volumes=DATA)], 'emptyDir volume "data"'),
    "emptyDir of a Deployment": ([pod(metadata=IN_DEPLOYMENT, volumes=DATA)], "emptyDir"),
    "hostPath of a Deployment": ([pod(metadata=IN_DEPLOYMENT, volumes=SCRATCH + DEVICE)], 'hostPath volume "dev"'),
    "local volume": (local_volume(), NO_ROOM),
    "PDB of pods that may stay pending": ([pod("a", priority=-11), pod("b"), pdb(1)], 'PodDisruptionBudget "pdb"'),
    "PDB whose replacement is overdue": (exhausted_by_other_drain(6), "PodDisruptionBudget"),
    "PDB with an old status": ([pod(), pdb(1, metadata={"generation": 2})], "PodDisruptionBudget"),
    "PDB that cannot be read": ([pod(), unreadable_pdb()], "PodDisruptionBudget"),
    "two PDBs": ([pod(), pdb(1), pdb(1, "second")], "several PodDisruptionBudgets"),
    "pods that fit only one by one": ([pod("a", cpu="3"), pod("b", cpu="2")], f"Pod lab/b {NO_ROOM}"),
    "other node is full": ([pod(), pod("db", on="other", cpu="3500m")], NO_ROOM),
    "unmodelled constraint": ([pod(schedulerName="other")], "has a custom scheduler"),
    "repelled by another pod": ([pod(), pod("db", on="other", affinity=anti_affinity())], NO_ROOM),
    "spread that counts the cordoned node": (
        [pod(topologySpreadConstraints=SPREAD), pod("second", on="other")],
        "because of its topology spread. Fix: set nodeTaintsPolicy: Honor",
    ),
    "other node is not ready": ([pod(), node("other", "False")], NO_ROOM),
    "other node is cordoned": (
        [pod(tolerations=[{"key": names.TAINT_UNSCHEDULABLE}]), node("other", unschedulable=True)],
        NO_ROOM,
    ),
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
    "pod that was moved here and then came back": ([pod(), moved(35, "off"), moved(31), requested(90)], "came back"),
    "frequent boots": ([booted(6, every=20), claim("m", idle_minutes=29)], "booted 6 times within 2h"),
    "pending pod after the boot": ([pending(), claim("m", ready_minutes=0.5)], "pending pod lab/web"),
    "nominated pod": ([pending("m", cpu="5")], "pending pod lab/web"),
    "cordoned": ([node("m", unschedulable=True)], "node m is cordoned"),
    "control plane": ([node("m", metadata={"labels": {"node-role.kubernetes.io/control-plane": ""}})], "control plane"),
    "power test": ([slot("m", annotations={PowerTest.annotation: "{}"})], "power test"),
    "minSize is not met by maintenance": (
        [make(Group, "pool", spec={"wakeOnDemand": {}, "minSize": 1}), slot("other"), claim("other", "Maintenance")],
        "spec.minSize",
    ),
    "earlier release": ([released("other", 1)], "released first"),
}


@pytest.mark.parametrize(
    "objects",
    [
        [pod(owner="Job")],
        [pod(owner="Job", volumes=DATA + DEVICE)],
        [annotated(SAFE, "false", owner="Job")],
        [pod(owner="Job"), pdb(0)],
        [pod(owner="", restartPolicy="Never")],
    ],
)
def test_pod_that_ends_by_itself_gets_no_fix(objects):
    message = plan(*objects)["m"].condition.message
    assert "Pod lab/web" in message
    assert "Fix" not in message


@pytest.mark.parametrize("objects", RELEASED.values(), ids=RELEASED)
def test_machine_is_released(objects):
    candidate = plan(*objects)["m"]
    assert candidate.is_due(NOW), candidate.condition.message


@pytest.mark.parametrize(("objects", "text"), KEPT.values(), ids=KEPT)
def test_machine_is_kept(objects, text):
    candidate = plan(*objects)["m"]
    assert not candidate.is_due(NOW)
    assert text in candidate.condition.message


@pytest.mark.parametrize(
    ("objects", "restarts"),
    [
        ([pod(owner="Job")], False),
        ([annotated(SAFE, "false", owner="Job", volumes=DATA)], False),
        ([pod(owner="Job"), woken_for(pod())], False),
        ([pod(owner="Job"), woken_for(pod(), ready_minutes=29)], True),
        ([pod(owner="Job", cpu="5")], True),
        ([pod("a", owner="Job", cpu="3"), pod("b", owner="Job", cpu="3")], True),
        ([pod(owner="StatefulSet", volumes=DATA)], True),
    ],
)
def test_timer_restarts_only_for_a_pod_that_needed_this_machine(objects, restarts):
    candidate = plan(*objects)["m"]
    assert (candidate.is_due(NOW), candidate.condition.status) == (False, "False" if restarts else "True")


@pytest.mark.parametrize(
    ("objects", "is_stray"),
    [
        ([pod(owner="")], True),
        ([pod(owner=""), pod("large", cpu="9"), woken_for(pod(cpu="9"))], False),
        ([pod(owner=""), pod("moves", cpu="2"), woken_for(pod(cpu="2"))], True),
        ([pod(owner=""), make(Group, "pool", spec={"wakeOnDemand": {}, "minSize": 1})], False),
        ([pod(owner="Job")], True),
        ([pod(owner="Job"), claim("m", idle_minutes=1)], False),
        ([], False),
    ],
)
def test_stray_pod_is_reported_only_if_nothing_else_keeps_the_machine_on(objects, is_stray):
    stray = plan(*objects)["m"].stray_pod(NOW)
    assert (stray and stray.name) == ("lab/web" if is_stray else None)


@pytest.mark.parametrize(
    ("other", "stuck_pods"),
    [
        ({"deletionTimestamp": ago(-1)}, None),
        ({"deletionTimestamp": ago(1)}, ["web"]),
        ({"deletionTimestamp": ago(-1), "creationTimestamp": ago(1)}, ["other", "web"]),
    ],
    ids=["leaving", "past its grace period", "evicted again"],
)
def test_drain_is_not_stuck_while_another_pod_is_leaving(other, stuck_pods):
    machine = slot("m")
    machine.status.conditions.append(new_condition("DrainBlocked", True, "PodsNotEvicted"))
    stuck = find_stuck_drain(usage(instance_manager(), pod("other", metadata=other)), machine, released("m", 8))
    assert (stuck and [entry.name for entry in stuck.pods]) == stuck_pods


def test_empty_machine_goes_before_one_whose_pods_would_move_to_it():
    assert list(plan(pod(), slot("other"), claim("other", idle_minutes=20))) == ["other", "m"]


def test_unused_machine_does_not_replace_the_one_that_runs_for_min_size():
    pool = make(Group, "pool", spec={"wakeOnDemand": {}, "minSize": 1})
    candidates = plan(pool, slot("other"), claim("other", idle_minutes=1, ready_minutes=1))
    assert {name: "minSize" in entry.blocker for name, entry in candidates.items()} == {"m": True, "other": False}


def test_message_stays_the_same_when_further_pods_arrive():
    pods = [pod(f"task-{9 - age}", owner="", metadata={"creationTimestamp": ago(9 - age)}) for age in range(6)]
    assert plan(*pods[:4])["m"].condition == plan(*pods)["m"].condition
