"""Whether the pods of common add-ons keep a machine on. `test/support/neighbour_pods.yaml` has the facts."""

import math
from collections import defaultdict
from datetime import UTC, datetime

import pytest
from fit_builders import HOSTNAME
from neighbour_pods import NEIGHBOURS, pod_template

from homelab_api.core import CoreNode, PersistentVolume, PersistentVolumeClaim
from homelab_api.core.policy import PodDisruptionBudget
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.demand.cluster import ClusterView
from homelab_autoscaler.demand.pod_fit.pods import PodSummary, trim_pod
from homelab_autoscaler.demand.trigger import Trigger
from homelab_autoscaler.demand.usage import Usage

ROWS = {name: row for neighbour in NEIGHBOURS.values() for name, row in neighbour["pods"].items()}
NODES = ("machine", "a", "b", "c")


def make(kind, name, metadata=None, **body):
    body["metadata"] = {"name": name, "namespace": "lab", "uid": name, **(metadata or {})}
    return kind.from_json(trim_pod(body) if kind is PodSummary else body)


def node(name):
    labels = {HOSTNAME: name, "kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64"}
    status = {"conditions": [{"type": "Ready", "status": "True"}], "allocatable": {"pods": "110"}}
    return make(CoreNode, name, {"namespace": "", "labels": labels}, status=status)


def pod(name, row, on):
    template, (version, _, kind) = pod_template(name, row, on), row["owner"].rpartition("/")
    metadata = template["metadata"]
    if kind == "Deployment":
        kind, metadata["labels"]["pod-template-hash"] = "ReplicaSet", "1"
    if kind != "none":
        owner = {"apiVersion": version or ("batch/v1" if kind == "Job" else "apps/v1"), "kind": kind}
        metadata["ownerReferences"] = [owner | {"name": name, "uid": name, "controller": True}]
    status = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
    return make(PodSummary, f"{name}-{on}", metadata, spec=template["spec"] | {"nodeName": on}, status=status)


def objects_of(name, row):
    replicas = row.get("replicas", 1)
    yield from (pod(name, row, on) for on in NODES[:replicas])
    if budget := row.get("budget"):
        least = budget.get("minAvailable") or replicas - budget["maxUnavailable"]
        least = math.ceil(replicas * int(least[:-1]) / 100) if isinstance(least, str) else least
        status = {"disruptionsAllowed": replicas - least, "desiredHealthy": least}
        status |= dict.fromkeys(("currentHealthy", "expectedPods"), replicas)
        yield make(PodDisruptionBudget, name, spec=budget | {"selector": {"matchLabels": {"app": name}}}, status=status)
    if "claim" in row:
        terms = [{"matchExpressions": [{"key": HOSTNAME, "operator": "In", "values": ["machine"]}]}]
        spec = {"nodeAffinity": {"required": {"nodeSelectorTerms": terms}}} if row["claim"] == "local" else {}
        yield make(PersistentVolume, name, spec=spec)
        bound = {"annotations": {"pv.kubernetes.io/bind-completed": "yes"}}
        yield make(PersistentVolumeClaim, name, bound, spec={"volumeName": name})


def reasons_to_stay_on(rows, nodes=NODES):
    scripts = {"startupPodSpec": {"image": "on"}, "shutdownPodSpec": {"image": "off"}}
    slot, by_kind = make(Node, "machine", spec={"kubernetesNodeName": "machine", **scripts}), defaultdict(list)
    for obj in (slot, *map(node, nodes), *(obj for name, row in rows.items() for obj in objects_of(name, row))):
        by_kind[type(obj)].append(obj)
    usage = Usage(ClusterView(by_kind), Trigger(), datetime(2026, 3, 4, tzinfo=UTC))
    return {entry.pod.name: entry.reason for entry in usage.find_blocking_pods(slot, usage.pods_to_evict(slot))}


@pytest.mark.parametrize("name", ROWS)
def test_pod_keeps_its_machine_on_only_for_the_reason_in_the_table(name):
    reason, expected = "".join(reasons_to_stay_on({name: ROWS[name]}).values()), ROWS[name]["keepsOn"]
    assert expected in reason if expected else not reason


def test_only_required_anti_affinity_keeps_movable_pods_off_a_single_other_node():
    rows = {name: row | {"replicas": min(row.get("replicas", 1), 2)} for name, row in ROWS.items()}
    reasons = reasons_to_stay_on({name: row for name, row in rows.items() if not row["keepsOn"]}, NODES[:2])
    assert set(reasons) == {"cilium-operator-machine", "rook-ceph-mgr-machine"}


@pytest.mark.parametrize(
    ("name", "change", "expected"),
    [
        ("csi-resizer", {"owner": "Job"}, "running Job"),
        ("csi-resizer", {"owner": "none"}, "has no controller"),
        ("csi-resizer", {"pinned": True}, "fits on no other node"),
        ("csi-attacher", {"replicas": 1}, "PodDisruptionBudget"),
        ("rook-ceph-mgr", {"hostPaths": ["rook-ceph-log=/srv/ceph/log", "rook-ceph-crash=/srv"]}, "rook-ceph-crash"),
        ("postgres-replica", {"emptyDirs": ["scratch-data=/data"]}, "scratch-data"),
        ("postgres-replica", {"emptyDirs": ["scratch-data=/controller", "dump=/dump"]}, "dump"),
        ("openebs-nats", {"emptyDirs": ["pid=/var/run/nats", "jetstream=/data"]}, "jetstream"),
    ],
)
def test_volume_without_data_overrides_no_other_rule(name, change, expected):
    assert expected in reasons_to_stay_on({name: ROWS[name] | change})[f"{name}-machine"]
