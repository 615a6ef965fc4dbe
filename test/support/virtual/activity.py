"""Replaces the SSH session of an activity check. The rest of the check is the real code."""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_autoscaler.power.timetable import Timetable

ACTIVITY_CHECK: Final = {
    "ssh": {
        "host": "192.0.2.9",
        "secretName": "activity-check",
        "hostKey": "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIKF4GWIgh+6VVH65oN8rd/86s24rV/KM79fwxGWshre2",
    }
}
CHECK_SECONDS: Final = 3
"""For the start of Python, the login and the script."""
NO_ANSWER: Final = "the command never ends"
WRONG_HOST_KEY: Final = "the host key does not match hostKey"


@dataclass
class MachineUse:
    """What the check of a running machine finds. It prints `output` instead if that is set."""

    login: str = ""
    program: str = ""
    output: str = ""
    is_connected: bool = True
    hangs: bool = False

    def answer(self, command: str) -> str | None:
        """Return the command's output, or None if it cannot connect."""
        if self.hangs:
            return NO_ANSWER
        reason = self.program or ("" if "--ignore-logins" in command else self.login)
        return (self.output or (f"in use: {reason}" if reason else "idle")) if self.is_connected else None


def open_files_answer(clients: Iterable[str], stdin: str) -> str:
    """Return the answer of a machine on which these clients hold files open."""
    is_open = any(f"ignore-client {client}" not in stdin.splitlines() for client in clients)
    return "in use: a file is open over NFS" if is_open else "idle"


def timetable_lines(timetable: Timetable) -> str:
    """Return what the script prints after its answer."""
    lines = [f"timetable {timetable.time_zone} +0000"]
    lines += [f"task {' '.join(task)}" for task in timetable.tasks]
    lines += [f"problem {problem}" for problem in timetable.problems]
    if timetable.is_incomplete:
        lines.append("incomplete")
    return "\n".join(lines)


@dataclass
class Counters:
    """Follows `open_samples` and `check_counters` of the script. Times are seconds on the sandbox's clock.

    Attributes:
        busy_until: When the machine's network load ends.
        samples: When the counters were saved, for each boot or resume.
    """

    busy_until: float = 0
    samples: dict[int, list[float]] = field(default_factory=dict)

    def answer(self, boot: int, now: float) -> str:
        samples = self.samples.setdefault(boot, [])
        baseline = max((time for time in samples if 120 <= now - time <= 600), default=None)
        samples.append(now)
        if self.busy_until > (baseline or now):
            return "in use: the network sends 16.0 kB/s (activity.conf: max-sent 10)"
        return "idle" if baseline else "measuring: the counters need a sample"
