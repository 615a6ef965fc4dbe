"""Makes a device's text safe to show, although the device may repeat a credential in it.

Two independent rules apply. See docs/design/power-drivers.md.

1. Only ordinary words, short numbers and identifiers made of them are kept. This removes tokens, hashes, escape
   sequences and markup, including secrets that the Job does not know.
2. A text is withheld if what remains is part of a Secret value. Masking only that part would reveal a password that
   also occurs in a vendor's well-known message.
"""

import base64
import codecs
import hashlib
import html
import json
import re
import unicodedata
from dataclasses import dataclass
from itertools import accumulate, groupby
from typing import TYPE_CHECKING, Final
from urllib.parse import quote

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

REDACTED: Final = "[redacted]"
WITHHELD: Final = "[withheld]"
MAX_QUOTE_LENGTH: Final = 500
_MAX_TEXT_LENGTH: Final = 2000
"""Characters of one text that are examined. The rest is dropped."""
_MAX_QUOTED_TEXTS: Final = 12

_UPPER, _LOWER = "A-ZÀ-ÖØ-Þ", "a-zß-öø-ÿ"
_CAMEL_CASE_WORD: Final = re.compile(rf"[{_UPPER}]{{1,16}}(?![{_LOWER}])|[{_UPPER}]?[{_LOWER}]{{1,20}}")
_MIN_MEAN_WORD_LENGTH: Final = 3.5
"""Random letters change their case more often than a CamelCase name does."""
_SHORT_WORDS: Final = frozenset({"At", "By", "Id", "In", "Is", "No", "Of", "On", "Or", "To", "Up"})
_NUMERONYM: Final = "k[038]s|v2c|[a-z]+2(?:mqtt|fsck|fs)"
_NUMBER: Final = "0x[0-9a-fA-F]{2}|[0-9]{1,8}(?:[a-zA-Z]{1,2}[0-9]{0,2})?"
_PART: Final = rf"(?>{_NUMERONYM}|[{_UPPER}{_LOWER}]++[0-9]{{0,6}}|{_NUMBER})"
"""For example `PowerState`, `SWC0700`, `30s` or `2p1`."""
_ORDINARY: Final = re.compile(
    rf"""[-/=]|[("']{{0,2}}(?:[-@#/.]|--)?(?:
        [0-9]{{4}}-[0-9]{{2}}-[0-9]{{2}}T[0-9:]{{8}}(?:\.[0-9]{{1,9}})?(?:Z|[-+][0-9:]{{5}})?
        | [0-9]{{1,8}}\.[0-9]{{1,17}}
        | {_PART}(?:[-_.,:/@'(]{_PART})*
    )[)"'.,:;!?%#]{{0,3}}""",
    re.VERBOSE,
)
_UNUSUAL_NAME: Final = re.compile(
    r"""(?<![a-zA-Z0-9])(?:
        (?:nvme|enp|wlp|mmcblk)[0-9]{1,3}(?:[a-z][0-9]{1,3}){1,3}
        | (?![a-fA-F0-9]+\b)(?=[a-zA-Z0-9]{3,12}(?![a-zA-Z0-9]))[a-zA-Z][a-z]*+[0-9]{1,4}[a-zA-Z][a-z]*+[0-9]{0,2}
        | [a-z]++(?:\+\+|[-_]$)
    )(?![a-zA-Z0-9])""",
    re.VERBOSE,
)
"""The name of a device or a program that is not an ordinary word, such as `nvme0n1`, `sha256sum` or `g++`."""
_HARDWARE_ID: Final = re.compile(r"[0-9A-Z]{1,20}|[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}")
"""A serial number or a UUID."""
_MAX_WORD_LENGTH: Final = 100
_PATH_START: Final = re.compile(r"(?:[a-z]{4,}(?:2mqtt)?)?/")
"""The start of a path or an MQTT topic."""
_SECRET_LABEL: Final = re.compile(r"(?i)(pass(word|wd|phrase)?|pwd|psk|secret|token|cookie|key)['\"]? ?[:=]$|bearer$")
"""Text that announces a secret as the next word."""
_MAX_LABEL_LENGTH: Final = 16
_PLAIN_PUNCTUATION: Final = str.maketrans("\u2018\u2019`\u201c\u201d\u2013\u2014", "'''\"\"--")
"""Replaces typographic quotes and dashes."""

_NAME_KEYS: Final = frozenset({"username", "tokenId", "ca.crt", "tls.crt"})
"""Keys of a Secret whose values grant no access. They are often ordinary words, such as `admin`."""
_COMMON_WORDS: Final = frozenset({"administrator", "password", "passwordchangerequired", "openbmc"})
"""Words of many error messages that resemble default passwords. Each one matches only a value that equals it."""
_PEM_LABEL: Final = re.compile(r"-----[A-Z0-9 ]+-----")
_MAX_PASSWORD_LENGTH: Final = 128
"""Longer values are keys or tokens. Short pieces of those occur in any text by chance."""
_MAX_ENCODED_LENGTH: Final = 4096
_MIN_WORD_LENGTH: Final = 4
_PASSWORD_PIECE_LENGTH: Final = 6
_RANDOM_PIECE_LENGTH: Final = 8


@dataclass(slots=True)
class _Word:
    """A run of characters between spaces, or one segment of a path."""

    text: str
    prefix: str
    """What separates the word from the previous one."""
    source: int
    """The index of the text that contains the word."""
    is_visible: bool


@dataclass(frozen=True, slots=True)
class _Needle:
    """One encoding of a Secret value after `_fold`. Any `piece_length` consecutive characters of it are a match."""

    value: str
    piece_length: int
    matches_words: bool = False
    """Whether a whole word that occurs in the value is a match too."""

    def find(self, words: Sequence[str]) -> Iterator[int]:
        """Yield the indexes of the folded words that contain a piece of the value, alone or together."""
        joined = "".join(words)
        owners = [index for index, word in enumerate(words) for _ in word]
        boundaries = {0, *accumulate(map(len, words))}
        length = min(self.piece_length, len(self.value))
        for start in range(len(joined) - length + 1):
            # A very short value occurs inside many words by chance.
            if joined[start : start + length] in self.value and (
                length >= _MIN_WORD_LENGTH or {start, start + length} <= boundaries
            ):
                yield from owners[start : start + length]
        if self.matches_words:
            yield from (i for i, word in enumerate(words) if len(word) >= _MIN_WORD_LENGTH and word in self.value)


class Redactor:
    """Removes the values of a Job's Secrets, and anything else that may be a secret, from texts."""

    def __init__(self) -> None:
        # Replaced instead of changed, because network threads read them.
        self._credentials: frozenset[_Needle] = frozenset()
        self._names: frozenset[_Needle] = frozenset()

    def add_secret(self, key: str, value: bytes) -> None:
        """Keep the value of a Secret's key out of all later results."""
        text = _PEM_LABEL.sub("", value.decode("utf-8", "replace")).strip()
        plain = _fold(text)
        encoded = {_fold(form) for form in _encodings(text, value.rstrip(b"\r\n"))} - {"", plain}
        if key in _NAME_KEYS:
            self._names |= {_Needle(form, len(form)) for form in {plain, *encoded} if form}
            return
        self._credentials |= {_Needle(form, _RANDOM_PIECE_LENGTH) for form in encoded}
        if len(plain) > _MAX_PASSWORD_LENGTH:
            self._credentials |= {_Needle(plain, _RANDOM_PIECE_LENGTH)}
        elif plain:
            self._credentials |= {_Needle(plain, _PASSWORD_PIECE_LENGTH, matches_words=True)}

    def clean(
        self, texts: Sequence[str], *, are_settings: bool = False, are_ids: bool = False, has_names: bool = False
    ) -> list[str]:
        """Return each text as one safe line.

        Args:
            texts: Related texts, because a value may be split across them.
            are_settings: The texts are a slot's settings, so match only whole Secret values. Users can read the slot,
                so withholding a setting for a partial match would reveal a part of the password.
            are_ids: The texts are IDs that the user has to choose from, so also keep serial numbers and UUIDs.
            has_names: The texts name programs or devices, so also keep short names that contain a number.
        """
        credentials = self._credentials
        if are_settings:
            credentials = frozenset(_Needle(needle.value, len(needle.value)) for needle in credentials)
        words = [word for source, text in enumerate(texts) for word in _split(text, source, has_names=has_names)]
        for word in words if are_ids else ():
            word.is_visible |= bool(_HARDWARE_ID.fullmatch(texts[word.source]))
        withheld = {word.source for word in _visible_matches(credentials, words)}
        for word in _visible_matches(self._names, words):
            word.is_visible = False
        lines = {source: _join(list(group)) for source, group in groupby(words, lambda word: word.source)}
        return [WITHHELD if source in withheld else lines.get(source, "") for source in range(len(texts))]

    def quote(self, *texts: str, are_ids: bool = False, has_names: bool = False) -> str:
        """Return a device's explanation for an error message, as ` (first text; second text)`, or "" if it has none."""
        # Chat services, which receive these messages as notifications, would treat `@name` as a mention.
        cleaned = self.clean(texts[:_MAX_QUOTED_TEXTS], are_ids=are_ids, has_names=has_names)
        lines = [re.sub(r"\S*[@#]\S*", REDACTED, line) for line in cleaned]
        line = "; ".join(dict.fromkeys(line.rstrip(".") for line in lines if line not in {"", REDACTED}))
        if len(line) > MAX_QUOTE_LENGTH:
            line = line[:MAX_QUOTE_LENGTH].rpartition(" ")[0] + " ..."
        return f" ({line})" if line else ""


def _encodings(text: str, data: bytes) -> Iterator[str]:
    """Yield the forms in which a value is sent to a device, or in which a device may print it."""
    if len(data) > _MAX_ENCODED_LENGTH:
        return
    if len(text) <= _MAX_PASSWORD_LENGTH:
        yield from (quote(text), html.escape(text), json.dumps(text), text[::-1], codecs.encode(text, "rot13"))
        yield from (data.decode("latin-1"), text.encode("ascii", "ignore").decode())
        yield from (hashlib.new(name, data, usedforsecurity=False).hexdigest() for name in ("md5", "sha1", "sha256"))
    yield from ("".join(format(byte, notation) for byte in data) for notation in ("02x", "#04x", "d", "03o"))
    yield from (base64.b32encode(data).decode(), base64.b64encode(data).decode())
    for offset in range(3):
        # The value may be part of a longer one, as in Basic authentication. Keep what depends on the value alone.
        yield base64.b64encode(bytes(offset) + data).decode()[(0, 2, 3)[offset] : (offset + len(data)) * 4 // 3]


def _fold(text: str) -> str:
    """Remove case, accents and everything except letters and digits."""
    return "".join(filter(str.isalnum, unicodedata.normalize("NFKD", text).casefold()))


def _split(text: str, source: int, *, has_names: bool) -> Iterator[_Word]:
    runs = text[:_MAX_TEXT_LENGTH].translate(_PLAIN_PUNCTUATION).split()
    if len(text) > _MAX_TEXT_LENGTH:
        del runs[-1:]  # The rest of a truncated secret could look like a word.
    previous = ""
    for run in runs:
        # One unusual segment, such as a serial number, does not hide a whole path.
        segments = run.split("/") if _PATH_START.match(run) else [run]
        for number, segment in enumerate(segments):
            plain = _UNUSUAL_NAME.sub("name", segment) if has_names else segment
            is_visible = not segment or (_is_ordinary(plain) and not _SECRET_LABEL.search(previous))
            yield _Word(segment, "/" if number else " ", source, is_visible)
        previous = f"{previous} {run}"[-_MAX_LABEL_LENGTH:]


def _is_ordinary(word: str) -> bool:
    if len(word) > _MAX_WORD_LENGTH or not _ORDINARY.fullmatch(word):
        return False
    for letters in re.findall(rf"[{_UPPER}{_LOWER}]+", word):
        parts = _CAMEL_CASE_WORD.findall(letters)
        is_too_long = "".join(parts) != letters or re.search(rf"[{_LOWER}]{{21}}", letters)
        if is_too_long or sum(part not in _SHORT_WORDS for part in parts) > max(
            2, len(letters) / _MIN_MEAN_WORD_LENGTH
        ):
            return False
    return True


def _visible_matches(needles: frozenset[_Needle], words: list[_Word]) -> list[_Word]:
    """Return the visible words that are part of a match, with or without the hidden words between them."""
    pieces = [(word, _fold(piece)) for word in words for piece in re.split(r"[\W_]+", word.text)]
    visible = [entry for entry in pieces if entry[0].is_visible]
    matches = []
    for entries in (pieces, visible) if len(visible) < len(pieces) else (pieces,):
        folded = [piece for _, piece in entries]
        matches += [
            entries[index][0]
            for needle in needles
            for index in needle.find(folded)
            if folded[index] not in _COMMON_WORDS or folded[index] == needle.value
        ]
    return [word for word in matches if word.is_visible]


def _join(words: list[_Word]) -> str:
    line = "".join(word.prefix + (word.text if word.is_visible else REDACTED) for word in words).strip()
    return re.sub(rf"(?:{re.escape(REDACTED)} )+(?={re.escape(REDACTED)})", "", line)
