"""Our ScheduledMachine CRD accepts every spec that the CRD of finos/5-spot accepts, up to our size limits.

`ACCEPTED` lists the type and the constraints of each field in the upstream schema. Where upstream has no size
limit, it lists the least that we promise.
"""

import pytest

from homelab_api.crd import definitions
from homelab_api.fivespot.v1beta1 import Schedule

TEXT = {"type": "string", "maxLength": 1024}
LIST = {"type": "array", "maxItems": 256}
OBJECT = {"type": "object", "maxProperties": 256}
EMBEDDED = {"type": "object", "required": {"apiVersion", "kind", "spec"}}
NAME = {"type": "string", "minLength": 1, "maxLength": 253}
EMBEDDED_FIELDS = {
    "": EMBEDDED,
    ".apiVersion": TEXT,
    ".kind": TEXT,
    ".metadata": OBJECT,
    ".metadata.labels": OBJECT,
    ".metadata.labels[*]": TEXT,
    ".metadata.annotations": OBJECT,
    ".metadata.annotations[*]": TEXT | {"maxLength": 256 * 1024},
    ".spec": {"type": "object", "anything": True},
}
ACCEPTED = {
    "": {"type": "object", "required": {"schedule", "clusterName", "bootstrapSpec", "infrastructureSpec"}},
    "enabled": {"type": "boolean"},
    "schedule": OBJECT,
    "schedule.apiVersion": NAME,
    "schedule.kind": NAME | {"maxLength": 63},
    "schedule.name": NAME,
    "schedule.daysOfWeek": LIST,
    "schedule.daysOfWeek[]": TEXT,
    "schedule.hoursOfDay": LIST,
    "schedule.hoursOfDay[]": TEXT,
    "schedule.timezone": {"type": "string", "maxLength": 64, "pattern": "^[A-Za-z][A-Za-z0-9_+\\-/]*$"},
    "schedule.enabled": {"type": "boolean"},
    "clusterName": {"type": "string", "minLength": 1, "maxLength": 63, "pattern": "^[A-Za-z0-9][A-Za-z0-9._-]*$"},
    **{f"bootstrapSpec{path}": schema for path, schema in EMBEDDED_FIELDS.items()},
    **{f"infrastructureSpec{path}": schema for path, schema in EMBEDDED_FIELDS.items()},
    "kubeconfigSecretRef": {"type": "object", "nullable": True, "required": {"name"}},
    "kubeconfigSecretRef.name": NAME,
    "kubeconfigSecretRef.key": NAME,
    "kata": {"type": "object", "nullable": True, "required": {"kind", "name"}},
    "kata.kind": TEXT | {"enum": {"ConfigMap", "Secret"}},
    "kata.name": NAME,
    "kata.namespace": NAME | {"maxLength": 63},
    "kata.key": NAME,
    "kata.restartService": NAME | {"maxLength": 255},
    "machineTemplate": {"type": "object", "nullable": True},
    "machineTemplate.labels": OBJECT,
    "machineTemplate.labels[*]": TEXT,
    "machineTemplate.annotations": OBJECT,
    "machineTemplate.annotations[*]": TEXT | {"maxLength": 256 * 1024},
    "priority": {"type": "integer", "minimum": 0, "maximum": 255},
    "gracefulShutdownTimeout": TEXT,
    "nodeDrainTimeout": TEXT,
    "killSwitch": {"type": "boolean"},
    "killIfCommands": {"type": "array", "maxItems": 100},
    "killIfCommands[]": {"type": "string", "minLength": 1, "maxLength": 256},
    "nodeTaints": LIST,
    "nodeTaints[]": {"type": "object", "required": {"key", "effect"}},
    "nodeTaints[].key": TEXT,
    "nodeTaints[].value": TEXT | {"nullable": True},
    "nodeTaints[].effect": {"type": "string", "enum": {"NoSchedule", "PreferNoSchedule", "NoExecute"}},
}
DEFAULTS = {
    "enabled": True,
    "kubeconfigSecretRef.key": "value",
    "kata.namespace": "5spot-system",
    "kata.key": "kata-containers.toml",
    "kata.restartService": "k0sworker.service",
    "schedule.enabled": True,
    "priority": 50,
    "gracefulShutdownTimeout": "5m",
    "nodeDrainTimeout": "5m",
    "killSwitch": False,
}
RULE_COUNTS = {"": 4, "schedule": 2} | dict.fromkeys(
    ("schedule.apiVersion", "schedule.kind", "schedule.name", "kubeconfigSecretRef.name"), 1
)
NON_VALIDATING_KEYWORDS = {"description", "properties", "items", "additionalProperties", "default", "format"}
"""Keywords that never reject a value. `format` is used only for integers here."""


def walk_schemas(node, path=""):
    yield path, node
    for name, child in node.get("properties", {}).items():
        yield from walk_schemas(child, f"{path}.{name}".strip("."))
    if "items" in node:
        yield from walk_schemas(node["items"], f"{path}[]")
    if "additionalProperties" in node:
        yield from walk_schemas(node["additionalProperties"], f"{path}[*]")


def spec():
    crd = next(crd for crd in definitions() if crd["spec"]["names"]["kind"] == "ScheduledMachine")
    return crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"]


OUR_SCHEMAS = dict(walk_schemas(spec()))


def stricter_keywords(ours, theirs):
    """Yield the keywords with which our schema could reject a value that the upstream schema accepts."""
    for keyword, value in ours.items():
        match keyword:
            case "type":
                rejects = value != theirs["type"]
            case "minLength" | "minimum" | "minItems" | "minProperties":
                rejects = value > theirs.get(keyword, -1)
            case "maxLength" if theirs["type"] == "array":
                rejects = False  # It applies only to a single item without brackets.
            case "maxLength" | "maximum" | "maxItems" | "maxProperties":
                rejects = value < theirs.get(keyword, float("inf"))
            case "required":
                rejects = not set(value) <= theirs.get("required", set())
            case "enum":
                rejects = not theirs.get("enum", {"anything"}) <= set(value)
            case "x-kubernetes-list-type":
                rejects = value != "atomic"  # Lists are atomic by default.
            case "x-kubernetes-int-or-string":
                rejects = theirs["type"] not in {"integer", "string"}
            case "nullable" | "x-kubernetes-preserve-unknown-fields":
                rejects = False
            case _:
                rejects = keyword not in NON_VALIDATING_KEYWORDS
        if rejects:
            yield keyword
    if theirs.get("nullable") and not ours.get("nullable"):
        yield "nullable"
    if theirs.get("anything") and not ours.get("x-kubernetes-preserve-unknown-fields"):
        yield "x-kubernetes-preserve-unknown-fields"


@pytest.mark.parametrize("path", ACCEPTED)
def test_field_is_not_stricter_than_upstream(path):
    ours = dict(OUR_SCHEMAS[path])
    # test_upstream_five_spot.py checks that upstream's specs pass these rules.
    assert len(ours.pop("x-kubernetes-validations", ())) == RULE_COUNTS.get(path, 0)
    assert list(stricter_keywords(ours, ACCEPTED[path])) == []


def test_fields_unknown_to_upstream_are_optional():
    required = {f"{path}.{name}".strip(".") for path, node in OUR_SCHEMAS.items() for name in node.get("required", ())}
    inside_ours = ("slotRef.", "schedule.windows[].", "schedule.exceptions[].")
    assert {path for path in required if not path.startswith(inside_ours)} <= ACCEPTED.keys()


def test_defaults_match_upstream():
    assert {
        path: node["default"] for path, node in OUR_SCHEMAS.items() if "default" in node and path in ACCEPTED
    } == DEFAULTS
    assert Schedule().timezone == "UTC"  # The operator applies this default, so that it can report its use.


@pytest.mark.parametrize(
    ("ours", "theirs", "word"),
    [
        ({"type": "string", "maxLength": 62}, {"type": "string", "maxLength": 63}, "maxLength"),
        ({"type": "string", "maxLength": 1024}, {"type": "string"}, "maxLength"),
        ({"type": "string", "minLength": 1}, TEXT, "minLength"),
        ({"type": "string", "pattern": "^a"}, TEXT, "pattern"),
        ({"type": "string", "enum": ["a"]}, TEXT, "enum"),
        ({"type": "string"}, {"type": "string", "nullable": True}, "nullable"),
        ({"type": "array", "x-kubernetes-list-type": "set"}, LIST, "x-kubernetes-list-type"),
        ({"type": "object", "x-kubernetes-validations": []}, OBJECT, "x-kubernetes-validations"),
        ({"type": "object", "required": ["a"]}, OBJECT, "required"),
    ],
)
def test_comparison_detects_each_stricter_keyword(ours, theirs, word):
    assert list(stricter_keywords(ours, theirs)) == [word]
