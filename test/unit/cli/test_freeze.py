"""What the commands for people say of a pool in which nothing is switched."""

import io
from dataclasses import replace

import pytest
from rich.console import Console

from homelab_api import names
from homelab_api.v2alpha1 import Group
from homelab_autoscaler.cli.commands.explain import explanation_table
from homelab_autoscaler.cli.commands.status import overview
from homelab_autoscaler.slot.freeze import FreezeAnnotation
from homelab_autoscaler.views.snapshot import PoolSnapshot


def printed(what):
    screen = io.StringIO()
    Console(file=screen, width=300).print(what)
    return [" ".join(line.split()) for line in screen.getvalue().splitlines()]


@pytest.fixture
def pool(make):
    def made(*, until=None, conditions=()):
        annotations = (
            {names.ANNOTATION_FREEZE: FreezeAnnotation(make.at(until), make.at(0), "router").serialize()}
            if until
            else {}
        )
        metadata = {"name": "pool", "namespace": "lab", "annotations": annotations}
        return Group.from_json({"metadata": metadata, "spec": {}, "status": {"conditions": list(conditions)}})

    return made


@pytest.mark.requirement("FREEZE-11")
def test_status_and_explain_say_until_when_a_pool_is_frozen_and_why(make, settings, pool):
    frozen = pool(until=60)
    [line] = [
        line
        for line in printed(overview(PoolSnapshot((frozen,), (make.slot(),), at=make.at(10)), "lab"))
        if "wanted" in line
    ]
    assert line.endswith("; frozen until 2026-03-04T09:39:15Z: router")
    scope = make.snapshot(make.claim(phase="pending"), group=frozen, at=10)
    lines = printed(explanation_table(scope, settings))
    assert "frozen pool pool is frozen until 2026-03-04T09:39:15Z: router" in lines
    assert "fires now nothing: StartNode waits for the end of the freeze" in lines
    assert "fires now StartNode" in printed(explanation_table(replace(scope, now=make.at(60)), settings))


def test_status_and_explain_say_that_a_manager_only_watches(make, settings, pool):
    said = {"type": "Frozen", "status": "True", "reason": "OnlyWatching"}
    for status, ending in (("True", True), ("False", False)):
        watched = pool(conditions=[{**said, "status": status}])
        lines = printed(overview(PoolSnapshot((watched,), (make.slot(),), at=make.at(10)), "lab"))
        assert any(line.endswith("; its manager only watches") for line in lines) is ending
        lines = printed(explanation_table(make.snapshot(make.claim(phase="pending"), group=watched), settings))
        assert ("fires now nothing: StartNode would, but its manager only watches" in lines) is ending
