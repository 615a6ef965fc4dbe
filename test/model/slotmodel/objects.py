"""The objects of the search as they are when they come into the world."""

from __future__ import annotations

from homelab_api import names
from homelab_api.v2alpha1 import Call
from slotmodel.product import WINDOW
from slotmodel.stage import NAMESPACE, NODE, SLOT
from slotmodel.stored import instant, store


def group():
    return store(
        "Group",
        {"metadata": {"name": "pool", "namespace": NAMESPACE, "uid": "pool", "resourceVersion": "1"}, "spec": {}},
    )


OWNED = {"killIfCommands": ["game"]}
"""Of a slot or schedule: somebody works at the machine, and an agent there asks for it."""


def slot(spec=None, /, **annotations):
    return store(
        "Node",
        {
            "metadata": {
                "name": SLOT,
                "namespace": NAMESPACE,
                "uid": "slot",
                "resourceVersion": "1",
                "creationTimestamp": instant(99),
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
                "creationTimestamp": instant(),
                "annotations": annotations or {},
                "finalizers": list(finalizers),
            },
            "spec": {
                "slotRef": {"name": SLOT},
                "call": str(call),
                "group": "pool",
                **({} if status.get("phase") == "ready" else {"deadlineAt": instant(-WINDOW)}),
            },
            "status": status,
        },
    )


def node(ready="True"):
    return store(
        "CoreNode",
        {
            "metadata": {
                "name": NODE,
                "uid": "node",
                "resourceVersion": "1",
                "creationTimestamp": instant(),
                "labels": {},
                "annotations": {},
            },
            "spec": {},
            "status": {"conditions": [_ready(ready)]},
        },
    )


_REASONS = {"True": "KubeletReady", "False": "KubeletNotReady", "Unknown": "NodeStatusUnknown"}


def _ready(status, reason=""):
    told = {"type": "Ready", "status": status, "reason": reason or _REASONS[status]}
    # Since when a node is Ready tells who switched its machine on; of the rest the search does not know the time.
    return {**told, "lastTransitionTime": instant()} if status == "True" else told


def with_ready(entry, status, reason=""):
    return store("CoreNode", {**entry.body, "status": {"conditions": [_ready(status, reason)]}})


def is_ready(entry):
    return entry.body["status"]["conditions"][0]["status"] == "True"
