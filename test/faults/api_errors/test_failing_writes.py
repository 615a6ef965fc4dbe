"""A write that keeps failing with a normally transient error backs off, is reported, and succeeds later."""

import orjson
import pytest
from virtual.daemon_sets import DaemonSet
from virtual.denials import RequestPattern
from virtual.queries import is_off_and_idle, job_commands

from homelab_api.v2alpha1 import Call, Group, NodeReclaim, ReclaimPhase
from homelab_autoscaler.actions import reclaims
from homelab_autoscaler.actions.base import Actor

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


def assert_reported(cluster, obj):
    condition = cluster.condition(obj, "RequestDenied")
    assert (condition.status, condition.reason) == ("True", "WriteFailing")
    assert "it failed" in condition.message


def test_startup_job_that_cannot_be_unsuspended(cluster):
    cluster.add_machine()
    claim = cluster.create_claim()
    expect_backoff(cluster, UNSUSPEND, PATCH_TEST_FAILED)
    assert_reported(cluster, cluster.slot())
    assert_reported(cluster, cluster.refetch(claim))
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=180)
    assert job_commands(cluster) == ["on"]
    assert cluster.refetch(claim).condition("RequestDenied").status == "False"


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
def test_write_that_fails_during_a_reclaim(cluster):
    cluster.add_machine()
    cluster.claim_and_wait_until_ready()
    reclaims.reclaim(Actor(cluster.client, cluster.clock), cluster.slot(), "a game")
    expect_backoff(cluster, RequestPattern("PATCH", ".*/nodereclaims/m/status"), CONFLICT)
    assert_reported(cluster, cluster.slot())
    cluster.until("reclaimed", lambda: cluster.get(NodeReclaim, "m").status.phase is ReclaimPhase.HELD, within=90)


@pytest.mark.exhaustive
def test_idle_claim_that_cannot_be_released(cluster):
    cluster.apply_group(wakeOnDemand={"idleTimeout": "60s"})
    cluster.add_machine()
    claim = cluster.create_claim("m", Call.WAKE_ON_DEMAND)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    cluster.run(50)
    expect_backoff(cluster, RequestPattern("PATCH", ".*/nodeclaims/.+"), INTERNAL_ERROR)
    assert_reported(cluster, cluster.get(Group, "pool"))
    cluster.until("off", lambda: is_off_and_idle(cluster))


@pytest.mark.exhaustive
def test_rollout_that_cannot_be_recorded(cluster):
    agent = DaemonSet(cluster)
    cluster.apply_group(nodeObjects="Keep", wakeForRollouts=True)
    cluster.add_machine(on=True, boot_seconds=5)
    cluster.until("off", lambda: cluster.power() == "off", step=5)
    cluster.run(90)
    agent.set_image("v2")
    expect_backoff(cluster, RequestPattern("PATCH", r".*/nodes/m"), INTERNAL_ERROR)
    assert_reported(cluster, cluster.get(Group, "pool"))
    cluster.until("the wake has ended", lambda: job_commands(cluster) == ["off", "on", "off"], within=400, step=5)
