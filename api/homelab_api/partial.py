"""Tolerant parsing of objects that were stored with the CRD of a newer version of the operator."""

from __future__ import annotations

import copy
from functools import cache
from typing import TYPE_CHECKING, Any, Self, TypeVar

from pydantic import BaseModel, ValidationError

from homelab_api.meta import KubeModel, KubeObject

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject

T = TypeVar("T", bound=BaseModel)


class Spec(KubeModel):
    """Base class for the spec of a TolerantObject."""

    @property
    def unreadable_field(self) -> tuple[str, str] | None:
        """The path and value of the first field that could not be parsed, or None if all fields were parsed."""
        return None

    @property
    def unsupported_reason(self) -> str:
        """A message naming the setting that needs a newer version of the operator, or "" if there is none."""
        return (
            f'{self.unreadable_field[0]}: this version cannot read "{self.unreadable_field[1]}"'
            if self.unreadable_field
            else ""
        )


class TolerantObject(KubeObject):
    """Base class of kinds that must be parsed even if some of their values are unknown.

    Skipping such an object would make the operator lose track of a machine, a claim or a reclaim.
    """

    @classmethod
    def from_json(cls, body: JsonObject) -> Self:
        """Parse an object. If it comes from the API server, drop the values that cannot be parsed.

        `spec.unsupported_reason` then names the first value that was dropped from the spec.

        Raises:
            pydantic.ValidationError: A required field, such as the node or slot name, is missing or invalid. Also
            raised for any invalid field of an object that was never stored.
        """
        try:
            return super().from_json(body)
        except ValidationError:
            if not (body.get("metadata") or {}).get("resourceVersion"):
                raise
        sections = {section: dict(body.get(section) or {}) for section in ("spec", "status")}
        unreadable = cls._replace_unknown_values(sections["spec"], sections["status"])
        models: dict[str, Any] = {section: cls.model_fields[section].annotation for section in sections}
        spec, left_out = _parse_partially(models["spec"], sections["spec"])
        status, _ = _parse_partially(models["status"], sections["status"])
        unreadable |= {f"spec.{path}": value for path, value in left_out.items()}
        if unreadable:
            path, value = next(iter(unreadable.items()))
            shown = "…" if isinstance(value, dict | list) else str(value)
            spec = _partial_spec_class(models["spec"])(**vars(spec), left_out=(path, shown))
        return super().from_json({**body, "spec": spec, "status": status})

    @classmethod
    def _replace_unknown_values(cls, spec: JsonObject, status: JsonObject) -> dict[str, object]:
        """Replace unknown values that cannot be dropped with safe ones, in place. Return the originals by path."""
        del spec, status
        return {}


class _PartialSpec(Spec):
    left_out: tuple[str, str]

    @property
    def unreadable_field(self) -> tuple[str, str]:
        return self.left_out


@cache
def _partial_spec_class(model: type[Spec]) -> Any:
    """Return a subclass of `model` that records a dropped value, so that valid specs need no extra field."""
    return type(f"PartOf{model.__name__}", (_PartialSpec, model), {"__module__": __name__})


def _parse_partially(model: type[T], body: JsonObject) -> tuple[T, dict[str, object]]:
    """Parse a model, dropping invalid values. Return it with the dropped values by path, such as `power.sleep`.

    If a dropped value is a required field of a nested object, that object is dropped too.

    Raises:
        pydantic.ValidationError: A required field of the top-level model is missing or invalid.
    """
    remaining = copy.deepcopy(body)
    dropped: dict[str, object] = {}
    while True:
        try:
            return model.model_validate(remaining), dropped
        except ValidationError as error:
            steps = _walk_path(remaining, error.errors()[0]["loc"])
            if not steps:
                raise
            container, key = steps[-1]
            dropped[".".join(str(step) for _, step in steps)] = container.pop(key)


def _walk_path(value: Any, location: tuple[int | str, ...]) -> list[tuple[Any, int | str]]:
    """Follow a validation error's location as far as it exists. Return (container, key) for each step."""
    steps: list[tuple[Any, int | str]] = []
    for key in location:
        if not (key in value if isinstance(value, dict) else isinstance(value, list) and isinstance(key, int)):
            break
        steps.append((value, key))
        value = value[key]
    return steps
