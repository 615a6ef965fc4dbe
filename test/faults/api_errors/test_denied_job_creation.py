"""Persistent denials of Jobs and claim finalizers are reported immediately and count as no attempt."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest
from virtual.cluster import VirtualCluster
from virtual.denials import DENIAL_RESPONSES, RequestDenier, RequestPattern
from virtual.queries import job_commands

from homelab_autoscaler.slot.lock import read_lock
from homelab_autoscaler.slot.pending_shutdown import PendingShutdown

if TYPE_CHECKING:
    from collections.abc import Iterator


JOB_CREATE = RequestPattern("POST", r".*/jobs")
CLAIM_PATCH = RequestPattern("PATCH", r".*/nodeclaims/[^/]+")


@pytest.fixture
def cluster() -> Iterator[VirtualCluster]:
    with VirtualCluster() as cluster:
        yield cluster


@pytest.fixture
def denier(cluster: VirtualCluster) -> RequestDenier:
    request_denier = RequestDenier()
    cluster.intercept_requests(request_denier.respond)
    return request_denier


def reported_denial(obj):
    """Return the message of the RequestDenied condition if it is true, otherwise None."""
    found = next((entry for entry in obj.status.conditions if entry.type == "RequestDenied"), None)
    return found.message if found is not None and found.status == "True" else None


@pytest.mark.exhaustive
@pytest.mark.parametrize("denial", ["no right", "webhook with 409", "policy with 500"])
def test_denied_startup_job_is_reported_immediately_and_retried_until_allowed(cluster, denier, denial):
    cluster.add_machine()
    cluster.start()
    cluster.run(5)
    denier.deny(JOB_CREATE, DENIAL_RESPONSES[denial])
    claim = cluster.create_claim()
    cluster.run(5)
    message = DENIAL_RESPONSES[denial].message
    assert message in reported_denial(cluster.refetch(claim))
    assert message in reported_denial(cluster.slot())
    cluster.run(300)
    events = [entry for entry in cluster.reported if entry.reason == "RequestDenied" and entry.kind == "Node"]
    assert len(events) == 1
    assert len(denier.hits) < 20, "retries must back off"
    denier.rules.clear()
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=420)
    assert reported_denial(cluster.refetch(claim)) is None
    assert reported_denial(cluster.slot()) is None
    assert cluster.refetch(claim).status.attempt == 1


@pytest.mark.slow
def test_startup_denied_until_deadline_reports_denial_and_counts_no_failure(cluster, denier):
    cluster.add_machine()
    cluster.start()
    denier.deny(JOB_CREATE, DENIAL_RESPONSES["policy"])
    claim = cluster.create_claim()
    cluster.until("failed", lambda: cluster.phase(claim) == "failed", within=1000)
    ended = cluster.refetch(claim)
    assert ended.status.reason == "DeadlineExceeded"
    assert DENIAL_RESPONSES["policy"].message in ended.status.message
    assert cluster.slot().status.last_claim.last_failure_at is None


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("denied_request", "claim_deleted"), [(JOB_CREATE, False), (CLAIM_PATCH, True)], ids=["job", "finalizer"]
)
def test_startup_that_never_created_job_needs_no_shutdown(cluster, denier, denied_request, claim_deleted):
    """The pending shutdown is recorded before the denial, but the machine was never powered on."""
    cluster.add_machine()
    cluster.start()
    denier.deny(denied_request, DENIAL_RESPONSES["policy"])
    claim = cluster.create_claim()
    cluster.run(60)
    assert PendingShutdown.annotation in cluster.slot().metadata.annotations
    if claim_deleted:
        cluster.delete_claim(claim)
    cluster.until("ended", lambda: not any(entry.active for entry in cluster.claims()), within=1000)
    cluster.run(600)
    assert not read_lock(cluster.slot())
    assert cluster.increase_size(), "the slot is available again during the denial"
    denier.rules.clear()
    cluster.until("ready", lambda: any(cluster.phase(entry) == "ready" for entry in cluster.claims()), within=1200)
    assert job_commands(cluster) == ["on"]


@pytest.mark.exhaustive
def test_node_is_not_drained_while_shutdown_job_is_denied(cluster, denier):
    cluster.add_machine()
    cluster.start()
    claim = cluster.claim_and_wait_until_ready()
    cluster.create_pod("app")
    cluster.run(30)
    denier.deny(JOB_CREATE, DENIAL_RESPONSES["quota"])
    cluster.delete_claim(claim)
    cluster.run(3)
    assert DENIAL_RESPONSES["quota"].message in reported_denial(cluster.slot())
    cluster.run(1800)
    assert not cluster.node().spec.unschedulable
    assert [pod.name for pod in cluster.pods() if pod.name == "app"]
    assert DENIAL_RESPONSES["quota"].message in reported_denial(cluster.refetch(claim))
    slot = cluster.slot()
    assert not {"PowerFlapping", "NeedsHuman"} & {c.type for c in slot.status.conditions if c.status == "True"}
    assert cluster.refetch(claim).status.shutdown_attempts == 0
    assert len(denier.hits) < 40, "retries must back off"
    denier.rules.clear()
    cluster.until("off", lambda: cluster.power() == "off" and cluster.refetch(claim) is None, within=1200)
    assert reported_denial(cluster.slot()) is None
