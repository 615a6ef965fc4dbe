"""Fields that an earlier version stored, and that the operator reads only to convert them.

The API server hides and prunes a field that its CRD lacks. An upgrade applies the CRDs first, so without these fields,
even the old operator would lose their values. The models do not have them. See docs/design/formats.md.
"""

from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api.schema import DURATION_PATTERN

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject


class RetiredField(NamedTuple):
    """A field of `spec` or `status`. `instead` tells a user who sets a field of the spec what to do."""

    kind: str
    section: str
    name: str
    schema: JsonObject
    instead: str = ""


RETIRED_FIELDS: Final = (
    RetiredField(
        "Group",
        "spec",
        "bootSpacing",
        {"type": "string", "pattern": DURATION_PATTERN, "maxLength": 32},
        "set spec.circuit on the slots",
    ),
    RetiredField("Node", "spec", "paused", {"type": "boolean"}, "run `homelab-autoscaler off` or `freeze`"),
    RetiredField("ScheduledMachine", "status", "skipUntil", {"type": "string", "format": "date-time", "maxLength": 64}),
)


def add_retired_fields(kind: str, properties: JsonObject) -> None:
    """Add the kind's retired fields to the properties of its schema. An update can keep or remove, but not set one."""
    for field in (entry for entry in RETIRED_FIELDS if entry.kind == kind):
        section, name = properties[field.section], field.name
        section["properties"][name] = {"description": "Retired. Only an upgrade reads this field.", **field.schema}
        if field.instead:
            rule = {
                "rule": f"!has(self.{name}) || has(oldSelf.{name}) && self.{name} == oldSelf.{name}",
                "message": f"spec.{name} is retired and cannot be set: remove it, and {field.instead} instead",
            }
            section["x-kubernetes-validations"] = [*section.get("x-kubernetes-validations", ()), rule]
