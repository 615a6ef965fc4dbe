"""`wake` on virtual time: its messages, its refusals and `--wait`."""

from dataclasses import replace

import pytest
from harness import gitops
from virtual.cli import run_cli
from virtual.ups import BATTERY, UPS_SPEC

from homelab_api.v2alpha1 import Group
from homelab_autoscaler.actions import modes, reclaims
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.slot.power_cut import why_claim_rejected
from homelab_autoscaler.slot.requests import StoredRequests

pytestmark = pytest.mark.faults

CLOSED = {"windows": [{"from": "20:00", "to": "21:00"}]}


@pytest.fixture(autouse=True)
def default_keep_for(cluster):
    """Keep a woken machine on for as long as the operator does by default."""
    cluster.apply_group(manualPowerOn=None)


def user(cluster):
    return Actor(cluster.client, cluster.clock)


def stored_wake(cluster):
    return StoredRequests.read(cluster.slot()).wake


def shed_pool(cluster):
    cluster.ups.report(BATTERY)
    cluster.until("the pool is shed", lambda: why_claim_rejected(cluster.slot(), cluster.get(Group, "pool")), step=10)


def test_wake_boots_a_machine_outside_its_window_and_is_shown_until_it_responds(cluster, cli):
    cluster.add_machine(boot_seconds=10)
    cluster.apply_schedule(schedule=CLOSED)
    cluster.run(1)
    assert "m will be powered on. Its mode stays auto if nothing else requests it, m is kept on" in cli("wake", "m")
    cluster.run(1)
    for command in (["status"], ["explain", "m"], ["auto", "m"]):
        assert "a wake command" in cli(*command)
    assert cli("wake", "m", "--wait").endswith("m is awake")
    cluster.until("On", lambda: cluster.slot().status.display_status == "On", within=30)
    assert "m stays on. Its mode stays auto m is kept on" in cli("wake", "m")
    assert cluster.commands() == ["on"]


def test_wake_of_a_shared_pc_announces_the_reclaim_and_succeeds(cluster, cli):
    cluster.add_machine(slot={"killIfCommands": ["steam"]}, boot_seconds=3)
    cluster.run(1)
    output = cli("wake", "m", "--wait")
    assert "if m boots and nothing else requests it, it is reclaimed for its owner" in output
    assert "m is awake" in output


def test_wake_of_a_running_shared_pc_announces_no_reclaim(cluster, cli):
    cluster.add_machine(slot={"killIfCommands": ["steam"]}, boot_seconds=3)
    cli("on", "m", "--wait")
    assert cli("wake", "m") == "m stays on. Its mode stays on m is already on, so it is not reclaimed for its owner"


def test_wake_of_a_machine_without_a_shutdown_announces_no_power_off(cluster, cli):
    cluster.add_standalone_machine(slot={"activityCheck": None, "shutdownPodSpec": None}, boot_seconds=3)
    cluster.run(1)
    output = cli("wake", "m", "--wait")
    assert "m is then left on, because it has no shutdown method" in output
    assert output.endswith("m is awake")


def test_wait_does_not_take_a_machine_that_is_shutting_down_for_awake(cluster, cli):
    cluster.add_machine(boot_seconds=3, stop_seconds=5)
    cli("on", "m", "--wait")
    cli("auto", "m")
    cluster.until("the power-off", lambda: "off" in cluster.commands())
    assert cli("wake", "m", "--wait").endswith("m is awake")
    assert (cluster.commands(), cluster.power()) == (["on", "off", "on"], "up")


def test_wait_fails_if_the_request_ends_without_a_response(cluster, monkeypatch):
    cluster.add_machine()
    cluster.run(1)
    cluster.kill_operator()
    run = cluster.run

    def end_request(seconds):
        modes.change_requests(user(cluster), cluster.slot(), lambda _, record: replace(record, wake=None))
        run(10 * seconds)

    monkeypatch.setattr(cluster, "run", end_request)
    assert "m is not awake: the request has ended, and it does not respond" in run_cli(cluster, "wake m --wait")


@pytest.mark.slow
def test_wait_reports_a_failed_boot_and_another_wake_skips_the_backoff(cluster):
    cluster.add_machine(boot_seconds=3)
    cluster.make_unbootable("m")
    assert "Error: m is not awake" in run_cli(cluster, "wake m --wait")
    cluster.make_bootable("m")
    cluster.press_power_button()
    assert run_cli(cluster, "wake m --timeout 1m").strip().endswith("m is awake")


@pytest.mark.parametrize(
    ("prepare", "error"),
    [
        (lambda cluster: modes.set_off(user(cluster), cluster.slot(), None), "is set to off"),
        (lambda cluster: cluster.annotate(cluster.slot(), StoredRequests(paused=True).to_annotation()), "is paused"),
        (lambda cluster: cluster.annotate(cluster.slot(), {StoredRequests.annotation: "{"}), "invalid value"),
        (lambda cluster: reclaims.reclaim(user(cluster), cluster.slot()), "it is reclaimed"),
        (lambda cluster: cluster.apply_schedule(schedule=CLOSED, killSwitch=True), "kill switch"),
        (shed_pool, "when the pool has resumed"),
    ],
    ids=["off", "paused", "unreadable", "reclaim", "kill switch", "power cut"],
)
def test_wake_is_refused(cluster, prepare, error):
    cluster.apply_group(ups=UPS_SPEC)
    cluster.add_machine()
    cluster.run(1)
    prepare(cluster)
    cluster.run(1)
    assert error in run_cli(cluster, "wake m").partition("Error: ")[2]
    assert (stored_wake(cluster), cluster.commands()) == (None, [])


def test_wake_is_not_restored_but_that_of_the_new_slot_is_kept(cluster, cli):
    cluster.add_machine(boot_seconds=300)
    cluster.run(1)
    cli("wake", "m")
    cluster.run(1)
    gitops.replace(cluster.client, cluster.slot())
    cluster.run(1)
    assert stored_wake(cluster) is None

    cli("on", "m")
    cluster.run(1)
    cluster.kill_operator()
    gitops.replace(cluster.client, cluster.slot())
    cli("wake", "m")
    cluster.start()
    cluster.run(1)
    assert StoredRequests.read(cluster.slot()).on is not None
    assert stored_wake(cluster) is not None
