"""A control plane with simulated machines and a manager, each a process of its own; nothing is asked of their insides.

What is measured comes from /proc, the Lease, the manager's metrics and the server's log of writes.
"""

from __future__ import annotations

import json
import os
import sys
import time
import urllib.request
from datetime import datetime
from pathlib import Path
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.core import Lease
from homelab_api.crd import definitions
from homelab_api.v2alpha1 import Group
from homelab_autoscaler.cli.builtin_kinds import CustomResourceDefinition
from homelab_autoscaler.cli.connection import cluster_config
from homelab_autoscaler.runtime import Client, NotFoundError, SystemClock
from homelab_autoscaler.runtime.client.transport import Transport
from homelab_simulation.demo import pool
from kube_sandbox.net import free_port

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.meta import JsonObject
    from homelab_simulation.demo.processes import ChildProcesses


def slot_of(machine: str, group: str = pool.GROUP) -> JsonObject:
    """A slot whose Jobs are small scripts: what is measured is the manager, not how fast Python starts."""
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
    """Processes end with `children`.

    Attributes:
        client: of the control plane; there once that is started.
        ports: of the manager that runs: `health`, `grpc`, `metrics`.
    """

    def __init__(self, directory: Path, children: ChildProcesses) -> None:
        self.directory = directory
        self.children = children
        self.client: Client
        self.ports = {"health": 0, "grpc": 0, "metrics": 0}

    def start_control_plane(self, machines: list[JsonObject]) -> None:
        """Start it with these machines and our kinds."""
        file = self.directory / "machines.yaml"
        file.write_text(json.dumps({"machines": machines}))
        self.children.start("control plane", ["sandbox", f"--data-dir={self.directory}", f"--machines={file}"])
        until((self.directory / "sandbox.json").exists)
        config = cluster_config(str(self.directory / "kubeconfig"))
        clock = SystemClock()
        self.client = Client(config, clock, transport=Transport(config, clock, user_agent="bench"))
        for body in definitions():
            self.client.create_json(CustomResourceDefinition, body, None)
        until(lambda: all(crd.established for crd in self.client.list(CustomResourceDefinition).items))

    def start_manager(self, *flags: str) -> float:
        """Start a manager, the one before it stopped; seconds until it leads and its caches are filled."""
        self.children.stop_named("manager")
        before = self._lease().spec.acquire_time if self._lease() else None
        self.ports = {name: free_port() for name in self.ports}
        ours = [f"--kubeconfig={self.directory / 'kubeconfig'}", "--namespace=default", "--log-level=warning"]
        ports = [f"--{name}-address=127.0.0.1:{port}" for name, port in self.ports.items()]
        child = self.children.start("manager", ["manager", *ours, *ports, *flags])

        def leads() -> bool:
            lease = self._lease()
            return lease is not None and bool(lease.spec.holder_identity) and lease.spec.acquire_time != before

        until(leads)
        until(self._synced)
        return time.time() - child.started_at

    def _lease(self) -> Lease | None:
        try:
            return self.client.get(Lease, "homelab-autoscaler", pool.NAMESPACE)
        except NotFoundError:
            return None

    def _synced(self) -> bool:
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{self.ports['health']}/readyz", timeout=5) as answer:
                return answer.status == 200
        except OSError:
            return False

    # --- the manager's process ----------------------------------------------------------------------------------

    def status(self, key: str) -> float:
        """A figure of the manager's process, KiB."""
        text = Path(f"/proc/{self.children.named('manager').pid}/status").read_text()
        return float(next(line.split()[1] for line in text.splitlines() if line.startswith(f"{key}:")))

    def cpu_seconds(self) -> float:
        """Processor time of the manager so far."""
        fields = Path(f"/proc/{self.children.named('manager').pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def sleeps(self) -> dict[tuple[str, str], int]:
        """How often each thread of the manager went to sleep so far, by its id and name: Linux counts that."""
        found = {}
        for task in Path(f"/proc/{self.children.named('manager').pid}/task").iterdir():
            lines = dict(line.split(":", 1) for line in (task / "status").read_text().splitlines())
            found[task.name, lines["Name"].strip()] = int(lines["voluntary_ctxt_switches"])
        return found

    def passes(self, controller: str) -> int:
        """How many passes a controller of the manager has made so far, by its metrics."""
        with urllib.request.urlopen(f"http://127.0.0.1:{self.ports['metrics']}/metrics", timeout=30) as answer:
            lines = answer.read().decode().splitlines()
        counted = f'controller_runtime_reconcile_total{{controller="{controller}"'
        return int(sum(float(line.rsplit(" ", 1)[1]) for line in lines if line.startswith(counted)))

    # --- the server's log of writes -----------------------------------------------------------------------------

    def revision(self) -> int:
        """The server's newest."""
        return int(self.client.list(Group, pool.NAMESPACE).resource_version)

    def writes(self, since: int, resource: str = "") -> list[JsonObject]:
        """Every write after that revision, oldest first; of one resource if it is named."""
        chosen = f"&resource={resource}" if resource else ""
        answer = self.client.transport.request("GET", f"/sandbox/writes?since={since}{chosen}")
        found: list[JsonObject] = json.loads(answer.body)["writes"]
        return found

    def until_quiet(self) -> None:
        """Wait until the manager has written nothing for five seconds."""

        def quiet() -> bool:
            revision = self.revision()
            time.sleep(5)
            return not any(is_ours(write) for write in self.writes(revision))

        until(quiet, 300)


def ours(write: JsonObject) -> bool:
    """A write of the manager."""
    return bool(write["agent"] == "homelab-autoscaler")


def is_ours(write: JsonObject) -> bool:
    """One that counts."""
    report = write["resource"] == "groups" and write["subresource"]
    return ours(write) and write["resource"] not in {"leases", "events"} and not report


def instant(write: JsonObject) -> float:
    """When it was committed."""
    return datetime.fromisoformat(write["time"]).timestamp()


def until(reached: Callable[[], bool], within: float = 120.0, *, every: float = 0.02) -> None:
    """Wait for it."""
    end = time.monotonic() + within
    while not reached():
        if time.monotonic() > end:
            sys.exit("the bench did not get on; is the computer busy?")
        time.sleep(every)
