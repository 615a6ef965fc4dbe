"""Tests the example operator in mirror/ on any control plane."""

import contextlib
import importlib.util
import sys
from pathlib import Path

import pytest
from runtime_helpers import eventually

from homelab_autoscaler.runtime import ManagerOptions, MergePatch, NotFoundError
from homelab_autoscaler.runtime.recorder import CoreEvent

EXAMPLE = Path(__file__).parent / "mirror"


def import_example():
    spec = importlib.util.spec_from_file_location("mirror_example", EXAMPLE / "mirror.py")
    # pydantic resolves type annotations through sys.modules.
    module = sys.modules["mirror_example"] = importlib.util.module_from_spec(spec)  # noqa: TID251
    spec.loader.exec_module(module)
    return module


example = import_example()


class MirrorEnvironment:
    def __init__(self, client, namespace, others):
        self.client = client
        self.namespace = namespace
        self.others = others

    def config_map(self, name, **data):
        body = {"metadata": {"name": name}, "data": data}
        return self.client.create_json(example.ConfigMap, body, self.namespace)

    def change(self, name, **data):
        return self.client.patch(example.ConfigMap, name, self.namespace, MergePatch({"data": data}))

    def mirror(self, name, source, targets):
        body = {"metadata": {"name": name}, "spec": {"source": source, "targets": targets}}
        return self.client.create_json(example.Mirror, body, self.namespace)

    def copies(self, name):
        """Return the data of each copy by namespace."""
        found = {}
        for namespace in self.others:
            with contextlib.suppress(NotFoundError):
                found[namespace] = self.client.get(example.ConfigMap, name, namespace).data
        return found

    def ready(self, name):
        """Return the status and reason of the Mirror's first condition, and the number of copies."""
        status = self.client.get(example.Mirror, name, self.namespace).status
        return next(((c.status, c.reason, status.copies) for c in status.conditions), None)

    def gone(self, name):
        with contextlib.suppress(NotFoundError):
            self.client.get(example.Mirror, name, self.namespace)
            return False
        return True


@pytest.fixture
def world(control_plane, config, client, namespace, manager_for, namespaces):
    control_plane.install_crds(EXAMPLE / "crd.yaml")
    others = namespaces(2)
    manager_for(config, manager=example.build(ManagerOptions(config=config))).start()
    return MirrorEnvironment(client, namespace, others)


@pytest.mark.slow
def test_copies_are_updated_recreated_and_deleted_with_the_mirror(world):
    world.config_map("settings", color="blue")
    world.mirror("m", "settings", [*world.others, world.namespace])
    eventually(lambda: world.copies("settings") == {name: {"color": "blue"} for name in world.others})
    eventually(lambda: world.ready("m") == ("True", "Copied", 2))
    world.change("settings", color="red")
    eventually(lambda: world.copies("settings") == {name: {"color": "red"} for name in world.others})
    world.client.delete(example.ConfigMap, "settings", world.others[0])
    eventually(lambda: len(world.copies("settings")) == 2)
    world.client.patch(example.Mirror, "m", world.namespace, MergePatch({"spec": {"targets": world.others[1:]}}))
    eventually(lambda: list(world.copies("settings")) == world.others[1:])
    world.client.delete(example.Mirror, "m", world.namespace)
    eventually(lambda: world.gone("m"))
    assert world.copies("settings") == {}
    assert world.client.get(example.ConfigMap, "settings", world.namespace).data == {"color": "red"}
    assert any(e.reason == "Copied" for e in world.client.list(CoreEvent, world.namespace).items)


@pytest.mark.exhaustive
def test_missing_source_is_reported_until_it_is_created(world):
    world.mirror("m", "later", world.others)
    eventually(lambda: world.ready("m") == ("False", "SourceMissing", 0))
    world.config_map("later", answer="42")
    eventually(lambda: world.ready("m") == ("True", "Copied", 2))


def test_missing_namespace_is_reported_and_other_copies_are_created(world):
    world.config_map("settings", color="blue")
    world.mirror("m", "settings", [*world.others, f"{world.namespace}-none"])
    eventually(lambda: world.ready("m") == ("False", "NamespaceMissing", 2))
    condition = world.client.get(example.Mirror, "m", world.namespace).status.conditions[0]
    assert condition.message == f"no such namespace: {world.namespace}-none"
    world.client.delete(example.Mirror, "m", world.namespace)
    eventually(lambda: world.gone("m"))
