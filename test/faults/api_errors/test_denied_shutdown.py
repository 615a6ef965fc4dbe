"""A shutdown that is denied after its drain waits with the drained node, until it is allowed or taken back."""

import pytest
from virtual.cli import run_cli
from virtual.denials import RBAC_DENIAL, RequestDenier, RequestPattern
from virtual.queries import is_off_and_idle, job_commands

from homelab_api.v2alpha1 import SlotCondition
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor

pytestmark = pytest.mark.faults


def deny(cluster, method, path):
    denier = RequestDenier([(RequestPattern(method, path, dry_run=False), RBAC_DENIAL)])
    cluster.intercept_requests(denier.respond)
    return denier.rules.clear


UNSUSPEND = ("PATCH", ".*/jobs/.+")


DENIALS = pytest.mark.parametrize(
    ("denied", "claimed"),
    [(("POST", ".*/jobs"), True), (UNSUSPEND, True), (UNSUSPEND, False)],
    ids=["create", "unsuspend", "without a claim"],
)


def shut_down_until_denied(cluster, denied, *, claimed):
    """Return the function that ends the denial."""
    cluster.add_machine(on=not claimed, boot_seconds=3)
    if claimed:
        claim = cluster.claim_and_wait_until_ready()
        cluster.create_pod("app")
        cluster.delete_claim(claim)
    allow = deny(cluster, *denied)
    cluster.until("denied", lambda: cluster.condition(cluster.slot(), SlotCondition.REQUEST_DENIED), within=400)
    return allow


@pytest.mark.slow
@pytest.mark.matrix
@DENIALS
def test_denied_shutdown_is_reported_and_continues_when_it_is_allowed(cluster, denied, claimed):
    allow = shut_down_until_denied(cluster, denied, claimed=claimed)
    cluster.run(900)
    assert RBAC_DENIAL.message in cluster.condition(cluster.slot(), SlotCondition.REQUEST_DENIED).message
    assert (cluster.node().spec.unschedulable, cluster.power()) == (True, "up")
    allow()
    cluster.until("off", lambda: is_off_and_idle(cluster), within=400, step=5)
    assert job_commands(cluster).count("off") == 1
    assert not cluster.condition(cluster.slot(), SlotCondition.REQUEST_DENIED)


@pytest.mark.slow
@pytest.mark.matrix
@DENIALS
def test_claim_takes_a_denied_shutdown_back(cluster, denied, claimed):
    shut_down_until_denied(cluster, denied, claimed=claimed)
    run_cli(cluster, "on m -n lab")
    cluster.until("uncordoned", lambda: not cluster.node().spec.unschedulable, within=90, step=5)
    cluster.run(10)
    assert [claim.phase for claim in cluster.claims() if claim.wants_machine] == ["ready"]
    assert "off" not in job_commands(cluster)


@pytest.mark.exhaustive
def test_only_a_forced_shutdown_continues_when_listing_pods_is_denied(cluster):
    cluster.apply_group(drain={"timeout": "120s", "onTimeout": "Force"})
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    deny(cluster, "GET", "/api/v1/pods")
    cluster.delete_claim(claim)
    cluster.run(60)
    assert RBAC_DENIAL.message in cluster.condition(cluster.slot(), SlotCondition.DRAIN_BLOCKED).message
    cluster.run(200)
    assert job_commands(cluster) == ["on"], "a pod may have mounted a share of the node"
    modes.set_off(Actor(cluster.client, cluster.clock), cluster.slot(), None, force=True)
    cluster.until("off", lambda: is_off_and_idle(cluster, expect_node_deleted=False), within=400)
    assert job_commands(cluster) == ["on", "off"]
    assert cluster.condition(cluster.slot(), SlotCondition.NODE_KEPT).reason == "StorageUnknown"
