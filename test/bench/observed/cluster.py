"""Runs a simulated cluster and the operator as separate processes.

Measurements come from /proc and the API server's write log.
"""

import json
import os
import sys
import tempfile
import time
import urllib.request
from contextlib import contextmanager
from datetime import datetime
from pathlib import Path
from typing import TYPE_CHECKING

import psutil

from homelab_api import names
from homelab_api.core import Lease, Secret
from homelab_api.crd import definitions
from homelab_api.v2alpha1 import Group
from homelab_autoscaler.cli.connection import cluster_config
from homelab_autoscaler.cli.manager.preflight import CustomResourceDefinition
from homelab_autoscaler.runtime import Client, NotFoundError, SystemClock
from homelab_autoscaler.runtime.client.transport import Transport
from homelab_simulation.demo import pool
from homelab_simulation.demo.processes import ChildProcesses
from kube_sandbox.cluster.simulators import AttachedSimulators, SimulatorOptions
from kube_sandbox.cluster.timings import Timings
from kube_sandbox.kubeconfig import read_kubeconfig
from kube_sandbox.kubelet.node_agent import KubeletTimings
from kube_sandbox.net import free_port
from kube_sandbox.testing.backends import ASSETS_ENV
from kube_sandbox.testing.envtest import real_api_server

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from homelab_api.meta import JsonObject
    from homelab_simulation.machines.companion import MachineRoom
    from kube_sandbox.kubelet.node_agent import NodeSpec

_GRPC_SERVICE = "homelab-autoscaler-grpc"
POOL_NAMESPACE = "default"


def build_slot(machine: str, group: str = pool.GROUP) -> JsonObject:
    """Return a slot with lightweight Jobs, so that their startup time does not dominate the results."""
    body = pool.slot(1, "")
    body["metadata"] |= {"name": machine, "labels": {names.LABEL_GROUP: group}}
    del body["spec"]["power"]
    body["spec"] |= {
        "kubernetesNodeName": machine,
        "startupPodSpec": _script("on", machine),
        "shutdownPodSpec": _script("off", machine),
    }
    return body


def _script(command: str, machine: str) -> JsonObject:
    return {
        "image": "local/power",
        "command": [sys.executable, "-m", "homelab_simulation.power"],
        "args": [command, machine],
    }


class ObservedCluster:
    """A control plane and an operator whose processes are owned by `children`.

    Attributes:
        client: The API client, available after `start_control_plane` or `connect`.
        kubeconfig: The path of its kubeconfig.
        ports: The operator's `health`, `grpc` and `metrics` ports.
    """

    def __init__(self, directory: Path, children: ChildProcesses) -> None:
        self.directory = directory
        self.children = children
        self.client: Client
        self.kubeconfig: Path
        self.ports = {"health": 0, "grpc": 0, "metrics": 0}

    def start_control_plane(self, machines: list[JsonObject]) -> None:
        """Start the control plane with these machines and install the CRDs."""
        file = self.directory / "machines.yaml"
        file.write_text(json.dumps({"machines": machines}))
        self.children.start(
            "control plane",
            [f"--data-dir={self.directory}", f"--machines={file}"],
            module="homelab_simulation.run_sandbox",
        )
        until((self.directory / "sandbox.json").exists)
        self.connect(self.directory / "kubeconfig")

    def connect(self, kubeconfig: Path) -> None:
        """Use a running API server, and install the CRDs."""
        self.kubeconfig = kubeconfig
        config = cluster_config(str(kubeconfig))
        clock = SystemClock()
        self.client = Client(config, clock, transport=Transport(config, clock, user_agent="bench"))
        for body in definitions():
            self.client.create_json(CustomResourceDefinition, body, None)
        until(lambda: all(crd.established for crd in self.client.list(CustomResourceDefinition).items))

    def start_component(self, name: str, *flags: str) -> None:
        """Start the real `kube-scheduler` or `kube-controller-manager` of KUBEBUILDER_ASSETS."""
        program = str(Path(os.environ[ASSETS_ENV]) / name)
        ours = [f"--kubeconfig={self.kubeconfig}", "--leader-elect=false", "--secure-port=0"]
        self.children.start_command(name, [program, *ours, *flags])

    def kubelets(
        self, room: MachineRoom, *always_on: NodeSpec, timings: KubeletTimings | None = None
    ) -> AttachedSimulators:
        """Return an async context that runs the machines, the nodes that stay on, and a node for the power Jobs.

        The real scheduler and controller manager must run too. Blocking calls inside the context stop the kubelets.
        """
        options = SimulatorOptions(
            Timings(kubelet=timings or KubeletTimings()),
            controllers=False,
            scheduler=False,
            nodes=always_on,
            companions=(room,),
        )
        return AttachedSimulators(read_kubeconfig(self.kubeconfig), options)

    def start_manager(self, *flags: str) -> None:
        """Start the operator, and wait until it is the leader and its caches are synced."""
        self.ports = {name: free_port() for name in self.ports}
        ours = [f"--kubeconfig={self.kubeconfig}", f"--namespace={POOL_NAMESPACE}", "--log-level=warning"]
        ports = [f"--{name}-address=127.0.0.1:{port}" for name, port in self.ports.items()]
        self.children.start("manager", ["manager", *ours, *ports, *flags])

        def leads() -> bool:
            self.children.check()
            lease = self._lease()
            return lease is not None and bool(lease.spec.holder_identity)

        until(leads)
        until(self._synced)

    def client_certificate(self) -> Secret:
        """Return the Secret with which Cluster Autoscaler calls the operator."""
        name = f"{_GRPC_SERVICE}-client"
        until(lambda: any(secret.name == name for secret in self.client.list(Secret, POOL_NAMESPACE).items), every=0.2)
        return self.client.get(Secret, name, POOL_NAMESPACE)

    def _lease(self) -> Lease | None:
        try:
            return self.client.get(Lease, "homelab-autoscaler", POOL_NAMESPACE)
        except NotFoundError:
            return None

    def _synced(self) -> bool:
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{self.ports['health']}/readyz", timeout=5) as answer:
                return answer.status == 200
        except OSError:
            return False

    def status(self, key: str) -> float:
        """Return a field of the operator's /proc status, in KiB."""
        text = Path(f"/proc/{self.children.named('manager').pid}/status").read_text()
        return float(next(line.split()[1] for line in text.splitlines() if line.startswith(f"{key}:")))

    def cpu_seconds(self) -> float:
        """Return the CPU seconds that the operator has used."""
        return sum(psutil.Process(self.children.named("manager").pid).cpu_times()[:2])

    def revision(self) -> int:
        """Return the API server's latest resourceVersion."""
        return int(self.client.list(Group, POOL_NAMESPACE).resource_version)

    def writes(self, since: int, resource: str = "") -> list[JsonObject]:
        """Return the writes after revision `since`, oldest first, optionally for one resource."""
        chosen = f"&resource={resource}" if resource else ""
        answer = self.client.transport.request("GET", f"/sandbox/writes?since={since}{chosen}")
        found: list[JsonObject] = json.loads(answer.body)["writes"]
        return found

    def until_quiet(self) -> None:
        """Wait until the operator has written nothing for five seconds.

        Return after five minutes in any case, so that continuous writes are reported as a missed bar.
        """
        for _ in range(60):
            revision = self.revision()
            time.sleep(5)
            if not any(is_counted_write(write) for write in self.writes(revision)):
                return


@contextmanager
def child_processes() -> Iterator[tuple[Path, ChildProcesses]]:
    """Yield a directory and the processes that log to it. Fail if one has exited, and add their logs to any error."""
    with tempfile.TemporaryDirectory(prefix="bench-") as name, ChildProcesses(Path(name)) as children:
        try:
            yield Path(name), children
        except Exception as error:
            for log in sorted(Path(name).glob("*.log")):
                error.add_note(f"The end of {log.name}:\n{log.read_text(errors='replace')[-2000:]}")
            raise
        finally:
            children.check()


@contextmanager
def real_cluster() -> Iterator[ObservedCluster]:
    """Run the etcd and kube-apiserver of KUBEBUILDER_ASSETS, without the other components."""
    with real_api_server(Path(os.environ[ASSETS_ENV])) as server, child_processes() as (directory, children):
        cluster = ObservedCluster(directory, children)
        cluster.connect(server.kubeconfig)
        yield cluster


def is_operator_write(write: JsonObject) -> bool:
    """Return whether the operator made the write."""
    return bool(write["agent"] == "homelab-autoscaler")


def is_counted_write(write: JsonObject) -> bool:
    """Return whether the operator made the write, excluding Leases."""
    return is_operator_write(write) and write["resource"] != "leases"


def write_time(write: JsonObject) -> float:
    """Return the Unix time at which the write was committed."""
    return datetime.fromisoformat(write["time"]).timestamp()


def until(reached: Callable[[], bool], within: float = 120.0, *, every: float = 0.02) -> None:
    """Poll until `reached` returns true. Raise TimeoutError after `within` seconds."""
    end = time.monotonic() + within
    while not reached():
        if time.monotonic() > end:
            raise TimeoutError(f"the condition was not reached within {within:g} s")
        time.sleep(every)
