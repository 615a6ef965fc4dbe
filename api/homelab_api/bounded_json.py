"""Reads Kubernetes objects from JSON of any size and depth, and keeps a bounded part of each.

The API server stores objects of 1.5 MB that are nested 10,000 levels deep. Some of their fields are raw JSON, which can
contain invalid UTF-8, lone surrogates and numbers of any length. An ordinary parser rejects such a document, or needs
20 times its size in memory. This module uses ijson's event stream, which needs neither recursion nor the whole input.

The operator uses it through `runtime.client.decoding`. The reclaim agent uses it directly.
See docs/contributing/architecture.md.
"""

import codecs
import decimal
import re
from collections.abc import Mapping
from dataclasses import dataclass
from itertools import chain
from typing import TYPE_CHECKING, Any, Final, Literal

import ijson

from homelab_api import names

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

MAX_DEPTH: Final = 200
"""Levels of nesting that are kept. orjson and pydantic serialize up to 255, and `copy.deepcopy` about 490."""
VALUE_COST: Final = 64
"""The bytes that each value counts for in addition to its text, which is about its overhead in Python."""
EXPENDABLE_LIMIT: Final = 8 * 1024
"""The bytes that are kept of each expendable list or map."""
CHUNK_SIZE: Final = 64 * 1024
"""The bytes that are parsed at once. Their events take up to 60 times as much memory."""
UNREADABLE_KEY: Final = "unreadableField"
"""The key in `metadata` under which the path and the problem of the first incomplete field are recorded."""

type Fields = Mapping[str, Fields | None]
"""The keys to keep of a JSON object, or of each object in an array. None keeps all keys of the value."""
type Envelope = Literal["items", "object"]
"""The key under which a list response or a watch event contains its objects."""
type _Event = tuple[str, Any]

_DEPTH_CHANGE: Final = {"start_map": 1, "start_array": 1, "end_map": -1, "end_array": -1}
_OWN_PREFIXES: Final = (
    f"{names.GROUP}/",
    f"{names.OPERATOR_DOMAIN}/",
    "5spot.finos.org/",
    names.ANNOTATION_MIRROR_POD,
    names.ANNOTATION_SAFE_TO_EVICT,
)
_ESCAPE_LENGTH: Final = len(r"\u0000")
_SURROGATE: Final = re.compile(rb"\\u[dD][89a-fA-F][0-9a-fA-F]{2}")
_LONG_NUMBER: Final = re.compile(rb"((?:^|[\s:,\[-])[0-9]{4000})[0-9]+")  # Python converts at most 4,300 digits.


@dataclass(frozen=True, slots=True)
class Projection:
    """The part of an object to keep.

    Attributes:
        fields: The fields to keep. All others are skipped, whatever they contain.
        limit: The bytes to keep of each string, list or map. Entries that do not fit are dropped.
        expendable: Path prefixes of fields that may be incomplete without making the object unreadable, as long as
            the operator's own entries fit. With the prefix "", the object is never unreadable.
    """

    fields: Fields
    limit: int
    expendable: tuple[str, ...] = ()


def read(chunks: Iterable[bytes], projection: Projection, envelope: Envelope | None = None) -> dict[str, Any]:
    """Parse an object, or a list or watch event if `envelope` is given.

    An object that lost a part that is not expendable gets `UNREADABLE_KEY` in its metadata.

    Raises:
        ValueError: The input is not a complete JSON object.
    """
    events = chain.from_iterable(_parse(_clean(chunks, _ESCAPE_LENGTH * (projection.limit + 1))))
    reader = _Reader(events, projection)
    try:
        if next(events)[0] != "start_map":
            raise ValueError("the document is not an object")
        document = reader.read_object() if envelope is None else reader.read_envelope(envelope)
        next(events, None)  # Reach the end of the input, so that the connection can be reused.
    except ijson.JSONError as error:
        raise ValueError(str(error).partition("\n")[0]) from error
    return document


def _clean(chunks: Iterable[bytes], max_string_bytes: int) -> Iterator[bytes]:
    """Yield the input in small pieces, without what ijson rejects or needs quadratic time for.

    Invalid UTF-8 and escaped surrogates become U+FFFD. The API server never escapes a valid surrogate pair. Very long
    numbers and strings are shortened.
    """
    decoder = codecs.getincrementaldecoder("utf-8")("replace")
    pieces = (chunk[start : start + CHUNK_SIZE] for chunk in chunks for start in range(0, len(chunk), CHUNK_SIZE))
    unfinished, in_string, string_bytes = b"", False, 0
    for piece in pieces:
        # After these replacements, every backslash starts an escape and every quote starts or ends a string.
        text = (unfinished + decoder.decode(piece).encode()).replace(rb"\\", rb"\u005c").replace(rb"\"", rb"\u0022")
        quotes = text.count(b'"')
        in_string ^= bool(quotes % 2)
        is_string_content = in_string and not quotes
        if not is_string_content:
            text, string_bytes = _LONG_NUMBER.sub(rb"\1", text), 0
        # An escape or a number at the end may continue in the next piece.
        end = len(text)
        if in_string and (backslash := text.rfind(b"\\", 1 - _ESCAPE_LENGTH)) > text.rfind(b'"'):
            end = backslash
        elif not in_string and text[-1:] in b"0123456789:,[ -":
            end = max(0, len(text.rstrip(b"0123456789")) - 1)
        text, unfinished = text[:end], text[end:]
        if text and string_bytes <= max_string_bytes:
            yield _SURROGATE.sub(rb"\\ufffd", text)
        if is_string_content:
            string_bytes += len(text)
    if unfinished:
        yield unfinished


def _parse(pieces: Iterable[bytes]) -> Iterator[list[_Event]]:
    """Yield the events of each piece."""
    events = ijson.sendable_list()
    parser = ijson.basic_parse_coro(events)
    lenient = decimal.Context(traps=[])  # A huge exponent then gives NaN, not an exception.
    for piece in pieces:
        with decimal.localcontext(lenient):
            parser.send(piece)
        yield events
        events.clear()
    with decimal.localcontext(lenient):
        parser.close()
    yield events


class _OverLimitError(Exception):
    """An entry is too large or too deep. `depth` is the number of its arrays and objects that are still open."""

    def __init__(self, depth: int) -> None:
        self.depth = depth


class _Reader:
    """Builds values from events. Each method starts after the first event of its value."""

    def __init__(self, events: Iterator[_Event], projection: Projection) -> None:
        self._events = events
        self._projection = projection
        self._too_large = f"more than {projection.limit // 1024} KiB"
        self._loss: tuple[str, str] | None = None
        self._entry_size = 0

    def read_envelope(self, envelope: Envelope) -> dict[str, Any]:
        document: dict[str, Any] = {}
        for key, event, value in self._entries("start_map"):
            if key == envelope and event == "start_array":
                document[key] = [self._read_item(first) for _, first, _ in self._entries(event)]
            elif key == envelope:
                document[key] = self._read_item(event)
            else:
                document[key] = self._read_field(event, value, None, key)
        return document

    def _read_item(self, event: str) -> dict[str, Any] | None:
        if event == "start_map":
            return self.read_object()
        self._skip(_DEPTH_CHANGE.get(event, 0))
        return None

    def read_object(self) -> dict[str, Any]:
        obj = self._read_fields(self._projection.fields, "")
        loss, self._loss = self._loss, None
        if loss is not None and isinstance(obj.get("metadata"), dict):
            obj["metadata"][UNREADABLE_KEY] = loss
        return obj

    def _read_fields(self, fields: Fields, prefix: str) -> dict[str, Any]:
        entries = self._entries("start_map", fields)
        return {key: self._read_field(event, value, fields[key], prefix + key) for key, event, value in entries}

    def _read_field(self, event: str, value: Any, fields: Fields | None, path: str) -> Any:
        if event == "start_map" and fields is not None:
            return self._read_fields(fields, f"{path}.")
        if event in _DEPTH_CHANGE:
            return self._read_collection(event, fields, path)
        if event == "string" and len(value) > self._projection.limit:
            self._record_loss(path, self._too_large)
            return value[: self._projection.limit]
        return _to_scalar(value)

    def _read_collection(self, start: str, fields: Fields | None, path: str) -> Any:
        """Read a list or map, and keep the entries that fit."""
        limit = self._projection.limit
        is_expendable = path.startswith(self._projection.expendable)
        room = {"own": limit, "role": limit, "other": EXPENDABLE_LIMIT if is_expendable else limit}
        kept = []
        for key, event, value in self._entries(start):
            self._entry_size = len(key)
            try:
                entry = self._read_value(event, value, fields, depth=0)
            except _OverLimitError as error:
                self._skip(error.depth)
                entry, self._entry_size = None, limit + 1
                problem = f"more than {MAX_DEPTH} levels of nesting" if error.depth > MAX_DEPTH else self._too_large
            else:
                problem = self._too_large
            budget = _budget_for(key or entry)
            if self._entry_size <= room[budget]:
                room[budget] -= self._entry_size
                kept.append((key, entry))
            else:
                self._record_loss(path, problem, is_essential=budget == "own")
        return dict(kept) if start == "start_map" else [entry for _, entry in kept]

    def _read_value(self, event: str, value: Any, fields: Fields | None, depth: int) -> Any:
        is_container = event in _DEPTH_CHANGE
        depth += is_container
        self._entry_size += VALUE_COST + (len(value) if event == "string" else 0)
        if self._entry_size > self._projection.limit or depth > MAX_DEPTH:
            raise _OverLimitError(depth)
        if not is_container:
            return _to_scalar(value)
        entries = []
        for key, first, scalar in self._entries(event, fields):
            self._entry_size += len(key)
            entries.append((key, self._read_value(first, scalar, fields and fields.get(key, fields), depth)))
        return dict(entries) if event == "start_map" else [entry for _, entry in entries]

    def _entries(self, start: str, fields: Fields | None = None) -> Iterator[tuple[str, str, Any]]:
        """Yield the key ("" in an array), first event and scalar of each entry. Skip keys that are not in `fields`."""
        for event, value in self._events:
            if event in {"end_map", "end_array"}:
                return
            if start == "start_array":
                yield "", event, value
                continue
            first, scalar = next(self._events)
            if fields is None or value in fields:
                yield value, first, scalar
            elif first in _DEPTH_CHANGE:
                self._skip(1)

    def _skip(self, depth: int) -> None:
        """Discard events until `depth` open arrays and objects are closed."""
        if not depth:
            return
        for event, _ in self._events:
            if event in _DEPTH_CHANGE:
                depth += _DEPTH_CHANGE[event]
                if not depth:
                    return

    def _record_loss(self, path: str, problem: str, *, is_essential: bool = False) -> None:
        expendable = self._projection.expendable
        is_harmless = "" in expendable or (path.startswith(expendable) and not is_essential)
        if self._loss is None and not is_harmless:
            self._loss = path, problem


def _budget_for(entry: object) -> str:
    """Return the size budget that a key or entry of a list or map counts against: "own", "role" or "other".

    The operator's own labels, annotations, finalizers and taints, the controlling owner and the node roles have
    separate budgets, so that other entries cannot displace them.
    """
    if isinstance(entry, dict):
        if entry.get("controller"):
            return "own"
        entry = entry.get("key")
    if not isinstance(entry, str):
        return "other"
    if entry in names.CONTROL_PLANE_LABELS:
        return "role"
    return "own" if entry.startswith(_OWN_PREFIXES) else "other"


def _to_scalar(value: Any) -> Any:
    """Return a value as orjson would parse it: a number that is no 64-bit integer becomes a float."""
    if isinstance(value, decimal.Decimal) or (isinstance(value, int) and not -(2**63) <= value < 2**64):
        return float(decimal.Decimal(value))
    return value
