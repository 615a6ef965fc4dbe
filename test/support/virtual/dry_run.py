"""Runs the operator in dry-run mode on a copy of a cluster, so that a real run can start from the same state."""

from __future__ import annotations

from dataclasses import replace

from harness.monitors.base import Prediction

from homelab_api.v2alpha1 import Node
from homelab_autoscaler.runtime import Client, ClientConfig
from kube_sandbox.apiserver import ApiServer
from kube_sandbox.apiserver.request import ADMIN
from kube_sandbox.clock import ManualSandboxClock
from virtual.cluster import NAMESPACE, InProcessTransport, VirtualClock, VirtualCluster
from virtual.operator import FakeLeadership, VirtualOperator


def predict(cluster: VirtualCluster) -> list[Prediction]:
    """Return what a dry run reports for each slot if it starts now. The cluster is not changed."""
    now = cluster.time.now()
    time = ManualSandboxClock(now)
    server = ApiServer(time)
    for collection, stored in cluster.plane.server.store.all_objects():
        server.store.put(collection, stored.key, stored.load())
    clock = VirtualClock(time)
    transport = InProcessTransport(server.handle, ADMIN, time, clock)
    client = Client(ClientConfig(host="http://virtual"), clock, transport=transport)  # type: ignore[arg-type]
    options = replace(cluster.assembly, dry_run=True)
    leadership = FakeLeadership("dry-run", cluster.start_count + 1, now)
    operator = VirtualOperator(server.store, client, clock, cluster.settings, options, leadership, [])
    operator.tick()
    assert not operator.bugs, operator.bugs
    return [Prediction(now, slot.name, _report(cluster, slot)) for slot in client.list(Node, NAMESPACE).items]


def _report(cluster: VirtualCluster, slot: Node) -> str:
    waiting = cluster.condition(slot, "Waiting")
    return waiting.message if waiting is not None and waiting.reason == "DryRun" else ""
