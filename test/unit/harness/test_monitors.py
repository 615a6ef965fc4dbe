"""Each invariant monitor of the fault tests detects violations and accepts similar valid scenarios."""

import json

import pytest
from harness.monitors import MONITORS
from harness.monitors.claims import (
    CompletedWhenOff,
    DeletionsComplete,
    ReadyOnlyAfterBoot,
    ReadyOrEndedInTime,
    ValidPhaseTransitions,
)
from harness.monitors.history_builder import MANAGER, HistoryBuilder, timestamp_after
from harness.monitors.hosts import HostOutlastsDependents
from harness.monitors.power import (
    AllowedTargets,
    BoundedCommands,
    NoJobsWhileReclaimed,
    NoObsoleteJobUnsuspended,
    NoPowerOffWhileClaimed,
    OneOperationAtATime,
)
from harness.monitors.reclaims import (
    NoClaimWhileReclaimed,
    NoPowerCommandAfterReclaimRequest,
    NoPowerOffDuringReturnGrace,
    ReclaimRequestsProcessed,
    ScheduleToggledOncePerRequest,
)
from harness.monitors.schedules import ClaimKeptDuringWindow, NoClaimLeftBehind, OffOutsideWindow
from harness.monitors.system import BecomesIdle, ConvergesAfterFaults, NoSecretLeaks, TargetSizeMatchesClaims
from harness.monitors.writes import ForeignMetadataPreserved, NoStaleLocksOrCordons, WritesHavePreconditions
from harness.schedule import ALWAYS_CLOSED, ALWAYS_OPEN

from homelab_api import names
from homelab_api.fivespot.v1beta1 import ANNOTATION_OVERRIDE, ANNOTATION_RECLAIM_DISABLED


def booting():
    return HistoryBuilder().claim("c", "booting").command("on", "c-startup").power("booting")


def dependent_booted(host_power="up", **spec):
    history = HistoryBuilder().put("slot", "m", spec={"dependsOn": ["h"], **spec}).power(host_power, "h")
    return history.command("on", "c-startup").power("up")


def booted():
    """Return a scenario with a ready claim whose machine was powered on."""
    return (
        HistoryBuilder()
        .claim("c", committed=True)
        .job("c-startup", "startup", owner="c")
        .unsuspend("c-startup")
        .command("on", "c-startup")
        .power("booting")
        .succeed("c-startup")
        .claim("c", "ready", committed=True)
    )


def lock(owner, taken, timeout=300, lease=""):
    named = {names.ANNOTATION_LOCK_LEASE: f"{lease}/{owner}"} if lease else {}
    return {
        **named,
        names.ANNOTATION_LOCK: "scale-up",
        names.ANNOTATION_LOCK_OWNER: owner,
        names.ANNOTATION_LOCK_TIMESTAMP: timestamp_after(taken),
        names.ANNOTATION_LOCK_TIMEOUT: str(timeout),
    }


def cordoned_node(**fields):
    return HistoryBuilder().put("node", "node-m", by="", spec={"unschedulable": True, **fields})


SCALE_DOWN_ANNOTATIONS = (names.ANNOTATION_SCALE_DOWN_DISABLED, names.ANNOTATION_SCALE_DOWN_DISABLED_BY_OPERATOR)


def delete_claim(scenario):
    return scenario.put("claim", "c", by="", deletionTimestamp=timestamp_after(0))


def shut_down(scenario):
    return scenario.job("m-shutdown-1", "shutdown", owner="c").unsuspend("m-shutdown-1").command("off", "m-shutdown-1")


def second_power_off(*, after):
    scenario = booted().put("slot", "m", spec={"power": {"ipmi": {"hardAfterSeconds": 200}}})
    return shut_down(scenario).wait(after).command("off", "m-shutdown-1")


def shutdowns(count):
    """Return a scenario with `count` shutdown Jobs within a few seconds."""
    scenario = HistoryBuilder()
    for number in range(count):
        scenario.job(f"s{number}", "shutdown").unsuspend(f"s{number}")
    return scenario


def failed_shutdowns(*, were_sent):
    scenario = HistoryBuilder()
    for name in map(str, range(8)):
        scenario.job(name, "shutdown").unsuspend(name)
        (scenario.command("off", name) if were_sent else scenario).fail(name)
    return scenario


def with_node(ready="True"):
    conditions = [{"type": "Ready", "status": ready}]
    return booted().power("up").put("node", "node-m", by="", status={"conditions": conditions})


def complete(scenario):
    return scenario.claim("c", "completed", committed=True)


def goes_silent(scenario):
    return scenario.put("node", "node-m", by="", status={"conditions": [{"type": "Ready", "status": "Unknown"}]})


def with_owner(scenario, **spec):
    return scenario.put("slot", "m", by="", spec={"killIfCommands": ["steam"], **spec})


def checked_during_reclaim(source):
    scenario = booted().put("reclaim", "m", spec={"slotRef": {"name": "m"}, "source": source})
    return scenario.job("a", names.JOB_TYPE_ACTIVITY).unsuspend("a")


def override_until(seconds):
    return {ANNOTATION_OVERRIDE: f"{timestamp_after(seconds)}/on"}


def scheduled_machine(schedule=ALWAYS_OPEN, **spec):
    """Return a scenario with a machine that a schedule has powered on."""
    return HistoryBuilder().schedule(schedule, **spec).scheduled_claim("c").command("on", "c-startup").power("up")


def request_reclaim(scenario):
    """Add a reclaim request from the machine's owner."""
    request = {names.ANNOTATION_RECLAIM_REQUESTED: "true", names.ANNOTATION_RECLAIM_REQUESTED_AT: timestamp_after(0)}
    scenario.put("slot", "m", by="", spec={"killIfCommands": ["steam"]})
    return scenario.put("node", "node-m", by="", annotations=request)


def mark_reclaim_handled(scenario):
    return scenario.put("node", "node-m", annotations={names.ANNOTATION_RECLAIM_REQUESTED: "false"})


def put_reclaim(scenario, **metadata):
    return scenario.put("reclaim", "m", spec={"slotRef": {"name": "m"}, "source": "Agent"}, **metadata)


def return_machine(scenario, seconds=1000):
    return scenario.put("slot", "m", annotations={names.ANNOTATION_RETURN_UNTIL: timestamp_after(seconds)})


def set_schedule_enabled(scenario, *, on, by="", request=""):
    annotations = {ANNOTATION_RECLAIM_DISABLED: request} if request else {}
    return scenario.put(
        "schedule", "hours", by=by, spec={"schedule": {**ALWAYS_OPEN, "enabled": on}}, annotations=annotations
    )


def disable_schedule_for_reclaim(scenario):
    return set_schedule_enabled(scenario, on=False, by=MANAGER, request="node/1")


VIOLATIONS = {
    "S1 off while wanted": (NoPowerOffWhileClaimed, lambda: shut_down(booted())),
    "S2 two Jobs at once": (
        OneOperationAtATime,
        lambda: booted().job("a", "shutdown").job("b", "shutdown").unsuspend("a").unsuspend("b"),
    ),
    "S2 one Job asks twice": (OneOperationAtATime, lambda: shut_down(booted()).command("off", "m-shutdown-1")),
    "S2 hard power-off too early": (OneOperationAtATime, lambda: second_power_off(after=100)),
    "S2 one claim asks twice": (
        OneOperationAtATime,
        lambda: booted().job("c-startup-2", "startup", owner="c").unsuspend("c-startup-2").command("on", "c-startup-2"),
    ),
    "S3 completed while on": (CompletedWhenOff, lambda: complete(with_node())),
    "S3 completed while it responds but is not Ready": (CompletedWhenOff, lambda: complete(with_node("False"))),
    "S3 completed during the boot": (CompletedWhenOff, lambda: complete(booted())),
    "S3 owner and check": (CompletedWhenOff, lambda: complete(with_owner(with_node(), activityCheck={}))),
    "S3 finalizer gone while on": (CompletedWhenOff, lambda: with_node().put("claim", "c", finalizers=[])),
    "S3 gone before its boot came up": (
        CompletedWhenOff,
        lambda: HistoryBuilder().claim("c", committed=True).command("on", "c-startup").delete("claim", "c"),
    ),
    "S3 handed to a claim that carries nothing": (
        CompletedWhenOff,
        lambda: with_node().claim("c", "failed", committed=True).claim("d", "pending").put("claim", "c", finalizers=[]),
    ),
    "S3 handed to a claim that ended": (
        CompletedWhenOff,
        lambda: (
            with_node()
            .claim("d", "failed", committed=True)
            .claim("c", "failed", committed=True)
            .put("claim", "c", finalizers=[])
        ),
    ),
    "S3 completed before the kubelet has registered": (
        CompletedWhenOff,
        lambda: booted().power("up").claim("c", "completed", committed=True),
    ),
    "S3 an acknowledgement that nothing came of": (
        CompletedWhenOff,
        lambda: shut_down(with_node()).wait(10).claim("c", "completed", committed=True),
    ),
    "S4 delete by name": (WritesHavePreconditions, lambda: HistoryBuilder().send("DELETE", "/x", b"{}")),
    "S4 careless release": (
        WritesHavePreconditions,
        lambda: HistoryBuilder().send("PATCH", "/x", b'[{"op":"replace","path":"/spec/suspend","value":false}]'),
    ),
    "S4 careless finalizer": (
        WritesHavePreconditions,
        lambda: HistoryBuilder().send("PATCH", "/x", b'{"metadata":{"finalizers":null}}'),
    ),
    "S5 illegal move": (ValidPhaseTransitions, lambda: booted().claim("c", "booting")),
    "S5 after the end": (ValidPhaseTransitions, lambda: booted().claim("c", "failed").claim("c", "ready")),
    "S5 foreign writer": (ValidPhaseTransitions, lambda: booted().put("claim", "c", by="", status={"phase": "failed"})),
    "S6 a fourth attempt": (
        BoundedCommands,
        lambda: (
            HistoryBuilder()
            .claim("c")
            .put("claim", "c", status={"attempt": 4})
            .job("c-startup", "startup", owner="c")
            .unsuspend("c-startup")
        ),
    ),
    "S6 more power-ons than requests": (BoundedCommands, lambda: booted().command("on", "other-job")),
    "S6 failed after the command": (BoundedCommands, lambda: failed_shutdowns(were_sent=True)),
    "S6 too many shutdowns": (
        BoundedCommands,
        lambda: shutdowns(7),
    ),
    "S6 one more before its pause is over": (
        BoundedCommands,
        lambda: shutdowns(6).wait(1700).job("s", "shutdown").unsuspend("s"),
    ),
    "S6 more machines than the group may have": (
        BoundedCommands,
        lambda: booted().put("group", "pool", by="", spec={"maxSize": 0}).power("up"),
    ),
    "S7 foreign cordon": (
        ForeignMetadataPreserved,
        lambda: cordoned_node().put("node", "node-m", spec={"unschedulable": False}),
    ),
    "S7 foreign taint": (
        ForeignMetadataPreserved,
        lambda: cordoned_node(taints=[{"key": "theirs", "effect": "NoSchedule"}]).put(
            "node", "node-m", spec={"taints": []}
        ),
    ),
    "S7 foreign annotation": (
        ForeignMetadataPreserved,
        lambda: HistoryBuilder().put("slot", "m", by="", annotations={"theirs": "1"}).put("slot", "m", annotations={}),
    ),
    "S7 foreign scale-down annotation": (
        ForeignMetadataPreserved,
        lambda: (
            cordoned_node()
            .put("node", "node-m", by="", annotations={names.ANNOTATION_SCALE_DOWN_DISABLED: "true"})
            .put("node", "node-m", annotations={})
        ),
    ),
    "S7 foreign finalizer": (
        ForeignMetadataPreserved,
        lambda: HistoryBuilder().put("slot", "m", by="", finalizers=["theirs"]).put("slot", "m", finalizers=[]),
    ),
    "S7 foreign lock": (
        ForeignMetadataPreserved,
        lambda: (
            HistoryBuilder().put("slot", "m", by="", annotations=lock("other/7", 0)).put("slot", "m", annotations={})
        ),
    ),
    "S8 stale target": (TargetSizeMatchesClaims, lambda: booted().read_target(0)),
    "S8 wrong target": (TargetSizeMatchesClaims, lambda: booted().read_target(5, settled=False)),
    "S8 report": (TargetSizeMatchesClaims, lambda: booted().put("group", "pool", status={"target": 2})),
    "S9 a new Job": (
        NoJobsWhileReclaimed,
        lambda: (
            booted().put("reclaim", "m", by="", spec={"slotRef": {"name": "m"}}).job("s", "shutdown").unsuspend("s")
        ),
    ),
    "S9 after JobsStopped": (
        NoJobsWhileReclaimed,
        lambda: (
            booted()
            .job("s", "shutdown")
            .put("reclaim", "m", spec={"slotRef": {"name": "m"}})
            .put("reclaim", "m", status={"conditions": [{"type": "JobsStopped", "status": "True"}]})
            .unsuspend("s")
        ),
    ),
    "S9 check during a game": (NoJobsWhileReclaimed, lambda: checked_during_reclaim("Agent")),
    "S9 a command": (
        NoJobsWhileReclaimed,
        lambda: booted().put("reclaim", "m", spec={"slotRef": {"name": "m"}}).job("s", "shutdown").command("off", "s"),
    ),
    "S19": (ReadyOnlyAfterBoot, lambda: booting().claim("c", "ready").power("up")),
    "S3 standalone": (
        CompletedWhenOff,
        lambda: booted().power("up").probe(responds=True).command("off", "s").claim("c", "completed"),
    ),
    "S21 early startup": (HostOutlastsDependents, lambda: dependent_booted("booting")),
    "S21 host went down": (
        HostOutlastsDependents,
        lambda: dependent_booted().power("off", "h").wait(20).command("on", "c-wake"),
    ),
    "S21 just unplugged": (
        HostOutlastsDependents,
        lambda: dependent_booted().unplug(60).command("off", "s", machine="h"),
    ),
    "S21 unplugged guest": (
        HostOutlastsDependents,
        lambda: dependent_booted(power={"proxmox": {}}).unplug(500).wait(430).command("off", "s", machine="h"),
    ),
    "S21 early shutdown": (HostOutlastsDependents, lambda: dependent_booted().command("off", "s", machine="h")),
    "S18 claimed": (NoObsoleteJobUnsuspended, lambda: booted().job("s", "shutdown").unsuspend("s")),
    "S18 not claimed": (NoObsoleteJobUnsuspended, lambda: HistoryBuilder().job("s", "startup").unsuspend("s")),
    "S10 no slot": (AllowedTargets, lambda: booted().delete("slot", "m").command("off", "c-startup")),
    "S10 deleted slot": (
        AllowedTargets,
        lambda: booted().job("s", "shutdown").put("slot", "m", deletionTimestamp=timestamp_after(0)).unsuspend("s"),
    ),
    "S10 no Job": (AllowedTargets, lambda: booted().command("off", "nobody")),
    "S10 another slot's Job": (AllowedTargets, lambda: booted().job("s", "shutdown", slot="n").command("off", "s")),
    "S10 control plane": (
        AllowedTargets,
        lambda: (
            booted()
            .put("node", "node-m", by="", labels={names.CONTROL_PLANE_LABELS[0]: ""})
            .job("s", "shutdown")
            .unsuspend("s")
        ),
    ),
    "L1 hot loop": (
        BecomesIdle,
        lambda: [
            history := HistoryBuilder(),
            *(history.put("slot", "m", status={"phase": f"{number}"}) for number in range(60)),
        ][0],
    ),
    "L2 ready too late": (
        ReadyOrEndedInTime,
        lambda: (
            HistoryBuilder()
            .claim("c", "booting", deadlineAt=timestamp_after(1))
            .wait(400)
            .put("claim", "c", status={"phase": "ready"})
        ),
    ),
    "L2 for ever": (
        ReadyOrEndedInTime,
        lambda: HistoryBuilder().claim("c", "booting", deadlineAt=timestamp_after(1)).wait(400),
    ),
    "L3 silent": (DeletionsComplete, lambda: delete_claim(booted())),
    "L4 held on": (
        NoStaleLocksOrCordons,
        lambda: (
            HistoryBuilder()
            .put("slot", "m", annotations=lock("other/1", 2, 10))
            .wait(400)
            .put("slot", "m", annotations={})
        ),
    ),
    "L4 locked at rest": (
        NoStaleLocksOrCordons,
        lambda: HistoryBuilder().put("slot", "m", annotations=lock(MANAGER, 2)),
    ),
    "L4 cordoned while ready": (
        NoStaleLocksOrCordons,
        lambda: booted().put("node", "node-m", annotations={names.ANNOTATION_CORDONED_BY: "drain"}),
    ),
    "L5 too long": (ConvergesAfterFaults, lambda: booted().fault().wait(2800)),
    "H1 on after its window": (
        OffOutsideWindow,
        lambda: scheduled_machine({"windows": [{"from": "09:00", "to": "09:01"}]}).wait(430).power("off"),
    ),
    "H1 on after its grace": (
        OffOutsideWindow,
        lambda: (
            scheduled_machine().schedule(ALWAYS_CLOSED, gracefulShutdownTimeout="1m", nodeDrainTimeout="1m").wait(490)
        ),
    ),
    "H1 on in spite of the kill switch": (
        OffOutsideWindow,
        lambda: scheduled_machine().schedule(ALWAYS_OPEN, gracefulShutdownTimeout="1h", killSwitch=True).wait(370),
    ),
    "H1 on after what a person wanted beside the hours": (
        OffOutsideWindow,
        lambda: scheduled_machine(ALWAYS_CLOSED).store(on={}).wait(400).delete("claim", "c", by="").wait(370),
    ),
    "H2 left behind": (NoClaimLeftBehind, lambda: scheduled_machine().delete("schedule", "hours")),
    "H2 made too late": (NoClaimLeftBehind, lambda: HistoryBuilder().scheduled_claim("c", "")),
    "H4 ended in its window": (
        ClaimKeptDuringWindow,
        lambda: scheduled_machine().wait(9).put("claim", "c", deletionTimestamp=timestamp_after(9)),
    ),
    "H4 released as idle": (
        ClaimKeptDuringWindow,
        lambda: (
            scheduled_machine()
            .wait(9)
            .put("claim", "c", annotations={names.ANNOTATION_END_REASON: "Idle"})
            .put("claim", "c", deletionTimestamp=timestamp_after(9))
        ),
    ),
    "H1 on for a request that the operator wrote": (
        OffOutsideWindow,
        lambda: scheduled_machine(ALWAYS_CLOSED).store(by=MANAGER, on={}).wait(2000),
    ),
    "H4 gone in its window before its boot began": (
        ClaimKeptDuringWindow,
        lambda: (
            scheduled_machine()
            .wait(9)
            .send("DELETE", "/claim/c", b'{"preconditions":{"uid":"uid-c"}}')
            .delete("claim", "c", by="")
        ),
    ),
    "R1 off after a request": (NoPowerCommandAfterReclaimRequest, lambda: shut_down(request_reclaim(booted()))),
    "R1 off after a request of a machine that its schedule gives an owner": (
        NoPowerCommandAfterReclaimRequest,
        lambda: shut_down(
            request_reclaim(booted())
            .put("slot", "m", spec={"killIfCommands": []})
            .schedule(ALWAYS_OPEN, killIfCommands=["x"])
        ),
    ),
    "R2 off in the grace of its return": (NoPowerOffDuringReturnGrace, lambda: shut_down(return_machine(booted()))),
    "R3 claimed while a request stands": (
        NoClaimWhileReclaimed,
        lambda: request_reclaim(HistoryBuilder()).scheduled_claim("c", ""),
    ),
    "R3 claimed while it is held": (
        NoClaimWhileReclaimed,
        lambda: put_reclaim(HistoryBuilder()).scheduled_claim("c", ""),
    ),
    "R4 switched off twice": (
        ScheduleToggledOncePerRequest,
        lambda: disable_schedule_for_reclaim(
            set_schedule_enabled(disable_schedule_for_reclaim(scheduled_machine()), on=True)
        ),
    ),
    "R4 switched off without an annotation": (
        ScheduleToggledOncePerRequest,
        lambda: set_schedule_enabled(scheduled_machine(), on=False, by=MANAGER),
    ),
    "R4 switched on by a manager": (
        ScheduleToggledOncePerRequest,
        lambda: set_schedule_enabled(disable_schedule_for_reclaim(scheduled_machine()), on=True, by=MANAGER),
    ),
    "R4 returned without a user request": (
        ScheduleToggledOncePerRequest,
        lambda: put_reclaim(
            put_reclaim(disable_schedule_for_reclaim(scheduled_machine())), deletionTimestamp=timestamp_after(9)
        ),
    ),
    "R5": (ReclaimRequestsProcessed, lambda: request_reclaim(booted())),
}

VALID_SCENARIOS = {
    "S1": (NoPowerOffWhileClaimed, lambda: shut_down(delete_claim(booted()))),
    "S2": (OneOperationAtATime, lambda: shut_down(booted())),
    "S2 hard power-off": (OneOperationAtATime, lambda: second_power_off(after=200)),
    "S3 silent": (CompletedWhenOff, lambda: complete(goes_silent(with_node()))),
    "S3 after the boot window": (CompletedWhenOff, lambda: complete(booted().wait(730))),
    "S3 failed boot": (CompletedWhenOff, lambda: booted().claim("c", "failed")),
    "S3 owner and no check": (CompletedWhenOff, lambda: complete(with_owner(with_node()))),
    "S9 check after an outside boot": (NoJobsWhileReclaimed, lambda: checked_during_reclaim("PowerButton")),
    "H1 owner and no check": (OffOutsideWindow, lambda: with_owner(scheduled_machine(ALWAYS_CLOSED)).wait(2000)),
    "S3": (CompletedWhenOff, lambda: shut_down(booted()).power("off").claim("c", "completed", committed=True)),
    "S3 handed to the live claim that carries the machine": (
        CompletedWhenOff,
        lambda: (
            with_node()
            .claim("c", "failed", committed=True)
            .claim("d", "ready", committed=True)
            .put("claim", "c", finalizers=[])
        ),
    ),
    "S3 acknowledged by a machine without a node": (
        CompletedWhenOff,
        lambda: shut_down(booted().power("up")).claim("c", "completed", committed=True),
    ),
    "S4": (WritesHavePreconditions, lambda: HistoryBuilder().send("DELETE", "/x", b'{"preconditions":{"uid":"u"}}')),
    "S5": (ValidPhaseTransitions, lambda: booted().claim("c", "failed")),
    "S6": (BoundedCommands, booted),
    "S6 refused": (BoundedCommands, lambda: failed_shutdowns(were_sent=False)),
    "S6 after its pause": (BoundedCommands, lambda: shutdowns(6).wait(1900).job("s", "shutdown").unsuspend("s")),
    "S7 our cordon": (
        ForeignMetadataPreserved,
        lambda: (
            cordoned_node()
            .put("node", "node-m", annotations={names.ANNOTATION_CORDONED_BY: "drain"})
            .put("node", "node-m", spec={"unschedulable": False}, annotations={})
        ),
    ),
    "S7 our scale-down annotation": (
        ForeignMetadataPreserved,
        lambda: (
            cordoned_node()
            .put("node", "node-m", annotations=dict.fromkeys(SCALE_DOWN_ANNOTATIONS, "true"))
            .put("node", "node-m")
        ),
    ),
    "S7 a dead manager's lock": (
        ForeignMetadataPreserved,
        lambda: (
            HistoryBuilder()
            .put("slot", "m", annotations=lock("before/2", 0, lease="l"))
            .put("slot", "m", annotations={})
        ),
    ),
    "S8": (TargetSizeMatchesClaims, lambda: booted().read_target(1)),
    "S9": (NoJobsWhileReclaimed, lambda: shut_down(booted()).put("reclaim", "m", spec={"slotRef": {"name": "m"}})),
    "S19": (ReadyOnlyAfterBoot, lambda: booting().power("up").claim("c", "ready")),
    "S21 host just went down": (
        HostOutlastsDependents,
        lambda: dependent_booted().power("off", "h").wait(5).command("on", "c-wake"),
    ),
    "S21 unplugged for long": (
        HostOutlastsDependents,
        lambda: dependent_booted().unplug(500).wait(430).command("off", "s", machine="h"),
    ),
    "S21": (HostOutlastsDependents, lambda: dependent_booted().power("off").command("off", "s", machine="h")),
    "S18": (NoObsoleteJobUnsuspended, lambda: shut_down(delete_claim(booted()))),
    "S10": (AllowedTargets, lambda: shut_down(booted())),
    "L1": (BecomesIdle, booted),
    "L2": (ReadyOrEndedInTime, lambda: HistoryBuilder().claim("c", "ready", deadlineAt=timestamp_after(1)).wait(400)),
    "L3 parked": (
        DeletionsComplete,
        lambda: delete_claim(booted()).put(
            "claim", "c", status={"conditions": [{"type": "NeedsHuman", "status": "True"}]}
        ),
    ),
    "L3 with its owner": (
        DeletionsComplete,
        lambda: put_reclaim(
            delete_claim(booted()).put("claim", "c", status={"phase": "failed", "reason": "EmergencyReclaim"})
        ),
    ),
    "L4": (
        NoStaleLocksOrCordons,
        lambda: HistoryBuilder().put("slot", "m", annotations=lock(MANAGER, 2)).put("slot", "m", annotations={}),
    ),
    "L5": (ConvergesAfterFaults, lambda: booted().fault().wait(10)),
    "H1": (
        OffOutsideWindow,
        lambda: scheduled_machine({"windows": [{"from": "09:00", "to": "09:01"}]}).wait(330).power("off").wait(100),
    ),
    "H1 in its window": (OffOutsideWindow, lambda: scheduled_machine().wait(2000)),
    "H1 while nobody can read the schedule": (
        OffOutsideWindow,
        lambda: scheduled_machine().schedule({**ALWAYS_CLOSED, "timezone": "Europe/Nowhere"}).wait(2000),
    ),
    "H1 wanted by a person beside the hours": (
        OffOutsideWindow,
        lambda: scheduled_machine(ALWAYS_CLOSED).store(on={}).wait(2000),
    ),
    "H1 with its owner": (
        OffOutsideWindow,
        lambda: scheduled_machine(ALWAYS_CLOSED).put("reclaim", "m", by="", spec={"slotRef": {"name": "m"}}).wait(2000),
    ),
    "H1 opened by hand": (
        OffOutsideWindow,
        lambda: (
            scheduled_machine(ALWAYS_CLOSED)
            .put("schedule", "hours", by="", annotations=override_until(1000))
            .wait(1300)
        ),
    ),
    "H2": (
        NoClaimLeftBehind,
        lambda: scheduled_machine().put("claim", "c", deletionTimestamp=timestamp_after(9)).delete("schedule", "hours"),
    ),
    "H4 ended by a person": (
        ClaimKeptDuringWindow,
        lambda: scheduled_machine().wait(9).put("claim", "c", by="", deletionTimestamp=timestamp_after(9)),
    ),
    "H4 ended after its window": (
        ClaimKeptDuringWindow,
        lambda: (
            scheduled_machine().wait(9).schedule(ALWAYS_CLOSED).put("claim", "c", deletionTimestamp=timestamp_after(9))
        ),
    ),
    "H4 withdrawn for another": (
        ClaimKeptDuringWindow,
        lambda: scheduled_machine().wait(9).claim("d").put("claim", "d", deletionTimestamp=timestamp_after(9)),
    ),
    "R1 called back in time": (
        NoPowerCommandAfterReclaimRequest,
        lambda: request_reclaim(booted()).job("s", "shutdown").unsuspend("s"),
    ),
    "R1 sent off before": (
        NoPowerCommandAfterReclaimRequest,
        lambda: request_reclaim(booted().job("s", "shutdown").unsuspend("s")).command("off", "s"),
    ),
    "R1 carried out before": (
        NoPowerCommandAfterReclaimRequest,
        lambda: shut_down(mark_reclaim_handled(request_reclaim(booted()))),
    ),
    "R2 after its grace": (NoPowerOffDuringReturnGrace, lambda: shut_down(return_machine(booted(), 60).wait(60))),
    "R3 while it returns": (
        NoClaimWhileReclaimed,
        lambda: put_reclaim(HistoryBuilder(), deletionTimestamp=timestamp_after(0)).scheduled_claim("c", ""),
    ),
    "R4": (
        ScheduleToggledOncePerRequest,
        lambda: put_reclaim(
            set_schedule_enabled(put_reclaim(disable_schedule_for_reclaim(scheduled_machine())), on=True),
            deletionTimestamp=timestamp_after(9),
        ),
    ),
    "R4 given back by a person": (
        ScheduleToggledOncePerRequest,
        lambda: put_reclaim(
            put_reclaim(disable_schedule_for_reclaim(scheduled_machine())), by="", deletionTimestamp=timestamp_after(9)
        ),
    ),
    "R5": (ReclaimRequestsProcessed, lambda: request_reclaim(booted()).put("node", "node-m", annotations={})),
}


@pytest.mark.parametrize(("monitor", "build_history"), VIOLATIONS.values(), ids=VIOLATIONS)
def test_monitor_detects_violation(monitor, build_history):
    found = build_history().check_with(monitor)
    assert found
    assert all(line.startswith(f"{monitor.guarantee}: ") for line in found)


@pytest.mark.parametrize(("monitor", "build_history"), VALID_SCENARIOS.values(), ids=VALID_SCENARIOS)
def test_monitor_accepts_valid_scenario(monitor, build_history):
    assert build_history().check_with(monitor) == []


@pytest.mark.parametrize(
    ("patch", "violations"),
    [
        ({"spec": {"taints": []}}, 1),
        ({"metadata": {"labels": {"example": None}}}, 0),
        ({"status": {"conditions": [{"type": "Suspended", "lastTransitionTime": "2026-01-01T00:00:00.5Z"}]}}, 0),
    ],
    ids=["removes the taint", "removes a missing label", "repeats a condition whose time the server truncated"],
)
def test_change_is_attributed_to_a_patch_only_if_the_patch_had_an_effect(patch, violations):
    conditions = [{"type": "Ready"}, {"type": "Suspended", "lastTransitionTime": "2026-01-01T00:00:00Z"}]
    history = cordoned_node(taints=[{"key": "theirs", "effect": "NoSchedule"}])
    history.put("node", "node-m", by="", status={"conditions": conditions})
    history.put("node", "node-m", by="", spec={"taints": []})
    history.send("PATCH", "/api/v1/nodes/node-m", json.dumps(patch).encode(), version=history.entries[-1].version)
    assert len(history.check_with(ForeignMetadataPreserved)) == violations


def test_write_after_scenario_end_is_a_violation():
    history = booted().put("slot", "m", status={"phase": "off"})
    assert history.check_with(BecomesIdle, after_end=1) == ["L1: slot m was written after everything was over"]


@pytest.mark.parametrize(
    "leak",
    [
        lambda history: history.put("event", "e", status={"message": "login with s3cret failed"}),
        lambda history: history.send("POST", "/jobs", b'{"args":["s3cret"]}'),
        lambda history: history.logs.append("password=s3cret"),
    ],
    ids=["object", "request", "log"],
)
def test_leaked_secret_is_detected_in_objects_requests_and_logs(leak):
    history = booted()
    leak(history)
    assert len(history.check_with(NoSecretLeaks, canary="s3cret")) == 1
    assert booted().check_with(NoSecretLeaks, canary="s3cret") == []


def test_every_monitor_has_violation_scenario():
    shown = {monitor for monitor, _ in VIOLATIONS.values()} | {NoSecretLeaks}
    in_decision_tests = {f"S{number}" for number in (*range(12, 17), 20, *range(22, 26))}
    in_decision_tests |= {"R6", "U1", "U2", "U3", "W1", "W2", "W3", "W4"}
    assert shown == {monitor for monitor in MONITORS if monitor.guarantee not in in_decision_tests}
    assert {monitor.guarantee for monitor in MONITORS} == {
        f"{letter}{number}"
        for letter, count in zip("SLHRUW", (25, 5, 4, 6, 3, 4), strict=True)
        for number in range(1, count + 1)
    } - {"S17", "H3"}  # These numbers are unused.
