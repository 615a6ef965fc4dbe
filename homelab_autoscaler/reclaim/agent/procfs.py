"""Reads process information from /proc, for one process or by scanning all of them.

Names and command lines are bytes, because they are not always valid UTF-8. The argument `proc` is always the mount
point of procfs, normally "/proc".
"""

import contextlib
import os
import resource
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Iterator

_CHUNK_SIZE: Final = 1 << 15
_MAX_READ_SIZE: Final = 1 << 21
"""A command line can be up to 2 MiB long."""
_MAX_COMM_SIZE: Final = 64
_KERNEL_THREAD: Final = 0x00200000
"""PF_KTHREAD in the flags field of /proc/<pid>/stat."""


@dataclass(frozen=True, slots=True)
class Process:
    """The name and command line of a process.

    Attributes:
        comm: The process name, which the kernel truncates to 15 bytes.
        cmdline: The arguments, joined by spaces. Empty for kernel threads and zombies.
    """

    pid: int
    comm: bytes
    cmdline: bytes


@dataclass(frozen=True, slots=True)
class ProcessStat:
    """Selected fields of /proc/<pid>/stat.

    Attributes:
        parent: The parent's PID. 0 for init and kthreadd.
        alive: The process is not a zombie.
    """

    comm: bytes
    parent: int
    alive: bool
    is_kernel_thread: bool


def read_process(proc: str, pid: int) -> Process | None:
    """Read a process's name and command line. Return None if it has exited or is hidden."""
    try:
        comm = _read_file(f"{proc}/{pid}/comm")
        cmdline = _read_file(f"{proc}/{pid}/cmdline")
    except OSError:
        return None
    return _parse_process(pid, comm, cmdline)


def _parse_process(pid: int, comm: bytes, cmdline: bytes) -> Process:
    return Process(pid, parse_comm(comm), parse_cmdline(cmdline))


def read_stat(proc: str, pid: int) -> ProcessStat | None:
    """Read a process's stat file. Return None if the process has exited or is hidden."""
    try:
        text = _read_file(f"{proc}/{pid}/stat")
    except OSError:
        return None
    # The name can contain parentheses and spaces, so split at the last closing parenthesis.
    head, _, tail = text.rpartition(b")")
    state, parent, _group, _session, _terminal, _terminal_group, flags, *_ = tail.split()
    return ProcessStat(
        comm=head.partition(b"(")[2],
        parent=int(parent),
        alive=state not in {b"Z", b"X"},  # Zombie or dead.
        is_kernel_thread=bool(int(flags) & _KERNEL_THREAD),
    )


def read_cgroup(proc: str, pid: int) -> bytes | None:
    """Read a process's cgroup file, which has one line per hierarchy. Return None if the process has exited."""
    try:
        return _read_file(f"{proc}/{pid}/cgroup")
    except OSError:
        return None


def parse_comm(data: bytes) -> bytes:
    """Return the process name from the content of a comm file."""
    return data.removesuffix(b"\n")


def parse_cmdline(data: bytes) -> bytes:
    """Return the arguments from the content of a cmdline file, joined by spaces."""
    return data.rstrip(b"\0").replace(b"\0", b" ")


def read_all(descriptor: int) -> bytes:
    """Read the current content of an open /proc file from the start, regardless of earlier reads."""
    data = os.pread(descriptor, _CHUNK_SIZE, 0)
    if len(data) < _CHUNK_SIZE:
        return data
    parts = [data]
    while data and sum(map(len, parts)) < _MAX_READ_SIZE:
        data = os.pread(descriptor, _CHUNK_SIZE, sum(map(len, parts)))
        parts.append(data)
    return b"".join(parts)


def _read_file(path: str) -> bytes:
    descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
    try:
        return read_all(descriptor)
    finally:
        os.close(descriptor)


_RESERVED_FDS: Final = 64
"""File descriptors to leave free for the rest of the agent."""
_FDS_PER_PROCESS: Final = 2
_MAX_OPEN_IF_RLIMIT_INFINITE: Final = 1 << 20


class _OpenProcess:
    """The open comm and cmdline files of one process."""

    __slots__ = ("_cmdline_fd", "_comm_fd", "last")

    def __init__(self, proc: str, pid: int) -> None:
        self._comm_fd = os.open(f"{proc}/{pid}/comm", os.O_RDONLY | os.O_CLOEXEC)
        try:
            self._cmdline_fd = os.open(f"{proc}/{pid}/cmdline", os.O_RDONLY | os.O_CLOEXEC)
        except OSError:
            os.close(self._comm_fd)
            raise
        self.last: tuple[bytes, bytes] | None = None
        """The previous result of `read`. `ProcessTable` sets it."""

    def read(self) -> tuple[bytes, bytes]:
        """Return the current raw content of the comm and cmdline files.

        Raises:
            OSError: The process has exited. Its PID may have been reused.
        """
        cmdline = read_all(self._cmdline_fd)
        if not cmdline and self.last is not None:
            _, last_cmdline = self.last
            if not last_cmdline:
                return self.last  # A kernel thread or zombie. Skip the second read, because its name is irrelevant.
        return os.pread(self._comm_fd, _MAX_COMM_SIZE, 0), cmdline

    def close(self) -> None:
        os.close(self._comm_fd)
        os.close(self._cmdline_fd)


class ProcessTable:
    """Scans all processes repeatedly and reports those that are new or changed.

    An open /proc file shows the new name and arguments after an exec. The table therefore keeps the files open, so a
    scan costs only one or two reads per process.

    Args:
        proc: Mount point of procfs.
        max_open: Maximum number of processes to keep open. Defaults to what the file descriptor limit allows.
    """

    def __init__(self, proc: str = "/proc", max_open: int | None = None) -> None:
        self._proc = proc
        self._max_open = _raise_fd_limit() if max_open is None else max_open
        self._open: dict[int, _OpenProcess] = {}
        self._last_listing: list[str] = []
        self._pids: set[int] = set()

    def scan(self) -> Iterator[Process]:
        """Yield each process that is new or has changed its name or arguments since the last scan.

        Processes that do not fit into `max_open` are not tracked, so every scan yields them.

        Raises:
            OSError: /proc cannot be listed.
        """
        listing = os.listdir(self._proc)  # noqa: PTH208 - Path objects are too slow here
        if listing != self._last_listing:
            self._last_listing = listing
            self._pids = {int(name) for name in listing if name.isdigit()}
            for pid in self._open.keys() - self._pids:
                self._open.pop(pid).close()
        for pid in self._pids:
            opened = self._open.get(pid)
            if opened is not None:
                try:
                    current = opened.read()
                except OSError:  # The process has exited, and a new one may already have its PID.
                    self._open.pop(pid).close()
                else:
                    if current != opened.last:
                        opened.last = current
                        yield _parse_process(pid, *current)
                    continue
            process = self._add_process(pid)
            if process is not None:
                yield process

    def close(self) -> None:
        """Close all files. The next scan reports every process as new."""
        for opened in self._open.values():
            opened.close()
        self._open.clear()

    def _add_process(self, pid: int) -> Process | None:
        """Read an untracked process and keep its files open if there is room. Return None if it cannot be read."""
        if len(self._open) >= self._max_open:
            return read_process(self._proc, pid)
        with contextlib.suppress(OSError):
            opened = _OpenProcess(self._proc, pid)
            try:
                opened.last = opened.read()
            except OSError:
                opened.close()
                raise
            self._open[pid] = opened
            return _parse_process(pid, *opened.last)
        return None


def _raise_fd_limit() -> int:
    """Raise the file descriptor limit to its maximum. Return how many processes can be kept open with it."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if soft != hard:
        with contextlib.suppress(ValueError, OSError):
            resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
            soft = hard
    if soft == resource.RLIM_INFINITY:
        return _MAX_OPEN_IF_RLIMIT_INFINITE
    return max(0, (soft - _RESERVED_FDS) // _FDS_PER_PROCESS)
