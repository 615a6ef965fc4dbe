"""The cluster's clock is a year ahead, and is then corrected."""

from datetime import timedelta

import pytest
from virtual.cluster import NAMESPACE, START, VirtualCluster
from virtual.pending_pods import CAPACITY, create_pending_pod
from virtual.queries import is_off_and_idle

from homelab_api.core import Pod
from homelab_api.v2alpha1 import Call, Group, Node

pytestmark = pytest.mark.faults

YEAR = timedelta(days=365)


@pytest.fixture
def cluster():
    with VirtualCluster() as running:
        running.time.set(START + YEAR)
        running.start()
        running.apply_group(adoptRunningMachines=True)
        running.add_machine(slot={"nodeCapacity": CAPACITY}, boot_seconds=10, stop_seconds=1)
        yield running


def correct_clock(cluster):
    cluster.time.set(cluster.time.now() - YEAR)
    cluster.operator.client.get(Group, "pool", NAMESPACE)  # As a Lease renewal does, this shows the server's time.


@pytest.mark.parametrize("is_claimed", [False, True])
def test_pod_wakes_another_machine_instead_of_waiting_for_a_frozen_one(cluster, is_claimed):
    cluster.apply_group(wakeOnDemand={})
    cluster.delete_claim(cluster.claim_and_wait_until_ready(call=Call.MANUAL))
    cluster.until("off", lambda: is_off_and_idle(cluster), step=5)
    correct_clock(cluster)
    if is_claimed:
        cluster.create_claim(call=Call.MANUAL)
    cluster.add_machine("n", slot={"nodeCapacity": CAPACITY, "pricing": {"hourlyRate": "9"}}, boot_seconds=10)
    create_pending_pod(cluster.client, "app")
    cluster.until("the pod runs", lambda: cluster.get(Pod, "app").spec.node_name == "node-n", within=60)


@pytest.mark.matrix
@pytest.mark.parametrize("is_on", [True, False])
def test_machine_is_left_as_it_is_until_its_slot_is_created_again(cluster, is_on):
    claim = cluster.claim_and_wait_until_ready(call=Call.MANUAL)
    if not is_on:
        cluster.delete_claim(claim)
        cluster.until("off", lambda: is_off_and_idle(cluster), step=5)
    commands = cluster.commands()
    correct_clock(cluster)
    cluster.delete_claim(claim) if is_on else cluster.create_claim()
    cluster.run(900)
    assert "kubectl replace --force" in cluster.condition(cluster.slot(), "NeedsHuman").message
    assert cluster.commands() == commands

    cluster.client.delete(Node, "m", NAMESPACE)
    cluster.until("the slot is gone", lambda: cluster.slot() is None, within=30)
    cluster.client.create_json(Node, cluster.slot_body("m"), NAMESPACE)
    cluster.run(120)
    assert (cluster.condition(cluster.slot(), "NeedsHuman"), cluster.commands()) == (None, commands)
    cluster.delete_claim(cluster.claims()[0] if is_on else cluster.claim_and_wait_until_ready())
    cluster.until("off", lambda: is_off_and_idle(cluster), within=300, step=5)
    assert cluster.commands() == ["on", "off"] * (1 if is_on else 2)
