"""The input and result of a conversion, and the helpers that edit its JSON."""

from dataclasses import dataclass
from typing import TYPE_CHECKING

import orjson

if TYPE_CHECKING:
    from collections.abc import Mapping

    from homelab_api.meta import JsonObject


@dataclass(frozen=True)
class StoredMachine:
    """A slot and its related objects, as the API server stores them.

    Attributes:
        slot: The slot. Its format annotation also applies to its claims and schedules.
        claims: The claims that name the slot.
        schedules: The ScheduledMachines that name the slot.
        group: The slot's Group, or {}. A machine's conversion only reads it.
        node: The Kubernetes Node, or {}. A machine's conversion only reads it.
    """

    slot: JsonObject
    claims: list[JsonObject]
    schedules: list[JsonObject]
    group: JsonObject
    node: JsonObject


class DamagedRecordError(ValueError):
    """An annotation of an earlier format cannot be converted. `key` is its name."""

    def __init__(self, key: str) -> None:
        super().__init__(f"annotation {key} is invalid")
        self.key = key


def annotations_of(obj: JsonObject) -> dict[str, str]:
    """Return the object's annotations."""
    return obj.get("metadata", {}).get("annotations") or {}


def with_annotations(obj: JsonObject, changes: Mapping[str, str | None]) -> JsonObject:
    """Return a copy of the object with these annotations. None removes one."""
    merged = {key: text for key, text in {**annotations_of(obj), **changes}.items() if text is not None}
    metadata = {key: value for key, value in obj["metadata"].items() if key != "annotations"}
    return obj | {"metadata": metadata | ({"annotations": merged} if merged else {})}


def read_record(obj: JsonObject, key: str) -> JsonObject:
    """Return the JSON object in an annotation, or {} if the annotation is absent.

    Raises:
        DamagedRecordError: The value is not a JSON object.
    """
    try:
        body = orjson.loads(annotations_of(obj).get(key, "{}"))
    except ValueError as error:
        raise DamagedRecordError(key) from error
    if not isinstance(body, dict):
        raise DamagedRecordError(key)
    return body


def without_empty(body: JsonObject) -> JsonObject:
    """Return the keys of a record that are stored: all but null, false, zero, "" and []."""
    return {key: value for key, value in body.items() if value or value == {}}


def record_text(body: JsonObject) -> str:
    """Return the annotation value of a record."""
    return orjson.dumps(without_empty(body), option=orjson.OPT_SORT_KEYS).decode()
