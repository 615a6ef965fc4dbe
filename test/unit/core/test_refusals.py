from datetime import timedelta

import pytest

from homelab_api.core import CoreNode, Job, Pod
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.lifecycle.refusals import Place, Refusals
from homelab_autoscaler.runtime.client.told import Asked
from homelab_autoscaler.runtime.errors import ForbiddenError
from homelab_autoscaler.runtime.testing import FakeClock

PLACE = Place("lab", "m")


def register():
    clock = FakeClock()
    return clock, Refusals(clock, 1.0, 300.0)


def refused(refusals, *asked):
    for one in asked:
        refusals.heard(one, ForbiddenError("no"))


def whats(refusals):
    return [entry.what for entry in refusals.of(PLACE)]


@pytest.mark.requirement("FIELD-170")
def test_a_request_that_passes_ends_its_own_refusal_and_none_of_a_namesake():
    _, refusals = register()
    with refusals.about(PLACE, "slot"):
        refused(
            refusals,
            Asked("list", Pod, ""),
            Asked("patch", CoreNode, "", "m"),
            Asked("create", Pod, "a", "app", "eviction"),
        )
        refusals.heard(Asked("list", Pod, "lab"), None)
        refusals.heard(Asked("patch", Node, "lab", "m"), None)
        refusals.heard(Asked("create", Pod, "b", "app", "eviction"), None)
    assert len(whats(refusals)) == 3
    with refusals.about(PLACE, "slot"):
        refusals.heard(Asked("list", Pod, ""), None)
        refusals.heard(Asked("patch", CoreNode, "", "m"), None)
        refusals.heard(Asked("create", Pod, "a", "app", "eviction"), None)
    assert whats(refusals) == []


def test_what_was_taken_back_rests_and_is_kept_while_it_is_worked_towards_again():
    clock, refusals = register()
    with refusals.about(PLACE, "slot"):
        refused(refusals, Asked("create", Job, "lab", "m-shutdown-1"))
        refusals.taken_back()
    assert refusals.resting(PLACE, clock.now()) is not None
    clock.step(301)
    assert refusals.resting(PLACE, clock.now()) is None
    with refusals.about(PLACE, "slot"):
        refusals.worked_towards()
    assert whats(refusals) == ["create Job m-shutdown-1"]
    with refusals.about(PLACE, "slot"):
        refused(refusals, Asked("create", Job, "lab", "m-shutdown-2"))
    assert refusals.resting(PLACE, clock.now()) is not None, "it rests from its first word on now"
    clock.step(301)
    with refusals.about(PLACE, "slot"):
        pass
    assert whats(refusals) == [], "nobody has any need of it"


def test_a_refusal_that_keeps_nothing_from_being_tried_does_not_rest():
    clock, refusals = register()
    with refusals.about(PLACE, "slot"):
        refused(refusals, Asked("patch", CoreNode, "", "node-m"))
    assert refusals.resting(PLACE, clock.now()) is None


@pytest.mark.requirement("FIELD-140")
def test_a_refusal_whose_next_try_is_due_and_for_another_pass_to_make_brings_nobody_back_at_once():
    clock, refusals = register()
    with refusals.about(PLACE, "operation"):
        refused(refusals, Asked("patch", Node, "lab", "m"))
    clock.step(60)
    assert refusals.again_at(PLACE) == clock.now() + timedelta(seconds=1)
    with refusals.about(PLACE, "slot"):
        refused(refusals, Asked("list", Pod, ""))
        refusals.taken_back()
        assert refusals.again_at(PLACE) == clock.now() + timedelta(seconds=300)


@pytest.mark.requirement("FIELD-164")
def test_what_no_pass_comes_to_try_again_is_forgotten_by_the_passes_of_others():
    clock, refusals = register()
    with refusals.about(PLACE, "operation"):
        refused(refusals, Asked("patch", CoreNode, "", "node-m"))
    assert refusals.again_at(PLACE, "slot") is None
    assert refusals.again_at(PLACE, "operation") == refusals.again_at(PLACE)
    clock.step(300)
    with refusals.about(PLACE, "slot"):
        pass
    assert whats(refusals), "whose it is may come yet"
    clock.step(2)
    with refusals.about(PLACE, "slot"):
        pass
    assert whats(refusals) == []
