"""Checks of power devices: each is asked by a Job where the Jobs run that switch, never from a person's desk."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1 import SlotCondition
from homelab_autoscaler.doctor.finding import Check, Finding, Verdict, fine, found
from homelab_autoscaler.lifecycle.device_says import NEVER
from homelab_autoscaler.lifecycle.lan import declared_card

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.doctor.facts import Facts

_CARD: Final = re.compile(r"has the card ((?:[0-9a-f]{2}:){5}[0-9a-f]{2})")


def devices(facts: Facts) -> Iterator[Finding]:
    """Could each device be asked, with the Secret that its slot names?"""
    silent: list[str] = []
    wrong = False
    for slot in facts.slots:
        if slot.spec.power is None:
            continue
        said = next((entry for entry in slot.status.conditions if entry.type == SlotCondition.POWER), None)
        if slot.name in facts.unanswered:
            wrong = True
            text = "no answer came: is the slot at work or its owner's, and can power Jobs run?"
            yield found(Check.DEVICES, text, f"node.infra/{slot.name}")
        elif said is None or said.message == NEVER:
            silent.append(slot.name)
        elif said.reason == "NotAsked":
            wrong = True
            yield found(Check.DEVICES, said.message, f"node.infra/{slot.name}")
    if silent:
        text = f"not asked yet: {', '.join(silent)}; --ask-devices has it done now"
        yield Finding(Check.DEVICES, Verdict.NOT_LOOKED, text)
    elif not wrong:
        yield fine(Check.DEVICES, "every device that a slot names could be asked, or there is none")


def cards(slots: Sequence[Node], answers: Mapping[str, str]) -> Iterator[Finding]:
    """Is the card that each slot wakes the one that its machine answers with?"""
    if not slots:
        yield Finding(Check.CARDS, Verdict.NOT_LOOKED, "no slot has power.startup.wakeOnLan")
    for slot in slots:
        about, seen = f"node.infra/{slot.name}", _CARD.search(answers[slot.name])
        if seen is None:
            yield Finding(Check.CARDS, Verdict.NOT_LOOKED, answers[slot.name] or "no answer came", about)
        elif seen[1] == declared_card(slot):
            yield Finding(Check.CARDS, Verdict.OK, f"its machine has the card {seen[1]}", about)
        else:
            yield found(Check.CARDS, f'set power.startup.wakeOnLan.mac to "{seen[1]}": its machine has that', about)
