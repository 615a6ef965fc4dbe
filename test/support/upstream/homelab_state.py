"""Writes what the controller of homecluster-dev/homelab-autoscaler 0.2.3 leaves in a cluster."""

from datetime import timedelta
from typing import TYPE_CHECKING

from homelab_api.core import CoreNode, Lease
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.runtime import MergePatch
from upstream import homelab

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.runtime import Client

CLAIM_FINALIZER = "infra.homecluster.dev/nodeclaim-finalizer"
LEASE = "1076db86.homecluster.dev"
_LONG_AGO = "2025-11-03T07:15:00Z"


def _owner(obj: Group | Node) -> list[dict]:
    reference = {"apiVersion": homelab.API_VERSION, "kind": obj.resource.kind, "name": obj.name, "uid": obj.uid}
    return [{**reference, "controller": True}]


def _condition(name: str, reason: str) -> dict:
    return {"type": name, "status": "True", "reason": reason, "message": "", "lastTransitionTime": _LONG_AGO}


def hold_lease(client: Client, now: datetime, seconds: int) -> None:
    """Create the controller's leader Lease, which expires after `seconds`."""
    spec = {"holderIdentity": "old-0", "leaseDurationSeconds": seconds, "renewTime": f"{now:%FT%T}.000000Z"}
    client.create_json(Lease, {"metadata": {"name": LEASE}, "spec": spec}, "default")


def create_node_of_sleeping_machine(client: Client, name: str) -> None:
    """Create the Kubernetes Node that remains after a shutdown."""
    ready = _condition("Ready", "NodeStatusUnknown") | {"status": "Unknown"}
    client.create_json(CoreNode, {"metadata": {"name": name}, "status": {"conditions": [ready]}}, None)


class PreviousController:
    """Changes one slot and its related objects as that controller does. It sends no power command itself."""

    def __init__(self, client: Client, namespace: str, slot: str) -> None:
        self._client = client
        self._slot = client.get(Node, slot, namespace)

    def observe(self, phase: str) -> None:
        """Give the slot its owner and status."""
        slot, client = self._slot, self._client
        group = client.get(Group, slot.group, slot.namespace)
        power = "on" if phase in {"ready", "draining"} else "off"
        last_claim = {"name": "earlier", "phase": "ready", "attempt": 1, "call": "IncreaseSize", "group": slot.group}
        status = {"phase": phase, "powerState": power, "lastClaim": last_claim, "activationsTotal": 4}
        status["conditions"] = [_condition("NodeReadinessTaints", "NodeReadinessTaints")]
        # The controller replaces the whole status, so fields that it does not know are lost.
        cleared = dict.fromkeys(client.get(Node, slot.name, slot.namespace).status.to_json())
        client.patch_status(slot, cleared | status)
        self._patch_slot({"ownerReferences": _owner(group)})

    def claim(self, phase: str, *, deleting: bool = False) -> NodeClaim:
        """Create a claim in this phase. Its deadline has passed."""
        slot, client = self._slot, self._client
        reference = {"apiVersion": homelab.API_VERSION, "kind": "Node", "namespace": slot.namespace, "uid": slot.uid}
        body = homelab.claim(slot.name, slot.group, slotRef={"name": slot.name, **reference}, deadlineAt=_LONG_AGO)
        body["metadata"] |= {"name": f"{slot.name}-x7k2p", "ownerReferences": _owner(slot)}
        body["metadata"]["finalizers"] = [CLAIM_FINALIZER]
        claim = client.create_json(NodeClaim, body, slot.namespace)
        status = {"phase": phase, "attempt": 1, "conditions": [_condition("MachineCommitted", phase)]}
        client.patch_status(claim, status)
        if deleting:
            client.delete(NodeClaim, claim.name, slot.namespace)
        return claim

    def lock(self, operation: str, now: datetime, age: float = 0) -> None:
        """Lock the slot for five minutes, `age` seconds ago."""
        taken_at = format_time((now - timedelta(seconds=age)).replace(microsecond=0))
        values = {"operation-lock": operation, "lock-owner": "node-controller", "lock-timestamp": taken_at}
        values["lock-timeout"] = "300"
        self._patch_slot({"annotations": {f"homelab-autoscaler.dev/{key}": value for key, value in values.items()}})

    def mark_node(self, *, cordon: bool = False) -> None:
        """Give the Kubernetes node its provider ID and labels. A shutdown also cordons it."""
        labels = {"infra.homecluster.dev/group": self._slot.group, "infra.homecluster.dev/node": self._slot.name}
        spec = {"providerID": f"homelab://{self._slot.name}", "unschedulable": cordon or None}
        patch = MergePatch({"metadata": {"labels": labels}, "spec": spec})
        self._client.patch(CoreNode, self._slot.spec.kubernetes_node_name, None, patch)

    def _patch_slot(self, metadata: dict) -> None:
        self._client.patch(Node, self._slot.name, self._slot.namespace, MergePatch({"metadata": metadata}))
