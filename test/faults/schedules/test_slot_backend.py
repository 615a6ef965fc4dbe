"""Schedules with the slot backend, covering each rule of the schedule decision table.

Runs on virtual time, starting at 09:00 UTC. See docs/design/schedules.md.
"""

import json
from datetime import timedelta

import pytest
from virtual.cluster import run_sync
from virtual.request_hooks import RequestHook

from homelab_api import names
from homelab_api.core import CoreNode, Lease
from homelab_api.fivespot.v1beta1 import FINALIZER, ScheduledMachine
from homelab_api.meta import format_time
from homelab_api.names import ANNOTATION_SCALE_DOWN_DISABLED
from homelab_api.v2alpha1 import Call, Node, NodeReclaim
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults

CAPI_RESOURCE = {"apiVersion": "k0smotron.io/v1beta1", "kind": "Part", "spec": {}}
CAPI_SCHEDULE = {
    "metadata": {"name": "racked"},
    "spec": {
        "schedule": {"daysOfWeek": ["mon-sun"], "hoursOfDay": ["20"]},
        "clusterName": "home",
        "bootstrapSpec": CAPI_RESOURCE,
        "infrastructureSpec": CAPI_RESOURCE,
    },
}


@pytest.fixture
def workstation(cluster):
    """A machine scheduled from 09:05 to 09:20, with a grace period and drain timeout of one minute each."""
    cluster.add_machine()
    cluster.apply_schedule(gracefulShutdownTimeout="1m", nodeDrainTimeout="1m")
    cluster.run(5)
    return cluster


@pytest.fixture
def active_workstation(workstation):
    """The `workstation` cluster with its window open and its machine ready."""
    workstation.advance_to("09:05")
    workstation.until("in service", lambda: [str(claim.phase) for claim in active_claims(workstation)] == ["ready"])
    workstation.run(1)
    return workstation


def phase(cluster, name="hours"):
    return str(cluster.scheduled_machine(name).status.phase)


def condition_state(cluster, condition_type="Scheduled", name="hours"):
    """Return (status, reason) of a schedule's condition, or None."""
    found = next(
        (entry for entry in cluster.scheduled_machine(name).status.conditions if entry.type == condition_type), None
    )
    return found and (found.status, found.reason)


def is_ready(cluster):
    status, _ = condition_state(cluster, "Ready")
    return status == "True"


def active_claims(cluster):
    return [claim for claim in cluster.claims() if claim.wants_machine]


@pytest.mark.slow
@pytest.mark.parametrize("jump_to", ["09:06", "09:19"])
def test_clock_jump_into_window_creates_claim_after_next_api_response(workstation, jump_to):
    """The clock jumps forward, as after a suspend, so the operator's timers are no longer accurate."""
    cluster = workstation
    hour, _, minute = jump_to.partition(":")
    cluster.time.set(cluster.time.now().replace(hour=int(hour), minute=int(minute)))
    # Any API response carries the server time, for example a Lease renewal.
    cluster.operator.client.get(Node, "m", "lab")
    cluster.run(15)
    assert [str(claim.spec.request.call) for claim in active_claims(cluster)] == ["Schedule"]


def test_older_of_two_schedules_owns_slot_until_it_is_deleted(workstation):
    cluster = workstation
    cluster.apply_schedule("other", schedule={"windows": [{"from": "09:00", "to": "10:00"}]})
    cluster.run(10)
    assert condition_state(cluster, "MachineReady", "other") == ("False", "SlotTaken")
    assert cluster.commands() == []
    cluster.client.delete(type(cluster.scheduled_machine()), "hours", "lab")
    cluster.until("active", lambda: phase(cluster, "other") == "Active")


@pytest.mark.exhaustive
def test_kill_switch_has_no_effect_when_schedule_does_not_own_slot(active_workstation):
    cluster = active_workstation
    cluster.apply_schedule("other", killSwitch=True)
    cluster.run(10)
    assert phase(cluster, "other") == "Terminated"
    assert active_claims(cluster)
    assert cluster.commands() == ["on"]


def test_unclaimable_slot_is_reported_and_claimed_once_fixed(cluster):
    cluster.add_machine("other")
    cluster.run(2)
    cluster.add_machine(slot={"kubernetesNodeName": "node-other"})
    cluster.apply_schedule(schedule={"windows": [{"from": "09:00", "to": "10:00"}]})
    cluster.run(10)
    assert condition_state(cluster, "MachineReady") == ("False", "InvalidSlot")
    assert cluster.commands() == []
    cluster.client.patch(Node, "m", "lab", MergePatch({"spec": {"kubernetesNodeName": "node-m"}}))
    cluster.until("active", lambda: phase(cluster) == "Active")


FORGED_STATUSES = {
    "idle": {"phase": "Inactive", "claimRef": None, "nodeRef": None, "shutdownStartedAt": "2026-03-04T08:00:00Z"},
    "of another machine": {
        "phase": "Terminated",
        "providerID": "sandbox://other",
        "nodeRef": {"apiVersion": "v1", "kind": "Node", "name": "node-other", "uid": "u"},
    },
}


@pytest.mark.exhaustive
@pytest.mark.parametrize("forged", FORGED_STATUSES.values(), ids=FORGED_STATUSES)
def test_forged_status_neither_keeps_machine_on_nor_affects_other_machines(active_workstation, forged):
    cluster = active_workstation
    cluster.add_machine("other")
    claim = cluster.claim_and_wait_until_ready("other")
    cluster.client.patch(ScheduledMachine, "hours", "lab", MergePatch({"status": forged}), subresource="status")
    cluster.run(5)
    assert phase(cluster) == "Active"
    assert cluster.scheduled_machine().status.node_ref.name == "node-m"
    cluster.client.patch(ScheduledMachine, "hours", "lab", MergePatch({"status": forged}), subresource="status")
    cluster.apply_schedule(killSwitch=True)
    cluster.until("off", lambda: cluster.power() == "off")
    assert cluster.commands() == ["on", "off"]
    assert cluster.phase(claim) == "ready"


def test_concurrently_added_finalizer_is_kept(cluster):
    cluster.add_machine()
    foreign_finalizer = "example.com/backup"

    def add():
        cluster.client.patch(
            ScheduledMachine, "hours", "lab", MergePatch({"metadata": {"finalizers": [foreign_finalizer]}})
        )

    hook = RequestHook(
        cluster,
        lambda method, target, body: method == "PATCH" and "/scheduledmachines/" in target and b"finalizers" in body,
        before=True,
        action=add,
    )
    cluster.apply_schedule()
    cluster.run(30)
    assert hook.triggered
    assert set(cluster.scheduled_machine().metadata.finalizers) == {foreign_finalizer, FINALIZER, names.FINALIZER_SAVE}


def test_operator_waits_while_five_spot_controller_leads_then_takes_over(workstation):
    cluster = workstation
    capi_schedule = cluster.client.create_json(ScheduledMachine, CAPI_SCHEDULE, "lab")
    cluster.run(2)
    before = cluster.get(ScheduledMachine, "racked")
    lease = {"holderIdentity": "5spot-0", "leaseDurationSeconds": 15, "renewTime": "2026-03-04T09:05:30.000000Z"}
    cluster.client.create_json(Lease, {"metadata": {"name": "5spot-leader", "namespace": "lab"}, "spec": lease}, "lab")
    cluster.advance_to("09:05")
    cluster.client.patch(ScheduledMachine, "racked", "lab", MergePatch({"spec": {"killSwitch": True}}))
    cluster.run(40)
    assert active_claims(cluster), "5-spot cannot act on a slot, so there is no conflict"
    # The other controller relies on the status of its objects, so the operator must not write it.
    assert cluster.get(ScheduledMachine, "racked").status == before.status
    assert cluster.reasons("racked").count("AnotherController") == 1
    cluster.until("taken over", lambda: phase(cluster, "racked") == "Terminated", within=120)
    assert capi_schedule.uid == before.uid


@pytest.mark.slow
def test_denied_claim_creation_is_reported_and_retried(workstation):
    cluster = workstation
    forbidden = {"kind": "Status", "code": 403, "reason": "Forbidden", "message": "exceeded quota: claims, used: 5"}

    def deny(method, target):
        creates_claim = method == "POST" and target.partition("?")[0].endswith("/nodeclaims")
        return (403, json.dumps(forbidden).encode()) if creates_claim else None

    cluster.intercept_requests(deny)
    cluster.advance_to("09:05")
    cluster.run(20)
    assert any("exceeded quota: claims, used: 5" in entry.message for entry in cluster.slot().status.conditions)
    cluster.intercept_requests(lambda *_: None)
    cluster.until("in service", lambda: is_ready(cluster))


@pytest.mark.slow
def test_slot_can_be_created_after_and_deleted_before_its_schedule(cluster):
    cluster.apply_schedule(schedule={"windows": [{"from": "09:00", "to": "18:00"}]})
    cluster.run(5)
    assert condition_state(cluster, "MachineReady") == ("False", "SlotNotFound")
    assert 'slot "m" does not exist in namespace "lab". Create the slot' in cluster.scheduled_machine().status.message
    cluster.add_machine()
    cluster.until("in service", lambda: is_ready(cluster))
    cluster.client.delete(Node, "m", "lab")
    cluster.until("the slot is gone", lambda: cluster.slot() is None)
    cluster.run(5)
    assert phase(cluster) == "Pending"
    assert condition_state(cluster, "MachineReady") == ("False", "SlotNotFound")
    assert cluster.power() == "up"
    cluster.client.delete(ScheduledMachine, "hours", "lab")
    cluster.run(2)
    assert cluster.scheduled_machine() is None


@pytest.mark.exhaustive
def test_window_closes_event_is_emitted_once(active_workstation):
    cluster = active_workstation
    cluster.advance_to("09:09")
    assert "WindowClosing" not in cluster.reasons("hours")
    cluster.advance_to("09:11")
    cluster.client.patch(ScheduledMachine, "hours", "lab", MergePatch({"metadata": {"labels": {"a": "b"}}}))
    cluster.advance_to("09:20")
    cluster.run(5)
    reported = [entry for entry in cluster.reported if entry.reason == "WindowClosing"]
    assert [(entry.name, f"{entry.at:%H:%M}") for entry in reported] == [("hours", "09:10")]
    assert "09:20" in reported[0].message


@pytest.mark.exhaustive
def test_schedule_does_not_poll_or_write_between_transitions(cluster):
    cluster.add_machine()
    cluster.apply_schedule(schedule={"windows": [{"from": "09:20", "to": "10:05"}]})
    cluster.run(10)
    for begin, end in (("09:05", "09:19"), ("09:30", "09:54")):
        cluster.advance_to(begin)
        before, reconciles = cluster.plane.server.store.revision, cluster.operator.reconcile_counts["schedule"]
        sent = len(cluster.operator.client.transport.writes)
        cluster.advance_to(end)
        assert cluster.operator.client.transport.writes[sent:] == []
        assert [write.name for write in cluster.writes(before) if write.resource == "scheduledmachines"] == []
        heartbeats = [write for write in cluster.writes(before) if (write.resource, write.name) == ("nodes", "node-m")]
        assert cluster.operator.reconcile_counts["schedule"] - reconciles <= len(heartbeats), (
            "only Node updates may trigger a reconcile"
        )


def test_schedule_does_not_block_namespace_deletion(active_workstation):
    cluster = active_workstation
    cluster.call_in_loop(lambda: run_sync(cluster.plane.server.local().delete("/api/v1/namespaces/lab")))
    cluster.until("gone", lambda: cluster.scheduled_machine() is None, within=30)
    assert not any(claim.wants_machine for claim in cluster.claims())


@pytest.mark.exhaustive
def test_schedule_does_not_power_off_protected_machine(active_workstation):
    cluster = active_workstation
    role = {"metadata": {"labels": {"node-role.kubernetes.io/control-plane": ""}}}
    cluster.client.patch(CoreNode, "node-m", None, MergePatch(role))
    cluster.apply_schedule(killSwitch=True)
    cluster.run(180)
    assert cluster.commands() == ["on"]
    assert cluster.power() == "up"


@pytest.mark.exhaustive
def test_many_windows_opening_at_once_do_not_delay_other_claims(cluster):
    many = [f"w{number}" for number in range(11)]
    for name in many:
        cluster.add_machine(name)
        cluster.apply_schedule(name, name, schedule={"windows": [{"from": "09:01", "to": "09:20"}]})
    cluster.add_machine()
    cluster.run(55)
    cluster.until("claimed", lambda: len(cluster.claims()) == len(many), step=0.1)
    unscheduled_claim = cluster.create_claim()
    cluster.run(0.2)
    assert cluster.phase(unscheduled_claim) == "booting"
    cluster.until("all boot", lambda: len(cluster.jobs()) == len(many) + 1, within=3)
    assert {phase(cluster, name) for name in many} == {"Active"}
    assert all(cluster.scheduled_machine(name).status.last_scheduled_time for name in many)


def open_short_window(cluster, **spec):
    """Add a machine with a window from 09:00 to 09:01, which is open now."""
    cluster.add_machine(boot_seconds=5, provider_id="lab://m")
    cluster.apply_schedule(schedule={"windows": [{"from": "09:00", "to": "09:01"}]}, **spec)
    cluster.run(1)


def wait_until_ready(cluster):
    cluster.until("ready", lambda: is_ready(cluster), within=30)


def test_deleting_a_schedule_lets_the_autoscaler_remove_its_machine_again(cluster):
    cluster.add_machine(boot_seconds=2)
    claim = cluster.claim_and_wait_until_ready()
    cluster.apply_schedule(schedule={"windows": [{"from": "09:00", "to": "18:00"}]})
    cluster.run(1)
    assert ANNOTATION_SCALE_DOWN_DISABLED in cluster.node().metadata.annotations
    cluster.client.delete(ScheduledMachine, "hours", "lab")
    cluster.run(1)
    assert ANNOTATION_SCALE_DOWN_DISABLED not in cluster.node().metadata.annotations
    assert cluster.refetch(claim).wants_machine


def claim_node_and_provider_id(cluster):
    """Return the claim name, Node name and provider ID in the schedule's status."""
    status = cluster.scheduled_machine().status
    return status.claim_ref and status.claim_ref.name, status.node_ref and status.node_ref.name, status.provider_id


@pytest.mark.exhaustive
def test_status_follows_the_machine_through_boot_grace_period_and_shutdown(cluster):
    cluster.apply_group(maxNodeProvisionTime="2h")
    open_short_window(cluster, gracefulShutdownTimeout="10s")
    (claim,) = active_claims(cluster)
    assert claim.spec.max_node_provision_time == timedelta(hours=2)
    assert condition_state(cluster, "MachineReady") == ("False", "MachineNotReady")
    assert claim_node_and_provider_id(cluster) == (claim.name, None, "")
    wait_until_ready(cluster)
    assert claim_node_and_provider_id(cluster) == (claim.name, "node-m", "lab://m")
    cluster.call_in_loop(lambda: cluster.simulated_machine("m").kubelet.agent.set_ready(ready=False))
    cluster.until("not ready", lambda: condition_state(cluster, "MachineReady") == ("False", "NodeNotReady"), within=15)
    assert claim_node_and_provider_id(cluster) == (claim.name, "node-m", "lab://m")
    cluster.call_in_loop(lambda: cluster.simulated_machine("m").kubelet.agent.set_ready(ready=True))
    cluster.create_pod("work")
    cluster.advance_to("09:01")
    assert cluster.until("released", lambda: not active_claims(cluster)) == 10
    assert phase(cluster) == "ShuttingDown"
    assert condition_state(cluster, "MachineReady") == ("False", "NoMachine")
    assert claim_node_and_provider_id(cluster) == (None, None, "")
    assert "being released" in cluster.scheduled_machine().status.message
    cluster.until("inactive", lambda: phase(cluster) == "Inactive", step=5)
    assert condition_state(cluster, "MachineReady") == ("False", "NoMachine")
    assert cluster.commands() == ["on", "off"]


def test_booting_machine_has_no_node_reference_and_gets_no_grace_period(cluster):
    cluster.client.create_json(CoreNode, {"metadata": {"name": "node-m"}, "spec": {"providerID": "lab://m"}}, None)
    open_short_window(cluster)
    (claim,) = active_claims(cluster)
    assert claim_node_and_provider_id(cluster) == (claim.name, None, "")
    cluster.apply_schedule(schedule={"enabled": False})
    cluster.run(1)
    assert not active_claims(cluster)


@pytest.mark.slow
def test_window_wakes_the_machine_again_after_a_user_deletes_its_claim(cluster):
    cluster.add_machine(boot_seconds=5)
    cluster.apply_schedule(schedule={"windows": [{"from": "09:00", "to": "10:00"}]})
    cluster.run(1)
    wait_until_ready(cluster)
    cluster.delete_claim(active_claims(cluster)[0], "DeletedByHand")
    cluster.until("woken", lambda: cluster.commands() == ["on", "off", "on"], within=400)


def test_window_opens_on_time_without_any_other_event(cluster):
    cluster.add_machine()
    cluster.apply_schedule(schedule={"windows": [{"from": "09:02", "to": "10:00"}]})
    cluster.advance_to("09:02")
    cluster.run(2)
    assert active_claims(cluster)


def test_claim_made_outside_the_window_is_ended_only_by_the_kill_switch(cluster):
    open_short_window(cluster, mode="OnDemand", gracefulShutdownTimeout="0s")
    claim = cluster.claim_and_wait_until_ready(call=Call.MANUAL)
    cluster.apply_schedule(schedule={"enabled": False})
    cluster.run(2)
    assert active_claims(cluster)
    assert phase(cluster) == "Disabled"
    assert cluster.phase(claim) == "ready"
    cluster.apply_schedule(killSwitch=True)
    cluster.run(1)
    assert not active_claims(cluster)


@pytest.mark.exhaustive
def test_schedule_claims_a_running_machine_and_releases_it_when_disabled(cluster):
    cluster.add_machine(on=True, boot_seconds=5)
    cluster.run(10)
    cluster.apply_schedule(schedule={"windows": [{"from": "09:00", "to": "09:01"}]})
    cluster.run(1)
    (claim,) = active_claims(cluster)
    assert claim_node_and_provider_id(cluster)[:2] == (claim.name, "node-m")
    cluster.apply_schedule(schedule={"enabled": False})
    cluster.run(1)
    assert active_claims(cluster) == []
    assert cluster.get(NodeReclaim, "m") is None


@pytest.mark.exhaustive
def test_delay_after_a_failed_boot_doubles_from_ten_seconds_up_to_five_minutes(cluster):
    now = cluster.time.now()
    # Fields of the last claim, and the time of the next boot. None means that the next claim is created immediately.
    cases = [
        ({"attempt": 0}, "09:00:11"),
        ({"attempt": 1}, "09:00:11"),
        ({"attempt": 2}, "09:00:21"),
        ({"attempt": 5}, "09:02:41"),
        ({"attempt": 6}, "09:05:01"),
        ({"finishedAt": format_time(now - timedelta(seconds=10))}, None),
        ({"finishedAt": format_time(now - timedelta(seconds=11))}, None),
        ({"finishedAt": format_time(now + timedelta(seconds=291))}, None),  # Written by a clock that was ahead.
        ({"call": "Manual"}, "09:00:11"),
    ]
    failed = {
        "name": "c",
        "uid": "c",
        "phase": "failed",
        "call": "Schedule",
        "attempt": 1,
        "finishedAt": format_time(now),
    }
    for number, (last, _) in enumerate(cases):
        name = cluster.add_machine(f"m{number}")
        status = MergePatch({"status": {"lastClaim": {**failed, **last}}})
        cluster.client.patch(Node, name, "lab", status, subresource="status")
        cluster.apply_schedule(name, name, schedule={"windows": [{"from": "09:00", "to": "10:00"}]})
    cluster.run(0)
    for number, (last, retry) in enumerate(cases):
        status = cluster.scheduled_machine(f"m{number}").status
        assert (status.claim_ref is None) is (retry is not None), last
        assert retry is None or f"Retrying at 2026-03-04T{retry}Z" in status.message, last


@pytest.mark.slow
def test_schedule_uses_a_claim_that_a_user_creates_at_the_same_moment(cluster):
    RequestHook(
        cluster,
        lambda method, target, _: method == "POST" and "/nodeclaims" in target,
        before=True,
        action=lambda: cluster.create_claim(call=Call.MANUAL),
    )
    open_short_window(cluster)
    assert phase(cluster) == "Active"
    assert [claim.spec.request.call for claim in active_claims(cluster)] == [Call.MANUAL]
