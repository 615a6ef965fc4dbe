"""Tests for the durations that people type."""

import pytest

from homelab_autoscaler.util.durations import parse_typed_duration


@pytest.mark.parametrize(
    ("minutes", "texts"),
    [
        (60, ["an hour", "1 hr.", "3600 seconds"]),
        (90, ["1.5h", "1,5 Hours", "90min", "90 MINS", "1h 30m", "1 hour and 30 minutes", "1 hour, 30 min"]),
        (90, ["\N{ZERO WIDTH SPACE}90\N{NO-BREAK SPACE}min\r\n", "\N{FULLWIDTH DIGIT NINE}0m"]),
        (2880, ["2 days", "2D"]),
        (10080, ["1w", "a week", "0.5w 3.5d"]),
    ],
)
def test_each_spelling_gives_the_same_duration(minutes, texts):
    assert {text: parse_typed_duration(text).total_seconds() / 60 for text in texts} == dict.fromkeys(texts, minutes)


@pytest.mark.parametrize(
    ("fix", "texts"),
    [
        ("such as 1h30m", ["1:30", "1h30", "1h 30"]),
        ("such as 90m or 90h", ["90"]),
        ("use days or weeks", ["1 month", "2y", "a year"]),
        ("use the units", ["", "h", "-1h", "2h later", "1,500s", "1 5h", "half an hour", "1 1/2 h", "7am"]),
        ("use the units", ["1\N{VULGAR FRACTION ONE HALF}h", "2-3h"]),
        ("is too long", ["1h" * 5000]),
    ],
)
def test_unclear_duration_gets_the_fix(fix, texts):
    for text in texts:
        with pytest.raises(ValueError, match=fix):
            parse_typed_duration(text)
