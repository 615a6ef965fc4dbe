"""The embedded API server answers the operator's uncached reads from an older revision.

A real API server does not do this. The tests show that unsuspending a Job and changing a claim's phase use
preconditions, so a decision based on stale data is made again.
"""

import pytest
from virtual.queries import is_off_and_idle

from kube_sandbox.apiserver import Fault

pytestmark = pytest.mark.faults
OPERATOR = "system:serviceaccount:homelab:*"


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.parametrize(
    ("resource", "revisions_behind"),
    [("nodeclaims", 12), ("jobs", 12), ("infra.homecluster.dev/nodes", 2), ("/nodes", 2), ("*", 2), ("*", 12)],
)
def test_startup_and_shutdown_with_stale_reads_send_each_command_once(cluster, resource, revisions_behind):
    """A stale uncached check can cancel the Job, so that the claim fails at its deadline.

    The machine then never responds, so it gets no shutdown either.
    """
    cluster.add_machine()
    cluster.until("observed", lambda: cluster.slot().status.phase == "off")
    fault = Fault(kind="stale-read", resource=resource, user=OPERATOR, revisions=revisions_behind, probability=0.5)
    rule = cluster.call_in_loop(lambda: cluster.plane.server.faults.add(fault))
    claim = cluster.create_claim()
    cluster.until("ready or failed", lambda: cluster.phase(claim) in {"ready", "failed"})
    became_ready = cluster.phase(claim) == "ready"
    if became_ready:
        cluster.delete_claim(claim)
        cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    hits = cluster.call_in_loop(lambda: cluster.plane.server.faults.hits(rule))
    cluster.call_in_loop(lambda: cluster.plane.server.faults.remove(rule))
    cluster.until("off and idle", lambda: is_off_and_idle(cluster))
    assert hits
    assert became_ready or revisions_behind > 2, "a small lag must not fail the boot"
    if became_ready:
        assert cluster.commands() == ["on", "off"]
    else:
        assert cluster.commands() == []


@pytest.mark.exhaustive
@pytest.mark.parametrize("moment", ["its boot begins", "its power-on was sent"])
@pytest.mark.parametrize("revisions_behind", [2, 12])
def test_claim_deleted_during_stale_reads_does_not_leave_machine_on(cluster, moment, revisions_behind):
    cluster.add_machine()
    cluster.until("observed", lambda: cluster.slot().status.phase == "off")
    claim = cluster.create_claim()
    if moment != "its boot begins":
        cluster.until("sent", lambda: "on" in cluster.commands(), step=0.2)
    fault = Fault(kind="stale-read", user=OPERATOR, revisions=revisions_behind)
    rule = cluster.call_in_loop(lambda: cluster.plane.server.faults.add(fault))
    cluster.delete_claim(claim)
    cluster.run(60)
    cluster.call_in_loop(lambda: cluster.plane.server.faults.remove(rule))
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    cluster.until("off and idle", lambda: is_off_and_idle(cluster))
    assert cluster.commands().count("on") <= 1
    assert cluster.commands()[-1:] in ([], ["off"])
