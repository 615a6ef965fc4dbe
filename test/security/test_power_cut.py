"""UPS shedding and maintenance wake with the operator's real role and admission policies, and a real `upsd`."""

from contextlib import nullcontext

import pytest
from devices.upsd import Upsd

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Call, Group, Node, NodeClaim
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.requests import StoredRequests

pytestmark = [pytest.mark.security, pytest.mark.timeout(900)]

EXPIRY = "2100-01-01T00:00:00Z"


def configure(pool, group, **spec):
    pool.client.patch(Group, group, pool.namespace, MergePatch({"spec": spec}))


def add_pool(cluster, pool, group, machines):
    pool.client.create_json(Group, {"metadata": {"name": group}, "spec": {}}, pool.namespace)
    slots = [cluster.add_machine(pool, f"{group}-{number}") for number in range(machines)]
    for slot in slots:
        pool.client.patch(Node, slot, pool.namespace, MergePatch({"metadata": {"labels": {names.LABEL_GROUP: group}}}))
    pool.until("the slots have a phase", lambda: all(pool.slot(slot).status.phase for slot in slots))
    return slots


def active_claims(pool, *slots):
    return [claim for claim in pool.claims() if claim.active and claim.slot_name in slots]


def wait_until_ready(pool, slot):
    pool.until(f"{slot} is ready", lambda: [claim.phase for claim in active_claims(pool, slot)] == ["ready"])
    return active_claims(pool, slot)[0]


def cordon(pool, slot, *, on):
    pool.client.patch(CoreNode, f"node-{slot}", None, MergePatch({"spec": {"unschedulable": on}}))


@pytest.mark.parametrize("kills", [False, pytest.param(True, marks=pytest.mark.exhaustive)])
def test_users_request_outlasts_a_power_cut_unless_a_claimer_ends_it(cluster, pool, kills):
    group = f"ups-{kills}".lower()
    user = cluster.actor(f"{group}-user", "homelab-autoscaler-operator")

    def observed():
        ups = pool.client.get(Group, group, pool.namespace).status.ups
        return ups and (ups.state, ups.unreachable_since is None)

    def step(change, state, *, reachable=True):
        """Change the UPS, while the operator is dead if `kills` is set, and wait for the pool's state."""
        with cluster.operator_killed() if kills else nullcontext():
            change()
        pool.until(f"the pool is {state}", lambda: observed() == (state, reachable))

    with Upsd() as upsd:
        cluster.start_operator(f"--ups-server={upsd.address}")
        kept, discarded = slots = add_pool(cluster, pool, group, 2)
        nut = {"address": upsd.address, "name": upsd.name}
        configure(pool, group, ups={"nut": nut, "shedAfter": "1h", "resumeAfter": "1s", "resumeAboveCharge": 60})
        cluster.command(user, "on", discarded)
        request = {"call": "Manual", "group": group}
        spec = {"slotRef": {"name": kept}, "request": request, "requestedBy": "ada", "expiresAt": EXPIRY}
        user.client.create_json(NodeClaim, {"metadata": {"name": kept}, "spec": spec}, pool.namespace)
        for slot in slots:
            wait_until_ready(pool, slot)
        step(lambda: upsd.set("OB", 99), "OnBattery")
        step(lambda: upsd.set("OL"), "Mains")
        step(lambda: upsd.set("OB", 90), "OnBattery")
        assert cluster.commands(kept) == ["on"]
        step(lambda: upsd.set("OB LB", 10), "Shedding")
        step(upsd.stop_server, "Shedding", reachable=False)
        pool.until("the machines are off", lambda: not active_claims(pool, *slots))

        assert "is in a power cut" in cluster.command(user, "on", kept)
        assert "is set to auto" in cluster.command(user, "auto", discarded)
        assert StoredRequests.read(pool.slot(discarded)).on is None

        step(upsd.start_server, "Shedding")
        step(lambda: upsd.set("OL CHRG", 20), "Recovering")
        assert cluster.commands(kept) == ["on", "off"]
        step(lambda: upsd.set("OL CHRG", 60), "Mains")
        (request,) = wait_until_ready(pool, kept).status.requests
        configure(pool, group, ups=None)
    assert (request.source, request.requester, format_time(request.until)) == (Call.MANUAL, "a user (ada)", EXPIRY)
    assert (cluster.commands(kept), cluster.commands(discarded)) == (["on", "off", "on"], ["on", "off"])


@pytest.mark.slow
@pytest.mark.usefixtures("operator")
def test_maintenance_wake_is_recorded_extended_by_a_cordon_and_ends(cluster, pool):
    (slot,) = add_pool(cluster, pool, "maintained", 1)

    configure(pool, "maintained", maintenance={"afterOff": "1s", "duration": "1h"})
    claim = wait_until_ready(pool, slot)
    assert claim.spec.request.call is Call.MAINTENANCE
    configure(pool, "maintained", maintenance={"afterOff": "14d"})

    cordon(pool, slot, on=True)
    configure(pool, "maintained", maintenance={"duration": "1s"})
    pool.until(
        "only the cordon requests the machine",
        lambda: ["cordoned" in request.requester for request in pool.slot(slot).status.requests] == [True],
    )
    assert active_claims(pool, slot)[0].wants_machine

    cordon(pool, slot, on=False)
    pool.until("it is off", lambda: (status := pool.slot(slot).status).last_shutdown_time and status.last_claim)
    assert (cluster.commands(slot), pool.slot(slot).status.last_claim.reason) == (["on", "off"], "Expired")
