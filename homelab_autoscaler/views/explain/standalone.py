"""The parts of an explanation that apply only to a standalone machine, or to a host that is never powered off."""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_api.v2alpha1 import DisplayStatus
from homelab_autoscaler.lifecycle.events import POWERED_ON_MANUALLY
from homelab_autoscaler.lifecycle.rules.missing_kubelet import PROBE_FAILED
from homelab_autoscaler.lifecycle.rules.standalone import LEFT_ON, why_left_on
from homelab_autoscaler.views.models import Action
from homelab_autoscaler.views.power_off import power_off_caveat, why_stays_on

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.views.text import CommandBuilder


def next_steps(snapshot: SlotSnapshot) -> dict[DisplayStatus, str]:
    """Return what happens next in the statuses in which a standalone machine differs from a node."""
    steps = {}
    if snapshot.slot.spec.probe:
        limit = "" if snapshot.is_running else " before its claim fails"
        steps = {
            DisplayStatus.NOT_READY: (
                f"It becomes Ready again if its probes succeed{limit}. A failed probe never causes a power-off."
            ),
            DisplayStatus.UNKNOWN: "Its power state stays unknown until it responds to its probe.",
        }
    if why_left_on(snapshot):
        who = "The operator never" if why_stays_on(snapshot.slot) else "Only a user or a power cut"
        steps[DisplayStatus.KEPT_ON] = f"{who} powers it off."  # The summary has the reason.
    return steps


def actions(snapshot: SlotSnapshot, status: DisplayStatus, commands: CommandBuilder) -> Iterator[Action]:
    """Yield how to correct the probe, and how to power off a machine that has no claim to release."""
    slot = snapshot.slot
    if slot.spec.probe is None:
        return
    if status in {DisplayStatus.NOT_READY, DisplayStatus.UNKNOWN}:
        yield Action("If the machine works, correct spec.probe", commands.kubectl_on("edit", slot))
    awaits_user = any(entry.reason in {LEFT_ON, POWERED_ON_MANUALLY, PROBE_FAILED} for entry in slot.status.conditions)
    if status is DisplayStatus.KEPT_ON and awaits_user and not why_stays_on(slot):
        description = f"Power it off{power_off_caveat(slot)}, and keep it off for 10 minutes"
        yield commands.suggest(description, "keep-off", slot.name, "--for", "10m")
