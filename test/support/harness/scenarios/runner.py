"""Runs a scenario in real time against a manager with threads, and collects the result."""

import time
import traceback
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, Self

from harness import monitors
from harness.faults.injector import NameNormalizer
from harness.faults.oracle import compute_outcome
from harness.manager import LEASE_NAME, InProcessManager
from harness.monitors.base import RunHistory, TargetRead
from harness.record import PowerChange, PowerCommand
from harness.scenarios.lifecycle import wait_until_off
from harness.scenarios.result import CANARY_PASSWORD, ScenarioRun
from homelab_api.v2alpha1 import Group

if TYPE_CHECKING:
    from collections.abc import Callable

    from harness.cluster import HarnessCluster
    from harness.faults.injector import Fault, WritePoint
    from harness.pool import PoolClient
    from harness.record import RunRecord
    from harness.scenarios.lifecycle import Scenario

IDLE_SECONDS = 0.5
"""Seconds without a write after which the operator counts as idle.

This is longer than the finalizer poll, which is the longest pause within an operation, and shorter than the idle
resync.
"""
DEADLINE_SECONDS = 90.0
"""The time within which a scenario must finish after any fault. It is generous to allow for a busy test machine."""


def run_scenario(
    cluster: HarnessCluster, scenario: Scenario, fault: Fault | None = None, at: int | WritePoint = 0
) -> ScenarioRun:
    """Run a scenario with an optional fault at one write. A killed manager is restarted.

    Raises:
        AssertionError: The scenario's setup did not finish.
    """
    settings = cluster.settings.model_copy(update=scenario.settings)
    pool = cluster.pool(settings=settings, group=scenario.group, recorded=True)
    record = cluster.recorder.open(pool.namespace)
    names = NameNormalizer(pool.namespace)
    machine = cluster.add_machine(pool, slot=scenario.slot, **scenario.machine)
    managers = [
        InProcessManager(
            cluster.kubeconfig, pool.namespace, pool.settings, fault, at, names=names, armed=scenario.before is None
        ).start()
    ]
    failure = ""
    ended_at = None
    with ManagerSupervisor(managers, cluster.kubeconfig, pool, record) as supervisor:
        try:
            if scenario.before is not None:
                scenario.before(pool, machine)
                supervisor.settle()
                managers[0].injector.armed = True
            try:
                scenario.run(pool, machine)
                (scenario.wait_for_end or wait_until_off)(pool, machine)
                supervisor.settle()
                if cluster.recorder.max_lag:
                    # Otherwise a write that the watch has not delivered yet would be dated after the end.
                    pool.until("the last status writes are recorded", lambda: _is_recorded(record, pool, machine))
                    supervisor.settle()
                ended_at = datetime.now(UTC)
            except AssertionError as error:
                failure = str(error) or traceback.format_exc()
        finally:
            for manager in managers:
                manager.close()
            cluster.recorder.close(pool.namespace)
            pool.close()
    for entry in cluster.ledger(machine):
        record.add(PowerCommand.of(entry))
    for changed_at, power in cluster.power_history(machine):
        record.add(PowerChange(changed_at, machine, power))
    if cluster.power(machine) != "off":  # Its heartbeats would slow down later scenarios.
        cluster.on_machine(machine, lambda simulated: simulated.cut_power())
    injector = managers[0].injector
    history = RunHistory(
        entries=record.entries(),
        settings=pool.settings,
        requests=[write for manager in managers for write in manager.injector.writes],
        targets=supervisor.targets,
        logs=cluster.leaked_log_lines,
        fault_at=injector.fault_at,
        ended_at=ended_at,
        canary=CANARY_PASSWORD,
        converged_within=timedelta(seconds=DEADLINE_SECONDS),
        max_lag=cluster.recorder.max_lag,
    )
    return ScenarioRun(
        outcome=None if failure else compute_outcome(record, names),
        points=[write.point for write in injector.writes if write.point is not None],
        violations=monitors.check(history),
        failure=failure,
        triggered=injector.triggered.is_set(),
    )


def _is_recorded(record: RunRecord, pool: PoolClient, machine: str) -> bool:
    slot, group = pool.slot_or_none(machine), pool.client.get(Group, "pool", pool.namespace)
    recorded_versions = {key: body["metadata"]["resourceVersion"] for key, body in record.objects().items()}
    return (
        (slot is not None or not group.status.slots)
        and recorded_versions.get(("slot", machine)) == (slot and slot.metadata.resource_version)
        and recorded_versions.get(("group", "pool")) == group.metadata.resource_version
    )


class ManagerSupervisor:
    """Replaces the pool's wait methods with ones that also restart a killed manager, as a Deployment would.

    These waits also wake up as soon as something is written, and sample the provider's target size.
    """

    def __init__(self, managers: list[InProcessManager], kubeconfig: str, pool: PoolClient, record: RunRecord) -> None:
        self._managers = managers
        self._kubeconfig = kubeconfig
        self._pool = pool
        self._record = record
        self._original_until, self._original_settle = pool.until, pool.settle
        self.targets: list[TargetRead] = []

    def __enter__(self) -> Self:
        self._pool.until, self._pool.settle = self.until, self.settle
        return self

    def __exit__(self, *_: object) -> None:
        self._pool.until, self._pool.settle = self._original_until, self._original_settle

    def until(self, what: str, predicate: Callable[[], bool], limit: float = DEADLINE_SECONDS) -> None:
        end = time.monotonic() + limit
        while True:
            self._record.changed.clear()
            self.restart_if_killed()
            self._sample_target()
            if not self._managers[-1].killed and predicate():
                return
            if time.monotonic() > end:
                raise AssertionError(f"{self._pool.namespace}: not within {limit:g} s: {what}\n{self._pool.describe()}")
            self._record.changed.wait(0.1)

    def settle(self) -> None:
        """Wait until nothing is being written and the manager's queues are empty."""

        def is_idle() -> bool:
            return (
                self._managers[-1].is_idle_for(IDLE_SECONDS)
                and time.monotonic() - self._record.last_activity_at > IDLE_SECONDS
            )

        self.until("the operator is idle", is_idle)
        self._sample_target(settled=True)

    def _sample_target(self, *, settled: bool = False) -> None:
        at = datetime.now(UTC)
        target = self._managers[-1].target("pool")
        if target is not None and not self._managers[-1].killed:
            self.targets.append(TargetRead(at, target, settled))

    def restart_if_killed(self) -> None:
        if not self._managers[-1].killed:
            return
        self._managers[-1].join()
        self._pool.release_lease(LEASE_NAME)
        settings, names = self._pool.settings, NameNormalizer(self._pool.namespace)
        self._managers.append(InProcessManager(self._kubeconfig, self._pool.namespace, settings, names=names).start())
