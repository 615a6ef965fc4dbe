"""Text from users, nodes and devices stays plain in conditions, the CLI, the web UI and Home Assistant."""

from datetime import timedelta

import pytest
from virtual.cli import run_cli
from virtual.cluster import NAMESPACE
from virtual.views import doctor, machine_page, pool_snapshot

from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Group, NodeReclaim
from homelab_autoscaler.cli.program import for_terminal
from homelab_autoscaler.home_assistant.devices import DeviceReader
from homelab_autoscaler.slot.freeze import Freeze

pytestmark = pytest.mark.faults

TEXT = "first\x1b]0;x\x07\x9b2J\u202e\r\nFAKE [/red] <b>"


def reclaim(cluster):
    body = {"metadata": {"name": "m", "namespace": NAMESPACE}, "spec": {"slotRef": {"name": "m"}, "reason": TEXT}}
    cluster.client.create(NodeReclaim.from_json(body))


def freeze(cluster):
    frozen = Freeze(cluster.time.now() + timedelta(hours=1), reason=TEXT)
    cluster.annotate(cluster.get(Group, "pool"), {Freeze.annotation: frozen.serialize()})


def skip_window(cluster):
    exception = {"from": "2000-01-01", "to": "2099-01-01", "reason": TEXT}
    cluster.apply_schedule(schedule={"windows": [{"from": "00:00", "to": "23:00"}], "exceptions": [exception]})


def report_node_problem(cluster):
    ready = {"type": "Ready", "status": "False", "reason": TEXT, "message": TEXT}
    cluster.client.patch_status(cluster.get(CoreNode, "node-m", None), {"conditions": [ready]})


@pytest.mark.slow
@pytest.mark.parametrize("enter_text", [reclaim, freeze, skip_window, report_node_problem])
def test_text_with_escapes_and_newlines_is_shown_on_one_plain_line(cluster, enter_text):
    cluster.add_machine(boot_seconds=2)
    cluster.apply_schedule(schedule={"windows": [{"from": "00:00", "to": "23:59"}]})
    cluster.until("ready", lambda: [claim for claim in cluster.claims() if cluster.phase(claim) == "ready"])
    enter_text(cluster)
    cluster.run(5)

    commands = ("status", "status -o wide", "explain m -v", "schedule hours", "reclaim m --yes")
    devices = DeviceReader(cluster.settings, ()).read(pool_snapshot(cluster)).values()
    schedule = cluster.scheduled_machine().status
    shown = [
        *(run_cli(cluster, command) for command in commands),
        *doctor(cluster),
        machine_page(cluster).replace("\N{NO-BREAK SPACE}", " "),
        *(str(value) for device in devices for value in device.sensors.values()),
        *(entry.message for entry in (*cluster.slot().status.conditions, *schedule.conditions)),
        schedule.message,
        schedule.reclaim.reason if schedule.reclaim else "",
    ]
    lines = "\n".join(shown).split("\n")
    assert [line for line in lines if "first" in line and "FAKE [/red]" in line]
    assert [line for line in lines if not line.isprintable() or line.lstrip().startswith("FAKE")] == []


def test_terminal_output_keeps_its_lines_and_loses_other_control_characters():
    assert for_terminal("one\x1b[2J\r\ntwo\u202e!") == "one [2J \ntwo !"
