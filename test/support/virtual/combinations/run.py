"""Runs the random scenario of one seed and checks it."""

import contextlib
import logging
import random
import uuid
from collections import Counter
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final
from unittest import mock

import structlog
from harness import monitors
from harness.record import ObjectChange, RecordEntry

from homelab_api import names
from homelab_api.v2alpha1.demand import WakeFor
from homelab_autoscaler.claim.sources import WAKE_ON_DEMAND, current_sources
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.power_cut import find_power_cut
from homelab_autoscaler.slot.wake_backoff import WakeBackoff
from kube_sandbox.apimachinery import objects
from virtual.combinations.homelab import FEATURES, Homelab
from virtual.combinations.household.person import EXAMPLES
from virtual.combinations.household.scenario import HouseholdScenario
from virtual.combinations.opt_in import HOSTNAME, OPT_IN_FEATURES, OptInHomelab
from virtual.combinations.timeline import format_timeline
from virtual.operator import OperatorKilled
from virtual.runner import FaultyCluster
from virtual.ups import BATTERY, LOW_BATTERY

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence
    from datetime import datetime

    from homelab_api.fivespot.v1beta1 import ScheduledMachine
    from kube_sandbox.cluster.timings import Timings
    from virtual.combinations.homelab import Machine

_FEATURE_SHARE: Final = 0.55
"""Each seed uses only some features. Otherwise a freeze or a reclaim would block most of every run."""
_PAUSES: Final = (0, 2, 12, 30, 30, 70, 70, 150, 150, 400, 800)
"""Seconds between two actions."""
_CATCH_UP_SECONDS: Final = 6
"""How long the operator runs after an outage before the next action."""
_LIVENESS_SECONDS: Final = 3600
_SHED_SECONDS: Final = 900
_QUIET_SECONDS: Final = 1200
_REMOVE_OBSTACLES: Final = (
    Homelab.create_slot,
    Homelab.unfreeze,
    Homelab.undo_keep_off,
    Homelab.uncordon,
    Homelab.delete_pdb,
    Homelab.finish_image_pulls,
)
_REMOVE_REQUESTS: Final = (Homelab.delete_schedule, Homelab.unclaim, Homelab.delete_claim, Homelab.leave)
_SETTINGS: Final = {"drain_interval": 10.0, "claim_record_wait": 0.0}
"""A blocked drain polls less often to save time. Waiting inside a call would never end on virtual time."""
_TIME_LIMITS: Final = (monitors.OffOutsideWindow, monitors.ReadyOrEndedInTime, monitors.NoStaleLocksOrCordons)
"""These time limits do not hold during a freeze or an outage. `wind_down` checks liveness instead."""


@dataclass(frozen=True)
class SeedResult:
    """The result of one seed.

    Attributes:
        violations: One line per violation, starting with the ID of the guarantee.
        timeline: What the users, the operator and the machines did, with the violations.
        counts: How often each thing happened that a campaign has to cover.
    """

    violations: list[str]
    timeline: str
    counts: Counter[str] = field(default_factory=Counter)

    @property
    def guarantees(self) -> set[str]:
        """The IDs of the violated guarantees."""
        return {line.partition(":")[0] for line in self.violations}


def run_seed(seed: int, *, opt_in: bool = False, keep_off: bool = False) -> SeedResult:
    """Run a seed, with `OPT_IN_FEATURES` and keep-offs if they are set. The same seed and code give the same result."""
    scenario_type, homelab_type = (_OptInScenario, OptInHomelab) if opt_in else (_Scenario, Homelab)
    with _recorded_cluster(seed) as cluster:
        scenario = scenario_type(homelab_type(cluster, random.Random(f"homelab {seed}")), random.Random(seed))
        failures = _play(cluster, lambda: scenario.play(keep_off=keep_off), scenario.wind_down)
        return _check(scenario.homelab, failures)


def run_household(seed: int, examples: Sequence[str] = EXAMPLES) -> SeedResult:
    """Run a seed of the simulated household. Consecutive seeds use the examples in turn."""
    example = examples[seed % len(examples)]
    with _recorded_cluster(seed) as cluster:
        scenario = HouseholdScenario(cluster, seed, example)
        failures = _play(cluster, scenario.play)
        result = _check(scenario.household, [*scenario.violations, *failures], hidden=scenario.household.hidden)
    arguments = f"--household --example {example} {seed}"
    replay = f"To replay: PYTHONPATH=test/support .venv/bin/python -m virtual.combinations {arguments}"
    return SeedResult(result.violations, f"{result.timeline}\n{replay}", scenario.household.counts)


@contextlib.contextmanager
def seeded_cluster(seed: int, timings: Timings | None = None) -> Iterator[FaultyCluster]:
    """Yield a cluster whose random names come from the seed."""
    with FaultyCluster(None, 0, armed=False, timings=timings) as cluster, _reproducible(seed):
        cluster.settings = cluster.settings.model_copy(update=_SETTINGS)
        yield cluster


@contextlib.contextmanager
def _recorded_cluster(seed: int) -> Iterator[FaultyCluster]:
    with seeded_cluster(seed) as cluster:
        cluster.start_recording()
        yield cluster


def _play(cluster: FaultyCluster, *steps: Callable[[], None]) -> list[tuple[datetime, str]]:
    """Run the steps, and return the failure that stopped them, if any."""
    try:
        for step in steps:
            step()
    except AssertionError as error:
        if cluster.operator is not None:
            cluster.operator.bugs.clear()
        return [(cluster.time.now(), f"stuck: {error}")]
    return []


def _check(homelab: Homelab, failures: list[tuple[datetime, str]], **details: object) -> SeedResult:
    history = homelab.cluster.history(ended_at=None if failures else homelab.cluster.time.now(), **details)
    history.entries = [entry for entry in history.entries if not _is_workload_job(entry)]
    checked = [monitor for monitor in monitors.MONITORS if monitor not in _TIME_LIMITS]
    violations = [*monitors.replay(history, checked), *failures]
    return SeedResult([line for _, line in violations], format_timeline(history, homelab.log, violations))


def _is_workload_job(entry: RecordEntry) -> bool:
    """The monitors take every Job for one of the operator's."""
    is_job = isinstance(entry, ObjectChange) and entry.kind == "job"
    return is_job and "app" in objects.labels((entry.after or entry.before)["spec"]["template"])


@contextlib.contextmanager
def _reproducible(seed: int) -> Iterator[None]:
    """Derive UIDs and generated names from the seed, because they decide the order of reconciles. Silence the log."""
    rng = random.Random(f"names {seed}")
    config = structlog.get_config()
    structlog.configure(wrapper_class=structlog.make_filtering_bound_logger(logging.CRITICAL))
    try:
        with (
            mock.patch("uuid.uuid4", side_effect=lambda: uuid.UUID(int=rng.getrandbits(128), version=4)),
            mock.patch("secrets.choice", rng.choice),
            mock.patch("secrets.token_hex", lambda size: rng.randbytes(size).hex()),
        ):
            yield
    finally:
        structlog.configure(**config)


class _Scenario:
    """Chooses the actions and the pauses between them."""

    action_count = 12

    def __init__(self, homelab: Homelab, rng: random.Random) -> None:
        self.homelab = homelab
        self._cluster = homelab.cluster
        self._rng = rng

    def play(self, *, keep_off: bool) -> None:
        rng, homelab = self._rng, self.homelab
        features = [name for name in FEATURES if rng.random() < _FEATURE_SHARE]
        if "slow Jobs" in features and "restarts" in features:
            features.remove("slow Jobs")  # Only a running operator can stop a Job that is no longer needed.
        homelab.note(f"features: {', '.join(features)}")
        homelab.build()
        self._cluster.start()
        actions = [Homelab.create_slot] * 4 + [action for name in features for action in FEATURES[name]]
        actions += self._opt_in()
        actions += [Homelab.keep_off, Homelab.keep_off, Homelab.undo_keep_off] * (2 if keep_off else 0)
        for _ in range(self.action_count):
            was_down = self._cluster.operator is None
            # Most actions are possible only in some states.
            any(self._act(rng.choice(actions), rng.choice(homelab.machines)) for _ in range(20))
            self._pause()
            if was_down and self._cluster.operator is None:
                self._start_operator()

    def _opt_in(self) -> list[Callable]:
        """Enable further features, and return their actions."""
        return []

    def _act(self, action: Callable[[Homelab, Machine], str], machine: Machine) -> bool:
        try:
            description = action(self.homelab, machine)
        except OperatorKilled:
            description = "the operator crashed during a call from Cluster Autoscaler"
        if description:
            self.homelab.note(f"{machine.name}: {description}")
        return bool(description)

    def _pause(self) -> None:
        """Wait for a random time. Sometimes continue just after a machine's power changes, when races are likely."""
        # The fraction keeps an action from coinciding with a timer, which would make their order ambiguous.
        cluster, seconds = self._cluster, self._rng.choice(_PAUSES)
        self._run(self._rng.randrange(301, 900) / 1000)
        if self._rng.random() < 0.6:
            self._run(seconds)
            return
        before, end = [machine.is_on for machine in cluster.room.fleet], cluster.seconds + seconds
        while cluster.seconds < end and before == [machine.is_on for machine in cluster.room.fleet]:
            self._run(5)
        self._run(self._rng.choice((1, 11, 15)))

    def _run(self, seconds: float) -> None:
        """Advance time, and restart the operator if it has crashed in the meantime."""
        self._cluster.run(seconds)
        if self._cluster.operator is not None and self._cluster.is_operator_dead():
            self._cluster.kill_operator()
            self._start_operator()

    def _start_operator(self) -> None:
        self.homelab.note("the operator starts")
        self._cluster.start()
        self._run(_CATCH_UP_SECONDS)

    def wind_down(self) -> None:
        """Check liveness: without obstacles, every machine reaches its requested state. Without requests, it is off."""
        cluster = self._cluster
        cluster.observe = lambda _: None
        if cluster.operator is None:
            self._start_operator()
        self._check_requests_are_met()
        self._until("every machine is off", self._is_off, _REMOVE_OBSTACLES + _REMOVE_REQUESTS)

    def _check_requests_are_met(self) -> None:
        self._until("every machine is in its requested state", self._is_as_requested, _REMOVE_OBSTACLES)

    def _until(
        self,
        what: str,
        is_done: Callable[[Machine], bool],
        actions: tuple[Callable, ...],
        within: float = _LIVENESS_SECONDS,
    ) -> None:
        def step() -> bool:
            acted = [self._act(action, machine) for machine in self.homelab.machines for action in actions]
            return not any(acted) and all(map(is_done, self.homelab.machines))

        self._cluster.until(what, step, within=within, step=60)

    def _is_as_requested(self, machine: Machine) -> bool:
        cluster, claim = self._cluster, self.homelab.active_claim(machine)
        if self.homelab.node_reclaim(machine) is not None:
            return claim is None or claim.phase == "pending"
        if claim is not None:
            return claim.phase == "ready" and not claim.deleting and self.homelab.takes_pods(machine.name)
        schedule = self.homelab.schedule(machine)
        is_killed = schedule is not None and schedule.spec.kill_switch
        is_wanted = _is_in_window(schedule, cluster.time.now()) or machine.claimed_without_end
        return (self._is_off(machine) or self.homelab.is_left_on(machine)) and (is_killed or not is_wanted)

    def _is_off(self, machine: Machine) -> bool:
        cluster = self._cluster
        busy = [
            claim for claim in cluster.claims() if claim.slot_name == machine.name and (claim.active or claim.committed)
        ]
        slot = cluster.slot(machine.name)
        is_locked = names.ANNOTATION_LOCK in slot.metadata.annotations
        return cluster.power(machine.name) == "off" and slot.status.phase == "off" and not busy and not is_locked


class _OptInScenario(_Scenario):
    """Uses at least one of `OPT_IN_FEATURES`, and checks their liveness."""

    action_count = 16
    homelab: OptInHomelab

    def _opt_in(self) -> list[Callable]:
        features = self._rng.sample(sorted(OPT_IN_FEATURES), self._rng.randint(1, len(OPT_IN_FEATURES)))
        for name in features:
            self._act(OPT_IN_FEATURES[name][0], self.homelab.machines[0])
        return [action for name in features for action in OPT_IN_FEATURES[name]]

    def _check_requests_are_met(self) -> None:
        homelab, cluster, first = self.homelab, self._cluster, self.homelab.machines[0]
        if homelab.group.spec.ups and cluster.ups.result in {BATTERY, LOW_BATTERY}:
            actions = (Homelab.create_slot, Homelab.unfreeze, Homelab.finish_image_pulls)
            self._until("every machine is shed", self._is_shed, actions, within=_SHED_SECONDS)
        self._act(OptInHomelab.restore_power, first)
        self._until("the pool resumes", lambda _: find_power_cut(homelab.group) is None, _REMOVE_OBSTACLES)
        super()._check_requests_are_met()
        self._act(OptInHomelab.remove_maintenance, first)
        self._check_no_oscillation()
        self._until("idle machines are released", self._is_as_requested, (*_REMOVE_OBSTACLES, OptInHomelab.delete_pod))

    def _check_no_oscillation(self) -> None:
        """Without further actions, a machine boots at most once for a pod or a window that was already waiting."""
        cluster = self._cluster
        earlier = {machine.name: len(cluster.commands(machine.name)) for machine in self.homelab.machines}
        self._run(_QUIET_SECONDS)
        for machine in self.homelab.machines:
            commands = cluster.commands(machine.name)[earlier[machine.name] :]
            allowed = 1 + (self.homelab.schedule(machine) is not None)
            assert commands.count("on") <= allowed, f"machine {machine.name} oscillates: {commands}"

    def _is_shed(self, machine: Machine) -> bool:
        """Return whether the machine is off, or may have to stay on for its owner."""
        is_off = self._cluster.power(machine.name) == "off"
        return is_off or self.homelab.node_reclaim(machine) is not None or self._is_on_for_owner(machine)

    def _is_on_for_owner(self, machine: Machine) -> bool:
        return Boot.read(self._cluster.slot(machine.name)).is_reclaim_due

    def _is_as_requested(self, machine: Machine) -> bool:
        homelab, claim = self.homelab, self.homelab.active_claim(machine)
        if not super()._is_as_requested(machine):
            return False
        if homelab.node_reclaim(machine) is not None:
            return True
        node_name, pods = f"node-{machine.name}", [pod.to_json()["spec"] for pod in homelab.workloads()]
        if claim is not None:
            is_empty = not any(pod.get("nodeName") == node_name for pod in pods)
            return not (is_empty and current_sources(claim) == {WAKE_ON_DEMAND})
        wake, slot = homelab.group.spec.wake_on_demand, self._cluster.slot(machine.name)
        if wake is None or homelab.schedule(machine) is not None or WakeBackoff.read(slot).backoffs:
            return True
        hostnames = {node_name, None} if wake.pods is WakeFor.ALL else {node_name}
        pending = (pod for pod in pods if "nodeName" not in pod and "affinity" not in pod)
        return not any(pod.get("nodeSelector", {}).get(HOSTNAME) in hostnames for pod in pending)


def _is_in_window(schedule: ScheduledMachine | None, now: datetime) -> bool:
    if schedule is None or not schedule.spec.is_enabled:
        return False
    windows = schedule.to_json()["spec"]["schedule"]["windows"]
    return schedule.spec.mode != "OnDemand" and any(
        window["from"] <= f"{now:%H:%M}" < window["to"] for window in windows
    )
