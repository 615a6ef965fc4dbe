"""Compare this project's runtime with kopf on the same task.

Four clients create 2,000 objects, and the operator patches the status of each once. Each operator runs in its own
process against a new kube-apiserver. This runtime uses four workers. kopf has no worker pool.

Run: make bench BENCH=kopf [ARGS="objects"]
"""

import contextlib
import os
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psutil

HERE = Path(__file__).parent
sys.path.insert(0, str(HERE / "operators"))

from observed.cluster import child_processes  # noqa: E402
from observed.table import BRIEF, report  # noqa: E402
from widget import CRD, Widget  # noqa: E402

from homelab_api.meta import KubeObject, ResourceInfo  # noqa: E402
from homelab_autoscaler.runtime import AlreadyExistsError, ApiError, Client, SystemClock, load_config  # noqa: E402
from homelab_autoscaler.runtime.cache import ApiListWatch  # noqa: E402
from homelab_autoscaler.runtime.client import Transport  # noqa: E402
from kube_sandbox.testing.backends import (  # noqa: E402
    ASSETS_ENV,
    real_control_plane,
)

OBJECTS = int(sys.argv[1]) if sys.argv[1:] else (100 if BRIEF else 2000)
WORKERS = 4
CREATORS = 4
DEADLINE = 180.0


class Definition(KubeObject):
    """apiextensions CustomResourceDefinition."""

    resource = ResourceInfo(
        "apiextensions.k8s.io", "v1", "CustomResourceDefinition", "customresourcedefinitions", namespaced=False
    )


class Watcher:
    """Records when the status of each Widget is set."""

    def __init__(self, config):
        self.done = {}
        self._transport = Transport(config, SystemClock())
        self._source = ApiListWatch(self._transport, SystemClock(), Widget)
        self._version = self._source.list(resource_version="", limit=0, continue_token="").resource_version
        self._closed = False
        self._open()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def _open(self):
        self._watch = self._source.watch(resource_version=self._version, timeout_seconds=600, initial_events=False)

    def _run(self):
        while not self._closed:
            try:
                for event in self._watch:
                    self._record(event)
                reason = "ended"
            except ApiError as error:
                reason = str(error)
            if not self._closed:  # The server closes watches that fall behind.
                print(f"the bench's own watch is opened again: {reason}", file=sys.stderr)
                self._open()

    def _record(self, event):
        now = time.perf_counter()
        metadata = event.object["metadata"]
        self._version = metadata["resourceVersion"]
        if (event.object.get("status") or {}).get("seen"):
            self.done.setdefault(metadata["name"], now)

    def close(self):
        self._closed = True
        self._watch.close()
        self._thread.join(5)
        self._transport.close()


def cpu_seconds(pid):
    """User and system time of a process so far."""
    return sum(psutil.Process(pid).cpu_times()[:2])


def wait_until(condition, what):
    """Poll until true."""
    end = time.monotonic() + DEADLINE
    while not condition():
        if time.monotonic() > end:
            raise TimeoutError(what)
        time.sleep(0.02)


def create(client, names):
    """Create widgets one after the other."""
    for name in names:
        body = {
            "apiVersion": "bench.example/v1",
            "kind": "Widget",
            "metadata": {"name": name, "namespace": "default"},
            "spec": {"size": 3, "color": "blue", "note": "x" * 200},
        }
        client.create_json(Widget, body, "default")


def prepare(client):
    """Install the CRD and wait until it is served."""
    with contextlib.suppress(AlreadyExistsError):
        client.create_json(Definition, CRD, None)

    def served():
        try:
            return client.list(Widget) is not None
        except ApiError:
            return False

    wait_until(served, "the kind being served")


def measure(script):
    """Return one operator's CPU seconds and elapsed seconds for all objects."""
    with real_control_plane(Path(os.environ[ASSETS_ENV])) as plane, child_processes() as (_, children):
        kubeconfig = str(plane.kubeconfig)
        config = load_config(kubeconfig)
        clients = [Client(config, SystemClock()) for _ in range(CREATORS)]
        prepare(clients[0])
        command = [sys.executable, str(HERE / "operators" / script), kubeconfig, str(WORKERS)]
        operator = children.start_command("operator", command)
        watcher = Watcher(config)
        try:
            create(clients[0], ["warm-up"])
            wait_until(lambda: "warm-up" in watcher.done, f"{script} starting")
            before, started = cpu_seconds(operator.pid), time.perf_counter()
            with ThreadPoolExecutor(CREATORS) as pool:
                names = [[f"w{index}" for index in range(number, OBJECTS, CREATORS)] for number in range(CREATORS)]
                for _ in pool.map(create, clients, names):
                    pass  # Re-raises any client error.
            wait_until(lambda: len(watcher.done) == OBJECTS + 1, f"{script} seeing all")
            ended = max(watcher.done.values())
            time.sleep(0.5)  # Include the CPU time for the watch events of the last writes.
            return cpu_seconds(operator.pid) - before, ended - started
        finally:
            watcher.close()
            for client in clients:
                client.close()


def main() -> None:
    """Measure both operators and report the bars."""
    cpu, elapsed = measure("ours.py")
    kopf_cpu, kopf_elapsed = measure("with_kopf.py")
    per_object = f"{cpu / OBJECTS * 1000:.2f} ms / {kopf_cpu / OBJECTS * 1000:.2f} ms"
    report(f"CPU per object, runtime / kopf ({per_object})", cpu / kopf_cpu, 0.5)
    title = f"end to end, runtime / kopf ({elapsed:.2f} s / {kopf_elapsed:.2f} s)"
    report(title, elapsed / kopf_elapsed, 1, strict=True)
