"""Listing the claims of specific slots from the API server."""

import pytest
from memory_store import MemoryStore
from runtime_helpers import FakeClock

from homelab_api.v2alpha1 import NodeClaim
from homelab_autoscaler.claim.lookup import list_claims_for_slots
from homelab_autoscaler.runtime.errors import BadRequestError, ForbiddenError


class CountingReader:
    """Wraps a MemoryStore, records the size of each list result and can reject field selectors."""

    def __init__(self, store, *, supports_selectors=True):
        self._store = store
        self._supports_selectors = supports_selectors
        self.result_sizes = []

    def list(self, kind, namespace=None, *, field_selector=None):
        if field_selector is not None and not self._supports_selectors:
            raise BadRequestError("field label not supported: spec.slotRef.name", status=400)
        found = self._store.list(kind, namespace, field_selector=field_selector)
        self.result_sizes.append(len(found.items))
        return found


@pytest.fixture
def store():
    store = MemoryStore(FakeClock())
    for name, slot, namespace in [
        ("a", "rack-1", "x"),
        ("b", "rack-2", "x"),
        ("c", "rack-1", "x"),
        ("d", "rack-1", "y"),
    ]:
        body = {
            "metadata": {"name": name, "namespace": namespace, "labels": {"infra.homecluster.dev/node": "another"}},
            "spec": {"slotRef": {"name": slot}, "request": {"call": "Manual", "group": "pool"}},
        }
        store.put(NodeClaim.from_json(body))
    return store


def sorted_names(found):
    return sorted(claim.name for claim in found)


def test_claims_of_one_slot_are_listed_with_field_selector(store):
    reader = CountingReader(store)
    assert sorted_names(list_claims_for_slots(reader, "x", {"rack-1"})) == ["a", "c"]
    assert reader.result_sizes == [2]


def test_lookup_falls_back_to_full_list_without_field_selectors(store):
    reader = CountingReader(store, supports_selectors=False)
    assert sorted_names(list_claims_for_slots(reader, "x", {"rack-1"})) == ["a", "c"]
    assert reader.result_sizes == [3]


def test_claims_of_several_slots_come_from_one_list(store):
    reader = CountingReader(store)
    assert sorted_names(list_claims_for_slots(reader, "x", {"rack-1", "rack-2"})) == ["a", "b", "c"]
    assert reader.result_sizes == [3]


def test_forbidden_error_does_not_trigger_fallback(store):
    class ForbiddenReader(CountingReader):
        def list(self, kind, namespace=None, *, field_selector=None):
            raise ForbiddenError("no", status=403)

    with pytest.raises(ForbiddenError):
        list_claims_for_slots(ForbiddenReader(store), "x", {"rack-1"})
