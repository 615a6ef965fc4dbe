"""The order in which names are listed for people."""

import re


def natural_key(*names: str) -> list[tuple[str, str]]:
    """Return a sort key that puts `rack-2` before `rack-10`. Later names break ties."""
    return [(re.sub(r"\d+", lambda digits: digits[0].zfill(20), name), name) for name in names]
