"""Registration of the webhook handlers, and their behavior with unsynced or stale caches."""

from dataclasses import replace
from pathlib import Path
from unittest.mock import Mock

import pytest
import yaml
from runtime_helpers import FakeClock
from upstream import five_spot

from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.lifecycle.observation.snapshot_readers import INDEX_SLOT
from homelab_autoscaler.runtime import NotFoundError
from homelab_autoscaler.runtime.client.client import ObjectList
from homelab_autoscaler.runtime.webhook import AdmissionRequest, NotReadyError
from homelab_autoscaler.slot.pod_policy import PodPolicy
from homelab_autoscaler.slot.requests import StoredRequests
from homelab_autoscaler.webhook.handlers import (
    PATH_CLAIMS,
    PATH_GROUPS,
    PATH_RECLAIMS,
    PATH_SCHEDULED_MACHINES,
    PATH_SLOTS,
    build_handlers,
)


class FakeClient:
    """A fake API client that serves the given objects."""

    def __init__(self, *held):
        self.objects = held

    def get(self, kind, name, namespace=None):
        for obj in self.objects:
            if isinstance(obj, kind) and (obj.namespace, obj.name) == (namespace, name):
                return obj
        raise NotFoundError(f"{name} not found")

    def list(self, kind, namespace=None, *, field_selector=None):
        return ObjectList([obj for obj in self.objects if isinstance(obj, kind)], "1")


class EmptyCacheManager:
    """A fake manager with empty caches. `missing` names the caches that have not synced yet."""

    def __init__(self, *missing, held=()):
        self.missing = missing
        self.client = FakeClient(*held)
        self.cache = self
        self.clock = FakeClock()

    def lister(self, kind):
        return self

    def unsynced(self):
        return list(self.missing)

    def get(self, name, namespace=None):
        return None

    def by_index(self, index, value):
        return []


def judges(manager, namespace=None):
    return build_handlers(manager, PodPolicy(), namespace)


def test_webhook_configuration_lists_every_handler_path():
    shipped = Path(__file__).parents[3] / "config" / "webhook"
    documents = [entry for path in shipped.glob("*.yaml") for entry in yaml.safe_load_all(path.read_text())]
    (configuration,) = [entry for entry in documents if entry["kind"] == "ValidatingWebhookConfiguration"]
    paths = [webhook["clientConfig"]["service"]["path"] for webhook in configuration["webhooks"]]
    assert sorted(paths) == sorted(judges(EmptyCacheManager()))


def create_request(body, namespace="lab"):
    return AdmissionRequest(uid="1", operation="CREATE", namespace=namespace, user="alice", object=body)


@pytest.mark.parametrize("path", [PATH_CLAIMS, PATH_SLOTS, PATH_GROUPS, PATH_RECLAIMS])
def test_handler_raises_until_caches_are_synced(make, path):
    with pytest.raises(NotReadyError, match="nodes"):
        judges(EmptyCacheManager("nodes"))[path](create_request(make.claim().to_json()))


def test_object_in_unwatched_namespace_is_allowed_with_warning(make):
    elsewhere = judges(EmptyCacheManager(), "lab")[PATH_CLAIMS](create_request(make.claim().to_json(), "aside"))
    assert elsewhere.allowed
    (warning,) = elsewhere.warnings
    assert 'manages only namespace "lab"' in warning
    assert not judges(EmptyCacheManager(), "lab")[PATH_CLAIMS](create_request(make.claim().to_json())).allowed


def test_cluster_api_schedule_is_validated_in_any_namespace_if_cluster_api_is_enabled():
    def decide(body, *, cluster_api=True):
        handlers = build_handlers(EmptyCacheManager(), PodPolicy(), "lab", cluster_api=cluster_api)
        decision = handlers[PATH_SCHEDULED_MACHINES](create_request(body, "aside"))
        return decision.allowed, "manages only namespace" in "".join(decision.warnings)

    invalid = five_spot.scheduled_machine(version="latest")
    assert decide(five_spot.scheduled_machine()) == (True, False)
    assert decide(invalid) == (False, False)
    assert decide(invalid, cluster_api=False) == (True, True)
    assert decide({"metadata": {"name": "a"}, "spec": {"slotRef": {"name": "a"}, "schedule": {}}}) == (True, True)


def test_slot_missing_only_from_cache_does_not_cause_denial(make):
    slot = make.slot()
    claim = make.claim()
    assert judges(EmptyCacheManager(held=[slot]))[PATH_CLAIMS](create_request(claim.to_json())).allowed


@pytest.mark.parametrize(("state", "allowed"), [("OnBattery", True), ("Shedding", False), ("Recovering", False)])
def test_claim_is_denied_while_its_pool_is_shed(make, state, allowed):
    slot, ups = make.slot(), {"nut": {"address": "ups.lan", "name": "rack"}}
    metadata = {"name": slot.group, "namespace": slot.namespace}
    group = Group.from_json({"metadata": metadata, "spec": {"ups": ups}, "status": {"ups": {"state": state}}})
    decision = judges(EmptyCacheManager(held=[slot, group]))[PATH_CLAIMS](create_request(make.claim().to_json()))
    assert decision.allowed is allowed
    assert ("when the pool has resumed" in str(decision)) is not allowed


@pytest.mark.parametrize(("until", "allowed"), [("2100-01-01T00:00:00Z", False), ("2000-01-01T00:00:00Z", True)])
def test_claim_is_denied_while_its_machine_is_kept_off(make, until, allowed):
    slot = make.slot(metadata={"annotations": {StoredRequests.annotation: f'{{"off":{{"until":"{until}"}}}}'}})
    decision = judges(EmptyCacheManager(held=[slot]))[PATH_CLAIMS](create_request(make.claim().to_json()))
    assert (decision.allowed, "autoscaler auto" in str(decision)) == (allowed, not allowed)


@pytest.mark.parametrize("value", ["false", "", "2h", '{"off": {"untill": "2100-01-01T00:00:00Z"}}'])
def test_unreadable_requests_are_rejected_unless_they_are_already_stored(make, value):
    slot = make.slot(metadata={"annotations": {StoredRequests.annotation: value}}).to_json()
    judge, request = judges(EmptyCacheManager())[PATH_SLOTS], create_request(slot)
    (cause,) = judge(request).causes
    assert (StoredRequests.annotation in str(cause), "use the commands" in str(cause)) == (True, True)
    assert judge(replace(request, operation="UPDATE", old_object=slot)).allowed


def test_claim_present_only_in_stale_cache_does_not_cause_denial(make):
    slot = make.slot()

    class Late(EmptyCacheManager):
        def get(self, name, namespace=None):
            return slot if name == slot.name else None

        def by_index(self, index, value):
            return [make.claim("yesterday")] if index == INDEX_SLOT else []

    fresh = make.claim("today").to_json()
    assert judges(Late(held=[slot]))[PATH_CLAIMS](create_request(fresh)).allowed
    held = [slot, make.claim("yesterday")]
    assert not judges(Late(held=held))[PATH_CLAIMS](create_request(fresh)).allowed


def test_each_rejection_lists_the_slots_once(make):
    manager = EmptyCacheManager()
    manager.client = Mock(wraps=manager.client)
    invalid = make.slot(metadata={"annotations": {StoredRequests.annotation: "false"}})
    judge = judges(manager)[PATH_SLOTS]
    for rejections in (1, 2):
        assert not judge(create_request(invalid.to_json())).allowed
        assert [call.args[0] for call in manager.client.list.call_args_list].count(Node) == rejections
