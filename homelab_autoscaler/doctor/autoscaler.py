"""Checks of Cluster Autoscaler's flags against the pools. They are read from its Deployment."""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.meta import parse_duration
from homelab_api.v2alpha1 import GroupCondition
from homelab_autoscaler.claim import annotated
from homelab_autoscaler.doctor.finding import Check, Finding, fine, found
from homelab_autoscaler.provider.autoscaler_flags import flags, unknown_taints
from homelab_autoscaler.settings import Settings

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_autoscaler.doctor.facts import Facts

_PROVISION: Final = timedelta(minutes=15)
"""Its default of --max-node-provision-time."""
_UNREADY: Final = 3
"""Its default of --ok-total-unready-count."""


def autoscaler(facts: Facts) -> Iterator[Finding]:
    """Do its flags fit the pools?"""
    if facts.where.autoscaler is None:
        return
    name = "/".join(facts.where.autoscaler)
    if facts.autoscaler is None:
        yield found(Check.AUTOSCALER, "there is no such Deployment, or this user may not read it", name)
        return
    wrong = list(_wrong(facts, flags(facts.autoscaler)))
    yield from (found(Check.AUTOSCALER, text, name) for text in wrong)
    if not wrong:
        yield fine(Check.AUTOSCALER, f"the flags of {name} fit the pools")


def _wrong(facts: Facts, given: dict[str, list[str]]) -> Iterator[str]:
    for group in facts.groups:
        for entry in group.status.conditions:
            if entry.type == GroupCondition.AUTOSCALER_CONNECTED and entry.status == "False":
                yield f"pool {group.name}: {entry.message}"
    if given.get("cloud-provider", [""])[-1] != "externalgrpc":
        yield "--cloud-provider is not externalgrpc: it does not ask this manager for machines"
    if lacking := unknown_taints(given, facts.groups):
        yield lacking
    allowed = _duration(given, "max-node-provision-time", _PROVISION)
    needed = timedelta(seconds=Settings().boot_budget)
    if allowed < needed:
        yield (
            f"--max-node-provision-time={allowed.total_seconds():.0f}s gives a boot up that may still come: set at "
            f"least {needed.total_seconds():.0f}s"
        )
    kept = [
        slot.name
        for group in facts.groups
        for slot in facts.slots
        if slot.group == group.name and slot.keeps_node(group)
    ]
    configured = annotated.count(given.get("ok-total-unready-count", [""])[-1])
    limit = _UNREADY if configured is None else configured
    if len(kept) > limit:
        yield (
            f"{len(kept)} machines keep their Node object while they are off, and more than {limit} unready nodes stop "
            f"it: set --ok-total-unready-count={len(kept) + _UNREADY}"
        )


def _duration(given: dict[str, list[str]], flag: str, default: timedelta) -> timedelta:
    try:
        return parse_duration(given[flag][-1]) if flag in given else default
    except ValueError:
        return default
