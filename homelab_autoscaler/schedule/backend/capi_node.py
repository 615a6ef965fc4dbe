"""The marks of a ScheduledMachine on its node: cordon, drain taint, taints of its own. They carry its uid.

So that nobody takes off what somebody else put on, and a status that was written by hand leads to no other node.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.fivespot.v1alpha1 import ANNOTATION_APPLIED_TAINTS, ANNOTATION_MACHINE_UID
from homelab_autoscaler.lifecycle.node_marks import undrain_patch
from homelab_autoscaler.schedule.backend.node_taints import without_ours

if TYPE_CHECKING:
    from homelab_api.core import CoreNode
    from homelab_api.fivespot.v1alpha1 import ScheduledMachine
    from homelab_api.meta import JsonObject


def marked_patch(node: CoreNode, machine: ScheduledMachine, patch: JsonObject) -> JsonObject:
    """The patch, and whose marks it sets; {} if it is."""
    if not patch or node.metadata.annotations.get(ANNOTATION_MACHINE_UID) == machine.uid:
        return patch
    metadata = patch.get("metadata", {})
    annotations = {**metadata.get("annotations", {}), ANNOTATION_MACHINE_UID: machine.uid}
    return {**patch, "metadata": {**metadata, "annotations": annotations}}


def signed_patch(node: CoreNode, machine: ScheduledMachine) -> JsonObject:
    """Say no more than whose node it is; {} if it says so."""
    if node.metadata.annotations.get(ANNOTATION_MACHINE_UID) == machine.uid:
        return {}
    return {"metadata": {"annotations": {ANNOTATION_MACHINE_UID: machine.uid}}}


def unmarked_patch(node: CoreNode, machine: ScheduledMachine) -> JsonObject:
    """Take every mark of the ScheduledMachine off; {} if the node carries none."""
    if node.metadata.annotations.get(ANNOTATION_MACHINE_UID) != machine.uid:
        return {}
    patch = undrain_patch(node)
    spec = dict(patch.get("spec", {}))
    # On a slot's node the taint of a reclaim is that of its NodeReclaim.
    closing = {names.TAINT_DRAINING, *(() if names.LABEL_NODE in node.metadata.labels else (names.TAINT_RECLAIMED,))}
    left = [taint for taint in without_ours(node) if taint.key not in closing]
    if left != node.spec.taints:
        spec["taints"] = [taint.to_json() for taint in left]
    gone = dict.fromkeys((ANNOTATION_MACHINE_UID, ANNOTATION_APPLIED_TAINTS))
    annotations = {**patch.get("metadata", {}).get("annotations", {}), **gone}
    return {"metadata": {"annotations": annotations}, **({"spec": spec} if spec else {})}
