"""Compares the words and names that people type or paste, and suggests a name for a near miss."""

import re
import unicodedata
from difflib import get_close_matches
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Iterable

_MAX_COMPARED_LENGTH: Final = 253
"""The longest name in Kubernetes. The limit keeps the search for a similar name fast."""
_OBJECT_NAME: Final = re.compile(r"[a-z0-9][-.a-z0-9]{0,252}")


def is_object_name(text: str) -> bool:
    """Return whether the text can name an object. Other text would change the meaning of a URL or a field selector."""
    return bool(_OBJECT_NAME.fullmatch(text))


def fold(text: str) -> str:
    """Return the text in lower case, with single spaces, plain hyphens and no invisible characters."""
    if text.isascii():
        return " ".join(text.lower().split())
    visible = (char for char in unicodedata.normalize("NFKC", text) if unicodedata.category(char) != "Cf")
    plain = "".join("-" if unicodedata.category(char) == "Pd" else char for char in visible)
    return " ".join(plain.lower().split())


def match_name(typed: str, names: Iterable[str]) -> str | None:
    """Return the name that equals `typed`, or else the only one that differs from it just in case and spacing."""
    known, folded = set(names), fold(typed)
    if typed in known:
        return typed
    matches = [name for name in known if fold(name) == folded]
    return matches[0] if len(matches) == 1 else None


def did_you_mean(word: str, candidates: Iterable[str]) -> str:
    """Return a sentence like `Did you mean "status"?`, or "" if no candidate is similar to the word."""
    known = {fold(candidate): candidate for candidate in sorted(candidates)}
    matches = get_close_matches(fold(word[:_MAX_COMPARED_LENGTH]), known)
    quoted = " or ".join(f'"{known[match]}"' for match in matches)
    return f"Did you mean {quoted}?" if matches else ""
