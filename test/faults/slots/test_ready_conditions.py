"""The Ready condition of every resource is True in its intended state, whether the machine is on or off."""

import re

import pytest
from installed.argocd import HEALTH_CHECKS
from virtual.ups import LOW_BATTERY, UPS_SPEC

from homelab_api.core import CoreNode
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.names import AGENT_NAMESPACE
from homelab_api.v2alpha1 import Group, NodeClaim, NodeReclaim
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.slot.requests import Off, StoredRequests
from kube_sandbox.apiserver import Fault

ALWAYS = {"daysOfWeek": ["mon-sun"], "hoursOfDay": ["0-23"]}


def state(obj, condition_type="Ready"):
    assert obj.status.observed_generation == obj.metadata.generation
    return next(f"{entry.status} {entry.reason}" for entry in obj.status.conditions if entry.type == condition_type)


@pytest.mark.exhaustive
def test_slot_and_schedule_are_ready_before_during_and_after_window(cluster):
    cluster.add_machine()
    cluster.apply_schedule()

    def states_at(time):
        cluster.advance_to(time)
        cluster.run(10)
        return state(cluster.scheduled_machine()), state(cluster.slot()), state(cluster.slot(), "Usable").split()[0]

    assert states_at("09:01") == ("True ScheduleInactive", "True InIntendedState", "False")
    assert states_at("09:05") == ("False MachineNotReady", "False Progressing", "False")
    assert [state(claim) for claim in cluster.claims()] == ["False StartupJobCreated"]
    assert states_at("09:10") == ("True MachineReady", "True InIntendedState", "True")
    cluster.create_pod("work")  # An empty node would get no grace period.
    cluster.client.patch(CoreNode, "node-m", None, MergePatch({"spec": {"unschedulable": True}}))
    assert states_at("09:12") == ("True NodeNotReady", "True InIntendedState", "False")
    assert states_at("09:21")[0] == "True GracePeriodActive"
    assert states_at("09:25")[:2] == ("True GracePeriodActive", "False Progressing")
    assert states_at("09:35") == ("True ScheduleInactive", "True InIntendedState", "False")
    assert state(cluster.get(Group, "pool")) == "True SlotsFound"

    writes = cluster.operator.client.transport.writes
    before = len(writes)
    cluster.run(900)
    assert writes[before:] == []


@pytest.mark.exhaustive
def test_slot_and_schedule_are_not_ready_when_requested_machine_loses_power(cluster):
    cluster.add_machine()
    cluster.apply_schedule()
    cluster.advance_to("09:10")
    cluster.call_in_loop(cluster.simulated_machine("m").cut_power)
    cluster.run(90)
    assert (state(cluster.slot()), state(cluster.scheduled_machine())) == ("False NodeNotReady", "False NodeNotReady")


def test_schedule_is_ready_while_its_machine_is_kept_off_in_a_window(cluster):
    cluster.add_machine()
    cluster.annotate(cluster.slot(), StoredRequests(off=Off()).to_annotation())
    cluster.apply_schedule(schedule=ALWAYS)
    cluster.run(5)
    assert state(cluster.scheduled_machine()) == "True SlotBusy"


def test_schedule_is_ready_while_a_power_cut_keeps_its_machine_off(cluster):
    cluster.apply_group(ups=UPS_SPEC)
    cluster.add_machine()
    cluster.ups.report(LOW_BATTERY)
    cluster.run(5)
    cluster.apply_schedule(schedule=ALWAYS)
    cluster.run(5)
    assert state(cluster.scheduled_machine()) == "True SlotBusy"


def test_objects_with_broken_references_are_not_ready_although_nothing_is_requested(cluster):
    cluster.add_machine(group="missing")
    cluster.apply_schedule(slot="missing")
    cluster.run(5)
    assert (state(cluster.slot()), state(cluster.scheduled_machine())) == ("False UnknownGroup", "False SlotNotFound")


def test_empty_group_is_ready_unless_its_freeze_is_unreadable(cluster):
    cluster.run(1)
    assert state(cluster.get(Group, "pool")) == "True NoSlots"
    cluster.annotate(cluster.get(Group, "pool"), {Freeze.annotation: "soon"})
    cluster.run(1)
    assert state(cluster.get(Group, "pool")) == "False Frozen"


def test_new_objects_do_not_count_as_ready_before_operator_has_seen_them(cluster):
    cluster.kill_operator()
    cluster.apply_group("new")
    cluster.add_machine()
    cluster.apply_schedule()
    claim = cluster.create_claim()
    objects = (cluster.get(Group, "new"), cluster.slot(), cluster.scheduled_machine(), cluster.refetch(claim))
    assert [obj.status.observed_generation for obj in objects] == [-1] * 4


def test_ready_message_names_the_requester_or_the_wait(cluster):
    def message():
        return next(entry.message for entry in cluster.slot().status.conditions if entry.type == "Ready")

    cluster.add_machine()
    cluster.run(1)
    assert message() == "not requested"
    claim = cluster.claim_and_wait_until_ready()
    cluster.run(1)
    assert message() == "requested by Cluster Autoscaler, until it is scaled down"
    cluster.annotate(cluster.get(Group, "pool"), {Freeze.annotation: "2026-03-05T09:00:00Z"})
    cluster.run(1)
    cluster.client.delete(NodeClaim, claim.name, claim.namespace)
    cluster.run(5)
    assert message() == "pool pool is frozen until 2026-03-05T09:00:00Z"


@pytest.mark.exhaustive
@pytest.mark.parametrize("seconds", [8, 150], ids=["interrupted", "completed"])
@pytest.mark.parametrize("slot", [None, {"killIfCommands": ["steam"]}])
def test_no_status_is_degraded_for_argo_cd_during_mode_off_and_reclaim(cluster, seconds, slot):
    cluster.shuffle("a")
    cluster.restart()
    # Without the reclaim agent, the operator has no Role for the agent's ConfigMaps.
    denial = Fault(kind="error", code=403, resource="/configmaps", namespace=AGENT_NAMESPACE, user="*homelab:manager")
    cluster.plane.server.faults.add(denial)
    cluster.add_machine(slot=slot)
    cluster.apply_schedule(schedule=ALWAYS)
    enable = MergePatch({"spec": {"schedule": {"enabled": True}}})
    reclaim = {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}}}
    cluster.run(150)
    start = len(cluster.writes())
    for step in (
        lambda: cluster.annotate(cluster.slot(), StoredRequests(off=Off()).to_annotation()),
        lambda: cluster.annotate(cluster.slot(), {StoredRequests.annotation: None}),
        lambda: cluster.client.create_json(NodeReclaim, reclaim, "lab"),
        lambda: cluster.client.patch(ScheduledMachine, "hours", "lab", enable),
        lambda: cluster.client.delete(NodeReclaim, "m", "lab"),
    ):
        step()
        cluster.run(seconds)
    cluster.until("the machine is back", lambda: state(cluster.scheduled_machine()) == "True MachineReady")

    progressing = re.findall(r"(\w+) = true", HEALTH_CHECKS.read_text())
    assert not {
        (write.resource, entry["reason"])
        for write in cluster.writes()[start:]
        if write.namespace == "lab" and write.resource in {"groups", "nodes", "scheduledmachines"}
        for entry in write.after["status"].get("conditions", [])
        if entry["type"] == "Ready" and entry["status"] != "True" and entry["reason"] not in progressing
    }
