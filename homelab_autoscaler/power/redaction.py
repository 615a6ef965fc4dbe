"""Removal of Secret values from the output of a power Job. Devices and libraries may echo what they were sent."""

from __future__ import annotations

import base64
import io
import re
from html.entities import codepoint2name
from itertools import groupby
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from typing import TextIO

_MASK: Final = "***"
_ALPHANUMERIC: Final = re.compile(r"[A-Za-z0-9]+")
_ENTITIES: Final = {**codepoint2name, ord("'"): "apos"}
_MAX_BACKSLASHES: Final = 4
"""The number of backslashes that one backslash becomes when it is escaped twice."""


class Redactor:
    """Replaces known values with `***`: raw, base64, percent-encoded, or escaped as in JSON, HTML or Python."""

    def __init__(self) -> None:
        self._values: frozenset[str] = frozenset()

    def add(self, value: str) -> None:
        """Register a value. Each line counts separately, because output may contain only part of an SSH key."""
        encoded = base64.b64encode(value.encode()).decode()
        self._values |= {line.strip() for line in (*value.splitlines(), encoded)} - {""}

    def redact(self, text: str) -> str:
        """Return `text` without the registered values."""
        spans = sorted(
            match.span()
            for value in self._values
            # Escaping leaves letters and digits unchanged, so this check avoids compiling most patterns.
            if all(run in text for run in _ALPHANUMERIC.findall(value))
            for match in re.finditer(_pattern(value), text)
        )
        parts = []
        position = 0
        for start, end in spans:
            if start >= position:  # Overlapping matches share one mask.
                parts += [text[position:start], _MASK]
            position = max(position, end)
        return "".join([*parts, text[position:]])

    def excerpt(self, text: str, limit: int) -> str:
        """Return one line of at most `limit` characters. Redacts first, because a truncated value would not match."""
        return " ".join(self.redact(text).split())[:limit]


def _pattern(value: str) -> str:
    """Match each character in any of its escaped forms, because encoders differ in which characters they escape."""
    parts = []
    for character, repeats in groupby(value):
        count = len(list(repeats))
        if _ALPHANUMERIC.fullmatch(character):
            parts.append(character * count)
        else:
            # Also match a shortened run, such as collapsed whitespace. Escaping multiplies backslashes.
            max_repeats = count * _MAX_BACKSLASHES if character == "\\" else count
            parts.append(f"(?:{'|'.join(_character_patterns(character))}){{1,{max_repeats}}}")
    return "".join(parts)


def _character_patterns(character: str) -> list[str]:
    """Return regular expressions for the escaped forms of one character. The literal form comes last."""
    code = ord(character)
    utf8 = character.encode()
    utf16_hex_units = character.encode("utf-16-be").hex(" ", 2).split()
    backslash = rf"\\{{1,{_MAX_BACKSLASHES}}}"
    escaped = [
        "".join(f"%(?:25)?{byte:02x}" for byte in utf8),  # URL, encoded once or twice
        "".join(f"{backslash}x{byte:02x}" for byte in utf8),  # Python bytes
        "".join(f"{backslash}u{unit}" for unit in utf16_hex_units),  # JSON
        f"{backslash}(?:x|u0000|u000)0?{code:x}",  # Python string
        f"&(?:#0{{0,3}}{code}|#x0{{0,3}}{code:x}|{_ENTITIES.get(code, '#')});",  # HTML
    ]
    if character.isspace():
        # Any other whitespace character, the `+` of form encoding (raw or percent-encoded), or an escaped tab.
        escaped += [rf"(?!{re.escape(character)})\s", r"\+", "%2b", f"{backslash}t"]
    if character in "\"'/":
        escaped.append(backslash + character)
    misread_as_latin1 = utf8.decode("latin-1")
    literals = dict.fromkeys((misread_as_latin1, character))  # For ASCII both are equal, so drop the duplicate.
    return [f"(?i:{'|'.join(escaped)})", *map(re.escape, literals)]


class RedactedStream(io.TextIOBase):
    """A text stream that redacts whole lines, because a value may be split over several writes."""

    def __init__(self, stream: TextIO, redactor: Redactor) -> None:
        self._stream = stream
        self._redactor = redactor
        self._pending = ""

    def write(self, text: str) -> int:
        """Pass on the completed lines and keep the rest."""
        lines, newline, self._pending = (self._pending + text).rpartition("\n")
        if newline:
            self._stream.write(self._redactor.redact(lines) + newline)
            self._stream.flush()
        return len(text)

    def close(self) -> None:
        """Pass on an unfinished last line. The wrapped stream stays open."""
        if self._pending:
            self.write("\n")
        super().close()
