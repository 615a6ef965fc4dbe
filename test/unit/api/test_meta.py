"""Serialization of durations, timestamps and objects, and the compact form used in caches."""

from datetime import UTC, datetime, timedelta, timezone

import pytest
from pydantic import ValidationError

from homelab_api.meta import (
    Condition,
    KubeModel,
    MicroTime,
    ObjectMeta,
    Time,
    format_duration,
    format_micro_time,
    format_time,
    parse_duration,
)
from homelab_api.v2alpha1 import Group, GroupSpec, NodeClaim, NodeTemplate


@pytest.mark.parametrize(
    ("text", "value"),
    [
        ("12m10s", timedelta(minutes=12, seconds=10)),
        ("1h", timedelta(hours=1)),
        ("1.5s", timedelta(seconds=1.5)),
        ("250ms", timedelta(milliseconds=250)),
        ("0s", timedelta(0)),
    ],
)
def test_parse_duration_accepts_go_units(text, value):
    assert parse_duration(text) == value


@pytest.mark.parametrize("text", ["10", "", "10 s", "s", "5w", "-5m", "1h-5m", "ten"])
def test_parse_duration_rejects_missing_or_unknown_unit(text):
    with pytest.raises(ValueError, match=f'duration "{text}" is invalid.*1h30m or 14d'):
        parse_duration(text)


def test_parse_duration_rejects_overflow():
    with pytest.raises(ValueError, match="is too large"):
        parse_duration("99999999999999999999h")


@pytest.mark.parametrize(
    ("value", "text"),
    [
        (timedelta(minutes=12, seconds=10), "12m10s"),
        (timedelta(hours=1), "1h0m0s"),
        (timedelta(seconds=1.5), "1.5s"),
        (timedelta(0), "0s"),
        (timedelta(seconds=-90), "-1m30s"),
    ],
)
def test_format_duration_matches_go(value, text):
    assert format_duration(value) == text


def test_duration_field_rejects_bare_number():
    with pytest.raises(ValidationError, match='duration 10 has no unit: use "10s"'):
        GroupSpec.model_validate({"scaleDownUnneededTime": 10})


def test_format_time_uses_utc_and_omits_zero_fraction():
    berlin = timezone(timedelta(hours=1))
    assert format_time(datetime(2026, 3, 4, 10, 0, tzinfo=berlin)) == "2026-03-04T09:00:00Z"
    assert format_time(datetime(2026, 3, 4, 9, 0, 0, 500, tzinfo=UTC)) == "2026-03-04T09:00:00.000500Z"
    assert format_micro_time(datetime(2026, 3, 4, 9, 0, tzinfo=UTC)) == "2026-03-04T09:00:00.000000Z"


def test_time_fields_accept_offsets_and_fractions():
    class Clocks(KubeModel):
        """A model with both timestamp types."""

        plain: Time
        micro: MicroTime

    read = Clocks.model_validate({"plain": "2026-03-04T10:00:00+01:00", "micro": "2026-03-04T09:00:00.123456Z"})
    assert read.to_json() == {"plain": "2026-03-04T09:00:00Z", "micro": "2026-03-04T09:00:00.123456Z"}


def test_to_json_includes_kind_and_omits_empty_metadata():
    group = Group(metadata=ObjectMeta(name="g", namespace="n"), spec=GroupSpec(template=NodeTemplate()))
    body = group.to_json()
    assert body["apiVersion"] == "infra.homecluster.dev/v2alpha1"
    assert body["kind"] == "Group"
    assert body["metadata"] == {"name": "g", "namespace": "n"}
    assert Group.from_json(body) == group


def test_from_json_ignores_unknown_fields():
    body = Group(metadata=ObjectMeta(name="g")).to_json()
    body["spec"]["fromTheFuture"] = {"deep": True}
    assert Group.from_json(body).name == "g"


def test_models_are_immutable():
    with pytest.raises(ValidationError, match="frozen"):
        Condition(type="Ready", status="True").status = "False"


def test_condition_rejects_unknown_status():
    with pytest.raises(ValidationError, match="status"):
        Condition(type="Ready", status="Maybe")


def test_claim_without_phase_is_pending_and_active():
    claim = NodeClaim.from_json({"spec": {"slotRef": {"name": "s"}, "request": {"call": "Manual", "group": "g"}}})
    assert claim.phase == "pending"
    assert claim.active
    assert claim.wants_machine
    assert not claim.committed


def test_replacement_patch_nulls_unset_fields_except_in_lists():
    condition = {"type": "Ready", "status": "True", "reason": "", "message": ""}
    status = NodeClaim.from_json(
        {
            "spec": {"slotRef": {"name": "w1"}, "request": {"call": "Manual", "group": "g"}},
            "status": {"conditions": [condition]},
        }
    ).status.to_replacement_patch()
    assert status["finishedAt"] is None
    assert status["conditions"] == [condition]
