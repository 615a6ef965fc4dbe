"""The base of every fact that is served as JSON."""

from pydantic import ConfigDict
from pydantic.alias_generators import to_camel


class Shape:
    """How fields are named and described on the wire."""

    __slots__ = ()
    __pydantic_config__ = ConfigDict(
        alias_generator=to_camel, use_attribute_docstrings=True, json_schema_serialization_defaults_required=True
    )
