"""What `status` and `explain` print about wake on demand, the UPS and maintenance wake, on virtual time."""

import json
import re
from datetime import timedelta

import pytest
from virtual.pending_pods import create_pending_pod
from virtual.ups import BATTERY, LOW_BATTERY, MAINS, UNREACHABLE, UPS_SPEC

from homelab_api.core import CoreNode, Pod
from homelab_api.v2alpha1 import Call, Group
from homelab_autoscaler.doctor.features import check_wake_on_demand
from homelab_autoscaler.doctor.state import DoctorState, DoctorTarget
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.freeze import Freeze

pytestmark = [pytest.mark.faults, pytest.mark.usefixtures("berlin_time_zone")]


@pytest.fixture(autouse=True)
def _machine(cluster):
    cluster.add_machine(boot_seconds=5, stop_seconds=1)


def report(cluster, result, seconds=1):
    cluster.ups.report(result)
    cluster.run(seconds)


def test_pod_that_keeps_a_machine_on_is_named_and_then_the_release(cluster, cli):
    cluster.apply_group(wakeOnDemand={"idleTimeout": "5m"})
    cluster.run(1)
    assert "It stays off until it is requested." in cli("explain", "m")
    cluster.claim_and_wait_until_ready(call=Call.WAKE_ON_DEMAND)
    cluster.create_pod("bare")
    cluster.run(10)
    for output in (cli("status"), cli("explain", "m")):
        assert "lab/bare" in output
        assert "Cluster Autoscaler" not in output
    assert "Pod lab/bare has no controller. Fix: delete it" in cli("explain", "m")
    state = DoctorState(DoctorTarget(("lab",)), slots=(cluster.slot(),), claims=tuple(cluster.claims()))
    (finding,) = check_wake_on_demand(state)
    assert (finding.status, finding.subject) == ("WARN", "m")
    assert "Pod lab/bare has no controller. Fix: delete it" in finding.message
    cluster.client.delete(Pod, "bare", "lab", grace_period=0)
    cluster.run(10)
    assert "requested by the idle timeout, until Wed 04 Mar 10:05 CET" in cli("status", "-o", "wide")
    assert "Its idle timeout ends. It is then drained and powered off." in cli("explain", "m")
    assert json.loads(cli("status", "-o", "json"))["machines"][0]["idle"]["releaseAt"].startswith("2026-03-04T09:05")


@pytest.mark.parametrize("has_other_node", [False, pytest.param(True, marks=pytest.mark.exhaustive)])
def test_explain_names_the_fix_for_a_task_that_never_ends(cluster, cli, has_other_node):
    """Actions Runner Controller's listener has `restartPolicy: Never`, and belongs to an AutoscalingListener."""
    cluster.apply_group(wakeOnDemand={"idleTimeout": "20s"})
    if has_other_node:
        cluster.add_machine("base", create_slot=False, boot_seconds=1)
        cluster.press_power_button("base")
    cluster.claim_and_wait_until_ready(call=Call.WAKE_ON_DEMAND)
    owner = {"apiVersion": "actions.github.com/v1alpha1", "kind": "AutoscalingListener", "name": "ci", "uid": "1"}
    labels = {"app.kubernetes.io/component": "runner-scale-set-listener"}
    metadata = {"labels": labels, "ownerReferences": [owner | {"controller": True}]}
    create_pending_pod(cluster.client, "listener", metadata=metadata, restartPolicy="Never", nodeName="node-m")
    cluster.run(30)
    assert re.search("lab/listener.*never ends.*wakeOnDemand.ignorePods", cli("explain", "m"), re.DOTALL)
    cluster.apply_group(wakeOnDemand={"ignorePods": [{"labelSelector": {"matchLabels": labels}}]})
    cluster.until("off", lambda: cluster.power() == "off", within=90)


def test_times_are_local_for_people_and_utc_for_scripts(cluster, cli):
    cluster.claim_and_wait_until_ready(call=Call.MANUAL, expires_at=cluster.time.now() + timedelta(hours=1))
    cluster.annotate(cluster.get(Group, "pool"), {Freeze.annotation: "2026-03-04T12:00:00Z"})
    cluster.run(2)
    for output in (cli("status"), cli("explain", "m", "-v")):
        assert "Wed 04 Mar 11:00 CET" in output
        assert "Wed 04 Mar 13:00 CET" in output
        assert "2026-" not in output
    assert "until 2026-03-04T10:00:" in cli("status", "-o", "json")
    assert "CET" not in cli("explain", "m", "-o", "json")


def test_power_cut_is_shown_from_the_battery_until_the_resume(cluster, cli):
    cluster.apply_group(ups=UPS_SPEC)
    cluster.claim_and_wait_until_ready(call=Call.MANUAL)
    assert "UPS: on mains power, 100% charge" in cli("status")
    report(cluster, BATTERY, 30)
    assert "UPS: on battery, 90% charge" in cli("status")
    assert "The pool's machines will be powered off" in cli("explain", "m")
    cluster.until("off", lambda: cluster.slot().status.display_status == "Off", step=10)
    assert "requested by a user, but pool pool is in a power cut" in cli("status")
    report(cluster, UNREACHABLE)
    explanation = json.loads(cli("explain", "m", "-o", "json"))
    assert explanation["summary"].startswith("m is Off: requested by a user, but")
    commands = [action["command"].removeprefix("homelab-autoscaler ") for action in explanation["actions"]]
    assert commands == ["ups resume pool", "ups status", "auto m"]
    assert "UPS: unreachable" in cli("status")
    report(cluster, MAINS)
    assert "may start again" in cli("explain", "m")
    document = json.loads(cli("status", "-o", "json"))
    assert (document["pools"][0]["ups"]["state"], document["machines"][0]["shed"]) == ("Recovering", True)


def test_drain_names_the_ups_timeout_and_stops_when_power_returns(cluster, cli):
    cluster.apply_group(ups=UPS_SPEC)
    cluster.claim_and_wait_until_ready(call=Call.MANUAL)
    cluster.create_pod("db")
    cluster.run(3)
    cluster.create_pdb("db", {"app": "db"})
    report(cluster, LOW_BATTERY, 5)
    assert "(ups.drainTimeout of the pool, 30s)" in cli("explain", "m")
    report(cluster, MAINS, 10)
    assert "It stays on until the pool resumes" in cli("explain", "m")


def test_freeze_that_blocks_shedding_is_a_warning(cluster, cli):
    cluster.apply_group(ups=UPS_SPEC)
    cluster.claim_and_wait_until_ready()
    cluster.annotate(cluster.get(Group, "pool"), {Freeze.annotation: "2026-03-04T12:00:00Z"})
    report(cluster, BATTERY)
    for output in (cli("status"), cli("explain", "m")):
        assert "Its machines are not shut down" in output
        assert "The pool's machines will be powered off" not in output


def test_maintenance_wake_is_shown_before_during_and_after_its_end(cluster, cli):
    cluster.add_machine("second", boot_seconds=5)
    cluster.apply_group(maintenance={"afterOff": "5m", "duration": "5m"})
    cluster.run(5)
    assert "10:05 CET (in 4m55s): Its next maintenance wake is due" in cli("explain", "m")
    cluster.until("ready", lambda: cluster.slot().status.display_status == "On", step=10)
    assert "requested by a maintenance wake, until Wed 04 Mar 10:10 CET" in cli("status")
    assert "A maintenance wake is due, but waits because machine m is not off yet" in cli("explain", "second")
    cluster.client.patch(CoreNode, "node-m", None, MergePatch({"spec": {"unschedulable": True}}))
    cluster.run(330)
    assert "a maintenance wake (its node is cordoned), until" in cli("explain", "m")
    assert json.loads(cli("status", "-o", "json"))["machines"][0]["maintenance"]["extendedUntil"]
    cluster.press_power_button()
    # The extension does not wake the machine.
    cluster.until("silent", lambda: cluster.slot().status.display_status == "Off", within=120, step=10)
    assert "a maintenance wake (its node is cordoned), until" in cli("explain", "m")


def test_invalid_maintenance_window_is_shown_in_status(cluster, cli):
    cluster.apply_group(maintenance={"timezone": "Mars/Base"})
    cluster.run(1)
    assert 'spec.maintenance.timezone: "Mars/Base" is not a known time zone' in cli("status")


def test_maintenance_wake_keeps_its_own_end_when_a_user_claims_the_machine(cluster, cli):
    def wake():
        return json.loads(cli("status", "-o", "json"))["machines"][0]["maintenance"]

    cluster.apply_group(maintenance={"afterOff": "5m", "duration": "5m"})
    cluster.until("ready", lambda: cluster.slot().status.display_status == "On", step=10)
    ends_at = wake()["endsAt"]
    cli("on", "m", "--for", "2h")
    cluster.run(5)
    assert (wake()["running"], wake()["endsAt"]) == (True, ends_at)
    cluster.run(300)
    assert (wake()["running"], wake()["endsAt"]) == (False, None)
