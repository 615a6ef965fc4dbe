"""A machine is reclaimed around each Job write of a startup or shutdown.

No power Job is unsuspended while the NodeReclaim exists. A Job unsuspended just before may still send its command.
After the NodeReclaim is deleted, the machine has no claim and is powered off.
"""

import pytest
from harness.faults.matchers import unsuspends_job
from harness.faults.proxy import ProxyRequest
from virtual.cluster import VirtualCluster
from virtual.queries import is_off_and_idle

from homelab_api.v2alpha1 import NodeReclaim
from homelab_autoscaler.settings import Settings

pytestmark = [pytest.mark.faults, pytest.mark.timeout(300), pytest.mark.exhaustive]


def create_reclaim(cluster):
    body = {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}, "source": "Manual"}}
    cluster.client.create_json(NodeReclaim, body, "lab")


def boot(cluster):
    return cluster.create_claim


def shutdown(cluster):
    claim = cluster.claim_and_wait_until_ready()
    cluster.create_pod("workload")
    return lambda: cluster.delete_claim(claim)


def cancelled_boot(cluster):
    claim = cluster.create_claim()
    cluster.until("power-on sent", lambda: cluster.commands() == ["on"], step=0.2)
    return lambda: cluster.delete_claim(claim)


def manual_power_on(cluster):
    claim = cluster.claim_and_wait_until_ready()
    cluster.delete_claim(claim)
    cluster.until("off and idle", lambda: is_off_and_idle(cluster))
    return lambda: cluster.call_in_loop(cluster.simulated_machine("m").press_button)


SCENARIOS = [boot, shutdown, cancelled_boot, manual_power_on]
"""Each scenario prepares the machine and returns a function that starts the operation."""


class ReclaimInjector:
    """Creates a NodeReclaim just before or after the operator's write number `at`.

    Attributes:
        commands: The power commands that were sent before the reclaim, or None if there was no reclaim yet.
        job_was_unsuspended: Whether a Job could still send its command at the time of the reclaim.
    """

    def __init__(self, cluster, at, *, after):
        self.cluster = cluster
        self.at = at
        self.writes = []
        self.commands = None
        self.job_was_unsuspended = False
        transport = cluster.operator.client.transport
        transport.before = lambda *request: self._record_write(request, inject=not after)
        if after:
            transport.after = lambda *request: self._reclaim_if_due(request)

    def _is_write(self, request):
        method, _target, _body = request
        return method != "GET"

    def _record_write(self, request, *, inject):
        if self._is_write(request):
            self.writes.append(ProxyRequest(*request))
            if inject:
                self._reclaim_if_due(request)

    def _reclaim_if_due(self, request):
        if self._is_write(request) and len(self.writes) == self.at and self.commands is None:
            create_reclaim(self.cluster)
            self.commands = self.cluster.commands()
            self.job_was_unsuspended = any(not job.suspended and not job.finished for job in self.cluster.jobs())
            self.job_was_unsuspended |= unsuspends_job("")(ProxyRequest(*request))


def run_with_reclaim(scenario, at=0, *, after=False):
    """Run the scenario with a reclaim at write `at` (0 for none) and return the injector."""
    with VirtualCluster(settings=Settings(return_grace=30)) as cluster:
        cluster.add_machine()
        cluster.start()
        cluster.until("observed", lambda: cluster.slot().status.phase == "off")
        begin = scenario(cluster)
        injector = ReclaimInjector(cluster, at, after=after)
        begin()
        if at:
            verify_reclaim_and_return(cluster, injector)
        else:
            cluster.run(400)
        return injector


def verify_reclaim_and_return(cluster, injector):
    cluster.run(400)
    assert injector.commands is not None, "the chosen write never happened"
    sent = cluster.commands()[len(injector.commands) :]
    assert len(sent) <= int(injector.job_was_unsuspended), f"commands sent to a reclaimed machine: {sent}"
    assert cluster.slot().status.phase == "reclaimed"
    assert not [claim for claim in cluster.claims() if claim.active], "a reclaim ends all active claims"
    before = cluster.commands()
    was_on = cluster.power() != "off"
    cluster.client.delete(NodeReclaim, "m", "lab")
    cluster.until("returned", lambda: is_off_and_idle(cluster), within=4 * 3600, step=10)
    sent_after_return = cluster.commands()[len(before) :]
    assert set(sent_after_return) <= {"off"}
    if was_on:
        assert sent_after_return or cluster.node() is None


@pytest.mark.parametrize("scenario", SCENARIOS, ids=lambda scenario: scenario.__name__)
def test_reclaim_at_any_job_write_stops_further_power_commands(scenario):
    writes = run_with_reclaim(scenario).writes
    assert any(write.kind == "jobs" for write in writes)
    for at, write in enumerate(writes, start=1):
        if write.kind != "jobs" or "dryRun" in write.target:
            continue
        for after in (False, True):
            try:
                run_with_reclaim(scenario, at, after=after)
            except AssertionError as error:
                place = f"{'after' if after else 'before'} write {at}: {write.method} {write.target}"
                raise AssertionError(f"{place}: {error}") from error
