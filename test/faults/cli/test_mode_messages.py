"""`on`, `off`, `auto` and `status` describe the machine as it is, also if several things apply at once."""

from datetime import timedelta

import pytest
from virtual.pending_pods import CAPACITY, create_pending_pod
from virtual.ups import BATTERY, UPS_SPEC

from homelab_api.v2alpha1 import Call, Group
from homelab_autoscaler.actions import freezes, reclaims
from homelab_autoscaler.actions.base import Actor

pytestmark = pytest.mark.faults


def make_unusable(cluster):
    cluster.simulated_machine("m").kubelet.agent.set_ready(ready=False)
    cluster.until("Problem", lambda: cluster.slot().status.display_status == "Problem")


def test_auto_reports_a_machine_without_a_check_as_off_if_it_is_off(cluster, cli):
    cluster.add_standalone_machine(slot={"activityCheck": None})
    cluster.run(60)
    assert cli("auto", "m", "--wait").endswith("m is off")


def test_auto_names_the_power_cut_that_keeps_a_requested_machine_off(cluster, cli):
    cluster.apply_group(wakeOnDemand={}, ups=UPS_SPEC)
    cluster.add_machine(slot={"nodeCapacity": CAPACITY})
    cluster.ups.report(BATTERY)
    cluster.run(30)
    create_pending_pod(cluster.client, "work")
    assert "battery" in cli("auto", "m")


def test_on_promises_no_power_on_for_a_machine_with_a_problem(cluster, cli):
    cluster.add_machine(boot_seconds=3)
    cluster.claim_and_wait_until_ready(call=Call.MANUAL)
    make_unusable(cluster)
    assert cli("on", "m").endswith("unless it is running")


def test_off_does_not_call_a_machine_reclaimed_just_after_its_return(cluster, cli):
    cluster.add_machine(on=True)
    user = Actor(cluster.client, cluster.clock)
    reclaims.reclaim(user, cluster.slot())
    cluster.run(5)
    cluster.kill_operator()
    reclaims.return_machine(user, cluster.slot())
    assert "reclaimed" not in cli("off", "m")


def test_freeze_does_not_hide_the_reason_for_a_problem(cluster, cli):
    cluster.add_machine(boot_seconds=3)
    cli("on", "m", "--wait")
    freezes.freeze(
        Actor(cluster.client, cluster.clock),
        cluster.get(Group, cluster.slot().group),
        cluster.time.now() + timedelta(hours=1),
    )
    cli("auto", "m")
    make_unusable(cluster)
    assert "Ready" in cli("status")


def test_closed_schedule_does_not_hide_a_power_cut(cluster, cli):
    cluster.apply_group(ups=UPS_SPEC)
    cluster.add_machine()
    cluster.apply_schedule(schedule={"windows": [{"from": "20:00", "to": "21:00"}]})
    cluster.run(5)
    assert "20:00" in cli("status")
    cluster.ups.report(BATTERY)
    cluster.run(30)
    assert "battery" in cli("status").partition("MESSAGE")[2]


def test_empty_pool_name_does_not_replace_the_named_machine(cluster, cli):
    cluster.add_machine()
    assert "m is set to on" in cli("on", "m", "--pool", "")


def test_off_names_the_pod_whose_request_it_overrules(cluster, cli):
    cluster.apply_group(wakeOnDemand={})
    cluster.add_machine(slot={"nodeCapacity": CAPACITY}, boot_seconds=3)
    create_pending_pod(cluster.client, "work")
    cluster.run(30)
    assert "this overrules the request of pod lab/work" in cli("off", "m")
