"""A write that keeps failing with a normally transient error backs off, is reported, and succeeds later."""

from itertools import count

import orjson
import pytest
from virtual.denials import RequestPattern
from virtual.pending_pods import CAPACITY, create_pending_pod
from virtual.queries import is_off_and_idle, job_commands

from homelab_api.v2alpha1 import Call

pytestmark = pytest.mark.faults

UNSUSPEND = RequestPattern("PATCH", ".*/jobs/.+")
PATCH_TEST_FAILED, CONFLICT, INTERNAL_ERROR = 422, 409, 500


def expect_backoff(cluster, pattern, code):
    """Fail the matching writes for two minutes."""
    times = []

    def respond(method, target):
        if not pattern.matches(method, target):
            return None
        times.append(cluster.seconds)
        return code, orjson.dumps({"kind": "Status", "code": code, "message": "it failed"})

    cluster.intercept_requests(respond)
    cluster.run(120)
    assert 0 < len({at for at in times if at > cluster.seconds - 60}) <= 8
    cluster.intercept_requests(lambda *_: None)


def assert_reported(cluster):
    condition = cluster.condition(cluster.slot(), "RequestDenied")
    assert (condition.status, condition.reason) == ("True", "WriteFailing")
    assert "it failed" in condition.message


def test_startup_job_that_cannot_be_unsuspended(cluster):
    cluster.add_machine()
    claim = cluster.create_claim()
    expect_backoff(cluster, UNSUSPEND, PATCH_TEST_FAILED)
    assert_reported(cluster)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=180)
    assert job_commands(cluster) == ["on"]
    assert not cluster.condition(cluster.slot(), "RequestDenied")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("pattern", "code"),
    [
        (UNSUSPEND, PATCH_TEST_FAILED),
        (RequestPattern("POST", ".*/eviction"), INTERNAL_ERROR),
        (RequestPattern("PATCH", ".*/nodes/m/status"), CONFLICT),
    ],
)
@pytest.mark.matrix
def test_write_that_fails_during_a_shutdown(cluster, pattern, code):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.create_pod("app")
    cluster.delete_claim(claim)
    expect_backoff(cluster, pattern, code)
    assert "RequestDenied" in cluster.reasons()
    cluster.until("off", lambda: is_off_and_idle(cluster))
    assert job_commands(cluster) == ["on", "off"]


@pytest.mark.exhaustive
def test_idle_claim_that_cannot_be_released(cluster):
    cluster.apply_group(wakeOnDemand={"idleTimeout": "60s"})
    cluster.add_machine()
    claim = cluster.create_claim("m", Call.WAKE_ON_DEMAND)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    cluster.run(50)
    expect_backoff(cluster, RequestPattern("PATCH", ".*/nodeclaims/.+"), INTERNAL_ERROR)
    assert_reported(cluster)
    cluster.until("off", lambda: is_off_and_idle(cluster))


def test_denied_wake_is_reported_on_the_slot_and_a_changing_message_causes_no_hot_loop(cluster):
    cluster.apply_group(wakeOnDemand={"pods": "All"})
    cluster.add_machine(slot={"nodeCapacity": CAPACITY})
    numbers = count()

    def respond(method, target):
        is_denied = RequestPattern("POST", ".*/nodeclaims").matches(method, target)
        return (403, orjson.dumps({"kind": "Status", "message": f"quota {next(numbers)}"})) if is_denied else None

    cluster.intercept_requests(respond)
    create_pending_pod(cluster.client, "app", "lab")
    cluster.run(60)
    since = cluster.plane.server.store.revision
    for _ in range(12):
        cluster.run(10)
        assert "quota" in cluster.condition(cluster.slot(), "RequestDenied").message
    assert len([write for write in cluster.writes(since) if write.name == "m"]) <= 16
    assert next(numbers) <= 30
