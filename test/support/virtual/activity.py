"""Replaces the SSH session of an activity check. The rest of the check is the real code."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

ACTIVITY_CHECK: Final = {
    "ssh": {
        "host": "192.0.2.9",
        "secretName": "activity-check",
        "hostKey": "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIKF4GWIgh+6VVH65oN8rd/86s24rV/KM79fwxGWshre2",
    }
}
CHECK_SECONDS: Final = 3
"""For the start of Python, the login and the script."""


@dataclass
class MachineUse:
    """What the check of a running machine finds. It prints `output` instead if that is set."""

    login: str = ""
    program: str = ""
    output: str = ""
    is_connected: bool = True

    def answer(self, command: str) -> str | None:
        """Return the command's output, or None if it cannot connect."""
        reason = self.program or ("" if "--ignore-logins" in command else self.login)
        return (self.output or (f"in use: {reason}" if reason else "idle")) if self.is_connected else None
