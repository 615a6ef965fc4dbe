"""An adoption and the wait for a power test outlast their claim. See docs/design/claims.md."""

from datetime import timedelta

import pytest
from virtual.cluster import NAMESPACE
from virtual.pending_pods import CAPACITY, create_pending_pod
from virtual.queries import job_commands
from virtual.ups import LOW_BATTERY, MAINS, UPS_SPEC

from homelab_api.core import CoreNode, Pod
from homelab_api.v2alpha1 import Node, NodeClaim, NodeReclaim
from homelab_autoscaler.actions import claims
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.claim.sources import awaits_power_test
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.keep_off import KeepOff
from homelab_autoscaler.slot.power_test import PowerTest, passed_test_annotation

pytestmark = pytest.mark.faults

ALL_DAY = {"windows": [{"from": "00:00", "to": "24:00"}]}


def holders(cluster):
    ready = (claim for claim in cluster.claims() if claim.wants_machine and claim.phase == "ready")
    return ["untested" if awaits_power_test(claim) else claim.spec.request.call for claim in ready]


def wait_for(cluster, holder, within=120):
    cluster.until(f"claimed as {holder}", lambda: holders(cluster) == [holder], within=within, step=5)


def create_slot(cluster, holder, slot=None, **group):
    cluster.apply_group(adoptRunningMachines=True, **group)
    cluster.add_machine(on=True, create_slot=False, boot_seconds=3)
    cluster.until("the node is registered", cluster.node)
    body = cluster.slot_body("m", **(slot or {}))
    if holder == "untested":
        body["metadata"]["annotations"] = PowerTest(cluster.clock.now(), untested=True).to_annotation()
    cluster.client.create_json(Node, body, NAMESPACE)


def start_as(cluster, holder, **spec):
    create_slot(cluster, holder, **spec)
    wait_for(cluster, holder)


def go_down(cluster, seconds=900):
    cluster.call_in_loop(cluster.simulated_machine("m").cut_power)
    cluster.run(seconds)


def reboot_slowly(cluster, seconds=900):
    go_down(cluster, seconds)
    cluster.restart()
    cluster.press_power_button()


def claim_for(cluster, minutes):
    expires_at = minutes and cluster.clock.now().replace(microsecond=0) + timedelta(minutes=minutes)
    claims.claim(Actor(cluster.client, cluster.clock), cluster.slot(), expires_at)
    wait_for(cluster, "Manual")


def reclaim_and_return(cluster, meanwhile=lambda c: c.run(30)):
    body = {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}, "source": "Manual"}}
    cluster.client.create_json(NodeReclaim, body, NAMESPACE)
    meanwhile(cluster)
    assert holders(cluster) == []
    cluster.client.delete(NodeReclaim, "m", NAMESPACE)


def keep_off_and_undo(cluster):
    cluster.create_pod("db")
    cluster.create_pdb("db", {"app": "db"})
    cluster.annotate(cluster.slot(), KeepOff().to_annotation())
    cluster.run(30)
    assert cluster.node().spec.unschedulable
    cluster.annotate(cluster.slot(), {KeepOff.annotation: None})


def keep_off_until_off(cluster):
    cluster.annotate(cluster.slot(), KeepOff().to_annotation())
    cluster.run(180)
    cluster.annotate(cluster.slot(), {KeepOff.annotation: None})


def use_kill_switch(cluster):
    cluster.apply_schedule(schedule=ALL_DAY, mode="OnDemand", killSwitch=True)
    cluster.run(180)
    cluster.apply_schedule(killSwitch=False)


def cut_power(cluster):
    cluster.ups.report(LOW_BATTERY)
    cluster.run(180)
    cluster.ups.report(MAINS)


def set_cordon(cluster, value):
    cluster.client.patch(CoreNode, "node-m", None, MergePatch({"spec": {"unschedulable": value}}))


@pytest.mark.parametrize(
    ("minutes", "group"),
    [
        pytest.param(20, {"manualPowerOn": {"keepFor": "2h"}}, marks=pytest.mark.slow),
        pytest.param(150, {"nodeObjects": "Keep"}, marks=pytest.mark.exhaustive),  # Longer than a claim's TTL.
    ],
)
def test_adoption_resumes_after_a_long_reboot_without_a_power_command(cluster, minutes, group):
    start_as(cluster, "Adopt", **group)
    reboot_slowly(cluster, minutes * 60)
    wait_for(cluster, "Adopt")
    assert job_commands(cluster) == []


@pytest.mark.exhaustive
def test_resumed_adoption_does_not_power_on_a_cordoned_machine_that_goes_down_again(cluster):
    start_as(cluster, "Adopt")
    set_cordon(cluster, True)
    reboot_slowly(cluster)
    cluster.run(60)
    reboot_slowly(cluster, 2400)
    set_cordon(cluster, False)
    wait_for(cluster, "Adopt")
    assert job_commands(cluster) == []


@pytest.mark.exhaustive
@pytest.mark.parametrize(("before", "commands"), [(go_down, ["on"]), (reboot_slowly, ["off", "on"])])
def test_adopted_machine_is_powered_on_only_once_after_a_power_cut(cluster, before, commands):
    start_as(cluster, "Adopt", ups=UPS_SPEC)
    before(cluster)
    cluster.run(60)
    cut_power(cluster)
    wait_for(cluster, "Adopt", within=600)
    go_down(cluster, 1200)
    assert job_commands(cluster) == commands


@pytest.mark.exhaustive
def test_adopted_machine_that_boots_slowly_after_a_power_cut_is_not_powered_off_again(cluster):
    start_as(cluster, "Adopt", ups=UPS_SPEC)
    cluster.set_behaviour("m", boot_seconds=1200)
    cut_power(cluster)
    wait_for(cluster, "Adopt", within=1800)
    assert job_commands(cluster).count("off") == 1


@pytest.mark.exhaustive
def test_pod_wakes_a_machine_whose_resumed_adoption_failed_before_it_was_ready(cluster):
    start_as(cluster, "Adopt", wakeOnDemand={"pods": "Pinned", "idleTimeout": "2m"}, template={"capacity": CAPACITY})
    set_cordon(cluster, True)
    reboot_slowly(cluster)
    cluster.run(60)
    go_down(cluster, 120)
    set_cordon(cluster, False)
    cluster.until("the adoption has failed", lambda: not any(c.active for c in cluster.claims()), within=1800, step=60)
    create_pending_pod(cluster.client, "app", nodeSelector={"kubernetes.io/hostname": "node-m"})
    wait_for(cluster, "WakeOnDemand", within=600)
    cluster.client.delete(Pod, "app", NAMESPACE)
    wait_for(cluster, "Adopt", within=600)
    assert job_commands(cluster) == ["on"]


@pytest.mark.exhaustive
def test_adopted_machine_is_left_to_the_owner_who_powers_it_on(cluster):
    start_as(cluster, "Adopt", slot={"killIfCommands": ["game"]})
    reboot_slowly(cluster)
    cluster.until("reclaimed", lambda: cluster.get(NodeReclaim, "m"), within=120)
    assert (holders(cluster), job_commands(cluster)) == ([], [])


@pytest.mark.slow
def test_untested_machine_stays_on_after_a_reclaim_and_return(cluster):
    start_as(cluster, "untested")
    reclaim_and_return(cluster)
    wait_for(cluster, "untested")
    assert job_commands(cluster) == []


INTERRUPTIONS = {
    "long reclaim": [lambda c: reclaim_and_return(c, lambda c: c.run(4000))],
    "returned while off": [lambda c: reclaim_and_return(c, go_down), reboot_slowly],
    "timed claim": [lambda c: claim_for(c, 2)],
    "timed claim and reboot": [lambda c: claim_for(c, 60), reboot_slowly],
    "claim and reclaim": [lambda c: claim_for(c, None), reclaim_and_return],
    "claim until the window ends": [lambda c: claim_for(c, None), lambda c: c.apply_schedule()],
    "timed claim in a window": [lambda c: c.apply_schedule(schedule=ALL_DAY), lambda c: claim_for(c, 2)],
    "keep-off": [keep_off_and_undo],
    "keep-off and timed claim": [keep_off_and_undo, lambda c: claim_for(c, 2)],
    "timed claim and keep-off": [lambda c: claim_for(c, 60), keep_off_and_undo],
}


@pytest.mark.exhaustive
@pytest.mark.parametrize("interruption", INTERRUPTIONS)
def test_untested_machine_waits_again_after_losing_its_claim(cluster, interruption):
    start_as(cluster, "untested")
    for step in INTERRUPTIONS[interruption]:
        step(cluster)
    wait_for(cluster, "untested", within=300)
    assert job_commands(cluster) == []


def delete_latest_claim(cluster):
    cluster.client.delete(NodeClaim, max(cluster.claims(), key=lambda claim: claim.active).name, NAMESPACE)


RELEASES = {
    "unclaim": lambda c: claims.release(Actor(c.client, c.clock), c.slot()),
    "delete": delete_latest_claim,
    "keep-off": keep_off_until_off,
    "kill switch": use_kill_switch,
}


@pytest.mark.exhaustive
@pytest.mark.parametrize("release", RELEASES)
@pytest.mark.parametrize(
    ("holder", "interrupt"), [("Adopt", go_down), ("untested", None), ("untested", lambda c: claim_for(c, 60))]
)
def test_request_does_not_resume_after_a_users_release(cluster, holder, interrupt, release):
    start_as(cluster, holder, manualPowerOn={"keepFor": "2h"})
    if interrupt:
        interrupt(cluster)
    RELEASES[release](cluster)
    cluster.run(180)
    assert cluster.power() == "off"
    cluster.press_power_button()
    wait_for(cluster, "ManualPowerOn")


@pytest.mark.exhaustive
@pytest.mark.parametrize("holder", ["Adopt", "untested"])
def test_tested_machine_powers_off_when_a_users_claim_expires(cluster, holder):
    start_as(cluster, holder)
    claim_for(cluster, 2)
    cluster.annotate(cluster.slot(), passed_test_annotation(cluster.slot()))
    cluster.until("powered off", lambda: job_commands(cluster) == ["off"], within=180, step=10)
