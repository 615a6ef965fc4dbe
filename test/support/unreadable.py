"""CRDs without a schema, and ways to make a stored object impossible to parse."""

from homelab_api.crd import definitions
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.cli.manager.preflight import CustomResourceDefinition
from homelab_autoscaler.runtime import MergePatch

MISSING = "this required field is missing"
NO_IDENTITY = "spec.kubernetesNodeName: a slot needs exactly one of kubernetesNodeName and probe"
DAMAGE = {
    "claim without request": (NodeClaim, {"request": None}, f"spec.request: {MISSING}"),
    "claim without group": (NodeClaim, {"request": {"group": None}}, f"spec.request.group: {MISSING}"),
    "claim with unknown call": (NodeClaim, {"request": {"call": "Forecast"}}, '"Forecast"'),
    "claim with list as request": (NodeClaim, {"request": ["secret"]}, '"[…]"'),
    "claim with text as slotRef": (NodeClaim, {"slotRef": "m"}, "spec.slotRef: this operator"),
    "claim with empty slot name": (NodeClaim, {"slotRef": {"name": ""}}, "spec.slotRef.name: this operator"),
    "claim without spec": (NodeClaim, None, f"spec.slotRef: {MISSING}"),
    "claim with text as spec": (NodeClaim, "on", 'spec: this operator version does not support "on"'),
    "slot without node name": (Node, {"kubernetesNodeName": None}, NO_IDENTITY),
    "slot with number as node name": (Node, {"kubernetesNodeName": 7}, '"7"'),
    "slot with empty node name": (Node, {"kubernetesNodeName": ""}, "spec.kubernetesNodeName: this operator"),
    "slot without image": (Node, {"shutdownPodSpec": {"image": None}}, f"spec.shutdownPodSpec.image: {MISSING}"),
    "slot without spec": (Node, None, NO_IDENTITY),
    "schedule without schedule": (ScheduledMachine, {"schedule": None}, f"spec.schedule: {MISSING}"),
    "schedule with text as schedule": (ScheduledMachine, {"schedule": "daily"}, '"daily"'),
    "schedule with unknown mode": (ScheduledMachine, {"mode": "Sometimes"}, '"Sometimes"'),
    "schedule with text as slotRef": (ScheduledMachine, {"slotRef": "m"}, "spec.slotRef: this operator"),
    "schedule without spec": (ScheduledMachine, None, f"spec.schedule: {MISSING}"),
    "pool with text as number": (Group, {"minSize": "few"}, '"few"'),
    "pool with text as spec": (Group, "big", '"big"'),
    "reclaim without slotRef": (NodeReclaim, {"slotRef": None}, f"spec.slotRef: {MISSING}"),
    "reclaim without spec": (NodeReclaim, None, f"spec.slotRef: {MISSING}"),
}
"""The kind, a merge patch of its spec, and a part of the message that reports the problem."""


def remove_schemas(client):
    """Make the installed CRDs accept any field and value."""
    anything = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    for crd in definitions():
        versions = [version | {"schema": anything, "selectableFields": []} for version in crd["spec"]["versions"]]
        patch = MergePatch({"spec": {"versions": versions}})
        client.patch(CustomResourceDefinition, crd["metadata"]["name"], None, patch)
