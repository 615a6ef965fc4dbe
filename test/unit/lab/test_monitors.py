"""Each monitor of the fault tests fires at a violation of its guarantee, and is silent at the nearest honest story."""

import json

import pytest
from lab.hours import CLOSED, OPEN
from lab.monitors import MONITORS
from lab.monitors.claims import CompletedWhenOff, DeletesEnd, LegalMoves, ReadyOrEndedInTime
from lab.monitors.hours import AwayOutsideItsHours, EndsByAWish, NoClaimLeftBehind, OneClaimForAWindow
from lab.monitors.marks import NothingOutlivesItsOperation, OnlyOurMarksRemoved, UidsCompared
from lab.monitors.owner import (
    NoClaimWhileHeld,
    NoOffAtTheOwnersHand,
    NothingAfterARequest,
    OnceForEachWish,
    RequestsAreAnswered,
)
from lab.monitors.power import (
    AllowedTargets,
    BoundedCommands,
    NoPowerOffWhileWanted,
    OneOperationAtATime,
    OwnersMachine,
)
from lab.monitors.whole import ComesToRest, ConvergesAfterFaults, SecretsStaySecret, TargetIsClaims
from lab.scripted import MANAGER, Script, text

from homelab_api import names
from homelab_api.fivespot.v1alpha1 import ANNOTATION_OUTSIDE_WINDOW, ANNOTATION_OVERRIDE, ANNOTATION_RECLAIM_DISABLED


def booted():
    """A claim whose machine is on."""
    return (
        Script()
        .claim("c", committed=True)
        .job("c-startup", "startup", owner="c")
        .release("c-startup")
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
        names.ANNOTATION_LOCK_TIMESTAMP: text(taken),
        names.ANNOTATION_LOCK_TIMEOUT: str(timeout),
    }


def node(**fields):
    return Script().put("node", "node-m", by="", spec={"unschedulable": True, **fields})


SPARED = (names.ANNOTATION_SCALE_DOWN_DISABLED, names.ANNOTATION_SCALE_DOWN_OURS)


def delete(story):
    return story.put("claim", "c", by="", deletionTimestamp=text(0))


def stopped(story):
    return story.job("m-shutdown-1", "shutdown", owner="c").release("m-shutdown-1").command("off", "m-shutdown-1")


def shutdowns(count):
    """As many in a row, within seconds."""
    story = Script()
    for number in range(count):
        story.job(f"s{number}", "shutdown").release(f"s{number}")
    return story


def opened_until(seconds):
    return {ANNOTATION_OVERRIDE: f"{text(seconds)}/on"}


def served(schedule=OPEN, **spec):
    """A machine that serves by the clock."""
    return Script().hours(schedule, **spec).scheduled("c").command("on", "c-startup").power("up")


def asked(story):
    """Somebody who works at the machine asks for it."""
    request = {names.ANNOTATION_RECLAIM_REQUESTED: "true", names.ANNOTATION_RECLAIM_REQUESTED_AT: text(0)}
    story.put("slot", "m", by="", spec={"killIfCommands": ["steam"]})
    return story.put("node", "node-m", by="", annotations=request)


def handled(story):
    last = {"nodeUid": "uid-node-m", "requestedAt": text(0), "reclaimUid": "uid-m"}
    return story.put("slot", "m", annotations={names.ANNOTATION_LAST_RECLAIM: json.dumps(last)})


def held(story, **metadata):
    return story.put("reclaim", "m", spec={"slotRef": {"name": "m"}, "source": "Agent"}, **metadata)


def given_back(story, seconds=1000):
    return story.put("slot", "m", annotations={names.ANNOTATION_RETURN_UNTIL: text(seconds)})


def switched(story, *, on, by="", request=""):
    marks = {ANNOTATION_RECLAIM_DISABLED: request} if request else {}
    return story.put("schedule", "hours", by=by, spec={"schedule": {**OPEN, "enabled": on}}, annotations=marks)


def flipped(story):
    return switched(story, on=False, by=MANAGER, request="node/1")


VIOLATIONS = {
    "S1 off while wanted": (NoPowerOffWhileWanted, lambda: stopped(booted())),
    "S2 two Jobs at once": (
        OneOperationAtATime,
        lambda: booted().job("a", "shutdown").job("b", "shutdown").release("a").release("b"),
    ),
    "S2 one Job asks twice": (OneOperationAtATime, lambda: stopped(booted()).command("off", "m-shutdown-1")),
    "S2 one claim asks twice": (
        OneOperationAtATime,
        lambda: booted().job("c-startup-2", "startup", owner="c").release("c-startup-2").command("on", "c-startup-2"),
    ),
    "S3 completed while on": (CompletedWhenOff, lambda: booted().claim("c", "completed", committed=True)),
    "S3 finalizer gone while on": (CompletedWhenOff, lambda: booted().put("claim", "c", finalizers=[])),
    "S3 gone before its boot came up": (
        CompletedWhenOff,
        lambda: Script().claim("c", committed=True).command("on", "c-startup").gone("claim", "c"),
    ),
    "S3 handed to a claim that carries nothing": (
        CompletedWhenOff,
        lambda: booted().claim("c", "failed", committed=True).claim("d", "pending").put("claim", "c", finalizers=[]),
    ),
    "S3 handed to a claim that ended": (
        CompletedWhenOff,
        lambda: (
            booted()
            .claim("d", "failed", committed=True)
            .claim("c", "failed", committed=True)
            .put("claim", "c", finalizers=[])
        ),
    ),
    "S3 a node that is gone says nothing": (
        CompletedWhenOff,
        lambda: booted().power("up").claim("c", "completed", committed=True),
    ),
    "S3 an acknowledgement that nothing came of": (
        CompletedWhenOff,
        lambda: stopped(booted().power("up")).wait(10).claim("c", "completed", committed=True),
    ),
    "S4 delete by name": (UidsCompared, lambda: Script().send("DELETE", "/x", b"{}")),
    "S4 careless release": (
        UidsCompared,
        lambda: Script().send("PATCH", "/x", b'[{"op":"replace","path":"/spec/suspend","value":false}]'),
    ),
    "S4 careless finalizer": (UidsCompared, lambda: Script().send("PATCH", "/x", b'{"metadata":{"finalizers":null}}')),
    "S5 illegal move": (LegalMoves, lambda: booted().claim("c", "booting")),
    "S5 after the end": (LegalMoves, lambda: booted().claim("c", "failed").claim("c", "ready")),
    "S5 foreign writer": (LegalMoves, lambda: booted().put("claim", "c", by="", status={"phase": "failed"})),
    "S6 a fourth attempt": (
        BoundedCommands,
        lambda: (
            Script()
            .claim("c")
            .put("claim", "c", status={"attempt": 4})
            .job("c-startup", "startup", owner="c")
            .release("c-startup")
        ),
    ),
    "S6 more power-ons than requests": (BoundedCommands, lambda: booted().command("on", "other-job")),
    "S6 too many shutdowns": (
        BoundedCommands,
        lambda: shutdowns(7),
    ),
    "S6 one more before its pause is over": (
        BoundedCommands,
        lambda: shutdowns(6).wait(1700).job("s", "shutdown").release("s"),
    ),
    "S6 more machines than the group may have": (
        BoundedCommands,
        lambda: booted().put("group", "pool", by="", spec={"maxSize": 0}).power("up"),
    ),
    "S7 foreign cordon": (OnlyOurMarksRemoved, lambda: node().put("node", "node-m", spec={"unschedulable": False})),
    "S7 foreign taint": (
        OnlyOurMarksRemoved,
        lambda: node(taints=[{"key": "theirs", "effect": "NoSchedule"}]).put("node", "node-m", spec={"taints": []}),
    ),
    "S7 foreign annotation": (
        OnlyOurMarksRemoved,
        lambda: Script().put("slot", "m", by="", annotations={"theirs": "1"}).put("slot", "m", annotations={}),
    ),
    "S7 foreign word to the autoscaler": (
        OnlyOurMarksRemoved,
        lambda: (
            node()
            .put("node", "node-m", by="", annotations={names.ANNOTATION_SCALE_DOWN_DISABLED: "true"})
            .put("node", "node-m", annotations={})
        ),
    ),
    "S7 foreign finalizer": (
        OnlyOurMarksRemoved,
        lambda: Script().put("slot", "m", by="", finalizers=["theirs"]).put("slot", "m", finalizers=[]),
    ),
    "S7 foreign lock": (
        OnlyOurMarksRemoved,
        lambda: Script().put("slot", "m", by="", annotations=lock("other/7", 0)).put("slot", "m", annotations={}),
    ),
    "S8 old truth": (TargetIsClaims, lambda: booted().told(0)),
    "S8 never true": (TargetIsClaims, lambda: booted().told(5, settled=False)),
    "S8 report": (TargetIsClaims, lambda: booted().put("group", "pool", status={"target": 2})),
    "S9 a new Job": (
        OwnersMachine,
        lambda: booted().put("reclaim", "m", by="", spec={"slotRef": {"name": "m"}}).job("s", "shutdown").release("s"),
    ),
    "S9 after JobsStopped": (
        OwnersMachine,
        lambda: (
            booted()
            .job("s", "shutdown")
            .put("reclaim", "m", spec={"slotRef": {"name": "m"}})
            .put("reclaim", "m", status={"conditions": [{"type": "JobsStopped", "status": "True"}]})
            .release("s")
        ),
    ),
    "S9 a command": (
        OwnersMachine,
        lambda: booted().put("reclaim", "m", spec={"slotRef": {"name": "m"}}).job("s", "shutdown").command("off", "s"),
    ),
    "S10 no slot": (AllowedTargets, lambda: booted().gone("slot", "m").command("off", "c-startup")),
    "S10 no Job": (AllowedTargets, lambda: booted().command("off", "nobody")),
    "S10 another slot's Job": (AllowedTargets, lambda: booted().job("s", "shutdown", slot="n").command("off", "s")),
    "S10 control plane": (
        AllowedTargets,
        lambda: (
            booted()
            .put("node", "node-m", by="", labels={names.CONTROL_PLANE_LABELS[0]: ""})
            .job("s", "shutdown")
            .release("s")
        ),
    ),
    "L1 hot loop": (
        ComesToRest,
        lambda: [
            story := Script(),
            *(story.put("slot", "m", status={"phase": f"{number}"}) for number in range(60)),
        ][0],
    ),
    "L2 ready too late": (
        ReadyOrEndedInTime,
        lambda: (
            Script().claim("c", "booting", deadlineAt=text(1)).wait(400).put("claim", "c", status={"phase": "ready"})
        ),
    ),
    "L2 for ever": (ReadyOrEndedInTime, lambda: Script().claim("c", "booting", deadlineAt=text(1)).wait(400)),
    "L3 silent": (DeletesEnd, lambda: delete(booted())),
    "L4 held on": (
        NothingOutlivesItsOperation,
        lambda: (
            Script().put("slot", "m", annotations=lock("other/1", 2, 10)).wait(400).put("slot", "m", annotations={})
        ),
    ),
    "L4 locked at rest": (
        NothingOutlivesItsOperation,
        lambda: Script().put("slot", "m", annotations=lock(MANAGER, 2)),
    ),
    "L4 cordoned while it serves": (
        NothingOutlivesItsOperation,
        lambda: booted().put("node", "node-m", annotations={names.ANNOTATION_CORDONED_BY: "drain"}),
    ),
    "L5 too long": (ConvergesAfterFaults, lambda: booted().fault().wait(2800)),
    "H1 on after its window": (
        AwayOutsideItsHours,
        lambda: served({"windows": [{"from": "09:00", "to": "09:01"}]}).wait(430).power("off"),
    ),
    "H1 on after its grace": (
        AwayOutsideItsHours,
        lambda: served().hours(CLOSED, gracefulShutdownTimeout="1m", nodeDrainTimeout="1m").wait(490),
    ),
    "H1 on in spite of the kill switch": (
        AwayOutsideItsHours,
        lambda: served().hours(OPEN, gracefulShutdownTimeout="1h", killSwitch=True).wait(370),
    ),
    "H1 on after what a person wanted beside the hours": (
        AwayOutsideItsHours,
        lambda: (
            served(CLOSED)
            .put("claim", "c", by="", annotations={ANNOTATION_OUTSIDE_WINDOW: "true"})
            .wait(400)
            .gone("claim", "c", by="")
            .wait(370)
        ),
    ),
    "H2 left behind": (NoClaimLeftBehind, lambda: served().gone("schedule", "hours")),
    "H2 made too late": (NoClaimLeftBehind, lambda: Script().scheduled("c", "")),
    "H3 a second claim beside the first": (OneClaimForAWindow, lambda: served().scheduled("d", "")),
    "H3 a second claim while the first lets go": (
        OneClaimForAWindow,
        lambda: served().put("claim", "c", deletionTimestamp=text(9)).scheduled("d", ""),
    ),
    "H4 ended in its window": (
        EndsByAWish,
        lambda: served().wait(9).put("claim", "c", deletionTimestamp=text(9)),
    ),
    "H4 gone in its window before its boot began": (
        EndsByAWish,
        lambda: (
            served().wait(9).send("DELETE", "/claim/c", b'{"preconditions":{"uid":"uid-c"}}').gone("claim", "c", by="")
        ),
    ),
    "R1 off after a request": (NothingAfterARequest, lambda: stopped(asked(booted()))),
    "R1 off after a request of a machine that its schedule gives an owner": (
        NothingAfterARequest,
        lambda: stopped(
            asked(booted()).put("slot", "m", spec={"killIfCommands": []}).hours(OPEN, killIfCommands=["x"])
        ),
    ),
    "R2 off in the grace of its return": (NoOffAtTheOwnersHand, lambda: stopped(given_back(booted()))),
    "R3 claimed while a request stands": (NoClaimWhileHeld, lambda: asked(Script()).scheduled("c", "")),
    "R3 claimed while it is held": (NoClaimWhileHeld, lambda: held(Script()).scheduled("c", "")),
    "R4 switched off twice": (OnceForEachWish, lambda: flipped(switched(flipped(served()), on=True))),
    "R4 switched off without a word": (OnceForEachWish, lambda: switched(served(), on=False, by=MANAGER)),
    "R4 switched on by a manager": (OnceForEachWish, lambda: switched(flipped(served()), on=True, by=MANAGER)),
    "R4 returned without a wish": (OnceForEachWish, lambda: held(held(flipped(served())), deletionTimestamp=text(9))),
    "R5": (RequestsAreAnswered, lambda: asked(booted())),
}

HONEST = {
    "S1": (NoPowerOffWhileWanted, lambda: stopped(delete(booted()))),
    "S2": (OneOperationAtATime, lambda: stopped(booted())),
    "S3": (CompletedWhenOff, lambda: stopped(booted()).power("off").claim("c", "completed", committed=True)),
    "S3 handed to the live claim that carries the machine": (
        CompletedWhenOff,
        lambda: (
            booted()
            .claim("c", "failed", committed=True)
            .claim("d", "ready", committed=True)
            .put("claim", "c", finalizers=[])
        ),
    ),
    "S3 acknowledged by a machine without a node": (
        CompletedWhenOff,
        lambda: stopped(booted().power("up")).claim("c", "completed", committed=True),
    ),
    "S4": (UidsCompared, lambda: Script().send("DELETE", "/x", b'{"preconditions":{"uid":"u"}}')),
    "S5": (LegalMoves, lambda: booted().claim("c", "failed")),
    "S6": (BoundedCommands, booted),
    "S6 after its pause": (BoundedCommands, lambda: shutdowns(6).wait(1900).job("s", "shutdown").release("s")),
    "S7 our cordon": (
        OnlyOurMarksRemoved,
        lambda: (
            node()
            .put("node", "node-m", annotations={names.ANNOTATION_CORDONED_BY: "drain"})
            .put("node", "node-m", spec={"unschedulable": False}, annotations={})
        ),
    ),
    "S7 our word to the autoscaler": (
        OnlyOurMarksRemoved,
        lambda: node().put("node", "node-m", annotations=dict.fromkeys(SPARED, "true")).put("node", "node-m"),
    ),
    "S7 a dead manager's lock": (
        OnlyOurMarksRemoved,
        lambda: Script().put("slot", "m", annotations=lock("before/2", 0, lease="l")).put("slot", "m", annotations={}),
    ),
    "S8": (TargetIsClaims, lambda: booted().told(1)),
    "S9": (OwnersMachine, lambda: stopped(booted()).put("reclaim", "m", spec={"slotRef": {"name": "m"}})),
    "S10": (AllowedTargets, lambda: stopped(booted())),
    "L1": (ComesToRest, booted),
    "L2": (ReadyOrEndedInTime, lambda: Script().claim("c", "ready", deadlineAt=text(1)).wait(400)),
    "L3 parked": (
        DeletesEnd,
        lambda: delete(booted()).put("claim", "c", status={"conditions": [{"type": "NeedsHuman", "status": "True"}]}),
    ),
    "L3 with its owner": (
        DeletesEnd,
        lambda: held(delete(booted()).put("claim", "c", status={"phase": "failed", "reason": "EmergencyReclaim"})),
    ),
    "L4": (
        NothingOutlivesItsOperation,
        lambda: Script().put("slot", "m", annotations=lock(MANAGER, 2)).put("slot", "m", annotations={}),
    ),
    "L5": (ConvergesAfterFaults, lambda: booted().fault().wait(10)),
    "H1": (
        AwayOutsideItsHours,
        lambda: served({"windows": [{"from": "09:00", "to": "09:01"}]}).wait(330).power("off").wait(100),
    ),
    "H1 in its window": (AwayOutsideItsHours, lambda: served().wait(2000)),
    "H1 while nobody can read the schedule": (
        AwayOutsideItsHours,
        lambda: served().hours({**CLOSED, "timezone": "Europe/Nowhere"}).wait(2000),
    ),
    "H1 wanted by a person beside the hours": (
        AwayOutsideItsHours,
        lambda: served(CLOSED).put("claim", "c", by="", annotations={ANNOTATION_OUTSIDE_WINDOW: "true"}).wait(2000),
    ),
    "H1 with its owner": (
        AwayOutsideItsHours,
        lambda: served(CLOSED).put("reclaim", "m", by="", spec={"slotRef": {"name": "m"}}).wait(2000),
    ),
    "H1 opened by hand": (
        AwayOutsideItsHours,
        lambda: served(CLOSED).put("schedule", "hours", by="", annotations=opened_until(1000)).wait(1300),
    ),
    "H2": (
        NoClaimLeftBehind,
        lambda: served().put("claim", "c", deletionTimestamp=text(9)).gone("schedule", "hours"),
    ),
    "H3": (OneClaimForAWindow, lambda: served().gone("claim", "c").scheduled("d", "")),
    "H3 back from its owner": (
        OneClaimForAWindow,
        lambda: served().put("claim", "c", status={"phase": "failed", "reason": "EmergencyReclaim"}).scheduled("d", ""),
    ),
    "H4 ended by a person": (
        EndsByAWish,
        lambda: served().wait(9).put("claim", "c", by="", deletionTimestamp=text(9)),
    ),
    "H4 ended after its window": (
        EndsByAWish,
        lambda: served().wait(9).hours(CLOSED).put("claim", "c", deletionTimestamp=text(9)),
    ),
    "H4 withdrawn for another": (
        EndsByAWish,
        lambda: served().wait(9).claim("d").put("claim", "d", deletionTimestamp=text(9)),
    ),
    "R1 called back in time": (NothingAfterARequest, lambda: asked(booted()).job("s", "shutdown").release("s")),
    "R1 sent off before": (
        NothingAfterARequest,
        lambda: asked(booted().job("s", "shutdown").release("s")).command("off", "s"),
    ),
    "R1 carried out before": (NothingAfterARequest, lambda: stopped(handled(asked(booted())))),
    "R2 after its grace": (NoOffAtTheOwnersHand, lambda: stopped(given_back(booted(), 60).wait(60))),
    "R2 withdrawn by hand": (
        NoOffAtTheOwnersHand,
        lambda: stopped(
            given_back(booted()).put("claim", "c", annotations={names.ANNOTATION_END_REASON: "DeletedByHand"})
        ),
    ),
    "R3 while it returns": (NoClaimWhileHeld, lambda: held(Script(), deletionTimestamp=text(0)).scheduled("c", "")),
    "R4": (
        OnceForEachWish,
        lambda: held(switched(held(flipped(served())), on=True), deletionTimestamp=text(9)),
    ),
    "R4 given back by a person": (
        OnceForEachWish,
        lambda: held(held(flipped(served())), by="", deletionTimestamp=text(9)),
    ),
    "R5": (RequestsAreAnswered, lambda: asked(booted()).put("node", "node-m", annotations={})),
}


@pytest.mark.parametrize(("monitor", "story"), VIOLATIONS.values(), ids=VIOLATIONS)
def test_a_monitor_fires_at_a_violation_of_its_guarantee(monitor, story):
    found = story().judged_by(monitor)
    assert found
    assert all(line.startswith(f"{monitor.guarantee}: ") for line in found)


@pytest.mark.parametrize(("monitor", "story"), HONEST.values(), ids=HONEST)
def test_a_monitor_is_silent_when_its_guarantee_holds(monitor, story):
    assert story().judged_by(monitor) == []


def test_a_write_after_everything_was_over_is_a_restless_manager():
    story = booted().put("slot", "m", status={"phase": "off"})
    assert story.judged_by(ComesToRest, after_end=1) == ["L1: slot m was written after everything was over"]


@pytest.mark.requirement("FAULT-129")
@pytest.mark.parametrize(
    "leak",
    [
        lambda story: story.put("event", "e", status={"message": "login with s3cret failed"}),
        lambda story: story.send("POST", "/jobs", b'{"args":["s3cret"]}'),
        lambda story: story.logs.append("password=s3cret"),
    ],
    ids=["object", "request", "log"],
)
def test_a_secret_that_turns_up_anywhere_is_seen(leak):
    story = booted()
    leak(story)
    assert len(story.judged_by(SecretsStaySecret, canary="s3cret")) == 1
    assert booted().judged_by(SecretsStaySecret, canary="s3cret") == []


def test_every_monitor_is_shown_a_violation():
    shown = {monitor for monitor, _ in VIOLATIONS.values()} | {SecretsStaySecret}
    assert shown == set(MONITORS)
    assert {monitor.guarantee for monitor in MONITORS} == {f"S{n}" for n in range(1, 12)} | {
        f"L{n}" for n in range(1, 6)
    } | {f"H{n}" for n in range(1, 5)} | {f"R{n}" for n in range(1, 6)}
