"""Label and field selectors."""

import contextlib

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kube_sandbox.apimachinery.status import ApiStatusError
from kube_sandbox.apiserver.registry.selectors import label_selector_from_json, parse_fields, parse_labels


@contextlib.contextmanager
def suppress_bad_request():
    """Suppress 400 Bad Request errors and let all others propagate."""
    try:
        yield
    except ApiStatusError as error:
        if error.code != 400:
            raise


LABELS = {"app": "x", "tier": "1", "example.dev/zone": "a"}


@pytest.mark.parametrize(
    ("selector", "expected"),
    [
        ("", True),
        ("app=x", True),
        ("app==x,tier=1", True),
        ("app!=x", False),
        ("none!=x", True),
        ("app in (x, y)", True),
        ("app notin (x)", False),
        ("none notin (x)", True),
        ("example.dev/zone", True),
        ("!app", False),
        ("!none", True),
        ("tier>0", True),
        ("tier<1", False),
        ("app>0", False),
        ("app=", False),
    ],
)
def test_label_selector_follows_kubernetes_semantics(selector, expected):
    assert parse_labels(selector).matches(LABELS) is expected


@pytest.mark.parametrize(
    "selector", ["a in b", "a=b=c", "-a=b", "a=not valid", "(a)", "a,", "a in (", "=x", "a>x", "!"]
)
def test_malformed_label_selector_is_bad_request(selector):
    with pytest.raises(ApiStatusError) as caught:
        parse_labels(selector)
    assert (caught.value.code, caught.value.reason) == (400, "BadRequest")


@given(st.text("ab=!,()in <>/.-", max_size=20))
def test_any_text_is_a_selector_or_a_bad_request(text):
    with suppress_bad_request():
        parse_labels(text).matches(LABELS)


@given(st.text("ab=!,\\.", max_size=20))
def test_any_text_is_a_field_selector_or_a_bad_request(text):
    with suppress_bad_request():
        parse_fields(text, ["a"]).matches("ns", "name", dict, {"a": lambda body: ""})


def test_field_selector_on_name_and_namespace_does_not_load_object():
    def read():
        raise AssertionError("the body is not needed")

    selector = parse_fields("metadata.name!=other,metadata.namespace=ns", [])
    assert selector.matches("ns", "name", read, {})
    assert not selector.matches("ns", "other", read, {})


def test_empty_selector_matches_everything_and_null_matches_nothing():
    assert label_selector_from_json({}).matches({})
    assert label_selector_from_json(None) is None
    selector = label_selector_from_json({"matchExpressions": [{"key": "app", "operator": "NotIn", "values": ["x"]}]})
    assert not selector.matches(LABELS)
