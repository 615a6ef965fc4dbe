"""Reads the docstrings of a model's fields on demand. Pydantic would read them at every import, which is slow."""

import ast
import inspect
import textwrap
from functools import cache

from pydantic import BaseModel


def field_descriptions(model: type[BaseModel]) -> dict[str, str]:
    """Return the docstring below each field of the model and its base classes, keyed by field name."""
    descriptions: dict[str, str] = {}
    for base in reversed(model.__mro__):
        if base is object or not issubclass(base, BaseModel) or base.__module__.startswith("pydantic"):
            continue
        descriptions |= _own_field_descriptions(base)
    return descriptions


@cache
def _own_field_descriptions(model: type[BaseModel]) -> dict[str, str]:
    """Read the field docstrings from one class's source. Cached because all models share their base classes."""
    descriptions: dict[str, str] = {}
    body = ast.parse(textwrap.dedent(inspect.getsource(model))).body[0]
    assert isinstance(body, ast.ClassDef)
    for statement, following in zip(body.body, body.body[1:], strict=False):
        match statement, following:
            # A field `name: type`, followed by a string.
            case ast.AnnAssign(target=ast.Name(id=name)), ast.Expr(value=ast.Constant(value=str(text))):
                descriptions[name] = inspect.cleandoc(text)
    return descriptions
