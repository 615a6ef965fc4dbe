"""Replays days of workload on virtual time, and records when each machine was on and when each pod ran."""

from dataclasses import dataclass, field
from datetime import datetime
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.settings import Settings
from kube_sandbox.apimachinery import objects, resources
from kube_sandbox.cluster.timings import Timings
from kube_sandbox.controllers.replicas import DEPLOYMENTS
from kube_sandbox.kubelet.node_agent import KubeletTimings
from kube_sandbox.kubelet.runtime import RUN_SECONDS
from virtual.cluster import VirtualCluster, run_sync

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from homelab_api.meta import JsonObject
    from kube_sandbox.apiserver.store.objects import Change

MINUTE: Final = 60
HOUR: Final = 60 * MINUTE
DAY: Final = 24 * HOUR
WEEK: Final = 7 * DAY
IDLE_TIMEOUT: Final = 10 * MINUTE
_STOP_SECONDS: Final = 15
# At their usual rates, heartbeats and resyncs would take most of the CPU time.
TIMINGS: Final = Timings(kubelet=KubeletTimings(lease_renew=35.0, status_check=HOUR))
ALWAYS_ON_TIMINGS: Final = Timings(node_grace=2 * HOUR, kubelet=KubeletTimings(lease_renew=HOUR, status_check=HOUR))
SETTINGS: Final = Settings(idle_resync=HOUR)
_TASK_LABEL: Final = "task"


@dataclass(frozen=True)
class Machine:
    """A machine of the pool. Memory is in GiB, and a larger machine costs more."""

    name: str
    cpu: int = 4
    memory: int = 16
    boot_seconds: int = 60


@dataclass(frozen=True)
class Task:
    """A Job with one pod, or a Deployment with one replica that is deleted after `seconds`.

    Attributes:
        workload: Tasks of one workload have the same image, like the runs of a CronJob.
        at: When the task is created, in seconds since the start.
        seconds: How long its pod runs.
        cpu: The CPU request.
        memory: The memory request in GiB.
        pinned_to: The machine that has the task's local volume, or "".
        is_service: Whether it is a Deployment, whose pod can be moved to another machine.
    """

    workload: str
    at: int
    seconds: int
    cpu: float = 1
    memory: float = 1
    pinned_to: str = ""
    is_service: bool = False


@dataclass
class PodRun:
    """One pod of a task, with times in seconds since the start. `started` is None if the pod never ran."""

    task: Task
    created: float
    machine: str = ""
    started: float | None = None
    ended: float | None = None


@dataclass
class Boot:
    """One period in which a machine drew power. It could run pods from `ready` until `released`."""

    machine: str
    on: float
    off: float
    ready: float
    released: float


@dataclass
class Replay:
    """The result of `replay`."""

    pods: list[PodRun] = field(default_factory=list)
    boots: list[Boot] = field(default_factory=list)


def cron(period: int, until: int, offset: int = 0) -> range:
    """Return the times at which a CronJob runs."""
    return range(offset, until, period)


def replay(machines: Sequence[Machine], tasks: Sequence[Task], seconds: int, *, always_on: bool = False) -> Replay:
    """Run the tasks for `seconds` with wake on demand, or without the operator on machines that are always on."""
    with VirtualCluster(settings=SETTINGS, timings=ALWAYS_ON_TIMINGS if always_on else TIMINGS) as cluster:
        _add_machines(cluster, machines, always_on=always_on)
        for name in sorted({task.pinned_to for task in tasks} - {""}):
            add_local_volume(cluster, name)
        if not always_on:
            cluster.start()
        cluster.run(5 * MINUTE)
        recorder, api = _Recorder(cluster, tasks), cluster.plane.server.local()
        steps = [(task.at, number, True) for number, task in enumerate(tasks)]
        steps += [(task.at + task.seconds, number, False) for number, task in enumerate(tasks) if task.is_service]
        for at, number, is_start in sorted(step for step in steps if step[0] < seconds):
            cluster.run(at - recorder.now)
            kind, name = DEPLOYMENTS if tasks[number].is_service else resources.JOBS, f"task-{number}"
            if is_start:
                run_sync(api.create(resources.path(kind, "default"), _manifest(tasks[number], name, number)))
            else:
                run_sync(api.delete(resources.path(kind, "default", name)))
        cluster.run(seconds - recorder.now)
        return Replay(list(recorder.pods.values()), [boot for m in machines for boot in recorder.boots(m.name)])


def _add_machines(cluster: VirtualCluster, machines: Sequence[Machine], *, always_on: bool) -> None:
    cluster.apply_group(wakeOnDemand={"pods": "All", "idleTimeout": f"{IDLE_TIMEOUT}s"})
    for machine in machines:
        name, capacity = machine.name, {"cpu": str(machine.cpu), "memory": f"{machine.memory}Gi", "pods": "110"}
        slot = {"nodeCapacity": capacity, "pricing": {"hourlyRate": str(machine.cpu / 200)}}
        behaviour = {"boot_seconds": machine.boot_seconds, "stop_seconds": _STOP_SECONDS, "announce_shutdown": True}
        cluster.add_machine(name, slot=slot, **behaviour)
        cluster.change_node_spec(name, capacity=capacity)
        if always_on:
            cluster.press_power_button(name)


def add_local_volume(cluster: VirtualCluster, name: str, namespace: str = "default") -> None:
    """Create a local volume on a machine, and a PersistentVolumeClaim for it. Both have the name of the machine."""
    host = {"key": "kubernetes.io/hostname", "operator": "In", "values": [f"node-{name}"]}
    access, size = {"accessModes": ["ReadWriteOnce"]}, {"storage": "1Ti"}
    volume = access | {
        "capacity": size,
        "local": {"path": "/data"},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [host]}]}},
    }
    claim = access | {"volumeName": name, "resources": {"requests": size}}
    for kind, spec in ((resources.PERSISTENT_VOLUMES, volume), (resources.PERSISTENT_VOLUME_CLAIMS, claim)):
        metadata = {"name": name, "annotations": {"pv.kubernetes.io/bind-completed": "yes"}}
        path = resources.path(kind, namespace)
        run_sync(cluster.plane.server.local().create(path, {"metadata": metadata, "spec": spec}))


def _manifest(task: Task, name: str, number: int) -> JsonObject:
    requests = {"cpu": str(task.cpu), "memory": f"{task.memory}Gi"}
    pod: JsonObject = {"containers": [{"name": "c", "image": task.workload, "resources": {"requests": requests}}]}
    if task.pinned_to:
        pod["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": task.pinned_to}}]
    labels = {_TASK_LABEL: str(number)}
    if task.is_service:
        spec = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}}
    else:
        annotations = {RUN_SECONDS: str(task.seconds)}
        metadata = {"labels": labels, "annotations": annotations}
        spec = {
            "backoffLimit": 1,
            "ttlSecondsAfterFinished": HOUR,
            "template": {"metadata": metadata, "spec": pod | {"restartPolicy": "Never"}},
        }
    return {"metadata": {"name": name}, "spec": spec}


class _Recorder:
    """Records the pods and the nodes from the API server's changes."""

    def __init__(self, cluster: VirtualCluster, tasks: Sequence[Task]) -> None:
        self.pods: dict[str, PodRun] = {}
        self._cluster = cluster
        self._tasks = tasks
        self._start = cluster.time.now()
        self._ready_times: dict[str, list[float]] = {}
        cluster.plane.server.store.listeners.append(self._on_change)

    @property
    def now(self) -> float:
        return (self._cluster.time.now() - self._start).total_seconds()

    def _on_change(self, change: Change) -> None:
        if change.collection == "/pods" and change.stored.key.namespace == "default":
            pod = change.stored.load()
            task = self._tasks[int(objects.labels(pod)[_TASK_LABEL])]
            run = self.pods.setdefault(objects.uid(pod), PodRun(task, self.now))
            if run.started is None and objects.status(pod).get("phase") == "Running":
                run.machine, run.started = pod["spec"]["nodeName"].removeprefix("node-"), self.now
            is_over = objects.is_finished_pod(pod) or objects.is_deleting(pod) or change.type == "DELETED"
            if run.ended is None and is_over:
                run.ended = self.now
        elif change.collection == "/nodes":
            node = change.stored.load()
            times = self._ready_times.setdefault(objects.name(node).removeprefix("node-"), [])
            taints = objects.spec(node).get("taints") or ()
            is_usable = change.type != "DELETED" and all(taint["effect"] == "PreferNoSchedule" for taint in taints)
            if is_usable != len(times) % 2:
                times.append(self.now)

    def boots(self, machine: str) -> Iterator[Boot]:
        """Yield the machine's boots from the power ledger."""
        entries = self._cluster.room.ledger.entries(machine)
        assert [entry.command for entry in entries] == (["on", "off"] * len(entries))[: len(entries)], entries
        times = [(datetime.fromisoformat(entry.time) - self._start).total_seconds() for entry in entries]
        for on, off in zip(times[::2], [*times[1::2], self.now], strict=False):
            usable = [at for at in self._ready_times.get(machine, ()) if on <= at <= off] or [off]
            released = self.now if off == self.now else usable[-1]
            yield Boot(machine, max(0, on), min(self.now, off + _STOP_SECONDS), usable[0], released)
