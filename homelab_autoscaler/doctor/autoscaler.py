"""Checks of Cluster Autoscaler's flags against the pools. They are read from its Deployment."""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.meta import parse_duration
from homelab_api.v2alpha1 import GroupCondition
from homelab_autoscaler.doctor.finding import Check, Finding, fine, found
from homelab_autoscaler.settings import Settings

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_autoscaler.doctor.facts import Facts

_PROVISION: Final = timedelta(minutes=15)
"""Its default of --max-node-provision-time."""
_UNREADY: Final = 3
"""Its default of --ok-total-unready-count."""
_KNOWN_TAINTS: Final = (
    "startup-taint.cluster-autoscaler.kubernetes.io/",
    "ignore-taint.cluster-autoscaler.kubernetes.io/",
)


def autoscaler(facts: Facts) -> Iterator[Finding]:
    """Do its flags fit the pools?"""
    if facts.where.autoscaler is None:
        return
    name = "/".join(facts.where.autoscaler)
    if facts.autoscaler is None:
        yield found(Check.AUTOSCALER, "there is no such Deployment, or this user may not read it", name)
        return
    wrong = list(_wrong(facts, flags(facts)))
    yield from (found(Check.AUTOSCALER, text, name) for text in wrong)
    if not wrong:
        yield fine(Check.AUTOSCALER, f"the flags of {name} fit the pools")


def flags(facts: Facts) -> dict[str, list[str]]:
    """The values of each flag, without its dashes."""
    values: dict[str, list[str]] = {}
    containers = facts.autoscaler.spec.template.spec.containers if facts.autoscaler else []
    words = [word for entry in containers for word in (*entry.command, *entry.args)]
    for word, following in zip(words, [*words[1:], ""], strict=True):
        if not word.startswith("-"):
            continue
        key, equals, value = word.lstrip("-").partition("=")
        if not equals:
            value = following if following and not following.startswith("-") else "true"
        values.setdefault(key, []).append(value)
    return values


def _wrong(facts: Facts, given: dict[str, list[str]]) -> Iterator[str]:
    for group in facts.groups:
        for entry in group.status.conditions:
            if entry.type == GroupCondition.AUTOSCALER_CONNECTED and entry.status == "False":
                yield f"pool {group.name}: {entry.message}"
    if given.get("cloud-provider", [""])[-1] != "externalgrpc":
        yield "--cloud-provider is not externalgrpc: it does not ask this manager for machines"
    known = {*given.get("startup-taint", []), *given.get("ignore-taint", [])}
    taints = {taint.key for group in facts.groups for taint in group.spec.node_readiness_taints}
    lacking = sorted(key for key in taints - known if not key.startswith(_KNOWN_TAINTS))
    if lacking:
        flags_ = " ".join(f"--startup-taint={key}" for key in lacking)
        yield f"a machine that starts with a readiness taint is taken for one that pods do not fit on: add {flags_}"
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
    limit = (
        int(given["ok-total-unready-count"][-1])
        if given.get("ok-total-unready-count", [""])[-1].isdigit()
        else _UNREADY
    )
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
