"""All processes, again and again, as cheaply as it can be.

A file of /proc that stays open shows a process's new name and arguments after it has started another program. So each
is opened once, and a look costs one or two reads. What was seen is reported when it is new or has changed.
"""

from __future__ import annotations

import contextlib
import os
import resource
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.reclaim.agent.process import Process, read_all, read_comm, read_line, read_process

if TYPE_CHECKING:
    from collections.abc import Iterator

_SPARED: Final = 64
"""Descriptors that are left for everything else."""


class _Kept:
    """A process whose files are open."""

    __slots__ = ("_comm", "_line", "last")

    def __init__(self, proc: str, pid: int) -> None:
        self._line = -1
        self._comm = os.open(f"{proc}/{pid}/comm", os.O_RDONLY | os.O_CLOEXEC)
        try:
            self._line = os.open(f"{proc}/{pid}/cmdline", os.O_RDONLY | os.O_CLOEXEC)
        except OSError:
            self.close()
            raise
        self.last: tuple[bytes, bytes] | None = None

    def look(self) -> tuple[bytes, bytes]:
        """Name and arguments as they are now.

        Raises:
            OSError: the process is gone; another one may have its number.
        """
        line = read_all(self._line)
        if not line and self.last and not self.last[1]:
            return self.last  # a thread of the kernel, or a zombie: what those are called matters to nobody
        return os.pread(self._comm, 64, 0), line

    def close(self) -> None:
        os.close(self._comm)
        if self._line >= 0:
            os.close(self._line)


class ProcessTable:
    """Looks at all processes.

    Args:
        proc: where the kernel shows processes.
        most: how many are kept open; by default as many as the process may have.
    """

    def __init__(self, proc: str = "/proc", most: int | None = None) -> None:
        self._proc = proc
        self._most = _raised_limit() if most is None else most
        self._kept: dict[int, _Kept] = {}
        self._listed: list[str] = []
        self._present: set[int] = set()

    def changed(self) -> Iterator[Process]:
        """Each process that is new since the last look, or has another name or other arguments.

        Raises:
            OSError: there is no /proc to look at.
        """
        listed = os.listdir(self._proc)  # noqa: PTH208 - a Path for each costs
        if listed != self._listed:
            self._listed, self._present = listed, {int(name) for name in listed if name.isdigit()}
            for pid in self._kept.keys() - self._present:
                self._kept.pop(pid).close()
        for pid in self._present:
            kept = self._kept.get(pid)
            if kept is not None:
                try:
                    seen = kept.look()
                except OSError:  # gone; a new process may have its number already
                    self._kept.pop(pid).close()
                else:
                    if seen != kept.last:
                        kept.last = seen
                        yield Process(pid, read_comm(seen[0]), read_line(seen[1]))
                    continue
            found = self._first(pid)
            if found is not None:
                yield found

    def close(self) -> None:
        """Forget everything: the next look reports all processes."""
        for kept in self._kept.values():
            kept.close()
        self._kept.clear()

    def _first(self, pid: int) -> Process | None:
        if len(self._kept) >= self._most:
            return read_process(self._proc, pid)
        with contextlib.suppress(OSError):
            kept = _Kept(self._proc, pid)
            try:
                kept.last = kept.look()
            except OSError:
                kept.close()
                raise
            self._kept[pid] = kept
            return Process(pid, read_comm(kept.last[0]), read_line(kept.last[1]))
        return None


def _raised_limit() -> int:
    """Allow this process all descriptors that it may have; returns for how many processes they suffice."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if soft != hard:
        with contextlib.suppress(ValueError, OSError):
            resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
            soft = hard
    if soft == resource.RLIM_INFINITY:
        return 1 << 20
    return max(0, (soft - _SPARED) // 2)
