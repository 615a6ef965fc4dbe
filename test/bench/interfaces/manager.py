"""Runs the operator in a home, and measures its start, its first plan and /metrics."""

import time
import urllib.request
from typing import TYPE_CHECKING

from observed.cluster import POOL_NAMESPACE, until
from observed.table import BRIEF

from homelab_api.core import Job, Lease
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.install.permissions import LEADER_LEASE
from homelab_autoscaler.runtime import MergePatch
from interfaces.measure import process_cost, request_cost

if TYPE_CHECKING:
    from observed.cluster import ObservedCluster

    from interfaces.home import Home
    from interfaces.measure import Results

_QUIET_SECONDS = 0.5 if BRIEF else 3.0


def pid_of(cluster: ObservedCluster) -> int:
    return cluster.children.named("manager").pid


def start(cluster: ObservedCluster, webhook_port: int) -> None:
    """Start the operator. Its long timeouts keep the machines that it wakes in the phase `booting`."""
    flags = ["--allowed-probe=127.0.9.0/24", "--job-timeout=1h", "--lease-duration=60s"]
    cluster.start_manager(f"--webhook-address=127.0.0.1:{webhook_port}", *flags)


def adopt_machines(cluster: ObservedCluster, home: Home, webhook_port: int) -> None:
    """Run the operator until it has adopted the running machines, as it has in a home that is in use."""
    start(cluster, webhook_port)
    expected = {machine.name: "ready" if machine.is_on else "off" for machine in home.machines}

    def is_adopted() -> bool:
        return {slot.name: slot.status.phase for slot in cluster.client.list(Node, POOL_NAMESPACE).items} == expected

    until(is_adopted, 300, every=2)
    until_settled(cluster)
    cluster.children.stop_named("manager")


def measure_start(cluster: ObservedCluster, webhook_port: int, results: Results) -> None:
    """Start the operator while pods are pending. Each figure includes the ones before it."""

    def record(name: str) -> None:
        if results.wants(name):
            results[name] = process_cost(pid_of(cluster))

    def has_planned() -> bool:
        status = cluster.client.get(Group, "gpu", POOL_NAMESPACE).status.wake_on_demand
        return bool(status and status.unserved_pods)

    start(cluster, webhook_port)
    record("operator: start until ready")
    until(has_planned, 300, every=0.1)
    record("operator: start and first plan")
    until_settled(cluster)
    record("operator: start until all woken machines are booting")


def measure_metrics(cluster: ObservedCluster, results: Results) -> None:
    def scrape() -> None:
        url = f"http://127.0.0.1:{cluster.ports['metrics']}/metrics"
        with urllib.request.urlopen(urllib.request.Request(url, headers={"Accept-Encoding": "gzip"})) as response:
            response.read()

    results.measure("operator: GET /metrics", lambda: request_cost(pid_of(cluster), scrape), is_busy=True)


def until_settled(cluster: ObservedCluster) -> None:
    """Wait until no claim or Job appears or changes. The operator is then still busy polling the booting machines."""

    def versions() -> set[str]:
        listed = (cluster.client.list(kind, POOL_NAMESPACE).items for kind in (NodeClaim, Job))
        return {obj.metadata.resource_version for objects in listed for obj in objects}

    def is_settled() -> bool:
        before = versions()
        time.sleep(_QUIET_SECONDS)
        return versions() == before

    until(is_settled, 300)


def stop_and_keep_lease(cluster: ObservedCluster) -> None:
    """Stop the operator, but let it appear to run. Actions then have no effect that would change later figures."""
    cluster.children.stop_named("manager")
    spec = {"holderIdentity": "benchmark", "leaseDurationSeconds": 24 * 3600}
    cluster.client.patch(Lease, LEADER_LEASE, POOL_NAMESPACE, MergePatch({"spec": spec}))
