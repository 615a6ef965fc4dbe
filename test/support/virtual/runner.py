"""Runs a scenario deterministically on virtual time.

Unlike `harness.scenarios.runner`, this does not exercise the runtime's threads, queues, caches or leader election. In
exchange, a fault plan takes a fraction of a second.
"""

import contextlib
import logging
import os
import traceback
import zlib
from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Any

import structlog
from capi.runner import run_capi_scenario
from capi.scenarios import CapiScenario
from harness import monitors
from harness.faults.injector import FaultInjector, NameNormalizer
from harness.faults.oracle import compute_outcome
from harness.monitors.base import RunHistory, TargetRead
from harness.pool import PoolClient
from harness.record import PowerChange, PowerCommand, RunRecord, change_from_write
from harness.scenarios.lifecycle import wait_until_off
from harness.scenarios.result import CANARY_PASSWORD, ScenarioRun

from homelab_api.core import Secret
from homelab_api.v2alpha1.pod import MIN_JOB_TTL
from homelab_autoscaler.provider.errors import CallError
from virtual.cluster import NAMESPACE, VirtualCluster
from virtual.connections import VirtualWatcher
from virtual.daemon_sets import DaemonSet
from virtual.drivers import redfish_slot_spec
from virtual.operator import OperatorKilled
from virtual.prometheus import FakePrometheus
from virtual.wake_on_lan import network_card, wake_on_lan_slot_spec

if TYPE_CHECKING:
    from collections.abc import Callable

    from harness.faults.injector import Fault, WritePoint, WriteRequest
    from harness.scenarios.lifecycle import Scenario

    from homelab_autoscaler.runtime import Client
    from kube_sandbox.apiserver.request import User
    from kube_sandbox.cluster.timings import Timings
    from virtual.activity import MachineUse

    Choice = Callable[[WritePoint], Fault | None] | None

MACHINE = "lab-m"
BOOT_SECONDS = (3, 20, 60, 300)
"""Boot times for scenarios that set none. A Node stays Ready for about 45 seconds after its machine goes off."""
IDLE_SECONDS = 330.0
"""Seconds without a write after which a clean run is finished. Longer than the idle resync."""
IDLE_SECONDS_AFTER_FAULT = 130.0
"""The same for a faulted run. It only has to exceed the two minutes that a power-off takes to settle."""
RESTART_SECONDS = 2.0
"""Seconds until a killed operator is restarted."""


class FaultyCluster(VirtualCluster):
    """A virtual cluster that injects a fault at one write of its first operator."""

    def __init__(
        self, fault: Fault | None, at: int | WritePoint, *, armed: bool, timings: Timings | None = None
    ) -> None:
        super().__init__(timings=timings)
        # Disable the power status probe. It runs minutes after an operation, which is after a faulted run has ended.
        self.settings = self.settings.model_copy(update={"probe_after": 0.0})
        self.assembly = replace(self.assembly, prometheus_servers={"default": FakePrometheus(self.clock)})
        self.names = NameNormalizer(NAMESPACE)
        self.injectors: list[FaultInjector] = []
        self.record = RunRecord(NAMESPACE)
        self._fault, self._at, self._armed = fault, at, armed
        self.observe: Callable[[WriteRequest], None] = lambda _: None

    def _client(self, user: User, clock: Any) -> Client:
        client = super()._client(user, clock)
        if user.name != "system:serviceaccount:homelab:manager":
            return client
        is_first = not self.injectors
        author = f"manager-{self.start_count}/{self.start_count}"
        injector = FaultInjector(
            client.transport,
            lambda: None,
            self._fault if is_first else None,
            self._at,
            self.names if is_first else NameNormalizer(NAMESPACE),
            author=lambda: author,
            now=self.time.now,
            killed_error=OperatorKilled,
            armed=self._armed,
        )
        injector.observe = self._notify_observer
        self.injectors.append(injector)
        client.transport = injector  # type: ignore[assignment]
        return client

    def _notify_observer(self, write: WriteRequest) -> None:
        self.observe(write)

    def start_recording(self) -> None:
        """Record all writes from now on."""
        self.plane.server.writes.subscribe(self._record_write)

    def _record_write(self, write: Any) -> None:
        change = change_from_write(write)
        is_relevant = change is not None and (write.namespace == NAMESPACE or change.name.startswith("node-"))
        if change is not None and is_relevant:
            self.record.add(change, is_activity=change.kind not in {"lease", "event"})

    def history(self, **details: Any) -> RunHistory:
        """Add the machines' commands and power changes to the record and return the run's history. Call it once."""
        for entry in self.room.ledger.entries():
            self.record.add(PowerCommand.of(entry))
        for machine in self.room.fleet:
            for changed_at, power in machine.history:
                self.record.add(PowerChange(changed_at, machine.name, power.value))
        return RunHistory(
            entries=self.record.entries(),
            settings=self.settings,
            requests=[write for injector in self.injectors for write in injector.writes],
            on_battery=self.ups.on_battery,
            probes=self.prober.results,
            connections=self.connections,
            logs=[event.message for event in self.reported],
            **details,
        )

    def operator_write_count(self) -> int:
        """Return the number of writes by all operator instances so far."""
        return sum(len(injector.writes) for injector in self.injectors)

    def is_operator_dead(self) -> bool:
        return self.injectors[-1].dead


class VirtualPool(PoolClient):
    """A pool client whose waits advance virtual time and restart a killed operator."""

    short_delay = 10
    watcher: VirtualWatcher
    """Only in scenarios whose slot has `wakeOnConnection`."""

    def __init__(self, cluster: FaultyCluster) -> None:
        self.clock = cluster.clock
        self.client = cluster.client
        self.namespace = NAMESPACE
        self.settings = cluster.settings
        self.targets: list[TargetRead] = []
        self.ups = cluster.ups
        self.prober = cluster.prober
        self.uses = cluster.scripts.use
        self.wrong_host_keys = cluster.scripts.wrong_host_keys
        self.counters = cluster.scripts.counters
        self.timetables = cluster.scripts.timetables
        self.power = cluster.power
        self.add_machine = cluster.add_machine
        self.add_standalone_machine = cluster.add_standalone_machine
        self.set_power_script = cluster.set_power_script
        self._cluster = cluster

    def until(self, what: str, predicate: Callable[[], bool], limit: float = 7200) -> None:
        end = self.clock.monotonic() + limit
        changed = self._cluster.record.changed
        checked_at = float("-inf")
        while True:
            self._restart_if_killed()
            # A machine can lose power without a later write, so also check once a minute.
            if changed.is_set() or self.clock.monotonic() >= min(checked_at + 60, end):
                changed.clear()
                checked_at = self.clock.monotonic()
                self._sample_target(settled=False)
                if predicate():
                    return
            assert self.clock.monotonic() < end, f"not within {limit:g} s: {what}\n{self._cluster.describe()}"
            self._cluster.run(1)

    def settle(self, seconds: float = 5.0) -> None:
        """Advance time until the operator has not written anything for `seconds`."""
        for _ in range(20):
            self._restart_if_killed()
            before = self._cluster.operator_write_count()
            self._cluster.run(seconds)
            if not self._cluster.is_operator_dead() and self._cluster.operator_write_count() == before:
                self._sample_target(settled=True)
                return
        raise AssertionError(f"the operator never becomes idle\n{self._cluster.describe()}")

    def create_daemon_set(self) -> DaemonSet:
        """Create a DaemonSet that tolerates every taint."""
        return DaemonSet(self._cluster)

    def after_write(self, matches: Callable[[WriteRequest], bool], action: Callable[[], object]) -> None:
        """Call `action` once, right after the first successful operator write that matches."""

        def on_write(write: WriteRequest) -> None:
            if write.status < 300 and matches(write):
                self._cluster.observe = lambda _: None
                action()

        self._cluster.observe = on_write

    def scale_up_to(self, target: int) -> None:
        """Act like Cluster Autoscaler, which repeats a failed call."""
        for _ in range(5):
            self.pass_time(10)
            self._restart_if_killed()
            if self._cluster.target_size() >= target:
                return
            with contextlib.suppress(OperatorKilled):
                self._cluster.increase_size()
        raise AssertionError(f"the pool does not grow to {target}\n{self._cluster.describe()}")

    def pass_time(self, seconds: int) -> None:
        """Advance time by this many seconds."""
        for _ in range(seconds):
            self._restart_if_killed()
            self._cluster.run(1)

    @property
    def use(self) -> MachineUse:
        return self.uses[MACHINE]

    def fail_shutdowns(self, code: int | None) -> None:
        """Let shutdown Jobs exit with this code, without a command. None repairs them."""
        self._cluster.scripts.scripts.pop(("off", MACHINE), None)
        if code is not None:
            self._cluster.set_power_script("off", MACHINE, commands_sent=0, code=code)

    def send_manual_command(self, command: str) -> None:
        """Send a manual power command to the machine."""
        self._cluster.call_in_loop(lambda: self._cluster.simulated_machine(MACHINE).command(command, "hand"))

    def _restart_if_killed(self) -> None:
        if self._cluster.is_operator_dead():
            self._cluster.run(RESTART_SECONDS)
            self._cluster.kill_operator()
            self._cluster.start()

    def _sample_target(self, *, settled: bool) -> None:
        if self._cluster.is_operator_dead():
            return
        try:
            self.targets.append(TargetRead(self.clock.now(), self._cluster.target_size(), settled))
        except CallError:
            return


class VirtualRunner:
    """Runs scenarios on virtual time."""

    def run(
        self,
        scenario: Scenario,
        fault: Fault | None = None,
        at: int | WritePoint = 0,
        choose: Choice = None,
        shuffle: str = "",
    ) -> ScenarioRun:
        """Run a scenario with an optional fault at one write. A killed operator is restarted.

        See `FaultInjector` for `choose`. With `shuffle`, that seed selects the queue order and the cache delays.
        """
        config = structlog.get_config()
        structlog.configure(wrapper_class=structlog.make_filtering_bound_logger(logging.CRITICAL))
        try:
            if isinstance(scenario, CapiScenario):
                return run_capi_scenario(scenario, fault, at, choose, shuffle)
            return self._run_slot_scenario(scenario, fault, at, choose, shuffle)
        finally:
            structlog.configure(**config)

    def _run_slot_scenario(
        self, scenario: Scenario, fault: Fault | None, at: int | WritePoint, choose: Choice, shuffle: str
    ) -> ScenarioRun:
        failure = ""
        ended_at = None
        with FaultyCluster(fault, at, armed=scenario.before is None) as cluster, network_card(cluster, MACHINE):
            if shuffle:
                cluster.shuffle(shuffle)
            cluster.start_recording()
            pool = VirtualPool(cluster)
            secret = {"metadata": {"name": "bmc", "namespace": NAMESPACE}}
            cluster.client.create_json(
                Secret, {**secret, "data": Secret.encode({"password": CANARY_PASSWORD.encode()})}, NAMESPACE
            )
            cluster.apply_group(**scenario.group)
            add_machine = cluster.add_standalone_machine if scenario.slot.get("standalone") else cluster.add_machine
            if scenario.slot.get("wakeOnConnection"):
                pool.watcher = VirtualWatcher(cluster)
                add_machine = pool.watcher.add_machine
            cluster.assembly = replace(cluster.assembly, **scenario.options)
            cluster.start()
            first_injector = cluster.injectors[0]
            first_injector.choose = choose
            add_machine(
                MACHINE, slot=_slot_spec(scenario), **{"boot_seconds": boot_seconds_for(scenario), **scenario.machine}
            )
            if scenario.slot.get("startup") == "fails":
                cluster.set_power_script("on", MACHINE, commands_sent=0, code=1)
            if scenario.before is not None:
                scenario.before(pool, MACHINE)
                pool.settle()
                first_injector.armed = True
            try:
                scenario.run(pool, MACHINE)
                (scenario.wait_for_end or wait_until_off)(pool, MACHINE)
                if scenario.slot.get("driver"):
                    pool.settle(MIN_JOB_TTL)  # Otherwise a Job could expire in only one of the idle periods below.
                pool.settle(IDLE_SECONDS_AFTER_FAULT if first_injector.triggered.is_set() else IDLE_SECONDS)
                ended_at = cluster.time.now()
            except AssertionError as error:
                failure = str(error) or traceback.format_exc()  # A plain `assert` has no message.
                if cluster.operator is not None:
                    cluster.operator.bugs.clear()
            history = cluster.history(
                targets=pool.targets,
                fault_at=first_injector.fault_at,
                ended_at=ended_at,
                canary=CANARY_PASSWORD,
                converged_within=timedelta(hours=2),
                single_threaded=True,
            )
        return ScenarioRun(
            outcome=None if failure else compute_outcome(cluster.record, cluster.names),
            points=[write.point for write in first_injector.writes if write.point is not None],
            violations=monitors.check(history),
            failure=failure,
            triggered=first_injector.triggered.is_set(),
        )


def boot_seconds_for(scenario: Scenario) -> float:
    """Return one of `BOOT_SECONDS`. FAULTS_SEED changes the choice, and FAULTS_BOOT_SECONDS overrides it."""
    index = zlib.crc32(scenario.name.encode()) + int(os.environ.get("FAULTS_SEED", "0"))
    return float(os.environ.get("FAULTS_BOOT_SECONDS", BOOT_SECONDS[index % len(BOOT_SECONDS)]))


def _slot_spec(scenario: Scenario) -> dict[str, object]:
    fields = {key: scenario.slot[key] for key in ("shutdownPodSpec", "dependsOn", "minOffTime") if key in scenario.slot}
    return _power_spec(scenario) | fields | {"activityCheck": scenario.slot.get("activityCheck")}


def _power_spec(scenario: Scenario) -> dict[str, object]:
    if scenario.slot.get("driver") == "wakeOnLan":
        return wake_on_lan_slot_spec()
    if scenario.slot.get("driver"):
        return redfish_slot_spec(MACHINE, **scenario.slot.get("power", {}))
    volumes = [{"name": "bmc", "mountPath": "/etc/bmc", "secretName": "bmc"}]

    def pod(command: str) -> dict[str, object]:
        common = {"ttlSecondsAfterFinished": 86400, "volumes": volumes}
        return {"image": "power", "command": [command, MACHINE], **common}

    return {"startupPodSpec": pod("on"), "shutdownPodSpec": pod("off")}
