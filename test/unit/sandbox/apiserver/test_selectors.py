"""Label and field selectors."""

import pytest

from kube_sandbox.apimachinery.status import ApiStatusError
from kube_sandbox.apiserver.registry.selectors import label_selector_from_json, parse_labels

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


def test_empty_selector_matches_everything_and_null_matches_nothing():
    assert label_selector_from_json({}).matches({})
    assert label_selector_from_json(None) is None
    selector = label_selector_from_json({"matchExpressions": [{"key": "app", "operator": "NotIn", "values": ["x"]}]})
    assert not selector.matches(LABELS)
