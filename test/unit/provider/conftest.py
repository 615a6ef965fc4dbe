"""A pool backed by a `MemoryStore`. Changes reach the cache immediately unless it is paused."""

from dataclasses import dataclass
from datetime import timedelta

import pytest
from provider_harness import MemoryCache

from homelab_api.core import CoreNode
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, NodeClaim, NodeReclaim
from homelab_autoscaler.provider.scale import Scaler
from homelab_autoscaler.provider.state.pool import NodeRef, PoolState

GROUP = "lab"


@dataclass
class ProviderEnvironment:
    """The provider's state and scaler, with helpers to create objects."""

    store: object
    cache: MemoryCache
    pool: PoolState
    scaler: Scaler
    clock: object
    build_slot: object
    build_claim: object
    build_job: object

    def group(self, name=GROUP, **spec):
        spec.setdefault("nodeReadinessTaints", [])
        return self.store.put(Group.from_json({"metadata": {"name": name, "namespace": "pool"}, "spec": spec}))

    def slot(self, name, group=GROUP, **spec):
        return self.store.put(self.build_slot(name, group, **spec))

    def slots(self, count, group=GROUP):
        return [self.slot(f"{group}-{number}", group) for number in range(count)]

    def claim(self, slot, **fields):
        return self.store.put(self.build_claim(slot, **fields))

    def node(self, name, *, ready="True", provider_id="", taints=(), created=None, reason="", labels=None, **status):
        conditions = [{"type": "Ready", "status": ready, "reason": reason}]
        body = {
            "metadata": {"name": name, "creationTimestamp": created or self.clock.now(), "labels": labels or {}},
            "spec": {"providerID": provider_id, "taints": [{"key": key, "effect": "NoSchedule"} for key in taints]},
            "status": {"conditions": conditions, **status},
        }
        return self.store.put(CoreNode.from_json(body))

    def reclaim(self, slot):
        body = {"metadata": {"name": slot.name, "namespace": "pool"}, "spec": {"slotRef": {"name": slot.name}}}
        return self.store.put(NodeReclaim.from_json(body))

    def schedule(self, slot, *, opens, closes, **spec):
        """Create a ScheduledMachine for the slot with a daily window. Times are in UTC, for example `22:30`."""
        spec |= {"slotRef": {"name": slot.name}, "schedule": {"windows": [{"from": opens, "to": closes}]}}
        body = {"metadata": {"name": f"hours-of-{slot.name}", "namespace": "pool"}, "spec": spec}
        return self.store.put(ScheduledMachine.from_json(body))

    def job(self, slot, job_type, **fields):
        return self.store.put(self.build_job(slot, job_type, **fields))

    def claims(self):
        return {claim.slot_name: claim for claim in self.store.all(NodeClaim)}

    def requested_slots(self):
        return sorted(claim.slot_name for claim in self.store.all(NodeClaim) if claim.wants_machine)

    def target(self, group=GROUP):
        return self.pool.view(group).target

    def instances(self, group=GROUP):
        return {instance.id: instance for instance in self.pool.view(group).instances}

    def fake_node(self, instance_id, reason=""):
        """Return the autoscaler's fake node for an instance without a Node object."""
        annotations = {"k8s.io/cluster-autoscaler/fake-node-reason": reason} if reason else {}
        return NodeRef(instance_id, instance_id, annotations)

    def later(self, seconds):
        return self.clock.now() + timedelta(seconds=seconds)


@pytest.fixture
def env(store, clock, settings, make_slot, make_claim, make_job):
    cache = MemoryCache(store)
    pool = PoolState(store, cache, clock, settings, "pool")
    return ProviderEnvironment(
        store, cache, pool, Scaler(store, pool, clock, settings), clock, make_slot, make_claim, make_job
    )
