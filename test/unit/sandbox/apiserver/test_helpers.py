"""Tests for age formatting, JSONPath, duplicate field detection, the manual clock and fault rules."""

import asyncio
from datetime import UTC, datetime, timedelta

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kube_sandbox.apiserver.faults import Fault
from kube_sandbox.apiserver.presentation.durations import format_age, format_duration
from kube_sandbox.apiserver.presentation.jsonpath import find
from kube_sandbox.apiserver.serializer.body import duplicate_fields
from kube_sandbox.clock import ManualSandboxClock

NOW = datetime(2026, 1, 1, tzinfo=UTC)


@pytest.mark.parametrize(
    ("seconds", "text"),
    [
        (0, "0s"),
        (119, "119s"),
        (120, "2m"),
        (434, "7m14s"),
        (1800, "30m"),
        (3 * 3600, "3h"),
        (4 * 3600 + 600, "4h10m"),
        (20 * 3600, "20h"),
        (3 * 86400 + 5 * 3600, "3d5h"),
        (30 * 86400, "30d"),
        (800 * 86400, "2y70d"),
        (-30, "<invalid>"),
    ],
)
def test_older_ages_use_larger_units(seconds, text):
    assert format_duration(seconds) == text
    moment = (NOW - timedelta(seconds=seconds)).strftime("%Y-%m-%dT%H:%M:%SZ")
    assert format_age(moment, NOW) == text


@pytest.mark.parametrize(
    ("path", "expected"),
    [
        (".spec.size", [3]),
        ("{.spec.size}", [3]),
        ('.list[?(@.type=="b")].value', [2]),
        (".list[?(@.type!='b')].value", [1]),
        (".list[*].value", [1, 2]),
        (".list[-1].value", [2]),
        (".labels.example\\.dev/a", ["x"]),
        (".labels['example.dev/a']", ["x"]),
        (".none.at.all", []),
        (".list[9]", []),
        ("..recursive", []),
    ],
)
def test_jsonpath_finds_printer_column_values(path, expected):
    body = {
        "spec": {"size": 3},
        "list": [{"type": "a", "value": 1}, {"type": "b", "value": 2}],
        "labels": {"example.dev/a": "x"},
    }
    assert find(body, path) == expected


@given(st.text(".[]@?()*'\"ab=!-0 ", max_size=15))
def test_any_jsonpath_returns_a_list(path):
    assert isinstance(find({"a": [{"b": "a"}], "b": {"a": 0}}, path), list)


def test_duplicate_fields_are_found_at_any_depth():
    text = b'{"a": 1, "a": 2, "b": [{"c": 1, "c": 1}], "d": {"e": {}, "e": {}}}'
    assert duplicate_fields(text) == ["a", "b[0].c", "d.e"]
    assert duplicate_fields(b'{"a": {"a": {"a": 1}}}') == []


def test_manual_clock_wakes_sleepers_in_order_at_their_deadlines():
    async def scenario():
        clock = ManualSandboxClock(NOW)
        woken = []

        async def sleeper(name, period, times):
            for _ in range(times):
                await clock.sleep(period)
                woken.append((name, (clock.now() - NOW).total_seconds()))

        tasks = [asyncio.create_task(sleeper("a", 2, 3)), asyncio.create_task(sleeper("b", 3, 2))]
        await clock.advance(10)
        await asyncio.gather(*tasks)
        return woken, clock.monotonic()

    woken, elapsed = asyncio.run(scenario())
    at_six = woken[3:]
    assert woken[:3] == [("a", 2.0), ("b", 3.0), ("a", 4.0)]
    assert sorted(at_six) == [("a", 6.0), ("b", 6.0)]
    assert elapsed == 10


@pytest.mark.parametrize(
    ("body", "message"),
    [
        ({"kind": "explode"}, "kind 'explode' is not known"),
        ({"kind": "error", "probability": 2}, "probability 2 must be between 0 and 1"),
        ({"kind": "error", "code": 200}, "code 200 must be an HTTP error"),
        ({"kind": "error", "count": 0}, "count 0 must be at least 1"),
        ({"kind": "latency", "seconds": -1}, "seconds -1 must not be negative"),
    ],
)
def test_invalid_fault_rule_error_names_field_and_reason(body, message):
    with pytest.raises(ValueError, match=message):
        Fault(**body)
