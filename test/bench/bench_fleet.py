"""Benchmark the operator at 10, 100 and 1,000 slots: startup, idle cost, latency, writes and provider calls.

Run: python test/bench/bench_fleet.py [--all-on] [slots ...]. By default half of the machines are on, or one in twenty
above 2,000 slots. With --all-on, all machines are adopted at once and none is booted.

The embedded control plane and the operator run as processes and are measured from outside. Heartbeats and timeouts run
in real time, but machines boot faster than real ones. The results exclude the network and disk latency of a real
cluster. Targets are printed, not asserted.
"""

from __future__ import annotations

import statistics
import sys
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

import grpc
from observed.cluster import ObservedCluster, build_slot, is_counted_write, is_operator_write, until, write_time
from observed.table import Target, p95, print_table

from homelab_api import names
from homelab_api.core import Secret
from homelab_api.externalgrpc import externalgrpc_pb2 as pb
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_simulation.demo import pool
from homelab_simulation.demo.processes import ChildProcesses

SIZES = (10, 100, 1000)
STARTS = 5
BOOTS = 20
LARGE = 2000
"""Above this size, start the operator once, poll less often and power on only one machine in twenty.

More simulated kubelets would saturate the control plane's CPU.
"""
IDLE_SECONDS = 30.0
PROVIDER_ROUNDS = 400
BEHAVIOUR = {"boot_seconds": 1.0, "firmware_delay": 0.05, "stop_seconds": 0.2, "announce_shutdown": True}
SERVICE = f"/{pb.DESCRIPTOR.services_by_name['CloudProvider'].full_name}/"
GRPC_SERVICE = "homelab-autoscaler-grpc"
FLAGS = ("--grpc-host=127.0.0.1", f"--grpc-service={GRPC_SERVICE}", "--metrics-address=")
READS = ("NodeGroups", "NodeGroupForNode", "NodeGroupTargetSize", "NodeGroupNodes", "NodeGroupTemplateNodeInfo")


TARGETS = {
    "start": Target("process start until leading with synced caches, median", 2.0, "s"),
    "memory": Target("peak memory (bars: 130/200/600 MiB at 100/1,000/10,000 slots)", None, "MiB"),
    "idle_cpu": Target("CPU while idle, heartbeats arriving", 1.0, "%"),
    "wakes": Target("wake-ups a second while idle, of the whole process", None, ""),
    "idle_writes": Target("writes while idle, without Leases", 0, ""),
    "release": Target("IncreaseSize answered -> startup Job unsuspended, p95", 150.0, "ms"),
    "ready": Target("node usable, Job over -> claim ready, p95", 200.0, "ms"),
    "boot_writes": Target("writes per boot: claim created -> ready, mean", 14, ""),
    "shutdown_writes": Target("writes per shutdown: DeleteNodes -> claim gone, mean", 16, ""),
    "reads": Target("provider, calls answered from memory, median", None, "ms"),
    "reads_p95": Target("provider, calls answered from memory, p95", 5.0, "ms"),
    "refresh": Target("provider, Refresh (it reads the API server), median", None, "ms"),
}


def main() -> int:
    """Measure each size, then print one table."""
    all_on = "--all-on" in sys.argv
    sizes = [int(text) for text in sys.argv[1:] if text.isdigit()] or SIZES
    results = {}
    for size in sizes:
        with tempfile.TemporaryDirectory(prefix="bench-") as name, ChildProcesses(Path(name)) as children:
            results[size] = FleetBenchmark(size, Path(name), children, all_on=all_on).measure()
            print(f"measured {size} slots", file=sys.stderr)
    print_table(TARGETS, [f"{size:,} slots" for size in sizes], [results[size] for size in sizes])
    return 0


@dataclass
class StartupTimings:
    """Wall-clock times and write count of one slot's startup."""

    answered: float
    released: float = 0.0
    usable: float = 0.0
    ready: float = 0.0
    writes: int = 0


class FleetBenchmark(ObservedCluster):
    """Measures one operator that manages a fleet of machines."""

    def __init__(self, size: int, directory: Path, children: ChildProcesses, *, all_on: bool = False) -> None:
        super().__init__(directory, children)
        self.size = size
        self.all_on = all_on
        self.starts = 1 if all_on or size > LARGE else STARTS
        self.every = 1 if all_on else 2 if size <= LARGE else 20
        self.groups = min(20, max(1, size // 10))

    def measure(self) -> dict[str, float]:
        """Return the measurements, keyed like `TARGETS`."""
        self._create_fleet()
        found = {"start": statistics.median([self.start_manager(*FLAGS) for _ in range(self.starts)])}
        until(self._settled, max(600, self.size), every=0.02 if self.size <= LARGE else 5.0)
        idle = self._idle()
        found |= {"idle_cpu": idle[0], "idle_writes": idle[1], "wakes": idle[2]}
        if self.all_on:
            return found | {"memory": self.status("VmHWM") / 1024}
        caller = grpc.secure_channel(f"127.0.0.1:{self.ports['grpc']}", self._credentials())
        calls = self._calls(caller)
        booted = self._boot(caller)
        waits = [slot.ready - max(slot.usable, slot.released) for slot in booted.values()]
        found |= {
            "release": p95([slot.released - slot.answered for slot in booted.values()]) * 1000,
            "ready": p95(waits) * 1000,
            "boot_writes": statistics.mean(slot.writes for slot in booted.values()),
            "shutdown_writes": self._shut_down(caller, list(booted)),
            "reads": statistics.median(calls["reads"]) * 1000,
            "reads_p95": p95(calls["reads"]) * 1000,
            "refresh": statistics.median(calls["refresh"]) * 1000,
            "memory": self.status("VmHWM") / 1024,
        }
        return found

    def _create_fleet(self) -> None:
        """Start the control plane and create the groups and slots."""
        machines = [
            {
                "name": slot(n),
                "initiallyOn": n % self.every == 0,
                "capacity": pool.MACHINE_CAPACITY,
                "behaviour": BEHAVIOUR,
            }
            for n in range(self.size)
        ]
        self.start_control_plane(machines)
        for number_ in range(self.groups):
            body = pool.group(self.size, 1.0)
            body["metadata"]["name"] = group(number_)
            body["spec"]["adoptRunningMachines"] = True
            self.client.create_json(Group, body, pool.NAMESPACE)
        for number_ in range(self.size):
            self.client.create_json(Node, build_slot(slot(number_), group(number_ % self.groups)), pool.NAMESPACE)

    def _settled(self) -> bool:
        phases = [str(found.status.phase) for found in self.client.list(Node, pool.NAMESPACE).items]
        on = len(range(0, self.size, self.every))
        return sorted(phases) == sorted(["ready"] * on + ["off"] * (self.size - on))

    def _idle(self) -> tuple[float, int, float]:
        """Return the CPU percentage, write count and wake-ups per second while idle."""
        self.until_quiet()
        revision, cpu, before, begun = self.revision(), self.cpu_seconds(), self.sleeps(), time.monotonic()
        time.sleep(IDLE_SECONDS)
        seconds = time.monotonic() - begun
        share, after = (self.cpu_seconds() - cpu) / seconds, self.sleeps()
        rates = {thread: (count - before.get(thread, 0)) / seconds for thread, count in after.items()}
        writes = len([write for write in self.writes(revision) if is_counted_write(write)])
        return share * 100, writes, sum(rates.values())

    def _calls(self, caller: grpc.Channel) -> dict[str, list[float]]:
        """Return the duration of each provider call in seconds."""
        seconds: dict[str, list[float]] = {"reads": [], "refresh": []}
        for turn in range(PROVIDER_ROUNDS):
            id_ = group(turn % self.groups)
            node = pb.ExternalGrpcNode(name=slot(turn * 2 % self.size), providerID="x")
            requests = {
                "NodeGroupForNode": pb.NodeGroupForNodeRequest(node=node),
                "NodeGroupTargetSize": pb.NodeGroupTargetSizeRequest(id=id_),
                "NodeGroupNodes": pb.NodeGroupNodesRequest(id=id_),
                "NodeGroupTemplateNodeInfo": pb.NodeGroupTemplateNodeInfoRequest(id=id_),
                "NodeGroups": pb.NodeGroupsRequest(),
            }
            for method in READS:
                seconds["reads"].append(timed(caller, method, requests[method]))
            if turn % 10 == 0:
                seconds["refresh"].append(timed(caller, "Refresh", pb.RefreshRequest()))
        return seconds

    def _boot(self, caller: grpc.Channel) -> dict[str, StartupTimings]:
        """Scale up one machine at a time and return the timings by slot name."""
        booted = {}
        for turn in range(min(BOOTS, self.size // 2)):
            revision, known = self.revision(), self._claimed()
            timed(
                caller,
                "NodeGroupIncreaseSize",
                pb.NodeGroupIncreaseSizeRequest(id=self._group_with_capacity(turn), delta=1),
            )
            answered = time.time()
            (name,) = self._claimed() - known
            until(lambda name=name: str(self.client.get(Node, name, pool.NAMESPACE).status.phase) == "ready")
            booted[name] = self._collect_timings(name, StartupTimings(answered), revision)
        return booted

    def _group_with_capacity(self, turn: int) -> str:
        """Return a group that has a powered-off machine. Some groups may have none."""
        off = [number_ for number_ in range(self.size) if number_ % self.every]
        return group(off[turn] % self.groups)

    def _collect_timings(self, name: str, found: StartupTimings, revision: int) -> StartupTimings:
        for write in self.writes(revision):
            if (
                write["resource"] == "nodes"
                and not write["group"]
                and write["name"] == name
                and not is_operator_write(write)
            ):
                found.usable = write_time(write)
            if not is_counted_write(write) or not write["name"].startswith(name):
                continue
            if write["resource"] != "nodeclaims" or write["verb"] != "create":
                found.writes += 1
            if write["resource"] == "jobs" and "spec.suspend" in write["fields"]:
                found.released = write_time(write)
            if write["resource"] == "nodeclaims" and "status.readyAt" in write["fields"]:
                found.ready = write_time(write)
                break
        return found

    def _shut_down(self, caller: grpc.Channel, slots: list[str]) -> float:
        """Scale the slots down and return the mean number of writes per shutdown."""
        revision = self.revision()
        for name in slots:
            id_ = self.client.get(Node, name, pool.NAMESPACE).metadata.labels[names.LABEL_GROUP]
            node = pb.ExternalGrpcNode(name=name, providerID="x")
            timed(caller, "NodeGroupDeleteNodes", pb.NodeGroupDeleteNodesRequest(id=id_, nodes=[node]))

        until(lambda: not self._claimed() & set(slots), 600)
        counted = 0
        for name in slots:
            deleting = False
            for write in self.writes(revision):
                if not is_counted_write(write) or not write["name"].startswith(name):
                    continue
                counted += deleting
                deleting = deleting or (write["resource"] == "nodeclaims" and write["verb"] == "delete")
        return counted / len(slots)

    def _claimed(self) -> set[str]:
        return {claim.slot_name for claim in self.client.list(NodeClaim, pool.NAMESPACE).items}

    def _credentials(self) -> grpc.ChannelCredentials:
        secret = self.client.get(Secret, f"{GRPC_SERVICE}-client", pool.NAMESPACE)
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


def slot(number_: int) -> str:
    """Return a slot name that is not a prefix of another slot name."""
    return f"w{number_:04}"


def group(number_: int) -> str:
    """Return the name of a pool."""
    return f"rack{number_}"


if __name__ == "__main__":
    sys.exit(main())
