"""The parts of an explanation that apply only to a standalone machine."""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_api.v2alpha1 import DisplayStatus
from homelab_autoscaler.lifecycle import activity
from homelab_autoscaler.lifecycle.standalone import is_power_off_ordered, why_left_on
from homelab_autoscaler.views.models import Action
from homelab_autoscaler.views.power_off import describe_power_off, power_off_caveat, why_stays_on

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
    from homelab_autoscaler.views.text import CommandBuilder


def next_steps(snapshot: SlotSnapshot, end_of_claim: str) -> dict[DisplayStatus, str]:
    """Return what happens next in the statuses in which a standalone machine differs from a node."""
    slot, claim = snapshot.slot, snapshot.owning_claim
    if slot.spec.probe is None:
        return {}
    if reason := why_stays_on(slot):
        power_off = f"The operator never powers it off, because {reason}."
    elif why_left_on(snapshot):
        power_off = "Only a user or a power cut powers it off, because its slot has no activity check."
    else:
        outcome = describe_power_off(slot, force=snapshot.overrides_use)
        power_off = f"Without a claim, it is {outcome}."
    may_fail = not snapshot.is_running and claim is not None and claim.spec.expires_at is None
    steps = {
        DisplayStatus.READY: f"{end_of_claim} {power_off}",
        DisplayStatus.NOT_READY: "It becomes Ready again when its probes succeed. "
        + ("Otherwise its claim fails. " if may_fail else "")
        + "A failed probe never causes a power-off.",
        DisplayStatus.UNKNOWN: "Its power state stays unknown until it responds to its probe.",
    }
    if why_left_on(snapshot):
        steps[DisplayStatus.KEPT_ON] = f"{power_off.partition(',')[0]}."  # The summary has the reason.
    elif snapshot.power_cut is None:
        steps[DisplayStatus.KEPT_ON] = f"Once nothing else keeps it on, it is {outcome}."
    return steps


def actions(snapshot: SlotSnapshot, status: DisplayStatus, commands: CommandBuilder) -> Iterator[Action]:
    """Yield how to correct the probe, and how to power off a machine that has no claim to release."""
    slot = snapshot.slot
    if slot.spec.probe is None:
        return
    if status in {DisplayStatus.NOT_READY, DisplayStatus.UNKNOWN}:
        yield Action("If the machine works, correct spec.probe", commands.kubectl_on("edit", slot))
    if status is DisplayStatus.KEPT_ON and not (
        why_stays_on(slot) or is_power_off_ordered(snapshot) or activity.reported_wait(slot)
    ):
        description = f"Power it off{power_off_caveat(slot)}, and allow claims again in 10 minutes"
        yield commands.suggest(description, "keep-off", slot.name, "--for", "10m")
