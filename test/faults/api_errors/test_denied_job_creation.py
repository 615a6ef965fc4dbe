"""A denied startup Job is reported, counts as no attempt and needs no shutdown."""

import pytest
from virtual.denials import DENIAL_RESPONSES, RequestDenier, RequestPattern
from virtual.queries import job_commands

pytestmark = pytest.mark.faults

POLICY = DENIAL_RESPONSES["policy"]


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.parametrize(
    "pattern",
    [
        RequestPattern("POST", ".*/jobs"),
        RequestPattern("PATCH", ".*/jobs/.+"),
        RequestPattern("GET", ".*/nodes/node-m"),
    ],
    ids=["create", "unsuspend", "uncached check"],
)
def test_denied_startup_ends_at_the_deadline_with_the_servers_message(cluster, pattern):
    cluster.add_machine()
    denier = RequestDenier([(pattern, POLICY)])
    cluster.intercept_requests(denier.respond)
    claim = cluster.create_claim()
    cluster.run(5)
    assert POLICY.message in cluster.condition(cluster.slot(), "RequestDenied").message
    cluster.until("failed", lambda: cluster.phase(claim) == "failed", within=1000, step=5)
    assert cluster.reason(claim) == "DeadlineExceeded"
    assert POLICY.message in cluster.refetch(claim).status.message
    assert len([write for write in cluster.writes() if (write.resource, write.verb) == ("jobs", "create")]) <= 1
    denier.rules.clear()
    cluster.run(90)
    assert cluster.slot().status.last_claim.last_failure_at is None
    assert not cluster.condition(cluster.slot(), "RequestDenied")
    assert job_commands(cluster) == []
