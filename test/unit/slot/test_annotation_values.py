"""Parsing of annotation values, which users and GitOps tools can set to anything."""

from datetime import UTC, datetime, timedelta

import pytest

from homelab_api import names
from homelab_autoscaler.lifecycle.lock import read_lock
from homelab_autoscaler.slot import annotation_values
from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress

INVALID_VALUES = [None, "", " ", "-1", "²", "9" * 5000, "nan", "inf", "1e308", "[]", "true", 1.5, True, [], {}]
INVALID_TIMES = ["9999-12-31T23:59:59Z", "0001-01-01T00:00:00Z", "2026-03-04T09:00:00"]
CORRUPT_SHUTDOWN_RECORDS = [
    '{"recentShutdownTimes":["2026-03-04T09:00:00"],"attempts":2.5,"lastAttemptAt":"2026-03-04T09:00:00"}',
    '{"recentShutdownTimes":["9999-12-31T23:59:59Z","0001-01-01T00:00:00Z"],"lastAttemptAt":"9999-12-31T23:59:59Z"}',
    '{"recentShutdownTimes":{"a":1},"attempts":1e999}',
    '{"recentShutdownTimes":[null,7],"attempts":-7}',
    '{"attempts":' + "9" * 5000 + "}",
    '{"recentShutdownTimes":[],"drainTimeout":"721h"}',
    "[" * 100_000,
    "[]",
    "null",
    "nonsense",
    "",
]


@pytest.mark.parametrize("value", [*INVALID_VALUES, *INVALID_TIMES], ids=lambda value: repr(value)[:12])
def test_invalid_value_parses_as_none(value):
    assert annotation_values.read_time(value) is None
    assert annotation_values.read_seconds(value) is None or value == "1e308"  # A lock caps its timeout itself.
    assert annotation_values.read_count(value) is None
    assert annotation_values.read_duration(value) is None


def test_valid_values_are_parsed():
    at = datetime(2026, 3, 4, 9, tzinfo=UTC)
    assert annotation_values.read_time(at.isoformat()) == at
    assert annotation_values.read_time("2026-03-04T10:00:00+01:00") == at
    assert annotation_values.read_seconds("300") == 300
    assert annotation_values.read_duration("12m10s") == timedelta(minutes=12, seconds=10)
    assert annotation_values.read_count("17") == annotation_values.read_count(17) == 17


@pytest.mark.parametrize("text", CORRUPT_SHUTDOWN_RECORDS, ids=lambda text: text[:24])
def test_corrupt_shutdown_progress_reads_as_empty_and_stays_usable(make, settings, text):
    slot = make.slot(metadata={"annotations": {ShutdownProgress.annotation: text}})
    found = ShutdownProgress.read(slot)
    assert found.recent_shutdown_times == ()
    assert found.attempts == 0
    assert found.last_attempt_at is None
    now = make.at(0)
    assert found.flapping_until(now, settings) is None
    text = found.started(now, timedelta(hours=1), "j", "").serialize()
    again = make.slot(metadata={"annotations": {ShutdownProgress.annotation: text}})
    assert ShutdownProgress.read(again).recent_shutdown_times == (now,)


@pytest.mark.parametrize("text", [*(value for value in INVALID_VALUES if isinstance(value, str)), *INVALID_TIMES])
@pytest.mark.parametrize("key", [names.ANNOTATION_LOCK_TIMESTAMP, names.ANNOTATION_LOCK_TIMEOUT])
def test_corrupt_lock_has_bounded_expiry(make, key, text):
    annotations = {
        names.ANNOTATION_LOCK: "scale-up",
        names.ANNOTATION_LOCK_OWNER: f"x/{text}",
        names.ANNOTATION_LOCK_TIMESTAMP: make.at(0).isoformat(),
        names.ANNOTATION_LOCK_TIMEOUT: "300",
        key: text,
    }
    lock = read_lock(make.slot(metadata={"annotations": annotations}))
    assert make.at(300) <= lock.expires_at(make.at(0), 300, 86400) <= make.at(86400)


@pytest.mark.parametrize(
    ("read", "accepted", "rejected"),
    [
        (annotation_values.read_time, "1970-01-01T00:00:00Z", "1969-12-31T23:59:59Z"),
        (annotation_values.read_time, "2970-01-01T00:00:00Z", "2970-01-01T00:00:01Z"),
        (annotation_values.read_seconds, "0.5", "0"),
        (annotation_values.read_seconds, "1e308", "1e309"),
        (annotation_values.read_duration, "720h", "720h1s"),
        (annotation_values.read_count, "999999999", "1000000000"),
        (annotation_values.read_count, 999_999_999, 1_000_000_000),
    ],
)
def test_value_at_the_limit_is_accepted_and_the_next_is_rejected(read, accepted, rejected):
    assert read(accepted) is not None
    assert read(rejected) is None


@pytest.mark.parametrize(
    ("text", "error"),
    [("[" * 8 + "]" * 8, "more than 8 levels"), ('"' + "x" * 65534 + '"', "more than 65536 characters")],
    ids=["depth", "length"],
)
def test_json_at_the_limit_is_accepted_and_larger_json_is_rejected(text, error):
    assert annotation_values.parse_json(text)
    with pytest.raises(ValueError, match=error):
        annotation_values.parse_json(f"[{text}]")
