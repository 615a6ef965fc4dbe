"""When a wake Job may repeat the startup of a claimed machine. See docs/design/claims.md#waking."""

from dataclasses import replace
from typing import TYPE_CHECKING

from homelab_api.v2alpha1 import ClaimPhase, PowerState
from homelab_autoscaler.lifecycle.guards.base import GuardInput
from homelab_autoscaler.lifecycle.guards.table import first_blocker
from homelab_autoscaler.lifecycle.rules.responder import startup_due_at
from homelab_autoscaler.phase import Operation, next_event
from homelab_autoscaler.slot.harmless_startup import can_wake_again, has_harmless_startup

if TYPE_CHECKING:
    from homelab_autoscaler.lifecycle.guards.base import OperatorState
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings


def is_down(snapshot: SlotSnapshot) -> bool:
    """Return whether the machine needs a startup. After a shutdown Job, the Node's status can be outdated."""
    return not snapshot.is_running or (snapshot.power is PowerState.OFF and snapshot.take_back.awaits_next_boot)


def may_be_down(snapshot: SlotSnapshot) -> bool:
    """Like `is_down`, but also if a startup is due because another device may be answering the probe."""
    due_at = startup_due_at(snapshot)
    return is_down(snapshot) or (due_at is not None and snapshot.now >= due_at)


def may_repeat_startup(snapshot: SlotSnapshot, settings: Settings, operator: OperatorState) -> bool:
    """Return whether a wake Job may run now."""
    claim, node = snapshot.live_claim, snapshot.node
    if claim is None or not can_wake_again(snapshot.slot) or snapshot.unfinished_jobs():
        return False
    if claim.phase is not ClaimPhase.READY and not has_harmless_startup(snapshot.slot):
        return False  # Another startup could disturb the boot.
    if node is not None and node.deleting:
        return False  # A kubelet that boots now would not register again.
    inputs = GuardInput(Operation.START_NODE, snapshot, settings, operator, claim.uid)
    if next_event(snapshot.decision_input()) is Operation.START_NODE and first_blocker(inputs) is None:
        return False  # The claim's own startup Job comes first.
    return first_blocker(replace(inputs, is_repeat=True)) is None
