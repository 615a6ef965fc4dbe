"""The fields of homecluster-dev/homelab-autoscaler 0.2.3, and manifests that use all of them."""

from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject

API_VERSION = "infra.homecluster.dev/v2alpha1"
ZONE = "basement"
_PAST = "2025-11-03T07:15:00Z"


def _paths(names: str, *parents: str) -> list[str]:
    """Return the path of each of the space-separated names below each parent."""
    return [f"{parent}.{name}" for parent in parents for name in names.split()] if parents else names.split()


_TAINT = "key value effect timeAdded"
_POD = "image command args serviceAccount priorityClassName ttlSecondsAfterFinished"
_VOLUME = "name mountPath secretName configMapName"

SPEC_FIELDS = {
    "Group": [
        *_paths("minSize scaleDownUtilizationThreshold scaleDownGpuUtilizationThreshold scaleDownUnneededTime"),
        *_paths("scaleDownUnreadyTime maxNodeProvisionTime zeroOrMaxNodeScaling ignoreDaemonSetsUtilization"),
        *_paths(_TAINT, "nodeReadinessTaints[]"),
    ],
    "Node": [
        *_paths("kubernetesNodeName nodeLabels nodeAnnotations nodeCapacity"),
        *_paths("hourlyRate podRate", "pricing"),
        *_paths(_TAINT, "nodeTaints[]", "taintsToRemove[]"),
        *_paths(_POD, "startupPodSpec", "shutdownPodSpec"),
        *_paths(_VOLUME, "startupPodSpec.volumes[]", "shutdownPodSpec.volumes[]"),
    ],
    "NodeClaim": [
        *_paths("requestedAt requestedBy deadlineAt maxNodeProvisionTime ttlSecondsAfterFinished"),
        *_paths("apiVersion kind namespace name uid resourceVersion fieldPath", "slotRef"),
        *_paths("call group delta nodes", "request"),
    ],
}
"""The paths below `spec`, by kind."""


def _manifest(kind: str, name: str, labels: dict[str, str], spec: JsonObject) -> JsonObject:
    metadata = {"name": name, "labels": labels} if labels else {"name": name}
    return {"apiVersion": API_VERSION, "kind": kind, "metadata": metadata, "spec": spec}


def _taint(key: str, effect: str = "NoSchedule") -> JsonObject:
    return {"key": key, "value": "true", "effect": effect, "timeAdded": _PAST}


def group(name: str = "pool", **spec: Any) -> JsonObject:
    """Return a Group. Keyword arguments replace fields of the spec, as in the other builders."""
    fields = {
        "minSize": 0,
        "scaleDownUtilizationThreshold": "0.4",
        "scaleDownGpuUtilizationThreshold": "0.25",
        "scaleDownUnneededTime": "45m",
        "scaleDownUnreadyTime": "1h0m0s",
        "maxNodeProvisionTime": "14m",
        "zeroOrMaxNodeScaling": False,
        "ignoreDaemonSetsUtilization": True,
        "nodeReadinessTaints": [_taint("example.com/network-starting", "NoExecute")],
    }
    return _manifest("Group", name, {}, fields | spec)


def pod(action: str, machine: str, **fields: Any) -> JsonObject:
    """Return a pod spec that powers a simulated machine `on` or `off`."""
    return {
        "image": "registry.example.com/power:1",
        "command": ["power"],
        "args": [action, machine],
        "volumes": [
            {"name": "login", "mountPath": "/login", "secretName": "bmc-login"},
            {"name": "hosts", "mountPath": "/hosts", "configMapName": "bmc-hosts"},
        ],
        "serviceAccount": "power-scripts",
        "priorityClassName": "system-cluster-critical",
        "ttlSecondsAfterFinished": 30,
    } | fields


def slot(name: str = "m", pool: str = "pool", **spec: Any) -> JsonObject:
    """Return a slot for the node `node-NAME`."""
    fields = {
        "kubernetesNodeName": f"node-{name}",
        "pricing": {"hourlyRate": "0.80", "podRate": "0.02"},
        "nodeCapacity": {"cpu": "3900m", "memory": "7.6Gi", "example.com/gpu": 1},
        "nodeLabels": {"topology.kubernetes.io/zone": ZONE, "example.com/disk": "nvme"},
        "nodeAnnotations": {"example.com/location": "second shelf"},
        "nodeTaints": [_taint("example.com/batch")],
        "taintsToRemove": [_taint("example.com/installing")],
        "startupPodSpec": pod("on", name),
        "shutdownPodSpec": pod("off", name),
    }
    return _manifest("Node", name, {"group": pool}, fields | spec)


def claim(slot: str = "m", pool: str = "pool", **spec: Any) -> JsonObject:
    """Return a manual claim named `SLOT-manual`. Its deadline is far in the future."""
    fields = {
        "slotRef": {"name": slot},
        "request": {"call": "IncreaseSize", "group": pool, "delta": 1, "nodes": [f"node-{slot}"]},
        "requestedBy": "alex",
        "requestedAt": _PAST,
        "deadlineAt": "2099-01-01T00:00:00Z",
        "maxNodeProvisionTime": "14m0s",
        "ttlSecondsAfterFinished": 0,
    }
    return _manifest("NodeClaim", f"{slot}-manual", {"group": pool, "infra.homecluster.dev/node": slot}, fields | spec)


def _condition() -> JsonObject:
    return {"type": "Available", "status": "True", "reason": "Reconciled", "message": "", "lastTransitionTime": _PAST}


def group_status() -> JsonObject:
    """Return the status of a pool with one running machine."""
    counts = {"slots": 1, "on": 1, "off": 0}
    return counts | {"health": "healthy", "lastScaleAt": _PAST, "lastScaleAction": "up m", "conditions": [_condition()]}


def slot_status() -> JsonObject:
    """Return the status of a slot whose machine is running."""
    claim_times = ("requestedAt", "deadlineAt", "finishedAt", "scaledDownAt", "lastShutdownAttemptAt")
    return {
        "health": "healthy",
        "powerState": "on",
        "phase": "ready",
        "previousPhase": "booting",
        **dict.fromkeys(("lastStartupTime", "lastShutdownTime", "lastTransitionTime"), _PAST),
        "activationsTotal": 12,
        "activationsLast24H": 1,
        "recentActivations": [_PAST],
        "recentTransitions": [{"at": _PAST, "from": "booting", "to": "ready", "reason": "x" * 320}],
        "lastClaim": {
            "name": "m-earlier",
            "phase": "failed",
            "attempt": 1,
            "shutdownAttempts": 3,
            "call": "DeleteNodes",
            "group": "pool",
            "reason": "ShutdownJobTimeout",
            **dict.fromkeys(claim_times, _PAST),
        },
        "conditions": [_condition()],
    }
