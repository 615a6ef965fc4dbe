"""A connection wakes a machine, and only use keeps it on. See docs/design/wake-on-connection.md."""

from dataclasses import replace

import pytest
from virtual.cli import run_cli
from virtual.cluster import NAMESPACE
from virtual.connections import ADDRESS, TV, connection_slot_spec
from virtual.pending_pods import create_pending_pod
from virtual.people import log_in, log_out, notifications, press_button, set_on, shown, shut_down, wait_for_power
from virtual.queries import job_commands
from virtual.ups import LOW_BATTERY, UPS_SPEC

from homelab_api import names
from homelab_api.conditions import find_condition
from homelab_api.core import ConfigMap, CoreNode, Pod
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.connections.messages import REPORTS, TARGETS
from homelab_autoscaler.power.timetable import Task, Timetable
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.connection_record import ConnectionRecord

pytestmark = [pytest.mark.faults, pytest.mark.slow]

LAPTOP = "192.0.2.30"
LATE_EVENING = {"windows": [{"from": "22:00", "to": "23:00"}]}


def readiness(cluster):
    return find_condition(cluster.slot().status.conditions, "WakeOnConnectionReady")


def ignored(cluster):
    return {entry.connection.client: entry.cause for entry in ConnectionRecord.read(cluster.slot()).ignored}


def targets(cluster):
    return cluster.get(ConfigMap, TARGETS, names.WATCHER_NAMESPACE).data


def patch_spec(cluster, **spec):
    cluster.client.patch(Node, "m", NAMESPACE, MergePatch({"spec": spec}))


def test_connection_wakes_the_machine_for_one_idle_timeout(cluster, watcher):
    watcher.add_sleeping_machine()
    cluster.apply_schedule(schedule=LATE_EVENING)  # By default, it does not keep a standalone machine off.
    client = watcher.connect(name="tv.lan", patience=120)
    cluster.run(60)
    requester = f"a connection (tv.lan at {TV}, port 445)"
    assert client.is_connected
    assert (shown(cluster)[0], Boot.read(cluster.slot()).woken_by) == ("On", requester)
    assert [(entry.requester, entry.wakes) for entry in cluster.slot().status.requests] == [(requester, False)]
    cluster.run(480)
    assert cluster.power() == "up"
    wait_for_power(cluster, "off", 240)
    cluster.run(900)
    assert (job_commands(cluster), notifications(cluster)) == (["on", "off"], [])


@pytest.mark.exhaustive
def test_use_keeps_the_machine_on_after_a_connection(cluster, watcher):
    watcher.add_sleeping_machine()
    watcher.connect()
    log_in(cluster)
    cluster.run(1800)
    assert job_commands(cluster) == ["on"]
    log_out(cluster)
    wait_for_power(cluster, "off", 900)


@pytest.mark.exhaustive
@pytest.mark.parametrize("silent_seconds", [0, 900])
def test_mount_of_a_pod_keeps_the_machine_on_in_a_pool_without_wake_on_demand(cluster, watcher, silent_seconds):
    cluster.apply_group(wakeOnDemand=None)
    cluster.add_machine("base", create_slot=False, boot_seconds=1)
    cluster.press_power_button("base")
    watcher.add_sleeping_machine()
    volume = {"name": "data", "nfs": {"server": ADDRESS, "path": "/data"}}
    create_pending_pod(cluster.client, "backup", nodeName="node-base", volumes=[volume])
    watcher.connect()
    cluster.run(60)
    cluster.prober.silent.add("m")
    cluster.run(silent_seconds)
    cluster.prober.silent.clear()
    cluster.run(1800)
    assert job_commands(cluster) == ["on"]
    cluster.client.delete(Pod, "backup", NAMESPACE, grace_period=0)
    wait_for_power(cluster, "off", 900)


@pytest.mark.exhaustive
def test_machine_that_is_shut_down_after_a_connection_stays_off(cluster, watcher):
    watcher.add_sleeping_machine()
    watcher.connect()
    cluster.run(60)
    shut_down(cluster)
    cluster.run(900)
    assert (job_commands(cluster), shown(cluster)[0], notifications(cluster)) == (["on"], "Off", [])


def test_mount_wakes_the_machine_once_and_then_causes_no_writes(cluster, watcher):
    cluster.apply_group(wakeOnDemand={"idleTimeout": "1m"})
    watcher.add_machine(boot_seconds=20)
    set_on(cluster, "--for 1m")
    watcher.connect(client=LAPTOP, every=3)
    cluster.until("the mount is ignored", lambda: ignored(cluster), 1800, step=10)
    cluster.run(180)
    seen = cluster.writes()[-1].revision
    cluster.run(400)
    written = [write.name for write in cluster.writes(seen)]
    assert {"m", TARGETS}.isdisjoint(written)
    assert written.count(REPORTS) <= 7  # The watcher's heartbeats.
    assert (job_commands(cluster), ignored(cluster)) == (["on", "off"] * 2, {LAPTOP: "Repeated"})
    watcher.connect()
    wait_for_power(cluster, "up", 30)


@pytest.mark.exhaustive
def test_ignored_mount_wakes_nothing_after_restarts_of_the_watcher_and_the_operator(cluster, watcher):
    watcher.add_machine(boot_seconds=20)
    set_on(cluster, "--for 1m")
    watcher.connect(client=LAPTOP, every=3)
    cluster.until("the mount is ignored", lambda: ignored(cluster), 3600, step=10)
    for downtime in (10, 600):
        watcher.kill()
        cluster.run(downtime)
        cluster.restart()
        watcher.start()
        cluster.run(600)
    assert (job_commands(cluster), ignored(cluster)) == (["on", "off"] * 2, {LAPTOP: "Repeated"})


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("boots", "hours_on"),
    [
        ("restart connection restart", 2),
        ("connection restart", 1),
        ("connection connection connection restart", 1),
        ("connection connection connection", 0),
    ],
)
def test_connection_does_not_hide_that_a_machine_restarts_by_itself(cluster, watcher, boots, hours_on):
    cluster.apply_group(wakeOnDemand={"idleTimeout": "1m"})
    watcher.add_machine(boot_seconds=20)
    set_on(cluster, "--for 1m")
    for number, boot in enumerate(boots.split()):
        wait_for_power(cluster, "off", 600)
        watcher.wait_until_holding()
        if boot == "connection":
            watcher.connect(client=f"192.0.2.{30 + number}")
            wait_for_power(cluster, "up", 300)
        else:
            press_button(cluster)
    cluster.run(hours_on * 3500)
    assert cluster.power() == "up"
    wait_for_power(cluster, "off", 900)
    assert ("PowersOnByItself" in notifications(cluster)) == (hours_on > 1)


@pytest.mark.exhaustive
@pytest.mark.parametrize("has_use", [False, True])
def test_clients_take_turns_after_power_offs_only_if_they_use_the_machine(cluster, watcher, has_use):
    cluster.apply_group(wakeOnDemand={"idleTimeout": "1m"})
    watcher.add_machine(boot_seconds=20)
    set_on(cluster, "--for 1m")
    for client in (TV, LAPTOP):
        watcher.wait_until_holding()
        watcher.connect(client=client)
        wait_for_power(cluster, "up", 300)
        if has_use:
            log_in(cluster)
            cluster.run(300)
            log_out(cluster)
        wait_for_power(cluster, "off", 900)
    watcher.wait_until_holding()
    watcher.connect(client=TV)
    cluster.run(180)
    assert job_commands(cluster).count("on") == (4 if has_use else 3)


@pytest.mark.exhaustive
@pytest.mark.parametrize(("hours", "wakes"), [("9", 2), ("9,21", 2), ("21", 3)])
def test_use_gives_a_client_a_second_wake_unless_a_task_was_due(cluster, watcher, hours, wakes):
    cluster.apply_group(wakeOnDemand={"idleTimeout": "1m"})
    cluster.scripts.timetables["m"] = Timetable(tasks=(Task("backup", f"30 {hours} * * *"),))
    watcher.add_machine(boot_seconds=20)
    set_on(cluster, "--for 1m")
    watcher.wait_until_holding()
    cluster.apply_group(wakeOnDemand={"idleTimeout": "30m"})  # The check first answers after 09:30.
    watcher.connect()
    wait_for_power(cluster, "up", 300)
    log_in(cluster)
    cluster.run(3600)
    log_out(cluster)
    wait_for_power(cluster, "off", 1200)
    watcher.wait_until_holding()
    watcher.connect()
    cluster.run(180)
    assert job_commands(cluster).count("on") == wakes


@pytest.mark.exhaustive
def test_mount_does_not_undo_the_shutdown_of_a_person(cluster, watcher):
    watcher.add_machine(on=True, slot={"shutdownPodSpec": None, "activityCheck": None})
    watcher.connect(client=LAPTOP, every=3)
    cluster.run(30)
    shut_down(cluster)
    cluster.run(600)
    assert (job_commands(cluster), ignored(cluster)) == ([], {LAPTOP: "NotPoweredOff"})
    cluster.assembly = replace(cluster.assembly, has_watcher=False)
    cluster.restart()
    cluster.run(5)
    assert (ignored(cluster), readiness(cluster).reason) == ({}, "WatcherDisabled")


def cut_power(cluster):
    cluster.apply_group(ups=UPS_SPEC)
    cluster.ups.report(LOW_BATTERY)


OBSTACLES = {
    "off": lambda cluster: run_cli(cluster, "off m"),
    "freeze": lambda cluster: run_cli(cluster, "freeze pool --for 2h"),
    "power cut": cut_power,
    "closed window": lambda cluster: cluster.apply_schedule(schedule=LATE_EVENING, mode="Always"),
}


@pytest.mark.matrix(short=1)
@pytest.mark.parametrize("obstacle", OBSTACLES)
def test_connection_is_overruled_like_any_request(cluster, watcher, obstacle):
    watcher.add_sleeping_machine()
    OBSTACLES[obstacle](cluster)
    cluster.run(30)
    watcher.connect()
    cluster.run(30)
    assert [entry.source for entry in cluster.slot().status.requests] == ["Connection"]
    cluster.run(780)
    assert (job_commands(cluster), cluster.slot().status.requests) == ([], [])


@pytest.mark.exhaustive
def test_client_that_kept_trying_during_off_wakes_the_machine_afterwards(cluster, watcher):
    watcher.add_sleeping_machine()
    run_cli(cluster, "off m --for 30m")
    watcher.connect(every=120)
    cluster.run(1790)
    assert job_commands(cluster) == []
    wait_for_power(cluster, "up", 60)


@pytest.mark.exhaustive
def test_connection_while_the_operator_is_down_wakes_the_machine_when_it_returns(cluster, watcher):
    watcher.add_sleeping_machine()
    cluster.kill_operator()
    watcher.connect()
    cluster.run(120)
    cluster.restart()
    wait_for_power(cluster, "up", 60)


@pytest.mark.exhaustive
def test_connection_wakes_the_host_of_its_machine_first(cluster, watcher):
    cluster.add_standalone_machine("host", boot_seconds=20)
    watcher.add_sleeping_machine(slot={"dependsOn": ["host"]})
    watcher.connect()
    wait_for_power(cluster, "up", 120)
    assert cluster.power("host") == "up"


@pytest.mark.exhaustive
def test_request_for_a_machine_that_never_boots_ends(cluster, watcher):
    watcher.add_sleeping_machine(never_boots=True)
    watcher.connect()
    cluster.run(800)
    assert (cluster.slot().status.requests, set(job_commands(cluster))) == ([], {"on"})


@pytest.mark.exhaustive
def test_hourly_timer_causes_one_notification(cluster, watcher):
    watcher.add_sleeping_machine()
    watcher.connect(client=LAPTOP, name="mac.lan", every=3600)
    cluster.run(8 * 3600 - 60)
    assert notifications(cluster) == []
    cluster.run(3 * 3600)
    (message,) = [event.message for event in cluster.reported if event.reason == "FrequentWakes"]
    assert notifications(cluster) == ["FrequentWakes"]
    assert f"mac.lan at {LAPTOP}" in message
    assert "ignoreClients" in message


def test_condition_follows_the_watcher(cluster, watcher):
    watcher.add_machine()
    cluster.run(5)
    assert readiness(cluster).reason == "Watching"
    watcher.kill()
    cluster.run(200)
    assert (readiness(cluster).reason, shown(cluster)[0]) == ("WatcherNotRunning", "Off")
    assert cluster.condition(cluster.slot(), "Ready").status == "True"
    watcher.start()
    cluster.run(5)
    assert readiness(cluster).reason == "Watching"


def test_condition_names_the_helm_value_without_a_watcher(cluster):
    cluster.add_standalone_machine(slot=connection_slot_spec())
    cluster.run(5)
    assert "wakeOnConnection.enabled=true" in readiness(cluster).message


def test_watcher_loses_an_address_that_a_node_takes(cluster, watcher):
    watcher.add_machine()
    watcher.wait_until_holding()
    node = {"metadata": {"name": "new"}, "status": {"addresses": [{"type": "InternalIP", "address": ADDRESS}]}}
    cluster.client.create_json(CoreNode, node, None)
    cluster.run(5)
    assert (targets(cluster), watcher.is_holding(), readiness(cluster).reason) == ({}, False, "AddressOfNode")


def test_removed_setting_leaves_nothing_behind(cluster, watcher):
    watcher.add_machine()
    watcher.wait_until_holding()
    cluster.run(5)
    assert ConnectionRecord.annotation in cluster.slot().metadata.annotations
    patch_spec(cluster, wakeOnConnection=None)
    cluster.run(5)
    assert (targets(cluster), watcher.is_holding(), readiness(cluster)) == ({}, False, None)
    assert ConnectionRecord.annotation not in cluster.slot().metadata.annotations


def test_target_of_a_slot_that_vanished_while_the_operator_was_down_is_removed(cluster, watcher):
    watcher.add_machine()
    cluster.run(5)
    cluster.kill_operator()
    cluster.client.patch(Node, "m", NAMESPACE, MergePatch({"metadata": {"finalizers": None}}))
    cluster.client.delete(Node, "m", NAMESPACE)
    cluster.restart()
    cluster.run(5)
    assert targets(cluster) == {}


@pytest.mark.exhaustive
@pytest.mark.parametrize("name", [TARGETS, REPORTS])
def test_connection_wakes_after_a_config_map_was_deleted(cluster, watcher, name):
    watcher.add_sleeping_machine()
    cluster.client.delete(ConfigMap, name, names.WATCHER_NAMESPACE)
    cluster.run(500)
    watcher.connect()
    wait_for_power(cluster, "up", 30)
