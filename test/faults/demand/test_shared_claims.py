"""Several sources request one machine. It has one claim, and stays on until the last request has ended."""

from datetime import timedelta

import pytest
from virtual.cluster import NAMESPACE, START
from virtual.kept_nodes import sleeping_pool
from virtual.pending_pods import CAPACITY, create_pending_pod
from virtual.ups import LOW_BATTERY, MAINS, UPS_SPEC

from homelab_api.core import Pod
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Call, Group
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.actions.script_requests import ScriptRequest
from homelab_autoscaler.provider.errors import CallError
from homelab_autoscaler.provider.state.pool import NodeRef
from homelab_autoscaler.slot.freeze import Freeze

pytestmark = [pytest.mark.faults, pytest.mark.slow]

FAST = {"boot_seconds": 5, "stop_seconds": 1}
ADOPT = {"adoptRunningMachines": True}


def user(cluster):
    return Actor(cluster.client, cluster.clock, "alice")


def sources(cluster):
    return {entry.source for claim in cluster.claims() if claim.wants_machine for entry in claim.status.requests}


def created_claims(cluster):
    return len(
        {write.after["metadata"]["uid"] for write in cluster.writes() if write.resource == "nodeclaims" and write.after}
    )


def wait_until_ready(cluster):
    cluster.until("ready", lambda: any(c.wants_machine and c.phase == "ready" for c in cluster.claims()), within=400)


def wait_until_off(cluster, within):
    cluster.until("off", lambda: cluster.power() == "off", within=within, step=5)


def add_pool_for_pods(cluster, **spec):
    cluster.apply_group(template={"capacity": CAPACITY}, wakeOnDemand={"idleTimeout": "5m"}, **spec)
    cluster.add_machine(**FAST)


def add_adopted_machine(cluster, *, is_node=True, **spec):
    cluster.apply_group(**ADOPT, **spec)
    (cluster.add_machine if is_node else cluster.add_standalone_machine)(on=True, **FAST)
    wait_until_ready(cluster)
    assert sources(cluster) == {Call.ADOPT}


def scale_down(cluster):
    cluster.provider()[1].delete("pool", [NodeRef("node-m", "")])


def test_running_nas_is_adopted_like_a_node_and_stays_on(cluster):
    add_adopted_machine(cluster, is_node=False)
    cluster.run(1800)
    assert (cluster.commands(), sources(cluster), created_claims(cluster)) == ([], {Call.ADOPT}, 1)
    modes.set_auto(user(cluster), cluster.slot())
    wait_until_off(cluster, within=120)


@pytest.mark.exhaustive
def test_auto_leaves_the_nas_on_until_its_script_ends(cluster):
    cluster.add_standalone_machine(**FAST)
    modes.set_on(user(cluster), cluster.slot(), None)
    wait_until_ready(cluster)
    script = ScriptRequest(user(cluster), cluster.slot())
    script.renew()
    modes.set_auto(user(cluster), cluster.slot())
    for _ in range(90):
        cluster.run(10)
        script.renew()
    assert (cluster.commands(), sources(cluster)) == (["on"], {Call.SCRIPT})
    script.finish()
    wait_until_off(cluster, within=300)
    assert created_claims(cluster) == 1


@pytest.mark.parametrize("first", ["pod", "user"])
def test_rest_of_the_idle_timeout_applies_after_auto(cluster, first):
    add_pool_for_pods(cluster)
    steps = [
        lambda: create_pending_pod(cluster.client, "work"),
        lambda: modes.set_on(user(cluster), cluster.slot(), None),
    ]
    for step in steps if first == "pod" else reversed(steps):
        step()
        cluster.run(60)
    assert sources(cluster) == {Call.MANUAL, Call.WAKE_ON_DEMAND}
    cluster.client.delete(Pod, "work", NAMESPACE, grace_period=0)
    cluster.run(150)
    modes.set_auto(user(cluster), cluster.slot())
    cluster.run(120)
    assert (cluster.commands(), sources(cluster)) == (["on"], {Call.WAKE_ON_DEMAND})
    wait_until_off(cluster, within=90)
    assert created_claims(cluster) == 1


def test_no_idle_timeout_applies_after_auto_if_no_pod_has_needed_the_machine(cluster):
    add_pool_for_pods(cluster)
    modes.set_on(user(cluster), cluster.slot(), None)
    wait_until_ready(cluster)
    modes.set_auto(user(cluster), cluster.slot())
    wait_until_off(cluster, within=60)


def test_idle_timeout_ends_an_adoption(cluster):
    add_adopted_machine(cluster, template={"capacity": CAPACITY}, wakeOnDemand={"idleTimeout": "1m"})
    wait_until_off(cluster, within=120)
    cluster.run(300)
    assert (cluster.commands(), created_claims(cluster)) == (["off"], 1)


@pytest.mark.parametrize(("min_size", "power"), [(0, "off"), (1, "up")])
def test_machine_that_goes_down_without_pods_is_woken_only_for_min_size(cluster, min_size, power):
    add_pool_for_pods(cluster, minSize=min_size)
    create_pending_pod(cluster.client, "work")
    cluster.run(60)
    cluster.client.delete(Pod, "work", NAMESPACE, grace_period=0)
    cluster.run(10)
    cluster.press_power_button()
    cluster.run(1200)
    assert cluster.power() == power
    assert cluster.commands().count("on") == 1 + min_size


def test_pod_takes_a_drain_back_during_a_freeze(cluster):
    add_pool_for_pods(cluster)
    create_pending_pod(cluster.client, "db", metadata={"labels": {"app": "db"}})
    cluster.run(60)
    cluster.create_pdb("db", {"app": "db"})
    modes.set_off(user(cluster), cluster.slot(), None)
    cluster.until("cordoned", lambda: cluster.node().spec.unschedulable, within=30)
    cluster.annotate(cluster.get(Group, "pool"), {Freeze.annotation: "forever"})
    cluster.run(5)
    modes.set_auto(user(cluster), cluster.slot(), end_initial_requests=False)
    create_pending_pod(cluster.client, "work")
    cluster.until("running", lambda: cluster.get(Pod, "work").status.phase == "Running", within=120)
    assert cluster.commands() == ["on"]


def test_autoscaler_cannot_remove_a_node_until_its_other_request_has_ended(cluster):
    cluster.add_machine(**FAST)
    assert cluster.increase_size()
    wait_until_ready(cluster)
    modes.set_on(user(cluster), cluster.slot(), cluster.time.now() + timedelta(minutes=2))
    with pytest.raises(CallError, match="requested by a user"):
        scale_down(cluster)
    cluster.run(180)
    assert (cluster.commands(), sources(cluster)) == (["on"], {Call.INCREASE_SIZE})
    scale_down(cluster)
    wait_until_off(cluster, within=60)
    assert created_claims(cluster) == 1


@pytest.mark.parametrize("restarts", [False, True])
def test_scale_down_ends_an_adoption(cluster, restarts):
    add_adopted_machine(cluster)
    cluster.run(5)
    scale_down(cluster)
    if restarts:
        cluster.restart()
    wait_until_off(cluster, within=60)
    cluster.run(300)
    assert (cluster.commands(), cluster.slot().status.requests) == (["off"], [])


@pytest.mark.parametrize("wake", [Call.ROLLOUT, Call.MAINTENANCE])
def test_autoscaler_shares_the_claim_of_a_background_wake(cluster, wake):
    if wake is Call.ROLLOUT:
        sleeping_pool(cluster, pool={}).set_image("v2")
    else:
        cluster.apply_group(maintenance={"afterOff": "14d", "duration": "5m"})
        cluster.add_machine(**FAST)
        cluster.client.patch_status(cluster.slot(), {"lastShutdownTime": format_time(START - timedelta(days=15))})
    wait_until_ready(cluster)
    before = (created_claims(cluster), cluster.commands())
    assert (sources(cluster), cluster.target_size()) == ({wake}, 0)
    assert cluster.increase_size()
    cluster.run(5)
    assert (sources(cluster), cluster.target_size()) == ({wake, Call.INCREASE_SIZE}, 1)
    cluster.run(600)
    assert (sources(cluster), (created_claims(cluster), cluster.commands())) == ({Call.INCREASE_SIZE}, before)
    scale_down(cluster)
    wait_until_off(cluster, within=60)


def test_adoption_does_not_wake_a_machine_that_a_user_has_shut_down(cluster):
    add_adopted_machine(cluster, ups=UPS_SPEC)
    cluster.press_power_button()
    cluster.run(1800)
    assert (cluster.power(), cluster.commands().count("on")) == ("off", 0)


@pytest.mark.matrix
@pytest.mark.parametrize("is_node", [True, False])
def test_adoption_wakes_its_machine_once_after_a_power_cut(cluster, is_node):
    add_adopted_machine(cluster, is_node=is_node, ups={**UPS_SPEC, "resumeAfter": "2m"})
    cluster.ups.report(LOW_BATTERY)
    wait_until_off(cluster, within=120)
    cluster.run(200)
    cluster.ups.report(MAINS)
    wait_until_ready(cluster)
    cluster.run(60)
    assert (cluster.commands(), sources(cluster)) == (["off", "on"], {Call.ADOPT})
    cluster.press_power_button()
    cluster.run(1800)
    assert (cluster.power(), cluster.commands().count("on")) == ("off", 1)


@pytest.mark.parametrize("was_on", [True, False])
def test_adoption_after_a_power_cut_restores_only_a_machine_that_was_on(cluster, was_on):
    add_adopted_machine(cluster, ups={**UPS_SPEC, "resumeAfter": "2m"})
    if not was_on:
        cluster.press_power_button()
        cluster.run(1800)
    cluster.ups.report(LOW_BATTERY)
    cluster.run(300)
    cluster.ups.report(MAINS)
    cluster.run(400)
    assert cluster.power() == ("up" if was_on else "off")
