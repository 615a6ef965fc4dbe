"""The conversion of the records `boot` and `power-off-command` into the one record of format 4."""

import json
from dataclasses import replace

import pytest
from harness.builders import NOW, Builders, timestamp_at

from homelab_api import names
from homelab_api.core import ConfigMap
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.formats.conversions import convert_machine
from homelab_autoscaler.formats.from_3.records import BOOT, COMMAND
from homelab_autoscaler.formats.stored import DamagedRecordError, StoredMachine, annotations_of, with_annotations
from homelab_autoscaler.formats.version import awaits_conversion
from homelab_autoscaler.saved.entry import Entry, Subject, Unusable, parse_entry
from homelab_autoscaler.slot.boot.record import Boot, Failure, Origin, Outcome, PowerOffCommand, Startup, State
from homelab_autoscaler.slot.freeze import FreezeCause, find_machine_freeze
from homelab_autoscaler.slot.requests import StoredRequests

make = Builders()
SINCE, AT = make.at(-3600), make.at(-30)
OLD_UP = {"id": "b", "since": timestamp_at(-3600)}
OLD_STARTUP = {"startupAt": timestamp_at(-20), "startupUntil": timestamp_at(880), "claimUid": "c"}
OLD_SENT = {"outcome": "Sent", "at": timestamp_at(-30)}
UP = Boot(State.UP, id="b", since=SINCE, began_at=SINCE, origin=Origin.OPERATOR)
OUTSIDE = replace(UP, origin=Origin.OUTSIDE, has_grace=True)
STARTUP = Startup(make.at(-20), make.at(880), "c")
SENT = PowerOffCommand(Outcome.SENT, at=AT)


def stored(boot=None, command=None, annotations=None, claims=(), **status):
    """Return a machine in format 3. A record is JSON, or the text of its annotation."""
    records = {BOOT: boot, COMMAND: command}
    texts = {
        key: body if isinstance(body, str) else json.dumps(body) for key, body in records.items() if body is not None
    }
    metadata = {"annotations": {names.ANNOTATION_FORMAT: "3", **texts, **(annotations or {})}}
    slot = make.slot(metadata=metadata).to_json() | {"status": status}
    return StoredMachine(slot, [claim.to_json() for claim in claims], [], make.group().to_json(), {})


def converted_boot(machine):
    return Boot.parse(annotations_of(convert_machine(machine, NOW).slot)[BOOT])


def stopping(command):
    return replace(UP, state=State.STOPPING, command=command)


CASES = {
    "empty": (stored({}, {}), Boot()),
    "running": (stored(OLD_UP), UP),
    "pending shutdown": (stored(OLD_UP | {"claimUid": "c", "carriedOver": True}), UP),
    "owner": (stored(OLD_UP | {"hasOwner": True}), replace(UP, has_owner=True)),
    "manual": (stored(OLD_UP | {"manual": True}), replace(OUTSIDE, kept_since=SINCE)),
    "manual with an owner": (
        stored(OLD_UP | {"manual": True, "hasOwner": True}),
        replace(OUTSIDE, has_owner=True, is_reclaim_due=True),
    ),
    "shown only by the device": (stored({"since": timestamp_at(-60), "manual": True}), Boot(State.UP, has_grace=True)),
    "restarts": (
        stored(OLD_UP | {"immediateRestarts": 2}),
        replace(UP, restarts=2, restarted_at=UP.since, has_grace=True),
    ),
    "first startup": (stored(OLD_STARTUP), Boot(State.STARTING, startup=STARTUP)),
    "startup after a shutdown": (
        stored(OLD_UP | OLD_STARTUP, OLD_SENT),
        replace(UP, state=State.STARTING, startup=STARTUP, command=SENT),
    ),
    "sent": (stored(OLD_UP, OLD_SENT), stopping(SENT)),
    "already off": (
        stored(OLD_UP, OLD_SENT | {"outcome": "AlreadyOff"}),
        stopping(replace(SENT, outcome=Outcome.ALREADY_OFF)),
    ),
    "unknown without a time": (
        stored(OLD_UP, {"outcome": "Unknown"}),
        stopping(PowerOffCommand(Outcome.UNKNOWN, at=NOW)),
    ),
    "repeated": (
        stored(OLD_UP, OLD_SENT | {"isRepeated": True, "nodeBefore": "n/t"}),
        stopping(replace(SENT, is_repeated=True, node_before="n/t")),
    ),
    "confirmed": (
        stored(OLD_UP, OLD_SENT | {"lastHeartbeat": "t", "isStopping": True}),
        replace(UP, state=State.OFF, command=replace(SENT, last_heartbeat="t", is_stopping=True)),
    ),
    "refused": (
        stored(OLD_UP, {"refusedAt": timestamp_at(-30), "error": "e", "failure": "Inhibited"}),
        replace(UP, command=PowerOffCommand(refused_at=AT, error="e", failure=Failure.INHIBITED)),
    ),
    "lost boot": (stored(None, OLD_SENT), Boot(State.STOPPING, command=SENT)),
    "shed": (stored(OLD_UP, lastClaim={"reason": "UpsShed"}), replace(UP, was_shed=True)),
    "ready again after it was shed": (
        stored(
            OLD_UP,
            claims=[make.claim(phase="ready", committed=True, readyAt=timestamp_at(-30))],
            lastClaim={"reason": "UpsShed"},
        ),
        UP,
    ),
}


@pytest.mark.parametrize(("machine", "boot"), CASES.values(), ids=CASES)
def test_old_records_become_one_record(machine, boot):
    annotations = annotations_of(convert_machine(machine, NOW).slot)
    assert Boot.parse(annotations.pop(BOOT)) == boot
    assert annotations == {names.ANNOTATION_FORMAT: "4"}


@pytest.mark.parametrize("number", ["4", "3", None], ids=["converted", "partly converted", "format removed"])
def test_second_conversion_changes_nothing(number):
    for name, (machine, _) in CASES.items():
        first = convert_machine(machine, NOW)
        again = replace(first, slot=with_annotations(first.slot, {names.ANNOTATION_FORMAT: number}))
        assert convert_machine(again, make.at(60)).slot == first.slot, name


def test_slot_without_records_gets_none():
    assert annotations_of(convert_machine(stored(), NOW).slot) == {names.ANNOTATION_FORMAT: "4"}


def test_lost_command_is_unknown_once_a_shutdown_has_begun():
    boot = converted_boot(stored(OLD_UP, annotations={names.ANNOTATION_SHUTDOWN_SEQUENCE: "1"}))
    assert boot.command == PowerOffCommand(Outcome.UNKNOWN, at=NOW)


def test_startup_that_a_successful_shutdown_has_followed_is_not_awaited():
    """Format 3 kept the startup after the shutdown that followed a failed boot."""
    startup = {"startupAt": timestamp_at(-1800), "startupUntil": timestamp_at(-900)}
    assert converted_boot(stored(startup, OLD_SENT)).is_shut_down


def test_only_the_condition_shutdown_pending_is_removed():
    pending, usable = ({"type": kind, "status": "True"} for kind in ("ShutdownPending", "Usable"))
    assert convert_machine(stored(conditions=[pending, usable]), NOW).slot["status"] == {"conditions": [usable]}


def test_unknown_keys_are_kept():
    machine = convert_machine(stored(OLD_UP | {"later": {"a": [1]}}, OLD_SENT | {"newer": 2}), NOW)
    assert Boot.unknown_keys(Node.from_json(machine.slot)) == {("later",): {"a": [1]}, ("command", "newer"): 2}


@pytest.mark.parametrize(
    ("key", "body"),
    [
        (BOOT, "?"),
        (BOOT, []),
        (BOOT, {"since": "soon"}),
        (BOOT, {"since": 1772614800}),
        (BOOT, {"manual": "true"}),
        (BOOT, {"immediateRestarts": -1}),
        (COMMAND, ""),
        (COMMAND, {"outcome": "Maybe"}),
        (COMMAND, {"outcome": "Sent", "at": 1772614800}),
        (COMMAND, {"error": "x" * 1025}),
    ],
    ids=lambda value: str(value).rpartition("/")[2][:24],
)
def test_damaged_record_freezes_the_machine_and_is_not_converted(key, body):
    records = {BOOT: OLD_UP, COMMAND: OLD_SENT, key: body}
    machine = stored(records[BOOT], records[COMMAND])
    with pytest.raises(DamagedRecordError, match=key):
        convert_machine(machine, NOW)
    slot = Node.from_json(machine.slot)
    freeze = find_machine_freeze(slot, ())
    assert freeze.cause is FreezeCause.RECORD_UNREADABLE
    assert f"annotation {key} " in freeze.message
    assert not awaits_conversion(slot)


@pytest.mark.parametrize(("number", "is_read"), [("2", False), ("3", True), ("4", True), ("5", False)])
def test_saved_setting_is_read_from_format_3_on(number, is_read):
    name, values = "homelab-saved-slot.lab.nas", {StoredRequests.annotation: '{"off":{}}'}
    data = {"kind": "slot", "namespace": "lab", "name": "nas", "annotations": json.dumps(values), "deletedAt": ""}
    metadata = {"name": name, "annotations": {names.ANNOTATION_FORMAT: number}}
    entry = parse_entry(ConfigMap.from_json({"metadata": metadata, "data": data}))
    assert entry == Entry(Subject(Node, "lab", "nas"), values) if is_read else isinstance(entry, Unusable)
