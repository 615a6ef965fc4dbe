"""The spec fields of our CRDs, and edge-case values to put into them."""

from functools import cache
from typing import TYPE_CHECKING, Any

import yaml
from harness.cluster import CRDS

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.meta import JsonObject

FieldPath = tuple[str, ...]

EDGE_CASE_VALUES: dict[str, Any] = {
    "absent": None,
    "empty text": "",
    "very long text": "x" * 5000,
    "unicode": "Wärme\u202e機\u0000",
    "negative": -1,
    "huge": 2**62,
    "a fraction": 0.5,
    "true": True,
    "an empty list": [],
    "a list": ["x"],
    "an empty object": {},
    "an object": {"unknown": {"deep": 1}},
    "no time": "0s",
    "less than no time": "-5m",
    "ages": "999999h",
}


@cache
def spec_field_paths(kind: str) -> tuple[FieldPath, ...]:
    """Return the path of every field below `spec` of a kind. Objects are descended into, lists are not."""
    for file in sorted(CRDS.glob("*.yaml")):
        for body in yaml.load_all(file.read_text("utf-8"), yaml.CSafeLoader):
            if body["spec"]["names"]["kind"] == kind:
                schema = body["spec"]["versions"][0]["schema"]["openAPIV3Schema"]
                return tuple(_walk_schema(schema["properties"]["spec"], ()))
    raise KeyError(kind)


def _walk_schema(schema: JsonObject, parent: FieldPath) -> Iterator[FieldPath]:
    for name, child_schema in sorted(schema.get("properties", {}).items()):
        yield (*parent, name)
        yield from _walk_schema(child_schema, (*parent, name))


def patch_for_field(path: FieldPath, value: Any) -> JsonObject:
    """Return a merge patch for a spec that sets the field at `path`."""
    for name in reversed(path):
        value = {name: value}
    return value
