"""Measure how fast a pod wakes a standalone machine, and what it costs to probe 100 of them.

The API server, the scheduler, the controller manager and the probes' sockets are real. The kernel drops the packets of
each machine that is off. Kubelets and power devices are simulated. Run: make bench BENCH=standalone
"""

import asyncio
import logging
import os
import time
from contextlib import ExitStack
from typing import TYPE_CHECKING

import structlog
from machine_ports import drop_packets, reply_with, serve
from observed.cluster import POOL_NAMESPACE, build_slot, real_cluster
from observed.table import BRIEF, percentile, report
from prometheus_client.parser import text_string_to_metric_families
from request.cluster import SLOTS, until
from request.manifests import collection

from homelab_api import names
from homelab_simulation.demo import pool
from homelab_simulation.machines.companion import MachineRoom
from homelab_simulation.machines.spec import Behaviour, MachineSpec, Power
from kube_sandbox.apimachinery import objects, resources
from kube_sandbox.apimachinery.types import ResourceInfo
from kube_sandbox.client import HttpClient
from kube_sandbox.clock import SystemSandboxClock
from kube_sandbox.framework.informer import Informer
from kube_sandbox.kubeconfig import read_kubeconfig
from kube_sandbox.kubelet.node_agent import NodeSpec

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from observed.cluster import ObservedCluster

    from homelab_api.meta import JsonObject

SIZE, WAKES, IDLE_SECONDS = (4, 1, 2) if BRIEF else (100, 10, 60)
"""The idle time covers one probe of each machine that is off."""
MACHINES = [f"machine-{number:03}" for number in range(SIZE)]
FIRST, RUNNING, OFF = MACHINES[:WAKES], MACHINES[WAKES : SIZE // 2], MACHINES[SIZE // 2 :]
"""The first machines are woken while no other slots exist, and then stay on."""
INTERVAL = 1.3
CLAIMS = ResourceInfo(names.GROUP, "v2alpha1", "NodeClaim", "nodeclaims")


class Benchmark:
    """Creates slots and pods, and records when each machine reaches each stage of its wake."""

    def __init__(self, cluster: ObservedCluster, api: HttpClient, room: MachineRoom, stack: ExitStack) -> None:
        self._cluster, self._api, self._room, self._stack = cluster, api, room, stack
        handle = reply_with(b"HTTP/1.1 200 OK\r\n\r\n")
        self._ports = {name: stack.enter_context(serve(handle, f"127.0.9.{n}")) for n, name in enumerate(MACHINES, 1)}
        self._scheduled = self._watch(
            resources.PODS, lambda pod: "work" in pod["metadata"]["name"] and pod["spec"].get("nodeName")
        )
        self._unsuspended = self._watch(resources.JOBS, lambda job: not job["spec"]["suspend"])
        self._ready = self._watch(CLAIMS, lambda claim: objects.status(claim).get("phase") == "ready")
        self._probed = self._watch(SLOTS, lambda slot: objects.status(slot).get("probe"))

    def _watch(self, kind: ResourceInfo, is_reached: Callable[[JsonObject], object]) -> dict[str, float]:
        """Return a live map from each machine to the time at which one of its objects first reached a state."""
        times: dict[str, float] = {}

        def record(_old: JsonObject | None, body: JsonObject | None) -> None:
            if body and is_reached(body):
                times.setdefault(objects.name(body)[: len(MACHINES[0])], time.monotonic())

        informer = Informer(self._api, SystemSandboxClock(), kind)
        informer.on_change(record)
        self._stack.callback(asyncio.create_task(informer.run()).cancel)
        return times

    async def _create(self, body: JsonObject) -> None:
        body["metadata"]["namespace"] = POOL_NAMESPACE
        await self._api.create(collection(body), body)

    async def _add_slots(self, machines: Sequence[str]) -> None:
        for name in machines:
            drop_packets(self._ports[name], enabled=name not in RUNNING)
            slot, target = build_slot(name), dict(zip(("host", "port"), self._ports[name].getsockname(), strict=True))
            probe = {"tcpSocket": target, "readiness": {"httpGet": target}}
            slot["spec"] = {key: slot["spec"][key] for key in ("startupPodSpec", "shutdownPodSpec")} | {"probe": probe}
            await self._create(slot)
        await wait_for(self._probed, machines)

    async def _add_pod(self, machine: str) -> None:
        metadata = {"name": f"{machine}-work", "annotations": {names.ANNOTATION_NEEDS_MACHINES: machine}}
        spec = {"containers": [{"name": "work", "image": "local/work"}]}
        await self._create({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec})

    async def _wake(self, number: int, machine: str) -> tuple[float, float]:
        await asyncio.sleep(number * INTERVAL)
        await self._add_pod(machine)
        await asyncio.wait_for(self._room.fleet[machine].wait_for(Power.UP), 60)
        await asyncio.sleep(number / WAKES)  # Each service starts at another point between two probes.
        drop_packets(self._ports[machine], enabled=False)
        answers_at = time.monotonic()
        await wait_for(self._ready, [machine])
        return self._unsuspended[machine] - self._scheduled[machine], self._ready[machine] - answers_at

    async def _report_wakes(self, machines: Sequence[str]) -> None:
        cpu = self._cluster.cpu_seconds()
        started, ready = zip(*await asyncio.gather(*map(self._wake, range(WAKES), machines, strict=False)), strict=True)
        report(f"pod scheduled until Job unsuspended, {len(self._probed)} slots, longest", max(started), 2, "s")
        report(f"service answers until claim ready, {len(self._probed)} slots, longest", max(ready), 3, "s")
        print(f"medians: {percentile(started, 50):.2f} s and {percentile(ready, 50):.2f} s")
        print(f"CPU time of the operator for each wake: {(self._cluster.cpu_seconds() - cpu) / WAKES:.2f} s")

    async def _writes(self) -> float:
        """Return the number of write requests so far, even those that changed nothing, except for heartbeats."""
        response = await asyncio.to_thread(self._cluster.client.transport.request, "GET", "/metrics")
        lines = [line for line in response.body.decode().splitlines() if line.startswith("apiserver_request_total")]
        count = sum(
            sample.value
            for family in text_string_to_metric_families("\n".join(lines))
            for sample in family.samples
            if sample.labels["verb"] not in {"GET", "LIST", "WATCH"}
            and (sample.labels["group"], sample.labels["resource"])
            not in {("coordination.k8s.io", "leases"), ("", "nodes")}
        )
        assert count, "the API server's metrics have changed"
        return count

    async def _report_idle(self) -> None:
        writes = 0.0
        for _ in range(8):
            if writes == (writes := await self._writes()):
                break
            await asyncio.sleep(5)
        cpu, began_at = self._cluster.cpu_seconds(), time.monotonic()
        await asyncio.sleep(IDLE_SECONDS)
        share = 100 * (self._cluster.cpu_seconds() - cpu) / (time.monotonic() - began_at)
        report(f"CPU while idle, {SIZE} slots", share, 2, "%")
        report(f"API writes while idle, {SIZE} slots", await self._writes() - writes, 0)

    async def run(self) -> None:
        """Report all bars. Memory is compared with that of the same process with an empty pool."""
        group = pool.group(SIZE, 1.0)
        group["spec"] = {"wakeOnDemand": {}}
        await self._create(group)
        await asyncio.sleep(5)
        baseline = self._cluster.status("VmHWM")
        await self._add_slots(FIRST)
        await self._report_wakes(FIRST)
        await self._add_slots([*RUNNING, *OFF])
        for machine in RUNNING:
            await self._add_pod(machine)
        await wait_for(self._ready, RUNNING)
        await self._report_idle()
        await self._report_wakes(OFF)
        report(f"peak memory added by {SIZE} slots", (self._cluster.status("VmHWM") - baseline) / 1024, 15, "MiB")
        report("power-off commands", len(self._room.ledger.entries(command="off")), 0)


async def wait_for(times: dict[str, float], machines: Sequence[str]) -> None:
    """Wait until each of the machines has a time."""
    if not await until(lambda: times.keys() >= set(machines), 120):
        raise TimeoutError(f"still waiting for {sorted(set(machines) - times.keys())}")


async def measure(cluster: ObservedCluster) -> None:
    """Run the machines, and a node for the pods."""
    behaviour = Behaviour(firmware_delay=0, boot_seconds=5, join_refused=True)
    room = MachineRoom(MachineSpec(name, None, behaviour, initially_on=name in RUNNING) for name in MACHINES)
    async with (
        cluster.kubelets(room, NodeSpec("worker")),
        HttpClient.from_kubeconfig(read_kubeconfig(cluster.kubeconfig)) as api,
    ):
        with ExitStack() as stack:
            await Benchmark(cluster, api, room, stack).run()


def main() -> None:
    """Run the benchmark and report the bars."""
    structlog.configure(wrapper_class=structlog.make_filtering_bound_logger(logging.WARNING))
    with real_cluster() as cluster:
        cluster.start_component("kube-scheduler")
        cluster.start_component("kube-controller-manager")
        cluster.start_manager("--allowed-probe=127.0.9.0/24")
        asyncio.run(measure(cluster))
    print(f"load average: {os.getloadavg()[0]:.1f}")
