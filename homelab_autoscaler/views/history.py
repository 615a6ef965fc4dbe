"""Derives a timeline, transitions and boots from the history in a slot's status."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import datetime, timedelta
from itertools import zip_longest
from typing import Final

from homelab_api.v2alpha1 import Node, SlotPhase
from homelab_api.v2alpha1.energy import ManagerOutage
from homelab_autoscaler.views.models import Boot, Span, Transition

DAY: Final = timedelta(hours=24)


def status_timeline(slot: Node, outages: Sequence[ManagerOutage], now: datetime) -> tuple[Span, ...]:
    """Return the slot's display statuses over the last 24 hours, except for the times without an operator."""
    changes = status_transitions(slot)[::-1]
    cutoff = now - DAY
    ends = [*(change.at for change in changes[1:]), None]  # The current status has no end.
    spans = [
        Span(change.status, max(change.at, cutoff), end, change.reason)
        for change, end in zip(changes, ends, strict=False)
        if end is None or (end > cutoff and end >= change.at)  # `end < at` means that the clock was set back.
    ]
    for outage in outages:
        spans = [part for span in spans for part in _outside(span, outage, now)]
    return tuple(spans)


def _outside(span: Span, outage: ManagerOutage, now: datetime) -> Iterator[Span]:
    """Yield the parts of a span before and after an outage."""
    end = span.end or now
    if outage.until <= span.start or end <= outage.start:
        yield span
        return
    if span.start < outage.start:
        yield replace(span, end=outage.start)
    if outage.until < end or (span.end is None and outage.until == now):
        yield replace(span, start=outage.until)


def status_transitions(slot: Node) -> tuple[Transition, ...]:
    """Return the changes of the slot's display status, newest first.

    The claim and its reason come from the latest phase change, if the status still has it. A repeated reason is left
    out, or a shutdown would show `MachineReady`.
    """
    phase_changes = slot.status.recent_transitions[::-1]
    transitions = []
    before, previous_cause = None, None
    for change in slot.status.display_status_history:
        cause = next(((entry.claim, entry.reason) for entry in phase_changes if entry.at <= change.at), (None, None))
        claim, reason = cause
        transitions.append(Transition(change.at, before, change.to, claim, None if cause == previous_cause else reason))
        before, previous_cause = change.to, cause
    return tuple(reversed(transitions))


def recent_boots(slot: Node) -> tuple[Boot, ...]:
    """Return the slot's recent boots, newest first.

    `status.recentActivations` lists when each boot began. The transition at that time and the following one give the
    boot's duration and result. A boot whose transition is no longer in the history is left out.
    """
    entries = slot.status.recent_transitions
    activation_times = set(slot.status.recent_activations)
    result = []
    for entry, following in zip_longest(entries, entries[1:]):
        # A transition out of `booting` ends a boot. It is not a start, even if it has the same time as one.
        if entry.at not in activation_times or entry.from_phase is SlotPhase.BOOTING:
            continue
        if entry.to is SlotPhase.READY:  # The operator did not observe the start of this boot.
            result.append(Boot(entry.at, seconds=None, ready=True))
        elif entry.to is SlotPhase.BOOTING and following is None:  # The boot is still running.
            result.append(Boot(entry.at, seconds=None, ready=None))
        elif entry.to is SlotPhase.BOOTING:
            seconds = (following.at - entry.at).total_seconds()
            result.append(Boot(entry.at, seconds=seconds, ready=following.to is SlotPhase.READY))
    return tuple(reversed(result))
