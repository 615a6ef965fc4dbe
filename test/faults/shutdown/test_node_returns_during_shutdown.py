"""A node that appears while its shutdown Job is running gets no pods, because the Job may still reach it."""

import pytest
from virtual.pending_pods import CAPACITY, create_pending_pod

from homelab_api.core import Pod

pytestmark = [pytest.mark.faults, pytest.mark.slow]


def start_slow_shutdown(cluster, claim):
    cluster.set_power_script("off", "m", seconds=200, commands_sent=0)
    cluster.delete_claim(claim, "Expired")
    cluster.until("the Job runs", lambda: cluster.scripts.runs[-1][0] == "off", step=5)


@pytest.fixture(autouse=True)
def _pool(cluster):
    cluster.apply_group(template={"capacity": CAPACITY}, wakeOnDemand={"idleTimeout": "10m"})


def test_disconnected_node_is_cordoned_before_its_shutdown_job(cluster):
    cluster.add_machine(boot_seconds=5)
    claim = cluster.claim_and_wait_until_ready()
    cluster.set_behaviour("m", kubelet_hung=True)
    cluster.run(60)
    start_slow_shutdown(cluster, claim)
    create_pending_pod(cluster.client, "work")
    cluster.kill_operator()
    cluster.set_behaviour("m", kubelet_hung=False)
    cluster.run(30)
    assert cluster.condition(cluster.node(), "Ready")
    assert not cluster.get(Pod, "work").spec.node_name


def test_node_that_registers_during_its_shutdown_job_is_cordoned_although_it_is_requested(cluster):
    cluster.add_machine(boot_seconds=5, join_refused=True)
    claim = cluster.create_claim()
    cluster.run(20)
    start_slow_shutdown(cluster, claim)
    cluster.apply_schedule(schedule={"windows": [{"from": "08:00", "to": "20:00"}]})
    create_pending_pod(cluster.client, "work")
    cluster.set_behaviour("m", join_refused=False)
    cluster.run(30)
    assert cluster.condition(cluster.node(), "Ready")
    assert not cluster.get(Pod, "work").spec.node_name
