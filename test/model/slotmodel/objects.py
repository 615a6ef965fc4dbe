"""Builders for the initial form of the model's API objects."""

from __future__ import annotations

from homelab_api import names
from homelab_api.v2alpha1 import Call
from homelab_autoscaler.runtime.client.patch import merge
from slotmodel.fake_api import NAMESPACE, NODE, SLOT
from slotmodel.object_store import store, timestamp_ago
from slotmodel.system_under_test import BOOT_WINDOW_TICKS


def group():
    return store(
        "Group",
        {"metadata": {"name": "pool", "namespace": NAMESPACE, "uid": "pool", "resourceVersion": "1"}, "spec": {}},
    )


OWNED = {"killIfCommands": ["game"]}
"""Spec fields of a slot or schedule whose machine has an owner and runs the reclaim agent."""


def slot(spec=None, /, **annotations):
    return store(
        "Node",
        {
            "metadata": {
                "name": SLOT,
                "namespace": NAMESPACE,
                "uid": "slot",
                "resourceVersion": "1",
                "creationTimestamp": timestamp_ago(99),
                "labels": {names.LABEL_GROUP: "pool"},
                "annotations": annotations,
                "finalizers": [names.FINALIZER_SLOT],
            },
            "spec": {
                "kubernetesNodeName": NODE,
                "startupPodSpec": {"image": "on"},
                "shutdownPodSpec": {"image": "off"},
                **(spec or {}),
            },
            "status": {},
        },
    )


def claim(name, *, call=Call.INCREASE_SIZE, annotations=None, finalizers=(), **status):
    return store(
        "NodeClaim",
        {
            "metadata": {
                "name": name,
                "namespace": NAMESPACE,
                "uid": name,
                "resourceVersion": "1",
                "creationTimestamp": timestamp_ago(),
                "annotations": annotations or {},
                "finalizers": list(finalizers),
            },
            "spec": {
                "slotRef": {"name": SLOT},
                "request": {"call": str(call), "group": "pool"},
                **({} if status.get("phase") == "ready" else {"deadlineAt": timestamp_ago(-BOOT_WINDOW_TICKS)}),
            },
            "status": status,
        },
    )


def node(boot_id="boot-1"):
    return store(
        "CoreNode",
        {
            "metadata": {
                "name": NODE,
                "uid": "node",
                "resourceVersion": "1",
                "creationTimestamp": timestamp_ago(),
                "labels": {},
                "annotations": {},
            },
            "spec": {},
            "status": {"conditions": [_ready("True")], "nodeInfo": {"bootID": boot_id}},
        },
    )


_REASONS = {"True": "KubeletReady", "False": "KubeletNotReady", "Unknown": "NodeStatusUnknown"}


def _ready(status, reason=""):
    """Build the Ready condition. Its transition time is not modelled, because it only adds evidence of a suspend."""
    return {"type": "Ready", "status": status, "reason": reason or _REASONS[status]}


def with_annotation(entry, key, value):
    """Return the object with the annotation set, or removed if the value is None."""
    return store(entry.kind, merge(entry.body, {"metadata": {"annotations": {key: value}}}))


def with_ready(entry, status, reason=""):
    return store("CoreNode", {**entry.body, "status": {**entry.body["status"], "conditions": [_ready(status, reason)]}})


def with_cordon(entry, *, cordoned):
    """Return the Node after a user has cordoned or uncordoned it."""
    spec = {key: value for key, value in entry.body["spec"].items() if key != "unschedulable"}
    return store("CoreNode", {**entry.body, "spec": {**spec, "unschedulable": True} if cordoned else spec})


def is_cordoned_by_user(entry):
    annotations = entry.body["metadata"]["annotations"]
    return bool(entry.body["spec"].get("unschedulable")) and names.ANNOTATION_CORDONED_BY not in annotations


def is_ready(entry):
    return entry.body["status"]["conditions"][0]["status"] == "True"


def is_reported(entry):
    """Return whether the Node still has the status that its kubelet reported."""
    return entry.body["status"]["conditions"][0]["status"] != "Unknown"
