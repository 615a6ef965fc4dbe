"""The power ledger, which records every power command that the machines receive. Most fault tests assert on it."""

import json
from dataclasses import asdict, dataclass
from typing import TYPE_CHECKING, Any

from homelab_api.meta import format_micro_time

if TYPE_CHECKING:
    from collections.abc import Callable
    from datetime import datetime
    from pathlib import Path


@dataclass(frozen=True, slots=True)
class LedgerEntry:
    """One power command.

    Attributes:
        time: When the command arrived, in RFC 3339 format with microseconds.
        machine: The machine's name.
        command: `on` or `off`.
        sender: The name of the Job that sent the command, or `hand` for the power button.
        result: `accepted`, `unchanged` (already in that state), `refused`, or `ignored` (the firmware reported success
            but did nothing).
    """

    time: str
    machine: str
    command: str
    sender: str
    result: str

    def to_json(self) -> dict[str, Any]:
        """Return the entry as it is stored on disk and served over HTTP."""
        return asdict(self)


class PowerLedger:
    """Power commands in order, kept in memory and optionally appended to a JSON Lines file.

    An entry is written to the file before the command's response is sent.
    """

    def __init__(self, now: Callable[[], datetime], path: Path | None = None) -> None:
        """Create a ledger, loading any entries that the file already holds.

        Args:
            now: Returns the timestamp for an entry.
            path: The file, whose directory must exist. None keeps the ledger in memory only.
        """
        self._now = now
        self._path = path
        self._entries: list[LedgerEntry] = []
        if path is not None and path.exists():
            lines = path.read_text(encoding="utf-8").splitlines()
            self._entries = [LedgerEntry(**json.loads(line)) for line in lines if line.strip()]

    def write(self, machine: str, command: str, sender: str, result: str) -> LedgerEntry:
        """Append an entry with the current time."""
        entry = LedgerEntry(format_micro_time(self._now()), machine, command, sender, result)
        self._entries.append(entry)
        if self._path is not None:
            with self._path.open("a", encoding="utf-8") as file:
                file.write(json.dumps(entry.to_json()) + "\n")
        return entry

    def entries(self, machine: str | None = None, command: str | None = None) -> list[LedgerEntry]:
        """Return the entries in order, optionally filtered by machine and command."""
        return [
            entry for entry in self._entries if machine in (None, entry.machine) and command in (None, entry.command)
        ]
