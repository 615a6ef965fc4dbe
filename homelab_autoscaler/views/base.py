"""The base class of all dataclasses that the JSON API serves, and their serialization."""

from functools import cache
from typing import Any

from pydantic import ConfigDict, TypeAdapter
from pydantic.alias_generators import to_camel


class JsonView:
    """Serializes fields in camelCase and uses attribute docstrings as JSON Schema descriptions."""

    __slots__ = ()
    __pydantic_config__ = ConfigDict(
        alias_generator=to_camel, use_attribute_docstrings=True, json_schema_serialization_defaults_required=True
    )


def to_json(view: JsonView | None) -> Any:
    """Return a view as plain data, in the form that the JSON API serves."""
    view_type: type = type(view)
    return view and type_adapter(view_type).dump_python(view, mode="json", by_alias=True)


@cache
def type_adapter(annotation: Any) -> TypeAdapter[Any]:
    """Return pydantic's adapter for a type. Building one is slow, so it is cached."""
    return TypeAdapter(annotation)
