"""The parts of an explanation that apply only to a standalone machine, or to a host that is never powered off."""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_api.v2alpha1 import DisplayStatus, UpsState
from homelab_autoscaler.lifecycle.events import POWERED_ON_MANUALLY
from homelab_autoscaler.lifecycle.missing_kubelet import PROBE_FAILED
from homelab_autoscaler.lifecycle.standalone import LEFT_ON, why_left_on
from homelab_autoscaler.views.models import Action
from homelab_autoscaler.views.power_off import describe_power_off, power_off_caveat, why_stays_on

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
    from homelab_autoscaler.views.text import CommandBuilder


def next_steps(snapshot: SlotSnapshot, end_of_claim: str) -> dict[DisplayStatus, str]:
    """Return what happens next in the statuses in which a standalone machine differs from a node."""
    slot = snapshot.slot
    steps, outcome = {}, describe_power_off(slot, force=snapshot.overrides_use)
    if why_left_on(snapshot):
        who = "The operator never" if why_stays_on(slot) else "Only a user or a power cut"
        steps[DisplayStatus.READY] = f"{end_of_claim} {who} powers it off, because {why_stays_on(slot, by_user=False)}."
        steps[DisplayStatus.KEPT_ON] = f"{who} powers it off."  # The summary has the reason.
    if slot.spec.probe is None:
        return steps
    if not (snapshot.power_cut and snapshot.power_cut.state is UpsState.RECOVERING):
        steps.setdefault(DisplayStatus.KEPT_ON, f"Once nothing else keeps it on, it is {outcome}.")
    recovers = (
        f"It becomes Ready again if its probes succeed{'' if snapshot.is_running else ' before its claim fails'}."
    )
    return {
        DisplayStatus.READY: f"{end_of_claim} Without a claim, it is {outcome}.",
        DisplayStatus.NOT_READY: f"{recovers} A failed probe never causes a power-off.",
        DisplayStatus.UNKNOWN: "Its power state stays unknown until it responds to its probe.",
        **steps,
    }


def actions(snapshot: SlotSnapshot, status: DisplayStatus, commands: CommandBuilder) -> Iterator[Action]:
    """Yield how to correct the probe, and how to power off a machine that has no claim to release."""
    slot = snapshot.slot
    if slot.spec.probe is None:
        return
    if status in {DisplayStatus.NOT_READY, DisplayStatus.UNKNOWN}:
        yield Action("If the machine works, correct spec.probe", commands.kubectl_on("edit", slot))
    awaits_user = any(entry.reason in {LEFT_ON, POWERED_ON_MANUALLY, PROBE_FAILED} for entry in slot.status.conditions)
    if status is DisplayStatus.KEPT_ON and awaits_user and not why_stays_on(slot):
        description = f"Power it off{power_off_caveat(slot)}, and allow claims again in 10 minutes"
        yield commands.suggest(description, "keep-off", slot.name, "--for", "10m")
