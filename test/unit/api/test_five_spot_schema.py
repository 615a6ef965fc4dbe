"""What the CRD of finos/5-spot accepts in a spec, ours accepts: a manifest written for it applies unchanged.

`ACCEPTED` says it in our words, value by value: its type, and whatever it has to satisfy there beyond that.
"""

import pytest

from homelab_api.crd import definitions

TEXT, ANY_TEXTS, OBJECT = {"type": "string"}, {"type": "array"}, {"type": "object"}
EMBEDDED = {"type": "object", "required": {"apiVersion", "kind", "spec"}}
ACCEPTED = {
    "": {"type": "object", "required": {"schedule", "clusterName", "bootstrapSpec", "infrastructureSpec"}},
    "schedule": OBJECT,
    "schedule.daysOfWeek": ANY_TEXTS,
    "schedule.daysOfWeek[]": TEXT,
    "schedule.hoursOfDay": ANY_TEXTS,
    "schedule.hoursOfDay[]": TEXT,
    "schedule.timezone": {"type": "string", "maxLength": 64, "pattern": "^[A-Za-z][A-Za-z0-9_+\\-/]*$"},
    "schedule.enabled": {"type": "boolean"},
    "clusterName": {"type": "string", "minLength": 1, "maxLength": 63, "pattern": "^[A-Za-z0-9][A-Za-z0-9._-]*$"},
    "bootstrapSpec": EMBEDDED,
    "bootstrapSpec.apiVersion": TEXT,
    "bootstrapSpec.kind": TEXT,
    "bootstrapSpec.spec": {"type": "object", "anything": True},
    "infrastructureSpec": EMBEDDED,
    "infrastructureSpec.apiVersion": TEXT,
    "infrastructureSpec.kind": TEXT,
    "infrastructureSpec.spec": {"type": "object", "anything": True},
    "machineTemplate": {"type": "object", "nullable": True},
    "machineTemplate.labels": OBJECT,
    "machineTemplate.labels[*]": TEXT,
    "machineTemplate.annotations": OBJECT,
    "machineTemplate.annotations[*]": TEXT,
    "priority": {"type": "integer", "minimum": 0, "maximum": 255},
    "gracefulShutdownTimeout": TEXT,
    "nodeDrainTimeout": TEXT,
    "killSwitch": {"type": "boolean"},
    "killIfCommands": {"type": "array", "maxItems": 100},
    "killIfCommands[]": {"type": "string", "minLength": 1, "maxLength": 256},
    "nodeTaints": {"type": "array"},
    "nodeTaints[]": {"type": "object", "required": {"key", "effect"}},
    "nodeTaints[].key": TEXT,
    "nodeTaints[].value": {"type": "string", "nullable": True},
    "nodeTaints[].effect": {"type": "string", "enum": {"NoSchedule", "PreferNoSchedule", "NoExecute"}},
}
DEFAULTS = {
    "schedule.timezone": "UTC",
    "schedule.enabled": True,
    "priority": 50,
    "gracefulShutdownTimeout": "5m",
    "nodeDrainTimeout": "5m",
    "killSwitch": False,
}
SAID = {"description", "properties", "items", "additionalProperties", "default", "format"}
"""Keywords that refuse nothing of their own; `format` is that of whole numbers here."""


def values(node, path=""):
    yield path, node
    for name, child in node.get("properties", {}).items():
        yield from values(child, f"{path}.{name}".strip("."))
    if "items" in node:
        yield from values(node["items"], f"{path}[]")
    if "additionalProperties" in node:
        yield from values(node["additionalProperties"], f"{path}[*]")


def spec():
    crd = next(crd for crd in definitions() if crd["spec"]["names"]["kind"] == "ScheduledMachine")
    return crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"]


OURS = dict(values(spec()))


def stricter(ours, theirs):
    """Keywords by which a value that they accept could be refused."""
    for word, value in ours.items():
        match word:
            case "type":
                refuses = value != theirs["type"]
            case "minLength" | "minimum" | "minItems" | "minProperties":
                refuses = value > theirs.get(word, -1)
            case "maxLength" | "maximum" | "maxItems" | "maxProperties":
                refuses = value < theirs.get(word, float("inf"))
            case "required":
                refuses = not set(value) <= theirs.get("required", set())
            case "enum":
                refuses = not theirs.get("enum", {"anything"}) <= set(value)
            case "x-kubernetes-list-type":
                refuses = value != "atomic"  # which is what a list is of which nothing is said
            case "nullable" | "x-kubernetes-preserve-unknown-fields":
                refuses = False
            case _:
                refuses = word not in SAID
        if refuses:
            yield word
    if theirs.get("nullable") and not ours.get("nullable"):
        yield "nullable"
    if theirs.get("anything") and not ours.get("x-kubernetes-preserve-unknown-fields"):
        yield "x-kubernetes-preserve-unknown-fields"


@pytest.mark.requirement("SCHEDULE-28")
@pytest.mark.parametrize("path", ACCEPTED)
def test_no_value_is_refused_that_the_original_accepts(path):
    ours = dict(OURS[path])
    if path == "":
        # Of these three rules test_crd_admission shows that a spec without slotRef passes.
        assert len(ours.pop("x-kubernetes-validations")) == 3
    assert list(stricter(ours, ACCEPTED[path])) == []


def test_what_it_does_not_know_is_never_required():
    required = {f"{path}.{name}".strip(".") for path, node in OURS.items() for name in node.get("required", ())}
    inside_ours = ("slotRef.", "schedule.windows[].", "schedule.exceptions[].")
    assert {path for path in required if not path.startswith(inside_ours)} <= ACCEPTED.keys()


def test_what_is_left_out_means_the_same():
    assert {path: node["default"] for path, node in OURS.items() if "default" in node and path in ACCEPTED} == DEFAULTS


@pytest.mark.parametrize(
    ("ours", "theirs", "word"),
    [
        ({"type": "string", "maxLength": 62}, {"type": "string", "maxLength": 63}, "maxLength"),
        ({"type": "string", "maxLength": 1024}, TEXT, "maxLength"),
        ({"type": "string", "minLength": 1}, TEXT, "minLength"),
        ({"type": "string", "pattern": "^a"}, TEXT, "pattern"),
        ({"type": "string", "enum": ["a"]}, TEXT, "enum"),
        ({"type": "string"}, {"type": "string", "nullable": True}, "nullable"),
        ({"type": "array", "x-kubernetes-list-type": "set"}, ANY_TEXTS, "x-kubernetes-list-type"),
        ({"type": "object", "x-kubernetes-validations": []}, OBJECT, "x-kubernetes-validations"),
        ({"type": "object", "required": ["a"]}, OBJECT, "required"),
    ],
)
def test_each_way_to_be_stricter_is_noticed(ours, theirs, word):
    assert list(stricter(ours, theirs)) == [word]
