"""What follows a boot that the operator has not caused. See docs/design/boots.md."""

import pytest
from virtual.cli import run_cli
from virtual.drivers import redfish_slot_spec
from virtual.people import (
    CHECK,
    OWNER,
    log_in,
    log_out,
    notifications,
    press_button,
    reboot,
    reclaim_of,
    set_on,
    shown,
    shut_down,
    wait_for_power,
    wait_for_status,
)
from virtual.queries import job_commands

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.boot import Boot

pytestmark = [pytest.mark.faults, pytest.mark.slow]

HOUR = 3600


def add_window(cluster, start, end):
    cluster.apply_schedule(schedule={"windows": [{"from": start, "to": end}]}, gracefulShutdownTimeout="1s")


def test_force_from_before_a_freeze_does_not_hit_the_owners_next_boot(cluster):
    cluster.add_machine(slot=OWNER | CHECK, boot_seconds=5)
    set_on(cluster)
    run_cli(cluster, "freeze pool --for 1h")
    run_cli(cluster, "off m --force")
    shut_down(cluster)
    cluster.run(90)
    press_button(cluster)
    log_in(cluster)
    run_cli(cluster, "unfreeze pool")
    cluster.run(120)
    assert (cluster.power(), job_commands(cluster), shown(cluster)[0]) == ("up", ["on"], "Reclaimed")


def test_pc_without_a_check_stays_on_after_its_owner_has_rebooted_it_in_a_window(cluster):
    cluster.add_machine(slot=OWNER, boot_seconds=5)
    add_window(cluster, "09:00", "09:04")
    wait_for_status(cluster, "On", 60)
    reboot(cluster, 60)
    cluster.run(420)
    assert (cluster.power(), job_commands(cluster), cluster.node().spec.unschedulable) == ("up", ["on"], True)
    assert "no activity check" in shown(cluster)[1]
    run_cli(cluster, "off m")
    wait_for_power(cluster, "off", 60)


def test_pc_that_its_owner_has_suspended_sleeps_again_after_a_window(cluster):
    cluster.apply_group(nodeObjects="Keep")
    cluster.add_machine(slot=OWNER | CHECK, boot_seconds=5, suspends=True)
    add_window(cluster, "09:05", "09:08")
    press_button(cluster)
    assert reclaim_of(cluster)
    shut_down(cluster)
    cluster.advance_to("09:07")
    assert (cluster.power(), reclaim_of(cluster)) == ("up", None)
    wait_for_power(cluster, "off", 360)
    assert (job_commands(cluster), reclaim_of(cluster)) == (["on", "off"], None)


def test_pc_that_moonlight_has_woken_powers_off_after_the_player_logs_out(cluster):
    cluster.add_machine(slot=OWNER | CHECK, boot_seconds=5)
    log_in(cluster)
    press_button(cluster)
    cluster.run(700)
    assert shown(cluster)[0] == "Reclaimed"
    log_out(cluster)
    assert wait_for_power(cluster, "off", 1200) >= 600


def test_idle_pc_stays_reclaimed_for_a_listed_program(cluster):
    cluster.apply_group(manualPowerOn={"keepFor": "1m"})
    cluster.add_machine(slot=OWNER | CHECK, boot_seconds=5)
    press_button(cluster)
    request = {"metadata": {"annotations": {names.ANNOTATION_RECLAIM_REQUESTED: "true"}}}
    cluster.client.patch(CoreNode, "node-m", None, MergePatch(request))
    cluster.run(660)
    assert (shown(cluster)[0], job_commands(cluster)) == ("Reclaimed", [])


def test_button_soon_after_two_shutdowns_keeps_the_machine_on_for_an_hour_or_until_off(cluster):
    cluster.apply_group(manualPowerOn={"keepFor": "1m"})
    cluster.add_standalone_machine(boot_seconds=5)
    set_on(cluster)
    run_cli(cluster, "off m --for 1m")
    for _ in range(2):
        wait_for_power(cluster, "off", 720)
        cluster.run(240)
        press_button(cluster)
    cluster.run(900)
    until = Boot.read(cluster.slot()).since.replace(hour=10)
    assert (shown(cluster)[0], notifications(cluster)) == ("On", [])
    assert f"stays on until {until:%Y-%m-%dT%H:%M}" in shown(cluster)[1]
    assert "m is off" in run_cli(cluster, "off m --wait")


def test_nas_that_starts_five_minutes_after_each_shutdown_is_slowed_down_and_reported(cluster):
    cluster.add_standalone_machine(boot_seconds=5)
    boots, end = 0, cluster.seconds + 8 * HOUR
    while cluster.seconds < end:
        cluster.run(300)
        if cluster.power() == "off":
            press_button(cluster)
            boots += 1
    assert 3 < boots <= 7
    assert set(notifications(cluster)) == {"PowersOnByItself"}


def test_power_off_that_the_bmc_confirms_just_after_the_node_was_ready_shows_off(cluster):
    cluster.apply_group(nodeObjects="Keep")
    cluster.add_machine(slot=redfish_slot_spec("m"), boot_seconds=5, stop_seconds=3)
    set_on(cluster)
    run_cli(cluster, "auto m")
    cluster.until("the command", lambda: "off" in job_commands(cluster), 30, step=0.5)
    for status in ("False", "True"):
        cluster.set_node_condition("Ready", status)
        cluster.run(1)
    cluster.until("it is confirmed", lambda: Boot.read(cluster.slot()).command.succeeded, 30)
    for _ in range(8):
        cluster.run(5)
        assert (shown(cluster)[0], cluster.node().spec.unschedulable) == ("Off", True)


def test_outside_boot_keeps_a_machine_without_a_check_on_for_two_hours_despite_an_earlier_off(cluster):
    cluster.add_machine(boot_seconds=5)
    run_cli(cluster, "off m")
    cluster.run(5)
    press_button(cluster)
    assert f"a manual power-on, until {Boot.read(cluster.slot()).since:%Y-%m-%d}T11:00" in shown(cluster)[1]
    run_cli(cluster, "off m")
    wait_for_power(cluster, "off", 30)


def test_silence_neither_ends_the_request_of_an_outside_boot_nor_is_a_failure(cluster):
    cluster.add_machine(boot_seconds=5)
    press_button(cluster)
    cluster.set_behaviour("m", kubelet_hung=True)
    cluster.run(900)
    assert shown(cluster)[0] == "Off"
    cluster.set_behaviour("m", kubelet_hung=False)
    wait_for_status(cluster, "On", 60)
    assert "a manual power-on" in shown(cluster)[1]
    assert (job_commands(cluster), notifications(cluster)) == ([], [])
    assert "failed" not in [claim.phase for claim in cluster.claims()]


def test_boot_stores_who_caused_it_and_how_it_ended(cluster):
    cluster.add_machine(boot_seconds=5)
    set_on(cluster)
    run_cli(cluster, "off m --wait")
    boot = Boot.read(cluster.slot())
    assert (boot.state, boot.origin, boot.command.cause) == ("Off", "Operator", "Off")
    assert boot.woken_by.startswith("a user")
    assert boot.last_request == boot.woken_by
    assert boot.since <= boot.idle_since <= boot.command.at


def test_boot_of_a_power_test_does_not_delay_the_next_power_off(cluster):
    cluster.add_machine(slot=CHECK, boot_seconds=5)
    set_on(cluster)
    assert "passed" in run_cli(cluster, "power test m --yes")
    run_cli(cluster, "auto m")
    wait_for_power(cluster, "off", 240)
