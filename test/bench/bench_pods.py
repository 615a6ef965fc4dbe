"""Measure the memory and CPU time that the operator needs to watch 5,000 running pods for wake on demand.

Run: make bench BENCH=pods
"""

import json
import os
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from string import Template
from typing import TYPE_CHECKING

import yaml
from observed.cluster import POOL_NAMESPACE, build_slot, real_cluster, until
from observed.table import BRIEF, report

from homelab_api import names
from homelab_api.core import CoreNode, Pod
from homelab_api.v2alpha1 import ClaimCondition, Group, Node, NodeClaim
from homelab_autoscaler.runtime import MergePatch
from homelab_simulation.demo import pool

if TYPE_CHECKING:
    from observed.cluster import ObservedCluster

    from homelab_autoscaler.runtime import Client

PODS, NODES, APPS = (4, 2, 2) if BRIEF else (5000, 50, 500)
MEMORY_BAR_MIB = 40
CPU_BAR_PERCENT = 10
REPLACED_PER_SECOND = 2
CHURN_SECONDS = 30
SETTLE_SECONDS = 0 if BRIEF else 5
WAKE_ON_DEMAND = {"pods": "All", "idleTimeout": "1h"}
POD = Template(json.dumps(yaml.safe_load(Path(__file__).with_name("running-pod.yaml").read_bytes())))


def create_pool(client: Client) -> None:
    """Create a pool of running machines."""
    group = pool.group(NODES, 1.0)
    group["spec"] |= {"adoptRunningMachines": True, "wakeOnDemand": WAKE_ON_DEMAND}
    client.create_json(Group, group, POOL_NAMESPACE)
    capacity = {"cpu": "16", "memory": "64Gi", "pods": "110"}
    status = {"capacity": capacity, "allocatable": capacity, "conditions": [{"type": "Ready", "status": "True"}]}
    for name in map(pool.slot_name, range(NODES)):
        labels = {"kubernetes.io/hostname": name, "kubernetes.io/os": "linux", names.LABEL_GROUP: pool.GROUP}
        client.create_json(CoreNode, {"metadata": {"name": name, "labels": labels}, "status": status}, None)
        # The API server adds the not-ready taint to a new node.
        client.patch(CoreNode, name, None, MergePatch({"spec": {"taints": None}}))
        client.create_json(Node, build_slot(name), POOL_NAMESPACE)


def create_pod(client: Client, number: int) -> Pod:
    """Create a pod and report it as running, as a kubelet would."""
    values = {"number": f"{number:05}", "app": 100 + number // (PODS // APPS), "node": pool.slot_name(number % NODES)}
    body = json.loads(POD.substitute(values))
    return client.patch_status(client.create_json(Pod, body, POOL_NAMESPACE), body["status"])


def wait_for_pods(cluster: ObservedCluster) -> None:
    """Wait until the operator has synced its watches and judged every machine."""

    def is_judged() -> bool:
        claims = cluster.client.list(NodeClaim, POOL_NAMESPACE).items
        has_synced = cluster.client.get(Group, pool.GROUP, POOL_NAMESPACE).status.wake_on_demand is not None
        return has_synced and sum(claim.condition(ClaimCondition.IDLE) is not None for claim in claims) == NODES

    until(is_judged, every=1)
    time.sleep(SETTLE_SECONDS)


def relist(cluster: ObservedCluster, *, restart: bool = False) -> None:
    """Make the operator drop its watch of pods and start a new one, as it does after an error."""
    change_group = partial(cluster.client.patch, Group, pool.GROUP, POOL_NAMESPACE)
    change_group(MergePatch({"spec": {"wakeOnDemand": None}}))
    until(lambda: cluster.client.get(Group, pool.GROUP, POOL_NAMESPACE).status.wake_on_demand is None, every=0.5)
    if restart:
        cluster.children.stop_named("manager")
        cluster.start_manager()
    change_group(MergePatch({"spec": {"wakeOnDemand": WAKE_ON_DEMAND}}))
    wait_for_pods(cluster)


def churn(cluster: ObservedCluster, pods: list[Pod]) -> float:
    """Replace pods at a steady rate, and return the operator's CPU use in percent of one core."""
    cpu, started = cluster.cpu_seconds(), time.monotonic()
    for number, pod in enumerate(pods[: CHURN_SECONDS * REPLACED_PER_SECOND]):
        cluster.client.delete(Pod, pod.name, POOL_NAMESPACE, grace_period=0)
        create_pod(cluster.client, PODS + number)
        time.sleep(max(0, started + (number + 1) / REPLACED_PER_SECOND - time.monotonic()))
    return 100 * (cluster.cpu_seconds() - cpu) / (time.monotonic() - started)


def main() -> None:
    """Run the benchmark and report the bars."""
    with real_cluster() as cluster:
        create_pool(cluster.client)
        cluster.start_manager()
        wait_for_pods(cluster)
        baseline = cluster.status("VmHWM")

        def report_memory(when: str) -> None:
            added = (cluster.status("VmHWM") - baseline) / 1024
            report(f"peak memory added by {PODS:,} pods, {when}", added, MEMORY_BAR_MIB, "MiB")

        with ThreadPoolExecutor(4) as threads:
            pods = list(threads.map(partial(create_pod, cluster.client), range(PODS)))
        wait_for_pods(cluster)
        report_memory("created while the operator runs")
        relist(cluster, restart=True)
        report_memory("after the first list")
        share = churn(cluster, pods)
        report(f"CPU while {REPLACED_PER_SECOND} pods per second are replaced", share, CPU_BAR_PERCENT, "%")
        for _ in range(3):
            relist(cluster)
        report_memory("after that and three more lists")
    print(f"load average: {os.getloadavg()[0]:.1f}")
