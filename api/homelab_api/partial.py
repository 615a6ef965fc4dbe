"""Reading what can be read of an object that was stored under the schema of a newer version."""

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
    """The spec of a TolerantObject."""

    @property
    def unread(self) -> tuple[str, str] | None:
        """Path and text of the first value that could not be read; None if all could."""
        return None

    @property
    def too_new(self) -> str:
        """What this version cannot carry out, which only a newer schema lets in; "" if there is no such thing."""
        return f'{self.unread[0]}: this version cannot read "{self.unread[1]}"' if self.unread else ""


class TolerantObject(KubeObject):
    """A kind with `spec` and `status` that is never passed over: that would forget a machine, a wish or a veto."""

    @classmethod
    def from_json(cls, body: JsonObject) -> Self:
        """Read an object; of a stored one as much as can be read. What its spec lacks then is told by `spec.too_new`.

        Raises:
            pydantic.ValidationError: it does not say which node or slot it is about, or it was never stored and a field
                has another type.
        """
        try:
            return super().from_json(body)
        except ValidationError:
            if not (body.get("metadata") or {}).get("resourceVersion"):
                raise
        said = {part: dict(body.get(part) or {}) for part in ("spec", "status")}
        unread = cls._stand_in(said["spec"], said["status"])
        models: dict[str, Any] = {part: cls.model_fields[part].annotation for part in said}
        spec, left_out = _read_partly(models["spec"], said["spec"])
        status, _ = _read_partly(models["status"], said["status"])
        unread |= {f"spec.{path}": value for path, value in left_out.items()}
        if unread:
            path, value = next(iter(unread.items()))
            shown = "…" if isinstance(value, dict | list) else str(value)
            spec = _part_of(models["spec"])(**vars(spec), left_out=(path, shown))
        return super().from_json({**body, "spec": spec, "status": status})

    @classmethod
    def _stand_in(cls, spec: JsonObject, status: JsonObject) -> dict[str, object]:
        """Put safe values in the place of unknown ones that must not be left out; returns those by their paths."""
        del spec, status
        return {}


class _Part(Spec):
    left_out: tuple[str, str]

    @property
    def unread(self) -> tuple[str, str]:
        return self.left_out


@cache
def _part_of(model: type[Spec]) -> Any:
    """The class for what could be read of a spec: whole ones, which are nearly all, carry no field for it."""
    return type(f"PartOf{model.__name__}", (_Part, model), {"__module__": __name__})


def _read_partly(model: type[T], body: JsonObject) -> tuple[T, dict[str, object]]:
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
