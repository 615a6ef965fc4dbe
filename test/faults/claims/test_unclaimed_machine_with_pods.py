"""A machine that runs without a claim stays on for the pods that need it."""

import pytest
from virtual.activity import ACTIVITY_CHECK
from virtual.pending_pods import CAPACITY

from homelab_api.core import Pod
from homelab_api.v2alpha1 import Call
from homelab_autoscaler.slot.requests import Off, StoredRequests

pytestmark = [pytest.mark.faults, pytest.mark.slow]


def power_on_with_pod(cluster, **slot):
    cluster.apply_group(template={"capacity": CAPACITY}, wakeOnDemand={"idleTimeout": "1m"})
    cluster.add_machine(boot_seconds=5, slot=slot)
    cluster.delete_claim(cluster.claim_and_wait_until_ready())
    cluster.run(200)
    assert cluster.power() == "off"
    cluster.kill_operator()
    cluster.press_power_button()
    cluster.run(20)
    cluster.create_pod("work")
    cluster.start()


def requests(cluster):
    return [claim.spec.request.call for claim in cluster.claims() if claim.wants_machine]


def test_pod_keeps_a_manually_powered_on_machine_until_a_user_deletes_its_claim(cluster):
    power_on_with_pod(cluster)
    cluster.run(200)
    assert cluster.get(Pod, "work") is not None
    assert (requests(cluster), cluster.node().spec.unschedulable) == ([Call.WAKE_ON_DEMAND], False)
    assert cluster.commands() == ["on", "off", "on"]

    cluster.delete_claim(cluster.claims()[-1], "DeletedByHand")
    cluster.until("off", lambda: cluster.power() == "off", within=60)


def test_pod_does_not_keep_a_machine_that_is_kept_off(cluster):
    power_on_with_pod(cluster)
    cluster.annotate(cluster.slot(), StoredRequests(off=Off()).to_annotation())
    cluster.until("off", lambda: cluster.power() == "off", within=60)


def test_pod_does_not_take_a_machine_from_its_owner(cluster):
    cluster.apply_group(manualPowerOn={"keepFor": "1h"})
    power_on_with_pod(cluster, killIfCommands=["steam"], activityCheck=ACTIVITY_CHECK)
    cluster.run(100)
    assert (cluster.get(Pod, "work"), requests(cluster), cluster.slot().status.phase) == (None, [], "reclaimed")
