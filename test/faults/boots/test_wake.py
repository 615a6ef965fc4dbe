"""`wake` is the power button from afar. See docs/design/boots.md."""

import pytest
from virtual.cli import run_cli
from virtual.drivers import redfish_slot_spec
from virtual.people import CHECK, OWNER, notifications, reclaim_of, set_on, shown, shut_down, wait_for_status
from virtual.queries import job_commands

from homelab_autoscaler.slot.requests import StoredRequests

pytestmark = [pytest.mark.faults, pytest.mark.slow]


def test_pc_that_is_only_woken_stays_off_after_its_user_shuts_it_down(cluster):
    cluster.add_standalone_machine(slot={"shutdownPodSpec": None, "activityCheck": None}, boot_seconds=5)
    assert "m is awake" in run_cli(cluster, "wake m --wait")
    cluster.run(10)
    shut_down(cluster)
    cluster.run(900)
    assert (shown(cluster)[0], job_commands(cluster), notifications(cluster)) == ("Off", ["on"], [])


def test_shared_pc_is_its_owners_after_wake(cluster):
    cluster.add_machine(slot=OWNER | CHECK, boot_seconds=5)
    run_cli(cluster, "wake m")
    wait_for_status(cluster, "Reclaimed", 60)
    assert job_commands(cluster) == ["on"]


def test_shared_pc_that_is_already_on_is_kept_on_without_a_reclaim(cluster):
    cluster.add_machine(slot=OWNER | CHECK, boot_seconds=5)
    set_on(cluster, "--for 1m")
    run_cli(cluster, "wake m")
    cluster.run(90)
    assert reclaim_of(cluster) is None
    assert [request.source for request in cluster.slot().status.requests] == ["ManualPowerOn"]


def test_machine_that_went_off_seconds_before_wake_is_woken(cluster):
    cluster.add_machine(slot=redfish_slot_spec("m"), boot_seconds=5, stop_seconds=1)
    run_cli(cluster, "wake m --wait")
    cluster.run(10)
    shut_down(cluster)
    run_cli(cluster, "wake m")
    cluster.until("a second boot", lambda: job_commands(cluster) == ["on", "on"], 90, step=5)


@pytest.mark.parametrize(("seconds", "commands"), [(5, ["on"]), (70, ["on", "on"])])
def test_wake_runs_a_startup_script_only_once_the_shutdown_was_noticed(cluster, seconds, commands):
    cluster.add_machine(boot_seconds=5, stop_seconds=1)
    run_cli(cluster, "wake m --wait")
    cluster.run(10)
    shut_down(cluster)
    cluster.run(seconds)
    run_cli(cluster, "wake m")
    cluster.run(120)
    assert job_commands(cluster) == commands


def test_wake_during_a_slow_shutdown_boots_the_machine_afterwards(cluster):
    cluster.add_machine(slot=redfish_slot_spec("m"), boot_seconds=5, stop_seconds=90)
    cluster.delete_claim(cluster.claim_and_wait_until_ready())
    cluster.until("the power-off", lambda: "off" in job_commands(cluster), 60)
    run_cli(cluster, "wake m")
    cluster.until("a second boot", lambda: job_commands(cluster) == ["on", "off", "on"], 240, step=5)


def test_wake_ends_after_one_boot_window(cluster):
    cluster.add_machine(never_boots=True)
    run_cli(cluster, "wake m")
    cluster.run(760)
    assert (StoredRequests.read(cluster.slot()).wake, cluster.slot().status.requests) == (None, [])
    assert "off" not in job_commands(cluster)
