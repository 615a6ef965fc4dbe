"""Send 28 first requests to the Ollama example while its GPU machine is off or at some stage of its shutdown.

The API server, the scheduler and the controller manager are real. The machines and KEDA are simulated.
Run: make bench BENCH=request
One case: make bench BENCH=request ARGS="--case=refused --setup=plugin-local"
"""

import argparse
import asyncio
import logging
import math
import os
import time
import traceback
from concurrent.futures import ProcessPoolExecutor, as_completed
from contextlib import nullcontext
from dataclasses import dataclass, field
from datetime import datetime
from typing import TYPE_CHECKING

import aiohttp
import structlog
from keda import scaler
from observed.cluster import real_cluster
from observed.table import BRIEF, report
from request import manifests
from request.cluster import DRIVER_SECONDS, TIMEOUT, State, ollama_cluster, until

from homelab_simulation.machines.spec import Power
from kube_sandbox.apimachinery import objects

if TYPE_CHECKING:
    from observed.cluster import ObservedCluster
    from request.cluster import OllamaCluster

    from homelab_api.meta import JsonObject
    from homelab_simulation.machines.ledger import LedgerEntry


@dataclass(frozen=True)
class Case:
    """A first request: the state in which it arrives, how many clients gave up before, and the machine's hardware."""

    title: str
    state: State
    clients_gave_up: int = 0
    driver_seconds: float = DRIVER_SECONDS
    has_bmc: bool = True


CASES = {
    "off": Case("off", State.OFF),
    # The driver takes longer than the settle time and the idle timeout.
    "slow-driver": Case("off, slow GPU driver", State.OFF, driver_seconds=15),
    "draining": Case("draining", State.DRAINING),
    "shutting-down": Case("shutting down", State.SHUTTING_DOWN),
    "unconfirmed": Case("shutting down, unconfirmed", State.SHUTTING_DOWN, has_bmc=False),
    "gave-up": Case("off, after two clients gave up", State.OFF, clients_gave_up=2),
    "refused": Case("refused", State.REFUSED),  # Last, because it leaves a failed Job behind.
}
RIGHT_MACHINE = manifests.GPU_MACHINES[0]
"""The cheapest machine with a GPU."""
SETUPS = {
    f"{'dra' if dra else 'plugin'}-{'local' if local_volume else 'nfs'}": manifests.Setup(dra, local_volume)
    for local_volume in (False, True)
    for dra in (False, True)
}


@dataclass
class Result:
    """What happened to a first request.

    Attributes:
        is_as_planned: The request, and those of clients that gave up, arrived and ended in the intended states.
        seconds: The time until the response, or None if there was none.
        added_seconds: That time without the machine's shutdown and boot, the wait for the taint, and the pod's start.
        taint_seconds: How long Kubernetes left its `unreachable` or `not-ready` taint on the Ready Node.
        boots: The machines that were powered on from the request until the pool was off again.
        has_wrong_boots: A machine was powered on without need, including for the clients that gave up.
        is_off_afterwards: All machines were powered off in the end.
    """

    is_as_planned: bool = True
    seconds: float | None = None
    added_seconds: float = math.inf
    taint_seconds: float = 0.0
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


def split_time(cluster: OllamaCluster, pod: JsonObject, began_at: float, result: Result) -> None:
    """Store the time of a request that has just been answered, and the shares of the operator and of Kubernetes."""
    result.seconds = time.time() - began_at
    result.added_seconds = result.seconds - cluster.pod_start_seconds[objects.uid(pod)]
    changed_at = {power: at.timestamp() for at, power in cluster.room.fleet[pod["spec"]["nodeName"]].history}
    if changed_at[Power.BOOTING] > began_at:
        result.taint_seconds = max(0, cluster.untainted_at - cluster.node_ready_at)
        result.added_seconds -= max(0, changed_at[Power.OFF] - began_at)
        result.added_seconds -= max(cluster.gpu_ready_at, cluster.untainted_at) - changed_at[Power.BOOTING]


async def run_case(cluster: OllamaCluster, url: str, case: Case) -> Result:
    """Send one first request, and wait until the pool is off again."""
    result = Result()
    with cluster.refusing_power_off(RIGHT_MACHINE) if case.state is State.REFUSED else nullcontext():
        await prepare(cluster, url, case, result)
        began_at = time.time()
        if pod := await send_request(url):
            split_time(cluster, pod, began_at, result)
    result.is_off_afterwards = await until(lambda: cluster.state() is State.OFF)
    result.boots = boots(cluster, began_at)
    result.has_wrong_boots |= result.boots != ([] if case.state in {State.DRAINING, State.REFUSED} else [RIGHT_MACHINE])
    if result.seconds is None or result.has_wrong_boots:
        await cluster.end_backoffs()  # One failure must not fail the following cases.
    return result


def describe(result: Result) -> str:
    """Return a result as one line."""
    parts = [
        f"NO RESPONSE within {TIMEOUT:.0f} s" if result.seconds is None else f"response after {result.seconds:.1f} s",
        "" if result.seconds is None else f"{result.added_seconds:.1f} s added",
        f"tainted for {result.taint_seconds:.1f} s" if result.taint_seconds else "",
        f"booted {' and '.join(result.boots) or 'nothing'}",
        "WRONG BOOTS" if result.has_wrong_boots else "",
        "" if result.is_off_afterwards else "STAYED ON",
        "" if result.is_as_planned else "ARRIVED IN ANOTHER STATE",
    ]
    return ", ".join(filter(None, parts))


async def run_cases(observed: ObservedCluster, setup: manifests.Setup, cases: list[Case]) -> list[Result]:
    """Run and print the cases, one after the other."""
    results = []
    async with (
        ollama_cluster(observed, setup) as cluster,
        scaler(cluster.api, manifests.DEPLOYMENT, cluster.ollama_pods) as url,
    ):
        for case in cases:
            async with nullcontext() if case.has_bmc else cluster.without_bmc(RIGHT_MACHINE):
                results.append(await run_case(cluster, url, case))
            print(f"{setup!s:29}{case.title:32}{describe(results[-1])}", flush=True)
    return results


def measure(setup: manifests.Setup, cases: list[Case]) -> list[Result]:
    """Run the cases in a new cluster."""
    structlog.configure(wrapper_class=structlog.make_filtering_bound_logger(logging.WARNING))
    try:
        with real_cluster() as observed:
            return asyncio.run(run_cases(observed, setup, cases))
    except Exception:  # noqa: BLE001 - an error that cannot be unpickled would arrive as BrokenProcessPool
        raise RuntimeError(f"{setup}:\n{traceback.format_exc()}") from None


def main() -> None:
    """Run the benchmark in two clusters at a time, and report the bars."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--case", action="append", choices=CASES)
    parser.add_argument("--setup", action="append", choices=SETUPS)
    options, _ = parser.parse_known_args()  # All benchmarks get the same arguments.
    cases = [case for name, case in CASES.items() if name in (options.case or (["off"] if BRIEF else CASES))]
    setups = [SETUPS[name] for name in options.setup or (["dra-local"] if BRIEF else SETUPS)]
    began_at = time.monotonic()
    processes = ProcessPoolExecutor(2)  # `with` would delay an error until all other clusters have finished.
    batches = [processes.submit(measure, setup, cases) for setup in setups]
    results = [result for batch in as_completed(batches) for result in batch.result()]
    processes.shutdown()
    print(f"{len(results)} first requests, load average: {os.getloadavg()[0]:.1f}")
    report("requests that arrived in another state", sum(not result.is_as_planned for result in results), 0)
    report("requests without a response", sum(result.seconds is None for result in results), 0)
    report("requests that booted a wrong or a second machine", sum(result.has_wrong_boots for result in results), 0)
    report("requests after which a machine stayed on", sum(not result.is_off_afterwards for result in results), 0)
    for index, case in enumerate(cases):
        added = max(batch.result()[index].added_seconds for batch in batches)
        report(f"{case.title}: most time added by the operator", added, 5 if case.state is State.OFF else 10, "s")
    taint_seconds = max(result.taint_seconds for result in results)
    print(f"Kubernetes removed its unreachable or not-ready taint at most {taint_seconds:.2f} s after Ready (no bar)")
    report("duration of the benchmark", (time.monotonic() - began_at) / 60, 25, "min")
