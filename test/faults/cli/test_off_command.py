"""`off` on virtual time."""

import re
from datetime import timedelta
from unittest.mock import Mock

import pytest
from virtual.cluster import NAMESPACE
from virtual.pending_pods import CAPACITY, create_pending_pod

from homelab_api.core import Pod
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.actions.errors import ActionError
from homelab_autoscaler.actions.modes import wake_until
from homelab_autoscaler.cli.commands.doctor import run_checks
from homelab_autoscaler.doctor.finding import CheckOutcome
from homelab_autoscaler.doctor.state import DoctorTarget, read_doctor_state
from homelab_autoscaler.slot.requests import StoredRequests, current_mode

pytestmark = pytest.mark.faults


@pytest.fixture(autouse=True)
def _machine(cluster):
    cluster.apply_group(wakeOnDemand={})
    cluster.add_machine(slot={"nodeCapacity": CAPACITY}, boot_seconds=3, stop_seconds=1)
    cluster.run(1)


@pytest.mark.usefixtures("berlin_time_zone")
def test_off_is_shown_until_the_mode_changes(cluster, cli):
    assert "m is set to off until" in cli("off", "--pool", "pool", "--for", "2h")
    record = StoredRequests.read(cluster.slot()).off
    shown = f"set to off by {record.by} until Wed 04 Mar 12:00 CET"
    cluster.run(1)
    assert shown in cli("status", "-o", "wide")
    explanation = cli("explain", "m")
    assert all(text in explanation for text in (shown, "Its mode returns to auto", "auto m"))
    state = read_doctor_state(cluster.client, cluster.clock, DoctorTarget((NAMESPACE,)))
    assert [entry.status for entry in run_checks(state) if "set to off" in entry.message] == [CheckOutcome.PASS]
    assert f"m is set to auto. Before, it was {shown} m stays off until" in cli("auto", "m")
    cluster.run(1)
    assert re.search(r"m Off auto \S+ not requested", cli("status"))


@pytest.mark.parametrize("is_running", [False, True])
def test_status_names_the_pods_and_the_schedule_that_off_blocks(cluster, cli, is_running):
    if is_running:
        cli("on", "m", "--wait")
    assert "nothing will wake m" in cli("off", "m", "--wait")
    create_pending_pod(cluster.client, "backup")
    create_pending_pod(cluster.client, "unfit", nodeSelector={"disk": "none"})
    cluster.apply_schedule(schedule={"windows": [{"from": "09:00", "to": "10:00"}]})
    cluster.run(10)
    cluster.restart()
    cluster.run(10)
    assert "requested by a schedule (hours), pod lab/backup, but the machine is set to off" in cli("status")
    cluster.client.delete(Pod, "backup", NAMESPACE)
    cluster.run(5)
    assert "requested by a schedule (hours), but" in cli("status")
    assert cluster.power() == "off"


def test_auto_names_the_pod_that_off_has_blocked(cluster, cli):
    cli("off", "m")
    create_pending_pod(cluster.client, "backup")
    cluster.run(10)
    assert "m is requested by pod lab/backup" in cli("auto", "m")
    cluster.until("on", lambda: cluster.slot().status.display_status == "On")


@pytest.mark.parametrize("command", ["on", "off"])
def test_interrupted_wait_says_that_the_mode_stays_and_how_to_end_it(cluster, cli, monkeypatch, command):
    if command == "off":
        cli("on", "m", "--wait")
    monkeypatch.setattr(cluster, "run", Mock(side_effect=KeyboardInterrupt))
    output = cli(command, "m", "--wait")
    assert "stopped waiting. The change stays in effect. To end it, run `homelab-autoscaler auto m`" in output
    assert current_mode(cluster.slot(), cluster.time.now()) == (command, None)


@pytest.mark.parametrize(
    ("earlier", "hours"), [([], 1), (["--for", "10m"], 1), (["--for", "3h"], 3), (["--wait"], None)], ids=str
)
def test_wake_never_shortens_on(cluster, cli, earlier, hours):
    now = cluster.time.now().replace(microsecond=0)
    if earlier:
        cli("on", "m", *earlier)
    wake_until(Actor(cluster.client, cluster.clock), cluster.slot(), now + timedelta(hours=1))
    assert current_mode(cluster.slot(), now) == ("on", hours and now + timedelta(hours=hours))


def test_wake_does_not_replace_off_that_was_set_after_the_slot_was_read(cluster, cli):
    slot, now = cluster.slot(), cluster.time.now()
    cli("off", "m")
    with pytest.raises(ActionError, match="m is set to off"):
        wake_until(Actor(cluster.client, cluster.clock), slot, now + timedelta(hours=1))
    assert current_mode(cluster.slot(), now) == ("off", None)
