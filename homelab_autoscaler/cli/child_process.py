"""Runs a user's command as if the shell had started it: with the same files, signals and exit code."""

import os
import shutil
import signal
import subprocess
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.cli.errors import CommandError, CommandExitCode

if TYPE_CHECKING:
    from collections.abc import Sequence

_KEYBOARD_SIGNALS: Final = frozenset({"SIGINT", "SIGQUIT"})
_FORWARDED_SIGNALS: Final = _KEYBOARD_SIGNALS | {"SIGTERM", "SIGHUP", "SIGUSR1", "SIGUSR2"}
_SIGNAL_EXIT_BASE: Final = 128


def check_executable(program: str) -> None:
    """Raise CommandError, with the exit code that a shell uses, if the program cannot be run."""
    if shutil.which(program):
        return
    if os.sep in program and os.path.exists(program):  # noqa: PTH110 - unlike `Path.exists`, it never raises
        message = f'cannot run "{program}": it is not an executable file. Check its permissions.'
        raise CommandError(message, CommandExitCode.NOT_EXECUTABLE)
    message = (
        f"cannot run \"{program}\": command not found. Check the name and PATH. For shell syntax, use sh -c '...'."
    )
    raise CommandError(message, CommandExitCode.NOT_FOUND)


def run(command: Sequence[str]) -> int:
    """Run the command and forward signals to it. Return its exit code, or 128 plus the signal that ended it.

    Raises:
        CommandError: The command could not be started.
    """
    child: subprocess.Popen[bytes] | None = None
    early: list[int] = []

    def forward(number: int, _frame: object) -> None:
        if child is None:
            early.append(number)
        # The terminal has already sent Ctrl-C to the command. A second one makes many programs skip their cleanup.
        elif not (signal.Signals(number).name in _KEYBOARD_SIGNALS and _is_in_foreground()):
            with suppress(PermissionError):  # The command runs as another user.
                child.send_signal(number)

    previous = {
        number: signal.signal(number, forward)
        for number in signal.Signals
        if number.name in _FORWARDED_SIGNALS and signal.getsignal(number) is not signal.SIG_IGN  # As after `nohup`.
    }
    try:
        # Files from the shell, as in `<(...)`, stay open. Python's own are never inherited.
        child = subprocess.Popen(command, close_fds=False)  # noqa: S603 - the user's own command
        for number in early:
            child.send_signal(number)
        code = child.wait()
    except OSError as error:
        message = f'cannot run "{command[0]}": {error.strerror}. If it is a script, check its #! line.'
        raise CommandError(message, CommandExitCode.NOT_EXECUTABLE) from error
    finally:
        for number, handler in previous.items():
            signal.signal(number, handler)
    return code if code >= 0 else _SIGNAL_EXIT_BASE - code


def _is_in_foreground() -> bool:
    if not hasattr(os, "tcgetpgrp"):  # Windows sends Ctrl-C to all processes of the console.
        return True
    try:
        with Path("/dev/tty").open("rb", buffering=0) as terminal:
            return os.tcgetpgrp(terminal.fileno()) == os.getpgrp()
    except OSError:
        return False
