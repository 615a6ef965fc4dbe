"""docs/schedules.md: each example is read, and means what stands below it."""

from __future__ import annotations

import io
import re
from datetime import datetime, timedelta
from itertools import pairwise
from pathlib import Path

import pytest
import yaml
from rich.console import Console

from homelab_api.fivespot.v1alpha1 import Schedule, ScheduledMachine
from homelab_autoscaler.cli.output.schedule_chart import ScheduleChart
from homelab_autoscaler.cli.output.times import describe_next_change
from homelab_autoscaler.schedule.parser import parse_schedule, validate_spec
from homelab_autoscaler.schedule.window import next_change

PAGE = (Path(__file__).resolve().parents[3] / "docs" / "schedules.md").read_text(encoding="utf-8")
BLOCKS = re.findall(r"^```(\w*)\n(.*?)^```$", PAGE, re.MULTILINE | re.DOTALL)
EXAMPLES = [
    (text, below) for (kind, text), (_, below) in pairwise(BLOCKS) if kind == "yaml" and "apiVersion" not in text
]
OFFICE = ScheduledMachine.from_json(yaml.safe_load(BLOCKS[0][1]))


def test_the_page_has_examples():
    assert len(EXAMPLES) == 5
    assert sum(kind == "yaml" for kind, _ in BLOCKS) == 6


@pytest.mark.parametrize(("text", "told"), EXAMPLES)
def test_an_example_means_what_stands_below_it(text, told):
    fields = yaml.safe_load(text)
    spec = OFFICE.spec.model_copy(update={"schedule": Schedule.model_validate(fields)})
    assert validate_spec(spec) == []
    calendar, lines = parse_schedule(spec.schedule), told.splitlines()
    instant = datetime.strptime(lines[0][:20], "%a %Y-%m-%d %H:%M").replace(tzinfo=calendar.zone) - timedelta(minutes=1)
    found = []
    for _ in lines:
        change = next_change(calendar, instant)
        instant = change.at
        found.append(f"{instant.astimezone(calendar.zone):%a %Y-%m-%d %H:%M} {'opens' if change.opens else 'closes'}")
    assert found == lines


def test_the_picture_is_that_of_the_first_example():
    assert validate_spec(OFFICE.spec, OFFICE.name) == []
    calendar = parse_schedule(OFFICE.spec.schedule)
    now = datetime(2026, 12, 23, 15, 50, tzinfo=calendar.zone)
    output = io.StringIO()
    Console(file=output, width=80, highlight=False).print(ScheduleChart(calendar, now))
    drawn = "\n".join(line.rstrip() for line in output.getvalue().splitlines())
    assert f"\n\n{drawn}\n\nNow: {describe_next_change(calendar, now, None, now)}.\n" in BLOCKS[1][1]


def test_what_is_said_of_mistakes_is_what_is_said():
    fields = {"timezone": "europe/berlin", "daysOfWeek": ["Monday-Friday"], "hoursOfDay": ["9"]}
    spec = OFFICE.spec.model_copy(update={"schedule": Schedule.model_validate(fields), "node_drain_timeout": "1h30m"})
    assert "\n".join(map(str, validate_spec(spec))) + "\n" == BLOCKS[-1][1]
