"""A node that appears while its shutdown Job is running gets no pods, because the Job may still reach it."""

import pytest
from virtual.pending_pods import CAPACITY, create_pending_pod

from homelab_api.core import Pod
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor

pytestmark = [pytest.mark.faults, pytest.mark.slow]


def start_slow_shutdown(cluster, claim):
    cluster.set_power_script("off", "m", seconds=200, commands_sent=0)
    cluster.delete_claim(claim, "Expired")
    cluster.until("the Job runs", lambda: cluster.scripts.runs[-1][0] == "off", step=5)


def force_slow_shutdown(cluster):
    """Start a shutdown Job for the silent machine, and then let pods request it again."""
    user = Actor(cluster.client, cluster.clock)
    cluster.set_power_script("off", "m", seconds=200, commands_sent=0)
    modes.set_off(user, cluster.slot(), None, force=True)
    cluster.until("the Job runs", lambda: cluster.scripts.runs[-1][0] == "off", within=60, step=5)
    modes.set_auto(user, cluster.slot())


@pytest.fixture(autouse=True)
def _pool(cluster):
    cluster.apply_group(template={"capacity": CAPACITY}, wakeOnDemand={"idleTimeout": "10m"})


def test_disconnected_node_is_cordoned_before_its_shutdown_job(cluster):
    cluster.add_machine(boot_seconds=5)
    cluster.claim_and_wait_until_ready()
    cluster.set_behaviour("m", kubelet_hung=True)
    cluster.run(60)
    force_slow_shutdown(cluster)
    create_pending_pod(cluster.client, "work")
    cluster.kill_operator()
    cluster.set_behaviour("m", kubelet_hung=False)
    cluster.run(30)
    assert cluster.condition(cluster.node(), "Ready")
    assert not cluster.get(Pod, "work").spec.node_name


def test_node_that_registers_during_its_shutdown_job_is_cordoned_although_it_is_requested(cluster):
    cluster.add_machine(boot_seconds=5, join_refused=True)
    cluster.create_claim()
    cluster.run(20)
    force_slow_shutdown(cluster)
    cluster.apply_schedule(schedule={"windows": [{"from": "08:00", "to": "20:00"}]})
    create_pending_pod(cluster.client, "work")
    cluster.set_behaviour("m", join_refused=False)
    cluster.run(30)
    assert cluster.condition(cluster.node(), "Ready")
    assert not cluster.get(Pod, "work").spec.node_name


@pytest.mark.matrix
@pytest.mark.parametrize("manual", [{}, {"keepFor": "1h"}], ids=["the Job finishes", "the Job is stopped"])
def test_manual_boot_that_the_shutdown_job_may_have_reached_gets_no_pods(cluster, manual):
    cluster.apply_group(template={"capacity": CAPACITY}, wakeOnDemand={}, manualPowerOn=manual)
    cluster.add_machine(boot_seconds=10)
    start_slow_shutdown(cluster, cluster.claim_and_wait_until_ready())
    machine, job = cluster.simulated_machine("m"), cluster.scripts.runs[-1][2]
    cluster.call_in_loop(lambda: machine.command("off", job))
    cluster.run(70)
    cluster.press_power_button()
    create_pending_pod(cluster.client, "work")
    cluster.until("the machine is up", lambda: cluster.power() == "up", step=0.1)
    cluster.set_behaviour("m", firmware_delay=300)  # The Job's retry takes effect after five minutes.
    cluster.call_in_loop(lambda: machine.command("off", job))
    cluster.run(290)
    assert cluster.condition(cluster.node(), "Ready")
    assert not cluster.get(Pod, "work").spec.node_name
    cluster.set_behaviour("m", firmware_delay=1)
    cluster.until("the pod runs", lambda: cluster.get(Pod, "work").spec.node_name, within=900, step=10)
    assert cluster.commands()[-1] == "on"
