"""The CLI, the web UI and Home Assistant describe a machine in the same way, on virtual time."""

import json
from dataclasses import replace

import pytest

from homelab_api import names
from homelab_api.v2alpha1 import Call, Group, NodeReclaim
from homelab_autoscaler.home_assistant.devices import DeviceReader
from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
from homelab_autoscaler.settings import Settings
from homelab_autoscaler.views.detail import MachineDetailReader
from homelab_autoscaler.views.machine import find_machine
from homelab_autoscaler.views.snapshot import read_pool_snapshot
from homelab_autoscaler.web.rendering import render

pytestmark = pytest.mark.faults


def read_views(cluster):
    """Return the machine's details in the web UI, and its sensors in Home Assistant."""
    snapshot = read_pool_snapshot(cluster.client, "lab", cluster.clock)
    snapshot = replace(snapshot, reclaims=tuple(cluster.client.list(NodeReclaim, "lab").items), unread=frozenset())
    reader = MachineDetailReader(cluster.client, cluster.clock, Settings(), ScheduleStateCache(), ())
    sensors = DeviceReader(Settings(), ()).read(replace(snapshot, jobs=(), pods=()))["machine_lab_m"].sensors
    return reader.read(find_machine(snapshot, "lab", "m"), snapshot), sensors


@pytest.mark.slow
def test_reclaim_and_return_is_not_shown_as_a_failure(cluster, cli):
    cluster.add_machine(boot_seconds=5, stop_seconds=1, slot={"killIfCommands": ["steam"]})
    cluster.claim_and_wait_until_ready(call=Call.MANUAL)
    cluster.annotate(cluster.node(), {names.ANNOTATION_RECLAIM_REQUESTED: "true"})
    cluster.run(30)
    assert cluster.get(Group, "pool").status.health == "healthy"
    cluster.client.delete(NodeReclaim, "m", "lab")
    cluster.until("off", lambda: cluster.slot().status.display_status == "Off", step=10)
    detail, sensors = read_views(cluster)
    data_status = {"leading": True, "left_out": (), "stale": ()}
    page = render("machine", "page", detail, None, data_status, cluster.clock.now(), None)
    for text in (cli("status"), cli("explain", "m", "-v"), page, sensors["reason"], str(cluster.reported)):
        assert "fail" not in text.lower()
    assert "the owner reclaimed the machine" in page
    assert (detail.machine.power, sensors["running"]) == ("off", False)


def test_status_sorts_numbers_in_names_by_value(cluster, cli):
    machines = ["rack", "rack-2", "rack-10"]
    for name in machines:
        cluster.add_machine(name)
    cluster.run(1)
    assert [machine["name"] for machine in json.loads(cli("status", "-o", "json"))["machines"]] == machines
