"""Everything a pass knows about a slot, read once, and the law's input made from it.

A scope is evidence of one moment and is never changed. `scopes` reads it, from the caches or from the API server.
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from functools import cached_property
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.v2alpha1 import ClaimPhase, Group, Node, NodeClaim, NodeReclaim, PowerState, Reason
from homelab_autoscaler.claim.deadlines import not_asked_yet
from homelab_autoscaler.claim.debt import in_debt
from homelab_autoscaler.claim.ends import end_reason
from homelab_autoscaler.claim.job_identity import asked_by, job_type
from homelab_autoscaler.claim.owner_request import asked_in_return, has_owner, last_handled, return_until, waiting
from homelab_autoscaler.claim.slot_debt import SlotDebt, owed_by_slot
from homelab_autoscaler.claim.standstill import Standstill, runs_from, standstill
from homelab_autoscaler.lifecycle.ledger import ShutdownLedger
from homelab_autoscaler.lifecycle.node_marks import foreign_namespace
from homelab_autoscaler.lifecycle.pulse import Pulse
from homelab_autoscaler.lifecycle.which_machine import Which
from homelab_autoscaler.phase import ClaimFact, Input, contested, extra_claims, owning_claim, power, unusable

if TYPE_CHECKING:
    from homelab_api.core import CoreNode, Job
    from homelab_api.fivespot.v1alpha1 import ScheduledMachine
    from homelab_autoscaler.claim.owner_request import OwnerRequest


@dataclass(frozen=True)
class SlotScope:
    """A slot and all that decides about it.

    Attributes:
        slot: the slot itself.
        group: its pool; None when it names none or the Group is not there.
        claims: every claim that names the slot, ended ones too.
        reclaim: the NodeReclaim of that name, if its owner has the machine.
        node: the node that the machine's kubelet registered.
        jobs: the slot's lifecycle Jobs.
        pulse: what is known of the kubelet; asked only where it matters.
        now: when the scope was read.
        off_settle: seconds in which a machine may still look on after its shutdown Job ended.
        which: what is known of whose machine it is that answers under the node's name.
        schedules: the ScheduledMachines that name the slot; the second read knows them only where they may decide.
        watching: whoever reads this only watches, and switches nothing.
    """

    slot: Node
    group: Group | None
    claims: tuple[NodeClaim, ...]
    reclaim: NodeReclaim | None
    node: CoreNode | None
    jobs: tuple[Job, ...]
    pulse: Pulse
    now: datetime
    off_settle: float
    which: Which = field(default_factory=Which)
    schedules: tuple[ScheduledMachine, ...] = ()
    watching: bool = False

    @cached_property
    def owner(self) -> NodeClaim | None:
        """The claim that speaks for the slot: the live one, else an ended one that may have left its machine on.

        An ended claim without the finalizer has nothing to do with the machine any more.
        """
        return accountable(owning_claim(self.claims))

    @cached_property
    def has_owner(self) -> bool:
        """Whether somebody works at the machine, who may take it back."""
        return has_owner(self.slot, self.schedules)

    @cached_property
    def request(self) -> OwnerRequest | None:
        """What the machine's owner asks for on its node and has not got yet; None without such a request."""
        return waiting(self.node, self.slot, self.schedules)

    @property
    def held(self) -> bool:
        """Whether the machine is its owner's: a NodeReclaim names the slot, or its node carries a request.

        So a request counts from the moment in which it is written, whoever has taken note of it.
        """
        return self.reclaim is not None or self.request is not None

    @property
    def owner_came(self) -> bool:
        """Whether somebody who works at the machine has switched it on: it came on though nothing of ours asked it to.

        It owes us no shutdown, and came up after the last one had ended, and after the grace of its last return; or we
        never had it. Where only a window had taken it over, nobody has returned it. Whoever sits there does so whether
        or not the node is Ready: of one that is not, but whose kubelet lives, only its registration tells since when it
        is up.
        """
        ready = self.node.condition("Ready") if self.node else None
        if not self.has_owner or self.owner is not None or self.owed or self.node is None or ready is None:
            return False
        on = self.power is PowerState.ON
        if not on and self.pulse is not Pulse.ALIVE:
            return False
        last = last_handled(self.slot)
        returned = None if last is not None and last.lent else return_until(self.slot)
        ours = [at for at in (self.shutdown_ended_at(), returned) if at is not None]
        since = ready.last_transition_time if on else self.node.metadata.creation_timestamp
        return not ours or (since is not None and since > max(ours))

    def ejected(self, reclaim: NodeReclaim) -> bool:
        """Whether the slot says that the machine was cleared for this reclaim."""
        last = last_handled(self.slot)
        return last is not None and last.reclaim_uid == reclaim.uid

    def carried_out(self, reclaim: NodeReclaim) -> bool:
        """Whether this reclaim was carried out, and the machine's owner has asked for nothing new since."""
        return self.ejected(reclaim) and self.request is None

    @property
    def returning(self) -> bool:
        """Whether the machine's owner gives it back just now: it is still held, and claims of it may begin."""
        return self.reclaim is not None and self.reclaim.marked and self.carried_out(self.reclaim)

    @cached_property
    def extra_claims(self) -> list[NodeClaim]:
        """Live claims that do not own the slot."""
        return extra_claims(self.claims)

    @property
    def too_new(self) -> str:
        """What this version cannot read of the slot, or of what asks for its machine; "" if it can read all of it."""
        followed = (one for one in self.schedules if one.spec.schedule.enabled and not one.spec.kill_switch)
        askers: list[NodeClaim | ScheduledMachine] = [*(one for one in self.claims if one.live), *followed]
        unread = (one for one in askers if one.spec.too_new and not one.marked)
        return self.slot.spec.too_new or next(
            (f"{one.resource.kind} {one.name}, {one.spec.too_new}" for one in unread), ""
        )

    @property
    def foreign(self) -> str:
        """In words, that a slot of another namespace has the node; "" if none has."""
        other = foreign_namespace(self.node, self.slot)
        return other and f'"{self.node_name}" belongs to a slot in namespace "{other}"'

    @cached_property
    def standstill(self) -> Standstill | None:
        """Why the slot's machine is not switched, drained or cordoned now, whatever the law asks for; None if it is."""
        return standstill(self.group, self.now, watching=self.watching)

    def runs_from(self, since: datetime) -> datetime:
        """From when a wait of the owning claim is counted that began then: no standstill counts, and none ends it."""
        if self.standstill is not None:
            return max(since, self.now)
        return runs_from(since, self.owner, self.group, self.now)

    @property
    def key(self) -> tuple[str, str]:
        """Namespace and name of the slot."""
        return self.slot.namespace, self.slot.name

    @property
    def node_name(self) -> str:
        """The Kubernetes node that operations use: what the committed claim recorded, else what the slot says."""
        return recorded_node_name(self.owner, self.slot)

    @property
    def power(self) -> PowerState:
        """Observed power."""
        return power(self.node)

    @cached_property
    def unusable(self) -> str | None:
        """Why the node cannot take work; None if it can."""
        taints = self.group.spec.node_readiness_taints if self.group else ()
        return self.which.wrong or unusable(self.node, taints)

    def unfinished(self, *kinds: str) -> list[Job]:
        """Lifecycle Jobs that have not finished, of these types (all types if none is named)."""
        return [job for job in self.jobs if not job.finished and (not kinds or job_type(job) in kinds)]

    @cached_property
    def silent(self) -> bool:
        """Whether the kubelet is known to be silent, a missing node judged by what is known of its machine."""
        if self.pulse is not Pulse.MISSING:
            return self.pulse is Pulse.SILENT
        return not self.owed

    @cached_property
    def slot_debt(self) -> SlotDebt | None:
        """What the slot alone remembers of its machine, because the claim that should is gone or lost its finalizer."""
        return owed_by_slot(self.slot, self.claims, self.jobs)

    @cached_property
    def owed(self) -> bool:
        """Whether anybody, the owning claim or the slot, owes the machine a shutdown."""
        return self.slot_debt is not None or (self.owner is not None and self.owes(self.owner))

    @cached_property
    def ledger(self) -> ShutdownLedger:
        """The slot's shutdowns."""
        return ShutdownLedger.read(self.slot)

    @cached_property
    def missing_shutdown(self) -> str:
        """Name of a shutdown Job that was made, whose end nobody has seen, and that is not there; "" without one.

        Whether it was released before somebody took it away is not known, so it may have sent its command.
        """
        ledger = self.ledger
        if not ledger.open or not ledger.job_name or any(job.name == ledger.job_name for job in self.jobs):
            return ""
        counted = any(claim.status.shutdown_job_name == ledger.job_name for claim in self.claims)
        orphaned = bool(ledger.asker) and all(claim.uid != ledger.asker for claim in self.claims)
        return ledger.job_name if ledger.counted_job == ledger.job_name or counted or orphaned else ""

    @cached_property
    def kubelet_speaks(self) -> bool:
        """Whether the machine runs for all that its kubelet says: it is Ready, or says that it is not, or renews.

        Nobody but a kubelet that lives writes Ready=False. Where nobody looked at its Lease this is what the node says
        last, which is some forty seconds old at most: then the node lifecycle controller writes Unknown.
        """
        if self.power is PowerState.ON or self.pulse is Pulse.ALIVE:
            return True
        ready = self.node.condition("Ready") if self.node else None
        return ready is not None and ready.status == "False" and self.pulse is not Pulse.SILENT

    @property
    def never_used(self) -> bool:
        """Whether no claim has ever had the slot, as far as it remembers."""
        status = self.slot.status
        used = status.last_claim is not None or status.activations_total or self.claims or self.slot_debt is not None
        return not used

    @property
    def fell_silent(self) -> bool | None:
        """Whether a wanted machine is silent; None while neither is proven, as after a single look at its Lease.

        A node that is not there says nothing either, whatever became of its machine.
        """
        if self.power is PowerState.ON or self.pulse is Pulse.ALIVE:
            return False
        return True if self.node is None or self.pulse is Pulse.SILENT else None

    @property
    def drain_due(self) -> bool:
        """Whether the machine has to be emptied before it is switched off: a node exists, its kubelet is not silent.

        Ready or not: pods run on a machine whose kubelet says that it is not ready as they do on any other.
        """
        return self.node is not None and (self.power is PowerState.ON or self.pulse is not Pulse.SILENT)

    def owes(self, claim: NodeClaim) -> bool:
        """Whether the claim owes the machine a shutdown.

        Hung, cut off or off: a silent machine looks alike. It owes nothing if it went so by itself; but whoever
        withdraws its claim gets one shutdown tried first. A machine that is off already takes no harm from that.
        """
        gone = self.power is PowerState.OFF and self.pulse is Pulse.SILENT
        gone_silent = gone and (not claim.marked or self._tried(claim))
        return in_debt(claim, self.jobs, gone_silent=gone_silent, record=SlotDebt.read(self.slot))

    def _tried(self, claim: NodeClaim) -> bool:
        """Whether a shutdown of the claim was tried to its end, whatever came of it.

        A Job that was counted and is not there may be about to be created; after a while it was taken away.
        """
        ledger = self.ledger
        if ledger.idle and not ledger.nobody and ledger.asker in {claim.uid, ""}:
            return False  # Nothing of its latest Job ever ran, so nothing was asked of the machine.
        if any(job_type(job) == names.JOB_TYPE_SHUTDOWN and asked_by(job, claim.uid) for job in self.jobs):
            return not self.unfinished(names.JOB_TYPE_SHUTDOWN)
        if ledger.open and ledger.lost and ledger.asker == claim.uid and ledger.releases:
            return self.now >= ledger.releases[-1] + timedelta(seconds=self.off_settle)  # no Job of it can be made
        counted = claim.status.last_shutdown_attempt_at
        return counted is not None and self.now >= counted + timedelta(seconds=self.off_settle)

    def found_nobody(self, claim: NodeClaim) -> bool:
        """Whether the claim's machine never came, and a shutdown of it found nobody: another one would not, either."""
        ledger = self.ledger
        if ledger.open or not ledger.nobody or ledger.asker != claim.uid or claim.status.ready_at is not None:
            return False
        if self.power is PowerState.ON or self.pulse not in {Pulse.SILENT, Pulse.MISSING}:
            return False
        ready = self.node.condition("Ready") if self.node else None
        heard, asked = ready.last_transition_time if ready else None, claim.status.power_requested_at
        return ready is None or (heard is not None and asked is not None and heard <= asked)

    def shutdown_ended_at(self) -> datetime | None:
        """When the slot's latest shutdown Job ended, or was missed; None if none did. The Job may be gone since."""
        ends = [ended_at(job) for job in self.jobs if job.finished and job_type(job) == names.JOB_TYPE_SHUTDOWN]
        ends += [end for end in (self.ledger.ended_at, self._paid_at) if end and end <= self.now]
        return max((end for end in ends if end), default=None)

    @property
    def _paid_at(self) -> datetime | None:
        """When the slot's debt was paid, as it remembers itself."""
        record = SlotDebt.read(self.slot)
        return record.paid_at if record else None

    @property
    def proven_off(self) -> bool:
        """Whether a shutdown Job of ours put this very node's machine to rest; silence alone proves nothing.

        Neither does a shutdown from before a later boot: a machine that sleeps keeps its node from one to the next.
        """
        ended = [
            end
            for job in self.jobs
            if job_type(job) == names.JOB_TYPE_SHUTDOWN and job.succeeded and (end := ended_at(job)) is not None
        ]
        ended += [end for end in (self._paid_at,) if end and end <= self.now]
        born = self.node.metadata.creation_timestamp if self.node else None
        woken = [claim.status.power_requested_at for claim in self.claims if claim.status.power_requested_at]
        return bool(ended) and all(max(ended) >= since for since in (born, *woken) if since is not None)

    @property
    def returned_until(self) -> datetime | None:
        """Until when a machine that its owner gave back stays on though nobody claims it; None if it need not.

        So nobody's screen goes dark at their hand (model section 10, Return), not even for a claim that had failed
        before the owner came and never got its machine switched off.
        """
        until = return_until(self.slot)
        ownerless = self.owner is None or self.owner.phase.terminal or _withdrawn_by_a_program(self.owner)
        return until if ownerless and until is not None and self.now < until else None

    def asked_in_return(self, claim: NodeClaim) -> bool:
        """Whether the claim asks for a machine that its owner gave back a moment before."""
        return asked_in_return(claim, self.slot)

    def settle_until(self) -> datetime | None:
        """Until when a machine that still counts as on is given time to go off; None when no shutdown ended lately.

        What counts as on here is what makes the law ask for a shutdown: observed power, a kubelet that was alive just
        now, and a debt. Otherwise a shutdown that landed would be repeated until the kubelet's silence is proven. And
        a claim that wants the machine by now waits as well: `on` is nothing to a machine that is about to go off.
        """
        ended = self.shutdown_ended_at()
        owner = self.owner
        unwanted = owner is None or not owner.wants_machine
        owes = unwanted and self.owed
        if ended is None or not (self.kubelet_speaks or owes):
            return None
        until = ended + timedelta(seconds=self.off_settle)
        return until if self.now < until else None

    def law_input(self, *, releasing: str = "") -> Input:
        """The law's input.

        Of a machine that no claim ever spoke for, one "not Ready" is not enough to switch it off: it may be on its way
        up, or have said so before its power went. Its Lease tells.

        Args:
            releasing: uid of the suspended Job whose release is being asked about. It is the operation itself: it is
                not counted among the slot's unfinished Jobs, and a claim that is booting because of it has not asked
                the machine for anything yet, so it stands where it stood before, at pending. So does one whose Job
                was taken back because its pod was refused.
        """
        owner = self.owner
        fact = ClaimFact.of(owner) if owner else None
        if owner and fact and fact.phase is ClaimPhase.BOOTING and (releasing or not_asked_yet(owner)):
            fact = replace(fact, phase=ClaimPhase.PENDING)
        unfinished = [job for job in self.unfinished() if job.uid != releasing]
        shutting = any(job_type(job) == names.JOB_TYPE_SHUTDOWN for job in unfinished)
        off = self.power is PowerState.OFF
        return Input(
            held=self.held,
            claim=fact,
            power=self.power,
            usable=self.unusable is None,
            off_confirmed=off and self.silent,
            debt=self.owed,
            kubelet_alive=off and (self.pulse is Pulse.ALIVE or (owner is not None and self.kubelet_speaks)),
            shutdown_in_flight=shutting or bool(self.missing_shutdown) or self.settle_until() is not None,
            contested=contested(self.claims),
            other_job_unfinished=any(job_type(job) != names.JOB_TYPE_SHUTDOWN for job in unfinished),
        )


def _withdrawn_by_a_program(claim: NodeClaim) -> bool:
    """Whether a claim goes by the wish of a schedule or the autoscaler, and not of somebody at the machine."""
    return claim.marked and end_reason(claim) is not Reason.DELETED_BY_HAND


def accountable(owner: NodeClaim | None) -> NodeClaim | None:
    """The owning claim as far as the machine is concerned: live, or committed to it.

    One that the machine's owner ended asks for nothing any more: what becomes of a machine that was given back is for
    row 2, which gives its people time, and not for row 11, which would turn their screen dark at their hand.
    """
    if owner is None or owner.live:
        return owner
    return owner if owner.committed and owner.status.reason is not Reason.EMERGENCY_RECLAIM else None


def recorded_node_name(claim: NodeClaim | None, slot: Node) -> str:
    """The node name that a committed claim recorded, else the slot's: a rename must not lose a running machine."""
    return (claim.status.node_name if claim else "") or slot.spec.kubernetes_node_name


def ended_at(job: Job) -> datetime | None:
    """When a finished Job ended: its completion, or the time of its final condition."""
    if job.status.completion_time:
        return job.status.completion_time
    final = job.condition("Complete") or job.condition("Failed")
    return final.last_transition_time if final else None
