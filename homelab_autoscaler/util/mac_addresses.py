"""Reads a MAC address in the notations that operating systems and switches print."""

import re
from typing import Final

from homelab_autoscaler.util.typed_text import fold

_SEPARATOR: Final = re.compile(r"[-:. ]")
_DIGITS: Final = re.compile(r"[0-9a-f]{12}")


def normalize_mac(text: str) -> str | None:
    """Return a MAC address like `aa:bb:cc:dd:ee:0f`, or None if the text is not one.

    It accepts `AA-BB-CC-DD-EE-0F` (Windows), `aabb.ccdd.ee0f` (Cisco), `aabbcc-ddee0f` (HP), `aa:bb:cc:dd:ee:f` (macOS)
    and `aabbccddee0f`.
    """
    folded = fold(text)
    groups = _SEPARATOR.split(folded)
    if folded.count(":") == 5 and all(groups):
        groups = [group.zfill(2) for group in groups]
    digits = "".join(groups)
    if not _DIGITS.fullmatch(digits) or len(set(map(len, groups))) > 1 or len(groups[0]) % 2:
        return None
    return bytes.fromhex(digits).hex(":")
