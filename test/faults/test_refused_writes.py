"""What the API server refuses for good: said at once in its own words, counted as nothing, over when it ends."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest
from virtual.cluster import VirtualCluster
from virtual.denials import DENIAL_RESPONSES, RequestDenier, RequestPattern
from virtual.queries import job_commands

from homelab_api import names
from homelab_autoscaler.slot.lock import read_lock

if TYPE_CHECKING:
    from collections.abc import Iterator


JOBS = RequestPattern("POST", r".*/jobs")
FINALIZER = RequestPattern("PATCH", r".*/nodeclaims/[^/]+")


@pytest.fixture
def cluster() -> Iterator[VirtualCluster]:
    with VirtualCluster() as cluster:
        yield cluster


@pytest.fixture
def refuser(cluster: VirtualCluster) -> RequestDenier:
    refuser = RequestDenier()
    cluster.intercept_requests(refuser.respond)
    return refuser


def said(obj):
    """Reason and message of the condition, while it holds."""
    found = next((entry for entry in obj.status.conditions if entry.type == "Refused"), None)
    return (found.reason, found.message) if found is not None and found.status == "True" else None


@pytest.mark.slow
@pytest.mark.requirement("FIELD-158")
@pytest.mark.parametrize("way", DENIAL_RESPONSES)
def test_a_boot_whose_job_is_refused_says_so_at_once_and_heals(cluster, refuser, way):
    cluster.machine()
    cluster.start()
    cluster.run(5)
    refuser.deny(JOBS, DENIAL_RESPONSES[way])
    claim = cluster.claim()
    cluster.run(5)
    words = DENIAL_RESPONSES[way].message
    assert words in said(cluster.refetch(claim))[1]
    assert words in said(cluster.slot())[1]
    cluster.run(300)
    events = [entry for entry in cluster.reported if entry.reason == "Refused" and entry.kind == "Node"]
    assert len(events) == 1
    assert len(refuser.hits) < 20
    refuser.rules.clear()
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=420)
    assert said(cluster.refetch(claim)) is None
    assert said(cluster.slot()) is None
    assert cluster.refetch(claim).status.attempt == 1


@pytest.mark.requirement("FIELD-158")
def test_a_boot_that_was_refused_to_its_deadline_names_the_refusal_and_is_no_failed_boot(cluster, refuser):
    cluster.machine()
    cluster.start()
    refuser.deny(JOBS, DENIAL_RESPONSES["policy"])
    claim = cluster.claim()
    cluster.until("failed", lambda: cluster.phase(claim) == "failed", within=1000)
    ended = cluster.refetch(claim)
    assert ended.status.reason == "DeadlineExceeded"
    assert DENIAL_RESPONSES["policy"].message in ended.status.message
    assert cluster.slot().status.last_claim.streak_at is None


@pytest.mark.slow
@pytest.mark.requirement("FIELD-168")
@pytest.mark.parametrize("withdrawn", [False, True])
@pytest.mark.parametrize("request_", [JOBS, FINALIZER], ids=["job", "finalizer"])
def test_a_boot_that_never_had_a_job_owes_no_shutdown(cluster, refuser, request_, withdrawn):
    """Its debt was written before its Job was refused; a command would go to a machine that nobody switched on."""
    cluster.machine()
    cluster.start()
    refuser.deny(request_, DENIAL_RESPONSES["policy"])
    claim = cluster.claim()
    cluster.run(60)
    assert names.ANNOTATION_POWER_DEBT in cluster.slot().metadata.annotations
    if withdrawn:
        cluster.delete_claim(claim)
    cluster.until("over", lambda: not any(entry.active for entry in cluster.claims()), within=1000)
    cluster.run(600)
    assert not read_lock(cluster.slot())
    assert cluster.increase(), "the slot is offered again, while the refusal lasts"
    refuser.rules.clear()
    cluster.until("ready", lambda: any(cluster.phase(entry) == "ready" for entry in cluster.claims()), within=1200)
    assert job_commands(cluster) == ["on"]


@pytest.mark.slow
@pytest.mark.requirement("FIELD-159")
@pytest.mark.parametrize("way", DENIAL_RESPONSES)
@pytest.mark.matrix
def test_nothing_is_drained_for_a_shutdown_job_that_is_refused(cluster, refuser, way):
    cluster.machine()
    cluster.start()
    claim = cluster.ready()
    cluster.pod("app")
    cluster.run(30)
    refuser.deny(JOBS, DENIAL_RESPONSES[way])
    cluster.delete_claim(claim)
    cluster.run(3)
    assert DENIAL_RESPONSES[way].message in said(cluster.slot())[1]
    cluster.run(1800)
    assert not cluster.node().spec.unschedulable
    assert [pod.name for pod in cluster.pods() if pod.name == "app"]
    assert DENIAL_RESPONSES[way].message in said(cluster.refetch(claim))[1]
    slot = cluster.slot()
    assert not {"PowerFlapping", "NeedsHuman"} & {c.type for c in slot.status.conditions if c.status == "True"}
    assert cluster.refetch(claim).status.shutdown_attempts == 0
    assert len(refuser.hits) < 40
    refuser.rules.clear()
    cluster.until("off", lambda: cluster.power() == "off" and cluster.refetch(claim) is None, within=1200)
    assert said(cluster.slot()) is None
