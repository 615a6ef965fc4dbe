"""The energy of the machines, pools and claims of one namespace, side by side."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass
from datetime import timedelta
from typing import TYPE_CHECKING, NamedTuple

from homelab_autoscaler.facts.energy import of_claim, of_last_claim, of_slot, together
from homelab_autoscaler.phase.stretch import midnight, second, tariff_of
from homelab_autoscaler.zones import zone_or_utc

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping, Sequence
    from datetime import datetime

    from homelab_api.v2alpha1 import ClaimPhase, Group, Node, NodeClaim
    from homelab_autoscaler.facts.energy import Energy, Figures, Period


class ClaimRow(NamedTuple):
    """A claim, and all that it used."""

    name: str
    slot: str
    phase: ClaimPhase
    ended: datetime | None
    figures: Figures


@dataclass(frozen=True, slots=True)
class EnergyStatement:
    """Figures as of one instant.

    Attributes:
        machines: by name; `groups` likewise, each the sum over its machines.
        claims: live ones, and those that ended in the longest period and are still there or a slot's last.
        warnings: what is wrong with a pool's `spec.energy`.
    """

    at: datetime
    machines: Mapping[str, Energy]
    groups: Mapping[str, Energy]
    claims: Sequence[ClaimRow]
    warnings: Sequence[str]

    @classmethod
    def of(
        cls,
        slots: Iterable[Node],
        groups: Iterable[Group],
        claims: Iterable[NodeClaim],
        now: datetime,
        periods: Sequence[Period],
    ) -> EnergyStatement:
        """The report on these slots; pools and claims of others are left out."""
        pools = {group.name: group for group in groups}
        own, members = defaultdict(list), defaultdict(list)
        for claim in claims:
            own[claim.slot_name].append(claim)
        machines, rows = {}, []
        for slot in sorted(slots, key=lambda slot: (slot.group, slot.name)):
            group = pools.get(slot.group)
            machines[slot.name] = of_slot(slot, group, now, periods)
            members[slot.group].append(machines[slot.name])
            zone = zone_or_utc(tariff_of(group).time_zone)
            first = midnight(now.astimezone(zone).date() - timedelta(days=max(periods) - 1), zone)
            rows += [row for row in _claims(slot, group, own[slot.name], now) if second(row.ended or now) >= first]
        sums = {name: together(used, periods) for name, used in members.items() if name}
        warnings = [
            f'pool {name}: spec.energy.timeZone "{asked}" is no time zone, so days are those of UTC: write a name '
            "like Europe/Berlin"
            for name, used in sums.items()
            if (asked := tariff_of(pools.get(name)).time_zone) != used.time_zone
        ]
        return cls(now, machines, sums, rows, warnings)


def _claims(slot: Node, group: Group | None, claims: Sequence[NodeClaim], now: datetime) -> Iterator[ClaimRow]:
    last = slot.status.last_claim
    if last is not None and all(claim.uid != last.uid for claim in claims):
        yield ClaimRow(last.name, slot.name, last.phase, last.finished_at, of_last_claim(last, group))
    for claim in claims:
        yield ClaimRow(claim.name, slot.name, claim.phase, claim.status.finished_at, of_claim(claim, slot, group, now))
