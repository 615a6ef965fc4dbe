"""A machine boots, but the operator cannot finish the startup until all of the claim's timeouts have expired."""

import pytest
from virtual.cluster import NAMESPACE
from virtual.denials import RBAC_DENIAL, DenialResponse, RequestDenier, RequestPattern
from virtual.pending_pods import CAPACITY, create_pending_pod

from homelab_api.core import Pod
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults

STARTING = {"key": "example.com/starting", "effect": "NoSchedule"}
SERVER_ERROR = DenialResponse(500, "InternalError", "etcdserver: request timed out")
NODE_PATCH = RequestPattern("PATCH", "/api/v1/nodes/.+")
SLOT_PATCH = RequestPattern("PATCH", ".*/nodes/m")
PAST_ALL_TIMEOUTS = 30 * 60


def start_boot(cluster, **machine):
    cluster.apply_group(template={"capacity": CAPACITY}, wakeOnDemand={}, nodeReadinessTaints=[STARTING])
    cluster.add_machine(boot_seconds=20, **machine)
    create_pending_pod(cluster.client, "work")
    cluster.until("the power-on was sent", lambda: cluster.power() == "booting")
    (claim,) = cluster.claims()
    return claim


def run_without_operator(cluster):
    cluster.kill_operator()
    cluster.run(PAST_ALL_TIMEOUTS)
    cluster.start()


def assert_becomes_ready_with_its_pod(cluster, claim):
    cluster.until("the startup has ended", lambda: cluster.phase(claim) != "booting", within=330)
    assert (cluster.phase(claim), cluster.commands()) == ("ready", ["on"])
    assert cluster.get(Pod, "work").status.phase == "Running"


def test_machine_that_has_booted_keeps_its_running_pod(cluster):
    claim = start_boot(cluster)
    run_without_operator(cluster)
    assert_becomes_ready_with_its_pod(cluster, claim)


@pytest.mark.exhaustive
def test_machine_with_a_kept_node_becomes_ready_despite_a_server_error(cluster):
    cluster.apply_group(nodeObjects="Keep")
    cluster.add_machine(on=True, boot_seconds=20)
    cluster.until("off", lambda: cluster.power() == "off", step=5)
    claim = cluster.create_claim()
    cluster.until("the power-on was sent", lambda: cluster.power() == "booting")
    run_without_operator(cluster)
    cluster.intercept_requests(RequestDenier([(NODE_PATCH, SERVER_ERROR)]).respond)
    cluster.run(1)
    cluster.intercept_requests(lambda *_: None)
    cluster.run(60)
    assert (cluster.phase(claim), cluster.commands()) == ("ready", ["off", "on"])


@pytest.mark.exhaustive
@pytest.mark.parametrize("rule", [(NODE_PATCH, SERVER_ERROR), (SLOT_PATCH, RBAC_DENIAL)], ids=["node", "slot"])
def test_failing_patch_is_reported_and_evicts_no_pod(cluster, rule):
    claim = start_boot(cluster)
    run_without_operator(cluster)
    cluster.intercept_requests(RequestDenier([rule]).respond)
    cluster.run(400)
    assert cluster.condition(cluster.slot(), "RequestDenied").status == "True"
    cluster.intercept_requests(lambda *_: None)
    assert_becomes_ready_with_its_pod(cluster, claim)


@pytest.mark.slow
def test_failing_node_patch_fails_the_claim_only_when_node_is_empty(cluster):
    claim = start_boot(cluster)
    cluster.intercept_requests(RequestDenier([(NODE_PATCH, SERVER_ERROR)]).respond)
    cluster.run(PAST_ALL_TIMEOUTS)
    assert cluster.phase(claim) == "booting"
    assert "keeps trying" in cluster.refetch(claim).condition("NoDeadline").message
    cluster.client.delete(Pod, "work", NAMESPACE)
    cluster.until("failed", lambda: cluster.phase(claim) == "failed", within=120)
    cluster.intercept_requests(lambda *_: None)
    cluster.until("off", lambda: cluster.power() == "off", within=300)


@pytest.mark.exhaustive
def test_invalid_slot_is_reported_and_its_correction_evicts_no_pod(cluster):
    def set_second_pool_label(value):
        cluster.client.patch(Node, "m", NAMESPACE, MergePatch({"metadata": {"labels": {"group": value}}}))

    claim = start_boot(cluster)
    run_without_operator(cluster)
    set_second_pool_label("another")
    cluster.run(400)
    assert cluster.condition(cluster.slot(), "InvalidSlot").status == "True"
    set_second_pool_label(None)
    assert_becomes_ready_with_its_pod(cluster, claim)


@pytest.mark.slow
def test_machine_that_cannot_accept_pods_is_powered_off(cluster):
    claim = start_boot(cluster, taints=(STARTING,))
    run_without_operator(cluster)
    cluster.run(20)
    assert (cluster.phase(claim), cluster.commands()) == ("failed", ["on", "off"])
