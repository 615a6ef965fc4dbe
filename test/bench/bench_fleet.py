"""The quality bars of a manager over 10, 100 and 1,000 slots: start, quiet, reaction, writes, the provider.

Run: python test/bench/bench_fleet.py [--all-on] [slots ...]; 10, 100 and 1,000 of them if none are said. With --all-on
every machine runs before its slot is declared, so that all are adopted at once, and nothing is booted; else half of the
machines serve, and of more than 2,000 one in twenty. Starts the embedded control plane and the manager as processes and
asks over gRPC as an autoscaler does; everything is read from the outside: /proc, the Lease, the server's log of writes.
Heartbeats and every wait of the manager go at their real pace, only the machines boot faster than metal does. There is
no network and no disk of a real cluster in these numbers. Prints a table with bars; asserts nothing.
"""

from __future__ import annotations

import statistics
import sys
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

import grpc
from observed.cluster import ObservedCluster, instant, is_ours, ours, slot_of, until
from observed.table import Bar, p95, show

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
"""From more slots on the manager is started once and looked at less often, and of twenty machines one is on: so many
simulated kubelets would take the control plane's processor."""
IDLE_SECONDS = 30.0
PROVIDER_ROUNDS = 400
BEHAVIOUR = {"boot_seconds": 1.0, "firmware_delay": 0.05, "stop_seconds": 0.2, "announce_shutdown": True}
SERVICE = f"/{pb.DESCRIPTOR.services_by_name['CloudProvider'].full_name}/"
GRPC_SERVICE = "homelab-autoscaler-grpc"
FLAGS = ("--grpc-host=127.0.0.1", f"--grpc-service={GRPC_SERVICE}", "--metrics-address=")
READS = ("NodeGroups", "NodeGroupForNode", "NodeGroupTargetSize", "NodeGroupNodes", "NodeGroupTemplateNodeInfo")


BARS = {
    "start": Bar("process start until leading with synced caches, median", 2.0, "s"),
    "memory": Bar("peak memory (bars: 130/200/600 MiB at 100/1,000/10,000 slots)", None, "MiB"),
    "idle_cpu": Bar("processor while idle, heartbeats arriving", 1.0, "%"),
    "wakes": Bar("wake-ups a second while idle, of the whole process", None, ""),
    "idle_writes": Bar("writes while idle, without Leases", 0, ""),
    "release": Bar("IncreaseSize answered -> startup Job released, p95", 150.0, "ms"),
    "ready": Bar("node usable, Job over -> claim ready, p95", 200.0, "ms"),
    "boot_writes": Bar("writes per boot: claim created -> ready, mean", 14, ""),
    "shutdown_writes": Bar("writes per shutdown: DeleteNodes -> claim gone, mean", 16, ""),
    "reads": Bar("provider, calls answered from memory, median", None, "ms"),
    "reads_p95": Bar("provider, calls answered from memory, p95", 5.0, "ms"),
    "refresh": Bar("provider, Refresh (it reads the API server), median", None, "ms"),
}


def main() -> int:
    """Measure each size, then print one table."""
    all_on = "--all-on" in sys.argv
    sizes = [int(text) for text in sys.argv[1:] if text.isdigit()] or SIZES
    results = {}
    for size in sizes:
        with tempfile.TemporaryDirectory(prefix="bench-") as name, ChildProcesses(Path(name)) as children:
            results[size] = Fleet(size, Path(name), children, all_on=all_on).measure()
            print(f"measured {size} slots", file=sys.stderr)
    show(BARS, [f"{size:,} slots" for size in sizes], [results[size] for size in sizes])
    return 0


@dataclass
class Slot:
    """What happened to a slot that was booted: wall-clock seconds."""

    answered: float
    released: float = 0.0
    usable: float = 0.0
    ready: float = 0.0
    writes: int = 0


class Fleet(ObservedCluster):
    """One control plane, one manager, and what they do."""

    def __init__(self, size: int, directory: Path, children: ChildProcesses, *, all_on: bool = False) -> None:
        super().__init__(directory, children)
        self.size = size
        self.all_on = all_on
        self.starts = 1 if all_on or size > LARGE else STARTS
        self.every = 1 if all_on else 2 if size <= LARGE else 20
        self.groups = min(20, max(1, size // 10))

    def measure(self) -> dict[str, float]:
        """Every figure of the table."""
        self._declare()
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

    # --- the fleet ----------------------------------------------------------------------------------------------

    def _declare(self) -> None:
        """Control plane, groups and slots; every second machine is on."""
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
            self.client.create_json(Node, slot_of(slot(number_), group(number_ % self.groups)), pool.NAMESPACE)

    def _settled(self) -> bool:
        phases = [str(found.status.phase) for found in self.client.list(Node, pool.NAMESPACE).items]
        on = len(range(0, self.size, self.every))
        return sorted(phases) == sorted(["ready"] * on + ["off"] * (self.size - on))

    # --- what is measured ---------------------------------------------------------------------------------------

    def _idle(self) -> tuple[float, int, float]:
        """Share of a processor in percent, writes, and wake-ups of all threads, while nothing happens."""
        self.until_quiet()
        revision, cpu, before, begun = self.revision(), self.cpu_seconds(), self.sleeps(), time.monotonic()
        time.sleep(IDLE_SECONDS)
        seconds = time.monotonic() - begun
        share, after = (self.cpu_seconds() - cpu) / seconds, self.sleeps()
        rates = {thread: (count - before.get(thread, 0)) / seconds for thread, count in after.items()}
        writes = len([write for write in self.writes(revision) if is_ours(write)])
        return share * 100, writes, sum(rates.values())

    def _calls(self, caller: grpc.Channel) -> dict[str, list[float]]:
        """Seconds per call."""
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

    def _boot(self, caller: grpc.Channel) -> dict[str, Slot]:
        """Buy machines one after another; what became of each, by slot."""
        booted = {}
        for turn in range(min(BOOTS, self.size // 2)):
            revision, known = self.revision(), self._claimed()
            timed(caller, "NodeGroupIncreaseSize", pb.NodeGroupIncreaseSizeRequest(id=self._roomy(turn), delta=1))
            answered = time.time()
            (name,) = self._claimed() - known
            until(lambda name=name: str(self.client.get(Node, name, pool.NAMESPACE).status.phase) == "ready")
            booted[name] = self._story(name, Slot(answered), revision)
        return booted

    def _roomy(self, turn: int) -> str:
        """A group that has a machine to offer: slots of every second number are on, and `groups` may be even."""
        off = [number_ for number_ in range(self.size) if number_ % self.every]
        return group(off[turn] % self.groups)

    def _story(self, name: str, found: Slot, revision: int) -> Slot:
        for write in self.writes(revision):
            if write["resource"] == "nodes" and not write["group"] and write["name"] == name and not ours(write):
                found.usable = instant(write)
            if not is_ours(write) or not write["name"].startswith(name):
                continue
            if write["resource"] != "nodeclaims" or write["verb"] != "create":
                found.writes += 1
            if write["resource"] == "jobs" and "spec.suspend" in write["fields"]:
                found.released = instant(write)
            if write["resource"] == "nodeclaims" and "status.readyAt" in write["fields"]:
                found.ready = instant(write)
                break
        return found

    def _shut_down(self, caller: grpc.Channel, slots: list[str]) -> float:
        """Give them back one by one; the mean number of writes."""
        revision = self.revision()
        for name in slots:
            id_ = self.client.get(Node, name, pool.NAMESPACE).metadata.labels[names.LABEL_GROUP]
            node = pb.ExternalGrpcNode(name=name, providerID="x")
            timed(caller, "NodeGroupDeleteNodes", pb.NodeGroupDeleteNodesRequest(id=id_, nodes=[node]))

        until(lambda: not self._claimed() & set(slots), 600)
        counted = 0
        for name in slots:
            marked = False
            for write in self.writes(revision):
                if not is_ours(write) or not write["name"].startswith(name):
                    continue
                counted += marked
                marked = marked or (write["resource"] == "nodeclaims" and write["verb"] == "delete")
        return counted / len(slots)

    def _claimed(self) -> set[str]:
        return {claim.slot_name for claim in self.client.list(NodeClaim, pool.NAMESPACE).items}

    def _credentials(self) -> grpc.ChannelCredentials:
        secret = self.client.get(Secret, f"{GRPC_SERVICE}-client", pool.NAMESPACE)
        return grpc.ssl_channel_credentials(
            secret.decode_entry("ca.crt"), secret.decode_entry("tls.key"), secret.decode_entry("tls.crt")
        )


def timed(caller: grpc.Channel, method: str, request: object) -> float:
    """Seconds that a call took."""
    message = request.SerializeToString()
    call = caller.unary_unary(SERVICE + method)
    begun = time.perf_counter()
    call(message, timeout=10)
    return time.perf_counter() - begun


def slot(number_: int) -> str:
    """A name that is no other's beginning."""
    return f"w{number_:04}"


def group(number_: int) -> str:
    """Of a pool."""
    return f"rack{number_}"


if __name__ == "__main__":
    sys.exit(main())
