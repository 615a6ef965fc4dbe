"""A claim expires while a pod needs its machine, and the claim is not ready or the Node is unusable."""

from datetime import timedelta

import pytest
from virtual.cluster import NAMESPACE
from virtual.pending_pods import CAPACITY, create_pending_pod

from homelab_api.core import Pod
from homelab_api.meta import format_time
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor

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


def claim_running_machine(cluster):
    """Claim a running machine for three minutes."""
    add_pool(cluster, on=True)
    cluster.run(25)
    cluster.create_manual_claim("short", expiresAt=format_time(cluster.clock.now() + timedelta(minutes=3)))
    cluster.create_pod("work")
    cluster.run(100)


def supersede_ready_claim(cluster):
    add_pool(cluster)
    first = cluster.claim_and_wait_until_ready()
    cluster.create_pod("work")
    cluster.create_manual_claim("short", expiresAt=format_time(cluster.clock.now() + timedelta(minutes=1)))
    cluster.run(30)
    assert cluster.reason(first) == "Superseded"


def assert_stays_on_until_its_pod_ends(cluster, commands=("on",)):
    cluster.run(120)
    assert cluster.commands() == list(commands)
    assert cluster.get(Pod, "work").status.phase == "Running"
    cluster.client.delete(Pod, "work", NAMESPACE)
    cluster.until("off", lambda: cluster.power() == "off", within=180, step=5)


@pytest.mark.matrix
@pytest.mark.parametrize("taints", [(), (STARTING,)], ids=["usable", "unusable"])
def test_booting_claim_that_expires_during_an_operator_outage_evicts_no_pod(cluster, taints):
    boot_for_three_minutes(cluster)
    cluster.kill_operator()
    cluster.run(1800)
    cluster.set_taints(*taints)
    cluster.start()
    assert_stays_on_until_its_pod_ends(cluster)


@pytest.mark.matrix
@pytest.mark.parametrize("fault", ["none", "taint", "hung kubelet", "outage"])
def test_claim_that_expires_on_a_machine_that_was_already_on_evicts_no_pod(cluster, fault):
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
    assert_stays_on_until_its_pod_ends(cluster, commands=())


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


def test_machine_whose_node_stays_unusable_powers_off_after_its_pod(cluster):
    claim_running_machine(cluster)
    cluster.set_taints(STARTING)
    assert_stays_on_until_its_pod_ends(cluster, commands=())


def test_user_can_power_off_a_machine_that_waits_for_its_node_without_a_claim(cluster):
    claim_running_machine(cluster)
    cluster.set_taints(STARTING)
    cluster.run(200)
    assert cluster.commands() == []
    modes.set_off(Actor(cluster.client, cluster.clock, "alice"), cluster.slot(), None)
    cluster.until("off", lambda: cluster.power() == "off", within=120)
