"""A client for a pool in its own namespace, with the actions of a user or an autoscaler."""

import contextlib
import sys
import time
from datetime import timedelta
from typing import TYPE_CHECKING, ClassVar

from pydantic import Field

from harness.claims import create_claim, default_end_reason
from homelab_api import names
from homelab_api.core import CoreNode, Job, Lease, Pod
from homelab_api.meta import JsonObject, KubeObject, ResourceInfo, format_time
from homelab_api.v2alpha1 import Call, Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.claim.create import ClaimFactory
from homelab_autoscaler.runtime import Client, ConflictError, MergePatch, NotFoundError, SystemClock, load_config

if TYPE_CHECKING:
    from collections.abc import Callable
    from datetime import datetime

    from homelab_autoscaler.runtime import Clock
    from homelab_autoscaler.settings import Settings

# A typical power script: it sends one request to the BMC and exits with an error if the request fails.
POWER_SCRIPT = (
    "import json,os,sys,urllib.request as u;"
    "u.urlopen(u.Request(os.environ['SANDBOX_BMC']+'/machines/'+sys.argv[2]+'/power',method='POST',"
    "headers={'Content-Type':'application/json'},"
    "data=json.dumps({'command':sys.argv[1],'sender':os.environ['JOB_NAME']}).encode()),timeout=30)"
)

# A script that fails and leaks the password. It sleeps long enough for a manager to start and report the startup.
# Runs are compared by their number of startups, and a shorter one might go unreported.
FAILING_COMMAND = ["sh", "-c", 'sleep 1; cat "$SANDBOX_ROOT/etc/bmc/password" >&2; exit 1']


class RawPod(KubeObject):
    """A Pod with its complete status, for failure messages."""

    resource: ClassVar[ResourceInfo] = Pod.resource
    status: JsonObject = Field(default_factory=dict)


class PodDisruptionBudget(KubeObject):
    """A policy/v1 PodDisruptionBudget."""

    resource: ClassVar[ResourceInfo] = ResourceInfo("policy", "v1", "PodDisruptionBudget", "poddisruptionbudgets")
    spec: JsonObject = Field(default_factory=dict)
    status: JsonObject = Field(default_factory=dict)


class PoolClient:
    """Creates, reads and waits for the objects in one namespace.

    Attributes:
        short_delay: Whole seconds that a scenario uses for grace periods and similar short timers.
    """

    short_delay: ClassVar[int] = 2

    def __init__(self, kubeconfig: str, namespace: str, settings: Settings) -> None:
        self.clock: Clock = SystemClock()
        self.client = Client(load_config(kubeconfig), self.clock)
        self.namespace = namespace
        self.settings = settings

    def close(self) -> None:
        """Close idle connections."""
        self.client.close()

    def create_group(self, **spec) -> None:
        """Create the Group. Unless `spec` says otherwise, only requests keep a machine on."""
        spec = {"adoptRunningMachines": False, "manualPowerOn": {"keepFor": "1ms"}, **spec}
        body = {"metadata": {"name": "pool", "namespace": self.namespace}, "spec": spec}
        self.client.create_json(Group, body, self.namespace)

    def create_slot(self, machine: str, node: str, *, startup=None, shutdown=None, **spec) -> Node:
        """Create a slot. `startup` and `shutdown` take a pod spec, a power command or "fails"."""

        def pod(command):
            script = [sys.executable, "-SEc", POWER_SCRIPT, command, machine]
            volumes = [{"name": "bmc", "mountPath": "/etc/bmc", "secretName": "bmc"}]
            return {"image": "local", "command": FAILING_COMMAND if command == "fails" else script, "volumes": volumes}

        body = {
            "metadata": {"name": machine, "namespace": self.namespace, "labels": {names.LABEL_GROUP: "pool"}},
            "spec": {
                "kubernetesNodeName": node,
                "startupPodSpec": startup if isinstance(startup, dict) else pod(startup or "on"),
                "shutdownPodSpec": shutdown if isinstance(shutdown, dict) else pod(shutdown or "off"),
                **spec,
            },
        }
        return self.client.create_json(Node, body, self.namespace)

    def create_claim(self, slot: str, call: Call = Call.INCREASE_SIZE, expires_at: datetime | None = None) -> NodeClaim:
        factory = ClaimFactory(self.client, self.clock, self.settings)
        slot_object = self.client.get(Node, slot, self.namespace)
        return create_claim(self.client, factory, slot_object, call, expires_at=expires_at)

    def create_manual_claim(self, slot: str, name: str, **metadata) -> NodeClaim:
        """Create a claim as a user would: with a chosen name and no labels or owner."""
        body = {
            "metadata": {"name": name, "namespace": self.namespace, **metadata},
            "spec": {"slotRef": {"name": slot}, "request": {"call": "Manual", "group": "pool"}},
        }
        return self.client.create_json(NodeClaim, body, self.namespace)

    def delete_slot(self, name: str) -> None:
        with contextlib.suppress(NotFoundError):
            self.client.delete(Node, name, self.namespace)

    def delete_claim(self, claim: NodeClaim, reason: str = "") -> None:
        """Record the end reason on a claim and delete it. By default, its creator does that."""
        reason = reason or default_end_reason(claim)
        with contextlib.suppress(NotFoundError):
            annotations = {names.ANNOTATION_END_REASON: reason}
            patch = MergePatch({"metadata": {"annotations": annotations}})
            self.client.patch(NodeClaim, claim.name, self.namespace, patch)
            self.client.delete(NodeClaim, claim.name, self.namespace)

    def add_foreign_lock(self, slot: str) -> None:
        """Put another owner's lock on the slot."""
        now = self.clock.now()
        lock_annotations = {
            names.ANNOTATION_LOCK: "scale-down",
            names.ANNOTATION_LOCK_OWNER: "somebody-else/7",
            names.ANNOTATION_LOCK_TIMESTAMP: format_time(now),
            names.ANNOTATION_LOCK_TIMEOUT: "600",
        }
        self.client.patch(Node, slot, self.namespace, MergePatch({"metadata": {"annotations": lock_annotations}}))

    def remove_foreign_lock(self, slot: str) -> None:
        """Remove the lock from the slot."""
        lock_annotations = (
            names.ANNOTATION_LOCK,
            names.ANNOTATION_LOCK_OWNER,
            names.ANNOTATION_LOCK_TIMESTAMP,
            names.ANNOTATION_LOCK_TIMEOUT,
        )
        patch = MergePatch({"metadata": {"annotations": dict.fromkeys(lock_annotations)}})
        self.client.patch(Node, slot, self.namespace, patch)

    def reclaim(self, slot: str) -> NodeReclaim:
        """Create a NodeReclaim for the slot."""
        body = {"metadata": {"name": slot}, "spec": {"slotRef": {"name": slot}, "source": "Manual"}}
        return self.client.create_json(NodeReclaim, body, self.namespace)

    def return_machine(self, slot: str) -> None:
        """Delete the slot's NodeReclaim if it exists."""
        with contextlib.suppress(NotFoundError):
            self.client.delete(NodeReclaim, slot, self.namespace)

    def untaint(self, node: str, key: str) -> None:
        """Remove a taint from a Node, retrying on conflicts."""
        while True:
            current = self.client.get(CoreNode, node)
            taints = [taint.to_json() for taint in current.spec.taints if taint.key != key]
            metadata = {"resourceVersion": current.metadata.resource_version}
            with contextlib.suppress(ConflictError):
                self.client.patch(CoreNode, node, None, MergePatch({"metadata": metadata, "spec": {"taints": taints}}))
                return

    def run_pod(self, node: str) -> None:
        """Run a pod, which keeps a schedule's grace period from ending early."""
        spec = {"nodeName": node, "containers": [{"name": "work", "image": "work"}]}
        metadata = {"name": "work", "labels": {"app": "work"}}
        self.client.create_json(RawPod, {"metadata": metadata, "spec": spec}, self.namespace)

    def run_protected_pod(self, node: str) -> None:
        """Run a pod that a PodDisruptionBudget protects, so that it blocks a drain."""
        label = {"app": "work"}
        pdb = {"metadata": {"name": "work"}, "spec": {"maxUnavailable": 0, "selector": {"matchLabels": label}}}
        self.client.create_json(PodDisruptionBudget, pdb, self.namespace)
        self.run_pod(node)
        # The pod can be evicted until the PodDisruptionBudget has counted it.
        self.until("the pod is protected", lambda: self._get_pdb().status.get("currentHealthy") == 1)

    def _get_pdb(self) -> PodDisruptionBudget:
        return self.client.get(PodDisruptionBudget, "work", self.namespace)

    def now(self) -> datetime:
        """Return the current time of the pool's clock."""
        return self.clock.now()

    def slot(self, name: str) -> Node:
        return self.client.get(Node, name, self.namespace)

    def slot_or_none(self, name: str) -> Node | None:
        with contextlib.suppress(NotFoundError):
            return self.slot(name)
        return None

    def claims(self) -> list[NodeClaim]:
        return self.client.list(NodeClaim, self.namespace).items

    def is_older_than_a_second(self, claim: NodeClaim) -> bool:
        """Return whether a claim created now would be newer. Creation timestamps have whole seconds."""
        return self.clock.now() > claim.metadata.creation_timestamp + timedelta(seconds=1.1)

    def phase(self, claim: NodeClaim) -> str:
        """Return the claim's phase, or "gone" if it was deleted or replaced."""
        with contextlib.suppress(NotFoundError):
            current = self.client.get(NodeClaim, claim.name, self.namespace)
            return f"{current.phase}" if current.uid == claim.uid else "gone"
        return "gone"

    def jobs(self) -> list[Job]:
        return self.client.list(Job, self.namespace).items

    def node(self, name: str) -> CoreNode | None:
        with contextlib.suppress(NotFoundError):
            return self.client.get(CoreNode, name)
        return None

    def is_node_ready(self, name: str) -> bool:
        node = self.node(name)
        return node is not None and any(c.type == "Ready" and c.status == "True" for c in node.status.conditions)

    def last_claim(self, slot: str) -> tuple[str, str] | None:
        """Return (uid, reason) from the slot's `status.lastClaim`, or None."""
        last = self.slot(slot).status.last_claim
        return (last.uid, f"{last.reason}") if last else None

    def until(self, what: str, predicate: Callable[[], bool], limit: float = 90) -> None:
        """Wait until `predicate` is true. After `limit` seconds, fail with the state of the pool."""
        end = time.monotonic() + limit
        pause = PollInterval()
        while not predicate():
            if time.monotonic() > end:
                raise AssertionError(f"{self.namespace}: not within {limit:g} s: {what}\n{self.describe()}")
            pause.step()

    def settle(self) -> None:
        """Wait until the operator is idle. Does nothing unless a scenario runner overrides it."""

    def describe(self) -> str:
        lines = [
            f"slot {slot.name}: {slot.status.phase} {slot.status.power_state} {slot.metadata.annotations}"
            for slot in self.client.list(Node, self.namespace).items
        ]
        lines += [
            f"claim {claim.name}: {claim.phase} {claim.status.reason} deleting={claim.deleting} "
            f"committed={claim.committed} shutdowns={claim.status.shutdown_attempts} {claim.status.message}"
            for claim in self.claims()
        ]
        lines += [
            f"job {job.name}: suspended={job.suspended} finished={job.finished} deleting={job.deleting}"
            for job in self.jobs()
        ]
        lines += [f"pod {pod.name}: {pod.status}" for pod in self.client.list(RawPod, self.namespace).items]
        return "\n".join(lines)

    def release_lease(self, lease: str) -> None:
        """Clear the holder of a Lease, so that a new manager need not wait for it to expire."""
        with contextlib.suppress(NotFoundError):
            self.client.patch(Lease, lease, self.namespace, MergePatch({"spec": {"holderIdentity": ""}}))


class PollInterval:
    """The delay between two polls."""

    def __init__(self, seconds: float = 0.05) -> None:
        self._clock = SystemClock()
        self._seconds = seconds

    def step(self) -> None:
        self._clock.sleep(self._seconds)
