"""The cluster's clock is a year ahead, and is then corrected."""

from datetime import timedelta

import pytest
from virtual.cluster import NAMESPACE, START, VirtualCluster
from virtual.queries import is_off_and_idle

from homelab_api.v2alpha1 import Call, Group, Node

pytestmark = pytest.mark.faults

YEAR = timedelta(days=365)


@pytest.fixture
def cluster():
    with VirtualCluster() as running:
        running.time.set(START + YEAR)
        running.start()
        running.apply_group(adoptRunningMachines=True)
        running.add_machine(boot_seconds=10, stop_seconds=1)
        yield running


@pytest.mark.matrix
@pytest.mark.parametrize("is_on", [True, False])
def test_machine_is_left_as_it_is_until_its_slot_is_created_again(cluster, is_on):
    claim = cluster.claim_and_wait_until_ready(call=Call.MANUAL)
    if not is_on:
        cluster.delete_claim(claim)
        cluster.until("off", lambda: is_off_and_idle(cluster), step=5)
    commands = cluster.commands()
    cluster.time.set(cluster.time.now() - YEAR)
    cluster.operator.client.get(Group, "pool", NAMESPACE)  # As a Lease renewal does, this shows the server's time.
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
