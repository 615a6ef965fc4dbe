"""Tests for how `status` and `explain` show a pool that is frozen."""

import io
from dataclasses import replace

import pytest
from rich.console import Console

from homelab_api.v2alpha1 import Group, SlotStatus
from homelab_autoscaler.cli.commands.status import overview
from homelab_autoscaler.lifecycle.rules.conditions import waiting
from homelab_autoscaler.lifecycle.status.display_status import describe_status
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.views.explain.slot import explain_slot
from homelab_autoscaler.views.snapshot import PoolSnapshot
from homelab_autoscaler.views.text import CommandBuilder


def render_lines(renderable):
    screen = io.StringIO()
    Console(file=screen, width=300).print(renderable)
    return [" ".join(line.split()) for line in screen.getvalue().splitlines()]


@pytest.fixture
def make_pool(make):
    def build(*, until=None, conditions=()):
        annotations = {Freeze.annotation: Freeze(make.at(until), make.at(0), "router").serialize()} if until else {}
        metadata = {"name": "pool", "namespace": "lab", "annotations": annotations}
        return Group.from_json({"metadata": metadata, "spec": {}, "status": {"conditions": list(conditions)}})

    return build


def test_status_and_explain_show_freeze_end_and_reason(make, settings, make_pool):
    frozen = make_pool(until=60)
    [line] = [
        line
        for line in render_lines(overview(PoolSnapshot((frozen,), (make.slot(),), at=make.at(10)), "lab"))
        if line.startswith("Pool pool:")
    ]
    assert line.endswith(f"; frozen until {make.at(60).astimezone():%a %d %b %H:%M %Z} (router)")
    snapshot = make.snapshot(make.claim(phase="pending", attempt=1), group=frozen, at=10)
    explanation = explain_slot(snapshot, settings, CommandBuilder())
    assert explanation.deadlines[0].at == make.at(60)
    assert explanation.actions[0].command == "homelab-autoscaler unfreeze pool"
    reconciled = snapshot.slot.model_copy(update={"status": SlotStatus(observed_generation=1)})
    after_freeze = explain_slot(replace(snapshot, slot=reconciled, now=make.at(60)), settings, CommandBuilder())
    assert after_freeze.next == "The operator powers it on."


def test_row_of_a_waiting_machine_shows_only_the_end_of_the_freeze(make, settings, make_pool):
    snapshot = make.snapshot(make.claim(phase="pending", attempt=1), group=make_pool(until=60), at=10)
    display = describe_status(snapshot, [waiting("Frozen", f"{snapshot.freeze.message}. More sentences")], settings)
    assert display == ("Off", "pool pool is frozen until 2026-03-04T09:39:15Z: router")
