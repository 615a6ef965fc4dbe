"""Measure the operator's startup latency, provider calls, idle cost and memory.

Run: make bench BENCH=fleet [ARGS="slots ..."]. The default sizes are 100 and 1,000 slots. Each size reports
the bars that apply to it. docs/reference/performance.md describes the method.
"""

import sys
import time
from dataclasses import dataclass
from typing import TYPE_CHECKING

import grpc
from observed.cluster import (
    POOL_NAMESPACE,
    ObservedCluster,
    build_slot,
    child_processes,
    is_counted_write,
    is_operator_write,
    until,
    write_time,
)
from observed.table import BRIEF, percentile, report

from homelab_api.externalgrpc import externalgrpc_pb2 as pb
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_simulation.demo import pool

if TYPE_CHECKING:
    from pathlib import Path

    from homelab_simulation.demo.processes import ChildProcesses

SIZES = (4,) if BRIEF else (100, 1000)
MEMORY_BARS_MIB = {100: 130, 1000: 200}
BOOTS = 20
IDLE_SECONDS = 1.0 if BRIEF else 30.0
PROVIDER_ROUNDS = 2 if BRIEF else 200
BEHAVIOUR = {"boot_seconds": 1.0, "firmware_delay": 0.05, "stop_seconds": 0.2, "announce_shutdown": True}
SERVICE = f"/{pb.DESCRIPTOR.services_by_name['CloudProvider'].full_name}/"


def main() -> None:
    """Measure each size and report the bars."""
    for size in [int(text) for text in sys.argv[1:]] or SIZES:
        with child_processes() as (directory, children):
            found = FleetBenchmark(size, directory, children).measure()
        report_size(size, found)


def report_size(size: int, found: dict[str, float]) -> None:
    """Report the bars that apply to one fleet size."""
    slots = f"{size:,} slots"
    if size == 100:
        report(f"claim created until Job unsuspended, {slots}, p95", found["unsuspend"], 250, "ms")
    report(f"node usable until claim ready, {slots}, p95", found["ready"], 200, "ms")
    if size == 1000:
        report(f"provider call, slowest method, {slots}, p95", found["call"], 50, "ms")
    if size == 100:
        report(f"idle API writes except the Lease, {slots}", found["idle_writes"], 0)
        report(f"idle CPU, share of one core, {slots}", found["idle_cpu"], 0.5, "%")
    if size in MEMORY_BARS_MIB:
        report(f"peak memory, {slots}", found["memory"], MEMORY_BARS_MIB[size], "MiB")


@dataclass
class StartupTimings:
    """The Unix times of the steps of one slot's startup."""

    created: float
    unsuspended: float
    usable: float
    ready: float


class FleetBenchmark(ObservedCluster):
    """Measures one operator that manages a fleet of machines."""

    def __init__(self, size: int, directory: Path, children: ChildProcesses) -> None:
        super().__init__(directory, children)
        self.size = size
        self.groups = min(20, max(1, size // 50))

    def start(self) -> None:
        """Start the control plane and the operator, and wait until the running machines are adopted."""
        self._create_fleet()
        self.start_manager("--metrics-address=")
        until(self._settled, max(600, self.size), every=0.5)
        self.until_quiet()

    def measure(self) -> dict[str, float]:
        """Return the measurements, in the units that `report_size` prints."""
        self.start()
        idle_cpu, idle_writes = self._idle()
        with grpc.secure_channel(f"127.0.0.1:{self.ports['grpc']}", self._credentials()) as caller:
            calls = {method: percentile(seconds, 95) * 1000 for method, seconds in self._calls(caller).items()}
            startups = self._boot(caller)
        return {
            "unsuspend": percentile([times.unsuspended - times.created for times in startups], 95) * 1000,
            "ready": percentile([times.ready - times.usable for times in startups], 95) * 1000,
            "call": max(calls.values()),
            "idle_cpu": idle_cpu,
            "idle_writes": idle_writes,
            "memory": self.status("VmHWM") / 1024,
        }

    def _create_fleet(self) -> None:
        """Start the control plane and create the groups and slots."""
        machines = [
            {
                "name": slot(n),
                "initiallyOn": n % 2 == 0,
                "capacity": pool.MACHINE_CAPACITY,
                "behaviour": BEHAVIOUR,
            }
            for n in range(self.size)
        ]
        self.start_control_plane(machines)
        for index in range(self.groups):
            body = pool.group(self.size, 1.0)
            body["metadata"]["name"] = group(index)
            body["spec"]["adoptRunningMachines"] = True
            self.client.create_json(Group, body, POOL_NAMESPACE)
        for index in range(self.size):
            self.client.create_json(Node, build_slot(slot(index), group(index % self.groups)), POOL_NAMESPACE)

    def _settled(self) -> bool:
        phases = [str(found.status.phase) for found in self.client.list(Node, POOL_NAMESPACE).items]
        on = len(range(0, self.size, 2))
        return sorted(phases) == sorted(["ready"] * on + ["off"] * (self.size - on))

    def _idle(self) -> tuple[float, int]:
        """Return the CPU percentage and the number of writes while idle."""
        revision, cpu, started = self.revision(), self.cpu_seconds(), time.monotonic()
        time.sleep(IDLE_SECONDS)
        share = (self.cpu_seconds() - cpu) / (time.monotonic() - started)
        return share * 100, sum(is_counted_write(write) for write in self.writes(revision))

    def _calls(self, caller: grpc.Channel) -> dict[str, list[float]]:
        """Return the durations of provider calls in seconds, by method."""
        seconds: dict[str, list[float]] = {}
        for turn in range(PROVIDER_ROUNDS):
            id_ = group(turn % self.groups)
            node = pb.ExternalGrpcNode(name=slot(turn * 2 % self.size), providerID="x")
            requests = {
                "NodeGroupForNode": pb.NodeGroupForNodeRequest(node=node),
                "NodeGroupTargetSize": pb.NodeGroupTargetSizeRequest(id=id_),
                "NodeGroupNodes": pb.NodeGroupNodesRequest(id=id_),
                "NodeGroupTemplateNodeInfo": pb.NodeGroupTemplateNodeInfoRequest(id=id_),
                "NodeGroups": pb.NodeGroupsRequest(),
                "Refresh": pb.RefreshRequest(),
            }
            for method, request in requests.items():
                seconds.setdefault(method, []).append(timed(caller, method, request))
        return seconds

    def _boot(self, caller: grpc.Channel) -> list[StartupTimings]:
        """Scale up one machine at a time and return the timings."""
        startups = []
        for turn in range(min(BOOTS, self.size // 2)):
            revision = self.revision()
            timed(
                caller,
                "NodeGroupIncreaseSize",
                pb.NodeGroupIncreaseSizeRequest(id=self._group_with_capacity(turn), delta=1),
            )
            # Find the slot in the write log. Listing all claims would load the API server during the measurement.
            created = next(write for write in self.writes(revision, "nodeclaims") if write["verb"] == "create")
            name = self.client.get(NodeClaim, created["name"], POOL_NAMESPACE).slot_name
            until(lambda name=name: str(self.client.get(Node, name, POOL_NAMESPACE).status.phase) == "ready", every=0.2)
            startups.append(self._collect_timings(name, write_time(created), revision))
        return startups

    def _group_with_capacity(self, turn: int) -> str:
        """Return a group that has a powered-off machine. Some groups may have none."""
        off = [index for index in range(self.size) if index % 2]
        return group(off[turn] % self.groups)

    def _collect_timings(self, name: str, created: float, revision: int) -> StartupTimings:
        times = {}
        for write in self.writes(revision):
            if not write["name"].startswith(name):
                continue
            if not is_operator_write(write):
                if write["resource"] == "nodes" and not write["group"]:
                    times["usable"] = write_time(write)
            elif write["resource"] == "jobs" and "spec.suspend" in write["fields"]:
                times["unsuspended"] = write_time(write)
            elif write["resource"] == "nodeclaims" and "status.readyAt" in write["fields"]:
                return StartupTimings(created=created, ready=write_time(write), **times)
        raise LookupError(f"the write log does not show that the claim of slot {name} became ready")

    def _credentials(self) -> grpc.ChannelCredentials:
        secret = self.client_certificate()
        return grpc.ssl_channel_credentials(
            secret.decode_entry("ca.crt"), secret.decode_entry("tls.key"), secret.decode_entry("tls.crt")
        )


def timed(caller: grpc.Channel, method: str, request: object) -> float:
    """Return the duration of a gRPC call in seconds."""
    message = request.SerializeToString()
    call = caller.unary_unary(SERVICE + method)
    begun = time.perf_counter()
    call(message, timeout=10)
    return time.perf_counter() - begun


def slot(index: int) -> str:
    """Return a slot name that is not a prefix of another slot name."""
    return f"w{index:04}"


def group(index: int) -> str:
    """Return the name of a pool."""
    return f"rack{index}"
