"""Send 20 first requests to the Ollama example while its GPU machine is off, draining or shutting down.

The API server, the scheduler and the controller manager are real. The machines and KEDA are simulated.
Run: make bench BENCH=request
"""

from __future__ import annotations

import asyncio
import logging
import math
import os
import time
import traceback
from concurrent.futures import ProcessPoolExecutor, as_completed
from dataclasses import dataclass, field
from datetime import datetime
from typing import TYPE_CHECKING

import aiohttp
import structlog
from observed.cluster import real_cluster
from observed.table import BRIEF, report
from request import manifests
from request.cluster import DRIVER_SECONDS, TIMEOUT, State, ollama_cluster, until
from request.scaler import scaler

from homelab_simulation.machines.spec import Power
from kube_sandbox.apimachinery import objects

if TYPE_CHECKING:
    from observed.cluster import ObservedCluster
    from request.cluster import OllamaCluster

    from homelab_api.meta import JsonObject
    from homelab_simulation.machines.ledger import LedgerEntry


@dataclass(frozen=True)
class Case:
    """A first request: the state in which it arrives, how many clients gave up before, and the GPU driver's delay."""

    title: str
    state: State
    clients_gave_up: int = 0
    driver_seconds: float = DRIVER_SECONDS


CASES = (
    Case("off", State.OFF),
    Case("off, slow GPU driver", State.OFF, driver_seconds=15),  # longer than the settle time and the idle timeout
    Case("draining", State.DRAINING),
    Case("shutting down", State.SHUTTING_DOWN),
    Case("off, after two clients gave up", State.OFF, clients_gave_up=2),
)
RIGHT_MACHINE = manifests.GPU_MACHINES[0]
"""The cheapest machine with a GPU."""
SETUPS = [manifests.Setup(dra, local_volume) for local_volume in (False, True) for dra in (False, True)]


@dataclass
class Result:
    """What happened to a first request.

    Attributes:
        is_as_planned: The request, and those of clients that gave up, arrived and ended in the intended states.
        seconds: The time until the response, or None if there was none.
        added_seconds: For a request from off, the time that neither the boot nor the application's start took.
        boots: The machines that were powered on from the request until the pool was off again.
        has_wrong_boots: A machine was powered on without need, including for the clients that gave up.
        is_off_afterwards: All machines were powered off in the end.
    """

    is_as_planned: bool = True
    seconds: float | None = None
    added_seconds: float | None = None
    boots: list[str] = field(default_factory=list)
    has_wrong_boots: bool = False
    is_off_afterwards: bool = False


async def send_request(url: str) -> JsonObject | None:
    """Return the pod that served the request, or None after `TIMEOUT`."""
    try:
        async with aiohttp.request("GET", url, timeout=aiohttp.ClientTimeout(TIMEOUT), raise_for_status=True) as answer:
            pod: JsonObject = await answer.json()
            return pod
    except TimeoutError:
        return None


def boots(cluster: OllamaCluster, since: float) -> list[str]:
    """Return the machine of each power-on command after a Unix time."""
    return [entry.machine for entry in cluster.room.ledger.entries(command="on") if sent_at(entry) >= since]


def sent_at(entry: LedgerEntry) -> float:
    """Return the Unix time of a power command."""
    return datetime.fromisoformat(entry.time).timestamp()


async def give_up(cluster: OllamaCluster, url: str, result: Result) -> None:
    """Send a request, close its connection during the boot, and wait until the unused machine is off."""
    began_at, request = time.time(), asyncio.create_task(send_request(url))
    await until(lambda: any(machine.power is Power.BOOTING for machine in cluster.room.fleet))
    request.cancel()
    await until(lambda: not cluster.ollama_pods())
    result.is_as_planned &= not any(map(cluster.is_ready, manifests.MACHINES))
    await until(lambda: cluster.state() is State.OFF)
    result.has_wrong_boots |= boots(cluster, began_at) != [RIGHT_MACHINE]


async def prepare(cluster: OllamaCluster, url: str, case: Case, result: Result) -> None:
    """Bring a pool that is off into the state of the case."""
    cluster.driver_seconds = case.driver_seconds
    for _ in range(case.clients_gave_up):
        await give_up(cluster, url, result)
    if case.state is not State.OFF and (pod := await send_request(url)) and case.state is State.DRAINING:
        await cluster.create(manifests.slow_pod(pod["spec"]["nodeName"]))
    result.is_as_planned &= await until(lambda: cluster.state() is case.state)


async def run_case(cluster: OllamaCluster, url: str, case: Case) -> Result:
    """Send one first request, and wait until the pool is off again."""
    result = Result()
    await prepare(cluster, url, case, result)
    began_at = time.time()
    if pod := await send_request(url):
        result.seconds = time.time() - began_at
        if case.state is State.OFF:
            boot_seconds = cluster.gpu_ready_at - sent_at(cluster.room.ledger.entries(command="on")[-1])
            result.added_seconds = result.seconds - boot_seconds - cluster.pod_start_seconds[objects.uid(pod)]
    result.is_off_afterwards = await until(lambda: cluster.state() is State.OFF)
    result.boots = boots(cluster, began_at)
    result.has_wrong_boots |= result.boots != ([] if case.state is State.DRAINING else [RIGHT_MACHINE])
    if result.seconds is None or result.has_wrong_boots:
        await cluster.end_backoffs()  # One failure must not fail the following cases.
    return result


def describe(result: Result) -> str:
    """Return a result as one line."""
    parts = [
        "NO RESPONSE" if result.seconds is None else f"response after {result.seconds:.1f} s",
        "" if result.added_seconds is None else f"{result.added_seconds:.1f} s added",
        f"booted {' and '.join(result.boots) or 'nothing'}",
        "WRONG BOOTS" if result.has_wrong_boots else "",
        "" if result.is_off_afterwards else "STAYED ON",
        "" if result.is_as_planned else "ARRIVED IN ANOTHER STATE",
    ]
    return ", ".join(filter(None, parts))


async def run_cases(observed: ObservedCluster, setup: manifests.Setup) -> list[Result]:
    """Run and print all cases, one after the other."""
    results = []
    async with (
        ollama_cluster(observed, setup) as cluster,
        scaler(cluster.api, manifests.DEPLOYMENT, cluster.ollama_pods) as url,
    ):
        for case in CASES[:1] if BRIEF else CASES:
            results.append(await run_case(cluster, url, case))
            print(f"{setup!s:29}{case.title:32}{describe(results[-1])}", flush=True)
    return results


def measure(setup: manifests.Setup) -> list[Result]:
    """Run all cases in a new cluster."""
    structlog.configure(wrapper_class=structlog.make_filtering_bound_logger(logging.WARNING))
    try:
        with real_cluster() as observed:
            return asyncio.run(run_cases(observed, setup))
    except Exception:  # noqa: BLE001 - an error that cannot be unpickled would arrive as BrokenProcessPool
        raise RuntimeError(f"{setup}:\n{traceback.format_exc()}") from None


def main() -> None:
    """Run the benchmark in two clusters at a time, and report the bars."""
    began_at = time.monotonic()
    processes = ProcessPoolExecutor(2)  # `with` would delay an error until all other clusters have finished.
    batches = [processes.submit(measure, setup) for setup in (SETUPS[-1:] if BRIEF else SETUPS)]
    results = [result for batch in as_completed(batches) for result in batch.result()]
    processes.shutdown()
    print(f"{len(results)} first requests, load average: {os.getloadavg()[0]:.1f}")
    added = (result.added_seconds for result in results if result.added_seconds is not None)
    report("requests that arrived in another state", sum(not result.is_as_planned for result in results), 0)
    report("requests without a response", sum(result.seconds is None for result in results), 0)
    report("requests that booted a wrong or a second machine", sum(result.has_wrong_boots for result in results), 0)
    report("requests after which a machine stayed on", sum(not result.is_off_afterwards for result in results), 0)
    report("from off: most time added to the boot and the application's start", max(added, default=math.inf), 5, "s")
    report("duration of the benchmark", (time.monotonic() - began_at) / 60, 15, "min")
