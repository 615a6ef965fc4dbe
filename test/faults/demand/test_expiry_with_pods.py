"""A claim expires while a pod needs its machine, and the claim is not ready or the Node is unusable."""

from datetime import timedelta

import pytest
from virtual.cluster import NAMESPACE
from virtual.denials import RBAC_DENIAL, RequestDenier, RequestPattern
from virtual.pending_pods import CAPACITY, create_pending_pod

from homelab_api.core import Pod
from homelab_api.meta import format_time
from homelab_autoscaler.demand import idle

pytestmark = [pytest.mark.faults, pytest.mark.slow]

STARTING = {"key": "example.com/starting", "effect": "NoSchedule"}


def boot_for_three_minutes(cluster):
    cluster.apply_group(
        template={"capacity": CAPACITY}, wakeOnDemand={"idleTimeout": "1m"}, nodeReadinessTaints=[STARTING]
    )
    cluster.add_machine(boot_seconds=20)
    cluster.create_manual_claim("short", expiresAt=format_time(cluster.clock.now() + timedelta(minutes=3)))
    cluster.until("the power-on was sent", lambda: cluster.power() == "booting")
    create_pending_pod(cluster.client, "work", tolerations=[{"operator": "Exists", "effect": "NoExecute"}])


def expire_on_unusable_node(cluster, *, is_hung=False):
    boot_for_three_minutes(cluster)
    cluster.run(100)
    cluster.set_taints(STARTING)
    cluster.set_behaviour("m", kubelet_hung=is_hung)
    cluster.run(200)
    assert "pods still need the machine" in cluster.condition(cluster.slot(), "Waiting").message


def assert_stays_on_until_its_pod_ends(cluster):
    cluster.run(120)
    assert cluster.commands() == ["on"]
    assert cluster.get(Pod, "work").status.phase == "Running"
    cluster.client.delete(Pod, "work", NAMESPACE)
    cluster.until("off", lambda: cluster.power() == "off", within=180, step=5)


@pytest.mark.parametrize("taints", [(), (STARTING,)], ids=["usable", "unusable"])
def test_booting_claim_that_expires_during_an_operator_outage_evicts_no_pod(cluster, taints):
    boot_for_three_minutes(cluster)
    cluster.kill_operator()
    cluster.run(1800)
    cluster.set_taints(*taints)
    cluster.start()
    assert_stays_on_until_its_pod_ends(cluster)


@pytest.mark.parametrize("is_hung", [False, True])
def test_machine_is_handed_over_when_its_node_recovers(cluster, is_hung):
    expire_on_unusable_node(cluster, is_hung=is_hung)
    cluster.restart()
    cluster.run(20)
    cluster.set_behaviour("m", kubelet_hung=False)
    cluster.set_taints()
    cluster.until("handed over", lambda: any(claim.wants_machine for claim in cluster.claims()), within=60)
    assert_stays_on_until_its_pod_ends(cluster)


def test_wait_for_the_node_cancels_a_drain_that_has_begun(cluster):
    boot_for_three_minutes(cluster)
    cluster.run(100)
    cluster.create_pod("helper", labels={"app": "rook-ceph-exporter"})
    cluster.intercept_requests(RequestDenier([(RequestPattern("POST", ".*/helper/eviction"), RBAC_DENIAL)]).respond)
    cluster.client.delete(Pod, "work", NAMESPACE)
    cluster.until("the drain has begun", lambda: cluster.node().spec.unschedulable)
    cluster.run(5)
    cluster.set_taints(STARTING)
    cluster.create_pod("late")
    cluster.run(60)
    assert not cluster.node().spec.unschedulable
    assert (cluster.get(Pod, "late").status.phase, cluster.commands()) == ("Running", ["on"])


def test_machine_whose_node_does_not_recover_is_powered_off(cluster, monkeypatch):
    monkeypatch.setattr(idle, "MAX_RECOVERY_WAIT", timedelta(minutes=5))
    expire_on_unusable_node(cluster)
    cluster.until("off", lambda: cluster.power() == "off", within=300, step=5)


def test_machine_that_a_user_shuts_down_during_the_wait_stays_off(cluster):
    expire_on_unusable_node(cluster)
    cluster.press_power_button()
    cluster.until("the claim has ended", lambda: not cluster.claims(), within=1000, step=10)
    assert (cluster.power(), cluster.commands().count("on")) == ("off", 1)
