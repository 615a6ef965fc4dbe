"""A machine boots, but the operator cannot finish the startup until all of the claim's timeouts have expired."""

from datetime import timedelta

import pytest
from virtual.cluster import NAMESPACE
from virtual.denials import DenialResponse, RequestDenier, RequestPattern
from virtual.pending_pods import CAPACITY, create_pending_pod

from homelab_api import names
from homelab_api.core import Pod
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.lifecycle.rules import overdue
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults

STARTING = {"key": "example.com/starting", "effect": "NoSchedule"}
SERVER_ERROR = DenialResponse(500, "InternalError", "etcdserver: request timed out")
NODE_PATCH = RequestPattern("PATCH", "/api/v1/nodes/.+")
PAST_ALL_TIMEOUTS = 30 * 60
TOLERANT_TASK = {"tolerations": [{"operator": "Exists"}], "restartPolicy": "Never"}


def start_boot(cluster, pod=None, **machine):
    cluster.apply_group(template={"capacity": CAPACITY}, wakeOnDemand={}, nodeReadinessTaints=[STARTING])
    cluster.add_machine(boot_seconds=20, **machine)
    create_pending_pod(cluster.client, "work", **(pod or {}), nodeSelector={names.LABEL_GROUP: "pool"})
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


@pytest.mark.slow
def test_failing_node_patch_fails_the_claim_only_when_node_is_empty(cluster):
    claim = start_boot(cluster)
    cluster.intercept_requests(RequestDenier([(NODE_PATCH, SERVER_ERROR)]).respond)
    cluster.run(PAST_ALL_TIMEOUTS)
    assert cluster.phase(claim) == "booting"
    assert "keeps trying" in cluster.refetch(claim).condition("Waiting").message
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
def test_machine_that_cannot_accept_pods_is_powered_off_once_no_pod_waits(cluster):
    claim = start_boot(cluster, taints=(STARTING,))
    run_without_operator(cluster)
    cluster.run(20)
    assert (cluster.phase(claim), cluster.commands()) == ("failed", ["on"])
    assert cluster.slot().status.display_status == "Problem"
    cluster.client.delete(Pod, "work", NAMESPACE)
    cluster.until("off", lambda: cluster.commands() == ["on", "off"], within=700, step=30)


@pytest.mark.slow
def test_pod_on_a_node_that_was_never_usable_postpones_no_timeout(cluster):
    claim = start_boot(cluster, TOLERANT_TASK, taints=(STARTING,))
    cluster.until("the pod runs", lambda: cluster.get(Pod, "work").status.phase == "Running")
    cluster.until("failed", lambda: cluster.phase(claim) == "failed", within=260, step=5)


@pytest.mark.matrix
@pytest.mark.slow
@pytest.mark.parametrize(("pod", "seconds"), [({}, 600), (TOLERANT_TASK, PAST_ALL_TIMEOUTS)], ids=["service", "task"])
def test_taint_and_heartbeat_loss_after_the_deadline_evict_no_pod(cluster, pod, seconds):
    claim = start_boot(cluster, pod)
    run_without_operator(cluster)
    cluster.set_taints(STARTING)
    cluster.run(seconds)
    assert STARTING["key"] in cluster.refetch(claim).condition("Waiting").message
    cluster.set_behaviour("m", kubelet_hung=True)
    cluster.run(90)
    cluster.set_behaviour("m", kubelet_hung=False)
    cluster.set_taints()
    assert_becomes_ready_with_its_pod(cluster, claim)


@pytest.mark.slow
@pytest.mark.parametrize("delay", [400, PAST_ALL_TIMEOUTS], ids=["past-gate-timeout", "past-all-timeouts"])
def test_short_heartbeat_loss_while_a_patch_fails_evicts_no_pod(cluster, delay):
    claim = start_boot(cluster)
    cluster.intercept_requests(RequestDenier([(NODE_PATCH, SERVER_ERROR)]).respond)
    cluster.run(delay)
    cluster.set_behaviour("m", kubelet_hung=True)
    cluster.run(120)
    cluster.intercept_requests(lambda *_: None)
    cluster.set_behaviour("m", kubelet_hung=False)
    assert_becomes_ready_with_its_pod(cluster, claim)


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("pod", "is_hung", "limit"),
    [({}, False, 900), (TOLERANT_TASK, True, 900), (TOLERANT_TASK, False, 1800)],
    ids=["service", "hung-kubelet", "endless-task"],
)
def test_pod_keeps_a_broken_machine_on_only_for_a_limited_time(cluster, monkeypatch, pod, is_hung, limit):
    monkeypatch.setattr(overdue, "MAX_RECOVERY_WAIT", timedelta(seconds=1600))
    claim = start_boot(cluster, pod)
    run_without_operator(cluster)
    cluster.set_taints(STARTING)
    cluster.set_behaviour("m", kubelet_hung=is_hung)
    cluster.run(limit - 300)
    assert (cluster.phase(claim), cluster.commands()) == ("booting", ["on"])
    if is_hung:
        cluster.run(300)
        assert (cluster.phase(claim), "off" in cluster.commands()) == ("failed", False)
    else:
        cluster.until("off", lambda: "off" in cluster.commands(), within=300, step=5)


@pytest.mark.slow
def test_new_pod_does_not_wait_for_an_overdue_unusable_machine(cluster):
    start_boot(cluster)
    cluster.add_machine("spare", boot_seconds=20)
    run_without_operator(cluster)
    cluster.set_taints(STARTING)
    create_pending_pod(cluster.client, "next")
    cluster.until("the next pod runs", lambda: cluster.get(Pod, "next").status.phase == "Running", within=120)
    assert cluster.commands() == ["on"]
    cluster.client.delete(Pod, "work", NAMESPACE)
    cluster.until("off", lambda: cluster.power() == "off", within=120)


@pytest.mark.slow
@pytest.mark.parametrize("is_ready", [True, False])
def test_pod_waits_for_a_running_but_unusable_machine_for_one_boot_window(cluster, is_ready):
    cluster.apply_group(template={"capacity": CAPACITY}, wakeOnDemand={}, nodeReadinessTaints=[STARTING])
    cluster.add_machine(on=True, boot_seconds=1, taints=(STARTING,))
    cluster.run(5)
    cluster.call_in_loop(lambda: cluster.simulated_machine("m").kubelet.agent.set_ready(ready=is_ready))
    cluster.run(15)
    cluster.create_manual_claim("mine")
    cluster.add_machine("spare", boot_seconds=20)
    create_pending_pod(cluster.client, "work")
    cluster.run(600)
    assert cluster.commands("spare") == []
    cluster.until("the pod runs", lambda: cluster.get(Pod, "work").status.phase == "Running", within=200, step=5)
    assert (cluster.commands(), cluster.commands("spare")) == ([], ["on"])
