"""The embedded API server answers the operator's uncached reads from an older revision.

A real API server does not do this. The tests show that unsuspending a Job and changing a claim's phase use
preconditions, so a decision based on stale data is made again.
"""

import pytest
from virtual.queries import is_off_and_idle

from kube_sandbox.apiserver import Fault

pytestmark = [pytest.mark.faults, pytest.mark.slow]
OPERATOR = "system:serviceaccount:homelab:*"
KINDS = ["nodeclaims", "jobs", "infra.homecluster.dev/nodes", "/nodes", "*"]


@pytest.mark.requirement("FAULT-9")
@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("revisions", [2, 12])
def test_startup_and_shutdown_with_stale_reads_send_each_command_once(cluster, kind, revisions):
    """A stale uncached check can cancel the Job, so that the claim fails at its deadline.

    A Job that was never unsuspended needs no shutdown. One that was unsuspended and then cancelled gets a shutdown as a
    precaution.
    """
    cluster.machine()
    cluster.until("seen", lambda: cluster.slot().status.phase == "off")
    fault = Fault(kind="stale-read", resource=kind, user=OPERATOR, revisions=revisions, probability=0.5)
    rule = cluster.call_in_loop(lambda: cluster.plane.server.faults.add(fault))
    claim = cluster.claim()
    cluster.until("ready or failed", lambda: cluster.phase(claim) in {"ready", "failed"})
    became_ready = cluster.phase(claim) == "ready"
    if became_ready:
        cluster.delete_claim(claim)
        cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    hits = cluster.call_in_loop(lambda: cluster.plane.server.faults.hits(rule))
    cluster.call_in_loop(lambda: cluster.plane.server.faults.remove(rule))
    cluster.until("free", lambda: is_off_and_idle(cluster))
    assert hits
    assert became_ready or revisions > 2
    assert cluster.commands() == (
        ["on", "off"] if became_ready else ["off"] if was_startup_unsuspended(cluster) else []
    )


def was_startup_unsuspended(cluster):
    changed = (write for write in cluster.writes() if write.resource == "jobs" and "spec.suspend" in write.fields)
    return any(write.name.endswith("-startup") for write in changed)


@pytest.mark.requirement("FAULT-9")
@pytest.mark.parametrize("moment", ["its boot begins", "its power-on was sent"])
@pytest.mark.parametrize("revisions", [2, 12])
def test_claim_deleted_during_stale_reads_does_not_leave_machine_on(cluster, moment, revisions):
    cluster.machine()
    cluster.until("seen", lambda: cluster.slot().status.phase == "off")
    fault = Fault(kind="stale-read", user=OPERATOR, revisions=revisions)
    rule = cluster.call_in_loop(lambda: cluster.plane.server.faults.add(fault))
    claim = cluster.claim()
    if moment != "its boot begins":
        cluster.until("sent", lambda: "on" in cluster.commands(), step=0.2)
    cluster.delete_claim(claim)
    cluster.run(60)
    cluster.call_in_loop(lambda: cluster.plane.server.faults.remove(rule))
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    cluster.until("free", lambda: is_off_and_idle(cluster))
    assert cluster.commands().count("on") <= 1
    assert cluster.commands()[-1:] in ([], ["off"])
