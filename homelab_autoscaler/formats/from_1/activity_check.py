"""The activity check that `init` of version 0.4.0 installed on machines.

It has no options for counters, and its key and sudo rule refuse them. It reports a guest as one of at most five sorted
reasons after "in use:".
"""

import re
from typing import Final

_MAX_REASONS: Final = 5
_GUEST: Final = re.compile(r"guest (?:.+ is running|.{94})")
"""The script cuts a reason after 100 characters."""
_UNKNOWN_OPTION: Final = re.compile(rb"unknown: invalid argument --(?:no-)?counters\. ")


def lacks_counters(stdout: bytes) -> bool:
    """Return whether the script has rejected an option for counters."""
    return bool(_UNKNOWN_OPTION.match(stdout))


def convert_answer(line: str, *, is_old_script: bool, is_host: bool) -> str:
    """Return a check's answer, labelled "guest:" if a guest is running or the script cannot rule that out.

    Args:
        line: The first line of the output.
        is_old_script: The machine has refused an option for counters. Without that, the script's version is unknown.
        is_host: Other machines depend on this one. In version 0.4.0, any use stopped even its forced shutdown.
    """
    if not line.startswith("in use: "):
        return line
    reasons = line.removeprefix("in use: ").split("; ")
    if any(map(_GUEST.fullmatch, reasons)) or (is_old_script and is_host):
        return "guest: " + "; ".join(sorted(reasons, key=lambda reason: not _GUEST.fullmatch(reason)))
    if is_old_script and len(reasons) == _MAX_REASONS and reasons[-1][: len("guest ")] <= "guest ":
        return "guest: " + "; ".join(["there are too many reasons to rule out a guest", *reasons])
    return line
