"""The four patch types of the Kubernetes API, and the functions that compute and apply a merge patch locally.

A patch type is `repeatable` if it is idempotent, so that the client may send it again after a lost response.
"""

from dataclasses import dataclass
from typing import TYPE_CHECKING, ClassVar

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject


@dataclass(frozen=True, slots=True)
class MergePatch:
    """A JSON merge patch (RFC 7386). Objects are merged, null deletes a field, and lists are replaced.

    Include `metadata.resourceVersion` when you patch a list that another writer may change. The server then returns
    409 instead of overwriting that change.
    """

    body: JsonObject
    content_type: ClassVar[str] = "application/merge-patch+json"
    repeatable: ClassVar[bool] = True


@dataclass(frozen=True, slots=True)
class JsonPatch:
    """A JSON patch (RFC 6902), whose `test` operations are preconditions. Not retried after a lost response."""

    body: list[JsonObject]
    content_type: ClassVar[str] = "application/json-patch+json"
    repeatable: ClassVar[bool] = False


@dataclass(frozen=True, slots=True)
class StrategicMergePatch:
    """A strategic merge patch, which merges lists by key. Custom resources reject it with 415."""

    body: JsonObject
    content_type: ClassVar[str] = "application/strategic-merge-patch+json"
    repeatable: ClassVar[bool] = True


@dataclass(frozen=True, slots=True)
class ApplyPatch:
    """A server-side apply. Fields that the field manager applied earlier and now omits are removed.

    Attributes:
        body: The apiVersion, the kind and only the fields that the field manager owns.
        field_manager: The owner of the fields. Defaults to the client's field manager.
        force: Take ownership of conflicting fields instead of failing with 409.
    """

    body: JsonObject
    field_manager: str | None = None
    force: bool = False
    content_type: ClassVar[str] = "application/apply-patch+yaml"
    repeatable: ClassVar[bool] = True


type Patch = MergePatch | JsonPatch | StrategicMergePatch | ApplyPatch


def merge(target: object, patch: object) -> object:
    """Return the result of applying an RFC 7386 patch to a JSON value. The arguments are not modified."""
    if not isinstance(patch, dict):
        return patch
    result = dict(target) if isinstance(target, dict) else {}
    for key, value in patch.items():
        if value is None:
            result.pop(key, None)
        else:
            result[key] = merge(result.get(key), value)
    return result


def difference(old: JsonObject, new: JsonObject) -> JsonObject:
    """Return the RFC 7386 patch that turns `old` into `new`. It is empty if they are equal."""
    patch: JsonObject = dict.fromkeys(old.keys() - new.keys())
    for key, value in new.items():
        if value != (before := old.get(key)):
            patch[key] = difference(before, value) if isinstance(before, dict) and isinstance(value, dict) else value
    return patch
