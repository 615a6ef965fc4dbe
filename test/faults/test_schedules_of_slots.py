"""Slots that serve by the clock, each row of the schedule's table. On virtual time; the day begins at 09:00 UTC."""

import json
from datetime import timedelta
from itertools import pairwise

import pytest
from virtual.cluster import START, VirtualCluster, run_sync
from virtual.request_hooks import RequestHook

from homelab_api.core import CoreNode, Lease
from homelab_api.fivespot.v1alpha1 import ANNOTATION_OUTSIDE_WINDOW, ANNOTATION_OVERRIDE, FINALIZER, ScheduledMachine
from homelab_api.meta import format_time
from homelab_api.names import ANNOTATION_SCALE_DOWN_DISABLED
from homelab_api.v2alpha1 import Call, Node, NodeReclaim
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.schedule.rush import FEW
from homelab_autoscaler.settings import Settings

pytestmark = pytest.mark.faults

PART = {"apiVersion": "k0smotron.io/v1beta1", "kind": "Part", "spec": {}}
OF_CLUSTER_API = {
    "metadata": {"name": "racked"},
    "spec": {
        "schedule": {"daysOfWeek": ["mon-sun"], "hoursOfDay": ["20"]},
        "clusterName": "home",
        "bootstrapSpec": PART,
        "infrastructureSpec": PART,
    },
}


@pytest.fixture
def workstation(cluster):
    """A machine that serves from 09:05 to 09:20; work has a minute to end, and pods another one."""
    cluster.machine()
    cluster.schedule(gracefulShutdownTimeout="1m", nodeDrainTimeout="1m")
    cluster.run(5)
    return cluster


@pytest.fixture
def serving(workstation):
    """The same, in its window."""
    workstation.advance_to("09:05")
    workstation.until("serving", lambda: [str(claim.phase) for claim in live(workstation)] == ["ready"])
    workstation.run(1)
    return workstation


def phase(cluster, name="hours"):
    return str(cluster.sm(name).status.phase)


def told(cluster, kind="Scheduled", name="hours"):
    found = next((entry for entry in cluster.sm(name).status.conditions if entry.type == kind), None)
    return found and (found.status, found.reason)


def live(cluster):
    return [claim for claim in cluster.claims() if claim.wants_machine]


def at_rest(cluster):
    return cluster.power() == "off" and not cluster.claims()


@pytest.mark.slow
@pytest.mark.requirement("SCHEDULE-8")
def test_a_machine_joins_when_its_window_opens_and_leaves_when_it_closes(workstation):
    cluster = workstation
    assert phase(cluster) == "Inactive"
    assert told(cluster) == ("False", "OutsideWindow")
    cluster.advance_to("09:05")
    cluster.run(1)
    assert [str(claim.spec.call) for claim in live(cluster)] == ["Schedule"]
    cluster.until("serving", lambda: phase(cluster) == "Active" and told(cluster, "Ready")[0] == "True")
    cluster.advance_to("09:20")
    cluster.run(1)
    assert phase(cluster) == "ShuttingDown"
    cluster.run(57)
    assert live(cluster)  # work may end
    cluster.run(5)
    assert not live(cluster)
    cluster.until("at rest", lambda: at_rest(cluster) and phase(cluster) == "Inactive")
    assert cluster.commands() == ["on", "off"]


@pytest.mark.parametrize("to", ["09:06", "09:19"])
def test_a_manager_that_slept_into_a_window_opens_it_as_soon_as_it_hears_the_time(workstation, to):
    """Or whose API server's clock was put forward: what it waits by stood still, or is no measure any more."""
    cluster = workstation
    hour, _, minute = to.partition(":")
    cluster.time.set(cluster.time.now().replace(hour=int(hour), minute=int(minute)))
    cluster.operator.client.get(Node, "m", "lab")  # any reply, like that to a renewal of its Lease
    cluster.run(15)
    assert [str(claim.spec.call) for claim in live(cluster)] == ["Schedule"]


@pytest.mark.slow
@pytest.mark.requirement("SCHEDULE-9")
def test_a_window_that_opens_again_in_the_grace_keeps_the_machine(serving):
    cluster = serving
    cluster.advance_to("09:20")
    cluster.run(10)
    cluster.schedule(schedule={"windows": [{"from": "09:05", "to": "09:30"}]})
    cluster.run(1)
    assert phase(cluster) == "Active"
    assert cluster.sm().status.shutdown_started_at is None
    cluster.advance_to("09:30")
    cluster.run(59)
    assert live(cluster)  # a grace of its own, counted from its own end
    cluster.until("at rest", lambda: at_rest(cluster))
    assert cluster.commands() == ["on", "off"]


@pytest.mark.slow
@pytest.mark.requirement("SCHEDULE-9")
def test_a_window_that_opens_again_in_the_drain_brings_the_machine_back(serving):
    cluster = serving
    cluster.advance_to("09:20")
    cluster.run(63)
    assert not live(cluster)
    cluster.schedule(schedule={"windows": [{"from": "09:05", "to": "09:40"}]})
    cluster.until("back", lambda: phase(cluster) == "Active" and told(cluster, "Ready")[0] == "True")
    assert cluster.commands() == ["on", "off", "on"]


@pytest.mark.slow
@pytest.mark.requirement("SCHEDULE-31", "SCHEDULE-33")
def test_a_schedule_that_is_switched_off_ends_the_machine_with_its_grace(serving):
    cluster = serving
    cluster.schedule(schedule={"enabled": False})
    cluster.run(50)
    assert live(cluster)
    cluster.until("at rest", lambda: at_rest(cluster) and phase(cluster) == "Disabled")
    cluster.schedule(schedule={"enabled": True})
    cluster.until("back", lambda: phase(cluster) == "Active")
    assert cluster.commands()[:3] == ["on", "off", "on"]


@pytest.mark.slow
@pytest.mark.requirement("SCHEDULE-11", "SCHEDULE-31")
def test_the_kill_switch_ends_the_machine_at_once_and_keeps_it_away(serving):
    cluster = serving
    cluster.pod("work")
    cluster.schedule(killSwitch=True)
    cluster.run(2)
    assert phase(cluster) == "Terminated"
    assert not live(cluster)
    cluster.until("at rest", lambda: at_rest(cluster), within=120)
    cluster.run(60)
    assert phase(cluster) == "Terminated"
    cluster.schedule(killSwitch=False)
    cluster.until("back", lambda: phase(cluster) == "Active" and told(cluster, "Ready")[0] == "True")


@pytest.mark.slow
@pytest.mark.requirement("SCHEDULE-24")
def test_a_claim_that_is_ended_by_hand_leaves_the_rest_of_the_window_alone(serving):
    cluster = serving
    (claim,) = live(cluster)
    cluster.delete_claim(claim, "DeletedByHand")
    cluster.until("at rest", lambda: at_rest(cluster))
    cluster.run(60)
    assert told(cluster) == ("False", "EndedByHand")
    assert cluster.commands() == ["on", "off"]
    cluster.schedule(schedule={"windows": [{"from": "09:05", "to": "09:50"}]})  # who changes the spec means it
    cluster.until("back", lambda: phase(cluster) == "Active")


@pytest.mark.slow
@pytest.mark.requirement("SCHEDULE-13")
def test_a_schedule_that_is_deleted_takes_its_own_claim_with_it(serving):
    cluster = serving
    cluster.client.delete(type(cluster.sm()), "hours", "lab")
    cluster.run(2)
    assert cluster.sm() is None
    cluster.until("at rest", lambda: at_rest(cluster))
    assert cluster.commands() == ["on", "off"]


@pytest.mark.slow
@pytest.mark.requirement("SCHEDULE-13")
def test_a_schedule_that_is_deleted_leaves_claims_of_others_alone(cluster):
    cluster.machine()
    claim = cluster.ready()
    cluster.schedule(mode="OnDemand", schedule={"windows": [{"from": "09:00", "to": "10:00"}]})
    cluster.run(5)
    assert phase(cluster) == "Active"
    cluster.client.delete(type(cluster.sm()), "hours", "lab")
    cluster.run(5)
    assert cluster.sm() is None
    assert cluster.phase(claim) == "ready"


@pytest.mark.requirement("SCHEDULE-20")
def test_on_demand_a_window_only_lets_others_ask(cluster):
    cluster.machine()
    cluster.schedule(mode="OnDemand", gracefulShutdownTimeout="0s")
    cluster.run(5)
    assert not cluster.increase()
    cluster.advance_to("09:05")
    cluster.run(30)
    assert cluster.commands() == []
    assert told(cluster) == ("True", "WaitingForClaims")
    assert cluster.increase()
    cluster.until("serving", lambda: phase(cluster) == "Active" and told(cluster, "Ready")[0] == "True")
    cluster.advance_to("09:20")
    cluster.until("at rest", lambda: at_rest(cluster))
    assert not cluster.increase()
    assert cluster.commands() == ["on", "off"]


@pytest.mark.requirement("SCHEDULE-27")
def test_of_two_schedules_of_a_slot_the_older_one_has_it_and_the_other_inherits(workstation):
    cluster = workstation
    cluster.schedule("other", schedule={"windows": [{"from": "09:00", "to": "10:00"}]})
    cluster.run(10)
    assert told(cluster, "MachineReady", "other") == ("False", "SlotTaken")
    assert cluster.commands() == []
    cluster.client.delete(type(cluster.sm()), "hours", "lab")
    cluster.until("served", lambda: phase(cluster, "other") == "Active")


def test_the_kill_switch_of_a_schedule_that_does_not_have_the_slot_ends_nothing(serving):
    cluster = serving
    cluster.schedule("other", killSwitch=True)
    cluster.run(10)
    assert phase(cluster, "other") == "Terminated"
    assert live(cluster)
    assert cluster.commands() == ["on"]


@pytest.mark.slow
@pytest.mark.requirement("SCHEDULE-10", "SCHEDULE-37")
def test_a_manager_that_was_away_at_the_end_of_a_window_counts_the_grace_from_there(serving):
    cluster = serving
    cluster.kill()
    cluster.advance_to("09:20")
    cluster.run(45)
    cluster.start()
    cluster.run(5)
    assert live(cluster)
    cluster.run(15)
    assert not live(cluster)


@pytest.mark.requirement("SCHEDULE-38")
@pytest.mark.parametrize(
    ("slot", "reason"),
    [({"paused": True}, "SlotPaused"), ({"kubernetesNodeName": "node-other"}, "SlotInvalid")],
    ids=["paused", "one node for two slots"],
)
def test_a_slot_that_cannot_be_claimed_says_why_and_is_claimed_when_it_can(cluster, slot, reason):
    cluster.machine("other")
    cluster.run(2)
    cluster.machine(slot=slot)
    cluster.schedule(schedule={"windows": [{"from": "09:00", "to": "10:00"}]})
    cluster.run(10)
    assert told(cluster, "MachineReady") == ("False", reason)
    assert cluster.commands() == []
    cluster.client.patch(Node, "m", "lab", MergePatch({"spec": {"paused": False, "kubernetesNodeName": "node-m"}}))
    cluster.until("served", lambda: phase(cluster) == "Active")


@pytest.mark.requirement("SCHEDULE-12", "SCHEDULE-31")
def test_a_schedule_that_cannot_be_read_neither_begins_nor_ends_anything(serving):
    cluster = serving
    cluster.schedule(schedule={"timezone": "Europe/Nowhere"})
    cluster.advance_to("09:25")
    assert phase(cluster) == "Error"
    assert live(cluster)
    cluster.schedule(schedule={"timezone": "UTC"})
    cluster.until("at rest", lambda: at_rest(cluster))


def test_a_manager_that_dies_with_its_claim_just_made_still_says_when_it_was_asked_for(workstation):
    cluster = workstation
    strike = RequestHook(cluster, lambda method, target, _: method == "POST" and "/nodeclaims" in target, kills=True)
    cluster.advance_to("09:05")
    cluster.run(1)
    assert strike.triggered
    cluster.restart()
    cluster.until("serving", lambda: phase(cluster) == "Active")
    (claim,) = live(cluster)
    assert cluster.sm().status.last_scheduled_time == claim.spec.requested_at


@pytest.mark.slow
@pytest.mark.requirement("SCHEDULE-3")
def test_a_machine_that_serves_costs_no_request_that_writes(serving):
    cluster = serving
    cluster.schedule(schedule={"windows": [{"from": "09:00", "to": "18:00"}]})
    cluster.run(60)
    sent = cluster.operator.client.transport.writes
    before = len(sent)
    cluster.run(1200)
    assert sent[before:] == []


@pytest.mark.requirement("SCHEDULE-32")
@pytest.mark.parametrize(
    ("change", "lasting"),
    [
        ({"killSwitch": True}, "Terminated"),
        ({"schedule": {"enabled": False}}, "Disabled"),
        ({"schedule": {"timezone": "Europe/Nowhere"}}, "Error"),
    ],
    ids=["kill switch", "switched off", "unreadable"],
)
def test_a_machine_that_a_person_keeps_away_costs_no_write_and_no_look(workstation, change, lasting):
    cluster = workstation
    cluster.schedule(**change)
    cluster.advance_to("09:06")
    assert phase(cluster) == lasting
    sent, passes = len(cluster.operator.client.transport.writes), cluster.operator.reconcile_counts["schedule"]
    cluster.advance_to("09:19")
    assert phase(cluster) == lasting
    assert cluster.operator.client.transport.writes[sent:] == []
    assert cluster.operator.reconcile_counts["schedule"] == passes


FORGED = {
    "idle": {"phase": "Inactive", "claimRef": None, "nodeRef": None, "shutdownStartedAt": "2026-03-04T08:00:00Z"},
    "of another machine": {
        "phase": "Terminated",
        "providerID": "sandbox://other",
        "nodeRef": {"apiVersion": "v1", "kind": "Node", "name": "node-other", "uid": "u"},
    },
}


@pytest.mark.slow
@pytest.mark.requirement("SCHEDULE-34")
@pytest.mark.parametrize("forged", FORGED.values(), ids=FORGED)
def test_a_status_that_somebody_else_writes_keeps_no_machine_on_and_touches_no_other(serving, forged):
    cluster = serving
    cluster.machine("other")
    claim = cluster.ready("other")
    cluster.client.patch(ScheduledMachine, "hours", "lab", MergePatch({"status": forged}), subresource="status")
    cluster.run(5)
    assert phase(cluster) == "Active"
    assert cluster.sm().status.node_ref.name == "node-m"
    cluster.client.patch(ScheduledMachine, "hours", "lab", MergePatch({"status": forged}), subresource="status")
    cluster.schedule(killSwitch=True)
    cluster.until("off", lambda: cluster.power() == "off")
    assert cluster.commands() == ["on", "off"]
    assert cluster.phase(claim) == "ready"


@pytest.mark.slow
@pytest.mark.requirement("SCHEDULE-39")
def test_a_grace_that_cannot_be_read_is_five_minutes_and_holds_no_machine(serving):
    cluster = serving
    cluster.schedule(gracefulShutdownTimeout="1h30m", nodeDrainTimeout="soon")
    cluster.advance_to("09:20")
    cluster.run(295)
    assert live(cluster)
    cluster.run(10)
    assert not live(cluster)
    cluster.until("at rest", lambda: at_rest(cluster))


@pytest.mark.requirement("SCHEDULE-43")
def test_a_finalizer_that_somebody_adds_at_the_same_moment_is_not_lost(cluster):
    cluster.machine()
    of_others = "example.com/backup"

    def add():
        cluster.client.patch(ScheduledMachine, "hours", "lab", MergePatch({"metadata": {"finalizers": [of_others]}}))

    strike = RequestHook(
        cluster,
        lambda method, target, body: method == "PATCH" and "/scheduledmachines/" in target and b"finalizers" in body,
        before=True,
        action=add,
    )
    cluster.schedule()
    cluster.run(30)
    assert strike.triggered
    assert sorted(cluster.sm().metadata.finalizers) == sorted([of_others, FINALIZER])


# --- what people say beside the schedule --------------------------------------------------------------------------


def override(cluster, text):
    patch = MergePatch({"metadata": {"annotations": {ANNOTATION_OVERRIDE: text}}})
    cluster.client.patch(ScheduledMachine, "hours", "lab", patch)


@pytest.mark.requirement("SCHEDULE-5")
def test_a_window_that_somebody_opens_for_once_is_open_until_they_said(workstation):
    cluster = workstation
    override(cluster, "2026-03-04T09:03:00Z/on")
    cluster.run(2)
    assert told(cluster) == ("True", "Overridden")
    assert [str(claim.spec.call) for claim in live(cluster)] == ["Schedule"]
    cluster.advance_to("09:03")
    cluster.run(2)
    assert (phase(cluster), told(cluster)) == ("ShuttingDown", ("False", "OutsideWindow"))


@pytest.mark.slow
@pytest.mark.requirement("SCHEDULE-5")
def test_a_window_that_somebody_closes_for_once_opens_again_when_they_said(serving):
    cluster = serving
    override(cluster, "2026-03-04T09:12:00Z/off")
    cluster.run(30)
    assert live(cluster)  # it has its grace, as at any end
    cluster.until("at rest", lambda: at_rest(cluster))
    assert (phase(cluster), told(cluster)) == ("Inactive", ("False", "OutsideWindow"))
    cluster.advance_to("09:12")
    cluster.until("back", lambda: phase(cluster) == "Active" and told(cluster, "Ready")[0] == "True")
    assert cluster.commands() == ["on", "off", "on"]


@pytest.mark.slow
@pytest.mark.requirement("SCHEDULE-24")
def test_what_the_autoscaler_ends_after_it_was_ready_stays_away_for_the_rest_of_the_window(serving):
    cluster = serving
    cluster.delete_claim(live(cluster)[0], "NodeDeleted")
    cluster.until("at rest", lambda: at_rest(cluster))
    assert cluster.sm().status.skip_until == cluster.time.now().replace(minute=20, second=0, microsecond=0)
    cluster.advance_to("09:19")
    assert told(cluster) == ("False", "EndedByHand")
    cluster.advance_to("09:21")
    assert cluster.sm().status.skip_until is None
    assert cluster.commands() == ["on", "off"]


@pytest.mark.slow
def test_what_the_autoscaler_ends_before_it_was_ready_is_asked_for_again(workstation):
    cluster = workstation
    cluster.advance_to("09:05")
    cluster.until("booting", lambda: [str(claim.phase) for claim in live(cluster)] == ["booting"])
    first = live(cluster)[0]
    cluster.delete_claim(first, "CancelledByDecreaseTargetSize")
    cluster.until("asked for again", lambda: [claim.uid for claim in live(cluster)] not in ([], [first.uid]))
    assert cluster.sm().status.skip_until is None
    cluster.until("serving", lambda: told(cluster, "Ready")[0] == "True")


@pytest.mark.slow
@pytest.mark.requirement("SCHEDULE-23")
def test_a_claim_of_a_person_inside_the_window_is_what_the_schedule_wants_and_ends_with_it(workstation):
    cluster = workstation
    cluster.schedule(mode="OnDemand")
    cluster.advance_to("09:05")
    claim = cluster.claim(call=Call.MANUAL)
    cluster.until("serving", lambda: phase(cluster) == "Active" and told(cluster, "Ready")[0] == "True")
    cluster.schedule(mode="Always")
    cluster.run(5)
    assert [found.uid for found in live(cluster)] == [claim.uid]
    assert str(cluster.sm().status.claim_ref.call) == "Manual"
    cluster.advance_to("09:20")
    cluster.until("at rest", lambda: at_rest(cluster))
    assert cluster.commands() == ["on", "off"]


@pytest.mark.slow
@pytest.mark.requirement("SCHEDULE-24")
def test_who_claims_the_machine_again_has_changed_their_mind(serving):
    cluster = serving
    cluster.delete_claim(live(cluster)[0], "DeletedByHand")
    cluster.until("at rest", lambda: at_rest(cluster))
    claim = cluster.ready(call=Call.MANUAL)
    cluster.run(1)
    assert cluster.sm().status.skip_until is None
    assert phase(cluster) == "Active"
    assert cluster.sm().status.claim_ref.uid == claim.uid


@pytest.mark.slow
@pytest.mark.requirement("SCHEDULE-22")
def test_a_claim_that_was_made_outside_the_hours_on_purpose_outlasts_the_windows_end(workstation):
    cluster = workstation
    claim = cluster.ready(call=Call.MANUAL, annotations={ANNOTATION_OUTSIDE_WINDOW: "true"})
    assert phase(cluster) == "Inactive"
    cluster.advance_to("09:22")
    assert cluster.phase(claim) == "ready"
    cluster.schedule(killSwitch=True)
    cluster.until("at rest", lambda: at_rest(cluster))
    assert cluster.commands() == ["on", "off"]


# --- what stands in the way ---------------------------------------------------------------------------------------


@pytest.mark.requirement("SCHEDULE-19")
def test_after_a_failed_boot_the_machine_rests_and_after_three_the_slot_is_left_alone(cluster):
    cluster.machine()
    cluster.script("on", "m", sends=0, code=1)
    cluster.schedule(schedule={"windows": [{"from": "09:00", "to": "18:00"}]})
    cluster.until("exhausted", lambda: told(cluster, "MachineReady") == ("False", "SlotExhausted"))
    begun, ended = (
        [entry.at for entry in cluster.reported if entry.reason == f"Claim{end}"] for end in ("Created", "Failed")
    )
    rests = [(later - sooner).total_seconds() for sooner, later in zip(ended, begun[1:], strict=False)]
    assert len(begun) == 3
    assert rests[0] == 10
    assert rests[1] >= 20  # the machine is also switched off in between, and that no oftener than every two minutes
    assert "failed" in cluster.sm().status.message
    cluster.script("on", "m")
    cluster.until("claimed again", lambda: live(cluster))
    assert timedelta(minutes=30) <= cluster.time.now() - ended[-1] < timedelta(minutes=31)
    cluster.until("serving", lambda: told(cluster, "Ready")[0] == "True")


@pytest.mark.requirement("SCHEDULE-18")
def test_boots_that_schedules_ask_for_begin_as_far_apart_as_was_set():
    with VirtualCluster(settings=Settings(start_spread=30)) as cluster:
        cluster.start()
        for name in ("a", "b", "c"):
            cluster.machine(name)
            cluster.schedule(f"hours-{name}", name)
        cluster.advance_to("09:05")
        cluster.run(1)
        waits = {told(cluster, "MachineReady", f"hours-{name}") for name in ("a", "b", "c")}
        assert ("False", "SlotBusy") in waits
        cluster.run(70)
        begun = sorted(claim.metadata.creation_timestamp for claim in cluster.claims())
        assert [(later - sooner).total_seconds() for sooner, later in pairwise(begun)] == [30, 30]


@pytest.mark.requirement("SCHEDULE-30")
def test_while_the_original_controller_leads_nothing_is_done_and_then_all_is_taken_over(workstation):
    cluster = workstation
    of_cluster_api = cluster.client.create_json(ScheduledMachine, OF_CLUSTER_API, "lab")
    cluster.run(2)
    before = cluster.get(ScheduledMachine, "racked")
    lease = {"holderIdentity": "5spot-0", "leaseDurationSeconds": 15, "renewTime": "2026-03-04T09:05:30.000000Z"}
    cluster.client.create_json(Lease, {"metadata": {"name": "5spot-leader", "namespace": "lab"}, "spec": lease}, "lab")
    cluster.advance_to("09:05")
    cluster.client.patch(ScheduledMachine, "racked", "lab", MergePatch({"spec": {"killSwitch": True}}))
    cluster.run(40)
    assert (phase(cluster), told(cluster, "Ready")) == ("Error", ("False", "AnotherController"))
    assert '"5spot-0" holds the Lease lab/5spot-leader' in cluster.sm().status.message
    assert not cluster.claims()
    # The other controller goes by the status of what it serves: there not a word is written.
    assert cluster.get(ScheduledMachine, "racked").status == before.status
    assert cluster.reasons("racked").count("AnotherController") == 1
    cluster.until("serving", lambda: told(cluster, "Ready")[0] == "True", within=120)
    assert phase(cluster, "racked") == "Terminated"
    assert of_cluster_api.uid == before.uid


def test_a_claim_that_the_api_server_refuses_is_told_in_its_words_and_made_when_it_may_be(workstation):
    cluster = workstation
    answer = {"kind": "Status", "code": 403, "reason": "Forbidden", "message": "exceeded quota: claims, used: 5"}

    def refuse(method, target):
        made = method == "POST" and target.partition("?")[0].endswith("/nodeclaims")
        return (403, json.dumps(answer).encode()) if made else None

    cluster.intercept_requests(refuse)
    cluster.advance_to("09:05")
    cluster.run(20)
    assert phase(cluster) == "Error"
    assert "exceeded quota: claims, used: 5" in cluster.sm().status.message
    cluster.intercept_requests(lambda *_: None)
    cluster.until("serving", lambda: told(cluster, "Ready")[0] == "True")


def test_a_slot_may_come_after_its_schedule_and_go_before_it(cluster):
    cluster.schedule(schedule={"windows": [{"from": "09:00", "to": "18:00"}]})
    cluster.run(5)
    assert told(cluster, "MachineReady") == ("False", "SlotNotFound")
    assert '"m" is no slot in namespace "lab": create it' in cluster.sm().status.message
    cluster.machine()
    cluster.until("serving", lambda: told(cluster, "Ready")[0] == "True")
    cluster.client.delete(Node, "m", "lab")
    cluster.until("the slot is gone", lambda: cluster.slot() is None)
    cluster.run(5)
    assert (phase(cluster), told(cluster, "MachineReady")) == ("Pending", ("False", "SlotNotFound"))
    assert cluster.power() == "off"
    cluster.client.delete(ScheduledMachine, "hours", "lab")
    cluster.run(2)
    assert cluster.sm() is None


@pytest.mark.slow
@pytest.mark.requirement("SCHEDULE-17")
def test_a_machine_that_is_with_its_owner_is_left_to_them_until_they_give_it_back(workstation):
    cluster = workstation
    held = {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}}}
    cluster.client.create_json(NodeReclaim, held, "lab")
    cluster.advance_to("09:06")
    assert (phase(cluster), told(cluster)) == ("Disabled", ("False", "EmergencyReclaimDisabledSchedule"))
    cluster.client.patch(ScheduledMachine, "hours", "lab", MergePatch({"spec": {"schedule": {"enabled": True}}}))
    cluster.run(60)
    assert (phase(cluster), told(cluster)) == ("EmergencyRemove", ("False", "HeldByHand")), "a file is not a hand"
    assert not cluster.claims()
    cluster.client.delete(NodeReclaim, "m", "lab")
    cluster.until("serving", lambda: told(cluster, "Ready")[0] == "True")


# --- time ---------------------------------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.requirement("SCHEDULE-6")
def test_people_are_told_once_that_a_window_is_about_to_close(serving):
    cluster = serving
    cluster.advance_to("09:09")
    assert "WindowCloses" not in cluster.reasons("hours")
    cluster.advance_to("09:11")
    cluster.client.patch(ScheduledMachine, "hours", "lab", MergePatch({"metadata": {"labels": {"a": "b"}}}))
    cluster.advance_to("09:20")
    cluster.run(5)
    said = [entry for entry in cluster.reported if entry.reason == "WindowCloses"]
    assert [(entry.name, f"{entry.at:%H:%M}", entry.message) for entry in said] == [
        ("hours", "09:10", "its window closes Wed 4 Mar 09:20 UTC")
    ]


@pytest.mark.slow
@pytest.mark.requirement("SCHEDULE-3")
def test_between_two_changes_nothing_is_looked_at_and_nothing_written(cluster):
    cluster.machine()
    cluster.schedule(schedule={"windows": [{"from": "09:30", "to": "12:00"}]})
    cluster.run(10)
    for begin, end in (("09:05", "09:29"), ("09:40", "11:49")):
        cluster.advance_to(begin)
        before, passes = cluster.plane.server.store.revision, cluster.operator.reconcile_counts["schedule"]
        cluster.advance_to(end)
        assert [write.name for write in cluster.writes(before) if write.resource == "scheduledmachines"] == []
        heartbeats = [write for write in cluster.writes(before) if (write.resource, write.name) == ("nodes", "node-m")]
        assert cluster.operator.reconcile_counts["schedule"] - passes <= len(heartbeats), (
            "a clock that is looked at is a poll"
        )


def test_a_day_off_is_told_while_it_keeps_a_window_closed(cluster):
    cluster.machine()
    day_off = {"from": "2026-03-04", "reason": "stocktaking"}
    cluster.schedule(schedule={"windows": [{"from": "09:05", "to": "09:20"}], "exceptions": [day_off]})
    said = []
    for time in ("09:04", "09:06", "09:21"):
        cluster.advance_to(time)
        said.append((told(cluster)[1], cluster.sm().status.message))
    opens = "no machine is asked for: opens Thu 5 Mar 09:05 UTC"
    assert said == [
        ("OutsideWindow", opens),
        ("ExceptionDay", f"{opens}, after a day off (stocktaking)"),
        ("OutsideWindow", opens),
    ]
    assert not cluster.claims()


@pytest.mark.slow
@pytest.mark.requirement("SCHEDULE-2")
@pytest.mark.parametrize("by", [-5, 7], ids=["behind", "ahead"])
def test_a_manager_whose_own_clock_is_hours_off_opens_and_closes_by_the_servers(cluster, by):
    cluster.clock.skew = timedelta(hours=by)
    cluster.restart()
    cluster.machine()
    cluster.schedule(gracefulShutdownTimeout="0s")
    cluster.advance_to("09:04")
    assert not cluster.claims()
    cluster.advance_to("09:05")
    cluster.run(2)
    assert live(cluster)
    cluster.advance_to("09:19")
    assert live(cluster)
    cluster.advance_to("09:20")
    cluster.run(2)
    assert not live(cluster)


@pytest.mark.requirement("SCHEDULE-16")
def test_a_schedule_holds_up_no_namespace_that_is_deleted(serving):
    cluster = serving
    cluster.call_in_loop(lambda: run_sync(cluster.plane.server.local().delete("/api/v1/namespaces/lab")))
    cluster.until("gone", lambda: cluster.sm() is None, within=30)
    assert not any(claim.wants_machine for claim in cluster.claims())


@pytest.mark.slow
@pytest.mark.requirement("SCHEDULE-14")
def test_a_window_that_is_edited_while_the_machine_serves_ends_when_it_says_now(serving):
    cluster = serving
    cluster.schedule(schedule={"windows": [{"from": "09:05", "to": "09:40"}]})
    cluster.advance_to("09:21")
    assert phase(cluster) == "Active"
    cluster.schedule(schedule={"windows": [{"from": "09:05", "to": "09:22"}]})
    cluster.until("it leaves", lambda: phase(cluster) == "ShuttingDown", within=63)
    assert cluster.commands() == ["on"]


@pytest.mark.requirement("SCHEDULE-15")
def test_no_schedule_switches_a_protected_machine_off(serving):
    cluster = serving
    role = {"metadata": {"labels": {"node-role.kubernetes.io/control-plane": ""}}}
    cluster.client.patch(CoreNode, "node-m", None, MergePatch(role))
    cluster.schedule(killSwitch=True)
    cluster.run(180)
    assert (cluster.commands(), cluster.power()) == (["on"], "up")


def test_of_many_windows_that_open_at_once_all_claims_come_first_and_nobody_else_waits(cluster):
    many = [f"w{number}" for number in range(FEW + 3)]
    for name in many:
        cluster.machine(name)
        cluster.schedule(name, name, schedule={"windows": [{"from": "09:01", "to": "09:20"}]})
    cluster.machine()
    cluster.run(55)
    cluster.until("claimed", lambda: len(cluster.claims()) == len(many), step=0.1)
    by_hand = cluster.claim()
    cluster.run(0.2)
    assert cluster.phase(by_hand) == "booting"
    assert len(cluster.jobs()) == FEW + 1
    cluster.until("all boot", lambda: len(cluster.jobs()) == len(many) + 1, within=3)
    assert {phase(cluster, name) for name in many} == {"Active"}
    assert all(cluster.sm(name).status.last_scheduled_time for name in many)


# --- short windows with a machine that boots in five seconds ------------------------------------------------------


def open_short_window(cluster, **spec):
    cluster.machine(boot_seconds=5, provider_id="lab://m")
    cluster.schedule(schedule={"windows": [{"from": "09:00", "to": "09:01"}]}, **spec)
    cluster.run(1)


def wait_until_ready(cluster):
    cluster.until("ready", lambda: told(cluster, "Ready")[0] == "True", within=30)


def references(cluster):
    status = cluster.sm().status
    return status.claim_ref and status.claim_ref.name, status.node_ref and status.node_ref.name, status.provider_id


@pytest.mark.requirement("SCHEDULE-8", "SCHEDULE-38")
def test_status_follows_the_machine_through_boot_grace_period_and_shutdown(cluster):
    cluster.group(maxNodeProvisionTime="2h")
    open_short_window(cluster, gracefulShutdownTimeout="10s")
    (claim,) = live(cluster)
    assert claim.spec.max_node_provision_time == timedelta(hours=2)
    assert (told(cluster, "MachineReady"), references(cluster)) == (
        ("False", "MachineNotReady"),
        (claim.name, None, ""),
    )
    wait_until_ready(cluster)
    assert references(cluster) == (claim.name, "node-m", "lab://m")
    cluster.call_in_loop(lambda: cluster.at("m").kubelet.agent.set_ready(ready=False))
    cluster.until("not ready", lambda: told(cluster, "MachineReady") == ("False", "NodeNotReady"), within=15)
    assert references(cluster) == (claim.name, "node-m", "lab://m")
    cluster.call_in_loop(lambda: cluster.at("m").kubelet.agent.set_ready(ready=True))
    cluster.advance_to("09:01")
    assert cluster.until("released", lambda: not live(cluster)) == 10
    assert (phase(cluster), told(cluster, "MachineReady")) == ("ShuttingDown", ("False", "NoMachine"))
    assert references(cluster) == (None, None, "")
    assert "has ended: the machine is drained" in cluster.sm().status.message
    cluster.until("inactive", lambda: phase(cluster) == "Inactive", step=5)
    assert (told(cluster, "MachineReady"), cluster.commands()) == (("False", "NoMachine"), ["on", "off"])


def test_booting_machine_has_no_node_reference_and_gets_no_grace_period(cluster):
    cluster.client.create_json(CoreNode, {"metadata": {"name": "node-m"}, "spec": {"providerID": "lab://m"}}, None)
    open_short_window(cluster)
    (claim,) = live(cluster)
    assert references(cluster) == (claim.name, None, "")
    cluster.schedule(schedule={"enabled": False})
    cluster.run(1)
    assert not live(cluster)


@pytest.mark.requirement("SCHEDULE-24")
@pytest.mark.parametrize("seen", ["at once", "after the claim is gone"])
@pytest.mark.parametrize(
    ("ready", "reason", "skipped"),
    [(False, "DeletedByHand", True), (False, "NodeDeleted", False), (True, "NodeDeleted", True)],
)
def test_window_is_skipped_when_a_user_ends_the_claim_or_the_autoscaler_removes_a_ready_node(
    cluster, ready, reason, skipped, seen
):
    cluster.machine(boot_seconds=5)
    cluster.schedule(schedule={"windows": [{"from": "09:00", "to": "10:00"}]})
    cluster.run(1)
    if ready:
        wait_until_ready(cluster)
    (claim,) = live(cluster)
    if seen != "at once":
        cluster.intercept_requests(
            lambda _, target: (503, b"{}") if "/scheduledmachines/hours/status" in target else None
        )
    cluster.delete_claim(claim, reason)
    if seen != "at once":
        cluster.until("gone", lambda: cluster.phase(claim) == "gone", step=5)
        cluster.intercept_requests(lambda *_: None)
        cluster.restart()
    cluster.run(1)
    assert cluster.sm().status.skip_until == (START + timedelta(hours=1) if skipped else None)


@pytest.mark.parametrize(("call", "skipped"), [("Schedule", True), ("Manual", True), ("IncreaseSize", False)])
def test_claim_that_left_no_record_counts_as_ended_by_a_user_unless_the_autoscaler_made_it(cluster, call, skipped):
    open_short_window(cluster, mode="OnDemand")
    status = {"status": {"claimRef": {"name": "gone", "uid": "gone", "call": call}}}
    cluster.client.patch(ScheduledMachine, "hours", "lab", MergePatch(status), subresource="status")
    cluster.restart()
    cluster.run(1)
    assert told(cluster) == (("False", "EndedByHand") if skipped else ("True", "WaitingForClaims"))


@pytest.mark.requirement("SCHEDULE-13")
def test_deleting_a_schedule_ends_only_its_own_claim(cluster):
    cluster.machine("other")
    manual = cluster.claim("other", call=Call.MANUAL)
    cluster.schedule("other", "other", schedule={"windows": [{"from": "09:00", "to": "09:01"}]})
    open_short_window(cluster)
    assert (len(live(cluster)), cluster.sm("other").status.last_scheduled_time) == (2, None)
    for name in ("hours", "other"):
        cluster.client.delete(ScheduledMachine, name, "lab")
    cluster.run(1)
    assert [claim.uid for claim in live(cluster)] == [manual.uid]
    assert (cluster.sm(), cluster.sm("other")) == (None, None)


@pytest.mark.requirement("SCHEDULE-11", "SCHEDULE-22")
def test_claim_made_outside_the_window_is_ended_only_by_the_kill_switch(cluster):
    open_short_window(cluster, mode="OnDemand", gracefulShutdownTimeout="0s")
    claim = cluster.ready(call=Call.MANUAL, annotations={ANNOTATION_OUTSIDE_WINDOW: "true"})
    cluster.schedule(schedule={"enabled": False})
    cluster.run(2)
    assert (phase(cluster), cluster.phase(claim)) == ("Disabled", "ready")
    cluster.schedule(killSwitch=True)
    cluster.run(1)
    assert not live(cluster)


@pytest.mark.requirement("SCHEDULE-25")
def test_on_demand_schedule_lets_the_autoscaler_remove_the_node(cluster):
    open_short_window(cluster, mode="OnDemand")
    cluster.ready()
    for mode, protected in (("OnDemand", False), ("Always", True), ("OnDemand", False), ("Always", True)):
        cluster.schedule(mode=mode)
        cluster.run(1)
        assert (ANNOTATION_SCALE_DOWN_DISABLED in cluster.node().metadata.annotations) is protected
    cluster.client.delete(ScheduledMachine, "hours", "lab")
    cluster.run(1)
    assert ANNOTATION_SCALE_DOWN_DISABLED not in cluster.node().metadata.annotations


def test_schedule_claims_a_running_machine_unless_paused_and_releases_it_when_disabled(cluster):
    cluster.machine(on=True, boot_seconds=5, slot={"paused": True})
    cluster.run(10)
    cluster.schedule(schedule={"windows": [{"from": "09:00", "to": "09:01"}]})
    cluster.run(1)
    assert (live(cluster), told(cluster, "MachineReady")) == ([], ("False", "SlotPaused"))
    cluster.client.patch(Node, "m", "lab", MergePatch({"spec": {"paused": False}}))
    cluster.run(1)
    (claim,) = live(cluster)
    assert references(cluster)[:2] == (claim.name, "node-m")
    cluster.schedule(schedule={"enabled": False})
    cluster.run(1)
    assert (live(cluster), cluster.get(NodeReclaim, "m")) == ([], None)


def test_schedule_powers_off_a_workstation_that_it_powered_on(cluster):
    open_short_window(cluster, gracefulShutdownTimeout="0s", killIfCommands=["steam"])
    cluster.until("off", lambda: cluster.commands() == ["on", "off"], within=120, step=5)
    assert cluster.get(NodeReclaim, "m") is None


@pytest.mark.requirement("SCHEDULE-19")
def test_delay_after_a_failed_boot_doubles_from_ten_seconds_up_to_five_minutes(cluster):
    now = cluster.time.now()
    cases = [
        ({"attempt": 0}, "09:00:11"),
        ({"attempt": 1}, "09:00:11"),
        ({"attempt": 2}, "09:00:21"),
        ({"attempt": 5}, "09:02:41"),
        ({"attempt": 6}, "09:05:01"),
        ({"finishedAt": format_time(now - timedelta(seconds=10))}, None),
        ({"finishedAt": format_time(now - timedelta(seconds=11))}, None),
        ({"finishedAt": format_time(now + timedelta(seconds=291))}, None),  # written by a wrong clock
        ({"call": "Manual"}, None),
        ({"reason": "EmergencyReclaim"}, None),
    ]
    failed = {"name": "c", "phase": "failed", "call": "Schedule", "attempt": 1, "finishedAt": format_time(now)}
    for number, (last, _) in enumerate(cases):
        name = cluster.machine(f"m{number}")
        status = MergePatch({"status": {"lastClaim": {**failed, **last}}})
        cluster.client.patch(Node, name, "lab", status, subresource="status")
        cluster.schedule(name, name, schedule={"windows": [{"from": "09:00", "to": "10:00"}]})
    cluster.run(0)
    for number, (last, retry) in enumerate(cases):
        status = cluster.sm(f"m{number}").status
        assert (status.claim_ref is None) is (retry is not None), last
        assert retry is None or f"the next one follows at 2026-03-04T{retry}Z" in status.message, last


def test_schedule_uses_a_claim_that_a_user_creates_at_the_same_moment(cluster):
    RequestHook(
        cluster,
        lambda method, target, _: method == "POST" and "/nodeclaims" in target,
        before=True,
        action=lambda: cluster.claim(call=Call.MANUAL),
    )
    open_short_window(cluster)
    assert (phase(cluster), [claim.spec.call for claim in live(cluster)]) == ("Active", [Call.MANUAL])
    assert any("Pending: slot" in entry.message for entry in cluster.reported)
