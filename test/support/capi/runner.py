"""Runs a Cluster API scenario on virtual time, with a fault at one write of the operator."""

import traceback
from collections import Counter

from harness.faults.injector import FaultInjector, NameNormalizer
from harness.faults.oracle import RunOutcome, comparable_state
from harness.scenarios.result import ScenarioRun
from virtual.operator import OperatorKilled

from capi.cluster import CapiCluster
from capi.monitor import CAPI_RESOURCES, CapiMonitor
from capi.workload import WorkloadCapiCluster

_RESTART_SECONDS = 2
_IDLE_SECONDS = 65
"""Seconds to keep running after a scenario to catch duplicate creates. A machine is reconciled once a minute."""


class FaultyCapiCluster(CapiCluster):
    """A Cluster API cluster whose first manager sends its requests through `injector`."""

    def start_with_fault(self, fault, at):
        self.monitor = CapiMonitor()
        self.plane.server.writes.subscribe(self.monitor.on_write)
        if self.node_server is not self.plane.server:
            self.node_server.writes.subscribe(self.monitor.on_write)
        client = self.start().client
        client.transport = self.injector = FaultInjector(
            client.transport,
            lambda: None,
            fault,
            at,
            NameNormalizer("lab"),
            now=self.time.now,
            killed_error=OperatorKilled,
            armed=False,
        )

    def wait(self, what, predicate, step=2):
        """Wait like `until`, and restart the manager if the fault kills it."""

        def poll():
            if self.injector.dead and self.start_count == 1:
                self.run(_RESTART_SECONDS)
                self.restart()
            self.monitor.check_time(self.time.now())
            return predicate()

        self.until(what, poll, within=200, step=step)

    def outcome(self):
        writes = [write for write in self.writes() if write.resource in {*CAPI_RESOURCES, "scheduledmachines"}]
        writes += [write for write in self.node_server.writes if write.resource in {"nodes", "configmaps"}]
        writes = [write for write in writes if write.name.endswith("web")]
        state = {}
        for kind, write in {write.resource: write for write in writes}.items():
            if write.type != "DELETED":
                state |= comparable_state(write.after, f"{kind.removesuffix('s')} web ", NameNormalizer("lab"))
        counts = Counter((write.resource, write.type) for write in writes)
        return RunOutcome(
            state, {kind: (counts[kind, "ADDED"], counts[kind, "DELETED"]) for kind in CAPI_RESOURCES}, []
        )


class FaultyWorkloadCluster(FaultyCapiCluster, WorkloadCapiCluster):
    """The same with a workload cluster. Its writes get faults too."""


def run_capi_scenario(scenario, fault, at, choose, shuffle):
    """Run a Cluster API scenario for `VirtualRunner.run`."""
    failure = ""
    with FaultyWorkloadCluster() if scenario.variant == "workload" else FaultyCapiCluster(scenario.variant) as cluster:
        if shuffle:
            cluster.shuffle(shuffle)
        cluster.start_with_fault(fault, at)
        scenario.before(cluster)
        cluster.injector.armed = True
        cluster.injector.choose = choose
        try:
            scenario.run(cluster)
            end = cluster.seconds + _IDLE_SECONDS
            cluster.wait("the idle period has passed", lambda: cluster.seconds >= end, step=5)
        except AssertionError as error:
            failure = str(error) or traceback.format_exc()
            cluster.operator.bugs.clear()
        outcome = cluster.outcome()
    violations = sorted(cluster.monitor.violations)
    create_counts = tuple(outcome.counts[kind][0] for kind in CAPI_RESOURCES)
    if create_counts != scenario.created:
        violations.append(f"created {create_counts} times")
    return ScenarioRun(
        outcome=None if failure else outcome,
        points=[write.point for write in cluster.injector.writes if write.point is not None],
        violations=violations,
        failure=failure,
        triggered=cluster.injector.triggered.is_set(),
    )
