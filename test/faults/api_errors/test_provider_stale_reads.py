"""The Cluster Autoscaler provider when the API server returns stale claims and reclaims."""

import pytest
from memory_store import MemoryStore
from provider_harness import MemoryCache

from homelab_api.core import CoreNode, Job
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.claim.names import claim_provider_id
from homelab_autoscaler.provider.errors import CallError
from homelab_autoscaler.provider.scale import Scaler
from homelab_autoscaler.provider.state.pool import NodeRef, PoolState
from homelab_autoscaler.runtime import Client, SystemClock, load_config

pytestmark = [pytest.mark.faults, pytest.mark.timeout(120)]


class ProxiedProvider:
    """Builds a freshly started provider that reaches the API server through a proxy."""

    def __init__(self, harness):
        self.proxy = harness.proxy()
        self.client = Client(load_config(self.proxy.kubeconfig), SystemClock())
        self._harness = harness
        self._kinds = (Group, Node, NodeClaim, NodeReclaim, CoreNode, Job)

    def snapshot(self):
        """Capture the current claims and reclaims, to serve them later as stale responses."""
        namespace = self._harness.pool.namespace
        return self.proxy.snapshot({NodeClaim: namespace, NodeReclaim: namespace})

    def scaler(self):
        namespace = self._harness.pool.namespace
        store = MemoryStore(SystemClock())
        for kind in self._kinds:
            for found in self.client.list(kind, None if kind is CoreNode else namespace).items:
                store.put(found)
        pool = PoolState(self.client, MemoryCache(store), SystemClock(), self._harness.pool.settings, namespace)
        return Scaler(self.client, pool, SystemClock(), self._harness.pool.settings)


@pytest.fixture
def provider(machine_harness):
    created = ProxiedProvider(machine_harness)
    yield created
    created.client.close()


def test_stale_read_does_not_claim_slot_twice(machine_harness, provider):
    stale = provider.snapshot()
    claim = machine_harness.pool.create_claim(machine_harness.machine)
    with stale.serving():
        scaler = provider.scaler()
        with pytest.raises(CallError, match="0 of 1 slots are free"):
            scaler.increase("pool", 1)
    assert stale.served
    assert [entry.uid for entry in machine_harness.pool.claims()] == [claim.uid]


@pytest.mark.exhaustive
def test_stale_read_that_misses_manual_claim_causes_one_power_on(machine_harness, provider):
    stale = provider.snapshot()
    machine_harness.pool.create_manual_claim(machine_harness.machine, "by-hand")
    with stale.serving():
        created = provider.scaler().increase("pool", 1)
    assert len([claim for claim in machine_harness.pool.claims() if claim.active]) == 2, (
        "the provider did not see the manual claim"
    )
    machine_harness.manager()
    machine_harness.pool.until("one claim is ready", lambda: _phases(machine_harness) == ["failed", "ready"])
    assert machine_harness.commands == ["on"]
    assert len(created) == 1


def _phases(harness):
    return sorted(claim.phase for claim in harness.pool.claims())


def test_claim_fails_without_job_when_stale_read_misses_reclaim(machine_harness, provider):
    stale = provider.snapshot()
    machine_harness.reclaim()
    with stale.serving():
        claim = provider.scaler().increase("pool", 1)[0]
    machine_harness.manager()
    machine_harness.until_phase(claim, "failed")
    assert machine_harness.commands == []
    assert machine_harness.pool.jobs() == []


def test_scale_down_with_stale_read_keeps_replacement_claim(machine_harness, provider):
    old = machine_harness.pool.create_claim(machine_harness.machine)
    stale = provider.snapshot()
    machine_harness.pool.delete_claim(old)
    new = machine_harness.pool.create_claim(machine_harness.machine)
    assert new.name == old.name
    version = machine_harness.pool.claims()[0].metadata.resource_version
    identity = claim_provider_id(old)
    with stale.serving(), pytest.raises(CallError, match="try again"):
        provider.scaler().delete("pool", [NodeRef(identity, identity, {})])
    assert provider.scaler().delete("pool", [NodeRef(identity, identity, {})]) == []
    (remaining,) = machine_harness.pool.claims()
    assert remaining.uid == new.uid
    assert not remaining.deleting
    assert remaining.metadata.resource_version == version
