"""A denied startup Job is reported, counts as no attempt and needs no shutdown."""

import pytest
from virtual.denials import DENIAL_RESPONSES, RequestDenier, RequestPattern
from virtual.queries import job_commands

from homelab_autoscaler.slot.boot_record import Boot

pytestmark = pytest.mark.faults

POLICY = DENIAL_RESPONSES["policy"]


@pytest.mark.slow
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


def test_claim_that_is_deleted_while_its_finalizer_is_denied_needs_no_shutdown(cluster):
    cluster.add_machine()
    cluster.intercept_requests(RequestDenier([(RequestPattern("PATCH", ".*/nodeclaims/[^/]+"), POLICY)]).respond)
    claim = cluster.create_claim()
    cluster.run(5)
    assert Boot.annotation in cluster.slot().metadata.annotations
    cluster.delete_claim(claim)
    cluster.run(60)
    assert not cluster.condition(cluster.slot(), "RequestDenied")
    assert job_commands(cluster) == []
    assert cluster.increase_size()
