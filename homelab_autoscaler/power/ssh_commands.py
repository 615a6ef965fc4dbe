"""The SSH commands whose behaviour is known, and what their output proves. `init` installs some of them.

The texts are those of sudo, and of src/systemctl/systemctl-logind.c in https://github.com/systemd/systemd.
"""

from __future__ import annotations

import re
from typing import Final, NamedTuple

from homelab_autoscaler.power.replies import decode_json, json_list, json_text

LIST_INHIBITORS: Final = (
    "busctl --json=short --timeout=5 call org.freedesktop.login1 /org/freedesktop/login1 "
    "org.freedesktop.login1.Manager ListInhibitors 2>/dev/null"
)
"""Needs no privileges. It runs in the session of the power-off, because a forced command allows no harmless session."""
DEFAULT_COMMAND: Final = (
    f"sh -c '{LIST_INHIBITORS}; "
    "if command -v systemctl >/dev/null; then set -- systemctl poweroff; else set -- poweroff; fi; "
    """[ "$(id -u)" = 0 ] || set -- sudo -n "$@"; exec "$@"'"""
)
"""Installed keys recognize this command by `set -- systemctl poweroff`."""
KEY_ONLY_POWERS_OFF: Final = "This key can only power off."
KEY_LACKS_COMMAND: Final = "This key cannot run this command. Run homelab-autoscaler init again to allow it."
KEY_REFUSAL_CODE: Final = 126
"""A key from `init` ends with this code and one of the two texts above. Installed keys depend on all three."""

_OPTIONS: Final = "(?: +(?:-i|--check-inhibitors=[a-z]+|--ignore-inhibitors|--no-block|--no-wall))*"
_PLAIN_SYSTEMCTL: Final = re.compile(
    rf"(?:sudo +(?:-n +)?)?(?:(?:/usr)?/bin/)?systemctl{_OPTIONS} +"
    rf"(?:(?P<shutdown>poweroff|halt)|suspend|hibernate|hybrid-sleep|suspend-then-hibernate|sleep){_OPTIONS}"
)
_LOGIND_ERROR: Final = r"^(?:Call to \w+ failed|Failed to [a-z ]+ via logind): "
_DENIAL: Final = re.compile(rf"{_LOGIND_ERROR}(?:Access|Operation) denied|^Alternatively, ignore inhibitors")
_OTHER_REFUSAL: Final = re.compile(
    rf"{_LOGIND_ERROR}(?:Interactive authentication required|Sleep verb|Not enough|Unit \S+ is masked)"
    r"|^sudo(?:-rs)?: (?:a password is required|interactive authentication is required|sorry, you must have a tty)"
    r"|is not in the sudoers file|is not allowed to (?:execute|run sudo)|^This incident"
    r"|(?:sudo|systemctl|poweroff): (?:command )?not found$"
)
_NAMED_INHIBITOR: Final = re.compile(r'(?m)^Operation inhibited by "([^"\n]*)" \(PID .*?\), reason is "(.*)"\.$')
"""Printed with `--check-inhibitors=yes`."""
_LIST_SIGNATURE: Final = b'"a(ssssuu)"'
_WHAT, _WHO, _WHY, _MODE = range(4)


def inhibitor_type(command: str) -> str | None:
    """Return the type of inhibitor that blocks a command, "shutdown" or "sleep", or None for a custom command."""
    if command == DEFAULT_COMMAND:
        return "shutdown"
    if match := _PLAIN_SYSTEMCTL.fullmatch(command.strip()):
        return "shutdown" if match["shutdown"] else "sleep"
    return None


class CommandOutput(NamedTuple):
    """The exit code of a command, or None if it has none, and the end of its output."""

    status: int | None
    stdout: bytes = b""
    stderr: str = ""

    @property
    def _last_line(self) -> str:
        return self.stderr.strip().rpartition("\n")[2]

    @property
    def is_refused_by_key(self) -> bool:
        """Whether the key from `init` did not start the command."""
        has_text = self._last_line in {KEY_ONLY_POWERS_OFF, KEY_LACKS_COMMAND}
        return self.status == KEY_REFUSAL_CODE and has_text and not self.stdout

    @property
    def is_denied(self) -> bool:
        """Whether systemd denied the action. Version 257 reports an inhibitor exactly like a missing permission."""
        return self.status == 1 and bool(_DENIAL.search(self._last_line))

    @property
    def is_refused(self) -> bool:
        """Whether the output ends with a refusal by the shell, sudo or systemd.

        The exit code is not enough. systemctl also fails if a reply is late, and a forced command can be any script.
        """
        return self.is_denied or (self.status in {1, 127} and bool(_OTHER_REFUSAL.search(self._last_line)))

    @property
    def lists_inhibitors(self) -> bool:
        """Whether the output shows which inhibitors exist, if any."""
        return _LIST_SIGNATURE in self.stdout or bool(_NAMED_INHIBITOR.search(self.stderr))

    def blocking_inhibitors(self, what: str) -> list[str]:
        """Return "who: why" for each inhibitor of the type `what` that explains a denial. The texts are untrusted."""
        if not self.is_denied:
            return []
        listing = next((line for line in self.stdout.splitlines() if _LIST_SIGNATURE in line), b"")
        found = _NAMED_INHIBITOR.findall(self.stderr) or [
            (json_text(entry, _WHO), json_text(entry, _WHY))
            for entry in json_list(decode_json(listing), "data", 0)
            if json_text(entry, _MODE) == "block" and what in json_text(entry, _WHAT).split(":")
        ]
        if not found and "due to active block inhibitor" in self._last_line:  # Versions after 257 report the cause.
            return ["unknown program"]
        return [f"{who}: {why}" for who, why in found]
