"""Tests for field sets and server-side apply."""

import copy

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kube_sandbox.apimachinery.status import ApiStatusError
from kube_sandbox.apiserver.fieldmanager import fieldset, managed_fields
from kube_sandbox.apiserver.fieldmanager.managed_fields import FieldManager
from kube_sandbox.apiserver.schema.structural import shape_of_schema

SHAPE = shape_of_schema(
    {
        "type": "object",
        "properties": {
            "size": {"type": "integer"},
            "words": {"type": "object", "additionalProperties": {"type": "string"}},
            "whole": {"type": "object", "x-kubernetes-map-type": "atomic", "additionalProperties": {"type": "string"}},
            "tags": {"type": "array", "x-kubernetes-list-type": "set", "items": {"type": "string"}},
            "plain": {"type": "array", "items": {"type": "string"}},
            "parts": {
                "type": "array",
                "x-kubernetes-list-type": "map",
                "x-kubernetes-list-map-keys": ["name"],
                "items": {"type": "object", "properties": {"name": {"type": "string"}, "value": {"type": "string"}}},
            },
        },
    }
)
letters = st.sampled_from("abc")
configs = st.fixed_dictionaries(
    {},
    optional={
        "size": st.integers(0, 3),
        "words": st.dictionaries(letters, letters, min_size=1, max_size=3),
        "whole": st.dictionaries(letters, letters, min_size=1, max_size=2),
        "tags": st.lists(letters, unique=True, min_size=1, max_size=3),
        "plain": st.lists(letters, min_size=1, max_size=2),
        "parts": st.dictionaries(letters, letters, min_size=1, max_size=3).map(
            lambda items: [{"name": name, "value": value} for name, value in items.items()]
        ),
    },
)
steps = st.lists(st.tuples(st.sampled_from(["one", "two", "three"]), configs), max_size=6)


def apply(live, config, owners, name, *, force=True):
    config = copy.deepcopy(config)
    return managed_fields.apply(live, config, SHAPE, owners, FieldManager(name, "Apply"), "v1", "now", force=force)


def apply_all(script):
    live, owners, last = {}, {}, {}
    for name, config in script:
        live, owners = apply(copy.deepcopy(live), config, owners, name)
        last[name] = config
    return live, owners, last


@pytest.mark.exhaustive
@given(steps, configs)
def test_forced_apply_sets_every_applied_field(script, config):
    live, owners, _ = apply_all(script)
    merged, _ = apply(copy.deepcopy(live), config, owners, "one")
    wanted = fieldset.fields_of(config, SHAPE)
    present = fieldset.fields_of(merged, SHAPE)
    assert not wanted or fieldset.difference(wanted, present) in (None, {})
    assert merged.get("size") == config.get("size", merged.get("size"))


@pytest.mark.exhaustive
@given(steps, configs)
def test_apply_is_idempotent(script, config):
    live, owners, _ = apply_all(script)
    once, owners = apply(copy.deepcopy(live), config, owners, "one")
    twice, after = apply(copy.deepcopy(once), config, owners, "one", force=False)
    assert twice == once
    assert after == owners


@pytest.mark.slow
@given(steps)
def test_object_is_empty_after_all_managers_apply_empty_config(script):
    live, owners, last = apply_all(script)
    for name in last:
        live, owners = apply(copy.deepcopy(live), {}, owners, name)
    assert owners == {}
    assert live == {}


@pytest.mark.slow
@given(configs, configs)
def test_field_set_operations_match_python_sets(one, other):
    left, right = fieldset.fields_of(one, SHAPE), fieldset.fields_of(other, SHAPE)
    both = fieldset.union(left, right)
    assert set(fieldset.member_paths(both)) >= set(fieldset.member_paths(left)) | set(fieldset.member_paths(right))
    difference = fieldset.difference(left, right)
    assert set(fieldset.member_paths(difference or {})) == set(fieldset.member_paths(left)) - set(
        fieldset.member_paths(right)
    )
    common = fieldset.intersection(left, right)
    assert set(fieldset.member_paths(common or {})) == set(fieldset.member_paths(left)) & set(
        fieldset.member_paths(right)
    )


@pytest.mark.exhaustive
@given(configs, configs)
def test_compare_is_empty_only_for_equal_objects(old, new):
    changed, removed = fieldset.compare(old, new, SHAPE)
    same = {**old, "tags": sorted(old.get("tags", []))} == {**new, "tags": sorted(new.get("tags", []))}
    parts = sorted(map(str, old.get("parts", []))) == sorted(map(str, new.get("parts", [])))
    if not changed and not removed:
        assert parts
        assert {**old, "tags": 0, "parts": 0} == {**new, "tags": 0, "parts": 0}
    elif same:
        raise AssertionError("equal values differ")


def test_different_value_conflicts_and_equal_value_shares_ownership():
    live, owners = apply({}, {"size": 1}, {}, "one")
    shared, owners = apply(live, {"size": 1}, owners, "two", force=False)
    assert shared == {"size": 1}
    with pytest.raises(ApiStatusError, match=r'conflicts with "one":\n- \.size') as caught:
        apply(shared, {"size": 2}, owners, "three", force=False)
    assert {cause["message"] for cause in caught.value.status["details"]["causes"]} == {
        'conflict with "one"',
        'conflict with "two"',
    }


def test_update_takes_ownership_of_changed_fields():
    live, owners = apply({}, {"size": 1, "words": {"a": "x"}}, {}, "one")
    new = {**live, "size": 2}
    after = managed_fields.after_update(owners, live, new, SHAPE, FieldManager("plain", "Update"), "v1", "now")
    assert after[FieldManager("plain", "Update")].fields == {"f:size": {}}
    assert after[FieldManager("one", "Apply")].fields == {"f:words": {"f:a": {}}}
