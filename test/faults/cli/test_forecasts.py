"""No command promises what the operator will not do, and none erases a setting without saying so."""

import json
import re
from dataclasses import replace
from datetime import timedelta

import pytest
from virtual.cli import run_cli
from virtual.cluster import NAMESPACE
from virtual.pending_pods import CAPACITY, create_pending_pod

from homelab_api.core import CoreNode, Lease, Pod
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.home_assistant.commands import Command, CommandRunner
from homelab_autoscaler.home_assistant.devices import Control, DeviceReader
from homelab_autoscaler.install.permissions import LEADER_LEASE
from homelab_autoscaler.lifecycle.guards import table
from homelab_autoscaler.lifecycle.guards.base import Delay
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.views.outlook import Outlook
from homelab_autoscaler.views.snapshot import read_pool_snapshot

pytestmark = pytest.mark.faults

PROMISE = re.compile(r"will be|\bm (reclaimed|returned|is ready|is off)|immediately|powers it on|idle timeout ends")
EVENING = {"windows": [{"from": "20:00", "to": "21:00"}]}


def stop_operator(cluster):
    cluster.kill_operator()
    cluster.client.patch(Lease, LEADER_LEASE, NAMESPACE, MergePatch({"spec": {"leaseDurationSeconds": 1}}))
    cluster.run(30)
    return "the operator is not running"


def delete_lease(cluster):
    cluster.kill_operator()
    cluster.client.delete(Lease, LEADER_LEASE, NAMESPACE)
    return "no running operator was found"


def forbid_lease(cluster):
    forbid(cluster, "/leases")
    return "you may not read the Lease"


def freeze(cluster):
    run_cli(cluster, "freeze pool --for 1h")
    cluster.run(2)
    return "pool pool is frozen|until the freeze ends"


def forbid(cluster, path):
    denial = json.dumps({"kind": "Status", "code": 403, "reason": "Forbidden", "message": "forbidden"}).encode()
    cluster.client.transport.interceptor = lambda _, target: (403, denial) if path in target else None


def boot(cluster, **machine):
    cluster.add_machine(boot_seconds=3, **machine)
    run_cli(cluster, "on m --wait")


def devices(cluster):
    reader = DeviceReader(cluster.settings, set(Control), offers_off=True)
    return reader.read(read_pool_snapshot(cluster.client, NAMESPACE, cluster.clock))


def home_assistant_mode(cluster, mode):
    device, now = devices(cluster)["machine_lab_m"], cluster.clock.monotonic()
    command = Command.parse(device, Control.MODE, mode.encode(), retained=False, received_at=now)
    return CommandRunner(Actor(cluster.client, cluster.clock), timedelta(hours=1)).run(command)


def assert_promises_nothing(output, cause):
    assert re.search(cause, output), output
    assert not PROMISE.search(output), output


@pytest.mark.parametrize("block", [stop_operator, delete_lease, forbid_lease, freeze])
def test_no_power_on_is_promised(cluster, block):
    cluster.add_machine()
    cluster.apply_schedule(schedule=EVENING)
    cluster.run(3)
    cause = block(cluster)
    for command in ("wake m", "schedule m --extend 30m", "schedule m", "auto m", "on m --for 10m", "explain m"):
        assert_promises_nothing(run_cli(cluster, command), cause)
    run_cli(cluster, "auto m")
    assert_promises_nothing(home_assistant_mode(cluster, "on"), cause)
    cluster.run(20)
    assert cluster.commands() == (["on"] if block is forbid_lease else [])


@pytest.mark.parametrize("block", [stop_operator, freeze])
def test_no_power_off_and_no_time_for_it_is_promised(cluster, block):
    cluster.apply_group(wakeOnDemand={})
    boot(cluster)
    cluster.apply_schedule(schedule={"windows": [{"from": "09:00", "to": "10:00"}]})
    cluster.run(3)
    cause = block(cluster)
    for command in ("auto m", "schedule m --skip", "off m", "off m --force --timeout 3s", "explain m"):
        assert_promises_nothing(run_cli(cluster, command), cause)
    assert cluster.commands() == ["on"]


@pytest.mark.parametrize("block", [stop_operator, freeze])
def test_idle_timeout_is_not_shown_if_it_has_no_effect(cluster, block):
    cluster.apply_group(wakeOnDemand={})
    cluster.add_machine(boot_seconds=3, slot={"nodeCapacity": CAPACITY})
    create_pending_pod(cluster.client, "work")
    cluster.run(30)
    cluster.client.delete(Pod, "work", NAMESPACE)
    cluster.until("idle", lambda: "idle timeout ends" in run_cli(cluster, "explain m"), 300, step=30)
    cause = block(cluster)
    assert_promises_nothing(run_cli(cluster, "explain m"), cause)
    assert json.loads(run_cli(cluster, "status -o json"))["machines"][0]["idle"] is None


def test_stopped_operator_stores_a_reclaim_and_a_freeze_for_later(cluster):
    boot(cluster)
    cause = stop_operator(cluster)
    reclaim = run_cli(cluster, "reclaim m --yes")
    assert "the reclaim of m is stored" in reclaim
    assert "A reclaim also ends its mode on" in reclaim
    outputs = [run_cli(cluster, command) for command in ("return m", "freeze --for 1h", "unfreeze", "power test m")]
    for output in (reclaim, *outputs):
        assert_promises_nothing(output, cause)


def test_status_that_a_stopped_operator_left_behind_is_not_current(cluster):
    cluster.add_machine(boot_seconds=3)
    cluster.run(3)
    cause = stop_operator(cluster)
    cluster.press_power_button()
    cluster.run(20)
    assert f"this is the last reported status, because {cause}" in run_cli(cluster, "status")
    assert run_cli(cluster, "explain m").startswith("m was last reported as Off.")
    assert "Error: timed out" in run_cli(cluster, "off m --timeout 3s")
    sensors = devices(cluster)["machine_lab_m"].sensors
    assert (sensors["status"], sensors["operator"], sensors["running"]) == (None, False, True)


def test_user_who_may_not_read_nodes_is_told_about_a_protected_node(cluster):
    boot(cluster)
    forbid(cluster, "/api/v1/nodes")
    assert Outlook.read(cluster.client, cluster.clock, cluster.slot()).after_off().text.endswith("and powered off")
    cluster.client.transport.interceptor = lambda *_: None
    labels = {"node-role.kubernetes.io/control-plane": ""}
    cluster.client.patch(CoreNode, "node-m", None, MergePatch({"metadata": {"labels": labels}}))
    cluster.run(3)
    forbid(cluster, "/api/v1/nodes")
    for command in ("off m", "off m --force", "reclaim m --yes"):
        assert_promises_nothing(run_cli(cluster, command), "is a control plane node")
    cluster.run(60)
    assert cluster.commands() == ["on"]


def test_node_that_runs_the_operator_is_not_promised_a_power_off(cluster):
    boot(cluster)
    cluster.assembly = replace(cluster.assembly, own_node="node-m")
    cluster.restart()
    cluster.run(3)
    assert "left on, because node node-m runs the operator" in run_cli(cluster, "explain m")
    assert_promises_nothing(run_cli(cluster, "off m"), "Move the operator to another node")


def reads_the_slot(inputs):
    return Delay("Backup", "a backup is running") if "backup" in inputs.snapshot.slot.metadata.labels else None


def needs_the_operator(inputs):
    return reads_the_slot(inputs) if inputs.operator.started_at else None


@pytest.mark.parametrize(("mode", "operations"), [("on", table.STARTUP), ("off", table.SHUTDOWN)])
@pytest.mark.parametrize(("check", "result"), [(reads_the_slot, table.WAITS), (needs_the_operator, table.UNTOUCHED)])
def test_new_guard_needs_only_its_row_to_be_forecast(cluster, monkeypatch, mode, operations, check, result):
    monkeypatch.setattr(table, "GUARDS", (*table.GUARDS, table.Guard("A backup", check, result, result, operations)))
    (boot if mode == "off" else type(cluster).add_machine)(cluster)
    cluster.client.patch(Node, "m", NAMESPACE, MergePatch({"metadata": {"labels": {"backup": ""}}}))
    cluster.run(3)
    commands, outlook = cluster.commands(), Outlook.read(cluster.client, cluster.clock, cluster.slot())
    in_form = outlook.after_on() if mode == "on" else outlook.after_off()
    for output in (in_form.text, home_assistant_mode(cluster, mode), run_cli(cluster, f"{mode} m")):
        assert_promises_nothing(output, "a backup is running")
    cluster.run(30)
    assert cluster.commands() == commands


def test_schedule_does_not_promise_to_wake_a_machine_that_is_set_to_off(cluster):
    cluster.add_machine()
    cluster.apply_schedule(schedule=EVENING)
    cluster.run(3)
    run_cli(cluster, "off m")
    assert_promises_nothing(
        run_cli(cluster, "schedule m --extend 1h"), "m is not powered on: the machine is set to off"
    )


def test_override_of_a_schedule_names_the_one_that_it_replaces(cluster):
    cluster.add_machine()
    cluster.apply_schedule(schedule=EVENING)
    cluster.run(3)
    assert "replaces" not in run_cli(cluster, "schedule m --skip")
    assert re.search(r"this replaces the skip until .*, so the normal", run_cli(cluster, "schedule m --extend 30m"))
    assert "replaces" not in run_cli(cluster, "schedule m --extend 30m")
    assert "this replaces the extension until" in run_cli(cluster, "schedule m --skip -o json")
    assert "Before, it was kept closed until" in run_cli(cluster, "schedule m --follow")


def test_freeze_and_reclaim_name_the_setting_that_they_end(cluster):
    boot(cluster)
    run_cli(cluster, "freeze pool --for 5h --reason rewiring")
    assert re.search("Before, it was frozen until .*: rewiring", run_cli(cluster, "freeze pool --for 1h"))
    assert "m reclaimed, which ends its mode on" in run_cli(cluster, "reclaim m --yes")


def test_machine_stays_off_in_the_status_until_its_startup_may_follow_a_power_off(cluster):
    cluster.add_standalone_machine(boot_seconds=3, slot={"activityCheck": None})
    run_cli(cluster, "on m --wait")
    run_cli(cluster, "off m")
    cluster.until("Off", lambda: cluster.slot().status.display_status == "Off")
    run_cli(cluster, "on m")
    cluster.run(30)
    assert cluster.commands() == ["on", "off"]
    assert "m is Off: it has just been powered off, so its startup waits until" in run_cli(cluster, "explain m")
    cluster.until("On", lambda: cluster.slot().status.display_status == "On")


def test_node_that_is_ready_before_its_record_shows_it_is_not_called_silent(cluster):
    cluster.add_machine(boot_seconds=20)
    run_cli(cluster, "on m")
    cluster.run(10)
    cluster.kill_operator()  # Its Lease is still held.
    cluster.run(30)
    forecast = Outlook.read(cluster.client, cluster.clock, cluster.slot()).after_off()
    assert ("does not respond" in forecast.text, forecast.removes_pods) == (False, True)
