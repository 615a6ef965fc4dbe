"""The base class of the JSON annotations, and the rules that every record must follow."""

import dataclasses
import json
import re
from pathlib import Path

import pytest
from pydantic.alias_generators import to_camel

import homelab_autoscaler
from homelab_api import names
from homelab_api.v2alpha1 import Group, NodeClaim
from homelab_autoscaler.formats.version import FORMAT
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.record import record_types
from homelab_autoscaler.slot.requests import StoredRequests
from homelab_autoscaler.slot.unreadable import why_unreadable

TIME = "2026-03-04T09:00:00Z"
EXAMPLES = {
    "boot": {
        "state": "Starting",
        "id": "b",
        "since": TIME,
        "origin": "Outside",
        "hasOwner": True,
        "restarts": 1,
        "command": {"outcome": "Unknown", "at": TIME, "error": "e", "failure": "Unreachable"},
        "startup": {"at": TIME, "until": TIME, "claimUid": "c"},
    },
    "freeze": {"until": TIME, "since": TIME, "reason": "r"},
    "paused-timers": {"until": None, "remainingStartupTime": "5m0s", "nodeWait": {"since": TIME, "rebootUntil": TIME}},
    "power-devices": {"kept": ["d"], "shared": {"d": ["s"]}},
    "power-test": {"until": TIME, "wasRunning": True, "startedBy": "ada"},
    "probe-record": {"request": "1", "startedAt": TIME, "outcome": "Passed", "powerState": "off", "watts": 0.0},
    "remembered-node": {"name": "n", "labels": {"a": "b"}, "taints": [{"key": "a", "effect": "NoSchedule"}]},
    "requests": {"off": {"until": TIME}, "scripts": {"ab12": {"until": TIME}}},
    "shutdown-progress": {"recentShutdownTimes": [TIME], "jobName": "j", "inProgress": True, "drainTimeout": "30s"},
    "wake-backoff": {
        "outcomes": {"apps/1f": "Unused"},
        "backoffs": {"apps/*": {"failures": 1, "until": TIME}},
        "moved": {"recordedAt": TIME, "ownerUids": ["o"], "stuck": True},
    },
}
RECORDS = {key.partition("/")[2]: record_type for key, record_type in record_types().items()}
every_record = pytest.mark.parametrize("record_type", RECORDS.values(), ids=RECORDS)


@pytest.mark.parametrize("name", EXAMPLES)
def test_stored_value_is_valid_and_is_written_back_unchanged(name):
    text = json.dumps(EXAMPLES[name], separators=(",", ":"), sort_keys=True)
    assert RECORDS[name].parse(text).serialize() == text


@every_record
def test_value_that_is_not_an_object_is_unreadable(record_type):
    assert record_type.parse("[]") is None


@pytest.mark.parametrize("name", EXAMPLES)
def test_unknown_key_is_ignored(name):
    text = json.dumps({**EXAMPLES[name], "fromNewerVersion": 1})
    assert RECORDS[name].parse(text) == RECORDS[name].parse(json.dumps(EXAMPLES[name]))


def slot_with(make, record_type, body):
    return make.slot(metadata={"annotations": {record_type.annotation: json.dumps(body)}})


@pytest.mark.parametrize("name", EXAMPLES)
def test_unknown_key_is_kept_when_the_record_is_written(make, name):
    record_type = RECORDS[name]
    slot = slot_with(make, record_type, {"fromNewerVersion": {"a": [1]}, **EXAMPLES[name]})
    written = record_type.read(slot).changes_to(slot)[record_type.annotation]
    assert json.loads(written) == {"fromNewerVersion": {"a": [1]}, **EXAMPLES[name]}


def test_nested_unknown_key_is_kept_as_long_as_its_parent(make):
    slot = slot_with(make, StoredRequests, {"off": {"why": "fan"}, "scripts": {"ab12": {"pid": 7}}, "later": 1})
    without_scripts = dataclasses.replace(StoredRequests.read(slot), scripts={})
    assert without_scripts.changes_to(slot) == {StoredRequests.annotation: '{"off":{"why":"fan"},"later":1}'}
    assert StoredRequests().changes_to(slot) == {StoredRequests.annotation: '{"later":1}'}


@pytest.mark.parametrize("name", EXAMPLES)
def test_record_with_an_invalid_field_is_neither_overwritten_nor_removed(make, name):
    record_type = RECORDS[name]
    valid = record_type.parse(json.dumps(EXAMPLES[name]))
    for field in dataclasses.fields(record_type):
        slot = slot_with(make, record_type, {**EXAMPLES[name], to_camel(field.name): [[1]]})
        assert record_type.is_damaged(slot), field.name
        assert valid.changes_to(slot) == record_type.changes(slot, None) == {}


@pytest.mark.parametrize("number", [str(FORMAT + 1), "three", "0"])
def test_record_is_not_written_to_a_slot_in_an_unknown_format(make, number):
    slot = make.slot(metadata={"annotations": {names.ANNOTATION_FORMAT: number}})
    assert Boot(has_owner=True).changes_to(slot) == {}
    assert names.ANNOTATION_FORMAT in why_unreadable(slot)


def test_invalid_value_from_another_object_is_left_out_so_that_the_record_stays_readable(make):
    assert Boot(id="x" * 2000, has_owner=True).changes_to(make.slot()) == {Boot.annotation: '{"hasOwner":true}'}


@pytest.mark.parametrize(
    ("name", "key", "value"),
    [
        ("boot", "hasOwner", 1),
        ("boot", "hasOwner", "true"),
        ("boot", "since", 1772614800),
        ("shutdown-progress", "attempts", True),
        ("shutdown-progress", "jobName", "../other"),
        ("boot", "command", {"error": "x" * 1025}),
        ("wake-backoff", "outcomes", {"apps/1f\n": "Ran"}),
    ],
    ids=lambda value: str(value)[:16],
)
def test_value_of_another_type_or_format_is_not_converted(name, key, value):
    assert RECORDS[name].parse(json.dumps({**EXAMPLES[name], key: value})) is None


@every_record
@pytest.mark.parametrize("text", ["?", "[]"])
def test_damaged_record_freezes_the_machine_and_is_reported_only_on_its_kind(make, record_type, text):
    annotations = {record_type.annotation: text}
    snapshot = make.snapshot(
        make.claim(annotations=annotations),
        slot=make.slot(metadata={"annotations": annotations}),
        group=Group.from_json({"metadata": {"name": "pool", "annotations": annotations}, "spec": {}}),
    )
    objects = {Group: snapshot.group, NodeClaim: snapshot.claims[0]}
    assert f"annotation {record_type.annotation} " in snapshot.freeze.message
    assert f" {objects.get(record_type.kind, snapshot.slot).name}" in snapshot.freeze.message


def test_every_record_class_is_found():
    """A class outside the package `slot`, or with the key of another, would be missing from the admission policy."""
    sources = (path.read_text() for path in Path(homelab_autoscaler.__file__).parent.rglob("*.py"))
    defined = {
        name for text in sources for name in re.findall(r"^class (\w+)\(Record(?:WithDefaults)?\)", text, re.MULTILINE)
    }
    assert defined - {"RecordWithDefaults"} == {record_type.__name__ for record_type in RECORDS.values()}


@every_record
def test_class_is_named_after_its_annotation(record_type):
    assert record_type.__name__.endswith(record_type.annotation.partition("/")[2].title().replace("-", ""))
