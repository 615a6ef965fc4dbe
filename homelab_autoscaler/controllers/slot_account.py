"""The slot's own account of its machine: what stands on the slot object while something is owed, and when it goes.

The debt is written and paid with the lock (`lifecycle.owed`); here is what has no operation to ride on: the finalizer
that somebody took off, the end of a debt that nobody can pay, and the slate that is wiped when the machine is off.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.conditions import condition
from homelab_api.v2alpha1 import Node, PowerState, SlotCondition
from homelab_autoscaler.claim.slot_debt import SlotDebt
from homelab_autoscaler.controllers import slot_checks
from homelab_autoscaler.controllers.slot_conditions import SlotConditions
from homelab_autoscaler.lifecycle import events, mended, owed, words
from homelab_autoscaler.lifecycle.lock import read_lock
from homelab_autoscaler.lifecycle.node_marks import marked_by_drain
from homelab_autoscaler.lifecycle.pulse import Pulse
from homelab_autoscaler.runtime import MergePatch

if TYPE_CHECKING:
    from collections.abc import Mapping

    from homelab_autoscaler.lifecycle.scope import SlotScope
    from homelab_autoscaler.runtime import Client, Clock, EventRecorder
    from homelab_autoscaler.settings import Settings

_OWNERS: Final = "its owner took the machine while a shutdown was owed, and nobody saw it going off; look at it"


class SlotAccount:
    """Keeps finalizer and debt of slots in step with what is owed."""

    def __init__(self, client: Client, clock: Clock, settings: Settings, recorder: EventRecorder) -> None:
        self._client = client
        self._events = recorder
        self._conditions = SlotConditions(client, clock, recorder)
        self._settings = settings

    def keep(self, scope: SlotScope) -> bool:
        """What must not wait for the law: True if the slot was written, and a new pass has to look at it."""
        slot, record = scope.slot, SlotDebt.read(scope.slot)
        if record is not None and record.stands:
            if scope.reclaim is not None:
                return self._remit(scope, _OWNERS if scope.power is PowerState.OFF else "")
            if scope.slot_debt is not None and slot_checks.abandoned(slot) and not slot.marked:
                return self._remit(scope, "")
        kept = owed.with_finalizer(slot)
        if kept is not None and self._needs_finalizer(scope, record):
            write_metadata(self._client, slot, {"finalizers": kept})
            return True
        return False

    def mend(self, scope: SlotScope) -> bool:
        """Write anew what cannot be read of our own marks: True if the slot was written, and is to be looked at anew.

        Raises:
            ConflictError: the slot changed since it was read.
        """
        found = mended.mends(scope, self._settings)
        if not found:
            return False
        write_metadata(self._client, scope.slot, {"annotations": {mend.mark: mend.value for mend in found}})
        for mend in found:
            self._events.event(scope.slot, "Warning", events.ANNOTATION_UNREADABLE, mend.text)
        return True

    def give_up(self, scope: SlotScope) -> bool:
        """A debt that cannot be paid, of a claim that is gone: the attempts are spent, and the machine is silent.

        It ends as the debt of a claim does: the node stays, and a condition says that a person has to look.
        """
        spent = scope.ledger.attempts >= self._settings.max_attempts
        quiet = scope.power is PowerState.OFF and scope.pulse in {Pulse.SILENT, Pulse.MISSING}
        if scope.owner is not None or scope.slot_debt is None or not (spent and quiet):
            return False
        return self._remit(scope, f"{words.unproven(scope.ledger)}; look at it")

    def rest(self, scope: SlotScope) -> None:
        """The machine is off, and nobody wants it: what was only needed while it might be on goes, in one write."""
        slot = scope.slot
        annotations: dict[str, str | None] = {}
        if scope.ledger.attempts:
            annotations[names.ANNOTATION_SHUTDOWN_LEDGER] = scope.ledger.rested().text()
        metadata: dict[str, object] = {}
        if self._clear(scope):
            annotations |= owed.remitted(slot)
            if names.FINALIZER_SLOT in slot.metadata.finalizers and not slot.marked:
                metadata["finalizers"] = owed.without_finalizer(slot) or None
        if annotations:
            metadata["annotations"] = annotations
        if metadata:
            write_metadata(self._client, slot, metadata)

    def _clear(self, scope: SlotScope) -> bool:
        """Whether nothing of ours is left that concerns the machine."""
        claims = any(claim.live or claim.committed for claim in scope.claims)
        busy = claims or scope.unfinished() or scope.ledger.open or read_lock(scope.slot) is not None
        return not busy and scope.law_input().off_confirmed and not scope.owed and not marked_by_drain(scope.node)

    def _needs_finalizer(self, scope: SlotScope, record: SlotDebt | None) -> bool:
        """A machine that is on for nobody is about to be worked on; anything else means that somebody took it off."""
        if scope.owner is None and scope.reclaim is None and scope.power is PowerState.ON:
            return True
        return any(claim.committed for claim in scope.claims) or (record is not None and record.stands)

    def _remit(self, scope: SlotScope, doubt: str) -> bool:
        """The debt ends without proof; the doubt is said first, so that a crash between the two repeats both."""
        if doubt:
            self._conditions.set(scope.slot, condition(SlotCondition.POWER_UNKNOWN, True, "ShutdownUnproven", doubt))
        annotations = {**owed.remitted(scope.slot), names.ANNOTATION_SHUTDOWN_LEDGER: scope.ledger.rested().text()}
        body = {"metadata": {"annotations": annotations}}
        self._client.patch(Node, scope.slot.name, scope.slot.namespace, MergePatch(body))
        return True


def write_metadata(client: Client, slot: Node, metadata: Mapping[str, object]) -> None:
    """Patch a slot's metadata, bound to the slot as it was read.

    Raises:
        ConflictError: the slot changed since.
    """
    body = {"metadata": {**metadata, "resourceVersion": slot.metadata.resource_version}}
    client.patch(Node, slot.name, slot.namespace, MergePatch(body))
