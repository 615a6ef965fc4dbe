"""The slot annotation that records who powered the machine on."""

from datetime import UTC, datetime

import pytest

from homelab_api.v2alpha1 import Node
from homelab_autoscaler.slot.power_on_record import PowerOnRecord, PowerOnState


def slot_with(annotations):
    return Node.from_json({"metadata": {"name": "m", "annotations": annotations}, "spec": {"kubernetesNodeName": "m"}})


def test_record_is_read_back_and_not_written_twice():
    record = PowerOnRecord(PowerOnState.SHUT_DOWN, datetime(2026, 3, 4, tzinfo=UTC), "a", "b", "c", "d", "e", 2)
    slot = slot_with(record.to_annotation())
    assert PowerOnRecord.read(slot) == record
    assert PowerOnRecord.changes(slot, record) == {}


@pytest.mark.parametrize(
    "text",
    [
        "",
        "null",
        '"state"',
        "[" * 5000,
        '{"state": "Someone"}',
        '{"state": {}}',
        '{"state": "OnByOperator", "since": "9999-12-31T23:59:59Z"}',
        '{"state": "OnByOperator", "previousBootId": 1}',
        '{"state": "OnByOperator", "immediateRestarts": 1e999}',
    ],
    ids=lambda text: text[:60],
)
def test_invalid_record_counts_as_missing(text):
    assert PowerOnRecord.read(slot_with({PowerOnRecord.annotation: text})) is None
