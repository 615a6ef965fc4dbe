"""A cache that is behind for minutes: what it does not show was done, and is not looked for without a pause."""

import pytest
from virtual.queries import job_commands

from homelab_api.core import CoreNode, Job
from homelab_api.v2alpha1 import NodeClaim

pytestmark = pytest.mark.faults


def reads(cluster):
    """Counts the operator's requests from now on."""
    counted = []
    cluster.operator.client.transport.before = lambda method, *_: counted.append(method)
    return counted


@pytest.mark.slow
@pytest.mark.requirement("FIELD-139")
@pytest.mark.parametrize("behind", [(NodeClaim,), (NodeClaim, Job)], ids=["claims", "claims and Jobs"])
def test_a_claim_that_became_ready_unseen_is_not_asked_for_without_a_pause(cluster, behind):
    cluster.machine()
    claim = cluster.claim()
    cluster.run(5)
    cluster.operator.paused_kinds.update(behind)
    counted = reads(cluster)
    cluster.run(600)
    assert len(counted) < 10 * 600, "a few a second at most"
    cluster.operator.paused_kinds.clear()
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    cluster.run(5)
    assert cluster.slot().status.phase == "ready"
    assert job_commands(cluster) == ["on"]


@pytest.mark.requirement("FIELD-139")
@pytest.mark.parametrize("behind", [(CoreNode,), (Job,), (CoreNode, Job)], ids=["nodes", "Jobs", "nodes and Jobs"])
def test_a_shutdown_that_is_not_seen_is_sent_once_and_not_looked_for_without_a_pause(cluster, behind):
    cluster.machine()
    claim = cluster.ready()
    cluster.delete_claim(claim)
    cluster.until("told", lambda: "off" in cluster.commands(), step=0.25)
    cluster.operator.paused_kinds.update(behind)
    counted = reads(cluster)
    cluster.run(600)
    assert len(counted) < 10 * 600
    cluster.operator.paused_kinds.clear()
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    assert job_commands(cluster) == ["on", "off"]
