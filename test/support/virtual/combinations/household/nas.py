"""Adds apps that follow the NAS, and the NAS's own timetable, to the household."""

import math
from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Final
from zoneinfo import ZoneInfo

from homelab_api import names
from homelab_autoscaler.power import timetable
from kube_sandbox.apimachinery import resources
from kube_sandbox.client import MERGE_PATCH
from kube_sandbox.controllers.replicas import DEPLOYMENTS
from kube_sandbox.kubelet.runtime import STOP_SECONDS
from virtual.cluster import NAMESPACE, run_sync
from virtual.combinations.household.apps import App, Role
from virtual.combinations.household.clients import NFS_PORT, Client, Kind
from virtual.combinations.household.connected import ConnectedHousehold
from virtual.combinations.household.standalone import ALWAYS_ON, ALWAYS_ON_ADDRESS
from virtual.combinations.household.tasks import DAY, WEEK, Run, Task
from virtual.combinations.household.world import SILENT_SECONDS
from virtual.combinations.opt_in import HOSTNAME

if TYPE_CHECKING:
    import random
    from datetime import datetime

    from homelab_api.meta import JsonObject
    from virtual.combinations.household.computer import Computer
    from virtual.runner import FaultyCluster

TIME_ZONE: Final = ZoneInfo("Europe/Berlin")
_HOUR: Final = 3600
_MAX_APPS: Final = 2
_MAX_TASKS: Final = 3
_APP_STOP_SECONDS: Final = (3, 12, 25)
_UNMOUNT_SECONDS: Final = (60, math.inf)
"""The kubelet forces an unmount after a minute, but that can hang too."""
_UNMOUNT_FINALIZER: Final = "example.com/unmount"
"""A real kubelet removes a pod only after the unmount. The sandbox's kubelet has no volumes."""
_IMPORT_SECONDS: Final = (60, 400, 1500)
_TASK_SECONDS: Final = (30, 400, 1500)
_TASK_DUE_MINUTES: Final = (5, 20, 30, 45)


class NasHousehold(ConnectedHousehold):
    """The household of the NAS example. Its apps run on the node that has no slot."""

    def __init__(self, cluster: FaultyCluster, rng: random.Random) -> None:
        super().__init__(cluster, rng)
        cluster.assembly = replace(cluster.assembly, following_apps=True)
        self._mount = Client(ALWAYS_ON_ADDRESS, NFS_PORT, every=3, label="an app's mount", kind=Kind.APP)
        self._pods_with_finalizer: set[str] = set()

    def _connect(self, computer: Computer) -> None:
        super()._connect(computer)
        if not computer.clients:
            return
        ports = computer.slot["wakeOnConnection"]["ports"]
        if NFS_PORT not in ports:  # `init` offers each open port.
            ports.append(NFS_PORT)
        computer.clients.append(self._mount)
        apps = computer.apps.values()
        self.cluster.scripts.open_files[computer.name] = lambda: [ALWAYS_ON_ADDRESS for a in apps if a.has_open_file]

    def _answer_check(self, computer: Computer, command: str) -> str | None:
        answer = super()._answer_check(computer, command)
        tasks = tuple(timetable.Task(task.name, task.schedule) for task in computer.tasks)
        report = timetable.Timetable(time_zone=TIME_ZONE.key, tasks=tasks)
        self.cluster.scripts.timetables[computer.name] = None if computer.check_failed else report
        if not computer.check_failed:
            for task in computer.tasks:
                task.reported_at = min(task.reported_at, self.world.now)
        return answer

    def _step(self, computer: Computer) -> None:
        super()._step(computer)
        for task in computer.tasks:
            self._step_task(computer, task)
        if computer.clients:
            self._step_mounts(computer)

    # Tasks

    def _step_task(self, computer: Computer, task: Task) -> None:
        now = self.world.now
        if computer.was_shut_down and task.reported_at < now:
            task.known_since = min(task.known_since, now)
        if now < task.due_at:
            return
        can_run = computer.is_up and computer.up_at <= task.due_at and not computer.has_power_off
        run = Run(task.due_at, self._task_seconds(task) if can_run else None)
        task.runs.append(run)
        task.due_at += task.period
        if run.seconds is None:
            self.note(f"{computer.name}: it misses {task.name}")
            self.counts["missed tasks"] += 1
            self.judges[computer.name].tasks.on_missed(task)
            return
        self.note(f"{computer.name}: {task.name} runs for {run.seconds:.0f} s")
        self.counts["tasks that ran"] += 1
        computer.task_until = max(computer.task_until, run.at + run.seconds)
        if task.has_load:
            computer.load_until = max(computer.load_until, run.at + run.seconds)

    def _task_seconds(self, _: Task) -> float:
        return self._rng.choice(_TASK_SECONDS)

    def add_task(self, computer: Computer) -> str:
        if not computer.clients or not computer.is_reachable or len(computer.tasks) >= _MAX_TASKS:
            return ""
        rng = self._rng
        time = self.cluster.time.now().replace(second=0, microsecond=0)
        time += timedelta(minutes=rng.choice(_TASK_DUE_MINUTES))
        period, has_load = rng.choice((DAY, DAY, WEEK, 2 * _HOUR)), rng.random() < 0.5
        task = self.schedule_task(computer, f"task-{next(self._numbers)}", time, period, has_load=has_load)
        return f"its crontab gets {task.name}, first at {time:%H:%M}: {task.schedule}, {has_load=}"

    def schedule_task(self, computer: Computer, name: str, first: datetime, period: int, *, has_load: bool) -> Task:
        """Add a task. Its period is a week, a day or two hours."""
        local = first.astimezone(TIME_ZONE)
        hours = local.hour if period >= DAY else f"{local.hour % 2}-23/2"
        weekdays = local.isoweekday() % 7 if period == WEEK else "*"
        due_at = self.world.now + (first - self.cluster.time.now()).total_seconds()
        task = Task(name, f"{local.minute} {hours} * * {weekdays}", due_at, period, has_load)
        computer.tasks.append(task)
        return task

    # Apps

    def _step_mounts(self, computer: Computer) -> None:
        for app in computer.apps.values():
            for pod in sorted(app.mounts - self._pods_with_finalizer - app.unmounting.keys()):
                self._pods_with_finalizer.add(pod)
                self._patch(resources.PODS, pod, {"metadata": {"finalizers": [_UNMOUNT_FINALIZER]}})
            for pod, since in list(app.unmounting.items()):
                if computer.is_reachable or self.world.now >= since + app.unmount_seconds:
                    self._patch(resources.PODS, pod, {"metadata": {"finalizers": None}})
        is_mounted = any(app.mounts for app in computer.apps.values())
        if is_mounted and not self._mount.is_started:
            self._watcher.retry(self._mount)
        elif self._mount.is_started and not is_mounted:
            self._watcher.disconnect(self._mount)

    def deploy_app(self, computer: Computer) -> str:
        if not computer.clients or len(self._apps(computer, *Role)) >= _MAX_APPS:
            return ""
        rng = self._rng
        role, replicas = rng.choice((Role.FOLLOWING,) * 4 + (Role.ORDINARY,)), rng.choice((1, 1, 2))
        app = App(f"app-{next(self._numbers)}", role, replicas, replicas, unmount_seconds=rng.choice(_UNMOUNT_SECONDS))
        self.create_app(computer, app, rng.choice(_APP_STOP_SECONDS))
        return f"{app.name} mounts its share: {role.name.lower()}, {replicas=}, unmount_seconds={app.unmount_seconds}"

    def create_app(self, computer: Computer, app: App, stop_seconds: float) -> None:
        labels = {"app": app.name}
        pod = {
            "containers": [{"name": "c", "image": "app"}],
            "nodeSelector": {HOSTNAME: f"node-{ALWAYS_ON}"},
            "volumes": [{"name": "share", "nfs": {"server": computer.probe[1]["host"], "path": "/"}}],
        }
        template = {"metadata": {"labels": labels, "annotations": {STOP_SECONDS: str(stop_seconds)}}, "spec": pod}
        spec = {"replicas": app.replicas, "selector": {"matchLabels": labels}, "template": template}
        annotations = {names.ANNOTATION_FOLLOWS_MACHINE: computer.name} if app.role is Role.FOLLOWING else {}
        computer.apps[app.name] = app
        body = {"metadata": {"name": app.name, "annotations": annotations}, "spec": spec}
        run_sync(self.cluster.plane.server.local().create(resources.path(DEPLOYMENTS, NAMESPACE), body))

    def delete_app(self, computer: Computer) -> str:
        if not (app := self._choose_app(computer, *Role)):
            return ""
        app.is_deleted = True
        path = resources.path(DEPLOYMENTS, NAMESPACE, app.name)
        run_sync(self.cluster.plane.server.local().delete(path, {"propagationPolicy": "Background"}))
        return f"{app.name} is deleted"

    def let_app_follow(self, computer: Computer) -> str:
        if not (app := self._choose_app(computer, Role.ORDINARY, Role.IN_DOUBT)):
            return ""
        annotations = {names.ANNOTATION_FOLLOWS_MACHINE: computer.name}
        if app.replicas:
            annotations[names.ANNOTATION_STOPPED_REPLICAS] = None
        app.role = Role.FOLLOWING
        self._patch(DEPLOYMENTS, app.name, {"metadata": {"annotations": annotations}})
        return f"{app.name} follows it from now on"

    def remove_app_annotation(self, computer: Computer) -> str:
        if not (app := self._choose_app(computer, Role.FOLLOWING, Role.IN_DOUBT)):
            return ""
        app.role = Role.ORDINARY
        self._patch(DEPLOYMENTS, app.name, {"metadata": {"annotations": {names.ANNOTATION_FOLLOWS_MACHINE: None}}})
        return f"{app.name} loses its annotation"

    def raise_replicas(self, computer: Computer) -> str:
        if not (app := self._choose_app(computer, Role.FOLLOWING)):
            return ""
        if not app.replicas:
            world = self.world
            is_known_off = world.now > max(computer.changed_at, world.operator_since) + SILENT_SECONDS
            app.role = Role.ORDINARY if is_known_off and not computer.machine.is_on else Role.IN_DOUBT
        app.wanted_replicas += 1
        self._patch(DEPLOYMENTS, app.name, {"spec": {"replicas": app.wanted_replicas}})
        return f"{app.name} is scaled to {app.wanted_replicas}, and its role is {app.role.name.lower()}"

    def start_import(self, computer: Computer) -> str:
        seconds = self._rng.choice(_IMPORT_SECONDS)
        app = self._choose_app(computer, *Role)
        return f"{app.name} imports files for {seconds} s" if app and self.import_files(computer, app, seconds) else ""

    def import_files(self, computer: Computer, app: App, seconds: float) -> bool:
        """Start an import, and return whether that was possible."""
        is_running = any(pod.workload == app.name and pod.is_running for pod in computer.pods.values())
        if not (is_running and app.replicas and computer.is_reachable) or computer.has_power_off or computer.importer:
            return False
        computer.start_import(app, seconds)
        return True

    def _apps(self, computer: Computer, *roles: Role) -> list[App]:
        """Return the apps with these roles that the person has not deleted."""
        return [app for app in computer.apps.values() if app.role in roles and not app.is_deleted]

    def _choose_app(self, computer: Computer, *roles: Role) -> App | None:
        apps = self._apps(computer, *roles)
        return self._rng.choice(apps) if apps else None

    def _patch(self, resource: resources.ResourceInfo, name: str, patch: JsonObject) -> None:
        run_sync(self.cluster.plane.server.local().patch(resources.path(resource, NAMESPACE, name), patch, MERGE_PATCH))
