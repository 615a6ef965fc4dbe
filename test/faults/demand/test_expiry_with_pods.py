"""A claim expires while a pod needs its machine, and the claim is not ready or the Node is unusable."""

from datetime import timedelta

import pytest
from virtual.cluster import NAMESPACE
from virtual.denials import RBAC_DENIAL, RequestDenier, RequestPattern
from virtual.pending_pods import CAPACITY, create_pending_pod

from homelab_api.core import Pod
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import NodeReclaim
from homelab_autoscaler.actions import claims
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.demand import idle

pytestmark = [pytest.mark.faults, pytest.mark.slow]

STARTING = {"key": "example.com/starting", "effect": "NoSchedule"}


def add_pool(cluster, **machine):
    cluster.apply_group(
        template={"capacity": CAPACITY}, wakeOnDemand={"idleTimeout": "1m"}, nodeReadinessTaints=[STARTING]
    )
    cluster.add_machine(boot_seconds=20, **machine)


def boot_for_three_minutes(cluster, **machine):
    add_pool(cluster, **machine)
    cluster.create_manual_claim("short", expiresAt=format_time(cluster.clock.now() + timedelta(minutes=3)))
    cluster.until("the power-on was sent", lambda: cluster.power() == "booting")
    create_pending_pod(cluster.client, "work", tolerations=[{"operator": "Exists", "effect": "NoExecute"}])


def expire_on_unusable_node(cluster):
    boot_for_three_minutes(cluster)
    cluster.run(100)
    cluster.set_taints(STARTING)
    cluster.run(200)
    assert "pods still need the machine" in cluster.condition(cluster.slot(), "Waiting").message


def claim_running_machine(cluster):
    """Claim a running machine for three minutes. The claim would get its finalizer only after five."""
    add_pool(cluster, on=True)
    cluster.run(25)
    claim = cluster.create_manual_claim("short", expiresAt=format_time(cluster.clock.now() + timedelta(minutes=3)))
    cluster.create_pod("work")
    cluster.run(100)
    assert not cluster.refetch(claim).committed


def supersede_ready_claim(cluster):
    add_pool(cluster)
    first = cluster.claim_and_wait_until_ready()
    cluster.create_pod("work")
    cluster.create_manual_claim("short", expiresAt=format_time(cluster.clock.now() + timedelta(minutes=1)))
    cluster.run(30)
    assert (cluster.reason(first), cluster.refetch(first).committed) == ("Superseded", True)


def assert_stays_on_until_its_pod_ends(cluster, commands=("on",)):
    cluster.run(120)
    assert cluster.commands() == list(commands)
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


@pytest.mark.parametrize("claim_machine", [boot_for_three_minutes, claim_running_machine])
def test_machine_whose_node_does_not_recover_is_powered_off(cluster, monkeypatch, claim_machine):
    monkeypatch.setattr(idle, "MAX_RECOVERY_WAIT", timedelta(minutes=5))
    claim_machine(cluster)
    cluster.run(60)
    cluster.set_taints(STARTING)
    cluster.run(300)
    assert "pods still need the machine" in cluster.condition(cluster.slot(), "Waiting").message
    cluster.until("off", lambda: cluster.power() == "off", within=300, step=5)


def test_machine_that_a_user_shuts_down_during_the_wait_stays_off(cluster):
    expire_on_unusable_node(cluster)
    cluster.press_power_button()
    cluster.until("the claim has ended", lambda: not cluster.claims(), within=1000, step=10)
    assert (cluster.power(), cluster.commands().count("on")) == ("off", 1)


@pytest.mark.parametrize("fault", ["none", "taint", "hung kubelet", "outage"])
def test_claim_that_expires_without_a_finalizer_evicts_no_pod(cluster, fault):
    claim_running_machine(cluster)
    if fault == "taint":
        cluster.set_taints(STARTING)
    if fault == "outage":
        cluster.kill_operator()
    cluster.set_behaviour("m", kubelet_hung=fault == "hung kubelet")
    cluster.run(200)
    cluster.set_behaviour("m", kubelet_hung=False)
    cluster.set_taints()
    cluster.restart()
    # A machine without a heartbeat appears to be off, so its pending claim sends a power-on.
    assert_stays_on_until_its_pod_ends(cluster, commands=("on",) if fault == "hung kubelet" else ())


@pytest.mark.parametrize(("claim_machine", "commands"), [(claim_running_machine, ()), (supersede_ready_claim, ("on",))])
def test_brief_heartbeat_loss_after_the_expiry_evicts_no_pod(cluster, claim_machine, commands):
    claim_machine(cluster)
    cluster.set_taints(STARTING)
    cluster.run(100)
    cluster.set_behaviour("m", kubelet_hung=True)
    cluster.run(150)
    cluster.set_behaviour("m", kubelet_hung=False)
    cluster.set_taints()
    assert_stays_on_until_its_pod_ends(cluster, commands)


def test_machine_that_stays_hung_after_the_expiry_is_powered_off(cluster):
    supersede_ready_claim(cluster)
    create_pending_pod(cluster.client, "tolerant", tolerations=[{"operator": "Exists", "effect": "NoExecute"}])
    cluster.run(5)
    cluster.set_taints(STARTING)
    cluster.run(100)
    cluster.set_behaviour("m", kubelet_hung=True)
    cluster.run(600)
    assert cluster.commands() == ["on"]
    cluster.until("off", lambda: cluster.power() == "off", within=400, step=10)


def test_user_can_power_off_a_machine_that_waits_for_its_node_without_a_claim(cluster):
    claim_running_machine(cluster)
    cluster.set_taints(STARTING)
    cluster.run(200)
    assert cluster.commands() == []
    claims.keep_off(Actor(cluster.client, cluster.clock, "alice"), cluster.slot(), None)
    cluster.until("off", lambda: cluster.power() == "off", within=120)


def test_pod_keeps_its_machine_on_after_the_expired_claim_is_deleted(cluster):
    claim_running_machine(cluster)
    cluster.set_taints(STARTING)
    cluster.until("the claim's TTL has passed", lambda: not cluster.claims(), within=7200, step=60)
    cluster.run(60)
    cluster.set_taints()
    assert_stays_on_until_its_pod_ends(cluster, commands=())


def test_pod_does_not_stop_the_shutdown_after_a_user_deletes_the_successor(cluster):
    claim_running_machine(cluster)
    cluster.run(120)
    [successor] = [claim for claim in cluster.claims() if claim.active]
    cluster.delete_claim(successor, "DeletedByHand")
    cluster.until("off", lambda: cluster.power() == "off", within=120)


def test_pod_does_not_stop_the_shutdown_after_a_user_deletes_a_claim_without_a_finalizer(cluster):
    add_pool(cluster)
    cluster.delete_claim(cluster.claim_and_wait_until_ready())
    cluster.run(400)
    cluster.kill_operator()
    cluster.press_power_button()
    cluster.run(60)
    cluster.create_pod("work")
    second = cluster.create_manual_claim("second")
    cluster.start()
    cluster.run(30)
    assert not cluster.refetch(second).committed
    cluster.delete_claim(second, "DeletedByHand")
    cluster.until("off", lambda: cluster.power() == "off", within=120)


def test_owners_machine_whose_kubelet_recovers_after_the_expiry_is_drained_and_reclaimed(cluster):
    """A kubelet that recovers cannot be told from a machine that its owner has woken from suspend."""
    boot_for_three_minutes(cluster, slot={"killIfCommands": ["steam"]})
    cluster.run(100)
    cluster.create_pod("backup", labels={"app": "backup"})
    cluster.create_pdb("backup", {"app": "backup"})
    cluster.set_behaviour("m", kubelet_hung=True)
    cluster.run(200)
    cluster.set_behaviour("m", kubelet_hung=False)
    cluster.run(900)
    assert cluster.get(Pod, "backup").status.phase == "Running"
    cluster.client.delete(Pod, "backup", NAMESPACE)
    cluster.until("reclaimed", lambda: cluster.get(NodeReclaim, "m"), within=120)
    assert cluster.commands() == ["on"]
