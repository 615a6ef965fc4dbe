"""Exit codes, warnings, and the exceptions that end a command with a message on stderr."""

import sys
from enum import IntEnum

from homelab_autoscaler.cli.program import for_terminal


class CommandExitCode(IntEnum):
    """The exit code of a command.

    Attributes:
        OK: The command succeeded.
        FAILED: The command could not do or finish what was requested.
        USAGE: A flag, value or configuration is invalid. Retrying does not help.
        NOT_EXECUTABLE: The command after `--` cannot be started.
        NOT_FOUND: The command after `--` does not exist.
        INTERRUPTED: The user pressed Ctrl-C (128 + SIGINT, by shell convention).
    """

    OK = 0
    FAILED = 1
    USAGE = 2
    NOT_EXECUTABLE = 126
    NOT_FOUND = 127
    INTERRUPTED = 130


class CommandError(Exception):
    """A command cannot continue. The message tells the user what failed, why, and how to fix it.

    Attributes:
        code: The exit code of the process.
    """

    def __init__(self, message: str, code: CommandExitCode = CommandExitCode.FAILED) -> None:
        super().__init__(message)
        self.code = code


class UsageError(CommandError):
    """A flag, value or configuration is invalid, so retrying does not help."""

    def __init__(self, message: str) -> None:
        super().__init__(message, CommandExitCode.USAGE)


class MissingLibraryError(CommandError):
    """The CLI was installed without the extra `drivers`, which has the optional libraries."""

    def __init__(self, error: ModuleNotFoundError) -> None:
        super().__init__(
            f"this command needs the Python package {error.name}, which is not installed. "
            "In a clone of the repository, run: pipx install --force '.[drivers]'"
        )


def warn(message: str) -> None:
    """Print a warning on stderr, unless the message is empty."""
    if message:
        print(f"Warning: {for_terminal(message)}", file=sys.stderr)  # noqa: T201 - CLI output


def warn_about_repeated_flag(flag: str) -> None:
    """Warn that a flag's last value applies. The values are left out, because an address can contain a password."""
    warn(f"{flag} is given more than once, so its last value is used.")
