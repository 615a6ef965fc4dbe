"""A slot that no manager serves is told of by the commands that would otherwise promise something."""

from types import SimpleNamespace

import pytest

from homelab_autoscaler.cli.lookup import unreconciled_slots_warning
from homelab_autoscaler.runtime import TransportError
from homelab_autoscaler.views.snapshot import is_unreconciled

SEEN = {"observedGeneration": 1}


class Cluster:
    """Lists these slots, or fails."""

    def __init__(self, slots):
        self.slots = slots

    def list(self, kind, namespace=None):
        if self.slots is None:
            raise TransportError("refused")
        return SimpleNamespace(items=self.slots)


def slot(make, name="w1", namespace="lab", status=None):
    return make.slot(name, metadata={"namespace": namespace, "finalizers": []}, status=status or {})


def test_nothing_is_said_of_a_slot_that_a_manager_has_looked_at(make):
    found = slot(make, status=SEEN)
    assert not is_unreconciled(found)
    assert unreconciled_slots_warning(Cluster(None), [found], "lab") == ""


@pytest.mark.requirement("FIELD-125")
@pytest.mark.parametrize(
    ("others", "said"),
    [
        ([("a", "pools", SEEN), ("b", "lab", None)], "Namespaces with slots that one has looked at: pools"),
        ([("a", "lab", SEEN)], "One serves this namespace and has looked at others"),
        ([], "None has looked at any slot of this cluster: is one running?"),
        (None, "Which namespaces one serves cannot be read as this user"),
    ],
)
def test_of_one_that_none_has_looked_at_it_is_said_who_serves_what(make, others, said):
    cluster = Cluster(None if others is None else [slot(make, *other) for other in others])
    text = unreconciled_slots_warning(cluster, [slot(make)], "lab")
    assert text.startswith("no manager has ever looked at w1 in namespace lab: nothing will be switched on or off")
    assert said in text
