"""The effect of each event on the record of a boot. See docs/design/boots.md. Times are seconds relative to `NOW`."""

import random
from dataclasses import replace
from functools import reduce

import pytest
from harness.builders import NOW, Builders

from homelab_autoscaler.slot.boot import events
from homelab_autoscaler.slot.boot.events import (
    Answer,
    BootFails,
    CheckEnds,
    CommandExpires,
    DeviceReports,
    GoesSilent,
    HoldsEnd,
    NewBoot,
    PowerCutChanges,
    Reclaimed,
    Responds,
    ShutdownBegins,
    ShutdownEnds,
    StartupAnswered,
    StartupNotSent,
    StartupSent,
    WakeWhileUp,
)
from homelab_autoscaler.slot.boot.record import (
    Boot,
    DevicePower,
    Failure,
    Origin,
    Outcome,
    PowerOffCommand,
    ShutdownCause,
    Silence,
    Startup,
    State,
)
from homelab_autoscaler.slot.boot.transitions import TRANSITIONS, changes_for, next_record

at = Builders.at
BOOT_WINDOW = 900


def after(boot, *history):
    return reduce(next_record, history, boot)


def startup(seconds=0, *, is_repeat=False, is_wake=False):
    sent = Startup(at(seconds), at(seconds + BOOT_WINDOW), "claim", "ada", is_wake, "job")
    return StartupSent(at(seconds), sent, is_repeat)


def goes_silent(seconds=0, **fields):
    return GoesSilent(at(seconds), since=at(seconds), **fields)


def power_off(seconds=0, outcome=Outcome.SENT):
    """Return the events of a shutdown after which the machine stops responding."""
    return ShutdownEnds(at(seconds), outcome), goes_silent(seconds + 40)


UP = after(Boot(), NewBoot(at(-3600), "old", requester="ada"))
OFF = after(UP, *power_off(-1800))
SILENT = after(UP, goes_silent(-1800))
RECORDS = {
    "Off": Boot(),
    "Off.sent": OFF,
    "Start": after(OFF, startup(-60)),
    "Start.silent": after(SILENT, startup(-60)),
    "Up": UP,
    "Stop": after(UP, ShutdownEnds(at(-30), Outcome.SENT)),
    "Stop.unknown": after(UP, ShutdownEnds(at(-30), Outcome.UNKNOWN)),
    "Silent": SILENT,
    "Silent.on": after(SILENT, DeviceReports(at(-1700), DevicePower.ON), startup(-60)),
    "NoKub": after(SILENT, CheckEnds(at(-600), has_answered=True)),
}
"""A record for each state, and another one wherever a condition reads more than the state."""
STATES = dict(zip(("Off", "Start", "Up", "Stop", "Silent", "NoKub"), State, strict=True))

EVENTS = {
    "startup-sent": startup(),
    "startup-repeated": startup(is_repeat=True),
    "startup-not-sent": StartupNotSent(NOW, "claim"),
    "other-not-sent": StartupNotSent(NOW, "another claim"),
    "startup-already-on": StartupAnswered(NOW, Answer.ALREADY_ON, DevicePower.ON),
    "startup-was-off": StartupAnswered(NOW, Answer.WAS_OFF, DevicePower.ON),
    "startup-accepted": StartupAnswered(NOW, Answer.ACCEPTED, DevicePower.UNKNOWN),
    "boot-fails": BootFails(NOW),
    "boots": NewBoot(NOW, "new"),
    "boots-with-command": NewBoot(NOW, "new", keeps_command=True),
    "responds": Responds(NOW),
    "goes-silent": goes_silent(),
    "device-on": DeviceReports(NOW, DevicePower.ON),
    "device-off": DeviceReports(NOW, DevicePower.OFF),
    "device-unknown": DeviceReports(NOW, DevicePower.UNKNOWN),
    "device-not-asked": DeviceReports(NOW, DevicePower.NOT_ASKED),
    "check-answers": CheckEnds(NOW, has_answered=True),
    "check-fails": CheckEnds(NOW, has_answered=False),
    "shutdown-begins": ShutdownBegins(NOW, ShutdownCause.NOT_REQUESTED, "node/time", "ada", NOW),
    "shutdown-not-sent": ShutdownEnds(NOW, Outcome.NOT_SENT, "inhibited", Failure.INHIBITED),
    "shutdown-unknown": ShutdownEnds(NOW, Outcome.UNKNOWN, "no route"),
    "shutdown-sent": ShutdownEnds(NOW, Outcome.SENT),
    "shutdown-already-off": ShutdownEnds(NOW, Outcome.ALREADY_OFF),
    "shutdown-confirmed": ShutdownEnds(NOW, Outcome.SENT, last_heartbeat="time", is_stopping=True),
    "outlasts": CommandExpires(NOW),
    "woken": WakeWhileUp(NOW),
    "released": HoldsEnd(NOW, cancels_reclaim=True),
    "reclaimed": Reclaimed(NOW),
    "power-cut": PowerCutChanges(NOW, was_shed=True),
}

# The next state for each of `EVENTS` and `RECORDS`. A dot means that the state stays.
TABLE = """
                      Off     Off.sent  Start   Start.silent  Up      Stop   Stop.unknown  Silent  Silent.on  NoKub
startup-sent          Start   Start     .       .             Start   Start  Start         Start   .          .
startup-repeated      Start   Start     .       .             Start   Start  Start         Start   .          .
startup-not-sent      .       .         Off     Silent        .       .      .             .       .          .
other-not-sent        .       .         .       .             .       .      .             .       .          .
startup-already-on    .       .         Silent  Silent        .       .      .             .       .          .
startup-was-off       Start   Start     .       .             .       .      .             Start   Start      Start
startup-accepted      .       .         .       .             .       .      .             .       .          .
boot-fails            .       .         Silent  Silent        .       .      .             .       .          .
boots                 Up      Up        Up      Up            .       Up     Up            Up      Up         Up
boots-with-command    Stop    Stop      Stop    Stop          Stop    .      .             Stop    Stop       Stop
responds              Up      Stop      Stop    Up            .       .      .             Up      Up         Up
goes-silent           .       .         .       .             Silent  Off    Silent        .       .          .
device-on             Silent  Silent    .       .             .       .      .             .       .          .
device-off            .       .         .       .             .       .      .             Off     Off        Off
device-unknown        .       .         .       .             .       .      .             .       .          .
device-not-asked      .       .         .       .             .       .      .             .       .          .
check-answers         .       .         .       .             .       .      .             NoKub   NoKub      .
check-fails           .       .         .       .             .       .      .             .       .          Silent
shutdown-begins       .       .         .       .             .       .      .             .       .          .
shutdown-not-sent     .       .         .       .             .       .      .             .       .          .
shutdown-unknown      .       .         .       .             Stop    .      .             .       .          Silent
shutdown-sent         .       .         Off     Off           Stop    .      .             Off     Off        Off
shutdown-already-off  .       .         Off     Off           Stop    .      .             Off     Off        Off
shutdown-confirmed    .       .         Off     Off           Off     Off    Off           Off     Off        Off
outlasts              .       Up        Up      .             .       Up     Up            .       .          .
woken                 .       .         .       .             .       .      .             .       .          .
released              .       .         .       .             .       .      .             .       .          .
reclaimed             .       .         .       .             .       .      .             .       .          .
power-cut             .       .         .       .             .       .      .             .       .          .
"""
COLUMNS, *ROWS = (line.split() for line in TABLE.strip().splitlines())
EXPECTED = {name: dict(zip(COLUMNS, cells, strict=True)) for name, *cells in ROWS}


@pytest.mark.parametrize("event", EXPECTED)
def test_event_leads_from_each_state_to_the_state_in_the_table(event):
    expected = {name: RECORDS[name].state if cell == "." else STATES[cell] for name, cell in EXPECTED[event].items()}
    assert {name: next_record(boot, EVENTS[event]).state for name, boot in RECORDS.items()} == expected


def test_table_has_every_state():
    assert list(RECORDS) == COLUMNS
    assert [boot.state for boot in RECORDS.values()] == [STATES[name.partition(".")[0]] for name in COLUMNS]
    assert {boot.state for boot in RECORDS.values()} == set(State)


def test_table_has_every_event_with_each_of_its_answers():
    assert list(EXPECTED) == list(EVENTS)
    assert {type(event) for event in EVENTS.values()} == set(events.Event.__subclasses__())
    assert {event.answer for event in EVENTS.values() if isinstance(event, StartupAnswered)} == set(Answer)
    assert {event.power for event in EVENTS.values() if isinstance(event, DeviceReports)} == set(DevicePower)
    assert {event.outcome for event in EVENTS.values() if isinstance(event, ShutdownEnds)} == set(Outcome)


def test_table_reaches_every_transition():
    reached = {
        next((row for row in TRANSITIONS if row.applies_to(boot, event)), None)
        for boot in RECORDS.values()
        for event in EVENTS.values()
    }
    assert [row for row in TRANSITIONS if row not in reached] == []


ALREADY_ON = replace(EVENTS["startup-already-on"], at=at(-50))
ORIGINS = {
    "nobody requests it": ((), {}, Origin.OUTSIDE, ""),
    "a request counts": ((), {"requester": "pod"}, Origin.OPERATOR, "pod"),
    "a request and wake count": ((), {"requester": "pod", "waker": "bob"}, Origin.OPERATOR, "pod"),
    "only wake counts": ((), {"waker": "bob"}, Origin.WAKE, "bob"),
    "another request follows the startup": ((startup(-60),), {"requester": "pod"}, Origin.OPERATOR, "ada"),
    "inside the boot window": ((startup(1 - BOOT_WINDOW),), {}, Origin.OPERATOR, "ada"),
    "after the boot window": ((startup(-BOOT_WINDOW),), {}, Origin.OUTSIDE, ""),
    "a repeat does not extend the window": (
        (startup(-BOOT_WINDOW), startup(-60, is_repeat=True)),
        {},
        Origin.OUTSIDE,
        "",
    ),
    "a later repeat has its own window": ((startup(-1700), startup(-60, is_repeat=True)), {}, Origin.OPERATOR, "ada"),
    "slow boot after its failure": ((startup(-60), BootFails(at(-30))), {}, Origin.OPERATOR, "ada"),
    "startup for wake": ((startup(-60, is_wake=True),), {}, Origin.WAKE, "ada"),
    "request after a startup for wake": ((startup(-60, is_wake=True),), {"requester": "pod"}, Origin.OPERATOR, "pod"),
    "device answered already on": ((startup(-60), ALREADY_ON), {}, Origin.OUTSIDE, ""),
    "startup was not sent": ((startup(-60), StartupNotSent(at(-50), "claim")), {}, Origin.OUTSIDE, ""),
    "machine responded to the startup": ((startup(-60), Responds(at(-30))), {}, Origin.OUTSIDE, ""),
    "second boot in the window": ((startup(-60), NewBoot(at(-30), "first")), {}, Origin.OUTSIDE, ""),
    "no record": ((), {"has_no_record": True}, Origin.UNKNOWN, ""),
}


@pytest.mark.parametrize(("history", "fields", "origin", "woken_by"), ORIGINS.values(), ids=ORIGINS)
def test_boot_is_the_operators_only_with_a_request_or_an_outstanding_startup(history, fields, origin, woken_by):
    boot = after(OFF, *history, NewBoot(NOW, "new", **fields))
    assert (boot.id, boot.since, boot.origin, boot.woken_by) == ("new", NOW, origin, woken_by)


@pytest.mark.parametrize(
    ("fields", "kept_since", "is_reclaim_due"),
    [
        ({}, NOW, False),
        ({"waker": "bob"}, NOW, False),
        ({"has_no_record": True}, NOW, False),
        ({"has_owner": True}, None, True),
        ({"has_owner": True, "waker": "bob"}, None, True),
        ({"requester": "pod"}, None, False),
        ({"requester": "pod", "has_owner": True}, None, False),
    ],
    ids=str,
)
def test_outside_boot_leads_to_either_a_request_or_a_reclaim(fields, kept_since, is_reclaim_due):
    boot = after(OFF, NewBoot(NOW, "new", **fields))
    assert (boot.kept_since, boot.is_reclaim_due, boot.has_grace) == (kept_since, is_reclaim_due, True)


def test_only_a_new_boot_changes_who_booted_the_machine():
    boot = after(OFF, NewBoot(at(-60), "new", waker="bob"))
    changed = [name for name, event in EVENTS.items() if next_record(boot, event).origin is not Origin.WAKE]
    assert changed == ["boots", "boots-with-command"]


def test_request_after_an_outside_boot_outlasts_silence_but_not_a_release():
    boot = after(OFF, NewBoot(NOW, "new"), goes_silent(60), Responds(at(120)))
    assert boot.kept_since == NOW
    released = after(boot, HoldsEnd(at(180)))
    assert (released.kept_since, released.has_grace) == (None, False)


def test_outside_boot_leads_to_only_one_reclaim():
    boot = after(OFF, NewBoot(NOW, "new", has_owner=True))
    assert after(boot, HoldsEnd(at(10))).is_reclaim_due
    assert not after(boot, HoldsEnd(at(10), cancels_reclaim=True)).is_reclaim_due
    assert not after(boot, Reclaimed(at(10)), goes_silent(60), Responds(at(120), has_owner=True)).is_reclaim_due


def test_wake_keeps_a_running_machine_on_without_a_reclaim():
    boot = after(UP, Responds(NOW, has_owner=True), WakeWhileUp(NOW))
    assert (boot.kept_since, boot.is_reclaim_due) == (NOW, False)
    assert after(SILENT, WakeWhileUp(NOW)) == SILENT


RESTARTS = {
    "ten minutes after a power-off": (power_off(-600), {}, 2),
    "after a Job that may have sent its command": (power_off(-300, Outcome.UNKNOWN), {}, 2),
    "during the shutdown Job": ((), {"is_shutdown_running": True}, 2),
    "more than ten minutes after a power-off": (power_off(-601), {}, 0),
    "for a request": (power_off(-300), {"requester": "pod"}, 0),
    "for wake": (power_off(-300), {"waker": "bob"}, 0),
    "reboot": ((goes_silent(-60),), {}, 1),
    "reboot after a refused shutdown": (power_off(-100, Outcome.NOT_SENT), {}, 1),
    "long after a user's shutdown": ((goes_silent(-601),), {}, 0),
}


@pytest.mark.parametrize(("history", "fields", "restarts"), RESTARTS.values(), ids=RESTARTS)
def test_only_an_outside_boot_soon_after_the_operators_power_off_is_another_restart(history, fields, restarts):
    first = after(OFF, NewBoot(at(-1500), "first"))
    assert first.restarts == 1
    assert after(first, *history, NewBoot(NOW, "second", **fields)).restarts == restarts


def test_reboot_neither_renews_the_wait_after_a_restart_nor_brings_it_back():
    first, reboot = after(OFF, NewBoot(at(-1500), "first")), (goes_silent(-60), NewBoot(NOW, "second"))
    assert after(first, *reboot).restarted_at == at(-1500)
    assert after(first, HoldsEnd(at(-100)), *reboot).restarted_at is None


def test_recent_boots_are_those_after_a_power_off_up_to_the_limit():
    boot = after(OFF, NewBoot(at(-900), "first"))
    boot = after(boot, goes_silent(-800), NewBoot(at(-700), "reboot", boots_to_keep=2))
    assert boot.recent_boots == (at(-900),)
    for second in (-500, -300):
        boot = after(boot, *power_off(second - 100), NewBoot(at(second), str(second), boots_to_keep=2))
    assert boot.recent_boots == (at(-500), at(-300))


@pytest.mark.parametrize("earlier", [Outcome.UNKNOWN, Outcome.SENT, Outcome.ALREADY_OFF])
def test_not_sent_never_replaces_an_earlier_outcome(earlier):
    command = after(UP, ShutdownEnds(at(-30), earlier), ShutdownEnds(NOW, Outcome.NOT_SENT, "refused")).command
    assert (command.outcome, command.at, command.ended_at, command.may_take_effect) == (earlier, at(-30), NOW, True)


@pytest.mark.parametrize("outcome", Outcome)
def test_every_outcome_except_not_sent_may_take_effect(outcome):
    assert after(UP, ShutdownEnds(NOW, outcome)).command.may_take_effect is (outcome is not Outcome.NOT_SENT)


def test_new_boot_discards_the_command_unless_it_can_still_take_effect():
    assert after(OFF, NewBoot(NOW, "new")).command == PowerOffCommand()
    assert after(OFF, NewBoot(NOW, "new", keeps_command=True)).command == PowerOffCommand(Outcome.UNKNOWN, at=at(-1800))


@pytest.mark.parametrize(
    ("history", "is_shut_down"),
    [
        ((), False),
        (power_off(), True),
        (power_off(outcome=Outcome.ALREADY_OFF), True),
        (power_off(outcome=Outcome.UNKNOWN), False),
        ((*power_off(), startup(60)), False),
        ((*power_off(), NewBoot(at(60), "new")), False),
    ],
    ids=["no shutdown", "sent", "already off", "unknown", "startup", "new boot"],
)
def test_only_a_successful_shutdown_after_the_last_boot_and_startup_proves_a_power_off(history, is_shut_down):
    assert after(UP, *history).is_shut_down is is_shut_down


def test_causes_are_stored_when_they_happen():
    stopped = after(UP, ShutdownBegins(NOW, ShutdownCause.OFF, last_request="ada", idle_since=at(-60)), *power_off(30))
    assert (stopped.command.cause, stopped.last_request, stopped.idle_since) == (ShutdownCause.OFF, "ada", at(-60))
    hung = after(UP, goes_silent(was_in_use=True, last_request="ada"), DeviceReports(at(10), DevicePower.OFF))
    assert (hung.silence, hung.silent_since, hung.last_request) == (Silence.IN_USE, NOW, "ada")
    failed = after(OFF, startup(), BootFails(at(BOOT_WINDOW)))
    assert (failed.has_failed_boot, failed.silent_since, failed.device) == (True, NOW, None)


@pytest.mark.parametrize(
    ("seconds", "is_new_request", "is_kept"), [(3599, False, True), (3600, False, False), (60, True, False)]
)
def test_failed_boot_is_remembered_only_during_its_retries(seconds, is_new_request, is_kept):
    failed = after(OFF, startup(-BOOT_WINDOW), BootFails(NOW))
    assert after(failed, replace(startup(seconds), is_new_request=is_new_request)).has_failed_boot is is_kept


def test_event_without_an_effect_causes_no_write(make):
    slot = make.slot(metadata={"annotations": UP.to_annotation()})
    assert changes_for(slot, Responds(NOW)) == {}
    assert Boot.parse(changes_for(slot, *power_off(-1800))[Boot.annotation]) == OFF


@pytest.mark.parametrize("seed", range(5))
def test_record_reads_back_equal_after_any_sequence_of_events(seed):
    rng, boot, seconds = random.Random(seed), Boot(), 0
    choices = [
        *EVENTS.values(),
        goes_silent(was_in_use=True, last_request="ada"),
        NewBoot(NOW, "other", has_owner=True),
    ]
    for _ in range(400):
        seconds += rng.choice((0, 1, 60, BOOT_WINDOW))
        event = replace(rng.choice(choices), at=at(seconds))
        if isinstance(event, StartupSent):
            event = startup(seconds, is_repeat=event.is_repeat, is_wake=rng.random() < 0.5)
        boot = next_record(boot, event)
        assert Boot.parse(boot.serialize()) == boot, event
