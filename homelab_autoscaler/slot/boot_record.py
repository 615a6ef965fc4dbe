"""The record of a machine's latest boot. `lifecycle/observation/boot.py` has the rules that change it.

A missing heartbeat does not prove that a machine is off, because it may still be booting. So before each startup, the
record names the claim that the startup is for. The machine then has a *pending shutdown*, even if a user deletes that
claim, its finalizer and its Job. See docs/design/boots.md.
"""

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.v2alpha1 import Call, ClaimPhase, Reason
from homelab_autoscaler.slot.power_off_command import PowerOffCommand
from homelab_autoscaler.slot.record import Count, Flag, RecordWithDefaults, Text, Time

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_api.v2alpha1 import Node, NodeClaim


@dataclass(frozen=True)
class Boot(RecordWithDefaults):
    """The machine's latest boot, and whether the operator is responsible for powering it off."""

    annotation = f"{names.GROUP}/boot"
    operator_only = True

    id: Text = ""
    """The Node's boot ID. For a machine with a probe, the time since which the probe succeeds."""
    since: Time | None = None
    """When the operator first saw this boot. Absent if it has never seen the machine running."""
    manual: Flag = False
    """The boot began without a claim. A return, a power-off, or *off* while it has a claim removes this."""
    has_owner: Flag = False
    """The machine has had `killIfCommands` during this boot. That field disappears with a deleted schedule."""
    immediate_restarts: Count = 0
    """After how many power-off commands in a row the machine has booted at once."""
    startup_at: Time | None = None
    """When the operator last sent a startup that no boot has followed."""
    startup_until: Time | None = None
    """The end of that startup's boot window. A boot before this time is the operator's."""
    claim_uid: Text = ""
    """The last claim for which the machine was powered on or kept on. Absent once no shutdown is pending."""
    carried_over: Flag = False
    """A shutdown was already pending before that claim, so it stays pending if the claim's startup never runs."""

    @property
    def is_owners(self) -> bool:
        """Whether the machine is reclaimed for its owner whenever it runs this boot without a claim."""
        return self.manual and self.has_owner

    @property
    def is_unseen(self) -> bool:
        """Whether only the power device has shown this boot. A person may be running a firmware update, for example."""
        return self.manual and not self.id

    def for_claim(self, claim_uid: str) -> Boot:
        """Return the record with a pending shutdown for this claim."""
        if claim_uid == self.claim_uid:
            return self
        return replace(self, claim_uid=claim_uid, carried_over=bool(self.claim_uid))

    def without_startup(self) -> Boot:
        """Return the record of a machine whose next boot is not the result of an earlier startup."""
        return replace(self, startup_at=None, startup_until=None)

    def without_pending_shutdown(self) -> Boot:
        """Return the record of a machine that the operator no longer has to power off."""
        return replace(self, claim_uid="", carried_over=False)


def stored_boot(slot: Node, claims: Iterable[NodeClaim], command: PowerOffCommand | None = None) -> Boot:
    """Return the slot's record. If it is lost, the finalizers of the claims still show a pending shutdown."""
    boot = Boot.parse(slot.metadata.annotations.get(Boot.annotation, ""))
    if boot is not None:
        return boot
    boot, is_shut_down = Boot(), (command or PowerOffCommand.read(slot)).succeeded
    for claim in sorted(claims, key=lambda entry: entry.active):
        has_begun = claim.status.job_name or claim.status.ready_at  # The finalizer is written before that.
        if claim.committed and has_begun and (claim.wants_machine or not is_shut_down):
            boot = boot.for_claim(claim.uid)
    return boot


def cancel_startup(slot: Node, claim_uid: str) -> dict[str, str | None]:
    """Return the annotation change for a claim's startup that certainly sent no command, or {}."""
    boot = Boot.read(slot)
    if boot.claim_uid != claim_uid or boot.carried_over:
        return {}
    return Boot.changes(slot, boot.without_pending_shutdown().without_startup())


def has_orphaned_shutdown(boot: Boot, claims: Iterable[NodeClaim]) -> bool:
    """Return whether a shutdown is pending for a claim that is gone or has no finalizer.

    A claim that ended in a reclaim leaves no pending shutdown, because the owner controls the power from then on.
    """
    named = (claim for claim in claims if claim.uid == boot.claim_uid)
    return bool(boot.claim_uid) and not any(c.committed or c.status.reason is Reason.EMERGENCY_RECLAIM for c in named)


def needs_shutdown(claim: NodeClaim, boot: Boot, *, appears_off: bool) -> bool:
    """Return whether the claim has a pending shutdown.

    Args:
        claim: Any claim of the slot.
        boot: The slot's record.
        appears_off: The node exists and has no heartbeat, and the caller accepts that as evidence of a power-off. It
            ends the pending shutdown only if the machine was running before.
    """
    # A completed claim was confirmed off or abandoned, even if its finalizer has not been removed yet.
    if claim.phase is ClaimPhase.COMPLETED or not claim.committed or not boot.claim_uid:
        return False
    # Only a ready claim can fail with MACHINE_GONE.
    was_ready = claim.phase is ClaimPhase.READY or claim.status.reason is Reason.MACHINE_GONE
    # An adoption without a startup Job found its machine running, so no boot can be under way.
    is_failed_adoption = claim.spec.request.call is Call.ADOPT and claim.phase is ClaimPhase.FAILED
    was_running = was_ready or (is_failed_adoption and not claim.status.job_name)
    return not (appears_off and was_running)
