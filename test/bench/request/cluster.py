"""Runs the Ollama example on a real control plane, with simulated machines and GPU drivers."""

import asyncio
import time
from contextlib import AbstractContextManager, asynccontextmanager
from dataclasses import replace
from enum import StrEnum
from typing import TYPE_CHECKING
from unittest import mock

from aiohttp import web
from observed.cluster import POOL_NAMESPACE, build_slot

from homelab_api import names
from homelab_autoscaler.slot.wake_backoff import WakeBackoff
from homelab_simulation.demo import pool
from homelab_simulation.machines.companion import MachineRoom
from homelab_simulation.machines.spec import Behaviour, MachineSpec, Power
from kube_sandbox.apimachinery import objects, resources, taints
from kube_sandbox.apimachinery.types import ResourceInfo
from kube_sandbox.client import MERGE_PATCH, HttpClient, ignore_not_found
from kube_sandbox.clock import SystemSandboxClock
from kube_sandbox.framework.informer import Informer
from kube_sandbox.kubeconfig import read_kubeconfig
from kube_sandbox.kubelet.node_agent import KubeletTimings, NodeSpec
from request import manifests

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable

    from observed.cluster import ObservedCluster

    from homelab_api.meta import JsonObject
    from homelab_simulation.machines.machine import Machine
    from kube_sandbox.kubelet.kubelet import Kubelet

BEHAVIOUR = Behaviour(firmware_delay=0, boot_seconds=3, stop_seconds=3)
DRIVER_SECONDS = 1.0
"""The usual time from Ready until the GPU is advertised."""
# Heartbeats are four times as fast as by default. No delay between a pending pod and its boot is shortened.
KUBELET = KubeletTimings(lease_renew=2.5)
CONTROLLER_FLAGS = (
    "--node-monitor-grace-period=12s",
    "--node-monitor-period=1s",
    "--controllers=*,-endpoints-controller,-endpointslice-controller",  # They reject loopback addresses.
)
# --power-off-wait must exceed the shutdown plus the grace period. Otherwise, a machine that is off gets a second Job.
OPERATOR_FLAGS = ("--heartbeat-timeout=10s", "--power-off-wait=30s", "--wake-settle-time=5s", "--flapping-limit=100")
TIMEOUT = 60.0
SLOTS = ResourceInfo(names.GROUP, "v2alpha1", "Node", "nodes")


class State(StrEnum):
    """The state of the pool in which a request arrives."""

    OFF = "off"
    DRAINING = "draining"
    REFUSED = "refused"
    SHUTTING_DOWN = "shutting down"
    OTHER = "in another state"


async def until(reached: Callable[[], object], within: float = TIMEOUT) -> bool:
    """Poll for at most `within` seconds, and return whether the condition was reached."""
    end = time.monotonic() + within
    while not reached():
        if time.monotonic() > end:
            return False
        await asyncio.sleep(0.05)
    return True


class _NetworkCard(asyncio.DatagramProtocol):
    """Powers a machine on for any packet that arrives while it is off."""

    def __init__(self, machine: Machine) -> None:
        self._machine = machine

    def datagram_received(self, _data: bytes, _address: object) -> None:
        if not self._machine.is_on:
            self._machine.command("on", "magic packet")


class OllamaCluster:
    """The running example.

    Attributes:
        driver_seconds: The time from Ready until the GPU is advertised, for the following boots.
        gpu_ready_at: The Unix time at which a GPU was last advertised.
        pod_start_seconds: The time from binding until readiness of each pod, by UID.
        node_ready_at: The Unix time at which a Node last became Ready.
        untainted_at: The Unix time at which a Node last lost Kubernetes' NoExecute taint. That is `unreachable`, or
            `not-ready`, which replaces it while the kubelet starts.
    """

    def __init__(self, setup: manifests.Setup, api: HttpClient, room: MachineRoom, tasks: asyncio.TaskGroup) -> None:
        self.setup, self.api, self.room = setup, api, room
        self.driver_seconds = DRIVER_SECONDS
        self.gpu_ready_at = self.node_ready_at = self.untainted_at = 0.0
        self.pod_start_seconds: dict[str, float] = {}
        self._bound_at: dict[str, float] = {}
        self._pods, self._nodes, self._slots, self._jobs = informers = [
            Informer(api, SystemSandboxClock(), kind)
            for kind in (resources.PODS, resources.NODES, SLOTS, resources.JOBS)
        ]
        self._pods.on_change(self._time_pod_start)
        self._nodes.on_change(self._time_taint_removal)
        drivers = (self._run_gpu_driver(room.fleet[name]) for name in manifests.GPU_MACHINES)
        self._tasks = [tasks.create_task(work) for work in (*(informer.run() for informer in informers), *drivers)]

    def stop(self) -> None:
        """Stop the watches and the GPU drivers."""
        for task in self._tasks:
            task.cancel()

    async def create(self, *bodies: JsonObject) -> None:
        """Create objects, and reject unknown fields."""
        for body in bodies:
            await self.api.create(manifests.collection(body), body, fieldValidation="Strict")

    async def end_backoffs(self) -> None:
        """Let Ollama wake every machine again."""
        patch = {"metadata": {"annotations": {WakeBackoff.annotation: None}}}
        for slot in self._slots.items():
            await self.api.patch(resources.path(SLOTS, objects.namespace(slot), objects.name(slot)), patch, MERGE_PATCH)

    @asynccontextmanager
    async def without_bmc(self, name: str) -> AsyncIterator[None]:
        """Boot a machine with Wake-on-LAN, and shut it down with a script that ends long before the machine is off."""
        machine, path = self.room.fleet[name], resources.path(SLOTS, POOL_NAMESPACE, name)
        card, _ = await asyncio.get_running_loop().create_datagram_endpoint(
            lambda: _NetworkCard(machine), local_addr=("127.0.0.1", 0)
        )
        wake = {"mac": "52:54:00:12:34:56", "broadcast": "127.0.0.1", "port": card.get_extra_info("sockname")[1]}
        power = {"redfish": None, "startup": {"wakeOnLan": wake}}
        spec = {"power": power, "shutdownPodSpec": build_slot(name)["spec"]["shutdownPodSpec"]}
        await self.api.patch(path, {"spec": spec}, MERGE_PATCH)
        machine.set_behaviour(replace(BEHAVIOUR, stop_seconds=8))
        yield
        card.close()
        machine.set_behaviour(BEHAVIOUR)
        spec = {"power": {"startup": None, **pool.power(name, self.room.url)}, "shutdownPodSpec": None}
        await self.api.patch(path, {"spec": spec}, MERGE_PATCH)

    def refusing_power_off(self, name: str) -> AbstractContextManager[object]:
        """Let a machine's BMC reject each power-off with a status that proves that it had no effect."""
        execute = self.room.fleet[name].command

        def refuse(command: str, sender: str) -> object:
            if command == "off":
                raise web.HTTPBadRequest
            return execute(command, sender)

        return mock.patch.object(self.room.fleet[name], "command", refuse)

    def ollama_pods(self) -> list[JsonObject]:
        """Return the pods of the Deployment."""
        return self._pods.where(lambda pod: objects.namespace(pod) == manifests.NAMESPACE)

    def is_ready(self, machine: str) -> bool:
        """Return whether the machine is up and its kubelet has reported Ready."""
        kubelet = self.room.fleet[machine].kubelet
        return kubelet is not None and kubelet.agent.became_ready.is_set()

    def state(self) -> State:
        """Return the state of the pool. It is `OTHER` while Ollama has a pod, or several machines are on."""
        on = [machine for machine in self.room.fleet if machine.is_on]
        if self.ollama_pods() or len(on) > 1:
            return State.OTHER
        if not on:
            phases = [objects.status(slot).get("phase") for slot in self._slots.items()]
            return State.OFF if phases == ["off"] * len(manifests.MACHINES) else State.OTHER
        if on[0].power is Power.STOPPING:
            return State.SHUTTING_DOWN
        is_cordoned = objects.spec(self._nodes.get(("", on[0].name)) or {}).get("unschedulable")
        leaving = self._pods.where(lambda pod: objects.is_deleting(pod) and pod["spec"].get("nodeName") == on[0].name)
        if on[0].power is not Power.UP or not is_cordoned:
            return State.OTHER
        if self._jobs.where(lambda job: objects.condition_is(job, "Failed")):
            return State.REFUSED
        return State.DRAINING if leaving else State.OTHER

    def _time_taint_removal(self, old: JsonObject | None, node: JsonObject | None) -> None:
        if old is None or node is None:
            return
        if objects.condition_is(node, "Ready") and not objects.condition_is(old, "Ready"):
            self.node_ready_at = time.time()
        had_taint, has_taint = (any(t["effect"] == "NoExecute" for t in taints.taints_of(n)) for n in (old, node))
        if had_taint and not has_taint:
            self.untainted_at = time.time()

    def _time_pod_start(self, _old: JsonObject | None, pod: JsonObject | None) -> None:
        if pod is not None and pod["spec"].get("nodeName"):
            bound_at = self._bound_at.setdefault(objects.uid(pod), time.time())
            if objects.condition_is(pod, "Ready"):
                self.pod_start_seconds.setdefault(objects.uid(pod), time.time() - bound_at)

    async def _run_gpu_driver(self, machine: Machine) -> None:
        """Advertise the GPU some time after each boot. Like a real kubelet, first withdraw that of the last boot."""
        while True:
            await machine.wait_for(Power.UP)
            kubelet = machine.kubelet
            assert kubelet is not None
            await ignore_not_found(self.api.delete(resources.path(manifests.SLICES, name=machine.name)))
            await kubelet.agent.became_ready.wait()
            await asyncio.sleep(self.driver_seconds)
            if machine.power is Power.UP:
                await self._advertise_gpu(kubelet)
                self.gpu_ready_at = time.time()
            await machine.wait_for(Power.OFF)

    async def _advertise_gpu(self, kubelet: Kubelet) -> None:
        node = kubelet.agent.node
        if self.setup.dra:
            stored = await self.api.get(resources.path(resources.NODES, name=node.name))
            await self.create(manifests.resource_slice(stored))
        else:
            kubelet.agent.node = replace(node, capacity=node.capacity | {manifests.GPU: "1"})
            await kubelet.agent.post_status()


def _machine(name: str, setup: manifests.Setup) -> MachineSpec:
    node = NodeSpec(name)
    if name in manifests.GPU_MACHINES and not setup.dra:
        node.capacity[manifests.GPU] = "0"  # until the device plugin has started
    return MachineSpec(name, node, BEHAVIOUR, initially_on=True)


@asynccontextmanager
async def ollama_cluster(observed: ObservedCluster, setup: manifests.Setup) -> AsyncIterator[OllamaCluster]:
    """Install the example while all machines run, as a user does, and wait until the operator has powered them off.

    The operator has only seen the GPUs on the running machines. No slot or pool describes them.
    """
    observed.start_component("kube-scheduler")
    observed.start_component("kube-controller-manager", *CONTROLLER_FLAGS)
    observed.start_manager(*OPERATOR_FLAGS, "--wake-on-lan")
    room = MachineRoom(_machine(name, setup) for name in manifests.MACHINES)
    async with (
        observed.kubelets(room, timings=KUBELET),
        HttpClient.from_kubeconfig(read_kubeconfig(observed.kubeconfig)) as api,
        asyncio.TaskGroup() as tasks,
    ):
        cluster = OllamaCluster(setup, api, room, tasks)
        await cluster.create(*manifests.ollama_objects(setup))
        await until(lambda: cluster.gpu_ready_at and all(map(cluster.is_ready, manifests.MACHINES)))
        await cluster.create(*manifests.pool_objects(room.url))
        if not await until(lambda: cluster.state() is State.OFF, within=180):
            raise TimeoutError(f"{setup}: the new machines were not powered off")
        yield cluster
        cluster.stop()
