"""What `homelab-autoscaler power status` does: asks the manager to ask a device, and tells the answer."""

from __future__ import annotations

import secrets
from typing import TYPE_CHECKING, Final

import typer

from homelab_api import names
from homelab_api.v2alpha1 import Node, SlotCondition
from homelab_autoscaler.cli.connection import connected, find_slot
from homelab_autoscaler.cli.failure import CommandError
from homelab_autoscaler.lifecycle.probes import Probed
from homelab_autoscaler.runtime import MergePatch

if TYPE_CHECKING:
    from collections.abc import Sequence

    from homelab_autoscaler.runtime import Client, Clock

_PAUSE: Final = 0.5


def tell(slot: str | None, wait: float, where: tuple[str | None, str | None, str | None]) -> None:
    """Print the answer for one slot, or what is known of all.

    Args:
        slot: name of the slot; None for all, of which none is asked anew.
        wait: seconds for an answer.
        where: kubeconfig, context and namespace, as they were given.

    Raises:
        CommandError: there is no such slot, or no answer.
    """
    with connected(*where) as (client, namespace, clock):
        if slot is not None:
            typer.echo(_ask(client, clock, find_slot(client, slot, namespace), wait))
            return
        for found in sorted(client.list(Node, namespace).items, key=lambda entry: entry.name):
            typer.echo(f"{found.name}: {_known(found)}")


def answers(client: Client, clock: Clock, slots: Sequence[Node], wait: float, about: str = "") -> dict[str, str]:
    """Have the devices of these slots, which are of one namespace, asked at once.

    Args:
        client: of a person.
        clock: for the wait.
        slots: whose devices.
        wait: seconds for all answers.
        about: "" for the machine's power, `probes.ABOUT_CARD` for its network card.

    Returns:
        The answer by the slot's name; "" where none came.
    """
    request = about + secrets.token_hex(4)
    patch = MergePatch({"metadata": {"annotations": {names.ANNOTATION_PROBE: request}}})
    for slot in slots:
        client.patch(Node, slot.name, slot.namespace, patch)
    said = {slot.name: "" for slot in slots}
    until = clock.monotonic() + wait
    while not all(said.values()) and clock.monotonic() < until:
        clock.sleep(_PAUSE)
        probed = {slot.name: Probed.read(slot) for slot in client.list(Node, slots[0].namespace).items}
        said |= {name: found.answer for name, found in probed.items() if found.asked == request}
    return said


def _ask(client: Client, clock: Clock, slot: Node, wait: float) -> str:
    said = answers(client, clock, [slot], wait)[slot.name]
    if said:
        return f"{slot.name}: {said}"
    present = client.get(Node, slot.name, slot.namespace)
    raise CommandError(
        f"no answer within {wait:g} s: a slot is asked while nothing is switched and its owner does not have "
        f"it, and slot {slot.name} is {present.status.phase or 'not known to a manager'}; what is known: "
        f"{_known(present)}"
    )


def _known(slot: Node) -> str:
    found = next((entry for entry in slot.status.conditions if entry.type == SlotCondition.POWER), None)
    if found is None:
        return "a script switches it, which cannot be asked" if slot.spec.power is None else "not asked yet"
    since = f" (since {found.last_transition_time:%Y-%m-%d %H:%M:%S} UTC)" if found.last_transition_time else ""
    return f"{found.reason}{since}: {found.message}"
