"""What `doctor`, `explain`, `status` and the web UI show about the connections that wake a machine."""

import json
import re
from dataclasses import replace
from html import unescape

import pytest
from virtual.cli import run_cli
from virtual.cluster import NAMESPACE
from virtual.connections import ADDRESS, TV, connection_slot_spec
from virtual.people import set_on, shut_down, wait_for_status
from virtual.ups import BATTERY, LOW_BATTERY, UPS_SPEC
from virtual.views import doctor, machine_page, web_detail

from homelab_api.v2alpha1 import Node
from homelab_autoscaler.cli.connection import CUSTOM_RESOURCES
from homelab_autoscaler.doctor.report import Report
from homelab_autoscaler.doctor.state import DoctorTarget
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.connection_record import ConnectionRecord
from homelab_autoscaler.views.base import to_json

pytestmark = [pytest.mark.faults, pytest.mark.slow]

LAPTOP = "192.0.2.30"
CAVEAT = "person behind an ignored address and port cannot wake .* automount, or let a monitor check another port"


def findings(cluster):
    return "\n".join(line for line in doctor(cluster) if "WakeOnConnection" in line)


def explained(cluster):
    """Return the JSON of `explain`, which must agree with that of the web UI."""
    printed, served = json.loads(run_cli(cluster, "explain m -o json")), to_json(web_detail(cluster).explanation)
    assert all(printed[key] == served[key] for key in ("wokenBy", "wokenAt", "wakeOnConnection"))
    return printed


def ignored(cluster):
    clients = explained(cluster)["wakeOnConnection"]["ignoredClients"]
    return [(client["address"], client["name"], client["port"], client["cause"]) for client in clients]


def assert_shown(cluster, pattern):
    for text in (run_cli(cluster, "explain m"), unescape(re.sub("<[^>]+>", "", machine_page(cluster)))):
        assert re.search(pattern, text, re.DOTALL), text


def wait_until_ignored(cluster):
    cluster.until("a client is ignored", lambda: ConnectionRecord.read(cluster.slot()).ignored, 1800, step=10)


def test_views_show_the_ports_and_then_who_woke_the_machine(cluster, watcher):
    watcher.add_sleeping_machine(slot=connection_slot_spec(22, 445, 8096))
    assert re.fullmatch(f"PASS .* 8096 of {ADDRESS} wakes the machine. The watcher runs on .*", findings(cluster))
    assert "not requested; a connection to port 22, 445 or 8096 wakes it" in run_cli(cluster, "status")
    assert_shown(cluster, "stays off until it is requested, for example by a connection to port 22")
    assert (explained(cluster)["wokenBy"], ignored(cluster)) == (None, [])

    client = watcher.connect(patience=120)
    cluster.run(60)
    assert client.is_connected
    assert explained(cluster)["wokenBy"] == f"a connection ({TV}, port 445)"
    name_client(cluster, "tv.lan")  # As after a slow lookup.
    assert_shown(cluster, rf"Last woken.*by a connection \(tv.lan at {TV}, port 445\)")


def name_client(cluster, name):
    record = ConnectionRecord.read(cluster.slot())

    body = json.loads(replace(record, echoes=(record.request.connection,)).serialize())
    body["request"]["connection"]["name"] = body["echoes"][0]["name"] = name
    patch = {"metadata": {"annotations": {ConnectionRecord.annotation: json.dumps(body)}}}
    cluster.client.patch(Node, "m", NAMESPACE, MergePatch(patch))
    cluster.run(2)


@pytest.mark.exhaustive
def test_name_with_markup_in_an_edited_record_is_not_shown(cluster, watcher):
    watcher.add_sleeping_machine()
    watcher.connect(patience=120)
    cluster.run(60)
    for name in ("<b>odd</b>", "[red]odd", "`odd`", "\x1b[2Jodd", "::1%`odd`"):
        name_client(cluster, name)
        shown = run_cli(cluster, "explain m") + run_cli(cluster, "status") + machine_page(cluster) + findings(cluster)
        assert "odd" not in shown
        assert ignored(cluster) == [(TV, None, 445, "IgnoredNextTime")]


def test_mount_is_announced_then_shown_as_ignored_and_left_out_of_the_report(cluster, watcher):
    cluster.apply_group(wakeOnDemand={"idleTimeout": "1m"})
    watcher.add_machine(boot_seconds=20, slot=connection_slot_spec(ignoreClients=["192.0.2.128/28"]))
    set_on(cluster, "--for 1m")
    assert explained(cluster)["wokenBy"].startswith("a user")
    listed = ("192.0.2.128/28", None, None, "IgnoreClients")
    wait_for_status(cluster, "Off", 600)
    watcher.connect(client=LAPTOP, name="annas-laptop.lan", every=3)
    wait_for_status(cluster, "On", 300)

    assert ignored(cluster) == [(LAPTOP, "annas-laptop.lan", 445, "IgnoredNextTime"), listed]
    assert re.search(f"WARN .*{LAPTOP}, port 445, .* will be ignored.*{CAVEAT}", findings(cluster))
    report_while_on = bug_report(cluster)
    wait_until_ignored(cluster)

    assert ignored(cluster) == [(LAPTOP, "annas-laptop.lan", 445, "Repeated"), listed]
    assert_shown(cluster, f"annas-laptop.lan at {LAPTOP}, port 445, is ignored.*128/28 is ignored.*{CAVEAT}")
    assert re.search(f"PASS .*ignoreClients.*\nWARN .*{LAPTOP}.* an earlier one.*{CAVEAT}", findings(cluster))
    for report in (report_while_on, bug_report(cluster)):
        assert not re.findall(f".*(?:annas|{LAPTOP}|192.0.2.128).*", report)
        assert f"host: {ADDRESS}" in report
        assert "a connection ([redacted], port 445)" in report


def bug_report(cluster):
    report = Report([], "\n".join([*doctor(cluster), *(event.message for event in cluster.reported)]))
    report.collect(cluster.client, cluster.clock, DoctorTarget((NAMESPACE,)), CUSTOM_RESOURCES)
    return report.render()


@pytest.mark.exhaustive
def test_report_omits_a_client_that_wakes_the_machine_too_often(cluster, watcher):
    cluster.apply_group(wakeOnDemand={"idleTimeout": "1m"})
    watcher.add_sleeping_machine()
    watcher.connect(client=LAPTOP, name="annas-laptop.lan", every=2 * 3600)
    cluster.until("the notification", lambda: "FrequentWakes" in cluster.reasons(), 24 * 3600, step=600)

    report = bug_report(cluster)

    assert "[redacted] has woken m" in report
    assert not re.findall(f".*(?:annas|{LAPTOP}).*", report)


@pytest.mark.exhaustive
def test_client_is_shown_as_ignored_after_the_shutdown_of_a_person(cluster, watcher):
    watcher.add_machine(on=True, slot={"shutdownPodSpec": None, "activityCheck": None})
    watcher.connect(client=LAPTOP, every=3)
    cluster.run(30)
    shut_down(cluster)
    wait_until_ignored(cluster)

    assert ignored(cluster) == [(LAPTOP, None, 445, "NotPoweredOff")]
    assert_shown(cluster, f"went off without a command from the operator.*{CAVEAT}")


def report_ups(cluster, reading):
    cluster.apply_group(ups=UPS_SPEC)
    cluster.ups.report(reading)


def close_window(cluster, mode):
    cluster.apply_schedule(schedule={"windows": [{"from": "22:00", "to": "23:00"}]}, mode=mode)


# What a user or the world does, and the cause and the fix that `doctor` must name.
OBSTACLES = {
    "off": (lambda cluster: run_cli(cluster, "off m"), "set to off.*auto m"),
    "freeze": (lambda cluster: run_cli(cluster, "freeze pool --for 2h"), "frozen until.*unfreeze pool"),
    "battery": (lambda cluster: report_ups(cluster, BATTERY), "battery.*ups status"),
    "power cut": (lambda cluster: report_ups(cluster, LOW_BATTERY), "power cut.*ups status"),
    "closed window": (lambda cluster: close_window(cluster, "Always"), "outside its window.*OnDemandOutsideWindows"),
    "on demand": (lambda cluster: close_window(cluster, "OnDemandOutsideWindows"), ""),
}


@pytest.mark.exhaustive
@pytest.mark.parametrize("obstacle", OBSTACLES)
def test_doctor_predicts_whether_a_connection_wakes_the_machine(cluster, watcher, obstacle):
    cause, expected = OBSTACLES[obstacle]
    watcher.add_sleeping_machine()
    cause(cluster)
    cluster.run(30)

    assert re.match(f"WARN .* does not wake .*{expected}" if expected else "PASS", findings(cluster))
    assert bool(explained(cluster)["wakeOnConnection"]["blockedBy"]) == bool(expected)
    assert ("wakes it" in run_cli(cluster, "status")) != bool(expected)
    watcher.connect()
    cluster.run(40)
    assert cluster.power() == ("off" if expected else "up")


def test_doctor_names_a_missing_watcher_once_and_warns_about_a_local_name(cluster):
    spec = connection_slot_spec()
    cluster.add_standalone_machine(slot=spec | {"probe": spec["probe"] | {"aliases": ["nas.local"]}})
    cluster.add_standalone_machine("other")
    cluster.run(5)

    failure, warning = findings(cluster).splitlines()

    assert re.match("FAIL .* because the watcher is not installed. Set .* wakeOnConnection.enabled=true.$", failure)
    assert re.match("WARN .* nas.local does not resolve .* use the IP address", warning)
    assert re.search("SKIP WakeOnConnection .* init other --wake-ports", str(doctor(cluster, "other")))
    assert_shown(cluster, "wakeOnConnection.enabled=true.*port 445 does not wake the machine now")
    assert "Wake on connection" not in run_cli(cluster, "explain other")
