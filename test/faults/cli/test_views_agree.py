"""The CLI, the web UI and Home Assistant describe a machine in the same way, on virtual time."""

import json
from dataclasses import replace
from datetime import timedelta

import pytest
from virtual.activity import ACTIVITY_CHECK

from homelab_api import names
from homelab_api.core import Pod
from homelab_api.v2alpha1 import Call, Group, NodeReclaim
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.actions.modes import change_requests
from homelab_autoscaler.home_assistant.devices import DeviceReader
from homelab_autoscaler.home_assistant.discovery import Topics, device_messages
from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
from homelab_autoscaler.settings import Settings
from homelab_autoscaler.slot.requests import UserRequest
from homelab_autoscaler.views.base import to_json
from homelab_autoscaler.views.detail import MachineDetailReader
from homelab_autoscaler.views.machine import find_machine
from homelab_autoscaler.views.operator import OperatorStatus
from homelab_autoscaler.views.snapshot import read_pool_snapshot
from homelab_autoscaler.web.rendering import render
from homelab_autoscaler.web.source import DataStatus

pytestmark = pytest.mark.faults


def read_views(cluster):
    """Return the machine's details in the web UI, and its sensors in Home Assistant."""
    snapshot = read_pool_snapshot(cluster.client, "lab", cluster.clock)
    snapshot = replace(snapshot, reclaims=tuple(cluster.client.list(NodeReclaim, "lab").items), unread=frozenset())
    reader = MachineDetailReader(cluster.client, cluster.clock, Settings(), ScheduleStateCache(), ())
    device = DeviceReader(Settings(), ()).read(replace(snapshot, jobs=()))["machine_lab_m"]
    topics = Topics("home", "homeassistant", "uid")
    sensors = json.loads(device_messages(topics, device, None)[topics.state(device.id)])
    return reader.read(find_machine(snapshot, "lab", "m"), snapshot), sensors


@pytest.mark.slow
def test_reclaim_and_return_is_not_shown_as_a_failure(cluster, cli):
    cluster.add_machine(
        boot_seconds=5, stop_seconds=1, slot={"killIfCommands": ["steam"], "activityCheck": ACTIVITY_CHECK}
    )
    cluster.claim_and_wait_until_ready(call=Call.MANUAL)
    cluster.annotate(cluster.node(), {names.ANNOTATION_RECLAIM_REQUESTED: "true"})
    cluster.run(30)
    assert cluster.get(Group, "pool").status.health == "healthy"
    cluster.client.delete(NodeReclaim, "m", "lab")
    cluster.until("off", lambda: cluster.slot().status.display_status == "Off", step=10)
    detail, sensors = read_views(cluster)
    data_status = DataStatus(True, (), (), OperatorStatus.RUNNING)
    page = render("machine", "page", detail, None, data_status, cluster.clock.now(), None)
    for text in (cli("status"), cli("explain", "m", "-v"), page, sensors["reason"], str(cluster.reported)):
        assert "fail" not in text.lower()
    assert "the owner reclaimed the machine" in page
    assert sensors["running"] is False


@pytest.mark.usefixtures("berlin_time_zone")
def test_all_views_list_overlapping_requests_with_their_ends(cluster, cli):
    cluster.add_machine(boot_seconds=5, stop_seconds=1)
    cluster.apply_group(wakeOnDemand={"idleTimeout": "5m"})
    cli("on", "m", "--until", "2026-03-04T10:00:00Z", "--wait")
    scripts = {"backup": UserRequest(cluster.clock.now() + timedelta(minutes=2), "cron")}
    actor = Actor(cluster.client, cluster.clock)
    change_requests(actor, cluster.slot(), lambda _, record: replace(record, scripts=scripts))
    cluster.create_pod("bare")
    cluster.run(10)

    def listed_requests(*texts):
        detail, sensors = read_views(cluster)
        data_status = DataStatus(True, (), (), OperatorStatus.RUNNING)
        page = render("machine", "page", detail, None, data_status, cluster.clock.now(), None)
        for output in (cli("explain", "m"), cli("status"), page.partition('id="requests"')[2], detail.machine.message):
            assert [text for text in texts if text not in output] == []
        requests = json.loads(cli("explain", "m", "-o", "json"))["requests"]
        assert requests == sensors["request_list"] == to_json(detail)["machine"]["requests"]
        assert sensors["requests"] == sum(not entry["overruledBy"] for entry in requests)
        return [(entry["source"], entry["until"], entry["wakes"]) for entry in requests]

    assert listed_requests(
        "a user", "a command (cron), until the command exits", "pod lab/bare, while it needs the machine"
    ) == [("Manual", "2026-03-04T10:00:00Z", True), ("Script", None, True), ("WakeOnDemand", None, True)]
    assert "until Wed 04 Mar 11:00 CET" in cli("explain", "m")

    cluster.client.delete(Pod, "bare", "lab", grace_period=0)
    cluster.run(10)
    *_, (_, until, wakes) = listed_requests("the idle timeout, until")
    assert (until[: len("2026-03-04T09:05")], wakes) == ("2026-03-04T09:05", False)
    assert "(keeps it on, but does not wake it)" in cli("explain", "m")

    cli("off", "m")
    cluster.run(10)
    assert listed_requests("a command (cron)", "the machine is set to off by") == [("Script", None, True)]


def test_status_sorts_numbers_in_names_by_value(cluster, cli):
    machines = ["rack", "rack-2", "rack-10"]
    for name in machines:
        cluster.add_machine(name)
    cluster.run(1)
    assert [machine["name"] for machine in json.loads(cli("status", "-o", "json"))["machines"]] == machines
