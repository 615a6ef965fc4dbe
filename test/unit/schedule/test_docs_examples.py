"""Tests that the examples in docs/guides/schedules.md produce the output shown below them."""

import io
import re
from datetime import datetime, timedelta
from itertools import pairwise
from pathlib import Path

import pytest
import yaml
from doc_snippets import documented_manifest
from rich.console import Console

from homelab_api.fivespot.v1beta1 import Schedule, ScheduledMachine
from homelab_autoscaler.cli.output.schedule_chart import ScheduleChart
from homelab_autoscaler.schedule.parser import parse_schedule, validate_spec
from homelab_autoscaler.schedule.window import next_change
from homelab_autoscaler.views.times import describe_next_change

PAGE = (Path(__file__).resolve().parents[3] / "docs/guides/schedules.md").read_text(encoding="utf-8")
BLOCKS = re.findall(r"^```(\w*)\n(.*?)^```$", PAGE, re.MULTILINE | re.DOTALL)
EXAMPLES = [
    (text, below) for (kind, text), (_, below) in pairwise(BLOCKS) if kind == "yaml" and "apiVersion" not in text
]
OFFICE = ScheduledMachine.from_json(yaml.safe_load(BLOCKS[0][1]))


def test_all_examples_are_found():
    assert len(EXAMPLES) == 2
    assert sum(kind == "yaml" for kind, _ in BLOCKS) == 3


@pytest.mark.parametrize(("text", "expected"), EXAMPLES)
def test_example_opens_and_closes_at_documented_times(text, expected):
    fields = yaml.safe_load(text)
    spec = OFFICE.spec.model_copy(update={"schedule": Schedule.model_validate(fields)})
    assert validate_spec(spec) == []
    calendar, lines = parse_schedule(spec.schedule), expected.splitlines()
    instant = datetime.strptime(lines[0][:20], "%a %Y-%m-%d %H:%M").replace(tzinfo=calendar.zone) - timedelta(minutes=1)
    actual = []
    for _ in lines:
        change = next_change(calendar, instant)
        instant = change.at
        actual.append(f"{instant.astimezone(calendar.zone):%a %Y-%m-%d %H:%M} {'opens' if change.opens else 'closes'}")
    assert actual == lines


def test_documented_chart_matches_first_example():
    assert validate_spec(OFFICE.spec, OFFICE.name) == []
    calendar = parse_schedule(OFFICE.spec.schedule)
    now = datetime(2026, 12, 23, 15, 50, tzinfo=calendar.zone)
    output = io.StringIO()
    Console(file=output, width=80, highlight=False).print(ScheduleChart(calendar, now))
    chart = "\n".join(line.rstrip() for line in output.getvalue().splitlines())
    assert f"\n\n{chart}\n\nNow: {describe_next_change(calendar, now, None, now)}.\n" in BLOCKS[1][1]


def test_cluster_api_example_is_valid():
    machine = ScheduledMachine.from_json(documented_manifest("integrations/cluster-api.md", "night-worker"))
    assert validate_spec(machine.spec, machine.name) == []
