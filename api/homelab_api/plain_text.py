"""Removes control characters from text. This module has no imports, because the reclaim agent uses it."""


def printable(text: str) -> str:
    """Return the text with a space for each terminal escape, line break, bidirectional control or lone surrogate."""
    return text if text.isprintable() else "".join(char if char.isprintable() else " " for char in text)
