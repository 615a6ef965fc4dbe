"""Measure the plan for 100 machines and 300 pending pods, and whether slow plans delay a user's command.

The API server and the scheduler are real. No kubelet runs, so a boot never ends. Run: make bench BENCH=plan
"""

import io
import itertools
import os
import random
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, redirect_stdout
from datetime import UTC, datetime
from typing import TYPE_CHECKING

from fit_builders import anti_affinity, spread
from observed.cluster import POOL_NAMESPACE, build_slot, real_cluster, until
from observed.table import BRIEF, report

from homelab_api import names
from homelab_api.core import CoreNode, Job, Namespace, Pod
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.cli.__main__ import main as run_cli
from homelab_autoscaler.demand.cluster import read_cluster_view
from homelab_autoscaler.demand.plan import WakePlanner
from homelab_autoscaler.demand.pod_fit.pods import PodSummary
from homelab_autoscaler.demand.trigger import Trigger
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.settings import Settings
from homelab_simulation.demo import pool

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from observed.cluster import ObservedCluster

    from homelab_api.meta import JsonObject

MACHINES, PODS, FLOOD = (3, 6, 12) if BRIEF else (100, 300, 1700)
USER_POOL, APPS_NAMESPACE = "desks", "apps"
ROUNDS = ("planning", "calm")


def create_machines(cluster: ObservedCluster, chance: random.Random) -> None:
    """Create the machines for the pods, which are off, and one machine for each command in each round."""
    for name in (pool.GROUP, USER_POOL):
        spec = {"wakeOnDemand": {"pods": "All", "idleTimeout": "1h"}, "maxNodeProvisionTime": "1h"}
        cluster.client.create_json(Group, {"metadata": {"name": name}, "spec": spec}, POOL_NAMESPACE)
    for number in range(MACHINES):
        slot, cpus = build_slot(pool.slot_name(number)), chance.choice((4, 8, 16))
        slot["spec"]["nodeCapacity"] = {"cpu": str(cpus), "memory": f"{chance.choice((16, 32, 64))}Gi", "pods": "110"}
        slot["spec"]["pricing"] = {"hourlyRate": f"0.{chance.randrange(10, 50) + 2 * cpus}"}
        cluster.client.create_json(Node, slot, POOL_NAMESPACE)
    status = {"allocatable": pool.MACHINE_CAPACITY, "conditions": [{"type": "Ready", "status": "True"}]}
    for command, turn in itertools.product(("on", "off", "reclaim"), ROUNDS):
        name = f"{command}-{turn}"
        if command != "on":
            cluster.client.create_json(CoreNode, {"metadata": {"name": name}, "status": status}, None)
            # The API server adds the not-ready taint to a new node.
            cluster.client.patch(CoreNode, name, None, MergePatch({"spec": {"taints": None}}))
        cluster.client.create_json(Node, build_slot(name, USER_POOL), POOL_NAMESPACE)


def workloads(prefix: str, chance: random.Random) -> Iterator[JsonObject]:
    """Yield the pods of workloads with one to three replicas. A fifth have anti-affinity or a topology spread."""
    for number in itertools.count():
        app = f"{prefix}-{number}"
        constraint = chance.choice([{}] * 8 + [anti_affinity(app=app), spread(app=app)])
        requests = {"cpu": chance.choice(("500m", "1", "2", "3")), "memory": f"{chance.randrange(500, 6000)}Mi"}
        for replica in range(chance.randint(1, 3)):
            pod = pool.pod(0)
            pod["metadata"] = {"name": f"{app}-{replica}", "labels": {"app": app}}
            pod["spec"]["containers"][0]["resources"]["requests"] = requests
            yield pod | {"spec": pod["spec"] | constraint}


def create_pods(cluster: ObservedCluster, pods: Iterator[JsonObject], count: int) -> None:
    """Create pods, and run the scheduler until it has marked them as unschedulable."""
    with ThreadPoolExecutor(4) as threads:
        bodies = itertools.islice(pods, count)
        list(threads.map(lambda body: cluster.client.create_json(Pod, body, APPS_NAMESPACE), bodies))
    cluster.start_component("kube-scheduler", "--kube-api-qps=1000")
    until(lambda: all(pod.state.unschedulable_since for pod in cluster.client.list(PodSummary).items), 300, every=3)
    cluster.children.stop_named("kube-scheduler")


def plan_seconds(cluster: ObservedCluster) -> float:
    """Return the CPU time of one plan for the objects in the API server."""
    view, began = read_cluster_view(cluster.client, POOL_NAMESPACE), time.process_time()
    plan = WakePlanner(view, Trigger(), Settings(), datetime.now(UTC)).plan()
    seconds = time.process_time() - began
    served = len(plan.waiting) + sum(len(wake.pods) for wake in plan.wakes)
    print(f"{len(plan.wakes)} more machines, {served} pods served, {len(plan.unserved)} not served")
    return seconds


def seconds_until(cluster: ObservedCluster, command: str, is_done: Callable[[], bool]) -> float:
    """Run a command in this process, and return the time from its start until it has had its effect."""
    began = time.monotonic()
    with redirect_stdout(io.StringIO()):
        assert run_cli([*command.split(), f"--kubeconfig={cluster.kubeconfig}", f"--namespace={POOL_NAMESPACE}"]) == 0
    until(is_done, every=0.05)
    return time.monotonic() - began


def has_started_job(cluster: ObservedCluster, selector: str = "") -> bool:
    """Return whether a Job is unsuspended."""
    return any(not job.spec.suspend for job in cluster.client.list(Job, POOL_NAMESPACE, label_selector=selector).items)


def time_commands(cluster: ObservedCluster, turn: str) -> dict[str, float]:
    """Return the seconds until `on` and `off` have started their Jobs, and until `reclaim` has cordoned its node."""
    effects = {
        "on": lambda: has_started_job(cluster, f"{names.LABEL_NODE}=on-{turn}"),
        "off": lambda: has_started_job(cluster, f"{names.LABEL_NODE}=off-{turn}"),
        "reclaim --yes": lambda: cluster.client.get(CoreNode, f"reclaim-{turn}", None).spec.unschedulable,
    }
    return {
        command: seconds_until(cluster, f"{command} {command.split()[0]}-{turn}", is_done)
        for command, is_done in effects.items()
    }


@contextmanager
def constant_planning(cluster: ObservedCluster) -> Iterator[None]:
    """Change a pending pod five times per second. Each change asks for a new plan."""
    stop = threading.Event()

    def change_pod() -> None:
        while not stop.wait(0.2):
            patch = MergePatch({"metadata": {"labels": {"changed": str(time.time())}}})
            cluster.client.patch(Pod, "first-0-0", APPS_NAMESPACE, patch)

    with ThreadPoolExecutor(1) as threads:
        changes = threads.submit(change_pod)
        try:
            yield
        finally:
            stop.set()
        changes.result()


def until_settled(cluster: ObservedCluster) -> None:
    """Wait until no slot has changed its phase for five seconds."""

    def phases() -> list[str]:
        return [slot.status.phase for slot in cluster.client.list(Node, POOL_NAMESPACE).items]

    def is_settled() -> bool:
        before = phases()
        time.sleep(5)
        return all(before) and phases() == before

    until(is_settled, 300)


def has_planned_above_limit(cluster: ObservedCluster) -> bool:
    """Return whether the operator has created the claims for a plan that left pods out."""
    conditions = cluster.client.get(Group, pool.GROUP, POOL_NAMESPACE).status.conditions
    return any(condition.reason == "TooManyPendingPods" for condition in conditions)


def main() -> None:
    """Run the benchmark and report the bars."""
    chance = random.Random(1)
    with real_cluster() as cluster:
        create_machines(cluster, chance)
        cluster.client.create_json(Namespace, {"metadata": {"name": APPS_NAMESPACE}}, None)
        create_pods(cluster, workloads("first", chance), PODS)
        report(f"one plan for {MACHINES} machines and {PODS} pending pods, CPU", plan_seconds(cluster), 1, "s")
        seconds_until(cluster, f"freeze {pool.GROUP} --for=1h", lambda: True)
        cluster.start_manager("--job-timeout=1h")
        until_settled(cluster)
        first_job = seconds_until(cluster, f"unfreeze {pool.GROUP}", lambda: has_started_job(cluster))
        report("the pool is unfrozen until the first Job is unsuspended", first_job, 2, "s")
        until_settled(cluster)
        cluster.children.stop_named("manager")  # It would compete with the scheduler for the CPU.
        create_pods(cluster, workloads("flood", chance), FLOOD)
        cluster.start_manager("--job-timeout=1h")
        until(lambda: has_planned_above_limit(cluster) or BRIEF, 300, every=1)
        until_settled(cluster)
        print(f"one plan for {PODS + FLOOD:,} pending pods: {plan_seconds(cluster):.2f} CPU seconds")
        with constant_planning(cluster):
            time.sleep(1)
            planning = time_commands(cluster, "planning")
            cluster.children.stop_named("manager")
            cluster.start_manager("--job-timeout=1h", "--wake-namespace=other")  # The same pods need no plan.
            until_settled(cluster)
            calm = time_commands(cluster, "calm")
    for name, seconds in planning.items():
        report(f"delay of `{name}` by plans, which takes {calm[name]:.2f} s without them", seconds - calm[name], 1, "s")
    print(f"load average: {os.getloadavg()[0]:.1f}")
