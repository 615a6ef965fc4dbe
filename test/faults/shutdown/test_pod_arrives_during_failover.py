"""The operator crashes before each write of a shutdown Job, and a pod arrives while there is no leader.

The next leader must evict or delete that pod before it sends the power-off command.
"""

from dataclasses import dataclass

import pytest
from virtual.cluster import VirtualCluster
from virtual.operator import OperatorKilled
from virtual.queries import is_off_and_idle

pytestmark = [pytest.mark.faults, pytest.mark.exhaustive]


@dataclass
class CrashAtWrite:
    """Crash the operator before Job write number `at`, counted from now."""

    cluster: VirtualCluster
    at: int
    write_count: int = 0
    crashed: bool = False

    def __post_init__(self):
        self.cluster.operator.client.transport.before = self._count

    def _count(self, method, target, body):
        if method == "GET" or "/jobs" not in target:
            return
        self.write_count += 1
        if self.write_count == self.at:
            self.crashed = True
            raise OperatorKilled


def unsuspends_shutdown_job(write):
    if write.resource != "jobs" or "-shutdown-" not in write.name:
        return False
    if not write.before or not write.after:
        return False
    return write.before["spec"].get("suspend") and not write.after["spec"].get("suspend")


def jobs_unsuspended_before_eviction(cluster):
    """Return the shutdown Jobs that were unsuspended while the late pod ran and was not yet evicted."""
    pod_present = False
    node_ready = True
    job_names = []
    for write in cluster.writes():
        evicted = "manager" in write.user and write.resource == "pods" and write.verb in {"create", "delete"}
        if write.resource == "pods" and write.name == "late":
            pod_present = (write.verb == "create" and not write.subresource) or (pod_present and not evicted)
        if write.resource == "nodes" and write.name == "node-m" and write.after:
            ready = [entry for entry in write.after["status"].get("conditions", ()) if entry["type"] == "Ready"]
            node_ready = bool(ready) and ready[0]["status"] == "True"
        if unsuspends_shutdown_job(write) and pod_present and node_ready:
            job_names.append(write.name)
    return job_names


def run_shutdown_with_crash(at):
    """Run one shutdown with a crash at Job write `at`. Return False if the shutdown had fewer."""
    with VirtualCluster() as cluster:
        cluster.start()
        cluster.add_machine(boot_seconds=3)
        claim = cluster.claim_and_wait_until_ready()
        cluster.create_pod("app")
        cluster.run(5)
        crash = CrashAtWrite(cluster, at)
        cluster.delete_claim(claim)
        for _ in range(400):
            if crash.crashed or cluster.phase(claim) == "gone":
                break
            cluster.run(1)
        if not crash.crashed:
            return False
        cluster.kill_operator()
        if cluster.node() is not None:
            cluster.create_pod("late")
        cluster.run(2)
        cluster.start()
        cluster.until("gone", lambda: cluster.phase(claim) == "gone")
        cluster.until("off and idle", lambda: is_off_and_idle(cluster))
        crash_point = f"write {at}"
        assert jobs_unsuspended_before_eviction(cluster) == [], crash_point
        assert cluster.commands() == ["on", "off"], crash_point
        assert [job.name for job in cluster.jobs() if "shutdown" in job.name] == ["m-shutdown-1"], crash_point
    return True


def test_pod_that_arrives_during_failover_is_evicted_before_power_off():
    at = 1
    while run_shutdown_with_crash(at):
        at += 1
    assert at > 3, "expected the dry run, the creation and the unsuspension of the Job"
