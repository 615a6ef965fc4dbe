"""Benchmark the sandbox simulators: Job latency and the cost of 100 idle machines."""

import asyncio
import json
import resource
import statistics
import sys
import time

import structlog

from homelab_simulation.machines.companion import MachineRoom
from homelab_simulation.machines.spec import Behaviour, MachineSpec
from kube_sandbox.apimachinery.resources import JOBS, NODES, path
from kube_sandbox.cluster.control_plane import ControlPlaneOptions, LocalControlPlane
from kube_sandbox.cluster.simulators import SimulatorOptions

JOBS_RUN = 20
MACHINES = 100
IDLE_SECONDS = 10.0


def job(name):
    container = {"name": "main", "image": "x", "command": ["true"]}
    tolerations = [{"key": "node-role.kubernetes.io/control-plane", "operator": "Exists"}]
    pod = {"restartPolicy": "Never", "containers": [container], "tolerations": tolerations}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name}, "spec": {"template": {"spec": pod}}}


async def wait_for_object(client, collection, check):
    async for event in client.watch(collection):
        if check(event["object"]):
            return


def is_ready(node):
    return any(item["type"] == "Ready" and item["status"] == "True" for item in node["status"].get("conditions", []))


async def job_seconds():
    """Return the seconds from creation to completion of Jobs that run `true`."""
    async with LocalControlPlane(ControlPlaneOptions()) as plane:
        client = plane.server.local()
        await wait_for_object(client, path(NODES), is_ready)
        times = []
        for number in range(JOBS_RUN):
            name = f"job-{number}"
            started = time.perf_counter()
            await client.create(path(JOBS, "default"), job(name))
            await wait_for_object(
                client,
                path(JOBS, "default"),
                lambda found, name=name: found["metadata"]["name"] == name and found["status"].get("completionTime"),
            )
            times.append(time.perf_counter() - started)
        return times


async def idle_share():
    """Return the CPU share of a control plane with idle machines, running in real time."""
    quick = Behaviour(boot_seconds=0.5, firmware_delay=0.0)
    machines = tuple(MachineSpec(f"m{number}", behaviour=quick, initially_on=True) for number in range(MACHINES))
    options = SimulatorOptions(companions=(MachineRoom(machines),))
    async with LocalControlPlane(ControlPlaneOptions(simulators=options)) as plane:
        client = plane.server.local()
        ready = set()

        def all_ready(node):
            if is_ready(node):
                ready.add(node["metadata"]["name"])
            return len(ready) == MACHINES + 1

        await wait_for_object(client, path(NODES), all_ready)
        before = time.process_time()
        await asyncio.sleep(IDLE_SECONDS)
        return (time.process_time() - before) / IDLE_SECONDS


def main() -> int:
    """Measure and print."""
    structlog.configure(wrapper_class=structlog.make_filtering_bound_logger(30))
    times = asyncio.run(job_seconds())
    share = asyncio.run(idle_share())
    result = {
        "bench": "sandbox simulators",
        "job_create_to_complete_ms": {
            "median": round(statistics.median(times) * 1000, 1),
            "worst": round(max(times) * 1000, 1),
        },
        "idle_cpu_percent_100_machines": round(share * 100, 1),
        "resident_mib": round(resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024, 1),
    }
    print(json.dumps(result))
    return 0


if __name__ == "__main__":
    sys.exit(main())
