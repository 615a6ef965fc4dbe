"""Reading what can be read of an object that was stored under the schema of a newer version."""

from __future__ import annotations

import copy
from typing import TYPE_CHECKING, Any, TypeVar

from pydantic import BaseModel, ValidationError

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject

T = TypeVar("T", bound=BaseModel)


def read_partly(model: type[T], body: JsonObject) -> tuple[T, dict[str, object]]:
    """The model without the values that it refuses, and these by their paths, like `power.sleep`.

    What cannot be without such a value is left out with it.

    Raises:
        pydantic.ValidationError: the model itself cannot be without one.
    """
    rest = copy.deepcopy(body)
    left_out: dict[str, object] = {}
    while True:
        try:
            return model.model_validate(rest), left_out
        except ValidationError as error:
            way = _way(rest, error.errors()[0]["loc"])
            if not way:
                raise
            holder, key = way[-1]
            left_out[".".join(str(step) for _, step in way)] = holder.pop(key)


def _way(value: Any, place: tuple[int | str, ...]) -> list[tuple[Any, int | str]]:
    """Holder and key of each step towards a place, as far as there is something."""
    way: list[tuple[Any, int | str]] = []
    for key in place:
        if not (key in value if isinstance(value, dict) else isinstance(value, list) and isinstance(key, int)):
            break
        way.append((value, key))
        value = value[key]
    return way
