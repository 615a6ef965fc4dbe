"""The machines and the workload of a home cluster, and the lower bound of its machine hours."""

import random
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final, NamedTuple

from virtual.workload import DAY, HOUR, IDLE_TIMEOUT, MINUTE, cron

from kube_sandbox.kubelet.runtime import RUN_SECONDS

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from homelab_api.meta import JsonObject

NAMESPACE: Final = "apps"
HOSTNAME: Final = "kubernetes.io/hostname"
GPU: Final = "nvidia.com/gpu"
STOP_SECONDS: Final = 15
DAEMON_SETS: Final = ("cilium", "node-exporter")
LONGHORN: Final = "longhorn"
"""Its driver makes the operator keep every Node, so each rollout of a DaemonSet needs both machines of the pool."""
HELM_TIMEOUT: Final = 5 * MINUTE


class Machine(NamedTuple):
    capacity: dict[str, str]
    boot_seconds: int


# Two of these can hold all applications, so the reboot of the third needs no other machine.
SMALL_NODES: Final = {f"small-{number}": Machine({"cpu": "6", "memory": "32Gi"}, 90) for number in (1, 2, 3)}
POOL: Final = {
    "gpu": Machine({"cpu": "8", "memory": "32Gi", GPU: "1"}, 60),
    "big": Machine({"cpu": "64", "memory": "128Gi"}, 150),
}
_CRON_MINUTES: Final = (5, 10, 15, 15, 30, 30, 30, 60, 60, 60, 60, 60)


@dataclass
class App:
    """A Deployment, StatefulSet, CronJob or Job.

    Attributes:
        spec: Additional fields of the pod's spec.
        claim: The PersistentVolumeClaim that it mounts, or "".
        has_budget: Whether a PodDisruptionBudget allows only one of its pods to be unavailable.
        machine: The only machine on which it can run, or "" if it fits on the small nodes.
        seconds: How long a pod works, or 0 for an application that always runs.
    """

    name: str
    kind: str
    requests: dict[str, str]
    replicas: int = 1
    spec: JsonObject = field(default_factory=dict)
    has_empty_dir: bool = False
    claim: str = ""
    has_budget: bool = False
    machine: str = ""
    seconds: int = 0

    @property
    def has_local_data(self) -> bool:
        """Whether its `emptyDir` holds data. That of any other application holds temporary files."""
        return self.has_empty_dir and self.kind == "StatefulSet"

    def template(self, version: int = 0) -> JsonObject:
        """Return the pod template."""
        resources = {"requests": self.requests} | ({"limits": {GPU: "1"}} if GPU in self.requests else {})
        container = {"name": "c", "image": f"{self.name.rstrip('-0123456789')}:{version}", "resources": resources}
        if self.has_empty_dir:
            container["volumeMounts"] = [{"name": "tmp", "mountPath": "/data" if self.has_local_data else "/tmp"}]
        volumes = [{"name": "tmp", "emptyDir": {}}] if self.has_empty_dir else []
        volumes += [{"name": "data", "persistentVolumeClaim": {"claimName": self.claim}}] if self.claim else []
        metadata, spec = {"labels": {"app": self.name}}, {"containers": [container], "volumes": volumes, **self.spec}
        if self.kind in {"Job", "CronJob"}:
            metadata["annotations"], spec["restartPolicy"] = {RUN_SECONDS: str(self.seconds)}, "Never"
        return {"metadata": metadata, "spec": spec}


class Workload:
    """Everything that happens in the cluster. Times are seconds since the start.

    Attributes:
        apps: The 100 applications.
        runs: When each Job is created, and when the GPU service is scaled up from zero, in order.
        rollouts: When an application gets a new version.
        reboot: When which small node is drained and rebooted.
        daemon_set_rollouts: When a DaemonSet or all of Longhorn gets a new version.
    """

    def __init__(self, seed: int, days: int) -> None:
        self._rng = rng = random.Random(seed)
        self.seconds = days * DAY
        services = self._services()
        self.apps = list(services)
        self.runs: list[tuple[int, App]] = []
        for number, minutes in enumerate(_CRON_MINUTES):
            app = App(f"cron-{number}", "CronJob", {"cpu": "10m", "memory": "64Mi"}, seconds=rng.randint(10, 60))
            self.apps.append(app)
            self.runs += [(at, app) for at in cron(minutes * MINUTE, self.seconds, rng.randrange(minutes) * MINUTE)]
        for day in cron(DAY, self.seconds):
            self.runs += [*self._backup(day), *self._gpu_work(day), *self._ci_bursts(day)]
        self.runs.sort(key=lambda run: run[0])
        self.rollouts = [
            (day + rng.randrange(DAY), rng.choice(services)) for day in cron(DAY, self.seconds) for _ in range(10)
        ]
        self.reboot = rng.randrange(HOUR, self.seconds - HOUR), rng.choice(list(SMALL_NODES))
        self.daemon_set_rollouts = [
            (day + rng.randrange(DAY - HOUR), name)
            for day in cron(DAY, self.seconds)
            for name in (*DAEMON_SETS, LONGHORN)
        ]

    def truncate(self, seconds: int) -> None:
        """End the workload early. The reboot moves to the middle."""
        self.seconds, self.reboot = seconds, (seconds // 2, self.reboot[1])
        for events in (self.runs, self.rollouts, self.daemon_set_rollouts):
            events[:] = [event for event in events if event[0] < seconds]

    def _services(self) -> list[App]:
        rng = self._rng
        # With any seed, the applications fill about 54% of the small nodes' memory. Eight of them request nothing.
        cpu = [10] * 34 + [50] * 20 + [100] * 18 + [250] * 8
        memory = [128] * 16 + [256] * 18 + [512] * 20 + [1024] * 18 + [2048] * 8
        rng.shuffle(memory)
        requests = [{"cpu": f"{c}m", "memory": f"{m}Mi"} for c, m in zip(cpu, memory, strict=True)] + [{}] * 8
        replicated = [App(f"ha-{number}", "Deployment", {}, replicas=2) for number in range(10)]
        for number, app in enumerate(replicated):
            app.requests = requests.pop(next(i for i, r in enumerate(requests) if r["memory"] in {"128Mi", "256Mi"}))
            app.spec, app.has_budget = _constraint(app.name, number), number % 3 == 0
        rng.shuffle(requests)
        deployments = replicated + [App(f"web-{number}", "Deployment", requests.pop()) for number in range(63)]
        for app in rng.sample(deployments, 40):
            app.has_empty_dir = True
        # Three keep their data only in an emptyDir, as the default Prometheus does. Three have both kinds of volume.
        stateful = [
            App(f"db-{n}", "StatefulSet", requests.pop(), has_empty_dir=n < 6, claim=f"db-{n}" if n >= 3 else "")
            for n in range(15)
        ]
        return deployments + stateful

    def _minutes(self, least: float, most: float) -> int:
        return round(self._rng.uniform(least, most) * MINUTE)

    def _backup(self, day: int) -> Iterator[tuple[int, App]]:
        """Yield a Job that writes to the local disks of the large machine."""
        requests, seconds = {"cpu": "1", "memory": "2Gi"}, self._minutes(20, 45)
        yield day + 2 * HOUR, App(f"backup-{day}", "Job", requests, claim="big", machine="big", seconds=seconds)

    def _gpu_work(self, day: int) -> Iterator[tuple[int, App]]:
        """Yield Jobs and sessions of a service that scales to zero. They never wait for each other."""
        requests = {"cpu": "1", "memory": "6Gi", GPU: "1"}
        for period in self._rng.sample(cron(90 * MINUTE, 22 * HOUR, 7 * HOUR), self._rng.randint(3, 6)):
            at = day + period + self._minutes(0, 25)
            name, kind = self._rng.choice([(f"transcode-{at}", "Job"), ("llm", "Deployment")])
            yield at, App(name, kind, requests, has_empty_dir=True, machine="gpu", seconds=self._minutes(5, 60))

    def _ci_bursts(self, day: int) -> Iterator[tuple[int, App]]:
        """Yield builds, which fit side by side on the large machine and on no other, and small checks."""
        for period in self._rng.sample(cron(30 * MINUTE, 23 * HOUR, 9 * HOUR), self._rng.randint(2, 5)):
            push = day + period + self._minutes(0, 10)
            builds = [("build", {"cpu": "8", "memory": "12Gi"}, "big")] * self._rng.randint(2, 6)
            for name, requests, machine in [*builds, *[("lint", {"cpu": "250m", "memory": "512Mi"}, "")] * 2]:
                push += self._rng.randint(1, 3)
                seconds = self._minutes(3, 15)
                yield push, App(f"{name}-{push}", "Job", requests, has_empty_dir=True, machine=machine, seconds=seconds)

    def ideal_periods(self, machine: str, *, with_timeouts: bool) -> list[tuple[int, int]]:
        """Return the periods with the least total time in which the machine can be on.

        A period starts when work arrives, and includes the boot, the work and the shutdown. A DaemonSet rollout
        requires the machine for Helm's timeout, counted from the change. `with_timeouts` adds the idle timeout after
        work. Every way to split the work into such periods is considered.
        """
        idle = IDLE_TIMEOUT if with_timeouts else 0
        # Each entry has the arrival, the seconds of work, and the earliest end.
        runs = [(at, app.seconds + idle, at) for at, app in self.runs if app.machine == machine]
        runs += [(at, 0, at + HELM_TIMEOUT) for at, _ in self.daemon_set_rollouts]
        runs.sort()

        def period(group: Sequence[tuple[int, int, int]]) -> tuple[int, int]:
            ready = group[0][0] + POOL[machine].boot_seconds
            end = max(max(max(at, ready) + seconds, until) for at, seconds, until in group) + STOP_SECONDS
            return group[0][0], min(end, self.seconds)

        best: list[list[tuple[int, int]]] = [[]]  # best[n] covers the first n runs.
        for count in range(1, len(runs) + 1):
            best.append(min(([*best[first], period(runs[first:count])] for first in range(count)), key=total_hours))
        return best[-1]


def total_hours(periods: Sequence[tuple[float, float]]) -> float:
    """Return the total length of (start, end) periods in hours."""
    return sum(end - start for start, end in periods) / HOUR


def _constraint(name: str, number: int) -> JsonObject:
    """Return one of the usual ways to require that replicas run on different nodes."""
    term = {"topologyKey": HOSTNAME, "labelSelector": {"matchLabels": {"app": name}}}
    if number < 5:
        return {"affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}}
    options = {8: {"nodeTaintsPolicy": "Honor"}, 9: {"matchLabelKeys": ["pod-template-hash"]}}.get(number, {})
    return {"topologySpreadConstraints": [term | options | {"maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}]}
