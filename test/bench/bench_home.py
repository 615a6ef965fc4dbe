"""Replay a day in a home cluster, and measure which share of the possible saving wake on demand achieves.

Run: make bench BENCH=home ARGS=--help. docs/reference/performance.md describes the method.
The results do not depend on the speed of the computer.
"""

import argparse
import gc
import logging
import re
from collections import Counter
from itertools import pairwise
from statistics import mean
from typing import TYPE_CHECKING

import structlog
from home.cluster import HomeCluster
from home.controllers import owner_kind
from home.workload import HELM_TIMEOUT, NAMESPACE, POOL, Workload, total_hours
from observed.table import BRIEF, describe_saving, report
from virtual.cluster import VirtualCluster
from virtual.workload import HOUR, IDLE_TIMEOUT, MINUTE, SETTINGS, TIMINGS

from homelab_api import names
from homelab_simulation.machines.spec import Power
from kube_sandbox.apimachinery import objects

if TYPE_CHECKING:
    from home.workload import App

    from homelab_api.meta import JsonObject

CLAIMS = f"{names.GROUP}/nodeclaims"
RATIO_BAR = 1.15
SAVING_BAR_PERCENT = 95
SAMPLE_SECONDS = 30
RELEASE_SECONDS = 3 * MINUTE
"""The time that a machine may need for the drain and the shutdown before it counts as staying on."""
CORDON_BAR_MINUTES = 10
"""An idle release waits five minutes for Longhorn's budget before it gives up."""
CAME_BACK_SECONDS = 10 * MINUTE


class Observer:
    """Records the pods, and checks why each machine of the pool is on, without using the operator's rules."""

    def __init__(self, home: HomeCluster) -> None:
        self._home = home
        self._apps = {app.name: app for app in (*home.workload.apps, *(app for _, app in home.workload.runs))}
        self.ideal = {machine: home.workload.ideal_periods(machine, with_timeouts=True) for machine in POOL}
        self.waits: dict[str, list[tuple[float, float]]] = {machine: [] for machine in POOL}
        self.evicted_jobs: set[str] = set()
        self.unschedulable: set[str] = set()
        self.strays: set[str] = set()
        self.unexplained: Counter[str] = Counter()
        self.longest_cordon = 0.0
        self._explained_until = dict.fromkeys(POOL, 0.0)
        self._last_uncordoned = dict.fromkeys(POOL, 0.0)
        self._created: dict[str, float] = {}
        self._drained_at: dict[str, float] = {}
        self._came_back: set[str] = set()
        home.pods.on_change(self._pod_changed)

    def _app_of(self, pod: JsonObject) -> App | None:
        return self._apps.get(objects.labels(pod).get("app", "")) if objects.namespace(pod) == NAMESPACE else None

    def _is_cordoned(self, machine: str) -> bool:
        return bool(objects.spec(self._home.nodes.get(("", f"node-{machine}")) or {}).get("unschedulable"))

    def _pod_changed(self, old: JsonObject | None, new: JsonObject | None) -> None:
        pod, now = new or old, self._home.now
        if (app := self._app_of(pod)) is None:
            return
        uid, machine = objects.uid(pod), pod["spec"].get("nodeName", "").removeprefix("node-")
        if old is None:
            self._created[uid] = now
            if now - self._drained_at.get(app.name, -CAME_BACK_SECONDS) < CAME_BACK_SECONDS:
                self._came_back.add(uid)
        if app.machine and objects.phase(pod) == "Running" and uid in self._created:
            self.waits[machine].append((self._created.pop(uid), now))
        if not app.machine and objects.condition_is(pod, "PodScheduled", "False"):
            self.unschedulable.add(uid)
        if not app.machine and machine in POOL:
            self.strays.add(uid)
        if new is None or objects.is_deleting(pod):
            if owner_kind(pod) == "Job" and not objects.is_finished_pod(pod):
                self.evicted_jobs.add(uid)
            if machine in POOL and self._is_cordoned(machine):
                self._drained_at[app.name] = now

    def sample(self) -> None:
        """Check each machine that is on."""
        now = self._home.now
        for machine in POOL:
            is_on = self._home.cluster.simulated_machine(machine).is_on
            if not is_on or not self._is_cordoned(machine):
                self._last_uncordoned[machine] = now
            self.longest_cordon = max(self.longest_cordon, now - self._last_uncordoned[machine])
            if not is_on:
                continue
            message = self._idle_message(machine)
            named = set(re.findall(r"[\w-]+/[\w-]+", message))
            for pod in self._home.pods_on(machine):
                if "/".join(objects.key(pod)) in named and (app := self._app_of(pod)) and self._needs(pod, machine):
                    # A Job that would have fitted on a small node does not restart the idle timeout.
                    timeout = 0 if owner_kind(pod) == "Job" and not app.machine else IDLE_TIMEOUT
                    self._explained_until[machine] = max(self._explained_until[machine], now + timeout)
            ends = [self._explained_until[machine], *(end for start, end in self.ideal[machine] if start <= now)]
            if now > max(ends) + RELEASE_SECONDS:
                self.unexplained[f"{machine}: {message or 'no Idle condition'}"] += SAMPLE_SECONDS

    def _idle_message(self, machine: str) -> str:
        claims = (item.load() for item in self._home.cluster.plane.server.store.collection(CLAIMS).items())
        conditions = (
            objects.condition(claim, "Idle") for claim in claims if claim["spec"]["slotRef"]["name"] == machine
        )
        return " ".join(condition["message"] for condition in conditions if condition)

    def _needs(self, pod: JsonObject, machine: str) -> bool:
        """Apply the documented rules for which pods need a machine. Only `app.machine` rules out the small nodes."""
        app = self._app_of(pod)
        if app.has_budget:
            allowed = self._home.budgets.get((NAMESPACE, app.name))["status"].get("disruptionsAllowed", 0)
            if sum(self._app_of(other) is app for other in self._home.pods_on(machine)) > allowed:
                return True
        is_tied = app.machine or app.has_local_data or owner_kind(pod) == "Job"
        return bool(is_tied) or objects.uid(pod) in self._came_back


def powered_periods(home: HomeCluster, machine: str) -> list[tuple[float, float]]:
    """Return when the machine drew power. A period that began during the warm-up starts at 0."""
    times: list[float] = []
    for when, power in home.cluster.simulated_machine(machine).history:
        if (power is not Power.OFF) != len(times) % 2:
            times.append(max(0, (when - home.start).total_seconds()))
    return [(on, off) for on, off in list(pairwise([*times, home.now]))[::2] if off > 0]


def count_needless_boots(home: HomeCluster, seen: Observer, machine: str, periods: list[tuple[float, float]]) -> int:
    """Count the boots during which no pod waited for the machine. A rollout justifies one boot."""
    boots = [on for on, _ in periods if on > 0]
    needless = {on for on in boots if not any(start <= on <= end for start, end in seen.waits[machine])}
    for start, end in home.rollouts:
        needless.discard(next((on for on in boots if start <= on <= end), None))
    return len(needless)


def measure(seed: int, days: int, *, taint: bool) -> float:
    """Replay one workload, report the results, and return the percentage of the possible saving."""
    workload = Workload(seed, days)
    if BRIEF:
        workload.truncate(3 * HOUR)  # This includes the nightly backup.
    with VirtualCluster(settings=SETTINGS, timings=TIMINGS) as cluster:
        home = HomeCluster(cluster, workload, taint=taint)
        seen = Observer(home)
        home.replay(seen.sample, SAMPLE_SECONDS)
        periods = {machine: powered_periods(home, machine) for machine in POOL}

    duration = workload.seconds // HOUR
    print(f"home {seed}, taint {'on' if taint else 'off'}: {len(workload.apps)} applications for {duration} hours")
    hours, ideal = (sum(map(total_hours, entries.values())) for entries in (periods, seen.ideal))
    bound = sum(total_hours(workload.ideal_periods(machine, with_timeouts=False)) for machine in POOL)
    always_on = len(POOL) * duration
    print(describe_saving(hours, always_on=always_on, bound=bound, ideal=ideal))
    for machine, best in seen.ideal.items():
        actual = f"{total_hours(periods[machine]):6.2f} h in {len(periods[machine]):2} periods"
        print(f"  {machine}: on for {actual}, ideal with idle timeout {total_hours(best):5.2f} h in {len(best):2}")
    print(
        f"  pods that fit on the small nodes: {len(seen.strays)} ran in the pool, {home.descheduled} were descheduled, "
        f"{len(seen.unschedulable)} were unschedulable at some time"
    )
    print(f"  Longhorn's CSI sidecars in the pool, at the start and after each upgrade: {home.sidecars}")
    for message, seconds in seen.unexplained.most_common(3):
        print(f"  unexplained for {seconds / MINUTE:.1f} min on {message}")
    if taint:
        report(f"machine hours / ideal with idle timeout, seed {seed}", hours / ideal, RATIO_BAR)
    else:
        report("time on without naming a pod that needs the machine", seen.unexplained.total() / MINUTE, 0, "min")
    needless = sum(count_needless_boots(home, seen, machine, periods[machine]) for machine in POOL)
    report("boots without a pod or a DaemonSet rollout that needs the machine", needless, 0)
    in_time = sum(end - start <= HELM_TIMEOUT for start, end in home.rollouts)
    report("DaemonSet rollouts that took longer than Helm waits", len(workload.daemon_set_rollouts) - in_time, 0)
    report("rollouts of Longhorn that placed no CSI sidecar in the pool", home.sidecars.count(0), 0)
    report("evicted Jobs", len(seen.evicted_jobs), 0)
    started = sum(map(len, seen.waits.values()))
    report("pods for the pool that never ran", sum(bool(app.machine) for _, app in workload.runs) - started, 0)
    report("longest time that a machine was on and cordoned", seen.longest_cordon / MINUTE, CORDON_BAR_MINUTES, "min")
    return 100 * (always_on - hours) / (always_on - bound)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("seeds", nargs="*", type=int, default=[1, 2, 3], help="default: 1 2 3")
    parser.add_argument("--taint", choices=["on", "off", "both"], default="both", help="the PreferNoSchedule taint")
    parser.add_argument("--days", type=int, default=1, help="default: 1")
    if BRIEF:
        parser.set_defaults(seeds=[1], taint="on")
    options = parser.parse_args()
    gc.set_threshold(100_000)  # By default, Python scans the cached objects far more often than is useful here.
    structlog.configure(wrapper_class=structlog.make_filtering_bound_logger(logging.WARNING))
    for taint in ("on", "off") if options.taint == "both" else (options.taint,):
        shares = [measure(seed, options.days, taint=taint == "on") for seed in options.seeds]
        if taint == "on":
            title = f"share of the possible saving, mean of the seeds {options.seeds}"
            report(title, mean(shares), SAVING_BAR_PERCENT, "%", at_least=True)
