"""The base class of the JSON annotations, and the rules that every record must follow."""

import dataclasses
import json
import re
from pathlib import Path

import pytest
from pydantic.alias_generators import to_camel

import homelab_autoscaler
from homelab_api.v2alpha1 import Group, NodeClaim
from homelab_autoscaler.lifecycle.status.invalid_annotations import invalid_annotation_condition
from homelab_autoscaler.slot.device_conflicts import PowerDevices
from homelab_autoscaler.slot.record import record_types

TIME = "2026-03-04T09:00:00Z"
EXAMPLES = {
    "boot": {"id": "b", "since": TIME, "manual": True, "immediateRestarts": 1, "claimUid": "c", "carriedOver": True},
    "freeze": {"until": TIME, "since": TIME, "reason": "r"},
    "paused-timers": {"until": None, "remainingStartupTime": "5m0s", "nodeWait": {"since": TIME, "rebootUntil": TIME}},
    "power-devices": {"kept": ["d"], "shared": {"d": ["s"]}},
    "power-off-command": {"outcome": "Unknown", "at": TIME, "error": "e", "failure": "Unreachable"},
    "power-test": {"until": TIME, "wasRunning": True, "startedBy": "ada"},
    "probe-record": {"request": "1", "startedAt": TIME, "outcome": "Passed", "powerState": "off", "watts": 0.0},
    "remembered-node": {"name": "n", "labels": {"a": "b"}, "taints": [{"key": "a", "effect": "NoSchedule"}]},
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
    assert RECORDS[name].is_valid(text)
    assert RECORDS[name].parse(text).serialize() == text


@every_record
def test_value_that_is_not_an_object_is_unreadable(record_type):
    assert record_type.parse("[]") is None


@pytest.mark.parametrize("name", EXAMPLES)
def test_unknown_key_is_ignored(name):
    text = json.dumps({**EXAMPLES[name], "fromNewerVersion": 1})
    assert RECORDS[name].is_valid(text)
    assert RECORDS[name].parse(text) == RECORDS[name].parse(json.dumps(EXAMPLES[name]))


@pytest.mark.parametrize("name", EXAMPLES)
def test_invalid_field_reads_as_its_default_unless_it_is_required_or_the_record_is_strict(name):
    record_type = RECORDS[name]
    for field in dataclasses.fields(record_type):
        key = to_camel(field.name)
        others = {other: value for other, value in EXAMPLES[name].items() if other != key}
        text = json.dumps({**others, key: [[1]]})
        assert not record_type.is_valid(text), key
        assert record_type.parse(text) == (None if record_type.strict else record_type.parse(json.dumps(others))), key


@pytest.mark.parametrize(
    ("name", "key", "value"),
    [
        ("boot", "manual", 1),
        ("boot", "manual", "true"),
        ("boot", "since", 1772614800),
        ("shutdown-progress", "attempts", True),
        ("shutdown-progress", "jobName", "../other"),
        ("power-off-command", "error", "x" * 1025),
        ("wake-backoff", "outcomes", {"apps/1f\n": "Ran"}),
    ],
    ids=lambda value: str(value)[:16],
)
def test_value_of_another_type_or_format_is_not_converted(name, key, value):
    assert not RECORDS[name].is_valid(json.dumps({**EXAMPLES[name], key: value}))


@pytest.mark.parametrize("record_type", [entry for entry in RECORDS.values() if not entry.repaired])
@pytest.mark.parametrize("text", ["?", "[]"])
def test_unreadable_record_is_reported_only_on_its_kind(make, record_type, text):
    annotations = {record_type.annotation: text}
    snapshot = make.snapshot(
        make.claim(annotations=annotations),
        slot=make.slot(metadata={"annotations": annotations}),
        group=Group.from_json({"metadata": {"name": "pool", "annotations": annotations}, "spec": {}}),
    )
    message = invalid_annotation_condition(snapshot).message
    noun = {Group: "Group", NodeClaim: "claim"}.get(record_type.kind, "slot")
    assert message.startswith(f"annotation {record_type.annotation} of {noun} ")
    assert message.count(record_type.annotation) == 1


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


def test_invalid_shared_device_does_not_discard_the_other_entries():
    assert PowerDevices.parse('{"shared":{"a":["u"],"b":7}}') == PowerDevices(shared={"a": ("u",)})
