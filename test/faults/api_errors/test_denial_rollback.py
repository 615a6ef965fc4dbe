"""A shutdown that is denied after its drain is rolled back, and does not evict pods again and again."""

import pytest
from virtual.cli import run_cli
from virtual.denials import RBAC_DENIAL, RequestDenier, RequestPattern
from virtual.queries import is_off_and_idle, job_commands

from homelab_api.core import Pod
from homelab_api.v2alpha1 import SlotCondition
from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress

pytestmark = pytest.mark.faults


def deny(cluster, method, path):
    denier = RequestDenier([(RequestPattern(method, path, dry_run=False), RBAC_DENIAL)])
    cluster.intercept_requests(denier.respond)
    return denier.rules.clear


UNSUSPEND = ("PATCH", ".*/jobs/.+")


def shut_down_until_rollback(cluster, denied=UNSUSPEND, *, claimed=True):
    """Return the function that ends the denial. Afterwards, the evicted pod is back on the node."""
    cluster.add_machine(on=not claimed, boot_seconds=3)
    if claimed:
        claim = cluster.claim_and_wait_until_ready()
        cluster.create_pod("app")
        cluster.delete_claim(claim)
    allow = deny(cluster, *denied)
    cluster.until("rolled back", lambda: "ShutdownAborted" in cluster.reasons(), within=400)
    cluster.create_pod("app")
    cluster.run(2)
    return allow


@pytest.mark.slow
@pytest.mark.parametrize(
    ("denied", "claimed"),
    [(("POST", ".*/jobs"), True), (UNSUSPEND, True), (UNSUSPEND, False)],
    ids=["create", "unsuspend", "without a claim"],
)
@pytest.mark.matrix
def test_denied_shutdown_is_rolled_back_and_retried_when_the_node_is_empty(cluster, denied, claimed):
    allow = shut_down_until_rollback(cluster, denied, claimed=claimed)
    cluster.run(30)
    since = cluster.plane.server.store.revision
    cluster.run(660)
    assert not [write for write in cluster.writes(since) if write.name in {"m", "app"} or "shutdown" in write.name]
    assert RBAC_DENIAL.message in cluster.condition(cluster.slot(), SlotCondition.REQUEST_DENIED).message
    assert not cluster.node().spec.unschedulable
    assert not cluster.node().spec.taints
    record = ShutdownProgress.read(cluster.slot())
    assert (record.attempts, record.recent_shutdown_times, record.in_progress) == (0, (), False)
    assert not any(claim.status.shutdown_attempts for claim in cluster.claims())
    allow()
    cluster.client.delete(Pod, "app", "lab", grace_period=0)
    cluster.until("off", lambda: is_off_and_idle(cluster), within=400, step=5)
    assert job_commands(cluster).count("off") == 1
    assert not cluster.condition(cluster.slot(), SlotCondition.REQUEST_DENIED)


@pytest.mark.exhaustive
def test_denied_shutdown_drains_a_node_with_pods_again_after_six_hours(cluster):
    shut_down_until_rollback(cluster)()
    seconds = cluster.until("off", lambda: cluster.power() == "off", within=7 * 3600, step=60)
    assert 5.9 * 3600 < seconds < 6.1 * 3600


@pytest.mark.slow
def test_new_claim_ends_the_wait_after_a_denied_shutdown(cluster):
    shut_down_until_rollback(cluster)()
    again = cluster.create_manual_claim("again")
    cluster.until("ready", lambda: cluster.phase(again) == "ready", within=900, step=5)
    cluster.delete_claim(again)
    cluster.until("off", lambda: job_commands(cluster) == ["on", "off"], within=60)


@pytest.mark.slow
def test_keep_off_and_force_each_retry_a_denied_shutdown_once(cluster):
    allow = shut_down_until_rollback(cluster)
    cluster.run(20)
    assert "keep-off m" in run_cli(cluster, "explain m -n lab")
    run_cli(cluster, "keep-off m -n lab")
    cluster.run(60)
    assert (cluster.get(Pod, "app"), cluster.node().spec.unschedulable) == (None, False)
    cluster.create_pod("app")
    cluster.run(400)
    assert cluster.get(Pod, "app")
    allow()
    run_cli(cluster, "unclaim m --force -n lab")
    cluster.until("off", lambda: cluster.power() == "off", within=60)


@pytest.mark.exhaustive
def test_forced_drain_ends_at_timeout_when_listing_pods_is_denied(cluster):
    cluster.apply_group(drain={"timeout": "120s", "onTimeout": "Force"})
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    deny(cluster, "GET", "/api/v1/pods")
    cluster.delete_claim(claim)
    cluster.run(60)
    assert RBAC_DENIAL.message in cluster.condition(cluster.slot(), SlotCondition.DRAIN_BLOCKED).message
    cluster.until("off", lambda: is_off_and_idle(cluster), within=400)
    assert job_commands(cluster) == ["on", "off"]
