"""Switching a schedule off because the machine's owner took it back: the one writer of that.

One patch sets `enabled: false` and says for which request, so that neither can be there without the other. Whoever
finds the schedule enabled beside that mark knows that somebody enabled it since.
Source: finos/5-spot, emergency reclaim, "Why the exit is Disabled, not Pending".
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

from homelab_api.fivespot.v1alpha1 import (
    ANNOTATION_RECLAIM_DISABLED,
    ANNOTATION_RETURN_NOW,
    MachineReason,
    ScheduledMachine,
)
from homelab_autoscaler.runtime import MergePatch, NotFoundError

if TYPE_CHECKING:
    from homelab_autoscaler.runtime import Client, EventRecorder


class Flip:
    """Switches schedules off, once for each request."""

    def __init__(self, client: Client, recorder: EventRecorder) -> None:
        self._client = client
        self._events = recorder

    def off(self, machine: ScheduledMachine, request: str, reason: str) -> None:
        """Switch the schedule off for this request, unless that was done; a schedule that is off only gets the mark.

        Args:
            machine: as it was read.
            request: what tells the request from others.
            reason: in the words of whoever asked.

        Raises:
            ConflictError: the schedule changed since it was read.
        """
        if machine.marked or machine.metadata.annotations.get(ANNOTATION_RECLAIM_DISABLED) == request:
            return
        body = {
            "metadata": {
                "resourceVersion": machine.metadata.resource_version,
                "annotations": {ANNOTATION_RECLAIM_DISABLED: request, **_spent(machine)},
            },
            "spec": {"schedule": {"enabled": False}},
        }
        try:
            self._client.patch(ScheduledMachine, machine.name, machine.namespace, MergePatch(body))
        except NotFoundError:
            return
        text = f"schedule switched off by emergency reclaim ({reason}). To follow it again: {how_back(machine)}"
        self._events.event(machine, "Warning", MachineReason.RECLAIM_DISABLED_SCHEDULE, text)

    def over(self, machine: ScheduledMachine) -> None:
        """The machine has returned: what switched its schedule off is over."""
        body = {"metadata": {"uid": machine.uid, "annotations": {ANNOTATION_RECLAIM_DISABLED: None, **_spent(machine)}}}
        with suppress(NotFoundError):
            self._client.patch(ScheduledMachine, machine.name, machine.namespace, MergePatch(body))


def _spent(machine: ScheduledMachine) -> dict[str, None]:
    """A wish to return counts once, and for no reclaim that comes after it."""
    return {ANNOTATION_RETURN_NOW: None} if ANNOTATION_RETURN_NOW in machine.metadata.annotations else {}


def enabled_since(machine: ScheduledMachine) -> bool:
    """Whether somebody enabled the schedule after a reclaim had switched it off."""
    return machine.spec.schedule.enabled and ANNOTATION_RECLAIM_DISABLED in machine.metadata.annotations


def how_back(machine: ScheduledMachine) -> str:
    """The command that follows the schedule again."""
    if machine.status.reclaim is not None and machine.status.reclaim.by_hand:
        return f"homelab-autoscaler return sm/{machine.name} --namespace {machine.namespace}"
    patch = """'{"spec":{"schedule":{"enabled":true}}}'"""
    return f"kubectl patch -n {machine.namespace} scheduledmachine {machine.name} --type merge -p {patch}"
