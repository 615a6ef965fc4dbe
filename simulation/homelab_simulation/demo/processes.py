"""Starts, monitors and stops the demo's child processes. Each process has its own log file."""

import contextlib
import os
import signal
import subprocess
import sys
import time
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, Self

from homelab_autoscaler.cli.errors import CommandError

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

_STOP_GRACE_SECONDS: Final = 10.0
"""Seconds between SIGTERM and SIGKILL."""
_TAIL_LINES: Final = 15
"""The number of log lines to show when a process exits unexpectedly."""


@dataclass(frozen=True, slots=True)
class ChildProcess:
    """A child process.

    Attributes:
        name: The name shown in messages.
        process: The process, which leads its own process group.
        log: The file that receives its stdout and stderr.
        started_at: The Unix time just before the process was started.
        command: The command line.
        restart_on_exit: Whether to restart the process when it exits.
    """

    name: str
    process: subprocess.Popen[bytes]
    log: Path
    started_at: float
    command: tuple[str, ...]
    restart_on_exit: bool = False

    @property
    def pid(self) -> int:
        """The process ID."""
        return self.process.pid

    def tail(self) -> str:
        """Return the last lines of the log."""
        lines = self.log.read_text(encoding="utf-8", errors="replace").splitlines()
        return "\n".join(lines[-_TAIL_LINES:])


class ChildProcesses:
    """A context manager for the processes that run as long as the demo.

    Leaving the context stops them all, unless `keep` was called. They also keep running if the demo itself is killed
    with SIGKILL.
    """

    def __init__(self, directory: Path) -> None:
        """Create an empty set of processes. `directory` receives their logs and must exist."""
        self._directory = directory
        self._children: list[ChildProcess] = []
        self._kept = False

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        if not self._kept:
            self.stop()

    def start(
        self,
        name: str,
        arguments: Sequence[str],
        module: str = "homelab_autoscaler.cli",
        *,
        restart_on_exit: bool = False,
    ) -> ChildProcess:
        """Start a Python module with the current interpreter.

        Args:
            name: The name for messages and for the log file.
            arguments: The command-line arguments.
            module: The module to run. Defaults to the `homelab-autoscaler` CLI.
            restart_on_exit: Make `check` restart the process when it exits, instead of raising an error.
        """
        return self.start_command(name, (sys.executable, "-m", module, *arguments), restart_on_exit=restart_on_exit)

    def start_command(self, name: str, command: Sequence[str], *, restart_on_exit: bool = False) -> ChildProcess:
        """Start any command in the background. `name` and `restart_on_exit` work as in `start`."""
        child = self._launch(name, tuple(command), restart_on_exit=restart_on_exit)
        self._children.append(child)
        return child

    def _launch(self, name: str, command: tuple[str, ...], *, restart_on_exit: bool) -> ChildProcess:
        log = self._directory / f"{name.replace(' ', '-')}.log"
        started_at = time.time()
        with log.open("ab") as output:
            process = subprocess.Popen(  # noqa: S603 - runs only the demo's own programs
                command,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=subprocess.STDOUT,
                start_new_session=True,  # Ctrl-C must not reach the children, so that `stop` can end them in order.
            )
        return ChildProcess(name, process, log, started_at, command, restart_on_exit)

    def named(self, name: str) -> ChildProcess:
        """Return the current process with this name.

        Raises:
            KeyError: No such process was started.
        """
        for child in self._children:
            if child.name == name:
                return child
        raise KeyError(name)

    def stop_named(self, name: str) -> None:
        """Stop the process with this name, if there is one."""
        for child in [child for child in self._children if child.name == name]:
            stop_process_group(child.process, _STOP_GRACE_SECONDS)
            self._children.remove(child)

    def check(self) -> None:
        """Check that all processes are running, and restart those that were started with `restart_on_exit`.

        Raises:
            CommandError: A process without `restart_on_exit` has exited. The message includes the end of its log.
        """
        for index, child in enumerate(self._children):
            code = child.process.poll()
            if code is None:
                continue
            if not child.restart_on_exit:
                raise CommandError(f"{child.name} exited with code {code}. The end of its log is:\n{child.tail()}")
            self._children[index] = self._launch(child.name, child.command, restart_on_exit=True)

    def keep(self) -> list[ChildProcess]:
        """Leave the processes running when the context exits, and return them."""
        self._kept = True
        return list(self._children)

    def stop(self) -> None:
        """Stop all processes and their process groups, in reverse start order."""
        for child in reversed(self._children):
            stop_process_group(child.process, _STOP_GRACE_SECONDS)
        self._children.clear()


def stop_process_group(process: subprocess.Popen[bytes], grace: float) -> None:
    """Send SIGTERM to a process, wait up to `grace` seconds, then kill whatever remains of its process group."""
    if process.poll() is None:
        process.send_signal(signal.SIGTERM)
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(grace)
    with contextlib.suppress(ProcessLookupError, PermissionError):
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()
