"""Builds the home cluster on virtual time, and replays a workload in it."""

import random
from typing import TYPE_CHECKING, Any, Final

from virtual import cluster as virtual
from virtual.activity import ACTIVITY_CHECK
from virtual.cluster import VirtualCluster, run_sync
from virtual.daemon_sets import DaemonSet
from virtual.longhorn import STORAGE_CLASS, Longhorn
from virtual.workload import HOUR, MINUTE, add_local_volume, cron

from home.controllers import (
    CRON_JOBS,
    STATEFUL_SETS,
    StatefulSetController,
    deschedule,
    evict,
    owned_by,
    owner_kind,
)
from home.workload import DAEMON_SETS, HOSTNAME, LONGHORN, NAMESPACE, POOL, SMALL_NODES, STOP_SECONDS, App
from homelab_api.v2alpha1 import Node
from homelab_api.v2alpha1.demand import WakeFor
from homelab_autoscaler.install.pool import group_manifest, slot_manifest
from kube_sandbox.apimachinery import objects, resources
from kube_sandbox.controllers.replicas import DEPLOYMENTS
from kube_sandbox.framework.informer import InformerSet

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from home.workload import Machine, Workload
    from homelab_api.meta import JsonObject
    from kube_sandbox.apimachinery.types import ResourceInfo

_WARM_UP: Final = 30 * MINUTE
"""Time for the operator to power off the machines, which are on when `init` runs. It is not measured."""


class HomeCluster:
    """Three small nodes with the applications, and a pool of two machines. Its time is 0 when the warm-up ends."""

    def __init__(self, cluster: VirtualCluster, workload: Workload, *, taint: bool) -> None:
        self.cluster = cluster
        self.workload = workload
        self.descheduled = 0
        self.rollouts: list[tuple[float, float]] = []  # The start and end of each finished DaemonSet rollout.
        self.sidecars: list[int] = []  # Longhorn's CSI sidecars in the pool, at the start and after each upgrade.
        self._api = cluster.plane.server.local()
        self._rng = random.Random(0)
        self._cron_jobs: dict[str, JsonObject] = {}
        informers = InformerSet(self._api, cluster.time)
        self.pods, self.nodes = informers.get(resources.PODS), informers.get(resources.NODES)
        self.budgets = informers.get(resources.POD_DISRUPTION_BUDGETS)
        cluster.spawn(StatefulSetController(self._api, cluster.time, informers).run())
        cluster.spawn(informers.run())
        # The host only runs the power Jobs. Without this label, it is no domain for topology spread.
        run_sync(self._api.patch(_node_path("host"), {"metadata": {"labels": {HOSTNAME: None}}}))
        self._boot(SMALL_NODES)
        self._install_apps()
        self._boot(POOL)
        self._longhorn = Longhorn(cluster)
        self._longhorn.install_workloads(cluster)
        cluster.run(MINUTE)
        self._count_sidecars()
        self._init_pool(taint=taint)
        cluster.start()
        cluster.run(_WARM_UP)
        self.start = cluster.time.now()

    @property
    def now(self) -> float:
        return (self.cluster.time.now() - self.start).total_seconds()

    def pods_on(self, machine: str) -> list[JsonObject]:
        """Return the unfinished pods on a machine."""
        node = f"node-{machine}"
        return self.pods.where(lambda pod: pod["spec"].get("nodeName") == node and not objects.is_finished_pod(pod))

    def _count_sidecars(self) -> None:
        self.sidecars.append(sum(objects.name(pod).startswith("csi-") for name in POOL for pod in self.pods_on(name)))

    def _boot(self, machines: dict[str, Machine]) -> None:
        for name, machine in machines.items():
            times = {"boot_seconds": machine.boot_seconds, "stop_seconds": STOP_SECONDS}
            # Without a graceful node shutdown, Longhorn's pods stay on a kept Node, so an upgrade needs its machine.
            self.cluster.add_machine(name, create_slot=False, announce_shutdown=name not in POOL, **times)
            self.cluster.change_node_spec(name, capacity=machine.capacity | {"pods": "110"}, labels={})
            self.cluster.press_power_button(name)
        self.cluster.run(3 * MINUTE)

    def _init_pool(self, *, taint: bool) -> None:
        cluster, nodes = self.cluster, {name: self.cluster.node(name) for name in POOL}
        cluster.apply_group(**group_manifest("pool", virtual.NAMESPACE, nodes.values(), WakeFor.ALL)["spec"])
        if not taint:
            cluster.apply_group(wakeOnDemand={"preferNoSchedule": False})
        for name, node in nodes.items():
            slot = slot_manifest(node, name, "pool", virtual.NAMESPACE, power={})
            # Power drivers do not run on virtual time, so the slot uses scripts, which only the host can run.
            del slot["spec"]["power"]
            slot["spec"]["activityCheck"] = ACTIVITY_CHECK
            for key in ("startupPodSpec", "shutdownPodSpec"):
                on_host = {"nodeSelector": {"node-role.kubernetes.io/control-plane": ""}}
                slot["spec"][key] = cluster.slot_body(name)["spec"][key] | on_host
            cluster.client.create_json(Node, slot, virtual.NAMESPACE)

    def _create(self, kind: ResourceInfo, name: str, spec: JsonObject, **metadata: Any) -> JsonObject:
        body = {"metadata": {"name": name, **metadata}, "spec": spec}
        return run_sync(self._api.create(resources.path(kind, NAMESPACE), body))

    def _install_apps(self) -> None:
        self.cluster.create_namespace(NAMESPACE)
        add_local_volume(self.cluster, "big", NAMESPACE)
        agent = [{"name": "c", "image": "v1", "resources": {"requests": {"cpu": "100m"}}}]
        self.daemon_sets = {name: DaemonSet(self.cluster, name, NAMESPACE, containers=agent) for name in DAEMON_SETS}
        for app in self.workload.apps:
            if app.claim:
                self._add_longhorn_volume(app.claim)
            if app.has_budget:
                selector = _controller_spec(app)["selector"]
                self._create(resources.POD_DISRUPTION_BUDGETS, app.name, {"maxUnavailable": 1, "selector": selector})
            if app.kind == "CronJob":  # `replay` creates the Jobs, so the schedule is not read.
                spec = {"schedule": "@hourly", "jobTemplate": {"spec": {"template": app.template()}}}
                self._cron_jobs[app.name] = self._create(CRON_JOBS, app.name, spec)
            else:
                self._create(_kind(app), app.name, _controller_spec(app) | {"replicas": app.replicas})
        self.cluster.run(MINUTE)

    def _add_longhorn_volume(self, name: str) -> None:
        common, size = {"accessModes": ["ReadWriteOnce"], "storageClassName": STORAGE_CLASS}, {"storage": "10Gi"}
        volume = common | {"capacity": size, "csi": {"driver": "driver.longhorn.io", "volumeHandle": name}}
        self._create(resources.PERSISTENT_VOLUMES, name, volume)
        claim = common | {"volumeName": name, "resources": {"requests": size}}
        bound = {"pv.kubernetes.io/bind-completed": "yes"}
        self._create(resources.PERSISTENT_VOLUME_CLAIMS, name, claim, annotations=bound)

    def replay(self, observe: Callable[[], None], every: int) -> None:
        """Run the whole workload, and call `observe` at intervals of `every` seconds."""
        workload, tasks = self.workload, []
        steps = [(at, self._run, (app,)) for at, app in workload.runs]
        steps += [(at, self._roll_out, (app, at)) for at, app in workload.rollouts]
        steps += [(at, self._roll_out_daemon_set, (name, at)) for at, name in workload.daemon_set_rollouts]
        steps += [(at, self._deschedule, ()) for at in cron(5 * MINUTE, workload.seconds, 2 * MINUTE)]
        steps += [(at, None, ()) for at in cron(every, workload.seconds)]
        steps.append((workload.reboot[0], self._reboot, (workload.reboot[1],)))
        for at, action, arguments in sorted(steps, key=lambda step: step[0]):
            self.cluster.run(at - self.now)
            if action is None:
                observe()
            else:
                tasks.append(self.cluster.spawn(action(*arguments)))
        self.cluster.run(workload.seconds - self.now)
        for task in tasks:
            if task.done():
                task.result()  # Raises the task's exception, if any.

    async def _run(self, app: App) -> None:
        if app.kind == "Deployment":
            self._create(DEPLOYMENTS, app.name, _controller_spec(app))
            await self._wait_until(lambda: any(objects.phase(pod) == "Running" for pod in self._pods_of(app)))
            await self.cluster.time.sleep(app.seconds)
            await self._api.delete(resources.path(DEPLOYMENTS, NAMESPACE, app.name))
        elif app.kind == "CronJob":
            spec = {"template": app.template(), "ttlSecondsAfterFinished": 5 * MINUTE}
            self._create(resources.JOBS, f"{app.name}-{self.now:.0f}", spec, **owned_by(self._cron_jobs[app.name]))
        else:
            self._create(resources.JOBS, app.name, {"template": app.template(), "ttlSecondsAfterFinished": HOUR})

    async def _roll_out(self, app: App, version: int) -> None:
        path, spec = resources.path(_kind(app), NAMESPACE, app.name), {"template": app.template(version)}
        # The sandbox starts all new replicas at once, so two would need four nodes. Act like the Recreate strategy.
        if app.replicas > 1:
            await self._api.patch(path, {"spec": {"replicas": 0}})
            await self._wait_until(lambda: not any(self._pods_of(app)))
        await self._api.patch(path, {"spec": spec | {"replicas": app.replicas}})
        if app.kind == "StatefulSet":
            await self._api.delete(resources.path(resources.PODS, NAMESPACE, f"{app.name}-0"))

    async def _roll_out_daemon_set(self, name: str, version: int) -> None:
        begin = self.now
        if name == LONGHORN:
            await self._longhorn.upgrade(f"{name}:{version}")
            self._count_sidecars()
        else:
            self.daemon_sets[name].set_image(f"{name}:{version}")
            await self._wait_until(self.daemon_sets[name].is_rolled_out)
        self.rollouts.append((begin, self.now))

    async def _deschedule(self) -> None:
        nodes = self.nodes.where(lambda node: objects.name(node) != "host")
        self.descheduled += await deschedule(self._api, nodes, self.pods.items(), self._rng)

    async def _reboot(self, machine: str) -> None:
        """Drain and reboot a node, as an upgrade does. The drain waits for Jobs to finish."""
        path = _node_path(f"node-{machine}")
        await self._api.patch(path, {"spec": {"unschedulable": True}})
        while pods := [pod for pod in self.pods_on(machine) if owner_kind(pod) != "DaemonSet"]:
            for pod in pods:
                if owner_kind(pod) != "Job":
                    await evict(self._api, pod)
            await self.cluster.time.sleep(5)
        self.cluster.simulated_machine(machine).reboot()
        await self.cluster.time.sleep(SMALL_NODES[machine].boot_seconds + 30)
        await self._api.patch(path, {"spec": {"unschedulable": None}})

    def _pods_of(self, app: App) -> Iterator[JsonObject]:
        return (pod for pod in self.pods.items() if objects.labels(pod).get("app") == app.name)

    async def _wait_until(self, predicate: Callable[[], bool]) -> None:
        while not predicate():
            await self.cluster.time.sleep(1)


def _node_path(name: str) -> str:
    return resources.path(resources.NODES, name=name)


def _kind(app: App) -> ResourceInfo:
    return STATEFUL_SETS if app.kind == "StatefulSet" else DEPLOYMENTS


def _controller_spec(app: App) -> JsonObject:
    return {"selector": {"matchLabels": {"app": app.name}}, "template": app.template()}
