"""Measure the time from a pod being marked Unschedulable until a startup Job is unsuspended.

One pool uses wake on demand, and the simulated Cluster Autoscaler scales a second one. The API server and the scheduler
are real. Run: make bench BENCH=wake
"""

import asyncio
import json
import os
import time
from pathlib import Path
from typing import TYPE_CHECKING

from observed.cluster import POOL_NAMESPACE, build_slot, real_cluster, until
from observed.table import BRIEF, percentile, report

from homelab_api import names
from homelab_api.v2alpha1 import Group, Node
from homelab_simulation.demo import pool
from kube_sandbox.apimachinery import objects, resources
from kube_sandbox.client import HttpClient
from kube_sandbox.kubeconfig import read_kubeconfig

if TYPE_CHECKING:
    from collections.abc import Callable

    from observed.cluster import ObservedCluster

    from homelab_api.meta import JsonObject
    from kube_sandbox.apimachinery.types import Kind

POOLS = {"demand": {"wakeOnDemand": {"pods": "All"}}, "scaled": {}}
PODS = 1 if BRIEF else 20
"""Pods and machines in each pool. Each pod needs a machine of its own."""
INTERVAL = 3.3
"""Seconds between two pods of a pool. Each pod has its own batch, and waits for another part of a scan."""
TIMEOUT = 120


def start(cluster: ObservedCluster) -> None:
    """Create the pools, and start the scheduler, the operator and the autoscaler."""
    cluster.start_component("kube-scheduler")
    for name, spec in POOLS.items():
        group = pool.group(PODS, 1.0, name)
        group["spec"] |= spec
        cluster.client.create_json(Group, group, POOL_NAMESPACE)
        for number in range(PODS):
            cluster.client.create_json(Node, build_slot(f"{name}-{number}", name), POOL_NAMESPACE)
    cluster.start_manager("--metrics-address=")
    config = {"address": f"127.0.0.1:{cluster.ports['grpc']}"}
    for key, entry in (("cert", "tls.crt"), ("key", "tls.key"), ("cacert", "ca.crt")):
        config[key] = str(cluster.directory / entry)
        Path(config[key]).write_bytes(cluster.client_certificate().decode_entry(entry))
    (cluster.directory / "cloud-config.yaml").write_text(json.dumps(config))
    flags = [f"--kubeconfig={cluster.kubeconfig}", f"--cloud-config={cluster.directory / 'cloud-config.yaml'}"]
    cluster.children.start("autoscaler", flags, module="homelab_simulation.autoscaler")
    until(lambda: all(slot.status.phase == "off" for slot in cluster.client.list(Node).items), every=1)
    time.sleep(5)  # The autoscaler has no readiness endpoint.


async def first_times(api: HttpClient, kind: Kind, group: str, is_reached: Callable[[JsonObject], bool]) -> list[float]:
    """Return the times at which the first `PODS` objects of a pool reach a state, in ascending order."""
    times: dict[str, float] = {}
    async for event in api.watch(resources.path(kind, POOL_NAMESPACE)):
        name = objects.name(event["object"])
        if name.startswith(group) and is_reached(event["object"]):
            times.setdefault(name, time.monotonic())
        if len(times) == PODS:
            return list(times.values())
    raise ConnectionError(f"the watch of {kind.plural} ended early")


def is_unschedulable(pod: JsonObject) -> bool:
    """Return whether the scheduler has marked the pod."""
    return (objects.condition(pod, "PodScheduled") or {}).get("reason") == "Unschedulable"


async def measure_pool(api: HttpClient, group: str, delay: float) -> list[float]:
    """Create the pods of one pool. Return the seconds from the n-th marked pod to the n-th unsuspended Job."""
    async with asyncio.TaskGroup() as tasks:
        marked = tasks.create_task(first_times(api, resources.PODS, group, is_unschedulable))
        started = tasks.create_task(first_times(api, resources.JOBS, group, lambda job: not job["spec"]["suspend"]))
        await asyncio.sleep(delay)
        for number in range(PODS):
            pod = pool.pod(number)
            pod["metadata"]["name"], pod["spec"]["nodeSelector"] = f"{group}-{number}", {names.LABEL_GROUP: group}
            await api.create(resources.path(resources.PODS, POOL_NAMESPACE), pod)
            await asyncio.sleep(INTERVAL)
    return [end - begin for begin, end in zip(marked.result(), started.result(), strict=True)]


async def measure(kubeconfig: Path) -> list[list[float]]:
    """Measure both pools at the same time, with alternating pods."""
    async with HttpClient.from_kubeconfig(read_kubeconfig(kubeconfig)) as api:
        pools = (measure_pool(api, group, 1 + turn * INTERVAL / 2) for turn, group in enumerate(POOLS))
        return await asyncio.wait_for(asyncio.gather(*pools), PODS * INTERVAL + TIMEOUT)


def main() -> None:
    """Run the benchmark and report the bar."""
    with real_cluster() as cluster:
        start(cluster)
        on_demand, scaled = asyncio.run(measure(cluster.kubeconfig))
    for title, seconds in (("wake on demand", on_demand), ("simulated Cluster Autoscaler", scaled)):
        print(f"{title}: median {percentile(seconds, 50):.2f} s, p95 {percentile(seconds, 95):.2f} s")
    print(f"load average: {os.getloadavg()[0]:.1f}")
    report("pod Unschedulable until Job unsuspended, wake on demand, p95", percentile(on_demand, 95), 0.5, "s")
