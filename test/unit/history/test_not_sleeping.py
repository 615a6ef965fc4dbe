from datetime import UTC, datetime, timedelta

import pytest

from homelab_api.v2alpha1.history import BootRow, Gap, History, Stretch
from homelab_autoscaler.history.not_sleeping import judge_sleep

START = datetime(2026, 3, 4, tzinfo=UTC)
HOUR = timedelta(hours=1)
INTENTS = {"on": "User", "schedule": "Configuration"}


def awake(*parts):
    """Return the history and the time after stretches that are given as (cause, hours)."""
    now, stretches = START, []
    for cause, hours in parts:
        stretches.append(Stretch(start=now, causes=[cause] if cause else [], intent=INTENTS.get(cause)))
        now += hours * HOUR
    return History(boots=[BootRow(start=START, stretches=stretches)]), now


@pytest.mark.parametrize(
    ("parts", "cause"),
    [
        ([("tv", 23)], ""),
        ([("tv", 24)], "tv"),
        ([("tv", 3), ("backup", 19), ("tv", 2)], "backup"),
        ([("tv", 0.1), ("", 0.4)] * 48, "tv"),
        ([("", 24)], "its long idle timeout"),
        ([("tv", 0.1), ("", 23.9)], "its long idle timeout"),
        ([("on", 48)], ""),
        ([("on", 48), ("tv", 23)], ""),
        ([("on", 48), ("tv", 24)], "tv"),
        ([("schedule", 120)], ""),
        ([("schedule", 120), ("tv", 1)], ""),
        ([("schedule", 16), ("tv", 8)], "tv"),
    ],
)
def test_cause_is_what_kept_the_machine_on_longest_without_being_meant_to(parts, cause):
    assert judge_sleep(*awake(*parts)).cause == cause


@pytest.mark.parametrize(
    ("later", "cause"),
    [
        ([("tv", 100)], "tv"),
        ([("backup", 23)], "tv"),
        ([("backup", 20), ("tv", 1)] * 3 + [("backup", 20)], "tv"),
        ([("on", 100)], "tv"),
        ([("backup", 24)], "backup"),
    ],
)
def test_reported_cause_is_replaced_only_after_a_day_without_it(later, cause):
    history, now = awake(("tv", 24), *later)
    assert judge_sleep(history.model_copy(update={"reported_cause": "tv"}), now).cause == cause


def test_short_request_does_not_replace_a_reported_idle_timeout():
    history, now = awake(("", 25), ("tv", 0.1))
    reported = "its long idle timeout"
    assert judge_sleep(history.model_copy(update={"reported_cause": reported}), now).cause == reported


@pytest.mark.parametrize(("ending", "cause"), [("Restarted", "tv"), ("NotRequested", "")])
def test_restart_is_no_sleep(ending, cause):
    noon = START + 12 * HOUR
    first = BootRow(start=START, until=noon, ending=ending, stretches=[Stretch(start=START, causes=["tv"])])
    second = BootRow(start=noon, stretches=[Stretch(start=noon, causes=["tv"])])
    assert judge_sleep(History(boots=[first, second]), START + 24 * HOUR).cause == cause


def test_time_without_an_operator_is_not_blamed_on_the_last_cause():
    history, now = awake(("tv", 48))
    outage = Gap(start=START + HOUR, until=now, cause="OperatorDown")
    assert judge_sleep(history.model_copy(update={"gaps": [outage]}), now).cause == ""
