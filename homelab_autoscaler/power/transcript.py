"""The transcript of a probe's exchange with its devices, which `power status --debug` shows.

Users paste it into public bug reports. Everything that a driver records passes through the `Redactor`. A device's
own secrets, such as its Wi-Fi password, can look like ordinary words, so the name of a field also decides whether its
value is shown. See docs/design/power-drivers.md.
"""

import platform
import re
import threading
from bisect import bisect
from functools import partial
from itertools import accumulate, islice
from typing import TYPE_CHECKING, Final
from urllib.parse import parse_qsl

from homelab_autoscaler import package_version
from homelab_autoscaler.power.redaction import REDACTED, WITHHELD

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from typing import TextIO

    from homelab_autoscaler.power.redaction import Redactor

MAX_TRANSCRIPT_LENGTH: Final = 48_000
"""In characters. A GitHub issue holds at most 65,536."""
_MAX_ENTRIES: Final = 2000
"""Limits the work for a device that floods the Job with identical messages."""
_MAX_PIECES: Final = 3000
_MAX_REPLY_LENGTH: Final = 7000
"""The deepest levels of a longer reply are left out."""
_MAX_DEPTH: Final = 8
_MAX_LIST_ITEMS: Final = 16
_MAX_LIST_OBJECTS: Final = 4
_MAX_FIELDS: Final = 120
_MAX_VALUE_LENGTH: Final = 300
_MAX_ENTRY_LENGTH: Final = 10_000
_SENT, _RECEIVED, _NOTE = ">", "<", "*"
_Piece = tuple[str, str]
"""The kind of a piece of an entry, and its text."""
_SYNTAX, _NAME, _VALUE = "syntax", "name", "value"
_SECRET_FIELD: Final = re.compile(
    r"(?i:pass(?!ed)|pwd|psk|secret(?!name)|token|cookie|credential|community|session|nonce|ssid|wifi|wlan|serial"
    r"|latitude|longitude|authoriz|private|signature|ticket)"
    r"|(?i:key|keys|user|username)[0-9]*$|(?i:(?<![a-z])(?:pin|pw|sid|lat|lon|lng|otp|auth)(?![a-z]))|P(?:in|IN)(?![a-z])"
)
"""Nothing below a field with such a name is shown."""
_LOGIN_TYPES: Final = (("auth", "basic"), ("auth", "digest"), ("auth", "bearer"))
_LABEL_FIELDS: Final = ("name", "Name", "key", "Key", "id", "name_id", "entity_id")
"""In a list of settings or entities, such a field names the value next to it."""
_LABELED_FIELDS: Final = ("value", "Value", "state")
_USEFUL_FIELD: Final = re.compile(
    r"(?i)stat(?:e|us)$|power|watt|energy|unit|health|allow|type|class|version|firmware|^(?:fw|ver|app|gen)(?:_id)?$"
    r"|model|vendor|manufacturer|product|hardware|message|error|reason|resolution|severity|warning|^fault|^detail$"
    r"|^(?:text|value|code|result|(?-i:Command)|source|lock|target|server|location|retry-after|content-encoding)$"
    r"|@odata|@redfish|^entity_id$|^last_|^(?:cmnd|opt)$"
)
"""A device's text is shown only in these fields, or if it is a `_STATE_WORD`."""
_STATE_WORD: Final = re.compile(
    r"(?i)on|off|true|false|yes|no|up|down|ok|(?:en|dis)abled|o(?:n|ff)line|running|stopped|unknown|unavailable"
    r"|(?:in)?active|open|closed|standby|paused|ResetType|-?[0-9]{1,3}(?:\.[0-9]+)?|"
)
_FREE_TEXT_SETTINGS: Final = frozenset({"command", "headers", "body", "query"})
"""Users sometimes write a password into these settings instead of a Secret, so they are treated like a reply."""
_URL: Final = re.compile(r"((?:https?|mqtts?)://)(?:.*@)?(.*)", re.DOTALL)
"""The scheme, and what follows the login."""


class Transcript:
    """Writes timed entries to the Job's log at once, so that they survive any end of the process. Thread-safe.

    The recording methods take the parts of a short summary, and optionally `data`: decoded JSON, or any other
    structure of dictionaries, lists and scalars. They do nothing until `start` is called.
    """

    def __init__(self, redactor: Redactor, monotonic: Callable[[], float]) -> None:
        self._redactor = redactor
        self._monotonic = monotonic
        self._lock = threading.RLock()
        self._log: TextIO | None = None
        self._started_at = 0.0
        self._characters_left = MAX_TRANSCRIPT_LENGTH
        self._entries_left = _MAX_ENTRIES
        self._request = ""
        self._is_request_omitted = False
        self._position = 0
        """The number of entries since the last request."""
        self._latest: dict[tuple[str, int], str] = {}
        """The entries that followed each request the last time, by request and position."""
        self._repeats = 0
        self._named_fields: set[str] = set()

    @property
    def is_recording(self) -> bool:
        """Whether entries are written. Check this only to avoid expensive preparation."""
        return self._log is not None

    def start(self, log: TextIO) -> None:
        """Write a header, and all further entries, to `log`."""
        log.write(f"homelab-autoscaler {package_version()}, Python {platform.python_version()}, {platform.machine()}\n")
        log.write(f'{_SENT} sent, {_RECEIVED} received, {_NOTE} note. Left out: "...", {REDACTED} and {WITHHELD}\n')
        self._log, self._started_at = log, self._monotonic()

    def start_step(self, driver: str, settings: dict[str, object]) -> None:
        """Record which driver makes the following entries."""
        self._named_fields = set(_named_fields(settings))
        self._request, self._is_request_omitted = "", False
        self._latest.clear()
        self._record(_NOTE, ("driver", driver), settings, are_settings=True)

    def sent(self, *summary: object, data: object = None) -> None:
        """Record a request, before it is sent."""
        self._record(_SENT, summary, data)

    def received(self, *summary: object, data: object = None) -> None:
        """Record a reply or another message from the device."""
        self._record(_RECEIVED, summary, data)

    def note(self, *summary: object, data: object = None) -> None:
        """Record anything else, such as the properties of a connection, or why it failed."""
        self._record(_NOTE, summary, data)

    def stop(self) -> None:
        """End the transcript."""
        with self._lock:
            self._write_repeats()
            self._log = None

    def _record(self, mark: str, summary: tuple[object, ...], data: object, *, are_settings: bool = False) -> None:
        if self._log is None:
            return
        pieces = [piece for part in summary if part != "" for piece in ((_VALUE, str(part)), (_SYNTAX, " "))]
        pieces += self._outline(data, shows_text=mark != _RECEIVED) if data is not None else []
        entry = f"{mark} {self._render(pieces, are_settings=are_settings)}"
        with self._lock:
            self._entries_left -= 1
            self._characters_left -= 0 if self._is_repeated(mark, entry) else self._write_entry(mark, entry)
            if min(self._characters_left, self._entries_left) <= 0:
                self._write_repeats()
                self._write(f"{_NOTE} the transcript has reached its size limit")
                self._log = None

    def _is_repeated(self, mark: str, entry: str) -> bool:
        """Return whether the entry is the same as in the previous poll. If so, count it as a repeat."""
        if mark == _SENT:
            self._request, self._position = entry, 0
        key = (self._request, self._position)
        is_repeated = entry in {self._latest.get(key), self._latest.get((self._request, self._position - 1))}
        self._latest[key] = entry
        self._position += 1
        self._repeats += is_repeated
        if mark == _SENT:
            self._is_request_omitted = is_repeated
        return is_repeated

    def _write_entry(self, mark: str, entry: str) -> int:
        """Write a new entry, after the request that it belongs to. Return the number of characters."""
        request = [self._request] if self._is_request_omitted and mark != _SENT else []
        self._is_request_omitted = False
        self._repeats -= len(request)
        return self._write_repeats() + sum(map(self._write, [*request, entry]))

    def _write_repeats(self) -> int:
        count, self._repeats = self._repeats, 0
        return self._write(f"{_NOTE} repeated entries left out: {count}") if count else 0

    def _write(self, entry: str) -> int:
        line = f"{self._monotonic() - self._started_at:7.3f}s {entry}\n"
        if self._log is not None:
            self._log.write(line)
            self._log.flush()
        return len(line)

    def _outline(self, data: object, *, shows_text: bool) -> list[_Piece]:
        """Return the pieces of as many levels of `data` as fit into an entry."""
        shortened: list[_Piece] = []
        for depth in range(_MAX_DEPTH, 0, -1):
            pieces = list(islice(self._pieces(data, depth, shows_text=shows_text), _MAX_PIECES))
            ends = list(accumulate(min(len(text), _MAX_VALUE_LENGTH) for _, text in pieces))
            fitting = bisect(ends, _MAX_REPLY_LENGTH)
            if fitting == len(pieces) < _MAX_PIECES:
                return pieces
            shortened = pieces[:fitting]
        return [*shortened, (_SYNTAX, " ...")]

    def _render(self, pieces: list[_Piece], *, are_settings: bool) -> str:
        clean = partial(self._redactor.clean, are_settings=are_settings)
        # Names are cleaned apart from values, so that a secret that is split across values is still found.
        cleaned = {kind: iter(clean([text for other, text in pieces if other == kind])) for kind in (_NAME, _VALUE)}
        line = "".join(text if kind == _SYNTAX else _shorten(next(cleaned[kind])) for kind, text in pieces)
        return _shorten(line.rstrip(), _MAX_ENTRY_LENGTH)

    def _pieces(self, value: object, depth: int, *, shows_text: bool, field: str = "") -> Iterator[_Piece]:
        """Yield a value in a notation like JSON. `field` is the name of the field that holds it."""
        if field == "path" and shows_text and isinstance(value, str) and "?" in value:
            path, _, query = value.partition("?")
            value = {"path": path, "query": dict(parse_qsl(query))}
        if isinstance(value, dict | list | tuple):
            is_object = isinstance(value, dict)
            list_limit = _MAX_LIST_OBJECTS if isinstance(next(iter(value), None), dict) else _MAX_LIST_ITEMS
            limit = (_MAX_FIELDS if is_object else list_limit) if depth else 0
            items = value.items() if isinstance(value, dict) else ((field, item) for item in value)
            yield _SYNTAX, "{" if is_object else "["
            for number, (name, item) in enumerate(islice(items, limit)):
                yield _SYNTAX, ", " if number else ""
                if is_object:
                    yield from ((_NAME, str(name)), (_SYNTAX, ": "))
                if _is_secret(name, item, value):
                    yield _SYNTAX, REDACTED
                else:
                    shows_item = shows_text and name not in _FREE_TEXT_SETTINGS
                    yield from self._pieces(item, depth - 1, shows_text=shows_item, field=str(name)[:_MAX_VALUE_LENGTH])
            yield _SYNTAX, (" ..." if len(value) > limit else "") + ("}" if is_object else "]")
        elif value is None or isinstance(value, bool):
            yield _SYNTAX, "null" if value is None else str(value).lower()
        elif isinstance(value, int | float):
            yield _VALUE, str(value)
        elif (
            shows_text
            or field in self._named_fields
            or _USEFUL_FIELD.search(field)
            or _STATE_WORD.fullmatch(str(value))
        ):
            url = _URL.fullmatch(str(value))
            prefix, text = url.groups() if url else ("", str(value))
            yield from ((_SYNTAX, f'"{prefix}'), (_VALUE, text), (_SYNTAX, '"'))
        else:
            yield _SYNTAX, '"..."'


def _is_secret(name: object, item: object, parent: object) -> bool:
    """Return whether a field holds a secret, according to its own name or to a label next to it."""
    if isinstance(item, bool) or (name, item) in _LOGIN_TYPES:
        return False
    has_secret_label = isinstance(parent, dict) and any(_names_a_secret(parent.get(key)) for key in _LABEL_FIELDS)
    if has_secret_label and (name in _LABELED_FIELDS or isinstance(item, int)) and not _STATE_WORD.fullmatch(str(item)):
        return True
    return _names_a_secret(name)


def _names_a_secret(name: object) -> bool:
    return isinstance(name, str) and bool(_SECRET_FIELD.search(name[:_MAX_VALUE_LENGTH]))


def _named_fields(settings: dict[str, object]) -> Iterator[str]:
    """Yield the fields of a reply that a driver reads according to settings such as `stateField`."""
    for name, value in settings.items():
        if isinstance(value, dict):
            yield from _named_fields(value)
        elif name.lower().endswith("field"):
            yield str(value).rpartition(".")[2]


def _shorten(text: str, limit: int = _MAX_VALUE_LENGTH) -> str:
    return text if len(text) <= limit else f"{text[:limit]} ..."
