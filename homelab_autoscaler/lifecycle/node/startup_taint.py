"""Keeps pods off a new Node until its kubelet has had time to see the labels that the operator adds.

Before Kubernetes 1.35, the kubelet checks a pod's node selector against a cached Node. If the scheduler sees a new
label first, the pod fails permanently with the reason `NodeAffinity`.
See https://github.com/kubernetes/kubernetes/issues/133997.

Because of the prefix of the taint's key, Cluster Autoscaler treats the Node as still starting.
"""

import re
from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import ClaimPhase
from homelab_autoscaler.lifecycle.node.memory import restore_patch
from homelab_autoscaler.lifecycle.node.patches import slot_metadata
from homelab_autoscaler.util.mappings import merge

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.core import CoreNode
    from homelab_api.meta import JsonObject
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot

_DURATION: Final = timedelta(seconds=3)
"""The actual wait is two to three seconds, because the taint's `timeAdded` is rounded down."""
_AFFECTED_KUBELET: Final = re.compile(r"v1\.(2\d|3[0-4])\.")


def startup_taint_end(node: CoreNode, now: datetime) -> datetime | None:
    """Return when the Node's startup taint expires, or None if the taint is absent or has expired."""
    added_at = next((taint.time_added for taint in node.spec.taints if taint.key == names.TAINT_STARTUP), None)
    # A time far in the future comes from a wrong clock, and must not extend the wait.
    return added_at + _DURATION if added_at and abs(now - added_at) < _DURATION else None


def startup_taint_patches(snapshot: SlotSnapshot, node: CoreNode) -> list[JsonObject]:
    """Return patches that add or remove the startup taint. The caller tries them in order until one succeeds.

    A booting machine's new Node gets the taint in the same patch as its configured and remembered labels, so that
    a crash cannot separate them. The second patch leaves out the remembered labels, because a policy may deny them.
    The taint is removed when it expires. The list is empty if nothing has to change.
    """
    others = [taint.to_json() for taint in node.spec.taints if taint.key != names.TAINT_STARTUP]
    has_taint = len(others) < len(node.spec.taints)
    if has_taint:
        return [] if startup_taint_end(node, snapshot.now) else [{"spec": {"taints": others}}]
    claim = snapshot.owning_claim
    is_booting = claim is not None and claim.wants_machine and claim.phase is ClaimPhase.BOOTING
    has_slot_label = names.LABEL_NODE in node.metadata.labels
    if not is_booting or has_slot_label or not _AFFECTED_KUBELET.match(node.status.node_info.kubelet_version):
        return []
    added_at = format_time(snapshot.now.replace(microsecond=0))
    taint = {"key": names.TAINT_STARTUP, "effect": "NoSchedule", "timeAdded": added_at}
    configured = {"metadata": slot_metadata(node, snapshot.slot, snapshot.group), "spec": {"taints": others}}
    remembered = restore_patch(replace(snapshot, node=node))
    patches = [merge(configured, remembered), configured] if remembered else [configured]
    return [patch | {"spec": {"taints": [taint, *patch["spec"]["taints"]]}} for patch in patches]
