"""Fixtures that run the simulated Cluster Autoscaler against the provider over gRPC with mTLS.

The provider uses an in-memory store. Machines, kubelets, the scheduler and the controllers are simulated on a fake
clock, so a test can delay or break any of them.
"""

import itertools
from dataclasses import replace
from datetime import UTC, datetime

import pytest
from memory_store import MemoryStore
from provider_harness import serve
from runtime_helpers import FakeClock

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.claim.names import claim_provider_id
from homelab_autoscaler.runtime.client.patch import MergePatch
from homelab_autoscaler.runtime.errors import NotFoundError
from homelab_simulation.autoscaler.loop import Autoscaler
from homelab_simulation.autoscaler.options import AutoscalerDurations, AutoscalerOptions, Generation
from homelab_simulation.autoscaler.provider_client import ProviderClient
from kube_sandbox.scheduling.fit import select_node
from kube_sandbox.scheduling.nodes import node_state


class MemoryCluster:
    """The autoscaler's view of the cluster, with Nodes from the store and pods from a dict."""

    def __init__(self, store, clock):
        self.store = store
        self.clock = clock
        self.pods_by_name = {}
        self.blocked = set()  # Pods whose eviction is denied.

    def nodes(self):
        return [node.to_json() for node in self.store.all(CoreNode)]

    def pods(self):
        return list(self.pods_by_name.values())

    def update_node(self, node, taints, *, unschedulable):
        spec = {"taints": taints or None}
        if unschedulable is not None:
            spec["unschedulable"] = unschedulable
        try:
            self.store.patch(CoreNode, node["metadata"]["name"], None, MergePatch({"spec": spec}))
        except NotFoundError:
            return False
        return True

    def evict(self, pod):
        name = pod["metadata"]["name"]
        if name in self.blocked:
            return False
        self.pods_by_name.pop(name, None)
        return True


class AutoscalerEnv:
    """A simulated pool with its machines, pods and autoscaler."""

    def __init__(self, store, clock, served, channel, options):
        self.store = store
        self.clock = clock
        self.served = served
        self.cluster = MemoryCluster(store, clock)
        self.options = options
        self.channel = channel
        self.boot_time = 60.0
        self.off_time = 30.0
        self.broken = set()  # Slots whose startup Job fails.
        self.never_registers = set()  # Slots that boot but never get a Node.
        self.not_ready = set()  # Slots whose Node never becomes Ready.
        self.provider_ids = {}
        self.delete_nodes = True
        self._numbers = itertools.count()
        self._booted_at = {}
        self._off_at = {}
        self.restart_autoscaler()

    def restart_autoscaler(self, **changes):
        """Replace the autoscaler with a new one that has no in-memory state."""
        if changes:
            self.options = replace(self.options, **changes)
        self.cloud = ProviderClient(self.channel, self.options)
        self.autoscaler = Autoscaler(self.cluster, self.cloud, self.clock, self.options)

    def group(self, name="lab", slots=0, **spec):
        spec.setdefault("nodeReadinessTaints", [])
        spec.setdefault("template", {"capacity": {"cpu": "4", "memory": "8Gi"}})
        self.store.put(Group.from_json({"metadata": {"name": name, "namespace": "pool"}, "spec": spec}))
        for number in range(slots):
            self.slot(f"{name}-{number}", name)

    def slot(self, name, group="lab", **spec):
        body = {
            "metadata": {"name": name, "namespace": "pool", "labels": {names.LABEL_GROUP: group}},
            "spec": {
                "kubernetesNodeName": name,
                "startupPodSpec": {"image": "wol"},
                "shutdownPodSpec": {"image": "ssh"},
                **spec,
            },
        }
        return self.store.put(Node.from_json(body))

    def pod(self, cpu="3", *, name=None, owner=True, **spec):
        name = name or f"pod-{next(self._numbers)}"
        self.cluster.pods_by_name[name] = {
            "metadata": {
                "name": name,
                "namespace": "default",
                "creationTimestamp": format_time(self.clock.now()),
                "ownerReferences": [
                    {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "r", "uid": "r", "controller": True}
                ]
                if owner
                else [],
            },
            "spec": {"containers": [{"resources": {"requests": {"cpu": cpu, "memory": "1Gi"}}}], **spec},
            "status": {"phase": "Pending"},
        }
        return name

    def node(self, name, *, ready="True", provider_id="", taints=(), labels=None, cpu="4", created=None):
        stamp = created or self.clock.now()
        body = {
            "metadata": {"name": name, "creationTimestamp": stamp, "labels": labels or {}},
            "spec": {"providerID": provider_id, "taints": list(taints)},
            "status": {
                "capacity": {"cpu": cpu, "memory": "8Gi", "pods": "110"},
                "allocatable": {"cpu": cpu, "memory": "8Gi", "pods": "110"},
                "conditions": [{"type": "Ready", "status": ready, "lastTransitionTime": stamp}],
            },
        }
        return self.store.put(CoreNode.from_json(body))

    def work(self):
        """Advance the simulated operator and machines to the current time."""
        now = self.clock.monotonic()
        for claim in self.store.all(NodeClaim):
            if claim.deleting:
                self._shut_down(claim, now)
            elif claim.phase == "failed" and claim.committed:
                self._cancel_failed_startup(claim, now)
            elif claim.phase == "pending":
                self._booted_at[claim.uid] = now + self.boot_time
                boot = {
                    "status": {"phase": "booting", "jobName": "startup", "startedAt": format_time(self.clock.now())}
                }
                self.store.change(claim, {"metadata": {"finalizers": [names.FINALIZER_MACHINE]}, **boot})
            elif claim.phase == "booting" and now >= self._booted_at[claim.uid]:
                self._finish_startup(claim)

    def _finish_startup(self, claim):
        slot = claim.slot_name
        if slot in self.broken:
            self.store.change(claim, {"status": {"phase": "failed", "reason": "StartupJobFailed"}})
            self._record_last_claim(claim, "failed")
        elif slot not in self.never_registers:
            provider_id = self.provider_ids.get(slot, claim_provider_id(claim))
            ready = "False" if slot in self.not_ready else "True"
            if not any(node.name == slot for node in self.store.all(CoreNode)):
                labels = {names.LABEL_GROUP: claim.spec.request.group, names.LABEL_NODE: slot}
                self.node(slot, provider_id=provider_id, ready=ready, labels=labels)
            if slot not in self.not_ready:
                self.store.change(claim, {"status": {"phase": "ready", "nodeName": slot}})

    def _cancel_failed_startup(self, claim, now):
        """Simulate the shutdown after a failed startup. The slot is busy until it finishes."""
        if now >= self._off_at.setdefault(claim.uid, now + self.off_time):
            self.store.change(claim, {"metadata": {"finalizers": None}})

    def _record_last_claim(self, claim, phase):
        last = {"name": claim.name, "uid": claim.uid, "phase": phase, "finishedAt": format_time(self.clock.now())}
        last["lastFailureAt"] = last["finishedAt"] if phase == "failed" else None
        slot = self.store.get(Node, claim.slot_name, "pool")
        self.store.change(slot, {"status": {"lastClaim": last}})

    def _shut_down(self, claim, now):
        if now < self._off_at.setdefault(claim.uid, now + self.off_time):
            return
        for node in self.store.all(CoreNode):
            if node.name == claim.slot_name and self.delete_nodes:
                self.store.erase(node)
                for name, pod in list(self.cluster.pods_by_name.items()):
                    if pod["spec"].get("nodeName") == node.name:
                        del self.cluster.pods_by_name[name]
        self._record_last_claim(claim, "completed")
        self.store.erase(claim)

    def schedule(self):
        """Bind the pods that fit and mark the others unschedulable."""
        pods = self.cluster.pods()
        for pod in pods:
            if pod["spec"].get("nodeName"):
                continue
            states = []
            for node in self.cluster.nodes():
                own = [other for other in pods if other["spec"].get("nodeName") == node["metadata"]["name"]]
                ready = any(c["type"] == "Ready" and c["status"] == "True" for c in node["status"]["conditions"])
                if ready:
                    states.append(node_state(node, own))
            state, _reason = select_node(pod, states)
            if state is None:
                condition = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}
                pod["status"]["conditions"] = [condition]
            else:
                pod["spec"]["nodeName"] = state.node["metadata"]["name"]
                pod["status"] = {"phase": "Running"}

    def tick(self, seconds=None, loops=1):
        """Advance the clock, run the simulation and run one autoscaler loop, `loops` times."""
        for _ in range(loops):
            self.clock.step(seconds if seconds is not None else self.options.times.scan_interval)
            self.work()
            self.schedule()
            self.autoscaler.loop_once()

    def until(self, condition, *, loops=400):
        """Tick until the condition is true, or fail after `loops` ticks."""
        for _ in range(loops):
            if condition():
                return
            self.tick()
        raise AssertionError(
            f"it never happened; journal: {[(e.reason, e.subject, e.text) for e in self.journal()[-20:]]}"
        )

    def claims(self):
        return self.store.all(NodeClaim)

    def requested_slots(self):
        return sorted(claim.slot_name for claim in self.claims() if claim.wants_machine)

    def ready_nodes(self):
        """Return the names of all registered Nodes, regardless of their conditions."""
        return sorted(node.name for node in self.store.all(CoreNode))

    def journal(self, reason=None):
        """Return the autoscaler's recorded decisions, optionally of one kind."""
        return [entry for entry in self.autoscaler.state.journal if reason in {None, entry.reason}]

    def calls(self, method=None):
        return [call for call in self.cloud.calls if method in {None, call.method}]

    def running(self):
        """Return the names of the running pods."""
        return sorted(name for name, pod in self.cluster.pods_by_name.items() if pod["status"]["phase"] == "Running")


@pytest.fixture
def clock():
    # The provider issues certificates at this time, and the TLS handshake checks them against the system clock.
    return FakeClock(datetime.now(UTC).replace(microsecond=0))


@pytest.fixture
def options():
    times = AutoscalerDurations(
        scan_interval=20.0,
        scale_down_unneeded_time=200.0,
        scale_down_delay_after_add=200.0,
        scale_down_unready_time=400.0,
    )
    return AutoscalerOptions(times=times)


@pytest.fixture(params=list(Generation), ids=lambda generation: generation.value)
def every_generation(request):
    return request.param


@pytest.fixture
def env(clock, options):
    store = MemoryStore(clock)
    with serve(store, clock=clock) as served, served.channel() as channel:
        yield AutoscalerEnv(store, clock, served, channel, options)
