"""Finds the times in a message, and formats a time for a terminal."""

import re
from datetime import datetime
from typing import Final

TIMESTAMP_OR_CODE: Final = re.compile(
    r"`(?P<code>[^`]+)`"
    # A timestamp in quotes or after an equals sign is a value that the user may need to copy.
    r'|(?<![\w"=])(?P<timestamp>\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d{1,9})?(Z|[+-]\d\d:\d\d))'
)
"""Matches the parts of a message that are RFC 3339 times or text in backticks."""


def format_local(when: datetime) -> str:
    """Format a time in this computer's time zone, like `Wed 04 Mar 18:00 CET`."""
    return f"{when.astimezone():%a %d %b %H:%M %Z}"
