"""Stores container output in one file per run, and reads it back with the options of `kubectl logs`.

A run is identified by the pod's `uid`, the container name and `attempt`, the restart count (0 for the first run).
"""

import asyncio
import shutil
from dataclasses import dataclass
from typing import TYPE_CHECKING, BinaryIO, Final

from kube_sandbox.apimachinery import objects
from kube_sandbox.apimachinery.objects import format_micro_time

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable
    from datetime import datetime
    from pathlib import Path

_MAX_LOG_BYTES: Final = 10 * 1024 * 1024
_MAX_LINE_BYTES: Final = 16 * 1024
_SEPARATOR: Final = b" "


@dataclass(frozen=True, slots=True)
class LogQuery:
    """The options of a log request.

    Attributes:
        follow: Keep streaming until the container exits.
        tail_lines: Return only this many of the most recent lines.
        since: Return only lines written at or after this time.
        timestamps: Prefix each line with its timestamp.
        limit_bytes: Stop after this many bytes.
        previous: Read the previous run instead of the current one.
    """

    follow: bool = False
    tail_lines: int | None = None
    since: datetime | None = None
    timestamps: bool = False
    limit_bytes: int | None = None
    previous: bool = False


class LogWriter:
    """Writes a process's output to a file as timestamped lines.

    Lines longer than 16 KiB are split, as in real container runtimes. Output beyond 10 MiB is dropped, with a notice in
    the log.
    """

    def __init__(self, path: Path, now: Callable[[], datetime], changed: Callable[[], None]) -> None:
        """Open a new log file.

        Args:
            path: The file to write.
            now: Returns the timestamp for a line.
            changed: Called after lines are written and when the file is closed.
        """
        self._file: BinaryIO = path.open("wb")
        self._now = now
        self._changed = changed
        self._partial_line = b""
        self._bytes_written = 0

    def feed(self, data: bytes) -> None:
        """Append output. An incomplete last line is buffered."""
        self._partial_line += data
        *lines, self._partial_line = self._partial_line.split(b"\n")
        for line in lines:
            self._write_line(line)
        while len(self._partial_line) > _MAX_LINE_BYTES:
            self._write_line(self._partial_line[:_MAX_LINE_BYTES])
            self._partial_line = self._partial_line[_MAX_LINE_BYTES:]
        if lines:
            self._file.flush()
            self._changed()

    def _write_line(self, line: bytes) -> None:
        for start in range(0, max(len(line), 1), _MAX_LINE_BYTES):
            self._write_part(line[start : start + _MAX_LINE_BYTES])

    def _write_part(self, line: bytes) -> None:
        if self._bytes_written > _MAX_LOG_BYTES:
            return
        stamped = format_micro_time(self._now()).encode() + _SEPARATOR + line + b"\n"
        self._bytes_written += len(stamped)
        self._file.write(stamped)
        if self._bytes_written > _MAX_LOG_BYTES:
            self._file.write(format_micro_time(self._now()).encode() + b" [output past 10 MiB is dropped]\n")

    def close(self) -> None:
        """Write any buffered incomplete line and close the file."""
        if self._partial_line:
            self._write_line(self._partial_line)
            self._partial_line = b""
        self._file.close()
        self._changed()


class LogStore:
    """Container logs on disk, stored as `<root>/<pod uid>/<container>/<attempt>.log`."""

    def __init__(self, root: Path, now: Callable[[], datetime]) -> None:
        """Create the store.

        Args:
            root: The directory for the logs. It is created when needed.
            now: Returns the timestamp for a line.
        """
        self._root = root
        self._now = now
        self._incomplete_logs: set[Path] = set()
        self._waiters: dict[Path, asyncio.Event] = {}

    def writer(self, uid: str, container: str, attempt: int) -> LogWriter:
        """Return a writer for one run of a container."""
        path = self._path(uid, container, attempt)
        path.parent.mkdir(parents=True, exist_ok=True)
        self._incomplete_logs.add(path)
        return LogWriter(path, self._now, lambda: self._wake_readers(path))

    def mark_complete(self, uid: str, container: str, attempt: int) -> None:
        """Mark a run's log as complete, so that readers stop following it."""
        path = self._path(uid, container, attempt)
        self._incomplete_logs.discard(path)
        self._wake_readers(path)

    def forget(self, uid: str) -> None:
        """Delete the logs of a pod."""
        shutil.rmtree(self._root / uid, ignore_errors=True)

    def _path(self, uid: str, container: str, attempt: int) -> Path:
        return self._root / uid / container / f"{attempt}.log"

    def _wake_readers(self, path: Path) -> None:
        waiter = self._waiters.pop(path, None)
        if waiter is not None:
            waiter.set()

    def attempts(self, uid: str, container: str) -> list[int]:
        """Return the attempt numbers that have a log, oldest first."""
        return sorted(int(path.stem) for path in (self._root / uid / container).glob("*.log"))

    async def read(self, uid: str, container: str, query: LogQuery) -> AsyncIterator[bytes]:
        """Yield the log lines of a container's latest run, or of the previous run if the query asks for it.

        Nothing is yielded if there is no such run.
        """
        runs = self.attempts(uid, container)
        if query.previous:
            runs = runs[:-1]
        if not runs:
            return
        remaining_bytes = query.limit_bytes
        async for line in self._lines(self._path(uid, container, runs[-1]), query):
            text = line if query.timestamps else line.partition(_SEPARATOR)[2]
            if remaining_bytes is not None:
                text = text[:remaining_bytes]
                remaining_bytes -= len(text)
            yield text
            if remaining_bytes == 0:
                return

    async def _lines(self, path: Path, query: LogQuery) -> AsyncIterator[bytes]:
        """Yield the stored lines. With `follow`, also yield new lines until the log is complete."""
        with path.open("rb") as file:
            for line in self._filter_lines(file.read(), query):
                yield line
            while query.follow:
                may_grow = path in self._incomplete_logs
                more = file.read()
                for line in more.splitlines(keepends=True):
                    yield line
                if not more:
                    if not may_grow:
                        return
                    await self._waiters.setdefault(path, asyncio.Event()).wait()

    @staticmethod
    def _filter_lines(data: bytes, query: LogQuery) -> list[bytes]:
        lines = data.splitlines(keepends=True)
        if query.since is not None:
            lines = [line for line in lines if _is_at_or_after(line, query.since)]
        if query.tail_lines is not None:
            lines = lines[-query.tail_lines :] if query.tail_lines > 0 else []
        return lines


def _is_at_or_after(line: bytes, since: datetime) -> bool:
    when = objects.parse_time(line.partition(_SEPARATOR)[0].decode())
    return when is None or when >= since
