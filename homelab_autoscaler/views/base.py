"""The base class of all dataclasses that the JSON API serves."""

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
    return view and TypeAdapter(type(view)).dump_python(view, mode="json", by_alias=True)
