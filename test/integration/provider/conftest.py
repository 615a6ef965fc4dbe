"""Fixtures for a pool in a `MemoryStore` and a provider that serves it on loopback."""

import pytest
from memory_store import MemoryStore
from provider_harness import serve

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.runtime.clock import SystemClock


class PoolBuilder:
    """Creates and inspects the objects of a test pool."""

    def __init__(self, store):
        self.store = store

    def group(self, name="lab", **spec):
        return self.store.put(Group.from_json({"metadata": {"name": name, "namespace": "pool"}, "spec": spec}))

    def slot(self, name, group="lab", **spec):
        body = {
            "metadata": {"name": name, "namespace": "pool", "labels": {names.LABEL_GROUP: group}},
            "spec": {
                "kubernetesNodeName": name,
                "startupPodSpec": {"image": "wol"},
                "shutdownPodSpec": {"image": "ssh"},
                "capacity": {"cpu": "4", "memory": "8Gi"},
                **spec,
            },
        }
        return self.store.put(Node.from_json(body))

    def node(self, name, provider_id="", ready="True"):
        body = {
            "metadata": {"name": name},
            "spec": {"providerID": provider_id},
            "status": {"conditions": [{"type": "Ready", "status": ready}]},
        }
        return self.store.put(CoreNode.from_json(body))

    def claims(self):
        return self.store.all(NodeClaim)

    def requested_slots(self):
        return sorted(claim.slot_name for claim in self.claims() if claim.wants_machine)


@pytest.fixture
def store():
    return MemoryStore(SystemClock())


@pytest.fixture
def pool(store):
    builder = PoolBuilder(store)
    builder.group()
    for number in range(3):
        builder.slot(f"w{number}")
    return builder


@pytest.fixture
def provider(pool):
    with serve(pool.store) as running:
        yield running


@pytest.fixture
def stub(provider):
    with provider.stub() as client:
        yield client
