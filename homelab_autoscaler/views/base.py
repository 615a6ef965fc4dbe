"""The base class of all dataclasses that the JSON API serves, and their serialization."""

import gc
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache
from typing import Any

from pydantic import ConfigDict, TypeAdapter
from pydantic.alias_generators import to_camel

_pause_lock = threading.RLock()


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
    """Return pydantic's adapter for a type. For a view, calling `TypeAdapter` directly is not thread-safe."""
    with pause_garbage_collection():
        return TypeAdapter(annotation)


@contextmanager
def pause_garbage_collection() -> Iterator[None]:
    """Pause the garbage collector, so that pydantic can read attribute docstrings while other threads run.

    Pydantic reads them with `ast.parse`. Before Python 3.11.8, that call raises SystemError if a garbage collection
    interrupts it and another thread then parses code. See https://github.com/python/cpython/issues/106905.
    """
    with _pause_lock:  # Otherwise the first thread to finish would end the pause for all threads.
        was_enabled = gc.isenabled()
        gc.disable()
        try:
            yield
        finally:
            if was_enabled:
                gc.enable()
