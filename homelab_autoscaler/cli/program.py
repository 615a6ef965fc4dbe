"""Adapts help texts and messages to the user: the name under which they run this program, and their time zone."""

import re
import sys
from contextlib import suppress
from datetime import datetime
from pathlib import Path
from typing import Final

from homelab_api.plain_text import printable
from homelab_autoscaler.util.local_time import TIMESTAMP_OR_CODE, format_local

PROGRAM: Final = "homelab-autoscaler"
COMPLETE_VARIABLE: Final = "_HOMELAB_AUTOSCALER_COMPLETE"
"""The environment variable that the completion scripts set when they run this program."""
_PLUGIN_EXECUTABLE: Final = "kubectl-homelab"
_COMMAND_LINE: Final = re.compile(
    rf"(?:^|(?<=[`(])|(?<=[ ]{{2}})|(?<=: )|(?<=[Rr]un )){PROGRAM}(?= [a-z-])", re.MULTILINE
)
"""The program's name at the start of a command. Elsewhere it may be the name of a Deployment or a Helm release."""


def program_name() -> str:
    """Return `kubectl homelab` if kubectl runs this program as a plugin, else `homelab-autoscaler`."""
    return "kubectl homelab" if Path(sys.argv[0]).stem == _PLUGIN_EXECUTABLE else PROGRAM


def as_invoked(text: str) -> str:
    """Return the text with each `homelab-autoscaler ...` command in it changed to use `program_name`."""
    return _COMMAND_LINE.sub(program_name(), text)


def for_terminal(message: str) -> str:
    """Return a message as printable lines, with `as_invoked` applied and its times in local time.

    Do not use it for JSON or YAML.
    """
    text = "\n".join(map(printable, message.split("\n")))
    return as_invoked(TIMESTAMP_OR_CODE.sub(_localize, text))


def _localize(match: re.Match[str]) -> str:
    with suppress(ValueError, OverflowError, OSError):  # The date is invalid or out of range.
        return format_local(datetime.fromisoformat(match["timestamp"])) if match["timestamp"] else match[0]
    return match[0]
