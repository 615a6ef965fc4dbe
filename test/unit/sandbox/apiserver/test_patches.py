"""Tests for JSON patch and strategic merge patch."""

import pytest

from kube_sandbox.apiserver.builtin.types import shape_of
from kube_sandbox.apiserver.patch import json_patch, strategic_patch


@pytest.mark.parametrize(
    ("document", "operation", "expected"),
    [
        ({"a": [1, 3]}, {"op": "add", "path": "/a/1", "value": 2}, {"a": [1, 2, 3]}),
        ({"a": [1]}, {"op": "add", "path": "/a/-", "value": 2}, {"a": [1, 2]}),
        ({"a": {"b/c": 1}}, {"op": "remove", "path": "/a/b~1c"}, {"a": {}}),
        ({"a": 1}, {"op": "replace", "path": "/b", "value": 2}, {"a": 1, "b": 2}),
        ({"a": 1}, {"op": "move", "from": "/a", "path": "/b"}, {"b": 1}),
        ({"a": {"x": 1}}, {"op": "copy", "from": "/a", "path": "/b"}, {"a": {"x": 1}, "b": {"x": 1}}),
        ({"a": 1}, {"op": "test", "path": "/a", "value": 1}, {"a": 1}),
    ],
)
def test_json_patch_operations_give_expected_document(document, operation, expected):
    assert json_patch.apply(document, [operation]) == expected


@pytest.mark.parametrize(
    "operation",
    [
        {"op": "test", "path": "/a", "value": True},
        {"op": "remove", "path": "/none"},
        {"op": "add", "path": "/none/deep", "value": 1},
        {"op": "add", "path": "/a"},
        {"op": "add", "path": "a", "value": 1},
    ],
)
def test_invalid_json_patch_operation_fails(operation):
    with pytest.raises(json_patch.JsonPatchError):
        json_patch.apply({"a": 1}, [operation])


POD = shape_of("core.v1.Pod")


def test_strategic_patch_merges_containers_by_name():
    target = {"spec": {"containers": [{"name": "a", "image": "1"}, {"name": "b", "image": "1"}]}}
    patch = {"spec": {"containers": [{"name": "b", "image": "2"}, {"name": "c", "image": "3"}]}}
    patched = strategic_patch.apply(target, patch, POD)
    assert [(item["name"], item["image"]) for item in patched["spec"]["containers"]] == [
        ("a", "1"),
        ("b", "2"),
        ("c", "3"),
    ]


def test_a_strategic_patch_replaces_lists_that_have_no_merge_key():
    target = {"spec": {"tolerations": [{"key": "a"}]}}
    assert strategic_patch.apply(target, {"spec": {"tolerations": [{"key": "b"}]}}, POD)["spec"]["tolerations"] == [
        {"key": "b"}
    ]
