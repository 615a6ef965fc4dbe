"""A change to what the operator stores fails here until it has a new format number and a conversion."""

from pathlib import Path

import pytest
from pydantic import TypeAdapter

from homelab_api import names
from homelab_api.fivespot.v1beta1 import scheduled_machine
from homelab_autoscaler.formats.conversions import CONVERSIONS
from homelab_autoscaler.formats.version import FORMAT
from homelab_autoscaler.slot.record import record_types

LAYOUTS = Path(__file__).parents[2] / "upgrade" / "layouts"
STORED_NAMES = ("ANNOTATION_", "FINALIZER_", "LABEL_", "TAINT_")
REQUIRED = "required"


def describe(path, schema, definitions):
    """Yield the path and the type of a value, and of each value in it."""
    if "$ref" in schema:
        schema = definitions[schema["$ref"].rpartition("/")[2]]
    if "anyOf" in schema:
        for option in (entry for entry in schema["anyOf"] if entry.get("type") != "null"):
            yield from describe(path, option, definitions)
        return
    yield path, " ".join([schema.get("format") or schema.get("type", "any"), *sorted(schema.get("enum", ()))])
    children = {f"[{index}]": entry for index, entry in enumerate(schema.get("prefixItems", ()))}
    children |= {f".{key}": entry for key, entry in schema.get("properties", {}).items()}
    children |= {f"/{pattern}/": entry for pattern, entry in schema.get("patternProperties", {}).items()}
    children |= {"[]": schema.get("items"), ".*": schema.get("additionalProperties")}
    for step, child in children.items():
        for inner, kind in describe(path + step, child, definitions) if isinstance(child, dict) else ():
            is_required = inner == path + step and step[1:] in schema.get("required", ())
            yield inner, f"{kind} {REQUIRED}" if is_required else kind


def current_layout():
    """Return the type of each key of each record, and the names of the other annotations, labels and finalizers."""
    constants = vars(names) | vars(scheduled_machine)
    layout = {value: "name" for key, value in constants.items() if key.startswith(STORED_NAMES) and type(value) is str}
    for key, record in record_types().items():
        schema = TypeAdapter(record).json_schema()
        layout |= describe(f"{record.kind.resource.kind}:{key}", schema, schema.get("$defs", {}))
    return layout


def breaking_changes(old, new):
    """Return the paths that are removed or changed, or are newly required in a value that existed."""
    changed = [path for path, kind in old.items() if new.get(path) != kind]
    added = (path for path, kind in new.items() if path not in old and kind.endswith(REQUIRED))
    return changed + [path for path in added if path.rpartition(".")[0] in old]


def test_records_keep_the_layout_of_their_format():
    layout, file = current_layout(), LAYOUTS / f"format-{FORMAT}.txt"
    text = "".join(f"{path}\t{kind}\n" for path, kind in sorted(layout.items()))
    assert file.exists(), f"write this to {file}:\n{text}"
    stored = dict(line.split("\t") for line in file.read_text().splitlines())
    assert not breaking_changes(stored, layout), "this needs a new format: see docs/design/formats.md"
    assert file.read_text() == text, f"add the new optional entries to {file}"


def test_each_earlier_format_has_a_conversion():
    assert list(CONVERSIONS) == list(range(1, FORMAT))


@pytest.mark.parametrize(
    ("new", "is_breaking"),
    [
        ({"boot": "object", "boot.id": "string", "boot.cause": "string"}, False),
        ({"boot": "object", "boot.id": "string", "history": "object", "history.at": f"string {REQUIRED}"}, False),
        ({"boot": "object", "boot.id": "string", "boot.cause": f"string {REQUIRED}"}, True),
        ({"boot": "object", "boot.bootId": "string"}, True),
        ({"boot": "object", "boot.id": "string A B"}, True),
        ({}, True),
    ],
    ids=["optional key", "new record", "required key", "renamed key", "other values", "removed record"],
)
def test_only_additions_need_no_new_format(new, is_breaking):
    assert bool(breaking_changes({"boot": "object", "boot.id": "string"}, new)) == is_breaking
