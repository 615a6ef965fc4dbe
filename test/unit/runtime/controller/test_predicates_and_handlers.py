"""Tests the predicates and the mappers from events to requests."""

import pytest

from homelab_api.core import CoreNode, Job
from homelab_api.meta import ObjectMeta, OwnerReference
from homelab_autoscaler.runtime import Request
from homelab_autoscaler.runtime.cache.event import CreateEvent, DeleteEvent, UpdateEvent
from homelab_autoscaler.runtime.controller import predicate as p
from homelab_autoscaler.runtime.controller.handler import enqueue_owner, enqueue_self


def node(name="n", generation=1, version="1", uid="u", **metadata):
    return CoreNode(
        metadata=ObjectMeta(name=name, generation=generation, resource_version=version, uid=uid, **metadata)
    )


def update(old, new):
    return UpdateEvent(old, new)


OTHER_EVENTS = [CreateEvent(node()), DeleteEvent(node())]


@pytest.mark.parametrize(
    ("predicate", "change"),
    [
        (p.changed(lambda obj: obj.metadata.generation), {"generation": 2}),
        (p.labels_changed, {"labels": {"a": "b"}}),
        (p.annotations_changed, {"annotations": {"a": "b"}}),
    ],
)
def test_change_predicates_filter_only_updates(predicate, change):
    assert predicate(update(node(), node(**change)))
    assert not predicate(update(node(), node()))
    assert all(predicate(event) for event in OTHER_EVENTS)


@pytest.mark.parametrize("predicate", [p.annotations_changed, p.labels_changed])
def test_recreated_object_counts_as_changed(predicate):
    assert predicate(update(node(), node(uid="other")))


def test_any_of_passes_if_one_predicate_passes():
    yes, no = (lambda event: True), (lambda event: False)
    event = CreateEvent(node())
    assert p.any_of(no, yes)(event)
    assert not p.any_of()(event)


def test_object_predicate_passes_an_update_if_old_or_new_matches():
    selects = p.objects(lambda obj: obj.metadata.labels["pool"] == "a")
    inside, outside = node(labels={"pool": "a", "x": "y"}), node(labels={"pool": "b"})
    assert selects(CreateEvent(inside))
    assert not selects(CreateEvent(outside))
    assert selects(update(inside, outside))
    assert selects(update(outside, inside))
    assert not selects(update(outside, outside))


def owned(*owners, namespace="ns"):
    return Job(metadata=ObjectMeta(name="j", namespace=namespace, owner_references=list(owners)))


def owner(name, kind="Node", api_version="v1", controller=None):
    return OwnerReference(api_version=api_version, kind=kind, name=name, uid="u", controller=controller)


def test_enqueue_self_uses_the_new_object():
    assert list(enqueue_self(update(node("old"), node("new")))) == [Request("", "new")]
    assert list(enqueue_self(DeleteEvent(owned()))) == [Request("ns", "j")]


def test_owners_match_by_group_and_kind_but_not_version():
    job = owned(owner("a"), owner("b", kind="Pod"), owner("c", api_version="apps/v1"), owner("d", api_version="v9"))
    assert list(enqueue_owner(CoreNode)(CreateEvent(job))) == [Request("", "a"), Request("", "d")]


def test_namespaced_owner_uses_the_namespace_of_the_dependent():
    job = owned(owner("parent", kind="Job", api_version="batch/v1"))
    assert list(enqueue_owner(Job)(CreateEvent(job))) == [Request("ns", "parent")]


def test_controller_only_ignores_other_owners():
    job = owned(owner("a"), owner("b", controller=True))
    assert list(enqueue_owner(CoreNode, controller_only=True)(CreateEvent(job))) == [Request("", "b")]
