"""Compare this project's runtime with kopf on the same task.

Four clients create 2,000 objects, and the operator patches the status of each once. The benchmark reports CPU time per
object, total time, latency per object as seen by a watcher, and peak memory. Each operator runs in its own process
against a new API server. This runtime uses 1, 4 and 16 workers. kopf has no worker pool and runs one task per object.

Environment: BENCH_OBJECTS (2000), BENCH_WORKERS ("1,4,16"), KUBEBUILDER_ASSETS for a real kube-apiserver.
"""

import contextlib
import json
import os
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

HERE = Path(__file__).parent
sys.path.insert(0, str(HERE / "operators"))

from widget import CRD, Widget  # noqa: E402

from homelab_api.meta import KubeObject, ResourceInfo  # noqa: E402
from homelab_autoscaler.runtime import AlreadyExistsError, ApiError, Client, SystemClock, load_config  # noqa: E402
from homelab_autoscaler.runtime.cache import ApiListWatch  # noqa: E402
from homelab_autoscaler.runtime.client import Transport  # noqa: E402
from kube_sandbox.testing.backends import (  # noqa: E402
    ASSETS_ENV,
    real_control_plane,
)

OBJECTS = int(os.environ.get("BENCH_OBJECTS", "2000"))
WORKERS = [int(text) for text in os.environ.get("BENCH_WORKERS", "1,4,16").split(",")]
CREATORS = 4
DEADLINE = 180.0
TICKS = os.sysconf("SC_CLK_TCK")


class Definition(KubeObject):
    """apiextensions CustomResourceDefinition."""

    resource = ResourceInfo(
        "apiextensions.k8s.io", "v1", "CustomResourceDefinition", "customresourcedefinitions", namespaced=False
    )


@contextlib.contextmanager
def server():
    """Start an API server in its own process and yield its kubeconfig path."""
    if os.environ.get(ASSETS_ENV):
        with real_control_plane(Path(os.environ[ASSETS_ENV])) as plane:
            yield str(plane.kubeconfig)
        return
    with tempfile.TemporaryDirectory() as folder:
        kubeconfig = str(Path(folder) / "kubeconfig")
        command = [sys.executable, "-m", "kube_sandbox.apiserver", "--kubeconfig", kubeconfig]
        process = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
        try:
            assert process.stdout.readline().startswith("http")
            yield kubeconfig
        finally:
            process.terminate()
            process.wait(20)
            process.stdout.close()


class Watcher:
    """Records when each Widget appears and when its status is set."""

    def __init__(self, config):
        self.seen, self.done = {}, {}
        self._transport = Transport(config, SystemClock())
        self._source = ApiListWatch(self._transport, SystemClock(), Widget.resource)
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
        if event.type in {"ADDED", "MODIFIED"}:
            self.seen.setdefault(metadata["name"], now)
            if (event.object.get("status") or {}).get("seen"):
                self.done.setdefault(metadata["name"], now)

    def close(self):
        self._closed = True
        self._watch.close()
        self._thread.join(5)
        self._transport.close()


def cpu_seconds(pid):
    """User and system time of a process so far."""
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / TICKS


def peak_mib(pid):
    """Highest resident memory of a process so far."""
    status = Path(f"/proc/{pid}/status").read_text()
    return int(next(line for line in status.splitlines() if line.startswith("VmHWM")).split()[1]) / 1024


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


def measure(script, workers):
    """Benchmark one operator."""
    with server() as kubeconfig:
        config = load_config(kubeconfig)
        clients = [Client(config, SystemClock()) for _ in range(CREATORS)]
        prepare(clients[0])
        command = [sys.executable, str(HERE / "operators" / script), kubeconfig, str(workers)]
        operator = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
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
            latencies = sorted(watcher.done[name] - watcher.seen[name] for name in watcher.seen if name != "warm-up")
            return {
                "operator": script.removesuffix(".py"),
                "workers": workers,
                "cpu_ms_per_object": round((cpu_seconds(operator.pid) - before) / OBJECTS * 1000, 2),
                "end_to_end_s": round(ended - started, 2),
                "p50_ms": round(latencies[len(latencies) // 2] * 1000, 1),
                "p99_ms": round(latencies[int(len(latencies) * 0.99)] * 1000, 1),
                "peak_mib": round(peak_mib(operator.pid), 1),
            }
        finally:
            watcher.close()
            operator.terminate()
            try:
                operator.wait(20)
            except subprocess.TimeoutExpired:
                operator.kill()
                operator.wait(20)
            for client in clients:
                client.close()


def main() -> int:
    """Benchmark this runtime with each worker count, then kopf."""
    cores = len(os.sched_getaffinity(0))
    where = "kube-apiserver" if os.environ.get(ASSETS_ENV) else "embedded"
    print(json.dumps({"bench": "comparison with kopf", "objects": OBJECTS, "server": where, "cores": cores}))
    for workers in WORKERS:
        print(json.dumps(measure("ours.py", workers)), flush=True)
    print(json.dumps(measure("with_kopf.py", "unlimited")), flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
