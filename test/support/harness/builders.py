"""Object builders with sensible defaults, for unit tests of claims and the slot lifecycle."""

from datetime import UTC, datetime, timedelta

from homelab_api import names
from homelab_api.core import CoreNode, Job
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
from homelab_autoscaler.phase.observation import Heartbeat
from homelab_autoscaler.slot.job_identity import ENV_CLAIM_UID, ENV_JOB_TYPE, ENV_SLOT

NOW = datetime(2026, 3, 4, 9, 38, 15, tzinfo=UTC)


def timestamp_at(seconds):
    """Return the RFC 3339 timestamp `seconds` after `NOW`."""
    return (NOW + timedelta(seconds=seconds)).isoformat().replace("+00:00", "Z")


def job_template(kind, slot, requester_uid="", *, suspended=False):
    """Return a pod template that identifies a lifecycle Job."""
    variables = {ENV_JOB_TYPE: kind, ENV_SLOT: slot, ENV_CLAIM_UID: requester_uid}
    env = [{"name": name, "value": value} for name, value in variables.items()]
    annotations = {} if suspended else {names.ANNOTATION_UNSUSPEND_TOKEN: f"operator/1/{requester_uid}"}
    pod = {"containers": [{"name": "power", "image": "power", "env": env}], "restartPolicy": "Never"}
    return {"metadata": {"annotations": annotations}, "spec": pod}


class Builders:
    """Builds API objects and slot snapshots. Times are seconds relative to `NOW`."""

    now = NOW

    @staticmethod
    def at(seconds):
        return NOW + timedelta(seconds=seconds)

    @staticmethod
    def slot(name="worker-01", group="pool", **fields):
        return Node.from_json(
            {
                "metadata": {
                    "name": name,
                    "namespace": "lab",
                    "uid": f"uid-{name}",
                    "resourceVersion": "1",
                    "labels": {names.LABEL_GROUP: group},
                    "creationTimestamp": timestamp_at(-86400),
                    **fields.pop("metadata", {}),
                },
                "spec": {
                    "kubernetesNodeName": f"node-{name}",
                    "startupPodSpec": {"image": "power", "command": ["on"]},
                    "shutdownPodSpec": {"image": "power", "command": ["off"]},
                    **fields.pop("spec", {}),
                },
                **fields,
            }
        )

    @staticmethod
    def group(name="pool", **spec):
        spec = {"adoptRunningMachines": False, **spec}
        return Group.from_json({"metadata": {"name": name, "namespace": "lab", "uid": "uid-pool"}, "spec": spec})

    @staticmethod
    def claim(
        name="worker-01-7f4b9c00",
        phase=None,
        *,
        slot="worker-01",
        deleting=False,
        committed=False,
        created=-60,
        call="IncreaseSize",
        spec=None,
        annotations=None,
        **status,
    ):
        metadata = {
            "name": name,
            "namespace": "lab",
            "uid": f"uid-{name}",
            "resourceVersion": "7",
            "creationTimestamp": timestamp_at(created),
            "finalizers": [names.FINALIZER_MACHINE] if committed else [],
            "annotations": annotations or {},
        }
        if deleting:
            metadata["deletionTimestamp"] = timestamp_at(-1)
        return NodeClaim.from_json(
            {
                "metadata": metadata,
                "spec": {
                    "slotRef": {"name": slot},
                    "request": {"call": call, "group": "pool"},
                    "requestedAt": timestamp_at(created),
                    **(spec or {}),
                },
                "status": {"phase": phase, **status} if phase else status,
            }
        )

    @staticmethod
    def reclaim(slot="worker-01"):
        return NodeReclaim.from_json(
            {"metadata": {"name": slot, "namespace": "lab", "uid": "uid-r"}, "spec": {"slotRef": {"name": slot}}}
        )

    @staticmethod
    def node(ready="True", reason="KubeletReady", *, created=-3600, cordoned=False, taints=(), labels=None, **metadata):
        return CoreNode.from_json(
            {
                "metadata": {
                    "name": "node-worker-01",
                    "uid": "uid-node",
                    "resourceVersion": "3",
                    "creationTimestamp": timestamp_at(created),
                    "labels": labels or {},
                    **metadata,
                },
                "spec": {"unschedulable": cordoned, "taints": list(taints)},
                "status": {"conditions": [{"type": "Ready", "status": ready, "reason": reason}]},
            }
        )

    @staticmethod
    def job(kind="shutdown", end=None, *, owner="uid-worker-01-7f4b9c00", created=0, ended=0, suspended=False, name=""):
        conditions = [{"type": end, "status": "True", "lastTransitionTime": timestamp_at(ended)}] if end else []
        return Job.from_json(
            {
                "metadata": {
                    "name": name or f"worker-01-{kind}-1",
                    "namespace": "lab",
                    "uid": f"uid-{name or kind}",
                    "creationTimestamp": timestamp_at(created),
                    "labels": {names.LABEL_NODE: "worker-01", names.LABEL_JOB_TYPE: kind},
                    "ownerReferences": [
                        {"apiVersion": "v1", "kind": "NodeClaim", "name": "x", "uid": owner, "controller": True}
                    ],
                },
                "spec": {"suspend": suspended, "template": job_template(kind, "worker-01", owner, suspended=suspended)},
                "status": {"conditions": conditions},
            }
        )

    def snapshot(
        self, *claims, node=None, jobs=(), heartbeat=Heartbeat.UNKNOWN, reclaim=None, slot=None, group=None, at=0
    ):
        return SlotSnapshot(
            slot=slot or self.slot(),
            group=group or self.group(),
            claims=tuple(claims),
            reclaim=reclaim,
            node=node,
            jobs=tuple(jobs),
            heartbeat=heartbeat,
            now=self.at(at),
            power_off_wait=120,
        )
