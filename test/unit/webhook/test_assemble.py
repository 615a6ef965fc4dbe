"""What the handlers do with what the caches cannot tell, and who asks them."""

from pathlib import Path

import pytest
import yaml

from homelab_autoscaler.pod_policy import PodPolicy
from homelab_autoscaler.runtime import NotFoundError
from homelab_autoscaler.runtime.client.client import ObjectList
from homelab_autoscaler.runtime.testing import FakeClock
from homelab_autoscaler.runtime.webhook import AdmissionRequest, NotReadyError
from homelab_autoscaler.webhook.handlers import PATH_CLAIMS, PATH_GROUPS, PATH_RECLAIMS, PATH_SLOTS, build_handlers


class Server:
    """An API server that holds these objects."""

    def __init__(self, *held):
        self.held = held

    def get(self, kind, name, namespace=None):
        for obj in self.held:
            if isinstance(obj, kind) and (obj.namespace, obj.name) == (namespace, name):
                return obj
        raise NotFoundError(f"{name} not found")

    def list(self, kind, namespace=None, *, field_selector=None):
        return ObjectList([obj for obj in self.held if isinstance(obj, kind)], "1")


class Empty:
    """A manager whose caches hold nothing, and have or have not been filled yet."""

    def __init__(self, *missing, held=()):
        self.missing = missing
        self.client = Server(*held)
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
    return build_handlers(manager, PodPolicy(), "manager", namespace, by_slot="s", by_node="n", by_group="g")


@pytest.mark.requirement("CHANGE-13")
def test_each_handler_is_asked_by_the_shipped_configuration_and_by_its_path():
    shipped = Path(__file__).parents[3] / "config" / "webhook"
    documents = [entry for path in shipped.glob("*.yaml") for entry in yaml.safe_load_all(path.read_text())]
    (asked,) = [entry for entry in documents if entry["kind"] == "ValidatingWebhookConfiguration"]
    paths = [webhook["clientConfig"]["service"]["path"] for webhook in asked["webhooks"]]
    assert sorted(paths) == sorted(judges(Empty()))


def creation(body, namespace="lab"):
    return AdmissionRequest(uid="1", operation="CREATE", namespace=namespace, user="alice", object=body)


@pytest.mark.parametrize("path", [PATH_CLAIMS, PATH_SLOTS, PATH_GROUPS, PATH_RECLAIMS])
def test_nothing_is_judged_by_a_cache_that_is_not_filled_yet(make, path):
    with pytest.raises(NotReadyError, match="nodes"):
        judges(Empty("nodes"))[path](creation(make.claim().to_json()))


def test_what_another_namespace_holds_is_not_guessed_from_the_own_one(make):
    elsewhere = judges(Empty(), "lab")[PATH_CLAIMS](creation(make.claim().to_json(), "aside"))
    assert elsewhere.allowed
    (warning,) = elsewhere.warnings
    assert 'serves namespace "lab" only' in warning
    assert not judges(Empty(), "lab")[PATH_CLAIMS](creation(make.claim().to_json())).allowed


def test_what_is_missing_in_a_cache_that_lags_behind_is_not_refused(make):
    slot = make.slot()
    claim = make.claim()
    assert judges(Empty(held=[slot]))[PATH_CLAIMS](creation(claim.to_json())).allowed


def test_what_a_cache_still_holds_and_the_server_does_not_refuses_nothing(make):
    slot = make.slot()

    class Late(Empty):
        def get(self, name, namespace=None):
            return slot

        def by_index(self, index, value):
            return [make.claim("yesterday")] if index == "s" else []

    fresh = make.claim("today").to_json()
    assert judges(Late(held=[slot]))[PATH_CLAIMS](creation(fresh)).allowed
    held = [slot, make.claim("yesterday")]
    assert not judges(Late(held=held))[PATH_CLAIMS](creation(fresh)).allowed
