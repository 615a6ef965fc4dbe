"""Tests for the warning about slots that no manager has ever reconciled."""

from types import SimpleNamespace

import pytest

from homelab_autoscaler.actions.lookup import unreconciled_slots_warning
from homelab_autoscaler.runtime import TransportError
from homelab_autoscaler.views.snapshot import is_unreconciled

NEW = {"observedGeneration": -1}
RECONCILED = {"observedGeneration": 1}


class FakeSlotClient:
    """A fake client that lists the given slots, or fails if they are None."""

    def __init__(self, slots):
        self.slots = slots

    def list(self, kind, namespace=None):
        if self.slots is None:
            raise TransportError("refused")
        return SimpleNamespace(items=self.slots)


def slot(make, name="w1", namespace="lab", status=None):
    return make.slot(name, metadata={"namespace": namespace, "finalizers": []}, status=status or NEW)


def test_reconciled_slot_gives_no_warning(make):
    reconciled = slot(make, status=RECONCILED)
    assert not is_unreconciled(reconciled)
    assert unreconciled_slots_warning(FakeSlotClient(None), [reconciled], "lab") == ""


@pytest.mark.parametrize(
    ("others", "hint"),
    [
        ([("a", "pools", RECONCILED), ("b", "lab", None)], "The operator manages machines in: pools"),
        ([("a", "lab", RECONCILED)], "homelab-autoscaler doctor"),
        ([], "homelab-autoscaler doctor"),
        (None, "homelab-autoscaler doctor"),
    ],
)
def test_warning_for_unreconciled_slot_reports_which_namespaces_are_managed(make, others, hint):
    cluster = FakeSlotClient(None if others is None else [slot(make, *other) for other in others])
    text = unreconciled_slots_warning(cluster, [slot(make)], "lab")
    assert text.startswith("the operator has not reconciled w1 in namespace lab, so nothing will be powered on or off")
    assert hint in text
