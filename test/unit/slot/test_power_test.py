"""The annotation that a slot carries during a power cycle test."""

import pytest

from homelab_autoscaler.slot.power_test import PowerTest


def read_annotation(make, text):
    return PowerTest.read(make.slot(metadata={"annotations": {PowerTest.annotation: text}}))


@pytest.mark.parametrize("text", ["?", "[]", "{}", '{"until": "soon", "startedBy": "admin"}'])
def test_invalid_annotation_is_ignored(make, text):
    assert read_annotation(make, text) is None


@pytest.mark.parametrize(("left", "active"), [(-1, False), (0, False), (1, True), (3660, True), (3661, False)])
def test_power_cycle_test_is_active_if_it_ends_within_61_minutes(make, left, active):
    assert PowerTest(make.at(left)).is_active(make.now) is active
