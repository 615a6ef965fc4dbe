"""Sums up a machine's boots: who woke it, what kept it on, and whether its pool's idle timeout is long enough."""

import re
from collections import Counter, defaultdict
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from itertools import pairwise, zip_longest
from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1.history import RETENTION, Ending
from homelab_autoscaler.history.causes import ACTIVITY
from homelab_autoscaler.lifecycle.rules.holds import idle_timeout
from homelab_autoscaler.views.base import JsonView
from homelab_autoscaler.views.boots import (
    UNKNOWN,
    BootReport,
    GapReport,
    boot_report,
    format_seconds,
    gap_report,
)
from homelab_autoscaler.views.models import Line

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from homelab_autoscaler.views.recorded import RecordedMachine

_RANKS: Final = 3
_RANDOM: Final = "[bcdfghjklmnpqrstvwxz2456789]"
"""A character of a generated name. See https://pkg.go.dev/k8s.io/apimachinery/pkg/util/rand#String."""
_GENERATED_POD: Final = re.compile(rf"pod (?P<workload>\S+?)(-{_RANDOM}{{6,10}}|-\d{{8,}})?-{_RANDOM}{{5}}")
"""A pod of a Job, or with a middle part, of a Deployment or a CronJob."""
_CONNECTION: Final = re.compile(r"a connection \(((?P<name>\S+) at )?(?P<address>\S+), port \d+\)")
_NOT_POWER_OFFS: Final = frozenset({Ending.RESTARTED, Ending.BOOT_FAILED, Ending.POWER_TEST, Ending.UNKNOWN})
_FREQUENT_SHARE: Final = 0.25
_FREQUENT_COUNT: Final = 3
"""The idle timeout looks too short if doubling it avoids this many boots, and that share of the power-offs."""
_TIMEOUT_MEANING: Final = "The machine stays on this long after it has started, and after its last pod has ended."
_AFTER_ACTIVITY: Final = (
    "After activity, the machine goes off as soon as two checks find it idle, whatever the idle timeout.\n"
    "To keep it on through such pauses, give it a schedule for those hours."
)
_TIMEOUT_FIX: Final = "To change it, set spec.wakeOnDemand.idleTimeout of the pool."


@dataclass(frozen=True, slots=True)
class Waker(JsonView):
    """A pod, workload, user, schedule or client that woke a machine."""

    name: str
    boots: int


@dataclass(frozen=True, slots=True)
class Keeper(JsonView):
    """A pod, workload, user, schedule or client that kept a machine on. Several can do so at the same time."""

    name: str
    seconds: float


@dataclass(frozen=True, slots=True)
class BootSummary(JsonView):
    """Totals over a machine's boots. The pods of one workload count as one, as do the connections of one client."""

    woken_by: tuple[Waker, ...]
    """Most boots first. Boots with an unknown cause are left out."""
    kept_on_by: tuple[Keeper, ...]
    """Longest first."""
    on_seconds: float
    """How long the machine is known to have been on."""
    idle_seconds: float
    """The part of `onSeconds` in which nothing needed the machine. A wait for a check that finds use does not count."""
    idle_timeout_seconds: float
    """The current idle timeout of the machine's pool."""
    power_offs: int
    """How often the machine went off. Restarts, failed boots, power tests and unknown endings do not count."""
    woken_again: int
    """How many of `powerOffs` were followed by a boot within the idle timeout."""
    woken_again_after_idle: int
    """How many of `wokenAgain` followed the end of the idle timeout. Twice that timeout avoids these boots."""
    lines: tuple[Line, ...]
    """All of this in words."""


@dataclass(frozen=True, slots=True)
class BootHistory(JsonView):
    """The boots of one machine. Lists are ordered oldest first."""

    namespace: str
    name: str
    group: str
    deleted: bool
    """Whether the machine's slot no longer exists."""
    problem: str | None
    """Set if the stored history is damaged. It names the fix."""
    since: datetime | None
    """The list of boots is complete from this time on. Null if nothing is recorded."""
    boots: tuple[BootReport, ...]
    gaps: tuple[GapReport, ...]
    summary: BootSummary

    def only_at(self, at: datetime) -> BootHistory:
        """Return this history with only the boots and the gaps that include a time."""
        boots = tuple(boot for boot in self.boots if boot.includes(at))
        return replace(self, boots=boots, gaps=tuple(gap for gap in self.gaps if gap.includes(at)))


def boot_history(machine: RecordedMachine, since: datetime | None = None) -> BootHistory:
    """Return a machine's boots and their summary. With `since`, earlier boots and times are left out."""
    history, now = machine.history, machine.at
    start = max(since or now - RETENTION, now - RETENTION)
    gaps = [gap_report(gap, now) for gap in history.gaps]
    boots = tuple(boot_report(row, gaps, now) for row in history.boots if (row.until or now) >= start)
    return BootHistory(
        namespace=machine.namespace,
        name=machine.name,
        group=machine.pool,
        deleted=machine.is_deleted,
        problem=machine.problem or None,
        since=history.since and max(history.since, start),
        boots=boots,
        gaps=tuple(gap for gap in gaps if gap.last_time > start),
        summary=_summarize(boots, start, idle_timeout(machine.group)),
    )


def _summarize(boots: Sequence[BootReport], start: datetime, timeout: timedelta) -> BootSummary:
    begun = [boot for boot in boots if boot.start >= start]
    waker_names = [boot.woken_by for boot in begun if boot.woken_by]
    seconds_by_causes: dict[tuple[str, ...] | None, float] = defaultdict(float)
    for stretch in (stretch for boot in boots for stretch in boot.stretches):
        seconds_by_causes[stretch.causes] += _seconds_after(start, stretch.start, stretch.last_time)
    labels = _group_labels([*waker_names, *(cause for causes in seconds_by_causes for cause in causes or ())])
    wakers = tuple(Waker(*entry) for entry in Counter(labels[name] for name in waker_names).most_common())
    keepers = _keepers(seconds_by_causes, labels)
    on_seconds = sum(_on_seconds(boot, start) for boot in boots)
    idle_seconds = sum(_idle_seconds(boot, start) for boot in boots)
    power_offs = sum(boot.end is not None and boot.ending not in _NOT_POWER_OFFS for boot in boots)
    early = [
        boot
        for boot, following in pairwise(boots)
        if boot.end and boot.ending not in _NOT_POWER_OFFS and following.start - boot.end <= timeout
    ]
    after_idle = sum(_has_waited_for(boot, timeout) for boot in early)
    after_activity = sum(_is_activity(boot.last_kept_on_by) for boot in early)
    kept_on = _ranking(f"{it.name}: {format_seconds(it.seconds)}" for it in keepers)
    idle_part, is_mostly_idle = f", of which {format_seconds(idle_seconds)} idle", idle_seconds > on_seconds / 2
    verdict = _judge_timeout(after_idle, power_offs, timeout, is_mostly_idle=is_mostly_idle)
    lines = (
        Line("Woken most by", _ranking(f"{it.name}: {it.boots} of {_count(len(begun), 'boot')}" for it in wakers)),
        Line("Kept on longest by", "nothing" if idle_seconds and not keepers else kept_on),
        Line("Time on", format_seconds(on_seconds) + (idle_part if idle_seconds else "")),
        Line("Woken again soon", _describe_early_wakes(len(early), after_activity, power_offs, timeout)),
        Line("Idle timeout", f"{verdict}\n{_TIMEOUT_MEANING}"),
    )
    return BootSummary(
        woken_by=wakers,
        kept_on_by=keepers,
        on_seconds=on_seconds,
        idle_seconds=idle_seconds,
        idle_timeout_seconds=timeout.total_seconds(),
        power_offs=power_offs,
        woken_again=len(early),
        woken_again_after_idle=after_idle,
        lines=lines if boots else (),
    )


def _seconds_after(cutoff: datetime, start: datetime, end: datetime) -> float:
    return max(0, (end - max(start, cutoff)).total_seconds())


def _on_seconds(boot: BootReport, cutoff: datetime) -> float:
    if boot.has_failed:
        return 0
    observed = (stretch for stretch in boot.stretches if stretch.gap is None)
    return sum(_seconds_after(cutoff, stretch.start, stretch.last_time) for stretch in observed)


def _idle_seconds(boot: BootReport, cutoff: datetime) -> float:
    """The check runs only after the idle timeout. If it finds use, the machine was probably in use before, too."""
    return sum(
        _seconds_after(cutoff, stretch.start, stretch.last_time)
        for stretch, following in zip_longest(boot.stretches, boot.stretches[1:])
        if stretch.causes == () and not (following and _is_activity(following.causes))
    )


def _is_activity(causes: Sequence[str] | None) -> bool:
    return any(cause.startswith(f"{ACTIVITY} (") for cause in causes or ())


def _has_waited_for(boot: BootReport, timeout: timedelta) -> bool:
    """Return whether the idle timeout decided the end. It does not follow activity, a mode or a schedule's window."""
    has_waited = (boot.idle_seconds or 0) >= timeout.total_seconds() / 2
    return boot.ending == Ending.NOT_REQUESTED and has_waited and not _is_activity(boot.last_kept_on_by)


def _keepers(seconds_by_causes: dict[tuple[str, ...] | None, float], labels: dict[str, str]) -> tuple[Keeper, ...]:
    totals: dict[str, float] = defaultdict(float)
    for causes, seconds in seconds_by_causes.items():
        for label in dict.fromkeys(labels[cause] for cause in causes or ()):
            totals[label] += seconds
    ranked = sorted(totals.items(), key=lambda entry: -entry[1])
    return tuple(Keeper(label, seconds) for label, seconds in ranked if seconds)


def _group_labels(causes: Iterable[str]) -> dict[str, str]:
    """Map each cause to the name of its workload or client. A cause that is alone in its group keeps its own name."""
    groups = defaultdict(list)
    for cause in dict.fromkeys(causes):
        key = label = cause
        if pod := _GENERATED_POD.fullmatch(cause):
            key = label = f"pods {pod['workload']}-*"
        elif connection := _CONNECTION.fullmatch(cause):
            key, label = connection["address"], f"{cause.rpartition(', port ')[0]})"
        groups[key].append((cause, label))
    labels: dict[str, str] = {}
    for members in groups.values():
        fullest = max((label for _, label in members), key=len)  # A client's DNS name is not always known.
        labels |= {cause: fullest if len(members) > 1 else cause for cause, _ in members}
    return labels


def _ranking(entries: Iterable[str]) -> str:
    return "\n".join(list(entries)[:_RANKS]) or UNKNOWN


def _count(number: int, noun: str) -> str:
    return f"{number} {noun}" if number == 1 else f"{number} {noun}s"


def _describe_early_wakes(early: int, after_activity: int, power_offs: int, timeout: timedelta) -> str:
    text = f"after {early} of {_count(power_offs, 'power-off')}, within {format_seconds(timeout.total_seconds())}"
    if not after_activity:
        return text
    return f"{text}\nBefore {after_activity} of these power-offs, activity had just ended.\n{_AFTER_ACTIVITY}"


def _judge_timeout(avoidable: int, power_offs: int, timeout: timedelta, *, is_mostly_idle: bool) -> str:
    current, doubled = (format_seconds(factor * timeout.total_seconds()) for factor in (1, 2))
    if power_offs < _FREQUENT_COUNT:
        return f"{current}. The machine has not gone off often enough to judge it."
    avoided = f"{avoidable} of {_count(power_offs, 'power-off')}"
    if avoidable >= max(_FREQUENT_COUNT, _FREQUENT_SHARE * power_offs):
        return f"{current} looks too short: raising it to {doubled} would have avoided {avoided}. {_TIMEOUT_FIX}"
    if is_mostly_idle:
        return f"{current} may be too long: the machine was idle for most of its time on. {_TIMEOUT_FIX}"
    effect = f"would have avoided only {avoided}" if avoidable else "would not have avoided any power-off"
    return f"{current} looks right: raising it to {doubled} {effect}."
