"""Runs one container as a local process group."""

import asyncio
import contextlib
import errno
import os
import signal
from typing import TYPE_CHECKING, Final

from kube_sandbox.kubelet.runtime import ContainerExit, StartError

if TYPE_CHECKING:
    from collections.abc import Callable
    from datetime import datetime
    from pathlib import Path

    from kube_sandbox.clock import SandboxClock
    from kube_sandbox.podrunner.logs import LogWriter

_READ_SIZE: Final = 64 * 1024
_MAX_LOG_TAIL_BYTES: Final = 2048
_MAX_TERMINATION_MESSAGE_BYTES: Final = 4096
_OUTPUT_DRAIN_SECONDS: Final = 2.0
"""How long to keep reading output after the process exits. Its group has been killed, so no new output comes."""


class ContainerProcess:
    """A running container, backed by a process group."""

    def __init__(
        self,
        process: asyncio.subprocess.Process,
        output: tuple[asyncio.StreamReader, asyncio.ReadTransport],
        writer: LogWriter,
        clock: SandboxClock,
        termination_log: Path,
        on_exit: Callable[[], None],
        *,
        logs_on_error: bool,
    ) -> None:
        """Supervise a process that `start_process` has just started."""
        self._process = process
        self._output_reader, self._output_transport = output
        self._writer = writer
        self._clock = clock
        self._termination_log = termination_log
        self._on_exit = on_exit
        self._logs_on_error = logs_on_error
        self._output_tail = b""
        self._result = asyncio.get_running_loop().create_task(self._supervise(), name=f"process {process.pid}")

    @property
    def done(self) -> bool:
        """Whether the process has exited."""
        return self._result.done()

    async def wait(self) -> ContainerExit:
        """Wait for the process to exit and return the result."""
        return await asyncio.shield(self._result)

    async def stop(self, grace: float) -> None:
        """Send SIGTERM to the process group, and SIGKILL after `grace` seconds."""
        self._signal(signal.SIGTERM)
        timer = asyncio.ensure_future(self._clock.sleep(grace))
        try:
            await asyncio.wait({self._result, timer}, return_when=asyncio.FIRST_COMPLETED)
        finally:
            timer.cancel()
        if not self._result.done():
            self._signal(signal.SIGKILL)
            await asyncio.wait({self._result})

    def kill(self) -> None:
        """Send SIGKILL to the process group immediately."""
        self._signal(signal.SIGKILL)

    def _signal(self, signal_number: signal.Signals) -> None:
        with contextlib.suppress(ProcessLookupError, PermissionError):
            os.killpg(self._process.pid, signal_number)

    async def _supervise(self) -> ContainerExit:
        reading = asyncio.ensure_future(self._read())
        try:
            code = await self._process.wait()
            # When PID 1 of a container exits, all its other processes are killed.
            self._signal(signal.SIGKILL)
            await asyncio.wait({reading}, timeout=_OUTPUT_DRAIN_SECONDS)
        finally:
            reading.cancel()
            self._output_transport.close()
            self._writer.close()
            self._on_exit()
        now: datetime = self._clock.now()
        if code >= 0:
            message = _read_termination_message(self._termination_log)
            if code and not message and self._logs_on_error:
                message = self._output_tail.decode(errors="replace")
            return ContainerExit(code, now, message=message)
        signal_number = -code
        return ContainerExit(128 + signal_number, now, message=f"terminated by {signal.Signals(signal_number).name}")

    async def _read(self) -> None:
        while data := await self._output_reader.read(_READ_SIZE):
            self._writer.feed(data)
            self._output_tail = (self._output_tail + data)[-_MAX_LOG_TAIL_BYTES:]


async def start_process(
    argv: list[str],
    *,
    environment: dict[str, str],
    directory: Path,
    writer: LogWriter,
    clock: SandboxClock,
    termination_log: Path,
    on_exit: Callable[[], None],
    logs_on_error: bool = False,
) -> ContainerProcess:
    """Start a process in its own process group.

    Whatever the process writes to `termination_log` becomes its termination message. With `logs_on_error`, the end of
    its output is used if it fails without writing one. `on_exit` is called when the process exits or fails to start.

    Raises:
        StartError: The process cannot be started. The message uses a container runtime's wording.
    """
    # With asyncio's own pipe, `wait` would block until every child that inherited the pipe has exited.
    read_fd, write_fd = os.pipe()
    try:
        process = await asyncio.create_subprocess_exec(
            *argv,
            env=environment,
            cwd=directory,
            stdin=asyncio.subprocess.DEVNULL,
            stdout=write_fd,
            stderr=write_fd,
            start_new_session=True,
        )
    except (OSError, ValueError) as error:
        os.close(read_fd)
        writer.close()
        on_exit()
        raise StartError(_start_error_message(argv[0], error)) from None
    finally:
        os.close(write_fd)
    output = asyncio.StreamReader()
    loop = asyncio.get_running_loop()
    transport, _ = await loop.connect_read_pipe(
        lambda: asyncio.StreamReaderProtocol(output), os.fdopen(read_fd, "rb", buffering=0)
    )
    return ContainerProcess(
        process, (output, transport), writer, clock, termination_log, on_exit, logs_on_error=logs_on_error
    )


def _read_termination_message(path: Path) -> str:
    """Read the termination message, truncated to the kubelet's limit."""
    try:
        with path.open("rb") as file:
            return file.read(_MAX_TERMINATION_MESSAGE_BYTES).decode(errors="replace")
    except OSError:
        return ""


def _start_error_message(command: str, error: OSError | ValueError) -> str:
    if isinstance(error, FileNotFoundError):
        cause = "no such file or directory" if "/" in command else "executable file not found in $PATH"
        return f'exec: "{command}": {cause}'
    if isinstance(error, PermissionError):
        return f'exec: "{command}": permission denied'
    if isinstance(error, OSError) and error.errno == errno.ENOEXEC:
        return f'exec: "{command}": exec format error (a script needs a "#!" line)'
    return f'exec: "{command}": {error}'
