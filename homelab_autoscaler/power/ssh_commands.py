"""The SSH commands whose behaviour is known, and what their output proves. `init` installs some of them.

The texts are those of sudo, of src/common/error.rs in https://github.com/trifectatechfoundation/sudo-rs, and of
src/systemctl/systemctl-logind.c in https://github.com/systemd/systemd.
"""

import re
from typing import Final, NamedTuple

from homelab_autoscaler.power.replies import decode_json, json_list, json_text

SUDO: Final = "sudo -n "
_DEFAULT_SCRIPT: Final = (
    "if command -v systemctl >/dev/null; then set -- systemctl poweroff; else set -- poweroff; fi; "
    '[ "$(id -u)" = 0 ] || set -- sudo -n "$@"; exec "$@"'
)
"""Installed keys recognize the default command by `set -- systemctl poweroff`."""
KEY_ONLY_POWERS_OFF: Final = "This key can only power off."
KEY_LACKS_COMMAND: Final = "This key cannot run this command. Run homelab-autoscaler init again to allow it."
KEY_REFUSAL_CODE: Final = 126
"""A key from `init` ends with this code and one of the two texts above. Installed keys depend on all three."""
INHIBITED_TEXT: Final = "Blocked by an inhibitor."
INHIBITED_CODE: Final = 75
"""`SystemctlCall.guard` ends with this code and the text above. Installed keys depend on both."""

_LOGIND: Final = "org.freedesktop.login1 /org/freedesktop/login1 org.freedesktop.login1.Manager"
_OPTIONS: Final = "(?: +(?:-i|--check-inhibitors=[a-z]+|--ignore-inhibitors|--no-block|--no-wall))*"
_IGNORES_INHIBITORS: Final = frozenset({"-i", "--ignore-inhibitors", "--check-inhibitors=no"})
_PLAIN_SYSTEMCTL: Final = re.compile(
    rf"(?P<sudo>sudo +(?:-n +)?)?(?:(?:/usr)?/bin/)?systemctl{_OPTIONS} +"
    rf"(?P<verb>poweroff|halt|suspend|hibernate|hybrid-sleep|suspend-then-hibernate|sleep){_OPTIONS}"
)
_LOGIND_ERROR: Final = r"^(?:Call to \w+ failed|Failed to [a-z ]+ via logind): "
_DENIAL: Final = re.compile(
    rf"{_LOGIND_ERROR}(?:(?:Access|Operation) denied|Interactive authentication required)"
    r"|^Alternatively, ignore inhibitors"
)
_SUDO_REFUSAL: Final = re.compile(
    r"^sudo(?:-rs)?: (?i:a password is required|interactive authentication is required|a terminal is required"
    r"|sorry, you must have a tty|maximum \d+ incorrect authentication|I'm sorry \S+ I'm afraid|use 'sudo --list')"
    r"|is not in the sudoers file|is not allowed to (?:execute|run sudo)|^This incident"
)
_OTHER_REFUSAL: Final = re.compile(
    rf"{_LOGIND_ERROR}(?:Sleep verb|Not enough|Unit \S+ is masked)"
    r"|(?:sudo|systemctl|poweroff)'?: (?:command )?not found$"
)
_LIST_SIGNATURE: Final = b'"a(ssssuu)"'
_WHAT, _WHO, _WHY, _MODE = range(4)


class SystemctlCall(NamedTuple):
    """The default command, or a command that only calls systemctl to power off or suspend.

    Installed keys allow the commands below by their exact text, so a change requires users to run `init` again.

    Attributes:
        command: The slot's command, or "" for the default.
        verb: The action, such as "poweroff".
        sudo: The prefix that makes a command run as root, or None if the slot's command is unprivileged.
    """

    command: str
    verb: str
    sudo: str | None

    @classmethod
    def parse(cls, command: str, user: str) -> SystemctlCall | None:
        """Return None for any other command."""
        match = _PLAIN_SYSTEMCTL.fullmatch((command or f"{SUDO}systemctl poweroff").strip())
        if match is None:
            return None
        return cls(command, match["verb"], "" if user == "root" else match["sudo"] and SUDO)

    @property
    def inhibitor_type(self) -> str:
        """The type of inhibitor that blocks the action."""
        return "shutdown" if self.verb in {"poweroff", "halt"} else "sleep"

    @property
    def guard(self) -> str:
        """Shell code that lists the inhibitors and exits if one blocks the action. It needs no privileges.

        systemd 252 lets root ignore inhibitors, and `--check-inhibitors=yes` also refuses for any login.
        """
        return (
            f"case $(busctl --timeout=5 get-property {_LOGIND} BlockInhibited 2>/dev/null) in *{self.inhibitor_type}*) "
            f"busctl --timeout=5 --json=short call {_LOGIND} ListInhibitors; "
            f"echo {INHIBITED_TEXT} >&2; exit {INHIBITED_CODE};; esac"
        )

    @property
    def plain(self) -> str:
        """The command that every key and sudo rule allows."""
        return self.command or f"sh -c '{_DEFAULT_SCRIPT}'"

    @property
    def guarded(self) -> str:
        """The command with the guard before it, unless the command explicitly ignores inhibitors."""
        if not _IGNORES_INHIBITORS.isdisjoint(self.command.split()):
            return self.plain
        script = f"exec {self.command.strip()}" if self.command else _DEFAULT_SCRIPT
        return f"sh -c '{self.guard}; {script}'"

    @property
    def overrides(self) -> list[str]:
        """The commands that get past inhibitors and logins, in the order in which to try them.

        systemd 257 denies the first even to root, unless a polkit rule allows it: see `verify_shutdown_creds` in
        src/login/logind-dbus.c. The second bypasses logind, so it does not wait for the kubelet or a screen lock.
        """
        if self.sudo is None:
            return []
        target = "suspend" if self.verb == "sleep" else self.verb
        return [
            f"{self.sudo}systemctl {self.verb} --ignore-inhibitors",
            f"{self.sudo}systemctl start {target}.target --no-block --job-mode replace-irreversibly",
        ]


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
    def _is_inhibited(self) -> bool:
        if self.status == INHIBITED_CODE:
            return self._last_line == INHIBITED_TEXT
        return self.status == 1 and self._last_line.endswith("denied due to active block inhibitor")  # systemd 258

    @property
    def is_denied(self) -> bool:
        """Whether the guard or systemd denied the action. systemd 257 does not report the cause."""
        return self._is_inhibited or (self.status == 1 and bool(_DENIAL.search(self._last_line)))

    @property
    def is_refused_by_sudo(self) -> bool:
        """Whether the output ends with a refusal by sudo or sudo-rs."""
        return self.status == 1 and bool(_SUDO_REFUSAL.search(self._last_line))

    @property
    def is_refused(self) -> bool:
        """Whether the output ends with a refusal by the shell, sudo or systemd.

        The exit code is not enough. systemctl also fails if a reply is late, and a forced command can be any script.
        """
        has_other_refusal = self.status in {1, 127} and bool(_OTHER_REFUSAL.search(self._last_line))
        return self.is_denied or self.is_refused_by_sudo or has_other_refusal

    def blocking_inhibitors(self, what: str) -> list[str]:
        """Return "who: why" for each inhibitor of the type `what` that explains a denial. The texts are untrusted."""
        if not self.is_denied:
            return []
        listing = next((line for line in self.stdout.splitlines() if _LIST_SIGNATURE in line), b"")
        found = [
            # By default, "who" is a whole command line, which may contain a password.
            f"{json_text(entry, _WHO).partition(' ')[0]}: {json_text(entry, _WHY)}"
            for entry in json_list(decode_json(listing), "data", 0)
            if json_text(entry, _MODE) == "block" and what in json_text(entry, _WHAT).split(":")
        ]
        return found or (["unknown program"] if self._is_inhibited else [])
