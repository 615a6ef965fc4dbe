"""Evaluate the CEL validation rules of the CRDs and check their error messages."""

import re
from typing import get_args

import cel
import pytest
from hypothesis import given
from hypothesis import strategies as st

from homelab_api import schema
from homelab_api.meta import format_duration, parse_duration
from homelab_api.v2alpha1 import Group, Node, NodeReclaim
from homelab_api.v2alpha1.group import GroupSpec
from homelab_api.v2alpha1.node import Watts
from homelab_api.v2alpha1.nodeclaim import SlotRef
from homelab_api.v2alpha1.pod import EnvVar, MinimalPodSpec, Volume


def rules_of(annotated):
    return [item for item in get_args(annotated)[1:] if isinstance(item, schema.CelRule)]


def rules_of_field(model, name):
    return [item for item in model.model_fields[name].metadata if isinstance(item, schema.CelRule)]


def violations(rules, value):
    """Return the messages of the rules that the value violates."""
    return [
        cel.evaluate(rule.expression, {"self": value}) if rule.expression else rule.message
        for rule in rules
        if not cel.evaluate(rule.rule, {"self": value})
    ]


QUANTITY, RATE = map(rules_of, (schema.Quantity, schema.Rate))
DURATION = [schema.DURATION_RULE]
GROUP_NAME = rules_of(schema.GroupName)
KEY, VALUE, LABEL, SUBDOMAIN = map(rules_of, (schema.LabelKey, schema.LabelValue, schema.DnsLabel, schema.DnsSubdomain))
IMAGE = rules_of_field(MinimalPodSpec, "image")
MOUNT = rules_of_field(Volume, "mount_path")
SLOT_NAME = rules_of_field(SlotRef, "name")


@pytest.mark.parametrize(
    ("rules", "admitted"),
    [
        (QUANTITY, ["16", "500m", "32Gi", "1.5", ".5", "1e3", "2E6", "0", "1k"]),
        (RATE, ["0", "0.012", "12"]),
        (DURATION, ["10s", "12m10s", "1h", "1.5h", "100ms", "0s"]),
        (KEY, ["gpu", "example.com/gpu", "node.cilium.io/agent-not-ready", f"{'a.' * 126}b/k"]),
        (VALUE, ["", "x", "a-b_c.d", "A1"]),
        (LABEL, ["pool", "a", "a-1"]),
        (SUBDOMAIN, ["w1", "w1.lan", "a-1.b-2"]),
        (GROUP_NAME, ["rack", "rack.left", "rack-1"]),
        (IMAGE, ["busybox", "registry.example/x/y:1.2", "x@sha256:0"]),
        (MOUNT, ["/etc/bmc", "/x"]),
        (SLOT_NAME, ["w1", "rack-2.left", "a" * 63]),
    ],
)
def test_valid_values_are_accepted(rules, admitted):
    assert rules
    for value in admitted:
        assert violations(rules, value) == [], value


@pytest.mark.parametrize(
    ("rules", "refused", "fix"),
    [
        (QUANTITY, ["16 cores", "", "-1", "1Gib", "two", "1 Gi", "1e", "."], '"500m" or "32Gi"'),
        (RATE, ["cheap", "-1", "1,5", ""], 'such as "0.012"'),
        (DURATION, ["10", 10, "ten", "10 s", "-5m", "s", "", "5w"], "such as 90s, 1h30m or 14d"),
        (KEY, ["bad key", "/x", "x/", "", "a/b/c", "a..b/c", "-a/c", f"{'a.' * 127}b/k"], "DOMAIN/NAME"),
        (VALUE, ["x y", "-x", "x/"], "use letters"),
        (LABEL, ["Pool", "a.b", "-a", ""], "lower-case"),
        (SUBDOMAIN, ["W1", "w_1", "w1.", ".w1"], "lower-case"),
        (GROUP_NAME, ["Rack", "rack_1", "rack."], "at most 63"),
        (IMAGE, ["a b", "a\tb"], "remove the spaces"),
        (MOUNT, ["etc", "/a:b"], "use an absolute path"),
        (SLOT_NAME, ["W1", "a" * 64, "w/1"], "at most 63"),
    ],
)
def test_invalid_values_are_rejected_with_value_and_fix(rules, refused, fix):
    for value in refused:
        (message,) = violations(rules, value)
        assert f'"{value}"' in message
        assert fix in message


@pytest.mark.parametrize(("value", "ok"), [("0s", False), ("0h0m0.0s", False), ("0.1s", True), ("15m", True)])
def test_positive_duration_rule_rejects_zero(value, ok):
    assert (violations([schema.POSITIVE_DURATION], value) == []) is ok


def test_positive_duration_rule_leaves_numbers_to_format_rule():
    assert violations([schema.POSITIVE_DURATION], 0) == []


@given(st.timedeltas(min_value=parse_duration("0s"), max_value=parse_duration("9999h")))
def test_formatted_duration_passes_validation_and_round_trips(value):
    text = format_duration(value)
    assert violations(DURATION, text) == []
    assert abs(parse_duration(text) - value) <= parse_duration("1us")


@pytest.mark.slow
@given(st.text(alphabet="0123456789.dhmsun -", max_size=12) | st.sampled_from(["1h1m", "1us", "1.5s"]))
def test_every_accepted_duration_can_be_parsed(text):
    is_above_any_limit = re.search("[0-9]{6}", text)  # Each field also has a maximum.
    if not violations(DURATION, text) and not is_above_any_limit:
        assert parse_duration(text).total_seconds() >= 0


@pytest.mark.parametrize(
    ("model", "value", "expected_error"),
    [
        (Group, {"metadata": {"name": "g" * 64}}, "longer than 63 characters"),
        (Node, {"metadata": {"name": "n" * 64}}, "longer than 63 characters"),
        (
            NodeReclaim,
            {"metadata": {"name": "a"}, "spec": {"slotRef": {"name": "b"}}},
            '"a" must equal spec.slotRef.name "b"',
        ),
        (GroupSpec, {"minSize": 3, "maxSize": 2}, "lower minSize or raise maxSize"),
        (Watts, {"idle": 90, "max": 60}, "idle is greater"),
        (EnvVar, {"name": "1 x"}, '"1 x" is not a valid environment variable name'),
        (Volume, {"name": "v"}, 'volume "v" must set exactly one'),
        (Volume, {"name": "v", "secretName": "a", "configMapName": "b"}, 'volume "v" must set exactly one'),
    ],
)
def test_inconsistent_object_is_rejected(model, value, expected_error):
    (message,) = violations(model.rules, value)
    assert expected_error in message


@pytest.mark.parametrize(
    ("model", "value"),
    [
        (Group, {"metadata": {"name": "g" * 63}}),
        (Node, {"metadata": {"name": "n" * 63}}),
        (NodeReclaim, {"metadata": {"name": "a"}, "spec": {"slotRef": {"name": "a"}}}),
        (GroupSpec, {"minSize": 2, "maxSize": 2}),
        (GroupSpec, {"minSize": 2}),
        (Watts, {"idle": 60, "max": 90}),
        (Watts, {"idle": 60, "max": 0}),
        (EnvVar, {"name": "BMC_HOST"}),
        (Volume, {"name": "v", "configMapName": "b"}),
    ],
)
def test_consistent_object_is_accepted(model, value):
    assert violations(model.rules, value) == []


@pytest.mark.parametrize("annotated", [schema.Labels, schema.Quantities])
def test_invalid_label_or_resource_key_is_named_in_error(annotated):
    rules = rules_of(annotated)
    assert violations(rules, {"cpu": "1", "nvidia.com/gpu": "2"}) == []
    (message,) = violations(rules, {"cpu": "1", "my gpu": "2"})
    assert '"my gpu" is not a valid key' in message
