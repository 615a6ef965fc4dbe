"""Measure `helm --wait` for workloads that tolerate every taint, while three nodes are on and two kept Nodes are off.

The API server, the scheduler, the controller manager and Helm are real.
Run: make bench BENCH=rollout
"""

import asyncio
import logging
import os
import time
from typing import TYPE_CHECKING

import structlog
from environments.release import HelmRelease, tolerant_workload
from observed.cluster import POOL_NAMESPACE, build_slot, real_cluster, until
from observed.table import BRIEF, report

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.runtime import MergePatch
from homelab_simulation.demo import pool
from homelab_simulation.machines.companion import MachineRoom
from homelab_simulation.machines.spec import Behaviour, MachineSpec
from kube_sandbox.cluster.simulators import HOST_NODE
from kube_sandbox.kubelet.node_agent import NodeSpec

if TYPE_CHECKING:
    from collections.abc import Callable

    from observed.cluster import ObservedCluster

    from homelab_api.meta import JsonObject

TIMES = {"boot_seconds": 3, "stop_seconds": 1} if BRIEF else {}
MACHINES = {"graceful": Behaviour(announce_shutdown=True, **TIMES), "abrupt": Behaviour(**TIMES)}
"""A graceful shutdown leaves a pending replacement pod on the Node. An abrupt one leaves the old pod."""
HELM_TIMEOUT = 300
POWER_OFF_BAR = HELM_TIMEOUT + 90
"""Counts from the change. It covers the shortest wake, the drain and the shutdown, but not the idle timeout."""
QUIET_SECONDS = 30


def workload(kind: str, version: int, **pod: object) -> JsonObject:
    """Return a workload. On the node for the power Jobs, its command really runs."""
    container = {"name": "c", "image": f"agent:{version}", "command": ["sleep", "infinity"]}
    return tolerant_workload(kind, kind.lower(), container, **pod)


class RolloutCluster:
    """A pool with wake on demand whose Nodes are kept."""

    def __init__(self, cluster: ObservedCluster, room: MachineRoom) -> None:
        """Create the pool from the running machines, and wait until the operator has powered them off."""
        self._cluster, self._room, client = cluster, room, cluster.client
        until(lambda: MACHINES.keys() <= {node.name for node in client.list(CoreNode).items}, every=1)
        spec = {"adoptRunningMachines": True, "nodeObjects": "Keep", "wakeOnDemand": {"idleTimeout": "1s"}}
        client.create_json(Group, {"metadata": {"name": pool.GROUP}, "spec": spec}, POOL_NAMESPACE)
        for name in MACHINES:
            slot = build_slot(name)
            for job in ("startupPodSpec", "shutdownPodSpec"):
                slot["spec"][job]["nodeSelector"] = {names.LABEL_HOSTNAME: HOST_NODE}
            client.create_json(Node, slot, POOL_NAMESPACE)
        cluster.start_manager()
        until(self._is_released, within=300, every=1)
        client.patch(Group, pool.GROUP, POOL_NAMESPACE, MergePatch({"spec": {"wakeOnDemand": {"idleTimeout": "10m"}}}))

    def release(self, name: str) -> HelmRelease:
        return HelmRelease(name, "kube-system", self._cluster.kubeconfig, self._cluster.directory)

    def _is_off(self) -> bool:
        return not any(machine.is_on for machine in self._room.fleet)

    def _is_released(self) -> bool:
        return self._is_off() and not self._cluster.client.list(NodeClaim).items

    def measure(self, title: str, helm: Callable[[], None], *, stays_on: str = "") -> None:
        """Run Helm. Every machine must boot once and power off again, unless only the machine `stays_on` is needed."""
        first_entry, begin = len(self._room.ledger.entries()), time.monotonic()
        helm()
        report(f"{title}: Helm succeeds after", time.monotonic() - begin, HELM_TIMEOUT, "s")
        if not stays_on:
            until(self._is_off, within=20 * 60, every=1)
            report(f"{title}: both machines are off after", time.monotonic() - begin, POWER_OFF_BAR, "s")
            until(self._is_released, every=1)
            time.sleep(QUIET_SECONDS)
        boots = sorted(entry.machine for entry in self._room.ledger.entries()[first_entry:] if entry.command == "on")
        expected = [stays_on] if stays_on else sorted(MACHINES)
        assert boots == expected, f"{title}: {boots} booted instead of {expected}"
        print(f"{title}: one boot of {' and '.join(boots)}", flush=True)


def run_scenarios(cluster: ObservedCluster, room: MachineRoom) -> None:
    lab = RolloutCluster(cluster, room)
    agent, service = lab.release("agent"), lab.release("service")
    if not BRIEF:
        lab.measure("install a DaemonSet", lambda: agent.install(workload("DaemonSet", 1)))
        lab.measure("upgrade it", lambda: agent.upgrade(workload("DaemonSet", 2)))
        lab.measure("roll it back", agent.roll_back)
    pinned = workload("Deployment", 1, nodeSelector={names.LABEL_HOSTNAME: "abrupt"})
    lab.measure("install a Deployment on a Node that is off", lambda: service.install(pinned), stays_on="abrupt")
    print(f"load average: {os.getloadavg()[0]:.1f}")


async def run(cluster: ObservedCluster) -> None:
    """Run the kubelets on the event loop, and the scenarios on a thread."""
    room = MachineRoom(MachineSpec(name, None, behaviour, initially_on=True) for name, behaviour in MACHINES.items())
    async with cluster.kubelets(room, NodeSpec("small-1"), NodeSpec("small-2")):
        await asyncio.to_thread(run_scenarios, cluster, room)


def main() -> None:
    structlog.configure(wrapper_class=structlog.make_filtering_bound_logger(logging.WARNING))
    with real_cluster() as cluster:
        cluster.start_component("kube-scheduler")
        cluster.start_component("kube-controller-manager")
        asyncio.run(run(cluster))
