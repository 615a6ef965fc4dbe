"""Tolerant parsing of stored objects, whose values may be hostile or come from a newer version of the operator."""

import copy
from functools import cache
from typing import TYPE_CHECKING, Any, ClassVar, Final, Self, override

from pydantic import BaseModel, StringConstraints, ValidationError

from homelab_api.meta import KubeModel, KubeObject, UnreadableField, abbreviate, describe_unreadable

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject

UNKNOWN_NAME: Final = "<unknown>"
"""The placeholder for a name that cannot be parsed. No object can have this name."""
UNREADABLE_FIX: Final = "Correct the field, or upgrade the operator if a newer version wrote it"
LOOKUP_NAME: Final = StringConstraints(pattern="[^.]")
"""Marks a name that the operator looks up. "", "." and ".." cannot be part of a URL, so they are not parsed."""
_MAX_PATH_LENGTH: Final = 256
_MISSING: Final = object()


class Spec(KubeModel):
    """Base class for the spec of a TolerantObject."""

    @property
    def unreadable_field(self) -> UnreadableField | None:
        """The path and value of the first field that could not be parsed, or None if all fields were parsed."""
        return None  # Overridden by _PartialSpec.

    @property
    def unsupported_reason(self) -> str:
        """A message naming the setting that needs a newer version of the operator, or "" if there is none."""
        return describe_unreadable(self.unreadable_field)


class TolerantObject(KubeObject):
    """Base class of kinds that must be parsed even if some of their values are unknown, invalid or missing.

    Skipping such an object would make the operator lose track of a machine, a claim or a reclaim.
    """

    expendable_fields: ClassVar[tuple[str, ...]] = (
        "metadata.labels",
        "metadata.annotations",
        "metadata.ownerReferences",
    )

    @classmethod
    @override
    def from_json(cls, body: JsonObject) -> Self:
        """Parse an object. If it comes from the API server, drop the values that cannot be parsed.

        `spec.unsupported_reason` then names the first value that was dropped from the spec, or that is missing.

        Raises:
            pydantic.ValidationError: An object that was never stored is invalid.
        """
        metadata = body.get("metadata") or {}
        if not isinstance(metadata, dict):
            return super().from_json(body)  # Raises the error.
        field = metadata.get("unreadableField")
        if field is None:
            try:
                return super().from_json(body)
            except ValidationError:
                is_stored = bool(metadata.get("resourceVersion"))
                if not is_stored:
                    raise
        # The stored object has values that this version cannot parse. Parse spec and status without those values.
        sections = {section: copy.copy(body.get(section) or {}) for section in ("spec", "status")}
        unreadable = {section: value for section, value in sections.items() if not isinstance(value, dict)}
        sections |= {section: {} for section in unreadable}
        unreadable |= cls._replace_unknown_values(sections["spec"], sections["status"])
        models: dict[str, Any] = {section: cls.model_fields[section].annotation for section in sections}
        spec, dropped = _parse_partially(
            models["spec"], sections["spec"], cls._placeholders(metadata, sections["status"])
        )
        status, _ = _parse_partially(models["status"], sections["status"])
        unreadable |= {f"spec.{path}": value for path, value in dropped.items()}
        field = field or _first_field(unreadable)
        if field is not None:
            # A default need not be a valid value, for example the empty node name of a slot with a probe.
            fields = models["spec"].model_fields
            values = {name: value for name, value in vars(spec).items() if value != fields[name].default}
            spec = _partial_spec_class(models["spec"])(**values, dropped_field=field)
        metadata = {**metadata, "unreadableField": field}
        return super().from_json({**body, "metadata": metadata, "spec": spec, "status": status})

    @classmethod
    def _replace_unknown_values(cls, spec: JsonObject, status: JsonObject) -> dict[str, object]:
        """Replace unknown values that cannot be dropped with safe ones, in place. Return the originals by path."""
        del spec, status  # Only subclasses that override this method use them.
        return {}

    @classmethod
    def _placeholders(cls, metadata: JsonObject, status: JsonObject) -> JsonObject:
        """Return safe values for spec fields that are missing or invalid. Each required field needs one."""
        del metadata, status
        return {}


def from_stored_json[K: KubeObject](kind: type[K], body: JsonObject) -> K:
    """Parse an object of any kind from the API server. `metadata.unreadable_field` names the first dropped value.

    Raises:
        pydantic.ValidationError: A required top-level field is missing or invalid.
    """
    try:
        return kind.from_json(body)
    except ValidationError:
        if issubclass(kind, TolerantObject):
            raise
    obj, dropped = _parse_partially(kind, body)
    metadata = obj.metadata.model_copy(update={"unreadable_field": _first_field(dropped)})
    return obj.model_copy(update={"metadata": metadata})


def _first_field(dropped: dict[str, object]) -> UnreadableField | None:
    """Return the shortened path and value of the first dropped field, or None."""
    for path, value in dropped.items():
        # The content of a map or list may be secret.
        text = "{…}" if isinstance(value, dict) else "[…]" if isinstance(value, list) else abbreviate(str(value))
        return abbreviate(path, _MAX_PATH_LENGTH), None if value is _MISSING else text
    return None


# A mixin for a spec that was parsed without some of its values. `dropped_field` is the path and value of the first.
class _PartialSpec(Spec):
    dropped_field: UnreadableField

    @property
    @override
    def unreadable_field(self) -> UnreadableField:
        return self.dropped_field


@cache
def _partial_spec_class(model: type[Spec]) -> Any:
    """Return a subclass of `model` that records a dropped value, so that valid specs need no extra field."""
    return type(f"PartOf{model.__name__}", (_PartialSpec, model), {"__module__": __name__})


def _parse_partially[T: BaseModel](
    model: type[T], body: JsonObject, placeholders: JsonObject | None = None
) -> tuple[T, dict[str, object]]:
    """Parse a model, dropping invalid values. Return it with the dropped values by path, such as `power.sleep`.

    If a dropped value is a required field of a nested object, that object is dropped too. `placeholders` replace
    the top-level fields that are missing or dropped.

    Raises:
        pydantic.ValidationError: A required top-level field is missing or invalid, and has no placeholder.
    """
    remaining = copy.deepcopy(body)
    required = (info.alias or name for name, info in model.model_fields.items() if info.is_required())
    dropped: dict[str, object] = {key: _MISSING for key in required if key not in body}
    while True:
        try:
            return model.model_validate({**(placeholders or {}), **remaining}), dropped
        except ValidationError as error:
            errors = error.errors(include_url=False)
            walks = [_walk_path(remaining, entry["loc"]) for entry in errors]
            if not all(walks):
                raise
        # Drop all invalid values at once, because one attempt for each would take quadratic time. If a field is
        # missing, the last step is the object that lacks it.
        invalid = {tuple(key for _, key in steps): steps[-1] for steps in walks}
        missing = {entry["loc"]: _MISSING for entry in errors if entry["type"] == "missing"}
        for path, value in (missing | {path: container[key] for path, (container, key) in invalid.items()}).items():
            dropped.setdefault(".".join(map(str, path)), value)
        for path in sorted(invalid, reverse=True):  # The last items of a list go first, so that indexes stay valid.
            container, key = invalid[path]
            del container[key]


def _walk_path(value: Any, location: tuple[int | str, ...]) -> list[tuple[Any, int | str]]:
    """Follow a validation error's location as far as it exists. Return (container, key) for each step."""
    steps: list[tuple[Any, int | str]] = []
    for key in location:
        is_dict_key = isinstance(value, dict) and key in value
        is_list_index = isinstance(value, list) and isinstance(key, int)
        if not (is_dict_key or is_list_index):
            break
        steps.append((value, key))
        value = value[key]
    return steps
